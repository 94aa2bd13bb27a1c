//! Checks that the API server or the operator rejects invalid manifests, naming the field and the remedy, and that a
//! running cluster is unaffected by an invalid edit.
//!
//! The first line of each file in `refusals/` gives the expected rejection: `# api-server: FIELD: WORDS` or
//! `# operator REASON: FIELD: WORDS`. In a file with two documents, the first is valid and the second updates it.
//! A line such as `# 1.30 api-server: FIELD: WORDS` takes precedence with that `KUBE_VERSION`.

use std::fs;
use std::path::Path;

use testkit::light;

use crate::cluster::{Cluster, LONG, Manifest};
use crate::kube::Kube;
use crate::load::Options;
use crate::say;

/// Applies every file in `refusals/`, then an invalid edit to a running cluster.
pub fn refusals(kube: &Kube, namespace: &str) -> String {
    let good = Manifest { replicas: 1, ..Manifest::named("good") };
    let good = Cluster::apply(kube, namespace, &good.text());
    let mut wrong = Vec::new();
    let (mut by_server, mut by_operator) = (0, 0);
    for (name, text) in files() {
        let result = ExpectedRejection::parse(&text).and_then(|expected| {
            match expected.reason {
                None => by_server += 1,
                Some(_) => by_operator += 1,
            }
            expected.verify(kube, namespace, &text)
        });
        if let Err(why) = result {
            say!("refusals", "{name}: {why}");
            wrong.push(name);
        }
    }
    assert!(wrong.is_empty(), "not rejected as expected: {wrong:?}");
    good.wait_ready(LONG);
    edit(&good);
    format!(
        "{by_server} manifests rejected by the API server, {by_operator} by the operator; a cluster with a bad edit went on"
    )
}

/// The component expected to reject a manifest, and its message.
struct ExpectedRejection<'a> {
    /// Condition reason set by the operator, or `None` if the API server rejects the manifest.
    reason: Option<&'a str>,
    field: &'a str,
    words: &'a str,
}

impl ExpectedRejection<'_> {
    fn parse(text: &str) -> Result<ExpectedRejection<'_>, String> {
        let prefix = std::env::var("KUBE_VERSION").map(|version| format!("# {version} ")).ok();
        let for_version = prefix.and_then(|prefix| text.lines().find_map(|line| line.strip_prefix(&prefix)));
        let line = for_version.or_else(|| text.lines().next()?.strip_prefix("# ")).unwrap_or_default();
        let mut parts = line.splitn(3, ": ");
        let (Some(who), Some(field), Some(words)) = (parts.next(), parts.next(), parts.next()) else {
            return Err(format!("its first line does not name the rejecting component: {line}"));
        };
        match who.split_once(' ') {
            None if who == "api-server" => Ok(ExpectedRejection { reason: None, field, words }),
            Some(("operator", reason)) => Ok(ExpectedRejection { reason: Some(reason), field, words }),
            _ => Err(format!("unknown component {who}")),
        }
    }

    /// Applies the manifest and checks that it is rejected as expected.
    fn verify(&self, kube: &Kube, namespace: &str, text: &str) -> Result<(), String> {
        let documents: Vec<&str> = text.split("\n---\n").collect();
        if let [good, _] = documents[..] {
            let cluster = Cluster::apply(kube, namespace, good);
            if self.reason.is_some() {
                cluster.until_settled(LONG);
            }
        }
        let bad = documents.last().unwrap_or(&"");
        // An edit must differ from the running cluster only in what its file changes.
        let applied = if documents.len() == 2 { light::manifest(bad) } else { bad.to_string() };
        let output = kube.ctl_with(&format!("apply -n {namespace} -f -"), &applied);
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        let message = match (self.reason, output.status.success()) {
            (None, false) => stderr,
            (None, true) => return Err("the API server accepted it".to_owned()),
            (Some(_), false) => return Err(format!("the API server rejected it: {stderr}")),
            (Some(reason), true) => {
                let cluster = Cluster::named(kube, namespace, bad);
                cluster.until_condition("SpecAccepted", "False", reason, LONG)
            }
        };

        // The valid manifest has pods, which would slow down the other scenarios.
        if let [good, _] = documents[..] {
            let name = Cluster::named(kube, namespace, good).name;
            kube.ctl(&format!("delete rktmq -n {namespace} {name} --wait=false"));
        }

        if message.contains(self.field) && message.contains(self.words) {
            Ok(())
        } else {
            Err(format!("unexpected message: {message}"))
        }
    }
}

/// Applies an edit with one valid and one invalid change. Neither may take effect, and traffic must continue.
fn edit(cluster: &Cluster<'_>) {
    let load = cluster.load(&Options::light());
    let before = cluster.uids("");
    cluster.patch(r#"{"nameServers": {"replicas": 2}, "brokers": {"config": {"maxMesageSize": "8MiB"}}}"#);
    let message = cluster.until_condition("SpecAccepted", "False", "UnknownConfigKey", LONG);
    assert!(message.contains("maxMessageSize"), "the message names the remedy: {message}");
    let sent = load.status().acknowledged;
    load.until("messages flow", LONG, |ledger| ledger.acknowledged > sent + 100 && ledger.missing < 50);
    assert_eq!(cluster.uids(""), before, "nothing changes");
    cluster.patch(r#"{"nameServers": {"replicas": 1}, "brokers": {"config": {"maxMesageSize": null}}}"#);
    cluster.until_condition("SpecAccepted", "True", "Accepted", LONG);
    cluster.until_settled(LONG);
    assert_eq!(cluster.uids(""), before, "nothing changed");
    let ledger = load.verify();
    assert_eq!(ledger.failed, 0, "{:?}", ledger.failures);
}

fn files() -> Vec<(String, String)> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("e2e/refusals");
    let entries = fs::read_dir(&dir).unwrap_or_else(|e| panic!("read {}: {e}", dir.display()));
    let mut files: Vec<_> = entries.flatten().map(|entry| entry.path()).collect();
    files.sort();
    let read =
        |file: &Path| fs::read_to_string(file).unwrap_or_else(|e| panic!("read {}: {e}", file.display()));
    files
        .iter()
        .map(|file| (file.file_name().unwrap_or_default().to_string_lossy().into_owned(), read(file)))
        .collect()
}
