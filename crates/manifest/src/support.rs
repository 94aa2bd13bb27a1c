//! Lists the field names that the schema lacks but users may write, and the Kubernetes-only fields, which are reported
//! when a cluster runs elsewhere.
//!
//! Only values that differ from their default count, because the API server fills in defaults by itself.

use serde_json::{Map, Value};

use crate::crd;
use crate::defaults::filled;
use crate::problem::{Problem, Problems, child};
use crate::safe_defaults::Field;
use crate::validate::{Validated, validate};

/// Field names that are reserved for future features, each with the reason why it is rejected.
pub(crate) const RESERVED: &[(&str, &str)] = &[
    ("metadata.finalizers", "servers run without an operator that would honour it"),
    ("metadata.generateName", "servers are named after metadata.name"),
    ("metadata.ownerReferences", "servers run without an operator that would honour it"),
    ("spec.brokers.pools", "all broker groups are alike"),
];

/// Field names that users may expect, each with the field that provides the feature.
pub(crate) const REPLACED: &[(&str, &str)] =
    &[("spec.backup", "spec.archive"), ("spec.brokers.storage.tiered", "spec.archive with its retention")];

/// Fields that only apply on Kubernetes. They include `paused` and `stopped`, because a local cluster is stopped by
/// stopping `gantry up`. Within `spec.listeners`, the TLS settings of `internal` apply everywhere.
const KUBERNETES_ONLY: &[&str] = &[
    "spec.allowedNamespaces",
    "spec.brokers.podTemplate",
    "spec.brokers.resources",
    "spec.brokers.scheduling",
    "spec.brokers.storage.accessMode",
    "spec.brokers.storage.storageClassName",
    "spec.brokers.storage.volumeAttributesClassName",
    "spec.brokers.terminationGracePeriod",
    "spec.commonMetadata",
    "spec.console",
    "spec.controllers.podTemplate",
    "spec.controllers.resources",
    "spec.controllers.scheduling",
    "spec.controllers.storage.storageClassName",
    "spec.deletion",
    "spec.dns",
    "spec.gateway.autoscaling",
    "spec.gateway.networkPolicyPeers",
    "spec.gateway.podTemplate",
    "spec.gateway.resources",
    "spec.gateway.scheduling",
    "spec.gateway.service",
    "spec.image",
    "spec.listeners",
    "spec.masterService",
    "spec.monitoring",
    "spec.nameServers.externalListener",
    "spec.nameServers.podTemplate",
    "spec.nameServers.resources",
    "spec.nameServers.scheduling",
    "spec.nameServers.warmUp",
    "spec.namespaceLimits",
    "spec.networkPolicy",
    "spec.paused",
    "spec.podDisruptionBudget",
    "spec.proxy.autoscaling",
    "spec.proxy.networkPolicyPeers",
    "spec.proxy.podTemplate",
    "spec.proxy.remoting.advertised",
    "spec.proxy.remoting.service",
    "spec.proxy.resources",
    "spec.proxy.scheduling",
    "spec.proxy.service",
    "spec.relay",
    "spec.scheduling",
    "spec.serviceAccountName",
    "spec.stopped",
    "spec.userIds",
];

/// Returns the paths of the Kubernetes-only fields that are set.
pub(crate) fn only_on_kubernetes(spec: &Value) -> Vec<String> {
    let mut spec = spec.clone();
    let listeners = spec.get_mut("listeners").and_then(Value::as_array_mut).into_iter().flatten();
    let with_tls = listeners.filter_map(|listener| listener.as_object_mut()?.remove("tls"));
    let has_tls = with_tls.filter(|tls| tls["mode"] != "Disabled").count() > 0;
    let paths = KUBERNETES_ONLY.iter().flat_map(|field_path| differences(field_path, &spec));
    let named = paths.map(|(path, _)| match path.as_str() {
        "spec.listeners" if has_tls => format!("{path} (except the tls of internal)"),
        _ => path,
    });
    named.collect()
}

impl Validated {
    /// Returns the manifest for running outside Kubernetes, with the Kubernetes-only fields reset to their defaults.
    ///
    /// # Errors
    /// A valid manifest causes none. A bug in this function is reported as a problem.
    pub fn outside_kubernetes(&self) -> Result<Validated, Problems> {
        let mut cluster = self.cluster().clone();
        let spec = without_kubernetes(serde_json::to_value(&cluster.spec).unwrap_or_default());
        cluster.spec = serde_json::from_value(spec)
            .map_err(|error| Problems(vec![Problem::plain("spec", format!("read it again: {error}"))]))?;
        for listener in &mut cluster.spec.listeners {
            let given = self.cluster().spec.listeners.iter().find(|given| given.name == listener.name);
            listener.tls = given.map(|given| given.tls.clone()).unwrap_or_default();
        }
        let mut validated = validate(cluster)?;
        validated.kubernetes_problems.clear();

        // A listener keeps its mode, although it has lost the type that the default came from.
        validated.omitted = self.omitted.clone();
        validated.omitted.retain(|field| !matches!(field, Field::ListenerTls(_)));
        Ok(validated)
    }
}

fn without_kubernetes(mut spec: Value) -> Value {
    for field_path in KUBERNETES_ONLY {
        let mut names: Vec<&str> = field_path.split('.').skip(1).collect();
        let Some(last) = names.pop() else { continue };
        let parent = names.into_iter().try_fold(&mut spec, |value, name| value.get_mut(name));
        if let Some(Value::Object(parent)) = parent {
            parent.remove(last);
        }
    }
    spec
}

