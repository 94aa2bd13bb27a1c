//! Turns `spec.archive`, `spec.restore` and the annotations for promotion into broker settings and pod volumes. The
//! operator never accesses the archive itself.

use std::collections::BTreeMap;

use manifest::cluster::status::GroupState;
use manifest::cluster::{Archive, ClusterSpec, Location};
use serde_json::{Value, json};

use crate::desired::Desired;
use crate::hash::hash8;
use crate::labels::{ARCHIVE_SECRETS, HANDOVER, PROMOTE, REJOIN};
use crate::observed::ObservedPod;
use crate::properties::put;
use crate::records::groups::running_groups;
use crate::records::served::restore_time;
use crate::running::stored_config;
use crate::step::{WaitReason, Waiting};
use crate::topology::{HIDDEN, Topology};

/// The `archiveUrl` of a manifest without `url`. `gantry up` replaces it with a directory in its data directory.
pub const DEFAULT_URL: &str = "file:///etc/gantry/default-archive";

/// The prefixes of the settings for the cluster's own archive, and for the one that it copies.
const ARCHIVE: &str = "archive";
const RESTORE: &str = "restore";
/// The settings of a location, without their prefix.
const LOCATION_KEYS: [&str; 8] =
    ["Url", "Region", "Endpoint", "VirtualHosted", "WorkloadIdentity", "CaFile", "CredentialsDir", "KeyFile"];
/// Each annotation with claims, and the setting that a broker group's claim becomes.
const CLAIM_ANNOTATIONS: [(&str, &str); 3] =
    [(PROMOTE, "archiveDisplace"), (REJOIN, "archiveRejoin"), (HANDOVER, "archiveHandover")];

type Settings = BTreeMap<String, String>;

/// A user's Secret that brokers mount.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SecretMount {
    /// The name of the pod's volume.
    pub volume: String,
    /// The name of the Secret.
    pub secret: String,
    /// The directory with one file per key.
    pub path: String,
    /// The name and value of the setting that refers to it.
    setting: (String, String),
}

impl SecretMount {
    /// Returns the pod volume. It is optional, so that a missing Secret does not keep a broker from serving clients.
    pub(crate) fn pod_volume(&self) -> Value {
        json!({ "name": self.volume, "secret": { "secretName": self.secret, "optional": true } })
    }
}

/// Returns the Secrets that the archive settings refer to.
pub fn secret_mounts(spec: &ClusterSpec) -> Vec<SecretMount> {
    let own = spec.archive.as_ref().map(|archive| (ARCHIVE, &archive.location));
    let source = spec.restore.as_ref().and_then(|restore| restore.from.as_ref()).map(|from| (RESTORE, from));
    own.into_iter().chain(source).flat_map(|(prefix, location)| mounts_of(prefix, location)).collect()
}

/// Returns the value of the annotation [`PROMOTE`], [`REJOIN`] or [`HANDOVER`] for claims by broker group index.
pub fn format_claims<'a>(claims: impl IntoIterator<Item = (u32, &'a str)>) -> String {
    Vec::from_iter(claims.into_iter().map(|(index, claim)| format!("{index}={claim}"))).join(",")
}

/// Returns the value of the pod annotation [`ARCHIVE_SECRETS`], if `spec.archive` names any Secret.
pub(crate) fn secrets_hash(spec: &ClusterSpec) -> Option<String> {
    let mounts = mounts_of(ARCHIVE, &spec.archive.as_ref()?.location);
    let volumes: Vec<Value> = mounts.iter().map(SecretMount::pod_volume).collect();
    (!volumes.is_empty()).then(|| hash8(&json!(volumes)))
}

