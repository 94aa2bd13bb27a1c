//! Errors sent to AMQP peers. The condition determines which exception a JMS application sees.

use std::fmt::Display;

use frontend::error::{Code, ResponseError};

use super::code;
use super::encode::OutValue;

/// Description length limit, so that an error fits in the smallest frame size that a peer may negotiate.
const MAX_DESCRIPTION: usize = 380;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Condition {
    Decode,
    Forced,
    Framing,
    Internal,
    InvalidField,
    Limit,
    Locked,
    NotAllowed,
    NotFound,
    NotImplemented,
    RolledBack,
    TooLarge,
    Unauthorized,
    UnknownTransaction,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Error {
    pub condition: Condition,
    pub description: String,
}

impl Condition {
    pub fn error(self, description: impl Display) -> Error {
        let mut description = description.to_string();
        description.truncate(description.floor_char_boundary(MAX_DESCRIPTION));
        Error { condition: self, description }
    }

    pub fn symbol(self) -> &'static str {
        match self {
            Condition::Decode => "amqp:decode-error",
            Condition::Forced => "amqp:connection:forced",
            Condition::Framing => "amqp:connection:framing-error",
            Condition::Internal => "amqp:internal-error",
            Condition::InvalidField => "amqp:invalid-field",
            Condition::Limit => "amqp:resource-limit-exceeded",
            Condition::Locked => "amqp:resource-locked",
            Condition::NotAllowed => "amqp:not-allowed",
            Condition::NotFound => "amqp:not-found",
            Condition::NotImplemented => "amqp:not-implemented",
            // Qpid JMS reports "amqp:transaction:rollback" as in doubt, and any other rejection of a commit as rolled
            // back.
            Condition::RolledBack => "amqp:precondition-failed",
            Condition::TooLarge => "amqp:link:message-size-exceeded",
            Condition::Unauthorized => "amqp:unauthorized-access",
            Condition::UnknownTransaction => "amqp:transaction:unknown-id",
        }
    }
}

impl From<ResponseError> for Error {
    fn from(ResponseError { code, message, .. }: ResponseError) -> Error {
        let condition = match code {
            Code::Unauthorized | Code::Forbidden => Condition::Unauthorized,
            Code::TopicNotFound | Code::ConsumerGroupNotFound => Condition::NotFound,
            Code::TooManyRequests => Condition::Limit,
            _ if code < Code::InternalError => Condition::InvalidField,
            _ => Condition::Internal,
        };
        // Brokers add a link to Apache's FAQ, which does not cover JMS.
        condition.error(message.split("\nSee http").next().unwrap_or("").trim_end_matches([',', ' ']))
    }
}

/// Encodes an error field.
pub fn encode(error: Option<&Error>) -> Vec<u8> {
    let Some(Error { condition, description }) = error else { return OutValue::Null.to_vec() };
    OutValue::Composite(code::ERROR, &[OutValue::Symbol(condition.symbol()), OutValue::Str(description)])
        .to_vec()
}

/// Returns an error with the given condition and text unless the expression is true.
macro_rules! ensure {
    ($holds:expr, $condition:ident, $($text:tt)+) => {
        let holds: bool = $holds;
        if !holds {
            return Err($crate::amqp::error::Condition::$condition.error(format_args!($($text)+)));
        }
    };
}
pub(super) use ensure;
