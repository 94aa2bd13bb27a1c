//! Detects topics and users that are managed by a RocketMQTopic or RocketMQUser document. The operator would revert a
//! direct change, so the console shows which lines of the document to edit instead.

use std::io::ErrorKind;

use serde_json::Value;

use crate::context::RequestContext;
use crate::problem::{Problem, Result};

/// A table name in the owners file, and the kind of the documents that it lists.
pub type Kind = (&'static str, &'static str);
pub const TOPIC: Kind = ("topics", "RocketMQTopic");
pub const USER: Kind = ("users", "RocketMQUser");

/// Explains how to delete a topic or user that a document manages.
pub const HOW_TO_DELETE: &str =
    "set this line there, then delete the document:\nspec:\n  reclaimPolicy: Delete";

/// Returns the kind and `namespace/name` of the document that manages `name`, if any.
pub fn owner(ctx: &RequestContext, (table, kind): Kind, name: &str) -> Result<Option<String>> {
    let Some(file) = &ctx.console.options.owners_file else { return Ok(None) };
    match std::fs::read(file).and_then(|json| Ok(serde_json::from_slice::<Value>(&json)?)) {
        Ok(owners) => Ok(owners[table][name].as_str().map(|document| format!("{kind} {document}"))),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Problem::upstream(format!("read {}: {error}", file.display()))),
    }
}

/// Fails if a document manages `name`. The error includes `instead`, which explains what to edit.
pub fn ensure_unmanaged(ctx: &RequestContext, kind: Kind, name: &str, instead: &str) -> Result<()> {
    match owner(ctx, kind, name)? {
        Some(document) => {
            Err(Problem::conflict(format!("the document {document} manages {name}; {instead}")))
        }
        None => Ok(()),
    }
}
