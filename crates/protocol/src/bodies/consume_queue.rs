//! Entries of a consume queue (QUERY_CONSUME_QUEUE).

use serde::{Deserialize, Serialize};

use super::heartbeat::SubscriptionData;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct QueueEntries {
    /// Human-readable description of the requested group's filter.
    pub filter_data: Option<String>,
    pub max_queue_index: i64,
    pub min_queue_index: i64,
    pub queue_data: Vec<QueueEntry>,
    pub subscription_data: Option<SubscriptionData>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct QueueEntry {
    /// Whether the entry passes the group's filter, as far as the index can tell.
    pub eval: bool,
    pub physic_offset: i64,
    pub physic_size: i32,
    pub tags_code: i64,
}
