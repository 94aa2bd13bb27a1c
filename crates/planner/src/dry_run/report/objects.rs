//! Computes which Kubernetes objects a plan creates, changes and removes, and which of their fields change.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde_json::Value;

use crate::labels::{
    DESIRED_STATE_HASH, LAST_REDIRECT, NAME_SERVERS_CHANGED_AT, PERMISSION_CHANGED_AT, REQUESTED,
    SECRET_CONTENTS, SELECTED, TEMPLATE_HASH,
};
use crate::object::{ObjectRef, is_empty};
use crate::observed::ObservedObject;
use crate::running::stored_config::PAST_REDIRECTS;
use crate::{properties, same_quantity};

type Objects = BTreeMap<ObjectRef, ObservedObject>;

/// The change to one object.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct ObjectChange {
    pub kind: &'static str,
    pub name: String,
    pub change: Change,
    /// The changed fields. Empty for a created or removed object.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub paths: Vec<PathChange>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Change {
    Created,
    Changed,
    Removed,
}

/// A field whose value differs, identified by its JSON path.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct PathChange {
    pub path: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<Value>,
}

/// Annotations that are derived from the rest of the object or from the time. They are not reported.
const IGNORED_ANNOTATIONS: [&str; 8] = [
    LAST_REDIRECT,
    SELECTED,
    REQUESTED,
    SECRET_CONTENTS,
    DESIRED_STATE_HASH,
    TEMPLATE_HASH,
    PERMISSION_CHANGED_AT,
    NAME_SERVERS_CHANGED_AT,
];
/// Derived settings that are not reported.
const IGNORED_SETTINGS: [&str; 2] = ["configRevision", PAST_REDIRECTS];

/// Returns the differences between two sets of objects. Kubernetes adds many fields of its own, so a removed field is
/// reported only if it is in `owned`, the fields that the operator wrote.
pub fn changes(before: &Objects, after: &Objects, owned: &BTreeMap<ObjectRef, Value>) -> Vec<ObjectChange> {
    let all: BTreeSet<&ObjectRef> = before.keys().chain(after.keys()).collect();
    let change = |reference: &ObjectRef| {
        let (change, paths) = match (before.get(reference), after.get(reference)) {
            (None, _) => (Change::Created, Vec::new()),
            (_, None) => (Change::Removed, Vec::new()),
            (Some(before), Some(after)) => {
                let mut paths = Vec::new();
                let owned = owned.get(reference).unwrap_or(&Value::Null);
                diff_object(&before.json, &after.json, owned, &mut paths);
                (Change::Changed, paths)
            }
        };

        let is_unchanged = change == Change::Changed && paths.is_empty();
        (!is_unchanged).then(|| ObjectChange {
            kind: reference.kind.as_str(),
            name: reference.name.clone(),
            change,
            paths,
        })
    };

    all.into_iter().filter_map(change).collect()
}

/// Returns the differences between two values that contain no fields from other writers.
pub fn differences(path: &str, before: &Value, after: &Value) -> Vec<PathChange> {
    let mut paths = Vec::new();
    diff_value(path, before, after, before, &mut paths);
    paths
}

/// Compares two objects. Of the metadata, only labels and annotations are compared.
fn diff_object(before: &Value, after: &Value, owned: &Value, paths: &mut Vec<PathChange>) {
    for part in ["labels", "annotations"] {
        let metadata = |json: &Value| json["metadata"][part].clone();
        diff_value(&format!("metadata.{part}"), &metadata(before), &metadata(after), &metadata(owned), paths);
    }

    // The data of a Secret is never read or shown.
    if after["kind"] == "Secret" {
        return;
    }

    let fields: BTreeSet<&String> =
        [before, after].into_iter().filter_map(Value::as_object).flat_map(|object| object.keys()).collect();
    let skipped_fields = ["apiVersion", "kind", "metadata", "status"];
    for field in fields.into_iter().filter(|field| !skipped_fields.contains(&field.as_str())) {
        diff_value(field, &before[field], &after[field], &owned[field], paths);
    }
}

fn diff_value(path: &str, before: &Value, after: &Value, owned: &Value, paths: &mut Vec<PathChange>) {
    // Kubernetes omits empty values and normalizes quantities.
    if before == after || (is_empty(before) && is_empty(after)) {
        return;
    }

    match (before, after) {
        (Value::String(before), Value::String(after)) if same_quantity(before, after) => {}
        (Value::Object(old), Value::Object(new)) => {
            let names: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
            for name in names.into_iter().filter(|name| !IGNORED_ANNOTATIONS.contains(&name.as_str())) {
                diff_value(&child_path(path, name), &before[name], &after[name], &owned[name], paths);
            }
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            for (index, (old, new)) in old.iter().zip(new).enumerate() {
                diff_value(&format!("{path}[{index}]"), old, new, &owned[index], paths);
            }
        }
        // A field that Kubernetes added.
        (_, Value::Null) if owned.is_null() => {}
        (Value::String(old), Value::String(new)) if path.ends_with(".properties\"]") => {
            diff_settings(path, old, new, paths);
        }
        _ => paths.push(PathChange {
            path: path.to_owned(),
            before: Some(before.clone()).filter(|value| !value.is_null()),
            after: Some(after.clone()).filter(|value| !value.is_null()),
        }),
    }
}

