//! Shared builders for Services.

use std::collections::BTreeMap;

use serde_json::{Value, json};

/// Returns a TCP Service port. The name must be unique within the Service.
pub(super) fn port(name: &str, port: i32, target: i32) -> Value {
    json!({ "name": name, "port": port, "targetPort": target, "protocol": "TCP" })
}

/// Returns a ClusterIP Service.
pub(super) fn cluster_ip(
    selector: &BTreeMap<String, String>,
    ports: Vec<Value>,
    publish_not_ready: bool,
) -> Value {
    json!({ "spec": {
        "type": "ClusterIP",
        "selector": selector,
        "ports": ports,
        "publishNotReadyAddresses": publish_not_ready,
    } })
}

/// Returns a headless Service that gives each pod a DNS name, even if it is not ready.
pub(super) fn headless(selector: &BTreeMap<String, String>, ports: Vec<Value>) -> Value {
    let mut body = cluster_ip(selector, ports, true);
    body["spec"]["clusterIP"] = json!("None");
    body
}

/// Returns a Service of type `NodePort` or `LoadBalancer` that routes only to pods on the receiving node.
pub(super) fn external(kind: &str, selector: &BTreeMap<String, String>, ports: Vec<Value>) -> Value {
    let mut body = cluster_ip(selector, ports, true);
    body["spec"]["type"] = json!(kind);
    body["spec"]["externalTrafficPolicy"] = json!("Local");
    body
}
