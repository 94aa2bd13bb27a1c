//! Chooses the messages of a read: by the tags in the index, by the properties in the records, or by their offsets.

use std::time::{Duration, Instant};

use protocol::message::{self, Decoded, Record};
use store::{Entry, ReadError};

use super::{Failure, Query, QueueReader, Records, Room};
use crate::base::tags::TagFilter;
use crate::log::cursor::count_fitting;
use crate::messaging::reads::{cold, retry_owner};

/// Maximum index entries scanned per read, as in Java (`maxFilterMessageSize`).
const MAX_SCANNED: u64 = 16_000;
/// Maximum message bytes evaluated against a filter expression per read.
const MAX_FILTERED_BYTES: usize = 4 << 20;
/// Maximum time spent on a filter expression per read. The client then continues from the returned offset.
const MAX_FILTER_TIME: Duration = Duration::from_millis(2);
/// Messages read at once to evaluate a filter expression.
const EXPRESSION_BLOCK: usize = 32;
/// Index entries fetched at once for a filter on tags.
const TAG_BLOCK: usize = 512;
/// Maximum index entries fetched at once without a filter. About this many messages of 1 KiB fill a response.
const UNFILTERED_BLOCK: usize = 256;

impl QueueReader<'_> {
    /// Adds the index entries that a query selects to `chosen`, which must be empty.
    pub(super) fn select(&self, query: &Query<'_>, chosen: &mut Vec<Entry>) -> Result<Records, Failure> {
        let mut scan = Scan::new(query);
        if query.selector.expression.is_some() || query.retries_of.is_some() || query.reserved.is_some() {
            self.select_by_properties(&mut scan, chosen)?;
        } else {
            self.select_by_tags(&mut scan, chosen)?;
        }
        self.reserve(scan.room.used_bytes)
            .then_some(scan.records)
            .ok_or(Failure::NoMemory(scan.room.used_bytes))
    }

    /// Adds the index entries at the leading offsets that fit to `chosen`, which must be empty.
    pub(super) fn select_at(
        &self,
        offsets: &[u64],
        mut room: Room,
        chosen: &mut Vec<Entry>,
    ) -> Result<Records, Failure> {
        for run in offsets.chunk_by(|a, b| a + 1 == *b) {
            self.queue.entries(run[0], run.len(), self.wait, chosen)?;
        }

        let found = chosen.iter().zip(offsets).take_while(|(entry, at)| entry.queue_offset == **at).count();
        if let Some(missing) = offsets.get(found) {
            let queue = self.queue;
            return Err(Failure::Other(format!(
                "queue {} of {} has no offset {missing}",
                queue.id, queue.topic
            )));
        }

        chosen.truncate(chosen.iter().take_while(|entry| room.take(entry.size)).count());
        self.reserve(room.used_bytes)
            .then(|| Records::leading(offsets, chosen.len()))
            .ok_or(Failure::NoMemory(room.used_bytes))
    }

    /// Fetches each block to the end of `chosen` and filters it there, which needs no second buffer.
    fn select_by_tags(&self, scan: &mut Scan<'_>, chosen: &mut Vec<Entry>) -> Result<(), Failure> {
        let tags = &scan.query.selector.tags;
        while !scan.is_done(self.max) {
            let wanted = match tags {
                TagFilter::All => UNFILTERED_BLOCK.min(scan.query.max_messages - chosen.len()),
                TagFilter::Codes(_) => TAG_BLOCK,
            };
            let block = chosen.len();
            self.fetch(scan, wanted, chosen)?;
            if chosen.len() == block {
                break;
            }

            for at in block..chosen.len() {
                let entry = chosen[at];
                if tags.matches(entry.tags_code) {
                    if !scan.take(entry.size) {
                        break;
                    }
                    chosen[scan.records.count - 1] = entry;
                }
                scan.pass(&entry);
            }
            chosen.truncate(scan.records.count);
        }
        Ok(())
    }

    fn select_by_properties(&self, scan: &mut Scan<'_>, chosen: &mut Vec<Entry>) -> Result<(), Failure> {
        let started_at = Instant::now();
        let mut filtered_bytes = 0;
        let mut block = Vec::new();
        let mut records = Vec::new();

        while !scan.is_done(self.max) {
            block.clear();
            records.clear();
            self.fetch(scan, EXPRESSION_BLOCK, &mut block)?;
            block.truncate(count_fitting(block.iter().map(|entry| entry.size), 0, MAX_FILTERED_BYTES));
            match self.read_entries(&block, &mut records) {
                Err(ReadError::Damaged { .. }) if scan.records.last_physical.is_some() => break,
                read => block.truncate(read?),
            }

            let mut rest = &records[..];
            for entry in &block {
                let (record, remaining) = rest.split_at(entry.size as usize);
                rest = remaining;
                let Decoded::Record(record) = message::decode(record, record.len()) else { continue };
                if scan.stops_before(&record) {
                    break;
                }
                if scan.query.matches(entry, &record) {
                    if !scan.take(entry.size) {
                        break;
                    }
                    chosen.push(*entry);
                }
                scan.pass(entry);
            }

            filtered_bytes += records.len();
            if block.is_empty()
                || filtered_bytes >= MAX_FILTERED_BYTES
                || started_at.elapsed() >= MAX_FILTER_TIME
            {
                break;
            }
        }
        Ok(())
    }

    /// Appends the next index entries of a scan to `out`. They end at a gap that damage has left, so that a consumer
    /// cannot skip messages silently. It receives the messages before the gap, then an error.
    fn fetch(&self, scan: &Scan<'_>, wanted: usize, out: &mut Vec<Entry>) -> Result<(), Failure> {
        let next = scan.records.next;
        let begin = out.len();
        self.queue.entries(next, wanted.min((self.max - next) as usize), self.wait, out)?;

        let block = &out[begin..];
        if block.last().is_none_or(|last| last.queue_offset < next + block.len() as u64) {
            return Ok(());
        }

        let dense =
            block.iter().zip(next..).take_while(|(entry, offset)| entry.queue_offset == *offset).count();
        let missing = next + dense as u64;
        let next_intact = block[dense].queue_offset;
        if !self.catalog.store.is_in_hole(self.queue, missing) {
            return Ok(());
        }

        if missing == scan.query.from {
            return Err(Failure::Other(format!(
                "the messages from offset {missing} to {} of {:?} are damaged, and no other replica has supplied a copy; to skip them, reset the group's offset to {next_intact}",
                next_intact - 1,
                self.queue
            )));
        }

        out.truncate(begin + dense);
        Ok(())
    }
}

