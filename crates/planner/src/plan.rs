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
use claims::{adopt_volumes, annotate_claims, grow, recreate_unbound, remove_claims, replace_lost};
use groups::Records;
use initialization::RaftRecord;
use listeners::report_unreachable;
use manifest::cluster::status::GroupState;
use members::{copy_metadata, hand_over, label_pods, push};
use restarts::{Ahead, decide_roll, restart, roll_name_servers, roll_views};
use scale_in::Progress;
use shaping::shape;
use states::decide_groups;

pub use ensure::{drift, same_quantity};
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
mod rollout;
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
    Plan { steps: outcome.steps, waiting: outcome.waiting, status, rejected: !outcome.rejections.is_empty() }
}

fn decide(desired: &Desired, seen: &Seen) -> Outcome {
    let facts = desired.facts;
    let mut outcome = Outcome {
        records: Records::read(&observed.cluster.status.brokers),
        raft: RaftRecord::read(&observed.cluster.status),
        listed: desired.effective.name_servers.replicas,
        ..Outcome::default()
    };
    if desired.ends() {
        (outcome.steps, outcome.waiting) = delete::decide(desired, seen);
        return outcome;
    }
    outcome.waiting.extend(observed.cluster.deleting.then(delete::protected));
    if desired.is_paused() {
        return outcome;
    }
    outcome.rejections = check(desired, members);
    if !outcome.rejections.is_empty() {
        return outcome;
    }
    if !observed.cluster.finalizers.contains(FINALIZER) {
        outcome.steps.push(Step::non_disruptive(
            Action::AddFinalizer,
            "the cluster must not be deleted before its brokers",
        ));
        return outcome;
    }
    if let Some(predecessor) = predecessor_uid(desired, members) {
        adopt_volumes(desired, members, predecessor, &mut outcome);
        return outcome;
    }
    let recorded = outcome.records.clone();
    decide_groups(desired, members, &mut outcome);
    let raft = initialization::decide_record(desired, members, &outcome.raft);
    let raft_before = std::mem::replace(&mut outcome.raft, raft);
    if outcome.records != recorded || outcome.raft != raft_before {
        let what = if outcome.records == recorded {
            "the identity of the controllers"
        } else {
            "the list of groups"
        };
        // Persist first. All later steps depend only on what is recorded.
        let status = status::recorded(desired, &outcome);
        let transition = transition_event(&recorded, &outcome.records);
        outcome.steps.push(Step {
            action: Action::RecordStatus(Box::new(status)),
            class: Class::None,
            event: transition.as_ref().map(|(event, _)| *event),
            reason: transition.map_or_else(|| what.to_owned(), |(_, text)| text),
        });
        return outcome;
    }
    reconcile(desired, members, &mut outcome);
    outcome
}

/// Returns the event reason and message for a change of group states, if it warrants an event.
fn transition_event(before: &Records, after: &Records) -> Option<(&'static str, String)> {
    let entered = |state| {
        let groups = after.groups.iter().filter(move |(_, record)| record.state == state);
        let entered =
            groups.filter(|(index, _)| before.groups.get(index).is_some_and(|before| before.state != state));
        entered.map(|(index, _)| format!("group {index}")).collect::<Vec<_>>().join(", ")
    };
    [
        (GroupState::Removing, "DrainCompleted", "is being removed"),
        (
            GroupState::Draining,
            "DrainStarted",
            "accepts no more messages and is removed when its consumers have read everything",
        ),
        (GroupState::Active, "GroupScaledOut", "accepts messages"),
    ]
    .into_iter()
    .map(|(state, event, text)| (event, entered(state), text))
    .find_map(|(event, groups, text)| (!groups.is_empty()).then(|| (event, format!("{groups}: {text}"))))
}

fn reconcile(desired: &Desired, members: &ObservedMembers, outcome: &mut Outcome) {
    let views = rollout_views(desired, members, &outcome.records);
    let name_servers = restart_name_servers(desired, members, &views, outcome);
    let phase = controllers::plan_restarts(desired, members, name_servers, outcome);
    let decision = decide_rollout(desired, members, &views, &phase, outcome);
    let (topology, volumes) = decide_topology(desired, members, outcome, &decision);
    outcome.listed = topology.name_servers.listed;
    let built = resources::build(desired, &topology);
    let mut disruptions = controller_commands::requested(desired, members, outcome);
    let with_volumes =
        || volumes.iter().filter_map(|(index, volumes)| Some((*index, members.groups.get(index)?, volumes)));
    for (_, group, volumes) in with_volumes() {
        recreate_unbound(group, volumes, outcome);
    }
    let access = access::decide(desired, &topology);
    outcome.steps.extend(access.steps);
    outcome.waiting.extend(access.waiting);
    ensure_children(desired, &built, outcome, &mut disruptions);
    delete_leftovers(desired, members, &built, outcome);
    for (index, group, volumes) in with_volumes() {
        grow(group, desired.names.group(index), volumes, outcome);
    }
    annotate_claims(desired, members, &volumes, outcome);
    label_pods(desired, members, outcome);
    // Calls to members do not delay a disruptive step. Steps that depend on such a call wait for the members'
    // confirmation.
    let has_other_steps = !outcome.steps.is_empty();
    push(desired, members, &built, outcome);
    outcome.steps.extend(access.refreshes);
    outcome.steps.extend(initialization::initialize(desired, members, &outcome.raft));
    outcome.waiting.extend(initialization::cannot_elect(desired, members, &outcome.raft));
    outcome.steps.extend(controller_commands::forget(desired, members, &outcome.records));
    copy_metadata(desired, members, outcome);
    copy_exclusive_metadata(desired, outcome);
    report_unreachable(desired, members, outcome);
    disruptions.extend(remove_claims(desired, members, outcome));
    disruptions.extend(replace_lost(desired, members, outcome));
    disruptions.extend(controllers::remove_claim(desired, members));
    disruptions
        .extend(views.iter().find_map(|view| controller_commands::move_master(desired, members, view)));
    disruptions.extend(match phase {
        PriorRestarts::InProgress(step) => step,
        PriorRestarts::Idle => restart(desired, members, &decision, outcome),
    });
    outcome.waiting.extend(decision.waiting);
    if !has_other_steps {
        outcome.steps.extend(disruptions.into_iter().take(1));
    }
}

fn groups_that_run(records: &Records) -> impl Iterator<Item = u32> {
    records.groups.iter().filter(|(_, record)| record.state != GroupState::Removing).map(|(index, _)| *index)
}
