//! Which connection leads to a client that waits for replies (P§8.11). A heartbeat tells, and so does a request itself:
//! after a restart or a change of master, the next heartbeat may be 30 s away. One client id per connection bounds the table.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;
use remoting::{Mailbox, Peer};

/// All clients that can get replies.
#[derive(Default)]
pub struct Requesters(Mutex<Inner>);

/// How a connection came to be taken for a client's; the later variant is the better proof.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Proof {
    /// It brought a message that asks for replies to this client. Applications also pass on such messages of others.
    Request,
    /// It brought the client's heartbeat.
    Heartbeat,
}

/// A connection that says it leads to a client.
#[derive(Clone)]
pub struct Claim {
    /// Its number.
    pub connection: u64,
    /// The way into it.
    pub mailbox: Arc<Mailbox>,
    /// Who has signed for that, if anybody.
    pub user: Option<String>,
}

/// The last is the best: connections are numbered as they come, and an older one may be dead without our knowing.
type Connections = BTreeMap<(Proof, u64), Claim>;

#[derive(Default)]
struct Inner {
    of_client: HashMap<String, Connections>,
    of_connection: HashMap<u64, (String, Proof)>,
}

impl Requesters {
    /// Notes that a connection leads to a client, unless there is better proof of where it leads.
    pub fn note(&self, peer: &Peer, client: &str, proof: Proof, user: Option<String>) {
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

    /// Forgets a connection that is gone.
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
