//! MQTT 5 reason codes for rejecting or disconnecting a client. No I/O.

use std::fmt::Display;

use frontend::error::{Code, ResponseError};
use protocol::mqtt::{MAX_IN_FLIGHT, MAX_SESSION_BYTES, MAX_SHARES, Verdict};

/// A reason code, and its label in metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reason(pub u8, pub &'static str);

impl Reason {
    pub const DELETED: Reason = Reason(0x80, "deleted");
    pub const MALFORMED: Reason = Reason(0x81, "malformed");
    pub const PROTOCOL_ERROR: Reason = Reason(0x82, "protocol_error");
    pub const PROPERTIES: Reason = Reason(0x83, "properties");
    pub const VERSION: Reason = Reason(0x84, "version");
    pub const CLIENT_ID: Reason = Reason(0x85, "client_id");
    pub const LOGIN: Reason = Reason(0x86, "login");
    pub const NOT_AUTHORIZED: Reason = Reason(0x87, "not_authorized");
    pub const UNAVAILABLE: Reason = Reason(0x89, "unavailable");
    pub const LEASE_EXPIRED: Reason = Reason(0x89, "lease_expired");
    pub const SHUTTING_DOWN: Reason = Reason(0x8B, "shutting_down");
    pub const AUTH_METHOD: Reason = Reason(0x8C, "auth_method");
    pub const KEEP_ALIVE: Reason = Reason(0x8D, "keep_alive");
    pub const TAKEN_OVER: Reason = Reason(0x8E, "taken_over");
    pub const FILTER: Reason = Reason(0x8F, "filter");
    pub const TOPIC: Reason = Reason(0x90, "topic");
    pub const RECEIVE_MAXIMUM: Reason = Reason(0x93, "receive_maximum");
    pub const TOPIC_ALIAS: Reason = Reason(0x94, "topic_alias");
    pub const TOO_LARGE: Reason = Reason(0x95, "too_large");
    pub const QUOTA: Reason = Reason(0x97, "quota");
    pub const SESSIONS_FULL: Reason = Reason(0x97, "sessions_full");
    pub const RETAINED_FULL: Reason = Reason(0x97, "retained_full");
    pub const SLOW_SUBSCRIBER: Reason = Reason(0x97, "slow_subscriber");
    pub const PAYLOAD_FORMAT: Reason = Reason(0x99, "payload_format");

    pub fn error(self, message: impl Display) -> Rejection {
        Rejection { reason: self, message: message.to_string() }
    }

    /// Returns whether a PUBACK may carry this reason. Transient failures get no PUBACK, so that the client retains the
    /// message.
    pub fn fits_puback(self) -> bool {
        matches!(self, Reason::PROPERTIES | Reason::NOT_AUTHORIZED | Reason::TOPIC | Reason::RETAINED_FULL)
    }

    pub fn in_suback(self) -> u8 {
        match self {
            Reason::TOPIC => Reason::FILTER.0,
            Reason::UNAVAILABLE => 0x80,
            other => other.0,
        }
    }

    /// Returns the MQTT 3.1.1 return code. If there is none, the standard prescribes closing without a CONNACK.
    pub fn in_v3_connack(self) -> Option<u8> {
        match self {
            Reason::VERSION => Some(1),
            Reason::CLIENT_ID => Some(2),
            Reason::UNAVAILABLE | Reason::LEASE_EXPIRED | Reason::QUOTA | Reason::SESSIONS_FULL => Some(3),
            Reason::LOGIN => Some(4),
            Reason::NOT_AUTHORIZED => Some(5),
            _ => None,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rejection {
    pub reason: Reason,
    pub message: String,
}

impl Rejection {
    /// Converts the error of a call to the brokers, which is never the client's fault.
    pub fn unavailable(error: ResponseError) -> Rejection {
        Rejection { reason: Reason::UNAVAILABLE, message: error.message }
    }

    pub fn taken_over() -> Rejection {
        Reason::TAKEN_OVER
            .error("another connection uses this client id, or an administrator has deleted the session")
    }

    pub fn lease_expired() -> Rejection {
        Reason::LEASE_EXPIRED.error("the gateway has lost its lease at the home group; reconnect")
    }

    /// Returns a verdict of the home group, unless it is a rejection.
    pub fn check(verdict: Verdict) -> Result<Verdict, Rejection> {
        Err(match verdict {
            Verdict::Done | Verdict::Connected { .. } | Verdict::Shared { .. } => return Ok(verdict),
            Verdict::Busy | Verdict::Fenced => Rejection::taken_over(),
            Verdict::LeaseExpired => Rejection::lease_expired(),
            Verdict::TooManySessions => Reason::SESSIONS_FULL
                .error("the cluster or this user has too many sessions; delete some or raise mqttMaxSessions"),
            Verdict::SessionsFull => Reason::SESSIONS_FULL.error(
                "the sessions of the cluster or of this user exceed mqttMaxSessionBytes; delete some or raise it",
            ),
            Verdict::RetainedFull => Reason::RETAINED_FULL
                .error("the cluster or this user has too many retained messages; delete some or raise mqttMaxRetainedBytes"),
            Verdict::TooLarge => Reason::TOO_LARGE.error("the payload exceeds the brokers' maxMessageSize"),
            Verdict::NotWritable => Reason::TOPIC.error(
                "the topic of the first level is read-only or lite in the home group, or the topic MQTT cannot be created there",
            ),
            Verdict::Unavailable => Reason::UNAVAILABLE.error("the disk of the home group's master is full"),
        })
    }

    /// Like [`Rejection::check`], for a subscription.
    pub fn check_subscription(verdict: Verdict) -> Result<Verdict, Rejection> {
        match verdict {
            Verdict::TooManySessions => Err(Reason::SESSIONS_FULL.error(format_args!(
                "the cluster has its maximum of {MAX_SHARES} shared subscriptions; delete unused sessions"
            ))),
            Verdict::SessionsFull => Err(Reason::SESSIONS_FULL.error(format_args!(
                "the sessions of the cluster or of this user exceed mqttMaxSessionBytes, or this one exceeds {MAX_SESSION_BYTES} bytes"
            ))),
            other => Rejection::check(other),
        }
    }

    /// Like [`Rejection::check`], for the progress of deliveries.
    pub fn check_progress(verdict: Verdict) -> Result<Verdict, Rejection> {
        match verdict {
            Verdict::SessionsFull => Err(Reason::SESSIONS_FULL.error(format_args!(
                "the session has its maximum of {MAX_IN_FLIGHT} deliveries in flight; acknowledge them"
            ))),
            other => Rejection::check(other),
        }
    }
}

impl From<ResponseError> for Rejection {
    fn from(error: ResponseError) -> Rejection {
        let reason = match error.code {
            Code::Unauthorized => Reason::LOGIN,
            Code::Forbidden => Reason::NOT_AUTHORIZED,
            Code::IllegalTopic => Reason::TOPIC,
            Code::IllegalMessagePropertyKey | Code::MessagePropertiesTooLarge => Reason::PROPERTIES,
            Code::TooManyRequests => Reason::QUOTA,
            _ => Reason::UNAVAILABLE,
        };
        Rejection { reason, message: error.message }
    }
}

/// Returns a rejection unless a condition holds. The message is formatted only on failure.
macro_rules! ensure {
    ($holds:expr, $reason:ident, $($message:tt)+) => {
        if !$holds {
            return Err($crate::mqtt::reason::Reason::$reason.error(format_args!($($message)+)));
        }
    };
}
pub(crate) use ensure;
