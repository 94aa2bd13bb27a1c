//! Tracks which topic generation each name server has, and defers responses until all have a new topic. A client that
//! has just created a topic, explicitly or with a first send, requests its route next.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use crate::base::wake::WakeHandle;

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
        self.change(|generations| _ = generations.remove(name_server));
    }

    /// Wakes a request when all name servers know the topics of `generation`.
    pub(super) fn add_waiter(&self, generation: u64, waker: WakeHandle) {
        self.inner.lock().waiting.insert(waker.key(), (generation, waker));
    }

    pub(super) fn remove_waiter(&self, waker: &WakeHandle) {
        self.inner.lock().waiting.remove(&waker.key());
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

    /// Returns whether every name server at which the broker is registered has this topic generation.
    pub(super) fn covers(&self, generation: u64) -> bool {
        generation <= self.inner.lock().min_generation()
    }
}

impl Inner {
    /// Returns the newest generation that all name servers have.
    fn min_generation(&self) -> u64 {
        self.generations.values().copied().min().unwrap_or(u64::MAX)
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
