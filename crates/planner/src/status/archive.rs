//! Builds `status.archive`. Times and lags change constantly, so they are updated in steps: exact values would cause a
//! status write in every reconcile.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::status::{ArchiveGroupStatus, ArchiveRole, ArchiveStatus, GroupState};

use super::to_i32;
use crate::decisions::outcome::Outcome;
use crate::desired::Desired;
use crate::observed::{ArchiveReason, ObservedArchive};
use crate::reasons::MAX_MESSAGE_CHARS;
use crate::records::archive::is_standby;
use crate::records::archived_groups;

/// A time in the status is replaced when the reported one is this much later.
const REFRESH_S: i64 = 300;
/// An idle master writes to its archive once a minute, or once per `interval` if that is longer.
const IDLE_INTERVAL: Duration = Duration::from_secs(60);

/// Returns the status, if the cluster has or restores an archive.
pub(super) fn status(desired: &Desired, outcome: &Outcome) -> Option<ArchiveStatus> {
    if outcome.archive.owner.is_empty() {
        return None;
    }

    let records = &outcome.records;
    let groups: Vec<_> = records.groups.keys().map(|index| group(desired, outcome, *index)).collect();
    let active = || {
        groups.iter().filter(|group| records.groups[&group.index.unsigned_abs()].state == GroupState::Active)
    };
    let role = if is_standby(desired, records) {
        ArchiveRole::Standby
    } else if active().any(|group| group.role == ArchiveRole::Restoring) {
        ArchiveRole::Restoring
    } else {
        ArchiveRole::Primary
    };

    let times = |time: fn(&ArchiveGroupStatus) -> &Option<String>| {
        active().map(|group| parse(time(group))).collect::<Option<Vec<_>>>().unwrap_or_default().into_iter()
    };
    // A restore to a time before a broker group joined does not need it.
    let limiting = active().filter(|group| !group.joined_later).map(|group| parse(&group.restorable_from));
    let earliest = times(|group| &group.restorable_from).min();
    let restorable_from = earliest.map(|earliest| limiting.flatten().fold(earliest, Timestamp::max));
    let restorable_to = times(|group| &group.restorable_to).min();
    // Damage can leave the broker groups without a common time.
    let is_disjoint = restorable_from.zip(restorable_to).is_some_and(|(from, to)| from > to);
    let format = |time: Option<Timestamp>| time.filter(|_| !is_disjoint).map(|time| time.to_string());

    Some(ArchiveStatus {
        role,
        owner: outcome.archive.owner.clone(),
        restorable_from: format(restorable_from),
        restorable_to: format(restorable_to),
        missing_groups: outcome.archive.groups.missing.clone(),
        uncertain_groups: outcome.archive.groups.uncertain.clone(),
        groups_from_archive: outcome.archive.groups.is_followed,
        groups_pending: archived_groups::is_pending(desired, records),
        restore_time: outcome.archive.restore_time.clone(),
        groups,
    })
}

/// Returns the report that stands for a broker group: that of its master, or of the following replica with the most
/// severe reason.
pub(super) fn report<'a>(desired: &Desired<'a>, group: u32) -> Option<&'a ObservedArchive> {
    let follows = desired.follows(group);
    let master = desired.master(group).ordinal();
    let relevant = desired.responses_of(group).filter(|(ordinal, response)| {
        if follows { response.follows() } else { Some(*ordinal) == master && !response.follows() }
    });
    let reports = relevant.filter_map(|(ordinal, response)| Some((ordinal, response.archive.as_ref()?)));

    let rank = |(ordinal, report): &(u32, &ObservedArchive)| {
        (report.reason.unwrap_or(ArchiveReason::Standby), std::cmp::Reverse(report.stranded_bytes), *ordinal)
    };
    reports.min_by_key(rank).map(|(_, report)| report)
}

fn group(desired: &Desired, outcome: &Outcome, index: u32) -> ArchiveGroupStatus {
    let before = desired.recorded_archive(index).cloned().unwrap_or_default();
    let status = ArchiveGroupStatus {
        index: to_i32(index),
        name: manifest::group_name(desired.validated, index),
        role: desired.archive_role(index),
        served: outcome.archive.served.contains(&index),
        joined_later: report(desired, index).map_or(before.joined_later, |report| report.has_join),
        ..ArchiveGroupStatus::default()
    };

    let Some(report) = report(desired, index) else {
        // What was archived stays restorable while brokers restart.
        let restorable_from = before.restorable_from;
        let restorable_to = before.restorable_to;
        let kept = ArchiveGroupStatus { restorable_from, restorable_to, ..status.clone() };
        return if desired.spec().archive.is_some() { kept } else { status };
    };

    let interval = desired.spec().archive.as_ref().map(|archive| archive.interval()).unwrap_or_default();
    let lag = report.lag.filter(|lag| *lag > interval.max(IDLE_INTERVAL) + IDLE_INTERVAL);
    let is_catching_up = matches!(report.reason, Some(ArchiveReason::Backfilling | ArchiveReason::Restoring));
    // A promotion names the time up to which it accepts an incomplete archive.
    let is_exact =
        (lag.is_some() && !is_catching_up) || report.reason == Some(ArchiveReason::ArchiveIncomplete);
    // An outdated end is still a restorable time, unless a broker group's times begin after it. A beginning never is.
    let beginnings =
        outcome.records.groups.keys().filter_map(|other| self::report(desired, *other)?.restorable_from);
    let latest_from = beginnings.max();
    let previous_to = parse(&before.restorable_to).filter(|to| !is_exact && Some(*to) >= latest_from);
    let to_i64 = |number: u64| i64::try_from(number).unwrap_or(i64::MAX);

    ArchiveGroupStatus {
        claim: report.claim.clone(),
        primary_site: report.primary_site.clone(),
        reason: report.reason.map(|reason| reason.as_str().to_owned()),
        message: match report.message.as_str() {
            "" => before
                .message
                .clone()
                .filter(|_| before.reason.as_deref() == report.reason.map(ArchiveReason::as_str)),
            message => Some(message.chars().take(MAX_MESSAGE_CHARS).collect()),
        },
        restorable_from: report.restorable_from.map(|time| time.to_string()),
        restorable_to: refreshed(previous_to, report.restorable_to),
        lag_seconds: lag.map(|lag| to_i64(60 << (lag.as_secs() / 60).ilog2())),
        max_lag_seconds: report.max_lag.map(|lag| to_i64(lag.as_secs())),
        primary_activity: report.primary_activity,
        stranded_bytes: report.stranded_bytes.map(to_i64),
        gaps: (report.gaps > 0).then(|| to_i64(report.gaps)),
        ..status
    }
}

/// Returns the time to report: the previous one, while the current one is only a little later.
fn refreshed(before: Option<Timestamp>, current: Option<Timestamp>) -> Option<String> {
    let current = current?;
    let is_recent =
        |before: &Timestamp| *before <= current && current.as_second() - before.as_second() < REFRESH_S;
    Some(before.filter(is_recent).unwrap_or(current).to_string())
}

fn parse(time: &Option<String>) -> Option<Timestamp> {
    time.as_ref()?.parse().ok()
}
