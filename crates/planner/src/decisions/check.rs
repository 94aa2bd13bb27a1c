//! Manifest checks that need the observed state. `manifest::validate` does the static checks.

use manifest::cluster::{FrontendPort, StorageType};
use manifest::features;
use manifest::versions::{
    ALLOWED_JUMPS, can_jump, is_before_1, request_problem, rollback_problem, runs_too_old,
};

use crate::access::users::{ADMINISTRATOR, APPLICATION};
use crate::decisions::volumes::{self, for_controller_storage};
use crate::desired::Desired;
use crate::labels::{ADOPT, CLUSTER_UID};
use crate::names::format_groups;
use crate::object::{Kind, ObjectRef};
use crate::observed::ObservedPvc;
use crate::old_version;
use crate::records::groups::Records;
use crate::records::{archived_groups, mqtt_home};
use crate::running::members::{ObservedGroup, ObservedMembers, child};
use crate::step::{WaitReason, Waiting};
use crate::topology::VolumeTemplate;

/// Returns the reasons why the manifest cannot be applied to this cluster. If there are any, the running cluster is
/// left unchanged.
pub(crate) fn check(desired: &Desired, members: &ObservedMembers) -> Vec<Waiting> {
    if let Some(problem) = request_problem(&desired.effective.version) {
        return vec![Waiting::blocked(WaitReason::UnsupportedVersionJump, problem.to_string())];
    }

    let mut problems = Vec::from_iter(version_jump(desired));
    problems.extend(rollback_without_feature(desired, members));
    problems.extend(rollback_without_application_user(desired));
    problems.extend(unsupported_port_modes(desired));
    let invalid = desired.validated.problems_on_kubernetes().iter();
    problems.extend(invalid.map(|problem| Waiting::blocked(problem.reason.into(), problem.to_string())));
    // The manifest may name broker groups that only the archive has so far.
    if !archived_groups::is_undecided(desired) {
        problems.extend(unknown_groups(desired, members));
        problems.extend(retired_groups(desired, members).filter(|_| !is_restored(desired)));
        problems.extend(mqtt_home::check(desired, members));
    }
    problems.extend(foreign_volumes(desired, members));
    problems.extend(unlisted_volumes(desired, members).or_else(|| surplus_volumes(desired, members)));
    problems.extend(broker_storage_conflict(desired, members));
    problems.extend(controller_storage_conflict(desired, members));
    problems
}

/// Rejects every manifest for a cluster that runs an unsupported version. `gantry up` starts its own servers, whatever the
/// labels in its stored state say.
pub(crate) fn runs_old_version(desired: &Desired) -> Option<Waiting> {
    let observed = desired.observed;
    let name_servers = observed.objects.get(&ObjectRef::new(Kind::StatefulSet, desired.names.name_servers()));

    let version = old_version::find(&observed.cluster, name_servers).filter(|_| !observed.is_local)?;
    Some(Waiting::blocked(WaitReason::UnsupportedVersionJump, runs_too_old(&version)))
}

/// Reports listed indexes that were not in use at the restored time. The manifest is not rejected for them, because
/// the restored cluster must keep being reconciled.
pub(crate) fn retired_by_restore(desired: &Desired, members: &ObservedMembers) -> Option<Waiting> {
    retired_groups(desired, members).filter(|_| !archived_groups::is_undecided(desired))
}

fn is_restored(desired: &Desired) -> bool {
    let status = desired.observed.cluster.status.archive.as_ref();
    desired.spec().restore.is_some() || status.is_some_and(|status| status.groups_from_archive)
}

fn version_jump(desired: &Desired) -> Option<Waiting> {
    let from = desired.observed.cluster.status.version.as_ref()?;
    let to = &desired.effective.version;
    let text = format!(
        "spec.version: \"{to}\" cannot follow {from}, which runs: {ALLOWED_JUMPS}; set it to one that is near"
    );
    (!can_jump(from, to)).then(|| Waiting::blocked(WaitReason::UnsupportedVersionJump, text))
}

/// Rejects a rollback to a version that lacks a feature which the manifest asks for, or which a broker's store uses.
fn rollback_without_feature(desired: &Desired, members: &ObservedMembers) -> Option<Waiting> {
    let from = desired.observed.cluster.status.version.as_ref()?;
    let to = &desired.effective.version;

    let mut used = manifest::used_features(desired.spec());
    for (_, broker) in members.groups.keys().flat_map(|index| desired.responses_of(*index)) {
        used.extend(broker.features.iter().filter_map(|name| features::find(name)));
    }

    let problem = rollback_problem(from, to, used)?;
    Some(Waiting::blocked(
        WaitReason::UnsupportedVersionJump,
        format!("spec.version: \"{to}\" cannot follow {from}: {problem}"),
    ))
}

