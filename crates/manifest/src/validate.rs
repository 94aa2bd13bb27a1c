//! Validates ranges and cross-field rules of a cluster. Only a [`Validated`] manifest can be run.
//!
//! The schema check reports every duration and quantity that cannot be parsed, so the other rules skip such values.

pub(crate) mod archive;
pub(crate) mod controller;
pub(crate) mod embedded;
pub(crate) mod kubernetes;
pub(crate) mod listeners;
pub(crate) mod memory;
pub(crate) mod omissions;
pub(crate) mod pod_template;
pub(crate) mod schema;
pub(crate) mod security;
pub(crate) mod unused;
pub(crate) mod update;

use std::collections::BTreeSet;
use std::time::Duration;

use kube::core::ObjectMeta;

use crate::cluster::WhenFull;
use crate::cluster::{
    Brokers, ClusterSpec, FlushMode, Replication, ReplicationMode, RocketMQCluster, Storage, StorageType,
};
use crate::config_keys::{
    BROKER_KEYS, GATEWAY_KEYS, NAME_SERVER_KEYS, PROXY_KEYS, check_config, check_constraints, segment_size,
};
use crate::members::CLEAN_FORCIBLY;
use crate::problem::{Problem, Problems};
use crate::safe_defaults::Field;
use crate::support::only_on_kubernetes;
use crate::units::{ByteSize, parse_duration, parse_quantity};
use crate::versions::{CURRENT, is_version};

const MAX_NAME_LEN: usize = 36;
const MAX_CLUSTER_NAME_LEN: usize = 64;
const MAX_MAP_ENTRIES: usize = 64;
const MAX_FLUSH_INTERVAL: Duration = Duration::from_secs(60);
/// The number of segments that an `EmptyDir` must fit: the active one, one with messages to read,
/// and two as headroom for indexes and for the delay until the oldest is deleted.
const MIN_EMPTY_DIR_SEGMENTS: u64 = 4;
/// A quarter of a master's replication batch.
const MIN_CATCH_UP_RATE: ByteSize = ByteSize(64 << 10);
const MAX_CATCH_UP_RATE: ByteSize = ByteSize(64 << 30);

/// A manifest that passed validation.
#[derive(Debug, Clone)]
pub struct Validated {
    pub(crate) cluster: RocketMQCluster,
    times: Times,
    kubernetes_only_paths: Vec<String>,
    pub(crate) kubernetes_problems: Vec<Problem>,
    /// The fields that have the default of the cluster's version.
    pub(crate) omitted: BTreeSet<Field>,
    version: String,
}

/// A value that is written out equals the same value by default.
impl PartialEq for Validated {
    fn eq(&self, other: &Validated) -> bool {
        self.cluster == other.cluster && self.kubernetes_problems == other.kubernetes_problems
    }
}

/// The parsed durations that govern rollouts, scaling and certificate renewal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Times {
    /// `spec.nameServers.warmUp`
    pub warm_up: Duration,
    /// `spec.brokers.terminationGracePeriod`
    pub grace_period: Duration,
    /// `spec.brokers.rollout.pauseBetween`
    pub pause_between: Duration,
    /// `spec.brokers.scaleOut.readOnlyTime`
    pub read_only: Duration,
    /// `spec.brokers.scaleIn.minDrainTime`
    pub min_drain: Duration,
    /// `spec.brokers.scaleIn.drainTimeout`
    pub drain_timeout: Duration,
    /// `spec.brokers.scaleIn.ignoreIdleGroupsAfter`; zero means never.
    pub ignore_idle_groups_after: Duration,
    /// `spec.tls.validity`
    pub certificate_validity: Duration,
    /// `spec.tls.renewBefore`
    pub renew_before: Duration,
}

