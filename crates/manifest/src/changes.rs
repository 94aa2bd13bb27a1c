//! Computes the differences between two manifests, field by field, with the change class of each.

use std::collections::BTreeSet;

use serde::Serialize;
use serde_json::{Map, Value};

use crate::change_class::{ChangeClass, change_class_of};
use crate::crd;
use crate::defaults::filled;
use crate::problem::child;
use crate::validate::Validated;

/// A field that differs.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct FieldChange {
    /// Such as `spec.brokers.groups`. Entries of keyed lists are written as `spec.listeners[external].port`.
    pub path: String,
    /// `None` if the field was unset and has no default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<Value>,
    pub mark: ChangeClass,
}

/// Returns every field that differs, defaults filled in, ordered by path.
pub fn changes(before: &Validated, after: &Validated) -> Vec<FieldChange> {
    let schema = crd::spec_schema();
    let spec = |validated: &Validated| {
        // Writing out the default controllers, or what a role inherits, is not a change.
        let mut spec = validated.cluster().spec.clone();
        spec.controllers.get_or_insert_default();
        let spec = spec.with_scheduling_in_roles();
        filled(schema, &serde_json::to_value(&spec).unwrap_or_default())
    };
    let mut changes = Vec::new();
    diff(schema, "spec", Some(&spec(before)), Some(&spec(after)), &mut changes);
    changes
}

fn diff(
    schema: &Value,
    path: &str,
    before: Option<&Value>,
    after: Option<&Value>,
    changes: &mut Vec<FieldChange>,
) {
    let before = before.filter(|value| !value.is_null());
    let after = after.filter(|value| !value.is_null());
    if before == after {
        return;
    }
    let holds_fields = schema.get("properties").is_some() || schema.get("additionalProperties").is_some();
    if holds_fields && before.or(after).is_some_and(Value::is_object) {
        for name in names(before).union(&names(after)) {
            let of = |value: Option<&'_ Value>| value.and_then(|value| value.get(name.as_str())).cloned();
            let field = schema["properties"].get(name.as_str()).unwrap_or(&schema["additionalProperties"]);
            diff(field, &child(path, name), of(before).as_ref(), of(after).as_ref(), changes);
        }
        return;
    }
    let key = schema["x-kubernetes-list-map-keys"][0].as_str();
    if let (Some(key), Some(Value::Array(before)), Some(Value::Array(after))) = (key, before, after) {
        let entries = |list: &[Value]| -> Map<String, Value> {
            list.iter()
                .map(|entry| (entry[key].as_str().unwrap_or_default().to_owned(), entry.clone()))
                .collect()
        };
        let (before, after) = (entries(before), entries(after));
        let names: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
        for name in names {
            let path = format!("{path}[{name}]");
            match (before.get(name), after.get(name)) {
                (Some(before), Some(after)) => {
                    let first = changes.len();
                    diff(&schema["items"], &path, Some(before), Some(after), changes);
                    if name != "internal" && !uses_host_network(before) && !uses_host_network(after) {
                        classify_port_as_live(&mut changes[first..]);
                    }
                }
                (before, after) => changes.push(change(path, before, after)),
            }
        }
        return;
    }
    changes.push(change(path.to_owned(), before, after));
}

fn names(value: Option<&Value>) -> BTreeSet<String> {
    value.and_then(Value::as_object).into_iter().flat_map(Map::keys).cloned().collect()
}

/// Reclassifies port changes of an additional listener as live. Brokers listen on a single port, so unless the listener
/// uses the host network, only its Service changes.
fn classify_port_as_live(changes: &mut [FieldChange]) {
    for change in changes.iter_mut().filter(|change| change.path.ends_with("].port")) {
        change.mark = ChangeClass::Live;
    }
}

fn uses_host_network(listener: &Value) -> bool {
    listener["type"] == "HostNetwork"
}

