//! Applies the master's metadata records on a slave. The position is stored as a consumer offset, so a restart resumes
//! there. Applying a record twice is harmless.

use std::io;
use std::sync::Arc;
use std::time::Instant;

use protocol::message;
use protocol::names::{METADATA_GROUP, METADATA_TOPIC};
use store::{Entry, Queue, ReadError};
use tracing::warn;

use super::metadata::{Change, Decoded, decode};
use crate::base::clock::now_ms;
use crate::base::offsets;
use crate::catalog::state::Catalog;
use crate::log::cursor::{Cursor, first_entry};
use crate::log::role::Role;
use crate::log::role::applied::Table;
use crate::log::role::link::SlaveLink;

/// Catches the tables up with the log after a restart. A slave starts even on a full disk, since only a running broker
/// frees space; it applies the remaining records before it replicates again.
///
/// # Errors
/// Disk I/O failed. A master must not start with tables that lag its log.
pub fn recover(catalog: &Catalog) -> io::Result<()> {
    match catalog.role.current() {
        Role::Master(_) => prepare_as_master(catalog),
        Role::Slave(link) if applied_offset(catalog).is_some() => {
            if let Err(e) = apply_records(catalog, Some(link)).and_then(|()| catalog.persist_offsets()) {
                warn!("cannot apply table changes yet, retrying: {e}");
            }
            Ok(())
        }
        Role::Slave(_) | Role::Idle => {
            replay_offsets(catalog)?;
            prepare_as_slave(catalog)
        }
    }
}

/// Restores recent offsets and locks from the log. An elected master that was killed has those of its last seconds only
/// there, and may be elected again.
fn replay_offsets(catalog: &Catalog) -> io::Result<()> {
    let store = &catalog.store;
    let Some((epoch, queue)) = store.epochs().epochs.pop().zip(store.queue(METADATA_TOPIC, 0)) else {
        return Ok(());
    };

    let since = store.last_store_time() - 3 * catalog.config.offset_interval.as_millis() as i64;
    let first = store.offset_at_or_after(&queue, since).unwrap_or(queue.next());
    Cursor::new(METADATA_TOPIC, 0, first).read(store, |entry| {
        // Unreadable offsets only cause redelivery, and must not prevent the startup that repairs the log.
        let changes =
            (entry.physical >= epoch.begin).then(|| read(catalog, entry).unwrap_or_default().changes);
        for change in changes.into_iter().flatten() {
            match change {
                Change::Offsets { .. }
                | Change::Subscription { .. }
                | Change::Lock(_)
                | Change::Unlock(_) => apply(catalog, change)?,
                Change::ResetOffsets { key, queues } => catalog.offsets.reset(&key, &queues),
                Change::DeleteTopic { topic, .. } => catalog.offsets.remove_topic(&topic),
                Change::DeleteGroup { group, clean_offset: true } => catalog.offsets.remove_group(&group),
                // These were persisted before their records were written.
                Change::PutTopic(_)
                | Change::PutGroup(_)
                | Change::PutUser(_)
                | Change::DeleteUser { .. }
                | Change::DeleteGroup { .. }
                | Change::PutRequestMode(_)
                | Change::Handover { .. } => {}
            }
        }
        Ok(())
    })
}

/// Applies the remaining records when a former slave becomes the master. Its own tables are authoritative from then on.
///
/// # Errors
/// Disk I/O failed. The broker must not be the master with tables that lag its log.
pub fn prepare_as_master(catalog: &Catalog) -> io::Result<()> {
    if applied_offset(catalog).is_some() {
        apply_records(catalog, None)?;
        catalog.offsets.remove_key(&offsets::key(METADATA_TOPIC, METADATA_GROUP));
    } else if catalog.role.link().local_offsets.is_empty() {
        return Ok(());
    }

    // There is no master left to send locally committed offsets to, so they reach the other replicas through the log.
    catalog.offsets.restore_changed(catalog.role.link().local_offsets.all().into_keys());
    drop_local_commits(catalog, |_, _| true)?;
    catalog.persist_offsets()
}

