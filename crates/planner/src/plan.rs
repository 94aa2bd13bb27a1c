//! What to do next: a straight line from facts to steps. Each decision has its own file and knows nothing of the others.
//!
//! What disturbs nobody is done at once; of what does, one thing at a time. A plan that nothing comes of is empty: taking
//! all its steps and planning again ends there.

use std::collections::BTreeMap;
//! Computes the next steps from the observed state. Each decision is in its own file.
//!
//! Non-disruptive steps are planned together, and disruptive steps one at a time. Executing all steps and planning
//! again converges on an empty plan.

use k8s_openapi::jiff::Timestamp;
use manifest::Validated;

use crate::build;
use crate::check::{check, earlier_self};
use crate::desired::Desired;
use crate::facts::Facts;
use crate::labels::FINALIZER;
use crate::seen::Seen;
use crate::step::{Action, Class, Plan, Step, Waiting};
use crate::{faults, status, stuck};
use children::{delete_leftovers, ensure_children};
use claims::{grow, make_anew, note_on_claims, remove_claims, replace_lost, take_back};
use groups::Records;
use initialization::RaftRecord;
use listeners::report_unreachable;
use manifest::cluster::status::GroupState;
use members::{copy_metadata, hand_over, label_pods, push};
use restarts::{Ahead, decide_roll, restart, roll_name_servers, roll_views};
use scale_in::Progress;
use shaping::shape;
use states::decide_groups;

pub use ensure::{drift, same_amount};
pub(crate) use restarts::OTHERS_FIRST;
pub use window::closed_window;

pub(crate) mod access;
mod children;
mod claims;
pub(crate) mod controllers;
mod delete;
mod ensure;
pub(crate) mod groups;
mod identity;
pub(crate) mod initialization;
mod listeners;
mod members;
mod name_servers;
mod orders;
mod outdated;
mod replicas;
mod restarts;
mod roll;
pub(crate) mod scale_in;
mod scale_out;
pub(crate) mod shaping;
mod states;
mod told;
mod turning;
pub(crate) mod volumes;
mod window;

/// What was found and decided: the status is made of it.
#[derive(Default)]
pub(crate) struct Outcome {
    pub(crate) steps: Vec<Step>,
    pub(crate) waiting: Vec<Waiting>,
    pub(crate) records: Records,
    pub(crate) raft: RaftRecord,
    /// Of draining groups: the phase and how it stands.
    pub(crate) drains: BTreeMap<u32, Progress>,
    /// Name servers that are told of.
    pub(crate) listed: u32,
    pub(crate) rollout: Rollout,
    /// Volumes that grow.
    pub(crate) resizing: Vec<String>,
    /// What does not mend by waiting.
    pub(crate) stuck: Option<stuck::Cause>,
    /// Why the manifest cannot be applied.
    pub(crate) refused: Vec<Waiting>,
}

/// How far restarts are.
#[derive(Default)]
pub(crate) struct Rollout {
    pub(crate) id: String,
    pub(crate) reason: String,
    pub(crate) outdated: usize,
    pub(crate) total: usize,
    pub(crate) current: Option<String>,
}

/// Decides what to do next.
pub fn plan(validated: &Validated, facts: &Facts, now: Timestamp) -> Plan {
    let desired = Desired::new(validated, facts, now);
    let seen = Seen::of(&desired);
    let mut outcome = decide(&desired, &seen);
    outcome.stuck = stuck::find(&desired, &seen);
    let status = status::status(&desired, &seen, &outcome);
    outcome.waiting.extend(outcome.stuck.and_then(|cause| cause.waiting(&desired)));
    outcome.waiting.extend(faults::all(
        &desired,
        &status.brokers.group_statuses,
        status.lossy_failover.as_ref(),
    ));
    Plan { steps: outcome.steps, waiting: outcome.waiting, status, refused: !outcome.refused.is_empty() }
}

