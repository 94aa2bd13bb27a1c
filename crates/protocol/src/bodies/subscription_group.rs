//! A consumer group's configuration on one broker and the table of all (200, 201, 225, 352).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::data_version::DataVersion;
use super::topic_config::perm;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SubscriptionGroupConfig {
    pub attributes: BTreeMap<String, String>,
    pub broker_id: i64,
    pub consume_broadcast_enable: bool,
    pub consume_enable: bool,
    pub consume_from_min_enable: bool,
    pub consume_message_orderly: bool,
    pub consume_timeout_minute: i32,
    /// Gantry extension: when an administrator created the group on this broker group, in Unix ms. It is no setting,
    /// so only slaves get it; see [`SubscriptionGroupConfig::settings`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub declared_ms: Option<i64>,
    /// Gantry extension: topics that the group may not read (UPDATE_AND_GET_GROUP_FORBIDDEN). Java keeps them in a
    /// table beside the groups.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub forbidden_topics: BTreeSet<String>,
    pub group_name: String,
    pub group_retry_policy: GroupRetryPolicy,
    pub group_sys_flag: i32,
    pub notify_consumer_ids_changed_enable: bool,
    /// Attempts before a message goes to the dead-letter topic.
    pub retry_max_times: i32,
    pub retry_queue_nums: i32,
    pub subscription_data_set: Option<Vec<SimpleSubscriptionData>>,
    pub which_broker_when_consume_slowly: i64,
}

impl SubscriptionGroupConfig {
    /// Returns the configuration without its time of creation, which differs between broker groups.
    pub fn settings(&self) -> SubscriptionGroupConfig {
        SubscriptionGroupConfig { declared_ms: None, ..self.clone() }
    }
}

impl Default for SubscriptionGroupConfig {
    fn default() -> Self {
        Self {
            attributes: BTreeMap::new(),
            broker_id: 0,
            consume_broadcast_enable: true,
            consume_enable: true,
            consume_from_min_enable: true,
            consume_message_orderly: false,
            consume_timeout_minute: 15,
            declared_ms: None,
            forbidden_topics: BTreeSet::new(),
            group_name: String::new(),
            group_retry_policy: GroupRetryPolicy::default(),
            group_sys_flag: 0,
            notify_consumer_ids_changed_enable: true,
            retry_max_times: 16,
            retry_queue_nums: 1,
            subscription_data_set: None,
            which_broker_when_consume_slowly: 1,
        }
    }
}

/// How long a message waits before it is delivered again.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct GroupRetryPolicy {
    pub customized_retry_policy: Option<CustomizedRetryPolicy>,
    pub exponential_retry_policy: Option<ExponentialRetryPolicy>,
    #[serde(rename = "type")]
    pub kind: GroupRetryPolicyType,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum GroupRetryPolicyType {
    Exponential,
    #[default]
    Customized,
}

/// Delays in milliseconds, one per attempt; the first two are only used by delay levels.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CustomizedRetryPolicy {
    pub next: Vec<i64>,
}

impl Default for CustomizedRetryPolicy {
    fn default() -> Self {
        const SECOND: i64 = 1_000;
        const MINUTE: i64 = 60 * SECOND;
        let seconds = [1, 5, 10, 30].map(|count| count * SECOND);
        let minutes = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 20, 30, 60, 120].map(|count| count * MINUTE);
        Self { next: seconds.into_iter().chain(minutes).collect() }
    }
}

/// `initial * multiplier ^ attempts` milliseconds, `max` at most.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ExponentialRetryPolicy {
    pub initial: i64,
    pub max: i64,
    pub multiplier: i64,
}

impl Default for ExponentialRetryPolicy {
    fn default() -> Self {
        Self { initial: 5_000, max: 7_200_000, multiplier: 2 }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SimpleSubscriptionData {
    pub expression: String,
    pub expression_type: String,
    pub topic: String,
    pub version: i64,
}

/// Every consumer group of a broker (GET_ALL_SUBSCRIPTIONGROUP_CONFIG).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SubscriptionGroupWrapper {
    pub data_version: DataVersion,
    /// Group -> topic -> forbidden bits.
    pub forbidden_table: BTreeMap<String, BTreeMap<String, i32>>,
    pub subscription_group_table: BTreeMap<String, SubscriptionGroupConfig>,
}

impl SubscriptionGroupWrapper {
    /// Lists groups, with their forbidden topics also where Java looks for them.
    pub fn new(groups: BTreeMap<String, SubscriptionGroupConfig>, data_version: DataVersion) -> Self {
        let restricted = groups.iter().filter(|(_, group)| !group.forbidden_topics.is_empty());
        let forbidden = restricted.map(|(name, group)| {
            (name.clone(), group.forbidden_topics.iter().map(|topic| (topic.clone(), perm::READ)).collect())
        });
        Self { data_version, forbidden_table: forbidden.collect(), subscription_group_table: groups }
    }

    /// Returns the groups, each with its forbidden topics.
    pub fn into_groups(mut self) -> BTreeMap<String, SubscriptionGroupConfig> {
        for (name, topics) in self.forbidden_table {
            let Some(group) = self.subscription_group_table.get_mut(&name) else { continue };
            let unreadable = topics.into_iter().filter(|(_, bits)| bits & perm::READ != 0);
            group.forbidden_topics.extend(unreadable.map(|(topic, _)| topic));
        }
        self.subscription_group_table
    }
}

/// The response to UPDATE_AND_GET_GROUP_FORBIDDEN.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct GroupForbidden {
    pub group: String,
    pub readable: bool,
    pub topic: String,
}

/// Several groups to create at once (UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SubscriptionGroupList {
    pub group_config_list: Vec<SubscriptionGroupConfig>,
}

/// Several groups to delete at once (DELETE_SUBSCRIPTION_GROUP_LIST).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DeleteGroupList {
    /// Whether to delete their offsets too.
    pub clean_offset: bool,
    pub group_name_list: Vec<String>,
}
