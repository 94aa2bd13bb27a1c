//! Builds the live settings, which members apply without a restart. Each group and the controllers have one ConfigMap,
//! with one file per pod.
//!
//! The revision is the time of the last change, and is always higher than any earlier one. That also holds after the
//! ConfigMap was deleted or restored from a backup, so a broker never ignores new settings.

use std::collections::BTreeMap;
use std::net::IpAddr;

use manifest::cluster::{ExternalAccess, StorageType};
use manifest::versions::is_before_1;
use serde_json::json;

use super::static_config::broker;
use super::{addresses, endpoints};
use crate::desired::Desired;
use crate::labels::{NAME_SERVERS_CHANGED_AT, PERMISSION_CHANGED_AT, Part};
use crate::names::INTERNAL;
use crate::object::{Kind, Object};
use crate::observed::{GroupMaster, ObservedObject};
use crate::properties::{self, file_name};
use crate::resources::broker_services::past_redirects;
use crate::resources::child::{annotated, object};
use crate::resources::relay_path::relayed_since;
use crate::resources::static_config::is_live;
use crate::running::members::child;
use crate::running::stored_config::{
    PAST_REDIRECTS, REVISION, applied_revision, configured, observed, read, revision_of, time_of,
};
use crate::topology::{ControllerTopology, GroupTopology, READ_WRITE, Topology};

/// Settings by pod.
type Files = BTreeMap<String, BTreeMap<String, String>>;

/// Returns a group's live settings.
pub(super) fn build(
    desired: &Desired,
    topology: &Topology,
    group: u32,
    group_topology: &GroupTopology,
) -> Object {
    let name = desired.names.live_config(group);
    let observed = observed(desired, group);
    let file = |ordinal| (desired.names.broker(group, ordinal), settings(desired, topology, group, ordinal));
    let files: Files = (0..group_topology.addressed).map(file).collect();
    let before = before(observed, &files);

    let annotations = json!({
        PERMISSION_CHANGED_AT: since(desired, observed, PERMISSION_CHANGED_AT, same("brokerPermission", &files, &before)),
        NAME_SERVERS_CHANGED_AT: since(desired, observed, NAME_SERVERS_CHANGED_AT, same("namesrvAddr", &files, &before)),
    });
    let data = data(desired, files, &before);
    annotated(desired, Part::Group(group), Kind::ConfigMap, &name, annotations, json!({ "data": data }))
}

/// Returns the controllers' live settings, which are the same for all of them.
pub(super) fn controllers(desired: &Desired, topology: &ControllerTopology) -> Object {
    let effective = &desired.effective;
    let name = desired.names.controllers_live_config();
    let mut settings = effective
        .controllers
        .as_ref()
        .map(|wanted| manifest::controller(effective, wanted))
        .unwrap_or_default();

    let mut put = |key: &str, value: String| settings.insert(key.to_owned(), value);
    put("controllerPeers", addresses::of_controllers(desired, topology.peers));
    put("logLevel", desired.spec().logging.level.as_str().to_owned());
    put("minInSyncReplicas", topology.min_in_sync_replicas.to_string());

    let files: Files = (0..topology.addressed)
        .map(|ordinal| (desired.names.controller(ordinal), settings.clone()))
        .collect();
    let before = before(child(desired, Kind::ConfigMap, &name), &files);
    object(
        desired,
        Part::Controllers,
        Kind::ConfigMap,
        &name,
        json!({ "data": data(desired, files, &before) }),
    )
}

/// Returns the stored files of the given pods. Other keys in the ConfigMap are ignored and left in place.
fn before(observed: Option<&ObservedObject>, files: &Files) -> Files {
    files.keys().filter_map(|pod| Some((pod.clone(), read(&observed?.json, pod)?))).collect()
}

/// Returns the file contents by file name, each with the revision added.
fn data(desired: &Desired, files: Files, before: &Files) -> BTreeMap<String, String> {
    let revision = revision(desired, &files, before);
    let texts = files.into_iter().map(|(pod, mut file)| {
        file.insert(REVISION.to_owned(), revision.to_string());
        (file_name(&pod), properties::text(&file))
    });
    texts.collect()
}

/// Returns `brokerRole` and `inSyncReplicas` for a group that has not migrated yet, since the manifest does not specify
/// them any more. If its settings were deleted, it waits for all slaves, which is never weaker than before.
fn fixed_mode_settings(desired: &Desired, group: u32, members: u32) -> (String, String) {
    let stored = configured(desired, group)
        .and_then(|mut stored| stored.remove("brokerRole").zip(stored.remove("inSyncReplicas")));
    let (role, acks) = if members > 1 { ("SYNC_MASTER", members) } else { ("ASYNC_MASTER", 1) };
    stored.unwrap_or_else(|| (role.to_owned(), acks.to_string()))
}

