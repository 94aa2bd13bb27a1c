//! Detects failures that waiting does not fix, root cause first: a volume that cannot be provisioned, a pod that fails,
//! a pod that Kubernetes does not create.
//!
//! These also occur briefly in normal operation. The `Stuck` condition records when a cause appeared. After a minute,
//! the cause replaces condition reasons that only indicate progress.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::status::Condition;

use crate::conditions::LONGEST_MESSAGE;
use crate::desired::Desired;
use crate::facts::{ClaimFacts, PodFacts};
use crate::plan::controllers::of_controllers;
use crate::plan::scale_in::elapsed;
use crate::plan::volumes::There;
use crate::seen::{Seen, SeenGroup, SeenRole};
use crate::stateless::{SeenDeployment, deployments};
use crate::step::Waiting;

/// The condition type. Other conditions use it as a reason prefix.
pub(crate) const STUCK: &str = "Stuck";
/// How long a cause must persist before the cluster is reported as stuck.
const PATIENCE: Duration = Duration::from_secs(60);
/// Maximum length of a condition reason.
const LONGEST_REASON: usize = 63;
/// Reasons that only indicate an operation in progress.
const SLOW: [&str; 5] = ["Creating", "Migrating", "RollingOut", "ScalingOut", "Upgrading"];

/// A failure that waiting does not fix.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Cause {
    reason: &'static str,
    /// One-word cause, from Kubernetes if it provides one.
    word: String,
    message: String,
}

/// Returns the first cause, if there is any.
pub(crate) fn find(desired: &Desired, seen: &Seen) -> Option<Cause> {
    if desired.spec().stopped || desired.is_paused() || desired.facts.cluster.deleting {
        return None;
    }
    let groups = || seen.groups.values();
    let roles =
        || [&seen.name_servers, &seen.controllers.role].into_iter().chain(groups().map(|group| &group.role));
    let volume = |group: &SeenGroup| {
        let there = There::of(desired, group);
        group.claims.values().filter(|claim| claim.unbound).find_map(|claim| no_volume(claim, &there))
    };
    groups()
        .find_map(volume)
        .or_else(|| {
            volume(&seen.controllers).map(|cause| Cause { message: of_controllers(&cause.message), ..cause })
        })
        .or_else(|| roles().flat_map(|role| role.pods.values()).find_map(|pod| does_not_run(pod)))
        .or_else(|| roles().find_map(no_pod))
        .or_else(|| deployments(desired).find_map(|seen| of_deployment(&seen)))
}

fn of_deployment(seen: &SeenDeployment) -> Option<Cause> {
    let refused = || Some(Cause { reason: "NoPod", word: "NoPod".to_owned(), message: seen.refusal()? });
    seen.pods.iter().find_map(|pod| does_not_run(pod)).or_else(refused)
}

fn no_volume(claim: &ClaimFacts, there: &There) -> Option<Cause> {
    let class = claim.storage_class.as_deref().filter(|class| !class.is_empty());
    let message = match class {
        Some(class) if there.lacks_class(class) => format!(
            "volume claim {} waits for storage class {class}, which does not exist; correct \
             spec.brokers.storage.storageClassName, or make the class",
            claim.name
        ),
        None if there.lacks_default() => format!(
            "volume claim {} names no storage class, and Kubernetes has no default one; set \
             spec.brokers.storage.storageClassName",
            claim.name
        ),
        _ => return None,
    };
    Some(Cause { reason: "NoVolume", word: "NoStorageClass".to_owned(), message })
}

fn does_not_run(pod: &PodFacts) -> Option<Cause> {
    let trouble = pod.trouble.as_ref().filter(|_| !pod.ready && !pod.terminating)?;
    let why = pod.why.as_ref().map(|why| format!(": {why}")).unwrap_or_default();
    let message = format!("{} does not run: {trouble}{why}", pod.name);
    Some(Cause { reason: "PodDoesNotRun", word: trouble.clone(), message })
}

fn no_pod(role: &SeenRole) -> Option<Cause> {
    let set = role.set.filter(|set| set.settled && !set.observed.deleting)?;
    let name = set.observed.json.pointer("/metadata/name")?.as_str()?;
    let missing = (0..set.replicas).find(|ordinal| !role.pods.contains_key(ordinal))?;
    let message = format!(
        "{name}-{missing} is not there: Kubernetes does not let StatefulSet {name} make it, because of a quota, a policy, its \
         template or a PriorityClass; its events say why (kubectl describe statefulset {name})"
    );
    Some(Cause { reason: "NoPod", word: "NoPod".to_owned(), message })
}

impl Cause {
    /// Adds the condition, and says the cause where something only takes long, if it is one for long enough.
    pub(crate) fn tell(&self, desired: &Desired, conditions: &mut Vec<Condition>) {
        let lasts = self.lasts(desired);
        let before = desired.facts.cluster.status.conditions.iter().find(|known| known.kind == STUCK);
        let status = if lasts { "True" } else { "False" };
        let same = before.filter(|before| before.status == status);
        let message: String = self.message.chars().take(LONGEST_MESSAGE).collect();
        let reason: String = format!("{STUCK}:{}", self.word).chars().take(LONGEST_REASON).collect();
        for condition in conditions.iter_mut().filter(|_| lasts) {
            if ["Ready", "Progressing"].contains(&condition.kind.as_str())
                && SLOW.contains(&condition.reason.as_str())
            {
                (condition.reason, condition.message) = (reason.clone(), message.clone());
            }
        }
        conditions.push(Condition {
            kind: STUCK.to_owned(),
            status: status.to_owned(),
            reason: self.reason.to_owned(),
            message,
            last_transition_time: same
                .map_or_else(|| desired.now.to_string(), |same| same.last_transition_time.clone()),
            observed_generation: Some(desired.facts.cluster.generation),
        });
    }

    /// Returns the cause as a blocking wait, if it is persistent.
    pub(crate) fn waiting(&self, desired: &Desired) -> Option<Waiting> {
        let waiting = || Waiting { reason: STUCK, message: self.message.clone(), blocked: true };
        self.lasts(desired).then(waiting)
    }

    /// Whether there has been a cause for a while, this one or another.
    fn lasts(&self, desired: &Desired) -> bool {
        let before = desired.facts.cluster.status.conditions.iter().find(|known| known.kind == STUCK);
        before.is_some_and(|before| {
            let since = before.last_transition_time.parse::<Timestamp>();
            before.status == "True" || since.is_ok_and(|since| elapsed(since, desired.now) >= PATIENCE)
        })
    }
}
