//! Connects [`crate::writes::acks`] to the broker's state: builds acknowledgement conditions from the live settings,
//! and reads the watermarks that they are checked against.

use std::time::Instant;

use store::Term;
use tokio::sync::watch;

use crate::broker::Broker;
use crate::writes::acks::{Promise, Reached, StoredBatch};

/// Returns what the senders of a batch that was just stored are promised; `None` when it is kept already.
pub fn promise(broker: &Broker, term: Term, end: u64, begun: Instant) -> Option<Promise> {
    let settings = broker.live.load();
    let leader = (settings.required_acks() > 1).then(|| broker.terms.leader());
    let slaves_missing_since = leader.and_then(|leader| leader.missing_since());
    Promise::new(&settings, StoredBatch { term, end, begun, slaves_missing_since })
}

/// Returns a function that yields the current watermarks for a condition.
pub fn reached<'a>(
    broker: &'a Broker,
    flushed: &mut watch::Receiver<u64>,
    replicated: &mut watch::Receiver<u64>,
) -> impl Fn(&Promise) -> Reached + 'a {
    let flushed = *flushed.borrow_and_update();
    let members = || broker.live.load().required_acks();
    let before = members();
    let replicated = *replicated.borrow_and_update();
    // While the settings say so many, before and after, the offset read in between was of so many members at least.
    let of = [before, members()];
    move |promise| {
        let replicated = match promise.copies {
            // Promised under other settings: the members are counted again.
            Some(copies) if of != [copies.members; 2] => broker.terms.leader().confirmed_by(copies.members),
            _ => replicated,
        };
        // Last: while the term of the promise lasts, all of that was about its log.
        let ended =
            if promise.term == broker.store.term() { None } else { broker.terms.reached_at_end(promise) };
        ended.unwrap_or(Reached { flushed, replicated, over: false })
    }
}
