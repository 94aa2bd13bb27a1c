//! Dry run: executes plans against a simulated cluster, repeatedly, until no steps remain.
//!
//! The simulation is optimistic: writes succeed, pods start, members respond and consumers read everything. A pod that
//! is failing at the start keeps failing until it is recreated.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use manifest::Validated;

use crate::desired::Desired;
use crate::labels::APPROVE;
use crate::observed::{
    Observation, Observed, ObservedCluster, ObservedNode, ObservedStorageClass, OperatorSettings,
};
use crate::plan;
use crate::resources::broker_services::can_redirect;
use crate::step::{Action, MIGRATION_EVENT, START_TIMEOUT, Step, WaitReason, Waiting};
use crate::time::elapsed;
use crate::weaknesses::{self, sentence_with_patch};
use simulator::Simulator;

pub mod archive;
mod controllers;
mod exposure;
pub mod mqtt;
pub mod report;
mod simulator;

/// Simulated time between two reconciles.
const RECONCILE_INTERVAL: Duration = Duration::from_secs(5);
/// Maximum time between reconciles while the plan only waits. It is shorter than any reasonable restart window.
const MAX_RECONCILE_INTERVAL: Duration = Duration::from_secs(600);
/// Simulated idle time after which a dry run stops. The next restart window may be a week away.
const IDLE_TIMEOUT: Duration = Duration::from_secs(14 * 86_400);
/// Idle timeout while a pod is failing or a name collides, which waiting does not fix.
const STUCK_IDLE_TIMEOUT: Duration = Duration::from_secs(900);
/// Guards against endless loops. No cluster needs this many reconciles.
const MAX_RECONCILES: usize = 20_000;
/// The result of a dry run.
#[derive(Debug, Clone, Default)]
pub struct DryRun {
    /// Executed steps and waits, in order.
    pub timeline: Vec<TimelineEntry>,
    /// Write pauses of broker groups, in order of their start.
    pub pauses: Vec<Pause>,
    /// Waits that remain at the end: they need an administrator, or they timed out.
    pub waiting: Vec<Waiting>,
    /// Limitations of durability, failover, TLS and access control in this cluster.
    pub limits: Vec<String>,
    /// The observed state at the end.
    pub after: Observed,
}

/// An entry in the timeline of a dry run.
#[derive(Debug, Clone, PartialEq)]
pub enum TimelineEntry {
    Step(Step),
    /// A wait, recorded only when it first appears.
    Wait(Waiting),
}

/// A period in which a writable group does not accept messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pause {
    pub group: u32,
    /// The pods whose restarts block writes during the pause.
    pub restarts: Vec<String>,
    /// Whether another group is writable throughout, so that producers can use it.
    pub others_writable: bool,
    /// Whether the group becomes writable again.
    pub ends: bool,
}

/// Returns the observed state of a cluster that was created from this manifest and has converged.
pub fn settled(validated: &Validated, operator: &OperatorSettings, now: Timestamp) -> Observed {
    simulate(validated, &new_cluster(validated, operator), now).after
}

/// Returns the observed state of a Kubernetes that contains only the `RocketMQCluster` object.
pub fn new_cluster(validated: &Validated, operator: &OperatorSettings) -> Observed {
    let node = ObservedNode {
        external_ip: Some("198.51.100.1".to_owned()),
        internal_ip: Some("192.0.2.1".to_owned()),
        ..ObservedNode::default()
    };
    let class = ObservedStorageClass { can_expand: true, is_default: true };

    Observed {
        operator: operator.clone(),
        cluster: ObservedCluster {
            name: validated.name().to_owned(),
            namespace: validated.cluster().metadata.namespace.clone().unwrap_or_else(|| "default".to_owned()),
            uid: "rehearsal".to_owned(),
            resource_version: "1".to_owned(),
            generation: 1,
            annotations: validated.cluster().metadata.annotations.clone().unwrap_or_default(),
            ..ObservedCluster::default()
        },
        nodes: Observation::Known(BTreeMap::from([(simulator::NODE.to_owned(), node)])),
        storage_classes: Observation::Known(BTreeMap::from([(simulator::STORAGE_CLASS.to_owned(), class)])),
        ..Observed::default()
    }
}

