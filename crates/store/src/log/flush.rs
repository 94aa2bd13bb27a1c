//! Flushes the commit log with group commit: one `fdatasync` covers everything written so far, then the flushed offset
//! advances. A failed sync stops the store permanently.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::sync::watch;

use super::prewrite::MAX_FOLIO;
use crate::disk::File;
use crate::invariants::assert_written;
use crate::segment::Segment;
use crate::store::Store;

impl Store {
    /// Subscribes to the flushed offset, up to which the log survives power loss.
    pub fn flushed(&self) -> watch::Receiver<u64> {
        self.flushed.subscribe()
    }

    /// Returns the offset up to which the log survives power loss.
    pub fn flushed_offset(&self) -> u64 {
        *self.flushed.borrow()
    }

    /// Requests a flush up to `end` without waiting. Watch [`Store::flushed`] for completion.
    pub fn request_flush(&self, end: u64) {
        if self.flushed_offset() < end {
            self.awaited_flushes.on_request();
            // Cap the request at the written offset, which a flush can actually reach.
            self.threads.request_flush(end.min(self.written()));
        }
    }

    /// Flushes everything written so far. Blocks on disk I/O. A failure stops the store.
    pub fn flush_now(&self) {
        let _guard = self.flushing.lock();
        let target = self.written.load(Ordering::Acquire);
        let from = self.flushed_offset();
        // A truncation that failed has stopped the store, and may have lowered only the written offset.
        if from == target || self.is_stopped() {
            return;
        }
        assert_written("flushed", from, target);

        self.awaited_flushes.on_flush();
        for segment in self.segments_of(&(from..target)) {
            if let Err(e) = segment.sync_to(target) {
                self.fail(format!("sync segment {:020}: {e}", segment.base));
                return;
            }
        }
        self.flushed.send_replace(target);
    }

    /// Returns the segments that overlap a range of the log.
    pub(crate) fn segments_of(&self, range: &Range<u64>) -> Vec<Arc<Segment>> {
        self.segments.read().iter().filter(|s| s.base < range.end && s.end() > range.start).cloned().collect()
    }

    /// Starts kernel writeback of the data appended after `from`, and returns the end of that data.
    pub(crate) fn start_writeback(&self, from: u64) -> u64 {
        // Leave out the folio that appends are still filling: they would have to wait for its write.
        let end = self.written() / MAX_FOLIO * MAX_FOLIO;
        let range = from.max(self.flushed_offset())..end;
        self.for_each_part(&range, |file, at, len| file.start_writeback(at, len));
        end
    }

    /// Calls `each` with the file, position and length of every part of a range of the log.
    pub(super) fn for_each_part(&self, range: &Range<u64>, each: impl Fn(&dyn File, u64, u64)) {
        for segment in self.segments_of(range) {
            let part = range.start.max(segment.base)..range.end.min(segment.end());
            if !part.is_empty() {
                each(&*segment.file, part.start - segment.base, part.end - part.start);
            }
        }
    }
}
