//! A slave's side: takes over what its master put into the log. How far it has come is noted as a consumer offset, so
//! that a restart goes on there; to take something over twice does no harm.

use std::io;
use std::sync::Arc;
use std::time::Instant;

use protocol::message;
use protocol::names::{METADATA_GROUP, METADATA_TOPIC};
use store::{Entry, Queue, ReadError};
use tracing::warn;

use super::{Change, Decoded, decode};
use crate::broker::Broker;
use crate::clock::now_ms;
use crate::reads::cursor::Cursor;
use crate::role::Role;
use crate::role::slave::SlaveLink;
use crate::tables::offsets;

/// Brings the tables up to the log after a restart. A slave goes on where it was, and starts on a full disk too, or
/// nobody would ever make space there: what cannot be written now is taken over before it follows its master again.
///
/// # Errors
/// The disk failed; a master must not start with tables behind its log.
pub fn recover(broker: &Broker) -> io::Result<()> {
    match broker.terms.role() {
        Role::Leading(_) => prepare_to_lead(broker),
        Role::Following(link) if mark(broker).is_some() => {
            if let Err(e) = take_over(broker, Some(link)).and_then(|()| broker.persist_offsets()) {
                warn!("changes of the tables are not taken over yet, trying on: {e}");
            }
            Ok(())
        }
        Role::Following(_) | Role::Waiting => {
            replay_offsets(broker)?;
            prepare_to_follow(broker)
        }
    }
}

/// An elected master that was killed has the offsets of its last seconds in its log only, and may be elected again.
fn replay_offsets(broker: &Broker) -> io::Result<()> {
    let store = &broker.store;
    let Some((epoch, queue)) = store.epochs().epochs.pop().zip(store.queue(METADATA_TOPIC, 0)) else {
        return Ok(());
    };
    let since = store.last_store_time() - 3 * broker.config.offset_interval.as_millis() as i64;
    let first = store.offset_at_or_after(&queue, since).unwrap_or(queue.next());
    Cursor::new(METADATA_TOPIC, 0, first).read(store, |entry| {
        // Offsets that cannot be read cost a repetition, and must not prevent the start that repairs them.
        let changes =
            (entry.physical >= epoch.begin).then(|| read(broker, entry).unwrap_or_default().changes);
        for change in changes.into_iter().flatten() {
            match change {
                Change::Offsets { .. } | Change::Lock(_) | Change::Unlock(_) => apply(broker, change)?,
                Change::ResetOffsets { key, queues } => put_offsets(broker, &key, &queues),
                Change::DeleteTopic { topic, .. } => broker.offsets.remove_topic(&topic),
                Change::DeleteGroup { group, clean_offset: true } => broker.offsets.remove_group(&group),
                // Durable before their records were written.
                Change::PutTopic(_)
                | Change::PutGroup(_)
                | Change::PutUser(_)
                | Change::DeleteUser { .. }
                | Change::DeleteGroup { .. }
                | Change::PutRequestMode(_) => {}
            }
        }
        Ok(())
    })
}

/// A master that was a slave before takes over the rest once, and from then on its own tables count.
///
/// # Errors
/// The disk failed; it must not lead with tables behind its log.
pub fn prepare_to_lead(broker: &Broker) -> io::Result<()> {
    if mark(broker).is_some() {
        take_over(broker, None)?;
        broker.offsets.remove_key(&offsets::key(METADATA_TOPIC, METADATA_GROUP));
    } else if broker.terms.link().taken.is_empty() {
        return Ok(());
    }
    // There is nobody to hand them to.
    forget_taken(broker, |_, _| true)?;
    broker.persist_offsets()
}

/// What is in the log of a slave that was none before is its own doing, or nothing.
///
/// # Errors
/// The disk failed.
pub fn prepare_to_follow(broker: &Broker) -> io::Result<()> {
    if mark(broker).is_some() {
        return Ok(());
    }
    note(broker, broker.store.queue(METADATA_TOPIC, 0).map_or(0, |queue| queue.next()));
    broker.persist_offsets()
}

