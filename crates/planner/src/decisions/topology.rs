//! Computes the current topology from the separate decisions for replicas, permissions, stores, redirects and volumes.

use std::collections::BTreeMap;

use manifest::BrokerRole;
use manifest::cluster::status::GroupState;
use manifest::cluster::{ListenerType, LostVolume, StorageType};
use manifest::versions::is_before_1;

use super::applied_config::{configured_permission, name_servers_since, permission_since};
use super::name_servers::{self, NameServers};
use super::replicas::{self, Replicas};
use super::rollout::{RestartMethod, RolloutDecision};
use super::{closed_services, controllers, identity, key_moves, scale_out, service_redirect, volumes};
use crate::decisions::outcome::Outcome;
use crate::decisions::volumes::AllVolumes;
use crate::desired::Desired;
use crate::labels::{REPLACE, STORE_ID};
use crate::observed::{GroupMaster, StoreState};
use crate::records::groups::running_groups;
use crate::resources;
use crate::running::members::{ObservedGroup, ObservedMembers};
use crate::running::stored_config::{self, expected_store};
use crate::step::{WaitReason, Waiting};
use crate::topology::{GroupTopology, HIDDEN, READ_ONLY, READ_WRITE, Topology, VolumeTemplate};

pub(crate) fn decide_topology(
    desired: &Desired,
    members: &ObservedMembers,
    outcome: &mut Outcome,
    decision: &RolloutDecision,
) -> (Topology, AllVolumes) {
    let mut topology = Topology {
        groups: BTreeMap::new(),
        name_servers: name_server_topology(desired, members, outcome),
        controllers: controllers::topology(desired, members, outcome),
        archive: outcome.archive.clone(),
        records: outcome.records.clone(),
        mqtt_home: outcome.mqtt_home,
    };

    let mut all_volumes = AllVolumes::new();
    let mut grows = false;
    for (index, record) in outcome.records.groups.clone() {
        let empty_group = ObservedGroup::default();
        let group = members.groups.get(&index).unwrap_or(&empty_group);
        let current = group.workload.set.map(|set| set.replicas);
        let pods = group.workload.highest();
        let empty = pods == 0 && group.workload.set.is_none_or(|set| set.replicas == 0 && set.pods == 0);
        if record.state == GroupState::Removing && empty {
            continue;
        }

        let wanted = desired.replicas_per_group();
        let stops = decision
            .restart
            .as_ref()
            .is_some_and(|restart| restart.group == index && restart.method == RestartMethod::StopGroup);
        let mut replicas = match record.state {
            GroupState::Removing => 0,
            _ if desired.spec().stopped => stopped_replicas(desired, members, index, outcome),
            _ if desired.needs_migration(index) && (stops || current == Some(0)) => 0,
            _ => {
                let next = scaled_replicas(desired, group, index, grows, outcome);
                grows |= current.is_some_and(|current| current > 0 && current < wanted);
                next
            }
        };

        let addressed = replicas.max(pods).max(if record.state == GroupState::Removing { 0 } else { wanted });
        if replicas > current.unwrap_or(0) && !has_addresses(desired, index, replicas) {
            let message = format!("services of broker group {index} get their addresses");
            outcome.waiting.push(Waiting::pending(WaitReason::Creating, message));
            replicas = current.unwrap_or(0);
        }

        let volumes = group_volumes(desired, group);
        outcome.waiting.extend(volumes.waiting.clone());
        let permission = match record.state {
            GroupState::Joining => scale_out::permission(desired, members, index, outcome),
            _ if awaits_other_copies(desired, outcome, index) => HIDDEN,
            _ if desired.spec().stopped || decision.read_only.contains(&index) => READ_ONLY,
            state if key_moves::has_producers(desired, index, state) => READ_WRITE,
            _ => READ_ONLY,
        };

        let stores = stores(desired, group, index, addressed, outcome);
        let volume = volumes.template.clone();
        let redirects = service_redirect::decide(desired, group, index, addressed, decision);
        let lost_master = closed_services::decide(desired, index);
        topology.groups.insert(
            index,
            GroupTopology { replicas, addressed, permission, stores, redirects, lost_master, volume },
        );
        all_volumes.insert(index, volumes);
    }

    (topology, all_volumes)
}

/// Whether a broker group of a copy stays closed until all are restored. One of them may yet meet damage, and a new copy
/// of another time would lack what clients have sent meanwhile.
fn awaits_other_copies(desired: &Desired, outcome: &Outcome, group: u32) -> bool {
    let served = &outcome.archive.served;
    let is_copy = desired.spec().restore.as_ref().is_some_and(|restore| restore.from.is_some());
    let is_partial = running_groups(&outcome.records).any(|index| !served.contains(&index));
    let is_open = configured_permission(desired, group).is_some_and(|permission| permission != HIDDEN);
    let is_standby = desired.spec().archive.as_ref().is_some_and(|archive| !archive.is_primary_site());

    is_copy && is_partial && !is_open && !is_standby && !is_before_1(&desired.effective.version)
}

