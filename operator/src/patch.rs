//! Builds the merge patch that updates a child resource. The patch removes fields that the manifest has dropped, and
//! fields that other writers added in sections exclusive to the operator. Their other fields, such as labels, are
//! preserved.
//!
//! Server-side apply is not used, because it removes only fields that it has recorded as applied. A field that it has
//! lost track of, such as a container in a pod template, would never be removed.

use kube::api::DynamicObject;
use planner::object::{Kind, Object};
use serde_json::{Map, Value, json};

use crate::api::CHILD_MANAGER;

/// Maps to which any writer may add entries.
const SHARED_MAPS: [&[&str]; 3] = [&["metadata", "labels"], &["metadata", "annotations"], &["data"]];
/// Service fields that the API server assigns.
const SERVER_ASSIGNED: [&str; 5] =
    ["clusterIP", "clusterIPs", "healthCheckNodePort", "ipFamilies", "ipFamilyPolicy"];

/// Returns the paths that only the operator may write. They determine which pods run, what runs in them, and what can
/// reach them.
fn exclusive_paths(kind: Kind) -> &'static [&'static [&'static str]] {
    match kind {
        Kind::StatefulSet => &[&["spec", "template"]],
        // Excludes the annotations, because removing the one from `kubectl rollout restart` would undo the restart.
        Kind::Deployment | Kind::DaemonSet => &[&["spec", "template", "spec"]],
        // Excludes `behavior`, which administrators may tune.
        Kind::HorizontalPodAutoscaler => &[&["spec", "scaleTargetRef"]],
        Kind::Service => &[&["spec", "selector"], &["spec", "ports"]],
        Kind::PodDisruptionBudget | Kind::NetworkPolicy | Kind::PodMonitor | Kind::PrometheusRule => {
            &[&["spec"]]
        }
        Kind::ServiceAccount | Kind::Secret | Kind::ConfigMap | Kind::Certificate => &[],
    }
}

/// Returns whether another field manager has written to a path that is exclusive to the operator.
pub fn has_conflicting_manager(object: &DynamicObject) -> bool {
    let name = object.types.as_ref().map(|types| types.kind.as_str());
    let Some(kind) = Kind::ALL.into_iter().find(|kind| Some(kind.as_str()) == name) else { return false };
    let managers = object.metadata.managed_fields.as_deref().unwrap_or_default();
    managers.iter().filter(|entry| entry.manager.as_deref() != Some(CHILD_MANAGER)).any(|entry| {
        let fields = entry.fields_v1.as_ref().map_or(&Value::Null, |fields| &fields.0);
        entry.subresource.is_none()
            && exclusive_paths(kind).iter().any(|field_path| managed_at(fields, field_path).is_some())
    })
}

/// Returns the merge patch that turns `live` into `object`. It applies only to the resource version of `live`.
pub fn patch(object: &Object, live: &DynamicObject) -> Value {
    let managers = json!(live.metadata.managed_fields);
    let entries = || managers.as_array().into_iter().flatten();
    let is_ours = |entry: &&Value| entry["manager"] == CHILD_MANAGER;
    let builder = PatchBuilder {
        kind: object.reference.kind,
        ours: entries().filter(is_ours).map(|entry| &entry["fieldsV1"]).collect(),
        others: entries().filter(|entry| !is_ours(entry)).map(|entry| &entry["fieldsV1"]).collect(),
    };

    let mut patch = builder.build(&object.json, &json!(live), &mut Vec::new());
    // Admission may have changed these when the object was created, and an adopted object has its predecessor's.
    if let Some(spec) = patch.get_mut("spec").and_then(Value::as_object_mut) {
        spec.retain(|field, _| !object.reference.kind.immutable_spec().contains(&field.as_str()));
    }
    patch["metadata"]["uid"] = json!(live.metadata.uid);
    patch["metadata"]["resourceVersion"] = json!(live.metadata.resource_version);

    // Remove other managers' claims on exclusive paths, or the object would be reported as modified forever.
    let mut taken: Vec<Vec<&str>> =
        exclusive_paths(object.reference.kind).iter().map(|path| path.to_vec()).collect();
    // The tool that restored an object manages all its entries, which the operator could then never remove.
    if is_orphan(live) {
        for map in SHARED_MAPS {
            let keys =
                map.iter().fold(&object.json, |json, name| &json[name]).as_object().into_iter().flatten();
            taken.extend(keys.map(|(key, _)| [map, &[key.as_str()]].concat()));
        }
    }

    let remaining: Vec<Value> = entries().filter_map(|entry| without_paths(entry, &taken)).collect();
    if Some(&remaining) != managers.as_array() && !remaining.is_empty() {
        patch["metadata"]["managedFields"] = json!(remaining);
    }

    patch
}

struct PatchBuilder<'a> {
    kind: Kind,
    ours: Vec<&'a Value>,
    others: Vec<&'a Value>,
}

