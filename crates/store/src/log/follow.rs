//! Append path of a slave: writes the master's log bytes at the same physical offsets and indexes them. Data that
//! recovery would truncate is rejected before anything is written.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use protocol::message::{BLANK_HEAD, Record};
use tracing::warn;

use super::tail::{AbortOnPanic, AppendError, Tail};
use crate::index::checksum::RecordChecksum;
use crate::index::queue::Queue;
use crate::index::record::{Indexed, index_record};
use crate::item::{Item, parse_item};
use crate::limits::Purpose;
use crate::store::Store;
use crate::time::next_store_time;

/// Why replicated bytes were not appended. Nothing was written, except after [`AppendLogError::Append`], where
/// [`Store::written`] shows how much was.
#[derive(Debug, thiserror::Error)]
pub enum AppendLogError {
    /// The bytes do not start at the log's end.
    #[error("append log at {at}: the log ends at {end}")]
    Misplaced {
        /// Physical offset of the bytes.
        at: u64,
        /// Where the log ends.
        end: u64,
    },
    /// The bytes are not a sequence of whole, intact records and blanks.
    #[error("append log: invalid record at offset {at}: {why}")]
    Malformed {
        /// Physical offset.
        at: u64,
        /// Description of the invalid data.
        why: &'static str,
    },
    /// The master's segment size differs from the local one.
    #[error(
        "append log at {at}: the master's segments have another size than the {local_size} bytes here; give both the same mappedFileSizeCommitLog, or none, and restart with an empty store"
    )]
    SegmentSize {
        /// Physical offset of the record or blank that does not fit.
        at: u64,
        /// The local segment size.
        local_size: u64,
    },
    /// The store is not writable, or the write failed.
    #[error(transparent)]
    Append(#[from] AppendError),
}

impl Store {
    /// Appends the master's log bytes at the physical offset `at` and returns the log's new end. `bytes` must be whole
    /// records and padded blanks; see [`crate::whole_records`]. Calls `each` in order, without holding a lock, with the
    /// queue and tag hash of every record that is added to a queue. On return the records are readable and survive a
    /// process kill, as with [`Store::append`].
    ///
    /// May block on disk I/O, and for up to a second while full segments wait for their index files.
    ///
    /// # Errors
    /// See [`AppendLogError`].
    pub fn append_log(
        &self,
        at: u64,
        bytes: &[u8],
        each: &mut dyn FnMut(&Arc<Queue>, i64),
    ) -> Result<u64, AppendLogError> {
        self.wait_for_seals();
        let mut visible = Vec::new();
        let result = self.with_tail(|tail| self.append_replicated(tail, at, bytes, &mut visible));
        self.notify_appended();
        visible.iter().for_each(|(queue, tags_code)| each(queue, *tags_code));
        result
    }

    fn append_replicated(
        &self,
        tail: &mut Tail,
        at: u64,
        bytes: &[u8],
        visible: &mut Vec<(Arc<Queue>, i64)>,
    ) -> Result<u64, AppendLogError> {
        self.check_alive(tail)?;
        self.check_room_at(tail.write, bytes.len(), Purpose::Replication)?;
        if at != tail.write {
            return Err(AppendLogError::Misplaced { at, end: tail.write });
        }
        let runs = split_by_segment(at, bytes, tail.segment.end(), self.segment_bytes())?;

        let _guard = AbortOnPanic;
        for run in runs {
            if !run.records.is_empty() {
                self.write_records(tail, &bytes[run.bytes], &run.records, visible)?;
            }
            if let Some(blank) = run.blank {
                self.finish_segment(tail, &bytes[blank])?;
            }
        }
        Ok(tail.write)
    }

