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
pub struct RegistrationState {
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    /// Registered topic generation of each configured name server whose last registration succeeded.
    generations: BTreeMap<String, u64>,
    /// Keyed by connection id and request id: the awaited generation and the handle to wake.
    waiting: BTreeMap<(u64, u64), (u64, WakeHandle)>,
}

impl RegistrationState {
    /// Returns the name servers at which the broker is registered.
    pub fn name_servers(&self) -> Vec<String> {
        self.inner.lock().generations.keys().cloned().collect()
    }

    /// Records that a name server accepted a registration with this topic generation.
    pub(super) fn on_registered(&self, name_server: &str, generation: u64) {
        self.change(|generations| _ = generations.insert(name_server.to_owned(), generation));
    }

    /// Stops waiting for a name server that lost the registration or was removed from the list.
    pub(super) fn on_lost(&self, name_server: &str) {
        self.change(|told| _ = told.remove(name_server));
    }

    fn change(&self, change: impl FnOnce(&mut BTreeMap<String, u64>)) {
        let mut inner = self.inner.lock();
        change(&mut inner.generations);
        let min_generation = inner.min_generation();
        let ready: Vec<_> =
            inner.waiting.extract_if(.., |_, (generation, _)| *generation <= min_generation).collect();
        drop(inner);
        ready.iter().for_each(|(_, (_, waker))| waker.wake());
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
    fn waiter_is_woken_when_all_reachable_name_servers_have_the_generation() {
        let state = RegistrationState::default();
        assert!(state.covers(5), "no wait without name servers");
        state.on_registered("a", 5);
        state.on_registered("b", 4);
        assert!(state.covers(4) && !state.covers(5));
        let wait = |token, generation| {
            let waker = WakeHandle::new(1, token, Arc::<Mailbox>::default());
            state.inner.lock().waiting.insert((1, token), (generation, waker));
        };
        let waiting = || state.inner.lock().waiting.keys().map(|(_, token)| *token).collect::<Vec<_>>();
        wait(1, 5);
        wait(2, 6);
        state.on_registered("a", 6);
        assert_eq!(waiting(), [1, 2], "b is behind");
        state.on_registered("b", 5);
        assert_eq!(waiting(), [2]);
        state.on_lost("b");
        assert_eq!((waiting(), state.name_servers()), (vec![], vec!["a".to_owned()]));
    }
}
