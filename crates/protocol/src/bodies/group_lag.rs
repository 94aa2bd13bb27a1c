//! The lag of many consumer groups in one response (LIST_CONSUMER_LAG), and the sizes of their dead-letter topics
//! (LIST_DEAD_LETTER_TOPICS). Both are Gantry extensions. Default values are left out, because most groups have no lag.

use serde::{Deserialize, Serialize};

use super::broker_stats::BrokerStatsData;
use super::heartbeat::MessageModel;
use super::subscription_group::SubscriptionGroupConfig;

/// A part of a list that is sorted by name.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Page<T> {
    pub items: Vec<T>,
    /// The value of `after` for the next part, unless this is the last one.
    pub next: Option<String>,
    /// The number of items that the user may not query.
    pub denied: usize,
}

/// One consumer group on one broker.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct GroupLag {
    pub group: String,
    /// Absent for the default settings, and if `has_only_offsets`.
    #[serde(skip_serializing_if = "is_default")]
    pub settings: Option<Box<SubscriptionGroupConfig>>,
    /// Whether the group was deleted without its offsets.
    #[serde(skip_serializing_if = "is_default")]
    pub has_only_offsets: bool,
    /// The ids of the connected consumers.
    #[serde(skip_serializing_if = "is_default")]
    pub clients: Vec<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub model: Option<MessageModel>,
    /// Whether POP consumers are active. Those of a gateway are not among `clients`.
    #[serde(skip_serializing_if = "is_default")]
    pub is_popping: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub topics: Vec<TopicLag>,
    /// The longest first. A list of all groups has only that one.
    #[serde(skip_serializing_if = "is_default")]
    pub stalls: Vec<Stall>,
    /// Only if the user may read statistics. A list of all groups has them only for running ones.
    #[serde(skip_serializing_if = "is_default")]
    pub rates: Option<GroupRates>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct TopicLag {
    pub topic: String,
    #[serde(skip_serializing_if = "is_default")]
    pub lag: i64,
    /// The age of the oldest unread message, if there is one and it can be read.
    #[serde(skip_serializing_if = "is_default")]
    pub age_ms: Option<i64>,
    /// Whether consumers are connected, and none of them reads this topic.
    #[serde(skip_serializing_if = "is_default")]
    pub is_abandoned: bool,
}

/// A queue with unread messages, and for how long the offset of a connected group has not moved.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Stall {
    pub broker: String,
    pub topic: String,
    pub queue: i32,
    /// The first offset that is not consumed.
    pub offset: i64,
    pub duration_ms: i64,
    /// Whether the broker has seen the offset move while the queue had unread messages.
    pub has_moved: bool,
    /// The consumer that reads the queue, if it is known.
    pub client: Option<String>,
    /// Whether a consumer has fetched the message.
    pub is_in_flight: bool,
    /// Whether the offset comes from a reset that the consumer has not picked up.
    pub is_reset_pending: bool,
    /// Whether the message before this one was skipped.
    pub follows_skip: bool,
    /// Whether the consumer's filter rejects the message, and that of another consumer selects it.
    pub is_reserved: bool,
    /// Whether its key has moved here, and the group has yet to consume the old queue.
    pub awaits_old_queue: bool,
    /// Why the broker rejects the group's filter.
    pub filter_error: Option<String>,
    /// Failed POP deliveries of the message.
    pub failed: i32,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct GroupRates {
    pub consumed: RecentCount,
    pub failed: RecentCount,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct RecentCount {
    /// Over the last minute.
    pub per_second: f64,
    pub minute: i64,
    pub hour: i64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DeadLetterTopic {
    pub topic: String,
    pub queues: i64,
    pub messages: i64,
    pub newest_ms: Option<i64>,
}

impl<T> Default for Page<T> {
    fn default() -> Self {
        Page { items: Vec::new(), next: None, denied: 0 }
    }
}

impl<T> FromIterator<Option<T>> for Page<T> {
    /// `None` stands for an item that is denied.
    fn from_iter<I: IntoIterator<Item = Option<T>>>(items: I) -> Self {
        let mut page = Page::default();
        for item in items {
            page.denied += usize::from(item.is_none());
            page.items.extend(item);
        }
        page
    }
}

impl GroupLag {
    /// Returns the group's settings, or `None` if it does not exist.
    pub fn settings(&self) -> Option<SubscriptionGroupConfig> {
        let settings = self.settings.as_deref().cloned().unwrap_or_default();
        (!self.has_only_offsets)
            .then(|| SubscriptionGroupConfig { group_name: self.group.clone(), ..settings })
    }
}

impl DeadLetterTopic {
    /// Sums up the queues of a topic.
    pub fn of(topic: &str, queues: impl Iterator<Item = super::stats::TopicOffset>) -> DeadLetterTopic {
        let mut size = DeadLetterTopic { topic: topic.to_owned(), ..DeadLetterTopic::default() };
        for queue in queues {
            size.queues += 1;
            size.messages += queue.max_offset - queue.min_offset;
            size.newest_ms = size.newest_ms.max(Some(queue.last_update_timestamp).filter(|ms| *ms > 0));
        }
        size
    }
}

impl From<BrokerStatsData> for RecentCount {
    fn from(data: BrokerStatsData) -> RecentCount {
        RecentCount {
            per_second: data.stats_minute.tps,
            minute: data.stats_minute.sum,
            hour: data.stats_hour.sum,
        }
    }
}

impl std::ops::AddAssign for RecentCount {
    fn add_assign(&mut self, other: RecentCount) {
        self.per_second += other.per_second;
        self.minute = self.minute.saturating_add(other.minute);
        self.hour = self.hour.saturating_add(other.hour);
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
