//! Checks the values that Kubernetes would reject in the objects generated from a manifest: names, labels, quantities,
//! addresses and embedded objects. This reports an error on the manifest's field before any object is created.

use std::collections::BTreeMap;
use std::net::Ipv6Addr;

use ipnet::IpNet;
use k8s_openapi::api::core::v1::{Affinity, Toleration, TopologySpreadConstraint};
use k8s_openapi::api::networking::v1::NetworkPolicyPeer;
use serde_json::Value;

use crate::cluster::{
    Brokers, ClusterSpec, CommonMetadata, Controllers, Listener, ListenerType, Object, Resources, Scheduling,
    Spread,
};
use crate::documents::selector::Selector;
use crate::problem::{Problems, child};
use crate::schedule::{SCHEDULE_FORM, Schedule};
use crate::units::parse_amount;
use crate::validate::{check_duration, embedded, pod_template};

mod stateless;

/// The placeholders of address templates.
const PLACEHOLDERS: [&str; 6] = ["{cluster}", "{group}", "{ordinal}", "{pod}", "{node}", "{zone}"];
/// Labels and annotations that `spec.commonMetadata` must not set, besides those of the domain `gantry.rs`.
const RESERVED_METADATA: [&str; 10] = [
    "app.kubernetes.io/component",
    "app.kubernetes.io/instance",
    "app.kubernetes.io/managed-by",
    "app.kubernetes.io/name",
    "app.kubernetes.io/version",
    "apps.kubernetes.io/pod-index",
    "controller-revision-hash",
    "deployment.kubernetes.io/revision",
    "pod-template-hash",
    "statefulset.kubernetes.io/pod-name",
];
const MAX_PORT: i32 = 65_535;
const MAX_WINDOW_DURATION: &str = "168h";

pub(crate) const NAME_FORM: &str =
    "must be lower-case letters, digits, dashes and dots, with a letter or digit at both ends";

/// Adds all violations of these rules to `problems`.
pub(crate) fn check(spec: &ClusterSpec, problems: &mut Problems) {
    check_names(spec, problems);
    check_images(spec, problems);
    if let Some(selector) = spec.allowed_namespaces.clone().map(Value::Object)
        && let Err(why) = Selector::read(&selector)
    {
        problems.reject("spec.allowedNamespaces", selector, why);
    }
    if let Some(scheduling) = &spec.scheduling {
        check_scheduling("spec.scheduling", scheduling, problems);
    }
    let ClusterSpec { name_servers, brokers, .. } = spec;
    check_pod("nameServers", &name_servers.resources, &name_servers.scheduling, problems);
    check_template("nameServers", "namesrv", name_servers.pod_template.as_ref(), problems);
    check_pod("brokers", &brokers.resources, &brokers.scheduling, problems);
    check_template("brokers", "broker", brokers.pod_template.as_ref(), problems);
    if let Some(controllers) = &spec.controllers {
        check_controllers(controllers, problems);
    }
    if let Some(relay) = &spec.relay {
        check_resources("spec.relay.resources", &relay.resources, problems);
        check_scheduling("spec.relay", &relay.scheduling(), problems);
        check_template("relay", "relay", relay.pod_template.as_ref(), problems);
    }
    stateless::check(spec, problems);
    check_node_ports(spec, problems);
    for (index, listener) in spec.listeners.iter().enumerate() {
        check_listener(&format!("spec.listeners[{index}]"), listener, &spec.brokers, problems);
    }
    check_labels("spec.monitoring.podMonitor.labels", &spec.monitoring.pod_monitor.labels, problems);
    check_labels("spec.monitoring.prometheusRule.labels", &spec.monitoring.prometheus_rule.labels, problems);
    check_durations(spec, problems);
    if let Some(metadata) = &spec.common_metadata {
        check_common_metadata(metadata, problems);
    }
    if let Some(url) = &spec.monitoring.prometheus_rule.runbook_url {
        // Prometheus expands annotations as templates.
        let is_plain = !url.contains(|letter: char| letter.is_whitespace() || "#{}".contains(letter));
        if !is_plain || !["https://", "http://"].iter().any(|scheme| url.starts_with(scheme)) {
            let text =
                "must be a URL without a fragment, such as https://wiki.example.com/gantry/troubleshooting";
            problems.reject("spec.monitoring.prometheusRule.runbookUrl", url, text);
        }
    }
}

