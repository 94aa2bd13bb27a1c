//! The part of a request header that is needed to respond after the request's buffer is released.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{CommandHead, FrameView};
use protocol::header::{LANGUAGE_JAVA, Serialization, VERSION};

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
        }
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
