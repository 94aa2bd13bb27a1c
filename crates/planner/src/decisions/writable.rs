//! Decides from its status whether a broker group accepts messages.

use manifest::WRITE_STOP_MARGIN_PERCENT;
use manifest::cluster::status::{GroupState, GroupStatus, MemberStatus};

use crate::desired::Desired;
use crate::topology::READ_WRITE;

/// Whether a group accepts messages.
pub(crate) fn is_writable(desired: &Desired, group: &GroupStatus) -> bool {
    let master = master(group).filter(|master| master.ready);
    let response = master.and_then(|master| desired.broker(&master.pod));
    group.state == GroupState::Active
        && response.is_some_and(|response| response.permission == READ_WRITE)
        && full_disk(desired, group).is_none()
}

/// Returns a group's master, if it is known and its pod exists.
pub(crate) fn master(group: &GroupStatus) -> Option<&MemberStatus> {
    group.members.iter().find(|member| Some(&member.pod) == group.master.as_ref())
}

/// Returns the disk usage of a group's master, if it is high enough to reject messages.
pub(crate) fn full_disk(desired: &Desired, group: &GroupStatus) -> Option<u32> {
    let master = master(group)?;
    let percent = desired.broker(&master.pod)?.disk_used_percent?;
    (percent >= desired.effective.brokers.disk_full_percent + WRITE_STOP_MARGIN_PERCENT).then_some(percent)
}
