//! What a handler says instead of an answer, and the status code for each code of a broker. Pure.

use std::fmt::Display;

use protocol::codes::ResponseCode;
use remoting::Response;

use crate::v2::{Code, Status};

/// Travels as the `status` of an ordinary response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    pub code: Code,
    pub message: String,
}

impl Refusal {
    pub fn new(code: Code, message: impl Display) -> Refusal {
        Refusal { code, message: message.to_string() }
    }

    pub fn internal(message: impl Display) -> Refusal {
        Refusal::new(Code::InternalServerError, message)
    }

    /// A bound is reached; clients back off and try again.
    pub fn over(setting: &str, limit: usize) -> Refusal {
        let message = format!("the proxy is at its limit of {limit} ({setting}); raise it or add proxies");
        Refusal::new(Code::TooManyRequests, message)
    }

    /// Passes on what a server refused.
    pub fn of(response: &Response) -> Refusal {
        let code = match response.code {
            ResponseCode::SYSTEM_BUSY | ResponseCode::POLLING_FULL | ResponseCode::FLOW_CONTROL => {
                Code::TooManyRequests
            }
            ResponseCode::REQUEST_CODE_NOT_SUPPORTED => Code::NotImplemented,
            ResponseCode::FLUSH_DISK_TIMEOUT => Code::MasterPersistenceTimeout,
            ResponseCode::FLUSH_SLAVE_TIMEOUT => Code::SlavePersistenceTimeout,
            ResponseCode::SLAVE_NOT_AVAILABLE => Code::HaNotAvailable,
            ResponseCode::NO_PERMISSION => Code::Forbidden,
            ResponseCode::TOPIC_NOT_EXIST => Code::TopicNotFound,
            ResponseCode::SUBSCRIPTION_GROUP_NOT_EXIST => Code::ConsumerGroupNotFound,
            ResponseCode::NO_MESSAGE => Code::InvalidReceiptHandle,
            ResponseCode::LMQ_QUOTA_EXCEEDED => Code::LiteTopicQuotaExceeded,
            ResponseCode::LITE_SUBSCRIPTION_QUOTA_EXCEEDED => Code::LiteSubscriptionQuotaExceeded,
            _ => Code::InternalServerError,
        };
        Refusal::new(
            code,
            format_args!("{}: {}", response.code, response.remark.as_deref().unwrap_or("no remark")),
        )
    }
}

impl From<Refusal> for Status {
    fn from(refusal: Refusal) -> Status {
        Status { code: refusal.code.into(), message: refusal.message }
    }
}

/// Refuses unless a condition holds; the message is formatted only then.
macro_rules! require {
    ($holds:expr, $code:ident, $($message:tt)+) => {
        if !$holds {
            return Err($crate::refusal::Refusal::new($crate::v2::Code::$code, format_args!($($message)+)));
        }
    };
}
pub(crate) use require;

/// Keeps only a server's success.
pub fn success(response: Response) -> Result<Response, Refusal> {
    if response.code == ResponseCode::SUCCESS { Ok(response) } else { Err(Refusal::of(&response)) }
}

pub fn ok() -> Option<Status> {
    Some(Status { code: Code::Ok.into(), message: "OK".to_owned() })
}

/// Returns the status of a response whose entries have these.
pub fn overall<'a>(mut entries: impl Iterator<Item = &'a Status>) -> Option<Status> {
    let first = entries.next()?;
    Some(match entries.all(|entry| entry.code == first.code) {
        true => first.clone(),
        false => Refusal::new(Code::MultipleResults, "see the status of each entry").into(),
    })
}
