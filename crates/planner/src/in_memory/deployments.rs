//! The simulated Deployment and DaemonSet controllers. Unlike the real ones, they number pods and replace each in place,
//! because under `gantry up` the new pod needs the old one's port.

use serde_json::{Value, json};

use super::{Kubernetes, WorkloadChanges};
use crate::labels::{TEMPLATE_HASH, template_hash};
use crate::object::Kind;
use crate::observed::ObservedPod;

impl Kubernetes {
    pub(super) fn run_deployments(&mut self, changes: &mut WorkloadChanges) {
        for (name, json) in self.workloads(Kind::Deployment) {
            let replicas =
                json["spec"]["replicas"].as_u64().and_then(|count| count.try_into().ok()).unwrap_or(0);
            self.add_pods(&name.name, &json, replicas, changes);
            changes.changed |= terminate_pods(self.selected_by(&json), &json, replicas);
            let status = status(&self.selected_by(&json), &json);
            self.set_status(&name, status, changes);
        }
    }

    /// There are no nodes here, so a DaemonSet keeps the number of pods that its status has, or gets one.
    pub(super) fn run_daemon_sets(&mut self, changes: &mut WorkloadChanges) {
        for (name, json) in self.workloads(Kind::DaemonSet) {
            let scheduled = json["status"]["desiredNumberScheduled"].as_u64();
            let nodes = scheduled.and_then(|count| count.try_into().ok()).unwrap_or(1);
            self.add_pods(&name.name, &json, nodes, changes);
            changes.changed |= terminate_pods(self.selected_by(&json), &json, nodes);

            let pods = self.selected_by(&json);
            let status = json!({
                "observedGeneration": json["metadata"]["generation"],
                "desiredNumberScheduled": nodes,
                "currentNumberScheduled": pods.len().min(nodes),
                "numberReady": pods.iter().filter(|pod| serves(pod)).count(),
            });
            self.set_status(&name, status, changes);
        }
    }

    /// Returns the pods of a Deployment or DaemonSet, ordered by number.
    pub(super) fn selected_by(&mut self, deployment: &Value) -> Vec<&mut ObservedPod> {
        let Some(selector) = deployment["spec"]["selector"]["matchLabels"].as_object() else {
            return Vec::new();
        };
        let matches = |pod: &ObservedPod| {
            selector.iter().all(|(key, value)| pod.labels.get(key).is_some_and(|has| value == has))
        };
        let mut pods: Vec<_> = self.pods.values_mut().filter(|pod| matches(pod)).collect();
        pods.sort_by_key(|pod| pod.name.len());
        pods
    }

    fn add_pods(&mut self, deployment: &str, json: &Value, replicas: usize, changes: &mut WorkloadChanges) {
        let missing = replicas.saturating_sub(self.selected_by(json).len());
        let names = (0..replicas).map(|ordinal| format!("{deployment}-{ordinal}"));
        let free: Vec<String> = names.filter(|name| !self.pods.contains_key(name)).take(missing).collect();
        for name in free {
            self.create_pod(name, json, changes);
        }
    }
}

/// Terminates surplus pods, outdated pods that are not ready, and one outdated ready pod if all pods are ready. Returns
/// whether it terminated any.
fn terminate_pods(pods: Vec<&mut ObservedPod>, deployment: &Value, replicas: usize) -> bool {
    let all_serve = pods.iter().all(|pod| serves(pod));
    let mut terminated = false;
    for (index, pod) in pods.into_iter().filter(|pod| !pod.terminating).enumerate() {
        let can_terminate = !pod.ready || (all_serve && !terminated);
        pod.terminating = index >= replicas || (can_terminate && !is_current(pod, deployment));
        terminated |= pod.terminating;
    }
    terminated
}

fn status(pods: &[&mut ObservedPod], deployment: &Value) -> Value {
    json!({
        "observedGeneration": deployment["metadata"]["generation"],
        "replicas": pods.len(),
        "updatedReplicas": pods.iter().filter(|pod| is_current(pod, deployment)).count(),
        "readyReplicas": pods.iter().filter(|pod| serves(pod)).count(),
    })
}

fn serves(pod: &ObservedPod) -> bool {
    pod.ready && !pod.terminating
}

fn is_current(pod: &ObservedPod, deployment: &Value) -> bool {
    pod.annotations.get(TEMPLATE_HASH).map(String::as_str) == template_hash(deployment)
}
