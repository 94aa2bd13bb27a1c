//! Recognizes a remoting push consumer that reads a FIFO topic with a concurrent listener. It pulls each queue in order,
//! and then gives the messages to several threads, which no broker can prevent.

use std::time::Instant;

use protocol::bodies::topic_config::TopicConfig;

use super::ConsumptionContext;

/// Returns whether a group's consumers do that. An orderly listener would lock its queues.
pub fn is_read_concurrently(
    context: &ConsumptionContext,
    group: &str,
    topic: &TopicConfig,
    now: Instant,
) -> bool {
    if !topic.is_fifo() || !context.role.is_master() {
        return false;
    }

    let name = &topic.topic_name;
    let is_pushed = context.clients.has_push_subscription(group, name);
    let has_pulled =
        !context.offsets.of(group, name).is_empty() && !context.pop.is_popping(context, name, group);
    let lacks_locks = context.locks.are_all_known(now) && !context.locks.holds_any(group, now);
    is_pushed && has_pulled && lacks_locks
}
