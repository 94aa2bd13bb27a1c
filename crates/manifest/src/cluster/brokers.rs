//! Manifest types for broker groups: their number, replication and flushing.
//!
//! A description ends with the effect of changing the field, such as `Live` (applied without a restart) or `Restart`
//! (rolling restart). `Operator` affects only the operator's behavior. `Staged` starts an operation with several steps.
//! `Fixed` means immutable. See [`crate::change_class::ChangeClass`].

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::change::{Rollout, ScaleIn, ScaleOut, TopicInheritance};
use super::kubernetes::{Object, Resources};
use super::scheduling::Scheduling;
use super::schema;
use super::storage::Storage;

/// The broker groups; each holds a part of every topic's queues.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Brokers {
    /// The number of broker groups, 1 to 64; only `gantry up` also takes 0, for name servers alone. Default: 2. Staged.
    #[schemars(range(min = 0, max = 64))]
    pub groups: i32,
    /// The indexes of the broker groups, each 0 to 999, as many as `groups`; not with `remove`. A broker group that is
    /// not listed is drained and removed. A new index must be higher than all that the cluster has had. Default: the
    /// operator numbers them, from 0. Staged.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(range(min = 0, max = 999)), extend("x-kubernetes-list-type" = "set"))]
    pub group_indexes: Vec<i32>,
    /// Replicas per broker group, 1 to 5: one master, the rest slaves. Default: 3. Staged.
    #[schemars(range(min = 1, max = 5))]
    pub replicas_per_group: i32,
    /// Indexes of the broker groups to remove first when `groups` decreases. Default: the highest. Operator.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(range(min = 0, max = 999)), extend("x-kubernetes-list-type" = "set"))]
    pub remove: Vec<i32>,
    /// The `brokerName` of a broker group, with `{cluster}` (`metadata.name`) and `{group}` (its index) or `{letter}`
    /// (`a` for index 0, `aa` for index 26). Default: `{cluster}-broker-{group}`. Fixed.
    #[schemars(length(max = 127))]
    pub group_name_template: String,
    /// Whether consumers read from a slave while the master is down or too far ahead of them. Default: true. Live.
    pub slave_read: bool,
    /// Replication between the replicas of a broker group.
    pub replication: Replication,
    /// Flushing of messages to disk.
    pub flush: Flush,
    /// Message storage and retention; required.
    pub storage: Storage,
    /// The topics that a new broker group starts with; users and their ACLs are always copied. Default:
    /// `CopyUnmanaged`. Operator.
    pub topic_inheritance: TopicInheritance,
    /// Whether a send to an unknown topic creates it. Default: false. Live.
    pub auto_create_topics: bool,
    /// Whether a consumer of an unknown consumer group creates it. Default: true. Live.
    pub auto_create_consumer_groups: bool,
    /// Additional broker settings by key, at most 128. Live or restart, by key.
    #[schemars(schema_with = "schema::settings", extend("maxProperties" = 128))]
    pub config: BTreeMap<String, String>,
    /// Settings for adding broker groups.
    pub scale_out: ScaleOut,
    /// Settings for removing broker groups.
    pub scale_in: ScaleIn,
    /// Settings for rolling restarts.
    pub rollout: Rollout,
    /// How long a broker may take to stop, a duration. Default: `120s`. Restart.
    #[schemars(schema_with = "schema::duration")]
    pub termination_grace_period: String,
    /// CPU and memory of each broker. Restart.
    pub resources: Resources,
    /// Pod scheduling of the brokers. Restart.
    pub scheduling: Scheduling,
    /// A partial PodTemplateSpec, merged last; the broker's own container is called `broker`, its volume `data`.
    /// Restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::object")]
    pub pod_template: Option<Object>,
}

