//! Compares the objects generated for each example manifest with committed YAML. After an intended change, run
//! `GOLDEN=write make test ONLY='package(planner) & test(/^golden::/)'` and review the diff.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use planner::object::{Kind, Object};
use serde_json::{Value, json};

use crate::world;
use crate::world::{find, known_addresses, now};

#[test]
fn the_objects_of_every_example_are_the_committed_ones() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut seen = Vec::new();
    let mut stale = Vec::new();
    for path in examples() {
        let name = path.file_name().unwrap().to_str().unwrap();
        let golden = folder.join("tests/golden").join(name);
        let text = objects_as_yaml(&fs::read_to_string(&path).unwrap());
        seen.push(golden.clone());
        if std::env::var("GOLDEN").as_deref() == Ok("write") {
            fs::write(&golden, &text).unwrap();
        }
        if fs::read_to_string(&golden).unwrap_or_default() != text {
            stale.push(golden.display().to_string());
        }
    }
    let there = fs::read_dir(folder.join("tests/golden")).unwrap().map(|entry| entry.unwrap().path());
    stale.extend(there.filter(|path| !seen.contains(path)).map(|path| path.display().to_string()));
    assert_eq!(
        stale,
        Vec::<String>::new(),
        "run: GOLDEN=write make test ONLY='package(planner) & test(/^golden::/)'"
    );
}

#[test]
fn every_object_is_what_kubernetes_own_types_read() {
    for path in examples() {
        for object in objects(&fs::read_to_string(&path).unwrap()) {
            if let Some(read) = through_types(object.reference.kind, &object.json) {
                assert_eq!(read, object.json, "{}", object.reference);
            }
        }
    }
}

#[test]
fn a_missing_name_server_is_an_alert_also_without_any_pod_and_not_of_a_stopped_cluster() {
    let text =
        fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/production.yaml")).unwrap();
    let expression = |text: &str| {
        let objects = objects(text);
        let rules = find(&objects, Kind::PrometheusRule, "orders").json["spec"]["groups"][0]["rules"].clone();
        let alert =
            rules.as_array().unwrap().iter().find(|rule| rule["alert"] == "GantryNoNameServer").cloned();
        alert.map(|alert| alert["expr"].as_str().unwrap().to_owned())
    };
    assert!(expression(&text).unwrap().ends_with(" or vector(0)) == 0"));
    assert_eq!(expression(&text.replace("\nspec:\n", "\nspec:\n  stopped: true\n")), None);
}

#[test]
fn pods_name_no_user_or_group_where_the_platform_assigns_them() {
    for (who, sets) in [("Fixed", 2), ("Platform", 0)] {
        let yaml = objects_as_yaml(&with_spec(&format!(
            "userIds: {who}, brokers: {{ groups: 1, storage: {{ size: 4Gi }} }}"
        )));
        let named = ["runAsUser:", "runAsGroup:", "fsGroup:"].map(|id| yaml.matches(id).count());
        assert_eq!(named, [sets; 3], "{who}");
    }
}

#[test]
fn a_broker_on_an_empty_dir_is_told_the_limit_at_which_its_pod_is_evicted() {
    let limited = "resources: { limits: { ephemeral-storage: 6Gi } }";
    for (brokers, gib) in [
        ("storage: { type: EmptyDir, size: 8Gi }".to_owned(), Some(8_u64)),
        (format!("storage: {{ type: EmptyDir, size: 8Gi }}, {limited}"), Some(6)),
        ("storage: { type: EmptyDir }".to_owned(), None),
        (format!("storage: {{ size: 8Gi }}, {limited}"), None),
    ] {
        let yaml = objects_as_yaml(&with_spec(&format!("brokers: {{ {brokers} }}")));
        let told = yaml.lines().find_map(|line| line.trim().strip_prefix("storeSpaceBytes=")?.parse().ok());
        assert_eq!(told, gib.map(|gib| gib << 30), "{brokers}");
    }
}

/// Tests the alert rules with Prometheus' `promtool`, which must be on the `PATH`.
#[test]
fn alerts_fire_when_somebody_is_needed_and_not_otherwise() {
    try_alerts("../deploy/production.yaml", "orders", "tests/alerts.yaml");
    try_alerts("tests/manifests/stateless.yaml", "mq", "tests/frontend-alerts.yaml");
}

