//! Error responses of handlers. Codes and remarks match Java RocketMQ's, because clients and tools display and match
//! them.

use protocol::codes::ResponseCode;
use protocol::requests::MissingField;

/// Suffix of remarks about topics and groups that do not exist, as in Java.
pub const FAQ: &str = "\nSee https://rocketmq.apache.org/docs/bestPractice/06FAQ for further details.";

/// An error response to a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResponseError {
    /// Response code.
    pub code: ResponseCode,
    /// Human-readable description.
    pub remark: String,
}

impl ResponseError {
    /// Creates an error response with any code.
    pub fn new(code: ResponseCode, remark: impl Into<String>) -> ResponseError {
        ResponseError { code, remark: remark.into() }
    }

    /// Rejects a RocketMQ request or feature that this version does not implement.
    pub fn not_supported(what: &str) -> ResponseError {
        ResponseError::new(ResponseCode::REQUEST_CODE_NOT_SUPPORTED, format!("{what} is not supported yet"))
    }

    /// A request that only masters serve; clients turn to the master. In Java's words.
    pub fn not_by_a_slave() -> Refusal {
        Refusal::new(ResponseCode::SYSTEM_BUSY, "[REJECTREQUEST]system busy, start flow control for a while")
    }

    /// A message for a broker that was the master until lately: whoever sends it has an old route. With this code clients of
    /// all versions try another broker, with that of [`Refusal::not_by_a_slave`] only later ones do.
    pub fn master_no_more() -> Refusal {
        Refusal::new(
            ResponseCode::SERVICE_NOT_AVAILABLE,
            "service not available now: this broker is the master no more, send to the new one",
        )
    }

    /// A change of topics or groups asked of a slave. In Java's words.
    pub fn tables_of_a_slave() -> Refusal {
        Refusal::new(
            ResponseCode::SYSTEM_ERROR,
            "Can't modify topic or subscription group from slave broker, please execute it from master broker.",
        )
    }

    /// A read of a topic that an administrator has forbidden to the group. In Java's words.
    pub fn forbidden_topic(group: &str, topic: &str) -> Refusal {
        Refusal::new(
            ResponseCode::NO_PERMISSION,
            format!("the consumer group[{group}] is forbidden for topic[{topic}]"),
        )
    }

    /// Rejects an invalid message or receipt handle.
    pub fn illegal_message(remark: impl Into<String>) -> ResponseError {
        ResponseError::new(ResponseCode::MESSAGE_ILLEGAL, remark)
    }

    /// An internal failure.
    pub fn failed(error: impl std::fmt::Display) -> Refusal {
        Refusal::new(ResponseCode::SYSTEM_ERROR, error.to_string())
    }
}

impl From<access::AccessDenied> for ResponseError {
    fn from(denied: access::AccessDenied) -> ResponseError {
        ResponseError::no_permission(denied.to_string())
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

impl From<store::ReadError> for Refusal {
    fn from(e: store::ReadError) -> Refusal {
        Refusal::failed(e)
    }
}
