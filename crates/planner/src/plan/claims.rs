//! Plans steps that resize, annotate, recreate and delete PVCs.

use manifest::cluster::WhenScaled;
use serde_json::json;

use super::shaping::{AllVolumes, how_to_give_up, is_given_up};
use super::{Outcome, volumes};
use crate::desired::Desired;
use crate::facts::{ClaimFacts, StoreState};
use crate::labels::{ADOPT, CLUSTER_UID, STORE_ID};
use crate::seen::{Seen, SeenGroup};
use crate::step::{Action, Class, Step, Waiting};
use manifest::cluster::status::GroupState;

pub(super) fn grow(group: &ObservedGroup, name: String, volumes: &volumes::Volumes, outcome: &mut Outcome) {
    for (name, patch) in &volumes.patches {
        let Some(claim) = group.claims.values().find(|claim| claim.name == *name) else { continue };
        let action = Action::PatchClaim { claim: name.clone(), uid: claim.uid.clone(), patch: patch.clone() };
        let reason = format!("volume claim {name} is to be as the manifest says");
        outcome.steps.push(Step { event: Some("VolumeResized"), ..Step::quiet(action, reason) });
    }
    let claims = group.claims.values();
    let pending = claims.filter(|claim| {
        let capacity = claim.capacity.as_deref().and_then(manifest::units::parse_quantity);
        let requested = manifest::units::parse_quantity(&claim.requested);
        claim.file_system_resize_pending.is_some() || (capacity.is_some() && capacity < requested)
    });
    outcome.resizing.extend(pending.map(|claim| claim.name.clone()));
    if let Some(set) = group.workload.set.filter(|set| volumes.recreate_set && !set.object.deleting) {
        let reason = format!("{name} is made again for other volumes; its pods go on");
        let uid = set.object.uid.clone();
        outcome.steps.push(Step::non_disruptive(Action::OrphanStatefulSet { name, uid }, reason));
    }
}

/// Deletes unbound PVCs whose request is outdated. This happens while their StatefulSet is absent, because it creates
/// missing PVCs from its template only when it is created.
pub(super) fn recreate_unbound(group: &ObservedGroup, volumes: &volumes::Volumes, outcome: &mut Outcome) {
    for claim in group.claims.values().filter(|claim| volumes.recreate_claims.contains(&claim.name)) {
        let reason =
            format!("volume claim {} never had a volume; it is recreated to match the manifest", claim.name);
        let (name, uid) = (claim.name.clone(), claim.uid.clone());
        let resource_version = Some(claim.resource_version.clone());
        outcome
            .steps
            .push(Step::non_disruptive(Action::DeleteClaim { claim: name, uid, resource_version }, reason));
    }
}

/// Takes the volumes of the cluster of that uid over, before anything else is recorded or made.
pub(super) fn take_back(desired: &Desired, seen: &Seen, earlier: &str, outcome: &mut Outcome) {
    let claims = seen.groups.values().flat_map(|group| group.claims.values());
    for claim in claims.filter(|claim| claim.annotations.get(CLUSTER_UID).is_some_and(|uid| uid == earlier)) {
        let patch = json!({ "metadata": { "annotations": { CLUSTER_UID: desired.facts.cluster.uid } } });
        let action = Action::PatchClaim { claim: claim.name.clone(), uid: claim.uid.clone(), patch };
        let reason = format!(
            "volume claim {} is of the cluster that had this name and shape before (uid {earlier}): it goes on with its \
             messages",
            claim.name
        );
        outcome.steps.push(Step { event: Some("VolumesTakenBack"), ..Step::non_disruptive(action, reason) });
    }
}

pub(super) fn delete_claim(claim: &ObservedPvc) -> Action {
    Action::DeleteClaim { claim: claim.name.clone(), uid: claim.uid.clone(), resource_version: None }
}

