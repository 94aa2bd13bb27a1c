//! Why a slave could not join its master.

use std::io;

use client::{CallError, RequestError};

use crate::cluster::table_sync::SyncError;

/// Reason why a join failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum JoinError {
    /// The master is temporarily unreachable.
    #[error(transparent)]
    Unreachable(RequestError),
    /// The broker is not yet, or no longer, the elected master.
    #[error("it is not the elected master")]
    NotMaster,
    /// One side rejects the other. An administrator must intervene.
    #[error("{reason}")]
    Rejected {
        /// Identifies the cause, so that it is logged once.
        kind: &'static str,
        /// The reason, with both sides' identities or numbers, and the remedy.
        reason: String,
    },
    /// The slave's own disk failed.
    #[error("{operation}: {source}")]
    Disk {
        /// The operation that failed.
        operation: &'static str,
        /// The underlying error.
        source: io::Error,
    },
}

impl From<RequestError> for JoinError {
    fn from(e: RequestError) -> JoinError {
        match e {
            RequestError::Rejected { .. } | RequestError::Unreadable { .. } => {
                JoinError::Rejected { kind: "answer", reason: e.to_string() }
            }
            RequestError::Call(_) => JoinError::Unreachable(e),
        }
    }
}

impl From<CallError> for JoinError {
    fn from(e: CallError) -> JoinError {
        JoinError::Unreachable(e.into())
    }
}

impl From<SyncError> for JoinError {
    fn from(e: SyncError) -> JoinError {
        match e {
            SyncError::Request(e) => e.into(),
            SyncError::Disk(source) => JoinError::Disk { operation: "write the master's tables", source },
        }
    }
}

/// Returns a function that wraps the I/O error of an operation on the slave's disk.
pub(super) fn disk(operation: &'static str) -> impl FnOnce(io::Error) -> JoinError {
    move |source| JoinError::Disk { operation, source }
}
