//! State of a slave's link to its master, shared with the rest of the broker: addresses, connectivity, readiness and
//! counters.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use protocol::bodies::disk_usage::Released;
use replication::{ProgressSnapshot, SlaveProgress};
use store::Store;
use store::retention::Keep;
use tokio::sync::watch;

use super::applied::Applied;
use super::local_offsets::LocalOffsets;
use crate::base::clock::now_ms;

/// A slave's link to its master, as seen by requests, probes and metrics. Every broker has one, regardless of its role.
pub struct SlaveLink {
    state: watch::Sender<LinkState>,
    progress: Arc<SlaveProgress>,
    /// Offsets committed on this slave that the master does not have yet.
    pub local_offsets: LocalOffsets,
    /// Progress in applying the master's table changes.
    pub applied: Applied,
    pub(crate) counts: Counts,
    master_begin: AtomicU64,
    /// What the master has last said about its readers.
    released: Mutex<Released>,
}

/// Addresses, connectivity and readiness of the link.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LinkState {
    /// Last reported `host:port` of the master for requests. Retained when no master is reported any more.
    pub master_address: Option<String>,
    /// Last reported `host:port` of the master for replication.
    pub master_ha_address: Option<String>,
    /// Whether the last registration named a master.
    pub registered_master: bool,
    /// Whether the replication stream is up.
    pub connected: bool,
    /// Whether the last attempt to replicate found the master unreachable.
    pub lost: bool,
    /// Reason why the slave is not ready, or `None` if it is. Reflects the last contact with the master.
    pub not_ready: Option<String>,
}

impl LinkState {
    fn unknown() -> LinkState {
        LinkState {
            not_ready: Some("the master has not been reached yet".to_owned()),
            ..LinkState::default()
        }
    }
}

/// Link events since startup.
#[derive(Debug, Default)]
pub(crate) struct Counts {
    pub joins: AtomicU64,
    pub rejections: AtomicU64,
    pub log_resets: AtomicU64,
}

impl SlaveLink {
    /// Creates a link with no known master.
    pub fn new(local_offsets: LocalOffsets) -> Arc<SlaveLink> {
        Arc::new(SlaveLink {
            state: watch::Sender::new(LinkState::unknown()),
            progress: SlaveProgress::new(),
            local_offsets,
            applied: Applied::default(),
            counts: Counts::default(),
            master_begin: AtomicU64::new(u64::MAX),
            released: Mutex::default(),
        })
    }

    /// Clears the master's address and the table sync progress, before replicating from another master.
    pub(crate) fn reset(&self) {
        self.applied.set_synced_to(0);
        self.master_begin.store(u64::MAX, Ordering::Relaxed);
        self.on_released(None);
        self.change(|state| *state = LinkState::unknown());
    }

    /// Returns whether there is a master to redirect clients to: replication is up, or the last registration named one.
    pub fn master_is_alive(&self) -> bool {
        let state = self.state.borrow();
        state.connected || state.registered_master
    }

    /// Checks that the slave was caught up at its last contact with the master.
    ///
    /// # Errors
    /// The reason, as shown by `/readyz`.
    pub fn readiness(&self) -> Result<(), String> {
        self.state.borrow().not_ready.clone().map_or(Ok(()), Err)
    }

    /// Returns a snapshot of the link's state.
    pub fn state(&self) -> LinkState {
        self.state.borrow().clone()
    }

    /// Notifies of every change of [`LinkState`], readiness included.
    pub fn changes(&self) -> watch::Receiver<LinkState> {
        self.state.subscribe()
    }

    /// Returns the replication progress: offsets, bytes and timestamps.
    pub fn progress(&self) -> &Arc<SlaveProgress> {
        &self.progress
    }

    /// Returns the start of the master's log at the last contact, or `None` before the first contact.
    pub fn master_begin(&self) -> Option<u64> {
        Some(self.master_begin.load(Ordering::Relaxed)).filter(|begin| *begin != u64::MAX)
    }

    /// Returns whether the master is known to have older segments than `store`.
    pub fn lacks_segments(&self, store: &Store) -> bool {
        self.master_begin().is_some_and(|begin| begin < store.begin())
    }

