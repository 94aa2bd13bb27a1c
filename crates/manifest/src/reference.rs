//! Generates the Markdown field reference from the CRD: each field's type, default, change class and description.

use std::fmt::Write;

use serde_json::Value;

use crate::change_class::{ChangeClass, change_class_of};
use crate::cluster::schema::{DURATION_PATTERN, QUANTITY_PATTERN, is_text_or_number};
use crate::config_keys::{BROKER_KEYS, KeyClass};
use crate::crd;
use crate::crd::served::is_tuning;
use crate::documents::Kind;
use crate::documents::definition::{schema, spec_schema};

const HEAD: &str = "<!-- Generated from crates/manifest/src/cluster by `make generate`; a test fails when it is stale. -->
# The manifest

A `RocketMQCluster` (`gantry.rs/v1`, short `rktmq`) describes the desired state of a cluster. Only
`spec.brokers.storage` is required. `kubectl explain rktmq.spec` shows the same descriptions, and `gantry plan FILE` shows what a change
would do. Examples are in [deploy](../../deploy). To change a running cluster, see [changing settings](../operate/settings.md).

**Names.** `metadata.name` has at most 36 characters: lower-case letters, digits and dashes, a letter first, no dash last. All
objects of the cluster are named after it.

**Units.** A duration is whole numbers with `ms`, `s`, `m`, `h` or `d`: `500ms`, `1h30m`, `7d`. A quantity is a number of bytes with `Ki`,
`Mi`, `Gi`, `Ti`, `Pi`, `Ei`, `k`, `M`, `G`, `T`, `P` or `E`: `10Gi`; `10GiB` and a plain number are read too. Lists and maps have at most 64 entries unless a bound is given.

**Defaults.** The API server stores a default in each new object, which then keeps it. A default marked *not stored* is one that
the operator applies, so a later release can [improve it](stability.md#defaults). The defaults of `replicasPerGroup`, `replication.mode`,
`flush.mode`, `whenFull`, `acl.enabled` and TLS are not stored either: they [follow the cluster's version](stability.md#defaults), and
`status.effective` shows them.

**Change** is the effect of changing the field on a running cluster:

| Class | Effect |
|---|---|
| live | running pods apply it, or only other Kubernetes objects change |
| restart | pods restart one by one, slaves before masters |
| staged | the operator applies it in several safe steps |
| fixed | it cannot change; the API server rejects the update |
| operator | it only affects the operator's behavior |

[Stability](stability.md) says what can change between releases.
";

/// Objects that several roles share. They are documented once, under `SHARED_AT`.
const SHARED: [&str; 2] = ["resources", "scheduling"];
const SHARED_AT: &str = "spec.brokers";

/// Returns the reference page of `RocketMQCluster`.
pub fn reference() -> String {
    let mut page = HEAD.to_owned();
    object("spec", crd::spec_schema(), &mut page);
    config_maps(&mut page);
    status(&crd::schema()["properties"]["status"], &mut page);
    page
}

/// Returns the reference page of topics, consumer groups and users.
pub fn documents_reference() -> String {
    let mut page =
        "<!-- Generated from crates/manifest/src/documents by `make generate`; a test fails when it is stale. -->
# Custom resources: topics, consumer groups and users

This page lists the fields of each custom resource. Paths are under `spec`, except in the last section. For examples, see
[custom resources](../deploy/custom-resources.md). The fields of `RocketMQCluster` are in [the manifest](manifest.md).
"
        .to_owned();
    for kind in Kind::ALL {
        let _ = write!(
            page,
            "\n## {}\n\n| Field | Type | Default | Meaning |\n|---|---|---|---|\n",
            kind.as_str()
        );
        flat_rows("", spec_schema(kind), &mut page);
    }
    // All three have the same status.
    status(&schema(Kind::Topic)["properties"]["status"], &mut page);
    page
}

fn flat_rows(prefix: &str, schema: &Value, page: &mut String) {
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let kind = flat_kind(field);
        let default = match field.get("default") {
            Some(default) if !default.is_object() => code(default),
            _ if is_required(schema, name) => "required".to_owned(),
            _ => described_default(field),
        };
        let _ = writeln!(page, "| `{prefix}{name}` | {kind} | {default} | {} |", meaning(field));
        flat_rows(&format!("{prefix}{name}."), field, page);
        flat_rows(&format!("{prefix}{name}[]."), &field["items"], page);
    }
}

/// Writes the section of the fields that the operator reports.
fn status(schema: &Value, page: &mut String) {
    page.push_str(
        "\n## status\n\nThe operator writes these fields.\n\n| Field | Type | Meaning |\n|---|---|---|\n",
    );
    status_rows("status.", schema, page);
}

fn status_rows(prefix: &str, schema: &Value, page: &mut String) {
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let _ = writeln!(page, "| `{prefix}{name}` | {} | {} |", flat_kind(field), meaning(field));
        status_rows(&format!("{prefix}{name}."), field, page);
        status_rows(&format!("{prefix}{name}[]."), &field["items"], page);
    }
}

