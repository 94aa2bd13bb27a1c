//! A read-only snapshot of one cluster's objects on the API server. Of Secrets, only metadata is read.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Node, PersistentVolumeClaim, Pod};
use k8s_openapi::api::storage::v1::StorageClass;
use kube::core::params::ListParams;
use planner::last_accepted;
use planner::object::{Kind, ObjectRef};
use planner::observed::{
    Observation, Observed, ObservedNode, ObservedObject, ObservedPod, ObservedPvc, ObservedStorageClass,
    OperatorSettings,
};
use serde_json::Value;

use super::operator_settings::operator_settings;
use super::{Kubernetes, cluster_selector, parse_cluster};

/// Returns a cluster's state without querying its members, and the last spec that the operator accepted.
pub async fn observe(kubernetes: &Kubernetes, json: &Value) -> anyhow::Result<(Observed, Option<Value>)> {
    let cluster = parse_cluster(json)?;
    let name = cluster.name.clone();
    let mut objects = BTreeMap::new();
    let (mut monitoring_kinds, mut certificate_kind) = (false, false);
    for kind in Kind::ALL {
        let Some(children) = kubernetes.owned_objects(kind, &name).await? else { continue };
        monitoring_kinds |= kind == Kind::PodMonitor;
        certificate_kind |= kind == Kind::Certificate;
        for child in children {
            let child_name = child.pointer("/metadata/name").and_then(Value::as_str).unwrap_or_default();
            let reference = ObjectRef::new(kind, child_name);
            objects.insert(reference, ObservedObject::read(child, &cluster));
        }
    }
    // This ConfigMap has the cluster's label, but is not one of the planned objects.
    let accepted = objects
        .remove(&last_accepted::reference(&name))
        .and_then(|config_map| last_accepted::spec(&config_map.json));
    let nodes: Option<Vec<Node>> = kubernetes.list_everywhere("nodes", &ListParams::default()).await?;
    let classes: Option<Vec<StorageClass>> =
        kubernetes.list_everywhere("storage classes", &ListParams::default()).await?;
    let pods: Vec<Pod> = kubernetes.list("pods", &cluster_selector(&name)).await?;
    let claims: Vec<PersistentVolumeClaim> =
        kubernetes.list("volume claims", &cluster_selector(&name)).await?;
    let inferred = operator_settings(&objects, &cluster.status);
    let observed = Observed {
        operator: OperatorSettings { monitoring_kinds, certificate_kind, ..inferred },
        cluster,
        objects,
        pods: pods.iter().map(ObservedPod::read).collect(),
        claims: claims.iter().map(ObservedPvc::read).collect(),
        nodes: known(nodes, |node| node.metadata.name.clone(), ObservedNode::read),
        storage_classes: known(classes, |class| class.metadata.name.clone(), ObservedStorageClass::read),
        ..Observed::default()
    };
    Ok((observed, accepted))
}

fn known<K, F>(
    listed: Option<Vec<K>>,
    name: impl Fn(&K) -> Option<String>,
    read: impl Fn(&K) -> F,
) -> Observation<BTreeMap<String, F>> {
    match listed {
        Some(listed) => Observation::Known(
            listed.iter().filter_map(|object| Some((name(object)?, read(object)))).collect(),
        ),
        None => Observation::Unknown,
    }
}
