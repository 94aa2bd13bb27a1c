//! Ends the connections that a redirect of another member's address may have left on this broker.
//!
//! Such a connection outlives the redirect. If this broker's node is lost later, the client's connection to the other
//! member is dead too, just when that member becomes the master.
//!
//! A Service rewrites the destination, so the broker cannot see which address a client meant. It knows from
//! `pastRedirects` which connections may be affected, and their use tells the rest. Clients send and pull at the address
//! of the master, and keep the other addresses only for heartbeats:
//!
//! - On the master, a connection in use has the right address. A quiet one is ended, unless it is the only one that
//!   keeps its client in a group.
//! - On a member that has not been the master for two route refreshes, requests for the master show a wrong address, and
//!   the other connections are cheap to open again. All are [moved](super::moves).
//!
//! A connection ends as in a shutdown, and the client connects again with its next request.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::base::clock::{blocking, now_ms};
use crate::base::wake::Wake;
use crate::server::broker::Broker;

/// Covers the time until all nodes have applied a change of a Service, and the difference between two clocks.
pub(super) const MARGIN_S: u64 = 5;
/// How long after a redirect its connections are reviewed. What has been in use on the master for so long stays.
const REVIEWED_FOR_S: u64 = 600;
/// After this time, clients that refresh their routes every 30 s know the master's address.
const ROUTES_REFRESHED: Duration = Duration::from_secs(60);

/// The circumstances of one review.
#[derive(Debug, Clone, Copy)]
pub struct Review {
    /// Counts the reviews.
    pub turn: usize,
    /// Unix seconds.
    pub now_s: u64,
    /// The time since this broker was last a master that could acknowledge sends, or since it started.
    pub not_master_for: Duration,
}

/// Ends the connections that a past redirect may have left here, or asks them to end if they are quiet.
pub fn review(broker: &Broker, review: Review) {
    let periods = due_periods(&broker.live.load().past_redirects, review.now_s);
    if periods.is_empty() {
        return;
    }

    let affected =
        broker.accepted.select(|accepted_s| periods.iter().any(|period| period.contains(&accepted_s)));
    if review.not_master_for >= ROUTES_REFRESHED {
        affected.iter().for_each(|(_, mailbox)| Wake::Move.send(mailbox));
    } else if !affected.is_empty() {
        let needed = blocking(|| broker.clients.needed_connections(review.turn));
        let spare = affected.iter().filter(|(id, _)| !needed.contains(id));
        spare.for_each(|(_, mailbox)| Wake::EndIfQuiet.send(mailbox));
    }
}

/// Returns the time in Unix seconds.
pub(super) fn now_s() -> u64 {
    u64::try_from(now_ms() / 1_000).unwrap_or(0)
}

/// Returns the periods, with their margins, whose connections are to be reviewed now. Each is over, so the connection
/// that replaces an ended one is not ended again.
fn due_periods(redirects: &[RangeInclusive<u64>], now_s: u64) -> Vec<RangeInclusive<u64>> {
    let widen = |period: &RangeInclusive<u64>| {
        period.start().saturating_sub(MARGIN_S)..=period.end().saturating_add(MARGIN_S)
    };
    let is_due =
        |period: &RangeInclusive<u64>| (1..=REVIEWED_FOR_S).contains(&now_s.saturating_sub(*period.end()));
    redirects.iter().map(widen).filter(is_due).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn period_is_reviewed_from_the_end_of_its_margin_for_ten_minutes() {
        for (now_s, is_due) in [(150, false), (205, false), (206, true), (805, true), (806, false)] {
            let expected = Vec::from_iter(is_due.then_some(95..=205));
            assert_eq!(due_periods(&[100..=200, 900..=u64::MAX], now_s), expected, "{now_s}");
        }
    }
}
