//! Compares the objects generated for each example manifest with committed YAML. After an intended change, run
//! `GOLDEN=write make test ONLY='package(planner) & test(/^golden::/)'` and review the diff.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use planner::labels::DESIRED_STATE_HASH;
use planner::object::{Kind, Object};
use serde_json::{Value, json};

use crate::world;
use crate::world::{assign_addresses, find, now};

#[test]
fn generated_objects_match_the_golden_files() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut seen = Vec::new();
    let mut stale = Vec::new();
    for path in examples() {
        let name = path.file_name().unwrap().to_str().unwrap();
        let golden = dir.join("tests/golden").join(name);
        let text = objects_as_yaml(&fs::read_to_string(&path).unwrap());
        seen.push(golden.clone());
        if std::env::var("GOLDEN").as_deref() == Ok("write") {
            fs::write(&golden, &text).unwrap();
        }
        if fs::read_to_string(&golden).unwrap_or_default() != text {
            stale.push(golden.display().to_string());
        }
    }
    let existing = fs::read_dir(dir.join("tests/golden")).unwrap().map(|entry| entry.unwrap().path());
    stale.extend(existing.filter(|path| !seen.contains(path)).map(|path| path.display().to_string()));
    assert_eq!(
        stale,
        Vec::<String>::new(),
        "run: GOLDEN=write make test ONLY='package(planner) & test(/^golden::/)'"
    );
}

/// An upgrade of the operator must neither restart nor rewrite anything. `hashes.txt` has the hash of each object's whole
/// content, as the previous release wrote it, except for alerts and dashboards. Never regenerate it.
#[test]
fn a_cluster_of_the_previous_release_keeps_its_objects_byte_for_byte() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/previous");
    let expected = fs::read_to_string(dir.join("hashes.txt")).unwrap();
    let files = BTreeSet::from_iter(expected.lines().map(|line| line.split(' ').next().unwrap()));

    let mut found = Vec::new();
    for file in files {
        for Object { reference, json } in objects(&fs::read_to_string(dir.join(file)).unwrap()) {
            let hash = json["metadata"]["annotations"][DESIRED_STATE_HASH].as_str().unwrap();
            if reference.kind != Kind::PrometheusRule && !reference.name.contains("dashboard") {
                found.push(format!("{file} {} {} {hash}", reference.kind.as_str(), reference.name));
            }
        }
    }

    let found = BTreeSet::from_iter(found.iter().map(String::as_str));
    let expected = BTreeSet::from_iter(expected.lines());
    assert_eq!(Vec::from_iter(found.symmetric_difference(&expected)), Vec::<&&str>::new());
}

#[test]
fn every_object_round_trips_through_the_kubernetes_types() {
    for path in examples() {
        for object in objects(&fs::read_to_string(&path).unwrap()) {
            if let Some(read) = round_trip(object.reference.kind, &object.json) {
                assert_eq!(read, object.json, "{}", object.reference);
            }
        }
    }
}

