//! For each CEL rule of the CRD, a manifest that it accepts and one that it rejects. The cases are shared by the
//! in-process tests and the tests on a real API server.

use serde_json::{Value, json};

/// A rule, identified by its message, with a spec that it accepts and one that it rejects. Both are merged into the
/// minimal valid spec.
pub struct Case {
    pub message: &'static str,
    pub accepts: Change,
    pub rejects: Change,
}

/// The new spec, and for transition rules the previous one.
pub struct Change {
    pub old: Option<Value>,
    pub new: Value,
}

fn case(message: &'static str, accepts: Value, rejects: Value) -> Case {
    Case { message, accepts: Change { old: None, new: accepts }, rejects: Change { old: None, new: rejects } }
}

fn change(message: &'static str, accepts: [Value; 2], rejects: [Value; 2]) -> Case {
    let change = |[old, new]: [Value; 2]| Change { old: Some(old), new };
    Case { message, accepts: change(accepts), rejects: change(rejects) }
}

fn brokers(fields: Value) -> Value {
    json!({ "brokers": fields })
}

fn storage(fields: Value) -> Value {
    brokers(json!({ "storage": fields }))
}

fn replication(fields: Value) -> Value {
    brokers(json!({ "replication": fields }))
}

/// Returns a spec with these controller fields and mode `Controller`.
fn controllers(fields: Value) -> Value {
    json!({ "controllers": fields, "brokers": { "replication": { "mode": "Controller" } } })
}

fn listener(name: &str, kind: &str, port: u16) -> Value {
    json!({ "name": name, "type": kind, "port": port })
}

fn balancer(name: &str, class: &str) -> Value {
    let port = if name == "out" { 20911 } else { 21911 };
    merged(listener(name, "LoadBalancer", port), &json!({ "loadBalancer": { "class": class } }))
}

fn listeners(more: &[Value]) -> Value {
    let internal = [listener("internal", "PodService", 10911)];
    json!({ "listeners": internal.iter().chain(more).collect::<Vec<_>>() })
}

/// Returns one case per rule, or two if a rule can fail in two ways.
pub fn cases() -> Vec<Case> {
    cluster_cases().into_iter().chain(archive_cases()).collect()
}

fn archive_cases() -> Vec<Case> {
    let location = |fields: Value| merged(json!({ "url": "s3://backups/a" }), &fields);
    let archive = |fields: Value| json!({ "archive": location(fields) });
    let source = |fields: Value| json!({ "restore": { "from": location(fields) } });
    let at = |time: &str| merged(archive(json!({})), &json!({ "restore": { "time": time } }));
    let mut cases = vec![
        case(
            "must be between 1s and 5m",
            archive(json!({ "interval": "5m" })),
            archive(json!({ "interval": "999ms" })),
        ),
        case(
            "must be at least three times interval, or 0s for no limit",
            archive(json!({ "maxLag": "15s" })),
            archive(json!({ "maxLag": "14s" })),
        ),
        case(
            "must be at least three times interval, or 0s for no limit",
            archive(json!({ "maxLag": "0s" })),
            archive(json!({ "maxLag": "1ms" })),
        ),
        case(
            "site and primary must be set together: site names this site, and primary the one that accepts messages",
            archive(json!({ "site": "a", "primary": "b" })),
            archive(json!({ "site": "a" })),
        ),
        case(
            "must be a date and time with its zone, such as 2026-12-24T10:15:00Z",
            at("2026-12-24T18:15:00.5+08:00"),
            at("2026-12-24T10:15:00"),
        ),
        case(
            "needs restore.from or spec.archive: there is nothing to restore",
            source(json!({})),
            json!({ "restore": {} }),
        ),
    ];
    for spec in [&archive as &dyn Fn(Value) -> Value, &source] {
        cases.extend([
            case(
                "required: a URL with s3://, gs://, az:// or file:// and no credentials, such as s3://backups/orders",
                spec(json!({ "url": "az://backups" })),
                spec(json!({ "url": "s3://key:secret@backups" })),
            ),
            case(
                "must be a URL with https:// or http:// and no credentials",
                spec(json!({ "endpoint": "http://minio:9000" })),
                spec(json!({ "endpoint": "minio:9000" })),
            ),
            case(
                "needs either secretRef or workloadIdentity: true",
                spec(json!({ "credentials": { "secretRef": { "name": "a" } } })),
                spec(json!({ "credentials": {} })),
            ),
        ]);
    }
    cases
}

