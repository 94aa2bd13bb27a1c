//! Reads by physical offset and by store time, verified by the block checksums. Callers that must not block on disk I/O
//! pass `wait = false` and get [`ReadError::WouldBlock`] instead.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use protocol::message;

use crate::index::queue::{Entry, Queue};
use crate::index::search::partition_point;
use crate::log::error::{ReadError, index_mismatch};
use crate::segment::Segment;
use crate::store::Store;
use crate::time::is_future;

/// Largest size field accepted in a read by physical offset, which may point at arbitrary bytes.
const MAX_RECORD: u64 = 128 << 20;

impl Store {
    pub(crate) fn segment_of(&self, at: u64) -> Result<Arc<Segment>, ReadError> {
        let segments = self.segments.read();
        let found = segments.partition_point(|s| s.base <= at).checked_sub(1).map(|i| &segments[i]);
        match found {
            Some(s) if at < s.end() && at < self.written() => Ok(s.clone()),
            _ => Err(ReadError::Outside {
                at,
                begin: segments.front().map_or(0, |s| s.base),
                end: self.written(),
            }),
        }
    }

    /// Appends a verified range to `out`, after its repair if necessary. Appends nothing on error.
    pub(super) fn read_file(
        &self,
        at: u64,
        len: usize,
        wait: bool,
        out: &mut Vec<u8>,
    ) -> Result<(), ReadError> {
        let begin = out.len();
        self.read_repaired(wait, || {
            out.truncate(begin);
            let segment = self.segment_of(at)?;
            if len as u64 > segment.end() - at {
                return Err(index_mismatch(at));
            }
            if at + len as u64 > self.written() {
                // The log was truncated within this range after the entries were looked up.
                return Err(ReadError::Outside { at, begin: self.begin(), end: self.written() });
            }
            self.read_segment(&segment, at, len, wait, out)
        })
    }

    /// Appends a verified range, which must be within the segment, to `out`. Appends nothing on error.
    pub(super) fn read_segment(
        &self,
        segment: &Segment,
        at: u64,
        len: usize,
        wait: bool,
        out: &mut Vec<u8>,
    ) -> Result<(), ReadError> {
        let begin = out.len();
        let range = at..at + len as u64;
        let error = match segment.read_blocks(range.clone(), wait, out) {
            Ok(span) if span.damaged.is_empty() && span.end >= range.end => {
                if span.covered < range.end {
                    self.damage.unverified_end.fetch_max(range.end, Ordering::Relaxed);
                }
                out.truncate(begin + span.skip + len);
                out.drain(begin..begin + span.skip);
                return Ok(());
            }
            Ok(span) => ReadError::Damaged {
                range: span.damaged.into_iter().next().unwrap_or_else(|| segment.blocks_of(range)),
            },
            Err(e) if e.kind() == io::ErrorKind::WouldBlock && !wait => ReadError::WouldBlock,
            Err(source) => ReadError::Io { at, source },
        };

        out.truncate(begin);
        Err(error)
    }

    /// Runs `read`, and retries if the log was truncated meanwhile, because it may then have read zeros.
    pub(crate) fn retry_if_truncated<T>(&self, mut read: impl FnMut() -> T) -> T {
        loop {
            let truncations = self.truncations.load(Ordering::Acquire);
            let done = read();
            if self.truncations.load(Ordering::Acquire) == truncations {
                return done;
            }
        }
    }

    /// Returns the record at a physical offset. May block on disk I/O.
    pub fn read_record(&self, at: u64) -> Result<Vec<u8>, ReadError> {
        match self.record_at(at, true) {
            Err(damaged @ ReadError::Damaged { .. }) => self.intact_record_at(at).ok_or(damaged),
            result => result,
        }
    }

    /// Returns an intact record from a damaged block. A consumer that has received it must be able to send it back.
    #[cold]
    fn intact_record_at(&self, at: u64) -> Option<Vec<u8>> {
        // The unverified bytes only serve to find the index entry, whose checksum then decides.
        let segment = self.segment_of(at).ok()?;
        let mut size = [0; 4];
        segment.file.read_at(&mut size, at - segment.base).ok()?;
        let mut bytes = vec![0; (u32::from_be_bytes(size) as usize).min(self.config.max_record_bytes)];
        segment.file.read_at(&mut bytes, at - segment.base).ok()?;
        self.intact_record(&self.entry_of(&bytes).filter(|entry| entry.physical == at)?)
    }

    /// Returns the index entry at the queue offset that a record states. Blocks on disk I/O.
    pub(crate) fn entry_of(&self, record: &[u8]) -> Option<Entry> {
        let message::Decoded::Record(record) = message::decode(record, record.len()) else { return None };
        let queue = self.queue(record.topic, record.queue_id as u32)?;
        let mut found = Vec::new();
        queue.entries(record.queue_offset as u64, 1, true, &mut found).ok()?;
        found.pop()
    }

    /// Returns the record at a physical offset, or [`ReadError::WouldBlock`] if it is not in memory.
    pub fn try_read_record(&self, at: u64) -> Result<Vec<u8>, ReadError> {
        self.record_at(at, false)
    }

