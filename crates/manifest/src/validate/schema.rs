//! Checks a manifest against its schema in one pass: unknown, missing and mistyped fields, and values out of range.
//!
//! Each invalid value is also repaired (removed, or replaced with a placeholder), so that `validate.rs` can check the
//! rest and all problems are reported at once. A repaired document is never used for anything else.

use std::sync::LazyLock;

use serde_json::{Map, Value, json};

use crate::cluster::schema::{DURATION_PATTERN, QUANTITY_PATTERN, is_text_or_number};
use crate::null_keys::UNKNOWN;
use crate::problem::{Problem, Problems, child};
use crate::suggest::nearest;
use crate::support::{REPLACED, RESERVED};
use crate::units::{DURATION_FORM, QUANTITY_FORM, parse_duration, parse_quantity};
use crate::validate::embedded;
use crate::{config_keys, crd, null_keys, removed};

/// Fields that Kubernetes fills in.
const SERVER_SIDE: &[&str] = &[
    "metadata.creationTimestamp",
    "metadata.deletionGracePeriodSeconds",
    "metadata.deletionTimestamp",
    "metadata.generation",
    "metadata.managedFields",
    "metadata.resourceVersion",
    "metadata.selfLink",
    "metadata.uid",
    "status",
];

/// Example values of required fields, for error messages.
const EXAMPLES: &[(&str, &str)] = &[
    ("apiVersion", "gantry.rs/v1"),
    ("kind", "RocketMQCluster"),
    ("metadata", "{ name: dev }"),
    ("metadata.name", "dev"),
    ("spec", "{ brokers: { storage: { size: 10Gi } } }"),
    ("spec.brokers", "{ groups: 1, storage: { size: 10Gi } }"),
    ("spec.brokers.storage", "{ size: 10Gi }"),
    ("spec.clusterRef", "{ name: dev }"),
];

static DOCUMENT: LazyLock<Value> = LazyLock::new(|| document_schema(crd::spec_schema()));

/// Returns the schema of a whole document: the given spec, with `apiVersion`, `kind` and `metadata`.
pub(crate) fn document_schema(spec: &Value) -> Value {
    let text = json!({ "type": "string" });
    let texts = json!({ "type": "object", "additionalProperties": text, "maxProperties": 64 });
    let metadata = json!({
        "type": "object", "required": ["name"],
        "properties": { "name": text, "namespace": text, "labels": texts, "annotations": texts },
    });
    json!({
        "type": "object", "required": ["apiVersion", "kind", "metadata", "spec"],
        "properties": { "apiVersion": text, "kind": text, "metadata": metadata, "spec": spec },
    })
}

/// Checks a cluster document against the schema and repairs it.
pub(crate) fn check_and_repair(document: &mut Value) -> Problems {
    let mut problems = Problems::default();
    check_value(&DOCUMENT, "", document, &mut problems);
    problems
}

/// Checks a spec against the schema.
pub(crate) fn check_spec(mut spec: Value) -> Problems {
    let mut problems = Problems::default();
    check_value(crd::spec_schema(), "spec", &mut spec, &mut problems);
    problems
}

/// Checks a value. An invalid value is replaced with a placeholder; objects and lists are repaired recursively.
pub(crate) fn check_value(schema: &Value, path: &str, value: &mut Value, problems: &mut Problems) {
    let wrong = match (kind(schema), &mut *value) {
        ("object", Value::Object(object)) => return check_object(schema, path, object, problems),
        ("array", Value::Array(list)) => return check_list(schema, path, list, problems),
        ("string", Value::String(text)) => check_text(schema, text),
        ("integer", Value::Number(_)) => check_integer(schema, value),
        ("boolean", Value::Bool(_)) => None,
        _ => Some(wrong_type(schema, value)),
    };
    if let Some(wrong) = wrong {
        problems.reject(path, &value, wrong);
        *value = placeholder(schema);
    }
}

