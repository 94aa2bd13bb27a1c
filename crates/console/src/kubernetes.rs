//! What the console needs of Kubernetes. It has no client for the API server: the command brings one.

use futures::future::LocalBoxFuture;
use manifest::cluster::ClusterStatus;
use planner::explain::Explanation;
use serde::Serialize;

/// The API server's answer, or in words why there is none.
pub type Answer<'a, T> = LocalBoxFuture<'a, Result<T, String>>;

/// One `RocketMQCluster`. Every call ends within a deadline.
pub trait Kubernetes {
    /// Reads the resource and what belongs to it.
    fn look(&self) -> Answer<'_, Resource>;
    /// Asks the operator to restart all members.
    fn restart(&self) -> Answer<'_, ()>;
    /// Lets the masters of this rollout restart, and of no other.
    fn approve<'a>(&'a self, rollout: &'a str) -> Answer<'a, ()>;
}

/// A cluster as Kubernetes has it.
#[derive(Serialize)]
pub struct Resource {
    pub namespace: String,
    pub explanation: Explanation,
    pub status: ClusterStatus,
    /// The newest first.
    pub events: Vec<Event>,
    /// The rollout that waits for approval.
    pub awaits_approval: Option<String>,
    /// What a restart would wait for.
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
