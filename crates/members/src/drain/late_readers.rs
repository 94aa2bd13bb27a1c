//! Finds the readers for which the producers of an ordered topic would have to pause for long.

use std::collections::BTreeMap;

use client::{Client, broker, now_ms};
use planner::observed::ReaderId;

use super::QueryError;
use super::remaining::{Reader, Snapshot};

/// The lag of lite topics is only known as a number of messages.
const MAX_LITE_LAG: u64 = 100;

/// Returns the readers of a topic that are offline with unread messages, or have not consumed all that are older than
/// `max_lag_ms`.
pub(crate) async fn of_topic(
    master: &Client,
    snapshot: &Snapshot,
    name: &str,
    max_lag_ms: i64,
) -> Result<BTreeMap<ReaderId, Reader>, QueryError> {
    let mut topic = snapshot.topics[name].clone();
    let mut readers = snapshot.unread_by_reader(name, &topic);
    if !readers.values().any(|reader| reader.is_connected) {
        return Ok(readers);
    }

    let limit_ms = now_ms() - max_lag_ms;
    for (id, bounds) in topic.queues.iter_mut().filter(|(_, bounds)| bounds.min < bounds.max) {
        let queue = broker::Queue { topic: name, id: *id };
        bounds.max = bounds.max.min(broker::search_offset(master, queue, limit_ms).await?);
    }

    let behind = snapshot.unread_by_reader(name, &topic);
    readers.retain(|id, reader| {
        let is_lite = id
            .group_name()
            .is_some_and(|group| snapshot.unread_lite.contains_key(&format!("{name}@{group}")));
        let tolerance = if is_lite { MAX_LITE_LAG } else { 0 };
        !reader.is_connected || behind.get(id).is_some_and(|behind| behind.unread > tolerance)
    });
    Ok(readers)
}
