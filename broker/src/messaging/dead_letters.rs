//! Keeps dead letters until they are resent or deleted, without holding the log: a master copies them forward before their
//! segment is deleted. [`carried`] has the format and reads the copies.
//!
//! Deleting raises a queue's floor. So does the expiry of resent dead letters at the start of the queue. The offsets of
//! a queue thus stay consecutive, and its bounds give its count. With an archive, nothing new is copied, because the
//! archive keeps the dead letters.

use std::collections::HashMap;
use std::io;
use std::sync::Arc;
use std::time::Instant;

use protocol::message::NewRecord;
use protocol::names::{DLQ_PREFIX, PROGRESS_TOPIC, is_system_group};
use protocol::properties;
use store::{Purpose, Queue, RoleGeneration, Store};
use tracing::warn;

use super::reads::carried::{self, KEEPER, Letter};
use super::reads::cold;
use crate::catalog::state::Catalog;
use crate::log::cursor::{each_entry, first_entry};
use crate::log::writes::append;

/// Dead letters are copied while they take no more than this fraction of the disk. A full disk could otherwise copy the
/// same records without end.
const MAX_DISK_FRACTION: u64 = 4;

/// The result of [`carry`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Carry {
    /// The copies are appended, but not durable yet.
    Done,
    /// Those of this consumer group cannot be read or written, or they are too many and this group has the most.
    Blocked { group: String },
}

/// Returns the first physical offset, from `from` on, that has a dead letter or a copy of one. Blocks on disk I/O.
pub fn first_to_carry(catalog: &Catalog, from: u64) -> io::Result<Option<u64>> {
    let mut first = None;
    for queue in carried_queues(catalog).into_iter().chain(carried::copies(&catalog.store)) {
        let offset = queue.offset_at(from).max(carried::floor(catalog, &queue));
        first = first.into_iter().chain(first_entry(&queue, offset)?.map(|entry| entry.physical)).min();
    }
    Ok(first)
}

/// Copies the dead letters before the physical offset `end` to the end of the log. Repeating it copies nothing twice.
/// Blocks on disk I/O.
pub fn carry(catalog: &Catalog, generation: RoleGeneration, end: u64) -> io::Result<Carry> {
    let store = &catalog.store;
    let queues = carried_queues(catalog);
    for queue in &queues {
        if let Err(e) = skip_missing(catalog, queue) {
            return Ok(blocked_by(queue, &e));
        }
    }

    let sizes = kept_bytes(catalog, end)?;
    let largest = sizes.iter().max_by_key(|(_, bytes)| *bytes).map(|(queue, _)| group_of(queue).to_owned());
    if sizes.iter().map(|(_, bytes)| bytes).sum::<u64>() > store.space()?.total / MAX_DISK_FRACTION {
        return Ok(Carry::Blocked { group: largest.unwrap_or_default() });
    }

    copy_all(catalog, generation, &queues, end)
}

/// Returns the first offset of a queue that must be kept, if its messages begin at `first`. A resent dead letter is kept
/// until the consumer groups of the dead-letter topic have read it.
pub fn first_kept(catalog: &Catalog, queue: &Queue, first: u64) -> u64 {
    let topic = &*queue.topic;
    let first = first.max(carried::floor(catalog, queue));
    let marks = catalog.offsets.subscriptions.get(KEEPER, topic).unwrap_or_default().resent;
    let Some(resent_end) = marks.end_of(queue.id, first) else { return first };

    let subscribed = catalog.offsets.subscriptions.started_groups(topic);
    let groups = catalog.offsets.groups_of(topic).into_iter().chain(subscribed);
    let readers = groups.filter(|group| !is_system_group(group) && catalog.groups.get(group).is_some());
    let offsets = readers.map(|group| catalog.offsets.get(&group, topic, queue.id as i32).unwrap_or(0));
    offsets.map(|offset| offset.max(0) as u64).fold(resent_end, u64::min).max(first)
}

/// Deletes the dead letters of a queue before an offset. The caller makes the offsets durable. Blocks on disk I/O.
pub fn delete(catalog: &Catalog, queue: &Queue, end: u64) {
    // After a power loss, their offsets could otherwise belong to new dead letters.
    catalog.store.flush_now();
    raise_floor(catalog, queue, end);
}