/// Says whether the log from a physical offset on changes any table but those of offsets and locks. If it is truncated, those
/// changes have to be undone by the master's tables.
pub fn changes_tables_from(broker: &Broker, physical: u64) -> bool {
    let Some(queue) = broker.store.queue(METADATA_TOPIC, 0) else { return false };
    let is_minor = |change: &Change| {
        matches!(change, Change::Offsets { queues: Some(_), .. } | Change::Lock(_) | Change::Unlock(_))
    };
    for offset in (queue.bounds().0..queue.next()).rev() {
        let mut entry = Vec::new();
        match queue.entries(offset, 1, true, &mut entry).map(|()| entry.pop()) {
            Ok(Some(entry)) if entry.physical < physical => return false,
            Ok(Some(entry)) if read(broker, &entry).is_ok_and(|it| it.changes.iter().all(is_minor)) => {}
            _ => return true,
        }
    }
    false
}

/// How far a slave has taken over what its log tells.
fn mark(broker: &Broker) -> Option<i64> {
    broker.offsets.get(METADATA_GROUP, METADATA_TOPIC, 0)
}

/// Takes over all records that have not been.
///
/// # Errors
/// The disk failed; what was taken over stays so, and the rest is tried again next time.
pub fn take_over_rest(broker: &Broker, link: &SlaveLink) -> io::Result<()> {
    take_over(broker, Some(link))
}

fn take_over(broker: &Broker, link: Option<&SlaveLink>) -> io::Result<()> {
    let mut cursor = Cursor::new(METADATA_TOPIC, 0, mark(broker).unwrap_or(0).max(0) as u64);
    // What retention took is in the tables, which are asked for now and then.
    cursor.read(&broker.store, |entry| {
        take_over_record(broker, link, entry)?;
        note(broker, entry.queue_offset + 1);
        Ok(())
    })?;
    note(broker, cursor.next());
    Ok(())
}

fn note(broker: &Broker, next: u64) {
    broker.offsets.set(METADATA_GROUP, METADATA_TOPIC, 0, next as i64);
}

fn take_over_record(broker: &Broker, link: Option<&SlaveLink>, entry: &Entry) -> io::Result<()> {
    if link.is_some_and(|link| link.applied.is_in_tables(entry.physical)) {
        return Ok(());
    }
    let decoded = read(broker, entry).unwrap_or_else(|e| {
        warn!("a change of the tables cannot be read; the master's tables are fetched instead: {e}");
        link.inspect(|link| link.applied.set_current(false));
        Decoded::default()
    });
    if let (Some(unknown), Some(link)) = (decoded.unknown, link)
        && link.applied.is_first_unknown()
    {
        warn!("the master tells of changes that this version does not know, a newer one would: {unknown}");
    }
    if let Some(link) = link {
        decoded.changes.iter().for_each(|change| link.applied.count(change));
    }
    put_together(broker, &decoded.changes)?;
    decoded.changes.into_iter().try_for_each(|change| apply(broker, change))
}

/// Stores the topics or groups that a record begins with in one write; [`apply`] then finds them unchanged. With an fsync
/// for each, a slave would report nothing for seconds and its master would be replaced.
fn put_together(broker: &Broker, changes: &[Change]) -> io::Result<()> {
    let topics = changes.iter().map_while(|change| match change {
        Change::PutTopic(topic) if !broker.topics.is_system(&topic.topic_name) => Some(topic),
        _ => None,
    });
    let groups = changes.iter().map_while(|change| match change {
        Change::PutGroup(group) => Some(group),
        _ => None,
    });
    broker.topics.put_changed(topics, now_ms())?;
    broker.groups.put_changed(groups, now_ms()).map(drop)
}

fn read(broker: &Broker, entry: &Entry) -> Result<Decoded, ReadError> {
    let bytes = broker.store.read_record(entry.physical)?;
    Ok(match message::decode(&bytes, bytes.len()) {
        message::Decoded::Record(record) => decode(record.body),
        _ => Decoded::default(),
    })
}

fn apply(broker: &Broker, change: Change) -> io::Result<()> {
    match change {
        Change::PutTopic(topic) if broker.topics.system_names().contains(&topic.topic_name) => {}
        Change::PutTopic(topic) => {
            broker.topics.put(topic, now_ms())?;
            broker.changed.notify_one();
        }
        Change::DeleteTopic { topic, end } => drop_topic(broker, &topic, Some(end))?,
        Change::PutGroup(group) => _ = broker.groups.put(group, now_ms())?,
        Change::DeleteGroup { group, clean_offset } => {
            broker.groups.remove(&group, now_ms())?;
            if clean_offset {
                forget_taken(broker, |_, g| g == group)?;
                broker.offsets.remove_group(&group);
            }
        }
        Change::Offsets { key, queues: Some(queues) } => put_offsets(broker, &key, &queues),
        Change::Offsets { key, queues: None } => remove_offsets(broker, &key),
        Change::ResetOffsets { key, queues } => {
            // What clients have committed here is older than the wish of whoever reset them.
            forget_taken(broker, |topic, group| offsets::key(topic, group) == key)?;
            broker.offsets.reset(&key, &queues);
            broker.wake_pulls(&key, &queues);
        }
        Change::PutRequestMode(mode) => broker.request_modes.put(mode)?,
        Change::PutUser(user) => _ = broker.users.set(&user.name.clone(), Some(user))?,
        Change::DeleteUser { name } => _ = broker.users.set(&name, None)?,
        Change::Lock(r) => {
            _ = broker.locks.lock(&r.consumer_group, &r.client_id, r.mq_set.into_iter(), Instant::now())
        }
        Change::Unlock(r) => broker.locks.unlock(&r.consumer_group, &r.client_id, r.mq_set.into_iter()),
    }
    Ok(())
}

