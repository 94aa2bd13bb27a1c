//! The settings of a proxy as typed values. Defaults, ranges and descriptions are in [`settings::proxy`].

use std::ops::Deref;
use std::time::Duration;

use daemon::config::Unit::Milliseconds;
use daemon::config::{ConfigErrors, Reader, UnknownKey};
use daemon::logs::{LOG_FORMATS, LogFormat};
use remoting::Networks;
use remoting::networks::NotNetworks;

/// All settings. Only the files of `tls` and `access` are read again while the proxy runs.
#[derive(Debug, Clone, PartialEq)]
pub struct Config {
    /// `namesrvAddr`: the name servers, `host:port` separated by `;`. Required.
    pub name_servers: Vec<String>,
    /// `bindAddress`: the address to listen on. Default `0.0.0.0`: all, also those of IPv6.
    pub bind_address: IpAddr,
    /// `grpcServerPort`, or `listenPort`: the port for clients. Default 8081.
    pub listen_port: u16,
    /// `logFormat`: `text` or `json`. Default `text`.
    pub log_format: LogFormat,
    /// `logLevel`: `error`, `warn`, `info`, `debug` or `trace`, also per crate. Default `info`.
    pub log_level: String,
    /// `workerThreads`: default one per CPU, at most 8. 1 to 256.
    pub worker_threads: usize,
    /// `proxyProtocolFrom`: load balancers that may send a PROXY header: networks and addresses separated by `,`, or
    /// `none`. Default: this host and all private networks; rights then ignore the header.
    pub proxy_protocol_from: Networks,
    /// `maxMessageSize`: bytes of a body. Default 4MiB, 1KiB to 15MiB.
    pub max_message_size: usize,
    /// `maxBufferedBytes`: requests and responses in memory; one connection may use a quarter. Default 256MiB, 1MiB to
    /// 1024GiB.
    pub max_buffered_bytes: usize,
    /// `enableTopicMessageTypeCheck`: whether a message must be of its topic's `message.type`. Default true.
    pub check_message_type: bool,
    /// `healthPort`: the HTTP port for probes and metrics, 0 for none. Default 0, 0 to 65535.
    pub health_port: u16,
    /// `maxConnections`: connections open at once. Default 20000, 1 to 1000000.
    pub max_connections: usize,
    /// `grpcMaxConcurrentCallsPerConnection`: open calls of one connection. Default 10000, 1 to 1000000.
    pub max_calls_per_connection: u32,
    /// `maxClients`: clients, and telemetry streams. Default 20000, 1 to 100000.
    pub max_clients: usize,
    /// `maxWaitingReceives`: receives in progress. Default 100000, 1 to 10000000.
    pub max_waiting_receives: usize,
    /// `maxRenewingMessages`: messages that push consumers hold. Default 500000, 1 to 100000000.
    pub max_renewing_messages: usize,
    /// `maxCachedNames`: topics whose settings are cached; the same for groups and users. Default 20000, 1 to 1000000.
    pub max_cached_names: usize,
    /// `metadataRefreshMillis`: age at which those are fetched again. Default 5000, 10 to 3600000.
    pub metadata_refresh: Duration,
    /// `maxDelayTimeMills`: how far ahead a delivery time may be; 0 leaves it to the brokers. Default 86400000, 0 to
    /// 315360000000.
    pub max_delay: Duration,
    /// `minInvisibleTimeMillsForRecv`: the shortest invisible time of a receive. Default 10000, 1 to 3600000.
    pub min_invisible: Duration,
    /// `defaultInvisibleTimeMills`: the invisible time for push consumers, and of each renewal. Default 60000, 1000 to
    /// 3600000.
    pub push_invisible: Duration,
    /// `renewMaxTimeMillis`: how long a message is renewed. Default 10800000, 0 to 86400000.
    pub renew_max: Duration,
    /// `grpcClientConsumerMinLongPollingTimeoutMillis`: the shortest wait of an empty receive. Default 5000, 0 to
    /// 60000.
    pub min_polling: Duration,
    /// `grpcClientConsumerMaxLongPollingTimeoutMillis`: the longest. Default 20000, 1000 to 60000.
    pub max_polling: Duration,
    /// `keepAliveMillis`: silence before a client is pinged, and its time for the answer or for a handshake. Default
    /// 30000, 100 to 3600000.
    pub keep_alive: Duration,
    /// `maxConnectionAgeMillis`: Java clients are asked to reconnect after this time, plus up to a fifth; 0 for never.
    /// Default 1800000, 0 to 2592000000.
    pub max_connection_age: Duration,
    /// `shutdownDelayMillis`: how long it serves on after SIGTERM while it reports not ready. Default 0, 0 to 600000.
    pub shutdown_delay: Duration,
    /// `shutdownTimeoutMillis`: how long open calls may take after that. Default 30000, 0 to 600000.
    pub shutdown_timeout: Duration,
    /// `tls.*`, as for brokers.
    pub tls: daemon::tls::Config,
    /// `aclMode`, `innerUserFile` and the like, as for brokers.
    pub access: daemon::access::Settings,
    /// Settings that were given but do not exist.
    pub unknown: Vec<UnknownKey>,
}