/// Returns the next replica count of a running broker group, and reports what its scaling waits for.
fn scaled_replicas(
    desired: &Desired,
    group: &ObservedGroup,
    index: u32,
    another_grows: bool,
    outcome: &mut Outcome,
) -> u32 {
    let current = group.workload.set.map(|set| set.replicas);
    let wanted = desired.replicas_per_group();
    let (next, waits) = replicas::decide(&Replicas {
        current,
        wanted,
        pods: group.workload.highest(),
        all_ready: group.workload.all_ready(),
        others_ready: group.workload.others_ready(current.map_or(0, |current| current.saturating_sub(1))),
        another_grows,
    });
    let (next, waits) = for_elections(desired, group, index, next).unwrap_or((next, waits));

    if let Some(waits) = waits {
        let message = format!(
            "broker group {index} scales from {} to {wanted} replicas: {waits}",
            current.unwrap_or(0)
        );
        outcome.waiting.push(Waiting::pending(WaitReason::ScalingOut, message));
    }
    next
}

/// Returns the replica count to use instead of `next`, and the wait reason, if elections require a different count.
fn for_elections(
    desired: &Desired,
    group: &ObservedGroup,
    index: u32,
    next: u32,
) -> Option<(u32, Option<&'static str>)> {
    if !desired.is_controller_mode(index) || group.follows {
        return None;
    }

    let current = group.workload.replicas();
    if group.master() == GroupMaster::Vacant {
        // The first election waits for all members, and later ones for a member of the sync state set, even one that is
        // being removed.
        let sync_set_size = desired
            .election(index)
            .and_then(|election| election.sync_state_set.last())
            .map_or(0, |last| last + 1);
        return Some((next.max(current).max(sync_set_size).max(desired.replicas_per_group()), None));
    }

    let master_stays = group.master().ordinal().is_some_and(|master| master < next);
    let min_in_sync_fits =
        desired.leading_controller().is_some_and(|(_, leader)| leader.min_in_sync_replicas <= next);
    (next < current && !(master_stays && min_in_sync_fits))
        .then_some((current, Some("controllers move its master and lower minInSyncReplicas first")))
}

/// Returns a group's replica count while the cluster is stopping. It drops to zero once the group is read-only and its
/// slaves are caught up, or immediately if its master is not ready.
pub(super) fn stopped_replicas(
    desired: &Desired,
    members: &ObservedMembers,
    index: u32,
    outcome: &mut Outcome,
) -> u32 {
    let Some(group) = members.groups.get(&index) else { return 0 };
    // Orphaned pods get their StatefulSet back first.
    let current = group.workload.set.map_or(group.workload.highest(), |set| set.replicas);

    if let Some(claim) = group.claims.values().find(|claim| claim.deleting) {
        let message = format!(
            "volume claim {} is being deleted and its messages are lost when its pod stops; copy its data first",
            claim.name
        );
        outcome.waiting.push(Waiting::blocked(WaitReason::VolumeLost, message));
        return current;
    }

    if let Some(condition) = key_moves::hold_on_stop(desired) {
        let message = format!("broker group {index} stops when {condition}");
        outcome.waiting.push(Waiting::pending(WaitReason::Stopped, message));
        return current;
    }

    let is_flushed =
        permission_since(desired, members, index, READ_ONLY).is_some() && group.slaves_caught_up();
    if current == 0 || is_flushed || !group.master_is_ready() {
        return 0;
    }

    let message = format!("broker group {index} stops accepting messages and its slaves catch up");
    outcome.waiting.push(Waiting::pending(WaitReason::Stopped, message));
    current
}

pub(super) fn name_server_topology(
    desired: &Desired,
    members: &ObservedMembers,
    outcome: &mut Outcome,
) -> crate::topology::NameServerTopology {
    let workload = &members.name_servers;
    let current = workload.set.map(|set| set.replicas);
    let full = desired.effective.name_servers.replicas;
    let servers = NameServers {
        current,
        wanted: full,
        pods: workload.highest(),
        confirmed_since: name_servers_since(desired, members, &outcome.records, full),
        one_stays_ready: (0..full).any(|ordinal| workload.is_ready(ordinal)),
        now: desired.now,
    };

    let (mut topology, waits) = name_servers::decide(&servers);
    if desired.spec().stopped {
        topology.replicas = if members.has_brokers() { current.unwrap_or(0) } else { 0 };
        topology.listed = full;
    } else if let Some(waits) = waits {
        outcome.waiting.push(Waiting::pending(WaitReason::ScalingIn, waits));
    }

    topology
}

