//! Maps client ids to the connections that receive their replies. Both heartbeats and request messages register a
//! connection, because after a restart or failover the next heartbeat may be 30 s away. Each connection has one client
//! id, which bounds the table. See "Request and reply" in docs/internals/protocol.md.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;
use remoting::{Mailbox, Peer};

use crate::catalog::tables::clients::MAX_CLIENT_ID;

/// All clients that can get replies.
#[derive(Default)]
pub struct Requesters(Mutex<Inner>);

/// Evidence that a connection belongs to a client. Later variants are stronger.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Proof {
    /// It carried a message whose replies go to this client. Weak, because applications also forward other clients'
    /// requests.
    Request,
    /// It carried the client's heartbeat.
    Heartbeat,
}

/// A connection that claims a client id.
#[derive(Clone)]
pub struct Claim {
    /// Connection id.
    pub connection: u64,
    /// Send queue of the connection.
    pub mailbox: Arc<Mailbox>,
    /// The user who signed the claiming request, if any.
    pub user: Option<String>,
}

/// Claims ordered from worst to best. Newer connections have higher ids and rank higher, because an older one may be
/// dead without having been closed.
type Connections = BTreeMap<(Proof, u64), Claim>;

#[derive(Default)]
struct Inner {
    of_client: HashMap<String, Connections>,
    of_connection: HashMap<u64, (String, Proof)>,
}

impl Requesters {
    /// Records that a connection belongs to a client, unless there is stronger evidence that it belongs to another.
    pub fn record(&self, peer: &Peer, client: &str, proof: Proof, user: Option<String>) {
        if client.len() > MAX_CLIENT_ID {
            return;
        }

        let mut inner = self.0.lock();
        let proof = match inner.of_connection.get(&peer.id) {
            Some((id, had)) if id == client => proof.max(*had),
            Some((_, had)) if *had > proof => return,
            _ => proof,
        };

        let claim = Claim { connection: peer.id, mailbox: peer.mailbox.clone(), user };
        inner.forget(peer.id);
        inner.of_connection.insert(peer.id, (client.to_owned(), proof));
        inner.of_client.entry(client.to_owned()).or_default().insert((proof, peer.id), claim);
    }

    /// Returns the claims to a client's id, the best one last.
    pub fn claims(&self, client: &str) -> Vec<Claim> {
        self.0.lock().of_client.get(client).into_iter().flat_map(Connections::values).cloned().collect()
    }

    /// Removes the claim of a closed connection.
    pub fn closed(&self, connection: u64) {
        self.0.lock().forget(connection);
    }
}

impl Inner {
    fn forget(&mut self, connection: u64) {
        let Some((client, proof)) = self.of_connection.remove(&connection) else { return };
        let Some(connections) = self.of_client.get_mut(&client) else { return };
        connections.remove(&(proof, connection));
        if connections.is_empty() {
            self.of_client.remove(&client);
        }
    }
}