impl Config {
    /// Parses the settings. If a key is repeated, the last value wins.
    ///
    /// # Errors
    /// Lists every invalid setting with its allowed values. The process should not start.
    pub fn from_properties(pairs: &[(String, String)]) -> Result<Self, ConfigErrors> {
        let mut read = Reader::new(pairs);
        let name_servers = read.text("namesrvAddr", "");
        let name_servers = name_servers.split(';').map(str::trim).filter(|addr| !addr.is_empty());
        let listen_port = read.number("listenPort", 8081, 0..=u16::MAX);
        let cpus = std::thread::available_parallelism().map_or(1, usize::from);
        let mut config = Self {
            name_servers: name_servers.map(str::to_owned).collect(),
            bind_address: read
                .parsed("bindAddress", [0; 4].into(), "an IP address", |text| text.parse().ok()),
            listen_port: read.number("grpcServerPort", listen_port, 0..=u16::MAX),
            log_format: read.choice("logFormat", LogFormat::Text, LOG_FORMATS),
            log_level: read.text("logLevel", "info"),
            worker_threads: read.number("workerThreads", cpus.min(8), 1..=256),
            proxy_protocol_from: read.parsed(
                "proxyProtocolFrom",
                Networks::private(),
                &NotNetworks.to_string(),
                |text| text.parse().ok(),
            ),
            max_message_size: read.bytes("maxMessageSize", 4 << 20, 1 << 10..=15 << 20) as usize,
            max_buffered_bytes: read.bytes("maxBufferedBytes", 256 << 20, 1 << 20..=1 << 40) as usize,
            check_message_type: read.boolean("enableTopicMessageTypeCheck", true),
            health_port: read.number("healthPort", 0, 0..=65_535),
            max_connections: read.number("maxConnections", 20_000, 1..=1_000_000),
            max_calls_per_connection: read.number(
                "grpcMaxConcurrentCallsPerConnection",
                10_000,
                1..=1_000_000,
            ),
            max_clients: read.number("maxClients", 20_000, 1..=100_000),
            max_waiting_receives: read.number("maxWaitingReceives", 100_000, 1..=10_000_000),
            max_renewing_messages: read.number("maxRenewingMessages", 500_000, 1..=100_000_000),
            max_cached_names: read.number("maxCachedNames", 20_000, 1..=1_000_000),
            metadata_refresh: read.duration("metadataRefreshMillis", Milliseconds, 5_000, 10..=3_600_000),
            max_delay: read.duration("maxDelayTimeMills", Milliseconds, 86_400_000, 0..=315_360_000_000),
            min_invisible: read.duration("minInvisibleTimeMillsForRecv", Milliseconds, 10_000, 1..=3_600_000),
            push_invisible: read.duration(
                "defaultInvisibleTimeMills",
                Milliseconds,
                60_000,
                1_000..=3_600_000,
            ),
            renew_max: read.duration("renewMaxTimeMillis", Milliseconds, 10_800_000, 0..=86_400_000),
            min_polling: read.duration(
                "grpcClientConsumerMinLongPollingTimeoutMillis",
                Milliseconds,
                5_000,
                0..=60_000,
            ),
            max_polling: read.duration(
                "grpcClientConsumerMaxLongPollingTimeoutMillis",
                Milliseconds,
                20_000,
                1_000..=60_000,
            ),
            keep_alive: read.duration("keepAliveMillis", Milliseconds, 30_000, 100..=3_600_000),
            max_connection_age: read.duration(
                "maxConnectionAgeMillis",
                Milliseconds,
                1_800_000,
                0..=2_592_000_000,
            ),
            shutdown_delay: read.duration("shutdownDelayMillis", Milliseconds, 0, 0..=600_000),
            shutdown_timeout: read.duration("shutdownTimeoutMillis", Milliseconds, 30_000, 0..=600_000),
            tls: daemon::tls::Config::read(&mut read),
            access: daemon::access::Settings::read(&mut read),
            unknown: Vec::new(),
        };
        let has_port =
            |addr: &String| addr.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
        if config.name_servers.is_empty() || !config.name_servers.iter().all(has_port) {
            read.refuse("namesrvAddr", "host:port, several separated by ;");
        }
        if config.max_polling < config.min_polling {
            let allowed = "grpcClientConsumerMinLongPollingTimeoutMillis or more";
            read.reject("grpcClientConsumerMaxLongPollingTimeoutMillis", allowed);
        }
        config.unknown = read.finish()?;
        Ok(config)
    }

