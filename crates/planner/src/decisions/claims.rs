//! Plans steps that resize, annotate, recreate and delete PVCs.

use manifest::cluster::WhenScaled;
use manifest::cluster::status::GroupState;
use serde_json::{Value, json};

use super::volumes;
use crate::decisions::outcome::Outcome;
use crate::decisions::volumes::AllVolumes;
use crate::desired::Desired;
use crate::labels::{ADOPT, CLUSTER_UID, COMMON_METADATA, STORE_ID};
use crate::observed::{ObservedPvc, StoreState};
use crate::resources::child::add_common_metadata;
use crate::resources::volume_annotations;
use crate::running::members::{ObservedGroup, ObservedMembers};
use crate::step::{Action, Disruption, Step};

pub(crate) fn grow(
    group: &ObservedGroup,
    name: String,
    volumes: &volumes::Volumes,
    outcome: &mut Outcome,
) -> Vec<Step> {
    let mut steps = Vec::new();
    for (name, patch) in &volumes.patches {
        let Some(claim) = group.claims.values().find(|claim| claim.name == *name) else { continue };
        let action = patch_claim(claim, patch.clone());
        let reason = format!("volume claim {name} is updated to match the manifest");
        steps.push(Step { event: Some("VolumeResized"), ..Step::non_disruptive(action, reason) });
    }

    let claims = group.claims.values();
    let pending = claims.filter(|claim| {
        let capacity = claim.capacity.as_deref().and_then(manifest::units::parse_quantity);
        let requested = manifest::units::parse_quantity(&claim.requested);
        claim.file_system_resize_pending.is_some() || (capacity.is_some() && capacity < requested)
    });
    outcome.resizing.extend(pending.map(|claim| claim.name.clone()));

    if let Some(set) = group.workload.set.filter(|set| volumes.recreate_set && !set.object.deleting) {
        let reason = format!("{name} is recreated with a new volume claim template; its pods keep running");
        let uid = set.object.uid.clone();
        steps.push(Step::non_disruptive(Action::OrphanStatefulSet { name, uid }, reason));
    }
    steps
}

/// Deletes unbound PVCs whose request is outdated. This happens while their StatefulSet is absent, because it creates
/// missing PVCs from its template only when it is created.
pub(crate) fn recreate_unbound(group: &ObservedGroup, volumes: &volumes::Volumes) -> Vec<Step> {
    let mut steps = Vec::new();
    for claim in group.claims.values().filter(|claim| volumes.recreate_claims.contains(&claim.name)) {
        let reason =
            format!("volume claim {} never had a volume; it is recreated to match the manifest", claim.name);
        let name = claim.name.clone();
        let uid = claim.uid.clone();
        let resource_version = Some(claim.resource_version.clone());
        steps.push(Step::non_disruptive(Action::DeleteClaim { claim: name, uid, resource_version }, reason));
    }
    steps
}

/// Adopts the volumes of the cluster with uid `predecessor`, before anything else is recorded or created.
pub(crate) fn adopt_volumes(
    desired: &Desired,
    members: &ObservedMembers,
    predecessor: &str,
    outcome: &mut Outcome,
) {
    let claims = members.broker_claims();
    for claim in
        claims.filter(|claim| claim.annotations.get(CLUSTER_UID).is_some_and(|uid| uid == predecessor))
    {
        let patch = json!({ "metadata": { "annotations": { CLUSTER_UID: desired.observed.cluster.uid } } });
        let action = patch_claim(claim, patch);
        let reason = format!(
            "volume claim {} belongs to the previous cluster with this name and topology (uid {predecessor}): it is adopted with its \
             messages",
            claim.name
        );
        outcome.steps.push(Step { event: Some("VolumesTakenBack"), ..Step::non_disruptive(action, reason) });
    }
}

pub(super) fn delete_claim(claim: &ObservedPvc) -> Action {
    Action::DeleteClaim { claim: claim.name.clone(), uid: claim.uid.clone(), resource_version: None }
}

fn patch_claim(claim: &ObservedPvc, patch: Value) -> Action {
    Action::PatchClaim { claim: claim.name.clone(), uid: claim.uid.clone(), patch }
}

/// Annotates PVCs with their cluster's uid and their store id, so that a later cluster can identify them.
pub(crate) fn annotate_claims(
    desired: &Desired,
    members: &ObservedMembers,
    volumes: &AllVolumes,
) -> Vec<Step> {
    let uid = &desired.observed.cluster.uid;
    let mut steps = Vec::new();
    for (index, group) in &members.groups {
        let is_recreated = |claim: &ObservedPvc| {
            volumes.get(index).is_some_and(|all| all.recreate_claims.contains(&claim.name))
        };
        for (ordinal, claim) in
            group.claims.iter().filter(|(_, claim)| !claim.deleting && !is_recreated(claim))
        {
            let mut annotations = json!({});
            let owner = claim.annotations.get(CLUSTER_UID);
            let adopted = owner == desired.observed.cluster.annotations.get(ADOPT);
            if owner != Some(uid) && (owner.is_none() || adopted || claim.unbound) {
                annotations[CLUSTER_UID] = json!(uid);
            }

            let response = group
                .responses
                .get(ordinal)
                .filter(|response| response.store == StoreState::Ok && response.ready);
            let store = response.and_then(|response| response.store_id.as_ref());
            if store.is_some() && claim.annotations.get(STORE_ID) != store {
                annotations[STORE_ID] = json!(store);
            }

            if annotations != json!({}) {
                let action = patch_claim(claim, json!({ "metadata": { "annotations": annotations } }));
                steps.push(Step::non_disruptive(
                    action,
                    format!("volume claim {} is annotated with its owner", claim.name),
                ));
            }
        }
    }
    steps
}

/// Updates the labels and annotations that PVCs have from `spec.commonMetadata`.
pub(crate) fn update_common_metadata(desired: &Desired) -> Vec<Step> {
    let record = volume_annotations::common_metadata_record(desired);
    let is_outdated = |claim: &&ObservedPvc| {
        let is_ours = claim.annotations.contains_key(CLUSTER_UID);
        is_ours && !claim.deleting && claim.annotations.get(COMMON_METADATA) != record.as_ref()
    };

    let mut steps = Vec::new();
    for claim in desired.observed.claims.iter().filter(is_outdated) {
        let mut patch = json!({ "metadata": { "annotations": { COMMON_METADATA: record } } });
        let before =
            claim.annotations.get(COMMON_METADATA).and_then(|text| serde_json::from_str::<Value>(text).ok());
        for map in ["labels", "annotations"] {
            let keys = before.as_ref().and_then(|before| before[map].as_object()).into_iter().flatten();
            keys.for_each(|(key, _)| patch["metadata"][map][key] = Value::Null);
        }
        add_common_metadata(&mut patch, desired.spec().common_metadata.as_ref());

        let reason =
            format!("volume claim {} gets the labels and annotations of spec.commonMetadata", claim.name);
        steps.push(Step::non_disruptive(patch_claim(claim, patch), reason));
    }
    steps
}

/// Deletes the PVC of a permanently removed member, if `storage.whenScaled` is `Delete`.
pub(crate) fn remove_claims(desired: &Desired, members: &ObservedMembers, outcome: &Outcome) -> Option<Step> {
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
            let reason = format!(
                "storage.whenScaled is Delete: volume claim {} is deleted with its replica",
                claim.name
            );
            return Some(Step::new(Disruption::DataRemoval, delete_claim(claim), reason));
        }
    }

    None
}
