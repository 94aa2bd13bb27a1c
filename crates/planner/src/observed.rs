//! The observed state of a cluster: its own object, child resources, pods, PVCs and the status that members report. The
//! operator fills it in.
//!
//! A missing response is [`Observation::Unknown`], never a zero, an empty list or a stale value.

mod archive;
pub(crate) mod parse;
mod readers;
pub mod switchover;
mod topics;
pub(crate) mod volumes;

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::jiff::Timestamp;
use manifest::BrokerRole;
use manifest::cluster::ClusterStatus;
use manifest::cluster::status::Condition;
use protocol::reasons::Warning;
use serde_json::Value;

use crate::names::ordinal_of;
use crate::object::ObjectRef;

pub use archive::{ObservedArchive, ObservedMembership};
/// The recorded state of a broker group.
pub use manifest::cluster::status::{ArchiveRole, GroupState, GroupStatus, PrimaryActivity};
pub use protocol::bodies::archive::ArchiveReason;
pub use readers::ReaderId;
pub use topics::{LateReader, MasterTopics, NameServerLists, ObservedTopics, Obstacle, TopicCopy};
pub use volumes::{ObservedVolume, volumes_to_read};

/// The result of a query that may have failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Observation<T> {
    #[default]
    Unknown,
    Known(T),
}

impl<T> Observation<T> {
    /// Returns the value, if the query succeeded.
    pub fn known(&self) -> Option<&T> {
        match self {
            Observation::Known(value) => Some(value),
            Observation::Unknown => None,
        }
    }
}

/// Which member of a group is its master.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum GroupMaster {
    /// Neither the controllers nor the brokers report a master.
    #[default]
    Unknown,
    /// The group is known to have no master.
    Vacant,
    /// The member with this ordinal.
    Member(u32),
}

impl GroupMaster {
    /// The master in the replication modes without elections.
    pub const FIXED: GroupMaster = GroupMaster::Member(0);

    /// Returns the master's ordinal, if there is one and it is known.
    pub fn ordinal(self) -> Option<u32> {
        match self {
            GroupMaster::Member(ordinal) => Some(ordinal),
            GroupMaster::Unknown | GroupMaster::Vacant => None,
        }
    }

    /// Returns a member's role, if the master is known.
    pub fn role_of(self, ordinal: u32) -> Option<BrokerRole> {
        match self {
            GroupMaster::Unknown => None,
            GroupMaster::Member(master) if master == ordinal => Some(BrokerRole::Master),
            GroupMaster::Member(_) | GroupMaster::Vacant => Some(BrokerRole::Slave),
        }
    }
}

/// The observed state. With the manifest and the time, it is the complete input of a plan.
#[derive(Debug, Clone, Default)]
pub struct Observed {
    pub operator: OperatorSettings,
    pub cluster: ObservedCluster,
    /// Objects that have the cluster's label or the name of one of its child resources (see [`ObservedObject::foreign`]).
    /// Excludes pods and PVCs.
    pub objects: BTreeMap<ObjectRef, ObservedObject>,
    /// Pods with the cluster's label.
    pub pods: Vec<ObservedPod>,
    /// PVCs with the cluster's label.
    pub claims: Vec<ObservedPvc>,
    /// Each broker's response to `GET /admin/v1/status`, by pod.
    pub members: BTreeMap<String, Observation<ObservedBroker>>,
    /// Each controller's status, by pod.
    pub controllers: BTreeMap<String, Observation<ObservedController>>,
    /// The broker names for which each name server has a master, by pod. Queried only while a broker of a cluster
    /// without controllers does not respond.
    pub listed_masters: BTreeMap<String, Observation<BTreeSet<String>>>,
    /// Unknown if the read failed or the operator lacks permission.
    pub storage_classes: Observation<BTreeMap<String, ObservedStorageClass>>,
    /// Nodes by name. Unknown if the read failed or the operator lacks permission.
    pub nodes: Observation<BTreeMap<String, ObservedNode>>,
    /// The PersistentVolumes of [`volumes_to_read`], by name. Unknown if the read failed or the operator lacks
    /// permission.
    pub volumes: BTreeMap<String, Observation<ObservedVolume>>,
    /// Whether the members are processes of one machine. There are then no nodes, and Services carry no traffic.
    pub is_local: bool,
    /// Drain progress of each group in state `Draining`.
    pub drains: BTreeMap<u32, Observation<ObservedDrain>>,
    /// For each group in state `Joining`: the number of topics and subscription groups that it still lacks, from a
    /// fresh comparison with the other groups.
    pub copies: BTreeMap<u32, Observation<u32>>,
    pub topics: ObservedTopics,
    /// The Secrets from [`crate::access::sources`] that were read. `None` if the Secret does not exist.
    pub secrets: BTreeMap<String, Option<ObservedSecret>>,
    /// The revision of the Secret `<cluster>-access` that each pod has loaded. Queried until all pods have the newest.
    pub mounted: BTreeMap<String, Observation<i64>>,
    /// The child resources that the API server stored differently from how the operator last wrote them.
    pub admitted: BTreeMap<ObjectRef, Admitted>,
    /// Whether the last accepted manifest is that of a predecessor, whose child resources this cluster adopts.
    pub inherits_manifest: bool,
    /// Why the last several reconciles have failed to write, or have written without effect.
    pub write_failure: Option<String>,
    /// A random value, for callers whose clusters have no unique uid. A new owner ID for the archive depends on it.
    pub entropy: String,
}

