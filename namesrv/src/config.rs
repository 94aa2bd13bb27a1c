//! The settings of a name server as typed values. Defaults, ranges and descriptions are in [`settings::namesrv`].

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use daemon::logs::LogFormat;
use daemon::memory;
use protocol::listeners::{INTERNAL, MAX_LISTENERS, is_listener_name};
use remoting::networks::ParseNetworksError;
use remoting::{Limits, Networks};
use settings::namesrv as key;
use settings::{Binding, ConfigErrors, Reader, UnknownKey, config_struct, fields, unprinted};

use crate::routes::Rules;

config_struct! {
    /// All name server settings. Those in `live` can be changed at runtime (UPDATE_NAMESRV_CONFIG); the others require
    /// a restart.
    #[derive(Debug, Clone, PartialEq)]
    pub struct Config {
        pub bind_address: IpAddr = key::bindAddress,
        pub listen_port: u16 = key::listenPort,
        pub listener_ports: Vec<(String, u16)> =
            key::listenerPorts.parsed(LISTENER_PORTS, listener_ports, |ports| print_listener_ports(ports)),
        /// `tls.*`: modes and certificates.
        pub tls: daemon::tls::Config = unprinted(daemon::tls::Config::read),
        /// `acl*`, `innerUserFile`, `superUserFile`: access control.
        pub access: daemon::access::Settings = unprinted(daemon::access::Settings::read),
        pub health_port: u16 = key::healthPort,
        pub warm_up: Duration = key::warmUpMillis,
        pub warm_up_peers: Vec<String> = key::warmUpPeers.list("host:port, several separated by ;", addresses),
        pub warm_up_known_brokers: Duration = key::warmUpKnownBrokersMillis,
        pub require_brokers: bool = key::requireBrokers,
        pub kv_config_path: PathBuf = key::kvConfigPath.path_or(default_kv_config_path),
        pub name_servers: Vec<String> = key::namesrvAddr.list("host:port, several separated by ;", addresses),
        pub kv_config_wait: Duration = key::kvConfigWaitMillis,
        pub config_store_path: Option<PathBuf> = key::configStorePath,
        pub config_black_list: String = key::configBlackList,
        pub dead_peer_timeout: Duration = key::deadPeerTimeoutSeconds,
        pub log_format: LogFormat = key::logFormat.variants(LogFormat::ALL),
        pub log_level: String = key::logLevel,
        pub server_channel_max_idle_time: Duration = key::serverChannelMaxIdleTimeSeconds,
        pub max_connections: usize = key::maxConnections,
        pub open_files_reserve: usize = key::openFilesReserve,
        pub proxy_protocol_from: Networks = key::proxyProtocolFrom
            .parsed(ParseNetworksError, |text| text.parse().ok(), Networks::to_string)
            .or(Networks::private),
        pub frame_timeout: Duration = key::frameTimeoutMillis,
        pub write_timeout: Duration = key::writeTimeoutMillis,
        pub max_buffered_bytes: u64 = key::maxBufferedBytes.within(memory::BUFFERS, memory::available()),
        pub max_unanswered_bytes: u64 = key::maxUnansweredBytes,
        /// Settings that can be changed at runtime.
        pub live: Live = unprinted(Live::FIELDS.read),
        /// Keys in the input that are not known settings.
        pub unknown: Vec<UnknownKey> = unprinted(|_| Vec::new()),
    }
}

config_struct! {
    /// Settings that take effect immediately when they are changed (UPDATE_NAMESRV_CONFIG).
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub struct Live {
        pub rules: Rules = fields!(Rules {
            support_acting_master: key::supportActingMaster,
            delete_topic_with_broker_registration: key::deleteTopicWithBrokerRegistration,
            notify_min_broker_id_changed: key::notifyMinBrokerIdChanged,
        }),
        pub order_message_enable: bool = key::orderMessageEnable,
        pub return_order_topic_config_to_broker: bool = key::returnOrderTopicConfigToBroker,
        pub enable_all_topic_list: bool = key::enableAllTopicList,
        pub enable_topic_list: bool = key::enableTopicList,
        pub need_wait_for_service: bool = key::needWaitForService,
        pub wait_for_service: Duration = key::waitSecondsForService,
        pub scan_not_active_broker_interval: Duration = key::scanNotActiveBrokerInterval,
    }
}

