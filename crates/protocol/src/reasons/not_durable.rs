//! A send that is stored, but not as durably as the broker's settings require.
//!
//! Apache RocketMQ reports it with the codes 10 to 12, after which the send of a Java, Go or C++ client returns
//! normally. Gantry responds with [`NotDurable::CODE`], which is an error in all of them, and adds the cause.

use super::Rejection;
use crate::codes::{RequestCode, ResponseCode};
use crate::frame::ExtWriter;
use crate::requests::EncodeExt;

/// What a stored message has not reached in time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NotDurable {
    /// The master's disk.
    Flush,
    /// The required replicas.
    Replication,
}

impl NotDurable {
    /// The code of the response.
    pub const CODE: ResponseCode = ResponseCode::SERVICE_NOT_AVAILABLE;

    /// Returns the cause that one of Apache RocketMQ's codes names in the response to a send.
    pub fn of_code(code: ResponseCode) -> Option<NotDurable> {
        match code {
            ResponseCode::FLUSH_DISK_TIMEOUT => Some(NotDurable::Flush),
            ResponseCode::FLUSH_SLAVE_TIMEOUT | ResponseCode::SLAVE_NOT_AVAILABLE => {
                Some(NotDurable::Replication)
            }
            _ => None,
        }
    }

    /// Like [`NotDurable::of_code`], but `None` for a request that stores no message of a client.
    pub fn of_response(request: RequestCode, code: ResponseCode) -> Option<NotDurable> {
        NotDurable::of_code(code).filter(|_| request.stores_message())
    }

    /// Returns Apache RocketMQ's code for the cause.
    pub fn apache_code(self) -> ResponseCode {
        match self {
            NotDurable::Flush => ResponseCode::FLUSH_DISK_TIMEOUT,
            NotDurable::Replication => ResponseCode::FLUSH_SLAVE_TIMEOUT,
        }
    }

    /// Returns the remark of the response.
    pub fn remark(self) -> &'static str {
        match self {
            NotDurable::Flush => {
                "not flushed to the disk in time (syncFlushTimeout): the message may be stored, but can be lost; send it again"
            }
            NotDurable::Replication => {
                "not on enough replicas in time (slaveTimeout): the message may be stored, but can be lost; send it again"
            }
        }
    }

    /// Returns the custom fields of the response: those of a stored send, and the cause.
    pub fn with_fields<E: EncodeExt>(self, stored: E) -> impl EncodeExt {
        WithCause { stored, cause: self }
    }
}

struct WithCause<E> {
    stored: E,
    cause: NotDurable,
}

impl<E: EncodeExt> EncodeExt for WithCause<E> {
    fn encode(&self, w: &mut ExtWriter<'_>) {
        self.stored.encode(w);
        Some(Rejection::NotDurable(self.cause)).encode(w);
    }
}