/// Returns a broker's archive and restore settings.
pub(crate) fn settings(desired: &Desired, topology: &Topology, group: u32, ordinal: u32) -> Settings {
    let record = &topology.archive;
    let mut settings = Settings::new();
    if let Some(archive) = &desired.spec().archive
        && let Some(location) = usable_location(desired, archive, group, ordinal)
    {
        settings.extend(location);
        put(&mut settings, "archiveOwner", &record.owner);
        settings.extend(policy(archive, &desired.effective.version));
        for (annotation, key) in CLAIM_ANNOTATIONS {
            let claim =
                entries(desired, annotation).filter_map(parse_claim).find(|(index, _)| *index == group);
            settings.extend(claim.map(|(_, claim)| (key.to_owned(), claim.to_owned())));
        }
    }

    if let Some(restore) = desired.spec().restore.as_ref().filter(|_| !record.served.contains(&group)) {
        settings.extend(restore.from.iter().flat_map(|from| location_settings(RESTORE, from)));
        if restore.allow_missing_messages {
            put(&mut settings, "restoreAllowMissingMessages", "true");
        }
    }
    if !record.served.contains(&group) {
        settings
            .extend(restore_time(desired, group).map(|time| ("restoreTime".to_owned(), time.to_string())));
    }
    if !settings.is_empty() {
        settings.extend(roster(desired, topology, group));
    }

    settings
}

/// Returns the settings that list the cluster's broker groups. The archive takes any other as removed, so they include
/// those that a restore has left out.
fn roster(desired: &Desired, topology: &Topology, group: u32) -> Settings {
    let Topology { records, archive, .. } = topology;
    // Until then they may yet be added, and brokers must wait for that.
    let is_decided = archive.groups.is_followed || !archive.served.is_empty();
    let missing = archive.groups.missing.iter().filter(|_| is_decided).map(|name| format!("{name}:missing"));

    let entries = running_groups(records).map(|index| {
        let is_hidden = topology.groups.get(&index).is_some_and(|group| group.permission == HIDDEN);
        let is_joining = is_hidden && records.groups[&index].state == GroupState::Joining;
        let suffix = if is_joining && archive.served.contains(&index) { ":joining" } else { "" };
        format!("{}{suffix}", manifest::group_name(desired.validated, index))
    });
    // It must not fall when the status is lost.
    let stored =
        stored_config::of_member(desired, group, 0, "archiveNextGroup").and_then(|it| it.parse().ok());

    Settings::from([
        ("archiveGroups".to_owned(), Vec::from_iter(entries.chain(missing)).join(",")),
        ("archiveNextGroup".to_owned(), records.next.max(stored.unwrap_or(0)).to_string()),
    ])
}

/// Reports the entries of the annotations that cannot be passed to a broker group. `next` is the next unused index.
pub(crate) fn invalid_claims(desired: &Desired, next: u32) -> Vec<Waiting> {
    let mut found = Vec::new();
    for (annotation, _) in CLAIM_ANNOTATIONS {
        for entry in entries(desired, annotation) {
            let why = match parse_claim(entry) {
                None => "must be INDEX=CLAIM, with a claim from status.archive.groups".to_owned(),
                Some((index, _)) if index >= next => format!("there is no broker group {index}"),
                Some((index, claim)) if annotation == PROMOTE && is_dormant(desired, index, claim) => {
                    "another site is the primary, and the next switchover would become a forced promotion"
                        .to_owned()
                }
                Some(_) => continue,
            };
            let message = format!("{annotation}={entry}: {why}; change the annotation, or remove it");
            found.push(Waiting::blocked(WaitReason::RequestRefused, message));
        }
    }

    found
}

/// Whether a request to displace a claim would take effect as soon as this site is made the primary.
fn is_dormant(desired: &Desired, group: u32, request: &str) -> bool {
    let claim = request.split_once('@').map_or(request, |(claim, _)| claim);
    desired.spec().archive.as_ref().is_some_and(|archive| archive.site != archive.primary)
        && desired.recorded_archive(group).is_some_and(|recorded| recorded.claim.as_deref() == Some(claim))
}

/// Returns the pods that must restart before the location in the manifest applies to them.
pub(crate) fn pods_without_secrets<'a>(
    desired: &Desired<'a>,
    group: u32,
) -> impl Iterator<Item = &'a ObservedPod> {
    let hash = secrets_hash(desired.spec());
    desired
        .pods_of(group)
        .filter(move |pod| hash.is_some() && pod.annotations.get(ARCHIVE_SECRETS) != hash.as_ref())
}

