//! Collects the input of [`crate::queue_lists`] from the observed state, and turns its decisions into steps and status.

use std::collections::BTreeMap;

use manifest::cluster::status::{GroupState, KeyMove, MAX_LISTED_TOPICS, TopicsStatus};
use manifest::cluster::{IdleGroups, ScaleInPolicy};
use manifest::versions::is_before_1;

use super::applied_config::configured_permission;
use super::outcome::Outcome;
use super::scale_in::Progress;
use crate::Timestamp;
use crate::decisions::scale_in::DrainPhase;
use crate::decisions::writable;
use crate::desired::Desired;
use crate::queue_lists::{BrokerGroup, ChangeKind, Decision, Hold, Input, ListChange};
use crate::reasons::MAX_MESSAGE_CHARS;
use crate::records::groups::{Records, running_groups};
use crate::step::{Action, Step, WaitReason, Waiting};
use crate::time::elapsed;
use crate::topology::READ_WRITE;

/// The maximum number of topics that one step moves, and that its event names.
/// It bounds how long a reconcile waits for consumers.
const MAX_TOPICS_PER_STEP: usize = 16;

/// Plans the changes of queue lists, and reports what moves wait for. A paused cluster only finishes the moves that
/// have closed queues, and one that stops only stores the current lists.
pub(crate) fn plan(desired: &Desired, outcome: &mut Outcome) -> Vec<Step> {
    let is_stopping = desired.spec().stopped;
    let mut changes: BTreeMap<ChangeKind, Vec<ListChange>> = BTreeMap::new();
    let mut waits = Vec::new();
    let mut active = Vec::new();
    let mut blocked = Vec::new();
    let input = input(desired);
    for (topic, decision) in input.decide() {
        if (is_stopping && !decision.stores_current_list())
            || (desired.is_paused() && !input.has_closed_queues(topic))
        {
            continue;
        }

        let entry = |phase: &str, message: &str| KeyMove {
            topic: topic.to_owned(),
            phase: phase.to_owned(),
            message: message.chars().take(MAX_MESSAGE_CHARS).collect(),
        };
        match decision {
            Decision::Wait(wait) => {
                let entries = if wait.is_blocked() { &mut blocked } else { &mut waits };
                entries.push(entry(wait.phase(), &format!("topic {topic}: {wait}")));
            }
            Decision::Change(change) => {
                active.extend(phase_of(change.kind).map(|phase| entry(phase, &change.reason)));
                changes.entry(change.kind).or_default().push(change);
            }
        }
    }

    let is_blocked = !blocked.is_empty();
    outcome.key_moves = blocked.into_iter().chain(waits).chain(active).take(MAX_LISTED_TOPICS).collect();
    if let Some(first) = outcome.key_moves.first() {
        // It explains more than the wait of a drain, which conditions would otherwise show.
        outcome.waiting.insert(
            0,
            Waiting {
                reason: WaitReason::MovingKeys,
                message: first.message.clone(),
                blocked: is_blocked,
                field: None,
            },
        );
    }

    let mut steps = Vec::new();
    for (kind, mut changes) in changes {
        if kind == ChangeKind::Move {
            changes.truncate(MAX_TOPICS_PER_STEP);
        }
        let reason =
            Vec::from_iter(changes.iter().take(MAX_TOPICS_PER_STEP).map(|change| &*change.reason)).join("; ");
        let step =
            Step { event: kind.event(), ..Step::non_disruptive(Action::ChangeQueueLists(changes), reason) };
        steps.push(step);
    }
    steps
}

fn phase_of(kind: ChangeKind) -> Option<&'static str> {
    match kind {
        ChangeKind::Prepare | ChangeKind::Cancel => Some("Preparing"),
        ChangeKind::Move => Some("Moving"),
        ChangeKind::Settle => Some("Settling"),
        ChangeKind::Fix | ChangeKind::Remove | ChangeKind::Copy => None,
    }
}

/// Returns the topics for the status. While a master does not respond, they are the previous ones.
pub(crate) fn summary(desired: &Desired) -> TopicsStatus {
    input(desired).summary().unwrap_or_else(|| desired.observed.cluster.status.topics.clone())
}

