//! Collects the inputs of `groups.rs` and `scale_in.rs` from the observed state, and reports their result.

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::status::GroupState;
use manifest::cluster::{ClusterStatus, ScaleInPolicy, WhenScaled};

use super::applied_config::{configured_permission, permission_since, unconfirmed};
use super::key_moves;
use super::scale_in::{self, Progress};
use super::scale_out::has_joined;
use crate::decisions::outcome::Outcome;
use crate::decisions::scale_in::DrainPhase;
use crate::decisions::standby_drain;
use crate::desired::Desired;
use crate::observed::Observation;
use crate::queue_lists::affected;
use crate::records::groups::{self, Records};
use crate::records::{archive, archived_groups};
use crate::running::members::{ObservedGroup, ObservedMembers};
use crate::step::{WaitReason, Waiting};
use crate::topology::{READ_ONLY, READ_WRITE};

pub(crate) fn decide_groups(desired: &Desired, members: &ObservedMembers, outcome: &mut Outcome) {
    let brokers = &desired.spec().brokers;
    let recorded = &outcome.records;
    let is_standby = archive::is_standby(desired, recorded);
    // A standby must remove what the primary has removed.
    let protected = outcome.mqtt_home.filter(|_| desired.spec().gateway.enabled && !is_standby);

    for index in recorded.in_state(GroupState::Draining) {
        let progress = if protected == Some(index) {
            // The gateway was enabled after the drain had started.
            Progress::Waiting {
                reason: WaitReason::MqttHomeGroup,
                phase: DrainPhase::Draining,
                message: groups::mqtt_home_refusal(groups::how_to_keep(
                    !brokers.group_indexes.is_empty(),
                    "raise spec.brokers.groups to cancel the drain",
                )),
            }
        } else if is_standby && desired.follows(index) {
            standby_drain::drain_standby(desired, recorded, index)
        } else {
            drain(desired, members, index, recorded.groups[&index].since)
        };
        outcome.drains.insert(index, progress);
    }

    let select = |state, predicate: fn(&Desired, &ObservedMembers, u32) -> bool| {
        // A standby has no clients to move, and gets its topics from the archive.
        recorded.in_state(state).filter(|index| is_standby || predicate(desired, members, *index)).collect()
    };
    let drained = outcome.drains.iter().filter(|(_, progress)| **progress == Progress::Drained);
    let input = groups::Input {
        wanted: brokers.groups.unsigned_abs(),
        listed: brokers.listed_indexes(),
        remove: &brokers.remove,
        policy: brokers.scale_in.policy,
        running: members
            .groups
            .iter()
            .filter(|(_, group)| group.workload.set.is_some())
            .map(|(index, _)| *index)
            .collect(),
        stored: members.groups_with_data().collect(),
        writable: select(GroupState::Active, is_writable),
        joined: select(GroupState::Joining, has_joined),
        drained: drained.map(|(index, _)| *index).collect(),
        deleted: recorded
            .in_state(GroupState::Removing)
            .filter(|index| is_deleted(desired, members, *index))
            .collect(),
        recorded: recorded.clone(),
        mqtt_home: outcome.mqtt_home,
        protected,
        now: desired.now,
    };

    let mut adjusted = groups::decide_without_scaling(&input);
    let is_adjusted = archived_groups::adjust(desired, &mut adjusted);
    let (records, waiting) = if is_adjusted { (adjusted, Vec::new()) } else { groups::decide(&input) };
    outcome.records = records;
    outcome.waiting.extend(waiting);
    outcome.waiting.extend(archived_groups::forced_removal(desired));

    for (index, progress) in &outcome.drains {
        let (reason, message) = match progress {
            Progress::Waiting { reason, message, .. } => (*reason, message.as_str()),
            Progress::MovingLossCounts => (
                WaitReason::Draining,
                "its counts of lost messages are being moved to another broker group; if that fails, the operator's log says why",
            ),
            Progress::Drained => continue,
        };

        let message = format!("broker group {index}: {message}");
        let blocked =
            ![WaitReason::Draining, WaitReason::MovingKeys, WaitReason::ObservationFailed].contains(&reason);
        outcome.waiting.push(Waiting { reason, message, blocked, field: None });
    }
}

