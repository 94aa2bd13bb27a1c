//! `v1` and `v1alpha1` are one API, and what releases before 1.0 wrote is still read.

use manifest::documents::{Document, Kind, definition};
use manifest::{crd, load_all, read};
use serde_json::{Value, json};

const FILE: &str = "
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: dev }
spec: { brokers: { storage: { size: 1Gi } } }
---
{ apiVersion: gantry.rs/v1, kind: RocketMQTopic, metadata: { name: t }, spec: { clusterRef: { name: dev } } }
---
{ apiVersion: gantry.rs/v1, kind: RocketMQConsumerGroup, metadata: { name: g }, spec: { clusterRef: { name: dev } } }
---
{ apiVersion: gantry.rs/v1, kind: RocketMQUser, metadata: { name: u }, spec: { clusterRef: { name: dev } } }
";

/// The removed fields of a cluster: path, former default and another value.
fn removed() -> [(&'static str, Value, Value); 8] {
    [
        ("acl.version", json!("V2"), json!("V1")),
        ("brokers.fenced", json!([]), json!([{ "group": 0, "ordinal": 1 }])),
        ("brokers.replication.allAckInSyncStateSet", json!(true), json!(false)),
        ("brokers.rollout.preferredMaster", json!("Any"), json!("0")),
        ("brokers.scaleIn.migrateRemaining", json!(false), json!(true)),
        ("brokers.storage.commitLog", Value::Null, json!({ "size": "1Gi" })),
        ("controllers.config", json!({}), json!({ "a": "b" })),
        ("logging.targets", json!({}), json!({ "a": "debug" })),
    ]
}

fn cluster() -> Value {
    let brokers = json!({ "replication": { "mode": "Controller" }, "storage": { "size": "1Gi" } });
    json!({ "metadata": { "name": "dev" }, "spec": { "version": "0.3.0", "controllers": {}, "brokers": brokers } })
}

fn cluster_with(path: &str, value: Value) -> Value {
    let mut cluster = cluster();
    *path.split('.').fold(&mut cluster["spec"], |value, name| &mut value[name]) = value;
    cluster
}

fn without_descriptions(value: &Value) -> Value {
    match value {
        Value::Object(object) => {
            let kept = object.iter().filter(|(name, value)| *name != "description" || !value.is_string());
            kept.map(|(name, value)| (name, without_descriptions(value))).collect()
        }
        other => other.clone(),
    }
}

#[test]
fn every_kind_has_one_schema_under_both_names() {
    for definition in Kind::ALL.map(definition).into_iter().chain([crd::definition()]) {
        let [current, former] = definition["spec"]["versions"].as_array().unwrap().as_slice() else {
            panic!("{} must have two versions", definition["metadata"]["name"])
        };
        assert_eq!(
            json!([current["name"], current["served"], current["storage"]]),
            json!(["v1", true, true])
        );

        let mut expected = without_descriptions(current);
        expected["name"] = json!("v1alpha1");
        expected["storage"] = json!(false);
        assert_eq!(*former, expected);
    }
}

#[test]
fn a_file_means_the_same_under_both_names() {
    let current = load_all(FILE).unwrap();

    let former = load_all(&FILE.replace("gantry.rs/v1", "gantry.rs/v1alpha1")).unwrap();

    assert_eq!(former.cluster, current.cluster);
    assert_eq!(format!("{:?}", former.documents), format!("{:?}", current.documents));
}

#[test]
fn a_removed_field_is_ignored_with_its_former_default_and_else_rejected_by_name() {
    let plain = read(&cluster()).unwrap();
    for (path, default, other) in removed() {
        assert_eq!(read(&cluster_with(path, default)).unwrap(), plain, "{path}");

        let problems = read(&cluster_with(path, other)).unwrap_err().to_string();
        assert!(
            problems.starts_with(&format!("spec.{path}: ")) && problems.contains("not a field"),
            "{problems}"
        );
    }
}

#[test]
fn a_spec_with_all_the_defaults_of_the_previous_release_is_read_without_a_warning() {
    let state = include_str!("../../../../tests/released/0.3.0-formats/local-cluster.json");
    let state: Value = serde_json::from_str(state).unwrap();

    assert_eq!(read(&state["manifest"]).unwrap().without_effect(), []);
}

#[test]
fn a_topic_may_still_have_the_cleanup_policy_delete() {
    let problem = |policy: &str| {
        let spec = json!({ "clusterRef": { "name": "dev" }, "cleanupPolicy": policy });
        Document::read(Kind::Topic, &json!({ "metadata": { "name": "t" }, "spec": spec })).unwrap().problem
    };

    assert_eq!(problem("Delete"), None);
    assert!(problem("Compaction").unwrap().starts_with("spec.cleanupPolicy: \"Compaction\": not a field"));
}
