//! Dry run: executes plans against a simulated cluster, repeatedly, until no steps remain.
//!
//! The simulation is optimistic: writes succeed, pods start, members respond and consumers read everything. A pod that
//! is failing at the start keeps failing until it is recreated.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use manifest::Validated;

use crate::build::broker_services::can_turn;
use crate::conditions::security::gaps;
use crate::facts::{Answer, ClusterFacts, Facts, NodeFacts, OperatorSettings, StorageClassFacts};
use crate::labels::APPROVE;
use crate::plan;
use crate::plan::scale_in::elapsed;
use crate::step::{Action, MIGRATES, Step, Waiting};
use stage::Stage;

mod controllers;
mod stage;

/// Time between two looks.
const LOOK: Duration = Duration::from_secs(5);
/// The longest time between two looks when only time has to pass, shorter than any window of restarts that makes sense.
const LONGEST_LOOK: Duration = Duration::from_secs(600);
/// When a rehearsal is given up: a window of restarts may be a week away.
const LONGEST: Duration = Duration::from_secs(14 * 86_400);
/// The same when something does not run: it will not mend by waiting.
const LONGEST_WHILE_STUCK: Duration = Duration::from_secs(900);
/// No cluster needs more; the bound is there against going round in circles.
const MOST_LOOKS: usize = 20_000;
/// A member that has not been ready for so long is taken not to start at all.
pub(crate) const SLOWEST_START: Duration = Duration::from_secs(120);

/// The result of a dry run.
#[derive(Debug, Clone, Default)]
pub struct Rehearsal {
    /// Executed steps and waits, in order.
    pub moments: Vec<Moment>,
    /// Write pauses of broker groups, in order of their start.
    pub pauses: Vec<Pause>,
    /// Waits that remain at the end: they need an administrator, or they timed out.
    pub waiting: Vec<Waiting>,
    /// Limitations of failover, TLS and access control in this cluster.
    pub limits: Vec<String>,
    /// The observed state at the end.
    pub after: Facts,
}

/// An entry in the timeline of a dry run.
#[derive(Debug, Clone, PartialEq)]
pub enum Moment {
    Step(Step),
    /// A wait, recorded only when it first appears.
    Waits(Waiting),
}

/// A period in which a writable group does not accept messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pause {
    pub group: u32,
    /// The pods whose restarts block writes during the pause.
    pub restarts: Vec<String>,
    /// Whether another group is writable throughout, so that producers can use it.
    pub others_take: bool,
    /// Whether the group becomes writable again.
    pub ends: bool,
}

/// Returns the observed state of a cluster that was created from this manifest and has converged.
pub fn settled(validated: &Validated, operator: &OperatorSettings, now: Timestamp) -> Facts {
    rehearse(validated, &new_cluster(validated, operator), now).after
}

/// Returns the observed state of a Kubernetes that contains only the `RocketMQCluster` object.
pub fn new_cluster(validated: &Validated, operator: &OperatorSettings) -> Facts {
    let node = NodeFacts {
        external_ip: Some("198.51.100.1".to_owned()),
        internal_ip: Some("192.0.2.1".to_owned()),
        ..NodeFacts::default()
    };
    let class = StorageClassFacts { can_expand: true, is_default: true };
    Facts {
        operator: operator.clone(),
        cluster: ClusterFacts {
            name: validated.name().to_owned(),
            namespace: validated.cluster().metadata.namespace.clone().unwrap_or_else(|| "default".to_owned()),
            uid: "rehearsal".to_owned(),
            resource_version: "1".to_owned(),
            generation: 1,
            annotations: validated.cluster().metadata.annotations.clone().unwrap_or_default(),
            ..ClusterFacts::default()
        },
        nodes: Answer::Known(BTreeMap::from([(stage::NODE.to_owned(), node)])),
        storage_classes: Answer::Known(BTreeMap::from([(stage::STORAGE_CLASS.to_owned(), class)])),
        ..Facts::default()
    }
}

