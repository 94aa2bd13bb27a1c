//! What was observed, and only that: the cluster's own object, its children, its pods and volumes, and what its members
//! say. The operator fills it in; nothing here knows how.
//!
//! An answer that did not come is [`Answer::Unknown`] and never a zero, an empty list or the answer of before.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::jiff::Timestamp;
use manifest::BrokerRole;
use manifest::cluster::ClusterStatus;
use serde_json::Value;

use crate::names::ordinal_of;
use crate::object::ObjectRef;

/// What is recorded of a group.
pub use manifest::cluster::status::{GroupState, GroupStatus};

/// Something asked of someone who may not answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Answer<T> {
    #[default]
    Unknown,
    Known(T),
}

impl<T> Answer<T> {
    /// Returns what is known, if it is.
    pub fn known(&self) -> Option<&T> {
        match self {
            Answer::Known(value) => Some(value),
            Answer::Unknown => None,
        }
    }
}

/// Which member of a group is its master.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Leader {
    /// Whoever decides about it does not say.
    #[default]
    Unknown,
    Nobody,
    /// The one with this ordinal.
    Member(u32),
}

impl Leader {
    /// Who leads where nobody elects.
    pub const FIXED: Leader = Leader::Member(0);

    /// Returns the master's ordinal, if there is one and it is known.
    pub fn ordinal(self) -> Option<u32> {
        match self {
            Leader::Member(ordinal) => Some(ordinal),
            Leader::Unknown | Leader::Nobody => None,
        }
    }

    /// Returns what a member is in its group, as far as known.
    pub fn role_of(self, ordinal: u32) -> Option<BrokerRole> {
        match self {
            Leader::Unknown => None,
            Leader::Member(master) if master == ordinal => Some(BrokerRole::Master),
            Leader::Member(_) | Leader::Nobody => Some(BrokerRole::Slave),
        }
    }
}

/// Everything a plan is made from, together with the manifest and the time.
#[derive(Debug, Clone, Default)]
pub struct Facts {
    pub operator: OperatorSettings,
    pub cluster: ClusterFacts,
    /// Children by kind and name: all that carry the cluster's label, and all that have a name of ours (see
    /// [`Observed::foreign`]). Pods and volume claims are not among them.
    pub objects: BTreeMap<ObjectRef, Observed>,
    /// Pods with the cluster's label.
    pub pods: Vec<PodFacts>,
    /// Volume claims with the cluster's label.
    pub claims: Vec<ClaimFacts>,
    /// What each broker answered to `GET /admin/v1/status`, by pod.
    pub members: BTreeMap<String, Answer<MemberFacts>>,
    /// The same of controllers.
    pub controllers: BTreeMap<String, Answer<ControllerFacts>>,
    /// Unknown also when the operator may not read storage classes.
    pub storage_classes: Answer<BTreeMap<String, StorageClassFacts>>,
    /// Nodes by name; unknown also when the operator may not read nodes.
    pub nodes: Answer<BTreeMap<String, NodeFacts>>,
    /// For each group whose state is `Draining`: what consumers have not read.
    pub drains: BTreeMap<u32, Answer<DrainFacts>>,
    /// For each group whose state is `Joining`: how many topics and subscription groups it lacks that it has to start
    /// with, found by reading both lists again.
    pub copies: BTreeMap<u32, Answer<u32>>,
    /// Those of [`crate::access::sources`] that were looked at; `None` for one that does not exist.
    pub secrets: BTreeMap<String, Option<SecretFacts>>,
    /// By pod, the revision of the Secret `<cluster>-access` that it runs with. Asked until all have the newest.
    pub mounted: BTreeMap<String, Answer<i64>>,
}

/// What somebody else's Secret is good for; an error says why not.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SecretFacts {
    /// Changes with its content.
    pub version: String,
    pub certificate: Result<CertificateFacts, String>,
    pub user: Result<(), String>,
}

/// A certificate with its key. Times are seconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CertificateFacts {
    pub since: i64,
    pub until: i64,
    /// Whether there is a `ca.crt` beside it.
    pub has_authority: bool,
}

