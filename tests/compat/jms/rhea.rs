//! Runs the checks of a native AMQP 1.0 client, which uses fields that Qpid JMS does not.

use std::process::Command;

use tests::cluster::Cluster;
use tests::command::{built_suite, output};
use tests::gateway::Gateway;

use crate::jms::create_topic;

/// The checks in `rhea/checks.js`. Each uses the topic of its name.
const CHECKS: [&str; 8] =
    ["durable", "exclusive", "ambiguous", "undeliverable", "size", "ttl", "annotations", "dynamic"];

pub fn check(cluster: &Cluster, gateways: [&Gateway; 2]) {
    CHECKS.iter().for_each(|name| create_topic(cluster, name));
    let modules = built_suite("jms-rhea");
    let passed = output(
        Command::new("node")
            .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/compat/jms/rhea/checks.js"))
            .args(gateways.map(|gateway| gateway.amqp.to_string()))
            .env("NODE_PATH", format!("{modules}/node_modules")),
    );
    assert_eq!(Vec::from_iter(passed.lines()), CHECKS);
}
