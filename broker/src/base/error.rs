//! Error responses of handlers. Codes and remarks match Java RocketMQ's, because clients and tools display and match
//! them.

use protocol::codes::ResponseCode;
use protocol::reasons::Rejection;
use protocol::requests::MissingField;
use store::AppendError;

/// Suffix of remarks about topics and groups that do not exist, as in Java.
pub const FAQ: &str = "\nSee https://rocketmq.apache.org/docs/bestPractice/06FAQ for further details.";

/// The reason and the remedy for each kind of topic that Gantry lacks. See
/// `docs/internals/decisions/0047-unsupported-topic-kinds.md`.
pub mod lacking {
    /// For request 513.
    pub const STATIC_TOPICS: &str = "there are no static topics; create an ordinary topic with updateTopic, or one \
        whose keys keep their queues during scaling with `gantry topic create --ordered`; for RocketMQ Streams, create \
        its shuffle and state topics as ordinary ones before the job starts";
    /// For `cleanup.policy=COMPACTION`.
    pub const COMPACTION: &str = "there are no compacted topics; create an ordinary topic, and keep its messages \
        long enough with fileReservedTime or the attribute reserve.time";
    /// For `queue.type=BatchCQ`, and for a batch that is marked for such a queue.
    pub const BATCH_QUEUES: &str = "there are no batch consume queues; send batches to an ordinary topic";
    /// For a topic whose name is that of a light message queue.
    pub const LIGHT_QUEUES: &str = "there are no light message queues; use lite topics, or the MQTT gateway instead \
        of rocketmq-mqtt";
}

/// Prefix of the names of light message queues.
const LIGHT_QUEUE_PREFIX: &str = "%LMQ%";

/// An error response to a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResponseError {
    /// Response code.
    pub code: ResponseCode,
    /// Human-readable description.
    pub remark: String,
    /// The cause, if Gantry's clients need more than the code.
    pub reason: Option<Rejection>,
    /// Set if the request only has to wait. It is handled again, and the client gets this error only after a timeout.
    pub pending: Option<Medium>,
}

/// Where data is that is not in memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Medium {
    Disk,
    Archive,
}

impl ResponseError {
    /// Creates an error response with any code.
    pub fn new(code: ResponseCode, remark: impl Into<String>) -> ResponseError {
        ResponseError { code, remark: remark.into(), reason: None, pending: None }
    }

    /// Makes a request wait for data that is not in memory.
    pub fn pending(medium: Medium) -> ResponseError {
        let remark = match medium {
            Medium::Disk => {
                "the request needs the disk, which has not responded in time; try again, or check the load of the broker's volume"
            }
            Medium::Archive => {
                "the request needs the archive, which has not responded in time; try again, or check gantry archive status"
            }
        };
        ResponseError { pending: Some(medium), ..ResponseError::busy(remark) }
    }

    /// Rejects a request whose large response has found no memory in time.
    pub fn no_memory(bytes: usize) -> ResponseError {
        ResponseError::busy(format!(
            "the response needs {bytes} bytes of maxBufferedBytes, which others are using; try again, or give the broker more memory"
        ))
    }

    /// Replaces an error, unless it only makes the request wait.
    pub fn unless_pending(self, replacement: impl FnOnce() -> ResponseError) -> ResponseError {
        if self.pending.is_some() { self } else { replacement() }
    }

    /// Rejects a RocketMQ request or feature that this version does not implement.
    pub fn not_supported(what: &str) -> ResponseError {
        ResponseError::new(ResponseCode::REQUEST_CODE_NOT_SUPPORTED, format!("{what} is not supported yet"))
    }

    /// Rejects a request that only a master serves, so that the client retries there. The remark is Java's.
    pub fn master_only() -> ResponseError {
        ResponseError::busy("[REJECTREQUEST]system busy, start flow control for a while")
    }

    /// Rejects a send to a former master, caused by a stale route. With this code, clients of all versions try another
    /// broker; with the code of [`ResponseError::master_only`], only newer ones do.
    pub fn no_longer_master() -> ResponseError {
        ResponseError::unavailable("this broker is no longer the master, send to the new one")
    }

    /// Ends a forwarded request whose result is unknown.
    pub fn master_lost() -> ResponseError {
        ResponseError::unavailable("the master was lost before it responded")
    }

    /// Rejects a poll on a connection that is about to close. Java consumers since 5.3.2 repeat it on a new connection,
    /// and others pause as after any error.
    pub fn go_away() -> ResponseError {
        ResponseError::new(ResponseCode::GO_AWAY, "this connection closes; connect again")
    }

    /// Rejects a topic or group change on a slave. The remark is Java's.
    pub fn read_only_on_slave() -> ResponseError {
        ResponseError::failed(
            "Can't modify topic or subscription group from slave broker, please execute it from master broker.",
        )
    }

