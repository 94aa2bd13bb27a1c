//! Manifest types shared by the proxy and the gateway.
//!
//! A description ends with the effect of changing the field, such as `Live` (applied without a restart) or `Restart`
//! (rolling restart). See [`crate::change_class::ChangeClass`].

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::kubernetes::{Object, Resources};
use super::listeners::TlsMode;
use super::scheduling::Scheduling;
use super::schema;

/// Servers that translate another protocol into requests to brokers.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Frontend {
    /// Whether the servers are deployed. Default: false. Live.
    pub enabled: bool,
    /// The number of pods, 1 to 64. Default: 2. Live.
    #[schemars(range(min = 1, max = 64))]
    pub replicas: i32,
    /// Scales the number of pods with their CPU load and overrides `replicas`; requires `resources.requests.cpu`.
    /// Default: off. Live.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub autoscaling: Option<Autoscaling>,
    /// The Service in front of the pods.
    pub service: FrontendService,
    /// NetworkPolicy peers that may connect. Default: those of the listener `internal`. Live.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::objects")]
    pub network_policy_peers: Vec<Object>,
    /// Additional settings by key, at most 128. Restart.
    #[schemars(schema_with = "schema::settings", extend("maxProperties" = 128))]
    pub config: BTreeMap<String, String>,
    /// CPU and memory of each pod. Restart.
    pub resources: Resources,
    /// Pod scheduling. Restart.
    pub scheduling: Scheduling,
    /// A partial PodTemplateSpec, merged last; the main container is called `proxy` or `gateway`. Restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::object")]
    pub pod_template: Option<Object>,
}

/// Horizontal autoscaling by CPU load.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Autoscaling {
    /// The minimum number of pods, 1 to 64.
    #[schemars(range(min = 1, max = 64))]
    pub min: i32,
    /// The maximum number of pods, 1 to 64.
    #[schemars(range(min = 1, max = 64))]
    pub max: i32,
    /// The target CPU utilization, in percent of the request, 1 to 100. Default: 70.
    #[serde(default = "default_target_cpu", rename = "targetCPUPercent")]
    #[schemars(range(min = 1, max = 100))]
    pub target_cpu_percent: i32,
}

fn default_target_cpu() -> i32 {
    70
}

/// The Service in front of the pods.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct FrontendService {
    /// The type of the Service. Default: `ClusterIP`. Live.
    #[serde(rename = "type")]
    pub kind: ServiceType,
    /// Annotations of the Service. Live.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
    /// TLS settings of the Service's ports.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls: Option<ServiceTls>,
}

/// Encryption of the connections to a proxy or a gateway.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ServiceTls {
    /// Whether clients may or must use TLS. Without it, they must if the Service is reachable from outside Kubernetes, or
    /// if the listener `internal` requires TLS. Live.
    pub mode: TlsMode,
}

/// The type of a service.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum ServiceType {
    #[default]
    ClusterIP,
    NodePort,
    LoadBalancer,
}

impl Default for Frontend {
    fn default() -> Self {
        Frontend {
            enabled: false,
            replicas: 2,
            autoscaling: None,
            service: FrontendService::default(),
            network_policy_peers: Vec::new(),
            config: BTreeMap::new(),
            resources: Resources::default(),
            scheduling: Scheduling::default(),
            pod_template: None,
        }
    }
}