fn cluster_cases() -> Vec<Case> {
    let cannot_shrink = "cannot shrink: volumes only grow";
    let keep_class = "cannot change: volumes keep their class";
    let zones = "needs zoneSpread Disabled: a group in one zone cannot be spread over zones";
    let zoned = |spread: &str| json!({ "scheduling": { "zones": ["a"], "zoneSpread": spread } });
    let sized = |size: Value| controllers(json!({ "storage": { "size": size } }));
    vec![
        change(
            "cannot change: clients and stored data know the cluster by it",
            [json!({ "clusterName": "a" }), json!({ "clusterName": "a" })],
            [json!({}), json!({ "clusterName": "a" })],
        ),
        case(
            "only with brokers.replication.mode Controller; remove it",
            controllers(json!({})),
            merged(replication(json!({ "mode": "Async" })), &json!({ "controllers": {} })),
        ),
        change(
            "cannot change from Controller to another mode: nothing would elect masters any more",
            [json!({}), replication(json!({ "mode": "Controller" }))],
            [replication(json!({ "mode": "Controller" })), replication(json!({ "mode": "Async" }))],
        ),
        case(
            "one listener must be named internal and have type PodIP, PodService, NodeLocal or HostNetwork",
            listeners(&[listener("other", "NodePort", 20911)]),
            json!({ "listeners": [listener("internal", "NodePort", 20911)] }),
        ),
        case(
            "ports of listeners must differ, and not by 2: each listener also opens the port two below its own",
            listeners(&[listener("other", "NodePort", 10916)]),
            listeners(&[listener("other", "NodePort", 10909)]),
        ),
        case(
            "only one listener may have type HostNetwork",
            listeners(&[listener("host", "HostNetwork", 20911)]),
            listeners(&[listener("host", "HostNetwork", 20911), listener("more", "HostNetwork", 21911)]),
        ),
        case(
            "is taken by replication, health or administration; choose another",
            listeners(&[listener("other", "NodePort", 10915)]),
            listeners(&[listener("other", "NodePort", 10914)]),
        ),
        case(
            "a listener of type Template needs advertised.hostTemplate",
            listeners(&[merged(
                listener("other", "Template", 20911),
                &json!({ "advertised": { "hostTemplate": "{pod}.example.com" } }),
            )]),
            listeners(&[merged(listener("other", "Template", 20911), &json!({ "advertised": {} }))]),
        ),
        change(
            "cannot change: a load balancer keeps its class; give the listener another name",
            [listeners(&[balancer("out", "a")]), listeners(&[balancer("out", "a"), balancer("other", "b")])],
            [listeners(&[balancer("out", "a")]), listeners(&[balancer("out", "b")])],
        ),
        case(
            "must be 1, 3 or 5",
            controllers(json!({ "replicas": 5 })),
            controllers(json!({ "replicas": 4 })),
        ),
        change(
            cannot_shrink,
            [controllers(json!({})), controllers(json!({ "storage": { "size": "2048Mi" } }))],
            [controllers(json!({})), controllers(json!({ "storage": { "size": "1Gi" } }))],
        ),
        change(
            keep_class,
            [controllers(json!({})), controllers(json!({}))],
            [controllers(json!({})), controllers(json!({ "storage": { "storageClassName": "fast" } }))],
        ),
        case(
            "must be more than 500ms longer than leaseDuration: two masters could acknowledge",
            controllers(json!({ "failover": { "leaseDuration": "2499ms" } })),
            controllers(json!({ "failover": { "leaseDuration": "2500ms" } })),
        ),
        case(
            "must be longer than heartbeatInterval: every lease would expire",
            controllers(json!({ "failover": { "heartbeatInterval": "1999ms" } })),
            controllers(json!({ "failover": { "heartbeatInterval": "2s" } })),
        ),
        case(
            "must be the number of entries in groupIndexes; to scale, change both",
            brokers(json!({ "groups": 2, "groupIndexes": [0, 3] })),
            brokers(json!({ "groups": 3, "groupIndexes": [0, 3] })),
        ),
        case(
            "not with groupIndexes, which names the broker groups that stay; remove it",
            brokers(json!({ "groups": 2, "groupIndexes": [], "remove": [1] })),
            brokers(json!({ "groups": 2, "groupIndexes": [0, 3], "remove": [1] })),
        ),
        case(
            "Sync needs a slave that stores messages too: set replicasPerGroup to 2 or more, or the mode to Async",
            replication(json!({ "mode": "Sync" })),
            brokers(json!({ "replicasPerGroup": 1, "replication": { "mode": "Sync" } })),
        ),
        case(
            "only with replication.mode Sync, and at most replicasPerGroup",
            replication(json!({ "mode": "Sync", "requiredAcks": 2 })),
            brokers(json!({ "replicasPerGroup": 2, "replication": { "mode": "Sync", "requiredAcks": 3 } })),
        ),
        case(
            "only with replication.mode Sync, and at most replicasPerGroup",
            json!({}),
            replication(json!({ "requiredAcks": 2 })),
        ),
        case(
            "only with replication.mode Controller, and at most replicasPerGroup",
            replication(json!({ "mode": "Controller", "minInSyncReplicas": 2 })),
            brokers(json!({ "replicasPerGroup": 2, "replication": { "minInSyncReplicas": 3 } })),
        ),
        change(
            "cannot change: clients and stored data know groups by it",
            [json!({}), brokers(json!({ "groupNameTemplate": "{cluster}-broker-{group}" }))],
            [json!({}), brokers(json!({ "groupNameTemplate": "b{group}" }))],
        ),
        case(
            "must contain {group}, so that each group has its own name",
            brokers(json!({ "groupNameTemplate": "b{group}" })),
            brokers(json!({ "groupNameTemplate": "b" })),
        ),
        case(
            "Sync needs storage.type PersistentVolumeClaim: data that is lost with the pod need not be flushed",
            brokers(json!({ "flush": { "mode": "Async" }, "storage": { "type": "EmptyDir" } })),
            brokers(json!({ "flush": { "mode": "Sync" }, "storage": { "type": "EmptyDir" } })),
        ),
        case(
            "keys that define a member's identity cannot be set; remove them. Instead of flushDiskType set brokers.flush.mode, of \
             brokerRole brokers.replication.mode, of brokerClusterName clusterName, of brokerName \
             brokers.groupNameTemplate, of listenPort and brokerIP1 listeners",
            brokers(json!({ "config": { "slaveTimeout": "3000" } })),
            brokers(json!({ "config": { "slaveTimeout": 3000, "brokerId": 7 } })),
        ),
        change(
            "cannot change: the files of stored messages have that size",
            [json!({}), brokers(json!({ "config": { "slaveTimeout": "3000" } }))],
            [json!({}), brokers(json!({ "config": { "mappedFileSizeCommitLog": "64MiB" } }))],
        ),
        case(
            "required with storage.type PersistentVolumeClaim, for example 10Gi",
            storage(json!({ "type": "EmptyDir", "size": null })),
            storage(json!({ "size": null })),
        ),
        change(
            "cannot change: stored messages would be left on the old volume",
            [json!({}), json!({})],
            [json!({}), storage(json!({ "type": "EmptyDir" }))],
        ),
        change(
            "cannot change: volumes keep their access mode",
            [json!({}), storage(json!({ "accessMode": "ReadWriteOnce" }))],
            [json!({}), storage(json!({ "accessMode": "ReadWriteOncePod" }))],
        ),
        change(
            cannot_shrink,
            [sized(json!("10GiB")), sized(json!(10_737_418_240_u64))],
            [sized(json!(10_737_418_240_u64)), sized(json!("9GiB"))],
        ),
        case(zones, zoned("Disabled"), json!({ "scheduling": { "zones": ["a"] } })),
        case(zones, brokers(zoned("Disabled")), brokers(zoned("Required"))),
        case(
            zones,
            json!({ "nameServers": zoned("Disabled") }),
            json!({ "nameServers": zoned("Preferred") }),
        ),
        case(zones, json!({ "proxy": zoned("Disabled") }), json!({ "proxy": zoned("Preferred") })),
        case(zones, json!({ "gateway": zoned("Disabled") }), json!({ "gateway": zoned("Preferred") })),
        case(zones, controllers(zoned("Disabled")), controllers(zoned("Preferred"))),
    ]
}

/// Merges one object into another, like a JSON merge patch.
fn merged(mut base: Value, patch: &Value) -> Value {
    for (key, value) in patch.as_object().unwrap() {
        match value {
            Value::Null => drop(base.as_object_mut().unwrap().remove(key)),
            Value::Object(_) if base[key].is_object() => base[key] = merged(base[key].take(), value),
            _ => base[key] = value.clone(),
        }
    }
    base
}

/// Returns the minimal valid cluster with a patch merged into its spec.
pub fn cluster(name: &str, patch: &Value) -> Value {
    let spec = json!({ "version": "0.3.0", "brokers": { "storage": { "size": "10Gi" } } });
    json!({
        "apiVersion": "gantry.rs/v1", "kind": "RocketMQCluster", "metadata": { "name": name },
        "spec": merged(spec, patch),
    })
}
