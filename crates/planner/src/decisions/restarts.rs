//! Collects the inputs of a rolling restart from the observed state, and turns the decision of `rollout.rs` into a
//! step. Also plans name server restarts.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::status::GroupState;
use manifest::cluster::{Approval, PrimaryUpdate};
use serde_json::{Value, json};

use super::applied_config::{configured_permission, permission_since};
use super::key_moves::{has_producers, hold_on_restart};
use super::rollout::{self, RestartMethod, RolloutDecision};
use super::{controller_commands, outdated, service_redirect, window};
use crate::decisions::outcome::Outcome;
use crate::desired::Desired;
use crate::hash::hash8;
use crate::labels::{APPROVE, TEMPLATE_HASH, annotation};
use crate::observed::{GroupMaster, ObservedPod};
use crate::records::groups::{Records, running_groups};
use crate::resources;
use crate::running::members::{ObservedGroup, ObservedMembers};
use crate::step::{Action, Disruption, Step, WaitReason, Waiting};
use crate::time::elapsed;
use crate::topology::{READ_ONLY, READ_WRITE};

/// Time for all nodes to route Service traffic to a pod after it becomes ready.
const ENDPOINT_PROPAGATION_DELAY: Duration = Duration::from_secs(5);

/// How long a file system may take to grow online before its pod is restarted. Most drivers need no restart.
const ONLINE_RESIZE_TIMEOUT: Duration = Duration::from_secs(180);

/// Returns the rolling restart input of each running group.
pub(crate) fn rollout_views(
    desired: &Desired,
    observed: &ObservedMembers,
    records: &Records,
) -> Vec<rollout::Group> {
    running_groups(records).map(|index| rollout_view(desired, observed, records, index)).collect()
}

/// Decides the broker restarts, which follow those of name servers and controllers.
pub(crate) fn decide_rollout(
    desired: &Desired,
    observed: &ObservedMembers,
    views: &[rollout::Group],
    phase: &PriorRestarts,
    outcome: &mut Outcome,
) -> RolloutDecision {
    let spec = desired.spec();
    if spec.stopped {
        return RolloutDecision::default();
    }

    let members = || views.iter().flat_map(|group| &group.members);
    let templates: Vec<Value> = views
        .iter()
        .map(|group| json!(hash_of_template(&resources::brokers::template(desired, group.index))))
        .collect();
    let total = members().count();
    let outdated = members().filter(|member| member.outdated.is_some()).count();

    outcome.rollout.id = hash8(&json!(templates));
    outcome.rollout.total += total;
    outcome.rollout.outdated += outdated;
    outcome.rollout.reason = members().find_map(|member| member.outdated.clone()).unwrap_or_default();

    let rollout = &spec.brokers.rollout;
    let begun = outdated < total || views.iter().any(|group| group.read_only);
    let approved = desired.observed.cluster.annotations.get(APPROVE) == Some(&outcome.rollout.id);
    let hold_masters = match rollout.approval {
        Approval::Supervised if !approved => Some(Waiting::blocked(
            WaitReason::AwaitingApproval,
            format!("masters restart when this cluster has the annotation {APPROVE}={}", outcome.rollout.id),
        )),
        _ => None,
    };

    let hold = others_restart(desired).filter(|_| !begun).or_else(|| window_is_closed(desired));
    let rules = rollout::Rules {
        max_groups: usize::try_from(rollout.max_groups_in_parallel).unwrap_or(1),
        acks: usize::try_from(desired.effective.brokers.required_acks).unwrap_or(usize::MAX),
        hold: hold.or_else(|| hold_on_restart(desired)),
        hold_masters,
        pause: desired.validated.times().pause_between,
        routes_since: routes_since(observed, phase),
        now: desired.now,
    };

    let mut decision = rollout::decide(views, &rules);
    if outcome.rollout.current.is_none()
        && let Some(restart) = &decision.restart
    {
        outcome.rollout.current = Some(desired.names.broker(restart.group, restart.ordinal));
    }
    decision.restart.take_if(|_| !matches!(phase, PriorRestarts::Idle));
    decision
}

/// Returns when the longest-running ready name server became ready, or `None` while name servers or controllers
/// restart.
fn routes_since(observed: &ObservedMembers, phase: &PriorRestarts) -> Option<Timestamp> {
    let workload = &observed.name_servers;
    let ready = workload.pods.iter().filter(|(ordinal, _)| workload.is_ready(**ordinal));
    let since = ready.map(|(_, pod)| pod.ready_since.unwrap_or(Timestamp::UNIX_EPOCH)).min();
    since.filter(|_| matches!(phase, PriorRestarts::Idle))
}

