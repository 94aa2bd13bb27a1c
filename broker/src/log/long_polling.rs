//! Suspended pulls, by queue. An append wakes those whose filter matches the message; there is no periodic scan.

use std::collections::{BTreeMap, HashMap};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Instant;

use parking_lot::Mutex;
use store::{Queue, Store};

use crate::base::tags::TagFilter;
use crate::base::wake::WakeHandle;

/// All suspended pulls of a broker.
#[derive(Default)]
pub struct SuspendedPulls {
    queues: Mutex<HashMap<u64, BTreeMap<Key, Waiter>>>,
    suspended: AtomicUsize,
    first_release: OnceLock<Instant>,
    /// The time of the last release, after the first one.
    last_release_us: AtomicU64,
}

/// The connection id, and the id of the request within that connection.
type Key = (u64, u64);

struct Waiter {
    filter: TagFilter,
    wake_handle: WakeHandle,
    /// Whether it counts as a suspended pull.
    counts: bool,
}

impl SuspendedPulls {
    /// Registers a suspended pull. The caller must then check the queue again: a message may have arrived in between.
    pub fn suspend(&self, queue: &Queue, wake_handle: WakeHandle, filter: TagFilter) {
        self.suspended.fetch_add(1, Ordering::Relaxed);
        self.insert(queue, Waiter { filter, wake_handle, counts: true });
    }

    /// Registers an internal task of the broker.
    pub fn suspend_task(&self, queue: &Queue, wake_handle: WakeHandle) {
        self.suspend(queue, wake_handle, TagFilter::All);
    }

    /// Registers a request that may watch several queues, such as a pop.
    pub fn watch(&self, queue: &Queue, wake_handle: WakeHandle, filter: TagFilter) {
        self.insert(queue, Waiter { filter, wake_handle, counts: false });
    }

    fn insert(&self, queue: &Queue, waiter: Waiter) {
        let mut queues = self.queues.lock();
        queues.entry(queue.uid).or_default().insert(waiter.wake_handle.key(), waiter);
        queue.waiters.fetch_add(1, Ordering::SeqCst);
    }

    /// Removes a waiter, unless it was already woken.
    pub fn unregister(&self, queue: &Queue, wake_handle: &WakeHandle) {
        self.take(queue, |waiters| waiters.remove(&wake_handle.key()).into_iter().collect());
    }

    /// Wakes the waiters whose filter matches a message appended to a queue.
    pub fn wake(&self, queue: &Queue, tags_code: i64) {
        if queue.waiters.load(Ordering::SeqCst) == 0 {
            return;
        }
        self.wake_matching(queue, |w| w.filter.matches(tags_code));
    }

    /// Wakes all waiters of a queue, for example when it is deleted.
    pub fn wake_all(&self, queue: &Queue) {
        self.wake_matching(queue, |_| true);
    }

    /// Lets consumers read up to a physical offset, and wakes those that wait for the records before it.
    pub fn confirm(&self, store: &Store, to: u64) {
        store.confirm(to, &mut |queue, tags_code| match tags_code {
            Some(tags_code) => self.wake(queue, tags_code),
            None => self.wake_all(queue),
        });
    }

    /// Makes the suspended pulls of a queue respond now, without messages.
    pub fn release(&self, queue: &Queue) {
        let elapsed = self.first_release.get_or_init(Instant::now).elapsed();
        self.last_release_us.fetch_max(elapsed.as_micros() as u64, Ordering::SeqCst);
        self.wake_all(queue);
    }

    /// Returns whether a pull is older than the last release, and must not be suspended again. The queue is not compared,
    /// because an early empty response is harmless.
    #[inline]
    pub fn is_released(&self, received_at: Instant) -> bool {
        self.first_release.get().is_some_and(|first| {
            received_at.saturating_duration_since(*first).as_micros() as u64
                <= self.last_release_us.load(Ordering::SeqCst)
        })
    }

    fn wake_matching(&self, queue: &Queue, wanted: impl Fn(&Waiter) -> bool) {
        let woken =
            self.take(queue, |waiters| waiters.extract_if(.., |_, w| wanted(w)).map(|(_, w)| w).collect());
        woken.iter().for_each(|waiter| waiter.wake_handle.wake());
    }

    /// Removes and returns the waiters of a queue that `from` extracts, and updates the counters.
    fn take(
        &self,
        queue: &Queue,
        from: impl FnOnce(&mut BTreeMap<Key, Waiter>) -> Vec<Waiter>,
    ) -> Vec<Waiter> {
        let mut queues = self.queues.lock();
        let Some(waiters) = queues.get_mut(&queue.uid) else { return Vec::new() };
        let taken = from(waiters);
        if waiters.is_empty() {
            queues.remove(&queue.uid);
        }

        queue.waiters.fetch_sub(taken.len(), Ordering::SeqCst);
        self.suspended.fetch_sub(taken.iter().filter(|waiter| waiter.counts).count(), Ordering::Relaxed);
        taken
    }

    /// Returns the number of suspended pulls.
    pub fn suspended(&self) -> usize {
        self.suspended.load(Ordering::Relaxed)
    }
}