    /// Rejects a request with an invalid parameter.
    pub fn invalid(remark: impl Into<String>) -> ResponseError {
        ResponseError::new(ResponseCode::INVALID_PARAMETER, remark)
    }

    /// Rejects an invalid message or receipt handle.
    pub fn illegal_message(remark: impl Into<String>) -> ResponseError {
        ResponseError::new(ResponseCode::MESSAGE_ILLEGAL, remark)
    }

    /// Rejects a request for a topic that does not exist. Java's remark differs between requests.
    pub fn no_topic(remark: impl Into<String>) -> ResponseError {
        ResponseError::new(ResponseCode::TOPIC_NOT_EXIST, remark)
    }

    /// Adds the remedy to an error about a missing topic, if the client has asked for a light message queue.
    pub fn with_remedy_for(mut self, topic: &str) -> ResponseError {
        if topic.starts_with(LIGHT_QUEUE_PREFIX) {
            self.remark = format!("{} ({})", self.remark, lacking::LIGHT_QUEUES);
        }
        self
    }

    /// Rejects a request for a consumer group that does not exist.
    pub fn no_group(remark: impl Into<String>) -> ResponseError {
        ResponseError::new(ResponseCode::SUBSCRIPTION_GROUP_NOT_EXIST, remark)
    }

    /// Rejects a request that the client should retry later.
    pub fn busy(remark: impl Into<String>) -> ResponseError {
        ResponseError::new(ResponseCode::SYSTEM_BUSY, remark)
    }

    /// Rejects a request that an ACL or the permission of a broker, topic or group denies.
    pub fn no_permission(remark: impl Into<String>) -> ResponseError {
        ResponseError::new(ResponseCode::NO_PERMISSION, remark)
    }

    /// Returns an error that clients of all versions retry, on another broker group if there is one.
    pub fn unavailable(reason: impl std::fmt::Display) -> ResponseError {
        let remark = format!("service not available now: {reason}");
        ResponseError::new(ResponseCode::SERVICE_NOT_AVAILABLE, remark)
    }

    /// Rejects a request during shutdown, with a code that makes clients try another broker.
    pub fn shutting_down() -> ResponseError {
        ResponseError::new(ResponseCode::SERVICE_NOT_AVAILABLE, "the broker is shutting down")
    }

    /// Reports a failure as `SYSTEM_ERROR`.
    pub fn failed(error: impl std::fmt::Display) -> ResponseError {
        ResponseError::new(ResponseCode::SYSTEM_ERROR, error.to_string())
    }
}

impl From<access::AccessDenied> for ResponseError {
    fn from(denied: access::AccessDenied) -> ResponseError {
        ResponseError::no_permission(denied.to_string())
    }
}

impl From<&access::QuotaExceeded> for ResponseError {
    fn from(exceeded: &access::QuotaExceeded) -> ResponseError {
        ResponseError { reason: exceeded.rejection(), ..ResponseError::busy(exceeded.to_string()) }
    }
}

impl From<access::InvalidEdit> for ResponseError {
    fn from(invalid: access::InvalidEdit) -> ResponseError {
        ResponseError::new(invalid.code, invalid.remark)
    }
}

impl From<MissingField> for ResponseError {
    fn from(e: MissingField) -> ResponseError {
        ResponseError::failed(e)
    }
}

impl From<protocol::json::JsonError> for ResponseError {
    fn from(e: protocol::json::JsonError) -> ResponseError {
        ResponseError::failed(format!("read the request's body: {e}"))
    }
}

impl From<store::ReadError> for ResponseError {
    fn from(e: store::ReadError) -> ResponseError {
        match e {
            store::ReadError::WouldBlock => ResponseError::pending(Medium::Disk),
            e => ResponseError::failed(e),
        }
    }
}

/// Returns the error response for a failed append. `None` means that the topic was deleted.
pub fn append_error(failure: Option<&AppendError>) -> ResponseError {
    match failure {
        None => ResponseError::no_topic("the topic was deleted"),
        Some(e @ AppendError::Full(_)) => ResponseError::new(
            ResponseCode::SERVICE_NOT_AVAILABLE,
            format!(
                "service not available now. It may be caused by one of the following reasons: the broker's disk is full: {e}"
            ),
        ),
        Some(AppendError::RoleChanged) => ResponseError::no_longer_master(),
        Some(e @ (AppendError::Stopped(_) | AppendError::ArchiveBehind)) => {
            ResponseError::new(ResponseCode::SERVICE_NOT_AVAILABLE, e.to_string())
        }
        Some(e @ AppendError::TooLarge(_)) => ResponseError::illegal_message(e.to_string()),
        Some(e @ AppendError::Io { .. }) => ResponseError::failed(e),
    }
}
