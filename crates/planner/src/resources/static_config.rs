//! Builds the static settings, which a member reads at startup: an immutable ConfigMap with one file per pod, named
//! after its content hash.
//!
//! It has files for the maximum number of pods, so scaling does not change it.

use std::collections::BTreeMap;

use manifest::cluster::{LogFormat, StorageType};
use manifest::config_keys::{BROKER_KEYS, KeyClass};
use manifest::units::{parse_amount, parse_quantity};
use serde_json::json;

use super::access_files;
use crate::desired::{ADMIN, CONTROLLER, Desired, HEALTH};
use crate::hash::hash8;
use crate::labels::Part;
use crate::names::INTERNAL;
use crate::object::{Kind, Object};
use crate::observed::GroupMaster;
use crate::properties::{self, file_name, put};
use crate::resources::addresses;
use crate::resources::child::object;

const MAX_MEMBERS: u32 = 5;
const MAX_CONTROLLERS: u32 = 5;
const MAX_NAME_SERVERS: u32 = 9;
/// A pod may use more CPU than it requests, and a second worker can run while the first waits for a write.
const MIN_WORKER_THREADS: u128 = 2;
/// Appends are serial, so more workers would mostly wait for each other.
const MAX_WORKER_THREADS: u128 = 8;
/// Where the internal secret is mounted.
pub(super) const INTERNAL_DIR: &str = "/etc/gantry/internal";

/// Returns the name servers' settings. They have no live settings, because restarting them one at a time does not
/// affect clients.
pub(crate) fn name_servers(desired: &Desired) -> Object {
    let others: Vec<String> = desired
        .listeners()
        .filter(|(listener, _)| listener.name != INTERNAL)
        .map(|(listener, port)| format!("{}={port}", listener.name))
        .collect();
    let warm_up = desired.validated.times().warm_up;
    // The common Service leads to ready name servers only, and does not change with their number.
    let common_service = desired.names.service_host(&desired.names.name_servers());
    let ready_peers = format!("{common_service}:{}", desired.name_server_port());

    let files = (0..MAX_NAME_SERVERS).map(|ordinal| {
        let mut settings = desired.effective.name_servers.config.clone();
        settings.extend(logging(desired));
        settings.extend(access_files::settings("namesrv"));
        put(&mut settings, "bindAddress", "0.0.0.0");
        put(&mut settings, "healthPort", HEALTH);
        put(&mut settings, "kvConfigPath", "/data/kvConfig.json");
        put(&mut settings, "listenPort", desired.name_server_port());
        put(&mut settings, "logLevel", desired.spec().logging.level.as_str());
        put(&mut settings, "warmUpMillis", warm_up.as_millis());
        put(&mut settings, "warmUpPeers", &ready_peers);
        // Clients may list the name servers of both sites, and must not stay with those of the standby.
        if desired.spec().archive.as_ref().is_some_and(|archive| archive.site.is_some()) {
            put(&mut settings, "requireBrokers", true);
        }
        if !others.is_empty() {
            put(&mut settings, "listenerPorts", others.join(","));
        }
        (file_name(&desired.names.name_server(ordinal)), properties::text(&settings))
    });

    config_map(desired, Part::NameServers, &desired.names.name_servers(), files.collect())
}

/// Returns the settings of all controllers that are not live.
pub(super) fn controllers(desired: &Desired) -> Object {
    let files = (0..MAX_CONTROLLERS).map(|ordinal| {
        let mut settings = BTreeMap::from(logging(desired));
        settings.extend(access_files::settings("controller"));
        put(&mut settings, "adminPort", ADMIN);
        put(&mut settings, "adminTokenFile", format!("{INTERNAL_DIR}/token"));
        put(&mut settings, "bindAddress", "0.0.0.0");
        put(&mut settings, "brokerClusterName", &desired.effective.cluster_name);
        put(&mut settings, "controllerAddress", addresses::of_controller(desired, ordinal));
        put(&mut settings, "healthPort", HEALTH);
        put(&mut settings, "listenPort", CONTROLLER);
        (file_name(&desired.names.controller(ordinal)), properties::text(&settings))
    });

    config_map(desired, Part::Controllers, &desired.names.controllers(), files.collect())
}