/// Plans and takes steps until nothing is left, beginning with these facts.
pub fn rehearse(validated: &Validated, facts: &Facts, now: Timestamp) -> Rehearsal {
    let mut stage = Stage::new(validated, facts.clone(), now);
    let mut notes = Notes::default();
    let mut idle = Duration::ZERO;
    let mut look = LOOK;
    for _ in 0..MOST_LOOKS {
        stage.tick();
        let plan = plan(validated, &stage.facts(), stage.now);
        notes.look_at(&stage, &plan.steps, &plan.waiting);
        let nothing = plan.steps.is_empty() && !stage.is_about_to_change();
        let approval = plan.waiting.iter().any(|waiting| waiting.reason == "AwaitingApproval");
        let rollout = plan.status.rollout.as_ref().map(|rollout| rollout.id.clone());
        for step in &plan.steps {
            stage.take(step);
        }
        if !plan.steps.iter().any(|step| matches!(step.action, Action::RecordStatus(_))) {
            stage.world.cluster.status = plan.status;
        }
        notes.waiting = plan.waiting;
        if !nothing {
            (idle, look) = (Duration::ZERO, LOOK);
        } else if approval && let Some(id) = rollout {
            // Told as something that a person has to do; what comes after it is worth telling too.
            stage.world.cluster.annotations.insert(APPROVE.to_owned(), id);
        } else if notes.waiting.iter().all(|waiting| waiting.blocked) {
            break;
        } else {
            idle += look;
            // What depends on an object that cannot be created waits as long as the collision lasts.
            let collides = notes.waiting.iter().any(|waiting| waiting.reason == "NameCollision");
            let longest = if stage.is_stuck() || collides { LONGEST_WHILE_STUCK } else { LONGEST };
            if idle > longest {
                break;
            }
            look = (look * 2).min(LONGEST_LOOK);
        }
        stage.pass(look);
    }
    let gaps = gaps(&validated.cluster().spec).unwrap_or_default();
    Rehearsal { limits: [limits(validated), gaps].concat(), ..notes.finish(stage) }
}

fn limits(validated: &Validated) -> Vec<String> {
    let effective = manifest::resolve(validated);
    let Some(controllers) = effective.controllers else { return Vec::new() };
    let listeners = validated.cluster().spec.listeners.iter().filter(|listener| !can_turn(listener));
    let of_listeners = listeners.map(|listener| {
        format!(
            "addresses of listener {} ({:?}) cannot be turned: when a master's pod or node is lost, its clients wait up to 30 s \
             for new routes",
            listener.name, listener.kind
        )
    });
    let of_floor = match controllers.min_in_sync_replicas {
        floor if floor == effective.brokers.replicas_per_group => Some(
            "minInSyncReplicas equals replicasPerGroup: a group takes no messages while any member is away",
        ),
        1 => Some("minInSyncReplicas is 1: a master that has lost its slaves acknowledges what only it has"),
        _ => None,
    };
    let alone = (controllers.replicas == 1)
        .then_some("there is one controller: while it is away no master is replaced");
    of_listeners.chain(of_floor.into_iter().chain(alone).map(str::to_owned)).collect()
}

/// Collects the timeline and the write pauses of a dry run.
#[derive(Default)]
struct Notes {
    moments: Vec<Moment>,
    told: BTreeSet<Waiting>,
    /// Groups that were writable at the previous reconcile.
    taking: BTreeSet<u32>,
    /// Index in `pauses` of each group's ongoing pause.
    open: BTreeMap<u32, usize>,
    pauses: Vec<Pause>,
    waiting: Vec<Waiting>,
}

impl Notes {
    fn look_at(&mut self, stage: &Stage, steps: &[Step], waiting: &[Waiting]) {
        self.look_at_groups(stage, steps);
        for waiting in waiting {
            if self.told.insert(without_numbers(waiting)) {
                self.moments.push(Moment::Waits(waiting.clone()));
            }
        }
        self.moments.extend(steps.iter().cloned().map(Moment::Step));
    }

    fn look_at_groups(&mut self, stage: &Stage, steps: &[Step]) {
        let taking = stage.groups_that_take();
        let restarting = |group: u32| {
            steps.iter().find_map(|step| match &step.action {
                Action::Evict { pod, .. } | Action::DeletePod { pod, .. } if stage.waits_for(group, pod) => {
                    Some(pod.clone())
                }
                Action::Apply { .. } if step.event == Some(MIGRATES) => stage.stopped_by(group, &step.action),
                _ => None,
            })
        };
        // A group stops accepting writes if it restarts in this reconcile or became unwritable since the previous one.
        let stops: BTreeSet<u32> = self
            .taking
            .iter()
            .copied()
            .filter(|group| !taking.contains(group) || restarting(*group).is_some())
            .collect();
        for group in &stops {
            if !self.open.contains_key(group) && stage.is_active(*group) {
                self.open.insert(*group, self.pauses.len());
                self.pauses.push(Pause {
                    group: *group,
                    restarts: Vec::new(),
                    others_take: true,
                    ends: false,
                });
            }
        }
        for (group, place) in self.open.clone() {
            let pause = &mut self.pauses[place];
            pause.restarts.extend(restarting(group));
            let resumed = taking.contains(&group) && restarting(group).is_none() && !stops.contains(&group);
            if resumed {
                pause.ends = true;
                self.open.remove(&group);
            } else {
                pause.others_take &= taking.iter().any(|other| *other != group && !stops.contains(other));
            }
        }
        self.taking = taking;
    }

    fn finish(self, stage: Stage) -> Rehearsal {
        Rehearsal {
            moments: self.moments,
            pauses: self.pauses,
            waiting: self.waiting,
            limits: Vec::new(),
            after: stage.facts(),
        }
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
fn is_slow(since: Option<Timestamp>, now: Timestamp) -> bool {
    since.is_some_and(|since| elapsed(since, now) > SLOWEST_START)
}

#[cfg(test)]
mod faults;
