//! Sends clients to another name server while no broker is registered (`requireBrokers`), so that their `namesrvAddr`
//! may list a standby site as well as the primary. The server stays ready, and handles all other requests as usual.
//!
//! | Client | Next address | Therefore |
//! |---|---|---|
//! | Java 4.9 and 5.x | at the first query after its connection has closed; a query that gets no response throws | an error response, then the close |
//! | Go | at every query; within a query, only if it gets no response | the close, without a response |
//!
//! A Java client queries every 30 s. Its connection is therefore closed ahead of the next query, which would otherwise
//! be spent on this server.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use remoting::{Mailbox, Peer};

use crate::routes::ConnectionId;

/// How long connections stay open after the last broker has left. In a switchover, the other site's brokers register
/// within this time. A Java client that arrived there earlier would be sent back, and lose two more query intervals.
pub const GRACE: Duration = Duration::from_secs(12);

/// The connections on which routes were queried, and when the server last had a broker.
#[derive(Default)]
pub struct RouteClients(Mutex<State>);

#[derive(Default)]
struct State {
    /// Bounded by `maxConnections`.
    open: HashMap<ConnectionId, Arc<Mailbox>>,
    had_brokers_at: Option<Instant>,
}

impl RouteClients {
    /// Records a route query. Closes its connection after the response if the server has long been without brokers.
    pub fn on_query(&self, peer: &Peer, has_brokers: bool, now: Instant) {
        let mut state = self.0.lock();
        state.open.entry(ConnectionId(peer.id)).or_insert_with(|| peer.mailbox.clone());
        state.update(has_brokers, now);
    }

    /// Closes the connections if the server has been without brokers for [`GRACE`]. Returns their number.
    pub fn on_tick(&self, has_brokers: bool, now: Instant) -> usize {
        self.0.lock().update(has_brokers, now)
    }

    /// Forgets a connection that has closed.
    pub fn on_closed(&self, connection: ConnectionId) {
        self.0.lock().open.remove(&connection);
    }
}

impl State {
    fn update(&mut self, has_brokers: bool, now: Instant) -> usize {
        if has_brokers {
            self.had_brokers_at = Some(now);
        }
        if self.had_brokers_at.is_some_and(|then| now.saturating_duration_since(then) < GRACE) {
            return 0;
        }
        let count = self.open.len();
        self.open.drain().for_each(|(_, mailbox)| mailbox.close());
        count
    }
}
