//! The settings that the proxy and the gateway share, as typed values. Defaults, ranges and descriptions are in
//! [`settings::frontend`].

use std::net::IpAddr;
use std::time::Duration;

use daemon::logs::LogFormat;
use daemon::memory;
use daemon::startup::{Startup, cpus_up_to};
use remoting::Networks;
use remoting::networks::ParseNetworksError;
use settings::{Binding, Custom, Reader, config_struct, frontend as key, unprinted};

config_struct! {
    /// The shared settings. The `Config` types of the proxy and the gateway dereference to it.
    #[derive(Debug, Clone, PartialEq)]
    pub struct Config {
        pub name_servers: Vec<String> =
            Custom { read: name_servers, print: |list| key::namesrvAddr.print(&list.join(";")) },
        pub bind_address: IpAddr = key::bindAddress,
        pub dead_peer_timeout: Duration = key::deadPeerTimeoutSeconds,
        pub log_format: LogFormat = key::logFormat.variants(LogFormat::ALL),
        pub log_level: String = key::logLevel,
        pub worker_threads: usize = key::workerThreads.with_default(cpus_up_to(key::workerThreads.default)),
        pub proxy_protocol_from: Networks = key::proxyProtocolFrom
            .parsed(ParseNetworksError, |text| text.parse().ok(), Networks::to_string)
            .or(Networks::private),
        pub max_message_size: usize = key::maxMessageSize,
        pub max_buffered_bytes: usize = key::maxBufferedBytes.within(memory::BUFFERS, memory::available()),
        pub health_port: u16 = key::healthPort,
        pub max_connections: usize = key::maxConnections,
        pub max_cached_names: usize = key::maxCachedNames,
        pub metadata_refresh: Duration = key::metadataRefreshMillis,
        pub shutdown_delay: Duration = key::shutdownDelayMillis,
        pub shutdown_timeout: Duration = key::shutdownTimeoutMillis,
        /// `tls.*`, as for brokers.
        pub tls: daemon::tls::Config = unprinted(daemon::tls::Config::read),
        /// `aclMode`, `innerUserFile` and the like, as for brokers.
        pub access: daemon::access::Settings = unprinted(daemon::access::Settings::read),
    }
}

impl Config {
    /// Returns the settings that `main` needs.
    pub fn startup(&self) -> Startup {
        Startup {
            log_format: self.log_format,
            log_level: self.log_level.clone(),
            worker_threads: Some(self.worker_threads),
        }
    }

    /// Returns the settings of access control and TLS, which `FIELDS` does not print.
    pub fn security_properties(&self) -> Vec<(String, String)> {
        [settings::owned(self.access.to_properties()), self.tls.to_properties()].concat()
    }
}

fn name_servers(read: &mut Reader<'_>) -> Vec<String> {
    let text: String = key::namesrvAddr.read(read);
    let list: Vec<_> =
        text.split(';').map(str::trim).filter(|addr| !addr.is_empty()).map(str::to_owned).collect();
    let has_port = |addr: &String| addr.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    if list.is_empty() || !list.iter().all(has_port) {
        read.reject("namesrvAddr", "host:port, several separated by ;");
    }
    list
}