/// Initializes the applied position when a broker first becomes a slave. The existing records are its own, so they are
/// skipped.
///
/// # Errors
/// Disk I/O failed.
pub fn prepare_as_slave(catalog: &Catalog) -> io::Result<()> {
    if applied_offset(catalog).is_some() {
        return Ok(());
    }
    set_applied_offset(catalog, catalog.store.queue(METADATA_TOPIC, 0).map_or(0, |queue| queue.next()));
    catalog.persist_offsets()
}

/// Returns whether the log after a physical offset changes any table other than offsets and locks. If so, truncating
/// there requires a sync of the master's tables.
pub fn changes_tables_from(catalog: &Catalog, physical: u64) -> bool {
    let Some(queue) = catalog.store.queue(METADATA_TOPIC, 0) else { return false };
    let is_minor = |change: &Change| {
        matches!(change, Change::Offsets { queues: Some(_), .. } | Change::Lock(_) | Change::Unlock(_))
    };

    for offset in (queue.bounds().0..queue.next()).rev() {
        match first_entry(&queue, offset) {
            Ok(Some(entry)) if entry.physical < physical => return false,
            Ok(Some(entry)) if read(catalog, &entry).is_ok_and(|it| it.changes.iter().all(is_minor)) => {}
            _ => return true,
        }
    }
    false
}

/// Returns the queue offset of the next record to apply, or `None` if this broker was not a slave.
fn applied_offset(catalog: &Catalog) -> Option<i64> {
    catalog.offsets.get(METADATA_GROUP, METADATA_TOPIC, 0)
}

/// Applies all records that are not yet applied.
///
/// # Errors
/// Disk I/O failed. The next call resumes at the record that failed.
pub fn apply_pending(catalog: &Catalog, link: &SlaveLink) -> io::Result<()> {
    apply_records(catalog, Some(link))
}

/// Applies the records from a physical offset on again, after the tables were replaced with those at that offset.
///
/// # Errors
/// Disk I/O failed.
pub fn replay_from(catalog: &Catalog, link: &SlaveLink, physical: u64) -> io::Result<()> {
    link.applied.set_current(false);
    link.applied.set_synced_to(physical);
    set_applied_offset(catalog, 0);
    apply_pending(catalog, link)
}

fn apply_records(catalog: &Catalog, link: Option<&SlaveLink>) -> io::Result<()> {
    let mut cursor = Cursor::new(METADATA_TOPIC, 0, applied_offset(catalog).unwrap_or(0).max(0) as u64);
    // Only a slave that is not current can have missed records that retention has deleted, and it copies the tables.
    cursor.read(&catalog.store, |entry| {
        apply_record(catalog, link, entry)?;
        set_applied_offset(catalog, entry.queue_offset + 1);
        Ok(())
    })?;
    set_applied_offset(catalog, cursor.next());
    Ok(())
}

fn set_applied_offset(catalog: &Catalog, next: u64) {
    catalog.offsets.set(METADATA_GROUP, METADATA_TOPIC, 0, next as i64);
}

fn apply_record(catalog: &Catalog, link: Option<&SlaveLink>, entry: &Entry) -> io::Result<()> {
    if link.is_some_and(|link| link.applied.is_in_tables(entry.physical)) {
        return Ok(());
    }

    let decoded = read(catalog, entry).unwrap_or_else(|e| {
        warn!("cannot read a metadata record, fetching the master's tables instead: {e}");
        link.inspect(|link| link.applied.set_current(false));
        Decoded::default()
    });
    if let Some(unknown) = decoded.unknown
        && let Some(link) = link
    {
        link.applied.set_current(false);
        if link.applied.is_first_unknown() {
            warn!(
                "skipping metadata changes that this version does not support, upgrade this broker: {unknown}"
            );
        }
    }

    if let Some(link) = link {
        decoded.changes.iter().for_each(|change| link.applied.count(changed_tables(change)));
    }
    put_batched(catalog, &decoded.changes)?;
    decoded.changes.into_iter().try_for_each(|change| apply(catalog, change))
}