/// Returns the settings of the location that a broker can access with the Secrets that its pod has.
///
/// Live settings arrive before the restart that mounts new Secrets, which may wait for a maintenance window. A master
/// that could not access its archive until then would fill its disk, and with `maxLag` reject messages. So a broker
/// keeps its location until it restarts, and a broker group starts archiving when all of its brokers can.
fn usable_location(desired: &Desired, archive: &Archive, group: u32, ordinal: u32) -> Option<Settings> {
    let wanted = location_settings(ARCHIVE, &archive.location);
    let outdated: Vec<&ObservedPod> = pods_without_secrets(desired, group).collect();
    let Some(shared) = stored_config::configured(desired, group).filter(|_| !outdated.is_empty()) else {
        return Some(wanted);
    };
    if !shared.contains_key("archiveUrl") {
        return None;
    }

    let pod = desired.names.broker(group, ordinal);
    let stored = LOCATION_KEYS.iter().filter_map(|key| {
        let key = format!("{ARCHIVE}{key}");
        stored_config::of_member(desired, group, ordinal, &key).map(|value| (key, value))
    });
    let stored: Settings = stored.collect();
    Some(if !stored.is_empty() && outdated.iter().any(|other| other.name == pod) { stored } else { wanted })
}

fn location_settings(prefix: &str, location: &Location) -> Settings {
    let fields = [
        ("Url", Some(location.url.clone().unwrap_or_else(|| DEFAULT_URL.to_owned()))),
        ("Region", location.region.clone()),
        ("Endpoint", location.endpoint.clone()),
        ("VirtualHosted", location.virtual_hosted.map(|is_virtual| is_virtual.to_string())),
        ("WorkloadIdentity", location.uses_workload_identity().then(|| true.to_string())),
    ];
    let fields = fields.into_iter().filter_map(|(key, value)| Some((format!("{prefix}{key}"), value?)));
    fields.chain(mounts_of(prefix, location).into_iter().map(|mount| mount.setting)).collect()
}

fn mounts_of(prefix: &str, location: &Location) -> Vec<SecretMount> {
    let credentials = location.credentials.as_ref().and_then(|given| given.secret_ref.as_ref());
    let secrets = [
        ("ca", location.ca_secret_ref.as_ref(), "CaFile", "/ca.crt"),
        ("credentials", credentials, "CredentialsDir", ""),
        ("keys", location.encryption.as_ref().map(|given| &given.secret_ref), "KeyFile", "/keys"),
    ];

    let mounts = secrets.into_iter().filter_map(|(purpose, secret, key, file)| {
        let path = format!("/etc/gantry/{prefix}-{purpose}");
        Some(SecretMount {
            volume: format!("gantry-{prefix}-{purpose}"),
            secret: secret?.name.clone(),
            setting: (format!("{prefix}{key}"), format!("{path}{file}")),
            path,
        })
    });
    mounts.collect()
}

fn policy(archive: &Archive, version: &str) -> impl Iterator<Item = (String, String)> {
    let hours = |period: std::time::Duration| (period.as_secs() / 3_600).to_string();
    let fields = [
        ("archiveIntervalMillis", Some(archive.interval().as_millis().to_string())),
        ("archiveWindowHours", Some(hours(archive.window()))),
        ("archiveRetentionHours", archive.retention().map(hours)),
        ("archiveSite", archive.site.clone()),
        ("archivePrimary", archive.primary.clone()),
        ("archiveMaxLagMillis", archive.max_lag(version).map(|lag| lag.as_millis().to_string())),
    ];
    fields.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?)))
}

fn entries<'a>(desired: &Desired<'a>, annotation: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let list = desired.observed.cluster.annotations.get(annotation).map_or("", String::as_str);
    list.split(',').map(str::trim).filter(|entry| !entry.is_empty())
}

fn parse_claim(entry: &str) -> Option<(u32, &str)> {
    let (index, claim) = entry.split_once('=')?;
    let claim = claim.trim();
    let is_valid = !claim.is_empty() && claim.bytes().all(|byte| byte.is_ascii_graphic());
    Some((index.trim().parse().ok()?, claim)).filter(|_| is_valid)
}
