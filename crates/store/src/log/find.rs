//! Record lookups: by key, the newest record, and all records from an offset on.

use std::collections::HashSet;
use std::io;
use std::ops::RangeInclusive;
use std::time::Instant;

use protocol::message::{self, Record};

use crate::index::keys::{self, Keys};
use crate::log::error::ReadError;
use crate::scan::{ScanEnd, scan};
use crate::store::Store;

/// A search for one key in several topics, from the newest record backwards.
pub struct KeySearch<'a> {
    /// The topics to search.
    pub topics: &'a HashSet<&'a str>,
    /// A user key or a unique key.
    pub key: &'a str,
    /// The base of the oldest segment to search.
    pub segments_from: u64,
    /// Only records below this physical offset are found.
    pub before: u64,
    /// The search pauses at this many records.
    pub max_records: usize,
    /// The search pauses before the record that would exceed this size, unless that is the first.
    pub max_bytes: usize,
    /// The search pauses at this time, once it has advanced.
    pub deadline: Option<Instant>,
}

/// The result of a [`KeySearch`].
#[derive(Default)]
pub struct FoundRecords {
    /// Newest first.
    pub records: Vec<Vec<u8>>,
    /// The value of `before` that continues a search that has paused.
    pub next: Option<u64>,
}

impl Store {
    /// Finds up to `max` records of a topic by key and store time range, newest first. May block on disk I/O.
    pub fn find_by_key(
        &self,
        topic: &str,
        key: &str,
        times: RangeInclusive<i64>,
        max: usize,
    ) -> Result<Vec<Vec<u8>>, ReadError> {
        self.find_in_segments(0, topic, key, times, max)
    }

    /// Like [`Store::find_by_key`], but searches only the segments from the one that has the physical offset `from`.
    pub fn find_recent_by_key(
        &self,
        topic: &str,
        key: &str,
        from: u64,
        max: usize,
    ) -> Result<Vec<Vec<u8>>, ReadError> {
        let first_base = self.keys.read().range(..=from).next_back().map_or(0, |(base, _)| *base);
        self.find_in_segments(first_base, topic, key, i64::MIN..=i64::MAX, max)
    }

    /// Returns the store time of the first record of the log, if it can be read. May block on disk I/O.
    pub fn first_store_time(&self) -> Option<i64> {
        if self.is_empty_log() {
            return None;
        }
        message::store_timestamp(&self.read_record(self.begin()).ok()?)
    }

    fn find_in_segments(
        &self,
        first_base: u64,
        topic: &str,
        key: &str,
        times: RangeInclusive<i64>,
        max: usize,
    ) -> Result<Vec<Vec<u8>>, ReadError> {
        let search = KeySearch {
            topics: &HashSet::from([topic]),
            key,
            segments_from: first_base,
            before: u64::MAX,
            max_records: max,
            max_bytes: usize::MAX,
            deadline: None,
        };
        Ok(self.search_key(&search, |record| times.contains(&record.store_timestamp))?.records)
    }

