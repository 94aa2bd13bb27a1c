//! The gRPC clients behind a proxy (PROXIED_CLIENTS, Gantry only). A broker lists them until the proxy's connection
//! ends.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::connection::Connection;
use super::heartbeat::ConsumerData;

/// Changes since the last request on this connection. An empty body confirms that all clients are still connected.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ProxiedClients {
    /// New or changed.
    pub joined: Vec<ProxiedClient>,
    /// Client ids.
    pub left: Vec<String>,
    /// Those of `left` that have only lost their telemetry stream. They may still receive.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub disconnected: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ProxiedClient {
    /// Its connection to the proxy.
    pub connection: Connection,
    pub consumer: Option<ConsumerData>,
    /// The topics it sends to; each is also its producer group.
    pub producer_groups: Vec<String>,
}

/// The response to a request without changes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct UnregisteredSenders {
    /// The ids of clients that have open transactions of a topic but are not registered as its producers.
    pub by_topic: BTreeMap<String, BTreeSet<String>>,
}
