//! The ConfigMap with client connection settings, for application pods to mount.

use std::collections::BTreeMap;

use serde_json::json;

use super::endpoints;
use crate::access::{SERVER, text};
use crate::desired::Desired;
use crate::labels::Part;
use crate::object::{Kind, Object};
use crate::resources::child::object;
use crate::running::members::child;
use crate::topology::Topology;

pub(super) fn build(desired: &Desired, topology: &Topology) -> Object {
    let name = desired.names.client_config();
    object(desired, Part::Cluster, Kind::ConfigMap, &name, json!({ "data": data(desired, topology) }))
}

/// Returns the ConfigMap's entries. `namesrvAddr` has DNS names, `namesrvAddr.ips` has IPs, and `namesrvAddr.<listener>` covers
/// other listeners. TLS adds `ca.crt`, proxies add `endpoints`, and gateways add `mqtt` and `amqp`.
pub(crate) fn data(desired: &Desired, topology: &Topology) -> BTreeMap<String, String> {
    let found = endpoints::endpoints(desired, topology.name_servers.listed);
    let mut data = BTreeMap::from([("clusterName".to_owned(), desired.effective.cluster_name.clone())]);
    let mut put = |key: &str, value: Option<String>| {
        if let Some(value) = value.filter(|value| !value.is_empty()) {
            data.insert(key.to_owned(), value);
        }
    };

    put("namesrvAddr", found.name_servers);
    put("namesrvAddr.ips", found.name_server_ips);
    put(SERVER.authorities, authorities(desired));
    put("endpoints", found.proxy);
    put("mqtt", found.mqtt);
    put("amqp", found.amqp);
    for (listener, addresses) in found.by_listener {
        put(&format!("namesrvAddr.{listener}"), Some(addresses.join(";")));
    }

    data
}

/// Returns the CA bundle. A dry run cannot read the Secret, so it keeps the published value.
fn authorities(desired: &Desired) -> Option<String> {
    desired.spec().tls.as_ref()?;
    let secret = child(desired, Kind::Secret, &desired.names.access_secret());
    let published = || {
        let config = child(desired, Kind::ConfigMap, &desired.names.client_config())?;
        config.json["data"][SERVER.authorities].as_str().map(str::to_owned)
    };

    match secret.filter(|secret| secret.json["type"].is_string()) {
        Some(secret) => text(&secret.json, SERVER.authorities),
        None => published(),
    }
}
