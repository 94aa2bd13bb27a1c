//! Tests that the operator recreates deleted child resources and reverts manual edits, while keeping labels and
//! annotations added by others.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use serde_json::Value;
use testkit::timed::bound;

use crate::cluster::{Cluster, LONG, Manifest, pod_name, uid};
use crate::kube::{Kube, until};
use crate::load::Options;
use crate::say;

/// How long a deleted or changed child may be missing.
const RESTORE_TIMEOUT: Duration = Duration::from_secs(5);

/// Kinds of child resources, as kubectl names them, with their API paths. PVCs are not owned by the cluster.
const KINDS: &[(&str, &str)] = &[
    ("serviceaccounts", "/api/v1"),
    ("secrets", "/api/v1"),
    ("configmaps", "/api/v1"),
    ("services", "/api/v1"),
    ("networkpolicies", "/apis/networking.k8s.io/v1"),
    ("poddisruptionbudgets", "/apis/policy/v1"),
    ("statefulsets", "/apis/apps/v1"),
];

/// Deletes every child and changes some.
pub fn children(kube: &Kube, namespace: &str) -> String {
    let manifest = Manifest { name_servers: 2, ..Manifest::named("kids") };
    let (cluster, load) = Cluster::under_load(kube, namespace, &manifest, &Options::light());
    let mut slowest = (Duration::ZERO, String::new());
    let mut count = 0;
    for (kind, api) in KINDS {
        let children = cluster.list(kind, api);
        assert!(!children.is_empty(), "the cluster has {kind}");
        count += children.len();
        let addresses = addresses(&cluster);
        let begin = Instant::now();
        kube.ctl(&format!("delete {kind} -n {namespace} -l gantry.rs/cluster=kids --wait=false"));
        for child in &children {
            let name = pod_name(child);
            until(&format!("{kind} {name} is back"), LONG, || {
                let now = kube.get(&path(namespace, kind, api, name)).ok_or("it is not there")?;
                (uid(&now) != uid(child)).then_some(()).ok_or("it is the old one".to_owned())
            });
            let time = begin.elapsed();
            if time > slowest.0 {
                slowest = (time, format!("{kind} {name}"));
            }
        }
        say!("children", "{} {kind}: all back after {:.1} s", children.len(), begin.elapsed().as_secs_f64());
        cluster.until_settled(LONG);
        assert_eq!(self::addresses(&cluster), addresses, "clients know them");
    }
    lost_address(&cluster);
    assert!(slowest.0 < bound(RESTORE_TIMEOUT), "{} was back after {:?} only", slowest.1, slowest.0);
    let edits = edits(&cluster);
    new_secret(&cluster);
    load.until("messages flow", LONG, |ledger| ledger.missing < 100);
    let ledger = load.verify();
    format!(
        "{count} children deleted, back within {:.1} s; {edits} hand edits reverted; {}",
        slowest.0.as_secs_f64(),
        ledger.summary()
    )
}

/// Returns the addresses of the brokers' services.
fn addresses(cluster: &Cluster<'_>) -> BTreeMap<String, Value> {
    let pods = [cluster.broker(0, 0), cluster.broker(0, 1)];
    let services = cluster.list("services", "/api/v1").into_iter();
    let of_brokers = services.filter(|service| pods.iter().any(|pod| pod == pod_name(service)));
    of_brokers.map(|service| (pod_name(&service).to_owned(), service["spec"]["clusterIP"].clone())).collect()
}

