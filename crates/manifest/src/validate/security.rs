//! Validation rules for `spec.tls`, `spec.acl` and the listeners' TLS modes.

use std::net::IpAddr;
use std::time::Duration;

use crate::cluster::{ClusterSpec, InternalNames, IssuerType, Listener, Tls, TlsMode};
use crate::problem::{Problem, Problems};
use crate::units::parse_duration;
use crate::validate::kubernetes::is_name;
use crate::validate::listeners::has_secure_port;

/// The minimum time for a renewed certificate to reach all pods, and between two renewals.
const MIN_RENEWAL_MARGIN: Duration = Duration::from_secs(30);
const MAX_VALIDITY: Duration = Duration::from_secs(87_600 * 3_600);
/// The minimum validity that cert-manager accepts for a Certificate.
const CERT_MANAGER_VALIDITY: Duration = Duration::from_secs(3_600);
const CERT_MANAGER_MARGIN: Duration = Duration::from_secs(300);

/// Adds all violations of these rules to `problems`.
pub(crate) fn check(spec: &ClusterSpec, problems: &mut Problems) {
    problems.0.extend(spec.tls.iter().flat_map(|tls| [check_issuer(tls), check_times(tls)]).flatten());
    if let Some(tls) = &spec.tls {
        check_certificate(tls, problems);
    }
    for (index, listener) in spec.listeners.iter().enumerate() {
        if let Some(text) = check_mode(spec, listener) {
            problems.reject(&format!("spec.listeners[{index}].tls.mode"), listener.tls.mode, text);
        }
    }
    if spec.acl.quotas.is_some() && !spec.acl.enabled {
        problems.add(
            "spec.acl.quotas",
            "quotas apply to users, so they need acl.enabled; set it, or remove them",
        );
    }
}

fn check_issuer(tls: &Tls) -> Option<Problem> {
    let issuer = &tls.issuer;
    let fields = [
        ("issuerRef", IssuerType::CertManager, issuer.issuer_ref.is_some()),
        ("secretName", IssuerType::Secret, issuer.secret_name.is_some()),
    ];
    let (field, kind, given) =
        fields.into_iter().find(|(_, kind, given)| (issuer.kind == *kind) != *given)?;
    let text = if given {
        format!("only with type {kind:?}, and the type is {:?}; remove it, or set the type", issuer.kind)
    } else {
        format!("required with type {kind:?}")
    };
    Some(Problem::plain(&format!("spec.tls.issuer.{field}"), text))
}

fn check_certificate(tls: &Tls, problems: &mut Problems) {
    for (index, name) in tls.alternative_names.iter().enumerate() {
        let host = name.strip_prefix("*.").unwrap_or(name).to_ascii_lowercase();
        let is_numeric = host.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
        if name.parse::<IpAddr>().is_err() && (is_numeric || !is_name(&host)) {
            let text = "must be one DNS name in ASCII or one IP address, without a scheme or port, such as mq.example.com";
            problems.reject(&format!("spec.tls.alternativeNames[{index}]"), name, text);
        }
    }
    if tls.issuer.kind == IssuerType::Secret && !tls.alternative_names.is_empty() {
        let text = "the certificate of issuer type Secret is used as it is; add the names to it, and remove the field";
        problems.add("spec.tls.alternativeNames", text);
    }
    let Some(request) = &tls.certificate else { return };
    if tls.issuer.kind != IssuerType::CertManager {
        let kind = tls.issuer.kind;
        let text = format!(
            "only with issuer type CertManager, and the type is {kind:?}; remove it, or set the type"
        );
        problems.add("spec.tls.certificate", text);
    } else if request.internal_names == InternalNames::None && tls.alternative_names.is_empty() {
        let text = "leaves the certificate without a name; set spec.tls.alternativeNames";
        problems.reject("spec.tls.certificate.internalNames", "None", text);
    }
}

/// Checks `validity` and `renewBefore`. The schema check has already reported unparsable durations.
fn check_times(tls: &Tls) -> Option<Problem> {
    let (validity, renew_before) = (parse_duration(&tls.validity)?, parse_duration(&tls.renew_before)?);
    let (shortest, margin) = match tls.issuer.kind {
        IssuerType::CertManager => (CERT_MANAGER_VALIDITY, CERT_MANAGER_MARGIN),
        IssuerType::SelfSigned | IssuerType::Secret => (2 * MIN_RENEWAL_MARGIN, MIN_RENEWAL_MARGIN),
    };
    if !(shortest..=MAX_VALIDITY).contains(&validity) {
        let text = format!("must be between {}m and 87600h", shortest.as_secs() / 60);
        return Some(Problem::with_value("spec.tls.validity", &tls.validity, text));
    }
    (!(margin..=validity - margin).contains(&renew_before)).then(|| {
        let text = format!(
            "must be at least {margin:?}, and at least that much shorter than spec.tls.validity, which is {}",
            tls.validity
        );
        Problem::with_value("spec.tls.renewBefore", &tls.renew_before, text)
    })
}

