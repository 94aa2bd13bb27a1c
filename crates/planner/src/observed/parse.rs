//! Converts Kubernetes objects into the planner's observed types. The operator fetches the objects.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{ContainerStatus, Node, PersistentVolumeClaim, Pod};
use k8s_openapi::api::storage::v1::StorageClass;
use k8s_openapi::jiff::Timestamp;
use serde::Deserialize;
use serde_json::Value;

use crate::labels::{CLUSTER, MANAGED_BY};
use crate::names::DATA;
use crate::observed::{
    ObservedCluster, ObservedNode, ObservedObject, ObservedPod, ObservedPvc, ObservedStorageClass, volumes,
};

const DEFAULT_CLASS: &str = "storageclass.kubernetes.io/is-default-class";
const ZONE: &str = "topology.kubernetes.io/zone";
/// Prefixes of the taints with which Karpenter, the cluster autoscaler, GKE and AWS announce the removal of a node.
const REMOVAL_TAINTS: [&str; 4] = [
    "karpenter.sh/disrupt",
    "ToBeDeletedByClusterAutoscaler",
    "cloud.google.com/impending-node-termination",
    "aws-node-termination-handler/",
];
/// Container waiting reasons that are part of a normal start.
const STARTUP_WAIT_REASONS: [&str; 2] = ["ContainerCreating", "PodInitializing"];

impl ObservedCluster {
    /// Parses a `RocketMQCluster` object.
    ///
    /// # Errors
    /// Fails if this version cannot parse the status, because a newer operator or a manual edit wrote it.
    pub fn read(json: &Value) -> Result<ObservedCluster, serde_json::Error> {
        let text = |path: &str| json.pointer(path).and_then(Value::as_str).unwrap_or_default().to_owned();
        let list = json.pointer("/metadata/finalizers").and_then(Value::as_array).into_iter().flatten();
        let annotations =
            json.pointer("/metadata/annotations").and_then(Value::as_object).into_iter().flatten();

        Ok(ObservedCluster {
            name: text("/metadata/name"),
            namespace: text("/metadata/namespace"),
            uid: text("/metadata/uid"),
            resource_version: text("/metadata/resourceVersion"),
            generation: json.pointer("/metadata/generation").and_then(Value::as_i64).unwrap_or_default(),
            annotations: annotations
                .filter_map(|(key, value)| Some((key.clone(), value.as_str()?.to_owned())))
                .collect(),
            finalizers: list.filter_map(|name| name.as_str().map(str::to_owned)).collect(),
            deleting: json.pointer("/metadata/deletionTimestamp").is_some(),
            status: Option::deserialize(&json["status"])?.unwrap_or_default(),
        })
    }
}

impl ObservedObject {
    /// Parses an object that may be a child resource of `cluster`.
    pub fn read(json: Value, cluster: &ObservedCluster) -> ObservedObject {
        let text = |path: &str| json.pointer(path).and_then(Value::as_str).map(str::to_owned);
        let owners = json.pointer("/metadata/ownerReferences").and_then(Value::as_array);
        let controller = owners.into_iter().flatten().find(|owner| owner["controller"] == true);
        let labels = &json["metadata"]["labels"];
        let orphan =
            controller.is_none() && labels[CLUSTER] == cluster.name && labels[MANAGED_BY.0] == MANAGED_BY.1;

        ObservedObject {
            uid: text("/metadata/uid").unwrap_or_default(),
            resource_version: text("/metadata/resourceVersion").unwrap_or_default(),
            created: text("/metadata/creationTimestamp").and_then(|time| time.parse().ok()),
            deleting: text("/metadata/deletionTimestamp").is_some(),
            foreign: !orphan && controller.is_none_or(|controller| controller["uid"] != cluster.uid),
            orphan,
            json,
        }
    }
}

