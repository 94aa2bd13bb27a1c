//! Lists Gantry's user-facing interface as lines of text: commands, options, manifest fields, chart values, their enum
//! values, and settings.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use manifest::config_keys::{BROKER_KEYS, GATEWAY_KEYS, NAME_SERVER_KEYS};
use serde_json::Value;
use tests::command::program;

/// Fields that 1.0 removed. No release accepted a value that had an effect, or reported one.
const NEVER_IMPLEMENTED: [&str; 12] = [
    "spec.acl.version",
    "spec.brokers.fenced",
    "spec.brokers.replication.allAckInSyncStateSet",
    "spec.brokers.rollout.preferredMaster",
    "spec.brokers.scaleIn.migrateRemaining",
    "spec.brokers.storage.commitLog",
    "spec.controllers.config",
    "spec.logging.targets",
    "status.controllers.members.lastContact",
    "status.controllers.term",
    "status.lastFailover.detected",
    "status.lossyFailover.detected",
];

/// Returns whether a line is about such a field, one of its own fields, or one of its choices.
pub fn was_never_implemented(line: &str) -> bool {
    let Some((_, field)) = line.split_once("field ") else { return false };
    let mut rests = NEVER_IMPLEMENTED.iter().filter_map(|removed| field.strip_prefix(removed));
    rests.any(|rest| rest.is_empty() || rest.starts_with(['.', '=']))
}

/// Returns the interface of the current build.
pub fn current() -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for suffix in ["", "-broker", "-namesrv", "-controller", "-proxy", "-gateway", "-operator"] {
        let name = format!("gantry{suffix}");
        commands(&program(&name), &[&name], &mut names);
    }
    let kind = &manifest::crd::definition()["spec"]["versions"][0]["schema"]["openAPIV3Schema"];
    fields("field ", kind, kind, &mut names);
    for chart in ["gantry-crds", "gantry-operator", "gantry-cluster"] {
        let file =
            Path::new(env!("CARGO_MANIFEST_DIR")).join("../charts").join(chart).join("values.schema.json");
        let schema: Value = serde_json::from_str(&fs::read_to_string(file).unwrap()).unwrap();
        fields(&format!("value {chart} "), &schema, &schema, &mut names);
    }
    // These duplicate the manifest fields.
    names.retain(|word| !word.starts_with("value gantry-cluster spec."));
    for (who, keys) in
        [("broker", &BROKER_KEYS), ("name server", &NAME_SERVER_KEYS), ("gateway", &GATEWAY_KEYS)]
    {
        let settable = keys.iter().filter(|key| key.class.form().is_some());
        names.extend(settable.map(|key| format!("setting {who} {}", key.name)));
    }
    names
}

/// Reads the help of a command and of those below it. `path` begins with the program's name.
fn commands(program: &Path, path: &[&str], names: &mut BTreeSet<String>) {
    let help = Command::new(program).args(&path[1..]).arg("--help").output().unwrap();
    let (help, name) = (String::from_utf8(help.stdout).unwrap(), path.join(" "));
    let options = help.lines().map(str::trim_start).filter(|line| line.starts_with('-'));
    let long = options.filter_map(|line| {
        line.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '-')
            .find(|word| word.starts_with("--") && !["--help", "--version"].contains(word))
    });
    names.extend(long.map(|option| format!("option {name} {option}")));
    let below = help.split("\nCommands:\n").nth(1).unwrap_or_default().lines();
    for line in below.take_while(|line| line.is_empty() || line.starts_with(' ')) {
        let Some(below) = line.strip_prefix("  ").and_then(|line| line.split(' ').next()) else { continue };
        // The headings of sections are in upper case.
        if below.starts_with(|first: char| first.is_ascii_lowercase()) && below != "help" {
            names.insert(format!("command {name} {below}"));
            commands(program, &[path, &[below]].concat(), names);
        }
    }
}

/// Walks a JSON schema; the entries of a list are found under the list's name.
fn fields(prefix: &str, schema: &Value, root: &Value, names: &mut BTreeSet<String>) {
    if let Some(elsewhere) = schema["$ref"].as_str() {
        return fields(prefix, root.pointer(&elsewhere[1..]).unwrap(), root, names);
    }
    for choice in schema["enum"].as_array().into_iter().flatten() {
        names.insert(format!("{prefix}={}", choice.as_str().unwrap_or_default()));
    }
    // Both keywords may also be a boolean instead of a schema.
    let entries = ["items", "additionalProperties"].map(|entries| &schema[entries]);
    for entries in entries.into_iter().filter(|schema| schema.is_object()) {
        fields(prefix, entries, root, names);
    }
    for (name, schema) in schema["properties"].as_object().into_iter().flatten() {
        let dot = if prefix.ends_with(' ') { "" } else { "." };
        let path = format!("{prefix}{dot}{name}");
        names.insert(path.clone());
        fields(&path, schema, root, names);
    }
}
