//! Reads records from the tail cache or the segment files. Callers that must not block on disk I/O pass `wait = false`
//! and get [`ReadError::WouldBlock`] instead.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use protocol::message;

use crate::index::queue::{Entry, Queue};
use crate::index::search::partition_point;
use crate::item::{Item, parse_item};
use crate::log::error::ReadError;
use crate::segment::Segment;
use crate::store::Store;
use crate::time::is_future;

/// Records at most this far apart are fetched with one read.
const MERGE_GAP: u64 = 64 * 1024;
/// Merge distance for page cache reads, where copying a larger gap costs more than another system call.
const MERGE_GAP_CACHED: u64 = 4 * 1024;
/// A merged read is at most this long.
const MERGE_MAX: u64 = 1 << 20;

/// Largest size field accepted in a read by physical offset, which may point at arbitrary bytes.
const MAX_RECORD: u64 = 128 << 20;

impl Store {
    /// Appends the records of all entries to `out`, one after the other; nothing on error.
    ///
    /// # Errors
    /// See [`ReadError`]; `WouldBlock` only when `wait` is false.
    pub fn read_entries(&self, entries: &[Entry], wait: bool, out: &mut Vec<u8>) -> Result<(), ReadError> {
        let begin = out.len();
        let bytes: u64 = entries.iter().map(|e| u64::from(e.size)).sum();
        // Bounded, because sizes are not checked yet.
        out.reserve(bytes.min(MERGE_MAX) as usize);
        let result =
            self.read_each(entries, wait, out).and_then(|()| self.check_bodies(entries, &out[begin..]));
        if result.is_err() {
            out.truncate(begin);
        }
        result
    }

    /// Reads the records of `entries` up to the first damaged one, and returns how many were read. Blocks on disk I/O.
    ///
    /// # Errors
    /// See [`ReadError`]; `Damaged` only when the first record is damaged.
    pub fn read_until_damage(&self, entries: &[Entry], out: &mut Vec<u8>) -> Result<usize, ReadError> {
        let range = match self.read_entries(entries, true, out) {
            Err(ReadError::Damaged { range }) => range,
            other => return other.map(|()| entries.len()),
        };

        // Reading the range again would wait for its repair again.
        let is_outside = |e: &Entry| e.physical >= range.end || e.physical + u64::from(e.size) <= range.start;
        match entries
            .iter()
            .take_while(|e| is_outside(e) && self.read_entries(&[**e], true, out).is_ok())
            .count()
        {
            0 => Err(ReadError::Damaged { range }),
            count => Ok(count),
        }
    }

    /// Verifies RocketMQ's body checksum for records whose blocks have no checksums yet, as in a store of an older
    /// release.
    fn check_bodies(&self, entries: &[Entry], mut records: &[u8]) -> Result<(), ReadError> {
        let unverified_end = self.damage.unverified_end.load(Ordering::Relaxed);
        for e in entries.iter().take_while(|e| e.physical < unverified_end) {
            if !matches!(parse_item(records, e.physical, e.size as usize), Item::Record(_)) {
                let range =
                    self.segment_of(e.physical)?.blocks_of(e.physical..e.physical + u64::from(e.size));
                self.record_damage(&range);
                return Err(ReadError::Damaged { range });
            }
            records = &records[e.size as usize..];
        }
        Ok(())
    }

    fn read_each(&self, entries: &[Entry], wait: bool, out: &mut Vec<u8>) -> Result<(), ReadError> {
        let mut rest = self.read_cached(entries, out)?;
        let by_blocks = self.blocks.is_worthwhile(rest);
        let mut span = Vec::new();

        while let [first, others @ ..] = rest {
            self.page_use.on_read();
            if by_blocks {
                let begin = out.len();
                self.read_from_blocks(first, wait, out)?;
                check_entry(first, &out[begin..])?;
                rest = others;
            } else {
                rest = self.read_neighbours(rest, wait, &mut span, out)?;
                rest = self.read_cached(rest, out)?;
            }
        }
        Ok(())
    }

