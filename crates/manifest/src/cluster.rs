//! The types of a `RocketMQCluster`, with the defaults that do not depend on other fields. Their doc comments become
//! the field reference and the descriptions in the CRD.
//!
//! Each description ends with the field's change class, which `change_class.rs` parses: *Live* (applied without a
//! restart), *Restart* (rolling restart), *Staged* (a multi-step operation), *Fixed* (immutable) or *Operator* (only
//! affects the operator).
//!
//! A parsed value may still be invalid. The rest of the code uses [`crate::Validated`] and [`crate::Effective`].
//!
//! | File | Contents |
//! |---|---|
//! | `brokers.rs`, `storage.rs`, `change.rs` | broker groups; their storage; scaling and rolling restarts |
//! | `name_servers.rs`, `controllers.rs`, `frontend.rs`, `console.rs` | the other roles |
//! | `proxy.rs` | the proxy's port for remoting clients |
//! | `stateless.rs` | fields shared by proxy, gateway and console |
//! | `listeners.rs`, `relay.rs`, `security.rs` | listeners; their relays; TLS and access control |
//! | `archive.rs` | the archive, and restoring from one |
//! | `frontend_ports.rs` | the TLS mode of each port of the proxy and the gateway |
//! | `quotas.rs` | quotas of users, and limits of namespaces |
//! | `kubernetes.rs`, `scheduling.rs` | settings of pods and other Kubernetes objects; where pods run |
//! | `observe.rs` | logs and metrics |
//! | `status.rs` | the status that the operator reports |
//! | `schema.rs` | schemas of durations, quantities and embedded Kubernetes objects |

// Several printer columns have the same `type_`, which clippy reports as duplicates.
#![allow(clippy::duplicated_attributes)]

use std::sync::LazyLock;

use kube::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

mod archive;
mod brokers;
mod change;
mod console;
mod controllers;
mod frontend;
mod frontend_ports;
mod kubernetes;
mod listeners;
mod name_servers;
mod observe;
mod proxy;
mod quotas;
mod relay;
mod scheduling;
pub(crate) mod schema;
mod security;
mod stateless;
pub mod status;
mod storage;

pub use archive::{Archive, Credentials, Encryption, Location, Restore};
pub use brokers::{Brokers, Flush, FlushMode, Replication, ReplicationMode};
pub use change::{
    Approval, IdleGroups, PrimaryUpdate, RetainedMessages, Rollout, RolloutWindow, ScaleIn, ScaleInPolicy,
    ScaleOut, TopicInheritance,
};
pub use console::{Console, TrustedHeader};
pub use controllers::{ControllerLoss, ControllerStorage, Controllers, Failover, UncleanElection};
pub use frontend::{Autoscaling, Frontend, FrontendService, ServiceTls, ServiceType};
pub use frontend_ports::FrontendPort;
pub use kubernetes::{
    CommonMetadata, Deletion, DeletionPolicy, Dns, Image, ImageOverrides, Object, PullPolicy, PullSecret,
    Resources, Toggle, ToggleOff, UserIds,
};
pub use listeners::{
    AddressType, Advertised, Listener, ListenerTls, ListenerType, LoadBalancer, NodePort, TlsMode,
};
pub use name_servers::{ExternalAccess, NameServers};
pub use observe::{LogFormat, LogLevel, Logging, Monitoring, PodMonitor, PrometheusRule};
pub use proxy::{Proxy, Remoting, RemotingService};
pub use quotas::{ClusterQuotas, NamespaceLimits, Quota, QuotaValues, Quotas};
pub use relay::Relay;
pub use scheduling::{Scheduling, Spread};
pub use security::{
    Acl, AclPolicy, CertificateRequest, ClientAuth, Enforcement, InternalNames, InternalTls, IssuerRef,
    IssuerType, KeyType, SecretRef, Subject, Tls, TlsIssuer,
};
pub use stateless::{Stateless, StatelessSpec};
pub use status::ClusterStatus;
pub use storage::{AccessMode, LostVolume, Storage, StorageType, WhenFull, WhenScaled};