/// How admission changed a write.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Admitted {
    /// The result of [`crate::difference_hash`] for the API server's response.
    pub hash: String,
    pub at: Timestamp,
}

/// Validation results for a Secret that the operator does not own: whether it is usable as a certificate and as a user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObservedSecret {
    /// Changes with its content.
    pub version: String,
    pub certificate: Result<ObservedCertificate, String>,
    pub user: Result<(), String>,
}

/// The validity of a certificate that has a matching key. Times are Unix seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ObservedCertificate {
    pub since: i64,
    pub until: i64,
    /// Whether the Secret also has a `ca.crt`.
    pub has_authority: bool,
}

/// The operator's configuration and the capabilities that it discovered in Kubernetes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OperatorSettings {
    /// The operator's version.
    pub version: String,
    /// Default prefix of image names such as `gantry-broker`.
    pub image_prefix: String,
    /// Default image pull Secrets. They must exist in the cluster's namespace.
    pub pull_secrets: Vec<String>,
    /// The operator's namespace. With `pod_labels`, it selects the pods that may connect to the admin port.
    pub namespace: String,
    pub pod_labels: BTreeMap<String, String>,
    /// Whether the Prometheus Operator's CRDs are installed.
    pub monitoring_kinds: bool,
    /// Whether cert-manager's Certificate CRD is installed.
    pub certificate_kind: bool,
    /// Clusters (namespace and name) that are restarting pods. Set only while their number prevents this cluster from
    /// starting a rolling restart. One that has already started continues.
    pub blocking_clusters: Vec<String>,
}

impl Default for OperatorSettings {
    fn default() -> Self {
        OperatorSettings {
            version: String::new(),
            image_prefix: String::new(),
            pull_secrets: Vec::new(),
            namespace: "gantry-system".to_owned(),
            pod_labels: BTreeMap::from([("app.kubernetes.io/name".to_owned(), "gantry-operator".to_owned())]),
            monitoring_kinds: false,
            certificate_kind: false,
            blocking_clusters: Vec::new(),
        }
    }
}

/// The metadata and status of the `RocketMQCluster`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ObservedCluster {
    pub name: String,
    pub namespace: String,
    pub uid: String,
    pub resource_version: String,
    pub generation: i64,
    pub annotations: BTreeMap<String, String>,
    pub finalizers: BTreeSet<String>,
    /// Whether it has a deletion timestamp.
    pub deleting: bool,
    /// The status as last read. Empty for a new cluster.
    pub status: ClusterStatus,
}

impl ObservedCluster {
    /// Returns a group's master according to the status, for callers that have not queried the controllers. Without
    /// elections it is always member 0.
    pub fn master(&self, group: u32) -> GroupMaster {
        let archive = self.status.archive.as_ref().and_then(|archive| archive.group(group));
        if archive.is_some_and(|archive| archive.role != ArchiveRole::Primary) {
            return GroupMaster::Vacant;
        }

        match self.group(group).filter(|group| group.epoch.is_some()) {
            Some(group) => {
                group.master.as_deref().and_then(ordinal_of).map_or(GroupMaster::Unknown, GroupMaster::Member)
            }
            None => GroupMaster::FIXED,
        }
    }

    /// Returns a group's recorded status.
    pub fn group(&self, group: u32) -> Option<&GroupStatus> {
        self.status.brokers.group_statuses.iter().find(|known| u32::try_from(known.index) == Ok(group))
    }

    /// Returns the recorded condition of a type, such as `Ready`.
    pub(crate) fn condition(&self, kind: &str) -> Option<&Condition> {
        self.status.conditions.iter().find(|condition| condition.kind == kind)
    }
}

/// A child resource as read from the API server.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ObservedObject {
    pub json: Value,
    pub uid: String,
    pub resource_version: String,
    pub created: Option<Timestamp>,
    /// Whether it has a deletion timestamp.
    pub deleting: bool,
    /// Whether it has the name of a child resource but belongs to someone else. Such an object is never written or
    /// deleted.
    pub foreign: bool,
    /// Whether it has the labels of the cluster's child resources and no controller, as after a restore from a backup
    /// or a deletion with `--cascade=orphan`. The next write adopts it.
    pub orphan: bool,
}

