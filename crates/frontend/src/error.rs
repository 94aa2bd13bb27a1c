//! Error responses to clients, and the mapping from broker response codes. No I/O.

use std::fmt::Display;

use protocol::codes::ResponseCode;
use protocol::reasons::Rejection;
use remoting::Response;

pub type Result<T, E = ResponseError> = std::result::Result<T, E>;

/// Errors of a client that brokers report as `SYSTEM_ERROR`, by the start of their remark.
const CLIENT_ERRORS: [(&str, Code); 6] = [
    ("The broker does not support consumer to filter", Code::IllegalFilterExpression),
    ("can not find message by the offset", Code::InvalidReceiptHandle),
    ("no transaction is open", Code::InvalidTransactionId),
    ("The producer group wrong", Code::InvalidTransactionId),
    ("The transaction state table offset wrong", Code::InvalidTransactionId),
    ("Find prepared transaction message failed", Code::InvalidTransactionId),
];

/// An error for a client. Each protocol maps `code` to its own codes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResponseError {
    pub code: Code,
    pub message: String,
    /// The cause that a Gantry server gave.
    pub reason: Option<Rejection>,
}

impl ResponseError {
    pub fn new(code: Code, message: impl Display) -> ResponseError {
        ResponseError { code, message: message.to_string(), reason: None }
    }

    pub fn internal(message: impl Display) -> ResponseError {
        ResponseError::new(Code::InternalServerError, message)
    }

    /// Creates the error for a reached limit. Clients back off and retry.
    pub fn limit_reached(setting: &str, limit: usize) -> ResponseError {
        let message = format!("this server is at its limit of {limit} ({setting}); raise it or add replicas");
        ResponseError::new(Code::TooManyRequests, message)
    }

    /// Converts a server's error response.
    pub fn from_response(response: &Response) -> ResponseError {
        let remark = response.remark.as_deref().unwrap_or("no remark");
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
            ResponseCode::TRANSACTION_FAILED => Code::InvalidTransactionId,
            ResponseCode::LMQ_QUOTA_EXCEEDED => Code::LiteTopicQuotaExceeded,
            ResponseCode::LITE_SUBSCRIPTION_QUOTA_EXCEEDED => Code::LiteSubscriptionQuotaExceeded,
            ResponseCode::SUBSCRIPTION_PARSE_FAILED => Code::IllegalFilterExpression,
            ResponseCode::MESSAGE_ILLEGAL
            | ResponseCode::INVALID_PARAMETER
            | ResponseCode::ILLEGAL_OPERATION => Code::BadRequest,
            ResponseCode::SYSTEM_ERROR => {
                let known = CLIENT_ERRORS.iter().find(|(start, _)| remark.starts_with(start));
                known.map_or(Code::InternalServerError, |(_, code)| *code)
            }
            _ => Code::InternalServerError,
        };
        ResponseError { code, message: format!("{}: {remark}", response.code), reason: response.rejection() }
    }
}

/// Returns an error unless a condition holds. The message is formatted only on failure.
#[macro_export]
macro_rules! require {
    ($condition:expr, $code:ident, $($message:tt)+) => {
        if !$condition {
            return Err($crate::error::ResponseError::new($crate::error::Code::$code, format_args!($($message)+)));
        }
    };
}
pub use require;

/// Converts any response other than `SUCCESS` into an error.
pub fn success(response: Response) -> Result<Response> {
    if response.code == ResponseCode::SUCCESS {
        Ok(response)
    } else {
        Err(ResponseError::from_response(&response))
    }
}

/// The status codes of RocketMQ 5's API. Codes from 50000 are server errors.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Code {
    MultipleResults = 30000,
    BadRequest = 40000,
    IllegalAccessPoint = 40001,
    IllegalTopic = 40002,
    IllegalConsumerGroup = 40003,
    IllegalMessageTag = 40004,
    IllegalMessageKey = 40005,
    IllegalMessageGroup = 40006,
    IllegalMessagePropertyKey = 40007,
    InvalidTransactionId = 40008,
    IllegalMessageId = 40009,
    IllegalFilterExpression = 40010,
    IllegalInvisibleTime = 40011,
    IllegalDeliveryTime = 40012,
    InvalidReceiptHandle = 40013,
    MessagePropertyConflictWithType = 40014,
    UnrecognizedClientType = 40015,
    MessageCorrupted = 40016,
    ClientIdRequired = 40017,
    IllegalPollingTime = 40018,
    IllegalLiteTopic = 40020,
    Unauthorized = 40100,
    Forbidden = 40300,
    NotFound = 40400,
    MessageNotFound = 40401,
    TopicNotFound = 40402,
    ConsumerGroupNotFound = 40403,
    PayloadTooLarge = 41300,
    MessageBodyTooLarge = 41301,
    MessageBodyEmpty = 41302,
    TooManyRequests = 42900,
    LiteTopicQuotaExceeded = 42901,
    LiteSubscriptionQuotaExceeded = 42902,
    MessagePropertiesTooLarge = 43101,
    InternalError = 50000,
    InternalServerError = 50001,
    HaNotAvailable = 50002,
    NotImplemented = 50100,
    ProxyTimeout = 50400,
    MasterPersistenceTimeout = 50401,
    SlavePersistenceTimeout = 50402,
}
