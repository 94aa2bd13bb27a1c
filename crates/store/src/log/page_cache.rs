//! Stops the log's page cache usage from growing while new pages are expensive, such as when a hypervisor must map each
//! one or the kernel must reclaim one first. Older pages are then evicted, so that appends reuse their memory.
//!
//! Later reads of evicted pages go to disk. Eviction therefore happens only while new pages slow down appends and there
//! are no reads from the files.

use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use crate::store::Store;

const MIB: u64 = 1 << 20;
/// Write time per MiB above which new pages count as expensive. Readily available memory takes a third of this.
const EXPENSIVE_PER_MIB: Duration = Duration::from_micros(600);
/// Pages are recycled only if writes to new pages take more than 1/N of the elapsed time.
const MIN_TIME_SHARE_DIVISOR: u32 = 10;
/// Bytes to append with recycled pages before the cost of new pages is measured again.
const RECYCLE_SPAN_BYTES: u64 = 1 << 30;
/// Bytes appended between two samples. A shorter sample could miss a reader, or mistake one slow write for a trend.
const SAMPLE_BYTES: u64 = 16 * MIB;

/// Page allocation and read statistics since the last sample.
#[derive(Default)]
pub(crate) struct PageUse {
    new_bytes: AtomicU64,
    new_nanos: AtomicU64,
    is_read: AtomicBool,
}

impl PageUse {
    /// Runs and times a write that needs new pages for `bytes` bytes.
    pub fn timed<T>(&self, bytes: u64, write: impl FnOnce() -> T) -> T {
        let begun = Instant::now();
        let written = write();
        self.new_nanos.fetch_add(begun.elapsed().as_nanos() as u64, Ordering::Relaxed);
        self.new_bytes.fetch_add(bytes, Ordering::Relaxed);
        written
    }
}

/// A snapshot of [`PageUse`].
#[derive(Debug, Clone, Copy)]
struct Sample {
    now: Instant,
    /// End of the log.
    end: u64,
    new_bytes: u64,
    new_time: Duration,
    is_read: bool,
}

/// Decides which range of the log to evict from the page cache.
pub(crate) struct Recycler {
    last_sample: Instant,
    last_end: u64,
    /// Pages are recycled until the log reaches this offset.
    until: u64,
    /// What remains to be evicted of the last decision.
    pending: Range<u64>,
}

impl Recycler {
    pub fn new(now: Instant, end: u64) -> Recycler {
        Recycler { last_sample: now, last_end: end, until: 0, pending: 0..0 }
    }

    /// Returns the range to evict: the data appended since the last sample, shifted back by `keep` bytes. Empty if
    /// nothing should be evicted.
    fn decide(&mut self, sample: Sample, keep: u64) -> Range<u64> {
        let elapsed = sample.now - std::mem::replace(&mut self.last_sample, sample.now);
        let last_end = std::mem::replace(&mut self.last_end, sample.end);

        let expensive = EXPENSIVE_PER_MIB.mul_f64(sample.new_bytes as f64 / MIB as f64);
        if sample.new_time > expensive.max(elapsed / MIN_TIME_SHARE_DIVISOR) {
            self.until = sample.end + RECYCLE_SPAN_BYTES;
        }

        if keep == 0 || sample.is_read || sample.end >= self.until {
            return 0..0;
        }
        // Align the range, because the kernel keeps a folio that is only partly inside it.
        let evict_offset = |end: u64| end.saturating_sub(keep) / MIB * MIB;
        evict_offset(last_end)..evict_offset(sample.end)
    }

    /// Returns the part of the pending range that is due when the log ends at `end`. Eviction thus keeps pace with the
    /// appends, in steps too short to delay them.
    fn take_due(&mut self, end: u64) -> Range<u64> {
        let ahead = (self.last_end + SAMPLE_BYTES).saturating_sub(end) / MIB * MIB;
        let due_end = self.pending.end.saturating_sub(ahead).max(self.pending.start);
        std::mem::replace(&mut self.pending.start, due_end)..due_end
    }
}

