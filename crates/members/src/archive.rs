//! Converts a broker's archive status to the planner's types.

use std::time::Duration;

use planner::Timestamp;
use planner::observed::{ArchiveReason, ArchiveRole, ObservedArchive, ObservedMembership, PrimaryActivity};
use protocol::bodies::archive as wire;

pub(crate) fn convert_status(mut status: wire::ArchiveStatus, is_ready: bool) -> ObservedArchive {
    // Under load, a standby that has caught up reports a restore whenever it reads new objects. Conditions must not
    // change that often.
    if is_ready
        && status.role == wire::ArchiveRole::Standby
        && status.reason == Some(ArchiveReason::Restoring)
    {
        status.reason = Some(ArchiveReason::Standby);
        // With nothing left to read, the message says what the standby waits for.
        if status.lag_bytes != Some(0) {
            status.message.clear();
        }
    }
    let time = |millis: Option<i64>| Timestamp::from_millisecond(millis?).ok();
    ObservedArchive {
        role: match status.role {
            wire::ArchiveRole::Primary => ArchiveRole::Primary,
            wire::ArchiveRole::Standby => ArchiveRole::Standby,
            wire::ArchiveRole::Restoring => ArchiveRole::Restoring,
        },
        owner: status.owner,
        claim: status.claim,
        primary_site: status.primary_site,
        reason: status.reason,
        message: status.message,
        restorable_from: time(status.restorable_from_ms),
        restorable_to: time(status.restorable_to_ms),
        lag: status.lag_ms.map(Duration::from_millis),
        max_lag: status.max_lag_ms.map(Duration::from_millis),
        primary_activity: status.primary_activity.map(|activity| match activity {
            wire::PrimaryActivity::Writing => PrimaryActivity::Writing,
            wire::PrimaryActivity::Unknown => PrimaryActivity::Unknown,
        }),
        stranded_bytes: status.stranded_bytes,
        unsent: status.unsent_bytes.unwrap_or_default().into_keys().collect(),
        gaps: status.gaps,
        groups: status.groups,
        membership: status.membership.map(|membership| ObservedMembership {
            time: time(membership.time_ms),
            is_copy: membership.is_copy,
            members: membership.members,
            uncertain: membership.uncertain,
            absent: membership.absent,
            next_index: membership.next_index,
            entries: membership.entries,
        }),
        awaits_admission: status.awaits_admission,
        has_join: status.has_join,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn standby_restores_only_until_it_is_ready() {
        let status = wire::ArchiveStatus {
            role: wire::ArchiveRole::Standby,
            reason: Some(ArchiveReason::Restoring),
            message: "1 of 2 MiB".to_owned(),
            ..wire::ArchiveStatus::default()
        };
        let converted = [false, true].map(|is_ready| convert_status(status.clone(), is_ready));
        assert_eq!(
            converted.each_ref().map(|archive| (archive.reason, archive.message.as_str())),
            [(Some(ArchiveReason::Restoring), "1 of 2 MiB"), (Some(ArchiveReason::Standby), "")]
        );
    }
}
