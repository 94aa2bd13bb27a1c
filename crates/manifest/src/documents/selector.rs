//! The label selector in `spec.allowedNamespaces`. It is parsed strictly, and an invalid one selects nothing: ignoring
//! a misspelt field would leave the empty selector, which selects everything.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

/// The label that every namespace has, with its name as the value.
const NAME: &str = "kubernetes.io/metadata.name";

/// A label selector.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Selector {
    match_labels: BTreeMap<String, String>,
    match_expressions: Vec<Requirement>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Requirement {
    key: String,
    operator: Operator,
    #[serde(default)]
    values: Vec<String>,
}

#[derive(Debug, Deserialize)]
enum Operator {
    In,
    NotIn,
    Exists,
    DoesNotExist,
}

impl Selector {
    /// Parses a selector.
    ///
    /// # Errors
    /// A description of why it is invalid.
    pub fn read(given: &Value) -> Result<Selector, String> {
        let selector =
            Selector::deserialize(given).map_err(|error| format!("must be a label selector: {error}"))?;
        let is_wrong = |requirement: &&Requirement| {
            matches!(requirement.operator, Operator::In | Operator::NotIn) == requirement.values.is_empty()
        };
        match selector.match_expressions.iter().find(is_wrong) {
            Some(requirement) => Err(format!(
                "key {}: In and NotIn need values, Exists and DoesNotExist take none",
                requirement.key
            )),
            None => Ok(selector),
        }
    }

    /// Returns whether the selector matches a namespace, or `None` if that depends on labels other than its name.
    pub fn selects_name(&self, namespace: &str) -> Option<bool> {
        let mut keys =
            self.match_labels.keys().chain(self.match_expressions.iter().map(|requirement| &requirement.key));
        keys.all(|key| key == NAME).then(|| self.selects(&[(NAME.to_owned(), namespace.to_owned())].into()))
    }

    /// Returns whether the selector matches these labels.
    pub fn selects(&self, labels: &BTreeMap<String, String>) -> bool {
        let is_met = |requirement: &Requirement| {
            let value = labels.get(&requirement.key);
            match requirement.operator {
                Operator::In => value.is_some_and(|value| requirement.values.contains(value)),
                Operator::NotIn => value.is_none_or(|value| !requirement.values.contains(value)),
                Operator::Exists => value.is_some(),
                Operator::DoesNotExist => value.is_none(),
            }
        };
        self.match_labels.iter().all(|(key, value)| labels.get(key) == Some(value))
            && self.match_expressions.iter().all(is_met)
    }
}
