//! Generates the Markdown field reference from the CRD: each field's type, default, change class and description.

use std::fmt::Write;

use serde_json::Value;

use crate::change_class::{ChangeClass, change_class_of};
use crate::cluster::schema::{DURATION_PATTERN, QUANTITY_PATTERN, is_text_or_number};
use crate::config_keys::{KeyClass, ValueForm, format_bytes, keys_at};
use crate::crd;
use crate::documents::Kind;
use crate::documents::definition::spec_schema;
use crate::support;

const HEAD: &str = "<!-- Generated from crates/manifest/src/cluster by `make generate`; a test fails when it is stale. -->
# The manifest

A `RocketMQCluster` (`gantry.rs/v1alpha1`, short `rktmq`) describes the desired state of a cluster. Only
`spec.brokers.storage` is required. `kubectl explain rktmq.spec` shows the same descriptions, and `gantry plan FILE` shows what a change
would do. Examples are in [deploy](../../deploy); operating a running cluster is covered in [day-2.md](../operate/day-2.md).

**Names.** `metadata.name` has at most 36 characters: lower-case letters, digits and dashes, a letter first, no dash last. All
objects of the cluster are named after it.

**Units.** A duration is whole numbers with `ms`, `s`, `m` or `h`: `500ms`, `1h30m`. A quantity is a number of bytes with `Ki`,
`Mi`, `Gi`, `Ti`, `Pi`, `Ei`, `k`, `M`, `G`, `T`, `P` or `E`: `10Gi`; `10GiB` and a plain number are read too. Lists and maps have at most 64 entries unless a bound is given.

**Change** is the effect of changing the field on a running cluster:

| Class | Effect |
|---|---|
| live | running members apply it, or only other Kubernetes objects change |
| restart | members restart one by one, slaves before masters |
| staged | a longer operation in safe steps |
| fixed | it cannot change; the API server rejects the update |
| operator | it only affects the operator's behavior |

Fields marked *not supported yet* are rejected when they differ from their default. The fields of such objects are only listed by name, at the end.
";

/// Objects that several roles share. They are documented once, under `SHARED_AT`.
const SHARED: [&str; 2] = ["resources", "scheduling"];
const SHARED_AT: &str = "spec.brokers";

/// Returns the reference page of `RocketMQCluster`.
pub fn reference() -> String {
    let mut page = HEAD.to_owned();
    object("spec", crd::spec_schema(), &mut page);
    for role in ["brokers", "nameServers", "proxy", "gateway"] {
        keys(&format!("spec.{role}.config"), &mut page);
    }
    reserved(&mut page);
    page
}

/// Returns the reference page of topics, groups and users.
pub fn documents_reference() -> String {
    let mut page =
        "<!-- Generated from crates/manifest/src/documents by `make generate`; a test fails when it is stale. -->
# Fields of topics, groups and users

The fields under `spec` of each kind. How to use them: [custom resources](../deploy/custom-resources.md).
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
    page
}

