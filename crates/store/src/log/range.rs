//! Reads raw ranges of the commit log, including blanks, for replication.

use std::sync::Arc;

use crate::log::error::ReadError;
use crate::segment::Segment;
use crate::store::Store;

/// Result of [`Store::read_log`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogRead {
    /// Bytes appended; 0 only at the log's end.
    pub bytes: usize,
    /// Whether the bytes came from the tail cache, or are among the last that this store received as a slave.
    pub from_memory: bool,
}

impl Store {
    /// Appends at most `max` log bytes from the physical offset `at` to `out`, stopping at the end of a segment or of
    /// the log. Appends nothing on error. Cached bytes are returned without reading further, so a range may take
    /// several calls.
    ///
    /// # Errors
    /// [`ReadError::Outside`] when the log does not hold the offset, because it was removed or is not written yet;
    /// [`ReadError::WouldBlock`] when it is not in memory and `wait` is false; [`ReadError::Io`] when the disk fails.
    pub fn read_log(&self, at: u64, max: usize, wait: bool, out: &mut Vec<u8>) -> Result<LogRead, ReadError> {
        let begin = out.len();
        self.read_repaired(wait, || {
            out.truncate(begin);
            self.read_range(at, max, wait, out)
        })
    }

    fn read_range(&self, at: u64, max: usize, wait: bool, out: &mut Vec<u8>) -> Result<LogRead, ReadError> {
        let Some((segment, end)) = self.range_at(at)? else {
            return Ok(LogRead { bytes: 0, from_memory: true });
        };

        let wanted = (end - at).min(max as u64) as usize;
        let bytes = self.copy_cached(at, wanted, out);
        if bytes > 0 {
            return Ok(LogRead { bytes, from_memory: true });
        }

        self.on_file_read(at);
        let bytes = match self.read_segment(&segment, at, wanted, wait, out) {
            // The data before the damage can still be replicated.
            Err(ReadError::Damaged { range }) if range.start > at => {
                let intact = (range.start - at) as usize;
                self.read_segment(&segment, at, intact, wait, out).map(|()| intact)?
            }
            read => read.map(|()| wanted)?,
        };
        Ok(LogRead { bytes, from_memory: self.cache.is_recently_replicated(at) })
    }

    /// Returns the segment that holds an offset and how far it is written; `None` at the log's end.
    fn range_at(&self, at: u64) -> Result<Option<(Arc<Segment>, u64)>, ReadError> {
        let segments = self.segments.read();
        // Read under the lock, because the log may be reset concurrently.
        let written = self.written();
        let found = segments.partition_point(|s| s.base <= at).checked_sub(1).map(|i| &segments[i]);
        match found {
            Some(_) if at == written => Ok(None),
            Some(s) if at < written.min(s.end()) => Ok(Some((s.clone(), written.min(s.end())))),
            _ => Err(ReadError::Outside { at, begin: segments.front().map_or(0, |s| s.base), end: written }),
        }
    }

    /// Copies the contiguous cached bytes at `at` and returns their count.
    fn copy_cached(&self, at: u64, wanted: usize, out: &mut Vec<u8>) -> usize {
        let mut copied = 0;
        while copied < wanted {
            let copy = |bytes: &[u8]| {
                let part = &bytes[..bytes.len().min(wanted - copied)];
                out.extend_from_slice(part);
                part.len()
            };
            let Some(len) = self.cache.with_bytes_from(at + copied as u64, copy) else { break };
            copied += len;
        }
        copied
    }
}
