//! The part of a request header that is needed to respond after the request's buffer is released.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{CommandHead, FrameView};
use protocol::header::{LANGUAGE_GO, LANGUAGE_JAVA, Serialization, V5_0_0, VERSION};

/// Identifies a request and determines how its response is encoded.
#[derive(Debug, Clone, Copy)]
pub struct Caller {
    /// Request code.
    pub code: RequestCode,
    /// Correlation id.
    pub opaque: i32,
    /// Header serialization of the response.
    pub serialization: Serialization,
    /// The client expects no response.
    pub oneway: bool,
    is_before_5_0: bool,
    is_go: bool,
}

impl Caller {
    /// Copies the fields from a request's header.
    pub fn of(frame: &FrameView<'_>) -> Caller {
        let h = &frame.header;
        Caller {
            code: RequestCode(h.code),
            opaque: h.opaque,
            serialization: h.serialization,
            oneway: h.is_oneway(),
            is_before_5_0: h.version < V5_0_0,
            is_go: h.language == LANGUAGE_GO,
        }
    }

    /// Returns whether a response with this code is sent.
    ///
    /// Java 4.x and C++ clients take any error of an offset query for a missing offset, and skip to the end of the
    /// queue. After a timeout they ask again. Their heartbeats and the audit log show a denial.
    ///
    /// The Go client takes any response to a send-back for success, and commits its offset past the message. After a
    /// timeout it consumes the message again.
    pub fn gets_response(&self, code: ResponseCode) -> bool {
        let is_misread = match self.code {
            RequestCode::QUERY_CONSUMER_OFFSET => {
                self.is_before_5_0 && !matches!(code, ResponseCode::SUCCESS | ResponseCode::QUERY_NOT_FOUND)
            }
            RequestCode::CONSUMER_SEND_MSG_BACK => self.is_go && code != ResponseCode::SUCCESS,
            _ => false,
        };
        !self.oneway && !is_misread
    }

    /// Returns the header of the response.
    pub fn head<'r>(&self, code: ResponseCode, remark: Option<&'r str>) -> CommandHead<'r> {
        CommandHead {
            serialization: self.serialization,
            code: code.0,
            language: LANGUAGE_JAVA,
            version: VERSION,
            opaque: self.opaque,
            flag: protocol::header::FLAG_RESPONSE,
            remark,
        }
    }
}

/// Returns whether a request is a send, which is batched with the other sends of its socket read.
pub fn is_send(code: RequestCode) -> bool {
    matches!(code, RequestCode::SEND_MESSAGE | RequestCode::SEND_MESSAGE_V2 | RequestCode::SEND_BATCH_MESSAGE)
}

/// Returns whether a request carries a reply message.
pub fn is_reply(code: RequestCode) -> bool {
    matches!(code, RequestCode::SEND_REPLY_MESSAGE | RequestCode::SEND_REPLY_MESSAGE_V2)
}
