//! Keeps a slow sequential pass over a file from filling the page cache: what was not cached before the pass is evicted again.
//!
//! Pages that were cached stay. Consumers may be about to read them, and if the device is damaged they can be the only intact copy.

use std::collections::VecDeque;
use std::ops::Range;

use super::File;

/// Evictions are aligned to the largest folio, because the kernel keeps a folio that is only partly inside the range.
const WINDOW: u64 = 2 << 20;
/// Distance of the probes from the reader. Any closer, the kernel's readahead would make every window look cached.
const AHEAD: u64 = 4 * WINDOW;

/// The state of one pass over one file.
#[derive(Debug, Default)]
pub(crate) struct Eviction {
    /// Windows before this position have been probed.
    probed: u64,
    /// The windows within [`AHEAD`] of the reader that were not cached.
    cold: VecDeque<Range<u64>>,
}

impl Eviction {
    /// Records which of the windows between `at` and `end` that are read next are not cached.
    pub fn before_read(&mut self, file: &dyn File, at: u64, end: u64) {
        while self.probed < end.min(at + AHEAD) {
            let next = end.min((self.probed / WINDOW + 1) * WINDOW);
            if file.is_cold(self.probed) {
                self.cold.push_back(self.probed..next);
            }
            self.probed = next;
        }
    }

    /// Evicts the recorded windows that end at or before `at`.
    pub fn after_read(&mut self, file: &dyn File, at: u64) {
        while let Some(window) = self.cold.pop_front_if(|window| window.end <= at) {
            file.evict(window.start, window.end - window.start);
        }
    }
}
