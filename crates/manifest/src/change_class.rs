//! Change classes: the effect that changing a field has on a running cluster. The class is parsed from the field's
//! description, or inherited from the enclosing object, so that the reference, `kubectl explain` and `gantry plan`
//! agree. A planner test checks each class against the real effect of the change.

use std::fmt;

use serde::{Serialize, Serializer};
use serde_json::Value;

use crate::config_keys::{BROKER_KEYS, ConfigKey, GATEWAY_KEYS, KeyClass, NAME_SERVER_KEYS, PROXY_KEYS};
use crate::crd;

/// What a change of a field does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mark {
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

impl Mark {
    pub(crate) const ALL: [Mark; 5] = [Mark::Live, Mark::Restart, Mark::Staged, Mark::Fixed, Mark::Operator];

    /// Returns the capitalized keyword used in descriptions. `Display` writes it in lower case.
    pub fn as_str(self) -> &'static str {
        match self {
            Mark::Live => "Live",
            Mark::Restart => "Restart",
            Mark::Staged => "Staged",
            Mark::Fixed => "Fixed",
            Mark::Operator => "Operator",
        }
    }
}

impl fmt::Display for Mark {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.as_str().to_lowercase())
    }
}

impl Serialize for Mark {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// A field of the manifest.
#[derive(Debug, Clone, PartialEq)]
pub struct Field {
    /// Such as `spec.listeners[].port`.
    pub path: String,
    pub mark: Mark,
    /// The field's part of the CRD schema: description, type, default and bounds.
    pub schema: &'static Value,
}

/// Returns all leaf fields, ordered by path.
pub fn fields() -> Vec<Field> {
    let mut fields = Vec::new();
    collect("spec".to_owned(), spec(), None, &mut fields);
    fields
}

/// Returns the mark of a field by its path, such as `spec.brokers.groups`; entries of lists are `[]` or `[name]`, keys of
/// the `config` maps stand behind a dot. `None`: there is no such field, or it only holds others.
pub fn mark_of(path: &str) -> Option<Mark> {
    let mut schema = spec();
    let mut mark = None;
    let mut rest = path.strip_prefix("spec.")?;
    loop {
        let (part, further) = rest.split_once('.').unwrap_or((rest, ""));
        let (name, entry) = part.split_once('[').map_or((part, false), |(name, _)| (name, true));
        schema = schema.get("properties")?.get(name)?;
        mark = said(schema).or(mark);
        // The remainder is a single map key, which may contain dots.
        if schema.get("additionalProperties").is_some() {
            let map = &path[..path.len() - further.len()];
            return by_key(map.trim_end_matches('.'), further).or(mark);
        }
        if entry {
            schema = schema.get("items")?;
        }
        if further.is_empty() {
            let only_holds = !entry && schema.get("properties").is_some() && said(schema).is_none();
            return if only_holds { None } else { mark };
        }
        rest = further;
    }
}

/// Returns the mark of a key of a `config` map.
fn by_key(map: &str, key: &str) -> Option<Mark> {
    let keys: &[ConfigKey] = match map {
        "spec.brokers.config" => BROKER_KEYS,
        "spec.nameServers.config" => NAME_SERVER_KEYS,
        "spec.proxy.config" => PROXY_KEYS,
        "spec.gateway.config" => GATEWAY_KEYS,
        _ => return None,
    };
    match keys.iter().find(|known| known.name == key)?.class {
        // Name servers read their settings at a start.
        KeyClass::Live(_) if map == "spec.nameServers.config" => Some(Mark::Restart),
        KeyClass::Live(_) => Some(Mark::Live),
        KeyClass::Restart(_) => Some(Mark::Restart),
        KeyClass::Immutable(_) => Some(Mark::Fixed),
        KeyClass::Forbidden | KeyClass::Field(_) | KeyClass::Unsupported(_) => None,
    }
}

fn collect(path: String, schema: &'static Value, mark: Option<Mark>, fields: &mut Vec<Field>) {
    let mark = said(schema).or(mark);
    let entries = schema.get("items").filter(|items| items.get("properties").is_some());
    match (schema.get("properties").and_then(Value::as_object), entries) {
        (Some(properties), _) => {
            for (name, child) in properties {
                collect(format!("{path}.{name}"), child, mark, fields);
            }
        }
        (None, Some(entries)) => collect(format!("{path}[]"), entries, mark, fields),
        // A leaf without a class is omitted; a test checks that there is none.
        (None, None) => fields.extend(mark.map(|mark| Field { path, mark, schema })),
    }
}

/// Parses the change class from a description. The last sentence that starts with a class keyword decides.
fn said(schema: &Value) -> Option<Mark> {
    let sentences = schema.get("description")?.as_str()?.split(". ");
    let begins = |sentence: &str, mark: Mark| {
        let rest = sentence.strip_prefix(mark.as_str());
        rest.is_some_and(|rest| !rest.starts_with(char::is_alphanumeric))
    };
    sentences.filter_map(|sentence| Mark::ALL.into_iter().find(|mark| begins(sentence, *mark))).last()
}

fn spec() -> &'static Value {
    &crd::schema()["properties"]["spec"]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_field_has_a_mark() {
        let mut leaves = Vec::new();
        count(spec(), &mut leaves);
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
    fn marks_are_found_by_path() {
        let cases = [
            ("spec.brokers.groups", Some(Mark::Staged)),
            ("spec.brokers.replication.mode", Some(Mark::Live)),
            ("spec.brokers.storage.size", Some(Mark::Staged)),
            ("spec.brokers.storage.type", Some(Mark::Fixed)),
            ("spec.brokers.scheduling.antiAffinity", Some(Mark::Restart)),
            ("spec.brokers.resources.requests.cpu", Some(Mark::Restart)),
            ("spec.brokers.config.maxMessageSize", Some(Mark::Restart)),
            ("spec.brokers.config.slaveTimeout", Some(Mark::Live)),
            ("spec.brokers.config.mappedFileSizeCommitLog", Some(Mark::Fixed)),
            ("spec.nameServers.config.orderMessageEnable", Some(Mark::Restart)),
            ("spec.listeners[external].name", Some(Mark::Restart)),
            ("spec.listeners[external].nodePort.base", Some(Mark::Live)),
            ("spec.listeners[]", Some(Mark::Restart)),
            ("spec.paused", Some(Mark::Operator)),
            ("spec.listeners[external].nodePort", None),
            ("spec.brokers", None),
            ("spec.nothing", None),
        ];
        for (path, expected) in cases {
            assert_eq!(mark_of(path), expected, "{path}");
        }
    }
}
