//! Zeros written ahead of the log's end. They change no content: behind its end the log reads as zeros anyway.
//!
//! - **Padding.** The page cache allocates memory in folios as large as the write that needs them, and most of its work is per
//!   folio. So a write that needs new pages is padded to a whole folio, and the next appends find their pages there.
//! - **Strides**, while senders wait for many small flushes. The first flush of a block that was only reserved must also
//!   write the file system's note that it is in use; this way one flush does that for a whole stride.
//!
//! Why not old segments, used again: `docs/decisions/0035-zeros-ahead-no-recycled-segments.md`.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use super::tail::{AppendError, Tail, ZEROS, write_error};
use crate::store::Store;

/// Strides double what the device has to write. That pays while flushes are at most this large on average; they grow when
/// the device is at its limit.
const SMALL_FLUSH: u64 = 128 << 10;
const PAGE: u64 = 4096;
/// Larger ones were no faster.
const LARGEST_FOLIO: u64 = ZEROS.len() as u64;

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

/// How far the segment is written, zeros included.
#[derive(Default)]
pub(crate) struct Prewritten {
    /// Physical offset.
    to: u64,
    /// Bytes that a write is padded to a multiple of; 0 for no padding, until a stride has shown how large flushes are.
    folio: u64,
}

impl Store {
    /// Writes records at the tail, which does not move yet. Under the tail's lock, so that no record can come to stand where
    /// the zeros go.
    pub(super) fn write_at_tail(&self, tail: &mut Tail, records: &[u8]) -> Result<(), AppendError> {
        let Tail { segment, prewritten, write, .. } = tail;
        let (at, end) = (*write - segment.base, *write - segment.base + records.len() as u64);
        let written = if prewritten.folio == 0 || segment.base + end <= prewritten.to {
            segment.file.write_at(records, at)
        } else {
            let padded = end.next_multiple_of(prewritten.folio).min(segment.size);
            prewritten.to = segment.base + padded;
            let zeros = &ZEROS[..(padded - end) as usize];
            self.page_use.timed(padded - at, || segment.file.write_padded_at(records, zeros, at))
        };
        if let Err(e) = written {
            tail.repair_to = tail.repair_to.max(tail.write + records.len() as u64);
            return Err(write_error(tail.write, e));
        }
        tail.segment.checksums.append(records);
        self.prewrite_stride(tail, at, end);
        Ok(())
    }

    /// After a write from `before` to `end` of the segment: if it has entered a stride and the last one took many flushes,
    /// fills that with zeros.
    fn prewrite_stride(&self, tail: &mut Tail, before: u64, end: u64) {
        let (stride, segment) = (self.config.prewrite_bytes, &tail.segment);
        if stride == 0 || before / stride == end / stride {
            return;
        }
        let flushes = self.awaited_flushes.count.swap(0, Ordering::Relaxed);
        let folio = decide_folio(stride, flushes);
        tail.prewritten.folio = folio;
        if flushes * SMALL_FLUSH < stride {
            return;
        }
        let mut at = end.max(tail.prewritten.to.saturating_sub(segment.base));
        let stride_end = (end + 1).next_multiple_of(stride).min(segment.size);
        while at < stride_end {
            let next = (at + 1).next_multiple_of(folio).min(stride_end);
            let zeros = &ZEROS[..(next - at) as usize];
            // A failure costs only speed; the next append meets it too, and tells.
            if self.page_use.timed(next - at, || segment.file.write_at(zeros, at)).is_err() {
                return;
            }
            at = next;
        }
        tail.prewritten.to = segment.base + at;
    }
}

/// A flush writes whole folios, so they are kept well below what one flush has to write.
fn decide_folio(stride: u64, flushes: u64) -> u64 {
    (stride / flushes.max(1) / 4).next_power_of_two().clamp(PAGE, LARGEST_FOLIO)
}