fn check_common_metadata(metadata: &CommonMetadata, problems: &mut Problems) {
    check_labels("spec.commonMetadata.labels", &metadata.labels, problems);
    for (field, entries) in [("labels", &metadata.labels), ("annotations", &metadata.annotations)] {
        for (key, value) in entries {
            let path = child(&format!("spec.commonMetadata.{field}"), key);
            if key.starts_with("gantry.rs/") || RESERVED_METADATA.contains(&key.as_str()) {
                problems.reject(&path, value, "is set by the operator or by Kubernetes; use another name");
            } else if field == "annotations" && !is_label_key(key) {
                problems.reject(&path, value, "is not a valid annotation name");
            }
        }
    }
}

/// Checks the resources and the scheduling of the role at `spec.<field>`.
fn check_pod(field: &str, resources: &Resources, scheduling: &Scheduling, problems: &mut Problems) {
    check_resources(&format!("spec.{field}.resources"), resources, problems);
    check_scheduling(&format!("spec.{field}.scheduling"), scheduling, problems);
}

fn check_template(field: &str, main_container: &str, template: Option<&Object>, problems: &mut Problems) {
    let Some(template) = template else { return };
    problems.0.extend(pod_template::check(&format!("spec.{field}.podTemplate"), main_container, template));
}

fn check_controllers(controllers: &Controllers, problems: &mut Problems) {
    let Controllers { resources, scheduling, pod_template, storage, failover, .. } = controllers;
    check_pod("controllers", resources, scheduling, problems);
    check_template("controllers", "controller", pod_template.as_ref(), problems);
    check_name("spec.controllers.storage.storageClassName", storage.storage_class_name.as_deref(), problems);
    let path = |field: &str| format!("spec.controllers.failover.{field}");
    check_duration(&path("heartbeatInterval"), &failover.heartbeat_interval, "50ms", "10s", problems);
    check_duration(&path("leaseDuration"), &failover.lease_duration, "100ms", "1m", problems);
    check_duration(&path("electionTimeout"), &failover.election_timeout, "600ms", "2m", problems);
}

fn check_names(spec: &ClusterSpec, problems: &mut Problems) {
    let storage = &spec.brokers.storage;
    let names = [
        ("spec.serviceAccountName", &spec.service_account_name),
        ("spec.brokers.storage.storageClassName", &storage.storage_class_name),
        ("spec.brokers.storage.volumeAttributesClassName", &storage.volume_attributes_class_name),
    ];
    for (path, name) in names {
        check_name(path, name.as_deref(), problems);
    }
    check_name("spec.dns.clusterDomain", Some(&spec.dns.cluster_domain), problems);
    for (index, secret) in spec.image.pull_secrets.iter().enumerate() {
        check_name(&format!("spec.image.pullSecrets[{index}].name"), Some(&secret.name), problems);
    }
}

fn check_name(path: &str, name: Option<&str>, problems: &mut Problems) {
    if let Some(name) = name.filter(|name| !is_name(name)) {
        problems.reject(path, name, NAME_FORM);
    }
}