/// What the operator was started with and found out about its Kubernetes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OperatorSettings {
    /// Its version.
    pub version: String,
    /// Put before `gantry-broker` and so on where a manifest does not say.
    pub image_prefix: String,
    /// Secrets for the registry where a manifest names none; they must exist in the cluster's namespace.
    pub pull_secrets: Vec<String>,
    /// Its namespace, and the labels of its pods there: who may connect to the admin port.
    pub namespace: String,
    pub pod_labels: BTreeMap<String, String>,
    /// Whether the kinds of the Prometheus operator exist here.
    pub monitoring_kinds: bool,
    /// Whether cert-manager's kind does.
    pub certificate_kind: bool,
    /// Clusters whose pods restart now, as namespace and name, while there are so many that this one may not begin. What has
    /// begun goes on.
    pub others_first: Vec<String>,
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
            others_first: Vec::new(),
        }
    }
}

/// The `RocketMQCluster` itself, beside its spec.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ClusterFacts {
    pub name: String,
    pub namespace: String,
    pub uid: String,
    pub resource_version: String,
    pub generation: i64,
    pub annotations: BTreeMap<String, String>,
    pub finalizers: BTreeSet<String>,
    /// Whether it has a deletion timestamp.
    pub deleting: bool,
    /// As it was last read; empty for a new cluster.
    pub status: ClusterStatus,
}

impl ClusterFacts {
    /// Returns which member of a group is its master by the status, for those who have not asked controllers. Where nobody
    /// elects, it is the first one for good.
    pub fn leader(&self, group: u32) -> Leader {
        match self.group(group).filter(|group| group.epoch.is_some()) {
            Some(group) => {
                group.master.as_deref().and_then(ordinal_of).map_or(Leader::Unknown, Leader::Member)
            }
            None => Leader::FIXED,
        }
    }

    /// Returns what the status says of a group.
    pub fn group(&self, group: u32) -> Option<&GroupStatus> {
        self.status.brokers.group_statuses.iter().find(|known| u32::try_from(known.index) == Ok(group))
    }
}

/// A child as the API server has it.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Observed {
    pub json: Value,
    pub uid: String,
    pub resource_version: String,
    pub created: Option<Timestamp>,
    /// Whether it has a deletion timestamp.
    pub deleting: bool,
    /// Whether it has a name of ours, but the cluster is not its controller: never written, never deleted.
    pub foreign: bool,
}

/// A pod.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PodFacts {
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
    /// Whether it mounts the Secret `<cluster>-access`, as pods of older operators do not.
    pub mounts_access: bool,
    pub node: Option<String>,
    pub host_ip: Option<String>,
    /// Whether its condition `Ready` is true.
    pub ready: bool,
    /// Since when it is what `ready` says.
    pub ready_since: Option<Timestamp>,
    pub terminating: bool,
    /// Why it does not run, such as `CrashLoopBackOff`, `ImagePullBackOff` or `Unschedulable`.
    pub trouble: Option<String>,
    /// The same in the scheduler's words, if it is the scheduler that says so.
    pub why: Option<String>,
}

/// A volume claim.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ClaimFacts {
    pub name: String,
    pub uid: String,
    pub resource_version: String,
    pub labels: BTreeMap<String, String>,
    pub annotations: BTreeMap<String, String>,
    /// `spec.resources.requests.storage`.
    pub requested: String,
    /// `status.capacity.storage`.
    pub capacity: Option<String>,
    pub storage_class: Option<String>,
    pub attributes_class: Option<String>,
    /// Whether it waits for its first volume: nothing was ever stored there, and Kubernetes changes nothing of it.
    pub unbound: bool,
    /// Whether its phase is `Lost`: its volume is gone.
    pub lost: bool,
    /// Since when it has the condition `FileSystemResizePending`: its file system grows while it is mounted or when its pod
    /// starts again, by its driver. 1970 when the condition does not say.
    pub file_system_resize_pending: Option<Timestamp>,
    pub deleting: bool,
}

