//! Converts a broker's archive status to the planner's types.

use std::time::Duration;

use planner::Timestamp;
use planner::observed::{ArchiveReason, ArchiveRole, ObservedArchive};
use protocol::bodies::archive as wire;

pub(crate) fn convert_status(status: wire::ArchiveStatus) -> ObservedArchive {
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
        reason: status.reason.map(convert_reason),
        message: status.message,
        restorable_from: time(status.restorable_from_ms),
        restorable_to: time(status.restorable_to_ms),
        lag: status.lag_ms.map(Duration::from_millis),
        max_lag: status.max_lag_ms.map(Duration::from_millis),
        stranded_bytes: status.stranded_bytes,
        gaps: status.gaps,
        groups: status.groups,
    }
}

fn convert_reason(reason: wire::ArchiveReason) -> ArchiveReason {
    match reason {
        wire::ArchiveReason::Backfilling => ArchiveReason::Backfilling,
        wire::ArchiveReason::ArchiveBehind => ArchiveReason::ArchiveBehind,
        wire::ArchiveReason::ArchiveUnsupported => ArchiveReason::ArchiveUnsupported,
        wire::ArchiveReason::ArchiveMismatch => ArchiveReason::ArchiveMismatch,
        wire::ArchiveReason::ArchiveDamaged => ArchiveReason::ArchiveDamaged,
        wire::ArchiveReason::ArchiveKeyMissing => ArchiveReason::ArchiveKeyMissing,
        wire::ArchiveReason::NotRestorable => ArchiveReason::NotRestorable,
        wire::ArchiveReason::Restoring => ArchiveReason::Restoring,
        wire::ArchiveReason::Standby => ArchiveReason::Standby,
        wire::ArchiveReason::HandingOver => ArchiveReason::HandingOver,
        wire::ArchiveReason::Diverged => ArchiveReason::Diverged,
    }
}
