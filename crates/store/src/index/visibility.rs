//! The confirm offset as queues see it: consumers may not read entries after it.

use std::sync::atomic::{AtomicU64, Ordering};

/// The confirm offset, shared by all queues of a store.
pub(crate) struct Confirmed(pub(crate) AtomicU64);

/// Sentinel: clients may read the whole log.
const ALL: u64 = u64::MAX;

impl Default for Confirmed {
    fn default() -> Confirmed {
        Confirmed(AtomicU64::new(ALL))
    }
}

impl Confirmed {
    /// Returns the offset; `None` while clients may read everything.
    pub fn get(&self) -> Option<u64> {
        // SeqCst, like the waiter counts: either a waiter sees the new offset, or the thread that advances it sees the
        // waiter.
        Some(self.0.load(Ordering::SeqCst)).filter(|at| *at != ALL)
    }

    /// Lets clients read everything.
    pub fn clear(&self) {
        self.0.store(ALL, Ordering::SeqCst);
    }

    /// Lowers the offset to `end` when the log is truncated.
    pub fn end_at(&self, end: u64) {
        if let Some(at) = self.get() {
            self.0.store(at.min(end), Ordering::SeqCst);
        }
    }
}