impl ObservedPod {
    pub fn read(pod: &Pod) -> ObservedPod {
        let metadata = &pod.metadata;
        let spec = pod.spec.as_ref();
        let status = pod.status.as_ref();
        let conditions = || status.and_then(|status| status.conditions.as_ref()).into_iter().flatten();
        let ready = conditions().find(|condition| condition.type_ == "Ready");
        let volumes = spec.and_then(|spec| spec.volumes.as_ref()).into_iter().flatten();
        let containers = status.and_then(|status| status.container_statuses.as_ref()).into_iter().flatten();
        let scheduled = conditions().find(|condition| condition.type_ == "PodScheduled");
        let unschedulable = scheduled.filter(|condition| condition.status == "False");

        ObservedPod {
            name: metadata.name.clone().unwrap_or_default(),
            uid: metadata.uid.clone().unwrap_or_default(),
            resource_version: metadata.resource_version.clone().unwrap_or_default(),
            created: metadata.creation_timestamp.as_ref().map(|time| time.0),
            labels: metadata.labels.clone().unwrap_or_default(),
            annotations: metadata.annotations.clone().unwrap_or_default(),
            image: spec.and_then(|spec| spec.containers.first()?.image.clone()).unwrap_or_default(),
            config_maps: volumes
                .filter_map(|volume| volume.config_map.as_ref().map(|config| config.name.clone()))
                .collect(),
            node: spec.and_then(|spec| spec.node_name.clone()),
            host_ip: status.and_then(|status| status.host_ip.clone()),
            ready: ready.is_some_and(|condition| condition.status == "True"),
            ready_since: ready.and_then(|condition| Some(condition.last_transition_time.as_ref()?.0)),
            terminating: metadata.deletion_timestamp.is_some(),
            failure_reason: containers
                .filter_map(waiting_reason)
                .next()
                .or_else(|| unschedulable.and_then(|condition| condition.reason.clone())),
            scheduler_message: unschedulable.and_then(|condition| condition.message.clone()),
        }
    }

    /// Returns the pod that a workload's template creates under this name, without a uid, node or status.
    pub fn of_template(set: &Value, name: &str) -> ObservedPod {
        let template = &set["spec"]["template"];
        let volumes = template["spec"]["volumes"].as_array().into_iter().flatten();
        ObservedPod {
            name: name.to_owned(),
            labels: string_map(&template["metadata"]["labels"]),
            annotations: string_map(&template["metadata"]["annotations"]),
            image: template["spec"]["containers"][0]["image"].as_str().unwrap_or_default().to_owned(),
            config_maps: volumes
                .filter_map(|volume| volume["configMap"]["name"].as_str().map(str::to_owned))
                .collect(),
            ..ObservedPod::default()
        }
    }
}

fn string_map(map: &Value) -> BTreeMap<String, String> {
    serde_json::from_value(map.clone()).unwrap_or_default()
}

/// Returns why a container is not running, unless it is starting normally.
fn waiting_reason(container: &ContainerStatus) -> Option<String> {
    let reason = container.state.as_ref()?.waiting.as_ref()?.reason.clone()?;
    (!STARTUP_WAIT_REASONS.contains(&reason.as_str())).then_some(reason)
}

