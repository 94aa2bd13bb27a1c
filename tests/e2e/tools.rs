//! Tests the `plan`, `status` and `explain` commands against a cluster on Kubernetes.

use std::fs;
use std::process::{Command, Output};

use testkit::light;

use crate::cluster::{Cluster, LONG, Manifest};
use crate::kube::{Kube, run, script};
use crate::say;

/// `gantry plan --live`, `status` and `explain`.
pub fn tools(kube: &Kube, namespace: &str) -> String {
    let manifest = Manifest { groups: 2, replicas: 1, ..Manifest::named("tools") };
    let cluster = Cluster::ready(kube, namespace, &manifest);
    let manifest = manifest.text();
    let dir = tempfile::tempdir().expect("a temporary directory");
    let plan = |text: &str| {
        let file = dir.path().join("cluster.yaml");
        fs::write(&file, light::manifest(text)).expect("the test directory is writable");
        gantry(namespace, &["plan", "--live", &file.display().to_string()])
    };
    let generation = || cluster.get().expect("the cluster can be read")["metadata"]["generation"].clone();
    let before = generation();
    let same = plan(&manifest);
    assert_eq!(same.status.code(), Some(0), "nothing to do: {}", combined_output(&same));
    let restart = plan(&manifest.replace("config: { ", "config: { maxMessageSize: 8MiB, "));
    assert_eq!(restart.status.code(), Some(2), "{}", combined_output(&restart));
    for word in ["tools-broker-0-0", "tools-broker-1-0", "maxMessageSize"] {
        assert!(
            combined_output(&restart).contains(word),
            "the plan names {word}: {}",
            combined_output(&restart)
        );
    }
    let rejected = plan(&manifest.replace("size: 1Gi", "size: 512Mi"));
    assert_eq!(rejected.status.code(), Some(1), "{}", combined_output(&rejected));
    assert!(
        combined_output(&rejected).contains("spec.brokers.storage.size"),
        "{}",
        combined_output(&rejected)
    );
    assert_eq!(generation(), before, "the plans wrote nothing");
    say!("tools", "plan:\n{}", combined_output(&restart));

    let status = gantry(namespace, &["status", "tools"]);
    assert_eq!(status.status.code(), Some(0), "{}", combined_output(&status));
    assert!(combined_output(&status).contains("tools-broker-0"), "{}", combined_output(&status));
    say!("tools", "status:\n{}", combined_output(&status));

    cluster.patch(r#"{"brokers": {"storage": {"size": "2Gi"}}}"#);
    cluster.until_condition("StorageResized", "False", "ExpansionUnsupported", LONG);
    let explained = gantry(namespace, &["explain", "tools"]);
    assert!(
        combined_output(&explained).contains("allowVolumeExpansion"),
        "the remedy is named: {}",
        combined_output(&explained)
    );
    say!("tools", "explain:\n{}", combined_output(&explained));
    "plan (0, 2, 1), status and explain".to_owned()
}

/// Runs the `gantry` CLI in a namespace.
pub fn gantry(namespace: &str, words: &[&str]) -> Output {
    command(namespace, words).output().expect("gantry starts")
}

/// Builds a `gantry` command for a namespace of the test cluster.
pub fn command(namespace: &str, words: &[&str]) -> Command {
    let config = run(script().arg("config"));
    let mut command = Command::new(tests::command::gantry());
    command.args(words).args(["--namespace", namespace]).env("KUBECONFIG", config.trim());
    command
}

/// Returns a command's standard output followed by its standard error.
pub fn combined_output(output: &Output) -> String {
    format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr))
}
