//! Reads the records of index entries, from the tail cache or from the segment files.
//!
//! Each run of adjacent records is read straight into the caller's buffer, and verified there against the checksums of
//! its entries. The block checksums verify a record whose entry has none. They also locate the damage after a mismatch.

use std::io;
use std::sync::atomic::Ordering;

use super::error::{ReadError, index_mismatch};
use crate::checksums::BLOCK;
use crate::index::queue::Entry;
use crate::item::{Item, parse_item};
use crate::segment::Segment;
use crate::store::Store;

/// Most space that is reserved before the sizes of the entries are verified.
const MAX_RESERVED_BYTES: u64 = 1 << 20;

/// A read in progress. `out` has the records of all entries before `rest`, and nothing of the others.
struct Reading<'r> {
    rest: &'r [Entry],
    wait: bool,
    out: &'r mut Vec<u8>,
}

impl Reading<'_> {
    fn advance(&mut self, count: usize) {
        self.rest = &self.rest[count..];
    }
}

impl Store {
    /// Appends the records of all entries to `out`, one after the other; nothing on error. Records that are not in memory
    /// are read from the disk together.
    ///
    /// # Errors
    /// See [`ReadError`]; `WouldBlock` only when `wait` is false.
    pub fn read_entries(&self, entries: &[Entry], wait: bool, out: &mut Vec<u8>) -> Result<(), ReadError> {
        let begin = out.len();
        self.read_all(&mut Reading { rest: entries, wait, out }).inspect_err(|_| out.truncate(begin))
    }

    /// Reads the records of `entries` up to the first damaged one, and returns how many were read. Blocks on disk I/O.
    ///
    /// # Errors
    /// See [`ReadError`]; `Damaged` only when the first record is damaged.
    pub fn read_until_damage(&self, entries: &[Entry], out: &mut Vec<u8>) -> Result<usize, ReadError> {
        let begin = out.len();
        let mut reading = Reading { rest: entries, wait: true, out };
        let result = self.read_all(&mut reading);
        let read = entries.len() - reading.rest.len();
        let Err(ReadError::Damaged { range }) = result else {
            return result.map(|()| read).inspect_err(|_| out.truncate(begin));
        };

        // A run without record checksums fails as a whole. Reading the range again would wait for its repair again.
        let is_outside = |entry: &Entry| entry.physical >= range.end || entry.end() <= range.start;
        let more = entries[read..]
            .iter()
            .take_while(|entry| is_outside(entry) && self.read_entries(&[**entry], true, out).is_ok());
        match read + more.count() {
            0 => Err(ReadError::Damaged { range }),
            count => Ok(count),
        }
    }

    /// Returns a record if its own checksum proves it intact, whatever the state of its blocks. Blocks on disk I/O.
    pub(crate) fn intact_record(&self, entry: &Entry) -> Option<Vec<u8>> {
        entry.checksum?;
        let segment = self.segment_of(entry.physical).ok()?;
        let mut record = Vec::new();
        matches!(read_checked(&segment, &[*entry], true, &mut record), Ok(1)).then_some(record)
    }

    fn read_all(&self, reading: &mut Reading<'_>) -> Result<(), ReadError> {
        let bytes: u64 = reading.rest.iter().map(|entry| u64::from(entry.size)).sum();
        reading.out.reserve(bytes.min(MAX_RESERVED_BYTES) as usize);

        // Prefetching costs a system call per record, so it must first be known to be necessary.
        let may_wait = std::mem::replace(&mut reading.wait, false);
        match self.read_rest(reading) {
            Err(ReadError::WouldBlock) if may_wait => {
                self.prefetch(reading.rest);
                reading.wait = true;
                self.read_rest(reading)
            }
            result => result,
        }
    }

    fn read_rest(&self, reading: &mut Reading<'_>) -> Result<(), ReadError> {
        while let [first, ..] = reading.rest {
            let cached = self.cache.with_bytes_from(first.physical, |bytes| copy_cached(bytes, reading));
            match cached {
                Some(result) => result?,
                None => self.read_from_segment(reading)?,
            }
        }
        Ok(())
    }

    /// Reads the next record from its segment, and the following ones that are in that segment but not in the tail cache.
    fn read_from_segment(&self, reading: &mut Reading<'_>) -> Result<(), ReadError> {
        let at = reading.rest[0].physical;
        let segment = self.segment_of(at)?;
        let end = segment.end().min(self.written());
        self.on_file_read(at);

        let uncached = segment.base..self.cache.begin().filter(|begin| *begin > at).unwrap_or(end).min(end);
        while reading
            .rest
            .first()
            .is_some_and(|next| next.physical == at || uncached.contains(&next.physical))
        {
            let run = leading_run(reading.rest, end);
            if run[0].checksum.is_none() || run[0].end() > end {
                self.read_by_blocks(run, reading)?;
                continue;
            }

            let intact = match read_checked(&segment, run, reading.wait, reading.out) {
                Err(e) if e.kind() == io::ErrorKind::WouldBlock && !reading.wait => {
                    return Err(ReadError::WouldBlock);
                }
                // Each read of a bad sector can take seconds, so the run is not tried again.
                Err(_) if run.len() > 1 => return self.read_singly(run.len(), reading),
                // The blocks tell a bad sector from a failed disk.
                read => read.unwrap_or(0),
            };
            reading.advance(intact);
            if intact < run.len() {
                return self.read_by_blocks(&run[intact..=intact], reading);
            }
        }
        Ok(())
    }