/// Checks that a Service whose cluster IP was taken while it was deleted is recreated with a new one.
fn lost_address(cluster: &Cluster<'_>) {
    let Cluster { kube, namespace, .. } = cluster;
    let name = cluster.broker(0, 1);
    let before = addresses(cluster)[&name].clone();
    cluster.patch(r#"{"paused": true}"#);
    cluster.until_paused();
    kube.ctl(&format!("delete service -n {namespace} {name}"));
    let taken = before.as_str().expect("an address");
    // The API server releases the IP shortly after the Service is deleted.
    let steal = format!("create service clusterip -n {namespace} thief --tcp=80 --clusterip={taken}");
    until("another Service has the address", LONG, || {
        let output = kube.ctl_with(&steal, "");
        output
            .status
            .success()
            .then_some(())
            .ok_or_else(|| String::from_utf8_lossy(&output.stderr).into_owned())
    });
    cluster.patch(r#"{"paused": false}"#);
    cluster.until_settled(LONG);
    let after = addresses(cluster)[&name].clone();
    assert!(after.is_string() && after != before, "{name} has {after}, had {before}");
}

/// Checks that the operator can still configure the members after the internal Secret is regenerated.
fn new_secret(cluster: &Cluster<'_>) {
    cluster.kube.ctl(&format!("delete secret -n {} kids-internal", cluster.namespace));
    cluster.patch(r#"{"brokers": {"autoCreateTopics": true}}"#);
    cluster.until_settled(LONG);
}

/// Manual edits: kind, API path, object name, JSON pointer of the field to be restored, and JSON patch.
const EDITS: &[(&str, &str, &str, &str, &str)] = &[
    (
        "services",
        "/api/v1",
        "kids-broker-0-0",
        "/spec/ports/0/port",
        r#"[{"op":"replace","path":"/spec/ports/0/port","value":4711}]"#,
    ),
    (
        "services",
        "/api/v1",
        "kids-namesrv",
        "/metadata/labels/gantry.rs~1component",
        r#"[{"op":"replace","path":"/metadata/labels/gantry.rs~1component","value":"mine"}]"#,
    ),
    (
        "services",
        "/api/v1",
        "kids-broker-0-1",
        "/spec/selector",
        r#"[{"op":"add","path":"/spec/selector/app","value":"x"}]"#,
    ),
    (
        "statefulsets",
        "/apis/apps/v1",
        "kids-broker-0",
        "/spec/template",
        r#"[{"op":"add","path":"/spec/template/spec/containers/0/env/-","value":{"name":"MINE","value":"1"}}]"#,
    ),
    (
        "secrets",
        "/api/v1",
        "kids-internal",
        "/metadata/labels/app.kubernetes.io~1component",
        r#"[{"op":"replace","path":"/metadata/labels/app.kubernetes.io~1component","value":"mine"}]"#,
    ),
    (
        "statefulsets",
        "/apis/apps/v1",
        "kids-broker-0",
        "/spec/replicas",
        r#"[{"op":"replace","path":"/spec/replicas","value":3}]"#,
    ),
    (
        "poddisruptionbudgets",
        "/apis/policy/v1",
        "kids-broker",
        "/spec/maxUnavailable",
        r#"[{"op":"replace","path":"/spec/maxUnavailable","value":2}]"#,
    ),
    (
        "networkpolicies",
        "/apis/networking.k8s.io/v1",
        "kids-namesrv",
        "/spec/podSelector/matchLabels/gantry.rs~1component",
        r#"[{"op":"replace","path":"/spec/podSelector/matchLabels/gantry.rs~1component","value":"mine"}]"#,
    ),
    (
        "configmaps",
        "/api/v1",
        "kids-broker-0-live",
        "/data/kids-broker-0-0.properties",
        r#"[{"op":"replace","path":"/data/kids-broker-0-0.properties","value":"brokerPermission=0"}]"#,
    ),
];

/// Edits operator-owned fields, and adds a third-party label and annotation to the same objects.
fn edits(cluster: &Cluster<'_>) -> usize {
    let Cluster { kube, namespace, .. } = cluster;
    for (kind, api, name, field, edit) in EDITS {
        let path = path(namespace, kind, api, name);
        let before = kube.get(&path).unwrap_or_else(|| panic!("{kind} {name} is there"));
        kube.ctl(&format!("label {kind} -n {namespace} {name} example.com/mine=yes"));
        kube.ctl(&format!("annotate {kind} -n {namespace} {name} example.com/mine=yes"));
        let mut command = kube.kubectl();
        crate::kube::run(command.args(["patch", kind, "-n", namespace, name, "--type=json", "-p", edit]));
        until(&format!("{field} of {kind} {name} is as it was"), bound(RESTORE_TIMEOUT), || {
            let now = kube.get(&path).ok_or("it is not there")?;
            (owned(&now, field) == owned(&before, field))
                .then_some(())
                .ok_or_else(|| format!("{:?}", now.pointer(field)))
        });
        let now = kube.get(&path).unwrap_or_default();
        for place in ["/metadata/labels/example.com~1mine", "/metadata/annotations/example.com~1mine"] {
            assert_eq!(now.pointer(place), Some(&Value::from("yes")), "{place} of {kind} {name} stays");
        }
    }
    cluster.until_settled(LONG);
    EDITS.len()
}

/// Returns a field. Settings are returned without `configRevision`, which differs after a change.
fn owned(object: &Value, field: &str) -> Option<Value> {
    let value = object.pointer(field)?;
    let lines =
        value.as_str().map(|text| text.lines().filter(|line| !line.starts_with("configRevision=")).collect());
    Some(lines.map_or_else(|| value.clone(), |lines: Vec<&str>| Value::from(lines)))
}

fn path(namespace: &str, kind: &str, api: &str, name: &str) -> String {
    format!("{api}/namespaces/{namespace}/{kind}/{name}")
}