/// Returns why no restart of name servers or controllers may begin at this time.
pub(super) fn hold(desired: &Desired) -> Option<Waiting> {
    others_restart(desired).or_else(|| window_is_closed(desired)).or_else(|| hold_on_restart(desired))
}

fn others_restart(desired: &Desired) -> Option<Waiting> {
    let others = &desired.observed.operator.blocking_clusters;
    (!others.is_empty()).then(|| {
        Waiting::pending(
            WaitReason::NotItsTurn,
            format!("other clusters restart first: {}", others.join(", ")),
        )
    })
}

fn window_is_closed(desired: &Desired) -> Option<Waiting> {
    let windows = &desired.spec().brokers.rollout.window;
    match window::closed_window(windows, desired.now) {
        Ok(closed) => closed.map(|text| Waiting::pending(WaitReason::WindowClosed, text)),
        Err(text) => {
            Some(Waiting::blocked(WaitReason::InvalidSpec, format!("spec.brokers.rollout.window: {text}")))
        }
    }
}

fn rollout_view(
    desired: &Desired,
    observed: &ObservedMembers,
    records: &Records,
    index: u32,
) -> rollout::Group {
    let empty = ObservedGroup::default();
    let group = observed.groups.get(&index).unwrap_or(&empty);
    let template = resources::brokers::template(desired, index);
    let active = !group.follows
        && records.groups.get(&index).is_some_and(|record| has_producers(desired, index, record.state));
    let configured = configured_permission(desired, index);
    let is_serving = active && group.master_is_ready();

    let controllers = desired.effective.controllers.as_ref();
    let min_in_sync = controllers
        .filter(|_| desired.is_controller_mode(index) && !group.follows)
        .map(|wanted| wanted.min_in_sync_replicas);
    let can_elect = desired.leading_controller().is_some() && desired.outdated_epoch(index).is_none();
    let is_complete = group.workload.all_ready() && group.claims.values().all(|claim| !claim.deleting);
    let migrates = desired.needs_migration(index) && can_elect && is_complete;
    let switches_over =
        min_in_sync.is_some() && desired.spec().brokers.rollout.primary_update == PrimaryUpdate::Switchover;

    let ordinals = match group.workload.replicas() {
        // A group that has stopped for its migration counts as having unready members, so that no other group begins.
        0 if controllers.is_some() => 0..desired.replicas_per_group(),
        replicas => 0..replicas,
    };
    let reason = |pod: &ObservedPod, grows| {
        if migrates {
            Some(format!("{} restarts: mode Controller", pod.name))
        } else {
            outdated::reason(pod, &template, grows)
        }
    };
    let member = |ordinal| member_view(desired, group, ordinal, min_in_sync, reason);

    rollout::Group {
        index,
        master: if group.follows {
            // Replicas of a standby are independent. The first one restarts last, like a fixed master.
            GroupMaster::FIXED.ordinal()
        } else {
            // Without controllers the sync state set cannot shrink, so every write would wait for the restarting member.
            group.master().ordinal().filter(|_| min_in_sync.is_none() || can_elect)
        },
        min_in_sync: min_in_sync.and_then(|min_in_sync| usize::try_from(min_in_sync).ok()),
        successor: switches_over
            .then(|| controller_commands::successors(desired, group).first().copied())
            .flatten(),
        too_full: switches_over.then(|| controller_commands::too_full(desired, group).pop()).flatten(),
        migrates,
        serves: records.groups.get(&index).is_some_and(|record| record.state != GroupState::Joining),
        active,
        writable: is_serving && configured == Some(READ_WRITE) && group.has_permission(READ_WRITE),
        read_only: active && configured == Some(READ_ONLY),
        read_only_since: permission_since(desired, observed, index, READ_ONLY),
        resuming: is_serving
            && configured == Some(READ_WRITE)
            && group.responses.values().any(|response| response.permission != READ_WRITE),
        members: ordinals.map(member).collect(),
    }
}

