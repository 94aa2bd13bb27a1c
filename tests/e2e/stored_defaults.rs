//! A cluster in which the definition of 0.3.0 has stored its defaults gets today's only by the changelog's steps, and loses
//! nothing on the way. Applying its old file again changes no mode.

use std::fs;

use planner::Timestamp;
use serde_json::{Value, json};

use crate::cluster::{Cluster, LONG};
use crate::install::{PREVIOUS_VERSION, VERSION, helm};
use crate::kube::{Kube, run};
use crate::load::{Load, Options};
use crate::modes::Modes;
use crate::say;
use crate::tools::{combined_output, gantry};
use crate::upgrade::{RELEASE, install_release, replace_operator, set_version};

const NAME: &str = "old";
const UNREAD: &str = "never-read";
const APPLIED: &str = include_str!("stored_defaults/applied.yaml");
/// The spec that the definition of 0.3.0 makes of that file. [`from_release`] checks that.
const STORED_SPEC: &str = include_str!("stored_defaults/stored-spec.json");

/// A way to apply a file to an existing cluster.
#[derive(Debug, Clone, Copy)]
enum Tool {
    Apply,
    Helm,
    ServerSideApply,
    Replace,
}

/// These leave the fields alone that the file has never had.
const MERGING: [Tool; 2] = [Tool::Apply, Tool::Helm];
/// These remove the stored defaults. A server-side apply does so when it takes over from `kubectl apply`.
const REMOVING: [Tool; 2] = [Tool::ServerSideApply, Tool::Replace];

/// Starts from the stored object, and runs this build's programs as version 0.3.0.
pub fn from_stored_object(kube: &Kube, namespace: &str) -> String {
    let file = old_file(namespace, PREVIOUS_VERSION);
    let mut stored = file.clone();
    stored["spec"] = stored_spec(PREVIOUS_VERSION);

    // The API server drops the fields that no longer exist, as it does when it reads such an object.
    kubectl(kube, namespace, "create --validate=false --field-manager=kubectl-client-side-apply", &stored);
    let (cluster, load) = start(kube, namespace, &file);
    upgrade(&cluster, &load, file)
}

/// Starts with the definitions, the operator and the servers of 0.3.0. It replaces the installation that the other
/// scenarios share.
pub fn from_release(kube: &Kube, namespace: &str) -> String {
    install_release(kube);
    let file = old_file(namespace, RELEASE);
    let (cluster, load) = start(kube, namespace, &file);
    assert_eq!(spec(&cluster), stored_spec(RELEASE));

    replace_operator(&cluster, VERSION);
    format!("the operator's upgrade restarted no pod; {}", upgrade(&cluster, &load, file))
}

fn start<'a>(kube: &'a Kube, namespace: &str, file: &Value) -> (Cluster<'a>, Load) {
    let cluster = Cluster::existing(kube, namespace, NAME);
    MERGING.iter().for_each(|tool| apply(&cluster, *tool, file));
    cluster.wait_ready(LONG);

    let load = cluster.load(&Options::light());
    (cluster, load)
}

fn upgrade(cluster: &Cluster<'_>, load: &Load, old_file: Value) -> String {
    let stored = spec(cluster);
    reapply(cluster, &[MERGING, REMOVING].concat(), &old_file, Modes::OLD);
    assert_held_back(cluster, "spec.acl.enabled", || {
        cluster.patch(&json!({ "version": VERSION }).to_string())
    });
    restore(cluster, &stored);
    store_unread_message(cluster);
    assert_eq!(load.status().failed, 0, "sends failed before the upgrade");
    say!(
        "stored-defaults",
        "the old file changes nothing, and an upgrade that locks clients out is held back"
    );

    // The changelog's steps for clients without credentials. `whenFull` was never stored, so it follows the version.
    let mut file = old_file.clone();
    file["spec"]["acl"] = json!({ "enabled": false });
    file["spec"]["version"] = json!(VERSION);
    apply(cluster, Tool::Apply, &file);
    set_version(cluster, VERSION);
    assert_listed_before_restarts(cluster);

    reapply(cluster, &MERGING, &file, Modes { rejects_sends_when_full: true, ..Modes::OLD });
    let stored = spec(cluster);
    assert_held_back(cluster, "spec.brokers.replication.mode", || apply(cluster, Tool::Replace, &file));
    restore(cluster, &stored);
    say!("stored-defaults", "the cluster is upgraded, and keeps its stored values");

    remove_weaker_values(cluster);
    reapply(cluster, &[MERGING, REMOVING].concat(), &file, Modes::DURABLE);

    // A named version would ask for a rollback.
    let mut without_version = old_file;
    without_version["spec"].as_object_mut().expect("a spec is an object").remove("version");
    assert_held_back(cluster, "spec.acl.enabled", || apply(cluster, Tool::Replace, &without_version));

    let acknowledged = load.status().acknowledged;
    load.until("messages flow", LONG, |counts| counts.acknowledged > acknowledged + 20);
    format!("durable by the changelog's steps, and no old file changed a mode; {}", load.verify().summary())
}

