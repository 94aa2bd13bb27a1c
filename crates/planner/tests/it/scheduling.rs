//! The default requests of pods, their spread over nodes, and the scheduling that roles inherit.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::golden::objects;

/// Returns a cluster with every role, after these edits of its spec.
fn manifest(fields: &[(&str, Value)]) -> String {
    let on = json!({ "enabled": true });
    let mut spec = json!({
        "version": "1.0.0", "proxy": on, "gateway": on, "console": on,
        "listeners": [{ "name": "internal", "type": "NodeLocal", "port": 10911 }],
        "brokers": { "groups": 1, "replicasPerGroup": 3, "replication": { "mode": "Controller" }, "storage": { "size": "1Gi" } },
    });
    for (path, value) in fields {
        *path.split('.').fold(&mut spec, |node, name| &mut node[name]) = value.clone();
    }

    let metadata = json!({ "name": "mq" });
    json!({ "apiVersion": manifest::API_VERSION, "kind": manifest::KIND, "metadata": metadata, "spec": spec })
        .to_string()
}

/// Returns the pod spec of each workload, by name.
fn pods(fields: &[(&str, Value)]) -> BTreeMap<String, Value> {
    let pods = objects(&manifest(fields)).into_iter().filter_map(|object| {
        Some((object.reference.name, object.json.pointer("/spec/template/spec")?.clone()))
    });
    let pods = BTreeMap::from_iter(pods);

    assert_eq!(pods.len(), 7, "{:?}", pods.keys());
    pods
}

fn host_constraints(pod: &Value) -> Vec<&Value> {
    let all = pod["topologySpreadConstraints"].as_array().into_iter().flatten();
    all.filter(|constraint| constraint["topologyKey"] == "kubernetes.io/hostname").collect()
}

#[test]
fn every_container_has_requests_and_no_limit() {
    let added = json!({ "spec": { "initContainers": [{ "name": "prepare", "image": "x" }] } });
    let pods = pods(&[("brokers.podTemplate", added)]);

    let servers = pods.values().map(|pod| &pod["containers"][0]);
    for container in servers.chain([&pods["mq-broker-0"]["initContainers"][0]]) {
        let resources = &container["resources"];
        let has_requests = ["cpu", "memory"].iter().all(|name| resources["requests"][name].is_string());
        assert!(has_requests && resources.get("limits").is_none(), "{container}");
    }
}

#[test]
fn a_named_request_or_limit_replaces_the_default_of_its_resource() {
    let limit = json!({ "limits": { "cpu": "50m" } });
    let limited = json!({ "limits": { "cpu": "50m" }, "requests": { "memory": "256Mi" } });
    let template = json!({ "spec": { "containers": [{ "name": "broker", "resources": limit }] } });
    let cases = [
        ("brokers.resources", limit, limited.clone()),
        ("brokers.podTemplate", template, limited),
        (
            "brokers.resources",
            json!({ "requests": { "memory": "1Gi" } }),
            json!({ "requests": { "cpu": "100m", "memory": "1Gi" } }),
        ),
    ];
    for (field, given, expected) in cases {
        assert_eq!(pods(&[(field, given)])["mq-broker-0"]["containers"][0]["resources"], expected, "{field}");
    }
}

#[test]
fn the_default_request_does_not_limit_worker_threads() {
    let objects = objects(&manifest(&[]));

    assert!(objects.iter().all(|object| !object.json["data"].to_string().contains("workerThreads")));
}

#[test]
fn replicas_and_controllers_are_spread_over_nodes() {
    let pods = pods(&[]);

    let spread = pods.iter().filter(|(_, pod)| !host_constraints(pod).is_empty());
    assert_eq!(Vec::from_iter(spread.map(|(name, _)| name.as_str())), ["mq-broker-0", "mq-controller"]);

    let labels =
        json!({ "gantry.rs/cluster": "mq", "gantry.rs/component": "broker", "gantry.rs/group": "0" });
    let expected = json!({
        "topologyKey": "kubernetes.io/hostname", "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule",
        "nodeTaintsPolicy": "Honor", "labelSelector": { "matchLabels": labels },
    });
    assert_eq!(host_constraints(&pods["mq-broker-0"]), [&expected]);
}

#[test]
fn a_named_spread_over_nodes_replaces_the_default() {
    for apart in ["Disabled", "Required"] {
        let pods = pods(&[("brokers.scheduling.antiAffinity", json!(apart))]);
        assert!(host_constraints(&pods["mq-broker-0"]).is_empty(), "{apart}");
    }

    let own = json!({ "topologyKey": "kubernetes.io/hostname", "maxSkew": 2, "whenUnsatisfiable": "DoNotSchedule" });
    let pods = pods(&[("brokers.scheduling.topologySpreadConstraints", json!([own]))]);
    assert_eq!(host_constraints(&pods["mq-broker-0"]), [&own]);
}

#[test]
fn every_role_but_the_relays_inherits_the_fields_that_it_omits() {
    let shared = json!({ "nodeSelector": { "pool": "mq" }, "priorityClassName": "high", "zoneSpread": "Required", "minZones": 3 });
    let own = json!({ "nodeSelector": { "pool": "edge" }, "zoneSpread": "Preferred" });

    for (name, pod) in pods(&[("scheduling", shared), ("proxy.scheduling", own)]) {
        let expected = match name.as_str() {
            "mq-relay" => json!([null, null, null]),
            "mq-proxy" => json!(["edge", "high", null]),
            _ => json!(["mq", "high", 3]),
        };
        let min_zones = &pod["topologySpreadConstraints"][0]["minDomains"];
        assert_eq!(
            json!([pod["nodeSelector"]["pool"], pod["priorityClassName"], min_zones]),
            expected,
            "{name}"
        );
    }
}