/// Rejects a rollback that would lock out the applications which use the generated user.
fn rollback_without_application_user(desired: &Desired) -> Option<Waiting> {
    let to = &desired.effective.version;
    let has_user = desired.access.as_ref().is_some_and(|record| record.application_user.is_some());
    let is_unsupported = is_before_1(to);

    (has_user && is_unsupported && desired.spec().acl.is_enforced()).then(|| {
        let text = format!(
            "spec.version: \"{to}\" has no user {}, so its applications would be locked out; first give them their \
             own users, set spec.acl.superUserSecretRef to the Secret {}, and delete the Secret {}",
            APPLICATION.name,
            ADMINISTRATOR.secret(&desired.names.cluster),
            APPLICATION.secret(&desired.names.cluster),
        );
        Waiting::blocked(WaitReason::UnsupportedVersionJump, text)
    })
}

/// Rejects a TLS mode that the proxies or gateways of this version would ignore.
fn unsupported_port_modes(desired: &Desired) -> Vec<Waiting> {
    let is_ignored = |port: &FrontendPort| {
        port.named_mode.is_some() && port.mode(desired.spec(), &desired.effective.version).is_none()
    };
    let problem = |port: FrontendPort| {
        let text = format!("{}.tls: needs spec.tls, and spec.version 1.0.0 or later; remove it", port.field);
        Waiting::blocked(WaitReason::UnsupportedVersionJump, text)
    };

    desired.spec().frontend_ports().into_iter().filter(is_ignored).map(problem).collect()
}

fn unknown_groups(desired: &Desired, members: &ObservedMembers) -> Vec<Waiting> {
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
            let text =
                format!("spec.brokers.remove: there is no broker group {index}; remove it from the list");
            Waiting::blocked(WaitReason::UnknownGroupIndex, text)
        })
        .collect()
}

/// Rejects listed indexes that would bring back a removed group.
fn retired_groups(desired: &Desired, members: &ObservedMembers) -> Option<Waiting> {
    let listed = desired.spec().brokers.listed_indexes()?;
    let records = Records::read(&desired.observed.cluster.status.brokers);

    // If the status was lost, volumes without the group's other objects are the only trace of a removal.
    let is_retained = |index: u32| {
        members.groups.get(&index).is_some_and(|group| group.may_have_data() && group.workload.set.is_none())
            && !records.groups.contains_key(&index)
            && child(desired, Kind::ConfigMap, &desired.names.live_config(index)).is_none()
            && !is_new_cluster(desired, members)
    };
    let missing = archived_groups::missing(desired);
    let retired: Vec<u32> = listed
        .difference(&missing)
        .copied()
        .filter(|index| records.is_retired(*index) || is_retained(*index))
        .collect();
    if retired.is_empty() {
        return None;
    }

    let next = members.groups_with_data().map(|index| index + 1).fold(records.next, u32::max);
    let existing: Vec<u32> =
        records.groups.keys().copied().filter(|index| !records.is_retired(*index)).collect();
    let existing = if existing.is_empty() { "the running ones".to_owned() } else { format_groups(&existing) };
    let text = format!(
        "spec.brokers.groupIndexes: {} cannot be added, because an index that was removed or skipped is never used \
         again; list {existing}, or new indexes from {next}",
        format_groups(&retired),
    );
    Some(Waiting::blocked(WaitReason::InvalidSpec, text))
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
            Waiting::blocked(WaitReason::NameCollision, text)
        })
        .collect()
}

/// Returns all broker PVCs that may contain messages.
fn claims<'a>(members: &'a ObservedMembers) -> impl Iterator<Item = &'a ObservedPvc> {
    members.broker_claims().filter(|claim| !claim.unbound)
}

/// Returns the uid of the deleted cluster that this new cluster recreates, if any.
///
/// All existing volumes must belong to that cluster and match this topology: the same number of groups, each with a
/// volume for member 0 and none beyond `replicasPerGroup`. Deleting a cluster and applying its manifest again is taken
/// to mean the same cluster. So is a StatefulSet that the predecessor created, whatever the topology.
pub(crate) fn predecessor_uid<'a>(desired: &Desired, members: &'a ObservedMembers) -> Option<&'a str> {
    let own_uid = &desired.observed.cluster.uid;
    let mut earlier =
        claims(members).filter_map(|claim| claim.annotations.get(CLUSTER_UID)).filter(|uid| *uid != own_uid);
    let sets = members.groups.values().filter_map(|group| group.workload.set);
    let mut creators: Vec<&str> = sets.filter_map(|set| volumes::template_owner(&set.object.json)).collect();

    // A restore creates StatefulSets one by one. A group whose StatefulSet is late would not be recorded.
    let is_late = |(index, group): (&u32, &ObservedGroup)| {
        group.workload.set.is_none()
            && child(desired, Kind::ConfigMap, &desired.names.live_config(*index)).is_some()
    };
    if members.groups.iter().any(is_late) {
        creators.clear();
    }

    if let Some(uid) = claims(members)
        .filter_map(|claim| claim.annotations.get(CLUSTER_UID))
        .find(|uid| *uid != own_uid && creators.contains(&uid.as_str()))
    {
        return Some(uid);
    }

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
        && unlisted_volumes(desired, members).is_none()
        && stored().all(is_complete);
    same.then_some(uid.as_str())
}