/// Notes on claims whose they are and which store is on them, so that the next cluster knows.
pub(super) fn note_on_claims(desired: &Desired, seen: &Seen, volumes: &AllVolumes, outcome: &mut Outcome) {
    let uid = &desired.facts.cluster.uid;
    for (index, group) in &seen.groups {
        let goes = |claim: &ClaimFacts| volumes.get(index).is_some_and(|all| all.anew.contains(&claim.name));
        for (ordinal, claim) in group.claims.iter().filter(|(_, claim)| !claim.deleting && !goes(claim)) {
            let mut notes = json!({});
            let of = claim.annotations.get(CLUSTER_UID);
            let adopted = of == desired.facts.cluster.annotations.get(ADOPT);
            if of != Some(uid) && (of.is_none() || adopted || claim.unbound) {
                notes[CLUSTER_UID] = json!(uid);
            }
            let response = group
                .responses
                .get(ordinal)
                .filter(|response| response.store == StoreState::Ok && response.ready);
            let store = response.and_then(|response| response.store_id.as_ref());
            if store.is_some() && claim.annotations.get(STORE_ID) != store {
                annotations[STORE_ID] = json!(store);
            }
            if notes != json!({}) {
                let action = Action::PatchClaim {
                    claim: claim.name.clone(),
                    uid: claim.uid.clone(),
                    patch: json!({ "metadata": { "annotations": notes } }),
                };
                outcome.steps.push(Step::quiet(action, format!("whose volume claim {} is", claim.name)));
            }
        }
    }
}

/// Deletes the PVC of a permanently removed member, if `storage.whenScaled` is `Delete`.
pub(super) fn remove_claims(desired: &Desired, members: &ObservedMembers, outcome: &Outcome) -> Option<Step> {
    if desired.spec().brokers.storage.when_scaled != WhenScaled::Delete {
        return None;
    }
    let uid = Some(&desired.observed.cluster.uid);
    for (index, group) in &members.groups {
        let Some(record) = outcome.records.groups.get(index) else { continue };
        let first_removed = match (record.state, group.workload.set) {
            (GroupState::Removing, None) => 0,
            (GroupState::Active, Some(set))
                if set.settled
                    && set.replicas > 0
                    && group.workload.all_ready()
                    && !desired.spec().stopped =>
            {
                set.replicas.max(desired.replicas_per_group())
            }
            _ => continue,
        };
        let mut claims = group.claims.iter().filter(|(ordinal, claim)| {
            let unused = **ordinal >= first_removed && !group.workload.pods.contains_key(ordinal);
            unused && !claim.deleting && claim.annotations.get(CLUSTER_UID) == uid
        });
        if let Some((_, claim)) = claims.next() {
            return Some(Step {
                action: delete_claim(claim),
                class: Class::DataRemoval,
                reason: format!(
                    "storage.whenScaled is Delete: volume claim {} goes with its member",
                    claim.name
                ),
                event: None,
            });
        }
    }
    None
}

/// Handles PVCs in phase `Lost`, whose pods cannot start. Once the store is discarded, deletes the PVC and then the
/// pod, so that both are recreated empty.
pub(super) fn replace_lost(
    desired: &Desired,
    members: &ObservedMembers,
    outcome: &mut Outcome,
) -> Option<Step> {
    for (index, group) in &members.groups {
        for (ordinal, claim) in group.claims.iter().filter(|(_, claim)| claim.lost) {
            let name = &claim.name;
            if !is_discarded(desired, group, *index, *ordinal) {
                let message = format!(
                    "the volume of claim {name} is gone; restore it, or discard its data: {}",
                    discard_instructions(desired, group, *index, *ordinal)
                );
                outcome.waiting.push(Waiting { reason: "VolumeLost", message, blocked: true });
                continue;
            }
            if !claim.deleting {
                return Some(Step {
                    action: delete_claim(claim),
                    class: Class::DataRemoval,
                    reason: format!("the volume of claim {name} is gone and given up"),
                    event: None,
                });
            }
            // Kubernetes keeps a claim as long as a pod waits for it.
            if let Some(pod) = group.role.pods.get(ordinal).filter(|pod| !pod.terminating && !pod.ready) {
                let (pod, uid, resource_version) =
                    (pod.name.clone(), pod.uid.clone(), pod.resource_version.clone());
                return Some(Step {
                    reason: format!("{pod} waits for a volume that is gone"),
                    action: Action::DeletePod { pod, uid, resource_version },
                    class: Class::MemberLoss,
                    event: None,
                });
            }
        }
    }
    None
}
