//! The start time of a consumer group on a topic. In a queue in which it has no offset, the group gets every message
//! since that time. Without it, an established group would count as new on every queue that it has not read yet.
//!
//! | First contact | Start time |
//! |---|---|
//! | a heartbeat with `CONSUME_FROM_LAST_OFFSET` or `CONSUME_FROM_TIMESTAMP`, or a pop near the end | now |
//! | START_POP_GROUP, or a JMS subscription's first commit | the time in the request |
//! | any other, and a group that has offsets but no start time | before the first message |
//! | on another broker group | the time there; see [`super::exchange`] |
//!
//! [`super::new_group`] may make the first two earlier.

use protocol::bodies::heartbeat::{ConsumeFromWhere, ConsumeType, ConsumerData, MessageModel};
use protocol::bodies::subscriptions::StartTime;
use protocol::names::{HIDDEN_TOPICS, RETRY_PREFIX};
use store::Queue;
use store::time::is_future;
use tracing::debug;

use super::new_group;
use crate::base::clock::{blocking, now_ms};
use crate::base::error::ResponseError;
use crate::catalog::limits;
use crate::catalog::state::Catalog;
use crate::messaging::reads::cold;

/// Returns a group's start time on a topic, or `None` if it is new to the topic.
pub fn find(catalog: &Catalog, group: &str, topic: &str) -> Option<StartTime> {
    match catalog.offsets.subscriptions.start(group, topic) {
        // It was recorded by a wrong clock, and would skip the messages until then.
        Some(stored) if is_future(stored.time_ms, now_ms()) => Some(StartTime::FIRST),
        Some(stored) => Some(stored),
        None => catalog.offsets.has_any(group, topic).then_some(StartTime::FIRST),
    }
}

/// Records the start times of a pulling consumer that is new to its topics. Returns whether there were any.
pub fn on_heartbeat(catalog: &Catalog, consumer: &ConsumerData) -> bool {
    // A pop has its own start position, and broadcasting consumers keep their offsets themselves.
    if consumer.consume_type == ConsumeType::ConsumePop
        || consumer.message_model == MessageModel::Broadcasting
    {
        return false;
    }

    let time_ms = catalog.uninformed.new_start_ms();
    let requested = match consumer.consume_from_where {
        ConsumeFromWhere::ConsumeFromFirstOffset => StartTime::FIRST,
        ConsumeFromWhere::ConsumeFromTimestamp => StartTime { reads_older: true, ..StartTime::at(time_ms) },
        _ => StartTime::at(time_ms),
    };

    // All are decided first, because a group with a start time may no longer count as new.
    let group = &*consumer.group_name;
    let topics = consumer.subscription_data_set.iter().map(|of| &*of.topic);
    let new_topics =
        topics.filter(|topic| has_start_times(catalog, topic) && find(catalog, group, topic).is_none());
    let starts =
        Vec::from_iter(new_topics.map(|topic| (topic, new_group::start(catalog, group, topic, requested))));

    starts.into_iter().filter(|(topic, start)| record_if_new(catalog, group, topic, *start)).count() > 0
}

/// Records a start time if the group is new to the topic, and returns whether it did. Call [`save`] afterwards.
pub fn record_if_new(catalog: &Catalog, group: &str, topic: &str, start: StartTime) -> bool {
    let start = StartTime { joined_ms: Some(now_ms()), ..start };
    find(catalog, group, topic).is_none() && record(catalog, group, topic, start)
}

/// Records a start time unless an earlier one is stored. Returns false if this broker keeps none for the topic, or has
/// no room. The group then gets a start time only from its first offset.
pub(super) fn record(catalog: &Catalog, group: &str, topic: &str, start: StartTime) -> bool {
    let has_room = limits::has_room_for_start(catalog, group);
    if !catalog.role.is_master() || !has_start_times(catalog, topic) || !has_room {
        return false;
    }

    let queues = catalog.store.queues_of(topic).into_iter();
    let unread = queues.filter(|queue| catalog.offsets.get(group, topic, queue.id as i32).is_none());
    let deleted_to = unread.map(|queue| (queue.id, queue.bounds().0)).filter(|(_, min)| *min > 0);
    catalog.offsets.subscriptions.start_at(group, topic, start, deleted_to.collect());
    true
}

/// Returns whether a topic exists here, and is not one that groups always read from its first message.
fn has_start_times(catalog: &Catalog, topic: &str) -> bool {
    !topic.starts_with(RETRY_PREFIX) && !HIDDEN_TOPICS.contains(&topic) && catalog.topics.get(topic).is_some()
}

/// Writes the recorded start times to the table and the log. After a failure, they are written later with the offsets.
pub fn save(catalog: &Catalog) {
    if let Err(e) = blocking(|| catalog.offsets.subscriptions.persist()) {
        debug!("start times not written yet: {e}");
    }
    catalog.replicate_offsets();
}

/// Returns the offset of the first message that a group with this start time gets. That is the whole queue if the queue
/// was new at that time, unless the consumers name a time themselves. May search the archive.
///
/// # Errors
/// The search failed, or has to wait for the archive.
pub fn offset(catalog: &Catalog, queue: &Queue, start: StartTime) -> Result<u64, ResponseError> {
    if start.time_ms <= 0 {
        return Ok(cold::first_offset_or_lower(catalog, queue));
    }
    if !start.reads_older && blocking(|| was_new(catalog, queue, start.time_ms))? {
        return Ok(0);
    }
    offset_since(catalog, queue, start.time_ms)
}

/// Returns the offset of the first message that was stored since a time. May search the archive.
///
/// # Errors
/// The search failed, or has to wait for the archive.
pub fn offset_since(catalog: &Catalog, queue: &Queue, time_ms: i64) -> Result<u64, ResponseError> {
    blocking(|| cold::offset_at_or_after(catalog, queue, time_ms))
}

/// Returns whether a queue still has its first message, and got it at most `newTopicMillis` before a time.
fn was_new(catalog: &Catalog, queue: &Queue, time_ms: i64) -> Result<bool, ResponseError> {
    let since_ms = time_ms - catalog.config.new_topic_time.as_millis() as i64;
    Ok(queue.bounds().0 == 0 && catalog.store.offset_at_or_after(queue, since_ms)? == 0)
}
