//! Reads the records of one queue from wherever they are: the tail cache, the disk or the archive. It knows nothing about
//! requests or consumer groups.
//!
//! A reader never passes a message silently. If messages are gone, it returns [`Read::Moved`]. If the log changes during
//! a read, it returns no records and the same offset, and the next reader finds out what has happened.

mod select;

use std::io;
use std::sync::Arc;

use protocol::message::{self, Decoded, Record};
use remoting::transfers::{Allowance, MAX_SMALL_BYTES};
use store::{Entry, Queue, ReadError, RoleGeneration};

use super::reserved::Reserved;
use super::selector::Selector;
use crate::base::error::{Medium, ResponseError};
use crate::catalog::state::Catalog;
use crate::log::cursor::count_fitting;
use crate::messaging::reads::cold::{self, Miss};

/// One attempt to read a queue. Its bounds are read once, so that all steps agree on them.
#[derive(Clone, Copy)]
pub struct QueueReader<'a> {
    /// The first offset on the disk.
    pub min: u64,
    /// The offset after the last readable message.
    pub max: u64,
    catalog: &'a Catalog,
    queue: &'a Arc<Queue>,
    generation: RoleGeneration,
    wait: bool,
    memory: Option<&'a Allowance>,
    max_response_bytes: usize,
}

/// Which messages to read.
pub struct Query<'a> {
    /// The first queue offset.
    pub from: u64,
    pub selector: &'a Selector,
    /// The read ends before the first of these messages.
    pub reserved: Option<&'a Reserved>,
    /// If set, the POP retries of all other groups are skipped.
    pub retries_of: Option<&'a str>,
    pub max_messages: usize,
    pub room: Room,
}

/// The space in a response. Its first message always fits.
#[derive(Debug, Clone, Copy)]
pub struct Room {
    pub used_bytes: usize,
    pub max_bytes: usize,
}

/// The result of a read. Only with `Records` has anything been appended to the buffer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Read {
    Records(Records),
    /// There is no message at or after the offset yet.
    End,
    /// The messages from the requested offset up to this one have been deleted.
    Moved(u64),
    /// For the disk, repeat the read with a reader that waits. The archive wakes the queue's waiters when it has responded.
    Pending(Medium),
    /// The response would grow to this size. The allowance now waits for it, unless it is above the reader's maximum.
    NoMemory(usize),
}

/// Describes the records that were read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Records {
    /// Zero if no message has matched, or if the read must be repeated.
    pub count: usize,
    /// The queue offset at which the next read continues.
    pub next: u64,
    /// Whether a wanted message was left out, for example because it is damaged or did not fit.
    pub is_cut: bool,
    /// Whether the message at `next` is one of [`Query::reserved`].
    pub is_reserved: bool,
    /// The physical offset of the last message that was scanned in the local log.
    pub last_physical: Option<u64>,
}

/// A record, and its bytes.
pub type RawRecord<'a> = (Record<'a>, &'a [u8]);