impl PatchBuilder<'_> {
    /// Builds the patch for the value at `path`. Lists are replaced, and maps are patched key by key.
    fn build(&self, wanted: &Value, live: &Value, path: &mut Vec<String>) -> Value {
        let Value::Object(live) = live else { return wanted.clone() };
        let Value::Object(wanted) = wanted else { return wanted.clone() };

        let mut patch = Map::new();
        for (key, value) in wanted {
            path.push(key.clone());
            patch.insert(key.clone(), self.build(value, live.get(key).unwrap_or(&Value::Null), path));
            path.pop();
        }

        for key in live.keys().filter(|key| !wanted.contains_key(*key)) {
            path.push(key.clone());
            if self.should_remove(path) {
                patch.insert(key.clone(), Value::Null);
            }
            path.pop();
        }

        Value::Object(patch)
    }

    /// Returns whether to remove a live field that the desired object lacks. A field with a default is reset to it.
    fn should_remove(&self, path: &[String]) -> bool {
        let is_prefix = |field_path: &&[&str]| {
            field_path.len() <= path.len() && field_path.iter().zip(path).all(|(a, b)| a == b)
        };
        if exclusive_paths(self.kind).iter().any(is_prefix) {
            return true;
        }

        let names: Vec<&str> = path.iter().map(String::as_str).collect();
        let is_managed_by =
            |fields: &[&Value]| fields.iter().any(|fields| managed_at(fields, &names).is_some());
        let last = names.last().copied().unwrap_or_default();
        // The desired object never includes a Secret's data, so the data must be preserved.
        let is_preserved = match self.kind {
            Kind::Secret => names[0] == "data",
            Kind::Service => SERVER_ASSIGNED.contains(&last),
            _ => false,
        };
        // String maps have no defaults, so an entry without a manager is left over from an earlier manifest.
        let is_shared =
            SHARED_MAPS.iter().any(|shared| names.len() > shared.len() && names.starts_with(shared));

        !is_preserved
            && !is_managed_by(&self.others)
            && (is_managed_by(&self.ours) || (is_shared && !self.ours.is_empty()))
    }
}

/// Returns the part of a `fieldsV1` tree at the given path.
fn managed_at<'a>(fields: &'a Value, field_path: &[&str]) -> Option<&'a Value> {
    field_path.iter().try_fold(fields, |fields, name| fields.get(format!("f:{name}")))
}

/// Returns whether an object has no controller.
pub fn is_orphan(object: &DynamicObject) -> bool {
    !object.metadata.owner_references.iter().flatten().any(|owner| owner.controller == Some(true))
}

/// Removes paths from another manager's `managedFields` entry. Returns `None` if nothing remains.
fn without_paths(entry: &Value, paths: &[Vec<&str>]) -> Option<Value> {
    let mut entry = entry.clone();
    if entry["manager"] != CHILD_MANAGER && entry["subresource"].is_null() {
        for field_path in paths {
            remove_path(&mut entry["fieldsV1"], field_path);
        }
        if entry["fieldsV1"].as_object().is_none_or(Map::is_empty) {
            return None;
        }
    }
    Some(entry)
}

/// Removes a path from a `fieldsV1` tree, along with parents that become empty. An empty map would claim the parent
/// field itself.
fn remove_path(fields: &mut Value, field_path: &[&str]) {
    let Some(fields) = fields.as_object_mut() else { return };
    let Some((first, rest)) = field_path.split_first() else { return };

    let key = format!("f:{first}");
    let Some(nested) = fields.get_mut(&key) else { return };
    if !rest.is_empty() {
        remove_path(nested, rest);
    }
    if rest.is_empty() || nested.as_object().is_some_and(Map::is_empty) {
        fields.remove(&key);
    }
}

#[cfg(test)]
mod tests {
    use planner::object::ObjectRef;

    use super::*;

    fn entry(manager: &str, subresource: Option<&str>, fields: Value) -> Value {
        json!({ "manager": manager, "operation": "Update", "apiVersion": "v1", "fieldsType": "FieldsV1",
                "subresource": subresource, "time": "2030-01-01T00:00:00Z", "fieldsV1": fields })
    }

    fn live(kind: Kind, managers: Vec<Value>, json: Value) -> DynamicObject {
        let mut json = json;
        json["apiVersion"] = json!(kind.api_version());
        json["kind"] = json!(kind.as_str());
        for (key, value) in [("name", "x"), ("uid", "u"), ("resourceVersion", "7")] {
            json["metadata"][key] = json!(value);
        }
        json["metadata"]["managedFields"] = json!(managers);
        serde_json::from_value(json).unwrap()
    }

    /// Returns the object that results from applying the patch.
    fn written(kind: Kind, wanted: Value, live: &DynamicObject) -> Value {
        let object = Object { reference: ObjectRef::new(kind, "x"), json: wanted };
        let mut result = json!(live);
        testkit::kubernetes::merge(&mut result, &patch(&object, live));
        result
    }

