//! Applies the example manifests in `deploy/` and checks that they become Ready and serve the official clients.

use std::time::Duration;

use testkit::campaign::size;
use testkit::light;
use testkit::timed::bound;

use crate::cluster::{Cluster, LONG};
use crate::install::root;
use crate::kube::Kube;
use crate::say;

/// How long three groups of two may take from apply to Ready.
const READY_TIMEOUT: Duration = Duration::from_secs(60);

/// Replacements for what the examples need but this host lacks: a storage class, eight cores, external addresses, and 1
/// GiB for the first segment of each of thirty commit logs.
const REPLACEMENTS: &[(&str, &str)] = &[
    ("  brokers:\n", "  brokers:\n    config: { mappedFileSizeCommitLog: 64MiB }\n"),
    ("size: 500Gi\n      storageClassName: fast-ssd", "size: 100Gi"),
    (
        "requests: { cpu: \"2\", memory: 8Gi }, limits: { memory: 8Gi }",
        "requests: { cpu: 50m, memory: 64Mi }",
    ),
    ("cpu: 500m", "cpu: 100m"),
    ("    storage: { size: 20Gi, storageClassName: fast-ssd }\n", ""),
    ("addressType: ExternalIP", "addressType: InternalIP"),
];

/// The checks connect without TLS and without a user. The scenario `access` covers clients with both.
const OPEN_TO_CLIENTS: &str = r#"{"acl": {"enabled": false},
    "listeners": [{"name": "internal", "type": "PodService", "port": 10911, "tls": {"mode": "Permissive"}}]}"#;

/// These differ from `quickstart` only in counts, modes and listeners, which other scenarios cover. Only a campaign
/// repeats this scenario with them.
const VARIANTS: &[&str] =
    &["1m-sync-flush", "2m-2s-async", "2m-2s-sync", "2m-async-flush", "2m-sync-flush", "listeners"];

/// The example of this name.
pub fn example(name: &str) -> String {
    let file = root().join(format!("deploy/{name}.yaml"));
    let text = std::fs::read_to_string(&file).unwrap_or_else(|e| panic!("read {}: {e}", file.display()));
    REPLACEMENTS.iter().fold(text, |text, (from, to)| text.replace(from, to))
}

/// The names of the examples.
fn names() -> Vec<String> {
    let entries = std::fs::read_dir(root().join("deploy")).expect("the deploy directory").flatten();
    let files = entries.filter_map(|entry| entry.file_name().into_string().ok());
    let mut names: Vec<String> =
        files.filter_map(|file| Some(file.strip_suffix(".yaml")?.to_owned())).collect();
    // It has a scenario of its own; `production` is checked in the same mode.
    names.retain(|name| name != "failover");
    let left_out = size(VARIANTS, &[]);
    names.retain(|name| !left_out.contains(&name.as_str()));
    names.sort();
    names
}

/// Three groups with a slave each.
pub fn ready(kube: &Kube, namespace: &str) -> String {
    let manifest = example("2m-2s-async").replace("groups: 2", "groups: 3");
    let cluster = Cluster::apply(kube, namespace, &manifest);
    let time = cluster.wait_ready(bound(READY_TIMEOUT));
    cluster.patch(r#"{"brokers": {"autoCreateTopics": true}}"#);
    cluster.until_settled(LONG);
    cluster.check_latency("5.3.3");
    format!("3 groups of 2 from apply to Ready in {:.1} s", time.as_secs_f64())
}

/// Checks one example after the other: each starts a client with dozens of threads.
pub fn checks(kube: &Kube, namespace: &str) -> String {
    let figures: Vec<String> = names().iter().map(|name| check(kube, namespace, name)).collect();
    figures.join(", ")
}

fn check(kube: &Kube, namespace: &str, name: &str) -> String {
    let is_secured = name == "production";
    if is_secured {
        crate::access::create_admin(kube, namespace, "orders-admin");
    }
    let manifest = if is_secured { example(name) } else { light::open_manifest(&example(name)) };
    let cluster = Cluster::apply_unchanged(kube, namespace, &manifest);
    let time = cluster.wait_ready(LONG);
    if is_secured {
        cluster.until_condition("Secured", "True", "Protected", LONG);
        cluster.patch(OPEN_TO_CLIENTS);
        cluster.until_condition("Secured", "False", "PartlyOpen", LONG);
    }
    // The checks rely on automatic topic creation, which the examples disable.
    cluster.patch(
        r#"{"brokers": {"autoCreateTopics": true}, "deletion": {"protection": false, "policy": "Delete"}}"#,
    );
    cluster.until_settled(LONG);
    let passed = cluster.checks("5.3.3");
    let figure = format!("{name} Ready in {:.1} s, {passed}", time.as_secs_f64());
    say!("examples", "{figure}");
    kube.ctl(&format!("delete -n {namespace} rocketmqcluster {} --wait=true --timeout=90s", cluster.name));
    kube.volumes();
    figure
}