/// Returns the type of a field whose own fields follow in the same table.
fn flat_kind(field: &Value) -> String {
    match (field.get("properties"), field["items"].get("properties")) {
        (Some(_), _) => "object".to_owned(),
        (_, Some(_)) => "list".to_owned(),
        _ => kind(field),
    }
}

/// Writes the section of an object, followed by the sections of its nested objects.
fn object(path: &str, schema: &Value, page: &mut String) {
    let text = meaning(schema);
    let _ = write!(page, "\n## {path}\n\n");
    if path != "spec" && !text.is_empty() {
        let _ = write!(page, "{text}\n\n");
    }
    page.push_str("| Field | Type | Default | Change | Meaning |\n|---|---|---|---|---|\n");
    let mut inside = Vec::new();
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let here = format!("{path}.{name}");
        let entries = field.get("items").filter(|items| items.get("properties").is_some());
        if field.get("properties").is_none() && entries.is_none() {
            row(&here, name, field, is_required(schema, name), page);
            continue;
        }
        let kind = if entries.is_some() { "list" } else { "object" };
        let below = if entries.is_some() { format!("{here}[]") } else { here.clone() };
        let documented_at =
            if SHARED.contains(&name.as_str()) { format!("{SHARED_AT}.{name}") } else { below.clone() };
        let class = class_label(change_class_of(&below).or_else(|| change_class_of(&here)));
        let text = meaning(field);
        let _ = writeln!(
            page,
            "| `{name}` | [{kind}](#{}) | {} | {class} | {text} |",
            anchor(&documented_at),
            described_default(field)
        );
        if documented_at == below {
            inside.push((below, entries.unwrap_or(field)));
        }
    }
    for (path, field) in inside {
        object(&path, field, page);
    }
}

fn row(path: &str, name: &str, field: &Value, required: bool, page: &mut String) {
    let default = match field.get("default") {
        Some(default) if is_tuning(path) => format!("{} (not stored)", code(default)),
        Some(default) if default != "" => code(default),
        _ if required => "required".to_owned(),
        _ => described_default(field),
    };
    let class = class_label(change_class_of(path));
    let _ = writeln!(page, "| `{name}` | {} | {default} | {class} | {} |", kind(field), meaning(field));
}

fn is_required(parent: &Value, name: &str) -> bool {
    parent["required"].as_array().is_some_and(|names| names.iter().any(|required| required == name))
}

fn class_label(class: Option<ChangeClass>) -> String {
    class.map(|class| class.to_string()).unwrap_or_default()
}

