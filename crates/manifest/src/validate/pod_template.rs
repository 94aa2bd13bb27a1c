//! Validates a `podTemplate`: a partial PodTemplateSpec that must not override what the operator manages.

use std::path::Path;

use k8s_openapi::api::core::v1::PodTemplateSpec;
use serde_json::Value;

use crate::cluster::Object;
use crate::problem::{Problem, child};
use crate::suggest::nearest;
use crate::validate::embedded;

/// Fields of the main container that the operator manages, each with the remedy. `envFrom` is included because the
/// variables that it adds cannot be checked.
const RESERVED_CONTAINER_FIELDS: [(&str, &str); 8] = [
    ("args", "remove it"),
    ("command", "remove it"),
    ("envFrom", "name each variable in env"),
    ("image", "set spec.image.overrides instead"),
    ("livenessProbe", "remove it"),
    ("ports", "remove it"),
    ("readinessProbe", "remove it"),
    ("startupProbe", "remove it"),
];
const RESERVED_ENV_VARS: [&str; 5] = ["NODE_NAME", "POD_IP", "POD_NAME", "POD_NAMESPACE", "POD_UID"];
/// Variables with this prefix override the configuration file, which could make two members of a group masters.
const SETTINGS_PREFIX: &str = "GANTRY_";
const RESERVED_VOLUMES: [&str; 5] = ["data", "static", "live", "internal", "gantry-access"];
const RESERVED_VOLUME_PREFIXES: [&str; 2] = ["gantry-archive-", "gantry-restore-"];
const RESERVED_MOUNT_PATHS: [&str; 2] = ["/data", "/etc/gantry"];
/// The prefix of the labels that selectors depend on.
const RESERVED_LABEL_PREFIX: &str = "gantry.rs/";
/// Prefixes that users often put before a role's name, taken from image names or from other operators.
const PREFIXES: [&str; 3] = ["gantry-", "rocketmq-", "rmq-"];
/// Pod fields that must be set through the given manifest field instead.
const FIELDS: [(&str, &str); 2] = [
    ("serviceAccountName", "spec.serviceAccountName"),
    ("terminationGracePeriodSeconds", "terminationGracePeriod"),
];

/// Validates the pod template of a role whose main container is named `main`.
pub(crate) fn check(path: &str, main: &str, template: &Object) -> Vec<Problem> {
    let mut problems = embedded::check::<PodTemplateSpec>(path, template);
    if !problems.is_empty() {
        return problems;
    }
    let mut reject = |field_path: String, value: &Value, remedy: &str| {
        let text = format!("belongs to the operator; {remedy}");
        problems.push(Problem::with_value(&format!("{path}.{field_path}"), value, text));
    };
    let template = Value::Object(template.clone());
    let entries = |parent: &Value, list: &str| parent[list].as_array().cloned().unwrap_or_default();
    let mut container_problems = Vec::new();
    for list in ["containers", "initContainers"] {
        for (index, container) in entries(&template["spec"], list).iter().enumerate() {
            if let Some(text) = check_extra_container(list, main, container) {
                let field_path = format!("{path}.spec.{list}[{index}].name");
                container_problems.push(Problem::with_value(&field_path, &container["name"], text));
            }
        }
    }
    for (index, container) in entries(&template["spec"], "containers").iter().enumerate() {
        if container["name"] != main {
            continue;
        }
        let field_path = format!("spec.containers[{index}]");
        for (field, remedy) in
            RESERVED_CONTAINER_FIELDS.iter().filter(|(field, _)| container.get(field).is_some())
        {
            reject(format!("{field_path}.{field}"), &container[field], remedy);
        }
        for (index, variable) in entries(container, "env").iter().enumerate() {
            let name = variable["name"].as_str().unwrap_or_default();
            if RESERVED_ENV_VARS.contains(&name) || name.starts_with(SETTINGS_PREFIX) {
                reject(format!("{field_path}.env[{index}].name"), &variable["name"], "choose another name");
            }
        }
        for (index, mount) in entries(container, "volumeMounts").iter().enumerate() {
            let dir = Path::new(mount["mountPath"].as_str().unwrap_or_default());
            if RESERVED_MOUNT_PATHS.iter().any(|reserved| dir.starts_with(reserved)) {
                reject(
                    format!("{field_path}.volumeMounts[{index}].mountPath"),
                    &mount["mountPath"],
                    "choose another",
                );
            }
        }
    }
    for (index, volume) in entries(&template["spec"], "volumes").iter().enumerate() {
        let name = volume["name"].as_str().unwrap_or_default();
        if RESERVED_VOLUMES.contains(&name)
            || RESERVED_VOLUME_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
        {
            reject(format!("spec.volumes[{index}].name"), &volume["name"], "choose another name");
        }
    }
    for kind in ["labels", "annotations"] {
        let Some(map) = template["metadata"][kind].as_object() else { continue };
        for (key, value) in map.iter().filter(|(key, _)| key.starts_with(RESERVED_LABEL_PREFIX)) {
            reject(child(&format!("metadata.{kind}"), key), value, "remove it");
        }
    }
    for (field, instead) in FIELDS.iter().filter(|(field, _)| template["spec"].get(field).is_some()) {
        reject(
            format!("spec.{field}"),
            &template["spec"][field],
            &format!("set {instead} of the manifest instead"),
        );
    }
    problems.extend(container_problems);
    problems
}