impl Config {
    /// Parses the settings. If a key is repeated, the last value wins.
    ///
    /// # Errors
    /// Lists every invalid setting with its allowed values. The process should not start.
    pub fn from_properties(pairs: &[(String, String)]) -> Result<Self, ConfigErrors> {
        let mut read = Reader::new(pairs);
        let mut config = Self::FIELDS.read(&mut read);
        let taken = [config.listen_port, config.health_port];
        if config.listener_ports.iter().any(|(_, port)| taken.contains(port)) {
            read.reject("listenerPorts", "ports that are neither listenPort nor healthPort");
        }
        config.unknown = read.finish()?;
        Ok(config)
    }

    /// Returns all settings in the format that [`Config::from_properties`] accepts, with the live ones last.
    #[must_use]
    pub fn to_properties(&self) -> Vec<(String, String)> {
        let own = [Self::FIELDS.print(self), self.access.to_properties(), Live::FIELDS.print(&self.live)];
        [self.tls.to_properties(), settings::owned(own.concat())].concat()
    }

    /// Returns the connection limits. A name server's requests are small and its connections are mostly idle, so its
    /// read buffers are smaller than a broker's.
    #[must_use]
    pub fn limits(&self) -> Limits {
        let bytes = |amount: u64| usize::try_from(amount).unwrap_or(usize::MAX);
        Limits {
            max_connections: self.max_connections,
            open_files_reserve: self.open_files_reserve,
            proxy_protocol_from: self.proxy_protocol_from.clone(),
            idle_timeout: self.server_channel_max_idle_time,
            frame_timeout: self.frame_timeout,
            write_timeout: self.write_timeout,
            read_buffer: 16 * 1024,
            max_buffered_bytes: bytes(self.max_buffered_bytes),
            max_split_bytes: memory::bytes(&memory::SPLIT_RESPONSES),
            max_unanswered_bytes: bytes(self.max_unanswered_bytes),
        }
    }

    /// Returns whether `configBlackList` forbids changing `key` at runtime.
    #[must_use]
    pub fn is_black_listed(&self, key: &str) -> bool {
        self.config_black_list.split(';').any(|listed| listed.trim() == key)
    }
}

impl Live {
    /// The keys of the live settings.
    pub const KEYS: [&str; key::live::NAMES.len()] = key::live::NAMES;
}

const LISTENER_PORTS: &str = "name=port separated by commas, 7 at most, each name and port once; a name is a lowercase letter, \
     then lowercase letters and digits, 12 at most, and not `internal`, whose port is listenPort";

fn listener_ports(text: &str) -> Option<Vec<(String, u16)>> {
    let one = |entry: &str| {
        let (name, port) = entry.trim().split_once('=')?;
        let port = port.parse().ok().filter(|port| *port > 0)?;
        (is_listener_name(name) && name != INTERNAL).then(|| (name.to_owned(), port))
    };

    let all = text.split(',').map(one).collect::<Option<Vec<_>>>()?;
    let names: BTreeSet<_> = all.iter().map(|(name, _)| name).collect();
    let ports: BTreeSet<_> = all.iter().map(|(_, port)| port).collect();
    // The internal listener also counts towards the limit.
    (all.len() < MAX_LISTENERS && names.len() == all.len() && ports.len() == all.len()).then_some(all)
}

fn print_listener_ports(ports: &[(String, u16)]) -> String {
    ports.iter().map(|(name, port)| format!("{name}={port}")).collect::<Vec<_>>().join(",")
}

