//! A member on this machine, pure: its folder, its ports and its files of settings.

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

/// A member with its place on this machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Placement {
    /// `<cluster>-namesrv-<ordinal>`, `<cluster>-controller-<ordinal>` or `<cluster>-broker-<group>-<ordinal>`.
    pub name: String,
    pub role: Role,
    /// What a broker is in its group, where that is fixed.
    pub broker_role: Option<BrokerRole>,
    /// The place in its group, or among the name servers or controllers, from 0.
    pub ordinal: u32,
    pub ports: Ports,
    /// Everything the member writes is below it.
    pub folder: PathBuf,
    /// The settings it starts with.
    pub properties: Settings,
    /// The settings it takes over while it runs; name servers have none.
    pub live: Option<Settings>,
    /// A broker's or a controller's store.
    pub store: Option<PathBuf>,
    /// Whether the store goes with the member.
    pub ephemeral: bool,
}

impl Placement {
    /// Returns the file its settings are written to.
    pub fn properties_file(&self) -> PathBuf {
        self.folder.join(format!("{}.properties", self.role.as_str()))
    }

    /// Returns the file with the settings it takes over while it runs.
    pub fn live_file(&self) -> PathBuf {
        self.folder.join("live.properties")
    }

    /// Returns the file its log lines are appended to.
    pub fn log_file(&self) -> PathBuf {
        self.folder.join("log")
    }

    /// Whether it takes other members to make it ready, so that starting it again would not help.
    pub fn depends_on_others(&self) -> bool {
        self.role != Role::NameServer && self.broker_role != Some(BrokerRole::Master)
    }

    /// Whether it is a broker of a group with elected masters: its address leads to the master, whoever that is.
    pub fn forwards(&self) -> bool {
        self.role == Role::Broker && is_controlled(&self.properties)
    }

    /// Returns what the member is in its cluster, for people: `name server`, `controller`, `proxy`, `gateway`, `master`, `slave`, or `broker`
    /// where masters are elected.
    pub fn duty(&self) -> &'static str {
        match self.role {
            Role::NameServer => "name server",
            role => self.broker_role.map_or(role.as_str(), BrokerRole::as_str),
        }
    }
}

/// Returns the members of a new cluster, name servers first, as they would be below the data folder. For people and
/// tests: what runs follows from what the folder holds.
///
/// # Errors
/// The manifest cannot be a cluster here, in words.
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

/// Where members are put.
#[derive(Debug, Clone)]
pub(crate) struct Site {
    /// The data folder.
    pub(crate) data: PathBuf,
    /// Added to every port.
    pub(crate) offset: u16,
    /// How long a broker may take to stop.
    pub(crate) stops_within: Duration,
    /// The ports of proxies and gateways, by name.
    pub(crate) frontends: BTreeMap<String, Ports>,
}

impl Site {
    /// Returns where the word is kept that opens the admin ports of a cluster's members.
    pub(crate) fn token_file(&self, cluster: &str) -> PathBuf {
        self.data.join(format!("{cluster}-token"))
    }

    /// Returns the folder with the Secret that all members read.
    pub(crate) fn access_folder(&self, cluster: &str) -> PathBuf {
        self.data.join(format!("{cluster}-access"))
    }

    /// Returns what a member is on this machine.
    ///
    /// # Errors
    /// A port past 65535.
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

    /// Returns the name servers' addresses, as clients take them.
    pub(crate) fn name_servers(&self, world: &World) -> String {
        let ordinals = 0..world.manifest().cluster().spec.name_servers.replicas.unsigned_abs();
        let known = ordinals.filter_map(|ordinal| self.ports(world, &world.names().name_server(ordinal)));
        known.map(|ports| loopback(ports.remoting).to_string()).collect::<Vec<_>>().join(";")
    }

    /// Returns a member's ports, if it has any.
    pub(crate) fn ports(&self, world: &World, member: &str) -> Option<Ports> {
        self.frontends.get(member).copied().or_else(|| ports(seat(world, member)?, self.offset).ok())
    }

    /// Returns a member's folder.
    pub(crate) fn folder(&self, member: &str) -> PathBuf {
        self.data.join(member)
    }
}

/// Returns where a member's store is. Another name than the kept one's: nothing that is kept is ever removed as what goes
/// with the member.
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
