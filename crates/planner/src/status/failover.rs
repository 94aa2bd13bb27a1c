//! Builds the status of the controllers and of the last failover.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::status::{ControllerMember, ControllersStatus, LastFailover};
use manifest::units::{format_duration, parse_duration};

use super::to_i32;
use crate::decisions::controllers::is_healthy;
use crate::decisions::outcome::Outcome;
use crate::desired::Desired;
use crate::faults::LOSS_REPORTED_S;
use crate::observed::ObservedFailover;
use crate::running::members::ObservedMembers;

pub(super) fn controllers(
    desired: &Desired,
    observed: &ObservedMembers,
    outcome: &Outcome,
) -> Option<ControllersStatus> {
    desired.effective.controllers.as_ref()?;

    let leader = desired.leading_controller().map(|(ordinal, _)| ordinal);
    let member = |ordinal| {
        let response = desired.controller(ordinal);
        let role = match response {
            None => "unknown",
            Some(_) if leader == Some(ordinal) => "leader",
            Some(response) if response.identity.is_none() => "empty",
            Some(response) if response.peers.get(&response.node_id).is_some_and(|peer| peer.voter) => {
                "follower"
            }
            Some(_) => "learner",
        };
        ControllerMember {
            pod: desired.names.controller(ordinal),
            node_id: response.map(|response| response.node_id.clone()).unwrap_or_default(),
            role: role.to_owned(),
            ready: is_healthy(desired, observed, ordinal),
        }
    };

    // The CRD allows at most five entries, even if the StatefulSet was scaled higher manually.
    let members: Vec<ControllerMember> =
        (0..observed.controllers.workload.replicas().min(5)).map(member).collect();
    Some(ControllersStatus {
        replicas: to_i32(members.len()),
        ready: to_i32(members.iter().filter(|member| member.ready).count()),
        leader: leader.map(|ordinal| desired.names.controller(ordinal)),
        identity: outcome.raft.identity.clone(),
        initialized: outcome.raft.initialized,
        members,
    })
}

/// Returns the latest failover of any group. The previous status is kept if the controllers report none, or have less
/// detail about the same one.
pub(super) fn last_failover(desired: &Desired, outcome: &Outcome) -> Option<LastFailover> {
    let before = desired.observed.cluster.status.last_failover.clone();
    let Some(found) = latest(desired, outcome, |_| true) else { return before };
    let is_complete = |before: &LastFailover| {
        (before.group, before.epoch) == (found.group, found.epoch) && !before.writable.is_empty()
    };
    before.filter(is_complete).or(Some(found))
}

/// Returns the latest recent failover that may have lost messages. Controllers keep only the last failover of each
/// group, so the status retains it.
pub(super) fn lossy_failover(desired: &Desired, outcome: &Outcome) -> Option<LastFailover> {
    let before = desired.observed.cluster.status.lossy_failover.clone();
    // Use the election time, because a group may have had no master for hours before an administrator forced an
    // election.
    let elected_s = |lossy: &LastFailover| {
        let waited = parse_duration(&lossy.elected).unwrap_or_default().as_secs();
        Some(lossy.at.parse::<Timestamp>().ok()?.as_second().saturating_add_unsigned(waited))
    };
    // Check both directions, so that a wrong clock cannot extend the period.
    let is_recent = |lossy: &LastFailover| {
        elected_s(lossy).is_some_and(|at| (desired.now.as_second() - at).abs() < LOSS_REPORTED_S)
    };

    before
        .into_iter()
        .chain(latest(desired, outcome, |last| last.possible_loss))
        .filter(is_recent)
        .max_by_key(elected_s)
}

fn latest(
    desired: &Desired,
    outcome: &Outcome,
    wanted: fn(&ObservedFailover) -> bool,
) -> Option<LastFailover> {
    let groups = outcome.records.groups.keys();
    let all = groups.filter_map(|group| Some((*group, desired.election(*group)?.last_failover.as_ref()?)));
    let (group, last) = all.filter(|(_, last)| wanted(last)).max_by_key(|(_, last)| last.elected_ms)?;

    let after = |time_ms: u64| format_duration(Duration::from_millis(time_ms.saturating_sub(last.missed_ms)));
    let at = i64::try_from(last.missed_ms).ok().and_then(|time_ms| Timestamp::from_millisecond(time_ms).ok());
    Some(LastFailover {
        group: to_i32(group),
        from: last.from.map(|from| desired.names.broker(group, from)).unwrap_or_default(),
        to: desired.names.broker(group, last.to),
        epoch: i64::try_from(last.epoch).unwrap_or(i64::MAX),
        cause: last.cause.clone(),
        possible_loss: last.possible_loss,
        at: at.unwrap_or(desired.now).to_string(),
        elected: after(last.elected_ms),
        writable: last.writable_ms.map(after).unwrap_or_default(),
    })
}
