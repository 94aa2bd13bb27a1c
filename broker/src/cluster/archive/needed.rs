//! Which part of the log a new replica needs on its disk. That depends on every subsystem that cannot read from packs.

use std::io;

use protocol::names::CHECK_MAX_TIME_TOPIC;
use tracing::warn;

use super::ArchiveContext;
use crate::log::archive::View;
use crate::log::cursor::first_entry;
use crate::messaging::mqtt::Unread;
use crate::messaging::pop_state::checkpoint::snapshot_position;
use crate::messaging::reads::carried;
use crate::messaging::retention::first_pending;

/// Returns the start of the first segment that a new replica needs. It reads older messages from packs. May block on disk
/// I/O.
pub fn log_start(context: &ArchiveContext) -> u64 {
    let begin = context.store.begin();
    let first = first_needed(context).unwrap_or_else(|e| {
        warn!("a new replica will copy the whole log, because what it needs is unknown: {e}");
        begin
    });
    first.max(begin) - first.saturating_sub(begin) % context.store.segment_bytes()
}

fn first_needed(context: &ArchiveContext) -> io::Result<u64> {
    let View::Known { state, .. } = context.archive.view() else { return Ok(0) };
    let store = &context.store;
    let packed_end = state.timeline.packed_end();
    if packed_end <= store.begin() || context.topics.has_lite() {
        return Ok(0);
    }

    let mut pending = first_pending(context)?;
    if pending.is_none() {
        store.flush_now();
        pending = first_pending(context)?;
    }
    let mut first = packed_end.min(pending.unwrap_or(0)).min(snapshot_position(store)?.unwrap_or(u64::MAX));

    // MQTT sessions read only from disk.
    let unread = context.mqtt.first_unread(context).map_err(|e| io::Error::other(e.remark))?;
    first = first.min(unread.map_or(u64::MAX, |(physical, _)| physical));
    first = first.min(match context.mqtt.remote_unread() {
        Unread::Unknown => state.timeline.snapshots.last().map_or(0, |last| last.needed),
        Unread::Nothing => u64::MAX,
        Unread::From(physical, _) => physical,
    });

    // An administrator may resume a discarded half message, which is read only from disk.
    if let Some(queue) = store.queue(CHECK_MAX_TIME_TOPIC, 0) {
        first = first_entry(&queue, 0)?.map_or(first, |entry| entry.physical.min(first));
    }

    // Dead letters that are older than the archive are only in these copies.
    if let Some(copies) = carried::copies(store) {
        first = first_entry(&copies, 0)?.map_or(first, |entry| entry.physical.min(first));
    }

    // After a failover, running consumers should not depend on the storage unless they already do.
    for (key, queues) in context.offsets.all().0 {
        let is_connected = |(topic, group): &(&str, &str)| {
            matches!(context.clients.subscription(group, topic), Some(Some(_)))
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