/// Returns the settings of a group's brokers that are not live.
pub(crate) fn group(desired: &Desired, group: u32) -> Object {
    let ports = desired.ports(group);
    let names = &desired.names;
    let fixed_master = GroupMaster::FIXED.ordinal().filter(|_| !desired.is_controller_mode(group));

    let files = (0..MAX_MEMBERS).map(|ordinal| {
        let mut settings = broker(desired, group, ordinal);
        settings.retain(|key, _| !is_live(key));
        settings.extend(logging(desired));
        if !settings.contains_key("drainTimeoutMillis") {
            put(&mut settings, "drainTimeoutMillis", default_drain_ms(desired));
        }
        if let Some(threads) = default_worker_threads(desired) {
            settings.entry("workerThreads".to_owned()).or_insert(threads.to_string());
        }

        put(&mut settings, "adminPort", ports.admin);
        put(&mut settings, "adminTokenFile", format!("{INTERNAL_DIR}/token"));
        put(&mut settings, "bindAddress", "0.0.0.0");
        put(&mut settings, "haListenPort", ports.ha);
        put(&mut settings, "healthPort", ports.health);
        put(&mut settings, "listenPort", ports.listen);
        settings.extend(access_files::settings("broker"));

        if let Some(port) = desired.secure_port(group) {
            put(&mut settings, "secureListenPort", port);
        }
        if let Some(bytes) = store_size_limit(desired) {
            put(&mut settings, "storeSpaceBytes", bytes);
        }
        if let Some(master) = fixed_master.filter(|master| *master != ordinal) {
            let master = names.pod_host(&names.broker(group, master), &names.brokers_headless());
            put(&mut settings, "haMasterAddress", format!("{master}:{}", ports.ha));
        }

        (file_name(&names.broker(group, ordinal)), properties::text(&settings))
    });

    config_map(desired, Part::Group(group), &names.group(group), files.collect())
}

/// Returns the broker settings that are derived from the manifest.
pub(super) fn broker(desired: &Desired, group: u32, ordinal: u32) -> BTreeMap<String, String> {
    let name = manifest::group_name(desired.validated, group);
    let role = GroupMaster::FIXED.role_of(ordinal).filter(|_| !desired.is_controller_mode(group));
    manifest::broker(&desired.effective, &name, ordinal, role)
}

/// Returns the size limit of a store on an `emptyDir` volume. Exceeding it evicts the pod and loses all messages, and
/// the file system does not report the limit.
fn store_size_limit(desired: &Desired) -> Option<u64> {
    let brokers = &desired.spec().brokers;
    let limits = [brokers.storage.size.as_ref(), brokers.resources.limits.get("ephemeral-storage")];
    let bytes = limits.into_iter().flatten().filter_map(|text| Some(parse_quantity(text)?.0));
    bytes.min().filter(|_| brokers.storage.kind == StorageType::EmptyDir)
}

pub(super) fn config_map(
    desired: &Desired,
    part: Part,
    prefix: &str,
    files: BTreeMap<String, String>,
) -> Object {
    let data = json!(files);
    let name = format!("{prefix}-{}", hash8(&data));
    object(desired, part, Kind::ConfigMap, &name, json!({ "data": data, "immutable": true }))
}

pub(super) fn logging(desired: &Desired) -> [(String, String); 1] {
    let format = match desired.spec().logging.format {
        LogFormat::Json => "json",
        LogFormat::Text => "text",
    };
    [("logFormat".to_owned(), format.to_owned())]
}

/// Returns half of the termination grace period. The other half is for flushing and shutting down.
fn default_drain_ms(desired: &Desired) -> u128 {
    let grace = desired.validated.times().grace_period;
    (grace.as_millis() / 2).min(600_000)
}

/// Returns a broker's workers for its CPU request. The broker itself sees only its limit, or all CPUs of the node.
fn default_worker_threads(desired: &Desired) -> Option<u128> {
    let resources = &desired.spec().brokers.resources;
    // Kubernetes takes the limit for a missing request.
    let request = resources.requests.get("cpu").or(resources.limits.get("cpu"))?;
    Some(parse_amount(request)?.div_ceil(1_000).clamp(MIN_WORKER_THREADS, MAX_WORKER_THREADS))
}

/// Live settings that are set by dedicated manifest fields.
const LIVE_FIELDS: &[&str] = &[
    "autoCreateSubscriptionGroup",
    "autoCreateTopicEnable",
    "brokerRole",
    "diskMaxUsedSpaceRatio",
    "diskSpaceCleanForciblyRatio",
    "diskSpaceWarningLevelRatio",
    "fileReservedTime",
    "flushDiskType",
    "flushIntervalCommitLog",
    "haCatchUpBytesPerSecond",
    "haMaxTimeSlaveNotCatchup",
    "inSyncReplicas",
    "slaveReadEnable",
];

/// Whether a broker applies the setting without a restart.
pub(crate) fn is_live(key: &str) -> bool {
    let in_map =
        || BROKER_KEYS.iter().any(|known| known.name == key && matches!(known.class, KeyClass::Live(_)));
    LIVE_FIELDS.contains(&key) || in_map()
}
