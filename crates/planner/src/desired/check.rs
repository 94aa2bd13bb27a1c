//! Manifest checks that need the observed state. `manifest::validate` does the static checks.

use manifest::cluster::StorageType;
use manifest::versions::{ALLOWED_JUMPS, can_jump};

use crate::desired::Desired;
use crate::facts::ClaimFacts;
use crate::labels::{ADOPT, CLUSTER_UID};
use crate::plan::controllers::of_controllers;
use crate::plan::volumes;
use crate::seen::{Seen, SeenGroup};
use crate::shape::VolumeShape;
use crate::step::Waiting;

/// Returns why the manifest cannot be applied to this cluster; what runs is left as it is then.
pub(crate) fn check(desired: &Desired, seen: &Seen) -> Vec<Waiting> {
    let mut problems = version_jump(desired);
    problems.extend(unknown_groups(desired, seen));
    problems.extend(volumes_of_another(desired, seen));
    problems.extend(volumes_of_more_groups(desired, seen));
    problems.extend(held_by_volumes(desired, seen));
    problems.extend(held_by_controllers(desired, seen));
    problems
}

fn refuse(reason: &'static str, message: String) -> Waiting {
    Waiting { reason, message, blocked: true }
}

fn version_jump(desired: &Desired) -> Vec<Waiting> {
    let Some(from) = &desired.facts.cluster.status.version else { return Vec::new() };
    let to = &desired.effective.version;
    match can_jump(from, to) {
        true => Vec::new(),
        false => vec![refuse(
            "UnsupportedVersionJump",
            format!(
                "spec.version: \"{to}\" cannot follow {from}, which runs: {ALLOWED_JUMPS}; set it to one that is near"
            ),
        )],
    }
}

fn unknown_groups(desired: &Desired, seen: &Seen) -> Vec<Waiting> {
    let known = |index: i32| {
        let recorded = &desired.observed.cluster.status.brokers.group_statuses;
        // The index of an already removed group may stay in the list.
        index < desired.observed.cluster.status.brokers.next_group_index
            || recorded.iter().any(|group| group.index == index)
            || u32::try_from(index).is_ok_and(|index| members.groups.contains_key(&index))
    };
    let unknown = desired.spec().brokers.remove.iter().filter(|index| !known(**index));
    unknown
        .map(|index| {
            let text = format!("spec.brokers.remove: there is no group {index}; remove it from the list");
            refuse("UnknownGroupIndex", text)
        })
        .collect()
}

/// Rejects PVCs left by an earlier cluster of the same name, unless the adopt annotation names that cluster or it is
/// being recreated with the same topology.
fn foreign_volumes(desired: &Desired, members: &ObservedMembers) -> Vec<Waiting> {
    if predecessor_uid(desired, members).is_some() {
        return Vec::new();
    }
    let adopted = desired.observed.cluster.annotations.get(ADOPT);
    let foreign = claims(members).filter_map(|claim| {
        let uid = claim.annotations.get(CLUSTER_UID)?;
        (*uid != desired.observed.cluster.uid && Some(uid) != adopted).then_some((claim, uid))
    });
    foreign
        .map(|(claim, uid)| {
            let text = format!(
                "volume claim {} belongs to an earlier cluster with another topology (uid {uid}); to keep its messages, annotate \
                 this cluster with {ADOPT}={uid}; to start empty, delete the claim",
                claim.name
            );
            refuse("NameCollision", text)
        })
        .collect()
}

/// Returns all claims that may have messages on them.
fn claims<'a>(seen: &'a Seen) -> impl Iterator<Item = &'a ClaimFacts> {
    seen.groups.values().flat_map(|group| group.claims.values().copied()).filter(|claim| !claim.unbound)
}