/// Records that a dead letter was resent, so that it may expire. Blocks on disk I/O.
pub fn mark_resent(catalog: &Catalog, letter: &Letter) {
    let Some(queue) = catalog.store.queue(&letter.topic, letter.queue_id) else { return };
    if letter.source >= catalog.store.flushed_offset() {
        catalog.store.flush_now();
    }

    let floor = carried::floor(catalog, &queue);
    catalog.offsets.subscriptions.edit_resent(KEEPER, &letter.topic, |marks| {
        marks.remove_before(queue.id, floor);
        marks.insert(queue.id, letter.queue_offset);
    });
}

/// Forgets the marks past the end of their queues, which would make the next dead letters count as resent. Returns the
/// number of topics that had any.
pub fn clamp_marks(catalog: &Catalog) -> usize {
    let subscriptions = &catalog.offsets.subscriptions;
    let mut topics = Vec::new();
    subscriptions.visit_group(KEEPER, |topic, _| topics.push(topic.to_owned()));

    let mut clamped = 0;
    for topic in &topics {
        let queues = catalog.store.queues_of(topic);
        let end_of_queue =
            |id: u32| queues.iter().find(|queue| queue.id == id).map_or(0, |queue| queue.next());
        subscriptions.edit_resent(KEEPER, topic, |marks| clamped += usize::from(marks.clamp(end_of_queue)));
    }
    clamped
}

/// Returns whether [`mark_resent`] has recorded a dead letter.
pub fn is_resent(catalog: &Catalog, letter: &Letter) -> bool {
    let stored = catalog.offsets.subscriptions.get(KEEPER, &letter.topic);
    stored.is_some_and(|stored| stored.resent.end_of(letter.queue_id, letter.queue_offset).is_some())
}

fn all_queues(store: &Store) -> Vec<Arc<Queue>> {
    let topics = store.topics().into_iter().filter(|(topic, _)| topic.starts_with(DLQ_PREFIX));
    topics.flat_map(|(topic, _)| store.queues_of(&topic)).collect()
}

fn carried_queues(catalog: &Catalog) -> Vec<Arc<Queue>> {
    let mut queues = all_queues(&catalog.store);
    queues.retain(|queue| !cold::is_archived(catalog, &queue.topic));
    queues
}

fn group_of(queue: &Queue) -> &str {
    &queue.topic[DLQ_PREFIX.len()..]
}

/// Names the group whose dead letters failed, because the remedy deletes those of the named group.
fn blocked_by(queue: &Queue, cause: &io::Error) -> Carry {
    warn!(topic = &*queue.topic, "dead letters are not copied forward, retrying: {cause}");
    Carry::Blocked { group: group_of(queue).to_owned() }
}

/// Raises the floor past the dead letters that were deleted without a copy, so that readers need not search for them.
fn skip_missing(catalog: &Catalog, queue: &Queue) -> io::Result<()> {
    let on_disk = queue.bounds().0;
    let first = carried::first_in(&catalog.store, queue, carried::floor(catalog, queue)..on_disk)?;
    raise_floor(catalog, queue, first.map_or(on_disk, |letter| letter.queue_offset));
    Ok(())
}

fn raise_floor(catalog: &Catalog, queue: &Queue, to: u64) {
    // A topic that is deleted and created again must not get the floor of the old one.
    catalog.metadata.without_changes(|| {
        if !queue.is_removed() && to > carried::floor(catalog, queue) {
            catalog.offsets.set(KEEPER, &queue.topic, queue.id as i32, to as i64);
        }
    });
}