fn check_images(spec: &ClusterSpec, problems: &mut Problems) {
    let image = &spec.image;
    if let Some(prefix) = &image.prefix
        && !prefix.is_empty()
        && !(prefix.ends_with('/') && is_image(prefix.trim_end_matches('/')))
    {
        let text = "must be a registry and a path with a slash at the end, such as registry.example.com/mq/";
        problems.reject("spec.image.prefix", prefix, text);
    }
    let overrides = [
        ("broker", &image.overrides.broker),
        ("controller", &image.overrides.controller),
        ("namesrv", &image.overrides.namesrv),
        ("proxy", &image.overrides.proxy),
        ("gateway", &image.overrides.gateway),
        ("console", &image.overrides.console),
    ];
    for (role, reference) in overrides {
        if let Some(reference) = reference.as_deref().filter(|reference| !is_image(reference)) {
            let text = "must be an image's reference, such as registry.example.com/mq/gantry-broker:1.0.0";
            problems.reject(&format!("spec.image.overrides.{role}"), reference, text);
        }
    }
}

fn check_resources(path: &str, resources: &Resources, problems: &mut Problems) {
    for (kind, amounts) in [("requests", &resources.requests), ("limits", &resources.limits)] {
        let path = format!("{path}.{kind}");
        for (name, amount) in amounts {
            let path = child(&path, name);
            if !is_label_key(name) {
                problems.reject(&path, amount, "is not a valid resource name, such as cpu or memory");
            } else if parse_amount(amount).is_none() {
                let text = "must be an amount, such as 500m or 2 of cpu, 512Mi or 4Gi of memory";
                problems.reject(&path, amount, text);
            }
        }
    }
    for (name, request) in &resources.requests {
        let Some(limit) = resources.limits.get(name) else { continue };
        if parse_amount(request).zip(parse_amount(limit)).is_some_and(|(request, limit)| request > limit) {
            let text = format!("must be at most the limit, which is {limit}");
            problems.reject(&child(&format!("{path}.requests"), name), request, text);
        }
    }
}

fn check_scheduling(path: &str, scheduling: &Scheduling, problems: &mut Problems) {
    let names = [
        ("priorityClassName", &scheduling.priority_class_name),
        ("schedulerName", &scheduling.scheduler_name),
        ("runtimeClassName", &scheduling.runtime_class_name),
    ];
    for (field, name) in names {
        check_name(&format!("{path}.{field}"), name.as_deref(), problems);
    }
    check_labels(&format!("{path}.nodeSelector"), &scheduling.node_selector, problems);
    for (index, zone) in scheduling.zones.iter().enumerate().filter(|(_, zone)| !is_label_value(zone)) {
        problems.reject(&format!("{path}.zones[{index}]"), zone, "must be the value of a node's zone label");
    }
    if !scheduling.zones.is_empty() && scheduling.zone_spread() != Spread::Disabled {
        let text = format!(
            "needs {path}.zoneSpread Disabled, which is {:?}: a group in one zone cannot be spread over zones",
            scheduling.zone_spread()
        );
        problems.reject(&format!("{path}.zones"), &scheduling.zones, text);
    }
    if let Some(zones) = scheduling.min_zones.filter(|_| scheduling.zone_spread() != Spread::Required) {
        let text = format!("needs {path}.zoneSpread Required, which is {:?}", scheduling.zone_spread());
        problems.reject(&format!("{path}.minZones"), zones, text);
    }
    embedded::check_list::<Toleration>(path, "tolerations", &scheduling.tolerations, problems);
    if let Some(affinity) = &scheduling.affinity {
        problems.0.extend(embedded::check::<Affinity>(&format!("{path}.affinity"), affinity));
    }
    let constraints = &scheduling.topology_spread_constraints;
    embedded::check_list::<TopologySpreadConstraint>(
        path,
        "topologySpreadConstraints",
        constraints,
        problems,
    );
}

