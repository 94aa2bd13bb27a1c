//! Distinguishes system topics from user topics.

use protocol::bodies::cluster_info::ClusterInfo;
use protocol::names::{
    AUTO_CREATE_TOPIC, BENCHMARK_TOPIC, CHECK_MAX_TIME_TOPIC, DLQ_PREFIX, HALF_TOPIC, OFFSET_MOVED_EVENT,
    OP_HALF_TOPIC, REPLY_SUFFIX, RETRY_PREFIX, SCHEDULE_TOPIC, SELF_TEST_TOPIC, TIMER_TOPIC, TRACE_TOPIC,
};

/// Built-in topics of every broker.
const SYSTEM_TOPICS: [&str; 10] = [
    AUTO_CREATE_TOPIC,
    BENCHMARK_TOPIC,
    CHECK_MAX_TIME_TOPIC,
    HALF_TOPIC,
    OFFSET_MOVED_EVENT,
    OP_HALF_TOPIC,
    SCHEDULE_TOPIC,
    SELF_TEST_TOPIC,
    TIMER_TOPIC,
    TRACE_TOPIC,
];

/// Returns whether a topic is built in, named after a cluster or broker, or a retry, dead-letter or reply topic.
pub fn is_system_topic(topic: &str, info: &ClusterInfo) -> bool {
    SYSTEM_TOPICS.contains(&topic)
        || topic.starts_with(RETRY_PREFIX)
        || topic.starts_with(DLQ_PREFIX)
        || topic.starts_with("rmq_sys_")
        || topic.ends_with(REPLY_SUFFIX)
        || is_named_after_cluster_or_broker(topic, info)
}

/// Returns whether a topic is one of those that each broker creates with its cluster's name and with its own.
pub fn is_named_after_cluster_or_broker(topic: &str, info: &ClusterInfo) -> bool {
    info.cluster_addr_table.contains_key(topic) || info.broker_addr_table.contains_key(topic)
}
