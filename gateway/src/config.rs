//! The settings of a gateway as typed values. Defaults, ranges and descriptions are in [`settings::gateway`].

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
    /// `mqttPort`: MQTT, 0 for none. Default 1883, 0 to 65535.
    pub mqtt_port: u16,
    /// `mqttTlsPort`: MQTT over TLS only, 0 for none. Default 8883, 0 to 65535.
    pub mqtt_tls_port: u16,
    /// `mqttMaxInflight`: unacknowledged messages per client and direction. Default 64, 1 to 1024.
    pub mqtt_max_inflight: u16,
    /// `mqttMaxQueuedBytes`: how far a subscriber may fall behind. Default 16MiB, 1KiB to 1024GiB.
    pub mqtt_max_queued_bytes: usize,
    /// `mqttMaxSubscriptions`: filters of one client. Default 100, 1 to 100000.
    pub mqtt_max_subscriptions: usize,
    /// `mqttMaxFilterBytes`: memory for the filters of all clients. Default 128MiB, 1KiB to 1024GiB.
    pub mqtt_max_filter_bytes: usize,
    /// `amqpPort`: AMQP 1.0, 0 for none. Default 5672, 0 to 65535.
    pub amqp_port: u16,
    /// `amqpTlsPort`: AMQP 1.0 over TLS only, 0 for none. Default 5671, 0 to 65535.
    pub amqp_tls_port: u16,
    /// `handshakeTimeoutMillis`: time for TLS, and again for the login. Default 10000, 100 to 600000.
    pub handshake_timeout: Duration,
    /// `sendTimeoutMillis`: how long a send waits for a master. Default 30000, 100 to 600000.
    pub send_timeout: Duration,
    /// `allowPlainPasswords`: whether users may log in without TLS. Default false.
    pub allow_plain_passwords: bool,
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
    /// `maxBufferedBytes`: messages in memory; one connection may use a quarter. Default 256MiB, 1MiB to
    /// 1024GiB.
    pub max_buffered_bytes: usize,
    /// `healthPort`: the HTTP port for probes and metrics, 0 for none. Default 0, 0 to 65535.
    pub health_port: u16,
    /// `maxConnections`: connections open at once. Default 20000, 1 to 1000000.
    pub max_connections: usize,
    /// `maxCachedNames`: topics whose settings are cached; the same for groups and users. Default 20000, 1 to 1000000.
    pub max_cached_names: usize,
    /// `metadataRefreshMillis`: age at which those are fetched again. Default 5000, 10 to 3600000.
    pub metadata_refresh: Duration,
    /// `shutdownDelayMillis`: how long it serves on after SIGTERM while it reports not ready. Default 0, 0 to 600000.
    pub shutdown_delay: Duration,
    /// `shutdownTimeoutMillis`: how long connections may take to close after that. Default 30000, 0 to 600000.
    pub shutdown_timeout: Duration,
    /// `tls.*`, as for brokers.
    pub tls: daemon::tls::Config,
    /// `aclMode`, `innerUserFile` and the like, as for brokers.
    pub access: daemon::access::Settings,
    /// `amqp*`.
    pub amqp: crate::amqp::Config,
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
        let cpus = std::thread::available_parallelism().map_or(1, usize::from);
        let mut config = Self {
            name_servers: name_servers.map(str::to_owned).collect(),
            bind_address: read
                .parsed("bindAddress", [0; 4].into(), "an IP address", |text| text.parse().ok()),
            mqtt_port: read.number("mqttPort", 1883, 0..=65_535),
            mqtt_tls_port: read.number("mqttTlsPort", 8883, 0..=65_535),
            mqtt_max_inflight: read.number("mqttMaxInflight", 64, 1..=1024),
            mqtt_max_queued_bytes: read.bytes("mqttMaxQueuedBytes", 16 << 20, 1 << 10..=1 << 40) as usize,
            mqtt_max_subscriptions: read.number("mqttMaxSubscriptions", 100, 1..=100_000),
            mqtt_max_filter_bytes: read.bytes("mqttMaxFilterBytes", 128 << 20, 1 << 10..=1 << 40) as usize,
            amqp_port: read.number("amqpPort", 5672, 0..=65_535),
            amqp_tls_port: read.number("amqpTlsPort", 5671, 0..=65_535),
            handshake_timeout: read.duration("handshakeTimeoutMillis", Milliseconds, 10_000, 100..=600_000),
            send_timeout: read.duration("sendTimeoutMillis", Milliseconds, 30_000, 100..=600_000),
            allow_plain_passwords: read.boolean("allowPlainPasswords", false),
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
            health_port: read.number("healthPort", 0, 0..=65_535),
            max_connections: read.number("maxConnections", 20_000, 1..=1_000_000),
            max_cached_names: read.number("maxCachedNames", 20_000, 1..=1_000_000),
            metadata_refresh: read.duration("metadataRefreshMillis", Milliseconds, 5_000, 10..=3_600_000),
            shutdown_delay: read.duration("shutdownDelayMillis", Milliseconds, 0, 0..=600_000),
            shutdown_timeout: read.duration("shutdownTimeoutMillis", Milliseconds, 30_000, 0..=600_000),
            tls: daemon::tls::Config::read(&mut read),
            access: daemon::access::Settings::read(&mut read),
            amqp: crate::amqp::Config::read(&mut read),
            unknown: Vec::new(),
        };
        let has_port =
            |addr: &String| addr.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
        if config.name_servers.is_empty() || !config.name_servers.iter().all(has_port) {
            read.refuse("namesrvAddr", "host:port, several separated by ;");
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
            ("mqttPort", self.mqtt_port.to_string()),
            ("mqttTlsPort", self.mqtt_tls_port.to_string()),
            ("mqttMaxInflight", self.mqtt_max_inflight.to_string()),
            ("mqttMaxQueuedBytes", self.mqtt_max_queued_bytes.to_string()),
            ("mqttMaxSubscriptions", self.mqtt_max_subscriptions.to_string()),
            ("mqttMaxFilterBytes", self.mqtt_max_filter_bytes.to_string()),
            ("amqpPort", self.amqp_port.to_string()),
            ("amqpTlsPort", self.amqp_tls_port.to_string()),
            ("handshakeTimeoutMillis", self.handshake_timeout.as_millis().to_string()),
            ("sendTimeoutMillis", self.send_timeout.as_millis().to_string()),
            ("allowPlainPasswords", self.allow_plain_passwords.to_string()),
            ("logFormat", format.map_or("text", |(word, _)| word).to_owned()),
            ("logLevel", self.log_level.clone()),
            ("workerThreads", self.worker_threads.to_string()),
            ("proxyProtocolFrom", self.proxy_protocol_from.to_string()),
            ("maxMessageSize", self.max_message_size.to_string()),
            ("maxBufferedBytes", self.max_buffered_bytes.to_string()),
            ("healthPort", self.health_port.to_string()),
            ("maxConnections", self.max_connections.to_string()),
            ("maxCachedNames", self.max_cached_names.to_string()),
            ("metadataRefreshMillis", self.metadata_refresh.as_millis().to_string()),
            ("shutdownDelayMillis", self.shutdown_delay.as_millis().to_string()),
            ("shutdownTimeoutMillis", self.shutdown_timeout.as_millis().to_string()),
        ];
        let pairs = own.into_iter().chain(self.amqp.to_properties()).chain(self.access.to_properties());
        pairs.map(|(key, value)| (key.to_owned(), value)).chain(self.tls.to_properties()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn defaults() -> Config {
        Config::from_properties(&[("namesrvAddr".into(), "127.0.0.1:1; 127.0.0.1:2".into())]).unwrap()
    }

    #[test]
    fn printed_settings_read_back_the_same() {
        let config = Config { mqtt_port: 1, allow_plain_passwords: true, ..defaults() };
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