#[test]
fn no_name_server_alert_fires_without_pods_and_is_omitted_for_a_stopped_cluster() {
    let text = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/production.yaml"))
        .unwrap();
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
fn pods_set_no_user_or_group_when_the_platform_assigns_them() {
    for (user_ids, sets) in [("Fixed", 2), ("Platform", 0)] {
        let yaml = objects_as_yaml(&with_spec(&format!(
            "userIds: {user_ids}, brokers: {{ groups: 1, storage: {{ size: 4Gi }} }}"
        )));
        let named = ["runAsUser:", "runAsGroup:", "fsGroup:"].map(|id| yaml.matches(id).count());
        assert_eq!(named, [sets; 3], "{user_ids}");
    }
}

#[test]
fn remoting_port_is_exposed_only_by_its_own_service_and_routes_lead_there() {
    let node_port = "advertised: 'node.example.com:30080', service: { type: NodePort, nodePort: 30080 }";
    for (remoting, service_type, advertised) in [
        ("", Some("ClusterIP"), Some("mq-remoting.")),
        ("service: { type: LoadBalancer }", Some("LoadBalancer"), Some("203.0.113.")),
        (node_port, Some("NodePort"), Some("node.example.com:30080")),
        ("enabled: false", None, None),
    ] {
        let manifest = format!(
            "{{ apiVersion: gantry.rs/v1, kind: RocketMQCluster, metadata: {{ name: mq }}, spec: {{ version: 0.3.0, \
             brokers: {{ storage: {{ size: 4Gi }} }}, \
             proxy: {{ enabled: true, service: {{ type: LoadBalancer }}, remoting: {{ {remoting} }} }} }} }}"
        );

        let objects = objects(&manifest);
        let has_port = |object: &&Object| {
            let ports = object.json["spec"]["ports"].as_array();
            object.reference.kind == Kind::Service
                && ports.unwrap().iter().any(|port| port["targetPort"] == 8080)
        };
        let services = objects.iter().filter(has_port);
        let services =
            services.map(|service| (&*service.reference.name, service.json["spec"]["type"].as_str()));
        let expected = service_type.map(|kind| ("mq-remoting", Some(kind)));
        assert_eq!(Vec::from_iter(services), Vec::from_iter(expected), "{remoting}");

        let setting =
            advertised.map_or("remotingListenPort=0".to_owned(), |at| format!("remotingAccessAddr={at}"));
        assert!(objects_as_yaml(&manifest).contains(&setting), "{remoting}");
    }
}

#[test]
fn broker_on_an_empty_dir_is_configured_with_its_eviction_limit() {
    let limited = "resources: { limits: { ephemeral-storage: 6Gi } }";
    for (brokers, gib) in [
        ("storage: { type: EmptyDir, size: 8Gi }".to_owned(), Some(8_u64)),
        (format!("storage: {{ type: EmptyDir, size: 8Gi }}, {limited}"), Some(6)),
        ("storage: { type: EmptyDir }".to_owned(), None),
        (format!("storage: {{ size: 8Gi }}, {limited}"), None),
    ] {
        let yaml = objects_as_yaml(&with_spec(&format!("brokers: {{ {brokers} }}")));
        let configured =
            yaml.lines().find_map(|line| line.trim().strip_prefix("storeSpaceBytes=")?.parse().ok());
        assert_eq!(configured, gib.map(|gib| gib << 30), "{brokers}");
    }
}

#[test]
fn worker_threads_of_a_broker_follow_its_cpu_request() {
    for (brokers, threads) in [
        ("resources: { requests: { cpu: 100m } }", Some("2")),
        ("resources: { requests: { cpu: 2500m }, limits: { cpu: 6 } }", Some("3")),
        ("resources: { requests: { cpu: 32 } }", Some("8")),
        ("resources: { limits: { cpu: 6 } }", Some("6")),
        ("resources: { requests: { cpu: 4 } }, config: { workerThreads: 16 }", Some("16")),
        ("resources: { requests: { memory: 1Gi } }", None),
    ] {
        let spec = format!("brokers: {{ storage: {{ size: 8Gi }}, {brokers} }}");
        let yaml = objects_as_yaml(&with_spec(&spec));
        let configured = yaml.lines().find_map(|line| line.trim().strip_prefix("workerThreads="));
        assert_eq!(configured, threads, "{spec}");
    }
}

#[test]
fn controllers_admit_the_console_but_not_the_proxy() {
    let admitted = |console: bool| {
        let objects = objects(&with_spec(&format!(
            "brokers: {{ replicasPerGroup: 3, replication: {{ mode: Controller }}, storage: {{ size: 8Gi }} }}, \
             listeners: [{{ name: internal, type: PodService, port: 10911, networkPolicyPeers: [{{ namespaceSelector: {{}} }}] }}], \
             proxy: {{ enabled: true }}, console: {{ enabled: {console} }}"
        )));
        let policies = objects.iter().filter(|object| object.reference.kind == Kind::NetworkPolicy);
        let mut rules = policies.flat_map(|policy| policy.json["spec"]["ingress"].as_array().unwrap());
        let rule = rules.find(|rule| rule["ports"][0]["port"] == 9878).unwrap();
        let component = |peer: &Value| peer["podSelector"]["matchLabels"]["gantry.rs/component"].clone();
        Value::from_iter(rule["from"].as_array().unwrap().iter().map(component))
    };
    assert_eq!(admitted(true), json!([null, "broker", "controller", "console"]));
    assert_eq!(admitted(false), json!([null, "broker", "controller"]));
}

/// Tests the alert rules with Prometheus' `promtool`, which must be on the `PATH`.
#[test]
fn alerts_fire_only_when_action_is_needed() {
    run_alert_tests("../../deploy/production.yaml", "orders", "tests/alerts.yaml");
    run_alert_tests("tests/manifests/stateless.yaml", "mq", "tests/frontend-alerts.yaml");
    run_alert_tests("../../deploy/archive/standby.yaml", "orders", "tests/archive-alerts.yaml");
}

#[test]
fn autoscaling_query_is_stable_during_a_failover() {
    let (_, query) = include_str!("../../../../deploy/autoscaling/keda.yaml").split_once("query: |").unwrap();
    let rules = json!({ "groups": [{ "name": "keda", "rules": [{ "record": "lag", "expr": query }] }] });
    run_rule_tests(&rules, "tests/autoscaling.yaml");
}

fn run_alert_tests(manifest: &str, cluster: &str, cases: &str) {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR"));
    let secured = "\nspec:\n  tls: {}\n  acl: { enabled: true, superUserSecretRef: { name: admin } }\n";
    let text = fs::read_to_string(dir.join(manifest)).unwrap();
    let objects = objects(&if text.contains("\n  acl:") { text } else { text.replace("\nspec:\n", secured) });
    run_rule_tests(&find(&objects, Kind::PrometheusRule, cluster).json["spec"], cases);
}

fn run_rule_tests(rules: &Value, cases: &str) {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR"));
    let scratch = Path::new(env!("CARGO_TARGET_TMPDIR")).join(Path::new(cases).file_stem().unwrap());
    fs::create_dir_all(&scratch).unwrap();
    fs::write(scratch.join("alerts.json"), rules.to_string()).unwrap();
    fs::copy(dir.join(cases), scratch.join("alerts.yaml")).unwrap();
    let output = testkit::tools::tool("promtool")
        .args(["test", "rules"])
        .arg(scratch.join("alerts.yaml"))
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn client_config_has_reachable_name_server_addresses() {
    let text = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/manifests/outside.yaml"));
    let objects = objects(&text.unwrap());
    let configured = &find(&objects, Kind::ConfigMap, "outside-client").json["data"];
    // Kubernetes assigns the node port, so it is known only when the objects are generated a second time.
    let port =
        configured["namesrvAddr.node"].as_str().unwrap().rsplit_once(':').unwrap().1.parse::<u16>().unwrap();
    assert!((30_000..32_768).contains(&port), "a port of the node, not the name server's own: {port}");
    assert_eq!(
        configured["namesrvAddr.named"], "outside-namesrv-0.a.example.com:19876",
        "not a broker's port"
    );
    let service_port = &find(&objects, Kind::Service, "outside-namesrv-0-named").json["spec"]["ports"][0];
    assert_eq!((&service_port["port"], &service_port["targetPort"]), (&json!(19876), &json!(19876)));
}

/// Returns the manifests in `deploy/` and `tests/manifests/`.
fn examples() -> Vec<PathBuf> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut files = Vec::from(
        ["security/secured.yaml", "archive/backup.yaml"].map(|name| dir.join("../../deploy").join(name)),
    );
    for subdir in ["../../deploy", "tests/manifests"] {
        let entries = fs::read_dir(dir.join(subdir)).unwrap().map(|entry| entry.unwrap().path());
        files.extend(entries.filter(|path| path.extension().is_some_and(|extension| extension == "yaml")));
    }
    files.sort();
    files
}

pub fn objects(manifest: &str) -> Vec<Object> {
    let validated = manifest::load(manifest).unwrap();
    let mut observed = world::new_cluster(&validated);
    observed.operator.monitoring_kinds = true;
    observed.operator.certificate_kind = true;
    let first = planner::objects(&validated, &observed, now());
    assign_addresses(&mut observed, &first);
    planner::objects(&validated, &observed, now())
}

fn with_spec(fields: &str) -> String {
    format!(
        "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: {{ name: mq }}\n\
         spec: {{ version: 0.3.0, {fields} }}\n"
    )
}

fn objects_as_yaml(manifest: &str) -> String {
    let documents =
        objects(manifest).into_iter().map(|object| manifest::to_yaml(&with_sorted_keys(&object.json)));
    documents.collect::<Vec<_>>().join("---\n")
}

/// Sorts the top-level keys, so that `apiVersion` comes first.
fn with_sorted_keys(json: &Value) -> Value {
    let sorted: BTreeMap<&String, &Value> = json.as_object().unwrap().iter().collect();
    json!(sorted)
}

fn round_trip(kind: Kind, json: &Value) -> Option<Value> {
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
        Kind::DaemonSet => through::<apps::v1::DaemonSet>(json),
        Kind::HorizontalPodAutoscaler => through::<autoscaling::v2::HorizontalPodAutoscaler>(json),
        Kind::PodDisruptionBudget => through::<policy::v1::PodDisruptionBudget>(json),
        Kind::NetworkPolicy => through::<networking::v1::NetworkPolicy>(json),
        Kind::PodMonitor | Kind::PrometheusRule | Kind::Certificate => None,
    }
}
