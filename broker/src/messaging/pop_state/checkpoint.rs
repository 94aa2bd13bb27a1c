//! Persists POP state in the commit log. A checkpoint is written after every message and retry copy that it refers to,
//! so any prefix of the log is consistent after a power loss or a failover.
//!
//! A checkpoint is a JSON list of [`Row`]s: a *snapshot* lists the state of every queue, other checkpoints list only
//! changes. It is split over records in queue 4 of [`PROGRESS_TOPIC`] and is valid only if its last record exists. The
//! body of a record:
//!
//! | Bytes | Meaning |
//! |---|---|
//! | 8 | queue offset of the newest complete snapshot, big-endian; all ones without one |
//! | 1 | bit 0: first record of a checkpoint; bit 1: last record |
//! | the rest | a piece of the JSON |

use std::collections::BTreeMap;
use std::io;

use protocol::message::{self, Decoded};
use protocol::names::PROGRESS_TOPIC;
use serde::{Deserialize, Serialize};
use store::{Entry, RoleGeneration, Store};

use super::queue_state::{Delta, QueueState};
use crate::log::cursor::first_entry;
use crate::log::replica::Replica;
use crate::log::writes::append::append_internal;

const QUEUE: u32 = 4;
const FIRST: u8 = 1;
const LAST: u8 = 2;
/// Bytes of JSON per record, chosen so that a record fits the smallest segment.
const CHUNK_BYTES: usize = 32 << 10;
/// A new snapshot is written when the deltas exceed the size of the last snapshot by this many bytes.
const SNAPSHOT_SLACK_BYTES: usize = 64 << 10;
/// A new snapshot is written when the log has grown by this many bytes or by a segment, so that retention does not
/// delete the only one.
const MAX_SNAPSHOT_DISTANCE: u64 = 256 << 20;
/// The log must also grow by this many times the last snapshot, or large snapshots would fill the disk.
const MIN_GROWTH_PER_SNAPSHOT: u64 = 4;

/// Topic, group, queue.
pub type Key = (String, String, u32);
/// The change to the POP state of one queue.
pub type Row = (Key, Change);

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Change {
    Whole(Delta),
    Part(Delta),
    Gone,
}

/// The POP state that the checkpoints hold.
#[derive(Default)]
pub struct Saved {
    pub states: BTreeMap<Key, QueueState>,
    /// By topic and group, a physical offset before which the state reflects every retry copy. It is that of the
    /// checkpoint before their last one, because a copy can be appended while the last one is being encoded.
    pub complete_to: BTreeMap<(String, String), u64>,
}

/// Writes the checkpoints of one role generation.
#[derive(Default)]
pub struct Journal {
    /// Queue offset of the newest complete snapshot.
    base: Option<u64>,
    /// Physical offset of that snapshot. `None` when deltas cannot build on it, for example after a failed write.
    base_physical: Option<u64>,
    /// Bytes of deltas that may be written before the next snapshot.
    delta_budget: usize,
    /// The end of the log beyond which the next snapshot is due.
    due_physical: u64,
}

impl Journal {
    /// Loads the POP state from the last checkpoint. It is empty if retention has deleted the snapshot. Blocks on disk
    /// I/O.
    pub fn open(store: &Store) -> io::Result<(Journal, Saved)> {
        let Some(queue) = store.queue(PROGRESS_TOPIC, QUEUE) else { return Ok(Default::default()) };
        let Some(last) = queue.last_entry(true)? else { return Ok(Default::default()) };
        let (base, ..) = read(store, &last)?;

        let mut entries = Vec::new();
        queue.entries(base, queue.next().saturating_sub(base) as usize, true, &mut entries)?;
        if entries.first().is_none_or(|first| first.queue_offset != base) {
            return Ok(Default::default());
        }

        let before_snapshot = first_entry(&queue, base.saturating_sub(1))?;
        let mut previous = before_snapshot.map_or(0, |entry| entry.physical);
        let mut saved = Saved::default();
        let mut text = Vec::new();
        for entry in entries {
            let (_, flags, piece) = read(store, &entry)?;
            if flags & FIRST != 0 {
                text.clear();
            }
            text.extend(piece);
            if flags & LAST != 0 {
                let mut rows: Vec<Row> = serde_json::from_slice(&text)?;
                rows.retain(|((topic, ..), _)| !store.is_dropped(topic, entry.physical));
                for (key, change) in rows {
                    saved.complete_to.insert((key.0.clone(), key.1.clone()), previous);
                    replay(&mut saved.states, key, change);
                }
                previous = entry.physical;
            }
        }

        Ok((Journal { base: Some(base), ..Journal::default() }, saved))
    }

    /// Returns whether the next checkpoint must be a snapshot.
    pub fn needs_snapshot(&self, store: &Store) -> bool {
        let has_base = self.base_physical.is_some_and(|at| at >= store.begin());
        !has_base || self.delta_budget == 0 || store.written() > self.due_physical
    }