fn store_unread_message(cluster: &Cluster<'_>) {
    for words in [&["topic", "create", UNREAD][..], &["produce", UNREAD, "--body", "x"]] {
        let output = gantry(&cluster.namespace, words);
        assert!(output.status.success(), "{}", combined_output(&output));
    }
}

/// A restart of a fixed master would move the keys of the topic that has no consumer group.
fn assert_listed_before_restarts(cluster: &Cluster<'_>) {
    let events =
        cluster.kube.list(&format!("/apis/events.k8s.io/v1/namespaces/{}/events", cluster.namespace));
    let is_listing =
        |event: &&Value| event["reason"] == "QueueListFixed" && event["note"].to_string().contains(UNREAD);
    let listing = events.iter().find(is_listing).expect("the topic gets a list");

    let time = |text: &Value| {
        text.as_str().and_then(|text| text.parse::<Timestamp>().ok()).expect("a time").as_second()
    };
    for pod in cluster.pods(&format!("{NAME}-broker-")) {
        assert!(time(&listing["eventTime"]) <= time(&pod["metadata"]["creationTimestamp"]), "{listing}");
    }
}

/// Applies a file with each tool. The cluster must have these modes before and after each, and keep its pods.
fn reapply(cluster: &Cluster<'_>, tools: &[Tool], file: &Value, modes: Modes) {
    let pods = cluster.identities("");
    assert_eq!(Modes::of(cluster), modes);

    for tool in tools {
        apply(cluster, *tool, file);
        cluster.until_settled(LONG);
        assert_eq!(Modes::of(cluster), modes, "{tool:?} has changed a mode");
        assert_eq!(cluster.identities(""), pods, "{tool:?} has restarted a pod");
    }
}

/// Makes an edit that would change an omitted field. The operator must name the field and a remedy, and change nothing.
fn assert_held_back(cluster: &Cluster<'_>, field: &str, edit: impl FnOnce()) {
    let pods = cluster.identities("");
    let modes = Modes::of(cluster);
    edit();

    let message = cluster.until_status("SpecAccepted", "False", LONG);
    assert!(message.contains(field) && message.contains("kubectl patch"), "{message}");
    assert_eq!(Modes::of(cluster), modes, "{message}");
    assert_eq!(cluster.identities(""), pods, "{message}");
}

fn restore(cluster: &Cluster<'_>, spec: &Value) {
    cluster.patch(&spec.to_string());
    cluster.until_settled(LONG);
}

/// Runs the command that the condition `Durable` shows.
fn remove_weaker_values(cluster: &Cluster<'_>) {
    let message = cluster.until_status("Durable", "False", LONG);
    let command = message.split_once("kubectl patch ").and_then(|(_, rest)| rest.split_once('\''));
    let (options, rest) = command.unwrap_or_else(|| panic!("no command in: {message}"));
    let (patch, _) = rest.split_once('\'').unwrap_or_else(|| panic!("no patch in: {message}"));

    let mut kubectl = cluster.kube.kubectl();
    run(kubectl.arg("patch").args(options.split_whitespace()).arg(patch));
    cluster.until_status("Durable", "True", 3 * LONG);
    cluster.until_settled(3 * LONG);
}

fn apply(cluster: &Cluster<'_>, tool: Tool, file: &Value) {
    let Cluster { kube, namespace, .. } = cluster;
    match tool {
        Tool::Apply => kubectl(kube, namespace, "apply", file),
        Tool::ServerSideApply => kubectl(kube, namespace, "apply --server-side", file),
        Tool::Replace => kubectl(kube, namespace, "replace", file),
        Tool::Helm => {
            let chart = tempfile::tempdir().expect("a temporary directory");
            let write = |name: &str, text: String| {
                fs::write(chart.path().join(name), text).expect("a file of our own")
            };
            fs::create_dir(chart.path().join("templates")).expect("a directory of our own");
            write("Chart.yaml", format!("{{ apiVersion: v2, name: {NAME}, version: {PREVIOUS_VERSION} }}"));
            write("templates/cluster.yaml", manifest::to_yaml(file));
            helm(&format!("upgrade --install {NAME} {} -n {namespace}", chart.path().display()));
        }
    }
}

/// Repeats a `kubectl replace` that has collided with the operator's write of the status.
fn kubectl(kube: &Kube, namespace: &str, command: &str, file: &Value) {
    crate::kube::until(&format!("kubectl {command}"), LONG, || {
        let output = kube.ctl_with(&format!("{command} -n {namespace} -f -"), &file.to_string());
        let errors = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(
            output.status.success() || errors.contains("has been modified"),
            "kubectl {command}: {errors}"
        );
        output.status.success().then_some(()).ok_or(errors)
    });
}

fn old_file(namespace: &str, version: &str) -> Value {
    let mut file: Value = serde_yaml::from_str(&APPLIED.replace("NAMESPACE", namespace)).expect("valid YAML");
    file["spec"]["version"] = json!(version);
    file
}

fn stored_spec(version: &str) -> Value {
    let mut spec: Value = serde_json::from_str(STORED_SPEC).expect("valid JSON");
    spec["version"] = json!(version);
    spec
}

fn spec(cluster: &Cluster<'_>) -> Value {
    cluster.get().expect("the cluster can be read")["spec"].take()
}
