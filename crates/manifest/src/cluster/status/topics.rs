//! The part of a cluster's status about the topics that a change of broker groups affects.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The maximum length of each list in [`TopicsStatus`].
pub const MAX_LISTED_TOPICS: usize = 64;

/// The topics that a change of broker groups affects. Each list has at most 64 entries.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct TopicsStatus {
    /// The topics with a fixed queue list.
    #[schemars(length(max = MAX_LISTED_TOPICS))]
    pub ordered: Vec<TopicGroups>,
    /// The topics whose placement names broker groups.
    #[schemars(length(max = MAX_LISTED_TOPICS))]
    pub placed: Vec<TopicGroups>,
    /// The topics whose keys are being moved.
    #[schemars(length(max = MAX_LISTED_TOPICS))]
    pub moves: Vec<KeyMove>,
    /// The number of entries that did not fit in `ordered` and `placed`.
    pub omitted: i32,
}

/// A topic and its broker groups.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct TopicGroups {
    /// The name of the topic.
    pub topic: String,
    /// The indexes of the broker groups that its queue list or placement names.
    pub groups: Vec<i32>,
    /// Whether the keys of an ordered topic are spread over every new broker group.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub spread: bool,
}

/// The progress of a move of keys.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct KeyMove {
    /// The name of the topic.
    pub topic: String,
    /// `Preparing`, `WaitingForConsumers`, `Moving`, `Settling` or `Delayed`.
    pub phase: String,
    /// What the move does or waits for.
    #[schemars(length(max = 1024))]
    pub message: String,
}

impl TopicsStatus {
    /// Returns whether it names no topic.
    pub fn is_empty(&self) -> bool {
        *self == TopicsStatus::default()
    }
}
