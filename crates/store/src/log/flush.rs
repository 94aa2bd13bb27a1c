//! Flushes the commit log with group commit: one `fdatasync` covers everything written so far, then the flushed offset
//! advances. A failed sync stops the store permanently.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::sync::watch;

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
        if from >= target || self.is_stopped() {
            return;
        }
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
        let (segment, end) = {
            let tail = self.tail.lock();
            (tail.segment.clone(), tail.write)
        };
        let from = from.max(self.flushed_offset()).max(segment.base);
        if end > from {
            segment.file.start_writeback(from - segment.base, end - from);
        }
        end
    }
}
