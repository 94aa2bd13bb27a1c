//! Derives a member's standing in its group from its assignment, and decides when the controllers must hear of it at
//! once. Does no I/O. The broker drives it in `monitor`, and the simulation in `tests/sim/member.rs`.

use std::time::Instant;

use protocol::bodies::failover::{Assignment, MemberId};
use replication::sync_set::{SetChange, Stalled, SyncSet};

use super::decide::decide_target_role;
use crate::log::role::TargetRole;
use crate::log::role::failover::{Accepted, RoleStatus};

/// Whether a member can do the work of its assigned role.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// It has no assignment.
    Unregistered,
    /// No running process is elected.
    WithoutMaster,
    /// It is elected, and has not begun the epoch yet.
    TakingOver,
    /// It is the master, and can acknowledge writes or has a reason why not.
    Master(Result<(), Stalled>),
    /// Another member is elected.
    Slave {
        /// Whether it has found that master unreachable.
        is_master_lost: bool,
    },
}

/// The role that a member has now. It follows the assignment with a delay.
#[derive(Debug, Clone, Copy)]
pub enum Acting {
    /// A master whose epoch has begun.
    Master {
        /// That epoch.
        epoch: u64,
        /// The result of [`SyncSet::check_writable`].
        writable: Result<(), Stalled>,
    },
    /// A slave whose last attempt to replicate found the master unreachable.
    CutOff {
        /// The epoch of its role.
        epoch: u64,
    },
    /// Anything else.
    Other,
}

impl Acting {
    /// Describes a master by its sync state set.
    pub fn master(set: &SyncSet, now: Instant) -> Acting {
        Acting::Master { epoch: set.epoch(), writable: set.check_writable(now) }
    }
}

/// Remembers what a member has last had to tell the controllers.
#[derive(Debug, Default)]
pub struct Tracker {
    change: Option<SetChange>,
    status: RoleStatus,
    has_news: bool,
}

impl Tracker {
    /// Records the result of [`advance_set`]; `None` unless the member is the master.
    pub fn on_change(&mut self, change: Option<SetChange>) {
        self.has_news |= change != self.change;
        self.change = change;
    }

    /// Returns the member's standing, and records it.
    pub fn on_role(&mut self, member: MemberId, assignment: Option<&Assignment>, acting: Acting) -> Standing {
        let standing = assignment.map_or(Standing::Unregistered, |latest| decide(member, latest, acting));
        let epoch = assignment.map(|latest| latest.group.epoch);
        let status = RoleStatus {
            writable: epoch.filter(|_| standing == Standing::Master(Ok(()))),
            master_lost: epoch.filter(|_| standing == Standing::Slave { is_master_lost: true }),
        };

        self.has_news |= status != self.status;
        self.status = status;
        standing
    }

    /// Returns what heartbeats report of the last standing.
    pub fn status(&self) -> RoleStatus {
        self.status
    }

    /// Returns whether anything has changed since the last call that needs a heartbeat at once.
    pub fn take_news(&mut self) -> bool {
        std::mem::take(&mut self.has_news)
    }
}

/// Applies an assignment to a master's sync state set.
pub fn inform_set(set: &mut SyncSet, accepted: &Accepted) {
    set.on_assignment(&accepted.assignment, accepted.sent);
    set.on_unfit(&accepted.assignment.unfit);
}

/// Drives the timers of a master's sync state set, and returns the change that it wants. The latest assignment may have
/// arrived before the epoch began, so it is applied again.
pub fn advance_set(set: &mut SyncSet, latest: Option<&Accepted>, now: Instant) -> Option<SetChange> {
    if let Some(latest) = latest {
        inform_set(set, latest);
    }
    set.on_tick(now);
    set.decide_change(now)
}

fn decide(member: MemberId, assignment: &Assignment, acting: Acting) -> Standing {
    let assigned = assignment.group.epoch;
    match (decide_target_role(member, assignment).0, acting) {
        (TargetRole::Master, Acting::Master { epoch, writable }) if epoch == assigned => {
            Standing::Master(writable)
        }
        (TargetRole::Master, _) => Standing::TakingOver,
        (TargetRole::Slave { .. }, acting) => Standing::Slave {
            is_master_lost: matches!(acting, Acting::CutOff { epoch } if epoch == assigned),
        },
        (TargetRole::Idle { .. }, _) => Standing::WithoutMaster,
    }
}
