//! The settings of a topic that users choose, and how a requested change is merged into them. No I/O.

use std::collections::BTreeMap;

use protocol::bodies::topic_config::{TopicConfig, perm};
use queue_list::{LayoutState, declared};

/// Default number of queues per broker for a new topic.
pub const DEFAULT_QUEUES: i32 = 8;
/// The values of the attribute `message.type` that users may choose.
pub const MESSAGE_TYPES: [&str; 7] = ["NORMAL", "FIFO", "DELAY", "TRANSACTION", "PRIORITY", "LITE", "MIXED"];
/// Permission names as in a RocketMQTopic, with their bits.
pub const PERMISSIONS: [(&str, i32); 3] =
    [("ReadWrite", READ_WRITE), ("Read", perm::READ), ("Write", perm::WRITE)];
const READ_WRITE: i32 = perm::READ | perm::WRITE;

/// Returns the name of a topic's permission, or `None` as text if it is neither readable nor writable.
pub fn permission(config: &TopicConfig) -> &'static str {
    PERMISSIONS.iter().find(|(_, bits)| config.perm & READ_WRITE == *bits).map_or("None", |(name, _)| name)
}

/// Returns the type of messages that gRPC producers may send to a topic.
pub fn message_type(config: &TopicConfig) -> &str {
    config.message_type().filter(|kind| *kind != "UNSPECIFIED").unwrap_or("NORMAL")
}

/// Returns the state of a topic's fixed queue list, if it has one.
pub fn list_state(config: &TopicConfig) -> Option<LayoutState> {
    LayoutState::read(&config.attributes).ok().flatten()
}

/// Returns a topic's settings without the state of its queue list, which differs between broker groups. They still say
/// that it is ordered, which only the masters that have seen its clients store.
pub fn without_list_state(config: &TopicConfig) -> TopicConfig {
    let needs_list = |config: &TopicConfig| declared::needs_list(&config.attributes, config.order);
    let is_ordered = needs_list(config);

    let mut config = config.clone();
    config.attributes.retain(|key, _| !queue_list::is_state_attribute(key));
    if is_ordered && !needs_list(&config) {
        config.attributes.insert(declared::ORDERED.to_owned(), true.to_string());
    }
    config
}

/// Returns whether a topic's placement allows write queues on a broker group. Its name ends in its number.
pub fn is_placed_on(config: &TopicConfig, broker_name: &str) -> bool {
    let number = broker_name.rsplit('-').next().and_then(|number| number.parse().ok());
    declared::placement(&config.attributes)
        .zip(number)
        .is_none_or(|(groups, number)| groups.contains(&number))
}

/// Requested settings of a topic. Unset fields keep their value, or get the default in a new topic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicUpdate {
    pub topic: String,
    /// Queues on each broker.
    pub queues: Option<i32>,
    /// The bits of one of [`PERMISSIONS`].
    pub permission: Option<i32>,
    /// Attributes to set, such as `message.type`.
    pub attributes: BTreeMap<String, String>,
}

impl TopicUpdate {
    /// Returns the config to apply on one broker. `template` is the topic's config on another broker. `last_used` is
    /// the highest queue id with messages, which stays readable when the queue count shrinks.
    pub fn config(
        &self,
        before: Option<&TopicConfig>,
        template: Option<&TopicConfig>,
        last_used: Option<i32>,
    ) -> TopicConfig {
        let new = || TopicConfig {
            topic_name: self.topic.clone(),
            read_queue_nums: DEFAULT_QUEUES,
            write_queue_nums: DEFAULT_QUEUES,
            ..TopicConfig::default()
        };
        let mut config = before.cloned().or_else(|| template.map(without_list_state)).unwrap_or_else(new);
        if let Some(queues) = self.queues {
            config.write_queue_nums = queues;
            config.read_queue_nums = last_used.map_or(queues, |last_used| queues.max(last_used + 1));
            // Listed queues get messages until their keys have moved.
            let listed = list_state(&config).map_or(0, |state| state.needed_queues() as i32);
            config.read_queue_nums = config.read_queue_nums.max(listed);
        }
        if let Some(bits) = self.permission {
            config.perm = config.perm & !READ_WRITE | bits;
        }
        config.attributes.extend(self.attributes.clone());
        config
    }
}

/// The attribute with a topic's retention in hours.
pub const RESERVE_TIME: &str = "reserve.time";

/// Returns a topic's own retention. As in RocketMQ, -1 and 0 mean the default.
pub fn retention_hours(config: &TopicConfig) -> Option<i64> {
    config.attributes.get(RESERVE_TIME)?.parse().ok().filter(|hours| *hours > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topic_update_changes_only_requested_fields() {
        let of =
            |queues: Option<i32>| TopicUpdate { topic: "T".to_owned(), queues, ..TopicUpdate::default() };
        let config = |read, write, perm| TopicConfig {
            topic_name: "T".to_owned(),
            read_queue_nums: read,
            write_queue_nums: write,
            perm,
            ..TopicConfig::default()
        };
        let read_only = config(16, 16, 4);
        let write_only = TopicUpdate { permission: Some(perm::WRITE), ..of(None) };
        let inherited = config(8, 8, 7);
        let cases = [
            ("new topic, defaults", of(None), None, None, None, config(8, 8, 6)),
            ("new topic, queues set", of(Some(3)), None, None, None, config(3, 3, 6)),
            ("empty update", of(None), Some(&read_only), None, None, read_only.clone()),
            ("only queues", of(Some(20)), Some(&read_only), None, None, config(20, 20, 4)),
            ("fewer, and messages", of(Some(4)), Some(&read_only), None, Some(9), config(10, 4, 4)),
            ("fewer, and none there", of(Some(4)), Some(&read_only), None, Some(1), config(4, 4, 4)),
            ("a broker that lacks it", of(None), None, Some(&read_only), None, read_only.clone()),
            ("permission keeps other bits", write_only, Some(&inherited), None, None, config(8, 8, 3)),
        ];
        for (name, update, before, template, last_used, expected) in cases {
            assert_eq!(update.config(before, template, last_used), expected, "{name}");
        }
    }
}
