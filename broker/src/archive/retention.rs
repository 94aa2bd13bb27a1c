//! How long the archive keeps each topic, and which part of the log a new replica needs.

use std::io;

use archive::snapshot::Retention;
use client::topic_settings::{RESERVE_TIME, retention_hours};
use protocol::bodies::topic_config::TopicConfig;
use protocol::names::CHECK_MAX_TIME_TOPIC;
use tracing::warn;

use super::View;
use crate::broker::Broker;
use crate::connection::error::ResponseError;
use crate::pop;
use crate::reads::cursor::first_entry;
use crate::schedule::retention::first_pending;
use crate::tables::catalog::Catalog;

/// Returns the current retention of all topics.
pub fn retention(broker: &Broker) -> Retention {
    let default_hours = default_hours(broker);
    let topics = broker.topics.snapshot().topics;
    let own = topics.iter().map(|topic| (&topic.topic_name, hours(broker, topic)));
    let own = own.filter(|(_, hours)| *hours != default_hours).map(|(name, hours)| (name.clone(), hours));
    Retention { default_hours, hours: own.collect() }
}

/// Returns for how many hours consumers can read a topic. That is at least `fileReservedTime`, because a new replica has
/// only the end of the log.
pub fn hours(catalog: &Catalog, topic: &TopicConfig) -> u32 {
    let local_hours = catalog.live.load().file_reserved_hours;
    match retention_hours(topic) {
        _ if topic.is_lite() => local_hours,
        Some(hours) => u32::try_from(hours).unwrap_or(u32::MAX).max(local_hours),
        None => default_hours(catalog),
    }
}

/// Rejects a retention that would have no effect. One that the topic already has stays valid without an archive.
pub fn check_topic(catalog: &Catalog, topic: &TopicConfig) -> Result<(), ResponseError> {
    let Some(hours) = retention_hours(topic) else { return Ok(()) };
    let is_new = catalog.topics.get(&topic.topic_name).is_none_or(|old| retention_hours(&old) != Some(hours));
    let reason = match catalog.archive.view() {
        _ if topic.is_lite() => "lite topics are not read from the archive; remove the attribute",
        View::Off if is_new => {
            "retention per topic needs an archive; add spec.archive to the cluster, or set fileReservedTime for all topics"
        }
        _ => return Ok(()),
    };
    Err(ResponseError::failed(format!(
        "attribute {RESERVE_TIME}={hours} of topic {}: {reason}",
        topic.topic_name
    )))
}

/// Returns the start of the first segment that a new replica needs. It reads older messages from packs. May block on disk
/// I/O.
pub fn needed(broker: &Broker) -> u64 {
    let begin = broker.store.begin();
    let first = first_needed(broker).unwrap_or_else(|e| {
        warn!("a new replica will copy the whole log, because what it needs is unknown: {e}");
        begin
    });
    first.max(begin) - first.saturating_sub(begin) % broker.config.segment_bytes
}

fn first_needed(broker: &Broker) -> io::Result<u64> {
    let View::Known { state, .. } = broker.archive.view() else { return Ok(0) };
    let store = &broker.store;
    let packed_end = state.timeline.packed_end();
    if packed_end <= store.begin() || broker.topics.has_lite() {
        return Ok(0);
    }
    let mut pending = first_pending(broker)?;
    if pending.is_none() {
        store.flush_now();
        pending = first_pending(broker)?;
    }
    let mut first =
        packed_end.min(pending.unwrap_or(0)).min(pop::snapshot_position(store)?.unwrap_or(u64::MAX));
    // MQTT sessions read only from disk.
    let unread = broker.mqtt.first_unread(broker).map_err(|e| io::Error::other(e.remark))?;
    first = first.min(unread.unwrap_or(u64::MAX));
    // An administrator may resume a discarded half message, which is read only from disk.
    if let Some(queue) = store.queue(CHECK_MAX_TIME_TOPIC, 0) {
        first = first_entry(&queue, 0)?.map_or(first, |entry| entry.physical.min(first));
    }
    // After a failover, running consumers should not depend on the storage unless they already do.
    for (key, queues) in broker.offsets.all().0 {
        let is_connected = |(topic, group): &(&str, &str)| {
            matches!(broker.clients.subscription(group, topic), Some(Some(_)))
        };
        let Some((topic, _)) = key.rsplit_once('@').filter(is_connected) else { continue };
        for (id, offset) in queues {
            let offset = offset.max(0) as u64;
            if let Some(queue) = store.queue(topic, id as u32).filter(|queue| queue.bounds().0 <= offset) {
                first = first_entry(&queue, offset)?.map_or(first, |entry| entry.physical.min(first));
            }
        }
    }
    Ok(first)
}

fn default_hours(catalog: &Catalog) -> u32 {
    let live = catalog.live.load();
    live.archive.retention_hours.max(live.file_reserved_hours)
}