impl<'a> QueueReader<'a> {
    /// Creates a reader that never blocks.
    pub fn new(catalog: &'a Catalog, queue: &'a Arc<Queue>) -> QueueReader<'a> {
        let generation = catalog.store.role_generation();
        let (min, max) = queue.bounds();
        QueueReader {
            min,
            max,
            catalog,
            queue,
            generation,
            wait: false,
            memory: None,
            max_response_bytes: usize::MAX,
        }
    }

    /// Sets whether the reader waits for the disk and for repairs. It never waits for the archive.
    pub fn waiting(self, wait: bool) -> QueueReader<'a> {
        QueueReader { wait, ..self }
    }

    /// Makes the reader reserve the memory of a response before it reads its records.
    pub fn within(self, memory: &'a Allowance) -> QueueReader<'a> {
        QueueReader { memory: Some(memory), ..self }
    }

    /// Makes the reader read nothing that would take a large response above `bytes`.
    pub fn up_to(self, bytes: usize) -> QueueReader<'a> {
        QueueReader { max_response_bytes: bytes, ..self }
    }

    /// Appends the records that a query selects to `out`, up to the first damaged one.
    ///
    /// # Errors
    /// The first wanted record is damaged or cannot be read.
    pub fn read(&self, query: &Query<'_>, out: &mut Vec<u8>) -> Result<Read, ResponseError> {
        self.read_after(|_, _| (), query, &mut Vec::new(), out)
    }

    /// Like [`QueueReader::read`], but if there are records, they follow what `header` appends. So they are read directly
    /// into a response whose header depends on them. `entries` is a buffer.
    ///
    /// # Errors
    /// See [`QueueReader::read`].
    pub fn read_after(
        &self,
        mut header: impl FnMut(&Records, &mut Vec<u8>),
        query: &Query<'_>,
        entries: &mut Vec<Entry>,
        out: &mut Vec<u8>,
    ) -> Result<Read, ResponseError> {
        if query.from >= self.max {
            return Ok(Read::End);
        }
        if query.from < self.min {
            return self.read_archived(&mut header, query, out);
        }

        entries.clear();
        let selected = self.select(query, entries);
        self.read_selected(&mut header, query.from, selected, entries, out)
    }

    /// Appends the records at the leading `offsets` to `out`, in that order. Offsets in the archive must come first. A
    /// result other than `Records` concerns the first offset.
    ///
    /// # Errors
    /// The first record is damaged or cannot be read, or the index lacks an offset.
    pub fn read_at(&self, offsets: &[u64], room: Room, out: &mut Vec<u8>) -> Result<Read, ResponseError> {
        let Some(&first) = offsets.first() else { return Ok(Read::End) };
        if first < self.min {
            return self.read_archived_at(offsets, room, out);
        }

        let mut entries = Vec::new();
        let selected = self.select_at(offsets, room, &mut entries);
        self.read_selected(&mut |_, _| (), first, selected, &entries, out)
    }

    fn read_selected(
        &self,
        header: Header<'_>,
        from: u64,
        selected: Result<Records, Failure>,
        entries: &[Entry],
        out: &mut Vec<u8>,
    ) -> Result<Read, ResponseError> {
        let repeat = Read::Records(Records { is_cut: true, ..Records::none(from) });
        if self.queue.bounds().0 > from {
            // Retention ran during the selection, which may have skipped messages.
            return Ok(repeat);
        }

        let begin = out.len();
        let result = match selected.and_then(|selected| self.append(header, selected, entries, out)) {
            Ok(records) if self.wait && self.is_outdated(&records) => Ok(repeat),
            Ok(records) => return Ok(Read::Records(records)),
            Err(Failure::NotInMemory) => Ok(Read::Pending(Medium::Disk)),
            Err(Failure::NoMemory(bytes)) => Ok(Read::NoMemory(bytes)),
            Err(Failure::LogChanged) => Ok(repeat),
            Err(Failure::Other(why)) => Err(ResponseError::failed(why)),
        };
        out.truncate(begin);
        result
    }

    /// Returns whether a response may grow to `bytes`.
    #[inline]
    fn reserve(&self, bytes: usize) -> bool {
        bytes <= MAX_SMALL_BYTES
            || (bytes <= self.max_response_bytes && self.memory.is_none_or(|memory| memory.reserve(bytes)))
    }

    /// Returns whether the log may have lost these records, or the broker its role, during a wait for the disk.
    fn is_outdated(&self, records: &Records) -> bool {
        self.catalog.store.role_generation() != self.generation
            || self.queue.is_removed()
            || self.queue.next() < records.next
    }

    fn append(
        &self,
        header: Header<'_>,
        selected: Records,
        entries: &[Entry],
        out: &mut Vec<u8>,
    ) -> Result<Records, Failure> {
        if entries.is_empty() {
            return Ok(selected);
        }

        let begin = out.len();
        header(&selected, out);
        let body = out.len();
        let count = self.read_entries(entries, out)?;
        let Some(damaged) = entries.get(count) else { return Ok(selected) };

        let intact =
            Records { count, next: damaged.queue_offset, is_cut: true, is_reserved: false, ..selected };
        let records = out.split_off(body);
        out.truncate(begin);
        header(&intact, out);
        out.extend(records);
        Ok(intact)
    }

    /// Returns how many records were appended: all, or those before a damaged one.
    fn read_entries(&self, entries: &[Entry], out: &mut Vec<u8>) -> Result<usize, ReadError> {
        if self.wait {
            return self.catalog.store.read_until_damage(entries, out);
        }
        match self.catalog.store.read_entries(entries, false, out) {
            // Only a read that waits can get a repair, or the records before the damage.
            Err(ReadError::Damaged { .. }) => Err(ReadError::WouldBlock),
            read => read.map(|()| entries.len()),
        }
    }

    #[cold]
    fn read_archived(
        &self,
        header: Header<'_>,
        query: &Query<'_>,
        out: &mut Vec<u8>,
    ) -> Result<Read, ResponseError> {
        let block = match cold::records(self.catalog, self.queue, query.from, self.min) {
            Ok(Some(block)) if block.offsets.start == query.from => block,
            other => return self.without_archived(other),
        };

        let (records, chosen) = select::archived(&block, query, self.max);
        let bytes = query.room.used_bytes + chosen.iter().map(|record| record.len()).sum::<usize>();
        if !self.reserve(bytes) {
            return Ok(Read::NoMemory(bytes));
        }
        if records.count > 0 {
            header(&records, out);
            chosen.into_iter().for_each(|record| out.extend_from_slice(record));
        }
        cold::read_ahead(self.catalog, self.queue, &block);
        Ok(Read::Records(records))
    }

    #[cold]
    fn read_archived_at(
        &self,
        offsets: &[u64],
        mut room: Room,
        out: &mut Vec<u8>,
    ) -> Result<Read, ResponseError> {
        let mut count = 0;
        for &offset in offsets {
            let block = match cold::records(self.catalog, self.queue, offset, self.min) {
                Ok(Some(block)) if block.offsets.start == offset => block,
                _ if count > 0 => break,
                other => return self.without_archived(other),
            };
            let first = cold::decode_all(&block.bytes).next();
            let Some((_, record)) = first.filter(|(_, record)| room.take(record.len() as u32)) else { break };
            match (self.reserve(room.used_bytes), count) {
                (true, _) => out.extend_from_slice(record),
                (false, 0) => return Ok(Read::NoMemory(room.used_bytes)),
                (false, _) => break,
            }
            count += 1;
        }
        Ok(Read::Records(Records::leading(offsets, count)))
    }

    /// Translates a result of the archive that lacks the requested record.
    fn without_archived(
        &self,
        found: Result<Option<archive::pack::Records>, Miss>,
    ) -> Result<Read, ResponseError> {
        match found {
            Ok(later) => Ok(Read::Moved(later.map_or(self.min, |block| block.offsets.start))),
            Err(Miss::Pending) => Ok(Read::Pending(Medium::Archive)),
            Err(failed) => Err(failed.into()),
        }
    }
}

