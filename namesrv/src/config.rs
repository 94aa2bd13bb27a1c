//! The settings of a name server as typed values. Defaults, ranges and descriptions are in [`settings::namesrv`].

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use daemon::config::{ConfigErrors, Reader, Unit, UnknownKey};
use daemon::logs::{LOG_FORMATS, LogFormat};
use protocol::listeners::{INTERNAL, MAX_LISTENERS, is_listener_name};
use remoting::networks::ParseNetworksError;
use remoting::{Limits, Networks};

use crate::routes::Rules;

/// All settings. What `live` holds can be changed while the server runs (318), the rest needs a restart.
#[derive(Debug, Clone, PartialEq)]
pub struct Config {
    /// `bindAddress`: the address to listen on. Default `0.0.0.0`: all, also those of IPv6.
    pub bind_address: IpAddr,
    /// `listenPort`: the port for brokers and clients. Default 9876.
    pub listen_port: u16,
    /// `listenerPorts`: further ports, `name=port` separated by `,`: each answers with the addresses that brokers named
    /// for the listener of that name, and leaves out brokers that named none. Default none, 7 at most.
    pub listener_ports: Vec<(String, u16)>,
    /// `tls.*`: modes and certificates.
    pub tls: daemon::tls::Config,
    /// `acl*`, `innerUserFile`, `superUserFile`: access control.
    pub access: daemon::access::Settings,
    /// `healthPort`: the HTTP port for probes and metrics, 0 for none. Default 0.
    pub health_port: u16,
    /// `warmUpMillis`: how long the server waits for brokers at most before it says that it is ready; when brokers have
    /// come and no more do, it says so earlier. It answers all the while. Default 0, 0 to 600000.
    pub warm_up: Duration,
    /// `kvConfigPath`: the file of the KV configuration. Default `$HOME/namesrv/kvConfig.json`.
    pub kv_config_path: PathBuf,
    /// `namesrvAddr`: the name servers of the cluster, `host:port` separated by `;`; this one may be among them. It asks
    /// them for the KV configuration when it starts, and of each entry the newest word counts. Default none.
    pub name_servers: Vec<String>,
    /// `kvConfigWaitMillis`: how long it waits for their answers before it says that it is ready. Default 5000, 0 to 60000.
    pub kv_config_wait: Duration,
    /// `configStorePath`: the file that live changes are written to, all settings in it. Default: the file the server
    /// was started with; without one, live changes end with the process.
    pub config_store_path: Option<PathBuf>,
    /// `configBlackList`: settings that may not be changed live, separated by `;`. Default
    /// `configBlackList;configStorePath;kvConfigPath`.
    pub config_black_list: String,
    /// `logFormat`: `text` or `json`. Default `text`.
    pub log_format: LogFormat,
    /// `logLevel`: `error`, `warn`, `info`, `debug` or `trace`, also per crate. Default `info`.
    pub log_level: String,
    /// `serverChannelMaxIdleTimeSeconds`: a connection on which nothing happens for so long is closed. Default 120,
    /// 1 to 86400.
    pub server_channel_max_idle_time: Duration,
    /// `maxConnections`: connections of clients open at once. Default 20000, 1 to 1000000.
    pub max_connections: usize,
    /// `openFilesReserve`: files that clients leave free for others, where the system allows few. Default 32, 16 to
    /// 1000000, but never more than half of what is allowed.
    pub open_files_reserve: usize,
    /// `proxyProtocolFrom`: load balancers that may say by a PROXY header for whom a connection is: networks and
    /// addresses separated by `,`, or `none`. Default: this host and all private networks.
    pub proxy_protocol_from: Networks,
    /// `frameTimeoutMillis`: a frame that has begun must be complete after so long. Default 60000, 100 to 3600000.
    pub frame_timeout: Duration,
    /// `writeTimeoutMillis`: a peer that takes nothing of an answer for so long is closed. Default 60000, 100 to
    /// 3600000.
    pub write_timeout: Duration,
    /// `maxBufferedBytes`: bytes of incomplete large frames over all connections. Default 64MiB, 16MiB to 1024GiB.
    pub max_buffered_bytes: u64,
    /// `maxUnansweredBytes`: bytes of answers of one connection before it reads on. Default 1MiB, 1KiB to 1GiB.
    pub max_unanswered_bytes: u64,
    /// What can be changed while the server runs.
    pub live: Live,
    /// Settings that were given but do not exist.
    pub unknown: Vec<UnknownKey>,
}

