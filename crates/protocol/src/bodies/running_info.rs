//! The parts of a consumer's running info (GET_CONSUMER_RUNNING_INFO) that Gantry uses.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::heartbeat::SubscriptionData;
use super::message_queue::MessageQueue;
use crate::json::object_keys;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ConsumerRunningInfo {
    /// The queues that it pulls.
    #[serde(deserialize_with = "object_keys")]
    pub mq_table: BTreeMap<MessageQueue, ProcessQueueInfo>,
    /// The queues that it pops.
    #[serde(deserialize_with = "object_keys")]
    pub mq_pop_table: BTreeMap<MessageQueue, ProcessQueueInfo>,
    /// Its recent consumption, by topic.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub status_table: BTreeMap<String, ConsumeStatus>,
    pub subscription_set: Vec<SubscriptionData>,
    /// Its settings.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub properties: BTreeMap<String, serde_json::Value>,
}

impl ConsumerRunningInfo {
    /// Whether it consumes each queue in order.
    #[must_use]
    pub fn is_orderly(&self) -> bool {
        self.properties.get("PROP_CONSUMEORDERLY").is_some_and(|value| value == "true" || value == true)
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ProcessQueueInfo {
    pub commit_offset: i64,
    /// When an orderly listener last took messages, by the client's clock.
    pub last_consume_timestamp: i64,
    /// When the client last renewed the queue's lock, which it does every 20 s.
    pub last_lock_timestamp: i64,
    /// Consumed in order, under a lock that the broker gave.
    pub locked: bool,
}

/// Averages over the last minute. Clients write `null` for a value that is not a number.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ConsumeStatus {
    #[serde(rename = "consumeFailedTPS")]
    pub failed_per_second: Option<f64>,
    #[serde(rename = "consumeOKTPS")]
    pub consumed_per_second: Option<f64>,
    /// The time of one call of the listener.
    #[serde(rename = "consumeRT")]
    pub processing_ms: Option<f64>,
}