    #[test]
    fn container_dropped_from_the_manifest_is_removed_even_without_a_manager() {
        let container = |name: &str| json!({ "name": name, "image": name });
        let template = |containers: Value, more: Value| {
            let mut spec = json!({ "containers": containers });
            spec.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
            json!({ "spec": { "replicas": 2, "template": { "metadata": { "labels": { "a": "b" } }, "spec": spec } } })
        };
        let wanted = template(json!([container("broker")]), json!({}));
        let left = template(
            json!([container("broker"), { "name": "side" }]),
            json!({ "hostAliases": [{ "ip": "10.0.0.1" }], "dnsPolicy": "ClusterFirst" }),
        );
        let live = live(Kind::StatefulSet, vec![entry(CHILD_MANAGER, None, json!({ "f:spec": {} }))], left);
        assert_eq!(written(Kind::StatefulSet, wanted.clone(), &live)["spec"], wanted["spec"]);
    }

    #[test]
    fn fields_of_other_managers_are_removed_only_from_exclusive_paths() {
        let by_hand = entry(
            "kubectl-patch",
            None,
            json!({ "f:spec": { "f:selector": { "f:app": {} } }, "f:metadata": { "f:labels": { "f:mine": {} } } }),
        );
        let ours = entry(
            CHILD_MANAGER,
            None,
            json!({ "f:metadata": { "f:annotations": { "f:former": {} } },
                    "f:spec": { "f:loadBalancerSourceRanges": {}, "f:clusterIP": {}, "f:type": {} } }),
        );
        let service = live(
            Kind::Service,
            vec![ours.clone(), by_hand],
            json!({
                "metadata": { "labels": { "mine": "yes", "left": "over" }, "annotations": { "former": "balancer" } },
                "spec": { "selector": { "pod": "x", "app": "x" }, "type": "LoadBalancer", "clusterIP": "10.0.0.1",
                          "sessionAffinity": "None", "loadBalancerSourceRanges": ["10.0.0.0/8"] },
            }),
        );
        assert!(has_conflicting_manager(&service));
        let wanted = json!({
            "metadata": { "labels": { "ours": "1" }, "annotations": {} },
            "spec": { "selector": { "pod": "x" }, "type": "LoadBalancer" },
        });
        let result = written(Kind::Service, wanted, &service);
        assert_eq!(result["metadata"]["labels"], json!({ "ours": "1", "mine": "yes" }));
        assert_eq!(result["metadata"]["annotations"], json!({}));
        let spec = json!({ "selector": { "pod": "x" }, "type": "LoadBalancer", "clusterIP": "10.0.0.1",
                           "sessionAffinity": "None" });
        assert_eq!(result["spec"], spec);
        // The conflict is resolved, and the other manager still owns its label.
        let others = entry("kubectl-patch", None, json!({ "f:metadata": { "f:labels": { "f:mine": {} } } }));
        let mut managers = vec![ours, others];
        managers.iter_mut().for_each(|entry| drop(entry.as_object_mut().unwrap().remove("subresource")));
        assert_eq!(result["metadata"]["managedFields"], json!(managers));
        assert!(!has_conflicting_manager(&serde_json::from_value(result).unwrap()));
    }

    #[test]
    fn adoption_takes_the_desired_entries_from_the_restoring_tool() {
        let labels = |keys: Value| json!({ "f:metadata": { "f:labels": keys } });
        let restorer = entry("kubectl-create", None, labels(json!({ "f:team": {}, "f:theirs": {} })));
        let restored = live(
            Kind::Service,
            vec![restorer],
            json!({ "metadata": { "labels": { "team": "a", "theirs": "b" } } }),
        );
        let adopted = written(Kind::Service, json!({ "metadata": { "labels": { "team": "a" } } }), &restored);
        assert_eq!(adopted["metadata"]["managedFields"][0]["fieldsV1"], labels(json!({ "f:theirs": {} })));
    }

    #[test]
    fn secret_data_is_preserved() {
        let ours = entry(CHILD_MANAGER, None, json!({ "f:data": { "f:token": {} }, "f:type": {} }));
        let secret = live(Kind::Secret, vec![ours], json!({ "data": { "token": "eA==" }, "type": "Opaque" }));
        assert_eq!(
            written(Kind::Secret, json!({ "type": "Opaque" }), &secret)["data"],
            json!({ "token": "eA==" })
        );
    }

    #[test]
    fn status_writer_is_not_a_conflicting_manager() {
        let status =
            entry("kube-controller-manager", Some("status"), json!({ "f:spec": { "f:template": {} } }));
        assert!(!has_conflicting_manager(&live(Kind::StatefulSet, vec![status], json!({}))));
    }
}
