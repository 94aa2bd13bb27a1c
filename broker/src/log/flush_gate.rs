//! Keeps records from consumers until they are flushed, on a broker with synchronous flush and without controllers.
//! Otherwise a power cut could remove a message that a consumer has, and that consumer would skip the next message at
//! its offset. With controllers, the confirm offset already includes the flush.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use store::Store;

use crate::log::long_polling::SuspendedPulls;

/// Makes the store's confirm offset follow its flushed offset, while it is on.
pub struct FlushGate {
    store: Arc<Store>,
    pulls: Arc<SuspendedPulls>,
    /// Modified only under the lock.
    is_on: AtomicBool,
    /// Also held to confirm, which would limit reads again after the gate was turned off.
    lock: Mutex<()>,
}

impl FlushGate {
    /// Creates a gate that is off.
    pub fn new(store: Arc<Store>, pulls: Arc<SuspendedPulls>) -> FlushGate {
        FlushGate { store, pulls, is_on: AtomicBool::new(false), lock: Mutex::default() }
    }

    /// Returns whether new records become readable with their flush.
    #[inline]
    pub fn is_on(&self) -> bool {
        self.is_on.load(Ordering::SeqCst)
    }

    /// Turns the gate on or off. What is readable stays so.
    pub fn set(&self, is_on: bool) {
        let _guard = self.lock.lock();
        if is_on == self.is_on() {
            return;
        }

        if is_on {
            self.pulls.confirm(&self.store, u64::MAX);
            self.is_on.store(true, Ordering::SeqCst);
        } else {
            self.is_on.store(false, Ordering::SeqCst);
            self.store.confirm_all();
        }

        // An append in progress may have left the wake-up to the other mode.
        for (topic, _) in self.store.topics() {
            self.store.queues_of(&topic).iter().for_each(|queue| self.pulls.wake_all(queue));
        }
    }

    /// Lets consumers read up to a flushed offset.
    #[inline]
    pub fn on_flushed(&self, flushed: u64) {
        if self.is_on() && self.store.confirmed() < flushed {
            self.confirm(flushed);
        }
    }

    #[inline(never)]
    fn confirm(&self, flushed: u64) {
        let _guard = self.lock.lock();
        if self.is_on() {
            self.pulls.confirm(&self.store, flushed);
        }
    }
}