impl Times {
    /// Returns `None` if a duration is invalid. The schema check has already reported it.
    fn read(spec: &ClusterSpec) -> Option<Times> {
        let brokers = &spec.brokers;
        let tls = spec.tls.clone().unwrap_or_default();
        Some(Times {
            certificate_validity: parse_duration(&tls.validity)?,
            renew_before: parse_duration(&tls.renew_before)?,
            warm_up: parse_duration(&spec.name_servers.warm_up)?,
            grace_period: parse_duration(&brokers.termination_grace_period)?,
            pause_between: parse_duration(&brokers.rollout.pause_between)?,
            read_only: parse_duration(&brokers.scale_out.read_only_time)?,
            min_drain: parse_duration(&brokers.scale_in.min_drain_time)?,
            drain_timeout: parse_duration(&brokers.scale_in.drain_timeout)?,
            ignore_idle_groups_after: parse_duration(&brokers.scale_in.ignore_idle_groups_after)?,
        })
    }
}

impl Validated {
    /// Returns the durations that govern rollouts, scaling and certificate renewal.
    pub fn times(&self) -> &Times {
        &self.times
    }

    /// Returns `metadata.name`, which is the prefix of all member names.
    pub fn name(&self) -> &str {
        // Validation guarantees a name.
        self.cluster.metadata.name.as_deref().unwrap_or_default()
    }

    /// Returns the version whose defaults apply: the named one, or that of the existing cluster, or that of this build.
    pub fn version(&self) -> &str {
        &self.version
    }

    /// Returns the paths of the Kubernetes-only fields that are set, so that `gantry up` can report them as ignored.
    pub fn only_on_kubernetes(&self) -> &[String] {
        &self.kubernetes_only_paths
    }

    /// Returns what is valid on one machine but not on Kubernetes. It is empty after [`Validated::outside_kubernetes`].
    pub fn problems_on_kubernetes(&self) -> &[Problem] {
        &self.kubernetes_problems
    }

    /// Returns warnings for settings that have no effect because of another setting.
    pub fn without_effect(&self) -> Vec<Problem> {
        unused::check(&self.cluster.spec)
    }

    /// Returns the memory limits that are too low for their servers; see [`crate::check_memory_limits`].
    pub fn low_memory_limits(&self) -> Problems {
        memory::check(&self.cluster.spec)
    }

    /// Returns the manifest with its defaults.
    pub fn cluster(&self) -> &RocketMQCluster {
        &self.cluster
    }

    /// Returns the manifest with the version of this build, which is the only one that `gantry up` can run.
    pub fn with_current_version(mut self) -> Validated {
        self.cluster.spec.version = Some(CURRENT.to_owned());
        CURRENT.clone_into(&mut self.version);
        self
    }
}

/// Checks every rule that needs no running system.
///
/// # Errors
/// All problems, ordered by field.
pub fn validate(cluster: RocketMQCluster) -> Result<Validated, Problems> {
    validate_existing(cluster, None)
}

/// Validates the manifest of a cluster that has `existing_version` unless the manifest names one.
pub(crate) fn validate_existing(
    cluster: RocketMQCluster,
    existing_version: Option<&str>,
) -> Result<Validated, Problems> {
    let version = cluster.spec.version.as_deref().or(existing_version).unwrap_or(CURRENT).to_owned();
    let spec = serde_json::to_value(&cluster.spec).unwrap_or_default();
    let mut problems = schema::check_spec(spec.clone());
    controller::check(&cluster.spec, &mut problems);
    listeners::check(&cluster.spec, &mut problems);
    kubernetes::check(&cluster.spec, &mut problems);
    security::check(&cluster.spec, &mut problems);
    archive::check(&cluster.spec, &mut problems);
    check_metadata(&cluster.metadata, &mut problems);
    check_spec(&cluster.spec, &mut problems);
    check_external_name_servers(&cluster.spec, &mut problems);
    check_brokers(&cluster, &mut problems);
    check_empty_dir_size(&cluster.spec.brokers, &version, &mut problems);
    match Times::read(&cluster.spec) {
        Some(times) if problems.0.is_empty() => {
            let kubernetes_problems = archive::check_on_kubernetes(&cluster.spec);
            Ok(Validated {
                cluster,
                times,
                kubernetes_only_paths: only_on_kubernetes(&spec),
                kubernetes_problems,
                omitted: BTreeSet::new(),
                version,
            })
        }
        _ => Err(problems.sorted()),
    }
}

