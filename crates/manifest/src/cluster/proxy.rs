//! The proxy: the fields that it shares with the gateway, and its port for remoting clients.
//!
//! A description ends with the effect of changing the field. See [`crate::change_class::ChangeClass`].

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Deref;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::frontend::{Frontend, ServiceTls, ServiceType};

/// The proxy.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Proxy {
    #[serde(flatten)]
    pub frontend: Frontend,
    /// Port 8080, the one address for Java clients of the remoting protocol. Default: reachable only inside Kubernetes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remoting: Option<Remoting>,
}

/// The proxy's port for remoting clients.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Remoting {
    /// Whether the proxy serves the port. Default: true. Restart.
    pub enabled: bool,
    /// The address at which clients reach the port, as `host:port`; required with the Service type `NodePort`. Default:
    /// the address of the Service, or of its load balancer. Restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 261))]
    pub advertised: Option<String>,
    /// The port's own Service, `NAME-remoting`. `proxy.service` never exposes this port.
    pub service: RemotingService,
}

/// The Service of the port for remoting clients.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct RemotingService {
    /// The type of the Service, which determines the default of `advertised`. Default: `ClusterIP`. Restart.
    #[serde(rename = "type")]
    pub kind: ServiceType,
    /// Annotations of the Service. Live.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
    /// The port on each node, 1 to 65535; required with the type `NodePort`. Live.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 65_535))]
    pub node_port: Option<i32>,
    /// TLS settings of the port.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls: Option<ServiceTls>,
}

impl Proxy {
    /// Returns the settings of the remoting port, with defaults if the manifest has none.
    pub fn remoting(&self) -> Cow<'_, Remoting> {
        self.remoting.as_ref().map_or_else(Cow::default, Cow::Borrowed)
    }
}

impl Deref for Proxy {
    type Target = Frontend;

    fn deref(&self) -> &Frontend {
        &self.frontend
    }
}

impl Default for Remoting {
    fn default() -> Self {
        Remoting { enabled: true, advertised: None, service: RemotingService::default() }
    }
}