fn settings(desired: &Desired, topology: &Topology, group: u32, ordinal: u32) -> BTreeMap<String, String> {
    let mut settings = broker(desired, group, ordinal);
    settings.retain(|key, _| is_live(key));

    let mut put = |key: &str, value: String| settings.insert(key.to_owned(), value);
    put("logLevel", desired.spec().logging.level.as_str().to_owned());
    put("namesrvAddr", endpoints::for_brokers(desired, topology.name_servers.listed));

    let name_servers = &desired.spec().name_servers;
    if !name_servers.external.is_empty() {
        put("externalNamesrvAddr", name_servers.external.join(";"));
    }
    if name_servers.external_listener != INTERNAL {
        put("externalListener", name_servers.external_listener.clone());
    }
    if name_servers.external_access == ExternalAccess::ReadWrite {
        put("externalPermission", READ_WRITE.to_string());
    }

    if desired.needs_migration(group) {
        let members = topology.groups.get(&group).map_or(1, |group| group.replicas);
        let (role, acks) = fixed_mode_settings(desired, group, members);
        put("inSyncReplicas", acks);
        if GroupMaster::FIXED.ordinal() == Some(ordinal) {
            put("brokerRole", role);
        }
    } else if let Some(of_controllers) = &topology.controllers {
        put("controllerAddr", addresses::of_controllers(desired, of_controllers.addressed));
    }

    let mut listeners = Vec::new();
    for listener in &desired.spec().listeners {
        let Ok(address) = addresses::of_broker(desired, group, ordinal, listener) else { continue };
        // A pod knows its own IP, and a DNS name does not fit in a message id.
        if listener.name == INTERNAL && address.host.parse::<IpAddr>().is_ok() {
            put("brokerIP1", address.host.clone());
        }
        listeners.push(format!("{}={address}", listener.name));
    }
    put("listeners", listeners.join(","));

    if let Some(group_topology) = topology.groups.get(&group) {
        put("brokerPermission", group_topology.permission.to_string());
        if let Some(store) = group_topology.stores.get(&ordinal) {
            put("expectedStoreId", store.clone());
        }
        if GroupMaster::FIXED.ordinal() == Some(ordinal) && knows_expected_slaves(desired, group) {
            put("expectedSlaves", slaves_with_store(desired, group_topology).to_string());
        }
        // A broker group that has never started knows no consumer groups.
        let started =
            topology.groups.iter().filter(|(index, other)| **index != group && !other.stores.is_empty());
        let others =
            Vec::from_iter(started.map(|(index, _)| manifest::group_name(desired.validated, *index)));
        if !others.is_empty() && !is_before_1(&desired.effective.version) {
            put("otherBrokerGroups", others.join(";"));
        }
        if let Some(periods) = past_redirects(desired, group, group_topology) {
            put(PAST_REDIRECTS, periods);
        }
        if let Some(since) = relayed_since(desired, group, group_topology.addressed) {
            put("relayedSince", since.as_second().to_string());
        }
    }

    settings.extend(crate::archive::settings(desired, topology, group, ordinal));
    settings
}

/// Whether a group has a fixed master of a version with the setting `expectedSlaves`.
fn knows_expected_slaves(desired: &Desired, group: u32) -> bool {
    !desired.is_controller_mode(group) && !is_before_1(&desired.effective.version)
}

/// Returns how many slaves may have messages that a fixed master has lost. One that has never started has none.
fn slaves_with_store(desired: &Desired, group: &GroupTopology) -> usize {
    // Not `replicas`, which is 0 while the group is stopped.
    let slaves = (0..group.addressed).filter(|ordinal| GroupMaster::FIXED.ordinal() != Some(*ordinal));
    // The stores on `emptyDir` volumes are not recorded.
    let is_unrecorded = desired.spec().brokers.storage.kind == StorageType::EmptyDir;
    slaves.filter(|ordinal| is_unrecorded || group.stores.contains_key(ordinal)).count()
}

/// Returns the previous revision if nothing changed, otherwise a new one.
///
/// It also returns a new one if a broker reports a higher revision. The API server was then restored from a backup, and
/// the broker would keep settings that are stored nowhere. A stale cache looks the same, but its write fails on the
/// resource version.
fn revision(desired: &Desired, files: &Files, before: &Files) -> u64 {
    let old = before.values().filter_map(revision_of).max();
    let unchanged = files.iter().all(|(pod, file)| {
        let mut with_revision = file.clone();
        with_revision.extend(old.map(|old| (REVISION.to_owned(), old.to_string())));
        before.get(pod) == Some(&with_revision)
    });
    let applied = files.keys().filter_map(|pod| applied_revision(desired, pod)).max();

    match old {
        Some(old) if unchanged && applied.is_none_or(|applied| applied <= old) => old,
        old => next_revision(old.max(applied), u64::try_from(desired.now.as_second()).unwrap_or(0)),
    }
}

/// Returns a revision above `old`. An administrator may have written any number into the ConfigMap, and brokers have
/// applied it. At `u64::MAX`, brokers apply any content that differs.
fn next_revision(old: Option<u64>, now_s: u64) -> u64 {
    old.map_or(0, |old| old.saturating_add(1)).max(now_s)
}

/// Whether a setting is unchanged for all existing pods. New pods are ignored.
fn same(key: &str, files: &Files, before: &Files) -> bool {
    let new = files.values().next().and_then(|file| file.get(key));
    before.values().all(|file| file.get(key) == new)
}

fn since(desired: &Desired, observed: Option<&ObservedObject>, annotation: &str, same: bool) -> String {
    let recorded = observed.and_then(|observed| time_of(&observed.json, annotation));
    recorded.filter(|_| same).unwrap_or(desired.now).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn revision_never_decreases() {
        let cases = [(None, 7), (Some(3), 7), (Some(7), 8), (Some(9), 10), (Some(u64::MAX), u64::MAX)];
        for (old, next) in cases {
            assert_eq!(next_revision(old, 7), next, "{old:?}");
        }
    }
}
