//! Computes a local member's directory, ports and settings files. Does no I/O.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use manifest::cluster::{Stateless, StorageType};
use manifest::{BrokerRole, Role, Validated};
use members::ProbeResults;
use planner::Timestamp;
use planner::access::PLAIN_PASSWORDS;
use planner::documents::{OWNERS, record_name};
use planner::names::ordinal_of;
use planner::observed::ObservedPod;

use crate::archive::ArchivePaths;
use crate::exposure::Exposure;
use crate::model::{ClusterModel, PersistedState, Rejected, ordinal, role};
use crate::ports::{PortSlot, PortTooLarge, Ports, exposed, ports};
use crate::settings::{LocalConfig, Settings, is_controller_mode, live_settings, static_settings};

/// The directory, ports and settings of one member on this machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Placement {
    /// `<cluster>-namesrv-<ordinal>`, `<cluster>-controller-<ordinal>` or `<cluster>-broker-<group>-<ordinal>`.
    pub name: String,
    pub role: Role,
    /// A broker's role in its group, if that is fixed by the manifest.
    pub broker_role: Option<BrokerRole>,
    /// The zero-based index in its group, or among the name servers or controllers.
    pub ordinal: u32,
    pub ports: Ports,
    /// The directory that contains all of the member's files.
    pub dir: PathBuf,
    /// The startup settings.
    pub properties: Settings,
    /// The live settings, which it reloads while running. Name servers have none.
    pub live: Option<Settings>,
    /// A broker's or a controller's store.
    pub store: Option<PathBuf>,
    /// Whether the store is deleted when the member stops.
    pub ephemeral: bool,
}

impl Placement {
    /// Returns the path of the startup settings file.
    pub fn properties_file(&self) -> PathBuf {
        self.dir.join(format!("{}.properties", self.role.as_str()))
    }

    /// Returns the path of the live settings file.
    pub fn live_file(&self) -> PathBuf {
        self.dir.join("live.properties")
    }

    /// Returns the path of the log file.
    pub fn log_file(&self) -> PathBuf {
        self.dir.join("log")
    }

    /// Returns whether its readiness depends on other members, in which case a restart would not help.
    pub fn depends_on_others(&self) -> bool {
        self.role != Role::NameServer && self.broker_role != Some(BrokerRole::Master)
    }

    /// Returns whether it is a broker in a group with elected masters, whose address forwards to the current master.
    pub fn forwards(&self) -> bool {
        self.role == Role::Broker && is_controller_mode(&self.properties)
    }

    /// Returns the member's role for display: `name server`, `controller`, `proxy`, `gateway`, `master`, `slave`, or
    /// `broker` if masters are elected.
    pub fn role_label(&self) -> &'static str {
        match self.role {
            Role::NameServer => "name server",
            role => self.broker_role.map_or(role.as_str(), BrokerRole::as_str),
        }
    }
}

/// Returns the members that a new cluster would have, name servers first. Meant for display and tests: a real run also
/// depends on the state in the data directory.
///
/// # Errors
/// The manifest cannot run locally.
pub fn of_new_cluster(manifest: &Validated, data: &Path, offset: u16) -> anyhow::Result<Vec<Placement>> {
    let manifest = manifest.outside_kubernetes()?;
    let mut model = ClusterModel::new(manifest, PersistedState::default(), Timestamp::UNIX_EPOCH)
        .map_err(|Rejected(problems)| anyhow::anyhow!("{}", problems.join("; ")))?;
    model.converge(&ProbeResults::default(), Timestamp::UNIX_EPOCH);
    let layout = HostLayout {
        data: data.to_owned(),
        offset,
        stop_timeout: Duration::from_secs(30),
        frontends: BTreeMap::new(),
        exposure: None,
        archive: ArchivePaths::new(data, data, model.manifest().name()),
    };
    let placed = model.pods_in_order().into_iter().map(|pod| Ok(layout.place(&model, pod)?));
    placed.collect()
}

/// The host-specific parameters from which placements are computed.
#[derive(Debug, Clone)]
pub(crate) struct HostLayout {
    /// The data directory.
    pub(crate) data: PathBuf,
    /// Added to every port.
    pub(crate) offset: u16,
    /// How long a broker may take to stop.
    pub(crate) stop_timeout: Duration,
    /// The ports of proxies and gateways, by name.
    pub(crate) frontends: BTreeMap<String, Ports>,
    /// How other machines reach the cluster, if they do.
    pub(crate) exposure: Option<Exposure>,
    pub(crate) archive: ArchivePaths,
}

impl HostLayout {
    /// Returns the path of the token for the members' admin ports.
    pub(crate) fn token_file(&self, cluster: &str) -> PathBuf {
        self.data.join(format!("{cluster}-token"))
    }

    /// Returns the directory with the Secret that all members read.
    pub(crate) fn access_dir(&self, cluster: &str) -> PathBuf {
        self.data.join(format!("{cluster}-access"))
    }

