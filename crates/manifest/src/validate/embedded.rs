//! Validates Kubernetes objects embedded in a manifest, such as tolerations. They are parsed into Kubernetes' own
//! types, so that anything the API server would later drop or reject is reported here with its path.

use k8s_openapi::api::core::v1::{Affinity, PodTemplateSpec, Toleration, TopologySpreadConstraint};
use k8s_openapi::api::networking::v1::NetworkPolicyPeer;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::cluster::Object;
use crate::null_keys::{self, UNKNOWN};
use crate::problem::{Problem, Problems, child};

/// Required lists that a partial object may omit.
const OPTIONAL_WHEN_PARTIAL: [&str; 1] = ["containers"];

/// The allowed values of enum-like strings, by path suffix without list indexes.
const CHOICES: &[(&str, &[&str])] = &[
    ("tolerations.operator", &["Exists", "Equal"]),
    ("tolerations.effect", &["NoSchedule", "PreferNoSchedule", "NoExecute"]),
    ("whenUnsatisfiable", &["DoNotSchedule", "ScheduleAnyway"]),
    ("nodeSelectorTerms.matchExpressions.operator", &["In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt"]),
    ("preference.matchExpressions.operator", &["In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt"]),
    ("labelSelector.matchExpressions.operator", &["In", "NotIn", "Exists", "DoesNotExist"]),
    ("podSelector.matchExpressions.operator", &["In", "NotIn", "Exists", "DoesNotExist"]),
    ("namespaceSelector.matchExpressions.operator", &["In", "NotIn", "Exists", "DoesNotExist"]),
    ("imagePullPolicy", &["Always", "IfNotPresent", "Never"]),
];

/// Validates an object against the type `T`.
pub(crate) fn check<T: Serialize + DeserializeOwned>(path: &str, given: &Object) -> Vec<Problem> {
    let given = Value::Object(given.clone());
    let mut problems = Vec::new();
    unknown_nulls::<T>(path, &given, &|value| value, &mut problems);
    if !problems.is_empty() {
        return problems;
    }
    let known = match serde_json::from_value::<T>(given.clone()) {
        Ok(read) => json!(read),
        Err(_) => return vec![mistyped::<T>(path, &given)],
    };
    compare(path, &given, &known, &mut problems);
    check_choices(path, &given, &mut problems);
    problems
}

/// Validates each object of the list `field` against the type `T`.
pub(crate) fn check_list<T>(path: &str, field: &str, list: &[Object], problems: &mut Problems)
where
    T: Serialize + DeserializeOwned,
{
    for (index, object) in list.iter().enumerate() {
        problems.0.extend(check::<T>(&format!("{path}.{field}[{index}]"), object));
    }
}

/// Returns whether any of the embedded types has a top-level field of this name.
pub(crate) fn is_top_level_field(name: &str) -> bool {
    let types = [
        has_field::<Affinity>,
        has_field::<LabelSelector>,
        has_field::<NetworkPolicyPeer>,
        has_field::<PodTemplateSpec>,
        has_field::<Toleration>,
        has_field::<TopologySpreadConstraint>,
    ];
    types.iter().any(|has_field| has_field(name, &|value| value))
}

/// Returns whether `T` has a field `name` in the nested object that `embed` wraps into a `T`. The types cannot list
/// their fields, so this probes with a nested list: an unknown field is ignored, and a known one never is.
fn has_field<T: Serialize + DeserializeOwned>(name: &str, embed: &dyn Fn(Value) -> Value) -> bool {
    let read = |object| serde_json::from_value::<T>(embed(object)).ok().map(|read| json!(read));
    read(json!({})).is_none_or(|without| read(json!({ name: [[true]] })) != Some(without))
}

/// Finds the keys without a value that `T` does not have. `embed` builds a `T` around a value at `path`.
fn unknown_nulls<T: Serialize + DeserializeOwned>(
    path: &str,
    given: &Value,
    embed: &dyn Fn(Value) -> Value,
    problems: &mut Vec<Problem>,
) {
    for (index, entry) in given.as_array().into_iter().flatten().enumerate() {
        unknown_nulls::<T>(&format!("{path}[{index}]"), entry, &|value| embed(json!([value])), problems);
    }
    for (name, entry) in given.as_object().into_iter().flatten() {
        if !entry.is_null() {
            unknown_nulls::<T>(&child(path, name), entry, &|value| embed(json!({ name: value })), problems);
        } else if let Some(joined) = null_keys::joined(path, name) {
            problems.push(joined);
        } else if !has_field::<T>(name, embed) {
            problems.push(Problem::with_value(&child(path, name), entry, format!("{UNKNOWN}; remove it")));
        }
    }
}

/// Finds the innermost value that fails to deserialize, by descending level by level and removing all siblings.
fn mistyped<T: DeserializeOwned>(path: &str, given: &Value) -> Problem {
    let error =
        |value: &Value| serde_json::from_value::<T>(value.clone()).err().map(|error| error.to_string());
    let (mut path, mut pointer, mut reduced) = (path.to_owned(), String::new(), given.clone());
    let mut message = error(&reduced).unwrap_or_default();
    'deeper: loop {
        let here = reduced.pointer(&pointer).cloned().unwrap_or_default();
        for (name, step, alone) in isolated_entries(&here) {
            let mut candidate = reduced.clone();
            if let Some(target) = candidate.pointer_mut(&pointer) {
                *target = alone;
            }
            if let Some(found) = error(&candidate) {
                path = if here.is_array() { format!("{path}[{name}]") } else { child(&path, &name) };
                pointer = format!("{pointer}/{}", step.replace('~', "~0").replace('/', "~1"));
                (reduced, message) = (candidate, found);
                continue 'deeper;
            }
        }
        break;
    }
    let value = reduced.pointer(&pointer).cloned().unwrap_or_default();
    Problem::with_value(&path, &value, expected(&message))
}