    /// Finds the records that have a key and pass `accept`. May block on disk I/O.
    pub fn search_key(
        &self,
        search: &KeySearch<'_>,
        accept: impl Fn(&Record<'_>) -> bool,
    ) -> Result<FoundRecords, ReadError> {
        let mut hashes = Vec::from_iter(search.topics.iter().map(|topic| keys::hash(topic, search.key)));
        hashes.sort_unstable();
        let segments: Vec<(u64, Keys)> = self
            .keys
            .read()
            .range(search.segments_from..search.before)
            .rev()
            .map(|(b, k)| (*b, k.clone()))
            .collect();

        let mut records = Vec::new();
        let mut bytes = 0;
        let mut reached = search.before;
        let is_late =
            |reached| reached < search.before && search.deadline.is_some_and(|at| Instant::now() >= at);

        for (base, keys) in segments {
            if is_late(reached) {
                return Ok(FoundRecords { records, next: Some(reached) });
            }

            let mut positions = keys.find(&hashes).map_err(|source| ReadError::Io { at: base, source })?;
            positions.sort_unstable();
            positions.dedup();

            for physical in
                positions.iter().rev().map(|at| base + u64::from(*at)).filter(|at| *at < search.before)
            {
                if records.len() >= search.max_records || is_late(reached) {
                    return Ok(FoundRecords { records, next: Some(reached) });
                }
                if let Some(record) = self.read_match(physical, search, &accept)? {
                    bytes += record.len();
                    if bytes > search.max_bytes && !records.is_empty() {
                        return Ok(FoundRecords { records, next: Some(reached) });
                    }
                    records.push(record);
                }
                reached = physical;
            }
            reached = base;
        }
        Ok(FoundRecords { records, next: None })
    }

    fn read_match(
        &self,
        physical: u64,
        search: &KeySearch<'_>,
        accept: impl Fn(&Record<'_>) -> bool,
    ) -> Result<Option<Vec<u8>>, ReadError> {
        let bytes = match self.read_record(physical) {
            Err(ReadError::Outside { .. }) => return Ok(None),
            Err(_) if search.topics.iter().all(|topic| self.dropped.covers(topic, physical)) => {
                return Ok(None);
            }
            read => read?,
        };
        let message::Decoded::Record(record) = message::decode(&bytes, bytes.len()) else { return Ok(None) };

        let is_match = search.topics.contains(record.topic)
            && !self.dropped.covers(record.topic, physical)
            && has_key(&record, search.key)
            && accept(&record);
        Ok(is_match.then_some(bytes))
    }

    /// Returns the physical offset and bytes of the newest record that is in a queue, or `None` if all queues are
    /// empty. May block on disk I/O.
    pub fn last_record(&self) -> Result<Option<(u64, Vec<u8>)>, ReadError> {
        let mut newest = None;
        for queue in self.queues.sorted() {
            let last = queue.last_entry(true);
            let last = last.map_err(|source| ReadError::Io { at: self.written(), source })?;
            newest = newest.max(last.map(|e| e.physical));
        }
        newest.map(|at| self.read_record(at).map(|record| (at, record))).transpose()
    }
}

impl Store {
    /// Visits every record from the record boundary `from` to at least the log's end at the time of the call. Includes
    /// records of deleted topics and skips holes. Reads the files sequentially and blocks on disk I/O.
    ///
    /// # Errors
    /// Disk errors, and [`io::ErrorKind::InvalidData`] if the data is not a valid record.
    pub fn records_from(&self, from: u64, each: &mut dyn FnMut(&Record<'_>)) -> io::Result<()> {
        let end = self.written();
        let segments: Vec<_> = self.segments.read().iter().filter(|s| s.end() > from).cloned().collect();

        for segment in segments.iter().take_while(|s| s.base < end) {
            let mut next = from.max(segment.base);
            let reached = self.read_repaired(true, || {
                let reached = loop {
                    let reached = scan(segment, next, &mut *each)
                        .map_err(|source| ReadError::Io { at: next, source })?;
                    next = self.end_of_hole(reached.end).unwrap_or(reached.end);
                    if next == segment.end() {
                        break ScanEnd { is_full: true, damaged: None, ..reached };
                    } else if next == reached.end {
                        break reached;
                    }
                };
                match &reached.damaged {
                    Some(range) => Err(ReadError::Damaged { range: range.clone() }),
                    None => Ok(reached),
                }
            });
            let reached = reached.map_err(|e| match e {
                ReadError::Io { source, .. } => source,
                e => io::Error::new(io::ErrorKind::InvalidData, e),
            })?;

            // The log may have been truncated meanwhile.
            if !reached.is_full && reached.end < end.min(self.written()) {
                let why = format!("read the log at {}: {}", reached.end, reached.reason);
                return Err(io::Error::new(io::ErrorKind::InvalidData, why));
            }
        }
        Ok(())
    }
}

fn has_key(record: &Record<'_>, key: &str) -> bool {
    let reserved = protocol::properties::reserved(record.properties);
    keys::of_record(reserved.uniq_key, reserved.keys).any(|k| k == key)
}
