//! The addresses that clients of a local cluster connect to, and the wait until name servers return them.

use std::time::Duration;

use client::{Connections, RequestError, namesrv};
use manifest::cluster::TlsMode;
use manifest::cluster::status::Endpoints;
use manifest::{Role, Validated};
use members::Caller;
use planner::names::INTERNAL;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use crate::exposure::{Exposure, NETWORK};
use crate::ports::Ports;

/// How long brokers may take to reload their settings and register. Shorter than the control socket's timeout.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Where clients connect. Several addresses of one kind are joined by `;`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Addresses {
    pub endpoints: Endpoints,
    /// The link that opens the console. It contains the key.
    pub console: Option<String>,
    /// A warning about mapped ports that the cluster does not have.
    pub unused_mappings: Option<String>,
}

impl Addresses {
    /// Returns the addresses of these servers, and of a console with this port and key.
    pub(crate) fn of(
        servers: &[(Role, Ports)],
        console: Option<(u16, &str)>,
        manifest: &Validated,
        exposure: Option<&Exposure>,
    ) -> Addresses {
        let mut listeners = manifest.cluster().spec.listeners.iter();
        let needs_tls =
            listeners.any(|listener| listener.name == INTERNAL && listener.tls.mode == TlsMode::Required);
        let address = |port: u16| match exposure {
            Some(exposure) => exposure.advertised(port),
            None => crate::ports::loopback(port).to_string(),
        };
        let of_role = |role| servers.iter().filter(move |(other, _)| *other == role).map(|(_, ports)| ports);
        let join = |role, port: &dyn Fn(&Ports) -> Option<u16>| {
            let all = Vec::from_iter(of_role(role).filter_map(port).map(address));
            (!all.is_empty()).then(|| all.join(";"))
        };
        let mut endpoints = Endpoints {
            name_servers: join(Role::NameServer, &|ports| Some(ports.advertised())),
            proxy: join(Role::Proxy, &|ports| Some(ports.remoting)),
            proxy_remoting: join(Role::Proxy, &|ports| ports.proxy_remoting),
            mqtt: join(Role::Gateway, &|ports| {
                Some(if needs_tls { ports.gateway?.mqtt_tls } else { ports.remoting })
            }),
            amqp: join(Role::Gateway, &|ports| {
                ports.gateway.map(|ports| if needs_tls { ports.amqp_tls } else { ports.amqp })
            }),
            ..Endpoints::default()
        };
        if let Some(exposure) = exposure {
            let network = of_role(Role::NameServer).filter_map(|ports| ports.listeners);
            let network = network.map(|ports| exposure.on_network(ports.network));
            endpoints.by_listener.insert(NETWORK.to_owned(), network.collect());
        }
        let reachable = servers.iter().filter(|(role, _)| *role != Role::Controller);
        let client_ports = reachable.flat_map(|(_, ports)| ports.for_clients());
        let mut client_ports = Vec::from_iter(client_ports.chain(console.map(|(port, _)| port)));
        client_ports.sort_unstable();
        Addresses {
            endpoints,
            console: console.map(|(port, key)| format!("http://{}/?key={key}", address(port))),
            unused_mappings: exposure.and_then(|exposure| exposure.unused_mappings(&client_ports)),
        }
    }

    /// Returns the name servers for other containers on the same network, if the cluster serves them.
    pub fn network_name_servers(&self) -> Option<String> {
        self.endpoints.by_listener.get(NETWORK).map(|addresses| addresses.join(";"))
    }
}

/// Waits until these name servers return the advertised address of every broker that they know.
///
/// # Errors
/// Returns the reason if that takes longer than [`REGISTRATION_TIMEOUT`].
pub(crate) async fn wait_until_registered(
    name_servers: &[Ports],
    exposure: &Exposure,
    caller: &Caller,
) -> Result<(), String> {
    let (connections, deadline) = (Connections::new(caller.options()), Instant::now() + REGISTRATION_TIMEOUT);
    for ports in name_servers {
        loop {
            let why = match outdated_broker(&connections, ports, exposure).await {
                Ok(None) => break,
                Ok(Some(broker)) => format!("a broker of {broker} has not registered its new address"),
                Err(error) => error.to_string(),
            };
            if Instant::now() >= deadline {
                return Err(format!("after {REGISTRATION_TIMEOUT:?}, {why}; see gantry status"));
            }
            sleep(POLL_INTERVAL).await;
        }
    }
    Ok(())
}

/// Returns a broker group for which this name server does not return the advertised addresses yet.
async fn outdated_broker(
    connections: &Connections,
    ports: &Ports,
    exposure: &Exposure,
) -> Result<Option<String>, RequestError> {
    let brokers = async |port| {
        let query = async |client| namesrv::cluster_info(&client).await;
        connections.call(&ports.address(port).to_string(), query).await.map(|info| info.broker_addr_table)
    };
    let (internal, advertised) = (brokers(ports.remoting).await?, brokers(ports.advertised()).await?);
    let wanted = |address: &str| Some(exposure.advertised(address.rsplit_once(':')?.1.parse().ok()?));
    let mut outdated = internal.into_iter().filter(|(name, group)| {
        let returned = |id| advertised.get(name)?.broker_addrs.get(id).cloned();
        group.broker_addrs.iter().any(|(id, address)| returned(id) != wanted(address))
    });
    Ok(outdated.next().map(|(name, _)| name))
}