/// Finds every setting at or below a path that differs from its default.
fn differences(field_path: &str, spec: &Value) -> Vec<(String, Value)> {
    let mut places = vec![(crd::spec_schema(), "spec".to_owned(), spec)];
    for name in field_path.split('.').skip(1) {
        let (name, each) = name.strip_suffix("[]").map_or((name, false), |name| (name, true));
        let mut next = Vec::new();
        for (schema, path, value) in places {
            let (schema, path) = (&schema["properties"][name], child(&path, name));
            match value.get(name) {
                Some(Value::Array(list)) if each => {
                    let entries = list.iter().enumerate();
                    next.extend(
                        entries.map(|(index, entry)| (&schema["items"], format!("{path}[{index}]"), entry)),
                    );
                }
                Some(value) => next.push((schema, path, value)),
                None => {}
            }
        }
        places = next;
    }
    let mut found = Vec::new();
    for (schema, path, value) in places {
        collect_differences(schema, &path, value, &mut found);
    }
    found
}

fn collect_differences(schema: &Value, path: &str, value: &Value, found: &mut Vec<(String, Value)>) {
    let default = schema.get("default");
    if default.is_some_and(|default| filled(schema, default) == filled(schema, value)) {
        return;
    }
    let before = found.len();
    if let (Some(fields), Some(object)) = (schema["properties"].as_object(), value.as_object()) {
        for (name, value) in object {
            collect_differences(fields.get(name).unwrap_or(&Value::Null), &child(path, name), value, found);
        }
    }
    let empty = match value {
        Value::Object(object) => object.is_empty(),
        Value::Array(list) => list.is_empty(),
        _ => false,
    };
    // An object with known fields and no default is significant even when empty. Other empty values are not.
    let presence_matters = default.is_none() && schema.get("properties").is_some();
    if found.len() == before && presence_matters {
        found.push((path.to_owned(), Value::Object(Map::new())));
    } else if found.len() == before && !empty {
        found.push((path.to_owned(), value.clone()));
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn paths(found: Vec<(String, Value)>) -> Vec<String> {
        found.into_iter().map(|(path, _)| path).collect()
    }

    #[test]
    fn listed_paths_match_the_schema() {
        for field_path in KUBERNETES_ONLY {
            let pointer =
                field_path.replace("[]", ".items").replace("spec.", "").replace('.', "/properties/");
            let pointer =
                format!("/properties/spec/properties/{}", pointer.replace("properties/items", "items"));
            assert!(crd::schema().pointer(&pointer).is_some(), "{field_path}");
        }
        for (field_path, _) in
            RESERVED.iter().chain(REPLACED).filter(|(field_path, _)| field_path.starts_with("spec."))
        {
            let pointer = format!("/properties/{}", field_path.replace('.', "/properties/"));
            assert!(
                crd::schema().pointer(&pointer).is_none(),
                "{field_path} is reserved but exists in the schema"
            );
        }
    }

    #[test]
    fn kubernetes_only_fields_are_reset_outside_kubernetes() {
        let text = "
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: dev, annotations: { a: b } }
spec:
  version: 0.3.0
  stopped: true
  listeners: [{ name: internal, type: PodIP, port: 20911 }]
  brokers: { groups: 3, storage: { size: 1Gi, storageClassName: fast }, scaleIn: { minDrainTime: 1s } }
";
        let kept = text
            .replace("  stopped: true\n", "")
            .replace("  listeners: [{ name: internal, type: PodIP, port: 20911 }]\n", "")
            .replace(", storageClassName: fast", "");
        let load = |text: &str| crate::load(text).unwrap();
        assert_eq!(load(text).outside_kubernetes().unwrap(), load(&kept));
    }

    #[test]
    fn only_non_default_values_are_reported_with_their_own_path() {
        let cases: &[(&str, Value, &[&str])] = &[
            ("spec.proxy", json!({ "proxy": { "enabled": false, "replicas": 2, "service": {} } }), &[]),
            (
                "spec.proxy",
                json!({ "proxy": { "enabled": true, "config": { "a": "b" } } }),
                &["spec.proxy.config", "spec.proxy.enabled"],
            ),
            ("spec.controllers", json!({ "controllers": {} }), &["spec.controllers"]),
            ("spec.controllers", json!({ "controllers": { "replicas": 5 } }), &["spec.controllers.replicas"]),
            ("spec.paused", json!({ "paused": false }), &[]),
            ("spec.paused", json!({ "paused": true }), &["spec.paused"]),
            (
                "spec.listeners",
                json!({ "listeners": [
                { "name": "internal", "type": "PodService", "port": 10911, "tls": {} },
            ] }),
                &[],
            ),
            (
                "spec.listeners",
                json!({ "listeners": [{ "name": "internal", "type": "PodIP", "port": 10911 }] }),
                &["spec.listeners"],
            ),
            (
                "spec.listeners[].tls",
                json!({ "listeners": [
                { "name": "internal", "type": "PodService", "port": 10911 },
                { "name": "other", "type": "NodePort", "port": 20911, "tls": { "mode": "Required" } },
            ] }),
                &["spec.listeners[1].tls.mode"],
            ),
            ("spec.brokers.podTemplate", json!({ "brokers": { "podTemplate": {} } }), &[]),
            (
                "spec.brokers.resources",
                json!({ "brokers": { "resources": { "limits": { "cpu": "1" } } } }),
                &["spec.brokers.resources.limits"],
            ),
        ];
        for (field_path, spec, expected) in cases {
            assert_eq!(paths(differences(field_path, spec)), *expected, "{field_path} {spec}");
        }
    }
}
