//! Reports nodes that have been unreachable for longer than a reboot takes. Kubernetes replaces no pod of a StatefulSet
//! on such a node, and only an administrator can know that the machine is off.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::desired::Desired;
use crate::labels::POD_NAME;
use crate::observed::ObservedPod;
use crate::step::{WaitReason, Waiting};
use crate::time::elapsed;

/// Kubernetes gives up on the pods of an unreachable node after the same time, by default.
const LOST_AFTER: Duration = Duration::from_secs(300);

/// Returns one blocking wait for each lost node that has members.
pub(crate) fn report(desired: &Desired) -> Vec<Waiting> {
    let Some(nodes) = desired.observed.nodes.known() else { return Vec::new() };
    let is_stuck = |pod: &&ObservedPod| {
        let is_overdue = pod.ready_since.is_some_and(|since| elapsed(since, desired.now) >= LOST_AFTER);
        pod.labels.contains_key(POD_NAME) && !pod.ready && is_overdue
    };

    let mut lost: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for pod in desired.observed.pods.iter().filter(is_stuck) {
        let node = pod.node.as_deref().filter(|node| nodes.get(*node).is_some_and(|node| node.not_ready));
        if let Some(node) = node {
            lost.entry(node).or_default().push(&pod.name);
        }
    }

    let describe = |(node, pods): (&str, Vec<&str>)| {
        let message = format!(
            "node {node} is NotReady, and Kubernetes does not replace {}; bring it back, or make sure that it is off and \
             run kubectl delete node {node}",
            pods.join(", ")
        );
        Waiting::blocked(WaitReason::NodeLost, message)
    };
    lost.into_iter().map(describe).collect()
}
