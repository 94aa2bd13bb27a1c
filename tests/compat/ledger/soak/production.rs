//! The soak's manifest: `deploy/production.yaml` with proxies, an archive and the shortest retention, and its users.

use std::net::SocketAddr;

use serde_json::{Value, json};
use testkit::s3::{BUCKET, CREDENTIALS};

use super::rounds::{FAILING_GROUP, STEADY_GROUP};
use crate::ledger::shape::{Shape, broker_config, proxy_config};

const EXAMPLE: &str = include_str!("../../../../deploy/production.yaml");

pub struct User {
    pub name: &'static str,
    pub password: &'static str,
}

pub const ADMINISTRATOR: User = User { name: "admin", password: "password-of-admin" };
/// Not a super user, so that every request of the application is checked against policies.
pub const APPLICATION: User = User { name: "application", password: "password-of-application" };
/// The topic of the short-lived commands.
pub const BULK_TOPIC: &str = "Bulk";

/// Returns the cluster and the objects that it refers to.
pub fn manifest(shape: &Shape, storage: SocketAddr) -> String {
    let bucket = Value::from_iter(CREDENTIALS);
    let user = json!({
        "clusterRef": { "name": "ledger" },
        "password": { "secretRef": { "name": "application-password" } },
        "policies": [
            { "resource": "Topic:*", "actions": ["Pub", "Sub"] },
            { "resource": "Group:*", "actions": ["Sub"] },
        ],
    });

    // No consumer group reads it, so it would block the drain of a broker group.
    let placement = json!({ "type": "Groups", "groups": [STEADY_GROUP, FAILING_GROUP] });
    let topic =
        json!({ "clusterRef": { "name": "ledger" }, "topicName": BULK_TOPIC, "placement": placement });

    let objects = [
        resource("RocketMQCluster", "ledger", &spec(shape, storage)),
        resource("RocketMQUser", APPLICATION.name, &user),
        resource("RocketMQTopic", "bulk", &topic),
        secret(
            "orders-admin",
            &json!({ "username": ADMINISTRATOR.name, "password": ADMINISTRATOR.password }),
        ),
        secret("application-password", &json!({ "password": APPLICATION.password })),
        secret("bucket", &bucket),
        secret("archive-key", &json!({ "keys": "5a".repeat(32) })),
    ];
    objects.map(|object| format!("---\n{object:#}\n")).concat()
}

fn spec(shape: &Shape, storage: SocketAddr) -> Value {
    let example = manifest::load(EXAMPLE).expect("the example is valid");
    let mut spec = serde_json::to_value(&example.cluster().spec).unwrap();

    spec["proxy"] = json!({ "enabled": true, "config": proxy_config() });
    spec["archive"] = json!({
        "url": format!("s3://{BUCKET}/soak"),
        "endpoint": format!("http://{storage}"),
        "region": "us-east-1",
        "credentials": { "secretRef": { "name": "bucket" } },
        "encryption": { "secretRef": { "name": "archive-key" } },
        "window": "1h",
        // The final audit reads the dead letters of the first hour from the archive.
        "retention": "24h",
    });

    let brokers = &mut spec["brokers"];
    brokers["groups"] = json!(shape.groups);
    brokers["remove"] = json!(Vec::from_iter(shape.remove));
    brokers["flush"]["mode"] = json!(format!("{:?}", shape.flush));
    brokers["scaleIn"]["retainedMessages"] = json!("Drop");
    brokers["storage"]["fileReservedTime"] = json!("1h");
    brokers["config"] = broker_config();
    brokers["config"]["deleteWhen"] =
        json!(Vec::from_iter((0..24).map(|hour| format!("{hour:02}"))).join(";"));
    spec
}

fn resource(kind: &str, name: &str, spec: &Value) -> Value {
    json!({ "apiVersion": "gantry.rs/v1", "kind": kind, "metadata": { "name": name }, "spec": spec })
}

fn secret(name: &str, values: &Value) -> Value {
    json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": name }, "stringData": values })
}
