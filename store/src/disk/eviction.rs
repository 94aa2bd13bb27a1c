//! Makes a sequential pass over a file read the device, without changing how much of the file is in the page cache.
//!
//! Direct I/O would do the same, but on ext4 and XFS a direct read holds the inode lock, so appends would wait for it.

use super::File;

/// Evictions are aligned to the largest folio, because the kernel keeps a folio that is only partly inside the range.
const WINDOW: u64 = 2 << 20;
/// Distance of the eviction from the reader. It exceeds the kernel's readahead, so that no page is read twice.
const AHEAD: u64 = 4 * WINDOW;

/// The state of one pass over one file.
#[derive(Debug, Default)]
pub(crate) struct CacheBypass {
    /// Pages before this position were evicted before they were read.
    prepared: u64,
    /// Pages before this position were evicted again after they were read.
    released: u64,
    /// A part of the file was not cached. Never reset, because the pass's own readahead can make the next part look cached.
    is_cold: bool,
}

impl CacheBypass {
    /// Evicts the pages that are about to be read from `at` on. The file must be durable up to `end`.
    pub fn before_read(&mut self, file: &dyn File, at: u64, end: u64) {
        while self.prepared < end.min(at + AHEAD) {
            let next = end.min((self.prepared / WINDOW + 1) * WINDOW);
            self.is_cold = self.is_cold || file.try_read_at(&mut [0], self.prepared).is_err();
            file.evict(self.prepared, next - self.prepared);
            self.prepared = next;
        }
    }

    /// Evicts what has been read up to `at`, unless the file was cached before the pass.
    pub fn after_read(&mut self, file: &dyn File, at: u64) {
        let next = if at >= self.prepared { self.prepared } else { at / WINDOW * WINDOW };
        if self.is_cold && next > self.released {
            let start = self.released / WINDOW * WINDOW;
            file.evict(start, next - start);
        }
        self.released = self.released.max(next);
    }
}