    /// Copies the leading cached records and returns the remaining entries. Holds a lock that blocks appends, so it
    /// must not do disk I/O.
    fn read_cached<'e>(&self, entries: &'e [Entry], out: &mut Vec<u8>) -> Result<&'e [Entry], ReadError> {
        let cache = self.cache.read();
        for (i, e) in entries.iter().enumerate() {
            let Some(bytes) = cache.get(e.physical, e.size as usize) else { return Ok(&entries[i..]) };
            check_entry(e, bytes)?;
            out.extend_from_slice(bytes);
        }
        Ok(&[])
    }

    /// Fetches the first record and those shortly after it with one read, using `span` as a buffer. Returns the
    /// remaining entries.
    fn read_neighbours<'e>(
        &self,
        rest: &'e [Entry],
        wait: bool,
        span: &mut Vec<u8>,
        out: &mut Vec<u8>,
    ) -> Result<&'e [Entry], ReadError> {
        let [first, ..] = rest else { return Ok(rest) };
        let gap = if wait { MERGE_GAP } else { MERGE_GAP_CACHED };
        let segment = self.segment_of(first.physical)?;

        let mut end = first.physical + first.size as u64;
        let near = |e: &&Entry, end: &mut u64| {
            let e_end = e.physical.saturating_add(e.size as u64);
            let ok = e.physical >= *end
                && e.physical - *end <= gap
                && e_end - first.physical <= MERGE_MAX
                && e_end <= segment.end();
            if ok {
                *end = e_end;
            }
            ok
        };
        let n = 1 + rest[1..].iter().take_while(|e| near(e, &mut end)).count();

        if n == 1 {
            let begin = out.len();
            self.read_file(first.physical, first.size as usize, wait, out)?;
            return check_entry(first, &out[begin..]).map(|()| &rest[1..]);
        }

        span.clear();
        self.read_file(first.physical, (end - first.physical) as usize, wait, span)?;
        for e in &rest[..n] {
            let at = (e.physical - first.physical) as usize;
            let record = &span[at..at + e.size as usize];
            check_entry(e, record)?;
            out.extend_from_slice(record);
        }
        Ok(&rest[n..])
    }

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

    fn read_file(&self, at: u64, len: usize, wait: bool, out: &mut Vec<u8>) -> Result<(), ReadError> {
        let begin = out.len();
        self.read_repaired(wait, || {
            out.truncate(begin);
            let segment = self.segment_of(at)?;
            if len as u64 > segment.end() - at {
                return Err(ReadError::Io { at, source: index_mismatch() });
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
        let mut bytes = Vec::new();
        let bad = |source: &str| ReadError::Io { at, source: io::Error::other(source.to_owned()) };
        let end = self.segment_of(at)?.end().min(self.written()).min(at + MAX_RECORD);
        if end - at < message::MIN_RECORD as u64 {
            return Err(bad("no record begins here"));
        }

        self.read_file(at, 4, true, &mut bytes)?;
        let size = u32::from_be_bytes([bytes[0], bytes[1], bytes[2], bytes[3]]) as u64;
        if size < message::MIN_RECORD as u64 || size > end - at {
            return Err(bad("no record begins here"));
        }

        bytes.clear();
        self.read_file(at, size as usize, true, &mut bytes)?;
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
        let len = message::TIMESTAMP_PREFIX.min(entry.size as usize);
        let mut bytes = Vec::new();
        // Not a `match`, which would hold the cache lock during the disk read.
        let cached = self.cache.read().get(entry.physical, len).map(|b| bytes.extend_from_slice(b)).is_some();
        if !cached {
            self.read_file(entry.physical, len, true, &mut bytes)?;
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

/// Checks that a record matches its index entry in size, queue offset and physical offset.
fn check_entry(e: &Entry, record: &[u8]) -> Result<(), ReadError> {
    let is_match = record.get(..4) == Some(&e.size.to_be_bytes())
        && record.get(20..28) == Some(&e.queue_offset.to_be_bytes())
        && record.get(28..36) == Some(&e.physical.to_be_bytes());
    if is_match { Ok(()) } else { Err(ReadError::Io { at: e.physical, source: index_mismatch() }) }
}

fn index_mismatch() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "index and log disagree about the record")
}
