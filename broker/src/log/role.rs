//! The authoritative record of a broker's current role. Settings determine only the initial role. Each role lasts for
//! one role generation; connections, tables and the replication state outlive it.
//!
//! - [`link`]: a slave's connection to its master; [`applied`], [`local_offsets`]: how its tables differ from the master's
//! - [`failover`]: the member's state in controller mode

pub mod applied;
pub mod failover;
pub mod link;
pub mod local_offsets;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use protocol::bodies::failover::MemberId;
use replication::Master;
use store::RoleGeneration;
use tokio::sync::watch;

use self::link::SlaveLink;

/// The role that a broker is to assume. Ids are the broker ids in routes, where 0 is the master.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TargetRole {
    /// Accept messages and replicate the log to slaves.
    Master,
    /// Replicate from the master.
    Slave {
        /// The slave's id.
        id: i64,
    },
    /// Neither master nor slave, until a role is assigned.
    Idle {
        /// The broker id to use meanwhile.
        id: i64,
    },
}

/// The assignment that a target role is based on. A different grant starts a new role generation, even for the same
/// role. All zero without an assignment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RoleGrant {
    /// Epoch in which the member is the master or a slave.
    pub epoch: u64,
    /// The member's own incarnation.
    pub incarnation: u64,
}

/// Returns the broker id under which a member appears in routes while it is not the master.
pub fn slave_id(member: MemberId) -> i64 {
    i64::from(member) + 1
}

