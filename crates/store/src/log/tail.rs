//! Append path of a master: assigns offsets, writes a batch with a single write, and indexes it. Runs on the caller's
//! thread under a short lock. Once `append` returns, the records survive a process kill.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use protocol::message::{self, BLANK_HEAD, NewRecord};

use super::prewrite::Prewritten;
use crate::index::checksum::{PartialChecksum, RecordChecksum};
use crate::index::keys::{ActiveKeys, KeyEntry};
use crate::index::queue::{Entry, Queue};
use crate::limits::Purpose;
use crate::segment::Segment;
use crate::store::Store;
use crate::time::next_store_time;

pub(super) static ZEROS: [u8; 64 * 1024] = [0; 64 * 1024];

/// Identifies a period during which the broker's role is unchanged. A writer captures it before validating a batch, so
/// that a batch validated under one role is never stored under the next.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct RoleGeneration(u64);

/// Records to be appended together; reused from batch to batch.
#[derive(Default)]
pub struct Batch {
    role_generation: RoleGeneration,
    purpose: Purpose,
    bytes: Vec<u8>,
    items: Vec<BatchItem>,
    /// Key hashes of all records. The append fills in their positions.
    keys: Vec<KeyEntry>,
}

struct BatchItem {
    queue: Arc<Queue>,
    start: usize,
    len: usize,
    tags_code: i64,
    keys_end: usize,
    partial_checksum: Option<PartialChecksum>,
    checksum: Option<RecordChecksum>,
    stored: Option<Stored>,
}

/// Location of a stored record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stored {
    /// Position in its queue.
    pub queue_offset: u64,
    /// Physical offset of the record.
    pub physical: u64,
    /// Size of the record in bytes.
    pub size: u32,
}

impl Batch {
    /// Creates an empty batch. The default one is for [`Purpose::Send`].
    pub fn new(purpose: Purpose) -> Batch {
        Batch { purpose, ..Batch::default() }
    }

    /// Returns why its records are written.
    pub fn purpose(&self) -> Purpose {
        self.purpose
    }

    /// Sets the role generation in which the records are prepared. Defaults to a store's first generation.
    pub fn set_role_generation(&mut self, role_generation: RoleGeneration) {
        self.role_generation = role_generation;
    }

    /// Returns the role generation in which the records were prepared.
    pub fn role_generation(&self) -> RoleGeneration {
        self.role_generation
    }

    /// Encodes a record for a queue and returns its index in the batch. `keys` are hashes from
    /// [`crate::index::keys::hash`]. The properties must not end in NUL, because recovery treats that as a torn write.
    pub fn push(
        &mut self,
        queue: Arc<Queue>,
        record: &NewRecord<'_>,
        tags_code: i64,
        keys: impl Iterator<Item = u32>,
    ) -> usize {
        let start = self.bytes.len();
        record.encode(&mut self.bytes);
        keys.for_each(|hash| self.keys.push(KeyEntry { hash, relative: 0 }));

        let len = self.bytes.len() - start;
        let keys_end = self.keys.len();
        let partial_checksum = PartialChecksum::of(&self.bytes[start..]);
        self.items.push(BatchItem {
            queue,
            start,
            len,
            tags_code,
            keys_end,
            partial_checksum,
            checksum: None,
            stored: None,
        });
        self.items.len() - 1
    }

    /// Returns the location of the record at an index; `None` if it was not stored.
    pub fn stored(&self, number: usize) -> Option<Stored> {
        self.items[number].stored
    }

    /// Returns the queue of a record.
    pub fn queue(&self, number: usize) -> &Arc<Queue> {
        &self.items[number].queue
    }

    /// Returns the hash of a record's tags.
    pub fn tags_code(&self, number: usize) -> i64 {
        self.items[number].tags_code
    }

    /// Returns the number of records.
    pub fn len(&self) -> usize {
        self.items.len()
    }

    /// Returns whether the batch has no records.
    pub fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    /// Returns the encoded size of all records.
    pub fn bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Empties the batch for reuse. Retains its buffer unless that exceeds 1 MiB.
    pub fn clear(&mut self) {
        self.items.clear();
        self.keys.clear();
        self.bytes.clear();
        if self.bytes.capacity() > 1 << 20 {
            self.bytes = Vec::new();
        }
    }
}