fn decide(desired: &Desired, seen: &Seen) -> Outcome {
    let facts = desired.facts;
    let mut outcome = Outcome {
        records: Records::read(&facts.cluster.status.brokers),
        raft: RaftRecord::read(&facts.cluster.status),
        listed: desired.effective.name_servers.replicas,
        ..Outcome::default()
    };
    if desired.ends() {
        (outcome.steps, outcome.waiting) = delete::decide(desired, seen);
        return outcome;
    }
    outcome.waiting.extend(facts.cluster.deleting.then(delete::protected));
    if desired.is_paused() {
        return outcome;
    }
    outcome.refused = check(desired, seen);
    if !outcome.refused.is_empty() {
        return outcome;
    }
    if !facts.cluster.finalizers.contains(FINALIZER) {
        outcome.steps.push(Step::quiet(Action::AddFinalizer, "the cluster must not go before its brokers"));
        return outcome;
    }
    if let Some(earlier) = earlier_self(desired, seen) {
        take_back(desired, seen, earlier, &mut outcome);
        return outcome;
    }
    let recorded = outcome.records.clone();
    decide_groups(desired, seen, &mut outcome);
    let raft = initialization::decide_record(desired, seen, &outcome.raft);
    let raft_before = std::mem::replace(&mut outcome.raft, raft);
    if outcome.records != recorded || outcome.raft != raft_before {
        let what = if outcome.records == recorded {
            "the identity of the controllers"
        } else {
            "which groups there are"
        };
        // Persist first. All later steps depend only on what is recorded.
        let status = status::recorded(desired, &outcome);
        let news = news(&recorded, &outcome.records);
        outcome.steps.push(Step {
            action: Action::RecordStatus(Box::new(status)),
            class: Class::None,
            event: news.as_ref().map(|(event, _)| *event),
            reason: news.map_or_else(|| what.to_owned(), |(_, words)| words),
        });
        return outcome;
    }
    reconcile(desired, seen, &mut outcome);
    outcome
}

/// Returns the event reason and message for a change of group states, if it warrants an event.
fn news(before: &Records, after: &Records) -> Option<(&'static str, String)> {
    let entered = |state| {
        let groups = after.groups.iter().filter(move |(_, record)| record.state == state);
        let entered =
            groups.filter(|(index, _)| before.groups.get(index).is_some_and(|before| before.state != state));
        entered.map(|(index, _)| format!("group {index}")).collect::<Vec<_>>().join(", ")
    };
    [
        (GroupState::Removing, "DrainCompleted", "goes"),
        (
            GroupState::Draining,
            "DrainStarted",
            "takes no more messages and goes when its consumers have read everything",
        ),
        (GroupState::Active, "GroupScaledOut", "takes messages"),
    ]
    .into_iter()
    .map(|(state, event, words)| (event, entered(state), words))
    .find_map(|(event, groups, words)| (!groups.is_empty()).then(|| (event, format!("{groups}: {words}"))))
}

fn reconcile(desired: &Desired, seen: &Seen, outcome: &mut Outcome) {
    let views = roll_views(desired, seen, &outcome.records);
    let name_servers = roll_name_servers(desired, seen, &views, outcome);
    let ahead = controllers::roll(desired, seen, name_servers, outcome);
    let roll = decide_roll(desired, seen, &views, &ahead, outcome);
    let (shape, volumes) = shape(desired, seen, outcome, &roll);
    outcome.listed = shape.name_servers.listed;
    let built = build::build(desired, &shape);
    let mut disruptions = orders::requested(desired, seen, outcome);
    let with_volumes =
        || volumes.iter().filter_map(|(index, volumes)| Some((*index, seen.groups.get(index)?, volumes)));
    for (_, group, volumes) in with_volumes() {
        make_anew(group, volumes, outcome);
    }
    let access = access::decide(desired, &shape);
    outcome.steps.extend(access.steps);
    outcome.waiting.extend(access.waiting);
    ensure_children(desired, &built, outcome, &mut disruptions);
    delete_leftovers(desired, seen, &built, outcome);
    for (index, group, volumes) in with_volumes() {
        grow(group, desired.names.group(index), volumes, outcome);
    }
    note_on_claims(desired, seen, &volumes, outcome);
    label_pods(desired, seen, outcome);
    // What is told to members holds nothing up but what needs it, and that waits for their answers.
    let held_up = !outcome.steps.is_empty();
    push(desired, seen, &built, outcome);
    outcome.steps.extend(access.touches);
    outcome.steps.extend(initialization::initialize(desired, seen, &outcome.raft));
    outcome.waiting.extend(initialization::cannot_elect(desired, seen, &outcome.raft));
    outcome.steps.extend(orders::forget(desired, seen, &outcome.records));
    copy_metadata(desired, seen, outcome);
    hand_over(desired, outcome);
    report_unreachable(desired, seen, outcome);
    disruptions.extend(remove_claims(desired, seen, outcome));
    disruptions.extend(replace_lost(desired, seen, outcome));
    disruptions.extend(controllers::remove_claim(desired, seen));
    disruptions.extend(views.iter().find_map(|view| orders::move_master(desired, seen, view)));
    disruptions.extend(match ahead {
        Ahead::Restart(step) => step,
        Ahead::Rest => restart(desired, seen, &roll, outcome),
    });
    outcome.waiting.extend(roll.waiting);
    if !held_up {
        outcome.steps.extend(disruptions.into_iter().take(1));
    }
}

fn groups_that_run(records: &Records) -> impl Iterator<Item = u32> {
    records.groups.iter().filter(|(_, record)| record.state != GroupState::Removing).map(|(index, _)| *index)
}