impl ObservedPvc {
    pub fn read(claim: &PersistentVolumeClaim) -> ObservedPvc {
        let metadata = &claim.metadata;
        let spec = claim.spec.as_ref();
        let status = claim.status.as_ref();
        let requests = spec.and_then(|spec| spec.resources.as_ref()?.requests.as_ref());
        let conditions = status.and_then(|status| status.conditions.as_ref()).into_iter().flatten();
        let phase = status.and_then(|status| status.phase.as_deref());
        let volume = spec.and_then(|spec| spec.volume_name.as_deref()).unwrap_or_default();

        ObservedPvc {
            name: metadata.name.clone().unwrap_or_default(),
            uid: metadata.uid.clone().unwrap_or_default(),
            resource_version: metadata.resource_version.clone().unwrap_or_default(),
            created: metadata.creation_timestamp.as_ref().map(|time| time.0),
            labels: metadata.labels.clone().unwrap_or_default(),
            annotations: metadata.annotations.clone().unwrap_or_default(),
            requested: requests.and_then(|all| Some(all.get("storage")?.0.clone())).unwrap_or_default(),
            capacity: status.and_then(|status| Some(status.capacity.as_ref()?.get("storage")?.0.clone())),
            storage_class: spec.and_then(|spec| spec.storage_class_name.clone()),
            attributes_class: spec.and_then(|spec| spec.volume_attributes_class_name.clone()),
            volume: (!volume.is_empty()).then(|| volume.to_owned()),
            unbound: phase == Some("Pending") && volume.is_empty(),
            lost: phase == Some("Lost"),
            file_system_resize_pending: conditions
                .into_iter()
                .find(|condition| condition.type_ == "FileSystemResizePending" && condition.status == "True")
                .map(|condition| {
                    condition.last_transition_time.as_ref().map_or(Timestamp::UNIX_EPOCH, |time| time.0)
                }),
            deleting: metadata.deletion_timestamp.is_some(),
        }
    }

    /// Returns the PVC that a StatefulSet creates for a pod, with the requested capacity and no uid. Returns `None` if
    /// the StatefulSet has no volume claim template.
    pub fn of_template(set: &Value, pod: &str) -> Option<ObservedPvc> {
        let template = set.pointer("/spec/volumeClaimTemplates/0")?;
        let text = |path: &str| template.pointer(path).and_then(Value::as_str).map(str::to_owned);
        let size = text("/spec/resources/requests/storage").unwrap_or_default();

        Some(ObservedPvc {
            name: format!("{DATA}-{pod}"),
            labels: string_map(&template["metadata"]["labels"]),
            annotations: string_map(&template["metadata"]["annotations"]),
            capacity: Some(size.clone()),
            requested: size,
            storage_class: text("/spec/storageClassName"),
            attributes_class: text("/spec/volumeAttributesClassName"),
            ..ObservedPvc::default()
        })
    }
}

impl ObservedStorageClass {
    pub fn read(class: &StorageClass) -> ObservedStorageClass {
        let annotations = class.metadata.annotations.as_ref();
        ObservedStorageClass {
            can_expand: class.allow_volume_expansion.unwrap_or(false),
            is_default: annotations.and_then(|all| all.get(DEFAULT_CLASS)).is_some_and(|text| text == "true"),
        }
    }
}