    /// Records the start of the master's log. If that master was elected, this replica may succeed it, and so retains
    /// at least as much, regardless of its own clock.
    pub(crate) fn on_master_begin(&self, store: &Store, begin: u64, is_elected: bool) {
        self.master_begin.store(begin, Ordering::Relaxed);
        if is_elected {
            store.set_keep(Keep::From(begin));
        }
    }

    /// Records how much of the log the master's readers have released. An earlier release, a Java master and one that
    /// deletes unread messages report nothing.
    pub(crate) fn on_released(&self, released: Option<Released>) {
        *self.released.lock() = released.unwrap_or_default();
    }

    /// Returns how much of the log this slave may delete. That is at least what its master has deleted.
    pub fn released(&self) -> Released {
        let begin = self.master_begin().unwrap_or(0);
        let Released { consumed_end, expirable_end } = *self.released.lock();
        Released { consumed_end: consumed_end.max(begin), expirable_end: expirable_end.max(begin) }
    }

    /// Triggers the slave to re-evaluate its master's address.
    pub(crate) fn wake(&self) {
        self.state.send_modify(|_| ());
    }

    /// Returns how often the slave has joined its master.
    pub fn joins(&self) -> u64 {
        self.counts.joins.load(Ordering::Relaxed)
    }

    /// Returns how often replication was blocked by an error that an administrator must fix.
    pub fn rejections(&self) -> u64 {
        self.counts.rejections.load(Ordering::Relaxed)
    }

    /// Returns how often the slave discarded its log and replicated from the start.
    pub fn log_resets(&self) -> u64 {
        self.counts.log_resets.load(Ordering::Relaxed)
    }

    /// Records the master, if any, that a name server returned for a registration.
    pub fn on_registered(&self, master: Option<Addresses>) {
        self.change(|state| {
            state.registered_master = master.is_some();
            if let Some(master) = master {
                master.put(state);
            }
        });
    }

    /// Records the addresses that the master announced with EXCHANGE_BROKER_HA_INFO (906).
    pub fn on_announced(&self, master: Addresses) {
        self.change(|state| master.put(state));
    }

    /// Modifies the state. Watchers are notified only if it changed.
    pub(crate) fn change(&self, change: impl FnOnce(&mut LinkState)) {
        self.state.send_if_modified(|state| {
            let before = state.clone();
            change(state);
            *state != before
        });
    }
}

/// Returns how long the slave had been lagging at its last contact with the master, or the time since startup if it
/// never caught up.
pub fn lag_time(progress: &ProgressSnapshot, boot_ms: i64) -> Duration {
    match (progress.last_contact, progress.caught_up_at) {
        (Some(contact), Some(caught_up)) => contact.saturating_duration_since(caught_up),
        _ => Duration::from_millis((now_ms() - boot_ms).max(0) as u64),
    }
}

/// Addresses of a master.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Addresses {
    /// Address for requests.
    pub address: String,
    /// Address for replication, if known.
    pub ha_address: Option<String>,
}

impl Addresses {
    fn put(self, state: &mut LinkState) {
        state.master_address = Some(self.address);
        if self.ha_address.is_some() {
            state.master_ha_address = self.ha_address;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn link() -> Arc<SlaveLink> {
        SlaveLink::new(LocalOffsets::load(tempfile::tempdir().unwrap().path()).unwrap())
    }

    #[test]
    fn unregistered_master_is_remembered_but_not_alive() {
        let link = link();
        assert!(!link.master_is_alive());
        let ha_address = Some("m:2".to_owned());
        link.on_registered(Some(Addresses { address: "m:1".to_owned(), ha_address: ha_address.clone() }));
        assert!(link.master_is_alive());
        let mut changes = link.changes();
        link.on_registered(None);
        assert!(changes.has_changed().unwrap() && !link.master_is_alive());
        let state = changes.borrow_and_update().clone();
        assert_eq!((state.master_address.as_deref(), state.master_ha_address), (Some("m:1"), ha_address));
        link.on_registered(None);
        assert!(!changes.has_changed().unwrap(), "nothing is different");
        link.change(|state| state.connected = true);
        assert!(link.master_is_alive());
    }

    #[test]
    fn a_slave_is_not_ready_before_its_first_contact() {
        let link = link();
        assert_eq!(link.readiness(), Err("the master has not been reached yet".to_owned()));
        link.change(|state| state.not_ready = None);
        assert_eq!(link.readiness(), Ok(()));
    }
}
