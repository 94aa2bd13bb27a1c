//! Member roles, and the broker and controller properties that follow from the manifest alone. The caller adds names,
//! addresses, ports and paths.

use std::collections::BTreeMap;

use settings::features::{self, Feature};

use crate::cluster::{ClusterSpec, FlushMode, ReplicationMode, WhenFull};
use crate::resolve::{Effective, EffectiveControllers};
use crate::versions::is_before_1;

/// Expired segments are deleted immediately from this many percentage points below the forced cleanup threshold.
const CLEANUP_MARGIN_PERCENT: u32 = 10;
/// Writes are rejected from this many percentage points above the forced cleanup threshold.
pub const WRITE_STOP_MARGIN_PERCENT: u32 = 5;

/// The broker setting behind `brokers.storage.whenFull`.
pub const CLEAN_FORCIBLY: &str = settings::broker::cleanFileForciblyEnable.name;

/// The kind of server that a member is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    NameServer,
    Controller,
    Broker,
    Proxy,
    Gateway,
}

impl Role {
    /// Returns the role as used in file and command names: `namesrv`, `controller`, `broker`, `proxy`, `gateway`.
    pub fn as_str(self) -> &'static str {
        match self {
            Role::NameServer => "namesrv",
            Role::Controller => "controller",
            Role::Broker => "broker",
            Role::Proxy => "proxy",
            Role::Gateway => "gateway",
        }
    }

    /// Returns whether the role translates another protocol, and so is a client of the other members.
    pub fn is_frontend(self) -> bool {
        matches!(self, Role::Proxy | Role::Gateway)
    }
}

/// The role of a broker in its group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum BrokerRole {
    Master,
    Slave,
}

impl BrokerRole {
    /// Returns the role as used in labels and in the status: `master`, `slave`.
    pub fn as_str(self) -> &'static str {
        match self {
            BrokerRole::Master => "master",
            BrokerRole::Slave => "slave",
        }
    }
}

/// Returns the properties of one broker, even if the current manifest does not include it. With `role` `None`, the
/// controllers assign the role.
pub fn broker(
    effective: &Effective,
    broker_name: &str,
    ordinal: u32,
    role: Option<BrokerRole>,
) -> BTreeMap<String, String> {
    let brokers = &effective.brokers;
    let flush_mode = match brokers.flush_mode {
        FlushMode::Async => "ASYNC_FLUSH",
        FlushMode::Sync => "SYNC_FLUSH",
    };
    let role = role.map(|role| match (role, brokers.replication_mode) {
        (BrokerRole::Slave, _) => "SLAVE",
        (BrokerRole::Master, ReplicationMode::Sync) => "SYNC_MASTER",
        (BrokerRole::Master, ReplicationMode::Async | ReplicationMode::Controller) => "ASYNC_MASTER",
    });
    // 0 means unlimited.
    let catch_up = brokers.catch_up_bytes_per_second.map_or(0, |rate| rate.0);
    let hours = brokers.file_reserved_time.as_secs() / 3_600;
    let from_fields = [
        ("autoCreateSubscriptionGroup", brokers.auto_create_consumer_groups.to_string()),
        ("autoCreateTopicEnable", brokers.auto_create_topics.to_string()),
        ("brokerClusterName", effective.cluster_name.clone()),
        ("brokerId", ordinal.to_string()),
        ("brokerName", broker_name.to_owned()),
        (
            "diskMaxUsedSpaceRatio",
            brokers.disk_full_percent.saturating_sub(CLEANUP_MARGIN_PERCENT).to_string(),
        ),
        ("diskSpaceCleanForciblyRatio", brokers.disk_full_percent.to_string()),
        ("diskSpaceWarningLevelRatio", (brokers.disk_full_percent + WRITE_STOP_MARGIN_PERCENT).to_string()),
        ("fileReservedTime", hours.to_string()),
        ("flushDiskType", flush_mode.to_owned()),
        ("flushIntervalCommitLog", brokers.flush_interval.as_millis().to_string()),
        ("haCatchUpBytesPerSecond", catch_up.to_string()),
        ("haMaxTimeSlaveNotCatchup", brokers.max_slave_lag.as_millis().to_string()),
        ("slaveReadEnable", brokers.slave_read.to_string()),
    ];
    let mut config = brokers.config.clone();
    // Brokers of 0.3 delete by default, and a new static setting would restart them.
    if !brokers.deletes_unexpired || !is_before_1(&effective.version) {
        config.insert(CLEAN_FORCIBLY.to_owned(), brokers.deletes_unexpired.to_string());
    }
    let from_mode = match role {
        Some(role) => {
            vec![("brokerRole", role.to_owned()), ("inSyncReplicas", brokers.required_acks.to_string())]
        }
        None => vec![("enableControllerMode", true.to_string())],
    };
    config.extend(from_fields.into_iter().chain(from_mode).map(|(key, value)| (key.to_owned(), value)));
    config
}

/// Returns whether brokers delete messages before they expire when their disks are nearly full.
pub fn deletes_unexpired(spec: &ClusterSpec) -> bool {
    let brokers = &spec.brokers;
    let is_disabled =
        brokers.config.get(CLEAN_FORCIBLY).is_some_and(|value| value.eq_ignore_ascii_case("false"));
    brokers.storage.when_full != Some(WhenFull::RejectSends) && !is_disabled
}

/// Returns the features of the brokers' stores that follow from the manifest alone.
pub fn used_features(spec: &ClusterSpec) -> Vec<Feature> {
    let archive = (spec.archive.is_some() || spec.restore.is_some()).then_some(features::ARCHIVE);
    let keep_unexpired = (!deletes_unexpired(spec)).then_some(features::KEEP_UNEXPIRED);
    archive.into_iter().chain(keep_unexpired).collect()
}

/// Returns the controllers' election properties. All of them are live settings.
pub fn controller(effective: &Effective, controllers: &EffectiveControllers) -> BTreeMap<String, String> {
    let from_fields = [
        ("electionTimeoutMillis", controllers.election_timeout.as_millis().to_string()),
        ("heartbeatIntervalMillis", controllers.heartbeat_interval.as_millis().to_string()),
        ("leaseDurationMillis", controllers.lease_duration.as_millis().to_string()),
        ("minInSyncReplicas", controllers.min_in_sync_replicas.to_string()),
        ("onControllerLoss", format!("{:?}", controllers.on_controller_loss)),
        ("replicasPerGroup", effective.brokers.replicas_per_group.to_string()),
        ("uncleanElection", format!("{:?}", controllers.unclean)),
    ];
    from_fields.into_iter().map(|(key, value)| (key.to_owned(), value)).collect()
}
