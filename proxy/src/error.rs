//! Refusals as the `status` of an ordinary response. Pure.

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

/// Returns the status of a response whose entries have these.
pub fn overall<'a>(mut entries: impl Iterator<Item = &'a Status>) -> Option<Status> {
    let first = entries.next()?;
    Some(match entries.all(|entry| entry.code == first.code) {
        true => first.clone(),
        false => Refusal::new(Code::MultipleResults, "see the status of each entry").into(),
    })
}
