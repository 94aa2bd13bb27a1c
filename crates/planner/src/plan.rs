//! Computes the next steps from the observed state. It runs the decisions of `decisions/` in order, and
//! builds the status from their outcome.
//!
//! Non-disruptive steps are planned together, and disruptive steps one at a time. Executing all steps and planning
//! again converges on an empty plan.

use k8s_openapi::jiff::Timestamp;
use manifest::Validated;

use crate::decisions::check::{check, predecessor_uid, runs_old_version};
use crate::decisions::claims::adopt_volumes;
use crate::decisions::closed_services::open_closed_services;
use crate::decisions::initialization::{self, RaftRecord};
use crate::decisions::outcome::Outcome;
use crate::decisions::states::{self, decide_groups};
use crate::decisions::{access, delete, key_moves};
use crate::desired::Desired;
use crate::labels::FINALIZER;
use crate::object::Object;
use crate::observed::Observed;
use crate::records::archive::ignored_restore;
use crate::records::archive::{self, ArchiveRecord};
use crate::records::groups::Records;
use crate::records::mqtt_home;
use crate::running::members::ObservedMembers;
use crate::status::{self, stalled};
use crate::step::{Action, Plan, Step, WaitReason, Waiting};
use crate::topology::Topology;
use crate::{faults, resources};

mod reconcile;

/// Decides what to do next.
pub fn plan(validated: &Validated, observed: &Observed, now: Timestamp) -> Plan {
    let desired = Desired::new(validated, observed, now);
    let members = ObservedMembers::of(&desired);

    let mut outcome = decide(&desired, &members);
    let failure = observed.write_failure.as_ref().filter(|_| !outcome.steps.is_empty());
    outcome.waiting.extend(failure.map(|failure| Waiting::blocked(WaitReason::WriteFailed, failure)));
    let stuck = stalled::find(&desired, &members, &outcome.waiting);

    let status = status::status(&desired, &members, &outcome, stuck.as_ref());
    outcome.waiting.extend(stuck.and_then(|cause| cause.waiting(&desired)));
    outcome.waiting.extend(faults::all(
        &desired,
        &status.brokers.group_statuses,
        status.lossy_failover.as_ref(),
    ));

    let rejected = !outcome.rejections.is_empty();
    let ignored_restore = ignored_restore(&desired, &outcome.archive, &outcome.records).filter(|_| !rejected);
    Plan { steps: outcome.steps, waiting: outcome.waiting, status, rejected, ignored_restore }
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
        let moves = key_moves::plan(desired, &mut outcome);
        outcome.steps = [open_closed_services(observed), moves].concat();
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

    outcome.steps = reconcile::reconcile(desired, members, &mut outcome);
    outcome
}
