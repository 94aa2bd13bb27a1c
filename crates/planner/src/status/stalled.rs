//! Detects failures that waiting does not fix, root cause first: a write that fails, a volume that cannot be
//! provisioned, a pod that fails, a pod that Kubernetes does not create.
//!
//! These also occur briefly in normal operation. The `Stuck` condition records when a cause appeared. After a minute,
//! the cause replaces condition reasons that only indicate progress.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::status::Condition;

use crate::decisions::volumes::{ExistingVolumes, for_controller_storage};
use crate::desired::Desired;
use crate::observed::{ObservedPod, ObservedPvc};
use crate::running::deployments::{ObservedDeployment, deployments};
use crate::running::members::{ObservedGroup, ObservedMembers, ObservedWorkload};
use crate::running::volumes::VolumeNode;
use crate::status::condition_state::state;
use crate::step::{WaitReason, Waiting};
use crate::time::elapsed;

/// The condition type. Other conditions use it as a reason prefix.
pub(crate) const STUCK: &str = "Stuck";
/// How long a cause must persist before the cluster is reported as stuck.
const STUCK_AFTER: Duration = Duration::from_secs(60);
/// Maximum length of a condition reason.
const MAX_REASON_CHARS: usize = 63;
/// Reasons that only indicate an operation in progress.
const IN_PROGRESS_REASONS: [&str; 6] =
    ["Creating", "Migrating", "Restoring", "RollingOut", "ScalingOut", "Upgrading"];

/// A failure that waiting does not fix.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Cause {
    reason: &'static str,
    /// One-word cause, from Kubernetes if it provides one.
    detail: String,
    message: String,
}

/// Returns the first cause, if there is any.
pub(crate) fn find(desired: &Desired, observed: &ObservedMembers, waiting: &[Waiting]) -> Option<Cause> {
    if let Some(failure) = waiting.iter().find(|waiting| waiting.reason == WaitReason::WriteFailed) {
        return Some(Cause {
            reason: failure.reason.as_str(),
            detail: failure.reason.to_string(),
            message: failure.message.clone(),
        });
    }
    if desired.spec().stopped || desired.is_paused() || desired.observed.cluster.deleting {
        return None;
    }

    let groups = || observed.groups.values();
    let workloads = || {
        [&observed.name_servers, &observed.controllers.workload]
            .into_iter()
            .chain(groups().map(|group| &group.workload))
    };
    let volume = |group: &ObservedGroup| {
        let existing = ExistingVolumes::of(desired, group);
        group.claims.values().filter(|claim| claim.unbound).find_map(|claim| no_volume(claim, &existing))
    };

    groups()
        .find_map(volume)
        .or_else(|| {
            volume(&observed.controllers)
                .map(|cause| Cause { message: for_controller_storage(&cause.message), ..cause })
        })
        .or_else(|| {
            workloads().flat_map(|workload| workload.pods.values()).find_map(|pod| of_member(desired, pod))
        })
        .or_else(|| workloads().find_map(no_pod))
        .or_else(|| deployments(desired).find_map(|observed| of_deployment(&observed)))
}

fn of_deployment(observed: &ObservedDeployment) -> Option<Cause> {
    let rejected =
        || Some(Cause { reason: "NoPod", detail: "NoPod".to_owned(), message: observed.replica_failure()? });
    observed.pods.iter().find_map(|pod| does_not_run(pod)).or_else(rejected)
}

fn no_volume(claim: &ObservedPvc, existing: &ExistingVolumes) -> Option<Cause> {
    let class = claim.storage_class.as_deref().filter(|class| !class.is_empty());
    let message = match class {
        Some(class) if existing.lacks_class(class) => format!(
            "volume claim {} waits for storage class {class}, which does not exist; correct \
             spec.brokers.storage.storageClassName, or create the class",
            claim.name
        ),
        None if existing.lacks_default() => format!(
            "volume claim {} names no storage class, and Kubernetes has no default one; set \
             spec.brokers.storage.storageClassName",
            claim.name
        ),
        _ => return None,
    };
    Some(Cause { reason: "NoVolume", detail: "NoStorageClass".to_owned(), message })
}

/// Like [`does_not_run`], and says so if the pod's volume may be on a deleted node.
fn of_member(desired: &Desired, pod: &ObservedPod) -> Option<Cause> {
    let mut cause = does_not_run(pod)?;
    let claim = desired.observed.claims.iter().find(|claim| claim.name == pod.claim());
    if claim.is_some_and(|claim| desired.volume_node(claim) == VolumeNode::Unknown) {
        // First, because the scheduler's message may be longer than a condition's.
        cause.message = format!(
            "the operator does not know whether the node of the volume of {} still exists, and replaces nothing: it \
             needs to read nodes and PersistentVolumes (rbac.nodes and rbac.storage of its chart); {}",
            pod.claim(),
            cause.message
        );
    }
    Some(cause)
}

fn does_not_run(pod: &ObservedPod) -> Option<Cause> {
    let failure_reason = pod.failure_reason.as_ref().filter(|_| !pod.ready && !pod.terminating)?;
    let why = pod.scheduler_message.as_ref().map(|why| format!(": {why}")).unwrap_or_default();
    let message = format!("{} does not run: {failure_reason}{why}", pod.name);
    Some(Cause { reason: "PodDoesNotRun", detail: failure_reason.clone(), message })
}

fn no_pod(workload: &ObservedWorkload) -> Option<Cause> {
    let set = workload.set.filter(|set| set.settled && !set.object.deleting)?;
    let name = set.object.json.pointer("/metadata/name")?.as_str()?;
    let missing = (0..set.replicas).find(|ordinal| !workload.pods.contains_key(ordinal))?;
    let message = format!(
        "{name}-{missing} is missing: Kubernetes does not let StatefulSet {name} create it, because of a quota, a policy, its \
         template or a PriorityClass; its events say why (kubectl describe statefulset {name})"
    );
    Some(Cause { reason: "NoPod", detail: "NoPod".to_owned(), message })
}

impl Cause {
    /// Adds the `Stuck` condition. If the cause is persistent, it also replaces in-progress reasons of `Ready` and
    /// `Progressing`.
    pub(crate) fn add_to_conditions(&self, desired: &Desired, conditions: &mut Vec<Condition>) {
        let is_persistent = self.is_persistent(desired);
        let status = if is_persistent { "True" } else { "False" };
        let stuck = state(status, self.reason, &self.message).into_condition(
            STUCK,
            &desired.observed.cluster,
            desired.now,
        );

        let reason: String = format!("{STUCK}:{}", self.detail).chars().take(MAX_REASON_CHARS).collect();
        for condition in conditions.iter_mut().filter(|_| is_persistent) {
            if ["Ready", "Progressing"].contains(&condition.kind.as_str())
                && IN_PROGRESS_REASONS.contains(&condition.reason.as_str())
            {
                condition.reason = reason.clone();
                condition.message = stuck.message.clone();
            }
        }

        conditions.push(stuck);
    }

    /// Returns the cause as a blocking wait, if it is persistent.
    pub(crate) fn waiting(&self, desired: &Desired) -> Option<Waiting> {
        self.is_persistent(desired).then(|| Waiting::blocked(WaitReason::Stuck, &self.message))
    }

    /// Whether this or another cause has been present for at least [`STUCK_AFTER`].
    fn is_persistent(&self, desired: &Desired) -> bool {
        desired.observed.cluster.condition(STUCK).is_some_and(|before| {
            let since = before.last_transition_time.parse::<Timestamp>();
            before.status == "True" || since.is_ok_and(|since| elapsed(since, desired.now) >= STUCK_AFTER)
        })
    }
}