fn check_mode(spec: &ClusterSpec, listener: &Listener) -> Option<String> {
    if listener.tls.mode != TlsMode::Disabled && spec.tls.is_none() {
        return Some(
            "needs spec.tls, which configures the certificate issuer; `tls: {}` is enough".to_owned(),
        );
    }
    let is_required = |listener: &Listener| listener.tls.mode == TlsMode::Required;
    let plain = &spec.listeners.iter().find(|other| is_required(listener) && !is_required(other))?.name;
    if listener.kind.is_direct() {
        return Some(format!(
            "type {:?} uses the port on which listener {plain} allows plain text; make that one Required too, or \
             give this one a type with a service, such as PodService",
            listener.kind
        ));
    }
    (!has_secure_port(spec)).then(|| {
        format!(
            "needs the port one below the one that brokers listen on, which is taken; make listener {plain} Required too, \
             or have brokers listen on another port, such as 10911"
        )
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn each_violated_rule_is_reported_on_its_field() {
        let listeners = |internal: &str, outside: &str| {
            format!(
                "tls: {{}}, listeners: [{{ name: internal, {internal} }}, \
                 {{ name: out, type: NodePort, port: 30911, tls: {{ mode: {outside} }} }}]"
            )
        };
        let quotas = |fields: &str| {
            format!("acl: {{ enabled: true, superUserSecretRef: {{ name: a }}, quotas: {{ {fields} }} }}")
        };
        let direct = "type: PodIP, port: 10911, tls: { mode: Required }";
        let cases = [
            ("tls: { validity: 2m, renewBefore: 90s }".to_owned(), ""),
            ("tls: { validity: 2m }".to_owned(), "spec.tls.renewBefore"),
            ("tls: { validity: 2m, renewBefore: 5s }".to_owned(), "spec.tls.renewBefore"),
            ("tls: { validity: 10s }".to_owned(), "spec.tls.validity"),
            (
                "tls: { validity: 2m, issuer: { type: CertManager, issuerRef: { name: a } } }".to_owned(),
                "spec.tls.validity",
            ),
            ("tls: { issuer: { type: CertManager } }".to_owned(), "spec.tls.issuer.issuerRef"),
            ("tls: { issuer: { secretName: mine } }".to_owned(), "spec.tls.issuer.secretName"),
            ("acl: { version: V1 }".to_owned(), "spec.acl.version"),
            ("tls: { alternativeNames: ['*.MQ.example.com', 203.0.113.7, '2001:db8::1'] }".to_owned(), ""),
            ("tls: { alternativeNames: [a, 'mq.example.com:8081'] }".to_owned(), "spec.tls.alternativeNames[1]"),
            ("tls: { alternativeNames: [203.0.113.256] }".to_owned(), "spec.tls.alternativeNames[0]"),
            (
                "tls: { issuer: { type: Secret, secretName: s }, alternativeNames: [a] }".to_owned(),
                "spec.tls.alternativeNames",
            ),
            ("tls: { certificate: { keyType: RSA2048 } }".to_owned(), "spec.tls.certificate"),
            (
                "tls: { issuer: { type: CertManager, issuerRef: { name: i } }, certificate: { internalNames: None } }"
                    .to_owned(),
                "spec.tls.certificate.internalNames",
            ),
            ("acl: { quotas: { connections: 5 } }".to_owned(), "spec.acl.quotas"),
            (quotas("sendBytesPerSecond: 10MiB, receiveBytesPerSecond: 0"), ""),
            (quotas("sendBytesPerSecond: fast"), "spec.acl.quotas.sendBytesPerSecond"),
            (quotas("connections: -1"), "spec.acl.quotas.connections"),
            (listeners(direct, "Required"), ""),
            (listeners(direct, "Permissive"), "spec.listeners[0].tls.mode"),
            (listeners("type: PodIP, port: 10913", "Permissive"), ""),
            (listeners("type: PodIP, port: 10913", "Required"), "spec.listeners[1].tls.mode"),
            (listeners("type: HostNetwork, port: 10911", "Required"), ""),
            (listeners("type: HostNetwork, port: 10917", "Required"), "spec.listeners[1].tls.mode"),
        ];
        for (fields, rejected_path) in cases {
            let text = format!(
                "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: {{ name: mq }}\n\
                 spec: {{ version: 0.3.0, brokers: {{ storage: {{ size: 4Gi }} }}, {fields} }}\n"
            );
            let problems = crate::load(&text).err().unwrap_or_default();
            let paths: Vec<&str> = problems.0.iter().map(|problem| problem.path.as_str()).collect();
            assert_eq!(paths.join(" "), rejected_path, "{fields}");
        }
    }
}
