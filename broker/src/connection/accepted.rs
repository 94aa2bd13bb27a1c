//! The open connections of a broker, with the time at which each was accepted.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use remoting::{Mailbox, Peer};

/// The open connections by id. Bounded by `maxConnections`.
#[derive(Default)]
pub struct Accepted(Mutex<HashMap<u64, Connection>>);

struct Connection {
    accepted_s: u64,
    mailbox: Arc<Mailbox>,
}

impl Accepted {
    /// Records a connection that was accepted at `now_s`, in Unix seconds.
    pub fn opened(&self, peer: &Peer, now_s: u64) {
        self.0.lock().insert(peer.id, Connection { accepted_s: now_s, mailbox: peer.mailbox.clone() });
    }

    pub fn closed(&self, connection: u64) {
        self.0.lock().remove(&connection);
    }

    /// Returns the id and the mailbox of each connection whose time of acceptance passes `is_wanted`.
    pub fn select(&self, is_wanted: impl Fn(u64) -> bool) -> Vec<(u64, Arc<Mailbox>)> {
        let all = self.0.lock();
        let wanted = all.iter().filter(|(_, connection)| is_wanted(connection.accepted_s));
        wanted.map(|(id, connection)| (*id, connection.mailbox.clone())).collect()
    }
}
