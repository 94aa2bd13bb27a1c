//! Gateways as a Deployment: MQTT and AMQP through their Service.

use crate::cluster::{Cluster, LONG, Manifest};
use crate::kube::{Kube, until};
use crate::tools::{combined_output, gantry};

mod wire;

pub fn gateway(kube: &Kube, namespace: &str) -> String {
    let manifest = Manifest { replicas: 1, more: "  gateway: { enabled: true }\n", ..Manifest::named("mq") };
    let cluster = Cluster::ready(kube, namespace, &manifest);
    let expect_output = |command: &[&str], expected: &str| {
        until(&format!("gantry {command:?} prints {expected}"), LONG, || {
            let output = gantry(namespace, command);
            let printed = combined_output(&output);
            (output.status.success() && printed.contains(expected)).then_some(()).ok_or(printed)
        })
    };
    expect_output(&["status", "mq"], &format!("mq-gateway.{namespace}.svc:5672; 2 of 2 gateways ready"));
    expect_output(&["topic", "create", "things"], "topic things");
    // Services are reachable from this host once kube-proxy has their endpoints.
    until("a subscriber gets what is sent by MQTT and by AMQP", LONG, || {
        let service = kube
            .get(&format!("/api/v1/namespaces/{namespace}/services/mq-gateway"))
            .ok_or("the Service cannot be read")?;
        let host = service["spec"]["clusterIP"].as_str().ok_or("the Service has no address")?;
        wire::exchange((host, 1883), (host, 5672)).map_err(|error| error.to_string())
    });
    for body in ["by-mqtt", "by-amqp"] {
        expect_output(&["consume", "things"], body);
    }
    let brokers = cluster.identities("mq-broker");
    cluster.patch(r#"{"gateway": null}"#);
    cluster.until_settled(LONG);
    assert_eq!(cluster.list("deployments", "/apis/apps/v1").len(), 0);
    assert_eq!(cluster.identities("mq-broker"), brokers);
    "MQTT and AMQP through the Service of two gateways, which then go without a broker's restart".to_owned()
}