impl Store {
    /// Records that a read at a physical offset missed the tail cache. A slave has none, and reads the broker's own newest
    /// records from the files all the time.
    pub(super) fn on_file_read(&self, at: u64) {
        if !self.page_use.is_read.load(Ordering::Relaxed) && !self.cache.is_recently_replicated(at) {
            self.page_use.is_read.store(true, Ordering::Relaxed);
        }
    }

    /// Evicts the range that is due, and samples the page usage when enough has been appended.
    pub(crate) fn recycle_pages(&self, recycler: &mut Recycler, now: Instant) {
        let end = self.written();
        let range = recycler.take_due(end);

        // A truncation or a reset can move the end backwards.
        if end.abs_diff(recycler.last_end) >= SAMPLE_BYTES {
            let sample = Sample {
                now,
                end,
                new_bytes: self.page_use.new_bytes.swap(0, Ordering::Relaxed),
                new_time: Duration::from_nanos(self.page_use.new_nanos.swap(0, Ordering::Relaxed)),
                is_read: self.page_use.is_read.swap(false, Ordering::Relaxed),
            };
            recycler.pending = recycler.decide(sample, self.config.page_cache_keep_bytes);
        }

        self.for_each_part(&range, |file, at, len| file.evict(at, len));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Samples every 16 MiB, starting at 1,000 MiB. Each step is (elapsed ms, ms spent on new pages, whether files were
    /// read). Returns the range evicted at each step, in MiB.
    fn evicted(keep_mib: u64, steps: &[(u64, u64, bool)]) -> Vec<Range<u64>> {
        let (mut now, mut end) = (Instant::now(), 984 * MIB);
        let mut recycler = Recycler::new(now, end);
        let step = |&(ms, new_ms, is_read): &(u64, u64, bool)| {
            (now, end) = (now + Duration::from_millis(ms), end + 16 * MIB);
            let sample =
                Sample { now, end, new_bytes: 16 * MIB, new_time: Duration::from_millis(new_ms), is_read };
            let range = recycler.decide(sample, keep_mib * MIB);
            range.start / MIB..range.end / MIB
        };
        steps.iter().map(step).collect()
    }

    #[test]
    fn pages_are_evicted_only_if_new_ones_are_costly_and_files_are_not_read() {
        let cases = [
            ("expensive", 128, (50, 30, false), 856..872),
            ("cheap", 128, (20, 4, false), 0..0),
            ("few", 128, (5000, 30, false), 0..0),
            ("read", 128, (50, 30, true), 0..0),
            ("switched off", 0, (50, 30, false), 0..0),
            ("nothing is old enough", 4096, (50, 30, false), 0..0),
        ];
        for (name, keep, step, expected) in cases {
            assert_eq!(evicted(keep, &[step]), [expected], "{name}");
        }
    }

    #[test]
    fn recycling_continues_for_one_gib_then_stops() {
        let steps = [&[(50, 30, false)][..], &[(20, 4, false); 64]].concat();
        let expected: Vec<_> = (0..64).map(|n| 856 + 16 * n..872 + 16 * n).chain(Some(0..0)).collect();
        assert_eq!(evicted(128, &steps), expected);
    }

    #[test]
    fn a_decision_is_evicted_in_steps_and_completely_before_the_next_sample() {
        let mut recycler =
            Recycler { pending: 100 * MIB..116 * MIB, ..Recycler::new(Instant::now(), 300 * MIB) };
        let steps = [300, 301, 301, 304, 317, 318].map(|end| recycler.take_due(end * MIB));
        let steps = steps.map(|range| range.start / MIB..range.end / MIB);
        assert_eq!(steps, [100..100, 100..101, 101..101, 101..104, 104..116, 116..116]);
    }
}
