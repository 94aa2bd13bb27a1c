//! Manifest type for the web console.
//!
//! A description ends with the effect of changing the field, such as `Live` (applied without a restart) or `Restart`
//! (rolling restart). See [`crate::change_class::ChangeClass`].

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::kubernetes::{Object, Resources};
use super::scheduling::Scheduling;
use super::schema;
use super::security::SecretRef;

/// The web console: one pod behind a Service of type `ClusterIP`.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Console {
    /// Whether the console is deployed. Default: false. Live.
    pub enabled: bool,
    /// Whether the console rejects all changes. Default: false. Restart.
    pub read_only: bool,
    /// A Secret with the login password under the key `password`. Where `acl` is enforced, administrators log in as
    /// users of the cluster instead. Default: a random password in the Secret `<name>-console`. Restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password_secret_ref: Option<SecretRef>,
    /// Lets an authenticating proxy, such as oauth2-proxy, name the user in a header. Needs an enforced `acl`, and gives the
    /// console's pod the super user's password. Default: no header is trusted. Restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trusted_header: Option<TrustedHeader>,
    /// Host names that browsers may use besides those of its Service, such as that of an Ingress; at most 16. Restart.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(min = 1, max = 253)))]
    pub hosts: Vec<String>,
    /// A service account that lets the console show conditions and events, and request restarts. Default: no access to
    /// Kubernetes. Restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub service_account_name: Option<String>,
    /// NetworkPolicy peers that may connect. Default: those of the listener `internal`. Live.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::objects")]
    pub network_policy_peers: Vec<Object>,
    /// CPU and memory of the console. Restart.
    pub resources: Resources,
    /// Pod scheduling of the console. Restart.
    pub scheduling: Scheduling,
    /// A partial PodTemplateSpec, merged last; the console's own container is called `console`. Restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::object")]
    pub pod_template: Option<Object>,
}

/// The header in which an authenticating proxy names a user of the cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TrustedHeader {
    /// The header's name, such as `X-Forwarded-Email`. Restart.
    #[schemars(length(min = 1, max = 64))]
    pub name: String,
    /// The proxy's addresses or CIDR ranges; at most 16. They can log in as any user. Restart.
    #[schemars(length(min = 1, max = 16), inner(length(min = 1, max = 64)))]
    pub from: Vec<String>,
}
