//! Where a feature is. Once in a while it writes that into the log, as a record of a topic of its own; what it has made
//! since is found by what the records behind that one name. So whoever leads next, after a start, a power cut or a
//! change of roles, goes on exactly behind what is in its own log.

use std::collections::BTreeMap;
use std::io;

use protocol::message::{self, Decoded, NewRecord};
use protocol::names::PROGRESS_TOPIC;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use store::{Entry, Queue, Store, Term};

use crate::broker::Broker;
use crate::clock::now_ms;
use crate::writes::append::append_own;

/// Index entries looked at together.
const BLOCK: usize = 512;

/// How far a feature has come, all of it.
pub trait Progress: Default + Serialize + DeserializeOwned {
    /// Its queue of the topic. A number is never used for something else.
    const QUEUE: u32;
}

/// How far the queues of delay levels are made.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delayed {
    /// Next offset of each queue; 0 for one that is not there.
    pub next: BTreeMap<u32, u64>,
}

impl Progress for Delayed {
    const QUEUE: u32 = 0;
}

/// What the last progress record says.
#[derive(Debug, Default)]
pub struct Noted<T> {
    /// How far the feature was then.
    pub progress: T,
    /// Where the record begins in the log,
    pub at: u64,
    /// and where it ends.
    pub end: u64,
}

impl<T> Noted<T> {
    /// Limits an offset that the record names to what stood before the record. A member that got its log while the queue was
    /// empty counts from 0 again.
    pub fn limit(&self, queue: &Queue, next: u64) -> io::Result<u64> {
        Ok(partition_point(queue, |entry| entry.physical < self.at)?.min(next))
    }
}

impl Noted<Delayed> {
    /// Returns the next offset of a level's queue.
    pub fn next(&self, queue: &Queue) -> io::Result<u64> {
        self.progress.next.get(&queue.id).map_or(Ok(0), |next| self.limit(queue, *next))
    }
}

/// Reads the last progress record; `None` when there never was one. Waits for the device. When retention has taken it, what
/// it spoke of is gone too, and to begin at the beginning is right.
pub fn last<T: Progress>(store: &Store) -> io::Result<Option<Noted<T>>> {
    let Some(queue) = store.queue(PROGRESS_TOPIC, T::QUEUE).filter(|queue| queue.next() > 0) else {
        return Ok(None);
    };
    let Some(entry) = queue.last_entry(true)? else { return Ok(Some(Noted::default())) };
    read(store, &entry).map(Some)
}

/// Returns what the last progress record says that ends up to a physical offset; without one, that nothing is done.
pub fn last_up_to<T: Progress>(store: &Store, end: u64) -> io::Result<T> {
    let Some(queue) = store.queue(PROGRESS_TOPIC, T::QUEUE) else { return Ok(T::default()) };
    let is_within = |entry: &Entry| entry.physical + u64::from(entry.size) <= end;
    let mut last = Vec::with_capacity(1);
    queue.entries(partition_point(&queue, is_within)?.saturating_sub(1), 1, true, &mut last)?;
    last.pop().filter(is_within).map_or_else(|| Ok(T::default()), |entry| Ok(read(store, &entry)?.progress))
}

fn read<T: Progress>(store: &Store, entry: &Entry) -> io::Result<Noted<T>> {
    let bytes = store.read_record(entry.physical).map_err(io::Error::other)?;
    let Decoded::Record(record) = message::decode(&bytes, bytes.len()) else {
        return Err(io::ErrorKind::InvalidData.into());
    };
    let progress = serde_json::from_slice(record.body)?;
    Ok(Noted { progress, at: entry.physical, end: entry.physical + u64::from(entry.size) })
}

/// Says whether there ever was a progress record.
pub fn is_begun<T: Progress>(store: &Store) -> bool {
    store.queue(PROGRESS_TOPIC, T::QUEUE).is_some_and(|queue| queue.next() > 0)
}

/// Sees to it that there is a progress record, `first` if there never was one. Has to be called before anything of the feature
/// is parked: so none of it has the physical offset 0, which names nobody, and retention knows of it.
///
/// # Errors
/// Those of `first`; and the log takes nothing now.
pub fn begin<T: Progress>(
    broker: &Broker,
    term: Term,
    first: impl FnOnce() -> io::Result<T>,
) -> io::Result<()> {
    let is_begun = || is_begun::<T>(&broker.store);
    if is_begun() {
        return Ok(());
    }
    // A second one behind what the first let in would take it for not made yet.
    let _one = broker.first_progress.lock();
    if is_begun() { Ok(()) } else { write(broker, term, &first()?) }
}

/// Writes a progress record. What it says was made must be in the log already.
///
/// # Errors
/// The log takes nothing now.
pub fn write<T: Progress>(broker: &Broker, term: Term, progress: &T) -> io::Result<()> {
    let queue = broker.store.queue_or_create(PROGRESS_TOPIC, T::QUEUE);
    let queue = queue.ok_or_else(|| io::Error::other("no queue for progress"))?;
    let (address, body) = (broker.address(), serde_json::to_vec(progress)?);
    let record = NewRecord {
        born_timestamp: now_ms(),
        born_host: address,
        store_host: address,
        ..NewRecord::of(PROGRESS_TOPIC, T::QUEUE as i32, &body)
    };
    append_own(broker, term, |batch| {
        batch.push(queue, &record, 0, std::iter::empty());
        Ok(())
    })
}

/// Returns the physical offsets that are named by records from a place on, sorted.
pub fn named_since(store: &Store, from: u64) -> io::Result<Vec<u64>> {
    let mut named = Vec::new();
    store.records_from(from, &mut |record| {
        if let Ok(at @ 1..) = u64::try_from(record.prepared_transaction_offset) {
            named.push(at);
        }
    })?;
    named.sort_unstable();
    Ok(named)
}

/// Returns the offset behind the last entry of a queue, from `next` on, that is among the named ones.
pub fn behind_last_named(queue: &Queue, mut next: u64, named: &[u64]) -> io::Result<u64> {
    let Some(last) = named.last() else { return Ok(next) };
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
            if named.binary_search(&entry.physical).is_ok() {
                next = at;
            }
        }
        if entries.is_empty() {
            return Ok(next);
        }
    }
}

/// Returns the offset behind the entries at the front of a queue that are `is_before`.
pub fn partition_point(queue: &Queue, is_before: impl Fn(&Entry) -> bool) -> io::Result<u64> {
    let (mut low, mut high, mut one) = (queue.bounds().0, queue.next(), Vec::with_capacity(1));
    while low < high {
        let middle = low.midpoint(high);
        queue.entries(middle, 1, true, &mut one)?;
        match one.pop().is_some_and(|entry| is_before(&entry)) {
            true => low = middle + 1,
            false => high = middle,
        }
    }
    Ok(low)
}