fn changed_tables(change: &Change) -> &'static [Table] {
    match change {
        Change::PutTopic(_) => &[Table::Topics],
        // Deleting a topic also deletes its offsets.
        Change::DeleteTopic { .. } => &[Table::Topics, Table::Offsets, Table::Subscriptions],
        Change::PutGroup(_) | Change::PutRequestMode(_) => &[Table::Groups],
        Change::DeleteGroup { .. } => &[Table::Groups, Table::Offsets, Table::Subscriptions],
        Change::Offsets { .. } | Change::ResetOffsets { .. } => &[Table::Offsets],
        Change::Subscription { .. } => &[Table::Subscriptions],
        Change::PutUser(_) | Change::DeleteUser { .. } => &[Table::Users],
        Change::Lock(_) | Change::Unlock(_) | Change::Handover { .. } => &[],
    }
}

/// Stores the topics or groups at the start of a record in one write; [`apply`] then finds them unchanged. With one
/// fsync each, the slave would not report for seconds and its master would be replaced.
fn put_batched(catalog: &Catalog, changes: &[Change]) -> io::Result<()> {
    let topics = changes.iter().map_while(|change| match change {
        Change::PutTopic(topic) if !catalog.topics.is_system(&topic.topic_name) => Some(topic),
        _ => None,
    });
    let groups = changes.iter().map_while(|change| match change {
        Change::PutGroup(group) => Some(group),
        _ => None,
    });

    catalog.topics.put_changed(topics, now_ms())?;
    catalog.groups.put_changed(groups, now_ms()).map(drop)
}

fn read(catalog: &Catalog, entry: &Entry) -> Result<Decoded, ReadError> {
    let bytes = catalog.store.read_record(entry.physical)?;
    Ok(match message::decode(&bytes, bytes.len()) {
        message::Decoded::Record(record) => decode(record.body),
        _ => Decoded::default(),
    })
}

fn apply(catalog: &Catalog, change: Change) -> io::Result<()> {
    match change {
        Change::PutTopic(topic) if catalog.topics.system_names().contains(&topic.topic_name) => {}
        Change::PutTopic(topic) => {
            catalog.topics.put(topic, now_ms())?;
            catalog.changed.notify_one();
        }
        Change::DeleteTopic { topic, end } => drop_topic(catalog, &topic, Some(end))?,
        Change::PutGroup(group) => _ = catalog.groups.put(group, now_ms())?,
        Change::DeleteGroup { group, clean_offset } => {
            catalog.groups.remove(&group, now_ms())?;
            if clean_offset {
                drop_local_commits(catalog, |_, g| g == group)?;
                catalog.offsets.remove_group(&group);
            }
        }
        Change::Offsets { key, queues: Some(queues) } => put_offsets(catalog, &key, &queues),
        Change::Offsets { key, queues: None } => remove_offsets(catalog, &key),
        Change::ResetOffsets { key, queues } => {
            // The reset overrides offsets that clients committed on this slave earlier.
            drop_local_commits(catalog, |topic, group| offsets::key(topic, group) == key)?;
            catalog.offsets.reset(&key, &queues);
            catalog.wake_pulls(&key, &queues);
        }
        Change::Subscription { key, value } => catalog.offsets.put_subscription(&key, value),
        Change::PutRequestMode(mode) => catalog.request_modes.put(mode)?,
        Change::PutUser(user) => _ = catalog.users.set(&user.name.clone(), Some(user))?,
        Change::DeleteUser { name } => _ = catalog.users.set(&name, None)?,
        Change::Lock(r) => {
            catalog.locks.assign(&r.consumer_group, &r.client_id, r.mq_set.into_iter(), Instant::now())
        }
        Change::Unlock(r) => catalog.locks.unlock(&r.consumer_group, &r.client_id, r.mq_set.into_iter()),
        // A broker looks for it when it becomes the master.
        Change::Handover { .. } => {}
    }
    Ok(())
}

