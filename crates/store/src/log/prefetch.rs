//! Brings the records of one read into the page cache together, so that the read waits for the disk only once.

use std::ops::Range;
use std::sync::atomic::Ordering;

use super::records::{leading_run, run_len};
use crate::index::queue::Entry;
use crate::store::Store;

/// Largest average distance of records that are fetched together with the bytes between them. Those belong to other queues,
/// whose consumers are usually near. The kernel also reads ahead only for sequential reads.
const MAX_DENSE_SPACING: u64 = 20 << 10;
/// Longest range that is fetched in this way.
const MAX_DENSE_BYTES: u64 = 4 << 20;

impl Store {
    /// Returns how often a read of records had to wait for the disk. Records that are read together count once.
    pub fn disk_waits(&self) -> u64 {
        self.disk_waits.load(Ordering::Relaxed)
    }

    /// Fetches records, or starts to. Errors are left to the read that follows.
    #[cold]
    pub(super) fn prefetch(&self, entries: &[Entry]) {
        self.disk_waits.fetch_add(1, Ordering::Relaxed);

        if let Some(range) = dense_range(entries)
            && let Ok(segment) = self.segment_of(range.start)
            && range.end <= segment.end()
        {
            if leading_run(entries, range.end).len() < entries.len() {
                let mut bytes = vec![0; (range.end - range.start) as usize];
                let _ = segment.file.read_at(&mut bytes, range.start - segment.base);
            }
            return;
        }

        let mut rest = entries;
        while let [first, ..] = rest
            && let Ok(segment) = self.segment_of(first.physical)
            && first.end() <= segment.end()
        {
            let run = leading_run(rest, segment.end());
            let at = first.physical - segment.base;
            let len = run_len(run) as u64;
            segment.file.prefetch(at, len);
            if first.checksum.is_none() {
                segment.checksums.prefetch(at..at + len);
            }
            rest = &rest[run.len()..];
        }
    }
}

/// Returns the range of the log that holds all the records, if one read of it is better than a read of each.
fn dense_range(entries: &[Entry]) -> Option<Range<u64>> {
    let start = entries.iter().map(|entry| entry.physical).min()?;
    let end = entries.iter().map(Entry::end).max()?;
    let bytes: u64 = entries.iter().map(|entry| u64::from(entry.size)).sum();
    let max_len = bytes + (entries.len() as u64 - 1) * MAX_DENSE_SPACING;
    (end - start <= max_len.min(MAX_DENSE_BYTES)).then_some(start..end)
}
