//! The console's error type: an HTTP status and a message for the viewer.

use std::error::Error;

use client::{CallError, RequestError};
use hyper::StatusCode;
use protocol::codes::ResponseCode;

use crate::text::Text;

pub type Result<T> = std::result::Result<T, Problem>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    pub status: StatusCode,
    pub text: Text,
    /// The request was sent but its response was lost, so it may have taken effect.
    pub may_be_done: bool,
}

impl Problem {
    pub fn new(status: StatusCode, text: Text) -> Problem {
        Problem { status, text, may_be_done: false }
    }

    pub fn invalid(text: Text) -> Problem {
        Problem::new(StatusCode::BAD_REQUEST, text)
    }

    pub fn forbidden(text: Text) -> Problem {
        Problem::new(StatusCode::FORBIDDEN, text)
    }

    pub fn not_found(text: Text) -> Problem {
        Problem::new(StatusCode::NOT_FOUND, text)
    }

    pub fn conflict(text: Text) -> Problem {
        Problem::new(StatusCode::CONFLICT, text)
    }

    pub fn upstream(text: Text) -> Problem {
        Problem::new(StatusCode::BAD_GATEWAY, text)
    }

    /// Replaces the text of a broker's denial with one that names the missing permission.
    pub fn explain_denial(self, text: Text) -> Problem {
        if self.is_forbidden() { Problem::forbidden(text) } else { self }
    }

    pub fn is_forbidden(&self) -> bool {
        self.status == StatusCode::FORBIDDEN
    }
}

impl<E: Error + 'static> From<E> for Problem {
    fn from(error: E) -> Problem {
        let mut problem = Problem::upstream(Text::of_error(&error));
        let mut causes = std::iter::successors(Some(&error as &dyn Error), |cause| (*cause).source());
        match causes.find_map(|cause| cause.downcast_ref()) {
            Some(RequestError::Rejected { code: ResponseCode::NO_PERMISSION, .. }) => {
                problem.status = StatusCode::FORBIDDEN
            }
            Some(
                RequestError::Unreadable { .. }
                | RequestError::Call(CallError::Lost(_) | CallError::Timeout { .. }),
            ) => {
                problem.may_be_done = true;
            }
            Some(error) if error.is_not_durable() => problem.may_be_done = true,
            _ => {}
        }
        problem
    }
}
