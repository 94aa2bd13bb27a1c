//! Applies an election, which starts a new epoch. The winner is chosen in [`crate::election`], and the result is valid
//! only for the group version that it was decided on.

use std::collections::BTreeSet;

use protocol::bodies::controller_status::Failover;
use protocol::bodies::failover::{Master, MemberId};
use serde::{Deserialize, Serialize};

use super::{Group, Rejected};

/// Failovers that are kept for each broker group, including the last one.
const MAX_FAILOVERS: usize = 16;

/// The result of an election.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Elect {
    /// The name of the broker group.
    pub group: String,
    /// The group version that the election was decided on. It covers the epoch, the sync state set, the unclean
    /// shutdown flags and the incarnations of all members.
    pub version: u64,
    /// The new epoch.
    pub epoch: u64,
    /// The winner.
    pub master: MemberId,
    /// The sync state set of the new epoch.
    pub set: BTreeSet<MemberId>,
    /// The failover report; `None` for the first master of a new group.
    pub failover: Option<Failover>,
}

pub(super) fn apply(group: &mut Group, elect: &Elect) -> Result<(), Rejected> {
    let winner = group.members.get(&elect.master).filter(|_| elect.version == group.state.version);
    let winner = winner.ok_or(Rejected::Stale)?;
    let master =
        Master { member: elect.master, incarnation: winner.incarnation, address: winner.address.clone() };

    // The winner's log is the group's log by definition, and the members of the first set have an identical one.
    group.state.unclean.remove(&elect.master);
    if group.state.epoch == 0 {
        group.state.unclean.retain(|member| !elect.set.contains(member));
    }

    group.state.epoch = elect.epoch;
    group.state.master = Some(master);
    group.state.set = elect.set.clone();
    group.state.version += 1;

    group.earlier_failovers.extend(std::mem::replace(&mut group.last_failover, elect.failover.clone()));
    if group.earlier_failovers.len() >= MAX_FAILOVERS {
        group.earlier_failovers.remove(0);
    }
    Ok(())
}

pub(super) fn record_writable(group: &mut Group, epoch: u64, at_ms: u64) {
    if let Some(failover) = group.last_failover.as_mut().filter(|failover| failover.epoch == epoch) {
        // The election may have been timestamped by another controller's clock.
        failover.writable_ms.get_or_insert(at_ms.max(failover.elected_ms));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::Member;

    #[test]
    fn only_the_latest_failovers_are_kept() {
        let member = Member { incarnation: 1, store_id: "s".into(), address: "h:1".into(), promised: 0 };
        let mut group = Group { members: [(0, member)].into(), ..Group::default() };
        for epoch in 1..=20 {
            let (version, failover) = (group.state.version, Some(Failover { epoch, ..Failover::default() }));
            let elect = Elect { group: "a".into(), version, epoch, master: 0, set: [0].into(), failover };
            apply(&mut group, &elect).unwrap();
        }
        let kept = group.earlier_failovers.iter().chain(&group.last_failover).map(|failover| failover.epoch);
        assert_eq!(Vec::from_iter(kept), Vec::from_iter(5..=20));
    }
}