/// Describes one replica. `reason` returns why a pod must restart, given whether its file system needs that to grow.
fn member_view(
    desired: &Desired,
    group: &ObservedGroup,
    ordinal: u32,
    min_in_sync: Option<u32>,
    reason: impl Fn(&ObservedPod, bool) -> Option<String>,
) -> rollout::Member {
    let pod = group.workload.pods.get(&ordinal).filter(|pod| !pod.terminating);
    let pending = group.claims.get(&ordinal).and_then(|claim| claim.file_system_resize_pending);
    // A pod created after the resize became pending has already had its restart.
    let is_older = |since| pod.and_then(|pod| pod.created).is_some_and(|created| created < since);
    let grows =
        pending.is_some_and(|since| is_older(since) && elapsed(since, desired.now) >= ONLINE_RESIZE_TIMEOUT);

    rollout::Member {
        ready: group.workload.is_ready(ordinal),
        ready_since: pod.and_then(|pod| pod.ready_since),
        outdated: pod.and_then(|pod| reason(pod, grows)),
        // A broker that cannot read its archive may need the Secrets of the new template.
        failure_reason: pod.and_then(|pod| {
            let problem = || Some(group.responses.get(&ordinal)?.following_problem()?.0.as_str().to_owned());
            pod.failure_reason.clone().or_else(problem)
        }),
        lag: match min_in_sync {
            // Every member of the sync state set has all acknowledged messages. A constant lag also keeps the
            // choice stable while a Service is redirected.
            Some(_) => group.workload.is_ready(ordinal).then_some(0),
            None => group.responses.get(&ordinal).and_then(|response| response.lag_bytes),
        },
    }
}

pub(super) fn hash_of_template(template: &Value) -> &str {
    annotation(template, TEMPLATE_HASH).unwrap_or_default()
}

/// The progress of the restarts that precede those of brokers: name servers, then controllers.
pub(crate) enum PriorRestarts {
    /// All are up to date, or their restarts may not begin yet. Brokers can proceed.
    Idle,
    /// Brokers must wait. Holds the next step, if any. These pods restart one at a time while all others are ready.
    InProgress(Option<Step>),
}

/// Plans name server restarts. They precede broker restarts, so that a name server is available when a group's
/// producers must get new routes.
pub(crate) fn restart_name_servers(
    desired: &Desired,
    observed: &ObservedMembers,
    views: &[rollout::Group],
    outcome: &mut Outcome,
) -> PriorRestarts {
    let workload = &observed.name_servers;
    let set = workload.set.filter(|set| set.replicas > 0 && !desired.spec().stopped);
    let Some(set) = set else { return PriorRestarts::Idle };

    let template = resources::name_servers::template(desired);
    let reason = |ordinal: u32| {
        let pod = *workload.pods.get(&ordinal)?;
        Some((ordinal, (pod, outdated::reason(pod, &template, false)?)))
    };
    let outdated: BTreeMap<u32, (&ObservedPod, String)> = (0..set.replicas).filter_map(reason).collect();
    let replicas = usize::try_from(set.replicas).unwrap_or(usize::MAX);
    outcome.rollout.total += replicas;
    outcome.rollout.outdated += outdated.len();

    // Restart an unready one first, because the restart may fix it.
    let down = outdated.iter().find(|(ordinal, _)| !workload.is_ready(**ordinal));
    let awaited = |ordinal| awaited_registration(desired, observed, set.replicas, ordinal);
    let dispensable = || outdated.iter().find(|(ordinal, _)| awaited(**ordinal).is_none());
    let Some((ordinal, (pod, reason))) = down.or_else(dispensable).or(outdated.iter().next()) else {
        return PriorRestarts::Idle;
    };
    let begun = outdated.len() < replicas || down.is_some();
    if let Some(hold) = hold(desired).filter(|_| !begun) {
        outcome.waiting.push(hold);
        return PriorRestarts::Idle;
    }
    if !set.settled || set.template != Some(hash_of_template(&template)) {
        return PriorRestarts::InProgress(None);
    }

    let broken = pod.failure_reason.is_some() && !pod.ready;
    let others_serve = workload.others_ready(*ordinal) && {
        let others = (0..set.replicas).filter(|other| other != ordinal);
        let last = others.filter_map(|other| workload.pods.get(&other)?.ready_since).max();
        last.is_none_or(|last| elapsed(last, desired.now) >= ENDPOINT_PROPAGATION_DELAY)
    };
    if pod.terminating || (!broken && !others_serve) {
        if pod.terminating {
            outcome.rollout.current = Some(pod.name.clone());
        }
        let message = "a name server is not ready, or has only just become ready".to_owned();
        outcome.waiting.push(Waiting::pending(WaitReason::RollingOut, message));
        return PriorRestarts::InProgress(None);
    }

    if let Some(message) = awaited(*ordinal).filter(|_| pod.ready) {
        outcome.waiting.push(Waiting::pending(WaitReason::RollingOut, message));
        return PriorRestarts::InProgress(None);
    }

    let is_last = !(0..set.replicas).any(|other| other != *ordinal && workload.is_ready(other));
    if is_last
        && pod.ready
        && let Some(group) = producers_move(desired, views, outcome)
    {
        let message = format!(
            "the only name server restarts when producers know whether broker group {group} accepts messages"
        );
        outcome.waiting.push(Waiting::pending(WaitReason::RollingOut, message));
        return PriorRestarts::InProgress(None);
    }

    outcome.rollout.current = Some(pod.name.clone());
    PriorRestarts::InProgress(Some(restart_step(pod, broken, Disruption::MemberLoss, reason)))
}

