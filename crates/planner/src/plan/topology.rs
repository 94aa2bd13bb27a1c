//! Computes the current topology from the separate decisions for replicas, permissions, stores, redirects and volumes.

use std::collections::BTreeMap;

use manifest::BrokerRole;
use manifest::cluster::{LostVolume, StorageType};

use super::name_servers::NameServers;
use super::replicas::Replicas;
use super::roll::{How, Roll};
use super::told::{name_servers_since, permission_since};
use super::{Outcome, controllers, identity, name_servers, replicas, scale_out, turning, volumes};
use crate::build::{self, live_config};
use crate::desired::Desired;
use crate::facts::{Leader, StoreState};
use crate::labels::{REPLACE, STORE_ID};
use crate::seen::{Seen, SeenGroup};
use crate::shape::{GroupShape, READ_ONLY, READ_WRITE, Shape, VolumeShape};
use crate::step::Waiting;
use manifest::cluster::status::GroupState;

pub(super) type AllVolumes = BTreeMap<u32, volumes::Volumes>;

pub(super) fn shape(
    desired: &Desired,
    seen: &Seen,
    outcome: &mut Outcome,
    roll: &Roll,
) -> (Shape, AllVolumes) {
    let mut shape = Shape {
        groups: BTreeMap::new(),
        name_servers: name_servers_shape(desired, seen, outcome),
        controllers: controllers::shape(desired, seen, outcome),
    };
    let mut all_volumes = AllVolumes::new();
    let mut grows = false;
    for (index, record) in outcome.records.groups.clone() {
        let nothing = SeenGroup::default();
        let group = seen.groups.get(&index).unwrap_or(&nothing);
        let now = group.role.set.map(|set| set.replicas);
        let pods = group.role.highest();
        let empty = pods == 0 && group.role.set.is_none_or(|set| set.replicas == 0 && set.pods == 0);
        if record.state == GroupState::Removing && empty {
            continue;
        }
        let wanted = desired.replicas_per_group();
        let stops = roll
            .restart
            .as_ref()
            .is_some_and(|restart| restart.group == index && restart.how == How::StopGroup);
        let mut replicas = match record.state {
            GroupState::Removing => 0,
            _ if desired.spec().stopped => stopped_replicas(desired, seen, index, outcome),
            _ if desired.is_to_migrate(index) && (stops || now == Some(0)) => 0,
            _ => {
                let (next, waits) = replicas::decide(&Replicas {
                    now,
                    wanted,
                    pods,
                    all_ready: group.role.all_ready(),
                    others_ready: group.role.others_ready(now.map_or(0, |now| now.saturating_sub(1))),
                    another_grows: grows,
                });
                let (next, waits) = for_elections(desired, group, index, next).unwrap_or((next, waits));
                grows |= now.is_some_and(|now| now > 0 && now < wanted);
                if let Some(waits) = waits {
                    let message =
                        format!("group {index} goes from {} to {wanted} members: {waits}", now.unwrap_or(0));
                    outcome.waiting.push(Waiting { reason: "ScalingOut", message, blocked: false });
                }
                next
            }
        };
        let addressed = replicas.max(pods).max(if record.state == GroupState::Removing { 0 } else { wanted });
        if replicas > now.unwrap_or(0) && !has_addresses(desired, index, replicas) {
            let message = format!("services of group {index} get their addresses");
            outcome.waiting.push(Waiting { reason: "Creating", message, blocked: false });
            replicas = now.unwrap_or(0);
        }
        let volumes = group_volumes(desired, group);
        outcome.waiting.extend(volumes.waiting.clone());
        let permission = match record.state {
            GroupState::Joining => scale_out::permission(desired, seen, index, outcome),
            GroupState::Draining | GroupState::Removing => READ_ONLY,
            GroupState::Active if desired.spec().stopped || roll.quiet.contains(&index) => READ_ONLY,
            GroupState::Active => READ_WRITE,
        };
        let stores = stores(desired, group, index, addressed, outcome);
        let volume = volumes.shape.clone();
        let turned = turning::decide(desired, group, index, addressed, roll);
        shape.groups.insert(index, GroupShape { replicas, addressed, permission, stores, turned, volume });
        all_volumes.insert(index, volumes);
    }
    (shape, all_volumes)
}

