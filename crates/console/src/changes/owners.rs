//! Detects topics, consumer groups and users that a custom resource manages. The operator would revert a direct change,
//! so the console shows which lines of the custom resource to edit instead.

use std::io::ErrorKind;

use admin::owners::{Kind, Owners};

use crate::context::RequestContext;
use crate::problem::{Problem, Result};
use crate::text::{Text, t};

pub const TOPIC: Kind = Kind::Topic;
pub const GROUP: Kind = Kind::Group;
pub const USER: Kind = Kind::User;

/// Explains how to delete a topic or user that a custom resource manages.
pub fn how_to_delete() -> Text {
    t!(
        "set this line there, then delete the custom resource:\n{yaml}",
        "请在其中设置以下内容，再删除该自定义资源：\n{yaml}",
        yaml = "spec:\n  reclaimPolicy: Delete"
    )
}

/// Returns the kind and `namespace/name` of the custom resource that manages `name`, if any.
pub fn owner(ctx: &RequestContext, kind: Kind, name: &str) -> Result<Option<String>> {
    let Some(file) = &ctx.console.options.owners_file else { return Ok(None) };
    match std::fs::read(file).and_then(|json| Ok(serde_json::from_slice::<Owners>(&json)?)) {
        Ok(owners) => Ok(owners.of(kind, name)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Problem::upstream(t!(
            "read {file}: {error}",
            "无法读取 {file}：{error}",
            file = file.display()
        ))),
    }
}

/// Fails if a custom resource manages `name`. The error includes `instead`, which explains what to edit.
pub fn ensure_unmanaged(ctx: &RequestContext, kind: Kind, name: &str, instead: Text) -> Result<()> {
    match owner(ctx, kind, name)? {
        Some(resource) => Err(Problem::conflict(t!(
            "the custom resource {resource} manages {name}; {instead}",
            "{name} 由自定义资源 {resource} 管理；{instead}"
        ))),
        None => Ok(()),
    }
}
