//! The end of the log: gives out positions, writes a batch with one write, builds the index. A short lock, no other
//! thread; when `append` returns, a killed process loses nothing of it.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use protocol::message::{self, BLANK_HEAD, NewRecord};

use super::prewrite::Prewritten;
use crate::confirmed::Unconfirmed;
use crate::index::keys::{ActiveKeys, KeyEntry};
use crate::index::queue::{Entry, Queue};
use crate::segment::Segment;
use crate::store::Store;
use crate::time::next_store_time;

pub(super) static ZEROS: [u8; 64 * 1024] = [0; 64 * 1024];

/// A span in which one and the same owner appends. Whoever prepares a batch notes it before anything is checked, so that
/// what was checked before the end of a term is not stored after it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Term(u64);

/// Records to be appended together; reused from batch to batch.
#[derive(Default)]
pub struct Batch {
    term: Term,
    /// See [`Batch::that_frees_space`].
    frees_space: bool,
    bytes: Vec<u8>,
    items: Vec<Item>,
    /// Their positions are filled in by the append.
    keys: Vec<KeyEntry>,
}

struct Item {
    queue: Arc<Queue>,
    start: usize,
    len: usize,
    tags_code: i64,
    keys_end: usize,
    stored: Option<Stored>,
}

/// Where a record went.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stored {
    /// Position in its queue.
    pub queue_offset: u64,
    /// Position in the log.
    pub physical: u64,
    /// Bytes.
    pub size: u32,
}

impl Batch {
    /// Makes an empty one for records that let go of older ones, so that segments can be removed: they are still taken
    /// for a while when the disk is too full for others.
    pub fn that_frees_space() -> Batch {
        Batch { frees_space: true, ..Batch::default() }
    }

    /// Says in which term its records are prepared. Without it, that is the first term of a store.
    pub fn prepare_in(&mut self, term: Term) {
        self.term = term;
    }

    /// Returns the term in which its records were prepared.
    pub fn term(&self) -> Term {
        self.term
    }

    /// Encodes a record for a queue; `keys` are hashes of [`crate::index::keys::hash`]. Properties, if any, must not
    /// end in NUL: that is how a torn record is told. Returns its number in the batch.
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
        let (len, keys_end) = (self.bytes.len() - start, self.keys.len());
        self.items.push(Item { queue, start, len, tags_code, keys_end, stored: None });
        self.items.len() - 1
    }

    /// Returns where a record went; `None` if it was not stored.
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

    /// Returns how many records it holds.
    pub fn len(&self) -> usize {
        self.items.len()
    }

    /// Says whether it holds none.
    pub fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    /// Returns the bytes of its records.
    pub fn bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Empties it for the next batch; keeps its memory unless that is much.
    pub fn clear(&mut self) {
        self.items.clear();
        self.keys.clear();
        self.bytes.clear();
        if self.bytes.capacity() > 1 << 20 {
            self.bytes = Vec::new();
        }
    }
}

/// Why records were not stored. What was stored before the failure stays; [`Batch::stored`] tells.
#[derive(Debug, thiserror::Error)]
pub enum AppendError {
    /// The disk is too full, by the watermark or in fact. Reads go on; writes resume when space returns.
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
        /// Why.
        source: io::Error,
    },
    /// The term in which the records were prepared is over: who prepared them may not write now. Nothing was stored.
    #[error("append: prepared in a term that is over")]
    TermOver,
    /// The store has failed or is closed; it takes nothing any more.
    #[error("append: store is stopped: {0}")]
    Stopped(String),
}

/// What the holder of the tail's lock may change.
pub(crate) struct Tail {
    pub segment: Arc<Segment>,
    pub write: u64,
    pub last_time: i64,
    pub keys: Arc<ActiveKeys>,
    /// A failed write may have left bytes up to here; they must be zeros before anything else is written.
    pub repair_to: u64,
    /// Such bytes were overwritten, and power loss may still bring them back.
    pub is_repair_unsynced: bool,
    pub prewritten: Prewritten,
    /// Up to where the kernel has been told to write back.
    pub hinted: u64,
    /// The store is being closed.
    pub closed: bool,
    /// What clients may not read yet; `None` until somebody confirms.
    pub unconfirmed: Option<Unconfirmed>,
}

/// A half-written tail is no state to go on from.
pub(super) struct AbortOnPanic;

impl Drop for AbortOnPanic {
    fn drop(&mut self) {
        if std::thread::panicking() {
            std::process::abort();
        }
    }
}

impl Store {
    /// Returns the present term. Free.
    pub fn term(&self) -> Term {
        Term(self.term.load(Ordering::Acquire))
    }

    /// Ends the present term: on return nothing that was prepared in it is stored any more. Waits for an append that is
    /// under way.
    pub fn end_term(&self) {
        let _tail = self.tail.lock();
        self.term.fetch_add(1, Ordering::Release);
    }