impl Room {
    /// Returns the space in an empty response.
    pub fn of(max_bytes: usize) -> Room {
        Room { used_bytes: 0, max_bytes }
    }

    /// Uses space for a record, and returns whether it fits.
    fn take(&mut self, size: u32) -> bool {
        let fits = count_fitting(std::iter::once(size), self.used_bytes, self.max_bytes) == 1;
        if fits {
            self.used_bytes += size as usize;
        }
        fits
    }
}

impl Records {
    fn none(next: u64) -> Records {
        Records { count: 0, next, is_cut: false, is_reserved: false, last_physical: None }
    }

    /// Describes the first `count` of `offsets`, which must not be empty.
    fn leading(offsets: &[u64], count: usize) -> Records {
        let next = offsets.get(count).copied().unwrap_or_else(|| offsets[count - 1] + 1);
        Records { count, is_cut: count < offsets.len(), ..Records::none(next) }
    }

    /// Decodes the bytes that the read has appended.
    ///
    /// # Errors
    /// One of them is not a record.
    pub fn decode<'b>(&self, mut bytes: &'b [u8]) -> Result<Vec<RawRecord<'b>>, ResponseError> {
        let mut decoded = Vec::with_capacity(self.count);
        for _ in 0..self.count {
            let Decoded::Record(record) = message::decode(bytes, bytes.len()) else {
                return Err(ResponseError::failed(format!(
                    "a record before queue offset {} is damaged",
                    self.next
                )));
            };
            let (own, rest) = bytes.split_at(record.total_size);
            decoded.push((record, own));
            bytes = rest;
        }
        Ok(decoded)
    }
}

type Header<'a> = &'a mut dyn FnMut(&Records, &mut Vec<u8>);

/// Why the local log has returned nothing.
enum Failure {
    NotInMemory,
    NoMemory(usize),
    /// Retention or a truncation has removed a selected record.
    LogChanged,
    Other(String),
}

impl From<ReadError> for Failure {
    fn from(error: ReadError) -> Failure {
        match error {
            ReadError::WouldBlock => Failure::NotInMemory,
            ReadError::Outside { at, begin, end } if !(begin..end).contains(&at) => Failure::LogChanged,
            other => Failure::Other(other.to_string()),
        }
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Failure {
        match error.kind() {
            io::ErrorKind::WouldBlock => Failure::NotInMemory,
            _ => Failure::Other(error.to_string()),
        }
    }
}
