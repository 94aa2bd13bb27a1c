//! Measures the use of the tail lock, which serialises appends and so limits what more cores can gain.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::tail::Tail;
use crate::store::Store;

/// One append in this many is timed, because reading the clock would lengthen all of them.
const SAMPLE_INTERVAL: u32 = 64;

/// Estimated totals over all appends.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TailLockTimes {
    /// Time spent waiting for the lock.
    pub waited: Duration,
    /// Time for which the lock was held.
    pub held: Duration,
    /// The part of `held` that was spent writing to the segment file.
    pub writing: Duration,
}

#[derive(Default)]
pub(crate) struct LockSamples {
    appends: AtomicU32,
    totals: Mutex<TailLockTimes>,
}

impl Store {
    /// Returns the use of the tail lock since the store was opened.
    pub fn tail_lock_times(&self) -> TailLockTimes {
        *self.lock_samples.totals.lock()
    }

    /// Runs an append under the tail lock.
    #[inline]
    pub(super) fn with_tail<T>(&self, append: impl FnOnce(&mut Tail) -> T) -> T {
        let number = self.lock_samples.appends.fetch_add(1, Ordering::Relaxed);
        let requested = (number % SAMPLE_INTERVAL == SAMPLE_INTERVAL - 1).then(Instant::now);

        let mut tail = self.tail.lock();
        let waited = requested.map(|requested| requested.elapsed());
        tail.write_time = requested.map(|_| Duration::ZERO);
        let result = append(&mut tail);
        let Some((requested, waited)) = requested.zip(waited) else { return result };

        let held = requested.elapsed().saturating_sub(waited);
        let writing = tail.write_time.unwrap_or_default();
        drop(tail);

        let mut totals = self.lock_samples.totals.lock();
        totals.waited += waited * SAMPLE_INTERVAL;
        totals.held += held * SAMPLE_INTERVAL;
        totals.writing += writing * SAMPLE_INTERVAL;
        result
    }
}
