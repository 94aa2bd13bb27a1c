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
    let (level, percent) = disk_level(desired, &master(group)?.pod)?;
    (level == DiskLevel::Full).then_some(percent)
}

/// How full a broker's disk is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DiskLevel {
    /// Below `diskFullPercent`.
    Normal,
    /// At or above `diskFullPercent`.
    NearlyFull,
    /// As the master, it rejects sends.
    Full,
}

/// Returns the level of a broker's disk with its usage in percent, if it has reported that.
pub(crate) fn disk_level(desired: &Desired, pod: &str) -> Option<(DiskLevel, u32)> {
    let percent = desired.broker(pod)?.disk_used_percent?;
    let level = match percent.checked_sub(desired.effective.brokers.disk_full_percent) {
        None => DiskLevel::Normal,
        Some(above) if above < WRITE_STOP_MARGIN_PERCENT => DiskLevel::NearlyFull,
        Some(_) => DiskLevel::Full,
    };
    Some((level, percent))
}
