//! Checks the values that Kubernetes would reject or silently ignore in the objects of proxy, gateway and console.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use k8s_openapi::api::networking::v1::NetworkPolicyPeer;

use super::{check_name, check_pod, check_template, is_label_key, is_name};
use crate::cluster::{
    Autoscaling, ClusterSpec, Remoting, Resources, ServiceType, StatelessSpec, TrustedHeader,
};
use crate::config_keys::is_network;
use crate::problem::{Problems, child};
use crate::validate::embedded;

pub(super) fn check(spec: &ClusterSpec, problems: &mut Problems) {
    spec.stateless().iter().for_each(|role| check_shared_fields(role, problems));
    check_remoting(&spec.proxy.remoting(), problems);
    let console = &spec.console;
    check_name("spec.console.serviceAccountName", console.service_account_name.as_deref(), problems);
    let secret = console.password_secret_ref.as_ref().map(|secret| secret.name.as_str());
    check_name("spec.console.passwordSecretRef.name", secret, problems);
    for (index, host) in console.hosts.iter().enumerate() {
        check_name(&format!("spec.console.hosts[{index}]"), Some(host), problems);
    }
    if let Some(TrustedHeader { name, from }) = &console.trusted_header {
        if !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) {
            let text = "must be letters, digits, - and _, such as X-Forwarded-Email";
            problems.reject("spec.console.trustedHeader.name", name, text);
        }
        for (index, network) in from.iter().enumerate().filter(|(_, network)| !is_network(network)) {
            let text = "must be an IP address or a CIDR range, such as 10.0.3.0/24";
            problems.reject(&format!("spec.console.trustedHeader.from[{index}]"), network, text);
        }
    }
}

fn check_shared_fields(spec: &StatelessSpec, problems: &mut Problems) {
    let role = spec.role.as_str();
    let path = format!("spec.{role}");
    check_pod(role, spec.resources, spec.scheduling, problems);
    check_template(role, role, spec.pod_template, problems);
    embedded::check_list::<NetworkPolicyPeer>(
        &path,
        "networkPolicyPeers",
        spec.network_policy_peers,
        problems,
    );
    if let Some(service) = spec.service {
        check_annotations(&path, &service.annotations, problems);
    }
    if let Some(autoscaling) = spec.autoscaling {
        check_autoscaling(&path, autoscaling, spec.resources, problems);
    }
}

fn check_annotations(path: &str, annotations: &BTreeMap<String, String>, problems: &mut Problems) {
    for (key, value) in annotations.iter().filter(|(key, _)| !is_label_key(key)) {
        problems.reject(
            &child(&format!("{path}.service.annotations"), key),
            value,
            "is not a valid annotation name",
        );
    }
}

fn check_remoting(remoting: &Remoting, problems: &mut Problems) {
    const ADVERTISED: &str = "spec.proxy.remoting.advertised";

    check_annotations("spec.proxy.remoting", &remoting.service.annotations, problems);
    if let Some(address) = remoting.advertised.as_ref().filter(|address| !is_client_address(address)) {
        problems.reject(ADVERTISED, address, "must be one host and its port, such as mq.example.com:8080");
    }

    if remoting.enabled && remoting.service.kind == ServiceType::NodePort {
        if remoting.advertised.is_none() {
            problems.add(
                ADVERTISED,
                "required with the Service type NodePort; for example node.example.com:30080",
            );
        }
        if remoting.service.node_port.is_none() {
            let text =
                "required with the type NodePort, because advertised must lead to it; for example 30080";
            problems.add("spec.proxy.remoting.service.nodePort", text);
        }
    }
}

/// Returns whether `text` is a `host:port` that a client can connect to.
fn is_client_address(text: &str) -> bool {
    if let Ok(address) = text.parse::<SocketAddr>() {
        return address.port() > 0 && !address.ip().is_unspecified();
    }

    let Some((host, port)) = text.rsplit_once(':') else { return false };
    // A name that ends in a number is a mistyped IP address.
    let is_numeric = host.rsplit('.').take(1).flat_map(str::bytes).all(|byte| byte.is_ascii_digit());
    is_name(&host.to_ascii_lowercase()) && !is_numeric && port.parse::<u16>().is_ok_and(|port| port > 0)
}

fn check_autoscaling(path: &str, autoscaling: &Autoscaling, resources: &Resources, problems: &mut Problems) {
    let Autoscaling { min, max, .. } = *autoscaling;
    if min > max {
        problems.reject(
            &format!("{path}.autoscaling.min"),
            min,
            format!("must be at most max, which is {max}"),
        );
    }
    // Kubernetes uses the limit as the request if there is no request.
    if !resources.requests.contains_key("cpu") && !resources.limits.contains_key("cpu") {
        let text = "required with autoscaling, whose target is a percentage of it; for example 500m";
        problems.add(&format!("{path}.resources.requests.cpu"), text);
    }
}
