//! Infers the operator's settings from the status and the objects that it wrote, so that planning needs no permission
//! to read the operator itself. No I/O.

use std::collections::BTreeMap;

use manifest::cluster::ClusterStatus;
use planner::object::{Kind, ObjectRef};
use planner::observed::{ObservedObject, OperatorSettings};
use serde_json::Value;

/// Returns the inferred settings, with defaults for those that cannot be inferred.
pub fn operator_settings(
    objects: &BTreeMap<ObjectRef, ObservedObject>,
    status: &ClusterStatus,
) -> OperatorSettings {
    let defaults = OperatorSettings::default();
    let policies = objects
        .iter()
        .filter(|(reference, observed)| reference.kind == Kind::NetworkPolicy && !observed.foreign);
    let peer = policies.map(|(_, observed)| &observed.json).find_map(operator_peer);
    let (namespace, pod_labels) = peer.unwrap_or((defaults.namespace, defaults.pod_labels));

    OperatorSettings {
        version: status.operator.version.clone(),
        image_prefix: status.operator.image_prefix.clone().unwrap_or_default(),
        pull_secrets: status.operator.pull_secrets.clone(),
        namespace,
        pod_labels,
        monitoring_kinds: false,
        certificate_kind: false,
        blocking_clusters: Vec::new(),
    }
}

/// Finds the operator's namespace and pod labels in the NetworkPolicy rule that admits it to the admin port.
fn operator_peer(policy: &Value) -> Option<(String, BTreeMap<String, String>)> {
    const NAMESPACE: &str = "kubernetes.io/metadata.name";
    let rules = policy.pointer("/spec/ingress")?.as_array()?;
    rules.iter().flat_map(|rule| rule["from"].as_array()).flatten().find_map(|peer| {
        let namespace = peer["namespaceSelector"]["matchLabels"][NAMESPACE].as_str()?;
        let labels = serde_json::from_value(peer["podSelector"]["matchLabels"].clone()).ok()?;
        Some((namespace.to_owned(), labels))
    })
}

#[cfg(test)]
mod tests {
    use planner::dry_run::settled;

    use super::*;

    #[test]
    fn settings_are_inferred_from_owned_objects() {
        let manifest = "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: { name: mq }\n\
                        spec: { version: 0.3.0, brokers: { groups: 1, storage: { size: 1Gi } } }\n";
        let manifest = manifest::load(manifest).unwrap();
        let given = OperatorSettings {
            version: "0.3.0".to_owned(),
            image_prefix: "registry.example.com/mq/".to_owned(),
            pull_secrets: vec!["pull".to_owned()],
            namespace: "operators".to_owned(),
            pod_labels: BTreeMap::from([("app".to_owned(), "gantry".to_owned())]),
            ..OperatorSettings::default()
        };
        let facts = settled(&manifest, &given, "2030-01-01T00:00:00Z".parse().unwrap());
        assert_eq!(operator_settings(&facts.objects, &facts.cluster.status), given);
    }
}