/// Whether the members' internal Services have cluster IPs. These do not depend on scheduling and must be known before
/// the pods start.
pub(super) fn has_addresses(desired: &Desired, group: u32, replicas: u32) -> bool {
    let internal = desired
        .internal()
        .filter(|listener| matches!(listener.kind, ListenerType::PodService | ListenerType::NodeLocal));
    internal.is_none_or(|listener| {
        (0..replicas).all(|ordinal| {
            let service = desired.names.broker_listener(group, ordinal, &listener.name);
            resources::addresses::cluster_ip(desired, &service).is_some()
        })
    })
}

pub(super) fn group_volumes(desired: &Desired, group: &ObservedGroup) -> volumes::Volumes {
    let storage = &desired.spec().brokers.storage;
    let wanted = VolumeTemplate::of(storage);
    if storage.kind == StorageType::EmptyDir {
        return volumes::Volumes { template: wanted, ..volumes::Volumes::default() };
    }
    volumes::decide_group(desired, group, &wanted)
}

/// Returns the expected store id of each member, and reports members with a missing or different store.
pub(super) fn stores(
    desired: &Desired,
    group: &ObservedGroup,
    index: u32,
    addressed: u32,
    outcome: &mut Outcome,
) -> BTreeMap<u32, String> {
    let mut stores = BTreeMap::new();
    if desired.spec().brokers.storage.kind == StorageType::EmptyDir {
        return stores;
    }

    for ordinal in 0..addressed {
        let pod = desired.names.broker(index, ordinal);
        let configured = stored_config::of_member(desired, index, ordinal, "expectedStoreId");
        let response = group.responses.get(&ordinal);
        let state = response.map(|response| response.store);
        let discarded = is_discarded(desired, group, index, ordinal);
        let store = identity::Store {
            configured: configured.as_deref(),
            annotated: group
                .claims
                .get(&ordinal)
                .and_then(|claim| claim.annotations.get(STORE_ID))
                .map(String::as_str),
            reported: response.and_then(|response| response.store_id.as_deref()),
            state,
            discarded,
        };
        if let Some(expected) = identity::decide(&store) {
            stores.insert(ordinal, expected.to_owned());
        }

        let failure = match state {
            Some(StoreState::VolumeLost) => {
                (WaitReason::VolumeLost, "its volume is empty although it had a store")
            }
            Some(StoreState::StoreIdentityMismatch) => {
                (WaitReason::StoreIdentityMismatch, "its volume has the store of another broker")
            }
            _ => continue,
        };
        if !discarded {
            let message = format!(
                "{pod}: {}; restore its own volume, or discard its data: {}",
                failure.1,
                discard_instructions(desired, group, index, ordinal)
            );
            outcome.waiting.push(Waiting::blocked(failure.0, message));
        }
    }

    stores
}

/// Whether a member's store may be replaced with an empty one.
///
/// An administrator can discard any store by its id, so a later loss needs a new confirmation. `onLostVolume: Replace`
/// applies only to slaves whose master is ready, and to a standby, which copies the archive again.
pub(super) fn is_discarded(desired: &Desired, group: &ObservedGroup, index: u32, ordinal: u32) -> bool {
    let replace = desired.spec().brokers.storage.on_lost_volume == LostVolume::Replace;
    let is_slave = group.master().role_of(ordinal) == Some(BrokerRole::Slave);
    let others =
        is_slave && (group.master_is_ready() || group.follows) && group.workload.others_ready(ordinal);
    let lost = group.store_state(ordinal) != Some(StoreState::StoreIdentityMismatch);

    is_discarded_by_name(desired, group, index, ordinal) || (replace && others && lost)
}

/// Whether an administrator has discarded a member's store.
pub(super) fn is_discarded_by_name(
    desired: &Desired,
    group: &ObservedGroup,
    index: u32,
    ordinal: u32,
) -> bool {
    let named = desired.observed.cluster.annotations.get(REPLACE);
    let discarded = discard_entry(desired, group, index, ordinal);
    named
        .zip(discarded)
        .is_some_and(|(named, discarded)| named.split(',').any(|entry| entry.trim() == discarded))
}

/// Returns instructions for discarding a member's store.
pub(super) fn discard_instructions(
    desired: &Desired,
    group: &ObservedGroup,
    index: u32,
    ordinal: u32,
) -> String {
    let pod = desired.names.broker(index, ordinal);
    match discard_entry(desired, group, index, ordinal) {
        Some(entry) => format!("gantry replace-store, or annotate this cluster with {REPLACE}={entry}"),
        None => format!("the store id of {pod} is unknown, so delete the pod and its volume claim"),
    }
}

/// Returns the annotation entry `POD=STORE` that discards a member's store.
fn discard_entry(desired: &Desired, group: &ObservedGroup, index: u32, ordinal: u32) -> Option<String> {
    let store = expected_store(desired, group, index, ordinal)?;
    Some(format!("{}={store}", desired.names.broker(index, ordinal)))
}
