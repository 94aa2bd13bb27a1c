//! Computes a local member's directory, ports and settings files. Does no I/O.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use manifest::cluster::{Stateless, StorageType};
use manifest::{BrokerRole, Role, Validated};
use members::Answers;
use planner::Timestamp;
use planner::facts::PodFacts;
use planner::names::ordinal_of;

use crate::ports::{PortTooLarge, Ports, Seat, loopback, ports};
use crate::settings::{Settings, Whereabouts, is_controlled, live_settings, static_settings};
use crate::world::{Kept, Refused, World, ordinal, role};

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
    pub folder: PathBuf,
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
        self.folder.join(format!("{}.properties", self.role.as_str()))
    }

    /// Returns the path of the live settings file.
    pub fn live_file(&self) -> PathBuf {
        self.folder.join("live.properties")
    }

    /// Returns the path of the log file.
    pub fn log_file(&self) -> PathBuf {
        self.folder.join("log")
    }

    /// Returns whether its readiness depends on other members, in which case a restart would not help.
    pub fn depends_on_others(&self) -> bool {
        self.role != Role::NameServer && self.broker_role != Some(BrokerRole::Master)
    }

    /// Returns whether it is a broker in a group with elected masters, whose address forwards to the current master.
    pub fn forwards(&self) -> bool {
        self.role == Role::Broker && is_controlled(&self.properties)
    }

    /// Returns the member's role for display: `name server`, `controller`, `proxy`, `gateway`, `master`, `slave`, or
    /// `broker` if masters are elected.
    pub fn duty(&self) -> &'static str {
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
    let manifest = manifest.elsewhere()?;
    let mut world = World::new(manifest, Kept::default(), Timestamp::UNIX_EPOCH)
        .map_err(|Refused(problems)| anyhow::anyhow!("{}", problems.join("; ")))?;
    world.settle(&Answers::default(), Timestamp::UNIX_EPOCH);
    let site = Site {
        data: data.to_owned(),
        offset,
        stops_within: Duration::from_secs(30),
        frontends: BTreeMap::new(),
    };
    let placed = world.pods_in_order().into_iter().map(|pod| Ok(site.place(&world, pod)?));
    placed.collect()
}

/// The host-specific parameters from which placements are computed.
#[derive(Debug, Clone)]
pub(crate) struct Site {
    /// The data directory.
    pub(crate) data: PathBuf,
    /// Added to every port.
    pub(crate) offset: u16,
    /// How long a broker may take to stop.
    pub(crate) stops_within: Duration,
    /// The ports of proxies and gateways, by name.
    pub(crate) frontends: BTreeMap<String, Ports>,
}

impl Site {
    /// Returns the path of the token for the members' admin ports.
    pub(crate) fn token_file(&self, cluster: &str) -> PathBuf {
        self.data.join(format!("{cluster}-token"))
    }

    /// Returns the directory with the Secret that all members read.
    pub(crate) fn access_folder(&self, cluster: &str) -> PathBuf {
        self.data.join(format!("{cluster}-access"))
    }

    /// Computes the placement of a pod.
    ///
    /// # Errors
    /// A port would exceed 65535.
    pub(crate) fn place(&self, world: &World, pod: &PodFacts) -> Result<Placement, PortTooLarge> {
        let role = role(pod);
        let ports_of = |member: &str| self.ports(world, member);
        let seat = seat(world, &pod.name).unwrap_or(Seat::NameServer(u32::MAX));
        let ports = self.frontends.get(&pod.name).copied().unwrap_or(ports(seat, self.offset)?);
        let name_servers = self.name_servers(world);
        let folder = self.folder(&pod.name);
        let whereabouts = Whereabouts {
            ports,
            name_servers: &name_servers,
            ports_of: &ports_of,
            folder: &folder,
            token_file: &self.token_file(world.manifest().name()),
            access_folder: &self.access_folder(world.manifest().name()),
            stops_within: self.stops_within,
        };
        let properties = static_settings(&world.static_settings(pod).unwrap_or_default(), &whereabouts);
        let live = world.live_settings(pod).map(|text| live_settings(&text, &whereabouts));
        let ephemeral = world.manifest().cluster().spec.brokers.storage.kind == StorageType::EmptyDir;
        let store = matches!(role, Role::Broker | Role::Controller).then(|| store(&folder, ephemeral));
        let (ordinal, broker_role) =
            (ordinal(pod), world.role_of(pod).filter(|_| !is_controlled(&properties)));
        let name = pod.name.clone();
        Ok(Placement { name, role, broker_role, ordinal, ports, folder, properties, live, store, ephemeral })
    }

    /// Returns the name servers' addresses, separated by `;`.
    pub(crate) fn name_servers(&self, world: &World) -> String {
        let ordinals = 0..world.manifest().cluster().spec.name_servers.replicas.unsigned_abs();
        let known = ordinals.filter_map(|ordinal| self.ports(world, &world.names().name_server(ordinal)));
        known.map(|ports| loopback(ports.remoting).to_string()).collect::<Vec<_>>().join(";")
    }

    /// Returns a member's ports, if it has any.
    pub(crate) fn ports(&self, world: &World, member: &str) -> Option<Ports> {
        self.frontends.get(member).copied().or_else(|| ports(seat(world, member)?, self.offset).ok())
    }

    /// Returns a member's directory.
    pub(crate) fn folder(&self, member: &str) -> PathBuf {
        self.data.join(member)
    }
}

/// Returns the path of a member's store. Ephemeral and persistent stores have different names, so that a persistent one
/// is never deleted as ephemeral.
pub(crate) fn store(folder: &Path, ephemeral: bool) -> PathBuf {
    folder.join(if ephemeral { "ephemeral-store" } else { "store" })
}

fn seat(world: &World, member: &str) -> Option<Seat> {
    let (names, ordinal) = (world.names(), ordinal_of(member)?);
    if member == names.name_server(ordinal) {
        Some(Seat::NameServer(ordinal))
    } else if member == names.controller(ordinal) {
        Some(Seat::Controller(ordinal))
    } else if member == format!("{}-{ordinal}", names.stateless(Stateless::Proxy)) {
        Some(Seat::Proxy(ordinal))
    } else if member == format!("{}-{ordinal}", names.stateless(Stateless::Gateway)) {
        Some(Seat::Gateway(ordinal))
    } else {
        world.kept.places.get(member).map(|place| Seat::Broker(*place))
    }
}
