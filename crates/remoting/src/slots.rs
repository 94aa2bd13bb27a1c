//! Connection admission: decides which connections a server keeps when there are too many. A connection is pending
//! until its first request identifies its [`PeerClass`]. It then takes a slot of that class or is closed, so neither
//! clients nor idle connections can lock out members (the cluster's own servers). Shared by all listeners of a server.
//! Does no I/O.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::mailbox::Mailbox;

/// Number of connections that may be pending while all client slots are taken. A member's connection is evicted only if
/// this many others arrive before its first request.
const PENDING_RESERVE: usize = 256;
/// Member connections allowed in addition to `maxConnections`.
const MEMBER_RESERVE: usize = 4_096;
/// Forwarded connections per client slot. Each client of the two other members of a group may need one.
const FORWARDED_PER_CLIENT: usize = 2;
/// How long a connection may stay pending while more than `maxConnections` are open.
const MAX_PENDING_TIME: Duration = Duration::from_secs(2);

/// The kind of peer on a connection, inferred from a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PeerClass {
    /// A client.
    Client,
    /// Both clients and members send this request, so it is served even without a slot. The connection then stays
    /// pending.
    Undecided,
    /// Another member that forwards a client's requests.
    Forwarded,
    /// Another member that sends its own requests.
    Member,
}

/// The connection limits of a server.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Capacity {
    /// `maxConnections`.
    pub clients: usize,
    /// The number of connections that the limit on open files allows.
    pub files: usize,
}

/// The open connections of a server.
#[derive(Debug, Default)]
pub(crate) struct Slots {
    pub capacity: Capacity,
    /// Keyed by connection id, so the oldest is first.
    pending: BTreeMap<u64, (Instant, Arc<Mailbox>)>,
    clients: usize,
    forwarded: usize,
    members: usize,
}

impl Slots {
    /// Returns whether there is room for another pending connection.
    pub fn has_room(&self) -> bool {
        self.pending.len() + self.clients < self.capacity.clients + PENDING_RESERVE
            && self.pending.len() + self.taken() < self.capacity.files
    }

    /// Returns whether the limit on open files, and not `maxConnections`, is the bottleneck.
    pub fn lacks_files(&self) -> bool {
        self.pending.len() + self.taken() >= self.files_for_clients()
    }

    pub fn add(&mut self, id: u64, mailbox: Arc<Mailbox>, now: Instant) {
        self.pending.insert(id, (now, mailbox));
    }

    /// Closes the oldest pending connection. Returns false if there is none.
    pub fn evict(&mut self) -> bool {
        self.pending.pop_first().map(|(_, (_, mailbox))| mailbox.close()).is_some()
    }

    /// Closes connections that have been pending for too long, while there are more than `maxConnections`. Returns how many.
    pub fn evict_overdue(&mut self, now: Instant) -> u64 {
        let mut evicted = 0;
        while self.pending.len() + self.clients > self.capacity.clients
            && self.pending.first_key_value().is_some_and(|(_, (since, _))| now >= *since + MAX_PENDING_TIME)
        {
            evicted += u64::from(self.evict());
        }
        evicted
    }

    /// Assigns a slot of the connection's class, falling back to a client slot. Returns the class of the slot, or
    /// `None` if none is free.
    pub fn take(&mut self, id: u64, class: PeerClass) -> Option<PeerClass> {
        let has_file = self.taken() < self.files_for_clients();
        let slot = match class {
            PeerClass::Member if self.members < MEMBER_RESERVE => class,
            PeerClass::Forwarded
                if has_file && self.forwarded < FORWARDED_PER_CLIENT * self.capacity.clients =>
            {
                class
            }
            _ if has_file && self.clients < self.capacity.clients => PeerClass::Client,
            _ => return None,
        };
        self.pending.remove(&id);
        *self.count(slot) += 1;
        Some(slot)
    }

    /// Releases the slot of a closed connection, or removes it from the pending ones.
    pub fn release(&mut self, id: u64, slot: Option<PeerClass>) {
        match slot {
            Some(slot) => *self.count(slot) -= 1,
            None => _ = self.pending.remove(&id),
        }
    }

    fn count(&mut self, slot: PeerClass) -> &mut usize {
        match slot {
            PeerClass::Client | PeerClass::Undecided => &mut self.clients,
            PeerClass::Forwarded => &mut self.forwarded,
            PeerClass::Member => &mut self.members,
        }
    }

    fn taken(&self) -> usize {
        self.clients + self.forwarded + self.members
    }

    fn files_for_clients(&self) -> usize {
        self.capacity.files - PENDING_RESERVE.min(self.capacity.files / 4)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn slots(clients: usize, files: usize) -> Slots {
        Slots { capacity: Capacity { clients, files }, ..Slots::default() }
    }

    #[test]
    fn each_class_has_its_own_slots() {
        use PeerClass::*;
        let mut slots = slots(1, usize::MAX);
        let taken =
            [Undecided, Client, Forwarded, Forwarded, Forwarded, Member].map(|class| slots.take(0, class));
        assert_eq!(taken, [Some(Client), None, Some(Forwarded), Some(Forwarded), None, Some(Member)]);
        slots.release(0, Some(Client));
        assert_eq!(slots.take(0, Forwarded), Some(Client));
    }

    #[test]
    fn clients_leave_files_for_members() {
        let mut slots = slots(100, 8);
        assert_eq!((0..8).filter_map(|id| slots.take(id, PeerClass::Client)).count(), 6);
        assert!(slots.has_room() && slots.lacks_files());
        assert_eq!(
            [PeerClass::Forwarded, PeerClass::Member].map(|class| slots.take(9, class)),
            [None, Some(PeerClass::Member)]
        );
    }

    #[test]
    fn the_oldest_pending_connections_are_closed_first_and_only_at_the_limit() {
        let (mut slots, now) = (slots(3, usize::MAX), Instant::now());
        let mut mailboxes: Vec<Arc<Mailbox>> = Vec::new();
        while slots.has_room() {
            mailboxes.push(Arc::default());
            slots.add(mailboxes.len() as u64, mailboxes[mailboxes.len() - 1].clone(), now);
        }
        assert_eq!(mailboxes.len(), 3 + PENDING_RESERVE);
        slots.take(1, PeerClass::Client);
        assert!(slots.evict() && slots.has_room());
        assert_eq!([0, 1, 2].map(|at| mailboxes[at].is_closing()), [false, true, false]);
        assert_eq!(slots.evict_overdue(now), 0);
        slots.evict_overdue(now + MAX_PENDING_TIME);
        assert_eq!(mailboxes.iter().filter(|mailbox| !mailbox.is_closing()).count(), 3);
    }
}
