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

pub(super) fn grow(group: &SeenGroup, name: String, volumes: &volumes::Volumes, outcome: &mut Outcome) {
    for (name, patch) in &volumes.patches {
        let Some(claim) = group.claims.values().find(|claim| claim.name == *name) else { continue };
        let action = Action::PatchClaim { claim: name.clone(), uid: claim.uid.clone(), patch: patch.clone() };
        let reason = format!("volume claim {name} is to be as the manifest says");
        outcome.steps.push(Step { event: Some("VolumeResized"), ..Step::quiet(action, reason) });
    }
    let claims = group.claims.values();
    let pending = claims.filter(|claim| {
        let capacity = claim.capacity.as_deref().and_then(manifest::units::parse_quantity);
        let asked = manifest::units::parse_quantity(&claim.requested);
        claim.file_system_resize_pending.is_some() || (capacity.is_some() && capacity < asked)
    });
    outcome.resizing.extend(pending.map(|claim| claim.name.clone()));
    if let Some(set) = group.role.set.filter(|set| volumes.remake && !set.observed.deleting) {
        let reason = format!("{name} is made again for other volumes; its pods go on");
        let uid = set.observed.uid.clone();
        outcome.steps.push(Step::quiet(Action::OrphanStatefulSet { name, uid }, reason));
    }
}

/// Deletes unbound PVCs whose request is outdated. This happens while their StatefulSet is absent, because it creates
/// missing PVCs from its template only when it is created.
pub(super) fn make_anew(group: &SeenGroup, volumes: &volumes::Volumes, outcome: &mut Outcome) {
    for claim in group.claims.values().filter(|claim| volumes.anew.contains(&claim.name)) {
        let reason =
            format!("volume claim {} never had a volume; it is made again as the manifest says", claim.name);
        let (name, uid) = (claim.name.clone(), claim.uid.clone());
        let resource_version = Some(claim.resource_version.clone());
        outcome.steps.push(Step::quiet(Action::DeleteClaim { claim: name, uid, resource_version }, reason));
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
        outcome.steps.push(Step { event: Some("VolumesTakenBack"), ..Step::quiet(action, reason) });
    }
}

pub(super) fn delete_claim(claim: &ClaimFacts) -> Action {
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
            let answer =
                group.answers.get(ordinal).filter(|answer| answer.store == StoreState::Ok && answer.ready);
            let store = answer.and_then(|answer| answer.store_id.as_ref());
            if store.is_some() && claim.annotations.get(STORE_ID) != store {
                notes[STORE_ID] = json!(store);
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
pub(super) fn remove_claims(desired: &Desired, seen: &Seen, outcome: &Outcome) -> Option<Step> {
    if desired.spec().brokers.storage.when_scaled != WhenScaled::Delete {
        return None;
    }
    let uid = Some(&desired.facts.cluster.uid);
    for (index, group) in &seen.groups {
        let Some(record) = outcome.records.groups.get(index) else { continue };
        let first_gone = match (record.state, group.role.set) {
            (GroupState::Removing, None) => 0,
            (GroupState::Active, Some(set))
                if set.settled && set.replicas > 0 && group.role.all_ready() && !desired.spec().stopped =>
            {
                set.replicas.max(desired.replicas_per_group())
            }
            _ => continue,
        };
        let mut claims = group.claims.iter().filter(|(ordinal, claim)| {
            let unused = **ordinal >= first_gone && !group.role.pods.contains_key(ordinal);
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

/// Claims whose volume is gone from Kubernetes' own sight: their pods cannot start. They go when what was on them is given
/// up, then their pods, and both come again empty.
pub(super) fn replace_lost(desired: &Desired, seen: &Seen, outcome: &mut Outcome) -> Option<Step> {
    for (index, group) in &seen.groups {
        for (ordinal, claim) in group.claims.iter().filter(|(_, claim)| claim.lost) {
            let name = &claim.name;
            if !is_given_up(desired, group, *index, *ordinal) {
                let message = format!(
                    "the volume of claim {name} is gone; bring it back, or give up what was on it: {}",
                    how_to_give_up(desired, group, *index, *ordinal)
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
