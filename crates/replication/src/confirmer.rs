//! Connects the [`SyncSet`] of a master in controller mode to the store and the clock, and publishes the confirm
//! offset.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use parking_lot::Mutex;
use store::Store;
use tokio::sync::{Notify, watch};

use crate::clock::now;
use crate::suspension::Clocks;
use crate::sync_set::{LocalOffsets, SyncSet};

/// Advances a master's replicated offset based on the sync state set of its epoch.
pub struct Confirmer {
    store: Arc<Store>,
    /// `Some` from the start of an epoch until the master's role ends.
    active: Mutex<Option<ActiveEpoch>>,
    confirmed: watch::Sender<u64>,
    flushed_acks: AtomicBool,
    /// Not part of the epoch's state, because an epoch's first lease is requested before the epoch begins.
    clocks: Mutex<Clocks>,
    /// Notified when a slave connects or disconnects.
    pub slaves_changed: Notify,
}

struct ActiveEpoch {
    set: SyncSet,
    confirmed: u64,
    publish: Box<dyn Fn(u64) + Send>,
}

impl Confirmer {
    pub(crate) fn new(store: Arc<Store>, confirmed: watch::Sender<u64>) -> Confirmer {
        Confirmer {
            store,
            active: Mutex::default(),
            confirmed,
            flushed_acks: AtomicBool::new(false),
            clocks: Mutex::new(Clocks::read()),
            slaves_changed: Notify::new(),
        }
    }

    /// Begins an epoch. `publish` gets each new confirm offset before any send is acknowledged up to it, so an
    /// acknowledged message is always readable.
    pub fn begin(&self, set: SyncSet, publish: impl Fn(u64) + Send + 'static) {
        *self.active.lock() = Some(ActiveEpoch { set, confirmed: 0, publish: Box::new(publish) });
    }

    /// Ends the epoch. Nothing more is confirmed after this returns.
    pub fn end(&self) {
        *self.active.lock() = None;
    }

    /// Sets whether the master's own log counts up to its flushed offset instead of its written offset.
    pub fn set_flushed_acks(&self, flushed_acks: bool) {
        self.flushed_acks.store(flushed_acks, Ordering::SeqCst);
    }

    /// Updates the confirm offset after the local log was appended to or flushed.
    pub fn on_log_moved(&self) {
        if self.flushed_acks.load(Ordering::SeqCst) {
            self.store.request_flush(self.store.written());
        }
        self.with(|_, _| ());
    }

    /// Runs `act` on the sync state set, then updates the confirm offset. Returns `None` between epochs.
    pub fn with<T>(&self, act: impl FnOnce(&mut SyncSet, Instant) -> T) -> Option<T> {
        let mut active = self.active.lock();
        let active = active.as_mut()?;

        let flushed_acks = self.flushed_acks.load(Ordering::SeqCst);
        // Read the flushed offset first, or an append and a flush in between could move it past `written`.
        let flushed = flushed_acks.then(|| self.store.flushed_offset());
        let written = self.store.written();
        let stored = flushed.unwrap_or(written);

        // Read the clock after the offsets, so that data confirmed under a lease was written before the lease expired.
        let now = now();
        let result = act(&mut active.set, now);
        if active.set.needs_lease() && self.clocks.lock().advance(Clocks::read()) {
            active.set.on_resumed(crate::clock::now());
        }

        let confirmed = active.set.confirm(LocalOffsets { written, stored }, now);
        if confirmed > active.confirmed {
            active.confirmed = confirmed;
            (active.publish)(confirmed);
            self.confirmed.send_replace(confirmed);
        }
        Some(result)
    }

    pub(crate) fn confirmed(&self) -> u64 {
        *self.confirmed.borrow()
    }
}