fn try_alerts(manifest: &str, cluster: &str, cases: &str) {
    let (folder, scratch) =
        (Path::new(env!("CARGO_MANIFEST_DIR")), Path::new(env!("CARGO_TARGET_TMPDIR")).join("alerts"));
    let secured = "\nspec:\n  tls: {}\n  acl: { enabled: true, superUserSecretRef: { name: admin } }\n";
    let objects = objects(&fs::read_to_string(folder.join(manifest)).unwrap().replace("\nspec:\n", secured));
    fs::create_dir_all(&scratch).unwrap();
    let rules = &find(&objects, Kind::PrometheusRule, cluster).json["spec"];
    fs::write(scratch.join("alerts.json"), rules.to_string()).unwrap();
    fs::copy(folder.join(cases), scratch.join("alerts.yaml")).unwrap();
    let tried = testkit::tools::tool("promtool")
        .args(["test", "rules"])
        .arg(scratch.join("alerts.yaml"))
        .output()
        .unwrap();
    assert!(tried.status.success(), "{}", String::from_utf8_lossy(&tried.stderr));
}

#[test]
fn clients_are_told_addresses_of_name_servers_that_lead_there() {
    let text = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/manifests/outside.yaml"));
    let objects = objects(&text.unwrap());
    let told = &find(&objects, Kind::ConfigMap, "outside-client").json["data"];
    // Where a node's port leads is Kubernetes' decision; the world knows it when the objects are made again.
    let port = told["namesrvAddr.node"].as_str().unwrap().rsplit_once(':').unwrap().1.parse::<u16>().unwrap();
    assert!((30_000..32_768).contains(&port), "a port of the node, not the name server's own: {port}");
    assert_eq!(told["namesrvAddr.named"], "outside-namesrv-0.a.example.com:19876", "not a broker's port");
    let leads_there = &find(&objects, Kind::Service, "outside-namesrv-0-named").json["spec"]["ports"][0];
    assert_eq!((&leads_there["port"], &leads_there["targetPort"]), (&json!(19876), &json!(19876)));
}

/// Returns the manifests in `deploy/` and `tests/manifests/`.
fn examples() -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut files = vec![folder.join("../deploy/security/secured.yaml")];
    for place in ["../deploy", "tests/manifests"] {
        let entries = fs::read_dir(folder.join(place)).unwrap().map(|entry| entry.unwrap().path());
        files.extend(entries.filter(|path| path.extension().is_some_and(|extension| extension == "yaml")));
    }
    files.sort();
    files
}

fn objects(manifest: &str) -> Vec<Object> {
    let validated = manifest::load(manifest).unwrap();
    let mut facts = world::new_cluster(&validated);
    facts.operator.monitoring_kinds = true;
    facts.operator.certificate_kind = true;
    let first = planner::objects(&validated, &facts, now());
    known_addresses(&mut facts, &first);
    planner::objects(&validated, &facts, now())
}

fn with_spec(fields: &str) -> String {
    format!(
        "apiVersion: gantry.rs/v1alpha1\nkind: RocketMQCluster\nmetadata: {{ name: mq }}\n\
         spec: {{ version: 0.1.0, {fields} }}\n"
    )
}

fn objects_as_yaml(manifest: &str) -> String {
    let documents = objects(manifest).into_iter().map(|object| manifest::to_yaml(&in_order(&object.json)));
    documents.collect::<Vec<_>>().join("---\n")
}

/// Sorts the top-level keys, so that `apiVersion` comes first.
fn in_order(json: &Value) -> Value {
    let sorted: BTreeMap<&String, &Value> = json.as_object().unwrap().iter().collect();
    json!(sorted)
}

fn through_types(kind: Kind, json: &Value) -> Option<Value> {
    use k8s_openapi::api::{apps, autoscaling, core, networking, policy};
    fn through<T: serde::Serialize + serde::de::DeserializeOwned>(json: &Value) -> Option<Value> {
        Some(serde_json::to_value(serde_json::from_value::<T>(json.clone()).unwrap()).unwrap())
    }
    match kind {
        Kind::ServiceAccount => through::<core::v1::ServiceAccount>(json),
        Kind::Secret => through::<core::v1::Secret>(json),
        Kind::ConfigMap => through::<core::v1::ConfigMap>(json),
        Kind::Service => through::<core::v1::Service>(json),
        Kind::StatefulSet => through::<apps::v1::StatefulSet>(json),
        Kind::Deployment => through::<apps::v1::Deployment>(json),
        Kind::HorizontalPodAutoscaler => through::<autoscaling::v2::HorizontalPodAutoscaler>(json),
        Kind::PodDisruptionBudget => through::<policy::v1::PodDisruptionBudget>(json),
        Kind::NetworkPolicy => through::<networking::v1::NetworkPolicy>(json),
        Kind::PodMonitor | Kind::PrometheusRule | Kind::Certificate => None,
    }
}
