//! Writes zeros ahead of the log's end to make appends and flushes cheaper. The content does not change, because the
//! space after the end reads as zeros anyway.
//!
//! - **Padding.** The page cache allocates folios as large as the write that needs them, and most of its cost is per
//!   folio. A write that needs new pages is therefore padded to a whole folio, which the next appends reuse.
//! - **Strides**, while producers wait for many small flushes. The first flush of a block also writes file
//!   system metadata. Filling a whole stride lets one flush do that for all of its blocks.
//!
//! `docs/internals/decisions/0035-zeros-ahead-no-recycled-segments.md` explains why old segments are not reused instead.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Instant;

use super::tail::{AppendError, Tail, ZEROS, write_error};
use crate::store::Store;

/// Largest average flush for which strides pay off, since they double the bytes written to disk. Flushes grow larger
/// when the disk is saturated.
const SMALL_FLUSH: u64 = 128 << 10;
const PAGE: u64 = 4096;
/// Larger folios were not faster in measurements.
pub(super) const MAX_FOLIO: u64 = ZEROS.len() as u64;

/// Counts the flushes that a caller requested, as opposed to periodic ones.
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
    /// Writes are padded to a multiple of this size. 0 disables padding until the first stride has measured the flush
    /// size.
    folio: u64,
}

impl Store {
    /// Writes records at the tail without advancing it. Requires the tail lock, so that the zeros cannot overwrite a
    /// record.
    pub(super) fn write_at_tail(&self, tail: &mut Tail, records: &[u8]) -> Result<(), AppendError> {
        let begun = tail.write_time.map(|_| Instant::now());
        let Tail { segment, prewritten, write, .. } = tail;
        let at = *write - segment.base;
        let end = *write - segment.base + records.len() as u64;

        let written = if prewritten.folio == 0 || segment.base + end <= prewritten.to {
            segment.file.write_at(records, at)
        } else {
            let padded = end.next_multiple_of(prewritten.folio).min(segment.size);
            prewritten.to = segment.base + padded;
            let zeros = &ZEROS[..(padded - end) as usize];
            self.page_use.timed(padded - at, || segment.file.write_padded_at(records, zeros, at))
        };
        if let Err(e) = written {
            tail.dirty_end = tail.dirty_end.max(tail.write + records.len() as u64);
            // If the disk is full, the next records may still fit without padding.
            tail.prewritten.folio = 0;
            self.threads.request_retention();
            return Err(write_error(tail.write, e));
        }

        self.prewrite_stride(tail, at, end);
        tail.write_time = tail.write_time.zip(begun).map(|(time, begun)| time + begun.elapsed());

        tail.segment.checksums.append(records);
        Ok(())
    }

    /// Called after a write to `before..end` of the segment. If the write entered a new stride and the previous stride
    /// had many flushes, fills the rest of the new one with zeros.
    fn prewrite_stride(&self, tail: &mut Tail, before: u64, end: u64) {
        let stride = self.config.prewrite_bytes;
        let segment = &tail.segment;
        if stride == 0 || before / stride == end / stride {
            return;
        }

        if self.is_full() {
            // Zeros would take the space that acknowledgements need.
            tail.prewritten.folio = 0;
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
            // Ignore the error: it only affects speed, and the next append will hit and report it.
            if self.page_use.timed(next - at, || segment.file.write_at(zeros, at)).is_err() {
                return;
            }
            at = next;
        }
        tail.prewritten.to = segment.base + at;
    }
}

/// Chooses a folio size well below the average flush size, because a flush writes whole folios.
fn decide_folio(stride: u64, flushes: u64) -> u64 {
    (stride / flushes.max(1) / 4).next_power_of_two().clamp(PAGE, MAX_FOLIO)
}
