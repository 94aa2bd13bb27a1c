//! Bootstraps the controllers' Raft group. An empty controller never initializes itself, and the identity is recorded
//! before the command is sent. After that, empty disks mean lost state, which only an administrator may discard.

use manifest::cluster::ClusterStatus;
use serde_json::json;

use crate::desired::Desired;
use crate::hash::hash8;
use crate::labels::REBUILD_CONTROLLERS;
use crate::running::members::ObservedMembers;
use crate::step::{ControllerCommand, Step, WaitReason, Waiting};

/// The recorded state of the Raft group.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct RaftRecord {
    pub(crate) identity: Option<String>,
    pub(crate) initialized: bool,
}

impl RaftRecord {
    pub(crate) fn read(status: &ClusterStatus) -> RaftRecord {
        let known = status.controllers.as_ref();
        known
            .map(|known| RaftRecord { identity: known.identity.clone(), initialized: known.initialized })
            .unwrap_or_default()
    }
}

/// Returns the Raft state to record next.
pub(crate) fn decide_record(
    desired: &Desired,
    members: &ObservedMembers,
    recorded: &RaftRecord,
) -> RaftRecord {
    let cluster = &desired.observed.cluster;
    // This also adopts an unrecorded group, after the status was lost or with a predecessor's volumes.
    if let Some((_, leader)) = desired.leading_controller() {
        return RaftRecord { identity: leader.identity.clone(), initialized: true };
    }

    let is_free = recorded.identity.is_none()
        || cluster.annotations.get(REBUILD_CONTROLLERS) == recorded.identity.as_ref();
    if is_free && all_are_empty(desired, members) {
        let identity = hash8(&json!([cluster.uid, recorded.identity, desired.now.as_second()]));
        return RaftRecord { identity: Some(identity), initialized: false };
    }

    recorded.clone()
}

/// Sends the first controller the command to initialize the recorded Raft group. It then adds the others.
pub(crate) fn initialize(
    desired: &Desired,
    members: &ObservedMembers,
    recorded: &RaftRecord,
) -> Option<Step> {
    let identity =
        recorded.identity.clone().filter(|_| !recorded.initialized && all_are_empty(desired, members))?;
    let reason = format!("the controllers initialize Raft group {identity}");
    Some(Step::command(desired.names.controller(0), ControllerCommand::Initialize { identity }, reason))
}

/// Returns why the controllers cannot replace a failed master. Returns `None` if they can or are not needed.
pub(crate) fn cannot_elect(
    desired: &Desired,
    members: &ObservedMembers,
    recorded: &RaftRecord,
) -> Option<Waiting> {
    if desired.effective.controllers.is_none() || desired.spec().stopped {
        return None;
    }

    if desired.leading_controller().is_some() {
        let (group, known) =
            members.groups.keys().find_map(|group| Some((group, desired.outdated_epoch(*group)?)))?;
        let message = format!(
            "the controllers know epoch {known} of broker group {group} and its brokers a later one, so a \
             master that fails is not replaced; bring the current volumes of the controllers back, or \
             empty all of them and rebuild the state from the brokers' logs: gantry controllers rebuild"
        );
        return Some(Waiting::blocked(WaitReason::StateLost, message));
    }

    let waits = |message: &str| Waiting::pending(WaitReason::NoControllerLeader, message);
    let Some(identity) = recorded.identity.as_ref().filter(|_| recorded.initialized) else {
        return Some(waits(
            "the controllers are initialized when all of them run and respond to the operator",
        ));
    };

    let responses = desired.observed.controllers.values().filter_map(|response| response.known());
    let (empty, intact): (Vec<_>, Vec<_>) = responses.partition(|response| response.identity.is_none());
    let voters =
        intact.iter().map(|response| response.peers.values().filter(|peer| peer.voter).count()).max();
    let may_have_state = (0..members.controllers.workload.replicas()).count().saturating_sub(empty.len());

    let rebuild =
        format!("gantry controllers rebuild, or annotate this cluster with {REBUILD_CONTROLLERS}={identity}");
    let message = if all_are_empty(desired, members) {
        format!(
            "all controllers have lost their state; bring their volumes back, or rebuild it from the brokers' logs: {rebuild}"
        )
    } else if !empty.is_empty() && voters.is_some_and(|voters| may_have_state <= voters / 2) {
        format!(
            "a majority of the controllers have lost their state; bring their volumes back, or delete the volume claims and pods \
             of the others too and rebuild it from the brokers' logs: {rebuild}"
        )
    } else {
        return Some(waits("no controller is the leader of a majority: a master that fails is not replaced"));
    };
    Some(Waiting::blocked(WaitReason::StateLost, message))
}

/// Whether every controller reports an empty disk. One that does not respond may have state.
fn all_are_empty(desired: &Desired, members: &ObservedMembers) -> bool {
    let workload = &members.controllers.workload;
    let is_empty = |ordinal| desired.controller(ordinal).is_some_and(|response| response.identity.is_none());
    workload.replicas() > 0 && (0..workload.replicas().max(workload.highest())).all(is_empty)
}
