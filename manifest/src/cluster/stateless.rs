//! What the roles without state have in common. They are clients of the brokers, and any pod can replace any other.

use super::ClusterSpec;
use super::kubernetes::{Object, Resources, Scheduling};
use super::proxy::{Autoscaling, ProxyService};

/// A role without state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stateless {
    Proxy,
    Console,
}

impl Stateless {
    pub const ALL: [Stateless; 2] = [Stateless::Proxy, Stateless::Console];

    /// Returns the name of its field in the spec, its container and its component label.
    pub fn as_str(self) -> &'static str {
        match self {
            Stateless::Proxy => "proxy",
            Stateless::Console => "console",
        }
    }
}

/// The fields that such roles share.
#[derive(Debug, Clone, Copy)]
pub struct StatelessSpec<'a> {
    pub role: Stateless,
    pub enabled: bool,
    pub replicas: i32,
    pub autoscaling: Option<&'a Autoscaling>,
    /// `None`: a plain `ClusterIP`.
    pub service: Option<&'a ProxyService>,
    /// A full reference instead of prefix and version.
    pub image: Option<&'a str>,
    pub network_policy_peers: &'a [Object],
    pub resources: &'a Resources,
    pub scheduling: &'a Scheduling,
    pub pod_template: Option<&'a Object>,
}

impl ClusterSpec {
    /// Returns every role without state, enabled or not.
    pub fn stateless(&self) -> [StatelessSpec<'_>; 2] {
        let ClusterSpec { proxy, console, image, .. } = self;
        [
            StatelessSpec {
                role: Stateless::Proxy,
                enabled: proxy.enabled,
                replicas: proxy.replicas,
                autoscaling: proxy.autoscaling.as_ref(),
                service: Some(&proxy.service),
                image: image.overrides.proxy.as_deref(),
                network_policy_peers: &proxy.network_policy_peers,
                resources: &proxy.resources,
                scheduling: &proxy.scheduling,
                pod_template: proxy.pod_template.as_ref(),
            },
            StatelessSpec {
                role: Stateless::Console,
                enabled: console.enabled,
                // Sessions are in its memory.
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

    /// Returns those that are enabled.
    pub fn stateless_in_effect(&self) -> impl Iterator<Item = StatelessSpec<'_>> {
        self.stateless().into_iter().filter(|spec| spec.enabled)
    }
}