fn addresses(text: &str) -> Option<Vec<String>> {
    let one = |address: &str| {
        let (host, port) = address.rsplit_once(':')?;
        (!host.is_empty() && port.parse::<u16>().is_ok_and(|port| port > 0)).then(|| address.to_owned())
    };
    text.split(';').map(str::trim).filter(|address| !address.is_empty()).map(one).collect()
}

fn default_kv_config_path() -> PathBuf {
    let home = std::env::var_os("HOME").map_or_else(|| PathBuf::from("."), PathBuf::from);
    home.join("namesrv").join("kvConfig.json")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pairs(text: &str) -> Vec<(String, String)> {
        daemon::config::parse(text).unwrap()
    }

    #[test]
    fn defaults_match_java_rocketmq() {
        let config = Config::from_properties(&[]).unwrap();
        let numbers = (config.listen_port, config.live.wait_for_service.as_secs(), config.max_connections);
        assert_eq!(numbers, (9876, 45, 20_000));
        assert_eq!(config.live.scan_not_active_broker_interval, Duration::from_secs(5));
        assert_eq!(config.server_channel_max_idle_time, Duration::from_secs(120));
        assert_eq!(config.live.rules, Rules::default());
        assert!(config.live.return_order_topic_config_to_broker && config.live.enable_all_topic_list);
        assert!(config.kv_config_path.ends_with("namesrv/kvConfig.json"));
        assert!(config.unknown.is_empty());
    }

    #[test]
    fn properties_round_trip() {
        let text = "listenPort=1\nbindAddress=::1\nlogFormat=json\nsupportActingMaster=true\nenableTopicList=false\n\
                    waitSecondsForService=7\nkvConfigPath=/x y/kv\nconfigStorePath=/z\nmaxBufferedBytes=32MiB\n\
                    listenerPorts=external=9877,other=9878\nwarmUpMillis=10000\nrequireBrokers=true\n\
                    warmUpPeers=all:9876\nwarmUpKnownBrokersMillis=5\n\
                    namesrvAddr=a:9876;[fd00::1]:9876\nkvConfigWaitMillis=1\nproxyProtocolFrom=none\n";
        let config = Config::from_properties(&pairs(text)).unwrap();
        assert_eq!(Config::from_properties(&config.to_properties()), Ok(config.clone()));
        assert_eq!(config.live.wait_for_service, Duration::from_secs(7));
        assert!(config.live.rules.support_acting_master && !config.live.enable_topic_list);
    }

    #[test]
    fn invalid_listener_ports_are_rejected_with_the_allowed_format() {
        let read = |value: &str| {
            Config::from_properties(&pairs(&format!("listenerPorts={value}\nhealthPort=5557\n")))
        };
        let given = read("external=9877, other=9878").unwrap().listener_ports;
        assert_eq!(given, [("external".to_owned(), 9877), ("other".to_owned(), 9878)]);
        let many: Vec<_> = (0..8).map(|n| format!("l{n}={}", 9900 + n)).collect();
        for bad in [
            "external",
            "external=0",
            "external=65536",
            "Out=9877",
            "internal=9877",
            "a=9877,a=9878",
            "a=9877,b=9877",
            "a=9877,",
            "a=9876",
            "a=5557",
            &many.join(","),
        ] {
            let error = read(bad).unwrap_err().to_string();
            assert!(error.starts_with(&format!("listenerPorts={bad}: allowed is ")), "{error}");
        }
    }

    #[test]
    fn all_errors_are_reported_and_unknown_keys_are_collected() {
        let error =
            Config::from_properties(&pairs("listenPort=99999\nenableTopicList=perhaps\n")).unwrap_err();
        let keys: Vec<_> = error.0.iter().map(|problem| problem.key.as_str()).collect();
        assert_eq!(keys, ["listenPort", "enableTopicList"]);
        let config = Config::from_properties(&pairs("listenPrt=1\n")).unwrap();
        assert_eq!(config.unknown[0].to_string(), "unknown setting listenPrt, did you mean listenPort?");
    }
}
