//! Names of a cluster's objects, pods and hosts. They are derived from the cluster's name, so they are stable.

use manifest::cluster::Stateless;
use manifest::{Effective, Validated};

/// Builds the names for one cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Names {
    pub cluster: String,
    pub namespace: String,
    /// Such as `cluster.local`.
    pub domain: String,
}

/// Formats group indexes as `broker group 0` or `broker groups 0, 1`.
pub fn format_groups(groups: &[u32]) -> String {
    let numbers = groups.iter().map(u32::to_string).collect::<Vec<_>>().join(", ");
    let plural = if groups.len() == 1 { "" } else { "s" };
    format!("broker group{plural} {numbers}")
}

/// Returns the names of all members of a new cluster: name servers, controllers, brokers by group, then proxies and
/// gateways as `gantry up` numbers them.
pub fn members(effective: &Effective) -> Vec<String> {
    let names = Names { cluster: effective.name.clone(), namespace: String::new(), domain: String::new() };
    let name_servers = (0..effective.name_servers.replicas).map(|ordinal| names.name_server(ordinal));
    let brokers = effective.brokers.group_indexes.iter().flat_map(|&group| {
        let members = 0..effective.brokers.replicas_per_group;
        members.map(|ordinal| names.broker(group, ordinal)).collect::<Vec<_>>()
    });

    let controllers = 0..effective.controllers.as_ref().map_or(0, |controllers| controllers.replicas);
    let frontends = |role, count: Option<u32>| {
        let name = names.stateless(role);
        (0..count.unwrap_or(0)).map(move |ordinal| format!("{name}-{ordinal}"))
    };

    name_servers
        .chain(controllers.map(|ordinal| names.controller(ordinal)))
        .chain(brokers)
        .chain(frontends(Stateless::Proxy, effective.proxies))
        .chain(frontends(Stateless::Gateway, effective.gateways))
        .collect()
}

impl Names {
    /// Returns the names of a manifest's cluster in this namespace.
    pub fn of(validated: &Validated, namespace: &str) -> Names {
        Names {
            cluster: validated.name().to_owned(),
            namespace: namespace.to_owned(),
            domain: validated.cluster().spec.dns.cluster_domain.clone(),
        }
    }

    /// Returns the names of a cluster whose manifest has not been read yet. They must not be used for host names.
    pub(crate) fn without_domain(cluster: &str, namespace: &str) -> Names {
        Names { cluster: cluster.to_owned(), namespace: namespace.to_owned(), domain: String::new() }
    }

    /// Whether `name` is that of a StatefulSet, Deployment, DaemonSet or budget of this cluster.
    pub(crate) fn is_of_part(&self, name: &str) -> bool {
        let stateless =
            [Stateless::Proxy, Stateless::Gateway, Stateless::Console].map(|role| self.stateless(role));
        let fixed = [self.name_servers(), self.controllers(), self.brokers(), self.relays()];
        fixed.iter().chain(&stateless).any(|known| known == name)
            || ordinal_of(name).is_some_and(|group| self.group(group) == name)
    }

    pub fn internal_secret(&self) -> String {
        format!("{}-internal", self.cluster)
    }

    /// Returns the name of the Secret that all members mount.
    pub fn access_secret(&self) -> String {
        format!("{}-access", self.cluster)
    }

    /// Returns the name of the Secret with the inner user. It outlives the cluster.
    pub fn inner_user_secret(&self) -> String {
        format!("{}-inner-user", self.cluster)
    }

    /// Returns the name of the Secret with the CA of issuer `SelfSigned`.
    pub fn authority(&self) -> String {
        format!("{}-ca", self.cluster)
    }

    /// Returns the name of the Secret with the CA for TLS between members.
    pub fn members_authority(&self) -> String {
        format!("{}-members-ca", self.cluster)
    }

    /// Returns the name of cert-manager's Certificate, and of its Secret.
    pub fn certificate(&self) -> String {
        format!("{}-tls", self.cluster)
    }

    /// Returns the name of the Service of the proxy's port for remoting clients.
    pub fn remoting(&self) -> String {
        format!("{}-remoting", self.cluster)
    }

    pub fn client_config(&self) -> String {
        format!("{}-client", self.cluster)
    }

