//! Plans the number, settings and restarts of the controllers. The Raft leader adapts the group to the configured peer
//! list, one member at a time. A pod is removed only after it has left the group.

use super::claims::{delete_claim, grow, recreate_unbound};
use super::restarts::{PriorRestarts, hash_of_template, hold, restart_step};
use super::{outdated, volumes};
use crate::decisions::outcome::Outcome;
use crate::decisions::volumes::for_controller_storage;
use crate::desired::Desired;
use crate::object::Kind;
use crate::observed::ObservedPeer;
use crate::resources;
use crate::running::members::{ObservedMembers, child};
use crate::running::stored_config;
use crate::step::{Disruption, Step, WaitReason, Waiting};
use crate::topology::{ControllerTopology, VolumeTemplate};

/// Returns the current controller topology.
pub(crate) fn topology(
    desired: &Desired,
    members: &ObservedMembers,
    outcome: &mut Outcome,
) -> Option<ControllerTopology> {
    let effective = desired.effective.controllers.as_ref()?;
    let volumes = decide_volumes(desired, members)?;
    let wanted = effective.replicas;
    let all = &members.controllers;

    // After a stop, every controller that has a volume may still be needed for a quorum.
    let stored = all.claims.iter().filter(|(_, claim)| !claim.deleting).map(|(ordinal, _)| ordinal + 1).max();
    let current = match all.workload.replicas() {
        0 => stored.unwrap_or(0).max(all.workload.highest()),
        current => current,
    };
    let is_stored = |ordinal| all.claims.get(&ordinal).is_some_and(|claim| !claim.unbound);
    let may_shrink = raft_group_is_first(desired, wanted) || !(wanted..current).any(is_stored);
    let running = if may_shrink { wanted } else { current.max(wanted) };

    let listed =
        configured(desired, "controllerPeers").and_then(|list| u32::try_from(list.split(';').count()).ok());
    // The remaining controllers must form a quorum on their own.
    let peers = if (0..wanted).all(|ordinal| is_healthy(desired, members, ordinal)) {
        wanted
    } else {
        listed.unwrap_or(running).clamp(wanted, running)
    };

    let replicas = if !desired.spec().stopped {
        running
    } else if members.has_brokers() {
        all.workload.set.map_or(all.workload.highest(), |set| set.replicas)
    } else {
        0
    };
    if replicas > wanted && !desired.spec().stopped {
        let message =
            format!("controllers scale from {replicas} to {wanted} when the others have left the Raft group");
        outcome.waiting.push(Waiting::pending(WaitReason::ScalingIn, message));
    }

    outcome.waiting.extend(
        volumes
            .waiting
            .map(|waiting| Waiting { message: for_controller_storage(&waiting.message), ..waiting }),
    );

    Some(ControllerTopology {
        replicas,
        peers,
        addressed: running.max(all.workload.highest()),
        min_in_sync_replicas: min_in_sync(desired, members, effective.min_in_sync_replicas),
        volume: volumes.template,
    })
}

/// Returns the steps that change the controllers' volumes.
pub(crate) fn update_volumes(
    desired: &Desired,
    members: &ObservedMembers,
    outcome: &mut Outcome,
) -> Vec<Step> {
    let Some(volumes) = decide_volumes(desired, members) else { return Vec::new() };

    let mut steps = recreate_unbound(&members.controllers, &volumes);
    steps.extend(grow(&members.controllers, desired.names.controllers(), &volumes, outcome));
    steps
}

fn decide_volumes(desired: &Desired, members: &ObservedMembers) -> Option<volumes::Volumes> {
    let spec = desired.effective.controllers.as_ref().and(desired.spec().controllers_in_effect())?;
    Some(volumes::decide_group(desired, &members.controllers, &VolumeTemplate::of_controllers(&spec.storage)))
}

/// Returns the `minInSyncReplicas` to configure. It is raised only when every group has that many members in sync,
/// because it would block their writes otherwise.
fn min_in_sync(desired: &Desired, members: &ObservedMembers, wanted: u32) -> u32 {
    let running =
        || members.groups.values().map(|group| &group.workload).filter(|workload| workload.replicas() > 0);
    let smallest = || running().map(|workload| workload.replicas()).min().unwrap_or(wanted);
    let before = configured(desired, "minInSyncReplicas")
        .and_then(|min_in_sync| min_in_sync.parse().ok())
        .unwrap_or_else(smallest);
    let in_sync =
        running().filter_map(|workload| u32::try_from(workload.ready().count()).ok()).min().unwrap_or(0);
    wanted.min(before.max(in_sync)).max(1)
}

fn configured(desired: &Desired, key: &str) -> Option<String> {
    let observed = child(desired, Kind::ConfigMap, &desired.names.controllers_live_config())?;
    stored_config::read(&observed.json, &desired.names.controller(0))?.remove(key)
}

