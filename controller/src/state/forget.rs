//! Removes a member or a group permanently. Removing an unknown one succeeds, so the commands are idempotent.

use protocol::bodies::failover::MemberId;

use super::{Rejected, State};

pub(super) fn member(
    state: &mut State,
    name: &str,
    member: MemberId,
    store_id: &str,
) -> Result<(), Rejected> {
    let Some(group) = state.groups.get_mut(name) else { return Ok(()) };
    if group.members.get(&member).is_none_or(|known| known.store_id != store_id) {
        return Ok(());
    }
    if group.members.len() == 1 {
        state.groups.remove(name);
        return Ok(());
    }

    let invalid = |why| Err(Rejected::Invalid(format!("member {member} of {name} {why}")));
    let has_successor = group.state.set.iter().any(|other| *other != member && group.is_complete(*other));
    if group.state.set.contains(&member) && !has_successor {
        return invalid(
            "may be the only one with all acknowledged messages; bring it back, or accept the loss by an unclean election",
        );
    }
    if group.state.master.as_ref().is_some_and(|master| master.member == member) {
        return invalid(
            "is the elected master; switch over, or wait until another one is elected. If the election waits for this \
             member's log, run an unclean election of the other member that was in sync",
        );
    }

    group.members.remove(&member);
    group.state.set.remove(&member);
    group.state.unclean.remove(&member);
    group.state.version += 1;
    Ok(())
}

pub(super) fn group(state: &mut State, name: &str, version: u64) -> Result<(), Rejected> {
    if state.groups.get(name).is_some_and(|group| group.state.version != version) {
        return Err(Rejected::Stale);
    }
    state.groups.remove(name);
    Ok(())
}
