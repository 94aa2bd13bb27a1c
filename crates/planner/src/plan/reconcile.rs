//! Plans the steps of a cluster whose manifest is accepted and whose records are up to date.
//!
//! | Phase | Its steps | Do they delay a disruption? |
//! |---|---|---|
//! | `writes` | change Kubernetes objects | yes: the disruption was decided on objects that are about to change |
//! | `member_calls` | reach running members | no: a step that depends on one waits for the members' confirmation |
//! | `disruptions` | stop a member, pause writes or delete data | only the first is executed |
//!
//! The phases also add waits to the outcome. A condition shows the first wait that it knows, so their order matters.

use crate::decisions::check::retired_by_restore;
use crate::decisions::children::{delete_leftovers, ensure_children};
use crate::decisions::claims::{
    annotate_claims, grow, recreate_unbound, remove_claims, update_common_metadata,
};
use crate::decisions::listeners::report_unreachable;
use crate::decisions::members::{copy_exclusive_metadata, copy_metadata, label_pods, push};
use crate::decisions::outcome::Outcome;
use crate::decisions::restarts::{
    PriorRestarts, decide_rollout, restart, restart_name_servers, rollout_views,
};
use crate::decisions::rollout::{self, RolloutDecision};
use crate::decisions::topology::decide_topology;
use crate::decisions::volumes::AllVolumes;
use crate::decisions::{
    access, admission, controller_commands, controllers, initialization, key_moves, lost_nodes, lost_volumes,
    relays,
};
use crate::desired::Desired;
use crate::object::Object;
use crate::records::mqtt_home;
use crate::running::members::ObservedMembers;
use crate::step::{Disruption, Step};
use crate::topology::Topology;
use crate::{archive, resources};

/// Returns the steps to execute next.
pub(super) fn reconcile(desired: &Desired, members: &ObservedMembers, outcome: &mut Outcome) -> Vec<Step> {
    let target = Target::decide(desired, members, outcome);
    let (mut steps, disruptive_writes): (Vec<Step>, Vec<Step>) = writes(desired, members, &target, outcome)
        .into_iter()
        .partition(|step| step.disruption == Disruption::None);
    let calls = member_calls(desired, members, &target, outcome);
    let disruptions = disruptions(desired, members, target, disruptive_writes, outcome);

    let disruption = disruptions.into_iter().next().filter(|_| steps.is_empty());
    steps.extend(calls);
    steps.extend(disruption);
    steps
}

/// The decisions that all phases are based on.
struct Target {
    views: Vec<rollout::Group>,
    prior_restarts: PriorRestarts,
    rollout: RolloutDecision,
    topology: Topology,
    volumes: AllVolumes,
    objects: Vec<Object>,
    access: access::Decision,
    /// The switchovers and elections that an administrator has requested.
    requested: Vec<Step>,
}

impl Target {
    fn decide(desired: &Desired, members: &ObservedMembers, outcome: &mut Outcome) -> Target {
        let views = rollout_views(desired, members, &outcome.records);
        let name_servers = restart_name_servers(desired, members, &views, outcome);
        let prior_restarts = controllers::plan_restarts(desired, members, name_servers, outcome);
        let rollout = decide_rollout(desired, members, &views, &prior_restarts, outcome);

        let (topology, volumes) = decide_topology(desired, members, outcome, &rollout);
        outcome.listed = topology.name_servers.listed;
        let objects = resources::build(desired, &topology);
        let access = access::decide(desired, &topology);

        let requested = controller_commands::requested(desired, members, outcome);
        outcome.waiting.extend(retired_by_restore(desired, members));
        outcome.waiting.extend(mqtt_home::wait(desired, &outcome.records, outcome.mqtt_home));
        outcome.waiting.extend(archive::invalid_claims(desired, outcome.records.next));
        outcome.waiting.extend_from_slice(&access.waiting);

        Target { views, prior_restarts, rollout, topology, volumes, objects, access, requested }
    }
}

/// Returns the writes to Kubernetes objects. One that stops pods counts among the disruptions.
fn writes(desired: &Desired, members: &ObservedMembers, target: &Target, outcome: &mut Outcome) -> Vec<Step> {
    let Target { volumes, objects, access, .. } = target;
    let with_volumes =
        || volumes.iter().filter_map(|(index, volumes)| Some((*index, members.groups.get(index)?, volumes)));

    let mut steps = controllers::update_volumes(desired, members, outcome);
    steps.extend(with_volumes().flat_map(|(_, group, volumes)| recreate_unbound(group, volumes)));

    steps.extend_from_slice(&access.steps);
    steps.extend(ensure_children(desired, objects, outcome));
    admission::report(desired, objects.iter().chain(&access.objects), outcome);
    steps.extend(delete_leftovers(desired, members, objects, outcome));

    for (index, group, volumes) in with_volumes() {
        steps.extend(grow(group, desired.names.group(index), volumes, outcome));
    }
    steps.extend(annotate_claims(desired, members, volumes));
    steps.extend(update_common_metadata(desired));
    steps.extend(label_pods(desired, members));
    steps
}

/// Returns the calls to members, and the patches that make kubelets deliver the access Secret to them sooner.
fn member_calls(
    desired: &Desired,
    members: &ObservedMembers,
    target: &Target,
    outcome: &mut Outcome,
) -> Vec<Step> {
    let mut steps = push(desired, members, &target.objects, outcome);
    steps.extend_from_slice(&target.access.refreshes);

    steps.extend(initialization::initialize(desired, members, &outcome.raft));
    outcome.waiting.extend(initialization::cannot_elect(desired, members, &outcome.raft));
    steps.extend(controller_commands::forget(desired, members, &outcome.records));

    steps.extend(copy_metadata(desired, members, outcome));
    steps.extend(copy_exclusive_metadata(desired, outcome));
    steps.extend(key_moves::plan(desired, outcome));

    report_unreachable(desired, members, outcome);
    outcome.waiting.extend(lost_nodes::report(desired));
    outcome.waiting.extend(relays::wait(desired, &target.topology));
    steps
}

/// Returns the disruptive steps that are due, the most urgent first.
fn disruptions(
    desired: &Desired,
    members: &ObservedMembers,
    target: Target,
    disruptive_writes: Vec<Step>,
    outcome: &mut Outcome,
) -> Vec<Step> {
    let mut steps = target.requested;
    steps.extend(disruptive_writes);

    steps.extend(remove_claims(desired, members, outcome));
    steps.extend(lost_volumes::replace(desired, members, outcome));
    steps.extend(controllers::remove_claim(desired, members));

    steps.extend(
        target.views.iter().find_map(|view| controller_commands::move_master(desired, members, view)),
    );
    steps.extend(match target.prior_restarts {
        PriorRestarts::InProgress(step) => step,
        PriorRestarts::Idle => restart(desired, members, &target.rollout, outcome),
    });
    outcome.waiting.extend(target.rollout.waiting);
    steps
}
