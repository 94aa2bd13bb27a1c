//! Detects stalled or failing disk I/O, without locks or clock reads on the hot path.

use std::io;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// How long the disk is reported as failing after a failed write.
const FAILURE_WINDOW: Duration = Duration::from_secs(10);

/// Counts in-flight operations in two generations. The [`Observer`] starts a new generation only when the previous one
/// has drained, so a stalled operation is detected even while later ones complete.
#[derive(Default)]
pub struct Activity {
    generation: AtomicUsize,
    in_progress: [AtomicUsize; 2],
    failures: AtomicU64,
    /// Whether the next operation must unpark `waiting`.
    is_awaited: AtomicBool,
    waiting: Mutex<Vec<Thread>>,
}

impl Activity {
    /// Creates a tracker with no operations in flight.
    pub const fn new() -> Activity {
        Activity {
            generation: AtomicUsize::new(0),
            in_progress: [AtomicUsize::new(0), AtomicUsize::new(0)],
            failures: AtomicU64::new(0),
            is_awaited: AtomicBool::new(false),
            waiting: Mutex::new(Vec::new()),
        }
    }

    /// Makes the next operation unpark the calling thread, and returns whether none is in progress. If none is, no stall
    /// or failure can be added to what a poll after this call has found, until the thread is unparked.
    ///
    /// A task cannot wait instead: Tokio would queue it behind the operation that woke it, on the same worker.
    pub fn unpark_on_next_operation(&self) -> bool {
        let this = thread::current();
        let mut waiting = self.waiting.lock();
        if waiting.iter().all(|other| other.id() != this.id()) {
            waiting.push(this);
        }

        // `run` accesses the two values in the opposite order, so at least one side sees the other's write.
        self.is_awaited.store(true, SeqCst);
        self.in_progress.iter().all(|count| count.load(SeqCst) == 0)
    }

    /// Runs an operation that may hang.
    #[inline]
    pub fn run<T>(&self, operation: impl FnOnce() -> T) -> T {
        let in_progress = &self.in_progress[self.generation.load(Relaxed) % 2];
        in_progress.fetch_add(1, SeqCst);
        if self.is_awaited.load(SeqCst) {
            self.notify();
        }

        let result = operation();
        in_progress.fetch_sub(1, SeqCst);
        result
    }

    /// Runs a write or a sync and counts failures. Running out of space does not count.
    #[inline]
    pub fn write<T>(&self, operation: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        // Counted before the operation ends, so that an observer that finds none in progress also finds the failure.
        self.run(|| {
            operation().inspect_err(|e| {
                if !matches!(e.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) {
                    self.failures.fetch_add(1, Relaxed);
                }
            })
        })
    }

    #[cold]
    fn notify(&self) {
        let mut waiting = self.waiting.lock();
        self.is_awaited.store(false, SeqCst);
        waiting.drain(..).for_each(|thread| thread.unpark());
    }
}

/// The health of a disk.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DiskHealth {
    /// The oldest operation in progress has lasted at least this long.
    pub stalled: Duration,
    /// Whether a write failed recently.
    pub failing: bool,
}

/// Derives the disk's health from an [`Activity`], which it should poll several times a second while operations run.
/// Use only one observer per activity.
#[derive(Debug)]
pub struct Observer {
    generation_began: Instant,
    failures: u64,
    failed_at: Option<Instant>,
}

impl Observer {
    /// Starts observing at `now`.
    pub const fn new(now: Instant) -> Observer {
        Observer { generation_began: now, failures: 0, failed_at: None }
    }

    /// Samples `activity` and returns the disk's current health.
    pub fn poll(&mut self, activity: &Activity, now: Instant) -> DiskHealth {
        let previous = activity.generation.load(Relaxed) + 1;
        if activity.in_progress[previous % 2].load(Relaxed) == 0 {
            activity.generation.store(previous, Relaxed);
            self.generation_began = now;
        }

        let failures = activity.failures.load(Relaxed);
        if std::mem::replace(&mut self.failures, failures) != failures {
            self.failed_at = Some(now);
        }

        DiskHealth {
            stalled: now.saturating_duration_since(self.generation_began),
            failing: self.failed_at.is_some_and(|at| now < at + FAILURE_WINDOW),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stalled_operation_is_detected_while_later_ones_complete() {
        let (activity, start) = (Activity::new(), Instant::now());
        let mut observer = Observer::new(start);
        let mut stalled =
            |seconds| observer.poll(&activity, start + Duration::from_secs(seconds)).stalled.as_secs();
        assert_eq!(stalled(5), 0);
        activity.run(|| {
            let seen = [6, 7, 9].map(|seconds| activity.run(|| stalled(seconds)));
            assert_eq!(seen, [0, 1, 3]);
        });
        assert_eq!(stalled(10), 0);
    }

    #[test]
    fn a_failed_write_counts_for_ten_seconds_and_a_full_disk_not_at_all() {
        let (activity, start) = (Activity::new(), Instant::now());
        let mut observer = Observer::new(start);
        let mut failing = |seconds| observer.poll(&activity, start + Duration::from_secs(seconds)).failing;
        activity.write::<()>(|| Err(io::ErrorKind::StorageFull.into())).unwrap_err();
        assert!(!failing(1));
        activity.write::<()>(|| Err(io::Error::other("EIO"))).unwrap_err();
        assert_eq!([2, 11, 12].map(failing), [true, true, false]);
    }
}