/// The desired state of the cluster.
#[derive(CustomResource, Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "gantry.rs",
    version = "v1",
    kind = "RocketMQCluster",
    plural = "rocketmqclusters",
    shortname = "rktmq",
    category = "gantry",
    namespaced,
    status = "ClusterStatus",
    annotation("helm.sh/resource-policy", "keep"),
    derive = "PartialEq",
    doc = "A RocketMQ-compatible cluster: name servers, broker groups, and their storage.",
    scale(
        spec_replicas_path = ".spec.brokers.groups",
        status_replicas_path = ".status.brokers.groups",
        label_selector_path = ".status.brokers.selector"
    ),
    printcolumn(
        name = "READY",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].status"
    ),
    printcolumn(
        name = "STATUS",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].reason"
    ),
    printcolumn(name = "GROUPS", type_ = "string", json_path = ".status.summary.groups"),
    printcolumn(name = "REPLICAS", type_ = "string", json_path = ".status.summary.replicas"),
    printcolumn(name = "DISK", type_ = "string", json_path = ".status.summary.disk"),
    printcolumn(name = "VERSION", type_ = "string", json_path = ".status.version"),
    printcolumn(name = "AGE", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(
        name = "MODE",
        type_ = "string",
        json_path = ".status.effective.replicationMode",
        priority = 1
    ),
    printcolumn(name = "LEADER", type_ = "string", json_path = ".status.controllers.leader", priority = 1),
    printcolumn(
        name = "MESSAGE",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].message",
        priority = 1
    )
)]
#[serde(rename_all = "camelCase")]
pub struct ClusterSpec {
    /// The name RocketMQ clients and tools see, 1 to 64 letters, digits, `_`, `-`, `%` and `|`. Default:
    /// `metadata.name`. Fixed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 64))]
    pub cluster_name: Option<String>,
    /// The version of Gantry to run, such as `1.0.0`. Default: the operator's version when the cluster is created, which
    /// the cluster keeps until you set another. Restart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub version: Option<String>,
    /// Labels and annotations for every object of the cluster, including pods and volume claims. Restart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub common_metadata: Option<CommonMetadata>,
    /// Container image settings.
    #[serde(default)]
    pub image: Image,
    /// While true, the operator changes nothing in the cluster, except that it reopens a Service that it closed for a
    /// lost master, and finishes a move of keys that has closed queues. The pods keep running, and deleting the cluster
    /// still works. Default: false. Operator.
    #[serde(default)]
    pub paused: bool,
    /// Stops all pods. Their volumes are kept. Default: false. Staged.
    #[serde(default)]
    pub stopped: bool,
    /// The handling of volumes when the cluster is deleted, and deletion protection.
    #[serde(default)]
    pub deletion: Deletion,
    /// Label selector of the namespaces whose topics, consumer groups and users may refer to this cluster. Default:
    /// none. Operator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::object")]
    pub allowed_namespaces: Option<Object>,
    /// What each namespace of `allowedNamespaces` may own. Lowering a limit deletes nothing. Operator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace_limits: Option<NamespaceLimits>,
    /// An existing service account for all pods. Default: one that the operator creates, named `metadata.name`. Restart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub service_account_name: Option<String>,
    /// The user and group ids of all pods: `Fixed` sets 65532; `Platform` leaves them unset, as OpenShift requires,
    /// which assigns ids per namespace. Default: `Fixed`. Restart.
    #[serde(default)]
    pub user_ids: UserIds,
    /// DNS settings of the Kubernetes cluster.
    #[serde(default)]
    pub dns: Dns,
    /// Pod scheduling of all roles except the relays. A field in a role's own `scheduling` replaces the one here. Restart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scheduling: Option<Scheduling>,
    /// The name servers.
    #[serde(default)]
    pub name_servers: NameServers,
    /// The controllers, which elect masters; only with `brokers.replication.mode: Controller`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub controllers: Option<Controllers>,
    /// The broker groups.
    pub brokers: Brokers,
    /// The archive in object storage: continuous backup, retention beyond the disk, and the link to a standby site.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive: Option<Archive>,
    /// What a new cluster starts with. Broker groups that have served clients ignore it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore: Option<Restore>,
    /// The proxy, for gRPC clients and for Java clients that can reach only one address.
    #[serde(default)]
    pub proxy: Proxy,
    /// The gateway for MQTT and AMQP 1.0 (JMS).
    #[serde(default)]
    pub gateway: Frontend,
    /// The web console on Kubernetes; `gantry up` serves a console regardless of this field.
    #[serde(default)]
    pub console: Console,
    /// The listeners through which clients reach brokers, at most 8; one must be named `internal`. Default: one of type
    /// `PodService` at 10911. Restart.
    #[serde(default = "listeners::internal")]
    #[schemars(length(max = 8), extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub listeners: Vec<Listener>,
    /// The relays, one per node; only with a listener of type `NodeLocal`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub relay: Option<Relay>,
    /// One Service per broker group that always points to its master. Live.
    #[serde(default)]
    pub master_service: ToggleOff,
    /// TLS settings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<Tls>,
    /// Access control.
    #[serde(default)]
    pub acl: Acl,
    /// Whether NetworkPolicies are created. Live.
    #[serde(default)]
    pub network_policy: Toggle,
    /// Whether PodDisruptionBudgets are created. Live.
    #[serde(default)]
    pub pod_disruption_budget: Toggle,
    /// Objects created for Prometheus and Grafana.
    #[serde(default)]
    pub monitoring: Monitoring,
    /// Logging of the servers.
    #[serde(default)]
    pub logging: Logging,
}

impl ClusterSpec {
    /// Returns the controller settings in effect: `None` in modes `Async` and `Sync`, and the defaults if the manifest
    /// omits them.
    pub fn controllers_in_effect(&self) -> Option<&Controllers> {
        static DEFAULT: LazyLock<Controllers> = LazyLock::new(Controllers::default);
        (self.brokers.replication.mode == ReplicationMode::Controller)
            .then(|| self.controllers.as_ref().unwrap_or(&DEFAULT))
    }
}