/// A broker's current role, with its side of the replication stream.
#[derive(Clone, Copy)]
pub enum Role<'b> {
    /// The master.
    Master(&'b Arc<Master>),
    /// A slave.
    Slave(&'b Arc<SlaveLink>),
    /// Neither master nor slave. Accepts no writes, but still serves reads.
    Idle,
}

/// A request to change to a target role.
#[derive(Debug, Clone, Copy)]
pub struct RoleRequest {
    /// Increases with every request.
    pub(super) number: u64,
    pub(crate) target_role: TargetRole,
    pub(crate) grant: RoleGrant,
}

/// The watermarks of a master's log when its role generation ended. Pending writes beyond them may be lost.
#[derive(Debug, Clone, Copy)]
pub(crate) struct GenerationEnd {
    pub generation: RoleGeneration,
    pub flushed: u64,
    /// Number of members that had the log up to `replicated`.
    pub members: usize,
    pub replicated: u64,
}

/// The current and the requested role of a broker.
pub struct RoleState {
    /// The request that is in effect.
    current: watch::Sender<RoleRequest>,
    /// Whether the broker is the master and not stepping down. An atomic copy, because every send checks it.
    is_master: AtomicBool,
    desired: watch::Sender<RoleRequest>,
    master: Arc<Master>,
    link: Arc<SlaveLink>,
    /// End of the last generation in which this broker was the master.
    last: Mutex<Option<GenerationEnd>>,
}

impl RoleState {
    /// Starts the first role generation.
    pub fn new(target_role: TargetRole, master: Arc<Master>, link: Arc<SlaveLink>) -> RoleState {
        let request = RoleRequest { number: 0, target_role, grant: RoleGrant::default() };
        RoleState {
            current: watch::Sender::new(request),
            is_master: AtomicBool::new(target_role == TargetRole::Master),
            desired: watch::Sender::new(request),
            master,
            link,
            last: Mutex::default(),
        }
    }

    /// Returns the current role. A master that is stepping down keeps it until its slaves have the rest of its log.
    pub fn current(&self) -> Role<'_> {
        match self.current.borrow().target_role {
            TargetRole::Master => Role::Master(&self.master),
            TargetRole::Slave { .. } => Role::Slave(&self.link),
            TargetRole::Idle { .. } => Role::Idle,
        }
    }

    /// Returns whether this broker is the master and not stepping down, and so accepts messages and table changes.
    /// Lock-free.
    pub fn is_master(&self) -> bool {
        self.is_master.load(Ordering::Relaxed)
    }

    /// Returns the broker id used in routes.
    pub fn id(&self) -> i64 {
        match self.current.borrow().target_role {
            TargetRole::Master => 0,
            TargetRole::Slave { id } | TargetRole::Idle { id } => id,
        }
    }

    /// Subscribes to role changes.
    pub fn changes(&self) -> watch::Receiver<RoleRequest> {
        self.current.subscribe()
    }

    /// Returns the master side of replication, which exists in every role.
    pub fn master(&self) -> &Arc<Master> {
        &self.master
    }

    /// Returns the slave side of replication, which exists in every role.
    pub fn link(&self) -> &Arc<SlaveLink> {
        &self.link
    }

    /// Requests a role and waits until it, or one requested later, is in effect. Requires `cluster::role::transition` to be running.
    pub async fn switch(&self, target_role: TargetRole) {
        let mut current = self.current.subscribe();
        let mut number = 0;
        self.desired.send_modify(|desired| {
            number = desired.number + 1;
            *desired = RoleRequest { number, target_role, grant: RoleGrant::default() };
        });
        // Cannot fail: `self` owns the sender.
        let _ = current.wait_for(|current| current.number >= number).await;
    }

    /// Requests the role that the controllers assigned, unless it is already requested. Does not wait.
    pub(crate) fn assign(&self, target_role: TargetRole, grant: RoleGrant) {
        self.desired.send_if_modified(|desired| {
            let is_new = (desired.target_role, desired.grant) != (target_role, grant);
            *desired = RoleRequest { number: desired.number + u64::from(is_new), target_role, grant };
            is_new
        });
    }

    /// Returns the grant on which the current role is based.
    pub fn grant(&self) -> RoleGrant {
        self.current.borrow().grant
    }

    /// Returns the end of the last generation in which this broker was the master.
    pub(crate) fn last_end(&self) -> Option<GenerationEnd> {
        *self.last.lock()
    }

    // ---- used by `cluster::role::transition` ----

    pub(crate) fn requests(&self) -> watch::Receiver<RoleRequest> {
        self.desired.subscribe()
    }

    pub(crate) fn target_role(&self) -> TargetRole {
        self.current.borrow().target_role
    }

    /// Completes a request for the role that is already in effect.
    pub(crate) fn confirm(&self, request: RoleRequest) {
        self.current.send_if_modified(|current| {
            std::mem::replace(&mut current.number, request.number) != request.number
        });
    }

    /// Makes the broker idle, because the previous role has ended and the requested one could not be assumed yet.
    pub(crate) fn pause(&self, requested: TargetRole) {
        // A promotion can fail after its epoch has begun. That epoch must not confirm the log of the next role.
        self.master.reset();

        let id = match requested {
            TargetRole::Slave { id } | TargetRole::Idle { id } => id,
            TargetRole::Master => self.id(),
        };
        self.current.send_modify(|current| current.target_role = TargetRole::Idle { id });
    }

    /// Stops accepting messages and table changes.
    pub(crate) fn step_down(&self) {
        self.is_master.store(false, Ordering::Relaxed);
    }

    /// Undoes a [`RoleState::step_down`] from before the broker served.
    pub(crate) fn resume(&self) {
        self.is_master.store(self.target_role() == TargetRole::Master, Ordering::Relaxed);
    }

    /// Records the final watermarks of a generation as the master. `members` is the number of replicas that writes
    /// required.
    pub(crate) fn on_end(&self, generation: RoleGeneration, flushed: u64, members: usize) {
        let replicated = *self.master.replicated().borrow();
        *self.last.lock() = Some(GenerationEnd { generation, flushed, members, replicated });
        // Wakes the responses that await replication.
        self.master.reset();
    }

    /// Starts a role. A master that has to finish a handover to another site never accepts writes.
    pub(crate) fn begin(&self, request: RoleRequest, is_handing_over: bool) {
        if let TargetRole::Slave { .. } = request.target_role {
            self.link.reset();
        }
        // Set this first, so that tasks woken by the role change find the broker accepting messages.
        self.is_master
            .store(request.target_role == TargetRole::Master && !is_handing_over, Ordering::Relaxed);
        self.current.send_replace(request);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::role::local_offsets::LocalOffsets;
    use replication::MasterConfig;
    use replication::sync_set::SyncSet;
    use store::disk::real::RealDisk;
    use store::{Epoch, Store, StoreConfig};

    #[test]
    fn failed_promotion_ends_its_epoch() {
        let dir = tempfile::tempdir().unwrap();
        let config = StoreConfig { segment_bytes: 4096, ..StoreConfig::new(dir.path()) };
        let store = Store::open(config, Arc::new(RealDisk)).unwrap();
        let master = Master::new(store, MasterConfig { elected: true, ..MasterConfig::default() });
        let link = SlaveLink::new(LocalOffsets::load(dir.path()).unwrap());
        let role = RoleState::new(TargetRole::Idle { id: 1 }, master, link);
        let confirmer = role.master().confirmer().unwrap();
        confirmer.begin(SyncSet::new(0, Epoch { epoch: 1, begin: 0 }, std::time::Instant::now()), |_| ());

        role.pause(TargetRole::Master);

        assert_eq!(confirmer.with(|set, _| set.epoch()), None);
    }
}
