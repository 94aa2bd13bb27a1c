//! Bodies for lite topics: subscription changes (200071) and admin queries (200074 to 200078).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::stats::{OffsetWrapper, TopicOffset};
use super::subscription_group::SubscriptionGroupConfig;
use super::topic_config::TopicConfig;

impl TopicConfig {
    /// Returns whether it is a parent of lite topics.
    pub fn is_lite(&self) -> bool {
        self.message_type() == Some("LITE")
    }

    /// Returns after how many minutes without a message its lite topics expire, if they do.
    pub fn lite_expiration_minutes(&self) -> Option<i32> {
        self.attributes.get("lite.topic.expiration")?.parse().ok().filter(|minutes| *minutes > 0)
    }
}

impl SubscriptionGroupConfig {
    /// Returns the topic whose lite topics this group consumes.
    pub fn lite_parent(&self) -> Option<&str> {
        self.attributes.get("lite.bind.topic").map(String::as_str).filter(|topic| !topic.is_empty())
    }
}

/// The body of LITE_SUBSCRIPTION_CTL.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LiteSubscriptionCtl {
    pub subscription_set: Vec<LiteSubscription>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LiteSubscription {
    pub action: Option<LiteAction>,
    pub client_id: String,
    pub group: String,
    pub lite_topic_set: BTreeSet<String>,
    /// Used only with `PARTIAL_ADD`.
    pub offset_option: Option<OffsetOption>,
    pub topic: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum LiteAction {
    PartialAdd,
    PartialRemove,
    /// Replaces the whole set; clients repeat it to keep their subscriptions.
    CompleteAdd,
    CompleteRemove,
}

/// The group's start position in a lite topic.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct OffsetOption {
    #[serde(rename = "type")]
    pub kind: Option<OffsetKind>,
    pub value: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum OffsetKind {
    /// 0: the current offset; 1: the first message; 2: the end.
    Policy,
    Offset,
    /// This many messages before the current offset.
    TailN,
    Timestamp,
}

/// The response to GET_BROKER_LITE_INFO.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct BrokerLiteInfo {
    pub cq_table_size: i64,
    pub current_lmq_num: i64,
    pub event_map_size: i64,
    /// The groups of each parent topic.
    pub group_meta: BTreeMap<String, BTreeSet<String>>,
    pub lite_subscription_count: i64,
    pub max_lmq_num: i64,
    pub offset_table_size: i64,
    pub order_info_count: i64,
    pub store_type: String,
    /// The expiration of each parent topic, minutes; -1 for none.
    pub topic_meta: BTreeMap<String, i32>,
}

/// The response to GET_PARENT_TOPIC_INFO.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ParentTopicInfo {
    pub groups: BTreeSet<String>,
    pub lite_topic_count: i64,
    /// Lite topics of all parents.
    pub lmq_num: i64,
    pub topic: String,
    pub ttl: i32,
}

/// The response to GET_LITE_TOPIC_INFO.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LiteTopicInfo {
    pub lite_topic: String,
    pub parent_topic: String,
    pub sharding_to_broker: bool,
    pub subscriber: Vec<ClientGroup>,
    pub topic_offset: TopicOffset,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClientGroup {
    pub client_id: String,
    pub group: String,
}

/// The response to GET_LITE_CLIENT_INFO.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LiteClientInfo {
    pub client_id: String,
    pub group: String,
    pub last_access_time: i64,
    pub last_consume_time: i64,
    /// -1 for an unknown client.
    pub lite_topic_count: i64,
    pub lite_topic_set: Vec<String>,
    pub parent_topic: String,
}

/// The response to GET_LITE_GROUP_INFO.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LiteGroupInfo {
    pub earliest_unconsumed_timestamp: i64,
    pub group: String,
    pub lag_count_top_k: Vec<LiteLag>,
    pub lag_timestamp_top_k: Vec<LiteLag>,
    pub lite_topic: Option<String>,
    pub lite_topic_offset_wrapper: Option<OffsetWrapper>,
    pub parent_topic: String,
    /// In lite topics that the group subscribes to or has consumed from.
    pub total_lag_count: i64,
    /// Gantry extension: the lag in all lite topics of the parent.
    pub unread_count: i64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LiteLag {
    pub earliest_unconsumed_timestamp: i64,
    pub lag_count: i64,
    pub lite_topic: String,
}
