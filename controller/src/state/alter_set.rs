//! Applies a master's change of its sync state set, and clears the unclean shutdown flag of members that have caught
//! up.

use protocol::bodies::failover::AlterSyncStateSet;

use super::{Group, Rejected};

pub(super) fn apply(
    group: &mut Group,
    request: &AlterSyncStateSet,
    min_in_sync: usize,
) -> Result<(), Rejected> {
    let AlterSyncStateSet { from, epoch, version, set, level: caught_up } = request;
    let is_current = group.is_master(from) && (*epoch, *version) == (group.state.epoch, group.state.version);
    if !is_current {
        return Err(Rejected::Stale);
    }

    let invalid = |why: String| Err(Rejected::Invalid(format!("set {set:?} of {}: {why}", from.group)));
    // After a power failure the master may still hold a connection from an earlier incarnation, which proves nothing
    // about the current one.
    let caught_up: Vec<_> = caught_up
        .iter()
        .filter(|(member, incarnation)| group.has_incarnation(*member, *incarnation))
        .collect();
    let is_caught_up = |member| caught_up.iter().any(|(id, _)| *id == member);

    if !set.contains(&from.member) {
        return invalid("it lacks the master".to_owned());
    }
    if let Some(added) = set.difference(&group.state.set).find(|added| !is_caught_up(**added)) {
        return invalid(format!("member {added} has not caught up"));
    }
    // A set that is smaller than `minInSyncReplicas` may still grow.
    if set.len() < min_in_sync && !set.is_superset(&group.state.set) {
        return invalid(format!("it is smaller than minInSyncReplicas={min_in_sync}"));
    }
    // Reject a no-op: a new version is announced immediately, and the master would repeat the same request in a busy
    // loop.
    if *set == group.state.set && caught_up.is_empty() && !request.level.is_empty() {
        return Err(Rejected::Stale);
    }

    group.state.unclean.retain(|member| !is_caught_up(*member));
    group.state.set = set.clone();
    group.state.version += 1;
    Ok(())
}
