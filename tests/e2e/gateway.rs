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
    let through_service = |what: &str, talk: fn(&str) -> std::io::Result<()>| {
        until(what, LONG, || {
            let service = kube
                .get(&format!("/api/v1/namespaces/{namespace}/services/mq-gateway"))
                .ok_or("the Service cannot be read")?;
            let host = service["spec"]["clusterIP"].as_str().ok_or("the Service has no address")?;
            talk(host).map_err(|error| error.to_string())
        })
    };
    through_service("a subscriber gets what is sent by MQTT and by AMQP", |host| {
        wire::exchange((host, 1883), (host, 5672))
    });
    for body in ["by-mqtt", "by-amqp"] {
        expect_output(&["consume", "things"], body);
    }
    let brokers = cluster.identities("mq-broker");
    through_service("a session and a retained message are stored", |host| wire::leave_state((host, 1883)));
    let gateways = cluster.identities("mq-gateway");
    cluster.patch(r#"{"gateway": {"config": {"mqttMaxSessions": "1000"}}}"#);
    until("all gateways are replaced", LONG, || {
        let now = cluster.identities("mq-gateway");
        let is_replaced = now.len() == 2 && now.keys().all(|pod| !gateways.contains_key(pod));
        is_replaced.then_some(()).ok_or_else(|| format!("{now:?}"))
    });
    through_service("new gateways have the session and the retained message", |host| {
        wire::find_state((host, 1883))
    });
    cluster.patch(r#"{"gateway": null}"#);
    cluster.until_settled(LONG);
    assert_eq!(cluster.list("deployments", "/apis/apps/v1").len(), 0);
    assert_eq!(cluster.identities("mq-broker"), brokers);
    let status = &cluster.get().expect("the cluster exists")["status"];
    assert_eq!(status["brokers"]["mqttHomeGroup"], "mq-broker-0");
    "MQTT and AMQP through the Service of two gateways; a session and a retained message outlast them, and no broker restarts"
        .to_owned()
}
