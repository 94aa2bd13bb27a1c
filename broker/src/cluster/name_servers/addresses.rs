//! Decides at which addresses of a name server the broker is registered. Does no I/O.
//!
//! A name server's address changes when its pod is recreated. DNS caches may then return the old and the new address in
//! turn, and the old one may by now belong to another server. The broker cannot tell which answer is stale. It
//! therefore registers at a new address in addition, and leaves an address that works only after a long time without it
//! in any answer.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::time::Instant;

/// One of the two connections that the task for a name server may have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Slot {
    /// The task's number.
    pub(super) task: u64,
    pub(super) is_second: bool,
}

impl Slot {
    fn sibling(self) -> Slot {
        Slot { is_second: !self.is_second, ..self }
    }
}

/// The addresses to which the tasks of all name servers are connected.
#[derive(Debug, Default)]
pub(super) struct AddressesInUse(BTreeMap<Slot, InUse>);

#[derive(Debug)]
struct InUse {
    peer: SocketAddr,
    is_registered: bool,
    /// When the name last resolved to `peer`.
    resolved_at: Instant,
}

impl AddressesInUse {
    pub(super) fn on_connected(&mut self, slot: Slot, peer: SocketAddr, now: Instant) {
        self.0.insert(slot, InUse { peer, is_registered: false, resolved_at: now });
    }

    pub(super) fn set_registered(&mut self, slot: Slot, is_registered: bool) {
        if let Some(used) = self.0.get_mut(&slot) {
            used.is_registered = is_registered;
        }
    }

    pub(super) fn on_answer(&mut self, slot: Slot, answer: &[SocketAddr], now: Instant) {
        for slot in [slot, slot.sibling()] {
            if let Some(used) = self.0.get_mut(&slot).filter(|used| answer.contains(&used.peer)) {
                used.resolved_at = now;
            }
        }
    }

    pub(super) fn release(&mut self, slot: Slot) {
        self.0.remove(&slot);
    }

    /// Returns whether the task's other connection has a registration.
    pub(super) fn is_sibling_registered(&self, slot: Slot) -> bool {
        self.0.get(&slot.sibling()).is_some_and(|sibling| sibling.is_registered)
    }

    /// Returns whether a free slot should connect to `peer`, which is part of `answer`.
    pub(super) fn should_connect(&self, slot: Slot, peer: SocketAddr, answer: &[SocketAddr]) -> bool {
        self.0.get(&slot.sibling()).is_none_or(|sibling| {
            let is_known_as_another = sibling.is_registered && self.is_used_by_another_task(slot, peer);
            !answer.contains(&sibling.peer) && !is_known_as_another
        })
    }

    /// Returns whether the broker should unregister at the slot's address, because the name has moved for good.
    pub(super) fn should_leave(&self, slot: Slot, linger: Duration, now: Instant) -> bool {
        let Some((own, sibling)) = self.0.get(&slot).zip(self.0.get(&slot.sibling())) else { return false };
        let is_replaced = sibling.is_registered && sibling.resolved_at > own.resolved_at;

        // A name server has one registration per broker, so leaving would also end that of the other task.
        is_replaced && now >= own.resolved_at + linger && !self.is_used_by_another_task(slot, own.peer)
    }

    fn is_used_by_another_task(&self, slot: Slot, peer: SocketAddr) -> bool {
        self.0.iter().any(|(other, used)| other.task != slot.task && used.peer == peer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: Slot = Slot { task: 1, is_second: false };
    const SECOND: Slot = Slot { task: 1, is_second: true };
    const OF_ANOTHER_NAME: Slot = Slot { task: 2, is_second: false };
    const LINGER: Duration = Duration::from_secs(90);

    fn address(host: u8) -> SocketAddr {
        ([127, 0, 0, host], 9876).into()
    }

    fn registered(slots: &[(Slot, u8)], now: Instant) -> AddressesInUse {
        let mut used = AddressesInUse::default();
        for (slot, host) in slots {
            used.on_connected(*slot, address(*host), now);
            used.set_registered(*slot, true);
        }
        used
    }

    #[test]
    fn second_connection_is_only_for_a_new_address_that_is_no_other_name_servers() {
        let used = registered(&[(FIRST, 1), (OF_ANOTHER_NAME, 3)], Instant::now());
        assert!(!used.should_connect(SECOND, address(2), &[address(2), address(1)]));
        assert!(used.should_connect(SECOND, address(2), &[address(2)]));
        assert!(!used.should_connect(SECOND, address(3), &[address(3)]));

        let two_names_of_one_server = registered(&[(OF_ANOTHER_NAME, 3)], Instant::now());
        assert!(two_names_of_one_server.should_connect(FIRST, address(3), &[address(3)]));
    }

    #[test]
    fn address_is_left_only_after_a_long_absence_and_with_a_registration_at_the_new_one() {
        let started = Instant::now();
        let at = |seconds| started + Duration::from_secs(seconds);
        let mut used = registered(&[(FIRST, 1), (SECOND, 2)], started);

        for (seconds, host, leaves) in [(5, 2, false), (60, 1, false), (149, 2, false), (150, 2, true)] {
            used.on_answer(FIRST, &[address(host)], at(seconds));
            assert_eq!(used.should_leave(FIRST, LINGER, at(seconds)), leaves, "{seconds}");
            assert!(!used.should_leave(SECOND, LINGER, at(seconds)), "{seconds}");
        }

        used.set_registered(SECOND, false);
        assert!(!used.should_leave(FIRST, LINGER, at(150)));
    }

    #[test]
    fn address_of_another_name_server_is_never_left() {
        let started = Instant::now();
        let mut used = registered(&[(FIRST, 1), (SECOND, 2), (OF_ANOTHER_NAME, 1)], started);
        used.on_answer(FIRST, &[address(2)], started + LINGER);
        assert!(!used.should_leave(FIRST, LINGER, started + LINGER));

        used.release(OF_ANOTHER_NAME);
        assert!(used.should_leave(FIRST, LINGER, started + LINGER));
    }
}
