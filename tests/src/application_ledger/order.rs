//! Finds the ordered messages that a consumer group processed before an earlier one with the same key.
//!
//! Only the first success counts, so a repeat is not also a reordering. A message that never succeeds counts at its first
//! delivery. Only remoting consumers see queues, so a move goes unnoticed if all of them missed the message.

use std::collections::{BTreeMap, BTreeSet};

use super::messages::Message;
use super::record::SendKind;
use super::report::Finding;

/// The queues that hold copies of a message.
type Queues<'a> = BTreeSet<&'a str>;

/// Returns each message that overtook another. `messages` must be in the order of their sends.
pub fn overtakers<'a>(messages: &[&Message<'a>], group: &str) -> Vec<(Finding, &'a str)> {
    // By key and queues, the last line at which one of the earlier messages was processed.
    let mut latest = BTreeMap::<&str, BTreeMap<Queues<'a>, usize>>::new();
    let mut found = Vec::new();

    for message in messages {
        let SendKind::Ordered { key } = message.kind else { continue };
        let receipts = message.receipts(group);
        let Some(at) = receipts.first_success.or(receipts.deliveries.first().copied()) else { continue };

        let queues = Queues::from_iter(message.places.iter().map(|place| place.queue));
        let earlier = latest.entry(key).or_default();
        let overtaken = Vec::from_iter(earlier.iter().filter(|(_, last)| **last > at));
        if overtaken.iter().any(|(other, _)| other.union(&queues).count() <= 1) {
            found.push((Finding::Reordered, message.id));
        } else if !overtaken.is_empty() {
            found.push((Finding::ReorderedByMove, message.id));
        }

        // A send that was not acknowledged may be stored at any later time.
        if message.acknowledged_at.is_some() {
            let last = earlier.entry(queues).or_default();
            *last = at.max(*last);
        }
    }
    found
}
