//! Record lookups: by key, the newest record, and all records from an offset on.

use std::io;
use std::ops::RangeInclusive;

use protocol::message::{self, Record};

use crate::index::keys::{self, Keys};
use crate::log::error::ReadError;
use crate::scan::{ScanEnd, scan};
use crate::store::Store;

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
        let hash = keys::hash(topic, key);
        let all: Vec<(u64, Keys)> =
            self.keys.read().range(first_base..).rev().map(|(b, k)| (*b, k.clone())).collect();

        let mut found = Vec::new();
        for (base, keys) in all {
            let mut positions = keys.find(hash).map_err(|source| ReadError::Io { at: base, source })?;
            positions.sort_unstable();
            positions.dedup();
            for relative in positions.iter().rev() {
                if found.len() >= max {
                    return Ok(found);
                }

                let physical = base + *relative as u64;
                if self.dropped.covers(topic, physical) {
                    continue;
                }
                let record = match self.read_record(physical) {
                    Ok(record) => record,
                    Err(ReadError::Outside { .. }) => continue,
                    Err(e) => return Err(e),
                };

                if let message::Decoded::Record(r) = message::decode(&record, record.len())
                    && r.topic == topic
                    && times.contains(&r.store_timestamp)
                    && has_key(&r, key)
                {
                    found.push(record);
                }
            }
        }
        Ok(found)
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
