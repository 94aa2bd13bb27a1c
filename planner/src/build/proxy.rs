//! What runs in a proxy's pod, and its settings. All proxies share one file.

use std::collections::BTreeMap;

use manifest::cluster::StatelessSpec;
use serde_json::json;

use super::access_files;
use super::container::{self, Container};
use super::stateless::Workload;
use super::static_config::{config_map, file_name, logging, put};
use crate::desired::{Desired, HEALTH};
use crate::labels::Part;
use crate::properties;

/// Not called `grpc`: service meshes would take that for plaintext, and clients use TLS by default.
pub(super) const PORT: (&str, i32) = ("tcp-grpc", 8081);
/// The phases of a stop, with their defaults: Services stop sending new connections, then open calls finish.
const SHUTDOWN: [(&str, u64); 2] = [("shutdownDelayMillis", 5_000), ("shutdownTimeoutMillis", 30_000)];
/// How much longer than both Kubernetes waits.
const SPARE_S: u64 = 10;

pub(super) fn workload(desired: &Desired, spec: &StatelessSpec, name_servers: &str) -> Workload {
    let settings = settings(desired, name_servers);
    let file = file_name(spec.role.as_str());
    let container = Container {
        component: spec.role.as_str(),
        image: spec.image,
        args: vec!["run".to_owned(), format!("--config=/etc/gantry/static/{file}")],
        ports: vec![(PORT.0.to_owned(), PORT.1), ("health".to_owned(), HEALTH)],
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
        grace_s: shutdown_ms.div_ceil(1_000) + SPARE_S,
    }
}

fn settings(desired: &Desired, name_servers: &str) -> BTreeMap<String, String> {
    let mut settings = BTreeMap::from(logging(desired));
    SHUTDOWN.iter().for_each(|(key, usual)| put(&mut settings, key, usual));
    settings.extend(desired.spec().proxy.config.clone());
    settings.extend(access_files::settings("proxy"));
    put(&mut settings, "bindAddress", "0.0.0.0");
    put(&mut settings, "healthPort", HEALTH);
    put(&mut settings, "listenPort", PORT.1);
    put(&mut settings, "logLevel", desired.spec().logging.level.as_str());
    put(&mut settings, "namesrvAddr", name_servers);
    settings
}