fn check_object(schema: &Value, path: &str, object: &mut Map<String, Value>, problems: &mut Problems) {
    if schema["x-kubernetes-preserve-unknown-fields"] == true {
        // Other keys without a value stay, for `embedded::check` to reject.
        return object.retain(|name, value| !value.is_null() || !embedded::is_top_level_field(name));
    }
    if schema.get("additionalProperties").is_some() {
        return check_map(schema, path, object, problems);
    }
    let fields = &schema["properties"];
    let required: Vec<&str> =
        schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
    object.retain(|name, value| {
        let (parent, path) = (path, child(path, name));
        // As in the API server, a known field set to null counts as unset.
        if value.is_null() && (fields.get(name).is_some() || SERVER_SIDE.contains(&path.as_str())) {
            return false;
        }
        let Some(field) = fields.get(name) else {
            if let Some(removed) = removed::find(&path) {
                problems.0.extend(removed.check(value));
                return false;
            }
            let unknown = || Problem::with_value(&path, value, unknown_field(fields, &path, name));
            problems.0.push(null_keys::joined(parent, name).unwrap_or_else(unknown));
            return false;
        };
        let before = problems.0.len();
        check_value(field, &path, value, problems);
        // An invalid scalar is removed so that its default applies. Objects and lists were repaired in place.
        problems.0.len() == before
            || required.contains(&name.as_str())
            || value.is_object()
            || value.is_array()
    });
    for name in required {
        if !object.contains_key(name) {
            let path = child(path, name);
            let text = match (EXAMPLES.iter().find(|(known, _)| *known == path), choices(&fields[name])) {
                (Some((_, example)), _) => format!("required, for example {example}"),
                (None, Some(choices)) => format!("required, one of {}", choices.join(", ")),
                (None, None) => "required".to_owned(),
            };
            problems.add(&path, text);
            object.insert(name.to_owned(), placeholder(&fields[name]));
        }
    }
}

fn check_map(schema: &Value, path: &str, map: &mut Map<String, Value>, problems: &mut Problems) {
    for (key, _) in map.iter().filter(|(_, value)| value.is_null()) {
        problems.0.extend(null_keys::joined(path, key).or_else(|| config_keys::check_null(path, key)));
    }
    map.retain(|_, value| !value.is_null());
    check_count(&schema["maxProperties"], path, map.len(), problems);
    map.retain(|key, value| {
        let before = problems.0.len();
        check_value(&schema["additionalProperties"], &child(path, key), value, problems);
        problems.0.len() == before
    });
}

fn check_list(schema: &Value, path: &str, list: &mut [Value], problems: &mut Problems) {
    check_count(&schema["maxItems"], path, list.len(), problems);
    for (index, value) in list.iter_mut().enumerate() {
        check_value(&schema["items"], &format!("{path}[{index}]"), value, problems);
    }
    let keys = &schema["x-kubernetes-list-map-keys"];
    let identity = |value: &Value| match keys.as_array() {
        Some(keys) => {
            json!(keys.iter().map(|key| &value[key.as_str().unwrap_or_default()]).collect::<Vec<_>>())
        }
        None => value.clone(),
    };
    if schema.get("x-kubernetes-list-type").is_some() {
        for (index, value) in list.iter().enumerate() {
            if list[..index].iter().any(|earlier| identity(earlier) == identity(value)) {
                let what = keys.as_array().map_or("value".to_owned(), |keys| join_names(keys));
                let text = format!("appears twice in the list; its {what} must be unique");
                problems.reject(&format!("{path}[{index}]"), value, text);
            }
        }
    }
}

/// Rejects a list or map with more than `max` entries.
pub(super) fn check_count(max: &Value, path: &str, count: usize, problems: &mut Problems) {
    if let Some(max) = max.as_u64().filter(|max| count as u64 > *max) {
        problems.add(path, format!("has {count} entries, at most {max} are allowed"));
    }
}

fn check_text(schema: &Value, text: &str) -> Option<String> {
    if let Some(allowed) = choices(schema) {
        return (!allowed.contains(&text)).then(|| not_a_choice(&allowed, text));
    }
    match schema["pattern"].as_str() {
        Some(DURATION_PATTERN) => return parse_duration(text).is_none().then(|| DURATION_FORM.to_owned()),
        Some(QUANTITY_PATTERN) => return parse_quantity(text).is_none().then(|| QUANTITY_FORM.to_owned()),
        _ => {}
    }
    let length = text.chars().count() as u64;
    let (min, max) = (schema["minLength"].as_u64().unwrap_or(0), schema["maxLength"].as_u64());
    if let Some(max) = max
        && !(min..=max).contains(&length)
    {
        return Some(if min > 0 {
            format!("must have {min} to {max} characters")
        } else {
            format!("must have at most {max} characters")
        });
    }
    check_pattern(schema["pattern"].as_str()?, text).map(str::to_owned)
}

