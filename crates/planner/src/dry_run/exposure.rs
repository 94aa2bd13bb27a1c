//! Warns about ports that are reachable from outside Kubernetes without TLS or access control. From version 1.0, only a
//! value that the manifest names causes that.

use manifest::cluster::{ClusterSpec, FrontendPort, TlsMode};

use crate::names::INTERNAL;

pub(super) fn warnings(spec: &ClusterSpec, version: &str) -> Vec<String> {
    let mut warnings = Vec::new();
    let mut check = |what: String, mode: Option<TlsMode>, field: String| {
        let mut warn = |text: &str| {
            warnings.push(format!("warning: {what} is reachable from outside Kubernetes {text}"))
        };
        if mode != Some(TlsMode::Required) {
            warn(&format!("in plain text; set spec.tls, and {field}.tls.mode: Required"));
        }
        if !spec.acl.is_enforced() {
            warn("without access control; set spec.acl.enabled, with enforcement: Enforce");
        }
    };

    for listener in &spec.listeners {
        if listener.kind.is_external() {
            let what = format!("listener {} ({:?})", listener.name, listener.kind);
            check(what, Some(listener.tls.mode), format!("spec.listeners[{}]", listener.name));
        }
    }

    let internal = spec.listeners.iter().find(|listener| listener.name == INTERNAL);
    for port in spec.frontend_ports().into_iter().filter(FrontendPort::is_external) {
        let name = if port.name == FrontendPort::REMOTING { "proxy's remoting port" } else { port.name };
        let what = format!("the {name} ({:?})", port.service);
        match port.mode(spec, version) {
            Some(mode) => check(what, Some(mode), port.field.to_owned()),
            None => check(what, internal.map(|it| it.tls.mode), format!("spec.listeners[{INTERNAL}]")),
        }
    }

    if let Some(host) = spec.console.hosts.first().filter(|_| spec.console.enabled) {
        // The manifest does not show whether the Ingress has TLS, so this is only a reminder.
        warnings.push(format!("the console serves plain HTTP: the Ingress for {host} must terminate TLS"));
        if !spec.acl.is_enforced() {
            warnings.push(format!(
                "warning: the console at {host} gives the same access to everyone who logs in; set spec.acl.enabled, \
                 with enforcement: Enforce"
            ));
        }
    }

    warnings
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_external_port_is_reported_until_it_requires_tls_and_a_user() {
        for (is_external, tls, enforcement, expected) in [
            (false, "Disabled", "Report", [0, 0]),
            (true, "Disabled", "Report", [3, 4]),
            (true, "Permissive", "Enforce", [3, 0]),
            (true, "Required", "Report", [0, 4]),
            (true, "Required", "Enforce", [0, 0]),
        ] {
            let (listener, service) =
                if is_external { ("NodePort", "LoadBalancer") } else { ("PodIP", "ClusterIP") };
            let frontend = json!({ "enabled": true, "service": { "type": service } });
            let spec = json!({
                "version": "0.3.0", "brokers": {}, "proxy": frontend, "gateway": frontend,
                "console": { "enabled": true, "hosts": Vec::from_iter(is_external.then_some("mq.example.com")) },
                "listeners": [{ "name": INTERNAL, "type": listener, "port": 10911, "tls": { "mode": tls } }],
                "acl": { "enabled": true, "enforcement": enforcement },
            });
            let text = warnings(&serde_json::from_value(spec).unwrap(), "0.3.0").join("\n");
            assert_eq!(
                ["set spec.tls", "set spec.acl"].map(|remedy| text.matches(remedy).count()),
                expected,
                "{text}"
            );
        }
    }
}