/// Returns the replica count to use instead of `next`, and the wait reason, if elections require a different count.
fn for_elections(
    desired: &Desired,
    group: &SeenGroup,
    index: u32,
    next: u32,
) -> Option<(u32, Option<&'static str>)> {
    if !desired.is_controlled(index) {
        return None;
    }
    let now = group.role.replicas();
    if group.master() == Leader::Nobody {
        // A first election waits for all members, a later one for a member of the set: also for one that is to go.
        let of_set =
            desired.election(index).and_then(|election| election.set.last()).map_or(0, |last| last + 1);
        return Some((next.max(now).max(of_set).max(desired.replicas_per_group()), None));
    }
    let master_stays = group.master().ordinal().is_some_and(|master| master < next);
    let floor_holds = desired.leading_controller().is_some_and(|(_, leader)| leader.floor <= next);
    (next < now && !(master_stays && floor_holds))
        .then_some((now, Some("controllers move its master and lower minInSyncReplicas first")))
}

/// A group stops when it takes no messages and its slaves have everything; or at once, when its master does not run.
pub(super) fn stopped_replicas(desired: &Desired, seen: &Seen, index: u32, outcome: &mut Outcome) -> u32 {
    let Some(group) = seen.groups.get(&index) else { return 0 };
    // Pods whose StatefulSet is gone get it back first.
    let now = group.role.set.map_or(group.role.highest(), |set| set.replicas);
    if let Some(claim) = group.claims.values().find(|claim| claim.deleting) {
        let message = format!(
            "volume claim {} is being deleted and goes with its messages when its pod stops; copy what is on it first",
            claim.name
        );
        outcome.waiting.push(Waiting { reason: "VolumeLost", message, blocked: true });
        return now;
    }
    let quiet = permission_since(desired, seen, index, READ_ONLY).is_some() && group.slaves_equal();
    if now == 0 || quiet || !group.master_is_ready() {
        return 0;
    }
    let message = format!("group {index} stops taking messages and its slaves get the last ones");
    outcome.waiting.push(Waiting { reason: "Stopped", message, blocked: false });
    now
}

pub(super) fn name_servers_shape(
    desired: &Desired,
    seen: &Seen,
    outcome: &mut Outcome,
) -> crate::shape::NameServersShape {
    let role = &seen.name_servers;
    let now = role.set.map(|set| set.replicas);
    let full = desired.effective.name_servers.replicas;
    let servers = NameServers {
        now,
        wanted: full,
        pods: role.highest(),
        confirmed_since: name_servers_since(desired, seen, &outcome.records, full),
        one_stays_ready: (0..full).any(|ordinal| role.is_ready(ordinal)),
        time: desired.now,
    };
    let (mut shape, waits) = name_servers::decide(&servers);
    if desired.spec().stopped {
        shape.replicas = if seen.has_brokers() { now.unwrap_or(0) } else { 0 };
        shape.listed = full;
    } else if let Some(waits) = waits {
        outcome.waiting.push(Waiting { reason: "ScalingIn", message: waits.to_owned(), blocked: false });
    }
    shape
}

/// Whether the members' internal Services have cluster IPs. These do not depend on scheduling and must be known before
/// the pods start.
pub(super) fn has_addresses(desired: &Desired, group: u32, replicas: u32) -> bool {
    let internal =
        desired.internal().filter(|listener| listener.kind == manifest::cluster::ListenerType::PodService);
    internal.is_none_or(|listener| {
        (0..replicas).all(|ordinal| {
            let service = desired.names.broker_listener(group, ordinal, &listener.name);
            build::addresses::cluster_ip(desired, &service).is_some()
        })
    })
}

pub(super) fn group_volumes(desired: &Desired, group: &SeenGroup) -> volumes::Volumes {
    let storage = &desired.spec().brokers.storage;
    let wanted = VolumeShape::of(storage);
    if storage.kind == StorageType::EmptyDir {
        return volumes::Volumes { shape: wanted, ..volumes::Volumes::default() };
    }
    let made = group.role.set.and_then(|set| volumes::made(&set.observed.json));
    volumes::decide(&wanted, made, &volumes::There::of(desired, group), desired.now)
}

