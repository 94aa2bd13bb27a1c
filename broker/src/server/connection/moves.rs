//! Ends working connections gracefully, so that their clients connect again by a better way. That applies to:
//!
//! - connections from before the switch to relays (`relayedSince`), which no relay protects;
//! - connections that a relay asks for, because it stops or because their own broker is back;
//! - connections that a [redirect](super::redirected) may have left on a slave.
//!
//! A move must fail no send. A producer that does not follow `GO_AWAY` therefore moves only when it pauses.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::redirected;
use super::redirected::{MARGIN_S, Review};
use crate::base::clock::blocking;
use crate::base::wake::Wake;
use crate::server::broker::Broker;

/// Clients send a heartbeat every 30 s, also on a new connection.
const HEARTBEAT_WAIT: Duration = Duration::from_secs(35);

/// The time between two reviews, and so the least time for which a quiet connection has had no request.
const INTERVAL: Duration = Duration::from_secs(2);

/// Reviews the connections until cancelled, also for [`redirected`].
pub async fn run(broker: Arc<Broker>) {
    let mut was_master_at = Instant::now();
    for turn in 0.. {
        tokio::time::sleep(INTERVAL).await;
        if is_working_master(&broker) {
            was_master_at = Instant::now();
        }

        let now = Review { turn, now_s: redirected::now_s(), not_master_for: was_master_at.elapsed() };
        redirected::review(&broker, now);
        review(&broker, now);
    }
}

/// An isolated master does not learn that it has been replaced. If it kept its connections, a client that reached it at
/// its successor's address would be rejected until the partition ends.
fn is_working_master(broker: &Broker) -> bool {
    let replica_state = broker.failover.as_ref().map(|failover| failover.replica_state());
    let is_ready = replica_state.is_none_or(|state| state.borrow().ready.is_ok());
    broker.role.is_master() && is_ready
}

/// Moves the connection that the relay at `relay` has for `client`.
pub fn release(broker: &Broker, relay: IpAddr, client: SocketAddr) {
    if let Some(mailbox) = broker.accepted.find(relay, client) {
        Wake::Move.send(&mailbox);
    }
}

/// Moves the connections from before the switch to relays, and forgets those that have moved.
pub fn review(broker: &Broker, review: Review) {
    let relayed_since_s = broker.live.load().relayed_since_s;
    let until_s = relayed_since_s.saturating_add(MARGIN_S);
    if relayed_since_s > 0 && review.now_s > until_s {
        let direct = broker.accepted.select(|accepted_s| accepted_s <= until_s);
        direct.iter().for_each(|(_, mailbox)| Wake::Move.send(mailbox));
    }

    forget_moved(broker, review.turn);
}

fn forget_moved(broker: &Broker, turn: usize) {
    let mut moved = broker.moved.take();
    if moved.is_empty() {
        return;
    }

    let needed = blocking(|| broker.clients.needed_connections(turn));
    let is_over = |(connection, at): &mut (u64, Instant)| {
        !needed.contains(connection) || at.elapsed() >= HEARTBEAT_WAIT
    };
    for (connection, _) in moved.extract_if(.., is_over) {
        broker.clients.closed(connection, |group| broker.notifies_consumers(group));
    }
    broker.moved.keep(moved);
}
