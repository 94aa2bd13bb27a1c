//! The conditions `Durable` and `Secured`, and the patches that they offer.

use manifest::cluster::status::Condition;
use planner::dry_run::{settled, simulate};
use planner::observed::{Observed, OperatorSettings};
use serde_json::{Value, json};

use super::now;

/// Returns a cluster as the API server stores it.
fn stored(mut spec: Value) -> Value {
    spec["brokers"]["storage"]["size"] = json!("10Gi");
    spec["brokers"]["groups"] = json!(1);
    manifest::crd::with_defaults(&json!({ "metadata": { "name": "mq", "namespace": "shop" }, "spec": spec }))
}

fn create(cluster: &Value) -> Observed {
    settled(&manifest::read(cluster).unwrap(), &OperatorSettings::default(), now())
}

fn update(cluster: &Value, observed: &Observed) -> Observed {
    let manifest = manifest::read_existing(cluster, &planner::existing(observed)).unwrap();
    simulate(&manifest, observed, now()).after
}

fn condition<'a>(observed: &'a Observed, kind: &str) -> &'a Condition {
    observed.cluster.status.conditions.iter().find(|condition| condition.kind == kind).unwrap()
}

fn reasons(observed: &Observed) -> [&str; 3] {
    ["Ready", "Durable", "Secured"].map(|kind| condition(observed, kind).reason.as_str())
}

/// Applies the JSON patch in a condition's message, as the API server would.
fn apply(condition: &Condition, cluster: &mut Value) {
    let Some((_, patch)) = condition.message.split_once("kubectl patch rktmq mq -n shop --type json -p '")
    else {
        return assert_eq!(condition.status, "True", "{condition:?}");
    };

    for operation in serde_json::from_str::<Vec<Value>>(patch.strip_suffix('\'').unwrap()).unwrap() {
        let (parent, field) = operation["path"].as_str().unwrap().rsplit_once('/').unwrap();
        let parent = cluster.pointer_mut(parent).unwrap().as_object_mut().unwrap();
        match operation["op"].as_str().unwrap() {
            "add" => drop(parent.insert(field.to_owned(), operation["value"].clone())),
            _ => drop(parent.remove(field).unwrap()),
        }
    }
}

#[test]
fn a_manifest_with_only_a_size_is_durable_and_secured() {
    let observed = create(&stored(json!({})));

    assert_eq!(reasons(&observed), ["AllInSync", "KeepsMessages", "Authenticated"]);
    let effective = json!({
        "replicasPerGroup": 3, "replicationMode": "Controller", "flushMode": "Sync", "whenFull": "RejectSends",
        "aclEnabled": true, "internalTls": "Required", "listenerTls": { "internal": "Permissive" },
    });
    assert_eq!(json!(observed.cluster.status.effective), effective);
}

#[test]
fn the_patches_of_the_conditions_remove_every_weaker_value() {
    let plain = |name: &str, kind: &str, port: u16| json!({ "name": name, "type": kind, "port": port, "tls": { "mode": "Disabled" } });
    let specs = [
        json!({ "version": "0.3.0" }),
        json!({
            "acl": { "enabled": false }, "tls": { "internal": "Disabled" },
            "listeners": [plain("internal", "PodService", 10911), plain("outside", "NodePort", 20911)],
            "brokers": {
                "replicasPerGroup": 2, "replication": { "mode": "Async" }, "flush": { "mode": "Async" },
                "config": { "cleanFileForciblyEnable": "true" },
            },
        }),
        json!({ "brokers": { "replicasPerGroup": 1 }, "acl": { "enforcement": "Report", "defaultPolicy": "Allow" } }),
        json!({
            "brokers": { "replicasPerGroup": 2 },
            "proxy": { "enabled": true, "service": { "type": "NodePort", "tls": { "mode": "Permissive" } } },
        }),
        json!({ "brokers": { "replication": { "minInSyncReplicas": 1 }, "storage": { "whenFull": "DeleteOldest" } } }),
    ];

    for spec in specs {
        let mut cluster = stored(spec.clone());
        let weak = create(&cluster);
        assert_eq!(reasons(&weak)[..2], ["AllInSync", "MayLoseMessages"], "{spec}");

        for kind in ["Durable", "Secured"] {
            apply(condition(&weak, kind), &mut cluster);
        }
        let safe = update(&cluster, &weak);
        assert_eq!(reasons(&safe), ["AllInSync", "KeepsMessages", "Authenticated"], "{spec}");
    }
}

#[test]
fn a_cluster_of_0_3_without_a_version_in_its_manifest_keeps_its_defaults() {
    let old = create(&stored(json!({ "version": "0.3.0" })));

    let later = update(&stored(json!({})), &old);

    assert_eq!(later.pods, old.pods);
    assert_eq!(later.cluster.status.effective, old.cluster.status.effective);
}

#[test]
fn an_edit_that_is_undone_during_a_pause_adds_no_controllers() {
    let mut observed = create(&stored(json!({ "brokers": { "replicasPerGroup": 1 } })));
    let edit = manifest::read(&stored(json!({ "paused": true }))).unwrap();

    observed.cluster.status = planner::plan(&edit, &observed, now()).status;

    assert!(!planner::existing(&observed).has_controllers);
}
