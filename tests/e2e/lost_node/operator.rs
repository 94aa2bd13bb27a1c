//! Stops the operator, and chooses the nodes of its leader and its standby.

use serde_json::Value;

use crate::cluster::{LONG, is_ready, pod_name};
use crate::install::SYSTEM;
use crate::kube::{Kube, until};

/// The chart's default.
const REPLICAS: usize = 2;

/// Gives the operator its usual replicas when it is dropped, also after a panic.
pub struct Restore<'a>(pub &'a Kube);

impl Drop for Restore<'_> {
    fn drop(&mut self) {
        let scaled = self.0.kubectl().args(scale_command(REPLICAS).split(' ')).output();
        assert!(
            scaled.is_ok_and(|output| output.status.success()) || std::thread::panicking(),
            "the operator was not started again"
        );
    }
}

/// Scales the operator to zero, and waits until its pods are gone.
pub fn stop(kube: &Kube) -> Restore<'_> {
    let restore = Restore(kube);
    scale(kube, 0);
    restore
}

/// Restarts the operator with its leader and its standby on these nodes.
pub fn run_on(kube: &Kube, leaders_node: u32, standbys_node: u32) {
    scale(kube, 0);
    add_replica(kube, leaders_node);
    until("the only operator leads", LONG, || {
        let path = format!("/apis/coordination.k8s.io/v1/namespaces/{SYSTEM}/leases/gantry-operator");
        let lease = kube.get(&path).unwrap_or_default();
        let holder = lease["spec"]["holderIdentity"].as_str().unwrap_or_default();
        let leads = pods(kube).iter().any(|pod| holder.starts_with(pod_name(pod)));
        leads.then_some(()).ok_or_else(|| lease["spec"].to_string())
    });
    add_replica(kube, standbys_node);
}

/// A node selector would apply to both replicas, so the other nodes are tainted meanwhile. A cordon would make the operator
/// move the masters.
fn add_replica(kube: &Kube, node: u32) {
    let others = (1..=super::TABLE_NODES).filter(|other| *other != node);
    let names = Vec::from_iter(others.map(|other| format!("node{other}")));
    let _taint = kube.taint(&names.join(" "));
    scale(kube, pods(kube).len() + 1);
}

fn scale(kube: &Kube, replicas: usize) {
    kube.ctl(&scale_command(replicas));
    until(&format!("the operator has {replicas} pods, all ready"), LONG, || {
        let pods = pods(kube);
        let is_done = pods.len() == replicas && pods.iter().all(is_ready);
        is_done.then_some(()).ok_or_else(|| format!("it has {:?}", Vec::from_iter(pods.iter().map(pod_name))))
    });
}

fn scale_command(replicas: usize) -> String {
    format!("scale -n {SYSTEM} deployment/gantry-operator --replicas={replicas}")
}

fn pods(kube: &Kube) -> Vec<Value> {
    kube.list(&format!(
        "/api/v1/namespaces/{SYSTEM}/pods?labelSelector=app.kubernetes.io/instance=gantry-operator"
    ))
}
