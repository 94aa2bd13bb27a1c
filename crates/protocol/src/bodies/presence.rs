//! What proxies know about the liveness of gRPC clients (CLIENT_PRESENCE, Gantry only). A load balancer may send each
//! call of a client to another proxy, so the proxies combine their observations at the masters.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The request has one proxy's new observations. The response has those of all proxies, for the same clients.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClientPresence {
    /// Times are relative to the moment of the request, and so not positive. The clocks of the hosts need not agree.
    pub clients: BTreeMap<String, Presence>,
}

/// When each event last happened to a client.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Presence {
    /// It made a call.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seen_ms: Option<i64>,
    /// It reported its settings on a new telemetry stream.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub registered_ms: Option<i64>,
    /// Its telemetry stream ended, and no proxy had asked it to reconnect.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disconnected_ms: Option<i64>,
    /// It announced its shutdown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub terminated_ms: Option<i64>,
}

impl Presence {
    /// Keeps the later time of each event.
    pub fn merge(&mut self, other: Presence) {
        self.seen_ms = self.seen_ms.max(other.seen_ms);
        self.registered_ms = self.registered_ms.max(other.registered_ms);
        self.disconnected_ms = self.disconnected_ms.max(other.disconnected_ms);
        self.terminated_ms = self.terminated_ms.max(other.terminated_ms);
    }

    /// Adds `ms` to every time, to convert between relative times and those of a local clock.
    #[must_use]
    pub fn shifted(self, ms: i64) -> Presence {
        let shift = |time: Option<i64>| time.map(|time| time.saturating_add(ms));
        Presence {
            seen_ms: shift(self.seen_ms),
            registered_ms: shift(self.registered_ms),
            disconnected_ms: shift(self.disconnected_ms),
            terminated_ms: shift(self.terminated_ms),
        }
    }

    /// Returns whether the client has reported its settings and has not shut down since.
    pub fn is_registered(&self) -> bool {
        self.registered_ms > self.terminated_ms
    }
}
