//! Validation errors and warnings for a manifest: the field's path, its value, and the remedy.

use std::fmt;

use serde::Serialize;
use serde_json::{Value, json};

/// The maximum number of characters of a value that a message shows.
const MAX_VALUE_CHARS: usize = 80;

/// The category of a problem, used as the reason of a status condition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum Reason {
    #[default]
    InvalidSpec,
    UnknownConfigKey,
    ForbiddenConfigKey,
}

impl Reason {
    /// Returns the condition reason.
    pub fn as_str(self) -> &'static str {
        match self {
            Reason::InvalidSpec => "InvalidSpec",
            Reason::UnknownConfigKey => "UnknownConfigKey",
            Reason::ForbiddenConfigKey => "ForbiddenConfigKey",
        }
    }
}

/// One validation error or warning.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Problem {
    /// The field, such as `spec.brokers.groups`. Empty if the problem concerns the whole document.
    pub path: String,
    /// The value the user gave, as JSON; absent when the field is missing.
    pub value: Option<String>,
    /// The explanation: the allowed values, or the remedy.
    pub text: String,
    pub reason: Reason,
}

impl Problem {
    /// Creates a problem that shows the field's value, unless that may have credentials.
    pub(crate) fn with_value(path: &str, value: impl Serialize, text: impl Into<String>) -> Self {
        let shown = Some(json!(value)).filter(|value| !has_credentials(value));
        Problem { value: shown.as_ref().map(shortened), ..Problem::plain(path, text) }
    }

    /// Creates a problem without a value, for a missing field or the whole document.
    pub(crate) fn plain(path: &str, text: impl Into<String>) -> Self {
        Problem { path: path.to_owned(), value: None, text: text.into(), reason: Reason::InvalidSpec }
    }

    /// Sets the problem's category.
    pub(crate) fn with_reason(self, reason: Reason) -> Self {
        Problem { reason, ..self }
    }
}

/// Checks every field, because a URL may be rejected for being in the wrong one.
fn has_credentials(value: &Value) -> bool {
    match value {
        Value::String(text) => settings::may_have_credentials(text),
        Value::Array(items) => items.iter().any(has_credentials),
        Value::Object(fields) => fields.values().any(has_credentials),
        _ => false,
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.path.is_empty() {
            write!(out, "{}: ", self.path)?;
        }
        if let Some(value) = &self.value {
            write!(out, "{value}: ")?;
        }
        out.write_str(&self.text)
    }
}

/// All problems of a manifest, ordered by path. Never empty when returned as an error.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Problems(pub Vec<Problem>);

impl Problems {
    /// Adds a problem that shows the rejected value.
    pub(crate) fn reject(&mut self, path: &str, value: impl Serialize, text: impl Into<String>) {
        self.0.push(Problem::with_value(path, value, text));
    }

    /// Adds a problem without a value.
    pub(crate) fn add(&mut self, path: &str, text: impl Into<String>) {
        self.0.push(Problem::plain(path, text));
    }

    /// Sorts the problems by path and removes duplicates.
    pub(crate) fn sorted(mut self) -> Self {
        self.0.sort();
        self.0.dedup();
        self
    }

    /// Returns the reason that all problems share, or `InvalidSpec` if they differ.
    pub fn reason(&self) -> Reason {
        let first = self.0.first().map(|problem| problem.reason).unwrap_or_default();
        if self.0.iter().all(|problem| problem.reason == first) { first } else { Reason::InvalidSpec }
    }

    /// Adds the problems of a later validation stage. Skips those on a field that already has a problem, or on its
    /// parent or child, because they are only consequences.
    pub(crate) fn add_unrelated(&mut self, mut later: Problems) {
        later.0.retain(|new| !self.0.iter().any(|old| related(&old.path, &new.path)));
        self.0.extend(later.0);
    }
}

impl fmt::Display for Problems {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines: Vec<String> = self.0.iter().map(Problem::to_string).collect();
        out.write_str(&lines.join("\n"))
    }
}

impl std::error::Error for Problems {}

/// Appends a key to a path: `spec.brokers`, or `labels["a/b"]` where a dot would mislead.
pub(crate) fn child(path: &str, key: &str) -> String {
    let plain = key.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-');
    match (path.is_empty(), plain && !key.is_empty()) {
        (true, true) => key.to_owned(),
        (false, true) => format!("{path}.{key}"),
        (_, false) => format!("{path}[{}]", Value::from(key)),
    }
}

fn related(one: &str, other: &str) -> bool {
    is_within(one, other) || is_within(other, one)
}

/// Returns whether `path` is `parent`, or a field or list entry below it.
pub(crate) fn is_within(path: &str, parent: &str) -> bool {
    path.strip_prefix(parent).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

fn shortened(value: &Value) -> String {
    let text = value.to_string();
    if text.chars().count() <= MAX_VALUE_CHARS {
        return text;
    }
    text.chars().take(MAX_VALUE_CHARS).chain("...".chars()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_quotes_ambiguous_keys() {
        let cases = [
            (child("", "spec"), "spec"),
            (child("spec", "brokers"), "spec.brokers"),
            (
                child("metadata.labels", "app.kubernetes.io/name"),
                "metadata.labels[\"app.kubernetes.io/name\"]",
            ),
            (child("spec", ""), "spec[\"\"]"),
        ];
        for (path, expected) in cases {
            assert_eq!(path, expected);
        }
    }

    #[test]
    fn long_value_is_truncated_at_a_character_boundary() {
        let problem = Problem::with_value("spec.version", "ü".repeat(200), "too long");
        assert_eq!(problem.value.unwrap(), format!("\"{}...", "ü".repeat(79)));
    }

    #[test]
    fn later_problem_on_a_related_path_is_dropped() {
        let mut problems = Problems(vec![Problem::plain("spec.brokers.storage.size", "first")]);
        problems.add_unrelated(Problems(vec![
            Problem::plain("spec.brokers.storage.size", "dropped"),
            Problem::plain("spec.brokers.storage", "dropped"),
            Problem::plain("spec.brokers.storage.sizes", "kept"),
        ]));
        assert_eq!(
            problems.to_string(),
            "spec.brokers.storage.size: first\nspec.brokers.storage.sizes: kept"
        );
    }
}
