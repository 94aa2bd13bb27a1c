//! What every change of a broker group preserves; see docs/internals/invariants.md.

use super::Group;

/// Asserts that a change violates no invariant. A violation that the group already had is tolerated, because that
/// state came from the disk or from another controller.
pub(super) fn assert_preserved(before: &Group, after: &Group) {
    let old = &before.state;
    let new = &after.state;
    let require = |holds: bool, rule: &str| {
        assert!(holds, "{rule}, but group {} changes from {old:?} to {new:?}", after.name);
    };
    let preserves = |holds: fn(&Group) -> bool| holds(after) || !holds(before);

    // A member can register with the highest epoch, at which epochs saturate.
    let is_new_epoch = new.epoch > old.epoch || new.epoch == u64::MAX;
    let is_unchanged = new == old && after.members == before.members;
    require(new.epoch >= old.epoch, "the epoch must not decrease");
    require(new.master == old.master || is_new_epoch, "an epoch must have one master");
    require(is_unchanged || new.version > old.version, "a change must increase the version");
    require(preserves(is_master_in_set), "the master must be in the sync state set");
    require(preserves(is_set_registered), "the members of the sync state set must be registered");
}

fn is_master_in_set(group: &Group) -> bool {
    group.state.master.as_ref().is_none_or(|master| group.state.set.contains(&master.member))
}

fn is_set_registered(group: &Group) -> bool {
    group.state.set.iter().all(|member| group.members.contains_key(member))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::{Command, Elect, Member, State};
    use protocol::bodies::failover::MemberId;

    fn election(state: &State, epoch: u64, master: MemberId, set: &[MemberId]) -> Command {
        let version = state.groups["a"].state.version;
        let set = set.iter().copied().collect();
        Command::Elect(Elect { group: "a".into(), version, epoch, master, set, failover: None })
    }

    /// Returns a group of members 0 and 1, in which member 0 is the master.
    fn elected(epoch: u64, set: &[MemberId]) -> State {
        let member = Member { incarnation: 1, store_id: "s".into(), address: "h:1".into(), promised: 0 };
        let group = Group { members: [(0, member.clone()), (1, member)].into(), ..Group::default() };
        let mut state = State { groups: [("a".into(), group)].into(), ..State::default() };
        state.apply(&election(&state, epoch, 0, set)).unwrap();
        state
    }

    #[test]
    #[should_panic(expected = "the epoch must not decrease")]
    fn proposing_an_older_epoch_panics() {
        let state = elected(5, &[0, 1]);
        state.validate(&election(&state, 4, 1, &[1])).unwrap();
    }

    #[test]
    #[should_panic(expected = "an epoch must have one master")]
    fn proposing_a_second_master_for_an_epoch_panics() {
        let state = elected(5, &[0, 1]);
        state.validate(&election(&state, 5, 1, &[1])).unwrap();
    }

    #[test]
    #[should_panic(expected = "the master must be in the sync state set")]
    fn proposing_a_set_without_its_master_panics() {
        let state = elected(5, &[0, 1]);
        state.validate(&election(&state, 6, 1, &[0])).unwrap();
    }

    #[test]
    #[should_panic(expected = "the members of the sync state set must be registered")]
    fn proposing_a_set_with_an_unknown_member_panics() {
        let state = elected(5, &[0, 1]);
        state.validate(&election(&state, 6, 1, &[1, 2])).unwrap();
    }

    #[test]
    #[should_panic(expected = "a change must increase the version")]
    fn change_without_a_new_version_panics() {
        assert_preserved(&elected(5, &[0, 1]).groups["a"], &elected(5, &[0]).groups["a"]);
    }

    #[test]
    fn committed_violation_is_applied_and_blocks_no_later_command() {
        let state = elected(5, &[2]);
        let forget = Command::Forget { group: "a".into(), member: 1, store_id: "s".into() };
        assert_eq!(state.validate(&forget), Ok(()));
    }

    #[test]
    fn election_at_the_highest_epoch_is_valid() {
        let state = elected(u64::MAX, &[0, 1]);
        let epoch = state.groups["a"].next_epoch();
        assert_eq!(state.validate(&election(&state, epoch, 1, &[1])), Ok(()));
    }
}
