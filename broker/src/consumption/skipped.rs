//! Counts the messages that an administrator makes a consumer group skip.

use protocol::bodies::subscriptions::LossCount;
use protocol::names::RETRY_PREFIX;

use super::start_time;
use crate::broker::Broker;
use crate::clock::now_ms;
use crate::connection::error::ResponseError;
use crate::lag;
use crate::tables::offsets::Queues;
use crate::tables::topics::queues_in_use;

/// Resets a group's offsets in a topic, and counts the unread messages that it passes.
///
/// # Errors
/// As for [`Broker::reset_offsets`].
pub fn reset_and_count(
    broker: &Broker,
    group: &str,
    topic: &str,
    targets: &Queues,
) -> Result<(), ResponseError> {
    let messages = unread_before(broker, group, topic, targets);
    broker.reset_offsets(group, topic, targets)?;

    if messages > 0 {
        broker.offsets.subscriptions.count_skipped(
            group,
            topic,
            LossCount { messages, last_time_ms: now_ms() },
        );
        start_time::save(broker);
    }
    Ok(())
}

fn unread_before(broker: &Broker, group: &str, topic: &str, targets: &Queues) -> u64 {
    // The reset of a new group only chooses where it starts.
    let start = start_time::find(broker, group, topic);
    if start.is_none() && !topic.starts_with(RETRY_PREFIX) {
        return 0;
    }

    let committed = broker.offsets.of(group, topic);
    let queues = broker.topics.get(topic).map_or(0, |config| queues_in_use(&config));
    let mut messages = 0;
    for (id, progress) in (0..).zip(lag::progress(broker, &broker.pop, group, topic, queues)) {
        let Some((target, queue)) = targets.get(&id).zip(progress.queue.as_ref()) else { continue };

        // If the archive does not respond, the count is too high, but the reset works.
        let start = start.filter(|_| progress.delivered() == 0 && !committed.contains_key(&id));
        let started_at = start.and_then(|start| start_time::offset(broker, queue, start).ok());
        let first_unread = started_at.unwrap_or(progress.consumed).max(progress.min);
        messages += ((*target).max(0) as u64).min(progress.max).saturating_sub(first_unread);
    }
    messages
}
