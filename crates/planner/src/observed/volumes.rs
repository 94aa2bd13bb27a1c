//! Finds out whether a member's volume is on a node that no longer exists.
//!
//! Kubernetes leaves the claim of such a volume `Bound`, and its pod `Pending`. Only the volume's node affinity shows
//! the cause. A volume that is tied to a zone is never lost in this way, because the zone may get a node again.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::{Node, NodeSelectorRequirement, NodeSelectorTerm, PersistentVolume};

use crate::desired::Desired;
use crate::names::DATA;
use crate::observed::{ObservedPod, ObservedPvc};

/// The last words of the labels that identify one node, such as `kubernetes.io/hostname`, `topology.topolvm.io/node`
/// and `openebs.io/nodeid`.
const NODE_LABELS: [&str; 4] = ["hostname", "node", "nodeid", "nodename"];

/// The fields of a PersistentVolume that the planner uses.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ObservedVolume {
    /// The only nodes that can use it, by name or label value. Empty if it is not tied to single nodes.
    pub nodes: BTreeSet<String>,
}

/// What is known about the node of a claim's volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum VolumeNode {
    /// Nothing suggests that the volume is out of reach for good.
    NotMissed,
    /// The pod cannot be scheduled, and the operator cannot read the volume or the nodes.
    Unknown,
    /// The volume is on these nodes, none of which exists.
    Deleted(String),
}

/// Returns the names of the PersistentVolumes whose pods cannot be scheduled.
pub fn volumes_to_read<'a>(
    pods: impl Iterator<Item = &'a ObservedPod>,
    claims: &[ObservedPvc],
) -> BTreeSet<String> {
    let claim_of = |pod: &ObservedPod| claims.iter().find(|claim| claim.name == pod.claim());
    pods.filter(|pod| pod.is_unschedulable()).filter_map(|pod| claim_of(pod)?.volume.clone()).collect()
}

impl ObservedPod {
    /// Whether the scheduler has found no node for it.
    pub(crate) fn is_unschedulable(&self) -> bool {
        self.node.is_none() && self.scheduler_message.is_some()
    }

    /// Returns the name of the claim that it has as a broker or controller.
    pub(crate) fn claim(&self) -> String {
        format!("{DATA}-{}", self.name)
    }
}

impl ObservedVolume {
    pub fn read(volume: &PersistentVolume) -> ObservedVolume {
        let required = volume.spec.as_ref().and_then(|spec| spec.node_affinity.as_ref()?.required.as_ref());
        let terms = required.into_iter().flat_map(|required| &required.node_selector_terms);

        // Terms are alternatives, so one that names no nodes admits any number of them.
        let named: Option<Vec<&Vec<String>>> = terms.map(named_nodes).collect();
        ObservedVolume { nodes: named.into_iter().flatten().flatten().cloned().collect() }
    }
}

fn named_nodes(term: &NodeSelectorTerm) -> Option<&Vec<String>> {
    let by_label = term.match_expressions.iter().flatten().filter(|label| is_node_label(&label.key));
    let by_name = term.match_fields.iter().flatten().filter(|field| field.key == "metadata.name");
    let lists = |requirement: &&NodeSelectorRequirement| requirement.operator == "In";
    by_name.chain(by_label).find(lists)?.values.as_ref()
}

/// Returns the value of [`crate::observed::ObservedNode::aliases`].
pub(super) fn aliases(node: &Node) -> BTreeSet<String> {
    let labels = node.metadata.labels.iter().flatten();
    let others =
        labels.filter(|(key, value)| is_node_label(key) && node.metadata.name.as_ref() != Some(value));
    others.map(|(_, value)| value.clone()).collect()
}

fn is_node_label(key: &str) -> bool {
    key.rsplit_once('/').is_some_and(|(_, word)| NODE_LABELS.contains(&word))
}

impl Desired<'_> {
    /// Returns what is known about the node of a claim's volume. A node counts as deleted only if the scheduler agrees
    /// that the pod has nowhere to run, so an outdated list of nodes alone loses no volume.
    pub(crate) fn volume_node(&self, claim: &ObservedPvc) -> VolumeNode {
        let observed = self.observed;
        let volume = claim.volume.as_ref().and_then(|volume| observed.volumes.get(volume));
        let waits = || observed.pods.iter().any(|pod| pod.is_unschedulable() && pod.claim() == claim.name);
        let Some(volume) = volume.filter(|_| waits()) else { return VolumeNode::NotMissed };

        let Some(volume) = volume.known() else { return VolumeNode::Unknown };
        if volume.nodes.is_empty() {
            return VolumeNode::NotMissed;
        }
        let Some(nodes) = observed.nodes.known() else { return VolumeNode::Unknown };

        let exists = |name: &String| {
            nodes.contains_key(name) || nodes.values().any(|node| node.aliases.contains(name))
        };
        if volume.nodes.iter().any(exists) {
            return VolumeNode::NotMissed;
        }
        VolumeNode::Deleted(Vec::from_iter(volume.nodes.iter().map(String::as_str)).join(", "))
    }

    /// Whether a claim's volume is gone, or on a node that no longer exists.
    pub(crate) fn is_volume_lost(&self, claim: &ObservedPvc) -> bool {
        claim.lost || matches!(self.volume_node(claim), VolumeNode::Deleted(_))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn volume_is_tied_to_nodes_only_if_every_term_names_them() {
        let requirement =
            |key: &str, operator: &str| json!({ "key": key, "operator": operator, "values": ["a"] });
        let label = |key: &str| json!({ "matchExpressions": [requirement(key, "In")] });
        let host = "kubernetes.io/hostname";
        let zone = "topology.kubernetes.io/zone";
        let cases: [(Value, &[&str]); 8] = [
            (json!([label(host)]), &["a"]),
            (json!([label("topology.topolvm.io/node")]), &["a"]),
            (json!([{ "matchFields": [requirement("metadata.name", "In")] }]), &["a"]),
            (json!([{ "matchExpressions": [requirement(zone, "In"), requirement(host, "In")] }]), &["a"]),
            (json!([label(zone)]), &[]),
            (json!([label(host), label(zone)]), &[]),
            (json!([{ "matchExpressions": [requirement(host, "NotIn")] }]), &[]),
            (json!([]), &[]),
        ];
        for (terms, nodes) in cases {
            let volume =
                json!({ "spec": { "nodeAffinity": { "required": { "nodeSelectorTerms": terms } } } });
            let volume = ObservedVolume::read(&serde_json::from_value(volume).unwrap());
            assert_eq!(Vec::from_iter(volume.nodes), nodes, "{terms}");
        }
    }

    #[test]
    fn node_is_also_known_by_the_labels_that_identify_it() {
        let labels =
            json!({ "kubernetes.io/hostname": "h", "openebs.io/nodename": "n", "kubernetes.io/os": "linux" });
        let node = serde_json::from_value(json!({ "metadata": { "name": "n", "labels": labels } })).unwrap();
        assert_eq!(Vec::from_iter(aliases(&node)), ["h"]);
    }
}