fn check_metadata(metadata: &ObjectMeta, problems: &mut Problems) {
    let name = metadata.name.as_deref().unwrap_or_default();
    if !is_member_name(name) {
        problems.reject(
            "metadata.name",
            name,
            format!(
                "must start with a lower-case letter, continue with lower-case letters, digits and dashes, not end \
                 with a dash, and have at most {MAX_NAME_LEN} characters"
            ),
        );
    }
    if let Some(namespace) = &metadata.namespace
        && !is_label(namespace)
    {
        problems.reject(
            "metadata.namespace",
            namespace,
            "must be lower-case letters, digits and dashes, at most 63, with no dash at either end",
        );
    }
    for (path, map) in
        [("metadata.labels", &metadata.labels), ("metadata.annotations", &metadata.annotations)]
    {
        schema::check_count(&MAX_MAP_ENTRIES.into(), path, map.as_ref().map_or(0, |map| map.len()), problems);
    }
}

fn check_spec(spec: &ClusterSpec, problems: &mut Problems) {
    if let Some(name) = &spec.cluster_name
        && !is_rocketmq_name(name, MAX_CLUSTER_NAME_LEN)
    {
        problems.reject(
            "spec.clusterName",
            name,
            format!("must be 1 to {MAX_CLUSTER_NAME_LEN} letters, digits, _, -, % and |"),
        );
    }
    if let Some(version) = spec.version.as_ref().filter(|version| !is_version(version)) {
        problems.reject("spec.version", version, "must be a semantic version, such as 1.0.0");
    }
    problems
        .0
        .extend(check_config("spec.nameServers.config", &spec.name_servers.config, &NAME_SERVER_KEYS).0);
    problems.0.extend(check_config("spec.proxy.config", &spec.proxy.config, &PROXY_KEYS).0);
    problems.0.extend(check_config("spec.gateway.config", &spec.gateway.config, &GATEWAY_KEYS).0);
}

fn check_external_name_servers(spec: &ClusterSpec, problems: &mut Problems) {
    let is_address = |(host, port): (&str, &str)| {
        let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-_:[]".contains(&byte);
        !host.is_empty() && host.bytes().all(allowed) && port.parse::<u16>().is_ok_and(|port| port > 0)
    };
    for (index, address) in spec.name_servers.external.iter().enumerate() {
        if !address.rsplit_once(':').is_some_and(is_address) {
            let path = format!("spec.nameServers.external[{index}]");
            problems.reject(&path, address, "must be one host:port, such as namesrv-0.example.com:9876");
        }
    }
    let named = spec.name_servers.external_listener.as_str();
    // A missing `internal` listener is reported by its own rule.
    if named != "internal" && !spec.listeners.iter().any(|listener| listener.name == named) {
        problems.reject(
            "spec.nameServers.externalListener",
            named,
            "must be the name of one of spec.listeners",
        );
    }
}

