//! Checks the invalid manifests in `tests/e2e/refusals`: which component rejects each, on which field and with which
//! message. The e2e test uses a real API server and operator; this one uses their in-process equivalents, so that it
//! runs on every change.
//!
//! A file's first line is `# api-server: FIELD: WORDS` or `# operator REASON: FIELD: WORDS`. If a file has two
//! documents, the first is valid and the second is an update of it.

use std::collections::BTreeSet;
use std::fs;

use manifest::{Problem, check_change, crd, load};
use serde_json::Value;

use crate::rules::client_side;

/// Fragments of the API server's own messages for schema violations.
const BY_SCHEMA: [&str; 11] = [
    "should be",
    "supported values",
    "must be of type",
    "Required value",
    "should match",
    "may not be more than",
    "Duplicate value",
    "unknown field",
    "chars long",
    "at least",
    "at most",
];

struct Rejection {
    file: String,
    /// The operator's condition reason, or `None` if the API server rejects the manifest.
    reason: Option<String>,
    field: String,
    words: String,
    before: Option<String>,
    bad: String,
}

fn rejections() -> Vec<Rejection> {
    let dir = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/e2e/refusals");
    let mut files: Vec<_> = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.sort();
    files
        .iter()
        .map(|path| read(path.file_name().unwrap().to_str().unwrap(), &fs::read_to_string(path).unwrap()))
        .collect()
}

fn read(file: &str, text: &str) -> Rejection {
    let (line, documents) = text.split_once('\n').unwrap();
    let parts: Vec<&str> = line.strip_prefix("# ").unwrap().splitn(3, ": ").collect();
    let [component, field, words] = parts.as_slice() else { panic!("{file}: {line}") };
    let reason = match component.split_once(' ') {
        None => {
            assert_eq!(*component, "api-server", "{file}");
            None
        }
        Some((component, reason)) => {
            assert_eq!(component, "operator", "{file}");
            Some(reason.to_owned())
        }
    };
    let mut documents: Vec<String> = documents.split("---\n").map(str::to_owned).collect();
    let bad = documents.pop().unwrap();
    assert!(documents.len() <= 1, "{file}");
    let (field, words) = ((*field).to_owned(), (*words).to_owned());
    Rejection { file: file.to_owned(), reason, field, words, before: documents.pop(), bad }
}

/// Returns the CEL rule violations of a manifest as the API server stores it.
fn cel_violations(rejection: &Rejection) -> Vec<(String, String)> {
    let stored = |text: &String| crd::with_defaults(&serde_yaml::from_str::<Value>(text).unwrap());
    let schema = &crd::definition()["spec"]["versions"][0]["schema"]["openAPIV3Schema"];
    client_side::violations(schema, &stored(&rejection.bad), rejection.before.as_ref().map(stored).as_ref())
}

/// Returns the problems that this crate finds in a manifest or in its update.
fn validation_problems(rejection: &Rejection) -> Vec<Problem> {
    match (load(&rejection.bad), &rejection.before) {
        (Err(problems), _) => problems.0,
        (Ok(_), None) => Vec::new(),
        (Ok(after), Some(before)) => {
            check_change(&load(before).unwrap(), &after).err().map(|problems| problems.0).unwrap_or_default()
        }
    }
}

#[test]
fn there_are_enough_cases_of_each_kind() {
    let all = rejections();
    let of = |operator: bool| all.iter().filter(|rejection| rejection.reason.is_some() == operator).count();
    assert!(
        of(false) >= 40 && of(true) >= 25,
        "{} by the API server, {} by the operator",
        of(false),
        of(true)
    );
    assert!(all.iter().filter(|rejection| rejection.before.is_some()).count() >= 12);
    let names: BTreeSet<String> = all
        .iter()
        .map(|rejection| {
            serde_yaml::from_str::<Value>(&rejection.bad).unwrap()["metadata"]["name"].to_string()
        })
        .collect();
    assert_eq!(names.len(), all.len(), "two manifests of one name would be edits of each other");
}

#[test]
fn update_cases_start_from_a_valid_manifest() {
    for rejection in rejections() {
        if let Some(before) = &rejection.before {
            assert!(load(before).is_ok(), "{}", rejection.file);
        }
    }
}

#[test]
fn api_server_rejections_match_a_rule_and_local_validation() {
    for rejection in rejections().iter().filter(|rejection| rejection.reason.is_none()) {
        let file = &rejection.file;
        let by_rule = cel_violations(rejection).iter().any(|(_, message)| message.contains(&rejection.words));
        let by_schema = BY_SCHEMA.iter().any(|words| rejection.words.contains(words));
        assert!(by_rule || by_schema, "{file}: no rule reports {:?}", rejection.words);
        assert!(!validation_problems(rejection).is_empty(), "{file} passes where there is no API server");
    }
}

#[test]
fn operator_rejections_pass_the_api_server_and_fail_local_validation() {
    for rejection in rejections() {
        let Some(reason) = &rejection.reason else { continue };
        let file = &rejection.file;
        assert_eq!(cel_violations(&rejection), [], "{file}");
        let problems = validation_problems(&rejection);
        // The planner reports the rules that need the state of the running cluster.
        let observed =
            ["UnsupportedVersionJump", "UnknownGroupIndex", "ShrinkRefused"].contains(&reason.as_str());
        if observed && load(&rejection.bad).is_ok() {
            continue;
        }
        let is_reported = problems.iter().any(|problem| {
            problem.path == rejection.field
                && problem.text.contains(&rejection.words)
                && problem.reason.as_str() == reason
        });
        assert!(is_reported, "{file}: {problems:?}");
    }
}
