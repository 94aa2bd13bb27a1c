//! Handler for broker unregistration (UNREGISTER_BROKER).

use protocol::requests::BrokerIdentity;
use remoting::Peer;
use tracing::info;

use crate::name_server::NameServer;
use crate::routes::{BrokerAddress, ConnectionId, Unregistered};

/// Removes the broker immediately, unless another process has replaced it. An unknown broker is not an error, because
/// its connection may have closed first.
pub fn handle(server: &NameServer, peer: &Peer, request: &BrokerIdentity<'_>) {
    let BrokerIdentity { cluster_name, broker_name, broker_id, broker_addr } = request;
    let address = BrokerAddress::new(cluster_name, broker_addr);
    let rules = server.live().rules;
    let left = server.routes.write().leave(ConnectionId(peer.id), &address, broker_name, &rules);

    match left {
        Unregistered::Removed { change, earlier } => {
            info!(%cluster_name, %broker_name, broker_id, %broker_addr, "broker unregistered: at its own request");
            server.announce(change);
            // If that process is still running, it registers again as soon as it notices the closed connection.
            earlier.into_iter().for_each(|earlier| server.close(earlier));
        }
        Unregistered::Replaced => {
            info!(%cluster_name, %broker_name, broker_id, %broker_addr, "unregistration ignored: the broker was already replaced");
        }
    }
}
