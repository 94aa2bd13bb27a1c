//! Counts the messages that retention deletes before a consumer group has consumed them.
//!
//! Whatever moves a group past deleted messages calls this module first, and [`crate::messaging::consumption::scan`]
//! covers the groups that do not move. The table remembers how far each queue is counted, so no message counts twice,
//! not even after a failover.

use std::ops::Range;

use protocol::names::RETRY_PREFIX;
use store::Queue;
use tracing::warn;

use crate::base::clock::now_ms;
use crate::catalog::state::Catalog;
use crate::catalog::tables::subscriptions::Loss;
use crate::log::cursor::first_entry;

/// A loss is logged only if the last one of its group and topic is this old. Retention deletes in many small steps.
const QUIET_MS: i64 = 60_000;

/// Counts the deleted messages at `offsets` of a queue, as far as the group was yet to consume them. May block on disk
/// I/O.
#[cold]
pub fn on_skipped(catalog: &Catalog, group: &str, queue: &Queue, offsets: Range<u64>) {
    let topic = &*queue.topic;
    if !catalog.role.is_master()
        || offsets.end <= catalog.offsets.subscriptions.counted_to(group, topic, queue.id)
    {
        return;
    }

    let first_unread = match catalog.offsets.get(group, topic, queue.id as i32) {
        Some(committed) => committed.max(0) as u64,
        None if topic.starts_with(RETRY_PREFIX) => 0,
        None => match catalog.offsets.subscriptions.start(group, topic) {
            Some(start) if is_in_log(catalog, queue, start.time_ms) => offsets.end,
            Some(_) => 0,
            // The group is new, or it broadcasts.
            None => return,
        },
    };

    let offsets = offsets.start.max(first_unread)..offsets.end;
    count(catalog, &Loss { group, topic, queue: queue.id, offsets, in_flight: 0 });
}

/// Counts a loss, and logs it.
pub fn count(catalog: &Catalog, loss: &Loss<'_>) {
    let Loss { group, topic, .. } = *loss;
    let now_ms = now_ms();
    let subscriptions = &catalog.offsets.subscriptions;
    let before = subscriptions.deleted_unread(group, topic);

    let messages = subscriptions.count(loss, now_ms);
    if messages > 0 && before.is_none_or(|before| now_ms - before.last_time_ms >= QUIET_MS) {
        warn!(
            group,
            topic, "retention has deleted unread messages; gantry group describe {group} shows how many"
        );
    }
}

/// Returns whether all messages of a queue that were stored since a time are still in the log.
fn is_in_log(catalog: &Catalog, queue: &Queue, time_ms: i64) -> bool {
    let store = &catalog.store;
    let first_of_queue = first_entry(queue, 0).ok().flatten().and_then(|entry| store.store_time(&entry).ok());
    first_of_queue.into_iter().chain(store.first_store_time()).any(|first_ms| first_ms < time_ms)
}