fn check_listener(path: &str, listener: &Listener, brokers: &Brokers, problems: &mut Problems) {
    let host = listener.advertised.as_ref().and_then(|advertised| advertised.host_template.as_deref());
    let port = listener.advertised.as_ref().and_then(|advertised| advertised.port_template.as_deref());
    if let Some(template) = host {
        check_host_template(&format!("{path}.advertised.hostTemplate"), template, problems);
    }
    if let Some(template) = port {
        check_port_template(&format!("{path}.advertised.portTemplate"), template, brokers, problems);
    }
    for (key, value) in &listener.load_balancer.annotations {
        let path = child(&format!("{path}.loadBalancer.annotations"), key);
        if !is_label_key(key) {
            problems.reject(&path, value, "is not a valid annotation name");
        }
        check_placeholders(&path, value, problems);
    }
    for (index, range) in listener.load_balancer.source_ranges.iter().enumerate() {
        if !is_cidr(range) {
            let text = "must be a range of addresses, such as 203.0.113.0/24";
            problems.reject(&format!("{path}.loadBalancer.sourceRanges[{index}]"), range, text);
        }
    }
    let peers = &listener.network_policy_peers;
    embedded::check_list::<NetworkPolicyPeer>(path, "networkPolicyPeers", peers, problems);
}

/// Checks that each broker gets a unique, valid node port.
fn check_node_ports(spec: &ClusterSpec, problems: &mut Problems) {
    let mut taken = BTreeMap::new();
    for (index, listener) in spec.listeners.iter().enumerate() {
        let Some(base) = listener.node_port.base.filter(|_| listener.kind == ListenerType::NodePort) else {
            continue;
        };
        let path = format!("spec.listeners[{index}].nodePort.base");
        let ports = spec.brokers.initial_indexes().map(u32::cast_signed).flat_map(|group| {
            (0..spec.brokers.replicas_per_group).map(move |ordinal| base + 10 * group + ordinal)
        });
        for port in ports {
            let text = match taken.insert(port, &listener.name) {
                _ if port > MAX_PORT => {
                    format!("must be smaller: a broker would have port {port}, and {MAX_PORT} is the highest")
                }
                Some(other) if *other != listener.name => format!(
                    "is too close to that of listener {other}: both would have port {port}; a broker has the base plus \
                         10 times its group plus its ordinal"
                ),
                _ => continue,
            };
            problems.reject(&path, base, text);
            break;
        }
    }
}

/// Checks that a template produces a valid host. Brokers reject an invalid address, and with it all other live
/// settings of the same update.
fn check_host_template(path: &str, template: &str, problems: &mut Problems) {
    let before = problems.0.len();
    check_placeholders(path, template, problems);
    let filled = PLACEHOLDERS.iter().fold(template.to_owned(), |text, word| text.replace(word, "1"));
    if problems.0.len() == before && !is_host(&filled) {
        let text = format!(
            "must produce a host name, an IPv4 address or an IPv6 address in brackets, of letters, digits, dashes, dots \
                 and {}",
            PLACEHOLDERS.join(", ")
        );
        problems.reject(path, template, text);
    }
}

/// Checks that a template uses only known placeholders.
fn check_placeholders(path: &str, template: &str, problems: &mut Problems) {
    let rest = PLACEHOLDERS.iter().fold(template.to_owned(), |rest, word| rest.replace(word, ""));
    if rest.contains(['{', '}']) {
        problems.reject(
            path,
            template,
            format!("may contain {}, and no other braces", PLACEHOLDERS.join(", ")),
        );
    }
}

fn check_port_template(path: &str, template: &str, brokers: &Brokers, problems: &mut Problems) {
    for group in brokers.initial_indexes().chain((brokers.groups < 1).then_some(0)) {
        for ordinal in 0..brokers.replicas_per_group {
            let text =
                template.replace("{group}", &group.to_string()).replace("{ordinal}", &ordinal.to_string());
            if text.parse::<u16>().is_ok_and(|port| port > 0) {
                continue;
            }
            let text = format!(
                "must produce a port from 1 to 65535 of digits, {{group}} and {{ordinal}}; replica {ordinal} of \
                     broker group {group} would get {text}"
            );
            return problems.reject(path, template, text);
        }
    }
}

