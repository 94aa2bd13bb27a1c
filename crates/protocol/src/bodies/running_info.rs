//! The parts of a consumer's running info (GET_CONSUMER_RUNNING_INFO) that Gantry uses.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::heartbeat::SubscriptionData;
use super::message_queue::MessageQueue;
use crate::json::object_keys;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ConsumerRunningInfo {
    /// The queues that it pulls.
    #[serde(deserialize_with = "object_keys")]
    pub mq_table: BTreeMap<MessageQueue, ProcessQueueInfo>,
    /// The queues that it pops.
    #[serde(deserialize_with = "object_keys")]
    pub mq_pop_table: BTreeMap<MessageQueue, ProcessQueueInfo>,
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
    /// Consumed in order, under a lock that the broker gave.
    pub locked: bool,
}
