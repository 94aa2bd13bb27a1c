//! The status of a `RocketMQCluster`. The operator derives it from observation on every reconcile, except for
//! `nextGroupIndex`, `drain.startedAt`, the controllers' identity and the archive's `owner` and `served`, which it
//! records before using them, and `mqttHomeGroup`, which it keeps.

use std::collections::BTreeMap;
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

mod archive;
mod effective;
mod topics;

pub use archive::{ArchiveGroupStatus, ArchiveRole, ArchiveStatus, PrimaryActivity};
pub use effective::EffectiveStatus;
pub use topics::{KeyMove, MAX_LISTED_TOPICS, TopicGroups, TopicsStatus};

/// The maximum length of `admissionChanges`.
pub const MAX_ADMISSION_CHANGES: usize = 256;
/// The maximum length of a member's `warnings`.
pub const MAX_WARNINGS: usize = 16;
/// The maximum length of `storage.mayBeLost`.
pub const MAX_DOUBTFUL_VOLUMES: usize = 64;
/// The maximum length of `relay.nodesWithoutRelay`.
pub const MAX_NODES_WITHOUT_RELAY: usize = 16;

/// The observed state of the cluster and the operations in progress.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterStatus {
    /// The generation of the spec that this status describes; -1 until the first one has been applied.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// The cluster's conditions; each message names the next action.
    #[schemars(
        length(max = 32),
        extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"])
    )]
    pub conditions: Vec<Condition>,
    /// The version that all pods run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The version that pods are being updated to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target_version: Option<String>,
    /// The accepted values of the fields whose defaults follow the cluster's version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub effective: Option<EffectiveStatus>,
    /// The columns of `kubectl get`.
    pub summary: Summary,
    /// The addresses that clients connect to.
    pub endpoints: Endpoints,
    /// The name servers.
    pub name_servers: NameServersStatus,
    /// The controllers, in mode `Controller`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub controllers: Option<ControllersStatus>,
    /// The broker groups.
    pub brokers: BrokersStatus,
    /// The topics that a change of broker groups affects. Each list has at most 64 entries.
    #[serde(skip_serializing_if = "TopicsStatus::is_empty")]
    pub topics: TopicsStatus,
    /// The archive, with `spec.archive` or `spec.restore`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub archive: Option<ArchiveStatus>,
    /// The proxies, if enabled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proxy: Option<StatelessStatus>,
    /// The gateways, if enabled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gateway: Option<StatelessStatus>,
    /// The console, if enabled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub console: Option<StatelessStatus>,
    /// The relays, with a listener of type `NodeLocal`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub relay: Option<RelayStatus>,
    /// The rolling restart in progress.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rollout: Option<RolloutStatus>,
    /// Volumes that are being resized or are lost.
    pub storage: StorageStatus,
    /// Certificates and their expiry.
    pub certificates: Vec<Certificate>,
    /// The last change of a master, in mode `Controller`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_failover: Option<LastFailover>,
    /// The latest failover of the last hour that may have lost acknowledged messages. A later, clean one does not replace it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lossy_failover: Option<LastFailover>,
    /// Objects that admission webhooks or policies store differently from how the operator wrote them. The operator
    /// accepts these changes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_ADMISSION_CHANGES))]
    pub admission_changes: Vec<AdmissionChange>,
    /// The operator that wrote this status.
    pub operator: OperatorStatus,
}

impl ClusterStatus {
    /// Returns the condition `Ready`.
    pub fn ready(&self) -> Option<&Condition> {
        self.conditions.iter().find(|condition| condition.kind == "Ready")
    }

    /// Returns whether `Ready` is true because all servers are in sync, and not because of a pause or a stop.
    pub fn is_in_sync(&self) -> bool {
        self.ready()
            .is_some_and(|ready| ready.status == "True" && !["Paused", "Stopped"].contains(&&*ready.reason))
    }
}

/// The columns of `kubectl get`. They are text for people; `brokers` has the numbers.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Summary {
    /// The broker groups that accept messages, and `spec.brokers.groups`, such as `2/2`.
    pub groups: String,
    /// The replicas that are in sync, and all replicas, such as `6/6`.
    pub replicas: String,
    /// The usage of the fullest broker's disk, such as `42%`; empty if no broker reports it.
    pub disk: String,
}

/// A standard Kubernetes condition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Condition {
    /// The type of the condition.
    #[serde(rename = "type")]
    #[schemars(length(min = 1, max = 63))]
    pub kind: String,
    /// `True`, `False` or `Unknown`.
    #[schemars(regex(pattern = "^(True|False|Unknown)$"), length(max = 7))]
    pub status: String,
    /// The reason, in one CamelCase word.
    #[schemars(length(min = 1, max = 63))]
    pub reason: String,
    /// A human-readable explanation, with the next action.
    #[schemars(length(max = 1024))]
    pub message: String,
    /// The time of the last status change, RFC 3339.
    #[schemars(length(max = 64))]
    pub last_transition_time: String,
    /// The generation of the spec that the condition describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
}

