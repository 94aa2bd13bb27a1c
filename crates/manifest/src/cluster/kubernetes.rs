//! Manifest types that configure pods and other Kubernetes objects. They are ignored outside Kubernetes.
//!
//! A description ends with the effect of changing the field, such as `Live` (applied without a restart) or `Restart`
//! (rolling restart). `Operator` affects only the operator's behavior. See [`crate::change_class::ChangeClass`].

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::schema;

/// An embedded Kubernetes object, passed through unchanged.
pub type Object = Map<String, Value>;

/// Labels and annotations that are added to Kubernetes objects.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct CommonMetadata {
    /// Labels. Those that the operator sets itself are rejected.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// Annotations. Those of a more specific field, such as `podTemplate`, take precedence.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
}

/// Container image settings.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Image {
    /// The prefix of the image names `gantry-broker`, `gantry-namesrv` and so on. Default: the operator's setting.
    /// Restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub prefix: Option<String>,
    /// When images are pulled. Default: `IfNotPresent`. Restart.
    pub pull_policy: PullPolicy,
    /// Secrets for the registry, in the cluster's namespace. Restart.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub pull_secrets: Vec<PullSecret>,
    /// Full image references, optionally with a digest, that replace prefix and version. Restart.
    pub overrides: ImageOverrides,
}

/// When images are pulled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum PullPolicy {
    Always,
    #[default]
    IfNotPresent,
    Never,
}

/// A Secret for the registry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PullSecret {
    /// The name of the Secret.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
}

/// Full references of images.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ImageOverrides {
    /// The broker's image.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 512))]
    pub broker: Option<String>,
    /// The name server's image.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 512))]
    pub namesrv: Option<String>,
    /// The controller's image.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 512))]
    pub controller: Option<String>,
    /// The proxy's image.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 512))]
    pub proxy: Option<String>,
    /// The gateway's image.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 512))]
    pub gateway: Option<String>,
    /// The console's image, which is the image of the `gantry` CLI.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 512))]
    pub console: Option<String>,
}

/// The handling of volumes when the cluster is deleted, and deletion protection.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Deletion {
    /// Whether the brokers' volumes are retained. Default: `Retain`. Operator.
    pub policy: DeletionPolicy,
    /// While true, deleting the cluster is rejected; without the admission policy of the chart `gantry-crds`, the
    /// deletion stays pending instead. Default: false. Operator.
    pub protection: bool,
}

/// Whether volumes are retained when the cluster is deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum DeletionPolicy {
    #[default]
    Retain,
    Delete,
}

/// DNS settings of the Kubernetes cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Dns {
    /// The domain of the Kubernetes cluster. Default: `cluster.local`. Restart.
    #[schemars(length(min = 1, max = 253))]
    pub cluster_domain: String,
}

/// The source of the user and group ids that pods run as.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum UserIds {
    #[default]
    Fixed,
    Platform,
}

/// CPU and memory of a pod.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Resources {
    /// The requested amounts by resource, such as `cpu: 500m`. Default: a small amount of CPU and of memory, each unless it
    /// has a limit.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "schema::amounts")]
    pub requests: BTreeMap<String, String>,
    /// The maximum amounts by resource.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "schema::amounts")]
    pub limits: BTreeMap<String, String>,
}

/// A feature that is enabled by default.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Toggle {
    /// Whether the feature is enabled. Default: true. Live.
    pub enabled: bool,
}

/// A feature that is disabled by default.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ToggleOff {
    /// Whether the feature is enabled. Default: false. Live.
    pub enabled: bool,
}

impl Default for Dns {
    fn default() -> Self {
        Dns { cluster_domain: "cluster.local".to_owned() }
    }
}

impl Default for Toggle {
    fn default() -> Self {
        Toggle { enabled: true }
    }
}
