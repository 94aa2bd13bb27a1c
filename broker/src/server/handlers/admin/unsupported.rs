//! Error responses for Java broker features that Gantry lacks. Tools print the remark, so it names the alternative.

use protocol::codes::{RequestCode, ResponseCode};

use crate::base::error::{ResponseError, lacking};

/// Returns the error response for a request code that has no handler.
pub fn error(code: RequestCode) -> ResponseError {
    let reject = |remark| ResponseError::new(ResponseCode::REQUEST_CODE_NOT_SUPPORTED, remark);
    let reason = match code.0 {
        50..=54 => "there is no ACL 1.0; use createUser and createAcl, or `gantry access import`",
        354 | 355 => "Gantry does not use RocksDB; to export topics and groups, use exportMetadata",
        513 => lacking::STATIC_TOPICS,
        902 | 903 => "there are no broker containers; change brokers.groups in the manifest",
        2001..=2003 => "there is no flow control for cold data",
        2004 => "read-ahead is left to the operating system",
        5001 => "there is only one timer engine",
        // Java's remark, with its leading space.
        unknown => return reject(format!(" request type {unknown} not supported")),
    };
    reject(format!("request type {} not supported: {reason}", code.0))
}