/// Returns the event reason and message for a change of group states, if it warrants an event.
pub(crate) fn transition_event(
    desired: &Desired,
    before: &Records,
    after: &Records,
    status: &ClusterStatus,
) -> Option<(&'static str, String)> {
    let entered = |state| {
        let is_new = |index: &u32| before.groups.get(index).is_some_and(|before| before.state != state);
        Vec::from_iter(after.in_state(state).filter(is_new))
    };

    let removal = describe_removal(desired, &entered(GroupState::Removing));
    let drain = if desired.spec().brokers.scale_in.policy == ScaleInPolicy::Force {
        "accepts no more messages and is removed without waiting for its consumers"
    } else {
        "accepts no more messages and is removed when its consumers have read everything"
    };

    let events = [
        (GroupState::Removing, "DrainCompleted", removal.as_str()),
        (GroupState::Draining, "DrainStarted", drain),
        (GroupState::Active, "GroupScaledOut", "accepts messages"),
    ];
    let event = events.into_iter().find_map(|(state, event, text)| {
        let groups = Vec::from_iter(entered(state).iter().map(|index| format!("broker group {index}")));
        (!groups.is_empty()).then(|| (event, format!("{}: {text}", groups.join(", "))))
    });

    let topics = key_moves::summary(desired);
    let effects = affected::describe(&topics, &desired.observed.cluster.status, status);
    if effects.is_empty() {
        return event;
    }
    let (event, text) = event.unwrap_or_else(|| ("GroupJoining", "broker groups are added".to_owned()));
    Some((event, format!("{text}; {}", effects.join("; "))))
}

/// Says what the removal of these groups abandons. A group that was still joining has no drain, and no messages.
fn describe_removal(desired: &Desired, groups: &[u32]) -> String {
    let mut unread: u64 = 0;
    let mut lags = Vec::new();
    let mut retention = String::new();
    for drain in groups.iter().filter_map(|index| desired.observed.drains.get(index)) {
        let Some(drain) = drain.known() else {
            return "is being removed; how many unread messages it has is unknown".to_owned();
        };
        unread = unread.saturating_add(drain.unread()).saturating_add(drain.exclusive.dead_letters);
        lags.extend(drain.top_lags.iter().take(scale_in::MAX_LISTED_NAMES).cloned());
        if let count @ 1.. = drain.exclusive.dead_letters {
            lags.push(format!("dead letters: {count}"));
        }
        if !drain.retained.is_empty() {
            let topics = scale_in::retained_topics(drain);
            retention +=
                &format!("; its messages with a long retention can no longer be consumed ({topics})");
        }
    }

    if unread == 0 {
        return format!("is being removed{retention}");
    }
    format!("is being removed with {unread} unread messages ({}){retention}", lags.join("; "))
}

pub(super) fn drain(
    desired: &Desired,
    members: &ObservedMembers,
    group: u32,
    started: Option<Timestamp>,
) -> Progress {
    let hold = key_moves::hold_on_leaving(desired, group);
    if let Some(progress) = hold
        .as_ref()
        .and_then(|hold| key_moves::drain_progress(desired, hold, started.unwrap_or(desired.now)))
    {
        return progress;
    }

    let settings = &desired.spec().brokers.scale_in;
    let times = desired.validated.times();

    // The drain was measured on the master in the status. If that is not the current master, it may lack messages.
    let is_from_master = desired.observed.cluster.master(group) == desired.master(group);
    let observed = desired
        .observed
        .drains
        .get(&group)
        .and_then(Observation::known)
        .filter(|_| is_from_master && hold.is_none());
    let unconfirmed = unconfirmed(desired, members, group, READ_ONLY);
    let of_group = members.groups.get(&group);
    let is_ready = |ordinal| of_group.is_some_and(|group| group.workload.is_ready(ordinal));
    let responds = of_group.is_some_and(|group| group.responses.contains_key(&unconfirmed));

    scale_in::decide(&scale_in::Drain {
        policy: settings.policy,
        idle_groups: settings.idle_groups,
        ignore_idle_after: times.ignore_idle_groups_after,
        retained_messages: settings.retained_messages,
        min_time: times.min_drain,
        timeout: times.drain_timeout,
        started: started.unwrap_or(desired.now),
        read_only_since: permission_since(desired, members, group, READ_ONLY),
        unconfirmed: desired.names.broker(group, unconfirmed),
        is_unresponsive: is_ready(unconfirmed) && !responds,
        master_runs: of_group.is_some_and(ObservedGroup::master_may_be_ready),
        observed: observed.map_or(Observation::Unknown, Observation::Known),
        now: desired.now,
    })
}

fn is_writable(desired: &Desired, members: &ObservedMembers, group: u32) -> bool {
    configured_permission(desired, group) == Some(READ_WRITE)
        && members
            .groups
            .get(&group)
            .is_some_and(|group| group.master_is_ready() && group.has_permission(READ_WRITE))
}

pub(super) fn is_deleted(desired: &Desired, members: &ObservedMembers, group: u32) -> bool {
    let retains_claims = desired.spec().brokers.storage.when_scaled == WhenScaled::Retain;
    members.groups.get(&group).is_none_or(|group| {
        group.workload.set.is_none()
            && group.workload.pods.is_empty()
            && (retains_claims || group.claims.is_empty())
    })
}
