//! The failover state that the tasks of controller mode share with the rest of the broker.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Instant;

use protocol::bodies::failover::{Assignment, MemberId, Policy};
use tokio::sync::{Notify, watch};

pub(crate) const UNREGISTERED: &str = "not registered at the controllers";

/// The state of this member in a group whose master is elected.
#[derive(Default)]
pub struct Failover {
    /// Member id within the group.
    pub member: MemberId,
    /// Bytes truncated from the log because a master did not have them.
    pub truncated_bytes: AtomicU64,
    /// Requests forwarded to the master.
    pub forwarded: AtomicU64,
    /// The latest assignment from the controllers, and when it was requested.
    pub(crate) assignment: watch::Sender<Option<Accepted>>,
    /// Why the last request to controllers failed.
    pub(crate) last_error: watch::Sender<Option<String>>,
    pub(crate) replica_state: watch::Sender<ReplicaState>,
    /// Whether the route is [`Route::Local`]. An atomic copy, because every socket read checks it.
    pub(crate) is_open: AtomicBool,
    /// Number of connections between [`Failover::enter`] and [`Failover::leave`].
    pub(crate) entered: AtomicUsize,
    /// Set while the master accepts no requests during a handover.
    pub(crate) paused: watch::Sender<bool>,
    pub(crate) retirement: watch::Sender<Retirement>,
    /// Notified to send a heartbeat before it is due.
    pub(crate) heartbeat_now: Arc<Notify>,
    /// Whether this process has been the master or has caught up with one.
    pub(crate) caught_up: AtomicBool,
    /// Whether the controllers know that this process has caught up.
    pub(crate) is_known_caught_up: AtomicBool,
}

/// Routing and readiness of a member in its group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaState {
    /// Destination of requests that need the master.
    pub route: Route,
    /// When the route last changed to this variant.
    pub since: Instant,
    /// `Ok` if the member is in the sync state set and, as the master, can acknowledge writes. Otherwise the reason.
    pub ready: Result<(), String>,
    /// What heartbeats report.
    pub(crate) status: RoleStatus,
}

impl ReplicaState {
    pub(crate) fn new(route: Route, ready: Result<(), String>) -> ReplicaState {
        ReplicaState { route, since: Instant::now(), ready, status: RoleStatus::default() }
    }

    /// Returns the state of a member that has no master and is not ready.
    pub(crate) fn unavailable(reason: String) -> ReplicaState {
        ReplicaState::new(Route::Unavailable(reason.clone()), Err(reason))
    }
}

impl Default for ReplicaState {
    fn default() -> ReplicaState {
        ReplicaState::unavailable(UNREGISTERED.to_owned())
    }
}

/// Destination of requests that only the master serves.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Route {
    /// This member serves them.
    Local,
    /// They are forwarded to another member.
    Forward {
        /// Epoch in which that member is the master.
        epoch: u64,
        /// Its client address.
        address: String,
    },
    /// No master is available, for this reason.
    Unavailable(String),
}

/// An assignment that is in effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Accepted {
    /// The controllers' response.
    pub assignment: Arc<Assignment>,
    /// When its request was sent. A lease counts from then.
    pub sent: Instant,
}

/// Progress of a graceful shutdown.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Retirement {
    /// The member is not stopping.
    #[default]
    No,
    /// As the master, it must hand over.
    Requested,
    /// The handover has completed or was abandoned.
    Done,
}

/// The part of a member's standing that heartbeats report.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RoleStatus {
    /// The epoch in which the member can acknowledge writes.
    pub writable: Option<u64>,
    /// The epoch whose master is unreachable from the member.
    pub master_lost: Option<u64>,
}

impl Failover {
    /// Creates the state of a member that is not yet registered with the controllers.
    pub fn new(member: MemberId) -> Failover {
        Failover { member, ..Failover::default() }
    }

    /// Returns the latest assignment, or `None` while this member is not registered.
    pub fn assignment(&self) -> Option<Arc<Assignment>> {
        self.assignment.borrow().as_ref().map(|latest| latest.assignment.clone())
    }

    /// Returns the controllers' settings, or their defaults.
    pub fn policy(&self) -> Policy {
        self.assignment().map_or_else(Policy::default, |assignment| assignment.policy)
    }

    /// Returns whether the last request to the controllers succeeded.
    pub fn reaches_controllers(&self) -> bool {
        self.assignment().is_some() && self.last_error.borrow().is_none()
    }

    /// Returns whether this process has caught up with a master and was in the sync state set at its last assignment.
    /// Unlike readiness, this stays true while the group has no master.
    pub fn was_in_sync(&self) -> bool {
        self.caught_up.load(Ordering::SeqCst)
            && self.assignment().is_some_and(|latest| latest.group.set.contains(&self.member))
    }

    /// Records whether this process is known to have every message that was acknowledged because it was stored on this
    /// replica.
    pub(crate) fn set_caught_up(&self, caught_up: bool) {
        if self.caught_up.swap(caught_up, Ordering::SeqCst) != caught_up {
            self.send_heartbeat();
        }
    }

    /// Returns whether the controllers would elect this member without comparing logs.
    pub(crate) fn is_known_caught_up(&self) -> bool {
        self.is_known_caught_up.load(Ordering::SeqCst)
    }

    /// Triggers a heartbeat before it is due.
    pub fn send_heartbeat(&self) {
        self.heartbeat_now.notify_one();
    }

    /// Subscribes to the member's routing and readiness.
    pub fn replica_state(&self) -> watch::Receiver<ReplicaState> {
        self.replica_state.subscribe()
    }

    /// Returns whether the route is [`Route::Local`]. Lock-free.
    pub fn is_open(&self) -> bool {
        self.is_open.load(Ordering::SeqCst)
    }

    /// Returns whether this member serves requests as the master. If so, a handover waits until [`Failover::leave`] is
    /// called.
    pub fn enter(&self) -> bool {
        // Increment first: either this call sees the pause, or the handover sees the count.
        self.entered.fetch_add(1, Ordering::SeqCst);
        let is_open = self.is_open();
        if !is_open {
            self.leave();
        }
        is_open
    }

    /// Signals that everything accepted since [`Failover::enter`] is appended.
    pub fn leave(&self) {
        self.entered.fetch_sub(1, Ordering::SeqCst);
    }
}
