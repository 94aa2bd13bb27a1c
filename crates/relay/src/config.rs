//! The settings of a relay. They list no brokers, so scaling does not restart relays.

use std::net::IpAddr;
use std::time::Duration;

/// The settings of a relay.
pub struct Config {
    /// Returns where the broker with a group index and an ordinal would be. It need not exist.
    pub locate: Box<dyn Fn(u32, u32) -> Location + Send + Sync>,
    /// The relay serves the broker groups below this index.
    pub groups: u32,
    pub bind_address: IpAddr,
    /// The first of the ports for clients; see [`settings::relay_ports`].
    pub first_port: u16,
    /// The port for probes and metrics, or 0 for none.
    pub health_port: u16,
    pub max_connections: usize,
    /// How long a stopping relay still accepts connections, until Services have dropped it.
    pub shutdown_delay: Duration,
}

/// Where a broker is.
#[derive(Debug, Clone)]
pub struct Location {
    /// The `host:port` of its `listenPort`. Its TLS-only port is the one below.
    pub address: String,
    /// The `podName` that the broker at this address must have.
    pub pod: String,
    /// A host name that exists if the broker does. Without one, its broker group is found by its first client.
    pub service: Option<String>,
}
