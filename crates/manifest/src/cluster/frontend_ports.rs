//! The ports of the proxy and the gateway that have a Service, and the TLS mode of each.

use settings::tls::{GATEWAY_PORT, PROXY_PORT, REMOTING_PORT};

use super::ClusterSpec;
use super::frontend::{ServiceTls, ServiceType};
use super::listeners::TlsMode;
use crate::versions::is_before_1;

/// A port of the proxy, or all ports of the gateway.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FrontendPort {
    /// Its name in the servers' setting `tls.server.listenerModes`.
    pub name: &'static str,
    /// The path of its Service in the manifest.
    pub field: &'static str,
    pub service: ServiceType,
    /// The mode that the manifest names.
    pub named_mode: Option<TlsMode>,
    /// Whether the manifest says that something else, such as a load balancer, terminates TLS.
    accepts_plain_text: bool,
}

impl FrontendPort {
    /// The name of the gateway's ports.
    pub const GATEWAY: &str = GATEWAY_PORT;
    /// The name of the proxy's port for remoting clients.
    pub const REMOTING: &str = REMOTING_PORT;

    /// Returns whether the port is reachable from outside Kubernetes.
    pub fn is_external(&self) -> bool {
        self.service != ServiceType::ClusterIP
    }

    /// Returns the port's own mode in a cluster of this version. Without one, it accepts TLS, and requires it if the
    /// listener `internal` does.
    pub fn mode(&self, spec: &ClusterSpec, version: &str) -> Option<TlsMode> {
        if spec.tls.is_none() || is_before_1(version) {
            return None;
        }

        let must_encrypt = self.is_external() && !self.accepts_plain_text;
        self.named_mode.or(must_encrypt.then_some(TlsMode::Required))
    }

    /// Returns whether the port rejects clients without TLS in a cluster of this version.
    pub fn requires_tls(&self, spec: &ClusterSpec, version: &str) -> bool {
        let internal = spec.listeners.iter().find(|listener| listener.name == "internal");
        self.mode(spec, version).or(internal.map(|listener| listener.tls.mode)) == Some(TlsMode::Required)
    }

    /// Returns the JSON pointer of the port's TLS settings in a spec.
    pub fn tls_pointer(&self) -> String {
        format!("{}/tls", self.field.trim_start_matches("spec").replace('.', "/"))
    }
}

impl ClusterSpec {
    /// Returns the ports that the proxy and the gateway serve.
    pub fn frontend_ports(&self) -> Vec<FrontendPort> {
        let port = |name, field, service, tls: Option<ServiceTls>| FrontendPort {
            name,
            field,
            service,
            named_mode: tls.map(|tls| tls.mode),
            accepts_plain_text: false,
        };
        let mut ports = Vec::new();

        if self.proxy.enabled {
            let service = &self.proxy.service;
            ports.push(port(PROXY_PORT, "spec.proxy.service", service.kind, service.tls));
        }

        let remoting = self.proxy.remoting();
        if self.proxy.enabled && remoting.enabled {
            let service = &remoting.service;
            ports.push(port(REMOTING_PORT, "spec.proxy.remoting.service", service.kind, service.tls));
        }

        if self.gateway.enabled {
            let service = &self.gateway.service;
            let allowed = self.gateway.config.get(settings::gateway::allowPlainPasswords.name);
            ports.push(FrontendPort {
                accepts_plain_text: allowed.is_some_and(|allowed| allowed == "true"),
                ..port(GATEWAY_PORT, "spec.gateway.service", service.kind, service.tls)
            });
        }
        ports
    }
}