/// Returns the records that a query selects from a block of the archive, which begins at the query's offset.
pub(super) fn archived<'b>(
    block: &'b archive::pack::Records,
    query: &Query<'_>,
    max: u64,
) -> (Records, Vec<&'b [u8]>) {
    let mut scan = Scan::new(query);
    let mut chosen = Vec::new();

    for (record, bytes) in cold::decode_all(&block.bytes) {
        if scan.is_done(block.offsets.end.min(max)) || scan.stops_before(&record) {
            break;
        }
        if query.is_visible(&record) && query.selector.matches(&record) {
            if !scan.take(bytes.len() as u32) {
                break;
            }
            chosen.push(bytes);
        }
        scan.records.next += 1;
    }
    (scan.records, chosen)
}

impl Query<'_> {
    fn is_visible(&self, record: &Record<'_>) -> bool {
        self.retries_of.is_none_or(|group| retry_owner::is_visible_to(record, group))
    }

    fn matches(&self, entry: &Entry, record: &Record<'_>) -> bool {
        self.is_visible(record)
            && self.selector.tags.matches(entry.tags_code)
            && self
                .selector
                .expression
                .as_ref()
                .is_none_or(|expression| expression.matches(record.properties))
    }
}

/// The progress of a selection.
struct Scan<'a> {
    query: &'a Query<'a>,
    room: Room,
    records: Records,
}

impl<'a> Scan<'a> {
    fn new(query: &'a Query<'a>) -> Scan<'a> {
        Scan { query, room: query.room, records: Records::none(query.from) }
    }

    fn is_done(&self, end: u64) -> bool {
        let Records { count, next, is_cut, is_reserved, .. } = self.records;
        is_cut
            || is_reserved
            || count >= self.query.max_messages
            || next >= end.min(self.query.from + MAX_SCANNED)
    }

    fn stops_before(&mut self, record: &Record<'_>) -> bool {
        self.records.is_reserved = self
            .query
            .reserved
            .is_some_and(|reserved| self.query.is_visible(record) && reserved.contains(record));
        self.records.is_reserved
    }

    /// Counts a matching message. Returns false if the response is full, and the scan must stop before it.
    fn take(&mut self, size: u32) -> bool {
        if self.records.count >= self.query.max_messages {
            return false;
        }
        if !self.room.take(size) {
            self.records.is_cut = true;
            return false;
        }
        self.records.count += 1;
        true
    }

    fn pass(&mut self, entry: &Entry) {
        self.records.next = entry.queue_offset + 1;
        self.records.last_physical = Some(entry.physical);
    }
}
