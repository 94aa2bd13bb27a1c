//! Finds the other replicas of this broker's group.

use client::{Client, Connections, namesrv};

use crate::catalog::state::Catalog;

/// Connects to every known replica that is reachable.
pub(super) async fn connect(catalog: &Catalog, connections: &Connections) -> Vec<Client> {
    let mut clients = Vec::new();
    for address in addresses(catalog, connections).await {
        clients.extend(connections.to(&address).await.ok());
    }
    clients
}

async fn addresses(catalog: &Catalog, connections: &Connections) -> Vec<String> {
    // In controller mode, the group state last received from the controller lists the replicas.
    let assignment = catalog.failover.as_ref().and_then(|failover| failover.assignment());
    let mut addresses: Vec<_> = assignment.iter().flat_map(|known| known.peers.values().cloned()).collect();
    if addresses.is_empty() {
        addresses.extend(catalog.role.link().state().master_address.filter(|_| !catalog.role.is_master()));
        addresses.extend(registered(catalog, connections).await);
    }

    addresses.sort_unstable();
    addresses.dedup();
    addresses.retain(|address| *address != catalog.advertised_address());
    addresses
}

/// Returns the group's member addresses from the first name server that knows the group.
async fn registered(catalog: &Catalog, connections: &Connections) -> Vec<String> {
    for name_server in catalog.live.load().name_servers.clone() {
        let Ok(client) = connections.to(&name_server).await else { continue };
        let groups = namesrv::cluster_info(&client).await.map(|info| info.broker_addr_table);
        if let Some(group) = groups.unwrap_or_default().remove(&catalog.config.name) {
            return group.broker_addrs.into_values().collect();
        }
    }
    Vec::new()
}