    /// Appends all records of a batch in order and returns the log's end behind them. On return every one can be
    /// read and survives a kill of the process; it survives power loss once [`Store::flushed`] reaches that end.
    ///
    /// # Errors
    /// See [`AppendError`]; some records may have been stored nevertheless, see [`Batch::stored`].
    pub fn append(&self, batch: &mut Batch, now_ms: i64) -> Result<u64, AppendError> {
        self.wait_for_seals();
        let mut tail = self.tail.lock();
        let result = self.append_at(&mut tail, batch, now_ms);
        drop(tail);
        self.tell_appended();
        result
    }

    fn append_at(&self, tail: &mut Tail, batch: &mut Batch, now_ms: i64) -> Result<u64, AppendError> {
        // Under the lock: what is appended after `close` took it would never be flushed.
        self.check_writable(tail, || batch.frees_space)?;
        if batch.term != self.term() {
            return Err(AppendError::TermOver);
        }
        let _guard = AbortOnPanic;
        let time = next_store_time(tail.last_time, now_ms);
        let mut done = 0;
        while done < batch.items.len() {
            if batch.items[done].queue.is_removed() {
                done += 1;
                continue;
            }
            match tail.fitting(&batch.items[done..]) {
                0 => self.roll(tail, batch.items[done].len)?,
                n => {
                    self.write_run(tail, batch, done, done + n, time)?;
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
        from: usize,
        to: usize,
        time: i64,
    ) -> Result<(), AppendError> {
        tail.repair()?;
        let (begin, segment) = (tail.write, tail.segment.clone());
        let mut at = begin;
        for item in &mut batch.items[from..to] {
            let queue_offset = item.queue.assign();
            message::assign(
                &mut batch.bytes[item.start..item.start + item.len],
                queue_offset as i64,
                at as i64,
                time,
            );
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
            // Nobody looks at the encoded bytes again, so the cache can have them as they are.
            let bytes = std::mem::take(&mut batch.bytes);
            batch.bytes = self.cache.write().append_owned(begin, bytes);
        } else {
            self.cache.write().append(begin, run);
        }
        // Before the entries: whoever sees one can read its record.
        self.written.store(at, Ordering::Release);
        let keys_from = if from == 0 { 0 } else { batch.items[from - 1].keys_end };
        let mut key = keys_from;
        for item in &batch.items[from..to] {
            let Some(s) = item.stored else { continue };
            let entry = Entry {
                queue_offset: s.queue_offset,
                physical: s.physical,
                size: s.size,
                tags_code: item.tags_code,
            };
            item.queue.push(segment.base, &entry, time);
            batch.keys[key..item.keys_end]
                .iter_mut()
                .for_each(|k| k.relative = (s.physical - segment.base) as u32);
            key = item.keys_end;
        }
        tail.keys.push_all(&batch.keys[keys_from..key]);
        if let Some(unconfirmed) = &mut tail.unconfirmed {
            for (item, stored) in batch.items[from..to].iter().filter_map(|i| Some((i, i.stored?))) {
                unconfirmed.push(stored.physical + stored.size as u64, &item.queue, item.tags_code);
            }
        }
        segment.note_store_time(time);
        tail.last_time = time;
        self.move_to(tail, at);
        Ok(())
    }

    /// Moves the tail behind what was written and lets the threads know what that asks for.
    #[inline]
    pub(super) fn move_to(&self, tail: &mut Tail, end: u64) {
        tail.write = end;
        if end - tail.hinted >= self.config.writeback_bytes {
            tail.hinted = end;
            self.threads.hint_writeback();
        }
        if end - tail.segment.base > tail.segment.size / 4 * 3 {
            self.threads.want_spare();
        }
    }
}

impl Tail {
    /// Begins where a log ends.
    pub fn new(segment: Arc<Segment>, end: u64, last_time: i64, keys: Arc<ActiveKeys>) -> Tail {
        Tail {
            segment,
            write: end,
            last_time,
            keys,
            repair_to: 0,
            is_repair_unsynced: false,
            prewritten: Prewritten::default(),
            hinted: end,
            closed: false,
            unconfirmed: None,
        }
    }

    /// Goes on where another log ends, or an earlier state of this one.
    pub fn go_on_at(&mut self, place: Tail) {
        let unconfirmed = self.unconfirmed.take().map(|unconfirmed| unconfirmed.cut(place.write));
        *self = Tail { unconfirmed, ..place };
    }

    /// Returns how many of the records fit into the segment; a run ends before a record of a removed queue.
    fn fitting(&self, items: &[Item]) -> usize {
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

    /// Overwrites with zeros what a failed write may have left behind the end, so that no scan can take it for data.
    pub(crate) fn repair(&mut self) -> Result<(), AppendError> {
        let mut at = self.write;
        while at < self.repair_to {
            let n = (self.repair_to - at).min(ZEROS.len() as u64);
            let written = self.segment.file.write_at(&ZEROS[..n as usize], at - self.segment.base);
            written.map_err(|e| write_error(at, e))?;
            self.is_repair_unsynced = true;
            at += n;
        }
        self.repair_to = 0;
        Ok(())
    }
}

pub(super) fn write_error(at: u64, source: io::Error) -> AppendError {
    match source.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => AppendError::Full(source.to_string()),
        _ => AppendError::Io { at, source },
    }
}
