//! Applies a master's change of its sync state set, and clears the unclean shutdown flag of members that have caught
//! up.

use protocol::bodies::failover::AlterSet;

use super::{Group, Rejected};

pub(super) fn apply(group: &mut Group, request: &AlterSet, floor: usize) -> Result<(), Rejected> {
    let AlterSet { from, epoch, version, set, level } = request;
    let is_current = group.is_led_by(from) && (*epoch, *version) == (group.state.epoch, group.state.version);
    if !is_current {
        return Err(Rejected::Stale);
    }
    let invalid = |why: String| Err(Rejected::Invalid(format!("set {set:?} of {}: {why}", from.group)));
    // After a power cut the master may still hold the connection of an earlier life, which says nothing of this one.
    let level: Vec<_> = level.iter().filter(|(member, life)| group.has(*member, *life)).collect();
    let is_level = |member| level.iter().any(|(level, _)| *level == member);
    if !set.contains(&from.member) {
        return invalid("it lacks the master".to_owned());
    }
    if let Some(added) = set.difference(&group.state.set).find(|added| !is_level(**added)) {
        return invalid(format!("member {added} is not level"));
    }
    // A set that is smaller than `minInSyncReplicas` may still grow.
    if set.len() < floor && !set.is_superset(&group.state.set) {
        return invalid(format!("it is smaller than minInSyncReplicas={floor}"));
    }
    // Reject a no-op: a new version is announced immediately, and the master would repeat the same request in a busy
    // loop.
    if *set == group.state.set && level.is_empty() && !request.level.is_empty() {
        return Err(Rejected::Stale);
    }
    group.state.doubtful.retain(|member| !is_level(*member));
    group.state.set = set.clone();
    group.state.version += 1;
    Ok(())
}