/// Plans and executes steps, starting from the given state, until none remain.
pub fn simulate(validated: &Validated, observed: &Observed, now: Timestamp) -> DryRun {
    let mut simulator = Simulator::new(validated, observed.clone(), now);
    let mut recorder = Recorder::default();
    let mut waiting = Vec::new();
    let mut idle = Duration::ZERO;
    let mut interval = RECONCILE_INTERVAL;

    for _ in 0..MAX_RECONCILES {
        simulator.tick();
        let plan = plan(validated, &simulator.observed(), simulator.now);
        recorder.record(&simulator, &plan.steps, &plan.waiting);

        let is_idle = plan.steps.is_empty() && !simulator.is_about_to_change();
        let approval = plan.waiting.iter().any(|waiting| waiting.reason == WaitReason::AwaitingApproval);
        let rollout = plan.status.rollout.as_ref().map(|rollout| rollout.id.clone());

        for step in &plan.steps {
            simulator.execute(step);
        }
        if !plan.steps.iter().any(|step| matches!(step.action, Action::RecordStatus(_))) {
            simulator.kubernetes.cluster.status = plan.status;
        }
        waiting = plan.waiting;

        if !is_idle {
            idle = Duration::ZERO;
            interval = RECONCILE_INTERVAL;
        } else if approval && let Some(id) = rollout {
            // The wait for approval is already recorded. Approve, so that the steps after it are reported too.
            simulator.kubernetes.cluster.annotations.insert(APPROVE.to_owned(), id);
        } else if waiting.iter().all(|waiting| waiting.blocked) {
            break;
        } else {
            idle += interval;
            // Steps that depend on an object that cannot be created wait as long as the collision lasts.
            let collides = waiting.iter().any(|waiting| waiting.reason == WaitReason::NameCollision);
            let timeout = if simulator.is_stuck() || collides { STUCK_IDLE_TIMEOUT } else { IDLE_TIMEOUT };
            if idle > timeout {
                break;
            }
            interval = (interval * 2).min(MAX_RECONCILE_INTERVAL);
        }
        simulator.advance(interval);
    }

    let spec = &validated.cluster().spec;
    let weaknesses = [weaknesses::of_durability(validated), weaknesses::of_security(validated)];
    let weaknesses =
        Vec::from_iter(weaknesses.iter().filter_map(|found| sentence_with_patch(validated, found)));

    let version = Desired::new(validated, observed, now).effective.version;
    let Recorder { timeline, pauses, .. } = recorder;
    DryRun {
        timeline,
        pauses,
        waiting,
        limits: [exposure::warnings(spec, &version), limits(validated), weaknesses].concat(),
        after: simulator.observed(),
    }
}

fn limits(validated: &Validated) -> Vec<String> {
    let effective = manifest::resolve(validated);
    let Some(controllers) = effective.controllers else { return Vec::new() };

    let listeners = validated.cluster().spec.listeners.iter().filter(|listener| !can_redirect(listener));
    let of_listeners = listeners.map(|listener| {
        format!(
            "addresses of listener {} ({:?}) cannot be redirected: when a master's pod or node is lost, its clients wait up to 30 s \
             for new routes",
            listener.name, listener.kind
        )
    });

    let of_min_in_sync = (controllers.min_in_sync_replicas == effective.brokers.replicas_per_group).then_some(
        "minInSyncReplicas equals replicasPerGroup: a broker group accepts no messages while any replica is unavailable",
    );
    let alone = (controllers.replicas == 1)
        .then_some("there is one controller: no failover is possible while it is unavailable");

    of_listeners.chain(of_min_in_sync.into_iter().chain(alone).map(str::to_owned)).collect()
}

/// Collects the timeline and the write pauses of a dry run.
#[derive(Default)]
struct Recorder {
    timeline: Vec<TimelineEntry>,
    reported: BTreeSet<Waiting>,
    /// Groups that were writable at the previous reconcile.
    writable: BTreeSet<u32>,
    /// Index in `pauses` of each group's ongoing pause.
    open: BTreeMap<u32, usize>,
    pauses: Vec<Pause>,
}

impl Recorder {
    fn record(&mut self, simulator: &Simulator, steps: &[Step], waiting: &[Waiting]) {
        self.record_pauses(simulator, steps);
        for waiting in waiting {
            if self.reported.insert(without_numbers(waiting)) {
                self.timeline.push(TimelineEntry::Wait(waiting.clone()));
            }
        }
        self.timeline.extend(steps.iter().cloned().map(TimelineEntry::Step));
    }

    fn record_pauses(&mut self, simulator: &Simulator, steps: &[Step]) {
        let writable = simulator.writable_groups();
        let restarting = |group: u32| {
            steps.iter().find_map(|step| match &step.action {
                Action::Evict { pod, .. } | Action::DeletePod { pod, .. }
                    if simulator.writes_depend_on(group, pod) =>
                {
                    Some(pod.clone())
                }
                Action::Apply { .. } if step.event == Some(MIGRATION_EVENT) => {
                    simulator.stopped_by(group, &step.action)
                }
                _ => None,
            })
        };

        // A group stops accepting writes if it restarts in this reconcile or became unwritable since the previous one.
        let stops: BTreeSet<u32> = self
            .writable
            .iter()
            .copied()
            .filter(|group| !writable.contains(group) || restarting(*group).is_some())
            .collect();
        for group in &stops {
            if !self.open.contains_key(group) && simulator.is_active(*group) {
                self.open.insert(*group, self.pauses.len());
                self.pauses.push(Pause {
                    group: *group,
                    restarts: Vec::new(),
                    others_writable: true,
                    ends: false,
                });
            }
        }

        for (group, position) in self.open.clone() {
            let pause = &mut self.pauses[position];
            pause.restarts.extend(restarting(group));
            let resumed = writable.contains(&group) && restarting(group).is_none() && !stops.contains(&group);
            if resumed {
                pause.ends = true;
                self.open.remove(&group);
            } else {
                pause.others_writable &=
                    writable.iter().any(|other| *other != group && !stops.contains(other));
            }
        }

        self.writable = writable;
    }
}

/// Masks countdowns such as `30s`, so that one wait is not recorded repeatedly.
fn without_numbers(waiting: &Waiting) -> Waiting {
    let mut message = String::new();
    for word in waiting.message.split(' ') {
        let counts = word.ends_with('s') && word.trim_end_matches('s').parse::<u64>().is_ok();
        message.push_str(if counts { "#" } else { word });
        message.push(' ');
    }
    Waiting { message, ..waiting.clone() }
}

/// Whether a member has been unready for so long that it is assumed to be unable to start.
fn start_timed_out(since: Option<Timestamp>, now: Timestamp) -> bool {
    since.is_some_and(|since| elapsed(since, now) > START_TIMEOUT)
}

#[cfg(test)]
mod faults;