/// Estimates for each queue the size of its copies once the log begins at `end`.
fn kept_bytes(catalog: &Catalog, end: u64) -> io::Result<Vec<(Arc<Queue>, u64)>> {
    let mut sizes_by_topic = HashMap::<i64, (u64, u64)>::new();
    if let Some(copies) = carried::copies(&catalog.store) {
        each_entry(&copies, 0, u64::MAX, |entry| {
            let (count, bytes) = sizes_by_topic.entry(entry.tags_code).or_default();
            *count += 1;
            *bytes += u64::from(entry.size);
            Ok(())
        })?;
    }

    let mut sizes = Vec::new();
    for queue in all_queues(&catalog.store) {
        let first = first_kept(catalog, &queue, 0);
        let tags_code = properties::tags_code(Some(&queue.topic));
        let (count, copied_bytes) = sizes_by_topic.get(&tags_code).copied().unwrap_or_default();
        let kept_copies = queue.bounds().0.saturating_sub(first).min(count);

        let mut bytes = kept_copies * copied_bytes.checked_div(count).unwrap_or(0);
        if !cold::is_archived(catalog, &queue.topic) {
            each_entry(&queue, first, end, |entry| {
                bytes += u64::from(entry.size);
                Ok(())
            })?;
        }
        sizes.push((queue, bytes));
    }
    Ok(sizes)
}

fn copy_all(
    catalog: &Catalog,
    generation: RoleGeneration,
    queues: &[Arc<Queue>],
    end: u64,
) -> io::Result<Carry> {
    let store = &catalog.store;
    if let Some(copies) = carried::copies(store) {
        // The others are not read, so that deleting a topic's dead letters also gets past a damaged copy.
        let with_copies =
            all_queues(store).into_iter().filter(|it| carried::floor(catalog, it) < it.bounds().0);
        let by_tags_code: HashMap<i64, Arc<Queue>> =
            with_copies.map(|it| (properties::tags_code(Some(&it.topic)), it.clone())).collect();

        let mut current: Option<Arc<Queue>> = None;
        let copied = each_entry(&copies, 0, end, |entry| {
            current = by_tags_code.get(&entry.tags_code).cloned();
            if current.is_none() {
                return Ok(());
            }
            let letter = carried::read_copy(store, &copies, entry)?;
            letter.map_or(Ok(()), |letter| copy(catalog, generation, &letter, end))
        });
        if let Err(e) = copied {
            return current.map(|queue| blocked_by(&queue, &e)).ok_or(e);
        }
    }

    for queue in queues {
        let copied = each_entry(queue, carried::floor(catalog, queue), end, |entry| {
            let mut bytes = Vec::new();
            store.read_entries(&[*entry], true, &mut bytes).map_err(io::Error::other)?;
            let damaged = || io::Error::other(format!("the record at {} is damaged", entry.physical));
            copy(catalog, generation, &Letter::decode(&bytes).ok_or_else(damaged)?, end)
        });
        if let Err(e) = copied {
            return Ok(blocked_by(queue, &e));
        }
    }
    Ok(Carry::Done)
}

/// Appends a copy of a dead letter, unless it is not kept or has one from the physical offset `end` on.
fn copy(catalog: &Catalog, generation: RoleGeneration, letter: &Letter, end: u64) -> io::Result<()> {
    let store = &catalog.store;
    let Some(queue) = store.queue(&letter.topic, letter.queue_id) else { return Ok(()) };
    if letter.queue_offset < first_kept(catalog, &queue, 0) {
        if !store.is_dropped(&letter.topic, letter.source) {
            raise_floor(catalog, &queue, letter.queue_offset + 1);
        }
        return Ok(());
    }
    if carried::at_offset(store, &queue, letter.queue_offset)?.is_some_and(|newest| newest.source >= end) {
        return Ok(());
    }

    let properties = letter.copy_properties();
    let record = catalog.internal_record(PROGRESS_TOPIC, carried::QUEUE as i32, &letter.bytes);
    let mut batch = append::internal_batch(generation, Purpose::Delivery);
    let copies = catalog.system_queue(PROGRESS_TOPIC, carried::QUEUE);
    append::push(&mut batch, copies, &NewRecord { properties: &properties, ..record });

    if !catalog.failover.as_ref().is_none_or(|failover| failover.enter()) {
        return Err(io::Error::other("dead letters cannot be copied during a switchover"));
    }
    // A copy after the deletion of its topic would belong to the next topic of that name.
    let failure = catalog.metadata.without_changes(|| {
        let is_kept = !store.is_dropped(&letter.topic, letter.source);
        is_kept.then(|| append::append(catalog, &mut batch, Instant::now()).failure).flatten()
    });
    catalog.failover.iter().for_each(|failover| failover.leave());

    failure.map_or(Ok(()), |e| Err(io::Error::other(e)))
}

#[cfg(test)]
mod tests;