    /// Writes records that fit in the active segment, with the same steps and order as an append.
    fn write_records(
        &self,
        tail: &mut Tail,
        bytes: &[u8],
        records: &[Record<'_>],
        visible: &mut Vec<(Arc<Queue>, i64)>,
    ) -> Result<(), AppendError> {
        tail.erase_dirty()?;

        let begin = tail.write;
        let segment = tail.segment.clone();
        let end = begin + bytes.len() as u64;
        self.write_at_tail(tail, bytes)?;
        self.cache.on_replicated(end);
        // Publish the offset before the index entries, so that any visible entry's record is readable.
        self.written.store(end, Ordering::Release);

        let mut repeated = (0, None);
        let mut keys = Vec::with_capacity(2 * records.len());
        visible.reserve(records.len());
        let mut unconfirmed = self.lock_unconfirmed();
        for record in records {
            let encoded = &bytes[(record.physical_offset as u64 - begin) as usize..][..record.total_size];
            let checksum = RecordChecksum::of(encoded);
            match index_record(record, checksum, &segment, &self.dropped, &self.queues, |key| keys.push(key))
            {
                Indexed::Entry(queue, tags_code) => {
                    if let Some(unconfirmed) = &mut unconfirmed {
                        unconfirmed.push(
                            record.physical_offset as u64 + record.total_size as u64,
                            &queue,
                            tags_code,
                        );
                    }
                    visible.push((queue, tags_code));
                }
                Indexed::None => {}
                Indexed::DuplicateOffset(r) => repeated = (repeated.0 + 1, Some(r)),
            }
            segment.record_store_time(record.store_timestamp);
            tail.last_time = next_store_time(tail.last_time, record.store_timestamp);
        }
        tail.keys.push_all(&keys);
        drop(unconfirmed);

        if let (n, Some(last)) = repeated {
            // Log once per batch: a master with wrong queue offsets would otherwise flood the log output.
            warn!("{n} records not indexed, the last: {last}");
        }
        self.advance_tail(tail, end);
        Ok(())
    }
}

/// The part of the received bytes that goes into one segment. Ranges index into those bytes.
struct Run<'a> {
    bytes: Range<usize>,
    /// The parsed records in `bytes`.
    records: Vec<Record<'a>>,
    /// The blank that ends the segment, if any.
    blank: Option<Range<usize>>,
}

/// Validates log bytes and splits them by segment. The first segment ends at `segment_end`.
fn split_by_segment(
    at: u64,
    bytes: &[u8],
    mut segment_end: u64,
    segment_bytes: u64,
) -> Result<Vec<Run<'_>>, AppendLogError> {
    let mut runs = Vec::new();
    let mut records = Vec::new();
    let mut begin = 0;
    let mut used = 0;

    while used < bytes.len() {
        let offset = at + used as u64;
        let size_mismatch = AppendLogError::SegmentSize { at: offset, local_size: segment_bytes };
        match parse_item(&bytes[used..], offset, bytes.len()) {
            // Every record must leave room for a blank; see "Record" in docs/internals/protocol.md.
            Item::Record(r) if offset + (r.total_size + BLANK_HEAD) as u64 > segment_end => {
                return Err(size_mismatch);
            }
            Item::Record(r) => {
                used += r.total_size;
                records.push(r);
            }
            Item::Blank(size) if size > bytes.len() - used => {
                return Err(AppendLogError::Malformed { at: offset, why: "blank cut short" });
            }
            Item::Blank(size) if offset + size as u64 != segment_end => return Err(size_mismatch),
            Item::Blank(size) => {
                let records = std::mem::take(&mut records);
                runs.push(Run { bytes: begin..used, records, blank: Some(used..used + size) });
                used += size;
                begin = used;
                segment_end += segment_bytes;
            }
            Item::NeedMore(_) => {
                return Err(AppendLogError::Malformed { at: offset, why: "record cut short" });
            }
            Item::Invalid(why) => return Err(AppendLogError::Malformed { at: offset, why }),
        }
    }

    if begin < used {
        runs.push(Run { bytes: begin..used, records, blank: None });
    }
    Ok(runs)
}