fn flat_rows(prefix: &str, schema: &Value, page: &mut String) {
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let kind = match (field.get("properties"), field["items"].get("properties")) {
            (Some(_), _) => "object".to_owned(),
            (_, Some(_)) => "list".to_owned(),
            _ => kind(field),
        };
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

/// Lists the fields of unsupported objects, because they are in the CRD and `kubectl explain` shows them.
fn reserved(page: &mut String) {
    page.push_str("\n## Reserved fields\n\nPart of the definition, and not supported yet.\n\n| Field | In |\n|---|---|\n");
    reserved_below("spec", crd::spec_schema(), page);
}

fn reserved_below(path: &str, schema: &Value, page: &mut String) {
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        if support::unsupported_reason(path).is_some() {
            let _ = writeln!(page, "| `{name}` | `{path}` |");
        }
        if !SHARED.contains(&name.as_str()) {
            reserved_below(&format!("{path}.{name}"), field, page);
            reserved_below(&format!("{path}.{name}[]"), &field["items"], page);
        }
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
        if support::is_unsupported(&here) {
            let _ =
                writeln!(page, "| `{name}` | {kind} | | | {}{} |", meaning(field), unsupported_note(&here));
            continue;
        }
        let below = if entries.is_some() { format!("{here}[]") } else { here.clone() };
        let documented_at =
            if SHARED.contains(&name.as_str()) { format!("{SHARED_AT}.{name}") } else { below.clone() };
        let class = class_label(change_class_of(&below).or_else(|| change_class_of(&here)));
        let text = meaning(field);
        let _ = writeln!(
            page,
            "| `{name}` | [{kind}](#{}) | {} | {class} | {text}{} |",
            anchor(&documented_at),
            described_default(field),
            unsupported_note(&here)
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
        Some(default) if default != "" => code(default),
        _ if required => "required".to_owned(),
        _ => described_default(field),
    };
    let class = class_label(change_class_of(path));
    let _ = writeln!(
        page,
        "| `{name}` | {} | {default} | {class} | {}{} |",
        kind(field),
        meaning(field),
        unsupported_note(path)
    );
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
        ("boolean", _) => "true or false".to_owned(),
        ("integer", _) => match (field["minimum"].as_i64(), field["maximum"].as_i64()) {
            (Some(min), Some(max)) => format!("{min} to {max}"),
            _ => "integer".to_owned(),
        },
        ("array", _) => match field["items"]["type"].as_str() {
            Some("object") => "list of Kubernetes objects".to_owned(),
            _ => format!("list of {}", kind(&field["items"])),
        },
        ("object", _) if is_text_or_number(&field["additionalProperties"]) => {
            "map of strings and numbers".to_owned()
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

/// Returns the "not supported yet" note. Only the outermost unsupported field gets it.
fn unsupported_note(path: &str) -> String {
    let why = support::unsupported_reason(path).filter(|_| support::is_unsupported(path));
    why.map(|why| format!(" *Not supported yet: {why}.*")).unwrap_or_default()
}

fn keys(map: &str, page: &mut String) {
    let _ = write!(
        page,
        "\n## Keys of {map}\n\nValues are strings or unquoted integers. An unset key has RocketMQ's default, or the server's own where RocketMQ has no such \
         key.\n\n| Key | Value | Default | Change | Meaning |\n|---|---|---|---|---|\n"
    );
    let (mut by_field, mut forbidden, mut unsupported) = (Vec::new(), Vec::new(), Vec::new());
    for key in keys_at(map).unwrap_or_default() {
        let name = key.name;
        match key.class {
            KeyClass::Live(form) | KeyClass::Restart(form) | KeyClass::Immutable(form) => {
                let class = class_label(change_class_of(&format!("{map}.{name}")));
                let default = (key.default)();
                let default = if default.is_empty() { default } else { format!("`{default}`") };
                let (values, meaning) = (describe_form(form), key.description);
                let _ = writeln!(page, "| `{name}` | {values} | {default} | {class} | {meaning} |");
            }
            KeyClass::Field(field) => by_field.push(format!("`{name}` (set `{field}`)")),
            KeyClass::Forbidden => forbidden.push(format!("`{name}`")),
            KeyClass::Unsupported(why) => unsupported.push(format!("`{name}` ({why})")),
        }
    }
    let _ = write!(
        page,
        "\nRejected, because a field sets it: {}.\n\nRejected, because it is derived from a member's identity and placement: {}.\n",
        by_field.join(", "),
        forbidden.join(", ")
    );
    if !unsupported.is_empty() {
        let _ = write!(page, "\nNot supported yet: {}.\n", unsupported.join(", "));
    }
}

fn describe_form(form: ValueForm) -> String {
    match form {
        ValueForm::Flag => "`true` or `false`".to_owned(),
        ValueForm::Number(min, max) => format!("{min} to {max}"),
        ValueForm::Bytes(min, max) => {
            format!("{} to {}, in bytes, `KiB`, `MiB`, `GiB`", format_bytes(min), format_bytes(max))
        }
        ValueForm::Text => "string".to_owned(),
        ValueForm::Networks => "networks: `10.0.0.0/8,fd00::/8`, or `none`".to_owned(),
        ValueForm::Delays => "1 to 64 delays: `1s 10m 2h 1d`".to_owned(),
        ValueForm::Word(words) => format!("`{}`", words.join("` or `")),
        ValueForm::HoursOfDay => "hours of the day: `04`, `04;16`".to_owned(),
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
        let is_left_out =
            |path: &str| support::unsupported_reason(path).is_some() && !support::is_unsupported(path);
        for field in crate::change_class::fields().iter().filter(|field| !is_left_out(&field.path)) {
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
