//! A common view of the stateless roles: proxy, gateway and console. They are clients of the brokers, and any pod can
//! replace any other.

use super::ClusterSpec;
use super::frontend::{Autoscaling, Frontend, FrontendService};
use super::kubernetes::{Object, Resources};
use super::scheduling::Scheduling;

/// A role whose pods have no persistent state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stateless {
    Proxy,
    Gateway,
    Console,
}

impl Stateless {
    pub const ALL: [Stateless; 3] = [Stateless::Proxy, Stateless::Gateway, Stateless::Console];

    /// Returns the role's name, as used for its spec field, its container and its component label.
    pub fn as_str(self) -> &'static str {
        match self {
            Stateless::Proxy => "proxy",
            Stateless::Gateway => "gateway",
            Stateless::Console => "console",
        }
    }
}

/// The fields that all stateless roles share.
#[derive(Debug, Clone, Copy)]
pub struct StatelessSpec<'a> {
    pub role: Stateless,
    pub enabled: bool,
    pub replicas: i32,
    pub autoscaling: Option<&'a Autoscaling>,
    /// `None` means a plain `ClusterIP` Service.
    pub service: Option<&'a FrontendService>,
    /// A full image reference that replaces prefix and version.
    pub image: Option<&'a str>,
    pub network_policy_peers: &'a [Object],
    pub resources: &'a Resources,
    pub scheduling: &'a Scheduling,
    pub pod_template: Option<&'a Object>,
}

impl ClusterSpec {
    /// Returns every stateless role, enabled or not.
    pub fn stateless(&self) -> [StatelessSpec<'_>; 3] {
        let ClusterSpec { proxy, gateway, console, image, .. } = self;
        [
            proxy.frontend.stateless(Stateless::Proxy, image.overrides.proxy.as_deref()),
            gateway.stateless(Stateless::Gateway, image.overrides.gateway.as_deref()),
            StatelessSpec {
                role: Stateless::Console,
                enabled: console.enabled,
                // Login sessions are held in memory, so there is only one pod.
                replicas: 1,
                autoscaling: None,
                service: None,
                image: image.overrides.console.as_deref(),
                network_policy_peers: &console.network_policy_peers,
                resources: &console.resources,
                scheduling: &console.scheduling,
                pod_template: console.pod_template.as_ref(),
            },
        ]
    }

    /// Returns the enabled stateless roles.
    pub fn stateless_in_effect(&self) -> impl Iterator<Item = StatelessSpec<'_>> {
        self.stateless().into_iter().filter(|spec| spec.enabled)
    }
}

impl Frontend {
    fn stateless<'a>(&'a self, role: Stateless, image: Option<&'a str>) -> StatelessSpec<'a> {
        StatelessSpec {
            role,
            enabled: self.enabled,
            replicas: self.replicas,
            autoscaling: self.autoscaling.as_ref(),
            service: Some(&self.service),
            image,
            network_policy_peers: &self.network_policy_peers,
            resources: &self.resources,
            scheduling: &self.scheduling,
            pod_template: self.pod_template.as_ref(),
        }
    }
}
