//! Converts errors to the `status` field of an ordinary response. No I/O.

pub use frontend::error::{Code, ResponseError, Result, require, success};

use crate::v2::{self, Status};

impl From<ResponseError> for Status {
    fn from(error: ResponseError) -> Status {
        Status { code: error.code as i32, message: error.message }
    }
}

pub fn ok() -> Option<Status> {
    Some(Status { code: v2::Code::Ok.into(), message: "OK".to_owned() })
}

/// Combines the statuses of a response's entries into its overall status.
pub fn overall<'a>(mut entries: impl Iterator<Item = &'a Status>) -> Option<Status> {
    let first = entries.next()?;
    Some(if entries.all(|entry| entry.code == first.code) {
        first.clone()
    } else {
        ResponseError::new(Code::MultipleResults, "see the status of each entry").into()
    })
}
