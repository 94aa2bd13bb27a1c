//! Collects the inputs of `groups.rs` and `scale_in.rs` from the observed state.

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::WhenScaled;
use manifest::cluster::status::GroupState;

use super::applied_config::{configured_permission, permission_since, unconfirmed};
use super::scale_in::{self, Progress};
use super::scale_out::has_joined;
use super::{archive, groups, mqtt_home};
use crate::desired::Desired;
use crate::desired::topology::{READ_ONLY, READ_WRITE};
use crate::observed::Observation;
use crate::observed::members::{ObservedGroup, ObservedMembers};
use crate::plan::outcome::Outcome;
use crate::step::Waiting;

pub(super) fn decide_groups(desired: &Desired, members: &ObservedMembers, outcome: &mut Outcome) {
    let brokers = &desired.spec().brokers;
    let recorded = &outcome.records;
    let is_standby = archive::is_standby(desired, recorded);
    // A standby must remove what the primary has removed.
    let protected = outcome.mqtt_home.filter(|_| mqtt_home::is_needed(desired) && !is_standby);

    for index in recorded.in_state(GroupState::Draining) {
        let progress = if protected == Some(index) {
            // The gateway was enabled after the drain had started.
            Progress::Waiting {
                reason: mqtt_home::REASON,
                phase: "Draining",
                message: mqtt_home::refusal("raise spec.brokers.groups to cancel the drain"),
            }
        } else if is_standby && desired.follows(index) {
            archive::drain_standby(desired, recorded, index)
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

    let (records, waiting) = groups::decide(&input);
    outcome.records = records;
    outcome.waiting.extend(waiting);

    for (index, progress) in &outcome.drains {
        if let Progress::Waiting { reason, message, .. } = progress {
            let message = format!("broker group {index}: {message}");
            let blocked = !["Draining", "ObservationFailed"].contains(reason);
            outcome.waiting.push(Waiting { reason, message, blocked });
        }
    }
}

pub(super) fn drain(
    desired: &Desired,
    members: &ObservedMembers,
    group: u32,
    started: Option<Timestamp>,
) -> Progress {
    let settings = &desired.spec().brokers.scale_in;
    let times = desired.validated.times();

    // The drain was measured on the master in the status. If that is not the current master, it may lack messages.
    let is_from_master = desired.observed.cluster.master(group) == desired.master(group);
    let observed =
        desired.observed.drains.get(&group).and_then(Observation::known).filter(|_| is_from_master);
    let unconfirmed = unconfirmed(desired, members, group, READ_ONLY);
    let of_group = members.groups.get(&group);
    let is_ready = |ordinal| of_group.is_some_and(|group| group.workload.is_ready(ordinal));
    let responds = of_group.is_some_and(|group| group.responses.contains_key(&unconfirmed));

    scale_in::decide(&scale_in::Drain {
        policy: settings.policy,
        idle_groups: settings.idle_groups,
        ignore_idle_after: times.ignore_idle_groups_after,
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
