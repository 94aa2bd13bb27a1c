//! The container and settings of a proxy or gateway. All pods of a role share one settings file.

use std::collections::BTreeMap;

use manifest::cluster::{ServiceType, Stateless, StatelessSpec};
use serde_json::json;

use super::access_files;
use super::container::{self, Container};
use super::static_config::{config_map, logging};
use crate::access::PLAIN_PASSWORDS;
use crate::access::users::APPLICATION;
use crate::desired::{Desired, HEALTH};
use crate::labels::Part;
use crate::properties::{self, file_name, put};
use crate::records::mqtt_home;
use crate::resources::ports::{AMQP, GRPC, MQTT, Port, ports};
use crate::resources::workload::Workload;
use crate::topology::Topology;

/// The setting of each port.
const KEYS: [(&str, Port); 5] = [
    ("listenPort", GRPC),
    ("mqttPort", MQTT[0]),
    ("mqttTlsPort", MQTT[1]),
    ("amqpPort", AMQP[0]),
    ("amqpTlsPort", AMQP[1]),
];
/// The shutdown phases with their defaults: first Services stop sending new connections, then open calls finish.
const SHUTDOWN: [(&str, u64); 2] = [("shutdownDelayMillis", 5_000), ("shutdownTimeoutMillis", 30_000)];
/// Margin that the termination grace period adds to the shutdown phases.
const GRACE_MARGIN_S: u64 = 10;

pub(super) fn workload(
    desired: &Desired,
    spec: &StatelessSpec,
    given: &BTreeMap<String, String>,
    name_servers: &str,
) -> Workload {
    let settings = settings(desired, spec.role, given, name_servers);
    let ports = ports(spec.role).into_iter().chain([("health", HEALTH)]);
    let file = file_name(spec.role.as_str());
    let container = Container {
        component: spec.role.as_str(),
        image: spec.image,
        args: vec!["run".to_owned(), format!("--config=/etc/gantry/static/{file}")],
        ports: ports.map(|(name, number)| (name.to_owned(), number)).collect(),
        mounts: vec![("static", "/etc/gantry/static"), access_files::MOUNT],
        resources: spec.resources,
    };

    let files = BTreeMap::from([(file, properties::text(&settings))]);
    let config = config_map(desired, Part::Stateless(spec.role), &desired.names.stateless(spec.role), files);
    let shutdown_ms: u64 =
        SHUTDOWN.iter().filter_map(|(key, _)| settings.get(*key)?.parse::<u64>().ok()).sum();

    Workload {
        container: container::build(desired, &container),
        volumes: vec![
            json!({ "name": "static", "configMap": { "name": config.reference.name } }),
            access_files::volume(desired),
        ],
        mounted: vec![config],
        grace_s: shutdown_ms.div_ceil(1_000) + GRACE_MARGIN_S,
    }
}

/// Returns `spec.gateway.config` with the MQTT home group, and with the default for passwords without TLS.
pub(super) fn gateway_config(desired: &Desired, topology: &Topology) -> BTreeMap<String, String> {
    let mut config = desired.spec().gateway.config.clone();
    if let Some(home) = topology.mqtt_home.filter(|_| desired.spec().gateway.enabled) {
        put(&mut config, mqtt_home::SETTING, manifest::group_name(desired.validated, home));
    }

    // MQTT and JMS clients use no TLS by default, and must be able to log in where Java clients can.
    let is_internal = desired.spec().gateway.service.kind == ServiceType::ClusterIP;
    if is_internal && desired.has_user(APPLICATION) {
        config.entry(PLAIN_PASSWORDS.to_owned()).or_insert_with(|| "true".to_owned());
    }
    config
}

fn settings(
    desired: &Desired,
    role: Stateless,
    given: &BTreeMap<String, String>,
    name_servers: &str,
) -> BTreeMap<String, String> {
    let mut settings = BTreeMap::from(logging(desired));
    SHUTDOWN.iter().for_each(|(key, default)| put(&mut settings, key, default));
    settings.extend(given.clone());
    settings.extend(access_files::settings(access_files::FRONTENDS));

    put(&mut settings, "bindAddress", "0.0.0.0");
    put(&mut settings, "healthPort", HEALTH);
    for (key, port) in KEYS.iter().filter(|(_, port)| ports(role).contains(port)) {
        put(&mut settings, key, port.1);
    }
    put(&mut settings, "logLevel", desired.spec().logging.level.as_str());
    put(&mut settings, "namesrvAddr", name_servers);
    settings
}
