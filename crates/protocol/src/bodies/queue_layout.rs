//! Gantry's requests about the fixed queue lists of ordered topics. The crate `queue-list` has the format of the attributes.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::topic_config::TopicConfig;

/// The header field of a send with the revision of the queue list from which its queue was chosen.
pub const REVISION_FIELD: &str = "queueLayoutRevision";

/// The body of GET_ORDERED_TOPICS and GET_QUEUE_LAYOUTS.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct TopicNames {
    pub topics: BTreeSet<String>,
}

/// A master's response to GET_ORDERED_TOPICS.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct OrderedTopics {
    /// Those of `topics` that have messages but no consumer group here, and whose settings do not say whether they are
    /// ordered. Version 0.3 reports neither these nor `consumed`.
    pub awaiting_consumers: Option<BTreeSet<String>>,
    /// Those of `topics` that have a consumer group here.
    pub consumed: BTreeSet<String>,
    /// The topics that have orderly consumers, but need no fixed queue list by their settings. Only version 0.3
    /// reports them. Later brokers store that in the settings.
    pub consumed_orderly: BTreeSet<String>,
    /// The topics that need or have a fixed queue list, have a placement or await consumers, and those that the request names.
    pub topics: Vec<TopicConfig>,
}

/// A name server's response to GET_QUEUE_LAYOUTS, for the topics that the request names.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ServedLayouts {
    /// The topics whose `orderTopicConf` comes from the KV configuration.
    pub overridden: BTreeSet<String>,
    /// The revision of the queue list in the route of each other topic that has one.
    pub revisions: BTreeMap<String, u32>,
}

/// The body of SET_QUEUE_LAYOUT, which replaces the attributes that store a topic's queue list.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SetQueueLayout {
    /// To seal queues: their ends, up to which all consumers have read. They must be paused and have no later send.
    pub consumed_ends: BTreeMap<i32, i64>,
    /// The settings with which a missing topic is created. Without them, it is an error.
    pub create: Option<TopicConfig>,
    /// The request fails unless the stored attributes equal these or `state`. Empty for a topic without a list.
    pub expected: BTreeMap<String, String>,
    /// Empty to remove the list.
    pub state: BTreeMap<String, String>,
    pub topic: String,
}

/// The body of PAUSE_QUEUES. The broker also ends the suspended pulls of these queues, so that consumers commit at once.
/// During any pause, gateways store the positions of MQTT sessions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PauseQueues {
    /// How long the queues reject sends, from now. Zero ends a pause.
    pub duration_ms: u64,
    /// The request applies to this queue and all later ones.
    pub first_queue: u32,
    /// Whether the request fails unless these queues are still paused.
    pub is_renewal: bool,
    pub topic: String,
}
