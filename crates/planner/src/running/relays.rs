//! The observed state of the relays' DaemonSet. Kubernetes places and replaces their pods.
//!
//! A node that is not ready runs no clients, so its relay is never waited for and never reported.

use std::collections::BTreeSet;
use std::time::Duration;

use manifest::cluster::status::{MAX_NODES_WITHOUT_RELAY, RelayStatus};
use serde_json::Value;

use crate::desired::Desired;
use crate::labels::{COMPONENT, Part, RELAYED_GROUPS, TEMPLATE_HASH, annotation, template_hash};
use crate::object::Kind;
use crate::observed::{ObservedObject, ObservedPod};
use crate::running::members::child;
use crate::time::elapsed;

/// How long a relay may take to start before that is a fault. Every new node lacks one for a moment.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// The DaemonSet and its pods.
pub(crate) struct ObservedRelays<'a> {
    desired: &'a Desired<'a>,
    set: &'a ObservedObject,
    /// Without those that are terminating.
    pods: Vec<&'a ObservedPod>,
}

impl<'a> ObservedRelays<'a> {
    /// Returns the relays, if their DaemonSet exists.
    pub(crate) fn of(desired: &'a Desired<'a>) -> Option<ObservedRelays<'a>> {
        let set = child(desired, Kind::DaemonSet, &desired.names.relays()).filter(|set| !set.deleting)?;
        let is_relay = |pod: &&ObservedPod| {
            !pod.terminating && pod.labels.get(COMPONENT).is_some_and(|role| role == Part::Relays.component())
        };
        Some(ObservedRelays { desired, set, pods: desired.observed.pods.iter().filter(is_relay).collect() })
    }

    /// Returns the index below which the template serves broker groups.
    pub(crate) fn groups(&self) -> u32 {
        let annotated = annotation(&self.set.json["spec"]["template"], RELAYED_GROUPS);
        annotated.and_then(|groups| groups.parse().ok()).unwrap_or(0)
    }

    /// Whether every running node that should have a relay has a ready one, and all serve the broker group.
    pub(crate) fn serve(&self, group: u32) -> bool {
        let has_group = |pod: &ObservedPod| {
            pod.annotations.get(RELAYED_GROUPS).and_then(|groups| groups.parse().ok()) > Some(group)
        };
        let is_complete = self.is_settled() && self.uncreated() == 0 && self.unready().next().is_none();

        is_complete && self.running().next().is_some() && self.running().all(has_group)
    }

    /// Describes the progress of a rolling update, if one is running.
    pub(crate) fn rollout(&self) -> Option<String> {
        let name = self.desired.names.relays();
        if !self.is_settled() {
            return Some(format!("Kubernetes has not yet acted on the change to DaemonSet {name}"));
        }

        let is_current = |pod: &&ObservedPod| {
            pod.annotations.get(TEMPLATE_HASH).map(String::as_str) == template_hash(&self.set.json)
        };
        let updated = self.running().filter(is_current).count();
        let all = self.running().count();
        (updated < all).then(|| format!("{updated} of {all} pods of DaemonSet {name} are up to date"))
    }

    /// Describes why some node lacks a relay that it should have had for a while.
    pub(crate) fn shortage(&self) -> Option<String> {
        let is_overdue = |since| elapsed(since, self.desired.now) >= START_TIMEOUT;

        let late = self.unready().find(|pod| pod.ready_since.or(pod.created).is_some_and(is_overdue));
        if let Some(pod) = late {
            let place = pod.node.as_ref().map(|node| format!(" on node {node}")).unwrap_or_default();
            let causes = pod.failure_reason.iter().chain(&pod.scheduler_message);
            let why: String = causes.map(|cause| format!(": {cause}")).collect();
            return Some(format!("relay {}{place} is not ready{why}", pod.name));
        }

        let name = self.desired.names.relays();
        (self.uncreated() > 0 && self.set.created.is_some_and(is_overdue)).then(|| {
            format!(
                "DaemonSet {name} lacks {} of its {} pods; its events say why (kubectl describe daemonset {name})",
                self.uncreated(),
                self.wanted()
            )
        })
    }

    pub(crate) fn status(&self) -> RelayStatus {
        let served = self.served_nodes();
        let known = self.desired.observed.nodes.known().into_iter().flatten();
        let running = known.filter(|(_, node)| !node.not_ready).map(|(name, _)| name);
        let with_pod = self.running().filter_map(|pod| pod.node.as_ref());
        let nodes: BTreeSet<&String> =
            running.chain(with_pod).filter(|node| !served.contains(node)).collect();

        RelayStatus {
            replicas: i32::try_from(self.wanted()).unwrap_or(i32::MAX),
            ready: i32::try_from(self.number("/status/numberReady")).unwrap_or(i32::MAX),
            nodes_without_relay: nodes.into_iter().take(MAX_NODES_WITHOUT_RELAY).cloned().collect(),
        }
    }

    /// Returns the pods that are not on a lost node.
    fn running(&self) -> impl Iterator<Item = &'a ObservedPod> {
        let nodes = self.desired.observed.nodes.known();
        let is_lost = move |pod: &ObservedPod| {
            let node = nodes.zip(pod.node.as_ref()).and_then(|(nodes, name)| nodes.get(name));
            node.is_some_and(|node| node.not_ready)
        };
        self.pods.iter().copied().filter(move |pod| !is_lost(pod))
    }

    /// Returns the pods that are not ready, except those that are about to replace a ready one on their node.
    fn unready(&self) -> impl Iterator<Item = &'a ObservedPod> {
        let served = self.served_nodes();
        self.running()
            .filter(move |pod| !pod.ready && pod.node.as_ref().is_none_or(|node| !served.contains(node)))
    }

    fn served_nodes(&self) -> BTreeSet<&'a String> {
        self.pods.iter().filter(|pod| pod.ready).filter_map(|pod| pod.node.as_ref()).collect()
    }

    /// Returns the number of nodes for which Kubernetes has not created a pod.
    fn uncreated(&self) -> u64 {
        self.wanted().saturating_sub(self.number("/status/currentNumberScheduled"))
    }

    fn wanted(&self) -> u64 {
        self.number("/status/desiredNumberScheduled")
    }

    fn is_settled(&self) -> bool {
        self.number("/status/observedGeneration") >= self.number("/metadata/generation")
    }

    fn number(&self, path: &str) -> u64 {
        self.set.json.pointer(path).and_then(Value::as_u64).unwrap_or(0)
    }
}