/// The addresses that clients connect to.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Endpoints {
    /// The DNS names of the name servers, joined by `;`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name_servers: Option<String>,
    /// The IP addresses of the name servers, joined by `;`.
    #[serde(skip_serializing_if = "Option::is_none", rename = "nameServerIPs")]
    pub name_server_ips: Option<String>,
    /// The proxy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proxy: Option<String>,
    /// The proxy's port for remoting clients, which use it as their name server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proxy_remoting: Option<String>,
    /// The gateway for MQTT; its TLS port if TLS is required.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mqtt: Option<String>,
    /// The gateway for AMQP; its TLS port if TLS is required.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub amqp: Option<String>,
    /// The console.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub console: Option<String>,
    /// Name servers by listener.
    pub by_listener: BTreeMap<String, Vec<String>>,
}

/// The name servers.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct NameServersStatus {
    /// The number of name servers.
    pub replicas: i32,
    /// The number of ready name servers.
    pub ready: i32,
}

/// The pods of a stateless role.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct StatelessStatus {
    /// The desired number of pods.
    pub replicas: i32,
    /// The number of ready pods.
    pub ready: i32,
}

/// The relays.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct RelayStatus {
    /// The number of nodes that should run a relay.
    pub replicas: i32,
    /// The number of ready relays.
    pub ready: i32,
    /// Up to 16 running nodes without a ready relay. Clients on them cannot reach the brokers.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_NODES_WITHOUT_RELAY))]
    pub nodes_without_relay: Vec<String>,
}

/// The controllers.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ControllersStatus {
    /// The number of controllers.
    pub replicas: i32,
    /// The number of ready controllers.
    pub ready: i32,
    /// The pod of the Raft leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader: Option<String>,
    /// The identity of the Raft group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub identity: Option<String>,
    /// Whether the Raft group has been bootstrapped. From then on, an empty controller has lost its state.
    pub initialized: bool,
    /// The status of each controller.
    #[schemars(length(max = 5))]
    pub members: Vec<ControllerMember>,
}

/// A controller.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ControllerMember {
    /// The controller's pod.
    pub pod: String,
    /// The controller's node id in the Raft group.
    pub node_id: String,
    /// `leader`, `follower`, `learner`, `empty`, or `unknown` while it does not respond.
    pub role: String,
    /// Whether the controller is ready.
    pub ready: bool,
}

/// The broker groups.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct BrokersStatus {
    /// The number of broker groups.
    pub groups: i32,
    /// The label selector of the masters' pods, one for each broker group, which an autoscaler counts as the replicas.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub selector: Option<String>,
    /// Broker groups whose replicas are all ready.
    pub ready_groups: i32,
    /// Broker groups that accept messages.
    pub writable_groups: i32,
    /// The number of replicas in all broker groups.
    pub members: i32,
    /// The number of replicas known to be in sync, masters included. An unreachable replica does not count.
    pub in_sync_members: i32,
    /// The index of the next new broker group; indexes are never reused.
    pub next_group_index: i32,
    /// The broker group that stores MQTT sessions and retained messages. It cannot be removed while the gateway is enabled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mqtt_home_group: Option<String>,
    /// The durability of acknowledged messages: `Strict`, `Standard` or `Fast`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub durability: Option<String>,
    /// The status of each broker group.
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["index"]))]
    pub group_statuses: Vec<GroupStatus>,
}

/// A broker group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GroupStatus {
    /// The broker group's index.
    pub index: i32,
    /// The broker group's `brokerName`.
    #[serde(default)]
    pub name: String,
    /// The pod of the master.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub master: Option<String>,
    /// The master's epoch, in mode `Controller`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch: Option<i64>,
    /// Ordinals of the replicas that are known to be in sync.
    #[serde(default)]
    #[schemars(length(max = 5))]
    pub in_sync: Vec<i32>,
    /// `Joining`, `Active`, `Draining` or `Removing`.
    #[serde(default)]
    #[schemars(with = "String", extend("default" = ""))]
    pub state: GroupState,
    /// The progress of the broker group's drain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drain: Option<DrainStatus>,
    /// The status of each replica.
    #[serde(default)]
    #[schemars(
        length(max = 5),
        extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["ordinal"])
    )]
    pub members: Vec<MemberStatus>,
}

/// The lifecycle state of a broker group.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize, JsonSchema,
)]
pub enum GroupState {
    /// Not in any route until it has the topics of the other broker groups.
    Joining,
    /// Accepts no messages once the keys of ordered topics have moved. It is removed when its consumers have read
    /// everything, unless the drain is cancelled.
    Draining,
    /// Being removed; this cannot be cancelled.
    Removing,
    /// Serves clients. A missing or unknown state is also read as `Active`, so that no drain starts by accident.
    #[default]
    #[serde(other)]
    Active,
}