fn check_brokers(cluster: &RocketMQCluster, problems: &mut Problems) {
    let brokers = &cluster.spec.brokers;
    check_group_indexes(brokers, problems);
    check_mode(brokers, problems);
    check_required_acks(brokers, problems);
    check_group_names(cluster.metadata.name.as_deref().unwrap_or_default(), brokers, problems);
    if brokers.storage.kind == StorageType::EmptyDir && brokers.flush.mode == FlushMode::Sync {
        problems.reject(
            "spec.brokers.flush.mode",
            "Sync",
            "needs spec.brokers.storage.type PersistentVolumeClaim, which is EmptyDir: data that is lost with the pod \
             need not be flushed",
        );
    }
    if let Some((when_full, value)) = brokers.storage.when_full.zip(brokers.config.get(CLEAN_FORCIBLY))
        && value.eq_ignore_ascii_case("false") != (when_full == WhenFull::RejectSends)
    {
        let text = format!("contradicts spec.brokers.storage.whenFull, which is {when_full:?}; remove it");
        problems.0.push(Problem::with_value(&format!("spec.brokers.config.{CLEAN_FORCIBLY}"), value, text));
    }
    let mut config_problems = check_config("spec.brokers.config", &brokers.config, &BROKER_KEYS);
    if config_problems.0.is_empty() {
        config_problems = check_constraints("spec.brokers.config", &brokers.config);
    }
    problems.0.extend(config_problems.0);
    let interval = &brokers.flush.interval;
    if parse_duration(interval).is_some_and(|interval| interval.is_zero() || interval > MAX_FLUSH_INTERVAL) {
        let text = "must be between 1ms and 60s; to wait for the disk with every message, set spec.brokers.flush.mode to Sync";
        problems.reject("spec.brokers.flush.interval", interval, text);
    }
    check_duration(
        "spec.brokers.replication.maxSlaveLag",
        &brokers.replication.max_slave_lag,
        "1s",
        "1h",
        problems,
    );
    check_catch_up(&brokers.replication, problems);
    check_storage(&brokers.storage, problems);
}

fn check_group_indexes(brokers: &Brokers, problems: &mut Problems) {
    let count = brokers.group_indexes.len();
    if count == 0 {
        return;
    }
    if usize::try_from(brokers.groups) != Ok(count) {
        let text = format!(
            "must be {count}, the number of entries in spec.brokers.groupIndexes; to scale, change both"
        );
        problems.reject("spec.brokers.groups", brokers.groups, text);
    }
    if !brokers.remove.is_empty() {
        let text = "not with spec.brokers.groupIndexes, which names the broker groups that stay; remove it";
        problems.reject("spec.brokers.remove", &brokers.remove, text);
    }
}

fn check_mode(brokers: &Brokers, problems: &mut Problems) {
    if brokers.replication.mode == ReplicationMode::Sync && brokers.replicas_per_group == 1 {
        let text = "needs a slave that stores messages too, and spec.brokers.replicasPerGroup is 1; set \
                    that to 2 or more, or the mode to Async";
        problems.reject("spec.brokers.replication.mode", "Sync", text);
    }
}

fn check_required_acks(brokers: &Brokers, problems: &mut Problems) {
    let path = "spec.brokers.replication.requiredAcks";
    let Some(acks) = brokers.replication.required_acks else { return };
    let (mode, replicas) = (brokers.replication.mode, brokers.replicas_per_group);
    let text = if mode != ReplicationMode::Sync {
        format!(
            "only with spec.brokers.replication.mode Sync, which is {mode:?}; remove it, or set the mode to Sync"
        )
    } else if (2..acks).contains(&replicas) {
        format!(
            "must be at most spec.brokers.replicasPerGroup, which is {replicas}: no message could be acknowledged"
        )
    } else {
        return;
    };
    problems.reject(path, acks, text);
}

/// Rejects a duration outside the inclusive range from `min` to `max`.
fn check_duration(path: &str, text: &str, min: &str, max: &str, problems: &mut Problems) {
    let bound = |bound| parse_duration(bound).expect("the bound is a valid constant");
    if parse_duration(text).is_some_and(|duration| !(bound(min)..=bound(max)).contains(&duration)) {
        problems.reject(path, text, format!("must be between {min} and {max}"));
    }
}

