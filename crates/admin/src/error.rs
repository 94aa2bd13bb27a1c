//! The error of an operation that involves several servers.

use client::RequestError;
use client::routes::RouteError;

/// Error of a cluster-wide operation, which may have been applied in part.
#[derive(Debug, thiserror::Error)]
pub enum AdminError {
    /// The name servers do not respond, or do not know the topic.
    #[error(transparent)]
    Route(#[from] RouteError),
    /// The cluster does not exist or has no master.
    #[error("no master of cluster {cluster} is registered; registered clusters: {known}")]
    NoCluster {
        /// The requested cluster.
        cluster: String,
        /// The registered clusters.
        known: String,
    },
    /// No name server knows the cluster.
    #[error("cluster {cluster} is not known to the name server; known are: {known}")]
    UnknownCluster {
        /// The requested cluster.
        cluster: String,
        /// The registered clusters.
        known: String,
    },
    /// No broker grants read permission on the topic.
    #[error("topic {topic} cannot be read now: no broker grants read permission")]
    NotReadable { topic: String },
    /// A master is unavailable, and its return would undo the operation.
    #[error("{operation}: no master is registered for {groups}; nothing is done until it is available")]
    MasterUnavailable {
        /// The attempted operation.
        operation: String,
        /// The broker groups without a master.
        groups: String,
    },
    /// One server failed. Earlier servers have applied the operation, later ones were not contacted.
    #[error("{operation}: {source}")]
    Server {
        /// The attempted operation.
        operation: String,
        /// Why it failed.
        source: RequestError,
    },
}