/// Compares two settings files key by key.
fn diff_settings(path: &str, before: &str, after: &str, paths: &mut Vec<PathChange>) {
    let before = properties::read(before).unwrap_or_default();
    let after = properties::read(after).unwrap_or_default();

    let keys: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
    for key in keys
        .into_iter()
        .filter(|key| !IGNORED_SETTINGS.contains(&key.as_str()) && before.get(*key) != after.get(*key))
    {
        let value =
            |settings: &BTreeMap<String, String>| settings.get(key).map(|text| Value::from(text.as_str()));
        paths.push(PathChange {
            path: format!("{path}.{key}"),
            before: value(&before),
            after: value(&after),
        });
    }
}

fn child_path(path: &str, name: &str) -> String {
    if name.contains(['.', '/']) { format!("{path}[\"{name}\"]") } else { format!("{path}.{name}") }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::object::Kind;

    fn one(json: Value) -> Objects {
        let observed = ObservedObject { json, ..ObservedObject::default() };
        BTreeMap::from([(ObjectRef::new(Kind::ConfigMap, "x"), observed)])
    }

    /// Returns each changed field as `path before after`.
    fn paths(before: Value, after: Value, owned: Value) -> Vec<String> {
        let owned = BTreeMap::from([(ObjectRef::new(Kind::ConfigMap, "x"), owned)]);
        let changes = changes(&one(before), &one(after), &owned);
        let text = |value: &Option<Value>| value.as_ref().map_or("-".to_owned(), Value::to_string);
        let paths = changes.iter().flat_map(|change| &change.paths);
        paths.map(|path| format!("{} {} {}", path.path, text(&path.before), text(&path.after))).collect()
    }

    #[test]
    fn object_is_created_changed_or_removed() {
        let object = one(json!({ "spec": 1 }));
        let is_unchanged = Objects::new();
        let kinds = |before: &Objects, after: &Objects| -> Vec<Change> {
            changes(before, after, &BTreeMap::new()).iter().map(|change| change.change).collect()
        };
        assert_eq!(kinds(&is_unchanged, &object), [Change::Created]);
        assert_eq!(kinds(&object, &is_unchanged), [Change::Removed]);
        assert_eq!(kinds(&object, &one(json!({ "spec": 2 }))), [Change::Changed]);
        assert_eq!(kinds(&object, &object), []);
    }

    #[test]
    fn fields_added_by_kubernetes_or_bookkeeping_are_ignored() {
        let before = json!({
            "metadata": { "uid": "u", "annotations": { DESIRED_STATE_HASH: "a" }, "labels": { "a": "1", "b": "2" } },
            "spec": {
                "replicas": 1, "revisionHistoryLimit": 10, "list": [1, 2], "nodeSelector": { "x": "y" }, "cpu": "500m",
            },
            "status": { "replicas": 1 },
        });
        let after = json!({
            "metadata": { "annotations": { DESIRED_STATE_HASH: "b" }, "labels": { "a": "1" } },
            "spec": { "replicas": 2, "list": [1, 3], "cpu": "0.5", "publishNotReadyAddresses": false },
        });
        let owned =
            json!({ "metadata": { "labels": { "b": "2" } }, "spec": { "nodeSelector": { "x": "y" } } });
        assert_eq!(
            paths(before, after, owned),
            [
                "metadata.labels.b \"2\" -",
                "spec.list[1] 2 3",
                "spec.nodeSelector {\"x\":\"y\"} -",
                "spec.replicas 1 2",
            ]
        );
    }

    #[test]
    fn settings_are_compared_key_by_key() {
        let file = |text: &str| json!({ "data": { "x-0.properties": text } });
        let before = file("configRevision=1\nflushDiskType=ASYNC_FLUSH\nlogLevel=info\n");
        let after = file("configRevision=2\nflushDiskType=SYNC_FLUSH\n");
        assert_eq!(
            paths(before.clone(), after, before.clone()),
            [
                "data[\"x-0.properties\"].flushDiskType \"ASYNC_FLUSH\" \"SYNC_FLUSH\"",
                "data[\"x-0.properties\"].logLevel \"info\" -",
            ]
        );
        let only_revision = file("configRevision=2\nflushDiskType=ASYNC_FLUSH\nlogLevel=info\n");
        assert_eq!(paths(before.clone(), only_revision, before), [""; 0]);
    }
}
