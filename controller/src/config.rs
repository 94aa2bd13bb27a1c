//! The settings of a controller as typed values. Defaults, ranges and descriptions are in [`settings::controller`].

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use daemon::logs::{self, LogFormat};
use protocol::bodies::failover::Policy;
use settings::controller as key;
use settings::{Binding, ConfigErrors, Custom, Reader, UnknownKey, config_struct, fields, owned, unprinted};

use crate::liveness::LEASE_QUORUM_MS;

const MAX_PEERS: usize = 7;

const POLICY: Custom<Policy> = fields!(Policy {
    replicas: key::replicasPerGroup,
    min_in_sync: key::minInSyncReplicas,
    heartbeat_interval_ms: key::heartbeatIntervalMillis,
    lease_ms: key::leaseDurationMillis,
    election_timeout_ms: key::electionTimeoutMillis,
    stop_without_lease: key::onControllerLoss.variants(&[false, true]),
});

config_struct! {
    /// All controller settings. Those in `live` can be changed at runtime; the others require a restart.
    #[derive(Debug, Clone, PartialEq)]
    pub struct Config {
        pub cluster: String = key::brokerClusterName,
        pub bind_address: IpAddr = key::bindAddress,
        pub listen_port: u16 = key::listenPort,
        /// `tls.*`: modes and certificates.
        pub tls: daemon::tls::Config = unprinted(daemon::tls::Config::read),
        /// `acl*`, `innerUserFile`, `superUserFile`: access control.
        pub access: daemon::access::Settings = unprinted(daemon::access::Settings::read),
        pub health_port: u16 = key::healthPort,
        pub admin_port: u16 = key::adminPort,
        pub token_file: Option<PathBuf> = key::adminTokenFile,
        pub store: PathBuf = key::controllerStorePath.path_or(default_store_dir),
        pub address: String = key::controllerAddress.parsed("host:port", parse_address, String::clone),
        pub dead_peer_timeout: Duration = key::deadPeerTimeoutSeconds,
        pub log_format: LogFormat = key::logFormat.variants(LogFormat::ALL),
        /// Settings that can be changed at runtime.
        pub live: Live = unprinted(Live::read),
        /// Keys in the input that are not known settings.
        pub unknown: Vec<UnknownKey> = unprinted(|_| Vec::new()),
    }
}

config_struct! {
    /// Settings that take effect without a restart. Only the leader's values apply, so all controllers should have the
    /// same ones.
    #[derive(Debug, Clone, PartialEq)]
    pub struct Live {
        pub peers: Vec<String> = key::controllerPeers
            .list(format!("host:port separated by semicolons, each once, {MAX_PEERS} at most"), parse_peers),
        pub policy: Policy = Custom { read: read_policy, ..POLICY },
        pub unclean_allowed: bool = key::uncleanElection.variants(&[false, true]),
        pub log_level: String = logs::level_setting(key::logLevel),
    }
}

impl Config {
    /// Parses the settings. If a key is repeated, the last value wins.
    ///
    /// # Errors
    /// Lists every invalid setting. The process should not start.
    pub fn from_properties(pairs: &[(String, String)]) -> Result<Config, ConfigErrors> {
        let mut read = Reader::new(pairs);
        let mut config = Self::FIELDS.read(&mut read);
        if config.address.is_empty() {
            config.address = format!("127.0.0.1:{}", config.listen_port);
        }
        config.unknown = read.finish()?;
        Ok(config)
    }

    /// Returns the settings that require a restart, in the format that [`Config::from_properties`] accepts.
    pub fn static_properties(&self) -> Vec<(String, String)> {
        [owned(Self::FIELDS.print(self)), self.tls.to_properties(), owned(self.access.to_properties())]
            .concat()
    }
}

impl Live {
    pub(crate) fn read(read: &mut Reader<'_>) -> Live {
        Self::FIELDS.read(read)
    }

    /// Returns the live settings in the format that [`Config::from_properties`] accepts.
    pub fn to_properties(&self) -> Vec<(String, String)> {
        owned(Self::FIELDS.print(self))
    }
}

fn read_policy(read: &mut Reader<'_>) -> Policy {
    let policy = POLICY.read(read);
    if policy.min_in_sync > policy.replicas {
        read.reject("minInSyncReplicas", &format!("at most replicasPerGroup={}", policy.replicas));
    }
    if policy.lease_ms <= policy.heartbeat_interval_ms {
        let allowed = format!("more than heartbeatIntervalMillis={}", policy.heartbeat_interval_ms);
        read.reject("leaseDurationMillis", &allowed);
    }
    if policy.election_timeout_ms <= policy.lease_ms + LEASE_QUORUM_MS {
        let allowed = format!("more than leaseDurationMillis={} plus {LEASE_QUORUM_MS}", policy.lease_ms);
        read.reject("electionTimeoutMillis", &allowed);
    }

    policy
}

fn default_store_dir() -> PathBuf {
    PathBuf::from(std::env::var_os("HOME").unwrap_or_default()).join("controller")
}

fn parse_address(text: &str) -> Option<String> {
    let (host, port) = text.rsplit_once(':')?;
    (!host.is_empty() && port.parse::<u16>().is_ok_and(|port| port > 0)).then(|| text.to_owned())
}

fn parse_peers(text: &str) -> Option<Vec<String>> {
    let listed = text.split(';').map(str::trim).filter(|peer| !peer.is_empty());
    let all: Vec<String> = listed.map(parse_address).collect::<Option<_>>()?;
    (all.len() <= MAX_PEERS && BTreeSet::from_iter(&all).len() == all.len()).then_some(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Config, ConfigErrors> {
        Config::from_properties(&daemon::config::parse(text).unwrap())
    }

    #[test]
    fn default_policy_matches_the_protocol_default() {
        assert_eq!(read("").unwrap().live.policy, Policy::default());
    }

    #[test]
    fn properties_round_trip() {
        let config =
            read("controllerPeers=a:1;b:2\nuncleanElection=Manual\nonControllerLoss=StopWrites").unwrap();
        let written = [config.static_properties(), config.live.to_properties()].concat();
        assert_eq!(Config::from_properties(&written), Ok(config));
    }

    #[test]
    fn conflicting_settings_are_rejected_by_name() {
        for line in [
            "minInSyncReplicas=3",
            "leaseDurationMillis=500",
            "electionTimeoutMillis=2500",
            "controllerPeers=a:1;a:1",
            "controllerAddress=a",
        ] {
            let why = read(line).unwrap_err().to_string();
            assert!(why.starts_with(line), "{why}");
        }
    }
}