    /// Returns every setting as [`Config::from_properties`] reads it.
    #[must_use]
    pub fn to_properties(&self) -> Vec<(String, String)> {
        let format = LOG_FORMATS.iter().find(|(_, format)| *format == self.log_format);
        let own = [
            ("namesrvAddr", self.name_servers.join(";")),
            ("bindAddress", self.bind_address.to_string()),
            ("grpcServerPort", self.listen_port.to_string()),
            ("logFormat", format.map_or("text", |(word, _)| word).to_owned()),
            ("logLevel", self.log_level.clone()),
            ("workerThreads", self.worker_threads.to_string()),
            ("proxyProtocolFrom", self.proxy_protocol_from.to_string()),
            ("maxMessageSize", self.max_message_size.to_string()),
            ("maxBufferedBytes", self.max_buffered_bytes.to_string()),
            ("enableTopicMessageTypeCheck", self.check_message_type.to_string()),
            ("healthPort", self.health_port.to_string()),
            ("maxConnections", self.max_connections.to_string()),
            ("grpcMaxConcurrentCallsPerConnection", self.max_calls_per_connection.to_string()),
            ("maxClients", self.max_clients.to_string()),
            ("maxWaitingReceives", self.max_waiting_receives.to_string()),
            ("maxRenewingMessages", self.max_renewing_messages.to_string()),
            ("maxCachedNames", self.max_cached_names.to_string()),
            ("metadataRefreshMillis", self.metadata_refresh.as_millis().to_string()),
            ("maxDelayTimeMills", self.max_delay.as_millis().to_string()),
            ("minInvisibleTimeMillsForRecv", self.min_invisible.as_millis().to_string()),
            ("defaultInvisibleTimeMills", self.push_invisible.as_millis().to_string()),
            ("renewMaxTimeMillis", self.renew_max.as_millis().to_string()),
            ("grpcClientConsumerMinLongPollingTimeoutMillis", self.min_polling.as_millis().to_string()),
            ("grpcClientConsumerMaxLongPollingTimeoutMillis", self.max_polling.as_millis().to_string()),
            ("keepAliveMillis", self.keep_alive.as_millis().to_string()),
            ("maxConnectionAgeMillis", self.max_connection_age.as_millis().to_string()),
            ("shutdownDelayMillis", self.shutdown_delay.as_millis().to_string()),
            ("shutdownTimeoutMillis", self.shutdown_timeout.as_millis().to_string()),
        ];
        let pairs = own.into_iter().chain(self.access.to_properties());
        pairs.map(|(key, value)| (key.to_owned(), value)).chain(self.tls.to_properties()).collect()
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub fn defaults() -> Config {
        Config::from_properties(&[("namesrvAddr".into(), "127.0.0.1:1; 127.0.0.1:2".into())]).unwrap()
    }

    #[test]
    fn printed_settings_read_back_the_same() {
        let config = Config { listen_port: 1, max_delay: Duration::ZERO, ..defaults() };
        assert_eq!(
            Config::from_properties(&config.to_properties()).unwrap().to_properties(),
            config.to_properties()
        );
    }

    #[test]
    fn name_servers_are_required() {
        assert!(Config::from_properties(&[]).unwrap_err().to_string().contains("namesrvAddr"));
    }
}