/// Returns the error for an additional container that looks like a misnamed main container, or that has no image.
fn check_extra_container(list: &str, main: &str, container: &Value) -> Option<String> {
    let name = container["name"].as_str().unwrap_or_default();
    if list == "containers" && name == main {
        return None;
    }
    let bare = PREFIXES.iter().find_map(|prefix| name.strip_prefix(prefix));
    if list == "containers"
        && (bare == Some(main) || container["image"].is_null() && nearest(name, [main]).is_some())
    {
        return Some(format!("is not a container of these pods; did you mean {main}?"));
    }
    let needs_image = container["image"].as_str().is_none_or(str::is_empty);
    needs_image
        .then(|| format!("is a container of its own and needs an image; Gantry's container is called {main}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn found(template: Value) -> String {
        let problems = check("t", "broker", template.as_object().unwrap());
        problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
    }

    fn container(fields: Value) -> Value {
        let mut container = fields;
        container["name"] = json!("broker");
        json!({ "spec": { "containers": [{ "name": "side", "image": "s" }, container] } })
    }

    #[test]
    fn operator_managed_fields_are_rejected() {
        let cases = [
            (json!({}), ""),
            (container(json!({ "resources": {}, "env": [{ "name": "TZ", "value": "UTC" }] })), ""),
            (container(json!({ "volumeMounts": [{ "name": "x", "mountPath": "/database" }] })), ""),
            (
                json!({ "spec": { "containers": [{ "name": "broker-metrics", "image": "x", "args": ["x"] }] } }),
                "",
            ),
            (
                json!({ "spec": { "containers": [{ "name": "gantry-broker", "env": [] }] } }),
                "t.spec.containers[0].name: \"gantry-broker\": is not a container of these pods; did you mean broker?",
            ),
            (
                json!({ "spec": { "containers": [{ "name": "brokr", "resources": {} }] } }),
                "t.spec.containers[0].name: \"brokr\": is not a container of these pods; did you mean broker?",
            ),
            (
                json!({ "spec": { "containers": [{ "name": "side", "env": [] }] } }),
                "t.spec.containers[0].name: \"side\": is a container of its own and needs an image; Gantry's container is \
                 called broker",
            ),
            (
                json!({ "spec": { "initContainers": [{ "name": "broker" }] } }),
                "t.spec.initContainers[0].name: \"broker\": is a container of its own and needs an image; Gantry's container \
                 is called broker",
            ),
            (
                container(json!({ "args": ["x"] })),
                "t.spec.containers[1].args: [\"x\"]: belongs to the operator; remove it",
            ),
            (
                container(json!({ "livenessProbe": { "periodSeconds": 1 } })),
                "t.spec.containers[1].livenessProbe: {\"periodSeconds\":1}: belongs to the operator; remove it",
            ),
            (
                container(json!({ "env": [{ "name": "POD_IP", "value": "1.2.3.4" }] })),
                "t.spec.containers[1].env[0].name: \"POD_IP\": belongs to the operator; choose another name",
            ),
            (
                container(json!({ "env": [{ "name": "GANTRY_BROKER_ID", "value": "0" }] })),
                "t.spec.containers[1].env[0].name: \"GANTRY_BROKER_ID\": belongs to the operator; choose another name",
            ),
            (
                container(json!({ "envFrom": [{ "configMapRef": { "name": "x" } }] })),
                "t.spec.containers[1].envFrom: [{\"configMapRef\":{\"name\":\"x\"}}]: belongs to the operator; name each \
                 variable in env",
            ),
            (
                container(json!({ "image": "x" })),
                "t.spec.containers[1].image: \"x\": belongs to the operator; set spec.image.overrides instead",
            ),
            (
                container(json!({ "ports": [{ "containerPort": 10911, "name": "x" }] })),
                "t.spec.containers[1].ports: [{\"containerPort\":10911,\"name\":\"x\"}]: belongs to the operator; remove it",
            ),
            (
                container(json!({ "volumeMounts": [{ "name": "x", "mountPath": "//data" }] })),
                "t.spec.containers[1].volumeMounts[0].mountPath: \"//data\": belongs to the operator; choose another",
            ),
            (
                container(json!({ "volumeMounts": [{ "name": "x", "mountPath": "/data/" }] })),
                "t.spec.containers[1].volumeMounts[0].mountPath: \"/data/\": belongs to the operator; choose another",
            ),
            (
                json!({ "spec": { "volumes": [{ "name": "data", "emptyDir": {} }] } }),
                "t.spec.volumes[0].name: \"data\": belongs to the operator; choose another name",
            ),
            (
                json!({ "metadata": { "labels": { "gantry.rs/group": "7" } } }),
                "t.metadata.labels[\"gantry.rs/group\"]: \"7\": belongs to the operator; remove it",
            ),
            (
                json!({ "spec": { "terminationGracePeriodSeconds": 5 } }),
                "t.spec.terminationGracePeriodSeconds: 5: belongs to the operator; set terminationGracePeriod of the \
                 manifest instead",
            ),
            (
                json!({ "spec": { "containers": [{ "name": "x", "image": "x", "imagePolicy": "Always" }] } }),
                "t.spec.containers[0].imagePolicy: \"Always\": is not a field that Kubernetes knows here; remove it",
            ),
            (
                json!({ "spec": { "hostNetwork": "yes" } }),
                "t.spec.hostNetwork: \"yes\": must be true or false",
            ),
        ];
        for (template, expected) in cases {
            assert_eq!(found(template.clone()), expected, "{template}");
        }
    }
}
