//! The console's interface to Kubernetes. The CLI provides the implementation, so this crate needs no API client.

use admin::health::Expected;
use futures::future::LocalBoxFuture;
use manifest::cluster::ClusterStatus;
use planner::explain::Explanation;
use serde::Serialize;

/// A future that resolves to the API server's response or an error message.
pub type ApiFuture<'a, T> = LocalBoxFuture<'a, Result<T, String>>;

/// One `RocketMQCluster`. Every call has a timeout.
pub trait Kubernetes {
    /// Reads the resource and its related objects.
    fn fetch(&self) -> ApiFuture<'_, Resource>;
    /// Requests a rolling restart of the cluster's pods.
    fn restart(&self) -> ApiFuture<'_, ()>;
    /// Approves the restart of the masters for this rollout only.
    fn approve<'a>(&'a self, rollout: &'a str) -> ApiFuture<'a, ()>;
}

/// The state of a cluster according to Kubernetes.
#[derive(Serialize)]
pub struct Resource {
    pub namespace: String,
    /// Whether the cluster is ready and why not, as `gantry explain` reports it.
    pub explanation: Explanation,
    pub status: ClusterStatus,
    /// The brokers that `status` implies.
    #[serde(skip)]
    pub expected: Expected,
    /// The newest first.
    pub events: Vec<Event>,
    /// Id of the rollout that waits for approval.
    pub awaits_approval: Option<String>,
    /// The reason why a restart would not begin immediately, if any.
    pub restart_waits: Option<String>,
}

/// An event of the cluster or one of its objects.
#[derive(Serialize)]
pub struct Event {
    pub time_ms: Option<i64>,
    pub warning: bool,
    pub object: String,
    pub reason: String,
    pub message: String,
}
