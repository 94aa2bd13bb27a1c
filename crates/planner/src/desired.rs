//! The input of every planning decision and object builder: the manifest, the observed state and the time.

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::{ClusterSpec, FrontendPort, Listener, ListenerType, TlsMode};
use manifest::versions::{is_before_1, is_version};
use manifest::{Effective, Existing, Validated, resolve};
use serde_json::json;

use crate::access::Record;
use crate::access::users::{ADMINISTRATOR, APPLICATION, GeneratedUser};
use crate::labels::{FINALIZER, Part};
use crate::names::{INTERNAL, Names};
use crate::object::{Kind, ObjectRef};
use crate::observed::Observed;

/// The desired state of a cluster, together with its observed state.
pub(crate) struct Desired<'a> {
    pub(crate) validated: &'a Validated,
    pub(crate) effective: Effective,
    pub(crate) names: Names,
    pub(crate) observed: &'a Observed,
    /// Record of the current access Secret, if it exists.
    pub(crate) access: Option<Record>,
    /// Truncated to whole seconds, because it is written into objects.
    pub(crate) now: Timestamp,
}

/// The ports of a broker's pod.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Ports {
    /// Client port. The fast (VIP channel) port is this port minus 2.
    pub(crate) listen: i32,
    pub(crate) ha: i32,
    pub(crate) health: i32,
    pub(crate) admin: i32,
}

/// Finalizer that Kubernetes adds on deletion with `--cascade=foreground`.
const FOREGROUND: &str = "foregroundDeletion";
/// Finalizer that Kubernetes adds on deletion with `--cascade=orphan`.
const ORPHAN: &str = "orphan";

const HA: i32 = 10_912;
pub(crate) const HEALTH: i32 = 5557;
pub(crate) const ADMIN: i32 = 5558;
/// Controller port for brokers, tools and other controllers.
pub(crate) const CONTROLLER: i32 = 9878;
/// Name server port of the first listener. Each further listener defaults to the next port.
const NAME_SERVER: i32 = 9876;

