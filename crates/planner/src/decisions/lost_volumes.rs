//! Reports and replaces volumes without which their pods cannot start: those that are gone, and those on a node that no
//! longer exists. The claim is deleted and then the pod, so that both are recreated empty.
//!
//! The disk of a deleted node may still be readable. `onLostVolume: Replace` therefore gives it up only while the other
//! members are known to have everything that it has.

use manifest::cluster::LostVolume;

use super::claims::delete_claim;
use super::controllers::is_healthy;
use super::topology::{discard_instructions, is_discarded, is_discarded_by_name};
use crate::decisions::outcome::Outcome;
use crate::desired::Desired;
use crate::observed::{ObservedPod, ObservedPvc};
use crate::running::members::{ObservedGroup, ObservedMembers};
use crate::running::volumes::VolumeNode;
use crate::step::{Action, Disruption, Step, WaitReason, Waiting};

/// Returns the next step of a replacement, and reports the lost volumes that need an administrator.
pub(crate) fn replace(desired: &Desired, members: &ObservedMembers, outcome: &mut Outcome) -> Option<Step> {
    let mut steps = Vec::new();
    let mut report =
        |message: String| outcome.waiting.push(Waiting::blocked(WaitReason::VolumeLost, message));

    for (index, group) in &members.groups {
        for (ordinal, claim, loss) in lost_claims(desired, group) {
            let is_allowed = is_discarded_by_name(desired, group, *index, ordinal)
                || (is_discarded(desired, group, *index, ordinal)
                    && (claim.lost || master_has_everything(desired, group, *index)));
            if is_allowed {
                steps.extend(next_step(claim, group.workload.pods.get(&ordinal).copied(), &loss));
            } else {
                let discard = discard_instructions(desired, group, *index, ordinal);
                report(format!("{loss}; restore it, or discard its data: {discard}"));
            }
        }
    }

    let controllers = &members.controllers;
    for (ordinal, claim, loss) in lost_claims(desired, controllers) {
        if !has_healthy_majority(desired, members) {
            report(format!(
                "{loss}, and no majority of the controllers is known to have their state; restore it, or see \
                 docs/operate/failover.md#rebuild-the-controllers"
            ));
        } else if desired.spec().brokers.storage.on_lost_volume == LostVolume::Replace {
            steps.extend(next_step(claim, controllers.workload.pods.get(&ordinal).copied(), &loss));
        } else {
            report(format!(
                "{loss}; restore it, or delete the claim and its pod: an empty controller copies from the others"
            ));
        }
    }

    let mut all = members.groups.values().chain([controllers]);
    steps.into_iter().next().or_else(|| all.find_map(recreate_pod_without_claim))
}

/// Returns each lost claim with its ordinal and a description of the loss.
fn lost_claims<'a>(
    desired: &Desired,
    group: &ObservedGroup<'a>,
) -> impl Iterator<Item = (u32, &'a ObservedPvc, String)> {
    group.claims.iter().filter_map(|(ordinal, claim)| {
        let what = match desired.volume_node(claim) {
            _ if claim.lost => "is gone".to_owned(),
            VolumeNode::Deleted(node) => format!("is on node {node}, which no longer exists"),
            VolumeNode::NotMissed | VolumeNode::Unknown => return None,
        };
        Some((*ordinal, *claim, format!("the volume of claim {} {what}", claim.name)))
    })
}

/// Whether the master, or the archive of a standby, is known to have every acknowledged message.
fn master_has_everything(desired: &Desired, group: &ObservedGroup, index: u32) -> bool {
    if group.follows {
        return true;
    }

    // The pod of a master whose node has just failed too is still ready.
    let response = group.master().ordinal().and_then(|master| group.responses.get(&master));
    if !response.is_some_and(|response| response.master && response.ready) {
        return false;
    }
    if !desired.is_controller_mode(index) {
        return true;
    }

    let was_lossy = desired.observed.cluster.status.lossy_failover.is_some();
    desired.election(index).is_some_and(|election| {
        !was_lossy && election.last_failover.as_ref().is_none_or(|last| !last.possible_loss)
    })
}

/// Whether a majority of the controllers are voters that have the leader's log.
fn has_healthy_majority(desired: &Desired, members: &ObservedMembers) -> bool {
    let Some((_, leader)) = desired.leading_controller() else { return false };
    let voters = leader.peers.values().filter(|peer| peer.voter).count();
    let ordinals = members.controllers.workload.pods.keys();
    ordinals.filter(|ordinal| is_healthy(desired, members, **ordinal)).count() > voters / 2
}

fn next_step(claim: &ObservedPvc, pod: Option<&ObservedPod>, loss: &str) -> Option<Step> {
    if !claim.deleting {
        let reason = format!("{loss}; its data is discarded");
        let step = Step::new(Disruption::DataRemoval, delete_claim(claim), reason);
        return Some(Step { event: Some("VolumeReplaced"), ..step });
    }

    // Kubernetes does not remove a PVC while a scheduled pod refers to it.
    pod.filter(|pod| !pod.terminating && !pod.ready).map(recreate)
}

/// Recreates a pod that was never scheduled and whose claim has been removed. A StatefulSet creates the claim with the
/// pod. The scheduler must name the claim, because one that lacks the cluster's label is not observed either.
fn recreate_pod_without_claim(group: &ObservedGroup) -> Option<Step> {
    let misses_claim = |pod: &ObservedPod| {
        let missing = format!("persistentvolumeclaim \"{}\"", pod.claim());
        pod.is_unschedulable() && pod.scheduler_message.as_ref().is_some_and(|text| text.contains(&missing))
    };
    let mut pods = group.workload.pods.iter().filter(|(ordinal, _)| !group.claims.contains_key(ordinal));
    let (_, pod) = pods.find(|(_, pod)| !pod.terminating && misses_claim(pod))?;
    Some(recreate(pod))
}

fn recreate(pod: &ObservedPod) -> Step {
    let reason = format!("{} waits for a volume that is gone", pod.name);
    Step::new(Disruption::MemberLoss, Action::delete_pod(pod), reason)
}