pub(super) fn hold_on_joining(desired: &Desired, index: u32) -> Option<Hold> {
    input(desired).hold_on_joining(index)
}

pub(super) fn hold_on_leaving(desired: &Desired, index: u32) -> Option<Hold> {
    let is_forced = desired.spec().brokers.scale_in.policy == ScaleInPolicy::Force;
    input(desired).hold_on_leaving(index).filter(|_| !is_forced && !desired.follows(index))
}

pub(super) fn hold_on_restart(desired: &Desired) -> Option<Waiting> {
    let input = input(desired);
    let message = format!("members restart when {}", list_condition(input.hold_on_restart()?));
    Some(Waiting::pending(WaitReason::MovingKeys, message))
}

/// Returns what the brokers wait for before they stop. They return to the routes one by one, so due lists come first.
pub(super) fn hold_on_stop(desired: &Desired) -> Option<String> {
    let input = input(desired);
    let due = input.decide().into_iter().find(|(_, decision)| decision.stores_current_list());
    due.map(|(topic, _)| list_condition(topic))
}

fn list_condition(topic: &str) -> String {
    format!(
        "topic {topic} has its fixed queue list; if that cannot be stored, run gantry topic create {topic} --ordered=false"
    )
}

/// Returns whether a broker group in this state accepts messages, apart from restarts.
pub(super) fn has_producers(desired: &Desired, index: u32, state: GroupState) -> bool {
    match state {
        GroupState::Active => true,
        GroupState::Joining | GroupState::Removing => false,
        GroupState::Draining => hold_on_leaving(desired, index).is_some_and(|hold| {
            hold != Hold::Unknown || configured_permission(desired, index) == Some(READ_WRITE)
        }),
    }
}

/// Returns the progress of a drain that a topic holds back.
pub(super) fn drain_progress(desired: &Desired, hold: &Hold, started: Timestamp) -> Option<Progress> {
    let timeout = desired.validated.times().drain_timeout;
    // As in a drain, the wait for an offline consumer group has no timeout.
    let is_blocked =
        |(_, decision): &(&str, Decision)| matches!(decision, Decision::Wait(wait) if wait.is_blocked());
    let is_late = elapsed(started, desired.now) > timeout && !input(desired).decide().iter().any(is_blocked);

    let (reason, message) = match hold {
        Hold::Placement(topic) => (
            WaitReason::PlacedTopic,
            format!(
                "the placement of topic {topic} names no other active broker group; change spec.placement of its \
                 RocketMQTopic, or cancel the scale-in"
            ),
        ),
        Hold::QueueList(topic) if is_late => (
            WaitReason::TimedOut,
            format!(
                "the keys of topic {topic} have not moved after {}s: status.topics.moves says why",
                timeout.as_secs()
            ),
        ),
        Hold::QueueList(topic) => (
            WaitReason::MovingKeys,
            format!("it accepts messages until the keys of topic {topic} have moved to other broker groups"),
        ),
        Hold::Unknown => return None,
    };
    Some(Progress::Waiting { reason, phase: DrainPhase::MovingKeys, message })
}

pub(crate) fn input<'a>(desired: &Desired<'a>) -> Input<'a> {
    let records = Records::read(&desired.observed.cluster.status.brokers);
    let group = |index: u32| {
        let state = records.groups[&index].state;
        let is_draining =
            state == GroupState::Draining && configured_permission(desired, index) == Some(READ_WRITE);
        let has_producers = state == GroupState::Active || is_draining;
        let is_writable =
            desired.observed.cluster.group(index).is_some_and(|group| writable::is_writable(desired, group));
        (
            index,
            BrokerGroup {
                name: manifest::group_name(desired.validated, index),
                state,
                has_producers,
                is_writable,
            },
        )
    };

    let times = desired.validated.times();
    let drops_idle = desired.spec().brokers.scale_in.idle_groups == IdleGroups::Drop;
    Input {
        groups: running_groups(&records).map(group).collect(),
        observed: &desired.observed.topics,
        discovery_time: times.read_only,
        ignore_idle_after: Some(times.ignore_idle_groups_after).filter(|time| drops_idle && !time.is_zero()),
        infers_order: !is_before_1(&desired.effective.version),
        now: desired.now.as_second(),
    }
}
