//! The status of a document. It contains nothing that changes with traffic, so an idle operator does not write it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::cluster::status::Condition;

/// How the brokers compare with the custom resource.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Status {
    /// The generation of the spec that this status describes; -1 until the operator has seen the custom resource.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// The `Ready` condition.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
    /// With `Observe`, the differences from the brokers; with `Managed`, the last changes made outside the custom
    /// resource, which were reverted.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub drift: Vec<String>,
    /// A topic's queues on each broker group.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 1024))]
    pub groups: Vec<Queues>,
    /// Whether a topic is ordered, also if the spec does not say so.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ordered: Option<bool>,
    /// When writes to a topic's surplus queues were stopped, RFC 3339.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub draining_since: Option<String>,
    /// The Secret with a user's name, password and addresses.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_name: Option<String>,
    /// When a user's password was last set, RFC 3339.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_rotation: Option<String>,
}

/// A topic on one broker group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Queues {
    /// The index of the broker group.
    pub index: i64,
    /// Queues that consumers read.
    pub read_queues: i32,
    /// Queues that producers write to.
    pub write_queues: i32,
}
