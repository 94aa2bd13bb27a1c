//! Builds the status of the archive from what its tasks have reported. Never blocks on I/O.

use std::time::Duration;

use archive::roles::Host;
use archive::roles::activity::Activity;
use archive::state::Ownership;
use archive::{Error, assessment, keys, membership};
use protocol::bodies::archive::{ArchiveReason, ArchiveRole, ArchiveStatus};
use tokio::time::Instant;

use super::ArchiveContext;
use crate::base::clock::now_ms;
use crate::log::archive::View;
use crate::log::role::Role;

/// Intervals for which requests must have failed before that is reported. Single failures are normal.
const FAILING_INTERVALS: u32 = 3;
/// Added to those intervals before a lag is reported although no request fails.
const SLOW_MARGIN: Duration = Duration::from_secs(30);

/// Returns the status of the archive, or `None` if the broker has nothing to do with one.
pub fn build(context: &ArchiveContext) -> Option<ArchiveStatus> {
    let view = context.archive.view();
    let activity = context.activity().clone();
    let is_serving = activity.role == ArchiveRole::Primary;
    if is_serving && matches!(view, View::Off) {
        return None;
    }

    let store = &context.store;
    let record = context.archive.record();
    let is_master = is_serving && matches!(context.role.current(), Role::Master(_));
    let lag = activity.caught_up.filter(|_| is_master).map(|at| at.elapsed());
    let standby_lag_ms = activity.followed_until_ms.map(|until_ms| (now_ms() - until_ms).max(0) as u64);
    let mut status = ArchiveStatus {
        role: activity.role,
        lag_ms: lag.map(|lag| lag.as_millis() as u64).or(standby_lag_ms),
        lag_bytes: activity.lacking_bytes,
        held_bytes: store.written().saturating_sub(record.packed_end.max(store.begin())),
        owner: record.owner,
        primary_activity: activity.primary_activity,
        stranded_bytes: activity.stranded_bytes,
        unsent_bytes: context.archive_work.unsent.bytes.lock().clone().filter(|_| is_master),
        groups: activity.groups.clone(),
        membership: activity.membership.clone(),
        awaits_admission: true,
        ..ArchiveStatus::default()
    };

    if is_master {
        status.checked_ms = activity.maintenance.checked_ms;
        status.undeleted = activity.maintenance.undeleted.clone();
    }

    let mut damage = None;
    if let View::Known { group, state } = &view {
        let timeline = &state.timeline;
        status.claim = state.ownership().map(Ownership::token);
        status.primary_site =
            state.ownership().map(|it| it.claim.site.clone()).filter(|site| !site.is_empty());
        status.bytes = timeline.extents.iter().map(|extent| extent.stored_bytes()).sum::<u64>()
            + timeline.snapshots.iter().map(|snapshot| snapshot.bytes).sum::<u64>();
        status.awaits_admission = !membership::is_admitted(&context.config.name, state);
        status.has_join = membership::has_join(&context.config.name, state);
        status.gaps = timeline.gaps().count() as u64;
        status.max_lag_ms = state.last_term.as_ref().and_then(|term| term.max_lag_ms);
        if is_master {
            status.lag_bytes = Some(store.written().saturating_sub(timeline.end));
        }

        // After these errors, a new reader would not get the state that this broker remembers.
        let is_unreadable =
            is_serving && matches!(activity.failure, Some((Error::Key(_) | Error::Damaged(_), _)));
        if !is_unreadable {
            let assessment = assessment::assess(group, state);
            (status.restorable_from_ms, status.restorable_to_ms) = assessment.newest_ms();
            status.earlier_periods_ms = assessment.earlier_ms();
            status.keys =
                if group.codec().encrypts() { keys::usage(state, group.codec()) } else { Vec::new() };
            // With damage, the times since the broker group joined are not all restorable.
            status.has_join &= assessment.problem.is_none();
            damage = assessment.problem;
        }
    }

    if let Some((Error::Incomplete { claim, until_ms, .. }, _)) = &activity.failure {
        status.claim = Some(claim.clone());
        status.restorable_from_ms = status.restorable_from_ms.filter(|from_ms| from_ms <= until_ms);
        status.restorable_to_ms = Some(*until_ms);
    }

    let is_unfilled = is_master && status.restorable_to_ms.is_none();
    let finding = most_urgent_finding(&activity, damage).filter(|_| is_master);
    if let Some((reason, message)) = explain(context, activity, finding, lag, is_unfilled) {
        status.reason = Some(reason);
        status.message = message;
    }
    Some(status)
}

/// Returns what a master's checks and its building of packs have found.
fn most_urgent_finding(activity: &Activity, damage: Option<Error>) -> Option<(ArchiveReason, String)> {
    let describe = |e: &Error| (e.reason(), e.to_string());
    let damage = activity.unrepaired.clone().or(damage);
    match (&activity.maintenance.failure, damage, &activity.damage) {
        (Some(e @ Error::Unsupported(_)), ..) => Some(describe(e)),
        (_, Some(e), Some(_)) => {
            Some((e.reason(), format!("{e}; no pack can be built either, so the log stays on disk")))
        }
        (pass, damage, packing) => damage.as_ref().or(packing.as_ref()).or(pass.as_ref()).map(describe),
    }
}

fn explain(
    context: &ArchiveContext,
    activity: Activity,
    finding: Option<(ArchiveReason, String)>,
    lag: Option<Duration>,
    is_unfilled: bool,
) -> Option<(ArchiveReason, String)> {
    let grace = context.live.load().archive.interval * FAILING_INTERVALS;
    let is_serving = activity.role == ArchiveRole::Primary;
    let is_lasting = |(e, since): &(Error, Instant)| match e {
        Error::Unavailable(_) | Error::Superseded | Error::Local(_) if is_serving => since.elapsed() >= grace,
        // A pack may just have replaced the object that was being read.
        Error::Unavailable(_) | Error::Damaged(_) if !is_serving => since.elapsed() >= Duration::from_secs(1),
        _ => true,
    };

    match activity.failure.filter(is_lasting).map(|(e, _)| e) {
        Some(e @ Error::Local(_)) if !is_serving => {
            return Some((
                ArchiveReason::NotRestorable,
                format!("{e}; check the volume, and expand it if it is full"),
            ));
        }
        Some(e) => return Some((e.reason(), e.to_string())),
        None if !is_serving => return activity.following,
        None => {}
    }

    if activity.is_handing_over {
        let message = "messages are rejected until the other site has taken over";
        return Some((ArchiveReason::HandingOver, message.to_owned()));
    }
    if let Some((reason, message)) = finding {
        // Damage may last for days, and must not hide why a switchover waits.
        return Some((
            reason,
            activity.awaited.iter().fold(message, |text, awaited| format!("{text}; also, {awaited}")),
        ));
    }
    if is_unfilled {
        let message = "uploading the existing log; nothing can be restored until that is done";
        return Some((ArchiveReason::Backfilling, message.to_owned()));
    }

    let message = "uploads are slower than the log grows, or the slaves do not confirm it";
    if lag? > grace + SLOW_MARGIN {
        return Some((ArchiveReason::ArchiveBehind, message.to_owned()));
    }
    activity.awaited.map(|message| (ArchiveReason::AwaitingStandby, message))
}
