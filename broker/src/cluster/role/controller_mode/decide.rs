//! Derives a member's target role and its mark of an unclean shutdown from the controllers' assignment.

use protocol::bodies::failover::{Assignment, MemberId};
use replication::epochs::History;
use store::Store;

use crate::log::role::{RoleGrant, TargetRole, slave_id};

/// Returns a member's target role and the grant that it is based on.
pub fn decide_target_role(member: MemberId, assignment: &Assignment) -> (TargetRole, RoleGrant) {
    let id = slave_id(member);
    let target_role = match &assignment.group.master {
        Some(master) if master.member != member => TargetRole::Slave { id },
        Some(master) if master.incarnation == assignment.incarnation => TargetRole::Master,
        // An earlier incarnation of this member was elected. This one may have a shorter log.
        Some(_) | None => TargetRole::Idle { id },
    };
    (target_role, RoleGrant { epoch: assignment.group.epoch, incarnation: assignment.incarnation })
}

/// What to do with the store's mark of an unclean shutdown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UncleanMark {
    /// Leave it as it is.
    Keep,
    /// Set it.
    Set,
    /// Clear it.
    Clear,
}

/// Decides the mark after an assignment. After a restart the log that ends last wins, wherever it begins, so a slave that
/// `lacks_segments` of its master is marked and is no candidate.
pub fn decide_unclean_mark(
    member: MemberId,
    assignment: &Assignment,
    store: &Store,
    lacks_segments: bool,
) -> UncleanMark {
    let is_unclean = store.is_unclean();
    if lacks_segments && !is_unclean {
        UncleanMark::Set
    } else if is_unclean && !lacks_segments && !assignment.group.unclean.contains(&member) {
        UncleanMark::Clear
    } else {
        UncleanMark::Keep
    }
}

/// Returns whether an assignment is older than one already applied, which means that it comes from a former controller
/// leader.
pub fn is_stale(known: &Assignment, response: &Assignment) -> bool {
    response.incarnation != known.incarnation || response.group.version < known.group.version
}

/// Returns the bounds and epoch history of a store's log.
pub fn history(store: &Store) -> History {
    History { begin: store.begin(), end: store.written(), epochs: store.epochs().epochs }
}

#[cfg(test)]
mod tests {
    use protocol::bodies::failover::{GroupState, Master};

    use super::*;

    #[test]
    fn only_the_elected_incarnation_becomes_master() {
        for (elected, want) in [
            (None, TargetRole::Idle { id: 1 }),
            (Some((0, 5)), TargetRole::Master),
            (Some((0, 4)), TargetRole::Idle { id: 1 }),
            (Some((1, 5)), TargetRole::Slave { id: 1 }),
        ] {
            let master =
                elected.map(|(member, incarnation)| Master { member, incarnation, ..Master::default() });
            let group = GroupState { epoch: 3, master, ..GroupState::default() };
            let assignment = Assignment { incarnation: 5, group, ..Assignment::default() };
            assert_eq!(
                decide_target_role(0, &assignment),
                (want, RoleGrant { epoch: 3, incarnation: 5 }),
                "{elected:?}"
            );
        }
    }
}
