//! Reads the live settings that are stored in the members' ConfigMaps, and the revision that a member has applied.
//! `resources/live_config.rs` builds them.

use std::collections::BTreeMap;

use k8s_openapi::jiff::Timestamp;
use serde_json::Value;

use crate::desired::Desired;
use crate::labels::STORE_ID;
use crate::object::Kind;
use crate::observed::ObservedObject;
use crate::properties::{self, file_name};
use crate::running::members::{ObservedGroup, child};

pub(crate) const REVISION: &str = "configRevision";

pub(crate) const PAST_REDIRECTS: &str = "pastRedirects";

/// Returns the stored ConfigMap with a group's live settings.
pub(crate) fn observed<'a>(desired: &Desired<'a>, group: u32) -> Option<&'a ObservedObject> {
    child(desired, Kind::ConfigMap, &desired.names.live_config(group))
}

/// Returns the stored live settings of member 0. Use it only for settings that all members of the group share.
pub(crate) fn configured(desired: &Desired, group: u32) -> Option<BTreeMap<String, String>> {
    read(&observed(desired, group)?.json, &desired.names.broker(group, 0))
}

/// Returns one of a member's stored live settings.
pub(crate) fn of_member(desired: &Desired, group: u32, ordinal: u32, key: &str) -> Option<String> {
    read(&observed(desired, group)?.json, &desired.names.broker(group, ordinal))?.remove(key)
}

/// Returns the settings revision that a member reports.
pub(crate) fn applied_revision(desired: &Desired, pod: &str) -> Option<u64> {
    let of_broker = desired.broker(pod).map(|member| member.config_revision);
    of_broker.or_else(|| Some(desired.observed.controllers.get(pod)?.known()?.config_revision))
}

/// Returns one pod's settings from a ConfigMap.
pub(crate) fn read(json: &Value, pod: &str) -> Option<BTreeMap<String, String>> {
    properties::read(json.get("data")?.get(file_name(pod))?.as_str()?)
}

/// Returns the revision of settings.
pub(crate) fn revision_of(settings: &BTreeMap<String, String>) -> Option<u64> {
    settings.get(REVISION)?.parse().ok()
}

/// Parses a timestamp annotation of an object.
pub(crate) fn time_of(json: &Value, annotation: &str) -> Option<Timestamp> {
    json.get("metadata")?.get("annotations")?.get(annotation)?.as_str()?.parse().ok()
}

/// Returns a member's recorded store id, from its live settings or its PVC.
pub(crate) fn expected_store(
    desired: &Desired,
    group: &ObservedGroup,
    index: u32,
    ordinal: u32,
) -> Option<String> {
    let configured = of_member(desired, index, ordinal, "expectedStoreId");
    configured.or_else(|| group.claims.get(&ordinal)?.annotations.get(STORE_ID).cloned())
}
