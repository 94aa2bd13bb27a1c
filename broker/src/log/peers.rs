//! Connections to the masters of the other broker groups of this cluster, as the name servers list them, and the options
//! for connections to another cluster.

use std::collections::BTreeMap;

use client::{Connections, namesrv, replica};
use protocol::codes::ResponseCode;
use remoting::{Client, ClientOptions};
use tokio::time::timeout;

use crate::log::replica::Replica;

/// How many other masters a periodic task asks per round, on average. Asking all would make the cost of an idle cluster
/// grow with the square of its broker groups.
pub const MASTERS_PER_ROUND: usize = 2;

/// A pool of connections to name servers and other masters.
pub struct Peers {
    connections: Connections,
}

impl Peers {
    /// Creates a pool that connects with these options.
    pub fn new(options: ClientOptions) -> Peers {
        Peers { connections: Connections::new(options) }
    }

    /// Returns the other broker groups by name, each with the address of its master if it has one. Returns `None` if no
    /// name server responds.
    pub async fn groups(&self, replica: &Replica) -> Option<BTreeMap<String, Option<String>>> {
        let config = &replica.config;
        let servers = replica.live.load().name_servers.clone();
        if servers.is_empty() {
            return Some(BTreeMap::new());
        }

        // A name server that has just started may know only some brokers, so all are asked.
        let ask = |server| async move { namesrv::cluster_info(&self.connect(server).await?).await.ok() };
        let responses = futures::future::join_all(servers.iter().map(|server| ask(server))).await;

        let mut groups: Option<BTreeMap<String, Option<String>>> = None;
        for cluster in responses.into_iter().flatten() {
            let groups = groups.get_or_insert_default();
            for (name, mut group) in cluster.broker_addr_table {
                if group.cluster == config.cluster && name != config.name {
                    let master = groups.entry(name).or_default();
                    *master = master.take().or(group.broker_addrs.remove(&0));
                }
            }
        }
        groups
    }

    /// Like [`Peers::groups`], but with the broker groups that the operator has declared, if it has. Name servers forget
    /// one that is down.
    pub async fn all_groups(&self, replica: &Replica) -> Option<BTreeMap<String, Option<String>>> {
        let declared = replica.live.load().other_groups.clone();
        let registered = self.groups(replica).await;
        if declared.is_empty() {
            return Some(registered.unwrap_or_default());
        }

        let mut registered = registered?;
        Some(declared.iter().map(|name| (name.clone(), registered.remove(name).flatten())).collect())
    }

    /// Returns the connection to a server, or `None` if it cannot be opened in time.
    pub async fn connect(&self, address: &str) -> Option<Client> {
        timeout(replica::TIMEOUT, self.connections.to(address)).await.ok()?.ok()
    }
}

/// Returns whether a response code means that the broker group is failing over, is busy, or has too few replicas.
pub fn is_transient(code: ResponseCode) -> bool {
    matches!(
        code,
        ResponseCode::SERVICE_NOT_AVAILABLE
            | ResponseCode::SLAVE_NOT_AVAILABLE
            | ResponseCode::FLUSH_SLAVE_TIMEOUT
            | ResponseCode::SYSTEM_BUSY
    )
}

/// Returns the options for the name servers of another cluster, which know neither the members' certificate nor the inner
/// user.
pub fn external_options() -> ClientOptions {
    ClientOptions::default()
}
