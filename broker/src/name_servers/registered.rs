//! Tracks which topic generation each name server has, and defers responses until all have a new topic. A client that
//! has just created a topic, explicitly or with a first send, requests its route next.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;

use crate::broker::Broker;
use crate::owed::{Answer, Held, Ticket, Waits};
use crate::refusal::Refusal;

/// How long anybody waits for name servers. One that knows the broker answers within milliseconds; one that hangs must not
/// keep a sender waiting until it tries again.
const PATIENCE: Duration = Duration::from_secs(1);

/// Registration progress at each name server, and the requests that wait for it.
#[derive(Default)]
pub struct Known {
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    /// Registered topic generation of each configured name server whose last registration succeeded.
    told: BTreeMap<String, u64>,
    /// Keyed by connection id and request id: the awaited generation and the handle to wake.
    waiting: BTreeMap<(u64, u64), (u64, Ticket)>,
}

impl Known {
    /// Returns the name servers at which the broker is registered.
    pub fn name_servers(&self) -> Vec<String> {
        self.inner.lock().told.keys().cloned().collect()
    }

    /// Records that a name server accepted a registration with this topic generation.
    pub(super) fn on_told(&self, name_server: &str, generation: u64) {
        self.change(|told| _ = told.insert(name_server.to_owned(), generation));
    }

    /// Stops waiting for a name server that lost the registration or was removed from the list.
    pub(super) fn on_lost(&self, name_server: &str) {
        self.change(|told| _ = told.remove(name_server));
    }

    fn change(&self, change: impl FnOnce(&mut BTreeMap<String, u64>)) {
        let mut inner = self.inner.lock();
        change(&mut inner.told);
        let everywhere = inner.everywhere();
        let called: Vec<_> =
            inner.waiting.extract_if(.., |_, (generation, _)| *generation <= everywhere).collect();
        drop(inner);
        called.iter().for_each(|(_, (_, ticket))| ticket.call());
    }

    /// Says whether all that know the broker know topics of this generation.
    fn covers(&self, generation: u64) -> bool {
        generation <= self.inner.lock().everywhere()
    }
}

impl Inner {
    /// Returns the newest generation that is known to all.
    fn everywhere(&self) -> u64 {
        self.told.values().copied().min().unwrap_or(u64::MAX)
    }
}

/// Holds an answer back until the name servers know the topics as they are now, or have taken too long.
pub fn once_known(broker: &Broker, answer: Answer) -> Answer {
    let generation = broker.topics.generation();
    match broker.known.covers(generation) {
        true => answer,
        false => Answer::When(Held::Other(Box::new(HeldBack { generation, answer }))),
    }
}

struct HeldBack {
    generation: u64,
    answer: Answer,
}

impl Waits for HeldBack {
    fn patience(&self) -> Duration {
        PATIENCE
    }

    fn look(&mut self, broker: &Broker) -> Option<Result<Answer, Refusal>> {
        let is_known = broker.known.covers(self.generation);
        is_known.then(|| Ok(std::mem::replace(&mut self.answer, Answer::done())))
    }

    fn park(&mut self, broker: &Broker, ticket: Ticket) -> bool {
        let key = (ticket.connection, ticket.token);
        broker.known.inner.lock().waiting.insert(key, (self.generation, ticket));
        true
    }

    fn unpark(&mut self, broker: &Broker, ticket: &Ticket) {
        broker.known.inner.lock().waiting.remove(&(ticket.connection, ticket.token));
    }

    fn give_up(self: Box<Self>, _: &Broker) -> Result<Answer, Refusal> {
        Ok(self.answer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    use remoting::Mailbox;

    #[test]
    fn whoever_waits_is_called_when_the_last_name_server_that_is_there_knows() {
        let known = Known::default();
        assert!(known.covers(5), "nobody is asked, nobody is waited for");
        known.on_told("a", 5);
        known.on_told("b", 4);
        assert!(known.covers(4) && !known.covers(5));
        let wait = |token, generation| {
            let ticket = Ticket::new(1, token, Arc::<Mailbox>::default());
            known.inner.lock().waiting.insert((1, token), (generation, ticket));
        };
        let waiting = || known.inner.lock().waiting.keys().map(|(_, token)| *token).collect::<Vec<_>>();
        wait(1, 5);
        wait(2, 6);
        known.on_told("a", 6);
        assert_eq!(waiting(), [1, 2], "b does not know");
        known.on_told("b", 5);
        assert_eq!(waiting(), [2]);
        known.on_lost("b");
        assert_eq!((waiting(), known.name_servers()), (vec![], vec!["a".to_owned()]));
    }
}