impl GroupState {
    /// Returns the state as it is written in the status.
    pub fn as_str(self) -> &'static str {
        match self {
            GroupState::Joining => "Joining",
            GroupState::Active => "Active",
            GroupState::Draining => "Draining",
            GroupState::Removing => "Removing",
        }
    }
}

impl fmt::Display for GroupState {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.as_str())
    }
}

/// The progress of a drain.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct DrainStatus {
    /// `MovingKeys`, `Requested`, `WriteDisabled`, `Draining`, `Removing` or `Done`.
    pub phase: String,
    /// The start of the drain, RFC 3339.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started_at: Option<String>,
    /// Messages that consumers have not read.
    pub remaining_messages: i64,
    /// The consumer groups that are furthest behind, at most 10.
    #[schemars(length(max = 10))]
    pub top_lags: Vec<String>,
}

/// A replica of a broker group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberStatus {
    /// The replica's ordinal in the broker group.
    pub ordinal: i32,
    /// The replica's pod.
    #[serde(default)]
    pub pod: String,
    /// The replica's broker id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub broker_id: Option<i64>,
    /// The store id that the replica must have; the replica's own until one is recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub store_id: Option<String>,
    /// `master` or `slave`; `standby` or `restoring` while the replica reads an archive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// The address that clients connect to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The replication lag behind the master in bytes, as an order of magnitude.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_bytes: Option<i64>,
    /// Disk usage in percent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk_used_percent: Option<i32>,
    /// The hash of the settings that the replica runs with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config_hash: Option<String>,
    /// Whether the replica is ready.
    #[serde(default)]
    pub ready: bool,
    /// The reason why the replica is not ready, or a warning for an administrator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// The warnings that the replica reports, at most 16.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_WARNINGS))]
    pub warnings: Vec<MemberWarning>,
}

/// A warning of a replica.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct MemberWarning {
    /// The reason, in one CamelCase word.
    pub reason: String,
    /// A human-readable explanation.
    pub message: String,
}

/// A rolling restart in progress.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct RolloutStatus {
    /// The identifier of the rollout.
    pub id: String,
    /// The reason for the rollout.
    pub reason: String,
    /// The number of pods that have restarted.
    pub done: i32,
    /// The total number of pods.
    pub total: i32,
    /// The pod that is restarting.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub current: Option<String>,
    /// The condition that the rollout is waiting for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub waiting_for: Option<String>,
    /// The reason of `waitingFor`: `RollingOut`, `NotItsTurn`, `WindowClosed` or `AwaitingApproval`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub waiting_reason: Option<String>,
}

/// Volumes that are being resized or are lost.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct StorageStatus {
    /// Volumes that are being expanded.
    pub resizing: Vec<String>,
    /// Volumes that are lost.
    pub lost: Vec<String>,
    /// Up to 64 volumes of unschedulable pods whose node the operator cannot check. Absent if no pod is unschedulable.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = MAX_DOUBTFUL_VOLUMES))]
    pub may_be_lost: Option<Vec<String>>,
}

/// A certificate.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Certificate {
    /// The Secret that holds the certificate, and its key in that Secret.
    pub name: String,
    /// The expiry, RFC 3339.
    pub not_after: String,
}

/// A change of a master.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct LastFailover {
    /// The broker group's index.
    pub group: i32,
    /// The pod of the previous master.
    pub from: String,
    /// The pod of the new master.
    pub to: String,
    /// The new master's epoch.
    pub epoch: i64,
    /// The cause of the change: `MasterEnded`, `MasterSilent`, `MasterUnfit`, `MasterIsolated`, `Switchover`, `Unclean` or `Rebuilt`.
    pub cause: String,
    /// Whether the new master may lack acknowledged messages.
    pub possible_loss: bool,
    /// The time at which the previous master was lost, RFC 3339.
    pub at: String,
    /// The duration from `at` until a new master was elected.
    pub elected: String,
    /// The duration from `at` until the broker group accepted messages again; empty until it does.
    pub writable: String,
}

/// The operator that wrote a status.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct OperatorStatus {
    /// The operator's version.
    pub version: String,
    /// The operator's default for `spec.image.prefix`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image_prefix: Option<String>,
    /// The operator's default for `spec.image.pullSecrets`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub pull_secrets: Vec<String>,
}

/// An object that admission changed when the operator wrote it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct AdmissionChange {
    /// The kind and name of the object.
    pub object: String,
    /// The changed fields, separated by commas.
    pub fields: String,
    /// A hash of the written and the stored values of these fields.
    pub hash: String,
}