    pub fn dashboards(&self) -> String {
        format!("{}-dashboards", self.cluster)
    }

    /// Returns the name of the name servers' StatefulSet, their common Service and their policies.
    pub fn name_servers(&self) -> String {
        format!("{}-namesrv", self.cluster)
    }

    pub fn name_server(&self, ordinal: u32) -> String {
        format!("{}-namesrv-{ordinal}", self.cluster)
    }

    pub fn name_server_listener(&self, ordinal: u32, listener: &str) -> String {
        format!("{}-namesrv-{ordinal}-{listener}", self.cluster)
    }

    /// Returns the name of the headless Service that gives name servers their DNS names, even when they are not ready.
    pub fn name_servers_headless(&self) -> String {
        format!("{}-namesrv-hl", self.cluster)
    }

    /// Returns the name of the controllers' StatefulSet and of their policies.
    pub fn controllers(&self) -> String {
        format!("{}-controller", self.cluster)
    }

    pub fn controller(&self, ordinal: u32) -> String {
        format!("{}-controller-{ordinal}", self.cluster)
    }

    pub fn controllers_headless(&self) -> String {
        format!("{}-controller-hl", self.cluster)
    }

    pub fn controllers_live_config(&self) -> String {
        format!("{}-controller-live", self.cluster)
    }

    /// Returns the name of a role's Deployment, and of the Service, the policies and the Secret that go with it.
    pub fn stateless(&self, role: Stateless) -> String {
        format!("{}-{}", self.cluster, role.as_str())
    }

    /// Returns the name of the relays' DaemonSet and of their policy.
    pub fn relays(&self) -> String {
        format!("{}-relay", self.cluster)
    }

    /// Returns the name of objects that cover all brokers.
    pub fn brokers(&self) -> String {
        format!("{}-broker", self.cluster)
    }

    /// Returns the name of a group's StatefulSet and of its policies.
    pub fn group(&self, group: u32) -> String {
        format!("{}-broker-{group}", self.cluster)
    }

    pub fn broker(&self, group: u32, ordinal: u32) -> String {
        format!("{}-broker-{group}-{ordinal}", self.cluster)
    }

    /// Returns [`Names::broker`] with the placeholders `{group}` and `{ordinal}`.
    pub(crate) fn broker_template(&self) -> String {
        format!("{}-broker-{{group}}-{{ordinal}}", self.cluster)
    }

    pub fn broker_listener(&self, group: u32, ordinal: u32, listener: &str) -> String {
        Names::of_listener(self.broker(group, ordinal), listener)
    }

    /// Returns the name of a broker's Service for a listener.
    pub(crate) fn of_listener(broker: String, listener: &str) -> String {
        if listener == INTERNAL { broker } else { format!("{broker}-{listener}") }
    }

    pub fn master_service(&self, group: u32) -> String {
        format!("{}-broker-{group}-master", self.cluster)
    }

    pub fn brokers_headless(&self) -> String {
        format!("{}-broker-hl", self.cluster)
    }

    pub fn live_config(&self, group: u32) -> String {
        format!("{}-broker-{group}-live", self.cluster)
    }

    /// Returns the name of a broker's PVC.
    pub fn claim(&self, group: u32, ordinal: u32) -> String {
        format!("{DATA}-{}", self.broker(group, ordinal))
    }

    /// Returns the fully qualified DNS name of a Service.
    pub fn service_host(&self, service: &str) -> String {
        format!("{service}.{}.svc.{}", self.namespace, self.domain)
    }

    /// Returns the DNS name of a pod under its headless Service.
    pub fn pod_host(&self, pod: &str, headless: &str) -> String {
        self.service_host(&format!("{pod}.{headless}"))
    }
}

/// Name of the volume with the console's password.
pub const CONSOLE_LOGIN: &str = "login";
/// Key of the console's password in its Secret.
pub const CONSOLE_PASSWORD: &str = "password";
/// The volume with a broker's store.
pub const DATA: &str = "data";
/// The listener that brokers and in-cluster clients use. It always exists.
pub const INTERNAL: &str = "internal";

/// Returns the ordinal at the end of a pod or PVC name.
pub fn ordinal_of(name: &str) -> Option<u32> {
    name.rsplit_once('-')?.1.parse().ok()
}
