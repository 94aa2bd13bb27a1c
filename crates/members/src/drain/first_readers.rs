//! Finds the topics whose messages wait for their first consumer group.

use std::collections::{BTreeMap, BTreeSet};

use client::{Client, now_ms, replica};
use protocol::bodies::stats::TopicOffset;

use super::QueryError;
use super::remaining::Snapshot;

const HOUR_MS: i64 = 3_600_000;

/// Returns the topics without a consumer group whose messages the master keeps for one, or that have a message within the
/// retention time. Other messages must not count: retention keeps the last segment, and a read-only broker never fills it.
pub(crate) async fn awaited(snapshot: &Snapshot, master: &Client) -> Result<BTreeSet<String>, QueryError> {
    let mut topics = snapshot.topics_without_group();
    topics.retain(|name| snapshot.topics[name].queues.values().any(|queue| queue.min < queue.max));
    if topics.is_empty() {
        return Ok(topics);
    }

    let settings = replica::settings(master).await?;
    let hours = settings.get("fileReservedTime").and_then(|hours| hours.parse().ok());
    topics.retain(|name| {
        snapshot.kept_for_first_group.contains(name) || may_be_unexpired(snapshot, name, hours)
    });
    Ok(topics)
}

/// Returns whether a topic may have a message within the retention. RocketMQ 4 reports no store time for a read-only queue.
fn may_be_unexpired(snapshot: &Snapshot, topic: &str, retention_hours: Option<u32>) -> bool {
    let filled = snapshot.topics[topic].queues.values().filter(|queue| queue.min < queue.max).count();
    let stored_ms = snapshot.last_stored_ms.get(topic);

    stored_ms.is_some_and(|stored_ms| stored_ms.len() < filled || has_unexpired(stored_ms, retention_hours))
}

/// Returns the store time of the last message in each queue that has messages.
pub(super) fn last_stored_ms(queues: &BTreeMap<i32, TopicOffset>) -> Vec<i64> {
    let filled = queues.values().filter(|queue| queue.min_offset < queue.max_offset);
    filled.map(|queue| queue.last_update_timestamp).collect()
}

/// Returns whether one of the messages with these store times may be within the retention.
pub(super) fn has_unexpired(stored_ms: &[i64], retention_hours: Option<u32>) -> bool {
    stored_ms.iter().any(|stored_ms| !is_expired(*stored_ms, retention_hours, now_ms()))
}

/// Returns whether a message is known to be older than the retention. Brokers report an unknown store time as 0.
fn is_expired(stored_ms: i64, retention_hours: Option<u32>, now_ms: i64) -> bool {
    stored_ms > 0 && retention_hours.is_some_and(|hours| now_ms - stored_ms > i64::from(hours) * HOUR_MS)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::drain::remaining::{Bounds, Topic};

    #[test]
    fn a_queue_without_a_store_time_has_not_expired() {
        let queues =
            [(0, Bounds { min: 0, max: 3 }), (1, Bounds { min: 0, max: 5 }), (2, Bounds { min: 4, max: 4 })];
        let mut snapshot = Snapshot::default();
        snapshot.topics.insert("T".to_owned(), Topic { ordered: false, queues: queues.into() });

        for (stored_ms, expected) in
            [(vec![1, 1], false), (vec![1, now_ms()], true), (vec![1], true), (vec![], true)]
        {
            snapshot.last_stored_ms.insert("T".to_owned(), stored_ms.clone());

            assert_eq!(may_be_unexpired(&snapshot, "T", Some(72)), expected, "{stored_ms:?}");
        }
    }

    #[test]
    fn a_message_counts_until_it_is_known_to_have_expired() {
        let cases = [(1, Some(2)), (HOUR_MS, Some(2)), (0, Some(2)), (1, None)];
        assert_eq!(
            cases.map(|(stored_ms, hours)| is_expired(stored_ms, hours, 3 * HOUR_MS)),
            [true, false, false, false]
        );
    }
}
