//! Keeps a broker group in the routes while it elects a master. Producers drop the queues of a group without broker 0,
//! which moves the keys of every topic until their next route. In mode `Controller` each member forwards requests to the
//! master, so routes list one of them as broker 0 meanwhile. The cluster information always has the real ids.

use std::time::{Duration, Instant};

use protocol::bodies::route::{BrokerData, MASTER_ID};

use super::{BrokerAddress, Routes, has_no_master};

/// How long a group without a master stays writable in the routes. Each send to it waits before it fails, so producers
/// must eventually stop using a group that cannot elect a master.
pub(super) const MAX_ELECTION_TIME: Duration = Duration::from_secs(30);

/// The state of a group that has no master.
#[derive(Debug)]
pub(super) enum Election {
    Running { since: Instant },
    Overdue,
}

impl Routes {
    /// Lists a member that forwards as broker 0, if the group is electing its master.
    pub(super) fn present_forwarding_member(&self, group: &mut BrokerData) {
        if !self.awaits_master(group) {
            return;
        }

        let forwards = |addr: &str| {
            self.live.get(&BrokerAddress::new(&group.cluster, addr)).is_some_and(|live| live.forwards)
        };
        let id = group.broker_addrs.iter().find(|(_, addr)| forwards(addr)).map(|(id, _)| *id);
        if let Some(addr) = id.and_then(|id| group.broker_addrs.remove(&id)) {
            group.broker_addrs.insert(MASTER_ID, addr);
        }
    }

    /// Returns whether a group has been without a master for no longer than an election may take.
    pub(super) fn awaits_master(&self, group: &BrokerData) -> bool {
        has_no_master(group) && !matches!(self.elections.get(&group.broker_name), Some(Election::Overdue))
    }

    /// Records since when groups have no master, and which elections take too long.
    pub(super) fn time_elections(&mut self, now: Instant) {
        for (name, _) in self.brokers.iter().filter(|(_, group)| has_no_master(group)) {
            let election = self.elections.entry(name.clone()).or_insert(Election::Running { since: now });
            if matches!(election, Election::Running { since } if now >= *since + MAX_ELECTION_TIME) {
                *election = Election::Overdue;
            }
        }
    }
}
