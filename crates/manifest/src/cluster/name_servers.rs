//! Manifest types for the name servers.
//!
//! A description ends with the effect of changing the field, such as `Live` (applied without a restart) or `Restart`
//! (rolling restart). `Staged` starts an operation with several steps. See [`crate::change_class::ChangeClass`].

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::kubernetes::{Object, Resources};
use super::scheduling::Scheduling;
use super::schema;

/// The name servers: independent peers, each of which keeps all routes in memory.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct NameServers {
    /// The number of name servers, 1 to 9. Default: 3. Staged; no broker restarts.
    #[schemars(range(min = 1, max = 9))]
    pub replicas: i32,
    /// The longest time a starting name server waits for brokers to register before it becomes ready; it ends early
    /// once registrations stop arriving. A duration up to `10m`. Default: `10s`. Restart.
    #[schemars(schema_with = "schema::duration")]
    pub warm_up: String,
    /// Other name servers, host:port, at most 9, that the brokers also register with: those of the cluster that
    /// `gantry migrate` replaces. Live.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 9), inner(length(min = 3, max = 259)))]
    pub external: Vec<String>,
    /// The listener whose addresses external name servers give to clients. Default: `internal`. Live.
    #[schemars(length(min = 1, max = 12))]
    pub external_listener: String,
    /// The clients that external name servers route to the brokers: `ReadOnly`: consumers; `ReadWrite`: producers too.
    /// Default: `ReadOnly`. Live.
    pub external_access: ExternalAccess,
    /// Additional name server settings by key, at most 128. Live or restart, by key.
    #[schemars(schema_with = "schema::settings", extend("maxProperties" = 128))]
    pub config: BTreeMap<String, String>,
    /// CPU and memory of each name server. Restart.
    pub resources: Resources,
    /// Pod scheduling of the name servers. Restart.
    pub scheduling: Scheduling,
    /// A partial PodTemplateSpec, merged last; the name server's own container is called `namesrv`. Restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::object")]
    pub pod_template: Option<Object>,
}

/// The clients that external name servers route to the brokers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum ExternalAccess {
    #[default]
    ReadOnly,
    ReadWrite,
}

impl Default for NameServers {
    fn default() -> Self {
        NameServers {
            replicas: 3,
            warm_up: "10s".to_owned(),
            external: Vec::new(),
            external_listener: "internal".to_owned(),
            external_access: ExternalAccess::default(),
            config: BTreeMap::new(),
            resources: Resources::default(),
            scheduling: Scheduling::default(),
            pod_template: None,
        }
    }
}
