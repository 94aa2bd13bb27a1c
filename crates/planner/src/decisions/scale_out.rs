//! Plans a joining (newly added) broker group: hidden until it has its members and topics, then read-only for a while,
//! then active.
//!
//! A consumer without an offset may start at the end of a queue, and a broadcasting consumer stores its offsets
//! locally. Both skip messages unless they discover the queue while it is still empty.

use super::applied_config::{configured_permission, is_confirmed, permission_since};
use super::key_moves::hold_on_joining;
use super::members::inherits;
use crate::decisions::outcome::Outcome;
use crate::desired::Desired;
use crate::observed::Observation;
use crate::running::members::ObservedMembers;
use crate::step::{WaitReason, Waiting};
use crate::topology::{HIDDEN, READ_ONLY};

/// Whether the group can become active.
pub(super) fn has_joined(desired: &Desired, members: &ObservedMembers, group: u32) -> bool {
    let time = desired.validated.times().read_only;
    let until =
        permission_since(desired, members, group, READ_ONLY).and_then(|since| since.checked_add(time).ok());
    is_complete(desired, members, group)
        && !awaits_admission(desired, group)
        && hold_on_joining(desired, group).is_none()
        && (time.is_zero() || until.is_some_and(|until| until <= desired.now))
}

/// Returns the permission of a joining group. Once it is readable it stays readable, so that a new topic on another
/// group does not restart the wait.
pub(super) fn permission(
    desired: &Desired,
    members: &ObservedMembers,
    group: u32,
    outcome: &mut Outcome,
) -> u8 {
    if configured_permission(desired, group) != Some(READ_ONLY) && !is_complete(desired, members, group) {
        return HIDDEN;
    }

    let time = &desired.spec().brokers.scale_out.read_only_time;
    let admission =
        if awaits_admission(desired, group) { ", and until the archive has recorded it" } else { "" };
    let message = format!(
        "broker group {group} is read-only for {time}, so that consumers find its queues first \
         (spec.brokers.scaleOut.readOnlyTime){admission}"
    );
    outcome.waiting.push(Waiting::pending(WaitReason::ScalingOut, message));
    READ_ONLY
}

/// Whether a restore might still leave the group out, and with it any message that it accepted.
fn awaits_admission(desired: &Desired, group: u32) -> bool {
    let masters = desired.responses_of(group).filter(|(_, response)| response.master);
    masters.filter_map(|(_, master)| master.archive.as_ref()).any(|archive| archive.awaits_admission)
}

/// Whether the group has all its members and topics, and runs with its live settings.
fn is_complete(desired: &Desired, members: &ObservedMembers, group: u32) -> bool {
    let complete = !inherits(desired) || desired.observed.copies.get(&group) == Some(&Observation::Known(0));
    complete
        && members.groups.get(&group).is_some_and(|group| group.workload.all_ready())
        && is_confirmed(desired, members, group)
}
