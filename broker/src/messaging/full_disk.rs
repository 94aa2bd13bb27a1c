//! Frees a filling disk that may not delete unread messages, by deleting consumed ones before they expire.

use std::io;

use tracing::debug;

use super::mqtt;
use super::pop_state::checkpoint::snapshot_position;
use super::retention::update_hold;
use super::subsystems::Subsystems;
use super::unread::{self, Holder, Unread};
use crate::log::role::Role;

/// Deletes what the store may delete now. Blocks on disk I/O.
pub fn make_room(subsystems: &Subsystems) -> io::Result<()> {
    let store = &subsystems.store;
    update_hold(subsystems);

    let consumed_end = match subsystems.role.current() {
        Role::Master(_) if store.awaits_consumers() => return make_room_on_master(subsystems),
        // Only a master knows about all readers.
        Role::Slave(link) => link.master_begin().unwrap_or(0),
        Role::Master(_) | Role::Idle => 0,
    };

    store.remove_consumed(store.now_ms(), consumed_end);
    store.explain_fullness(String::new());
    Ok(())
}

fn make_room_on_master(subsystems: &Subsystems) -> io::Result<()> {
    let store = &subsystems.store;
    // Read first, so that messages that arrive during the search come after it.
    let end = store.readable_end();
    let local = unread::first(subsystems)?;
    let remote = match subsystems.mqtt.remote_unread() {
        mqtt::Unread::Unknown => Some(Unread { physical: 0, holder: Holder::Unknown }),
        mqtt::Unread::Nothing => None,
        mqtt::Unread::From(physical) => Some(Unread { physical, holder: Holder::MqttSession }),
    };
    let unread = Vec::from_iter(local.into_iter().chain(remote));

    // The snapshot has the acknowledgements that are ahead of a group's offset.
    let is_popped = subsystems.pop.state(subsystems).is_ok_and(|state| !state.is_empty());
    let snapshot = if is_popped { snapshot_position(store)? } else { None };
    let consumed_end = unread.iter().map(|unread| unread.physical).chain(snapshot).fold(end, u64::min);

    // After a crash or a failover, older offsets would point at deleted messages, which would count as lost.
    subsystems.replicate_offsets();
    if let Err(e) = subsystems.persist_offsets() {
        debug!("deleting consumed messages before their offsets are written: {e}");
    }
    store.remove_consumed(store.now_ms(), consumed_end);

    let oldest_end = store.begin() + store.segment_bytes();
    let cause = unread.iter().find(|unread| unread.physical < oldest_end);
    store.explain_fullness(cause.map(|unread| unread.holder.to_string()).unwrap_or_default());
    Ok(())
}
