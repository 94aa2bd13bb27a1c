//! The open connections of a broker, with the time at which each was accepted.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use remoting::{Mailbox, Peer};

/// The open connections by id. Bounded by `maxConnections`.
#[derive(Default)]
pub struct Accepted(Mutex<HashMap<u64, Connection>>);

struct Connection {
    accepted_s: u64,
    /// The source of the socket, and the address that a PROXY header may have put in its place.
    origin: (IpAddr, SocketAddr),
    mailbox: Arc<Mailbox>,
}

impl Accepted {
    /// Records a connection that was accepted at `now_s`, in Unix seconds.
    pub fn opened(&self, peer: &Peer, now_s: u64) {
        let origin = (peer.socket_ip, peer.addr);
        self.0
            .lock()
            .insert(peer.id, Connection { accepted_s: now_s, origin, mailbox: peer.mailbox.clone() });
    }

    pub fn closed(&self, connection: u64) {
        self.0.lock().remove(&connection);
    }

    /// Returns the mailbox of the connection that comes from `source`, on behalf of `client`.
    pub fn find(&self, source: IpAddr, client: SocketAddr) -> Option<Arc<Mailbox>> {
        let all = self.0.lock();
        all.values()
            .find(|connection| connection.origin == (source, client))
            .map(|found| found.mailbox.clone())
    }

    /// Returns the id and the mailbox of each connection whose time of acceptance passes `is_wanted`.
    pub fn select(&self, is_wanted: impl Fn(u64) -> bool) -> Vec<(u64, Arc<Mailbox>)> {
        let all = self.0.lock();
        let wanted = all.iter().filter(|(_, connection)| is_wanted(connection.accepted_s));
        wanted.map(|(id, connection)| (*id, connection.mailbox.clone())).collect()
    }
}

/// The connections that have recently ended in a move, with the time. Their clients stay in their groups until the next
/// heartbeat. Otherwise the other consumers would take over queues that are still being read.
#[derive(Default)]
pub struct Moved(Mutex<Vec<(u64, Instant)>>);

impl Moved {
    pub(super) fn keep(&self, connections: impl IntoIterator<Item = (u64, Instant)>) {
        self.0.lock().extend(connections);
    }

    pub(super) fn take(&self) -> Vec<(u64, Instant)> {
        std::mem::take(&mut self.0.lock())
    }
}
