//! Reads the messages that their queue no longer has: from the archive's packs, and [`carried`] dead letters.
//!
//! No function here waits for the archive. If the cache lacks something, it starts a search on the archive's threads and returns
//! [`Miss::Pending`]; the request is suspended and asks again when it is woken (see `fetches`). What the archive may hold
//! is never reported as gone: while its journal is unknown or the storage is unavailable, the result stays pending.
//!
//! Only offsets below a queue's local minimum are looked up. A queue that was created again has no such offsets until its
//! first segment is in a pack, so the last pack always describes the right queue.

use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use archive::pack::{KeyMatches, Reader, Records, Scope, retained_from};
use bytes::Bytes;
use protocol::message::{self, Decoded, Record};
use protocol::names::{DLQ_PREFIX, NOT_SENDABLE};
use store::Queue;

use super::{archive_retention, carried};
use crate::base::clock::{blocking, now_ms};
use crate::base::error::ResponseError;
use crate::catalog::state::Catalog;
use crate::log::archive::View;
pub use crate::log::archive::fetches::Miss;
use crate::log::archive::fetches::{Search, Sources, ask};
use crate::log::replica::Replica;

/// How long a pull or POP request waits for the archive or for memory if the client did not ask for long polling.
pub const MIN_WAIT: Duration = Duration::from_secs(2);

/// How much one read may return.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    pub messages: usize,
    pub bytes: usize,
}

/// A result that does not wait for the archive.
#[derive(Debug, Clone, Copy)]
pub struct Estimate<T> {
    pub value: T,
    /// Whether it lacks something that is being fetched.
    pub is_pending: bool,
}

/// Returns whether a topic may have older messages than its queues.
pub fn covers(catalog: &Catalog, topic: &str) -> bool {
    is_archived(catalog, topic) || carried::covers(&catalog.store, topic)
}

/// Returns whether consumers can read a topic from the archive.
pub fn is_archived(catalog: &Catalog, topic: &str) -> bool {
    scope(catalog, topic).is_some()
}

/// Returns the records of a queue from an offset on, or from the next offset that the archive has. `min` is the queue's
/// local minimum, before which they end. The queue's waiters are woken when a pending result is there.
pub fn records(
    catalog: &Catalog,
    queue: &Arc<Queue>,
    offset: u64,
    min: u64,
) -> Result<Option<Records>, Miss> {
    let offset = offset.max(carried::floor(catalog, queue));
    let copied =
        read_carried(catalog, &queue.topic, || carried::records(&catalog.store, queue, offset..min))?;
    if copied.as_ref().is_some_and(|copied| copied.offsets.start == offset) {
        return Ok(copied);
    }

    let archived = archived_records(catalog, queue, offset, min)?;
    Ok(copied.into_iter().chain(archived).min_by_key(|found| found.offsets.start))
}

fn archived_records(
    catalog: &Catalog,
    queue: &Arc<Queue>,
    offset: u64,
    min: u64,
) -> Result<Option<Records>, Miss> {
    let Some(scope) = scope(catalog, &queue.topic).filter(|_| offset < min) else { return Ok(None) };

    let id = queue.id;
    let found = ask(sources(catalog), Search::Queue(queue), ("records", &scope, id, offset), |reader| {
        let scope = scope.clone();
        async move { reader.records(&scope, id, offset).await }
    })?;

    let Some(found) = found.filter(|found| found.offsets.start < min) else { return Ok(None) };
    Ok(Some(Records { offsets: found.offsets.start..found.offsets.end.min(min), ..found }))
}

/// Starts downloading what follows these records, if they are the first of their block.
pub fn read_ahead(catalog: &Catalog, queue: &Queue, records: &Records) {
    let Some(scope) = scope(catalog, &queue.topic).filter(|_| records.begins_block) else { return };
    let id = queue.id;
    let offset = records.offsets.end;
    if offset < queue.bounds().0 {
        let _ = ask(sources(catalog), Search::Background, ("ahead", &scope, id, offset), |reader| {
            let scope = scope.clone();
            async move { reader.read_ahead(&scope, id, offset).await }
        });
    }
}

/// Returns each record of a sequence with its bytes.
pub fn decode_all(bytes: &[u8]) -> impl Iterator<Item = (Record<'_>, &[u8])> {
    archive::chunk::items(bytes).filter_map(|(bytes, record)| Some((record?, bytes)))
}

