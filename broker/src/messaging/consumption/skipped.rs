//! Moves a consumer group's offsets for an administrator, and records the messages that it skips.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use protocol::bodies::read_history::GapCause;
use protocol::bodies::reset_offset::ResetOffset;
use protocol::bodies::subscriptions::LossCount;
use protocol::codes::RequestCode;
use protocol::frame::{self, CommandHead};
use protocol::header::Serialization;
use protocol::json::JsonBody;
use protocol::names::RETRY_PREFIX;
use protocol::requests::Fields;
use store::Queue;

use super::{ConsumptionContext, cascade};
use crate::base::clock::now_ms;
use crate::base::error::ResponseError;
use crate::base::offsets::Queues;
use crate::catalog::limits;
use crate::catalog::tables::topics::queues_in_use;
use crate::messaging::consumption::lag;
use crate::messaging::subscriptions::{read_history, start_time};

/// A consumer that has messages, and has not pulled for this long, has stopped pulling because its buffer is full.
const STOPPED_PULLING_MS: i64 = 20_000;

/// Resets a group's offsets in a topic, and counts the unread messages that it passes.
///
/// # Errors
/// As for [`cascade::reset_offsets`].
pub fn reset_and_count(
    context: &ConsumptionContext,
    group: &str,
    topic: &str,
    targets: &Queues,
) -> Result<(), ResponseError> {
    let messages = unread_before(context, group, topic, targets);
    limits::check_offsets(context, group, topic, targets.keys().copied())?;

    // The gaps are saved first, so that no crash leaves an offset without them.
    let queues = context.topics.get(topic).map_or(0, |config| queues_in_use(&config));
    let before = lag::progress(context, &context.pop, group, topic, queues);
    let moves = || {
        before.iter().filter_map(|at| {
            let queue = at.queue.as_ref()?;
            Some((at, queue, (*targets.get(&(queue.id as i32))?).max(0) as u64))
        })
    };
    for (at, queue, target) in moves().filter(|(at, _, target)| *target > at.oldest) {
        let pulled_to = read_history::reader(context, group, queue).map_or(0, |reader| reader.delivered_to());
        let delivered_to = at.delivered().max(pulled_to).min(target);
        read_history::add_gap(context, group, queue, at.oldest..delivered_to, GapCause::ResetAfterDelivery);
        read_history::add_gap(context, group, queue, delivered_to..target, GapCause::Skipped);
    }
    start_time::save(context);

    let reset = cascade::reset_offsets(context, group, topic, targets);
    for (at, queue, target) in moves() {
        if let Some(reader) = read_history::reader(context, group, queue) {
            reader.skipped_to.fetch_max(target, Relaxed);
            reader.has_stale_buffer.store(reader.delivered_to() > at.oldest, Relaxed);
        }
        if target < at.oldest && reset.is_ok() {
            read_history::on_rewind(context, group, queue, target..at.oldest);
        }
    }
    reset?;

    count(context, group, topic, messages);
    notify_stopped_consumers(context, group);
    Ok(())
}

/// Moves a group past its oldest unconsumed message of a queue. Blocks on disk I/O.
///
/// # Errors
/// The change cannot be stored.
pub fn skip_one(
    context: &ConsumptionContext,
    group: &str,
    queue: &Queue,
    offset: u64,
) -> Result<(), ResponseError> {
    let next = offset + 1;
    read_history::add_gap(context, group, queue, offset..next, GapCause::Skipped);

    // A reset would deliver the later messages again, although POP consumers may have acknowledged them.
    if context.pop.skip_to(context, group, queue, next).map_err(ResponseError::failed)? {
        count(context, group, &queue.topic, 1);
        return Ok(());
    }
    reset_and_count(context, group, &queue.topic, &Queues::from([(queue.id as i32, next as i64)]))
}

fn count(context: &ConsumptionContext, group: &str, topic: &str, messages: u64) {
    if messages > 0 {
        context.offsets.subscriptions.count_skipped(
            group,
            topic,
            LossCount { messages, last_time_ms: now_ms() },
        );
        start_time::save(context);
    }
}

/// Sends a group's pending resets to the consumers that have stopped pulling, once. A reset takes effect with the next
/// pull, so it would never reach a consumer that is stuck with a full buffer.
pub fn notify_stopped_consumers(context: &ConsumptionContext, group: &str) {
    let mut stopped: BTreeMap<(u64, String), ResetOffset> = BTreeMap::new();
    for reader in context.readers.with_stale_buffer(group) {
        // Besides the table and this function, only a pull in progress holds a reader.
        if Arc::strong_count(&reader) > 2 || now_ms() - reader.filter.lock().recorded_ms < STOPPED_PULLING_MS
        {
            continue;
        }

        let queue = context.message_queue(&reader.queue.topic, reader.queue.id as i32);
        let is_first = reader.has_stale_buffer.swap(false, Relaxed);
        if let Some(target) =
            context.offsets.pending_reset(group, &queue.topic, queue.queue_id).filter(|_| is_first)
        {
            let offsets = stopped.entry((reader.connection.load(Relaxed), queue.topic.clone())).or_default();
            offsets.offset_table.insert(queue, target);
        }
    }

    for ((connection, topic), offsets) in stopped {
        push_reset(context, connection, group, &topic, &offsets);
    }
}

/// Makes a Java push consumer drop the buffered messages of some queues.
fn push_reset(
    context: &ConsumptionContext,
    connection: u64,
    group: &str,
    topic: &str,
    offsets: &ResetOffset,
) {
    let head =
        CommandHead::request(Serialization::Json, RequestCode::RESET_CONSUMER_CLIENT_OFFSET.0, 0).oneway();
    let fields = [("topic", topic), ("group", group), ("timestamp", "0"), ("isForce", "true")];
    let encode = |out: &mut Vec<u8>| frame::encode(out, &head, &Fields(&fields), &offsets.encode());
    context.clients.send_to_java_consumer(connection, group, encode);
}

fn unread_before(context: &ConsumptionContext, group: &str, topic: &str, targets: &Queues) -> u64 {
    // The reset of a new group only chooses where it starts.
    let start = start_time::find(context, group, topic);
    if start.is_none() && !topic.starts_with(RETRY_PREFIX) {
        return 0;
    }

    let committed = context.offsets.of(group, topic);
    let queues = context.topics.get(topic).map_or(0, |config| queues_in_use(&config));
    let mut messages = 0;
    for (id, progress) in (0..).zip(lag::progress(context, &context.pop, group, topic, queues)) {
        let Some((target, queue)) = targets.get(&id).zip(progress.queue.as_ref()) else { continue };

        // If the archive does not respond, the count is too high, but the reset works.
        let start = start.filter(|_| progress.delivered() == 0 && !committed.contains_key(&id));
        let started_at = start.and_then(|start| start_time::offset(context, queue, start).ok());
        let first_unread = started_at.unwrap_or(progress.consumed).max(progress.min);
        messages += ((*target).max(0) as u64).min(progress.max).saturating_sub(first_unread);
    }
    messages
}
