//! Computes the next steps from the observed state. It runs the decisions of `decisions/` in order, and
//! builds the status from their outcome.
//!
//! Non-disruptive steps are planned together, and disruptive steps one at a time. Executing all steps and planning
//! again converges on an empty plan.

use k8s_openapi::jiff::Timestamp;
use manifest::Validated;

use crate::decisions::check::{check, predecessor_uid, retired_by_restore, runs_old_version};
use crate::decisions::children::{delete_leftovers, ensure_children};
use crate::decisions::claims::{
    adopt_volumes, annotate_claims, grow, recreate_unbound, remove_claims, update_common_metadata,
};
use crate::decisions::closed_services::open_closed_services;
use crate::decisions::initialization::{self, RaftRecord};
use crate::decisions::listeners::report_unreachable;
use crate::decisions::members::{copy_exclusive_metadata, copy_metadata, label_pods, push};
use crate::decisions::outcome::Outcome;
use crate::decisions::restarts::{
    PriorRestarts, decide_rollout, restart, restart_name_servers, rollout_views,
};
use crate::decisions::states::{self, decide_groups};
use crate::decisions::topology::decide_topology;
use crate::decisions::{
    access, admission, controller_commands, controllers, delete, key_moves, lost_nodes, lost_volumes, relays,
};
use crate::desired::Desired;
use crate::labels::FINALIZER;
use crate::object::Object;
use crate::observed::Observed;
use crate::records::archive::{self, ArchiveRecord};
use crate::records::groups::Records;
use crate::records::mqtt_home;
use crate::running::members::ObservedMembers;
use crate::status::{self, stalled};
use crate::step::{Action, Plan, Step, WRITE_FAILED, Waiting};
use crate::topology::Topology;
use crate::{faults, resources};

/// Decides what to do next.
pub fn plan(validated: &Validated, observed: &Observed, now: Timestamp) -> Plan {
    let desired = Desired::new(validated, observed, now);
    let members = ObservedMembers::of(&desired);

    let mut outcome = decide(&desired, &members);
    let failure = observed.write_failure.as_ref().filter(|_| !outcome.steps.is_empty());
    outcome.waiting.extend(failure.map(|failure| Waiting::blocked(WRITE_FAILED, failure)));
    let stuck = stalled::find(&desired, &members, &outcome.waiting);

    let status = status::status(&desired, &members, &outcome, stuck.as_ref());
    outcome.waiting.extend(stuck.and_then(|cause| cause.waiting(&desired)));
    outcome.waiting.extend(faults::all(
        &desired,
        &status.brokers.group_statuses,
        status.lossy_failover.as_ref(),
    ));

    Plan { steps: outcome.steps, waiting: outcome.waiting, status, rejected: !outcome.rejections.is_empty() }
}

/// Returns the final objects of a new cluster, with the addresses known so far. For display only: the plan decides what
/// is applied and when.
pub fn objects(validated: &Validated, observed: &Observed, now: Timestamp) -> Vec<Object> {
    let desired = Desired::new(validated, observed, now);
    let topology = Topology::initial(&desired);
    [resources::build(&desired, &topology), access::decide(&desired, &topology).objects].concat()
}

fn decide(desired: &Desired, members: &ObservedMembers) -> Outcome {
    let observed = desired.observed;
    let mut outcome = Outcome {
        records: Records::read(&observed.cluster.status.brokers),
        raft: RaftRecord::read(&observed.cluster.status),
        archive: ArchiveRecord::read(&observed.cluster.status),
        listed: desired.effective.name_servers.replicas,
        ..Outcome::default()
    };
    outcome.mqtt_home = mqtt_home::recorded(desired, &outcome.records);

    if desired.is_terminating() {
        match delete::decide(desired, members) {
            Ok(steps) => outcome.steps = steps,
            Err(waiting) => outcome.waiting.push(waiting),
        }
        return outcome;
    }

    outcome.waiting.extend(observed.cluster.deleting.then(delete::protected));
    if let Some(rejection) = runs_old_version(desired) {
        outcome.rejections.push(rejection);
        // The previous operator may have closed a Service just before it stopped, and nothing else would open it.
        outcome.steps = open_closed_services(observed);
        return outcome;
    }

    if desired.is_paused() {
        outcome.steps = open_closed_services(observed);
        key_moves::plan(desired, &mut outcome);
        return outcome;
    }

    outcome.rejections = check(desired, members);
    if !outcome.rejections.is_empty() {
        outcome.steps = open_closed_services(observed);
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
    outcome.mqtt_home = mqtt_home::decide(desired, &recorded);
    decide_groups(desired, members, &mut outcome);
    let raft = initialization::decide_record(desired, members, &outcome.raft);
    let raft_before = std::mem::replace(&mut outcome.raft, raft);
    let archive = archive::decide_record(desired, &outcome.records);
    let archive_before = std::mem::replace(&mut outcome.archive, archive);

    let changes = [
        (outcome.records != recorded, "the list of broker groups"),
        (outcome.raft != raft_before, "the identity of the controllers"),
        (outcome.archive != archive_before, "the state of the archive"),
    ];
    if let Some((_, what)) = changes.into_iter().find(|(has_changed, _)| *has_changed) {
        // Persist first. All later steps depend only on what is recorded.
        let status = status::recorded(desired, &outcome);
        let transition = states::transition_event(desired, &recorded, &outcome.records, &status)
            .filter(|_| !archive::is_standby(desired, &recorded) && !outcome.archive.groups.is_followed);
        let event = transition.as_ref().map(|(event, _)| *event);
        let reason = transition.map_or_else(|| what.to_owned(), |(_, text)| text);
        outcome
            .steps
            .push(Step { event, ..Step::non_disruptive(Action::RecordStatus(Box::new(status)), reason) });
        return outcome;
    }

    reconcile(desired, members, &mut outcome);
    outcome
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
    outcome.waiting.extend(retired_by_restore(desired, members));
    outcome.waiting.extend(mqtt_home::wait(desired, &outcome.records, outcome.mqtt_home));
    outcome.waiting.extend(crate::archive::invalid_claims(desired, outcome.records.next));

    let with_volumes =
        || volumes.iter().filter_map(|(index, volumes)| Some((*index, members.groups.get(index)?, volumes)));
    for (_, group, volumes) in with_volumes() {
        recreate_unbound(group, volumes, outcome);
    }

    let access = access::decide(desired, &topology);
    outcome.steps.extend(access.steps);
    outcome.waiting.extend(access.waiting);
    ensure_children(desired, &built, outcome, &mut disruptions);
    admission::report(desired, built.iter().chain(&access.objects), outcome);
    delete_leftovers(desired, members, &built, outcome);

    for (index, group, volumes) in with_volumes() {
        grow(group, desired.names.group(index), volumes, outcome);
    }
    annotate_claims(desired, members, &volumes, outcome);
    update_common_metadata(desired, outcome);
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
    key_moves::plan(desired, outcome);
    report_unreachable(desired, members, outcome);
    outcome.waiting.extend(lost_nodes::report(desired));
    outcome.waiting.extend(relays::wait(desired, &topology));

    disruptions.extend(remove_claims(desired, members, outcome));
    disruptions.extend(lost_volumes::replace(desired, members, outcome));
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
