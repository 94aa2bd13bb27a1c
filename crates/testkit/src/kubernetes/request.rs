//! Requests to the fake API server: the parts of their paths, and the objects that they select.

use std::collections::HashMap;
use std::fmt;

use serde_json::Value;

/// A request as it was received. It displays as `METHOD path`.
#[derive(Clone)]
pub struct Request {
    /// The HTTP method, or `WATCH`.
    pub method: String,
    pub path: String,
    pub query: HashMap<String, String>,
    /// The `Accept` header.
    pub accept: String,
    /// Null if there is none.
    pub body: Value,
}

/// The parts of a path such as `/apis/apps/v1/namespaces/ns/statefulsets/s/status`.
pub struct Location<'a> {
    pub namespace: Option<&'a str>,
    pub plural: &'a str,
    pub name: Option<&'a str>,
    pub subresource: Option<&'a str>,
}

impl Request {
    pub fn location(&self) -> Location<'_> {
        Location::parse(&self.path)
    }

    pub fn is_write(&self) -> bool {
        !["GET", "WATCH"].contains(&self.method.as_str())
    }

    pub(super) fn number(&self, parameter: &str) -> Option<usize> {
        self.query.get(parameter)?.parse().ok()
    }

    /// Returns whether a list or a watch includes an object. Selectors support one label, or `metadata.name`.
    pub(super) fn selects(&self, path: &str, object: &Value) -> bool {
        let wanted = self.location();
        // Most objects are of another resource, and this is cheaper than parsing their paths.
        if !path.contains(wanted.plural) {
            return false;
        }
        let found = Location::parse(path);
        let has_label = |selector: &String| match selector.split_once('=') {
            Some((label, value)) => object["metadata"]["labels"][label] == value,
            None => object["metadata"]["labels"][selector].is_string(),
        };
        found.plural == wanted.plural
            && (wanted.namespace.is_none() || found.namespace == wanted.namespace)
            && self.query.get("labelSelector").is_none_or(has_label)
            && self
                .query
                .get("fieldSelector")
                .is_none_or(|name| name.strip_prefix("metadata.name=") == found.name)
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.method, self.path)
    }
}

impl Location<'_> {
    pub fn parse(path: &str) -> Location<'_> {
        // The core group has no name in its paths.
        let prefix = if path.starts_with("/api/") { 3 } else { 4 };
        let parts: Vec<&str> = path.split('/').skip(prefix).collect();
        let (namespace, rest) = match parts.as_slice() {
            ["namespaces", namespace, rest @ ..] if !rest.is_empty() => (Some(*namespace), rest),
            rest => (None, rest),
        };
        let part = |index: usize| rest.get(index).copied();
        Location { namespace, plural: part(0).unwrap_or_default(), name: part(1), subresource: part(2) }
    }
}
