//! Per-queue offsets of consumer groups (GET_CONSUME_STATS, GET_BROKER_CONSUME_STATS) and topics
//! (GET_TOPIC_STATS_INFO). The maps have JSON objects as keys.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::message_queue::MessageQueue;
use super::subscriptions::LossCount;
use crate::json::object_keys;

/// The response to GET_CONSUME_STATS.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ConsumeStats {
    pub consume_tps: f64,
    /// Gantry extension: by topic, the messages that retention has deleted before the group consumed them.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub deleted_unread: BTreeMap<String, LossCount>,
    #[serde(deserialize_with = "object_keys")]
    pub offset_table: BTreeMap<MessageQueue, OffsetWrapper>,
    /// Gantry extension: by topic, the messages that an administrator has made the group skip.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub skipped: BTreeMap<String, LossCount>,
    /// Gantry extension: the FIFO topics that the group reads without keeping their order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unordered_topics: Vec<String>,
    /// Gantry extension: by topic, the revision of the first move of keys whose old queues the group has yet to consume.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub unread_moves: BTreeMap<String, u32>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct OffsetWrapper {
    pub broker_offset: i64,
    pub consumer_offset: i64,
    /// Milliseconds since 1970 when the message at the consumer's offset was stored.
    pub last_timestamp: i64,
    /// A Gantry extension: the first offset that a POP group has not acknowledged, if it is below `consumer_offset`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub oldest_offset: Option<i64>,
    pub pull_offset: i64,
}

/// The response to GET_TOPIC_STATS_INFO.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct TopicStatsTable {
    #[serde(deserialize_with = "object_keys")]
    pub offset_table: BTreeMap<MessageQueue, TopicOffset>,
    pub topic_put_tps: f64,
    /// Gantry extension: the topic's messages do not expire, because it has yet to get a consumer group.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub awaits_first_group: bool,
    /// Gantry extension: delayed messages whose order may matter are not due yet.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_delayed_keys: bool,
    /// Gantry extension: by queue id, the offset of the non-durable JMS subscriber that is furthest behind.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub subscriber_offsets: BTreeMap<i32, i64>,
}

impl TopicStatsTable {
    /// Returns the offsets by queue id, for a response of one broker.
    pub fn into_queues(self) -> BTreeMap<i32, TopicOffset> {
        self.offset_table.into_iter().map(|(queue, offsets)| (queue.queue_id, offsets)).collect()
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct TopicOffset {
    /// Milliseconds since 1970 when the last message was stored.
    pub last_update_timestamp: i64,
    pub max_offset: i64,
    pub min_offset: i64,
}

/// The response to GET_BROKER_CONSUME_STATS: all groups of a broker, each `group -> statistics per topic`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ConsumeStatsList {
    pub broker_addr: Option<String>,
    pub consume_stats_list: Vec<BTreeMap<String, Vec<ConsumeStats>>>,
    pub total_diff: i64,
    pub total_inflight_diff: i64,
}
