//! Converts errors to the `status` field of an ordinary response. No I/O.

pub use frontend::refusal::{Code, Refusal, require, success};

use crate::v2::{self, Status};

impl From<Refusal> for Status {
    fn from(refusal: Refusal) -> Status {
        Status { code: refusal.code as i32, message: refusal.message }
    }
}

pub fn ok() -> Option<Status> {
    Some(Status { code: v2::Code::Ok.into(), message: "OK".to_owned() })
}

/// Combines the statuses of a response's entries into its overall status.
pub fn overall<'a>(mut entries: impl Iterator<Item = &'a Status>) -> Option<Status> {
    let first = entries.next()?;
    Some(match entries.all(|entry| entry.code == first.code) {
        true => first.clone(),
        false => Refusal::new(Code::MultipleResults, "see the status of each entry").into(),
    })
}
