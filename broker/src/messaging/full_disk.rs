//! Frees a filling disk that may not delete unread messages, by deleting consumed ones before they expire.

use std::io;

use tracing::debug;

use super::pop_state::checkpoint::snapshot_position;
use super::retention::update_hold;
use super::subsystems::Subsystems;
use super::unread;
use crate::log::role::Role;

/// Deletes what the store may delete now. Blocks on disk I/O.
pub fn make_room(subsystems: &Subsystems) -> io::Result<()> {
    let store = &subsystems.store;
    update_hold(subsystems);

    let consumed_end = match subsystems.role.current() {
        _ if !store.awaits_consumers() => 0,
        Role::Master(_) => consumed_end(subsystems)?,
        // Only a master knows about all readers.
        Role::Slave(link) => link.master_begin().unwrap_or(0),
        Role::Idle => 0,
    };
    store.remove_consumed(store.now_ms(), consumed_end);
    Ok(())
}

fn consumed_end(subsystems: &Subsystems) -> io::Result<u64> {
    let store = &subsystems.store;
    // Read first, so that messages that arrive during the search come after it.
    let end = store.readable_end();
    let first = unread::first(subsystems)?;

    // Only complete segments can be deleted, so a reader in the last one is not the cause.
    let is_cause = |first: &&unread::Unread| first.physical + store.segment_bytes() < end;
    let cause = first.as_ref().filter(is_cause).map(|first| first.holder.to_string());
    store.explain_fullness(cause.unwrap_or_default());

    let mut consumed_end = first.map_or(end, |first| first.physical.min(end));
    // The snapshot has the acknowledgements that are ahead of a group's offset.
    if subsystems.pop.state(subsystems).is_ok_and(|state| !state.is_empty()) {
        consumed_end = snapshot_position(store)?.map_or(consumed_end, |at| at.min(consumed_end));
    }

    // After a crash or a failover, older offsets would point at deleted messages, which would count as lost.
    subsystems.replicate_offsets();
    if let Err(e) = subsystems.persist_offsets() {
        debug!("deleting consumed messages before their offsets are written: {e}");
    }
    Ok(consumed_end)
}