fn kind(field: &Value) -> String {
    if let Some(allowed) = field["enum"].as_array() {
        return allowed.iter().map(code).collect::<Vec<_>>().join(", ");
    }
    match (field["type"].as_str().unwrap_or_default(), field["pattern"].as_str()) {
        (_, Some(DURATION_PATTERN)) => "duration".to_owned(),
        (_, Some(QUANTITY_PATTERN)) => "quantity".to_owned(),
        ("boolean", _) => "boolean".to_owned(),
        ("integer", _) => match (field["minimum"].as_i64(), field["maximum"].as_i64()) {
            (Some(min), Some(max)) => format!("{min} to {max}"),
            _ => "integer".to_owned(),
        },
        ("array", _) => match field["items"]["type"].as_str() {
            Some("object") => "list of Kubernetes objects".to_owned(),
            _ => format!("list of {}", kind(&field["items"])),
        },
        ("object", _) if is_text_or_number(&field["additionalProperties"]) => {
            "map of plain values".to_owned()
        }
        ("object", _) if field.get("additionalProperties").is_some() => "map of strings".to_owned(),
        ("object", _) => "Kubernetes object".to_owned(),
        _ => "string".to_owned(),
    }
}

/// Returns a field's description without the default and the change class, which have their own columns.
fn meaning(schema: &Value) -> String {
    let text = schema["description"].as_str().unwrap_or_default();
    let sentences = text.split(". ").map(|sentence| sentence.trim_end_matches('.'));
    let has_column = |sentence: &str| {
        sentence.starts_with("Default: ") || ChangeClass::ALL.iter().any(|class| class.as_str() == sentence)
    };
    let kept: Vec<&str> =
        sentences.filter(|sentence| !sentence.is_empty() && !has_column(sentence)).collect();
    let text = kept.join(". ").replace('|', "\\|");
    if text.is_empty() { text } else { text + "." }
}

fn described_default(schema: &Value) -> String {
    let text = schema["description"].as_str().unwrap_or_default();
    let mut sentences = text.split(". ").map(|sentence| sentence.trim_end_matches('.'));
    sentences.find_map(|sentence| sentence.strip_prefix("Default: ")).unwrap_or_default().replace('|', "\\|")
}

fn config_maps(page: &mut String) {
    page.push_str(
        "\n## Config maps\n\n`config` holds further settings of the [brokers](settings.md#broker), the \
         [name servers](settings.md#name-server), the [proxies](settings.md#proxy) and the \
         [gateways](settings.md#gateway). Values are strings, integers or booleans. [Server settings](settings.md) lists \
         every key; those marked `config` are allowed. A key that a field sets, or that the operator manages, is \
         rejected.\n\nThese broker keys have no row there:\n\n| Key | Why it is rejected |\n|---|---|\n",
    );
    for key in BROKER_KEYS.iter().filter(|key| key.description.is_empty()) {
        let why = match key.class {
            KeyClass::Field(field) => format!("set `{field}` instead"),
            KeyClass::Unsupported(why) => why.to_owned(),
            _ => "the operator manages it".to_owned(),
        };
        let _ = writeln!(page, "| `{}` | {why} |", key.name);
    }
}

fn code(value: &Value) -> String {
    match value {
        Value::String(text) => format!("`{text}`"),
        other => format!("`{other}`"),
    }
}

/// Returns the anchor that code hosts such as GitHub generate for a heading.
fn anchor(path: &str) -> String {
    path.chars().filter(|letter| letter.is_alphanumeric()).collect::<String>().to_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_committed_reference_is_current() {
        let committed = include_str!("../../../docs/reference/manifest.md");
        assert!(committed == reference(), "docs/reference/manifest.md is stale: run make generate");
    }

    #[test]
    fn reference_lists_every_field_and_has_no_broken_links() {
        let page = reference();
        let headings: Vec<String> =
            page.lines().filter_map(|line| line.strip_prefix("## ")).map(anchor).collect();
        for link in page.split("(#").skip(1).filter_map(|rest| rest.split(')').next()) {
            assert!(headings.contains(&anchor(link)), "{link}");
        }
        for field in crate::change_class::fields() {
            let (parent, name) = field.path.rsplit_once('.').unwrap();
            let shared = SHARED
                .iter()
                .any(|shared| parent.ends_with(&format!(".{shared}")) && !parent.starts_with(SHARED_AT));
            let section = page.split(&format!("\n## {parent}\n")).nth(1).unwrap_or_default();
            let section = section.split("\n## ").next().unwrap_or_default();
            assert!(
                shared || section.contains(&format!("| `{}` |", name.trim_end_matches("[]"))),
                "{}",
                field.path
            );
        }
    }
}
