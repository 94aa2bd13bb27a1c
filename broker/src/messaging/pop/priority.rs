//! Message priorities: a message of priority n goes to queue n, and pops of a priority topic read the highest queue
//! first.

use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::TopicConfig;
use protocol::message::{NewRecord, SYS_TRANSACTION};
use protocol::properties::{self, Reserved, names};

/// Returns the queue for a message with a priority. As in Java, the topic's type is ignored, and transactional, delayed
/// and ordered messages have no priority.
pub fn decide_queue(record: &NewRecord<'_>, reserved: &Reserved<'_>, write_queues: i32) -> Option<u32> {
    let is_ordered = properties::get(record.properties, names::SHARDING_KEY).is_some();
    let is_half = reserved.transaction || record.sys_flag & SYS_TRANSACTION != 0;
    if is_half || reserved.delay.is_some() || is_ordered {
        return None;
    }
    let priority: u32 = properties::get(record.properties, names::PRIORITY)?.parse().ok()?;
    Some(priority.min(u32::try_from(write_queues - 1).ok()?))
}

/// Returns how many of a group's pops go by priority, in percent.
pub(super) fn percent(topic: &TopicConfig, group: &SubscriptionGroupConfig) -> usize {
    if topic.message_type() != Some("PRIORITY") {
        return 0;
    }
    group.attributes.get("priority.factor").and_then(|text| text.parse().ok()).unwrap_or(100).min(100)
}