fn change(path: String, before: Option<&Value>, after: Option<&Value>) -> FieldChange {
    let is_host = |value: Option<&Value>| value.is_some_and(|value| value == "HostNetwork");
    let class = match change_class_of(&path) {
        _ if path.ends_with("].type") && (is_host(before) || is_host(after)) => ChangeClass::Restart,
        _ if path == "spec.brokers.replication.mode" && after.is_some_and(|mode| mode == "Controller") => {
            ChangeClass::Staged
        }
        // Name servers get a setting that they read at startup.
        _ if path == "spec.archive.site" && before.is_some() != after.is_some() => ChangeClass::Restart,
        class => class.unwrap_or(ChangeClass::Restart),
    };
    FieldChange { path, before: before.cloned(), after: after.cloned(), mark: class }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn manifest(more: Value) -> Validated {
        let mut document = json!({
            "apiVersion": "gantry.rs/v1", "kind": "RocketMQCluster", "metadata": { "name": "dev" },
            "spec": { "version": "0.3.0", "brokers": { "storage": { "size": "1Gi" } } },
        });
        merge(&mut document["spec"], more);
        crate::load(&document.to_string()).unwrap()
    }

    fn merge(into: &mut Value, from: Value) {
        match (into, from) {
            (Value::Object(into), Value::Object(from)) => {
                from.into_iter()
                    .for_each(|(key, value)| merge(into.entry(key).or_insert(Value::Null), value));
            }
            (into, from) => *into = from,
        }
    }

    #[test]
    fn changes_list_each_field_with_its_class() {
        let internal = json!({ "name": "internal", "type": "PodService", "port": 10911 });
        let outside = |kind: &str, port: u16| json!({ "name": "outside", "type": kind, "port": port });
        let cases = [
            (json!({}), json!({}), vec![]),
            // Writing out a default is not a change.
            (json!({}), json!({ "brokers": { "groups": 2, "flush": { "mode": "Async" } } }), vec![]),
            (
                json!({}),
                json!({ "brokers": { "groups": 3, "flush": { "mode": "Sync" }, "config": { "maxMessageSize": "8MiB" } } }),
                vec![
                    "spec.brokers.config.maxMessageSize - \"8MiB\" restart",
                    "spec.brokers.flush.mode \"Async\" \"Sync\" live",
                    "spec.brokers.groups 2 3 staged",
                ],
            ),
            (
                json!({ "listeners": [internal, outside("NodePort", 20911)] }),
                json!({ "listeners": [outside("HostNetwork", 21911), internal] }),
                vec![
                    "spec.listeners[outside].port 20911 21911 restart",
                    "spec.listeners[outside].type \"NodePort\" \"HostNetwork\" restart",
                ],
            ),
            (
                json!({ "listeners": [internal, outside("NodePort", 20911)] }),
                json!({ "listeners": [internal, outside("NodePort", 21911)] }),
                vec!["spec.listeners[outside].port 20911 21911 live"],
            ),
            (
                json!({ "listeners": [internal] }),
                json!({ "listeners": [internal, outside("NodePort", 20911)] }),
                vec!["spec.listeners[outside] - + restart"],
            ),
            (
                json!({}),
                json!({ "brokers": { "scheduling": { "nodeSelector": { "a.b/c": "d" } } } }),
                vec!["spec.brokers.scheduling.nodeSelector[\"a.b/c\"] - \"d\" restart"],
            ),
        ];
        for (before, after, expected) in cases {
            let found = changes(&manifest(before), &manifest(after));
            let text = |value: &Option<Value>| match value {
                None => "-".to_owned(),
                Some(Value::Object(_)) => "+".to_owned(),
                Some(value) => value.to_string(),
            };
            let lines: Vec<String> = found
                .iter()
                .map(|change| {
                    format!(
                        "{} {} {} {}",
                        change.path,
                        text(&change.before),
                        text(&change.after),
                        change.mark
                    )
                })
                .collect();
            assert_eq!(lines, expected);
        }
    }
}
