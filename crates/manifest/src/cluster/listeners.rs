//! Manifest types for listeners, through which clients reach brokers.
//!
//! A description ends with the effect of changing the field, such as `Live` (applied without a restart) or `Restart`
//! (rolling restart). `Fixed` means immutable. See [`crate::change_class::ChangeClass`].

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::kubernetes::Object;
use super::schema;

/// One way for clients to reach every broker.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Listener {
    /// The listener's name: a lower-case letter followed by up to 11 letters and digits.
    #[schemars(regex(pattern = "^[a-z][a-z0-9]{0,11}$"), length(max = 12))]
    pub name: String,
    /// How a broker is reached: at its pod (`PodIP`), its own Service (`PodService`), a port of its node (`NodePort`),
    /// its own load balancer (`LoadBalancer`), on the node's network (`HostNetwork`), at an address built from a
    /// template (`Template`) or through a relay on the client's node (`NodeLocal`). Live, but a change to or from `HostNetwork` restarts brokers.
    #[serde(rename = "type")]
    pub kind: ListenerType,
    /// The port that clients connect to, 1024 to 65535; RocketMQ's VIP channel uses this port minus 2. Default: 10911.
    /// Restart of brokers if the listener is named `internal` or has type `HostNetwork`, otherwise live.
    #[serde(default = "default_port")]
    #[schemars(range(min = 1024, max = 65535))]
    pub port: i32,
    /// The name server port that returns this listener's addresses in routes. Default: 9876 plus the listener's index
    /// in the list. Restart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1024, max = 65535))]
    pub name_server_port: Option<i32>,
    /// The address advertised to clients instead of the discovered one. Live.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advertised: Option<Advertised>,
    /// TLS settings of the listener.
    #[serde(default)]
    pub tls: ListenerTls,
    /// Settings for type `LoadBalancer`.
    #[serde(default)]
    pub load_balancer: LoadBalancer,
    /// Settings for type `NodePort`.
    #[serde(default)]
    pub node_port: NodePort,
    /// NetworkPolicy peers that may connect. All listeners share one container port of the broker, which is open to the
    /// peers of every listener, and to anyone if one listener has no peers. Name server ports are restricted per
    /// listener. Default: any. Live.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::objects")]
    pub network_policy_peers: Vec<Object>,
}

/// How a broker is reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ListenerType {
    PodIP,
    PodService,
    NodePort,
    LoadBalancer,
    HostNetwork,
    Template,
    NodeLocal,
}

impl ListenerType {
    /// Returns whether clients outside Kubernetes can reach a listener of this type.
    pub fn is_external(self) -> bool {
        !matches!(self, ListenerType::PodIP | ListenerType::PodService | ListenerType::NodeLocal)
    }

    /// Returns whether clients connect to the brokers' main port, without a Service that could lead to another.
    pub(crate) fn is_direct(self) -> bool {
        matches!(self, ListenerType::PodIP | ListenerType::HostNetwork)
    }
}

/// An advertised address, built from templates.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Advertised {
    /// The host, with `{cluster}`, `{group}`, `{ordinal}`, `{pod}`, `{node}` and `{zone}`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub host_template: Option<String>,
    /// The port, with `{group}` and `{ordinal}`. Default: the listener's `port`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 64))]
    pub port_template: Option<String>,
}

/// Encryption of a listener's connections.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ListenerTls {
    /// Whether clients may or must use TLS. Default: `Permissive` with the types `PodService`, `PodIP` and `NodeLocal`,
    /// otherwise `Required`, as it is beside a `Required` listener of type `HostNetwork` or `PodIP`. Live.
    pub mode: TlsMode,
}

/// Whether clients may or must use TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize, JsonSchema)]
pub enum TlsMode {
    #[default]
    Disabled,
    Permissive,
    Required,
}

/// The load balancer of each broker.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct LoadBalancer {
    /// The load balancer class. Default: that of the Kubernetes cluster. Fixed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub class: Option<String>,
    /// The addresses that may connect, such as `203.0.113.0/24`. Default: any. Live.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(inner(length(min = 1, max = 64)))]
    pub source_ranges: Vec<String>,
    /// Annotations of the Service, with the placeholders of `advertised.hostTemplate`. Live.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
}

/// The node ports of the brokers.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct NodePort {
    /// The first node port; a broker uses this plus 10 times its broker group index plus its ordinal. Default:
    /// allocated by Kubernetes. Live.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1024, max = 65535))]
    pub base: Option<i32>,
    /// The node address that is advertised to clients. Default: `ExternalIP`. Live.
    pub address_type: AddressType,
}

/// The node address that is advertised to clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum AddressType {
    #[default]
    ExternalIP,
    InternalIP,
}

fn default_port() -> i32 {
    10_911
}

/// Returns the default listeners, for a manifest that lists none.
pub(super) fn internal() -> Vec<Listener> {
    vec![Listener {
        name: "internal".to_owned(),
        kind: ListenerType::PodService,
        port: default_port(),
        name_server_port: None,
        advertised: None,
        tls: ListenerTls::default(),
        load_balancer: LoadBalancer::default(),
        node_port: NodePort::default(),
        network_policy_peers: Vec::new(),
    }]
}
