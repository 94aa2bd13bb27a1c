//! The port layout of a local cluster. The first members get RocketMQ's default ports, so that clients work with their
//! defaults.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// The first name server's port, RocketMQ's default.
const NAME_SERVER: u16 = 9876;
/// Distances from a name server's default port down to the ports of its other listeners; see `exposure.rs`.
const NETWORK_PORT_DISTANCE: u16 = 10;
const INTERNAL_PORT_DISTANCE: u16 = 20;
/// The health port of the first name server.
const NAME_SERVER_HEALTH: u16 = 9776;
/// The first controller's port. RocketMQ's default, 9878, is the third name server's here.
const CONTROLLER: u16 = 9678;
/// Distance between the ports of consecutive controllers.
const CONTROLLER_STEP: u32 = 10;
/// The first broker's port, RocketMQ's default.
const BROKER: u16 = 10911;
/// Distance between the ports of consecutive brokers, which leaves room for each broker's other ports.
const BROKER_STEP: u32 = 20;
/// The first proxy's port, RocketMQ's default.
const PROXY: u16 = 8081;
/// The first proxy's port for remoting clients, RocketMQ's default. Those of further proxies are below it.
const PROXY_REMOTING: u16 = 8080;
/// The first gateway's ports, the registered ones of MQTT and AMQP.
const MQTT: u16 = 1883;
const GATEWAY: GatewayPorts = GatewayPorts { mqtt_tls: 8883, amqp: 5672, amqp_tls: 5671 };
/// Distance from a proxy's or gateway's main port down to its health port.
const HEALTH_PORT_DISTANCE: u16 = 100;
/// The console's port.
pub(crate) const CONSOLE: u16 = 9875;

/// The largest offset: the largest cluster a manifest allows still fits below port 65536.
pub const MAX_OFFSET: u16 = 48_000;

/// A member's ports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Ports {
    /// The address that the member listens on. Unspecified means all.
    pub bind: IpAddr,
    /// The main client port. For a gateway, this is the MQTT port.
    pub remoting: u16,
    /// Probes and metrics.
    pub health: u16,
    /// The admin API, which the runner queries. Only brokers and controllers have one.
    pub admin: Option<u16>,
    /// Additional ports of a broker.
    pub broker: Option<BrokerPorts>,
    /// A proxy's port for remoting clients, if it serves them. Its main port is that for gRPC.
    pub proxy_remoting: Option<u16>,
    /// Additional ports of a gateway.
    pub gateway: Option<GatewayPorts>,
    /// Additional ports of a name server that serves other machines. `remoting` is then its internal listener.
    pub listeners: Option<ListenerPorts>,
}

/// The ports of a name server's additional listeners.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ListenerPorts {
    pub advertised: u16,
    pub network: u16,
}

/// The additional ports of a gateway.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GatewayPorts {
    pub mqtt_tls: u16,
    pub amqp: u16,
    pub amqp_tls: u16,
}

/// The additional ports of a broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BrokerPorts {
    /// RocketMQ's VIP channel port: the main port minus 2.
    pub fast: u16,
    /// The port for slaves, one above the main port. It is reserved on a slave too, which may become the master.
    pub ha: u16,
}

/// A member's kind and index, which determine its ports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PortSlot {
    NameServer(u32),
    Controller(u32),
    Broker(u32),
    Proxy(u32),
    Gateway(u32),
}

impl Ports {
    /// Returns the address at which processes on this machine reach one of the ports.
    pub fn address(&self, port: u16) -> SocketAddr {
        if self.bind.is_unspecified() { loopback(port) } else { SocketAddr::new(self.bind, port) }
    }

    /// Returns the main port of clients outside.
    pub(crate) fn advertised(&self) -> u16 {
        self.listeners.map_or(self.remoting, |ports| ports.advertised)
    }

    /// Returns the ports that a user may want to publish.
    pub(crate) fn for_clients(&self) -> impl Iterator<Item = u16> {
        let gateway = self.gateway.map(|ports| [ports.mqtt_tls, ports.amqp, ports.amqp_tls]);
        gateway.into_iter().flatten().chain([self.advertised()]).chain(self.proxy_remoting)
    }

    /// Returns the ports that must be free, each with its label.
    pub fn labeled(&self) -> impl Iterator<Item = (&'static str, u16)> {
        let broker_ports = self.broker.map(|ports| [("fast port", ports.fast), ("HA port", ports.ha)]);
        let gateway = self.gateway.map(|ports| {
            [("MQTT TLS port", ports.mqtt_tls), ("AMQP port", ports.amqp), ("AMQP TLS port", ports.amqp_tls)]
        });
        let listeners =
            self.listeners.map(|ports| [("port", ports.advertised), ("network port", ports.network)]);
        let first = [("port", self.remoting), ("health port", self.health)];
        first
            .into_iter()
            .chain(broker_ports.into_iter().flatten())
            .chain(gateway.into_iter().flatten())
            .chain(listeners.into_iter().flatten())
            .chain(self.proxy_remoting.map(|port| ("remoting port", port)))
            .chain(self.admin.map(|port| ("admin port", port)))
    }
}

