//! How clients on other machines, or outside a container, reach a local cluster. Does no I/O.
//!
//! Remoting clients get broker addresses from a name server, and nothing in a request tells through which address the
//! client came. So, as on Kubernetes, each kind of client has a listener with its own name server port:
//!
//! | Listener | First port | Brokers' addresses | For |
//! |---|---|---|---|
//! | `advertised` | 9876 | the advertised host, with mapped ports | clients outside |
//! | `network` | 9866 | this machine's IP address | other containers on the same network |
//! | `internal` | 9856 | loopback, or the bound address | the cluster's own servers, and commands on this machine |

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

use daemon::addresses;
use serde::{Deserialize, Serialize};

pub(crate) const ADVERTISED: &str = "advertised";
pub(crate) const NETWORK: &str = "network";

/// The addresses of a cluster that serves more than this machine's loopback interface.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Exposure {
    /// The address that servers listen on. Unspecified means all.
    pub bind: IpAddr,
    /// The address at which the neighbours on this machine's network reach it.
    pub own: IpAddr,
    pub host: Host,
    pub mapped_ports: MappedPorts,
}

impl Exposure {
    /// Returns the address at which clients outside reach a port.
    pub(crate) fn advertised(&self, port: u16) -> String {
        self.host.0.with_port(*self.mapped_ports.0.get(&port).unwrap_or(&port))
    }

    /// Returns the address at which neighbours reach a port.
    pub(crate) fn on_network(&self, port: u16) -> String {
        SocketAddr::new(self.own, port).to_string()
    }

    /// Returns a warning if a mapping has a port that is not among `client_ports`. It is not an error, because an edit
    /// of the manifest may add the port.
    pub(crate) fn unused_mappings(&self, client_ports: &[u16]) -> Option<String> {
        let unused = self.mapped_ports.0.iter().filter(|(inside, _)| !client_ports.contains(inside));
        let unused = Vec::from_iter(unused.map(|(inside, outside)| format!("{outside}:{inside}")));
        let ports = Vec::from_iter(client_ports.iter().map(u16::to_string));
        (!unused.is_empty()).then(|| {
            format!(
                "--mapped-ports {}: not used; the order is OUTSIDE:INSIDE, and the ports inside are {}",
                unused.join(","),
                ports.join(", ")
            )
        })
    }
}

/// A host name or an IP address that clients can connect to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Host(addresses::Host);

impl Host {
    /// Returns whether it names the client's own machine.
    pub fn is_loopback(&self) -> bool {
        self.0.is_loopback()
    }
}

impl From<IpAddr> for Host {
    fn from(ip: IpAddr) -> Host {
        Host(addresses::Host::Ip(ip))
    }
}

impl FromStr for Host {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Host, Self::Err> {
        let text = text.trim();
        let has_port = text.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
        match parse_ip(text).map(addresses::Host::Ip).or_else(|| addresses::Host::parse(text)) {
            Some(addresses::Host::Ip(ip)) if ip.is_unspecified() => {
                Err("clients cannot connect to this address; give the host that they use, such as localhost")
            }
            Some(host) => Ok(Host(host)),
            None if has_port => Err("give the host alone, and the ports as --mapped-ports OUTSIDE:INSIDE"),
            None => Err("must be a host name or an IP address, such as localhost"),
        }
    }
}

impl TryFrom<String> for Host {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Host, Self::Error> {
        text.parse()
    }
}

impl From<Host> for String {
    fn from(host: Host) -> String {
        host.0.to_string()
    }
}

/// Parses an IP address, with or without brackets.
pub fn parse_ip(text: &str) -> Option<IpAddr> {
    text.strip_prefix('[').and_then(|ip| ip.strip_suffix(']')).unwrap_or(text).parse().ok()
}

/// The port outside for each port inside that has another number there.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MappedPorts(BTreeMap<u16, u16>);

impl FromStr for MappedPorts {
    type Err = String;

    /// Parses `OUTSIDE:INSIDE` pairs, in the order of `docker run --publish`, separated by commas or spaces.
    fn from_str(text: &str) -> Result<MappedPorts, String> {
        let mut ports = BTreeMap::new();
        for pair in text.split(|letter: char| letter == ',' || letter.is_whitespace()) {
            if pair.is_empty() {
                continue;
            }
            let port = |text: &str| text.parse::<u16>().ok().filter(|port| *port > 0);
            let parsed = pair.strip_suffix("/tcp").unwrap_or(pair).split_once(':');
            let Some((Some(outside), Some(inside))) = parsed.map(|(a, b)| (port(a), port(b))) else {
                return Err(format!("{pair:?} is not OUTSIDE:INSIDE, such as 20911:10911"));
            };
            if ports.insert(inside, outside).is_some_and(|other| other != outside) {
                return Err(format!("port {inside} is mapped twice; give the mapping that clients use"));
            }
        }
        Ok(MappedPorts(ports))
    }
}

/// A change of the advertised addresses of a running cluster. What is absent stays as it is.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Advertise {
    pub host: Option<Host>,
    pub mapped_ports: Option<MappedPorts>,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn exposure(host: &str, mapped_ports: &str) -> Exposure {
        let (bind, own) = ("0.0.0.0".parse().unwrap(), "172.17.0.2".parse().unwrap());
        Exposure { bind, own, host: host.parse().unwrap(), mapped_ports: mapped_ports.parse().unwrap() }
    }

    #[test]
    fn only_advertised_addresses_have_mapped_ports() {
        let mapped = exposure(" localhost ", "20911:10911/tcp, 19876:9876,");
        assert_eq!(
            [10911, 10931].map(|port| mapped.advertised(port)),
            ["localhost:20911", "localhost:10931"]
        );
        assert_eq!(mapped.on_network(10911), "172.17.0.2:10911");
        assert_eq!(["::1", "[::1]"].map(|host| exposure(host, "").advertised(1)), ["[::1]:1"; 2]);
    }

    #[test]
    fn invalid_hosts_and_mappings_are_rejected_with_a_remedy() {
        for (host, remedy) in [
            ("0.0.0.0", "give the host that they use"),
            ("localhost:9876", "--mapped-ports"),
            ("a,b=c", "must be a host name"),
            ("192.168.1", "must be a host name"),
            ("", "must be a host name"),
        ] {
            assert!(host.parse::<Host>().unwrap_err().contains(remedy), "{host}");
        }
        for (ports, error) in [
            ("10911", "\"10911\" is not OUTSIDE:INSIDE"),
            (":10911", "\":10911\" is not OUTSIDE:INSIDE"),
            ("0:10911", "\"0:10911\" is not OUTSIDE:INSIDE"),
            ("1:10911,2:10911", "port 10911 is mapped twice"),
        ] {
            assert!(ports.parse::<MappedPorts>().unwrap_err().starts_with(error), "{ports}");
        }
    }

    #[test]
    fn a_reversed_mapping_is_reported() {
        assert_eq!(exposure("h", "20911:10911").unused_mappings(&[9876, 10911]), None);
        assert_eq!(
            exposure("h", "10911:20911").unused_mappings(&[9876, 10911]).unwrap(),
            "--mapped-ports 10911:20911: not used; the order is OUTSIDE:INSIDE, and the ports inside are 9876, 10911"
        );
    }
}
