//! Zeros written ahead of the log's end, while senders wait for many small flushes. The first flush of a block that was
//! only reserved must also write the file system's note that it is in use; this way one flush does that for a whole stride.
//!
//! It changes no content: behind its end the log reads as zeros anyway. Why not old segments, used again:
//! `docs/decisions/0035-zeros-ahead-no-recycled-segments.md`.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use super::tail::{Tail, ZEROS};
use crate::store::Store;

/// Zeros double what the device has to write. That pays while flushes are at most this large on average; they grow when
/// the device is at its limit.
const SMALL_FLUSH: u64 = 128 << 10;

/// Counts the flushes that somebody waited for.
#[derive(Default)]
pub(crate) struct AwaitedFlushes {
    is_requested: AtomicBool,
    count: AtomicU64,
}

impl AwaitedFlushes {
    pub fn on_request(&self) {
        self.is_requested.store(true, Ordering::Relaxed);
    }

    pub fn on_flush(&self) {
        if self.is_requested.swap(false, Ordering::Relaxed) {
            self.count.fetch_add(1, Ordering::Relaxed);
        }
    }
}

impl Store {
    /// Writes zeros up to the end of the stride that the tail has just entered, if the last one took many flushes. Under
    /// the tail's lock, so that no record can come to stand there meanwhile.
    pub(super) fn prewrite(&self, tail: &Tail, before: u64) {
        let (stride, segment) = (self.config.prewrite_bytes, &tail.segment);
        let mut at = tail.write - segment.base;
        if stride == 0 || (before - segment.base) / stride == at / stride {
            return;
        }
        let flushes = self.awaited_flushes.count.swap(0, Ordering::Relaxed);
        if flushes * SMALL_FLUSH < stride {
            return;
        }
        // The page cache keeps what one write brings in one piece, and a flush writes whole pieces.
        let piece = (stride / flushes / 4).next_power_of_two().clamp(4096, ZEROS.len() as u64);
        let end = (at + 1).next_multiple_of(stride).min(segment.size);
        while at < end {
            let next = (at + 1).next_multiple_of(piece).min(end);
            // A failure costs only speed; the next append meets it too, and tells.
            if segment.file.write_at(&ZEROS[..(next - at) as usize], at).is_err() {
                return;
            }
            at = next;
        }
    }
}