impl ObservedNode {
    pub fn read(node: &Node) -> ObservedNode {
        let addresses = node.status.as_ref().and_then(|status| status.addresses.as_ref());
        let address = |kind: &str| {
            let found = addresses.into_iter().flatten().find(|address| address.type_ == kind)?;
            Some(found.address.clone())
        };
        let spec = node.spec.as_ref();
        let mut taints = spec.and_then(|spec| spec.taints.as_ref()).into_iter().flatten();
        let mut conditions =
            node.status.as_ref().and_then(|status| status.conditions.as_ref()).into_iter().flatten();

        ObservedNode {
            external_ip: address("ExternalIP"),
            internal_ip: address("InternalIP"),
            zone: node.metadata.labels.as_ref().and_then(|labels| labels.get(ZONE).cloned()),
            aliases: volumes::aliases(node),
            cordoned: spec.and_then(|spec| spec.unschedulable).unwrap_or(false)
                || taints.any(|taint| REMOVAL_TAINTS.iter().any(|prefix| taint.key.starts_with(prefix))),
            not_ready: conditions.any(|condition| condition.type_ == "Ready" && condition.status != "True"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_object_is_a_child_an_orphan_or_foreign() {
        let cluster =
            ObservedCluster { name: "mq".to_owned(), uid: "mine".to_owned(), ..ObservedCluster::default() };
        let labels = |name: &str| json!({ CLUSTER: name, MANAGED_BY.0: MANAGED_BY.1 });
        let owner = |uid: &str, controller: bool| json!([{ "uid": uid, "controller": controller }]);
        // Columns: labels, owner references, is foreign, is an orphan.
        let cases = [
            (json!({}), owner("mine", true), false, false),
            (labels("mq"), owner("other", true), true, false),
            (labels("mq"), owner("other", false), false, true),
            (labels("mq"), Value::Null, false, true),
            (labels("other"), Value::Null, true, false),
            (json!({ CLUSTER: "mq" }), Value::Null, true, false),
        ];
        for (labels, owners, foreign, orphan) in cases {
            let json = json!({ "metadata": {
                "uid": "u", "resourceVersion": "7", "creationTimestamp": "2030-01-01T00:00:00Z",
                "labels": labels, "ownerReferences": owners,
            } });
            let read = ObservedObject::read(json, &cluster);
            assert_eq!((read.foreign, read.orphan), (foreign, orphan), "{}", read.json);
            assert_eq!((read.uid.as_str(), read.resource_version.as_str()), ("u", "7"));
            assert!(read.created.is_some() && !read.deleting);
        }
    }

    #[test]
    fn a_node_that_an_autoscaler_removes_counts_as_cordoned() {
        let cases = [
            ("karpenter.sh/disrupted", true),
            ("karpenter.sh/disruption", true),
            ("ToBeDeletedByClusterAutoscaler", true),
            ("DeletionCandidateOfClusterAutoscaler", false),
            ("dedicated", false),
        ];
        for (key, cordoned) in cases {
            let node =
                json!({ "metadata": {}, "spec": { "taints": [{ "key": key, "effect": "NoSchedule" }] } });
            assert_eq!(
                ObservedNode::read(&serde_json::from_value(node).unwrap()).cordoned,
                cordoned,
                "{key}"
            );
        }
    }

    #[test]
    fn only_pending_pvc_without_volume_is_unbound() {
        let claim = |phase: Value, volume: &str| {
            let claim =
                json!({ "metadata": {}, "spec": { "volumeName": volume }, "status": { "phase": phase } });
            let read = ObservedPvc::read(&serde_json::from_value(claim).unwrap());
            (read.unbound, read.lost)
        };
        assert_eq!(claim(json!("Pending"), ""), (true, false));
        assert_eq!(claim(json!("Pending"), "pv-1"), (false, false));
        assert_eq!(claim(json!("Bound"), "pv-1"), (false, false));
        assert_eq!(claim(json!("Lost"), "pv-1"), (false, true));
        assert_eq!(claim(Value::Null, ""), (false, false));
    }

    #[test]
    fn pod_failure_reason_is_parsed() {
        let pod = |status: Value| -> ObservedPod {
            let pod = json!({
                "metadata": { "name": "p", "uid": "u", "resourceVersion": "1" },
                "spec": {
                    "containers": [{ "name": "broker", "image": "x:1" }],
                    "volumes": [{ "name": "static", "configMap": { "name": "c" } }],
                    "nodeName": "n",
                },
                "status": status,
            });
            ObservedPod::read(&serde_json::from_value(pod).unwrap())
        };
        let waiting = |reason: &str| {
            json!({ "containerStatuses": [{
                "name": "broker", "image": "", "imageID": "", "ready": false, "restartCount": 0,
                "state": { "waiting": { "reason": reason } },
            }] })
        };
        let unschedulable = json!({ "conditions": [{ "type": "PodScheduled", "status": "False", "reason": "Unschedulable" }] });
        let cases = [
            (waiting("ContainerCreating"), None),
            (waiting("CrashLoopBackOff"), Some("CrashLoopBackOff")),
            (unschedulable, Some("Unschedulable")),
        ];
        for (status, failure_reason) in cases {
            assert_eq!(pod(status).failure_reason.as_deref(), failure_reason);
        }
        let ready = pod(json!({ "conditions": [
            { "type": "Ready", "status": "True", "lastTransitionTime": "2030-01-01T00:00:00Z" },
        ] }));
        assert!(ready.ready && ready.ready_since.is_some());
        assert_eq!((ready.image.as_str(), ready.config_maps.contains("c")), ("x:1", true));
    }
}