/// Returns the leader's view of a controller that responded.
pub(crate) fn peer(desired: &Desired, ordinal: u32) -> Option<ObservedPeer> {
    desired.leading_controller()?.1.peers.get(&desired.controller(ordinal)?.node_id).copied()
}

/// Whether a controller currently counts towards the quorum.
pub(crate) fn is_healthy(desired: &Desired, members: &ObservedMembers, ordinal: u32) -> bool {
    members.controllers.workload.is_ready(ordinal)
        && peer(desired, ordinal).is_some_and(|peer| peer.voter && peer.caught_up)
}

/// Whether the Raft group consists of exactly the first `count` controllers, and one of them is the leader.
fn raft_group_is_first(desired: &Desired, count: u32) -> bool {
    let leader = desired.leading_controller();
    leader.is_some_and(|(ordinal, leader)| ordinal < count && u32::try_from(leader.peers.len()) == Ok(count))
        && (0..count).all(|ordinal| peer(desired, ordinal).is_some_and(|peer| peer.voter))
}

/// Deletes the PVC of a controller that has left the Raft group. It cannot be reused, because a later controller joins
/// as a new member.
pub(crate) fn remove_claim(desired: &Desired, members: &ObservedMembers) -> Option<Step> {
    let wanted = desired.effective.controllers.as_ref()?.replicas;
    let all = &members.controllers;
    let have_left = all.workload.replicas() == wanted
        && all.workload.highest() <= wanted
        && raft_group_is_first(desired, wanted);
    let (_, claim) = all.claims.range(wanted..).find(|(_, claim)| have_left && !claim.deleting)?;
    let reason = format!("volume claim {} is deleted with its controller; it holds no messages", claim.name);
    Some(Step::new(Disruption::MemberLoss, delete_claim(claim), reason))
}

/// Plans controller restarts: one at a time while all others are healthy, and the leader last. `before` is the result
/// for the name servers.
pub(crate) fn plan_restarts(
    desired: &Desired,
    members: &ObservedMembers,
    before: PriorRestarts,
    outcome: &mut Outcome,
) -> PriorRestarts {
    let workload = &members.controllers.workload;
    let Some(set) = workload.set.filter(|_| !desired.spec().stopped) else { return before };
    let Some(spec) = desired.spec().controllers_in_effect() else { return before };

    let template = resources::controllers::template(desired, spec);
    let pods = workload.pods.range(..set.replicas);
    let outdated: Vec<_> = pods
        .filter_map(|(ordinal, pod)| Some((*ordinal, *pod, outdated::reason(pod, &template, false)?)))
        .collect();
    let replicas = (0..set.replicas).count();
    outcome.rollout.total += replicas;
    outcome.rollout.outdated += outdated.len();

    let leader = desired.leading_controller().map(|(ordinal, _)| ordinal);
    let next = outdated
        .iter()
        .min_by_key(|(ordinal, ..)| (is_healthy(desired, members, *ordinal), Some(*ordinal) == leader));
    let Some((ordinal, pod, reason)) = next else { return before };
    if !matches!(before, PriorRestarts::Idle) {
        return before;
    }

    if let Some(hold) = hold(desired).filter(|_| outdated.len() == replicas && pod.ready) {
        outcome.waiting.push(hold);
        return PriorRestarts::Idle;
    }
    if !set.settled || set.template != Some(hash_of_template(&template)) {
        return PriorRestarts::InProgress(None);
    }

    // A controller that is failing or is not a Raft member does not count towards the quorum, and a restart may fix it.
    let broken = outdated.iter().find(|(ordinal, pod, _)| {
        let is_empty = desired.controller(*ordinal).is_some_and(|response| response.identity.is_none());
        !pod.ready && !pod.terminating && (pod.failure_reason.is_some() || is_empty)
    });
    if let Some((_, pod, reason)) = broken {
        outcome.rollout.current = Some(pod.name.clone());
        return PriorRestarts::InProgress(Some(restart_step(pod, true, Disruption::MemberLoss, reason)));
    }

    let unhealthy = (0..set.replicas).find(|other| other != ordinal && !is_healthy(desired, members, *other));
    if let Some(other) = unhealthy {
        let message =
            format!("{} has not caught up with the other controllers", desired.names.controller(other));
        outcome.waiting.push(Waiting::pending(WaitReason::RollingOut, message));
        return PriorRestarts::InProgress(None);
    }

    outcome.rollout.current = Some(pod.name.clone());
    PriorRestarts::InProgress(
        (!pod.terminating).then(|| restart_step(pod, false, Disruption::MemberLoss, reason)),
    )
}
