//! Checkpoints for delay levels, timers and transactions. Each feature periodically writes its progress to the log as a
//! record of a system topic. Later deliveries are found through the references in the records after it. So after a
//! restart, a power loss or a role change, a master resumes exactly where its own log ends.

use std::collections::BTreeMap;
use std::io;

use protocol::message::{self, Decoded};
use protocol::names::PROGRESS_TOPIC;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use store::{Batch, Entry, Queue, RoleGeneration, Store};

use crate::log::cursor::first_entry;
use crate::log::replica::Replica;
use crate::log::writes::append::append_internal;

/// Number of index entries per read.
const BLOCK: usize = 512;

/// The complete progress of a feature, as stored in its checkpoint records.
pub trait Progress: Default + Serialize + DeserializeOwned {
    /// The feature's queue in the checkpoint topic. Never reuse a number.
    const QUEUE: u32;
}

/// Delivery progress of the delay level queues.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delayed {
    /// Next offset of each queue. A missing entry means 0.
    pub next: BTreeMap<u32, u64>,
}

impl Progress for Delayed {
    const QUEUE: u32 = 0;
}

/// A checkpoint record read from the log.
#[derive(Debug, Default)]
pub struct Checkpoint<T> {
    /// The progress at the time of the checkpoint.
    pub progress: T,
    /// Physical offset of the record.
    pub at: u64,
    /// Physical offset of the record's end.
    pub end: u64,
}

impl<T> Checkpoint<T> {
    /// Clamps a checkpointed offset to the entries that precede the checkpoint. A member that replicated its log while
    /// the queue was empty numbers entries from 0 again.
    pub fn limit(&self, queue: &Queue, next: u64) -> io::Result<u64> {
        Ok(partition_point(queue, |entry| entry.physical < self.at)?.min(next))
    }
}

impl Checkpoint<Delayed> {
    /// Returns the next offset of a level's queue.
    pub fn next(&self, queue: &Queue) -> io::Result<u64> {
        self.progress.next.get(&queue.id).map_or(Ok(0), |next| self.limit(queue, *next))
    }
}

/// Reads the last checkpoint, or returns `None` if none was ever written. If retention has deleted it, the records it
/// covered are deleted too, so the default progress is returned. Blocks on disk I/O.
pub fn last<T: Progress>(store: &Store) -> io::Result<Option<Checkpoint<T>>> {
    let Some(queue) = store.queue(PROGRESS_TOPIC, T::QUEUE).filter(|queue| queue.next() > 0) else {
        return Ok(None);
    };
    let Some(entry) = queue.last_entry(true)? else { return Ok(Some(Checkpoint::default())) };
    read(store, &entry).map(Some)
}

/// Returns the last checkpoint that ends at or before a physical offset, or the default if there is none.
pub fn last_up_to<T: Progress>(store: &Store, end: u64) -> io::Result<Checkpoint<T>> {
    let Some(queue) = store.queue(PROGRESS_TOPIC, T::QUEUE) else { return Ok(Checkpoint::default()) };
    let is_within = |entry: &Entry| entry.physical + u64::from(entry.size) <= end;
    let last = first_entry(&queue, partition_point(&queue, is_within)?.saturating_sub(1))?;
    last.filter(is_within).map_or_else(|| Ok(Checkpoint::default()), |entry| read(store, &entry))
}

fn read<T: Progress>(store: &Store, entry: &Entry) -> io::Result<Checkpoint<T>> {
    let bytes = store.read_record(entry.physical).map_err(io::Error::other)?;
    let Decoded::Record(record) = message::decode(&bytes, bytes.len()) else {
        return Err(io::ErrorKind::InvalidData.into());
    };
    let progress = serde_json::from_slice(record.body)?;
    Ok(Checkpoint { progress, at: entry.physical, end: entry.physical + u64::from(entry.size) })
}

/// Returns whether a checkpoint was ever written.
pub fn exists<T: Progress>(store: &Store) -> bool {
    store.queue(PROGRESS_TOPIC, T::QUEUE).is_some_and(|queue| queue.next() > 0)
}

/// Writes `first` as the initial checkpoint if none was ever written. Call it before storing any pending record of the
/// feature. It informs retention, and ensures that no pending record has physical offset 0, which means "no reference".
///
/// # Errors
/// `first` or the append fails.
pub fn begin<T: Progress>(
    replica: &Replica,
    generation: RoleGeneration,
    first: impl FnOnce() -> io::Result<T>,
) -> io::Result<()> {
    let exists = || exists::<T>(&replica.store);
    if exists() {
        return Ok(());
    }

    // A second initial checkpoint could follow deliveries and mark them as not delivered.
    let _guard = replica.first_checkpoint.lock();
    if exists() { Ok(()) } else { write(replica, generation, &first()?) }
}

/// Writes a checkpoint record. The deliveries that it covers must already be in the log.
///
/// # Errors
/// The append fails.
pub fn write<T: Progress>(replica: &Replica, generation: RoleGeneration, progress: &T) -> io::Result<()> {
    append_internal(replica, generation, |batch| push(replica, batch, progress))
}

/// Adds a checkpoint record to a batch.
pub(crate) fn push<T: Progress>(replica: &Replica, batch: &mut Batch, progress: &T) -> io::Result<()> {
    let queue = replica.system_queue(PROGRESS_TOPIC, T::QUEUE);
    let body = serde_json::to_vec(progress)?;
    let record = replica.internal_record(PROGRESS_TOPIC, T::QUEUE as i32, &body);
    batch.push(queue, &record, 0, std::iter::empty());
    Ok(())
}

/// Returns the physical offsets referenced by the records at or after `from`, sorted.
pub fn referenced_since(store: &Store, from: u64) -> io::Result<Vec<u64>> {
    let mut referenced = Vec::new();
    store.records_from(from, &mut |record| {
        if let Ok(at @ 1..) = u64::try_from(record.prepared_transaction_offset) {
            referenced.push(at);
        }
    })?;

    referenced.sort_unstable();
    Ok(referenced)
}

/// Returns the offset after the last referenced entry of a queue, searching from `next`.
pub fn after_last_referenced(queue: &Queue, mut next: u64, referenced: &[u64]) -> io::Result<u64> {
    let Some(last) = referenced.last() else { return Ok(next) };

    let mut at = next;
    let mut entries = Vec::with_capacity(BLOCK);
    loop {
        entries.clear();
        queue.entries(at, BLOCK, true, &mut entries)?;
        for entry in &entries {
            if entry.physical > *last {
                return Ok(next);
            }
            at = entry.queue_offset + 1;
            if referenced.binary_search(&entry.physical).is_ok() {
                next = at;
            }
        }
        if entries.is_empty() {
            return Ok(next);
        }
    }
}

/// Returns the offset of the first entry for which `is_before` is false, by binary search.
pub fn partition_point(queue: &Queue, is_before: impl Fn(&Entry) -> bool) -> io::Result<u64> {
    let mut low = queue.bounds().0;
    let mut high = queue.next();
    let mut one = Vec::with_capacity(1);

    while low < high {
        let middle = low.midpoint(high);
        queue.entries(middle, 1, true, &mut one)?;
        if one.pop().is_some_and(|entry| is_before(&entry)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    Ok(low)
}