    /// Returns the file that lists the topics, consumer groups and users that custom resources manage.
    pub(crate) fn owners_file(&self, cluster: &str) -> PathBuf {
        self.data.join(record_name(cluster)).join(OWNERS)
    }

    /// Computes the placement of a pod.
    ///
    /// # Errors
    /// A port would exceed 65535.
    pub(crate) fn place(&self, model: &ClusterModel, pod: &ObservedPod) -> Result<Placement, PortTooLarge> {
        let role = role(pod);
        let ports_of = |member: &str| self.ports(model, member);
        let slot = port_slot(model, &pod.name).unwrap_or(PortSlot::NameServer(u32::MAX));
        let ports = served(model, self.frontends.get(&pod.name).copied().unwrap_or(self.ports_at(slot)?));
        let name_servers = self.name_servers(model);
        let dir = self.member_dir(&pod.name);
        let local_config = LocalConfig {
            ports,
            exposure: self.exposure.as_ref(),
            name_servers: &name_servers,
            ports_of: &ports_of,
            dir: &dir,
            token_file: &self.token_file(model.manifest().name()),
            access_dir: &self.access_dir(model.manifest().name()),
            stop_timeout: self.stop_timeout,
        };
        let mut properties = static_settings(&model.static_settings(pod).unwrap_or_default(), &local_config);
        // The planner allows passwords without TLS only because it takes the gateway to be internal.
        let is_exposed = self.exposure.as_ref().is_some_and(|exposure| !exposure.bind.is_loopback());
        if is_exposed && !model.manifest().cluster().spec.gateway.config.contains_key(PLAIN_PASSWORDS) {
            properties.remove(PLAIN_PASSWORDS);
        }
        let mut live = model.live_settings(pod).map(|text| live_settings(&text, &local_config));
        live.iter_mut().for_each(|live| self.archive.localize(live, model.manifest()));
        let ephemeral = model.manifest().cluster().spec.brokers.storage.kind == StorageType::EmptyDir;
        let store = matches!(role, Role::Broker | Role::Controller).then(|| store(&dir, ephemeral));
        let (ordinal, broker_role) =
            (ordinal(pod), model.role_of(pod).filter(|_| !is_controller_mode(&properties)));
        let name = pod.name.clone();
        Ok(Placement { name, role, broker_role, ordinal, ports, dir, properties, live, store, ephemeral })
    }

    /// Returns the name servers' addresses, separated by `;`.
    pub(crate) fn name_servers(&self, model: &ClusterModel) -> String {
        let ordinals = 0..model.manifest().cluster().spec.name_servers.replicas.unsigned_abs();
        let known = ordinals.filter_map(|ordinal| self.ports(model, &model.names().name_server(ordinal)));
        known.map(|ports| ports.address(ports.remoting).to_string()).collect::<Vec<_>>().join(";")
    }

    /// Returns a member's ports, if it has any.
    pub(crate) fn ports(&self, model: &ClusterModel, member: &str) -> Option<Ports> {
        self.frontends.get(member).copied().or_else(|| self.ports_at(port_slot(model, member)?).ok())
    }

    /// Returns the ports of a slot.
    pub(crate) fn ports_at(&self, slot: PortSlot) -> Result<Ports, PortTooLarge> {
        let ports = ports(slot, self.offset)?;
        Ok(self.exposure.as_ref().map_or(ports, |exposure| exposed(slot, ports, exposure.bind)))
    }

    /// Returns a member's directory.
    pub(crate) fn member_dir(&self, member: &str) -> PathBuf {
        self.data.join(member)
    }
}

/// Returns the ports without the one that the manifest turns off. That stays assigned, because an edit can turn it on.
pub(crate) fn served(model: &ClusterModel, ports: Ports) -> Ports {
    let is_enabled = model.manifest().cluster().spec.proxy.remoting().enabled;
    Ports { proxy_remoting: ports.proxy_remoting.filter(|_| is_enabled), ..ports }
}

/// Returns the path of a member's store. Ephemeral and persistent stores have different names, so that a persistent one
/// is never deleted as ephemeral.
pub(crate) fn store(dir: &Path, ephemeral: bool) -> PathBuf {
    dir.join(if ephemeral { "ephemeral-store" } else { "store" })
}

fn port_slot(model: &ClusterModel, member: &str) -> Option<PortSlot> {
    let (names, ordinal) = (model.names(), ordinal_of(member)?);
    if member == names.name_server(ordinal) {
        Some(PortSlot::NameServer(ordinal))
    } else if member == names.controller(ordinal) {
        Some(PortSlot::Controller(ordinal))
    } else if member == format!("{}-{ordinal}", names.stateless(Stateless::Proxy)) {
        Some(PortSlot::Proxy(ordinal))
    } else if member == format!("{}-{ordinal}", names.stateless(Stateless::Gateway)) {
        Some(PortSlot::Gateway(ordinal))
    } else {
        model.persisted.port_slots.get(member).map(|place| PortSlot::Broker(*place))
    }
}
