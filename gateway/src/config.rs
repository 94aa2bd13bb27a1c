//! The settings of a gateway as typed values. Defaults, ranges and descriptions are in [`settings::gateway`].

use std::ops::Deref;
use std::time::Duration;

use daemon::memory;
use settings::gateway as key;
use settings::{Binding, ConfigErrors, Reader, UnknownKey, config_struct, unprinted};

config_struct! {
    /// All settings. Only the files of `tls` and `access` are reloaded while the gateway runs.
    #[derive(Debug, Clone, PartialEq)]
    pub struct Config {
        pub frontend: frontend::config::Config = frontend::config::Config::FIELDS,
        pub mqtt_port: u16 = key::mqttPort,
        pub mqtt_tls_port: u16 = key::mqttTlsPort,
        pub mqtt_max_inflight: u16 = key::mqttMaxInflight,
        pub mqtt_max_queued_bytes: usize = key::mqttMaxQueuedBytes,
        pub mqtt_max_subscriptions: usize = key::mqttMaxSubscriptions,
        pub mqtt_max_filter_bytes: usize = key::mqttMaxFilterBytes.within(memory::CLIENT_STATE, memory::available()),
        pub mqtt_home_group: String = key::mqttHomeGroup,
        pub mqtt_max_sessions: u64 = key::mqttMaxSessions,
        pub mqtt_max_session_expiry: Duration = key::mqttMaxSessionExpiryMillis,
        pub mqtt_max_session_bytes: u64 = key::mqttMaxSessionBytes,
        pub mqtt_max_retained_bytes: u64 = key::mqttMaxRetainedBytes,
        pub mqtt_lease: Duration = key::mqttLeaseMillis,
        pub mqtt_allowed_origins: String = key::mqttAllowedOrigins,
        pub amqp_port: u16 = key::amqpPort,
        pub amqp_tls_port: u16 = key::amqpTlsPort,
        pub handshake_timeout: Duration = key::handshakeTimeoutMillis,
        pub send_timeout: Duration = key::sendTimeoutMillis,
        pub allow_plain_passwords: bool = key::allowPlainPasswords,
        pub amqp_max_links: usize = key::amqpMaxLinks,
        pub amqp_max_unsettled: usize = key::amqpMaxUnsettled,
        pub amqp_max_unsettled_bytes: usize = key::amqpMaxUnsettledBytes,
        pub amqp_idle_timeout: Duration = key::amqpIdleTimeoutMillis,
        pub amqp_invisible_time: Duration = key::amqpInvisibleTimeMillis,
        pub amqp_redelivery_delay: Duration = key::amqpRedeliveryDelayMillis,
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
        config.unknown = read.finish()?;
        Ok(config)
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