/// Returns the uid of the deleted cluster that this new cluster recreates, if any.
///
/// All existing volumes must belong to that cluster and match this topology: the same number of groups, each with a
/// volume for member 0 and none beyond `replicasPerGroup`. Deleting a cluster and applying its manifest again is taken
/// to mean the same cluster.
pub(crate) fn predecessor_uid<'a>(desired: &Desired, members: &'a ObservedMembers) -> Option<&'a str> {
    let own_uid = &desired.observed.cluster.uid;
    let mut earlier =
        claims(members).filter_map(|claim| claim.annotations.get(CLUSTER_UID)).filter(|uid| *uid != own_uid);
    let uid = earlier.next()?;
    let stored = || members.groups.values().filter(|group| group.may_have_data());
    let replicas = desired.replicas_per_group();
    let is_complete = |group: &ObservedGroup| {
        let master = group.claims.get(&0).is_some_and(|claim| !claim.unbound);
        master && group.claims.keys().all(|ordinal| *ordinal < replicas)
    };
    let same = is_new_cluster(desired, members)
        && earlier.all(|other| other == uid)
        && claims(members).all(|claim| !claim.deleting && !claim.lost)
        && i32::try_from(stored().count()) == Ok(desired.spec().brokers.groups)
        && stored().all(is_complete);
    same.then_some(uid.as_str())
}

/// Whether the cluster has no recorded groups and no broker StatefulSets yet.
fn is_new_cluster(desired: &Desired, members: &ObservedMembers) -> bool {
    let recorded = &desired.observed.cluster.status.brokers;
    let runs = members.groups.values().any(|group| group.workload.set.is_some());
    recorded.group_statuses.is_empty() && recorded.next_group_index == 0 && !runs
}

/// A cluster that begins with volumes takes all of them: nobody knows any more which of their groups held messages.
fn volumes_of_more_groups(desired: &Desired, seen: &Seen) -> Option<Waiting> {
    let stored: Vec<String> = seen
        .groups
        .iter()
        .filter(|(_, group)| group.has_stored())
        .map(|(index, _)| index.to_string())
        .collect();
    let wanted = desired.spec().brokers.groups;
    let left_out =
        is_new_cluster(desired, members) && i32::try_from(stored.len()).is_ok_and(|stored| stored > wanted);
    left_out.then(|| {
        let text = format!(
            "there are volume claims of groups {}, and spec.brokers.groups is {wanted}: set it to {}, and lower it again \
             when they run, so that what is on them is read first; or delete the claims of groups that held nothing",
            stored.join(", "),
            stored.len(),
        );
        refuse("NameCollision", text)
    })
}

/// Rejects broker storage changes that the existing volumes do not allow.
fn broker_storage_conflict(desired: &Desired, members: &ObservedMembers) -> Option<Waiting> {
    let storage = &desired.spec().brokers.storage;
    if storage.kind == StorageType::EmptyDir {
        return None;
    }
    let wanted = VolumeShape::of(storage);
    seen.groups.values().find_map(|group| {
        let made = volumes::made(&group.role.set?.observed.json)?;
        let (reason, text) = volumes::refusal(&wanted, &made, &volumes::There::of(desired, group))?;
        Some(refuse(reason, text))
    })
}

/// Rejects controller storage changes that the existing volumes do not allow.
///
/// Also rejects a fixed mode for a new cluster that adopts controller volumes: masters were elected, so member 0 may
/// lack messages.
fn controller_storage_conflict(desired: &Desired, members: &ObservedMembers) -> Option<Waiting> {
    let all = &members.controllers;
    let Some(spec) = desired.spec().controllers_in_effect() else {
        let text = "spec.brokers.replication.mode: the volume claims are those of a cluster in mode Controller, where the first \
                    member of a group may lack messages; set it to Controller, or delete the claims to start empty";
        let is_taken_over = all.has_stored() && claims(seen).next().is_some() && begins(desired, seen);
        return is_taken_over.then(|| refuse("NameCollision", text.to_owned()));
    };
    let (wanted, made) =
        (VolumeShape::of_controllers(&spec.storage), volumes::made(&all.role.set?.observed.json)?);
    let (reason, text) = volumes::refusal(&wanted, &made, &volumes::There::of(desired, all))?;
    Some(refuse(reason, of_controllers(&text)))
}