    #[cold]
    fn read_singly(&self, count: usize, reading: &mut Reading<'_>) -> Result<(), ReadError> {
        for _ in 0..count {
            self.read_rest(&mut Reading { rest: &reading.rest[..1], wait: reading.wait, out: reading.out })?;
            reading.advance(1);
        }
        Ok(())
    }

    /// Reads a run with the blocks that hold it. Waits for their repair if they are damaged.
    #[cold]
    fn read_by_blocks(&self, run: &[Entry], reading: &mut Reading<'_>) -> Result<(), ReadError> {
        let mut bytes = Vec::new();
        self.read_file(run[0].physical, run_len(run), reading.wait, &mut bytes)?;

        for entry in run {
            let record = &bytes[(entry.physical - run[0].physical) as usize..][..entry.size as usize];
            self.check_record(entry, record, reading.wait)?;
            reading.out.extend_from_slice(record);
            reading.advance(1);
        }
        Ok(())
    }

    /// Checks a record whose blocks showed no damage. They may have no checksums yet, as in a store of an older release.
    fn check_record(&self, entry: &Entry, record: &[u8], wait: bool) -> Result<(), ReadError> {
        let may_be_unverified = entry.physical < self.damage.unverified_end.load(Ordering::Relaxed);
        let is_intact = match entry.checksum {
            Some(checksum) => is_record_of(entry, record) && checksum.matches(record),
            None => {
                check_entry(entry, record)?;
                !may_be_unverified
                    || matches!(parse_item(record, entry.physical, record.len()), Item::Record(_))
            }
        };
        if is_intact {
            return Ok(());
        }
        if !wait {
            return Err(ReadError::WouldBlock);
        }

        let is_damaged = self.discard_refuted_checksums(entry, record)? || may_be_unverified;
        if !is_damaged {
            // A truncation has replaced the record since the entry was looked up.
            return Err(index_mismatch(entry.physical));
        }

        let range = self.segment_of(entry.physical)?.blocks_of(entry.physical..entry.end());
        self.record_damage(&range);
        Err(ReadError::Damaged { range })
    }
}

/// Copies the leading records that are within `bytes`, which begin at the first one.
fn copy_cached(bytes: &[u8], reading: &mut Reading<'_>) -> Result<(), ReadError> {
    let begin = reading.rest[0].physical;
    let end = begin + bytes.len() as u64;
    let is_within = |entry: &&Entry| entry.physical >= begin && entry.end() <= end;

    let cached = &reading.rest[..reading.rest.iter().take_while(is_within).count()];
    if cached.is_empty() {
        // The cache never splits a record, so the first entry is wrong.
        return Err(index_mismatch(begin));
    }

    // Without copies between them, the checks wait for the memory together.
    let from = |entry: &Entry| &bytes[(entry.physical - begin) as usize..];
    cached.iter().try_for_each(|entry| check_entry(entry, &from(entry)[..entry.size as usize]))?;

    for run in cached.chunk_by(|entry, next| entry.end() == next.physical) {
        reading.out.extend_from_slice(&from(&run[0])[..run_len(run)]);
    }
    reading.advance(cached.len());
    Ok(())
}

/// Returns the leading entries whose records one read fetches, up to the physical offset `end`; at least the first one.
pub(super) fn leading_run(entries: &[Entry], end: u64) -> &[Entry] {
    let has_checksums = entries[0].checksum.is_some();
    // A gap costs nothing if it is within blocks that are read anyway.
    let max_gap = if has_checksums { 0 } else { BLOCK - 1 };

    let continues = |[entry, next]: &&[Entry; 2]| {
        next.physical.checked_sub(entry.end()).is_some_and(|gap| gap <= max_gap)
            && next.end() <= end
            && next.checksum.is_some() == has_checksums
    };
    &entries[..1 + entries.array_windows().take_while(continues).count()]
}

/// Returns the distance from the start of a run to its end.
pub(super) fn run_len(run: &[Entry]) -> usize {
    (run[run.len() - 1].end() - run[0].physical) as usize
}

/// Appends the leading records of a run that match their checksums, and returns their number.
fn read_checked(segment: &Segment, run: &[Entry], wait: bool, out: &mut Vec<u8>) -> io::Result<usize> {
    let mut end = out.len();
    out.resize(end + run_len(run), 0);
    let read = segment.file.read(&mut out[end..], run[0].physical - segment.base, wait);
    read.inspect_err(|_| out.truncate(end))?;

    let mut intact = 0;
    for entry in run {
        let record = &out[end..][..entry.size as usize];
        if !is_record_of(entry, record) || !entry.checksum.is_some_and(|checksum| checksum.matches(record)) {
            break;
        }
        end += record.len();
        intact += 1;
    }

    out.truncate(end);
    Ok(intact)
}

#[inline]
fn check_entry(entry: &Entry, record: &[u8]) -> Result<(), ReadError> {
    if is_record_of(entry, record) { Ok(()) } else { Err(index_mismatch(entry.physical)) }
}

/// Returns whether a record matches an index entry in size, queue offset and physical offset.
#[inline]
fn is_record_of(entry: &Entry, record: &[u8]) -> bool {
    record.get(..4) == Some(&entry.size.to_be_bytes())
        && record.get(20..28) == Some(&entry.queue_offset.to_be_bytes())
        && record.get(28..36) == Some(&entry.physical.to_be_bytes())
}