/// Returns the first offset of a queue that consumers can read.
pub fn first_offset(catalog: &Catalog, queue: &Queue) -> Result<u64, Miss> {
    let min = queue.bounds().0;
    let floor = carried::floor(catalog, queue);
    if min <= floor {
        return Ok(floor);
    }

    let copied =
        read_carried(catalog, &queue.topic, || carried::first_in(&catalog.store, queue, floor..min))?;
    let first = copied.map_or(min, |letter| letter.queue_offset);
    let Some(scope) = scope(catalog, &queue.topic) else { return Ok(first) };

    let first = first.min(first_in_scope(catalog, queue, &scope)?.max(floor));
    catalog.archive.fetches.remember_first(queue.uid, first);
    Ok(first)
}

/// Returns the first offset of a queue that the archive has from a full hour on, whatever the topic's retention is, or
/// else the first on the disk.
pub fn first_archived(catalog: &Catalog, queue: &Queue, from_ms: i64) -> Result<u64, Miss> {
    let min = queue.bounds().0;
    let scope = scope(catalog, &queue.topic).filter(|_| min > 0);
    scope.map_or(Ok(min), |scope| first_in_scope(catalog, queue, &Scope { from_ms, ..scope }))
}

fn first_in_scope(catalog: &Catalog, queue: &Queue, scope: &Scope) -> Result<u64, Miss> {
    let id = queue.id;
    let min = queue.bounds().0;
    let first = ask(sources(catalog), Search::Request, ("first", scope, id), |reader| {
        let scope = scope.clone();
        async move { reader.first_offset(&scope, id).await }
    })?;
    Ok(first.map_or(min, |first| first.min(min)))
}

/// Like [`first_offset`], but returns the last known result, or 0, if there is none now.
pub fn first_offset_or_lower(catalog: &Catalog, queue: &Queue) -> u64 {
    estimate_first_offset(catalog, queue).value
}

/// Like [`first_offset_or_lower`], and also returns whether the exact result is being fetched.
pub fn estimate_first_offset(catalog: &Catalog, queue: &Queue) -> Estimate<u64> {
    let first = first_offset(catalog, queue);
    let is_pending = first == Err(Miss::Pending);
    Estimate { value: first.unwrap_or_else(|_| catalog.archive.fetches.last_first(queue.uid)), is_pending }
}

/// Returns the first offset of a queue that was stored at a time or later. Blocks on disk I/O.
pub fn offset_at_or_after(catalog: &Catalog, queue: &Queue, time_ms: i64) -> Result<u64, ResponseError> {
    let stored = stored_offset_at_or_after(catalog, queue, time_ms)?;
    let floor = carried::floor(catalog, queue);
    let offsets = floor..queue.bounds().0.min(stored);
    let search = || carried::offset_at_or_after(&catalog.store, queue, offsets, time_ms);
    Ok(read_carried(catalog, &queue.topic, search)?.unwrap_or(stored).max(floor))
}

fn stored_offset_at_or_after(catalog: &Catalog, queue: &Queue, time_ms: i64) -> Result<u64, ResponseError> {
    let local = catalog.store.offset_at_or_after(queue, time_ms)?;
    let may_be_earlier = 0 < local && local <= queue.bounds().0;
    let Some(scope) = may_be_earlier.then(|| scope(catalog, &queue.topic)).flatten() else {
        return Ok(local);
    };

    let id = queue.id;
    let before = catalog.store.begin();
    let archived = ask(sources(catalog), Search::Request, ("time", &scope, id, time_ms), |reader| {
        let scope = scope.clone();
        async move { reader.offset_at(&scope, id, time_ms, before).await }
    })?;
    Ok(archived.map_or(local, |archived| archived.min(local)))
}

/// Returns the store time of a queue's first message at or after an offset, if that is only in the archive.
pub fn store_time(catalog: &Catalog, queue: &Arc<Queue>, offset: u64) -> Result<Option<i64>, Miss> {
    let min = queue.bounds().0;
    let found = if offset < min { records(catalog, queue, offset, min)? } else { None };
    Ok(found.and_then(|found| message::store_timestamp(&found.bytes)))
}