/// Describes a registration that the name server `restarting` has and another one lacks. Clients of the restarting one
/// would lose that broker's routes. A broker that is gone reports no registrations, so it delays nothing.
fn awaited_registration(
    desired: &Desired,
    observed: &ObservedMembers,
    replicas: u32,
    restarting: u32,
) -> Option<String> {
    // Brokers are no longer configured with the name servers that a scale-in removes.
    let staying = 0..replicas.min(desired.effective.name_servers.replicas);

    observed.groups.iter().find_map(|(index, group)| {
        group.responses.iter().find_map(|(ordinal, broker)| {
            let is_at =
                |server| broker.registered_at.contains(&resources::endpoints::for_broker(desired, server));
            let lacking = staying.clone().find(|other| !is_at(*other)).filter(|_| is_at(restarting))?;
            Some(format!(
                "{} restarts when {} has registered at {}",
                desired.names.name_server(restarting),
                desired.names.broker(*index, *ordinal),
                desired.names.name_server(lacking)
            ))
        })
    })
}

/// Returns a group that producers are currently leaving or returning to.
fn producers_move(desired: &Desired, views: &[rollout::Group], outcome: &Outcome) -> Option<u32> {
    let moved =
        views.iter().find(|group| group.resuming || group.is_read_only_and_ready()).map(|group| group.index);
    let drains = outcome.records.groups.iter().find(|(_, record)| {
        let is_recent = |since| elapsed(since, desired.now) < rollout::PRODUCER_GRACE_PERIOD;
        record.state == GroupState::Draining && record.since.is_some_and(is_recent)
    });
    moved.or(drains.map(|(index, _)| *index))
}

pub(crate) fn restart(
    desired: &Desired,
    observed: &ObservedMembers,
    decision: &RolloutDecision,
    outcome: &mut Outcome,
) -> Option<Step> {
    let restart = decision.restart.as_ref()?;
    let group = observed.groups.get(&restart.group)?;
    let set = group.workload.set?;

    let template = resources::brokers::template(desired, restart.group);
    if !set.settled || set.template != Some(hash_of_template(&template)) || set.object.deleting {
        let message = format!("{} is not up to date yet", desired.names.group(restart.group));
        outcome.waiting.push(Waiting::pending(WaitReason::RollingOut, message));
        return None;
    }

    let deleting = group.claims.get(&restart.ordinal).filter(|claim| claim.deleting && !claim.lost);
    if let Some(claim) = deleting {
        let message = format!(
            "volume claim {} is being deleted and its messages are lost when its pod stops; copy its data first, \
             then delete the pod",
            claim.name
        );
        outcome.waiting.push(Waiting::blocked(WaitReason::VolumeLost, message));
        return None;
    }

    let index = restart.group;
    let ordinal = restart.ordinal;
    let pod = group.workload.pods.get(&ordinal)?;
    let redirects =
        desired.is_controller_mode(index) && !group.follows && group.master() != GroupMaster::Member(ordinal);
    match restart.method {
        RestartMethod::Switchover(successor) => {
            controller_commands::switchover(desired, index, ordinal, successor, "it must restart")
        }
        // The group's StatefulSet is scaled to zero instead.
        RestartMethod::StopGroup => None,
        RestartMethod::Evict if redirects && !service_redirect::is_redirected(desired, index, ordinal) => {
            let message =
                format!("the addresses of {} are redirected to its master before it restarts", pod.name);
            outcome.waiting.push(Waiting::pending(WaitReason::RollingOut, message));
            None
        }
        method => {
            Some(restart_step(pod, method == RestartMethod::Delete, restart.disruption, &restart.reason))
        }
    }
}

pub(super) fn restart_step(pod: &ObservedPod, broken: bool, disruption: Disruption, reason: &str) -> Step {
    let uid = pod.uid.clone();
    let resource_version = pod.resource_version.clone();
    let pod = pod.name.clone();

    let action = if broken {
        Action::DeletePod { pod, uid, resource_version }
    } else {
        Action::Evict { pod, uid, resource_version }
    };
    Step { action, disruption, reason: reason.to_owned(), event: Some("RestartRequired") }
}
