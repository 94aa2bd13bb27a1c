//! Reserved topic and group names, and name validation. See "System topics and groups" in docs/internals/protocol.md.

/// Template for auto-created topics. It has a route, so that producers can find a broker for a new topic.
pub const AUTO_CREATE_TOPIC: &str = "TBW102";
/// Queue of delayed messages, one queue per level.
pub const SCHEDULE_TOPIC: &str = "SCHEDULE_TOPIC_XXXX";
/// Topic for client self tests. Sends to it are rejected.
pub const SELF_TEST_TOPIC: &str = "SELF_TEST_TOPIC";
/// Default topic of Apache's benchmark programs.
pub const BENCHMARK_TOPIC: &str = "BenchmarkTest";
/// Topic for offset-moved events. Sends to it are rejected.
pub const OFFSET_MOVED_EVENT: &str = "OFFSET_MOVED_EVENT";
/// Half messages.
pub const HALF_TOPIC: &str = "RMQ_SYS_TRANS_HALF_TOPIC";
/// Commit and rollback records for half messages.
pub const OP_HALF_TOPIC: &str = "RMQ_SYS_TRANS_OP_HALF_TOPIC";
/// Half messages that were checked too often.
pub const CHECK_MAX_TIME_TOPIC: &str = "TRANS_CHECK_MAX_TIME_TOPIC";
/// The group whose offsets track the progress of transaction checks.
pub const HALF_READER: &str = "CID_RMQ_SYS_TRANS";
/// Trace records.
pub const TRACE_TOPIC: &str = "RMQ_SYS_TRACE_TOPIC";
/// Scheduled timer messages.
pub const TIMER_TOPIC: &str = "rmq_sys_wheel_timer";
/// Changes of a Gantry master's topics, groups and offsets, for its slaves; no client reads or writes it.
pub const METADATA_TOPIC: &str = "rmq_sys_gantry_metadata";
/// The group under which a Gantry slave records how far it has applied [`METADATA_TOPIC`].
pub const METADATA_GROUP: &str = "CID_RMQ_SYS_GANTRY_METADATA";
/// Under this group, a broker stores what matters when a topic's keys move.
pub const ORDER_GROUP: &str = "CID_RMQ_SYS_GANTRY_ORDER";
/// Checkpoint records of a Gantry master's progress with scheduled messages. Not accessible to clients.
pub const PROGRESS_TOPIC: &str = "rmq_sys_gantry_progress";
/// Pointers to the messages of lite topics, with one queue per lite topic. Not accessible to clients.
pub const LITE_TOPIC: &str = "rmq_sys_gantry_lite";
/// The journal of MQTT sessions and retained messages. Not accessible to clients.
/// The group under which a master stores what was deleted or resent in a dead-letter topic.
pub const DEAD_LETTER_KEEPER: &str = "CID_RMQ_SYS_GANTRY_DEAD_LETTERS";
pub const MQTT_JOURNAL_TOPIC: &str = "rmq_sys_gantry_mqtt";
/// Internal topics of Gantry brokers. They are not in the topic table and are invisible to clients.
pub const HIDDEN_TOPICS: [&str; 4] = [METADATA_TOPIC, PROGRESS_TOPIC, LITE_TOPIC, MQTT_JOURNAL_TOPIC];
/// Prefix of a consumer group's retry topic.
pub const RETRY_PREFIX: &str = "%RETRY%";
/// Prefix of a consumer group's dead-letter topic.
pub const DLQ_PREFIX: &str = "%DLQ%";
/// Follows the cluster's name in the name of its reply topic.
pub const REPLY_SUFFIX: &str = "_REPLY_TOPIC";

/// Topics that hold scheduled and half messages of all topics. Only there is `REAL_TOPIC` always set by a broker.
pub const PENDING_TOPICS: [&str; 4] = [SCHEDULE_TOPIC, TIMER_TOPIC, HALF_TOPIC, CHECK_MAX_TIME_TOPIC];

/// Built-in consumer groups of every broker.
pub const SYSTEM_GROUPS: [&str; 8] = [
    "TOOLS_CONSUMER",
    "FILTERSRV_CONSUMER",
    "SELF_TEST_C_GROUP",
    "CID_ONS-HTTP-PROXY",
    "CID_ONSAPI_PULL",
    "CID_ONSAPI_PERMISSION",
    "CID_ONSAPI_OWNER",
    HALF_READER,
];

/// Name prefix of the brokers' internal consumer groups.
const SYSTEM_GROUP_PREFIX: &str = "CID_RMQ_SYS_";

/// Returns whether a group is internal to the brokers.
pub fn is_system_group(group: &str) -> bool {
    SYSTEM_GROUPS.contains(&group) || group.starts_with(SYSTEM_GROUP_PREFIX)
}

/// Topics to which clients may not send.
pub const NOT_SENDABLE: [&str; 11] = [
    TIMER_TOPIC,
    SCHEDULE_TOPIC,
    HALF_TOPIC,
    OP_HALF_TOPIC,
    CHECK_MAX_TIME_TOPIC,
    SELF_TEST_TOPIC,
    OFFSET_MOVED_EVENT,
    METADATA_TOPIC,
    PROGRESS_TOPIC,
    LITE_TOPIC,
    MQTT_JOURNAL_TOPIC,
];

/// Longest topic name a user may choose.
pub const MAX_TOPIC: usize = 127;
/// Longest name of a retry or dead-letter topic.
pub const MAX_RETRY_TOPIC: usize = RETRY_PREFIX.len() + MAX_GROUP;
/// Longest group name.
pub const MAX_GROUP: usize = 255;

/// Returns the retry topic of a group.
pub fn retry_topic(group: &str) -> String {
    format!("{RETRY_PREFIX}{group}")
}

/// Returns the dead-letter topic of a group.
pub fn dlq_topic(group: &str) -> String {
    format!("{DLQ_PREFIX}{group}")
}

/// Returns whether a topic holds a group's retries or dead letters.
pub fn is_group_topic(name: &str) -> bool {
    name.starts_with(RETRY_PREFIX) || name.starts_with(DLQ_PREFIX)
}

/// Returns whether a topic is closed to the clients of proxies and gateways.
pub fn is_system_topic(name: &str) -> bool {
    name.starts_with("rmq_sys_")
        || NOT_SENDABLE.contains(&name)
        || [AUTO_CREATE_TOPIC, BENCHMARK_TOPIC, TRACE_TOPIC].contains(&name)
}

/// Returns the length limit for this topic name. Retry and dead-letter topics have a higher limit than user topics.
pub fn max_topic_len(name: &str) -> usize {
    if is_group_topic(name) { MAX_RETRY_TOPIC } else { MAX_TOPIC }
}

/// Returns the first character that is not allowed in a topic or group name.
pub fn illegal_character(name: &str) -> Option<char> {
    name.chars().find(|c| !(c.is_ascii_alphanumeric() || matches!(c, '%' | '|' | '-' | '_')))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_group_has_a_retry_and_a_dead_letter_topic() {
        let group = "g".repeat(MAX_GROUP);
        for topic in [retry_topic(&group), dlq_topic(&group)] {
            assert!(topic.len() <= max_topic_len(&topic), "{}", topic.len());
        }
        assert_eq!(max_topic_len("orders"), MAX_TOPIC);
    }

    #[test]
    fn names_may_hold_letters_digits_and_four_signs() {
        assert_eq!(illegal_character("%RETRY%g-1_a|B"), None);
        assert_eq!(illegal_character("a b"), Some(' '));
        assert_eq!(illegal_character("ä"), Some('ä'));
    }
}