fn check_labels(path: &str, labels: &BTreeMap<String, String>, problems: &mut Problems) {
    for (key, value) in labels {
        let path = child(path, key);
        if !is_label_key(key) {
            problems.reject(&path, value, "is not a valid label name");
        } else if !value.is_empty() && !is_label_value(value) {
            let text = "must be at most 63 letters, digits, -, _ and ., with a letter or digit at both ends";
            problems.reject(&path, value, text);
        }
    }
}

fn check_durations(spec: &ClusterSpec, problems: &mut Problems) {
    let (brokers, scale_in) = (&spec.brokers, &spec.brokers.scale_in);
    let year = "8760h";
    let rows = [
        ("spec.nameServers.warmUp", &spec.name_servers.warm_up, "0s", "10m"),
        ("spec.brokers.scaleOut.readOnlyTime", &brokers.scale_out.read_only_time, "0s", "1h"),
        ("spec.brokers.scaleIn.drainTimeout", &scale_in.drain_timeout, "1s", year),
        ("spec.brokers.scaleIn.minDrainTime", &scale_in.min_drain_time, "0s", "24h"),
        ("spec.brokers.scaleIn.ignoreIdleGroupsAfter", &scale_in.ignore_idle_groups_after, "0s", year),
        ("spec.brokers.rollout.pauseBetween", &brokers.rollout.pause_between, "0s", "24h"),
        ("spec.brokers.terminationGracePeriod", &brokers.termination_grace_period, "2s", "1h"),
        ("spec.monitoring.podMonitor.interval", &spec.monitoring.pod_monitor.interval, "1s", "1h"),
    ];
    for (path, text, min, max) in rows {
        check_duration(path, text, min, max, problems);
    }
    for (index, window) in brokers.rollout.window.iter().enumerate() {
        let path = format!("spec.brokers.rollout.window[{index}]");
        if Schedule::read(&window.schedule).is_none() {
            problems.reject(&format!("{path}.schedule"), &window.schedule, SCHEDULE_FORM);
        }
        check_duration(&format!("{path}.duration"), &window.duration, "1m", MAX_WINDOW_DURATION, problems);
    }
}

/// Returns whether `name` is a DNS subdomain, the form of most names in Kubernetes.
pub(crate) fn is_name(name: &str) -> bool {
    let part = |part: &str| {
        let allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        !part.is_empty() && part.bytes().all(allowed) && !part.starts_with('-') && !part.ends_with('-')
    };
    name.len() <= 253 && name.split('.').all(part)
}

fn is_label_value(value: &str) -> bool {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    let is_alphanumeric = |letter: char| letter.is_ascii_alphanumeric();
    value.len() <= 63
        && value.bytes().all(allowed)
        && value.starts_with(is_alphanumeric)
        && value.ends_with(is_alphanumeric)
}

/// `name` or `domain/name`.
fn is_label_key(key: &str) -> bool {
    match key.split_once('/') {
        Some((domain, name)) => is_name(domain) && is_label_value(name),
        None => is_label_value(key),
    }
}

/// Returns whether `text` could be an image reference or a prefix of one.
fn is_image(text: &str) -> bool {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_./:@+".contains(&byte);
    text.starts_with(|first: char| first.is_ascii_alphanumeric()) && text.bytes().all(allowed)
}

fn is_host(text: &str) -> bool {
    let part = |part: &str| {
        let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        !part.is_empty() && part.bytes().all(allowed)
    };
    match text.strip_prefix('[').and_then(|text| text.strip_suffix(']')) {
        Some(address) => address.parse::<Ipv6Addr>().is_ok(),
        None => text.split('.').all(part),
    }
}

/// Parses address and prefix length separately, as the servers do: `IpNet::from_str` differs in leading zeros.
pub(crate) fn is_cidr(text: &str) -> bool {
    let Some((address, bits)) = text.split_once('/') else { return false };
    let (Ok(address), Ok(bits)) = (address.parse(), bits.parse()) else { return false };
    IpNet::new(address, bits).is_ok()
}
