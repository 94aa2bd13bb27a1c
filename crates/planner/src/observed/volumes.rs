//! The nodes that a member's volume is tied to.
//!
//! Kubernetes leaves the claim of such a volume `Bound`, and its pod `Pending`. Only the volume's node affinity shows
//! the cause. A volume that is tied to a zone is never lost in this way, because the zone may get a node again.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::{Node, NodeSelectorRequirement, NodeSelectorTerm, PersistentVolume};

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
