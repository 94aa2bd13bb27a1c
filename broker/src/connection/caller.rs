//! Who asked, remembered for an answer that leaves later than the request's bytes do.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{CommandHead, FrameView};
use protocol::header::{LANGUAGE_JAVA, Serialization, VERSION};

/// Who asked, and how the answer is addressed.
#[derive(Debug, Clone, Copy)]
pub struct Caller {
    /// Request code.
    pub code: RequestCode,
    /// Correlation id.
    pub opaque: i32,
    /// Encoding of the answer.
    pub serialization: Serialization,
    /// No answer is wanted.
    pub oneway: bool,
}

impl Caller {
    /// Remembers what an answer needs.
    pub fn of(frame: &FrameView<'_>) -> Caller {
        let h = &frame.header;
        Caller {
            code: RequestCode(h.code),
            opaque: h.opaque,
            serialization: h.serialization,
            oneway: h.is_oneway(),
        }
    }

    /// Returns the head of the answer.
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