    /// Appends a checkpoint.
    pub fn write(
        &mut self,
        replica: &Replica,
        generation: RoleGeneration,
        rows: &[Row],
        is_snapshot: bool,
    ) -> io::Result<()> {
        let base_physical = self.base_physical.take();
        let queue = replica.system_queue(PROGRESS_TOPIC, QUEUE);
        let text = serde_json::to_vec(rows)?;
        let first = queue.next();
        let physical = replica.store.written();
        let pieces = text.len().div_ceil(CHUNK_BYTES);

        for (number, piece) in text.chunks(CHUNK_BYTES).enumerate() {
            let is_last = number + 1 == pieces;
            let base = if is_snapshot && is_last { Some(first) } else { self.base };
            let flags = if number == 0 { FIRST } else { 0 } | if is_last { LAST } else { 0 };
            let body = [&base.unwrap_or(u64::MAX).to_be_bytes()[..], &[flags], piece].concat();
            let record = replica.internal_record(PROGRESS_TOPIC, QUEUE as i32, &body);
            append_internal(replica, generation, |batch| {
                batch.push(queue.clone(), &record, 0, std::iter::empty());
                Ok(())
            })?;
        }

        *self = if is_snapshot {
            let usual_distance = MAX_SNAPSHOT_DISTANCE.min(replica.store.segment_bytes());
            let distance = usual_distance.max(MIN_GROWTH_PER_SNAPSHOT * text.len() as u64);
            Journal {
                due_physical: replica.store.written() + distance,
                base: Some(first),
                base_physical: Some(physical),
                delta_budget: text.len() + SNAPSHOT_SLACK_BYTES,
            }
        } else {
            Journal { base_physical, delta_budget: self.delta_budget.saturating_sub(text.len()), ..*self }
        };
        Ok(())
    }
}

/// Returns the physical offset of the newest complete snapshot. Blocks on disk I/O.
pub(crate) fn snapshot_position(store: &Store) -> io::Result<Option<u64>> {
    let Some(queue) = store.queue(PROGRESS_TOPIC, QUEUE) else { return Ok(None) };
    let Some(last) = queue.last_entry(true)? else { return Ok(None) };
    let (base, ..) = read(store, &last)?;
    Ok(first_entry(&queue, base.min(queue.next()))?.map(|entry| entry.physical))
}

/// Returns the snapshot offset, flags and JSON chunk of a record.
fn read(store: &Store, entry: &Entry) -> io::Result<(u64, u8, Vec<u8>)> {
    let mut bytes = Vec::new();
    store.read_entries(&[*entry], true, &mut bytes).map_err(io::Error::other)?;
    if let Decoded::Record(record) = message::decode(&bytes, bytes.len())
        && record.intact()
        && let Some((base, [flags, piece @ ..])) = record.body.split_first_chunk()
    {
        return Ok((u64::from_be_bytes(*base), *flags, piece.to_vec()));
    }
    Err(io::Error::other(format!("the record at {} is damaged", entry.physical)))
}

fn replay(states: &mut BTreeMap<Key, QueueState>, key: Key, change: Change) {
    match (change, states.remove(&key)) {
        (Change::Whole(delta), _) => states.entry(key).or_default().apply(delta),
        (Change::Part(delta), Some(state)) => states.entry(key).or_insert(state).apply(delta),
        (Change::Part(_), None) | (Change::Gone, _) => {}
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use store::disk::memory::MemoryDisk;

    use super::*;
    use crate::testing::broker;

    #[test]
    fn snapshots_that_exceed_a_segment_remain_a_small_part_of_the_log() {
        const SEGMENT_BYTES: u64 = 1 << 20;
        let dir = tempfile::tempdir().unwrap();
        let settings = [("mappedFileSizeCommitLog", "1MiB"), ("maxMessageSize", "256KiB")];
        let broker = broker::open(dir.path(), Arc::new(MemoryDisk::new(64 << 20)), &settings);
        let store = &broker.store;
        let write = |journal: &mut Journal, bytes: u64| {
            let row = (("T".repeat(bytes as usize), "G".to_owned(), 0), Change::Gone);
            journal.write(&broker, store.role_generation(), &[row], true).unwrap();
        };

        for (snapshot_bytes, expected_segments) in [(100, 1), (3 * SEGMENT_BYTES / 2, 6)] {
            let mut journal = Journal::default();
            write(&mut journal, snapshot_bytes);

            let end = store.written();
            while !journal.needs_snapshot(store) {
                write(&mut Journal::default(), SEGMENT_BYTES / 8);
            }
            assert_eq!((store.written() - end) / SEGMENT_BYTES, expected_segments, "{snapshot_bytes} bytes");
        }
    }
}
