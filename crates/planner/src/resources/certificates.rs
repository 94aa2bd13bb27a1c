//! The host names of the client-facing certificate, and the cert-manager Certificate that requests it.

use std::collections::BTreeSet;
use std::net::IpAddr;

use manifest::cluster::{InternalNames, KeyType, Stateless, Tls};
use serde_json::{Value, json};

use super::addresses::{POD_IP_PLACEHOLDER, balancer_host, cluster_ip, of_broker};
use super::endpoints;
use crate::desired::Desired;
use crate::hash::hash8;
use crate::labels::{NAME_SETTINGS, Part, annotation};
use crate::object::{Kind, Object, is_empty};
use crate::resources::child::annotated;
use crate::running::members::child;
use crate::topology::Topology;

/// Returns the names that the certificate needs.
pub(crate) fn names(desired: &Desired, topology: &Topology) -> BTreeSet<String> {
    let tls = desired.spec().tls.as_ref();
    let mut hosts = own_names(desired, topology);

    let short = [format!(".{}", desired.names.namespace), format!(".{}.svc", desired.names.namespace)];
    match tls
        .and_then(|tls| tls.certificate.as_ref())
        .map(|request| request.internal_names)
        .unwrap_or_default()
    {
        InternalNames::All => {}
        InternalNames::Qualified => hosts.retain(|host| {
            let is_short = !host.contains('.') || short.iter().any(|suffix| host.ends_with(suffix));
            !is_short && !host.starts_with('*') && host.parse::<IpAddr>().is_err()
        }),
        InternalNames::None => hosts.clear(),
    }

    hosts.extend(tls.into_iter().flat_map(alternative_names));
    hosts
}

pub(crate) fn alternative_names(tls: &Tls) -> impl Iterator<Item = String> {
    tls.alternative_names.iter().map(|name| name.to_ascii_lowercase())
}

/// Returns all known advertised hosts and Service names. Pod IPs are excluded, because they change with every restart.
fn own_names(desired: &Desired, topology: &Topology) -> BTreeSet<String> {
    let names = &desired.names;
    let name_servers = 0..topology.name_servers.addressed;
    let mut services: Vec<String> = name_servers.clone().map(|ordinal| names.name_server(ordinal)).collect();
    services.push(names.name_servers());
    let frontends = desired.spec().stateless_in_effect().filter(|spec| spec.role != Stateless::Console);
    services.extend(frontends.map(|spec| names.stateless(spec.role)));
    if desired.spec().master_service.enabled {
        services.extend(topology.groups.keys().map(|group| names.master_service(*group)));
    }

    let mut hosts = BTreeSet::new();
    for service in services {
        let qualified = format!("{service}.{}", names.namespace);
        hosts.extend(cluster_ip(desired, &service));
        hosts.extend(balancer_host(desired, &service).ok());
        hosts.extend([names.service_host(&service), format!("{qualified}.svc"), qualified, service]);
    }
    let headless = [names.name_servers_headless(), names.brokers_headless(), names.controllers_headless()];
    hosts.extend(headless.map(|service| names.pod_host("*", &service)));

    for (listener, port) in desired.listeners() {
        let brokers = topology.groups.iter().flat_map(|(group, group_topology)| {
            (0..group_topology.addressed).map(|ordinal| of_broker(desired, *group, ordinal, listener))
        });
        let of_name_servers =
            name_servers.clone().map(|ordinal| endpoints::of_name_server(desired, ordinal, listener, port));
        hosts.extend(brokers.chain(of_name_servers).flatten().map(|address| address.host));
    }

    hosts.retain(|host| host != POD_IP_PLACEHOLDER && host.is_ascii());
    hosts
}

/// Returns the Certificate, if cert-manager is the issuer and is installed.
pub(super) fn build(desired: &Desired, topology: &Topology) -> Option<Object> {
    let tls = desired.spec().tls.as_ref().filter(|_| desired.observed.operator.certificate_kind)?;
    let issuer = tls.issuer.issuer_ref.as_ref()?;
    let name = desired.names.certificate();
    let request = tls.certificate.clone().unwrap_or_default();

    let mut annotations = json!({});
    if !tls.alternative_names.is_empty() || request.internal_names != InternalNames::All {
        annotations[NAME_SETTINGS] = json!(hash8(&json!([tls.alternative_names, request.internal_names])));
    }

    let wanted = names(desired, topology);
    let requested = requested_hosts(desired, &name, &annotations);
    // A node's address is unknown while its pod restarts. Keep the old hosts to avoid reissuing the certificate twice.
    let hosts = if wanted.is_subset(&requested) { requested } else { wanted };
    let (addresses, hosts): (Vec<String>, Vec<String>) =
        hosts.into_iter().partition(|host| host.parse::<IpAddr>().is_ok());

    let (algorithm, size) = match request.key_type {
        KeyType::Ecdsa256 => ("ECDSA", 256),
        KeyType::Ecdsa384 => ("ECDSA", 384),
        KeyType::Rsa2048 => ("RSA", 2_048),
        KeyType::Rsa3072 => ("RSA", 3_072),
        KeyType::Rsa4096 => ("RSA", 4_096),
    };
    let times = desired.validated.times();
    let mut spec = json!({
        "secretName": name,
        "issuerRef": issuer,
        "dnsNames": hosts,
        "ipAddresses": addresses,
        "duration": duration(times.certificate_validity.as_secs()),
        "renewBefore": duration(times.renew_before.as_secs()),
        "privateKey": { "algorithm": algorithm, "size": size, "encoding": "PKCS8", "rotationPolicy": "Always" },
        "usages": ["digital signature", "server auth"],
    });

    let own_name = (request.internal_names == InternalNames::All).then(|| desired.names.name_servers());
    let optional = [
        ("commonName", json!(request.common_name.or(own_name))),
        ("subject", json!(request.subject)),
        ("secretTemplate", json!(desired.spec().common_metadata)),
    ];
    for (field, value) in optional.into_iter().filter(|(_, value)| !is_empty(value)) {
        spec[field] = value;
    }

    Some(annotated(desired, Part::Cluster, Kind::Certificate, &name, annotations, json!({ "spec": spec })))
}

/// Returns the hosts of the existing Certificate, unless the manifest has changed which ones it needs.
fn requested_hosts(desired: &Desired, name: &str, annotations: &Value) -> BTreeSet<String> {
    let observed = child(desired, Kind::Certificate, name)
        .filter(|observed| annotation(&observed.json, NAME_SETTINGS) == annotations[NAME_SETTINGS].as_str());
    let Some(observed) = observed else { return BTreeSet::new() };
    let lists = ["dnsNames", "ipAddresses"].map(|field| observed.json["spec"][field].as_array());
    lists.into_iter().flatten().flatten().filter_map(|host| host.as_str().map(str::to_owned)).collect()
}

/// Formats a duration as Go does, so that the value is unchanged after cert-manager rewrites the object.
fn duration(seconds: u64) -> String {
    match (seconds / 3_600, seconds / 60 % 60, seconds % 60) {
        (0, minutes, seconds) => format!("{minutes}m{seconds}s"),
        (hours, minutes, seconds) => format!("{hours}h{minutes}m{seconds}s"),
    }
}