/// Removes a topic as its master did. Its messages before `end` go, or, when the master does not say where they end,
/// all that are here.
pub fn drop_topic(broker: &Broker, topic: &str, end: Option<u64>) -> io::Result<()> {
    let queues = broker.queues_of(topic);
    let drop_all = || match end {
        Some(end) => drop_messages(broker, topic, end),
        None if queues.is_empty() => Ok(()),
        None => broker.store.delete_topic(topic),
    };
    if broker.topics.get(topic).is_some() {
        broker.topics.remove(topic, now_ms(), drop_all)?;
    } else {
        drop_all()?;
    }
    wake_removed(broker, &queues);
    broker.offsets.remove_topic(topic);
    broker.changed.notify_one();
    Ok(())
}

/// Gives up the messages of a deleted topic that are before `end`, whatever has become of its name since.
pub fn drop_messages(broker: &Broker, topic: &str, end: u64) -> io::Result<()> {
    let queues = broker.queues_of(topic);
    if broker.store.drop_topic_at(topic, end)? {
        wake_removed(broker, &queues);
        forget_taken(broker, |t, _| t == topic)?;
        broker.offsets.remove_topic(topic);
    }
    Ok(())
}

fn wake_removed(broker: &Broker, queues: &[Arc<Queue>]) {
    queues.iter().filter(|queue| queue.is_removed()).for_each(|queue| broker.waiting.wake_all(queue));
}

/// Takes over a master's offsets, without those that a client has moved further here.
pub fn put_offsets(broker: &Broker, key: &str, queues: &offsets::Queues) {
    broker.terms.link().taken.take_over(key, queues, |newer| broker.offsets.put(key, newer));
}

/// Forgets offsets as the master did, unless a client has committed here since.
pub fn remove_offsets(broker: &Broker, key: &str) {
    broker.terms.link().taken.take_over_none(key, || broker.offsets.remove_key(key));
}

/// Forgets offsets that the master was to get from here: a topic or group made anew of that name begins anew.
fn forget_taken(broker: &Broker, is_gone: impl Fn(&str, &str) -> bool) -> io::Result<()> {
    broker.terms.link().taken.remove(is_gone)
}

#[cfg(test)]
mod tests {
    use super::*;
    use store::disk::memory::MemoryDisk;

    use crate::test_slave;

    #[test]
    fn a_slave_starts_though_its_disk_does_not_take_what_its_log_tells() {
        let dir = tempfile::tempdir().unwrap();
        let disk = MemoryDisk::new(1 << 30);
        let broker = test_slave::open(dir.path(), &disk);
        recover(&broker).unwrap();
        broker.metadata.switch_on(&broker.offsets);
        let tell = |changes: &mut Vec<Change>| {
            changes.push(Change::PutGroup(crate::tables::groups::new_group("G")));
            Ok(())
        };
        broker.metadata.change(&broker, tell).unwrap();
        broker.store.close();
        drop(broker);
        // A file that is empty and whose writes fail when they are to be durable.
        let groups = dir.path().join("config/groups.jsonl");
        std::fs::remove_file(&groups).unwrap();
        std::os::unix::fs::symlink("/dev/null", &groups).unwrap();
        let broker = test_slave::open(dir.path(), &disk);
        recover(&broker).unwrap();
        assert!(take_over_rest(&broker, broker.terms.link()).is_err(), "it does not follow");
        broker.store.close();
        drop(broker);
        std::fs::remove_file(&groups).unwrap();
        let broker = test_slave::open(dir.path(), &disk);
        recover(&broker).unwrap();
        assert!(broker.groups.get("G").is_some(), "nothing was passed over");
    }
}
