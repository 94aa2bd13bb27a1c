//! Change classes: the effect that changing a field has on a running cluster. The class is parsed from the field's
//! description, or inherited from the enclosing object, so that the reference, `kubectl explain` and `gantry plan`
//! agree. A planner test checks each class against the real effect of the change.

use std::fmt;

use serde::Serialize;
use serde_json::Value;

use crate::config_keys::{KeyClass, keys_at};
use crate::crd;

/// The effect of changing a field.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ChangeClass {
    /// Running members apply it without a restart, or only other Kubernetes objects change.
    Live,
    /// Causes a rolling restart.
    Restart,
    /// Starts a longer operation with several steps.
    Staged,
    /// The field is immutable.
    Fixed,
    /// Only affects the operator's behavior.
    Operator,
}

impl ChangeClass {
    pub(crate) const ALL: [Self; 5] = [Self::Live, Self::Restart, Self::Staged, Self::Fixed, Self::Operator];

    /// Returns the capitalized keyword used in descriptions. `Display` writes it in lower case.
    pub fn as_str(self) -> &'static str {
        match self {
            ChangeClass::Live => "Live",
            ChangeClass::Restart => "Restart",
            ChangeClass::Staged => "Staged",
            ChangeClass::Fixed => "Fixed",
            ChangeClass::Operator => "Operator",
        }
    }
}

impl fmt::Display for ChangeClass {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.as_str().to_lowercase())
    }
}

/// A field of the manifest.
#[derive(Debug, Clone, PartialEq)]
pub struct Field {
    /// Such as `spec.listeners[].port`.
    pub path: String,
    pub class: ChangeClass,
    /// The field's part of the CRD schema: description, type, default and bounds.
    pub schema: &'static Value,
}

/// Returns all leaf fields, ordered by path.
pub fn fields() -> Vec<Field> {
    let mut fields = Vec::new();
    collect("spec".to_owned(), crd::spec_schema(), None, &mut fields);
    fields
}

/// Returns the change class of a field by its path, such as `spec.brokers.groups`. List entries are written `[]` or
/// `[name]`, and keys of the `config` maps follow a dot. Returns `None` for an unknown field, and for an object that
/// declares no class of its own.
pub fn change_class_of(path: &str) -> Option<ChangeClass> {
    let mut schema = crd::spec_schema();
    let mut class = None;
    let mut rest = path.strip_prefix("spec.")?;
    loop {
        let (part, remainder) = rest.split_once('.').unwrap_or((rest, ""));
        let (name, entry) = part.split_once('[').map_or((part, false), |(name, _)| (name, true));
        schema = schema.get("properties")?.get(name)?;
        class = declared_class(schema).or(class);
        // The remainder is a single map key, which may contain dots.
        if schema.get("additionalProperties").is_some() {
            let map = &path[..path.len() - remainder.len()];
            return config_key_class(map.trim_end_matches('.'), remainder).or(class);
        }
        if entry {
            schema = schema.get("items")?;
        }
        if remainder.is_empty() {
            let is_container =
                !entry && schema.get("properties").is_some() && declared_class(schema).is_none();
            return if is_container { None } else { class };
        }
        rest = remainder;
    }
}

/// Returns the change class of a key of a `config` map.
fn config_key_class(map: &str, key: &str) -> Option<ChangeClass> {
    match keys_at(map)?.iter().find(|known| known.name == key)?.class {
        // Name servers read their settings only at startup.
        KeyClass::Live(_) if map == "spec.nameServers.config" => Some(ChangeClass::Restart),
        KeyClass::Live(_) => Some(ChangeClass::Live),
        KeyClass::Restart(_) => Some(ChangeClass::Restart),
        KeyClass::Immutable(_) => Some(ChangeClass::Fixed),
        KeyClass::Forbidden | KeyClass::Field(_) | KeyClass::Unsupported(_) => None,
    }
}

fn collect(path: String, schema: &'static Value, class: Option<ChangeClass>, fields: &mut Vec<Field>) {
    let class = declared_class(schema).or(class);
    let entries = schema.get("items").filter(|items| items.get("properties").is_some());
    match (schema.get("properties").and_then(Value::as_object), entries) {
        (Some(properties), _) => {
            for (name, child) in properties {
                collect(format!("{path}.{name}"), child, class, fields);
            }
        }
        (None, Some(entries)) => collect(format!("{path}[]"), entries, class, fields),
        // A leaf without a class is omitted; a test checks that there is none.
        (None, None) => fields.extend(class.map(|class| Field { path, class, schema })),
    }
}

/// Parses the change class from a description. The last sentence that starts with a class keyword decides.
fn declared_class(schema: &Value) -> Option<ChangeClass> {
    let sentences = schema.get("description")?.as_str()?.split(". ");
    let begins = |sentence: &str, class: ChangeClass| {
        let rest = sentence.strip_prefix(class.as_str());
        rest.is_some_and(|rest| !rest.starts_with(char::is_alphanumeric))
    };
    sentences
        .filter_map(|sentence| ChangeClass::ALL.into_iter().find(|class| begins(sentence, *class)))
        .last()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_field_has_a_change_class() {
        let mut leaves = Vec::new();
        count(crd::spec_schema(), &mut leaves);
        assert_eq!(fields().len(), leaves.len());
        assert!(leaves.len() > 150);
    }

    fn count<'a>(schema: &'a Value, leaves: &mut Vec<&'a Value>) {
        let entries = schema.get("items").filter(|items| items.get("properties").is_some());
        match schema["properties"].as_object().or(entries.and_then(|items| items["properties"].as_object())) {
            Some(properties) => properties.values().for_each(|child| count(child, leaves)),
            None => leaves.push(schema),
        }
    }

    #[test]
    fn change_class_is_found_by_path() {
        let cases = [
            ("spec.brokers.groups", Some(ChangeClass::Staged)),
            ("spec.brokers.replication.mode", Some(ChangeClass::Live)),
            ("spec.brokers.storage.size", Some(ChangeClass::Staged)),
            ("spec.brokers.storage.type", Some(ChangeClass::Fixed)),
            ("spec.brokers.scheduling.antiAffinity", Some(ChangeClass::Restart)),
            ("spec.brokers.resources.requests.cpu", Some(ChangeClass::Restart)),
            ("spec.brokers.config.maxMessageSize", Some(ChangeClass::Restart)),
            ("spec.brokers.config.slaveTimeout", Some(ChangeClass::Live)),
            ("spec.brokers.config.mappedFileSizeCommitLog", Some(ChangeClass::Fixed)),
            ("spec.nameServers.config.orderMessageEnable", Some(ChangeClass::Restart)),
            ("spec.listeners[external].name", Some(ChangeClass::Restart)),
            ("spec.listeners[external].nodePort.base", Some(ChangeClass::Live)),
            ("spec.listeners[]", Some(ChangeClass::Restart)),
            ("spec.paused", Some(ChangeClass::Operator)),
            ("spec.listeners[external].nodePort", None),
            ("spec.brokers", None),
            ("spec.nothing", None),
        ];
        for (path, expected) in cases {
            assert_eq!(change_class_of(path), expected, "{path}");
        }
    }
}