fn check_catch_up(replication: &Replication, problems: &mut Problems) {
    let Some(rate) = &replication.catch_up_bytes_per_second else { return };
    if parse_quantity(rate).is_some_and(|rate| !(MIN_CATCH_UP_RATE..=MAX_CATCH_UP_RATE).contains(&rate)) {
        let text =
            format!("must be between {MIN_CATCH_UP_RATE} and {MAX_CATCH_UP_RATE}; remove it for no limit");
        problems.reject("spec.brokers.replication.catchUpBytesPerSecond", rate, text);
    }
}

fn check_group_names(cluster: &str, brokers: &Brokers, problems: &mut Problems) {
    let path = "spec.brokers.groupNameTemplate";
    let template = brokers.group_name_template.as_str();
    if !template.contains("{group}") && !template.contains("{letter}") {
        problems.reject(path, template, "must contain {group}, so that each group has its own name");
        return;
    }
    // Check the longest name that the template can produce. An invalid cluster name is reported by its own rule.
    let cluster = if is_member_name(cluster) { cluster } else { "c" };
    let highest = brokers.initial_indexes().fold(63, u32::max);
    let name = crate::resolve::fill_group_name(template, cluster, highest);
    if !is_rocketmq_name(&name, 127) {
        problems.reject(
            path,
            template,
            "must be letters, digits, _, -, % and | with {cluster} and {group}, at most 127 characters when filled in",
        );
    }
}

fn check_storage(storage: &Storage, problems: &mut Problems) {
    let path = "spec.brokers.storage.size";
    if storage.size.is_none() && storage.kind == StorageType::PersistentVolumeClaim {
        problems.add(path, "required with storage.type PersistentVolumeClaim, for example 10Gi");
    }
    if storage.size.as_deref().and_then(parse_quantity) == Some(ByteSize(0)) {
        problems.reject(path, &storage.size, "must be more than 0");
    }
    let path = "spec.brokers.storage.fileReservedTime";
    if let Some(reserved) = parse_duration(&storage.file_reserved_time) {
        let hours = reserved.as_millis() / 3_600_000;
        if reserved.as_millis() % 3_600_000 != 0 || !(1..=87_600).contains(&hours) {
            problems.reject(path, &storage.file_reserved_time, "must be whole hours between 1h and 87600h");
        }
    }
}

/// Checks that an `EmptyDir` is large enough. Kubernetes evicts a pod that exceeds the size limit, which loses all its
/// messages. Only a complete segment can be deleted.
fn check_empty_dir_size(brokers: &Brokers, version: &str, problems: &mut Problems) {
    let size = brokers.storage.size.as_deref().and_then(parse_quantity);
    let Some(size) = size.filter(|_| brokers.storage.kind == StorageType::EmptyDir) else { return };
    let file = segment_size(&brokers.config, version);
    let min_size = ByteSize(file.0.saturating_mul(MIN_EMPTY_DIR_SEGMENTS));
    if size > ByteSize(0) && size < min_size {
        let text = format!(
            "must be at least {min_size} with storage.type EmptyDir: room for {MIN_EMPTY_DIR_SEGMENTS} files of messages, of {file} \
             each; or set spec.brokers.config.mappedFileSizeCommitLog smaller"
        );
        problems.reject("spec.brokers.storage.size", size, text);
    }
}

/// `^[a-z]([-a-z0-9]{0,34}[a-z0-9])?$`
fn is_member_name(name: &str) -> bool {
    name.len() <= MAX_NAME_LEN && name.starts_with(|first: char| first.is_ascii_lowercase()) && is_label(name)
}

/// Returns whether `name` is a DNS label, as namespace names must be.
fn is_label(name: &str) -> bool {
    name.len() <= 63 && !name.contains('.') && kubernetes::is_name(name)
}

/// Returns whether `name` is a valid RocketMQ topic name. Cluster and broker names are also used as topics.
fn is_rocketmq_name(name: &str, max_len: usize) -> bool {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_-%|".contains(&byte);
    (1..=max_len).contains(&name.len()) && name.bytes().all(allowed)
}