/// Deletes a topic that the master deleted. Discards its messages before `end`, or all of them if `end` is unknown.
pub fn drop_topic(catalog: &Catalog, topic: &str, end: Option<u64>) -> io::Result<()> {
    let queues = catalog.store.queues_of(topic);
    let drop_all = || match end {
        Some(end) => drop_messages(catalog, topic, end),
        None if queues.is_empty() => Ok(()),
        None => catalog.store.delete_topic(topic),
    };

    if catalog.topics.get(topic).is_some() {
        catalog.topics.remove(topic, now_ms(), drop_all)?;
    } else {
        drop_all()?;
    }

    wake_removed(catalog, &queues);
    catalog.offsets.remove_topic(topic);
    catalog.changed.notify_one();
    Ok(())
}

/// Discards a deleted topic's messages before `end`, even if the topic has been recreated since.
pub fn drop_messages(catalog: &Catalog, topic: &str, end: u64) -> io::Result<()> {
    let queues = catalog.store.queues_of(topic);
    if catalog.store.drop_topic_at(topic, end)? {
        wake_removed(catalog, &queues);
        drop_local_commits(catalog, |t, _| t == topic)?;
        catalog.offsets.remove_topic(topic);
    }
    Ok(())
}

fn wake_removed(catalog: &Catalog, queues: &[Arc<Queue>]) {
    queues
        .iter()
        .filter(|queue| queue.is_removed())
        .for_each(|queue| catalog.suspended_pulls.wake_all(queue));
}

/// Applies the master's offsets, except where a client has committed a later one on this slave.
pub fn put_offsets(catalog: &Catalog, key: &str, queues: &offsets::Queues) {
    catalog.role.link().local_offsets.merge_from_master(key, queues, |newer| catalog.offsets.put(key, newer));
}

/// Removes offsets that the master removed, unless a client has committed on this slave since.
pub fn remove_offsets(catalog: &Catalog, key: &str) {
    catalog.role.link().local_offsets.remove_unless_local(key, || catalog.offsets.remove_key(key));
}

/// Drops locally committed offsets that were to be sent to the master, so that a recreated topic or group does not
/// inherit them.
fn drop_local_commits(catalog: &Catalog, is_deleted: impl Fn(&str, &str) -> bool) -> io::Result<()> {
    catalog.role.link().local_offsets.remove(is_deleted)
}

#[cfg(test)]
mod tests {
    use super::*;
    use store::disk::memory::MemoryDisk;

    use crate::testing::slave;

    #[test]
    fn slave_starts_when_metadata_changes_cannot_be_persisted() {
        let dir = tempfile::tempdir().unwrap();
        let disk = MemoryDisk::new(1 << 30);
        let broker = slave::open(dir.path(), &disk);
        recover(&broker).unwrap();
        broker.metadata.enable(&broker.offsets);
        let mutate = |changes: &mut Vec<Change>| {
            changes.push(Change::PutGroup(crate::catalog::tables::groups::new_group("G")));
            Ok(())
        };
        broker.change(mutate).unwrap();
        broker.store.close();
        drop(broker);
        // An empty file on which fsync fails.
        let groups = dir.path().join("config/groups.jsonl");
        std::fs::remove_file(&groups).unwrap();
        std::os::unix::fs::symlink("/dev/null", &groups).unwrap();
        let broker = slave::open(dir.path(), &disk);
        recover(&broker).unwrap();
        assert!(apply_pending(&broker, broker.role.link()).is_err(), "it must not replicate yet");
        broker.store.close();
        drop(broker);
        std::fs::remove_file(&groups).unwrap();
        let broker = slave::open(dir.path(), &disk);
        recover(&broker).unwrap();
        assert!(broker.groups.get("G").is_some(), "nothing was skipped");
    }
}
