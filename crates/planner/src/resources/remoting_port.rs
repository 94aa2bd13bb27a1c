//! The Service and the settings of the proxy's port for remoting clients.
//!
//! The port has its own Service. The proxy's other one may already be exposed, or have annotations for HTTP/2.

use std::collections::BTreeMap;

use manifest::cluster::{ServiceType, Stateless};
use serde_json::json;

use super::addresses::{Address, balancer_host};
use super::child::annotated;
use super::service;
use crate::desired::Desired;
use crate::labels::Part;
use crate::object::{Kind, Object};
use crate::properties::put;
use crate::resources::ports::Port;

const PORT: Port = ("tcp-remoting", 8080);
const PART: Part = Part::Stateless(Stateless::Proxy);

/// Returns the port's number, if proxies serve it.
pub(super) fn number(desired: &Desired) -> Option<i32> {
    let proxy = &desired.spec().proxy;
    (proxy.enabled && proxy.remoting().enabled).then_some(PORT.1)
}

/// Returns the address that routes contain, if proxies serve the port. It is never that of a pod, because a client would
/// then wait for its next route when the pod ends.
pub(super) fn advertised(desired: &Desired) -> Option<String> {
    let port = number(desired)?;
    let remoting = desired.spec().proxy.remoting();
    if remoting.advertised.is_some() {
        return remoting.advertised.clone();
    }

    let name = desired.names.remoting();
    let balancer = balancer_host(desired, &name).ok();
    let balancer = balancer.filter(|_| remoting.service.kind == ServiceType::LoadBalancer);
    let host = balancer.unwrap_or_else(|| format!("{name}.{}.svc", desired.names.namespace));
    Some(Address { host, port }.to_string())
}

/// Returns `spec.proxy.config` with the port's settings.
pub(super) fn proxy_config(desired: &Desired) -> BTreeMap<String, String> {
    let mut config = desired.spec().proxy.config.clone();
    if let Some(address) = advertised(desired) {
        put(&mut config, "remotingListenPort", PORT.1);
        put(&mut config, "remotingAccessAddr", address);
        config.entry("remotingPortForward".to_owned()).or_insert_with(|| "true".to_owned());
    } else if !desired.spec().proxy.remoting().enabled {
        put(&mut config, "remotingListenPort", 0);
    }
    config
}

pub(super) fn service(desired: &Desired) -> Option<Object> {
    let number = number(desired)?;
    let remoting = desired.spec().proxy.remoting();
    let kind = remoting.service.kind;

    let mut port = service::port(PORT.0, number, number);
    if let Some(node_port) = remoting.service.node_port.filter(|_| kind != ServiceType::ClusterIP) {
        port["nodePort"] = json!(node_port);
    }

    let mut body = service::cluster_ip(&desired.selector(PART), vec![port], false);
    body["spec"]["type"] = json!(kind);
    if kind == ServiceType::LoadBalancer {
        // ACLs then see the client's address instead of a node's.
        body["spec"]["externalTrafficPolicy"] = json!("Local");
    }

    let annotations = json!(remoting.service.annotations);
    Some(annotated(desired, PART, Kind::Service, &desired.names.remoting(), annotations, body))
}