impl<'a> Desired<'a> {
    pub(crate) fn new(validated: &'a Validated, observed: &'a Observed, now: Timestamp) -> Desired<'a> {
        let names = Names::of(validated, &observed.cluster.namespace);
        let now = Timestamp::from_second(now.as_second()).unwrap_or(now);
        let secret = observed.objects.get(&ObjectRef::new(Kind::Secret, names.access_secret()));
        let access = secret.filter(|secret| !secret.foreign).and_then(|secret| Record::read(&secret.json));
        let mut effective = resolve(validated);
        if validated.cluster().spec.version.is_none() {
            effective.version = pinned_version(observed).unwrap_or(effective.version);
        }
        Desired { validated, effective, names, observed, access, now }
    }

    pub(crate) fn spec(&self) -> &'a ClusterSpec {
        &self.validated.cluster().spec
    }

    /// Whether the cluster is being deleted and must be torn down.
    ///
    /// A protected cluster keeps running normally, because a deletion cannot be undone. Foreground deletion overrides
    /// the protection: Kubernetes then deletes the child resources itself, and would delete recreated ones too. So does
    /// orphan deletion, because reconciling would adopt the child resources again.
    pub(crate) fn is_terminating(&self) -> bool {
        let cluster = &self.observed.cluster;
        let is_blocked_by_finalizer =
            cluster.finalizers.contains(FINALIZER) && !cluster.finalizers.contains(FOREGROUND);
        cluster.deleting
            && (!(self.spec().deletion.protection && is_blocked_by_finalizer) || self.orphans_children())
    }

    /// Whether a cluster that is being deleted leaves its child resources running. Kubernetes removes its finalizer as
    /// soon as it has orphaned them, which may be before the operator has seen it.
    pub(crate) fn orphans_children(&self) -> bool {
        let sets = self.observed.objects.iter().filter(|(reference, set)| {
            reference.kind == Kind::StatefulSet && !set.foreign && self.names.is_of_part(&reference.name)
        });
        let (orphaned, owned): (Vec<_>, Vec<_>) = sets.partition(|(_, set)| set.orphan);
        self.observed.cluster.finalizers.contains(ORPHAN) || (!orphaned.is_empty() && owned.is_empty())
    }

    /// Whether all writes are suspended. Deletion overrides `spec.paused`: it is the later request, and would otherwise
    /// wait forever.
    pub(crate) fn is_paused(&self) -> bool {
        self.spec().paused && !self.is_terminating()
    }

    pub(crate) fn replicas_per_group(&self) -> u32 {
        self.effective.brokers.replicas_per_group
    }

    pub(crate) fn internal(&self) -> Option<&'a Listener> {
        self.spec().listeners.iter().find(|listener| listener.name == INTERNAL)
    }

    pub(crate) fn on_host_network(&self) -> Option<&'a Listener> {
        self.spec().listeners.iter().find(|listener| listener.kind == ListenerType::HostNetwork)
    }

    /// Returns the ports of a group's brokers. A broker has one client port, and the Services of all listeners forward
    /// to it. On the host network, each group gets its own ports to avoid conflicts.
    pub(crate) fn ports(&self, group: u32) -> Ports {
        let step = i32::try_from(group).unwrap_or(0);
        let port = |listener: Option<&Listener>| listener.map_or(10_911, |listener| listener.port);
        match self.on_host_network() {
            Some(listener) => Ports {
                listen: listener.port + 4 * step,
                ha: HA + 4 * step,
                health: HEALTH + 2 * step,
                admin: ADMIN + 2 * step,
            },
            None => Ports { listen: port(self.internal()), ha: HA, health: HEALTH, admin: ADMIN },
        }
    }

    /// Returns the TLS-only port of a group's brokers, if the port layout has room for one.
    pub(crate) fn secure_port(&self, group: u32) -> Option<i32> {
        manifest::has_secure_port(self.spec()).then(|| self.ports(group).listen - 1)
    }

    /// Returns all ports on which a group's brokers serve clients.
    pub(crate) fn client_ports(&self, group: u32) -> Vec<i32> {
        let listen = self.ports(group).listen;
        [listen, listen - 2].into_iter().chain(self.secure_port(group)).collect()
    }

    /// Whether a listener's Services must target the TLS-only port.
    ///
    /// Members use the `internal` listener too, so it switches only after the access Secret has the mode. Other
    /// listeners switch immediately. Otherwise a new listener would accept plaintext until its certificate exists.
    pub(crate) fn requires_tls(&self, listener: &Listener) -> bool {
        let applied = self.access.as_ref().filter(|_| listener.name == INTERNAL);
        applied.map_or(listener.tls.mode, |record| record.modes.mode(INTERNAL)) == TlsMode::Required
    }

    /// Returns the ports of proxies and gateways that have their own TLS mode, by name.
    pub(crate) fn port_modes(&self) -> impl Iterator<Item = (&'static str, TlsMode)> {
        let ports = self.spec().frontend_ports().into_iter();
        ports.filter_map(|port| Some((port.name, port.mode(self.spec(), &self.effective.version)?)))
    }

    /// Whether clients of the gateway must use TLS.
    pub(crate) fn gateway_requires_tls(&self) -> bool {
        let mut ports = self.spec().frontend_ports().into_iter();
        let gateway = ports.find(|port| port.name == FrontendPort::GATEWAY);
        gateway.is_some_and(|port| port.requires_tls(self.spec(), &self.effective.version))
    }

    /// Whether the cluster has a user that the operator generates.
    ///
    /// Once generated, a user stays for as long as its Secret does. Otherwise, naming a super user would lock out all
    /// applications.
    pub(crate) fn has_user(&self, user: GeneratedUser) -> bool {
        let acl = &self.spec().acl;
        let is_needed = acl.enabled && acl.super_user_secret_ref.is_none();

        let secret = ObjectRef::new(Kind::Secret, user.secret(&self.names.cluster));
        let exists = self.observed.objects.get(&secret).is_some_and(|secret| !secret.foreign);

        let is_supported = user != APPLICATION || !is_before_1(&self.effective.version);
        is_supported && (is_needed || exists)
    }

    /// Returns the generated users that the cluster has.
    pub(crate) fn generated_users(&self) -> impl Iterator<Item = GeneratedUser> {
        [ADMINISTRATOR, APPLICATION].into_iter().filter(|user| self.has_user(*user))
    }

    pub(crate) fn validity_s(&self) -> i64 {
        self.validated.times().certificate_validity.as_secs().cast_signed()
    }

    pub(crate) fn renew_before_s(&self) -> i64 {
        self.validated.times().renew_before.as_secs().cast_signed()
    }

    /// Returns each listener with the name server port that serves its addresses.
    pub(crate) fn listeners(&self) -> impl Iterator<Item = (&'a Listener, i32)> {
        (NAME_SERVER..)
            .zip(&self.spec().listeners)
            .map(|(default_port, listener)| (listener, listener.name_server_port.unwrap_or(default_port)))
    }

    /// Returns the name server port for brokers and in-cluster clients.
    pub(crate) fn name_server_port(&self) -> i32 {
        self.listeners().find(|(listener, _)| listener.name == INTERNAL).map_or(NAME_SERVER, |(_, port)| port)
    }

    pub(crate) fn labels(&self, part: Part) -> std::collections::BTreeMap<String, String> {
        crate::labels::labels(&self.names.cluster, part, &self.effective.version)
    }

    pub(crate) fn selector(&self, part: Part) -> std::collections::BTreeMap<String, String> {
        crate::labels::selector(&self.names.cluster, part)
    }
}

/// Returns what the defaults of a cluster's manifest depend on.
pub fn existing(observed: &Observed) -> Existing {
    let names = Names::without_domain(&observed.cluster.name, &observed.cluster.namespace);
    let controllers = observed.objects.get(&ObjectRef::new(Kind::StatefulSet, names.controllers()));

    let recorded = Existing::from_status(&json!(observed.cluster.status));
    let has_controllers = recorded.has_controllers || controllers.is_some_and(|set| !set.foreign);

    Existing { version: pinned_version(observed), has_controllers }
}

/// Returns the version of a cluster whose manifest names none. It is read from the labels of objects that every change of
/// version updates, because a restore from a backup loses the status. A new cluster gets the operator's version.
fn pinned_version(observed: &Observed) -> Option<String> {
    let names = Names::without_domain(&observed.cluster.name, &observed.cluster.namespace);
    let labelled = [(Kind::StatefulSet, names.name_servers()), (Kind::Secret, names.internal_secret())];
    let objects =
        labelled.into_iter().filter_map(|(kind, name)| observed.objects.get(&ObjectRef::new(kind, name)));
    let labels =
        objects.filter(|object| !object.foreign).map(|object| crate::labels::version_of(&object.json));

    let candidates =
        labels.chain([observed.cluster.status.version.clone(), Some(observed.operator.version.clone())]);
    candidates.flatten().find(|version| is_version(version))
}