/// Returns the error if `text` does not match. Each pattern is matched by hand, to avoid a regex dependency.
fn check_pattern(pattern: &str, text: &str) -> Option<&'static str> {
    let is_listener_name = text.starts_with(|first: char| first.is_ascii_lowercase())
        && text.len() <= 12
        && text.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit());
    match pattern {
        "^[a-z][a-z0-9]{0,11}$" if !is_listener_name => {
            Some("must be a lower-case letter and up to 11 lower-case letters and digits")
        }
        _ => None,
    }
}

fn check_integer(schema: &Value, value: &Value) -> Option<String> {
    let Some(number) = value.as_i64().and_then(|number| i32::try_from(number).ok()) else {
        return Some("must be an integer of 32 bits".to_owned());
    };
    let bound = |key: &str| schema[key].as_i64();
    let (min, max) = (bound("minimum")?, bound("maximum")?);
    (!(min..=max).contains(&i64::from(number))).then(|| format!("must be between {min} and {max}"))
}

fn unknown_field(fields: &Value, path: &str, name: &str) -> String {
    if SERVER_SIDE.contains(&path) {
        return "filled in by Kubernetes; remove it".to_owned();
    }
    if let Some((_, why)) = RESERVED.iter().find(|(known, _)| *known == path) {
        return format!("not supported yet: {why}; remove it");
    }
    if let Some((_, instead)) = REPLACED.iter().find(|(known, _)| *known == path) {
        return format!("not a field; set {instead} instead");
    }
    let known = fields.as_object().map(Map::keys).into_iter().flatten().map(String::as_str);
    if let Some(guess) = nearest(name, known.clone()) {
        return format!("{UNKNOWN}, did you mean {guess}?");
    }
    format!("{UNKNOWN}; allowed are {}", Vec::from_iter(known).join(", "))
}

fn not_a_choice(allowed: &[&str], text: &str) -> String {
    let guess = nearest(text, allowed.iter().copied()).map(|guess| format!("; did you mean {guess}?"));
    format!("must be one of {}{}", allowed.join(", "), guess.unwrap_or_default())
}

fn wrong_type(schema: &Value, value: &Value) -> String {
    let kind = kind(schema);
    if let Some(allowed) = choices(schema) {
        return format!("must be one of {}", allowed.join(", "));
    }
    let expected = match (kind, schema["pattern"].as_str()) {
        (_, Some(DURATION_PATTERN)) => return DURATION_FORM.to_owned(),
        (_, Some(QUANTITY_PATTERN)) => return QUANTITY_FORM.to_owned(),
        ("string", _) => "text",
        ("boolean", _) => "true or false",
        ("integer", _) => "an integer",
        ("array", _) => "a list",
        _ if schema.get("additionalProperties").is_some() => "a map of text to text",
        _ => "a map of fields",
    };
    let joined = value.as_str().filter(|text| kind == "object" && text.contains([':', '：']));
    if let Some((_, hint)) = joined.and_then(null_keys::hint) {
        return format!("must be {expected}; {hint}");
    }
    let remedy = match (kind, value) {
        ("string", Value::Number(_) | Value::Bool(_)) => "; put it in quotes",
        ("integer", Value::String(text)) if text.parse::<i32>().is_ok() => "; remove the quotes",
        ("boolean", Value::String(text)) if text == "true" || text == "false" => "; remove the quotes",
        _ => "",
    };
    format!("must be {expected}{remedy}")
}

/// Returns a value that deserializes, to replace a required field or a list entry.
fn placeholder(schema: &Value) -> Value {
    if let Some(default) = schema.get("default") {
        return default.clone();
    }
    match kind(schema) {
        "string" => schema["enum"].get(0).cloned().unwrap_or_else(|| Value::from("")),
        "integer" => json!(schema["minimum"].as_i64().unwrap_or(0)),
        "boolean" => json!(false),
        "array" => json!([]),
        _ => {
            let required = schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
            let fields = required.map(|name| (name.to_owned(), placeholder(&schema["properties"][name])));
            Value::Object(fields.collect())
        }
    }
}