/// The fields of a pod that the planner uses.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ObservedPod {
    pub name: String,
    pub uid: String,
    pub resource_version: String,
    pub created: Option<Timestamp>,
    pub labels: BTreeMap<String, String>,
    pub annotations: BTreeMap<String, String>,
    /// The main container's image.
    pub image: String,
    /// Names of the ConfigMaps it mounts.
    pub config_maps: BTreeSet<String>,
    pub node: Option<String>,
    pub host_ip: Option<String>,
    /// Whether its condition `Ready` is true.
    pub ready: bool,
    /// When `ready` last changed.
    pub ready_since: Option<Timestamp>,
    pub terminating: bool,
    /// Why it does not run, such as `CrashLoopBackOff`, `ImagePullBackOff` or `Unschedulable`.
    pub failure_reason: Option<String>,
    /// The scheduler's message, if the pod cannot be scheduled.
    pub scheduler_message: Option<String>,
}

/// The fields of a PersistentVolumeClaim that the planner uses.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ObservedPvc {
    pub name: String,
    pub uid: String,
    pub resource_version: String,
    pub created: Option<Timestamp>,
    pub labels: BTreeMap<String, String>,
    pub annotations: BTreeMap<String, String>,
    /// `spec.resources.requests.storage`.
    pub requested: String,
    /// `status.capacity.storage`.
    pub capacity: Option<String>,
    pub storage_class: Option<String>,
    pub attributes_class: Option<String>,
    /// The name of its PersistentVolume.
    pub volume: Option<String>,
    /// Whether it was never bound. It then holds no data, and Kubernetes does not allow changes to it.
    pub unbound: bool,
    /// Whether its phase is `Lost`: its volume is gone.
    pub lost: bool,
    /// When the condition `FileSystemResizePending` was set, or the Unix epoch if it has no timestamp. Depending on the
    /// driver, the file system grows online or at the next pod start.
    pub file_system_resize_pending: Option<Timestamp>,
    pub deleting: bool,
}

/// The status that a broker reports.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ObservedBroker {
    pub version: String,
    pub broker_id: i64,
    /// False while it follows an archive.
    pub master: bool,
    /// The epoch of its current role, or 0 without elections.
    pub epoch: u64,
    /// The latest epoch that its store has seen. `None` while the store is not open, and without elections.
    pub promised_epoch: Option<u64>,
    pub store_id: Option<String>,
    pub store: StoreState,
    pub ready: bool,
    /// Why it is not ready.
    pub reason: String,
    /// Bytes of the master's log that it does not have; 0 for a master.
    pub lag_bytes: Option<u64>,
    pub in_sync: bool,
    /// The name servers that have its registration, as its settings name them.
    pub registered_at: Vec<String>,
    /// The revision of the live settings it runs with.
    pub config_revision: u64,
    pub config_hash: String,
    /// Its `brokerPermission`.
    pub permission: u8,
    pub disk_used_percent: Option<u32>,
    /// Warnings for an administrator that do not affect readiness.
    pub warnings: Vec<Warning>,
    /// Absent without an archive, unless the broker is restoring a copy.
    pub archive: Option<ObservedArchive>,
    /// Whether its log has MQTT state.
    pub has_mqtt_journal: bool,
    /// False if it is known to have no topic that is ordered, placed or consumed in order.
    pub may_have_ordered_topics: bool,
    /// The names of the [features](manifest::features) that its store uses.
    pub features: Vec<String>,
}

impl ObservedBroker {
    /// Whether it runs a version before 1.0.
    pub fn is_before_1(&self) -> bool {
        manifest::versions::is_before_1(&self.version)
    }
}

/// The status that a controller reports for itself and the broker groups.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ObservedController {
    /// Raft node id, which is tied to the controller's disk.
    pub node_id: String,
    /// Identity of its Raft group, or `None` on an empty disk.
    pub identity: Option<String>,
    /// Whether it is the leader and has a quorum. Only then are the following fields up to date.
    pub is_leader: bool,
    /// The members of the Raft group, by id.
    pub peers: BTreeMap<String, ObservedPeer>,
    /// The revision of the live settings it runs with.
    pub config_revision: u64,
    /// Changes whenever the state of a broker group changes.
    pub revision: u64,
    /// The `minInSyncReplicas` in effect.
    pub min_in_sync_replicas: u32,
    /// By broker name.
    pub groups: BTreeMap<String, ObservedElection>,
}

