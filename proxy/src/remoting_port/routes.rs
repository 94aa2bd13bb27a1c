//! Route queries: asks the name servers, and replaces the brokers' addresses with the proxy's.
//!
//! Routes are not cached. Scaling and the moves of ordered keys rely on how old a client's route can be.

use std::fmt;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use daemon::addresses::Host;
use protocol::bodies::route::TopicRouteData;
use protocol::frame::OwnedFrame;
use protocol::requests::GetRouteInfo;
use tokio::time::timeout;

use super::classify::MAX_NAME_BYTES;
use super::failure::Failure;
use super::{MAX_ROUTE_QUERIES, RemotingPort};
use crate::Config;
use crate::error::Code;

/// Clients wait 3 s, and then close the connection, which also carries their requests to brokers. After an error they
/// keep their last route.
const NAME_SERVER_TIMEOUT: Duration = Duration::from_millis(2_500);

/// The value of `remotingAccessAddr`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdvertisedAddress {
    host: Host,
    port: Option<u16>,
}

impl AdvertisedAddress {
    /// Parses `host` or `host:port`. An IPv6 address needs brackets only before a port.
    pub fn parse(text: &str) -> Option<AdvertisedAddress> {
        let host = |text: &str| {
            let bare = text.strip_prefix('[').and_then(|text| text.strip_suffix(']')).unwrap_or(text);
            Host::parse(bare).filter(|host| !matches!(host, Host::Ip(ip) if ip.is_unspecified()))
        };
        if let Some(host) = host(text) {
            return Some(AdvertisedAddress { host, port: None });
        }

        let (name, port) = text.rsplit_once(':')?;
        Some(AdvertisedAddress { host: host(name)?, port: Some(port.parse().ok().filter(|port| *port > 0)?) })
    }
}

impl fmt::Display for AdvertisedAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.port {
            Some(port) => f.write_str(&self.host.with_port(port)),
            None => self.host.fmt(f),
        }
    }
}

/// Returns the address that routes contain for a client that has connected to `local`.
pub fn advertised(config: &Config, local: SocketAddr) -> String {
    let Some(AdvertisedAddress { host, port }) = &config.remoting_address else { return local.to_string() };

    // A configured loopback address is that of a forwarded port with another number.
    if config.remoting_port_forward && local.ip().is_loopback() && !host.is_loopback() {
        return SocketAddr::from((Ipv4Addr::LOCALHOST, local.port())).to_string();
    }
    host.with_port(port.unwrap_or(local.port()))
}

/// Asks the name servers for the route of `topic`, in the zone that `request` names.
pub async fn query(
    port: &Arc<RemotingPort>,
    topic: &str,
    request: &OwnedFrame,
) -> Result<TopicRouteData, Failure> {
    let fields = request.view().header.ext;
    let query = GetRouteInfo {
        topic: topic.into(),
        accept_standard_json_only: true,
        zone_mode: fields.get("__ZONE_MODE"),
        zone_name: fields.get("__ZONE_NAME"),
    };
    let mut names = [&query.zone_mode, &query.zone_name].into_iter().flatten().chain([&query.topic]);
    if names.any(|name| name.len() > MAX_NAME_BYTES) {
        return Err(Failure::Malformed(format!("a topic or zone has more than {MAX_NAME_BYTES} bytes")));
    }

    let busy = |_| Failure::Busy { what: "route queries in progress", limit: MAX_ROUTE_QUERIES };
    let _permit = port.route_queries.try_acquire(1).map_err(busy)?;

    match timeout(NAME_SERVER_TIMEOUT, port.proxy.cluster.route(&query)).await {
        Ok(Ok(route)) => Ok(route),
        Ok(Err(error)) if error.code == Code::TopicNotFound => Err(Failure::UnknownTopic(error.message)),
        Ok(Err(error)) => Err(Failure::NoRoute(error.message)),
        Err(_) => Err(Failure::NoRoute(format!("no response within {NAME_SERVER_TIMEOUT:?}"))),
    }
}

/// Leaves each broker group one member, at `address`. It keeps the lowest id, so that producers still avoid a group
/// without a master.
pub fn rewrite(route: &mut TopicRouteData, address: &str) {
    for group in &mut route.broker_datas {
        let lowest = group.broker_addrs.keys().next();
        group.broker_addrs = lowest.map(|id| (*id, address.to_owned())).into_iter().collect();
    }
    route.filter_server_table.clear();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn routes_have_the_configured_address_unless_the_port_is_forwarded() {
        for (configured, port_forward, local, expected) in [
            ("", false, "10.0.0.7:8080", "10.0.0.7:8080"),
            ("mq.example.com", false, "10.0.0.7:8080", "mq.example.com:8080"),
            ("mq.example.com:443", false, "127.0.0.1:8080", "mq.example.com:443"),
            ("mq.example.com:443", true, "10.0.0.7:8080", "mq.example.com:443"),
            ("mq.example.com:443", true, "[::1]:8080", "127.0.0.1:8080"),
            ("localhost:18080", true, "127.0.0.1:8080", "localhost:18080"),
            ("fd00::1", false, "10.0.0.7:8080", "[fd00::1]:8080"),
            ("[fd00::1]:443", false, "10.0.0.7:8080", "[fd00::1]:443"),
        ] {
            let config = Config {
                remoting_address: AdvertisedAddress::parse(configured),
                remoting_port_forward: port_forward,
                ..crate::config::tests::defaults()
            };
            assert_eq!(advertised(&config, local.parse().unwrap()), expected, "{configured} at {local}");
        }
    }

    #[test]
    fn address_that_no_client_can_use_is_rejected() {
        for text in ["0.0.0.0:8080", "mq.example.com:0", "mq.example.com:http", "tcp://mq:8080", "a:1;b:1"] {
            assert_eq!(AdvertisedAddress::parse(text), None, "{text}");
        }
    }
}
