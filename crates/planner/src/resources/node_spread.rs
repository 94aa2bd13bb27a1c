//! Keeps the replicas of a broker group, and the controllers, on different nodes whenever another node can take them.
//!
//! The constraint is satisfied on one node, and ignores nodes that are drained or lost. But it would block a pod for ever
//! if its volume is tied to a sibling's node, or if the free nodes are too small. The template then lacks the constraint
//! until every pod has a node, and the waiting pod is recreated. StatefulSets replace no pod by themselves, so the
//! others keep running.

use std::time::Duration;

use manifest::cluster::{Scheduling, Spread, StorageType};
use serde_json::{Value, json};

use super::scheduling::HOST;
use crate::desired::Desired;
use crate::labels::{MAY_SHARE_NODE, Part, annotation};
use crate::names::ordinal_of;
use crate::object::Kind;
use crate::observed::ObservedPod;
use crate::running::members::{ObservedStatefulSet, child};
use crate::time::elapsed;

const CONSTRAINTS: &str = "topologySpreadConstraints";
/// Part of the scheduler's message for a node that only a spread constraint rules out.
const RULED_OUT: &str = "topology spread constraints";
/// How long a replica without a volume waits for an autoscaler to add a node. Its volume may tie it to its first node.
const WAIT_FOR_NODE: Duration = Duration::from_secs(180);

/// Returns whether a role's pods get the constraint. One on hosts that the manifest names replaces it.
pub(super) fn is_wanted(part: Part, scheduling: &Scheduling, template: &Value) -> bool {
    let mut named = template["spec"][CONSTRAINTS].as_array().into_iter().flatten();

    matches!(part, Part::Group(_) | Part::Controllers)
        && scheduling.anti_affinity() == Spread::Preferred
        && !named.any(|constraint| constraint["topologyKey"] == HOST)
}

/// Adds the constraint to a pod template, or the annotation that says that it is relaxed.
pub(super) fn add(desired: &Desired, part: Part, template: &mut Value) {
    if is_relaxed(desired, part) {
        template["metadata"]["annotations"][MAY_SHARE_NODE] = json!("true");
        return;
    }

    let mut constraints = template["spec"][CONSTRAINTS].as_array().cloned().unwrap_or_default();
    constraints.push(json!({
        "maxSkew": 1,
        "topologyKey": HOST,
        "whenUnsatisfiable": "DoNotSchedule",
        "nodeTaintsPolicy": "Honor",
        "labelSelector": { "matchLabels": desired.selector(part) },
    }));
    template["spec"][CONSTRAINTS] = json!(constraints);
}

/// Returns whether a pod waits because of a constraint that the template no longer has.
pub(crate) fn must_be_recreated(pod: &ObservedPod, template: &Value) -> bool {
    annotation(template, MAY_SHARE_NODE).is_some() && is_blocked(pod)
}

fn is_relaxed(desired: &Desired, part: Part) -> bool {
    let name = match part {
        Part::Group(group) => desired.names.group(group),
        _ => desired.names.controllers(),
    };
    let Some(set) = child(desired, Kind::StatefulSet, &name) else { return false };

    let selector = desired.selector(part);
    let replicas = ObservedStatefulSet::of(set).replicas;
    let is_replica = |pod: &&ObservedPod| {
        selector.iter().all(|(key, value)| pod.labels.get(key) == Some(value))
            && ordinal_of(&pod.name).is_some_and(|ordinal| ordinal < replicas)
    };
    let pods = desired.observed.pods.iter().filter(is_replica);

    let was_relaxed = annotation(&set.json["spec"]["template"], MAY_SHARE_NODE).is_some();
    let all_placed = pods.clone().filter(|pod| pod.node.is_some()).count() == (0..replicas).count();
    let has_blocked = pods.clone().any(|pod| is_blocked(pod) && !waits_for_node(desired, part, pod));
    has_blocked || (was_relaxed && !all_placed)
}

fn is_blocked(pod: &ObservedPod) -> bool {
    pod.is_unschedulable()
        && pod.scheduler_message.as_ref().is_some_and(|message| message.contains(RULED_OUT))
        && !pod.annotations.contains_key(MAY_SHARE_NODE)
}

/// A replica that has messages never waits: its broker group is safer with it than without it.
fn waits_for_node(desired: &Desired, part: Part, pod: &ObservedPod) -> bool {
    let needs_volume =
        part == Part::Controllers || desired.spec().brokers.storage.kind != StorageType::EmptyDir;
    let has_volume = desired.observed.claims.iter().any(|claim| claim.name == pod.claim() && !claim.unbound);
    let is_recent = pod.created.is_some_and(|created| elapsed(created, desired.now) < WAIT_FOR_NODE);

    needs_volume && !has_volume && is_recent
}
