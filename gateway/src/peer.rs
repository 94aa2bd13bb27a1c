//! An accepted client connection, as the MQTT and AMQP code sees it.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use daemon::tls::Kind;
use frontend::budget::Budget;
use frontend::slots::Slot;
use remoting::Caller;
use remoting::transfers::Claimant;

use crate::counters::Counters;
use crate::port::Protocol;
use crate::state::Gateway;

/// The client of an accepted connection.
#[derive(Clone)]
pub struct Peer {
    pub gateway: Arc<Gateway>,
    pub protocol: Protocol,
    pub addr: SocketAddr,
    /// The address used for ACL checks.
    pub source: IpAddr,
    pub kind: Kind,
    pub slot: Arc<Slot>,
    /// The user, if ACLs were enforced at the login.
    pub caller: Option<Caller>,
    /// This connection's part of `maxBufferedBytes`.
    pub bytes: Arc<Budget>,
}

impl Peer {
    pub fn counters(&self) -> &Counters {
        self.gateway.counters(self.protocol)
    }

    /// Returns the user's share of one of the gateway's limits.
    pub fn share(&self, budget: &Arc<Budget>) -> Arc<Budget> {
        budget.share(self.caller.as_ref())
    }

    /// Returns a new access to the memory for large messages of publishers.
    pub fn claimant(&self) -> Arc<Claimant> {
        self.gateway.uploads.claimant(self.caller.clone().unwrap_or(Caller::Address(self.source)))
    }

    /// Resolves when the gateway stops, or TLS becomes mandatory and this connection is plain. Cancel safe.
    pub async fn close_requested(&self) {
        tokio::select! {
            () = self.gateway.stopping.wait() => {}
            () = self.gateway.acceptor.until_disallowed(self.kind) => {}
        }
    }
}