/// Why an append failed. Records stored before the failure remain; see [`Batch::stored`].
#[derive(Debug, thiserror::Error)]
pub enum AppendError {
    /// Disk usage is above the limit, or the disk is full. Reads still work, and writes resume when space is freed.
    #[error("append: disk full: {0}")]
    Full(String),
    /// A record does not fit a segment.
    #[error("append: a record of {0} bytes does not fit a segment")]
    TooLarge(usize),
    /// The write failed.
    #[error("append at {at}: {source}")]
    Io {
        /// Physical offset.
        at: u64,
        /// The underlying error.
        source: io::Error,
    },
    /// The broker's role changed after the batch was prepared. Nothing was stored.
    #[error("append: the broker's role changed after the batch was prepared")]
    RoleChanged,
    /// The broker may not write until it has reached its archive. Nothing was stored.
    #[error("append: the archive is further behind than maxLag allows; check the object storage")]
    ArchiveBehind,
    /// The store has failed or is closed, and rejects all writes.
    #[error("append: store is stopped: {0}")]
    Stopped(String),
}

/// The write position of the log and its related state, guarded by the tail lock.
pub(crate) struct Tail {
    pub segment: Arc<Segment>,
    /// Physical offset of the next append. [`Store::written`] publishes it to readers.
    pub write: u64,
    /// Store time of the last record.
    pub last_time: i64,
    /// Key index of the active segment.
    pub keys: Arc<ActiveKeys>,
    /// A failed write may have left bytes up to this offset. They must be zeroed before the next write.
    pub dirty_end: u64,
    /// Such bytes were zeroed but not synced, so a power loss could restore them.
    pub is_erase_unsynced: bool,
    pub prewritten: Prewritten,
    /// Offset up to which kernel writeback has been requested.
    pub writeback_end: u64,
    /// The store is being closed.
    pub closed: bool,
    /// Time that the current append has spent writing, if it is being timed.
    pub write_time: Option<Duration>,
}

/// Aborts the process on a panic, because a partly updated tail is not safe to use. A server's panic hook exits first if
/// the panic comes from this crate. This guard also covers the code that an append calls, and programs without the hook.
pub(super) struct AbortOnPanic;

impl Drop for AbortOnPanic {
    fn drop(&mut self) {
        if std::thread::panicking() {
            std::process::abort();
        }
    }
}

impl Store {
    /// Returns the current role generation, without locking.
    pub fn role_generation(&self) -> RoleGeneration {
        RoleGeneration(self.role_generation.load(Ordering::Acquire))
    }

    /// Starts a new role generation. After this returns, batches prepared in earlier ones are rejected. Waits for an
    /// append in progress.
    pub fn end_role_generation(&self) {
        let _tail = self.tail.lock();
        self.role_generation.fetch_add(1, Ordering::Release);
    }

    /// Appends all records of a batch in order and returns the log's new end. On return the records are readable and
    /// survive a process kill. They survive power loss once [`Store::flushed`] reaches that end.
    ///
    /// # Errors
    /// See [`AppendError`]; some records may have been stored nevertheless, see [`Batch::stored`].
    pub fn append(&self, batch: &mut Batch, now_ms: i64) -> Result<u64, AppendError> {
        self.wait_for_seals();
        let result = self.with_tail(|tail| self.append_at(tail, batch, now_ms));
        self.notify_appended();
        result
    }

    fn append_at(&self, tail: &mut Tail, batch: &mut Batch, now_ms: i64) -> Result<u64, AppendError> {
        crate::threads::injection_point("store-append");

        // Check under the lock: records appended after `close` has taken it would never be flushed.
        self.check_alive(tail)?;
        self.check_room_at(tail.write, batch.bytes.len(), batch.purpose)?;
        if batch.role_generation != self.role_generation() {
            return Err(AppendError::RoleChanged);
        }

        let _guard = AbortOnPanic;
        let time = next_store_time(tail.last_time, now_ms);
        let mut done = 0;
        while done < batch.items.len() {
            if batch.items[done].queue.is_removed() {
                done += 1;
                continue;
            }
            match tail.count_fitting(&batch.items[done..]) {
                0 => self.roll(tail, batch.items[done].len)?,
                n => {
                    self.write_run(tail, batch, done..done + n, time)?;
                    done += n;
                }
            }
        }
        Ok(tail.write)
    }

