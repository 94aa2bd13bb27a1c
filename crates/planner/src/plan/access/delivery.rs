//! Whether members have what is in the Secret. A kubelet updates a volume about once a minute, or when its pod changes.

use serde_json::json;

use crate::access::{Record, is_server};
use crate::desired::Desired;
use crate::facts::{Answer, PodFacts};
use crate::labels::REFRESHED;
use crate::plan::scale_in::elapsed;
use crate::rehearse::SLOWEST_START;
use crate::step::{Action, Step};

/// Members that have taken a revision over replace their open connections within this time.
const RECONNECT_S: i64 = 3;
/// A pod that is still behind is touched again: its kubelet may have heard of the pod before it heard of the Secret.
const TOUCH_AGAIN_S: i64 = 10;
/// From then on a member that is behind needs a person.
pub(super) const SLOW_S: i64 = 180;

pub(super) fn servers<'a>(desired: &Desired<'a>) -> impl Iterator<Item = &'a PodFacts> + use<'a> {
    desired.facts.pods.iter().filter(|pod| is_server(pod))
}

/// Returns a pod that was made before members mounted the Secret.
pub(super) fn without_mount<'a>(desired: &Desired<'a>) -> Option<&'a PodFacts> {
    servers(desired).find(|pod| !pod.mounts_access)
}

/// Returns the pods that are waited for. One that does not run is not: it starts with what the Secret holds then.
pub(super) fn behind<'a>(desired: &Desired<'a>, record: &Record) -> Vec<&'a PodFacts> {
    let starts = |pod: &PodFacts| {
        let since = pod.ready_since.or(pod.created);
        pod.trouble.is_none() && since.is_none_or(|since| elapsed(since, desired.now) < SLOWEST_START)
    };
    let is_behind = |pod: &&PodFacts| match taken_over(desired, pod) {
        Some(revision) => revision != record.revision,
        None => !pod.terminating && (pod.ready || starts(pod)),
    };
    servers(desired).filter(|_| record.delivered.is_none()).filter(is_behind).collect()
}

/// Whether the next step may rely on this revision.
pub(super) fn is_settled(desired: &Desired, record: &Record) -> bool {
    let has_rested = record.delivered.is_some_and(|at| desired.now.as_second() - at >= RECONNECT_S);
    servers(desired).next().is_none() || (has_rested && without_mount(desired).is_none())
}

/// Returns the step that has a pod's kubelet update its volumes now, if that is due.
pub(super) fn touch(desired: &Desired, record: &Record, pod: &PodFacts) -> Option<Step> {
    let now = desired.now.as_second();
    let mark = format!("{}/{}", record.revision, (now - record.revision).clamp(0, SLOW_S) / TOUCH_AGAIN_S);
    let is_due = pod.mounts_access && !pod.terminating && pod.annotations.get(REFRESHED) != Some(&mark);
    (is_due && taken_over(desired, pod).is_some()).then(|| {
        let patch = json!({ "metadata": { "annotations": { REFRESHED: mark } } });
        let reason = format!("{} gets revision {} of its Secret", pod.name, record.revision);
        Step::quiet(Action::PatchPod { pod: pod.name.clone(), uid: pod.uid.clone(), patch }, reason)
    })
}

fn taken_over(desired: &Desired, pod: &PodFacts) -> Option<i64> {
    desired.facts.mounted.get(&pod.name).and_then(Answer::known).copied()
}
