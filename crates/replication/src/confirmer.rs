//! Where an elected master's [`SyncSet`] meets the store, the clock and those who wait for the confirmed offset.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use parking_lot::Mutex;
use store::Store;
use tokio::sync::{Notify, watch};

use crate::clock::now;
use crate::suspension::Clocks;
use crate::sync_set::{OwnEnd, SyncSet};

/// Moves a leader's `replicated` offset by the sync state set of its epoch.
pub struct Confirmer {
    store: Arc<Store>,
    /// There from the beginning of an epoch to the end of its term.
    leading: Mutex<Option<Leading>>,
    confirmed: watch::Sender<u64>,
    flushed_acks: AtomicBool,
    /// Older than any epoch: its first lease is asked for before it begins.
    clocks: Mutex<Clocks>,
    /// Notified when a follower comes or goes.
    pub followers_changed: Notify,
}

struct Leading {
    set: SyncSet,
    confirmed: u64,
    publish: Box<dyn Fn(u64) + Send>,
}

impl Confirmer {
    pub(crate) fn new(store: Arc<Store>, confirmed: watch::Sender<u64>) -> Confirmer {
        Confirmer {
            store,
            leading: Mutex::default(),
            confirmed,
            flushed_acks: AtomicBool::new(false),
            clocks: Mutex::new(Clocks::read()),
            followers_changed: Notify::new(),
        }
    }

    /// Begins an epoch. `publish` gets each confirmed offset before any answer leaves by it, so that whoever was
    /// acknowledged can read the message.
    pub fn begin(&self, set: SyncSet, publish: impl Fn(u64) + Send + 'static) {
        *self.leading.lock() = Some(Leading { set, confirmed: 0, publish: Box::new(publish) });
    }

    /// Nothing is confirmed from the return on.
    pub fn end(&self) {
        *self.leading.lock() = None;
    }

    /// Changes whether the own log counts as far as it is flushed, instead of written.
    pub fn set_flushed_acks(&self, flushed_acks: bool) {
        self.flushed_acks.store(flushed_acks, Ordering::SeqCst);
    }

    /// The own log has grown, or was flushed.
    pub fn on_log_moved(&self) {
        if self.flushed_acks.load(Ordering::SeqCst) {
            self.store.request_flush(self.store.written());
        }
        self.with(|_, _| ());
    }

    /// Acts on the set, and confirms what follows from that; `None` between epochs.
    pub fn with<T>(&self, act: impl FnOnce(&mut SyncSet, Instant) -> T) -> Option<T> {
        let mut leading = self.leading.lock();
        let leading = leading.as_mut()?;
        let written = self.store.written();
        let flushed_acks = self.flushed_acks.load(Ordering::SeqCst);
        let stored = if flushed_acks { self.store.flushed_offset() } else { written };
        // After the offsets: what is confirmed under a lease was written before it ran out.
        let now = now();
        let result = act(&mut leading.set, now);
        if leading.set.needs_lease() && self.clocks.lock().advance(Clocks::read()) {
            leading.set.on_resumed(crate::clock::now());
        }
        let confirmed = leading.set.confirm(OwnEnd { written, stored }, now);
        if confirmed > leading.confirmed {
            leading.confirmed = confirmed;
            (leading.publish)(confirmed);
            self.confirmed.send_replace(confirmed);
        }
        Some(result)
    }

    /// Returns the confirmed offset.
    pub(crate) fn confirmed(&self) -> u64 {
        *self.confirmed.borrow()
    }
}
