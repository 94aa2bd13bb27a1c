//! The error type of a reconcile and its steps.

use std::time::Duration;

use crate::api::{READ_TIMEOUT, WRITE_TIMEOUT};
use crate::members::UpdateError;

/// A reconcile error. Every variant is retryable.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// Another writer changed the object first. The next reconcile sees the change.
    #[error("{what}: {why}")]
    Conflict { what: String, why: String },
    /// The API server rejected the request as invalid.
    #[error("{what}: rejected by the API server: {why}")]
    Rejected { what: String, why: String },
    /// The operator lacks an RBAC permission.
    #[error("{what}: not allowed: {why}; compare the operator's role with the chart's")]
    Forbidden { what: String, why: String },
    /// The cluster's namespace is being deleted.
    #[error("{what}: its namespace is being terminated")]
    NamespaceTerminating { what: String },
    /// The API server did not respond, or returned a server error.
    #[error("{what}: {why}")]
    Unavailable { what: String, why: String },
    /// A request to update a member failed.
    #[error(transparent)]
    Member(#[from] UpdateError),
    /// A Kubernetes object cannot be parsed.
    #[error("{0}")]
    Unreadable(String),
    /// This pod has lost the leader lease.
    #[error("this operator is no longer the leader")]
    NotLeader,
    /// The same steps were executed repeatedly without changing anything.
    #[error("executed {times} times without effect: {steps}")]
    NoEffect { times: u32, steps: String },
}

impl Failure {
    /// Returns the value of the `reason` label of `reconcile_errors_total`.
    pub fn reason(&self) -> &'static str {
        match self {
            Failure::Conflict { .. } => "Conflict",
            Failure::Rejected { .. } => "Refused",
            Failure::Forbidden { .. } => "Forbidden",
            Failure::NamespaceTerminating { .. } => "Ending",
            Failure::Unavailable { .. } => "Unanswered",
            Failure::Member(_) => "Member",
            Failure::Unreadable(_) => "Unreadable",
            Failure::NotLeader => "NotLeading",
            Failure::NoEffect { .. } => "NoEffect",
        }
    }

    /// Whether the failure is part of normal operation, and so needs no warning.
    pub fn is_expected(&self) -> bool {
        matches!(self, Failure::Conflict { .. } | Failure::NamespaceTerminating { .. } | Failure::NotLeader)
    }

    /// Classifies a Kubernetes client error.
    pub fn from_kube(what: &str, error: kube::Error) -> Failure {
        let what = what.to_owned();
        match error {
            kube::Error::Api(status) => {
                let why = format!("{} ({})", status.message, status.code);
                let causes = status.details.iter().flat_map(|details| &details.causes);
                if causes.into_iter().any(|cause| cause.reason == "NamespaceTerminating") {
                    return Failure::NamespaceTerminating { what };
                }
                match status.code {
                    404 | 409 | 410 => Failure::Conflict { what, why },
                    401 | 403 => Failure::Forbidden { what, why },
                    400 | 405 | 413 | 415 | 422 => Failure::Rejected { what, why },
                    _ => Failure::Unavailable { what, why },
                }
            }
            error => Failure::Unavailable { what, why: error.to_string() },
        }
    }

    /// Awaits a read for at most [`READ_TIMEOUT`], and classifies its error.
    ///
    /// # Errors
    /// The request failed or timed out.
    pub async fn read<T>(what: &str, request: impl Future<Output = kube::Result<T>>) -> Result<T, Failure> {
        within(READ_TIMEOUT, what, request).await?.map_err(|error| Failure::from_kube(what, error))
    }

    /// Awaits a write for at most [`WRITE_TIMEOUT`], and classifies its error.
    ///
    /// # Errors
    /// The request failed or timed out.
    pub async fn write<T>(what: &str, request: impl Future<Output = kube::Result<T>>) -> Result<T, Failure> {
        Failure::write_unclassified(what, request).await?.map_err(|error| Failure::from_kube(what, error))
    }

    /// Awaits a write for at most [`WRITE_TIMEOUT`], and returns its result unchanged.
    ///
    /// # Errors
    /// The request timed out.
    pub async fn write_unclassified<T>(what: &str, request: impl Future<Output = T>) -> Result<T, Failure> {
        within(WRITE_TIMEOUT, what, request).await
    }
}

async fn within<T>(limit: Duration, what: &str, request: impl Future<Output = T>) -> Result<T, Failure> {
    let late =
        |_| Failure::Unavailable { what: what.to_owned(), why: format!("no response within {limit:?}") };
    tokio::time::timeout(limit, request).await.map_err(late)
}