/// The settings that take effect at once when they are changed (318).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Live {
    /// `supportActingMaster`, `deleteTopicWithBrokerRegistration`, `notifyMinBrokerIdChanged`: each default false.
    pub rules: Rules,
    /// `orderMessageEnable`: put the order configuration of a topic into its route. Default false.
    pub order_message_enable: bool,
    /// `returnOrderTopicConfigToBroker`: answer registrations with all order configurations. Default true.
    pub return_order_topic_config_to_broker: bool,
    /// `enableAllTopicList`: answer 206. Default true.
    pub enable_all_topic_list: bool,
    /// `enableTopicList`: answer 224, 311, 312 and 313. Default true.
    pub enable_topic_list: bool,
    /// `needWaitForService`: refuse routes until brokers have had time to register. Default false.
    pub need_wait_for_service: bool,
    /// `waitSecondsForService`: that time, from the start of the process. Default 45, 0 to 3600.
    pub wait_for_service: Duration,
    /// `scanNotActiveBrokerInterval`: milliseconds between two looks for silent brokers. Default 5000, 10 to 3600000.
    /// A change applies after the next look.
    pub scan_not_active_broker_interval: Duration,
}

impl Config {
    /// Parses the settings. If a key is repeated, the last value wins.
    ///
    /// # Errors
    /// Lists every invalid setting with its allowed values. The process should not start.
    pub fn from_properties(pairs: &[(String, String)]) -> Result<Self, ConfigErrors> {
        let mut read = Reader::new(pairs);
        let hour_ms = 3_600_000;
        let bind_address = IpAddr::from([0, 0, 0, 0]);
        let mut config = Self {
            bind_address: read.parsed("bindAddress", bind_address, "an IP address", |text| text.parse().ok()),
            listen_port: read.number("listenPort", 9876, 0..=u16::MAX),
            listener_ports: read.parsed("listenerPorts", Vec::new(), LISTENER_PORTS, listener_ports),
            tls: daemon::tls::Config::read(&mut read),
            access: daemon::access::Settings::read(&mut read),
            health_port: read.number("healthPort", 0, 0..=u16::MAX),
            warm_up: read.duration("warmUpMillis", Unit::Milliseconds, 0, 0..=600_000),
            kv_config_path: read.optional("kvConfigPath").map_or_else(default_kv_config_path, PathBuf::from),
            name_servers: read.parsed(
                "namesrvAddr",
                Vec::new(),
                "host:port, several separated by ;",
                addresses,
            ),
            kv_config_wait: read.duration("kvConfigWaitMillis", Unit::Milliseconds, 5_000, 0..=60_000),
            config_store_path: read.optional("configStorePath").map(PathBuf::from),
            config_black_list: read.text("configBlackList", "configBlackList;configStorePath;kvConfigPath"),
            log_format: read.choice("logFormat", LogFormat::Text, LOG_FORMATS),
            log_level: read.text("logLevel", "info"),
            server_channel_max_idle_time: read.duration(
                "serverChannelMaxIdleTimeSeconds",
                Unit::Seconds,
                120,
                1..=86_400,
            ),
            max_connections: read.number("maxConnections", 20_000, 1..=1_000_000),
            open_files_reserve: read.number("openFilesReserve", 32, 16..=1_000_000),
            proxy_protocol_from: read.parsed(
                "proxyProtocolFrom",
                Networks::private(),
                &NotNetworks.to_string(),
                |text| text.parse().ok(),
            ),
            frame_timeout: read.duration("frameTimeoutMillis", Unit::Milliseconds, 60_000, 100..=hour_ms),
            write_timeout: read.duration("writeTimeoutMillis", Unit::Milliseconds, 60_000, 100..=hour_ms),
            max_buffered_bytes: read.bytes("maxBufferedBytes", 64 << 20, 16 << 20..=1 << 40),
            max_unanswered_bytes: read.bytes("maxUnansweredBytes", 1 << 20, 1 << 10..=1 << 30),
            live: Live::read(&mut read),
            unknown: Vec::new(),
        };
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
        let format = LOG_FORMATS
            .iter()
            .find(|(_, format)| *format == self.log_format)
            .map_or("text", |(word, _)| word);
        let store = self.config_store_path.as_ref().map(|path| path.display().to_string());
        let listener_ports: Vec<_> =
            self.listener_ports.iter().map(|(name, port)| format!("{name}={port}")).collect();
        let mut pairs = vec![
            ("bindAddress", self.bind_address.to_string()),
            ("listenPort", self.listen_port.to_string()),
            ("listenerPorts", listener_ports.join(",")),
            ("healthPort", self.health_port.to_string()),
            ("warmUpMillis", self.warm_up.as_millis().to_string()),
            ("kvConfigPath", self.kv_config_path.display().to_string()),
            ("namesrvAddr", self.name_servers.join(";")),
            ("kvConfigWaitMillis", self.kv_config_wait.as_millis().to_string()),
            ("configStorePath", store.unwrap_or_default()),
            ("configBlackList", self.config_black_list.clone()),
            ("logFormat", format.to_owned()),
            ("logLevel", self.log_level.clone()),
            ("serverChannelMaxIdleTimeSeconds", self.server_channel_max_idle_time.as_secs().to_string()),
            ("maxConnections", self.max_connections.to_string()),
            ("openFilesReserve", self.open_files_reserve.to_string()),
            ("proxyProtocolFrom", self.proxy_protocol_from.to_string()),
            ("frameTimeoutMillis", self.frame_timeout.as_millis().to_string()),
            ("writeTimeoutMillis", self.write_timeout.as_millis().to_string()),
            ("maxBufferedBytes", self.max_buffered_bytes.to_string()),
            ("maxUnansweredBytes", self.max_unanswered_bytes.to_string()),
        ];
        pairs.extend(self.access.to_properties());
        pairs.extend(self.live.to_properties());
        let own = pairs.into_iter().map(|(key, value)| (key.to_owned(), value));
        self.tls.to_properties().into_iter().chain(own).collect()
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
    pub const KEYS: [&str; 10] = [
        "supportActingMaster",
        "deleteTopicWithBrokerRegistration",
        "notifyMinBrokerIdChanged",
        "orderMessageEnable",
        "returnOrderTopicConfigToBroker",
        "enableAllTopicList",
        "enableTopicList",
        "needWaitForService",
        "waitSecondsForService",
        "scanNotActiveBrokerInterval",
    ];

    fn read(read: &mut Reader<'_>) -> Self {
        Self {
            rules: Rules {
                support_acting_master: read.boolean("supportActingMaster", false),
                delete_topic_with_broker_registration: read
                    .boolean("deleteTopicWithBrokerRegistration", false),
                notify_min_broker_id_changed: read.boolean("notifyMinBrokerIdChanged", false),
            },
            order_message_enable: read.boolean("orderMessageEnable", false),
            return_order_topic_config_to_broker: read.boolean("returnOrderTopicConfigToBroker", true),
            enable_all_topic_list: read.boolean("enableAllTopicList", true),
            enable_topic_list: read.boolean("enableTopicList", true),
            need_wait_for_service: read.boolean("needWaitForService", false),
            scan_not_active_broker_interval: read.duration(
                "scanNotActiveBrokerInterval",
                Unit::Milliseconds,
                5_000,
                10..=3_600_000,
            ),
            wait_for_service: read.duration("waitSecondsForService", Unit::Seconds, 45, 0..=3_600),
        }
    }

    fn to_properties(self) -> [(&'static str, String); 10] {
        let values = [
            self.rules.support_acting_master.to_string(),
            self.rules.delete_topic_with_broker_registration.to_string(),
            self.rules.notify_min_broker_id_changed.to_string(),
            self.order_message_enable.to_string(),
            self.return_order_topic_config_to_broker.to_string(),
            self.enable_all_topic_list.to_string(),
            self.enable_topic_list.to_string(),
            self.need_wait_for_service.to_string(),
            self.wait_for_service.as_secs().to_string(),
            self.scan_not_active_broker_interval.as_millis().to_string(),
        ];
        let mut keys = Self::KEYS.into_iter();
        values.map(|value| (keys.next().unwrap_or_default(), value))
    }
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
                    listenerPorts=external=9877,other=9878\nwarmUpMillis=10000\n\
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
