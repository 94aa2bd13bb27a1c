//! The settings of a proxy as typed values. Defaults, ranges and descriptions are in [`settings::proxy`].

use std::ops::Deref;
use std::time::Duration;

use settings::proxy as key;
use settings::{Binding, ConfigErrors, Custom, Reader, UnknownKey, config_struct, unprinted};

use crate::remoting_port::AdvertisedAddress;

pub(crate) const DEFAULT_REMOTING_PORT: u16 = key::remotingListenPort.default as u16;

config_struct! {
    /// All settings. Only the files of `tls` and `access` are reloaded while the proxy runs.
    #[derive(Debug, Clone, PartialEq)]
    pub struct Config {
        pub frontend: frontend::config::Config = frontend::config::Config::FIELDS,
        pub listen_port: u16 = Custom { read: listen_port, print: |port| key::grpcServerPort.print(port) },
        /// `None` if it is not set.
        pub remoting_port: Option<u16> = Custom { read: remoting_port, print: print_remoting_port },
        pub remoting_address: Option<AdvertisedAddress> = key::remotingAccessAddr.parsed(
            "host or host:port, at which clients reach the proxy",
            |text| if text.is_empty() { Some(None) } else { AdvertisedAddress::parse(text).map(Some) },
            |address| address.as_ref().map(AdvertisedAddress::to_string).unwrap_or_default(),
        ),
        pub remoting_port_forward: bool = key::remotingPortForward,
        pub apache_metrics: bool = key::enableApacheMetrics,
        pub cluster_name: String = key::proxyClusterName,
        pub check_message_type: bool = key::enableTopicMessageTypeCheck,
        pub max_calls_per_connection: u32 = key::grpcMaxConcurrentCallsPerConnection,
        pub max_clients: usize = key::maxClients,
        pub max_waiting_receives: usize = key::maxWaitingReceives,
        pub max_renewing_messages: usize = key::maxRenewingMessages,
        pub max_delay: Duration = key::maxDelayTimeMills,
        pub min_invisible: Duration = key::minInvisibleTimeMillsForRecv,
        pub push_invisible: Duration = key::defaultInvisibleTimeMills,
        pub renew_max: Duration = key::renewMaxTimeMillis,
        pub client_timeout: Duration = key::clientTimeoutMillis,
        pub min_polling: Duration = key::grpcClientConsumerMinLongPollingTimeoutMillis,
        pub max_polling: Duration = key::grpcClientConsumerMaxLongPollingTimeoutMillis,
        pub keep_alive: Duration = key::keepAliveMillis,
        pub idle_timeout: Duration = key::connectionIdleTimeoutMillis,
        pub max_connection_age: Duration = key::maxConnectionAgeMillis,
        /// Settings that were given but do not exist.
        pub unknown: Vec<UnknownKey> = unprinted(|_| Vec::new()),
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
        if config.max_polling < config.min_polling {
            let allowed = "grpcClientConsumerMinLongPollingTimeoutMillis or more";
            read.reject("grpcClientConsumerMaxLongPollingTimeoutMillis", allowed);
        }
        config.unknown = read.finish()?;
        Ok(config)
    }

    /// Returns the interval between checks for due renewals, and between exchanges of client presence.
    pub(crate) fn renew_interval(&self) -> Duration {
        (self.push_invisible / 20).min(Duration::from_secs(3))
    }

    /// Returns every setting as [`Config::from_properties`] reads it.
    #[must_use]
    pub fn to_properties(&self) -> Vec<(String, String)> {
        [settings::owned(Self::FIELDS.print(self)), self.security_properties()].concat()
    }
}

impl Deref for Config {
    type Target = frontend::config::Config;

    fn deref(&self) -> &Self::Target {
        &self.frontend
    }
}

fn listen_port(read: &mut Reader<'_>) -> u16 {
    let port: u16 = key::listenPort.read(read);
    key::grpcServerPort.with_default(port.into()).read(read)
}

fn remoting_port(read: &mut Reader<'_>) -> Option<u16> {
    let is_given = read.optional(key::remotingListenPort.name).is_some();
    is_given.then(|| key::remotingListenPort.read(read))
}

fn print_remoting_port(port: &Option<u16>) -> settings::Pairs {
    key::remotingListenPort.print(&port.unwrap_or(DEFAULT_REMOTING_PORT))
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
