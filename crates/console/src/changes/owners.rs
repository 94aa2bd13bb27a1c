//! What documents own. A change made here would be undone, so the viewer gets the lines to edit instead.

use std::io::ErrorKind;

use serde_json::Value;

use crate::problem::{Problem, Result};
use crate::visit::Visit;

/// A table of the owners' file, and the kind of its documents.
pub type Kind = (&'static str, &'static str);
pub const TOPIC: Kind = ("topics", "RocketMQTopic");
pub const USER: Kind = ("users", "RocketMQUser");

/// Returns the kind and `namespace/name` of the document that owns something.
pub fn owner(visit: &Visit, (table, kind): Kind, name: &str) -> Result<Option<String>> {
    let Some(file) = &visit.console.options.owners_file else { return Ok(None) };
    match std::fs::read(file).and_then(|json| Ok(serde_json::from_slice::<Value>(&json)?)) {
        Ok(owners) => Ok(owners[table][name].as_str().map(|document| format!("{kind} {document}"))),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Problem::upstream(format!("read {}: {error}", file.display()))),
    }
}

pub fn refuse_owned(visit: &Visit, kind: Kind, name: &str, instead: &str) -> Result<()> {
    match owner(visit, kind, name)? {
        Some(document) => {
            Err(Problem::conflict(format!("the document {document} manages {name}; {instead}")))
        }
        None => Ok(()),
    }
}