/// What a broker says about itself.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MemberFacts {
    pub version: String,
    pub broker_id: i64,
    pub master: bool,
    /// The epoch that it leads or follows in; 0 where nobody was elected.
    pub epoch: u64,
    pub store_id: Option<String>,
    pub store: StoreState,
    pub ready: bool,
    /// Why it is not ready.
    pub reason: String,
    /// Bytes of the master's log that it does not have; 0 for a master.
    pub lag_bytes: Option<u64>,
    pub in_sync: bool,
    /// The revision of the live settings it runs with.
    pub config_revision: u64,
    pub config_hash: String,
    /// Its `brokerPermission`.
    pub permission: u8,
    pub disk_used_percent: Option<u32>,
    /// What needs a person though it is ready: each a reason, `: ` and a few words.
    pub attention: Vec<String>,
}

/// What a controller says about itself and the groups.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ControllerFacts {
    /// Its id in the Raft group, which belongs to its disk.
    pub node_id: String,
    /// That of its Raft group; none on an empty disk.
    pub identity: Option<String>,
    /// Whether it leads a majority. Only then is what follows up to date.
    pub leads: bool,
    /// The members of the Raft group, by id.
    pub peers: BTreeMap<String, PeerFacts>,
    /// The revision of the live settings it runs with.
    pub config_revision: u64,
    /// Changes when there is news of a group.
    pub revision: u64,
    /// `minInSyncReplicas`, as it holds.
    pub floor: u32,
    /// By broker name.
    pub groups: BTreeMap<String, ElectionFacts>,
}

/// A member of the controllers' Raft group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct PeerFacts {
    pub voter: bool,
    /// Whether it answers the leader and has its entries.
    pub caught_up: bool,
}

/// What controllers know of a group. Members are named by their ordinals.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ElectionFacts {
    /// 0 before the first election.
    pub epoch: u64,
    /// Who was elected, unless it has restarted since.
    pub master: Option<u32>,
    /// The sync state set.
    pub set: BTreeSet<u32>,
    /// Those that controllers hear from.
    pub alive: BTreeSet<u32>,
    /// The store that each has registered with.
    pub stores: BTreeMap<u32, String>,
    /// Why nobody can be elected, in words.
    pub waiting_for: Option<String>,
    pub last_failover: Option<FailoverFacts>,
}

/// A change of master. Times are since 1970.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct FailoverFacts {
    pub from: Option<u32>,
    pub to: u32,
    pub epoch: u64,
    pub cause: String,
    pub possible_loss: bool,
    pub missed_ms: u64,
    pub elected_ms: u64,
    pub writable_ms: Option<u64>,
}

/// Whether a broker's store is the one it should have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum StoreState {
    #[default]
    Ok,
    /// It reads its log after a start.
    Recovering,
    /// It has the store of another member.
    StoreIdentityMismatch,
    /// It has an empty store where there should be one.
    VolumeLost,
}

/// A storage class.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct StorageClassFacts {
    pub can_expand: bool,
    /// Whether it is used where none is named.
    pub is_default: bool,
}

/// A node.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NodeFacts {
    pub external_ip: Option<String>,
    pub internal_ip: Option<String>,
    pub zone: Option<String>,
    /// Whether it takes no new pods, as before it is drained.
    pub cordoned: bool,
}

/// What keeps a group from going.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DrainFacts {
    /// Whether every name server answered and none of their routes leads producers to the group.
    pub routes_are_read_only: bool,
    /// Messages that consumer groups with members have not read, retried and delayed messages among them.
    pub remaining: u64,
    /// Consumer groups that have not read everything and have no members, and for how long nobody has seen one.
    pub idle: Vec<IdleGroup>,
    /// Ordered topics of which members have messages to read: part of `remaining`.
    pub unread_ordered: Vec<String>,
    /// Topics with an order configuration (`ORDER_TOPIC_CONFIG` of a name server) that names the group: their producers
    /// send to it whatever its routes say.
    pub order_configured: Vec<String>,
    /// What only this group has of all that are to stay.
    pub only_here: OnlyHere,
    /// The consumer groups that are furthest behind, at most 10, as they stand in the status.
    pub top_lags: Vec<String>,
}

/// Topics and subscription groups by name that no group has which takes messages: with this one they would be gone.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct OnlyHere {
    pub topics: Vec<String>,
    pub groups: Vec<String>,
}

/// A consumer group that has messages to read and nobody who reads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IdleGroup {
    pub name: String,
    pub remaining: u64,
    /// How long it has been idle, as far as known.
    pub idle_for: Answer<std::time::Duration>,
}