/// Returns the JSON type of a schema. Fields that accept a string or a number count as strings, because normalization
/// has converted their numbers.
fn kind(schema: &Value) -> &str {
    if is_text_or_number(schema) { "string" } else { schema["type"].as_str().unwrap_or_default() }
}

fn choices(schema: &Value) -> Option<Vec<&str>> {
    Some(schema.get("enum")?.as_array()?.iter().filter_map(Value::as_str).collect())
}

fn join_names(texts: &[Value]) -> String {
    texts.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(" and ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::RocketMQCluster;

    /// Returns the minimal valid document, with `value` set at `path`.
    fn document_with(path: &[&str], value: Value) -> Value {
        let mut document = json!({
            "apiVersion": "gantry.rs/v1", "kind": "RocketMQCluster", "metadata": { "name": "dev" },
            "spec": { "version": "0.3.0", "brokers": { "storage": { "size": "1Gi" } } },
        });
        let mut place = &mut document;
        for name in path {
            let object = place.as_object_mut().unwrap();
            place = object.entry(*name).or_insert_with(|| placeholder(&json!({ "type": "object" })));
        }
        *place = value;
        document
    }

    /// Calls `visit` for every leaf field outside lists.
    fn each_leaf<'a>(schema: &'a Value, path: &[&'a str], visit: &mut impl FnMut(&[&str], &Value)) {
        let Some(fields) = schema["properties"].as_object() else { return visit(path, schema) };
        for (name, field) in fields {
            each_leaf(field, &[path, &[name.as_str()]].concat(), visit);
        }
    }

    #[test]
    fn every_field_has_a_description_and_a_change_class() {
        let classes = ["Live", "Restart", "Staged", "Fixed", "Operator"];
        let mut count = 0;
        each_leaf(crd::spec_schema(), &["spec"], &mut |path, schema| {
            let text = schema["description"].as_str().unwrap_or_default();
            assert!(!text.is_empty(), "{path:?} has no description");
            // The fields of these objects inherit the object's change class.
            let classified_objects = [
                "autoscaling",
                "caSecretRef",
                "certificate",
                "commonMetadata",
                "issuer",
                "namespaceLimits",
                "overrides",
                "passwordSecretRef",
                "quotas",
                "resources",
                "scheduling",
                "secretRef",
                "superUserSecretRef",
            ];
            let is_inherited = classified_objects.iter().any(|object_name| path.contains(object_name));
            assert!(
                is_inherited || classes.iter().any(|class| text.contains(class)),
                "{path:?} has no change class: {text}"
            );
            count += 1;
        });
        assert!(count > 150, "{count}");
    }

    #[test]
    fn repaired_documents_always_deserialize() {
        let wrong = [json!(1.5), json!("x"), json!(true), json!([1]), json!([{}]), json!({}), json!(-7)];
        each_leaf(&DOCUMENT, &[], &mut |path, _| {
            // Also replace each ancestor of the leaf.
            for depth in 1..=path.len() {
                for value in &wrong {
                    let mut document = document_with(&path[..depth], value.clone());
                    check_and_repair(&mut document);
                    if let Err(error) = serde_json::from_value::<RocketMQCluster>(document) {
                        panic!("{path:?} {value}: {error}");
                    }
                }
            }
        });
    }

    #[test]
    fn schema_defaults_are_valid_and_match_the_types() {
        let spec = json!({ "version": "0.3.0", "brokers": { "storage": { "size": "1Gi" } } });
        let mut filled = spec.clone();
        crate::defaults::fill(crd::spec_schema(), &mut filled);
        assert_eq!(check_spec(filled.clone()), Problems::default());
        let from_types: crate::cluster::ClusterSpec = serde_json::from_value(spec).unwrap();
        let from_schema: crate::cluster::ClusterSpec = serde_json::from_value(filled).unwrap();
        assert_eq!(from_types, from_schema);
    }
}