    fn record_at(&self, at: u64, wait: bool) -> Result<Vec<u8>, ReadError> {
        let read = |len: usize, out: &mut Vec<u8>| {
            let copy = |cached: &[u8]| cached.get(..len).map(|bytes| out.extend_from_slice(bytes));
            let is_cached = self.cache.with_bytes_from(at, copy).flatten().is_some();
            if is_cached { Ok(()) } else { self.read_file(at, len, wait, out) }
        };

        let mut bytes = Vec::new();
        let bad = |source: &str| ReadError::Io { at, source: io::Error::other(source.to_owned()) };
        let end = self.segment_of(at)?.end().min(self.written()).min(at + MAX_RECORD);
        if end - at < message::MIN_RECORD as u64 {
            return Err(bad("no record begins here"));
        }

        read(4, &mut bytes)?;
        let size = u32::from_be_bytes([bytes[0], bytes[1], bytes[2], bytes[3]]) as u64;
        if size < message::MIN_RECORD as u64 || size > end - at {
            return Err(bad("no record begins here"));
        }

        bytes.clear();
        read(size as usize, &mut bytes)?;
        match message::decode(&bytes, bytes.len()) {
            message::Decoded::Record(r) if r.physical_offset == at as i64 && r.intact() => Ok(bytes),
            _ => Err(bad("no record begins here")),
        }
    }

    /// Returns the record that follows the one which ends at `at`, or `None` at the end of the log. May block on disk I/O.
    pub fn next_record(&self, mut at: u64) -> Result<Option<Vec<u8>>, ReadError> {
        if at < self.written() {
            let mut head = Vec::new();
            self.read_file(at, message::BLANK_HEAD, true, &mut head)?;
            if let message::Decoded::Blank(size) = message::decode(&head, MAX_RECORD as usize) {
                at += size as u64;
            }
        }
        (at < self.written()).then(|| self.read_record(at)).transpose()
    }

    /// Returns the store time of an entry's record, in ms since the Unix epoch. May block on disk I/O.
    pub fn store_time(&self, entry: &Entry) -> Result<i64, ReadError> {
        if let Some(time) = self.cache.with_bytes_from(entry.physical, message::store_timestamp) {
            return Ok(time.unwrap_or(0));
        }

        let len = message::TIMESTAMP_PREFIX.min(entry.size as usize);
        let mut bytes = Vec::new();
        match self.read_file(entry.physical, len, true, &mut bytes) {
            Err(damaged @ ReadError::Damaged { .. }) => bytes = self.intact_record(entry).ok_or(damaged)?,
            read => read?,
        }
        Ok(message::store_timestamp(&bytes).unwrap_or(0))
    }

    /// Returns the store time of an entry's record, or `None` if it is damaged, so that statistics and searches can
    /// skip it.
    pub fn intact_store_time(&self, entry: &Entry) -> Result<Option<i64>, ReadError> {
        match self.store_time(entry) {
            Err(ReadError::Damaged { .. }) => Ok(None),
            time => time.map(Some),
        }
    }

    /// Returns the first queue offset whose record was stored at `ms` or later, or the queue's max offset if there is
    /// none. Records with a future store time count as stored just before the next record with a plausible time. If
    /// several runs of them are close together, the result may be too early. May block on disk I/O.
    pub fn offset_at_or_after(&self, queue: &Queue, ms: i64) -> Result<u64, ReadError> {
        let (mut from, next) = queue.bounds();
        let now_ms = self.now_ms();

        let mut one = Vec::with_capacity(1);
        let mut intact_time_at = |offset: u64| {
            one.clear();
            queue
                .entries(offset, 1, true, &mut one)
                .map_err(|source| ReadError::Io { at: offset, source })?;
            one.first().map_or(Ok(Some(i64::MAX)), |entry| self.intact_store_time(entry))
        };

        // A damaged record counts as stored with the next intact one, so the result is never too late.
        let mut time_at = |mut offset: u64| -> Result<i64, ReadError> {
            loop {
                if let Some(time) = intact_time_at(offset)? {
                    return Ok(time);
                }

                let mut step = 1;
                while offset + step < queue.next() && intact_time_at(offset + step)?.is_none() {
                    step *= 2;
                }
                let end = (offset + step).min(queue.next());
                offset =
                    partition_point(offset + 1, end, |at| intact_time_at(at).map(|time| time.is_none()))?;
            }
        };

        while let Some((low, high)) = queue.time_range(from, ms) {
            let found = partition_point(low, high, |at| time_at(at).map(|time| time < ms))?;
            if found == high {
                from = high;
                continue;
            }

            // Doubling steps find the end of a run of future times. The run is skipped if an earlier time follows it.
            let mut past = found;
            let mut step = 1;
            while past < next && is_future(time_at(past)?, now_ms) {
                past = if past + 1 == next { next } else { (past + step).min(next - 1) };
                step *= 2;
            }
            if past == found || past >= next {
                return Ok(found.min(next));
            }

            let after = partition_point(found, past, |at| time_at(at).map(|time| is_future(time, now_ms)))?;
            if time_at(after)? >= ms {
                return Ok(found);
            }
            from = after;
        }
        Ok(next)
    }
}