/// A member of the controllers' Raft group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ObservedPeer {
    pub voter: bool,
    /// Whether it responds to the leader and has the leader's log entries.
    pub caught_up: bool,
}

/// The controllers' state for a broker group. Members are identified by ordinal.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ObservedElection {
    /// 0 before the first election.
    pub epoch: u64,
    /// The elected master, unless it has restarted since the election.
    pub master: Option<u32>,
    pub sync_state_set: BTreeSet<u32>,
    /// Members whose heartbeats reach the controllers.
    pub alive: BTreeSet<u32>,
    /// The store id that each member registered with.
    pub stores: BTreeMap<u32, String>,
    /// Why no master can be elected.
    pub waiting_for: Option<String>,
    pub last_failover: Option<ObservedFailover>,
}

impl ObservedElection {
    /// Returns the master that the current one replaced in a failover, while the controllers do not hear from it.
    pub fn lost_master(&self) -> Option<u32> {
        let failover =
            self.last_failover.as_ref().filter(|last| last.epoch == self.epoch && !last.is_switchover());
        failover?.from.filter(|from| !self.alive.contains(from))
    }
}

/// A change of master. Times are Unix milliseconds.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ObservedFailover {
    pub from: Option<u32>,
    pub to: u32,
    pub epoch: u64,
    pub cause: String,
    pub possible_loss: bool,
    pub missed_ms: u64,
    pub elected_ms: u64,
    pub writable_ms: Option<u64>,
}

impl ObservedFailover {
    /// Whether the change was requested.
    pub(crate) fn is_switchover(&self) -> bool {
        self.cause == "Switchover"
    }
}

/// Whether a broker's store is the one it should have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum StoreState {
    #[default]
    Ok,
    /// The broker is recovering its commit log after a start.
    Recovering,
    /// It has the store of another member.
    StoreIdentityMismatch,
    /// It has an empty store where there should be one.
    VolumeLost,
}

/// The fields of a StorageClass that the planner uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ObservedStorageClass {
    pub can_expand: bool,
    /// Whether it is the default StorageClass.
    pub is_default: bool,
}

/// The fields of a node that the planner uses.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ObservedNode {
    pub external_ip: Option<String>,
    pub internal_ip: Option<String>,
    pub zone: Option<String>,
    /// The values of the labels by which volumes are tied to one node, where they differ from its name.
    pub aliases: BTreeSet<String>,
    /// Whether it is about to be drained: it is unschedulable, or has a taint of an autoscaler.
    pub cordoned: bool,
    /// Whether its condition `Ready` is `False` or `Unknown`.
    pub not_ready: bool,
}

/// The drain progress of a group: everything that still prevents its removal.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ObservedDrain {
    /// Whether every name server responded and none routes producers to the group.
    pub routes_are_read_only: bool,
    /// Unread messages of consumer groups that have consumers, including retry and delayed messages.
    pub remaining: u64,
    /// Whether a transaction is neither committed nor rolled back. Its half message is included in `remaining`.
    pub has_open_transactions: bool,
    /// Consumer groups that have unread messages but no consumers.
    pub idle: Vec<IdleGroup>,
    /// Ordered topics that have no fixed queue list, with unread messages for connected consumers. These messages are
    /// included in `remaining`.
    pub unread_ordered: Vec<String>,
    /// Topics whose order configuration (`ORDER_TOPIC_CONFIG` on a name server) names the group. Their producers send
    /// to it regardless of routes.
    pub order_configured: Vec<String>,
    /// Metadata that exists on this group but on none of the remaining groups.
    pub exclusive: ExclusiveMetadata,
    /// Up to 10 consumer groups with the largest lag, formatted for the status.
    pub top_lags: Vec<String>,
    /// Topics with a longer retention than the disk's, of which it may have messages within that time.
    pub retained: Vec<String>,
    /// Why its archive may lack a part of its log.
    pub unarchived: Option<String>,
}

impl ObservedDrain {
    /// Returns the unread messages of all readers, connected or not.
    pub(crate) fn unread(&self) -> u64 {
        self.idle.iter().map(|idle| idle.remaining).fold(self.remaining, u64::saturating_add)
    }
}

/// Names of topics and subscription groups that no writable group has. They would be lost with the draining group.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ExclusiveMetadata {
    pub topics: Vec<String>,
    pub groups: Vec<String>,
    /// The number of dead letters and discarded transactions.
    pub dead_letters: u64,
    /// Whether it has counts of lost messages, or its removal would abandon messages that are not counted yet.
    pub has_loss_counts: bool,
}

/// A reader that has unread messages but no consumers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IdleGroup {
    pub reader: ReaderId,
    pub remaining: u64,
    /// How long it has been idle, as far as known.
    pub idle_for: Observation<std::time::Duration>,
}