/// Replication between the replicas of a broker group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Replication {
    /// How the master is chosen and when a message is acknowledged. `Async`: the first replica is the master and
    /// acknowledges once it has stored the message. `Sync`: the first replica is the master and acknowledges once
    /// `requiredAcks` replicas have stored it. `Controller`: controllers elect the master and replace it when it fails,
    /// and it acknowledges once all in-sync replicas have stored the message. Default: `Controller`; `Async` with one
    /// replica or `EmptyDir`. Live between `Async` and `Sync`; the change to `Controller` restarts each broker group as a whole and cannot be reverted.
    pub mode: ReplicationMode,
    /// How many replicas, the master included, store a message before it is acknowledged: 2 to 5, at most
    /// `replicasPerGroup`; only with mode `Sync`. Default: 2. Live.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 2, max = 5))]
    pub required_acks: Option<i32>,
    /// How many replicas must be in sync for a message to be accepted, 1 to 5; only with mode `Controller`. Default: 1
    /// with up to 2 replicas per broker group, else 2. Live.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 5))]
    pub min_in_sync_replicas: Option<i32>,
    /// The longest time since a slave was last caught up with the master for it to count as in sync, a duration between
    /// 1s and 1h. Default: `15s`. Live.
    #[schemars(schema_with = "schema::duration")]
    pub max_slave_lag: String,
    /// The total rate at which a master reads old messages from disk for lagging slaves, in bytes per second, a
    /// quantity between 64Ki and 64Gi. Default: unlimited. Live.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::quantity")]
    pub catch_up_bytes_per_second: Option<String>,
}

/// How the master is chosen and when a message is acknowledged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum ReplicationMode {
    // These are not doc comments, because a variant with a description would get a schema of its own.
    // The first member is the master; it acknowledges once it has stored the message.
    #[default]
    Async,
    // The first member is the master; it acknowledges once `requiredAcks` members have stored the message.
    Sync,
    // Controllers elect the master; it acknowledges once all in-sync members have stored the message.
    Controller,
}

/// Flushing of messages to disk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Flush {
    /// Whether a message is flushed to disk before it is acknowledged. `Async`: no, acknowledged messages survive a
    /// process crash, but a host failure may lose the latest ones. `Sync`: yes, they survive a power loss. Default:
    /// `Sync`; `Async` with `EmptyDir`. Live.
    pub mode: FlushMode,
    /// How often an `Async` broker flushes, a duration between 1ms and 60s. Default: `500ms`. Live.
    #[schemars(schema_with = "schema::duration")]
    pub interval: String,
}

/// Whether a message is flushed to disk before it is acknowledged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum FlushMode {
    #[default]
    Async,
    Sync,
}

impl Brokers {
    /// The highest index of a broker group.
    pub const MAX_GROUP_INDEX: i32 = 999;

    /// Returns `groupIndexes`, or `None` if the operator numbers the broker groups.
    pub fn listed_indexes(&self) -> Option<BTreeSet<u32>> {
        let listed = self.group_indexes.iter().map(|index| index.unsigned_abs());
        (!self.group_indexes.is_empty()).then(|| listed.collect())
    }

    /// Returns the indexes of a new cluster's broker groups, in ascending order. Omits those that are out of range,
    /// because validation calls this too.
    pub fn initial_indexes(&self) -> impl Iterator<Item = u32> + Clone {
        let exists = |index: &i32| {
            if self.group_indexes.is_empty() {
                *index < self.groups
            } else {
                self.group_indexes.contains(index)
            }
        };
        (0..=Self::MAX_GROUP_INDEX).filter(exists).map(i32::unsigned_abs)
    }
}

impl Default for Brokers {
    fn default() -> Self {
        Brokers {
            groups: 2,
            group_indexes: Vec::new(),
            replicas_per_group: 2,
            remove: Vec::new(),
            group_name_template: "{cluster}-broker-{group}".to_owned(),
            slave_read: true,
            replication: Replication::default(),
            flush: Flush::default(),
            storage: Storage::default(),
            topic_inheritance: TopicInheritance::default(),
            auto_create_topics: false,
            auto_create_consumer_groups: true,
            config: BTreeMap::new(),
            scale_out: ScaleOut::default(),
            scale_in: ScaleIn::default(),
            rollout: Rollout::default(),
            termination_grace_period: "120s".to_owned(),
            resources: Resources::default(),
            scheduling: Scheduling::default(),
            pod_template: None,
        }
    }
}

impl Default for Replication {
    fn default() -> Self {
        Replication {
            mode: ReplicationMode::Async,
            required_acks: None,
            min_in_sync_replicas: None,
            max_slave_lag: "15s".to_owned(),
            catch_up_bytes_per_second: None,
        }
    }
}

impl Default for Flush {
    fn default() -> Self {
        Flush { mode: FlushMode::Async, interval: "500ms".to_owned() }
    }
}
