//! The addresses of a local cluster: the flags that choose them, and their output.

use std::net::{IpAddr, Ipv4Addr};

use clap::Args;
use local::exposure::{Exposure, Host, MappedPorts, parse_ip};
use local::{Addresses, variables};
use serde_json::{Value, json};

use crate::exit::{CANNOT_START, Failure};

/// An address for documentation. The route to it is the default route; nothing is sent to it.
const ANY_REMOTE_ADDRESS: &str = "192.0.2.1:9";

#[derive(Args)]
#[group(skip)]
pub struct Arguments {
    /// The IP address to listen on; 0.0.0.0 is all. The built-in quickstart listens only on loopback
    #[arg(long, value_name = "ADDRESS", env = variables::BIND, hide_env_values = true, default_value = "127.0.0.1", value_parser = parse_bind)]
    bind: IpAddr,
    /// The host name or IP address that clients are told to connect to [default: the address of --bind, or this machine's]
    #[arg(long, value_name = "HOST", env = variables::ADVERTISE, hide_env_values = true)]
    advertise: Option<Host>,
    /// Ports that have another number outside, as in docker run --publish, separated by commas
    #[arg(long, value_name = "OUTSIDE:INSIDE", env = variables::MAPPED_PORTS, hide_env_values = true)]
    mapped_ports: Option<MappedPorts>,
}

impl Arguments {
    /// Returns how other machines reach the cluster, or `None` if it serves only the loopback interface.
    pub async fn exposure(&self) -> Option<Exposure> {
        if self.bind == Ipv4Addr::LOCALHOST && self.advertise.is_none() && self.mapped_ports.is_none() {
            return None;
        }
        let own = if self.bind.is_unspecified() { own_address().await } else { self.bind };
        Some(Exposure {
            bind: self.bind,
            own,
            host: self.advertise.clone().unwrap_or(own.into()),
            mapped_ports: self.mapped_ports.clone().unwrap_or_default(),
        })
    }

    /// Checks that the built-in quickstart, which has no access control, is out of reach of other machines.
    pub fn check_for_quickstart(&self) -> anyhow::Result<()> {
        let is_in_image =
            std::env::var_os(variables::IN_DEVELOPMENT_IMAGE).is_some_and(|value| value == "true");
        if self.bind.is_loopback() || is_in_image {
            return Ok(());
        }

        let text = format!(
            "--bind {}: the built-in quickstart has no access control, so it listens only on loopback; run a \
             manifest instead, as in gantry up FILE --bind {0}",
            self.bind
        );
        Err(Failure::with_status(CANNOT_START, text))
    }

    /// Returns a warning if clients are sent to an address on which nothing listens, unless a tunnel forwards it.
    pub fn warning(&self) -> Option<String> {
        let host = self.advertise.clone().filter(|host| self.bind.is_loopback() && !host.is_loopback())?;
        let (host, bind) = (String::from(host), self.bind);
        Some(format!(
            "clients are sent to {host}, but the cluster listens only on {bind}; add --bind 0.0.0.0"
        ))
    }
}

fn parse_bind(text: &str) -> Result<IpAddr, &'static str> {
    match (text.trim(), parse_ip(text.trim())) {
        ("localhost", _) => Ok(Ipv4Addr::LOCALHOST.into()),
        // Servers listen on IPv6 too when they are given 0.0.0.0.
        (_, Some(ip)) if ip.is_unspecified() => Ok(Ipv4Addr::UNSPECIFIED.into()),
        (_, Some(ip)) => Ok(ip),
        (_, None) => {
            Err("must be an IP address without a port, such as 0.0.0.0; --advertise takes a host name")
        }
    }
}

/// Returns this machine's address on the default route, or else the address of its host name, which a container on an
/// internal network has.
async fn own_address() -> IpAddr {
    let by_name = daemon::addresses::host_name().map(|name| format!("{name}:9"));
    for target in [ANY_REMOTE_ADDRESS].into_iter().chain(by_name.as_deref()) {
        if let Ok(ip) = daemon::addresses::local_ip_for(target).await {
            return ip;
        }
    }
    Ipv4Addr::LOCALHOST.into()
}

/// Returns one line for each kind of client.
pub fn text(addresses: &Addresses) -> String {
    let endpoints = &addresses.endpoints;
    let network = addresses.network_name_servers();
    let lines = [
        ("Name server", &endpoints.name_servers),
        ("Name server for other containers", &network),
        ("Proxy for gRPC clients", &endpoints.proxy),
        ("Proxy for Java remoting clients", &endpoints.proxy_remoting),
        ("Gateway for MQTT clients", &endpoints.mqtt),
        ("Gateway for AMQP and JMS clients", &endpoints.amqp),
        ("Console", &addresses.console),
    ];
    let lines = lines.iter().filter_map(|(what, address)| Some(format!("{what}: {}", address.as_ref()?)));
    Vec::from_iter(lines).join("\n")
}

pub fn json(addresses: &Addresses) -> Value {
    let endpoints = &addresses.endpoints;
    let mut json = json!({
        "name_server": endpoints.name_servers, "proxy": endpoints.proxy, "mqtt": endpoints.mqtt, "amqp": endpoints.amqp,
        "proxy_remoting": endpoints.proxy_remoting, "console": addresses.console,
    });
    if let Some(network) = addresses.network_name_servers() {
        json["network_name_server"] = json!(network);
    }
    json
}
