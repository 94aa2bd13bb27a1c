//! The timer queue: timers and recalls in log order. All reads may block on disk I/O.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use protocol::message::{self, Decoded, NewRecord, Record};
use protocol::names::TIMER_TOPIC;
use protocol::{properties, timer};
use store::index::keys;
use store::{Batch, Entry, Queue, Store};

use crate::log::cursor::first_entry;
use crate::messaging::schedule;

/// Number of index entries per read.
pub const CHUNK: u64 = 2_048;

/// An entry of the timer queue. Ordered by time, then messages before recalls, then by physical offset, so a recall is
/// pending as long as its message is.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Timer {
    /// See [`timer::index_code`].
    pub code: i64,
    pub physical: u64,
    pub queue_offset: u64,
    pub size: u32,
}

impl Timer {
    pub fn due_ms(&self) -> i64 {
        self.code >> 1
    }

    pub fn is_recall(&self) -> bool {
        self.code & 1 == 1
    }

    /// Returns the range that contains the recalls for the same millisecond.
    pub fn recalls(&self) -> Range<Timer> {
        let first = |code| Timer { code, ..Timer::default() };
        first(self.code | 1)..first((self.code | 1) + 1)
    }
}

/// Access to the timer queue of a store.
pub struct TimerQueue {
    pub store: Arc<Store>,
    queue: Arc<Queue>,
}

impl TimerQueue {
    pub fn of(store: &Arc<Store>) -> TimerQueue {
        let queue = store.queue_or_create(TIMER_TOPIC, 0).expect("0 is a possible queue number");
        TimerQueue { store: store.clone(), queue }
    }

    /// Returns the range of offsets, including unconfirmed ones: anything derived from a record is truncated with it.
    pub fn offsets(&self) -> Range<u64> {
        self.queue.bounds().0..self.queue.next()
    }

    /// Returns the first offset whose record is at or after a physical offset.
    pub fn offset_from(&self, physical: u64) -> io::Result<u64> {
        schedule::checkpoint::partition_point(&self.queue, |entry| entry.physical < physical)
    }

    /// Returns the timers in a range of offsets.
    pub fn read(&self, offsets: Range<u64>) -> io::Result<Vec<Timer>> {
        let mut timers = Vec::with_capacity(offsets.end.saturating_sub(offsets.start) as usize);
        let mut entries = Vec::new();
        for from in offsets.clone().step_by(CHUNK as usize) {
            let to = offsets.end.min(from + CHUNK);
            self.queue.entries(from, (to - from) as usize, true, &mut entries)?;
            for entry in entries.drain(..).filter(|entry| entry.queue_offset < to) {
                timers.push(self.timer(&entry)?);
            }
        }
        Ok(timers)
    }

    /// Returns the first timer from an offset on.
    pub fn first_from(&self, offset: u64) -> io::Result<Option<Timer>> {
        first_entry(&self.queue, offset)?.map(|entry| self.timer(&entry)).transpose()
    }

    fn timer(&self, entry: &Entry) -> io::Result<Timer> {
        let Entry { queue_offset, physical, size, tags_code: code, .. } = *entry;
        let mut timer = Timer { code, physical, queue_offset, size };
        // A version without timer support indexed the record by its tag hash.
        if i32::try_from(code).is_ok() {
            timer.code = self.with_record(timer, |record| timer::index_code(record.properties))?;
        }
        Ok(timer)
    }

    /// Calls `f` with the record of a timer.
    pub fn with_record<T>(&self, timer: Timer, f: impl FnOnce(&Record<'_>) -> T) -> io::Result<T> {
        Ok(f(&self.records(&[timer], &mut Vec::new())?[0]))
    }

    /// Returns a record for each timer, read into `bytes`.
    pub fn records<'b>(&self, timers: &[Timer], bytes: &'b mut Vec<u8>) -> io::Result<Vec<Record<'b>>> {
        let entry = |t: &Timer| Entry {
            queue_offset: t.queue_offset,
            physical: t.physical,
            size: t.size,
            tags_code: t.code,
            checksum: None,
        };

        bytes.clear();
        let entries: Vec<Entry> = timers.iter().map(entry).collect();
        self.store.read_entries(&entries, true, bytes).map_err(io::Error::other)?;

        let mut rest = &bytes[..];
        let next = |timer: &Timer| {
            let Decoded::Record(record) = message::decode(rest, rest.len()) else {
                return Err(io::Error::other(format!("the timer record at {} is damaged", timer.physical)));
            };
            rest = &rest[record.total_size..];
            Ok(record)
        };
        timers.iter().map(next).collect()
    }

    /// Adds a record to a batch, overriding its topic and queue with the timer queue. Returns its index in the batch.
    pub fn push(&self, batch: &mut Batch, record: &NewRecord<'_>) -> usize {
        let reserved = properties::reserved(record.properties);
        let hashes =
            keys::of_record(reserved.uniq_key, reserved.keys).map(|key| keys::hash(TIMER_TOPIC, key));
        let record = NewRecord { topic: TIMER_TOPIC, queue_id: 0, ..*record };
        batch.push(self.queue.clone(), &record, timer::index_code(record.properties), hashes)
    }
}