/// Returns the message at a physical offset before the local log.
pub fn message_at(catalog: &Catalog, physical: u64) -> Result<Option<Bytes>, Miss> {
    if physical >= catalog.store.begin() {
        return Ok(None);
    }
    let copied = read_carried(catalog, DLQ_PREFIX, || carried::at_physical(catalog, physical))?;
    if copied.is_some() || matches!(catalog.archive.view(), View::Off) {
        return Ok(copied.map(|letter| letter.bytes.into()));
    }

    let at = |reader: Reader| async move { reader.record_at(physical).await };
    let Some(bytes) = ask(sources(catalog), Search::Request, ("at", physical), at)? else { return Ok(None) };
    let Decoded::Record(record) = message::decode(&bytes, bytes.len()) else { return Ok(None) };

    let id = record.queue_id as u32;
    let min = catalog.store.queue(record.topic, id).map_or(0, |queue| queue.bounds().0);
    let is_readable =
        |scope: &Scope| (record.queue_offset as u64) < min && record.store_timestamp >= scope.from_ms;
    let Some(scope) = scope(catalog, record.topic).filter(is_readable) else { return Ok(None) };

    let since = ask(sources(catalog), Search::Request, ("since", &scope, id), |reader| {
        let scope = scope.clone();
        async move { reader.since(&scope, id).await }
    })?;
    Ok(since.is_some_and(|since| since <= physical).then(|| bytes.clone()))
}

/// Finds the newest messages before the local log that have a key and were stored within a range of times, up to a number
/// of messages and of bytes.
pub fn find_by_key(
    catalog: &Catalog,
    topic: &str,
    key: &str,
    times: RangeInclusive<i64>,
    limits: Limits,
) -> Result<KeyMatches, Miss> {
    let copied =
        read_carried(catalog, topic, || carried::find_by_key(catalog, topic, key, &times, limits.messages))?;
    let mut found = find_archived_by_key(catalog, topic, key, times, limits)?;

    // The archive begins later than the copies, but may repeat the last ones.
    let copied = copied.into_iter().map(|letter| Bytes::from(letter.bytes));
    let only_copied = Vec::from_iter(copied.filter(|record| !found.records.contains(record)));
    found.records.extend(only_copied);
    found.records.truncate(limits.messages);
    Ok(found)
}

fn find_archived_by_key(
    catalog: &Catalog,
    topic: &str,
    key: &str,
    times: RangeInclusive<i64>,
    limits: Limits,
) -> Result<KeyMatches, Miss> {
    let Some(scope) = scope(catalog, topic) else { return Ok(KeyMatches::default()) };

    let mut mins = Vec::new();
    for queue in catalog.store.queues_of(topic) {
        mins.resize(mins.len().max(queue.id as usize + 1), 0);
        mins[queue.id as usize] = queue.bounds().0;
    }
    if mins.iter().all(|min| *min == 0) {
        return Ok(KeyMatches::default());
    }

    let before = catalog.store.begin();
    ask(sources(catalog), Search::Long, (&scope, key, &times, limits, before), |reader| {
        let scope = scope.clone();
        let mins = mins.clone();
        let key = key.to_owned();
        let times = times.clone();
        let limits = (limits.messages, limits.bytes);
        async move { reader.find_by_key((&scope, &mins, before), &key, times, limits).await }
    })
}

/// Returns what consumers may read of a topic, or `None` if it is never read from the archive.
fn scope(catalog: &Catalog, topic: &str) -> Option<Scope> {
    if matches!(catalog.archive.view(), View::Off) || NOT_SENDABLE.contains(&topic) {
        return None;
    }

    let config = catalog.topics.get(topic).filter(|config| !config.is_lite())?;
    let from_ms = if archive_retention::holds_unread(catalog, &config) {
        0
    } else {
        retained_from(now_ms(), archive_retention::hours(catalog, &config))
    };
    Some(Scope { topic: topic.into(), from_ms, deleted_at: catalog.store.dropped_at(topic).unwrap_or(0) })
}

/// Reads copies of dead letters from the disk, if a topic may have any.
fn read_carried<T: Default>(
    catalog: &Catalog,
    topic: &str,
    read: impl FnOnce() -> io::Result<T>,
) -> Result<T, Miss> {
    if !carried::covers(&catalog.store, topic) {
        return Ok(T::default());
    }
    blocking(read).map_err(|e| Miss::Failed(format!("the copies of dead letters in the log: {e}")))
}

fn sources(replica: &Replica) -> Sources<'_> {
    Sources { archive: &replica.archive, store: &replica.store, suspended_pulls: &replica.suspended_pulls }
}