/// Returns, for each entry of an object or list: its name, its JSON pointer segment once it is the only entry, and a
/// copy of the container with only that entry.
fn isolated_entries(container: &Value) -> Vec<(String, String, Value)> {
    match container {
        Value::Object(map) => {
            map.iter().map(|(name, value)| (name.clone(), name.clone(), json!({ name: value }))).collect()
        }
        Value::Array(list) => {
            let entries = list.iter().enumerate();
            entries.map(|(index, value)| (index.to_string(), "0".to_owned(), json!([value]))).collect()
        }
        _ => Vec::new(),
    }
}

/// Translates a serde error message into the wording of validation problems.
fn expected(message: &str) -> String {
    match message.split_once("expected ").map(|(_, expected)| expected) {
        Some("a boolean") => "must be true or false".to_owned(),
        Some("a string") => "must be text; put it in quotes".to_owned(),
        Some("a sequence") => "must be a list".to_owned(),
        Some(number) if ["i32", "i64"].contains(&number) => "must be an integer".to_owned(),
        Some(kind) if kind.starts_with("struct ") || kind.chars().all(char::is_alphanumeric) => {
            format!("must be a map of fields: {}", kind.trim_start_matches("struct "))
        }
        _ => message.to_owned(),
    }
}

/// Compares the input with its round trip through the type. Fields that were lost are unknown, and fields that were
/// added are required.
fn compare(path: &str, given: &Value, known: &Value, problems: &mut Vec<Problem>) {
    match (given, known) {
        (Value::Object(given), Value::Object(known)) => {
            for (name, value) in given {
                let path = child(path, name);
                match known.get(name) {
                    Some(known) => compare(&path, value, known, problems),
                    None if value.is_null() => {}
                    None => {
                        let text = "is not a field that Kubernetes knows here; remove it";
                        problems.push(Problem::with_value(&path, value, text));
                    }
                }
            }
            let missing = known.keys().filter(|name| !given.contains_key(*name));
            for name in missing.filter(|name| !OPTIONAL_WHEN_PARTIAL.contains(&name.as_str())) {
                problems.push(Problem::plain(&child(path, name), "required"));
            }
        }
        (Value::Array(given), Value::Array(known)) => {
            for (index, (given, known)) in given.iter().zip(known).enumerate() {
                compare(&format!("{path}[{index}]"), given, known, problems);
            }
        }
        _ => {}
    }
}

fn check_choices(path: &str, given: &Value, problems: &mut Vec<Problem>) {
    match given {
        Value::Object(map) => {
            map.iter().for_each(|(name, value)| check_choices(&child(path, name), value, problems))
        }
        Value::Array(list) => {
            for (index, value) in list.iter().enumerate() {
                check_choices(&format!("{path}[{index}]"), value, problems);
            }
        }
        Value::String(text) => {
            let without_indexes: String =
                path.split('[').map(|part| part.split_once(']').map_or(part, |part| part.1)).collect();
            let found = CHOICES.iter().find(|(end, _)| without_indexes.ends_with(end));
            if let Some((_, allowed)) = found.filter(|(_, allowed)| !allowed.contains(&text.as_str())) {
                let text = format!("must be one of {}", allowed.join(", "));
                problems.push(Problem::with_value(path, given, text));
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts<T: Serialize + DeserializeOwned>(value: Value) -> Vec<String> {
        let problems = check::<T>("spec.x", value.as_object().unwrap());
        problems.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn invalid_and_unknown_fields_are_reported_with_their_path() {
        let term = |operator: &str| {
            json!({ "nodeAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": { "nodeSelectorTerms": [
                { "matchExpressions": [{ "key": "a", "operator": operator }] },
            ] } } })
        };
        assert_eq!(texts::<Affinity>(term("Exists")), [""; 0]);
        assert_eq!(
            texts::<Affinity>(term("exists")),
            [concat!(
                "spec.x.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms[0]",
                ".matchExpressions[0].operator: \"exists\": must be one of In, NotIn, Exists, DoesNotExist, Gt, Lt"
            )]
        );
        assert_eq!(
            texts::<Affinity>(json!({ "podAntiAffinity": { "requiredDuringScheduling": [] } })),
            [
                "spec.x.podAntiAffinity.requiredDuringScheduling: []: is not a field that Kubernetes knows here; remove it"
            ]
        );
        assert_eq!(
            texts::<Toleration>(json!({ "key": "a", "tolerationSeconds": "10" })),
            ["spec.x.tolerationSeconds: \"10\": must be an integer"]
        );
        assert_eq!(
            texts::<TopologySpreadConstraint>(json!({ "maxSkew": 1, "whenUnsatisfiable": "Never" })),
            [
                "spec.x.topologyKey: required",
                "spec.x.whenUnsatisfiable: \"Never\": must be one of DoNotSchedule, ScheduleAnyway"
            ]
        );
    }

    #[test]
    fn first_mistyped_field_is_reported_instead_of_its_parent() {
        let value = json!({ "spec": {
            "hostNetwork": "yes",
            "containers": [{ "name": "a" }, { "name": "b", "env": [{ "name": "A", "value": 1 }] }],
        } });
        assert_eq!(
            texts::<PodTemplateSpec>(value),
            ["spec.x.spec.containers[1].env[0].value: 1: must be text; put it in quotes"]
        );
    }
}
