//! Decides when a standby removes a broker group, if its brokers do not report those of the archive.

use std::time::Duration;

use manifest::cluster::ScaleInPolicy;
use manifest::cluster::status::GroupState;

use crate::decisions::scale_in::{DrainPhase, Progress};
use crate::desired::Desired;
use crate::observed::ArchiveReason;
use crate::records::groups::Records;
use crate::step::WaitReason;

/// A broker group whose archive is this much older than that of another one was removed from the primary. An idle
/// master writes to its archive at least every 5 minutes.
const ABANDONED_AFTER: Duration = Duration::from_secs(600);

/// Decides whether a standby can remove a broker group. It has no consumers to wait for, but must keep the broker group
/// while the primary drains it: after a promotion, consumers would miss its messages.
pub(crate) fn drain_standby(desired: &Desired, records: &Records, group: u32) -> Progress {
    let reports = |group| desired.responses_of(group).filter_map(|(_, response)| response.archive.as_ref());
    let lag = |group| reports(group).filter_map(|report| report.lag).min();
    let waiting = |message: &str| Progress::Waiting {
        reason: WaitReason::Draining,
        phase: DrainPhase::Draining,
        message: message.to_owned(),
    };

    if desired.spec().brokers.scale_in.policy == ScaleInPolicy::Force {
        return Progress::Drained;
    }
    if reports(group).any(|report| report.reason == Some(ArchiveReason::Diverged)) {
        return waiting("it has messages that the archive lacks; save them with gantry rejoin");
    }

    let newest = records.in_state(GroupState::Active).filter_map(lag).min();
    let is_abandoned =
        lag(group).zip(newest).is_some_and(|(own, newest)| own.saturating_sub(newest) >= ABANDONED_AFTER);
    let mut all = reports(group).peekable();
    let is_current = all.peek().is_some()
        && all.all(|report| match report.reason {
            // The archive lacks this broker group, and its brokers have never served.
            Some(ArchiveReason::ArchiveMismatch | ArchiveReason::ArchiveEmpty) => {
                report.claim.is_none() && report.owner.is_none()
            }
            reason => reason == Some(ArchiveReason::Standby),
        });
    let never_existed = reports(group).all(|report| report.claim.is_none());

    if is_current && (is_abandoned || never_existed) {
        Progress::Drained
    } else {
        waiting("a standby removes it 10 minutes after the primary has; scaleIn.policy Force removes it now")
    }
}
