//! Builds the status of a controller and its broker groups, and decides readiness.

use protocol::bodies::controller_status::{ControllerStatus, GroupStatus, MemberStatus};

use crate::controller::Controller;
use crate::election::{self, Decision};
use crate::liveness::{Liveness, View};
use crate::state::Group;

pub fn of(controller: &Controller) -> ControllerStatus {
    // Read first, so that a client that waits for the next revision misses no change.
    let revision = *controller.revision.borrow();
    let mut leads = controller.check_leader().is_ok();
    let describe = |(name, group): (&String, &Group)| {
        let status = controller.with_group(name, |liveness, view| of_group(liveness, view));
        leads &= status.is_ok();
        (name.clone(), status.unwrap_or_else(|_| replicated_status(group)))
    };

    ControllerStatus {
        groups: controller.node.state().groups.iter().map(describe).collect(),
        version: daemon::build::VERSION.to_owned(),
        node_id: controller.node.id(),
        identity: controller.node.identity(),
        leads,
        peers: controller.node.peers(),
        config_revision: controller.settings.revision(),
        revision,
        policy: controller.settings.live().policy,
    }
}

/// Returns a group's status, including the liveness data that only the leader has.
pub fn of_group(liveness: &Liveness, view: View<'_>) -> GroupStatus {
    let mut status = replicated_status(view.group);
    status.writable = liveness.is_writable(view);
    if let Decision::Blocked(why) = election::decide(&mut liveness.clone(), view) {
        status.waiting_for = Some(why);
    }

    for member in &mut status.members {
        member.alive = liveness.alive(view, member.member).is_some();
        member.log = liveness
            .last_heartbeat(view.group, member.member)
            .map(|last| last.heartbeat.log)
            .unwrap_or_default();
    }
    status
}

fn replicated_status(group: &Group) -> GroupStatus {
    let members = group.members.iter().map(|(id, member)| MemberStatus {
        member: *id,
        incarnation: member.incarnation,
        store_id: member.store_id.clone(),
        address: member.address.clone(),
        ..MemberStatus::default()
    });
    GroupStatus {
        state: group.state.clone(),
        members: members.collect(),
        last_failover: group.last_failover.clone(),
        ..GroupStatus::default()
    }
}

/// Succeeds if the controller is a voter in a Raft group that has a leader.
pub fn readiness(controller: &Controller) -> Result<(), &'static str> {
    let raft = controller.node.raft_status();
    let has_leader =
        if raft.is_leader { controller.check_leader().is_ok() } else { controller.node.leader().is_some() };

    if controller.settings.awaits_live() {
        Err("waiting for the live settings")
    } else if controller.node.identity().is_none() {
        Err("in no Raft group: waiting to be initialized, or to be added by a leader")
    } else if !raft.is_voter {
        Err("not a voter of the Raft group")
    } else if !has_leader {
        Err("no leader: a majority of the controllers must reach each other")
    } else {
        Ok(())
    }
}
