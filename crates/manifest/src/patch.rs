//! Builds the `kubectl patch` commands that errors and conditions offer as remedies.

use serde::Serialize;
use serde_json::{Value, json};

use crate::validate::Validated;

/// One operation of a JSON patch. A merge patch could not change a single listener.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Patch {
    op: &'static str,
    path: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<Value>,
}

impl Patch {
    /// Sets the field at a JSON pointer in the spec, whether or not it is present.
    pub fn set(pointer: &str, value: impl Serialize) -> Patch {
        Patch { op: "add", path: format!("/spec{pointer}"), value: Some(json!(value)) }
    }

    /// Removes a field that is present.
    pub fn remove(pointer: &str) -> Patch {
        Patch { op: "remove", path: format!("/spec{pointer}"), value: None }
    }
}

/// Returns the command that applies these operations to a cluster. No value may contain a single quote.
pub fn command(cluster: &Validated, operations: &[Patch]) -> String {
    let name = cluster.name();
    let namespace = cluster.cluster.metadata.namespace.as_deref();
    let namespace = namespace.map(|namespace| format!(" -n {namespace}")).unwrap_or_default();

    let operations = json!(operations).to_string();
    assert!(!operations.contains('\''), "{operations} would end the shell's quotes");
    format!("kubectl patch rktmq {name}{namespace} --type json -p '{operations}'")
}

/// Turns a JSON pointer in the spec into a path such as `spec.listeners[0].tls.mode`.
pub(crate) fn path(pointer: &str) -> String {
    let step = |key: &str| if key.parse::<usize>().is_ok() { format!("[{key}]") } else { format!(".{key}") };
    let steps: String = pointer.split('/').skip(1).map(step).collect();
    format!("spec{steps}")
}
