//! Resolves defaults that depend on other fields, which gives the effective manifest.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Serialize, Serializer};

use crate::cluster::{
    ControllerLoss, FlushMode, Logging, Replication, ReplicationMode, StorageType, UncleanElection,
};
use crate::units::{ByteSize, format_duration, parse_duration, parse_quantity};
use crate::validate::Validated;

/// A cluster with every default resolved. Members are configured from it, and `gantry plan` shows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Effective {
    /// `metadata.name`: every member's name starts with it.
    pub name: String,
    pub namespace: Option<String>,
    /// The name clients and tools see.
    pub cluster_name: String,
    pub version: String,
    pub name_servers: EffectiveNameServers,
    /// Only in mode `Controller`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub controllers: Option<EffectiveControllers>,
    pub brokers: EffectiveBrokers,
    /// `spec.proxy.replicas`, if proxies are enabled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proxies: Option<u32>,
    /// `spec.gateway.replicas`, if gateways are enabled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gateways: Option<u32>,
    pub logging: Logging,
}

/// The name servers of an effective manifest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct EffectiveNameServers {
    pub replicas: u32,
    pub config: BTreeMap<String, String>,
}

/// The controllers of an effective manifest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct EffectiveControllers {
    pub replicas: u32,
    /// With fewer members in sync, a group acknowledges no messages.
    pub min_in_sync_replicas: u32,
    #[serde(serialize_with = "duration_text")]
    pub heartbeat_interval: Duration,
    #[serde(serialize_with = "duration_text")]
    pub lease_duration: Duration,
    #[serde(serialize_with = "duration_text")]
    pub election_timeout: Duration,
    pub unclean: UncleanElection,
    pub on_controller_loss: ControllerLoss,
}

/// The broker groups of an effective manifest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct EffectiveBrokers {
    /// The index of each group of a new cluster, in ascending order.
    #[serde(skip)]
    pub group_indexes: Vec<u32>,
    /// The broker name of each group, in order.
    pub group_names: Vec<String>,
    pub replicas_per_group: u32,
    pub slave_read: bool,
    pub replication_mode: ReplicationMode,
    /// How many members, the master included, store a message before it is acknowledged; 1 with mode
    /// `Async`.
    pub required_acks: u32,
    #[serde(serialize_with = "duration_text")]
    pub max_slave_lag: Duration,
    /// `None`: unlimited.
    pub catch_up_bytes_per_second: Option<ByteSize>,
    pub flush_mode: FlushMode,
    #[serde(serialize_with = "duration_text")]
    pub flush_interval: Duration,
    pub storage_type: StorageType,
    pub storage_size: Option<ByteSize>,
    #[serde(serialize_with = "duration_text")]
    pub file_reserved_time: Duration,
    pub disk_full_percent: u32,
    pub deletes_unexpired: bool,
    pub auto_create_topics: bool,
    pub auto_create_consumer_groups: bool,
    pub config: BTreeMap<String, String>,
}

/// Resolves every value that the manifest leaves unset.
pub fn resolve(validated: &Validated) -> Effective {
    let cluster = &validated.cluster;
    let spec = &cluster.spec;
    let name = validated.name();
    Effective {
        name: name.to_owned(),
        namespace: cluster.metadata.namespace.clone(),
        cluster_name: spec.cluster_name.clone().unwrap_or_else(|| name.to_owned()),
        version: spec.version.clone().unwrap_or_else(|| crate::versions::CURRENT.to_owned()),
        name_servers: EffectiveNameServers {
            replicas: spec.name_servers.replicas.unsigned_abs(),
            config: spec.name_servers.config.clone(),
        },
        controllers: resolve_controllers(validated),
        brokers: resolve_brokers(validated),
        proxies: spec.proxy.enabled.then(|| spec.proxy.replicas.unsigned_abs()),
        gateways: spec.gateway.enabled.then(|| spec.gateway.replicas.unsigned_abs()),
        logging: spec.logging.clone(),
    }
}

/// Returns the broker name of the group with this index.
pub fn group_name(validated: &Validated, group: u32) -> String {
    let template = &validated.cluster.spec.brokers.group_name_template;
    fill_group_name(template, validated.name(), group)
}

pub(crate) fn fill_group_name(template: &str, cluster: &str, group: u32) -> String {
    template
        .replace("{cluster}", cluster)
        .replace("{group}", &group.to_string())
        .replace("{letter}", &letters(group))
}

/// Converts an index to letters like spreadsheet columns: `a` to `z`, then `aa`.
fn letters(number: u32) -> String {
    let before = (number / 26).checked_sub(1).map(letters).unwrap_or_default();
    format!("{before}{}", char::from(b'a' + (number % 26) as u8))
}

fn resolve_controllers(validated: &Validated) -> Option<EffectiveControllers> {
    let spec = &validated.cluster.spec;
    let controllers = spec.controllers_in_effect()?;
    let failover = &controllers.failover;
    let min_in_sync = spec.brokers.replication.min_in_sync_replicas;
    let default_min_in_sync = if spec.brokers.replicas_per_group > 2 { 2 } else { 1 };
    Some(EffectiveControllers {
        replicas: controllers.replicas.unsigned_abs(),
        min_in_sync_replicas: min_in_sync.map_or(default_min_in_sync, i32::unsigned_abs),
        heartbeat_interval: duration(&failover.heartbeat_interval),
        lease_duration: duration(&failover.lease_duration),
        election_timeout: duration(&failover.election_timeout),
        unclean: failover.unclean,
        on_controller_loss: failover.on_controller_loss,
    })
}

fn resolve_brokers(validated: &Validated) -> EffectiveBrokers {
    let brokers = &validated.cluster.spec.brokers;
    let (replication, storage) = (&brokers.replication, &brokers.storage);
    EffectiveBrokers {
        group_indexes: brokers.initial_indexes().collect(),
        group_names: brokers.initial_indexes().map(|group| group_name(validated, group)).collect(),
        replicas_per_group: brokers.replicas_per_group.unsigned_abs(),
        slave_read: brokers.slave_read,
        replication_mode: replication.mode,
        required_acks: required_acks(replication),
        max_slave_lag: duration(&replication.max_slave_lag),
        catch_up_bytes_per_second: replication.catch_up_bytes_per_second.as_deref().and_then(parse_quantity),
        flush_mode: brokers.flush.mode,
        flush_interval: duration(&brokers.flush.interval),
        storage_type: storage.kind,
        storage_size: storage.size.as_deref().and_then(parse_quantity),
        file_reserved_time: duration(&storage.file_reserved_time),
        disk_full_percent: storage.disk_full_percent.unsigned_abs(),
        deletes_unexpired: crate::deletes_unexpired(&validated.cluster.spec),
        auto_create_topics: brokers.auto_create_topics,
        auto_create_consumer_groups: brokers.auto_create_consumer_groups,
        config: brokers.config.clone(),
    }
}

/// The default `requiredAcks` in mode `Sync`: the master and one slave.
const DEFAULT_REQUIRED_ACKS: u32 = 2;

fn required_acks(replication: &Replication) -> u32 {
    match replication.mode {
        ReplicationMode::Sync => replication.required_acks.map_or(DEFAULT_REQUIRED_ACKS, i32::unsigned_abs),
        ReplicationMode::Async | ReplicationMode::Controller => 1,
    }
}

fn duration(text: &str) -> Duration {
    parse_duration(text).expect("the duration was validated")
}

fn duration_text<S: Serializer>(duration: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&format_duration(*duration))
}