/// Returns a member's ports; `offset` is added to every port.
///
/// # Errors
/// The port when the offset pushes it past 65535.
pub fn ports(slot: PortSlot, offset: u16) -> Result<Ports, PortTooLarge> {
    let port_at = |base: u16, index: u32| {
        let port = u32::from(base).saturating_add(index).saturating_add(u32::from(offset));
        u16::try_from(port).map_err(|_| PortTooLarge { port, offset })
    };
    let (main, health, index) = match slot {
        PortSlot::NameServer(number) => (NAME_SERVER, NAME_SERVER_HEALTH, number),
        PortSlot::Proxy(number) => (PROXY, PROXY - HEALTH_PORT_DISTANCE, number),
        PortSlot::Gateway(number) => (MQTT, MQTT - HEALTH_PORT_DISTANCE, number),
        PortSlot::Controller(number) => (CONTROLLER, CONTROLLER - 2, CONTROLLER_STEP.saturating_mul(number)),
        PortSlot::Broker(number) => (BROKER, BROKER + 3, BROKER_STEP.saturating_mul(number)),
    };
    let (remoting, health) = (port_at(main, index)?, port_at(health, index)?);
    let bind = Ipv4Addr::LOCALHOST.into();
    let mut ports = Ports {
        bind,
        remoting,
        health,
        admin: None,
        broker: None,
        proxy_remoting: None,
        gateway: None,
        listeners: None,
    };
    match slot {
        PortSlot::NameServer(_) => {}
        PortSlot::Proxy(_) => {
            ports.proxy_remoting = Some(port_at(PROXY_REMOTING, 0)?.saturating_sub(index as u16))
        }
        PortSlot::Gateway(_) => {
            ports.gateway = Some(GatewayPorts {
                mqtt_tls: port_at(GATEWAY.mqtt_tls, index)?,
                amqp: port_at(GATEWAY.amqp, index.saturating_mul(2))?,
                amqp_tls: port_at(GATEWAY.amqp_tls, index.saturating_mul(2))?,
            });
        }
        PortSlot::Controller(_) => ports.admin = Some(remoting - 1),
        PortSlot::Broker(_) => {
            ports.admin = Some(port_at(BROKER + 4, index)?);
            ports.broker = Some(BrokerPorts { fast: remoting - 2, ha: remoting + 1 });
        }
    }
    Ok(ports)
}

/// Returns a member's ports in a cluster that serves other machines on `bind`.
pub(crate) fn exposed(slot: PortSlot, ports: Ports, bind: IpAddr) -> Ports {
    match slot {
        // No client needs a controller, and Raft stores the addresses of its peers.
        PortSlot::Controller(_) => ports,
        PortSlot::NameServer(_) => {
            let listeners =
                ListenerPorts { advertised: ports.remoting, network: ports.remoting - NETWORK_PORT_DISTANCE };
            Ports {
                bind,
                remoting: ports.remoting - INTERNAL_PORT_DISTANCE,
                listeners: Some(listeners),
                ..ports
            }
        }
        PortSlot::Broker(_) | PortSlot::Proxy(_) | PortSlot::Gateway(_) => Ports { bind, ..ports },
    }
}

/// Returns the loopback address of a port.
pub fn loopback(port: u16) -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, port))
}

/// A port number above 65535.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("port {port} is past 65535; use a port offset smaller than {offset}, at most {MAX_OFFSET}")]
pub struct PortTooLarge {
    pub port: u32,
    pub offset: u16,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_get_rocketmqs_usual_ports_and_those_after_them() {
        let bind = Ipv4Addr::LOCALHOST.into();
        let name_server = |remoting, health| Ports {
            bind,
            remoting,
            health,
            admin: None,
            broker: None,
            proxy_remoting: None,
            gateway: None,
            listeners: None,
        };
        let broker = |fast, remoting, ha, health, admin| Ports {
            admin: Some(admin),
            broker: Some(BrokerPorts { fast, ha }),
            ..name_server(remoting, health)
        };
        let cases = [
            (PortSlot::NameServer(0), 0, name_server(9876, 9776)),
            (PortSlot::NameServer(8), 0, name_server(9884, 9784)),
            (PortSlot::Controller(4), 0, Ports { admin: Some(9717), ..name_server(9718, 9716) }),
            (PortSlot::Broker(0), 0, broker(10909, 10911, 10912, 10914, 10915)),
            (PortSlot::Broker(1), 0, broker(10929, 10931, 10932, 10934, 10935)),
            (PortSlot::Broker(7), 0, broker(11049, 11051, 11052, 11054, 11055)),
            (PortSlot::Broker(0), 1000, broker(11909, 11911, 11912, 11914, 11915)),
        ];
        for (slot, offset, expected) in cases {
            assert_eq!(ports(slot, offset), Ok(expected), "{slot:?}");
        }
    }

    #[test]
    fn the_largest_cluster_at_the_largest_offset_has_ports() {
        assert!(ports(PortSlot::Broker(64 * 5 - 1), MAX_OFFSET).is_ok());
    }

    #[test]
    fn port_above_65535_is_rejected_with_a_remedy() {
        let error = ports(PortSlot::Broker(0), 60_000).unwrap_err();
        assert_eq!(
            error.to_string(),
            "port 70911 is past 65535; use a port offset smaller than 60000, at most 48000"
        );
    }
}
