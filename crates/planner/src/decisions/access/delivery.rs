//! Tracks whether members have loaded the access Secret. The kubelet updates a volume about once a minute, or when its
//! pod changes.

use serde_json::json;

use crate::access::{Record, is_server};
use crate::desired::Desired;
use crate::labels::REFRESHED;
use crate::observed::{Observation, ObservedPod};
use crate::step::{Action, START_TIMEOUT, Step};
use crate::time::elapsed;

/// Members reconnect within this time after loading a revision.
const RECONNECT_S: i64 = 3;
/// Interval for touching a pod that is still behind. Its kubelet may have seen the pod update before the Secret update.
const TOUCH_AGAIN_S: i64 = 10;
/// A member that is still behind after this time needs an administrator.
pub(super) const DELIVERY_TIMEOUT_S: i64 = 180;

pub(super) fn servers<'a>(desired: &Desired<'a>) -> impl Iterator<Item = &'a ObservedPod> + use<'a> {
    desired.observed.pods.iter().filter(|pod| is_server(pod))
}

/// Returns the pods that have not loaded the revision yet. Failing pods are skipped, because they load the current
/// Secret when they start.
pub(super) fn behind<'a>(desired: &Desired<'a>, record: &Record) -> Vec<&'a ObservedPod> {
    let starts = |pod: &ObservedPod| {
        let since = pod.ready_since.or(pod.created);
        pod.failure_reason.is_none() && since.is_none_or(|since| elapsed(since, desired.now) < START_TIMEOUT)
    };
    let is_behind = |pod: &&ObservedPod| match loaded_revision(desired, pod) {
        Some(revision) => revision != record.revision,
        None => !pod.terminating && (pod.ready || starts(pod)),
    };
    servers(desired).filter(|_| record.delivered.is_none()).filter(is_behind).collect()
}

/// Whether the next step may rely on this revision.
pub(super) fn is_settled(desired: &Desired, record: &Record) -> bool {
    let has_reconnected = record.delivered.is_some_and(|at| desired.now.as_second() - at >= RECONNECT_S);
    servers(desired).next().is_none() || has_reconnected
}

/// Returns a step that annotates a pod so that its kubelet refreshes its volumes, if that is due.
pub(super) fn touch(desired: &Desired, record: &Record, pod: &ObservedPod) -> Option<Step> {
    let now = desired.now.as_second();
    let mark = format!(
        "{}/{}",
        record.revision,
        (now - record.revision).clamp(0, DELIVERY_TIMEOUT_S) / TOUCH_AGAIN_S
    );

    let is_due = !pod.terminating && pod.annotations.get(REFRESHED) != Some(&mark);
    (is_due && loaded_revision(desired, pod).is_some()).then(|| {
        let patch = json!({ "metadata": { "annotations": { REFRESHED: mark } } });
        let reason = format!("{} gets revision {} of its Secret", pod.name, record.revision);
        Step::non_disruptive(Action::PatchPod { pod: pod.name.clone(), uid: pod.uid.clone(), patch }, reason)
    })
}

fn loaded_revision(desired: &Desired, pod: &ObservedPod) -> Option<i64> {
    desired.observed.mounted.get(&pod.name).and_then(Observation::known).copied()
}