/// Whether the cluster has no recorded groups and no broker StatefulSets yet.
fn is_new_cluster(desired: &Desired, members: &ObservedMembers) -> bool {
    let recorded = &desired.observed.cluster.status.brokers;
    let runs = members.groups.values().any(|group| group.workload.set.is_some());
    recorded.group_statuses.is_empty() && recorded.next_group_index == 0 && !runs
}

/// Rejects a new cluster whose `groupIndexes` omits existing volumes, which may hold unread messages.
fn unlisted_volumes(desired: &Desired, members: &ObservedMembers) -> Option<Waiting> {
    let listed = desired.spec().brokers.listed_indexes().filter(|_| is_new_cluster(desired, members))?;
    let unlisted: Vec<u32> = members.groups_with_data().filter(|index| !listed.contains(index)).collect();
    (!unlisted.is_empty()).then(|| {
        let text = format!(
            "there are volume claims of {}, which spec.brokers.groupIndexes omits: list them, and take them out \
             again once they run, so that they are drained first; or delete the claims of empty broker groups",
            format_groups(&unlisted),
        );
        Waiting::blocked(WaitReason::NameCollision, text)
    })
}

/// Rejects a new cluster with fewer groups than its existing volumes. It must adopt them all, because there is no
/// record of which groups hold messages.
fn surplus_volumes(desired: &Desired, members: &ObservedMembers) -> Option<Waiting> {
    let stored: Vec<String> = members.groups_with_data().map(|index| index.to_string()).collect();
    let wanted = desired.spec().brokers.groups;
    let left_out =
        is_new_cluster(desired, members) && i32::try_from(stored.len()).is_ok_and(|stored| stored > wanted);
    left_out.then(|| {
        let text = format!(
            "there are volume claims of broker groups {}, and spec.brokers.groups is {wanted}: set it to \
             {}, and lower it again once they run, so that they are drained first; or delete the claims of \
             empty broker groups",
            stored.join(", "),
            stored.len(),
        );
        Waiting::blocked(WaitReason::NameCollision, text)
    })
}

/// Rejects broker storage changes that the existing volumes do not allow.
fn broker_storage_conflict(desired: &Desired, members: &ObservedMembers) -> Option<Waiting> {
    let storage = &desired.spec().brokers.storage;
    if storage.kind == StorageType::EmptyDir {
        return None;
    }

    let wanted = VolumeTemplate::of(storage);
    members.groups.values().find_map(|group| {
        let current = volumes::current_template(&group.workload.set?.object.json)?;
        let (reason, text) =
            volumes::check_change(&wanted, &current, &volumes::ExistingVolumes::of(desired, group))?;
        Some(Waiting::blocked(reason, text))
    })
}

/// Rejects controller storage changes that the existing volumes do not allow.
///
/// Also rejects a fixed mode for a new cluster that adopts controller volumes: masters were elected, so member 0 may
/// lack messages.
fn controller_storage_conflict(desired: &Desired, members: &ObservedMembers) -> Option<Waiting> {
    let all = &members.controllers;
    let Some(spec) = desired.spec().controllers_in_effect() else {
        let text = "spec.brokers.replication.mode: the volume claims are those of a cluster in mode \
                    Controller, where the first replica of a broker group may lack messages; set it to \
                    Controller, or delete the claims to start empty";
        let is_adopting =
            all.may_have_data() && claims(members).next().is_some() && is_new_cluster(desired, members);
        return (is_adopting || all.workload.set.is_some())
            .then(|| Waiting::blocked(WaitReason::NameCollision, text));
    };

    let wanted = VolumeTemplate::of_controllers(&spec.storage);
    let current = volumes::current_template(&all.workload.set?.object.json)?;
    let (reason, text) =
        volumes::check_change(&wanted, &current, &volumes::ExistingVolumes::of(desired, all))?;
    Some(Waiting::blocked(reason, for_controller_storage(&text)))
}