/// Returns the expected store id of each member, and reports members with a missing or different store.
pub(super) fn stores(
    desired: &Desired,
    group: &SeenGroup,
    index: u32,
    members: u32,
    outcome: &mut Outcome,
) -> BTreeMap<u32, String> {
    let mut stores = BTreeMap::new();
    if desired.spec().brokers.storage.kind == StorageType::EmptyDir {
        return stores;
    }
    let observed = live_config::observed(desired, index);
    for ordinal in 0..members {
        let pod = desired.names.broker(index, ordinal);
        let told =
            observed.and_then(|observed| live_config::read(&observed.json, &pod)?.remove("expectedStoreId"));
        let answer = group.answers.get(&ordinal);
        let state = answer.map(|answer| answer.store);
        let given_up = is_given_up(desired, group, index, ordinal);
        let store = identity::Store {
            told: told.as_deref(),
            noted: group
                .claims
                .get(&ordinal)
                .and_then(|claim| claim.annotations.get(STORE_ID))
                .map(String::as_str),
            own: answer.and_then(|answer| answer.store_id.as_deref()),
            state,
            given_up,
        };
        if let Some(expected) = identity::decide(&store) {
            stores.insert(ordinal, expected.to_owned());
        }
        let trouble = match state {
            Some(StoreState::VolumeLost) => ("VolumeLost", "its volume is empty although it had a store"),
            Some(StoreState::StoreIdentityMismatch) => {
                ("StoreIdentityMismatch", "its volume has the store of another member")
            }
            _ => continue,
        };
        if !given_up {
            let message = format!(
                "{pod}: {}; bring its own volume back, or give up what was on it: {}",
                trouble.1,
                how_to_give_up(desired, group, index, ordinal)
            );
            outcome.waiting.push(Waiting { reason: trouble.0, message, blocked: true });
        }
    }
    stores
}

/// Whether a member's store may be replaced with an empty one.
///
/// An administrator can discard any store by its id, so a later loss needs a new confirmation. `onLostVolume: Replace`
/// applies only to slaves whose master is ready.
pub(super) fn is_given_up(desired: &Desired, group: &SeenGroup, index: u32, ordinal: u32) -> bool {
    let named = desired.facts.cluster.annotations.get(REPLACE);
    let given_up = surrender(desired, group, index, ordinal);
    let by_name = named
        .zip(given_up)
        .is_some_and(|(named, given_up)| named.split(',').any(|entry| entry.trim() == given_up));
    let replace = desired.spec().brokers.storage.on_lost_volume == LostVolume::Replace;
    let is_slave = group.master().role_of(ordinal) == Some(BrokerRole::Slave);
    let others = is_slave && group.master_is_ready() && group.role.others_ready(ordinal);
    let lost = group.store_state(ordinal) != Some(StoreState::StoreIdentityMismatch);
    by_name || (replace && others && lost)
}

/// Returns a member's recorded store id, from its live settings or its PVC.
pub(crate) fn expected_store(
    desired: &Desired,
    group: &SeenGroup,
    index: u32,
    ordinal: u32,
) -> Option<String> {
    let pod = desired.names.broker(index, ordinal);
    let observed = live_config::observed(desired, index);
    let told =
        observed.and_then(|observed| live_config::read(&observed.json, &pod)?.remove("expectedStoreId"));
    told.or_else(|| group.claims.get(&ordinal)?.annotations.get(STORE_ID).cloned())
}

/// In words: which annotation gives the member's store up.
pub(super) fn how_to_give_up(desired: &Desired, group: &SeenGroup, index: u32, ordinal: u32) -> String {
    let pod = desired.names.broker(index, ordinal);
    match surrender(desired, group, index, ordinal) {
        Some(entry) => format!("gantry replace-store, or annotate this cluster with {REPLACE}={entry}"),
        None => format!("nobody knows which store {pod} had, so delete the pod and its volume claim"),
    }
}

/// Returns the annotation entry `POD=STORE` that discards a member's store.
fn surrender(desired: &Desired, group: &SeenGroup, index: u32, ordinal: u32) -> Option<String> {
    let store = expected_store(desired, group, index, ordinal)?;
    Some(format!("{}={store}", desired.names.broker(index, ordinal)))
}