    fn write_run(
        &self,
        tail: &mut Tail,
        batch: &mut Batch,
        items: Range<usize>,
        time: i64,
    ) -> Result<(), AppendError> {
        let Range { start: from, end: to } = items;
        tail.erase_dirty()?;

        let begin = tail.write;
        let mut at = begin;
        for item in &mut batch.items[from..to] {
            let queue_offset = item.queue.assign();
            let record = &mut batch.bytes[item.start..item.start + item.len];
            message::assign(record, queue_offset as i64, at as i64, time);
            item.checksum = item.partial_checksum.and_then(|partial| partial.finish(record));
            item.stored = Some(Stored { queue_offset, physical: at, size: item.len as u32 });
            at += item.len as u64;
        }

        let run = &batch.bytes[batch.items[from].start..batch.items[to - 1].start + batch.items[to - 1].len];
        if let Err(e) = self.write_at_tail(tail, run) {
            for item in &mut batch.items[from..to] {
                item.queue.unassign();
                item.stored = None;
            }
            return Err(e);
        }

        if from == 0 && to == batch.items.len() {
            // The batch no longer needs the encoded bytes, so move its buffer into the cache.
            let bytes = std::mem::take(&mut batch.bytes);
            batch.bytes = self.cache.append_owned(begin, bytes);
        } else {
            self.cache.append(begin, run);
        }
        // Publish the offset before the index entries, so that any visible entry's record is readable.
        self.written.store(at, Ordering::Release);
        tail.index_run(batch, from..to, time);
        if let Some(mut unconfirmed) = self.lock_unconfirmed() {
            for (item, stored) in batch.items[from..to].iter().filter_map(|i| Some((i, i.stored?))) {
                unconfirmed.push(stored.physical + stored.size as u64, &item.queue, item.tags_code);
            }
        }

        tail.segment.record_store_time(time);
        tail.last_time = time;
        self.advance_tail(tail, at);
        Ok(())
    }

    /// Advances the tail to `end`, and requests writeback, a spare segment or a measurement of the disk when due.
    #[inline]
    pub(super) fn advance_tail(&self, tail: &mut Tail, end: u64) {
        tail.write = end;
        if end - tail.writeback_end >= self.config.writeback_bytes {
            tail.writeback_end = end;
            self.threads.hint_writeback();
        }
        if end - tail.segment.base > tail.segment.size / 4 * 3 {
            self.threads.request_spare();
        }
        self.measure_if_due(end);
    }
}

impl Tail {
    /// Creates the tail of a log that ends at `end`.
    pub fn new(segment: Arc<Segment>, end: u64, last_time: i64, keys: Arc<ActiveKeys>) -> Tail {
        Tail {
            segment,
            write: end,
            last_time,
            keys,
            dirty_end: 0,
            is_erase_unsynced: false,
            prewritten: Prewritten::default(),
            writeback_end: end,
            closed: false,
            write_time: None,
        }
    }

    /// Adds written records to their queues and the key index.
    #[inline]
    fn index_run(&mut self, batch: &mut Batch, items: Range<usize>, time: i64) {
        let Range { start: from, end: to } = items;
        let base = self.segment.base;

        let keys_from = if from == 0 { 0 } else { batch.items[from - 1].keys_end };
        let mut key = keys_from;
        for item in &batch.items[from..to] {
            let Some(s) = item.stored else { continue };
            let entry = Entry {
                queue_offset: s.queue_offset,
                physical: s.physical,
                size: s.size,
                tags_code: item.tags_code,
                checksum: item.checksum,
            };
            item.queue.push(base, &entry, time);
            batch.keys[key..item.keys_end].iter_mut().for_each(|k| k.relative = (s.physical - base) as u32);
            key = item.keys_end;
        }
        self.keys.push_all(&batch.keys[keys_from..key]);
    }

    /// Returns how many leading records fit in the active segment. The run ends before a record of a removed queue.
    fn count_fitting(&self, items: &[BatchItem]) -> usize {
        let mut left = (self.segment.end() - self.write) as usize;
        let mut n = 0;
        for item in items {
            if item.len + BLANK_HEAD > left || (n > 0 && item.queue.is_removed()) {
                break;
            }
            left -= item.len;
            n += 1;
        }
        n
    }

    /// Zeroes the bytes that a failed write may have left after the log's end, so that a scan cannot mistake them for
    /// records.
    #[inline]
    pub(crate) fn erase_dirty(&mut self) -> Result<(), AppendError> {
        for at in (self.write..self.dirty_end).step_by(ZEROS.len()) {
            self.erase(at..self.dirty_end.min(at + ZEROS.len() as u64)).map_err(|e| write_error(at, e))?;
        }
        self.dirty_end = 0;
        Ok(())
    }

    /// Writes no zeros after the last byte that needs one. After a write that ran out of space, those would fail too.
    #[cold]
    fn erase(&mut self, range: Range<u64>) -> io::Result<()> {
        let at = range.start - self.segment.base;
        let mut found = vec![0; (range.end - range.start) as usize];
        let len = match self.segment.file.read_at(&mut found, at) {
            Ok(_) => found.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1),
            Err(_) => found.len(),
        };
        if len == 0 {
            return Ok(());
        }

        self.is_erase_unsynced = true;
        self.segment.file.write_at(&ZEROS[..len], at)
    }
}

pub(super) fn write_error(at: u64, source: io::Error) -> AppendError {
    match source.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => AppendError::Full(source.to_string()),
        _ => AppendError::Io { at, source },
    }
}
