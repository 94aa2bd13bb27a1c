//! The settings of a controller as typed values. Defaults, ranges and descriptions are in [`settings::controller`].

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;

use daemon::config::{ConfigErrors, Reader, UnknownKey};
use daemon::logs::{self, LOG_FORMATS, LogFormat};
use protocol::bodies::failover::Policy;

use crate::liveness::LEASE_QUORUM_MS;
use crate::state::MAX_MEMBERS;

const MAX_PEERS: usize = 7;
const MAX_MILLIS: u64 = 86_400_000;
const UNCLEAN: &[(&str, bool)] = &[("Never", false), ("Manual", true)];
const ON_LOSS: &[(&str, bool)] = &[("KeepServing", false), ("StopWrites", true)];

/// All settings. What `live` holds can be changed while the controller runs, the rest needs a restart.
#[derive(Debug, Clone, PartialEq)]
pub struct Config {
    /// `brokerClusterName`: brokers and controllers of other clusters are refused. Default `DefaultCluster`.
    pub cluster: String,
    /// `bindAddress`: the address to listen on. Default `0.0.0.0`: all, also those of IPv6.
    pub bind_address: IpAddr,
    /// `listenPort`: the port for brokers, tools and the other controllers. Default 9878.
    pub listen_port: u16,
    /// `tls.*`: modes and certificates.
    pub tls: daemon::tls::Config,
    /// `acl*`, `innerUserFile`, `superUserFile`: access control.
    pub access: daemon::access::Settings,
    /// `healthPort`: the HTTP port for probes and metrics, 0 for none. Default 0.
    pub health_port: u16,
    /// `adminPort`: the HTTP port for status, live settings and orders, 0 for none. Default 0.
    pub admin_port: u16,
    /// `adminTokenFile`: the token that brokers, other controllers and users of the admin port must show. Default none:
    /// no token is asked for.
    pub token_file: Option<PathBuf>,
    /// `controllerStorePath`: the folder of the Raft log. Default `$HOME/controller`.
    pub store: PathBuf,
    /// `controllerAddress`: its own `host:port`, as it stands in `controllerPeers`. Default `127.0.0.1` and `listenPort`.
    pub address: String,
    /// `logFormat`: `text` or `json`. Default `text`.
    pub log_format: LogFormat,
    /// What can be changed while the controller runs.
    pub live: Live,
    /// Settings that were given but do not exist.
    pub unknown: Vec<UnknownKey>,
}

/// The settings that take effect at once. Those of the leader count, so all controllers should have the same.
#[derive(Debug, Clone, PartialEq)]
pub struct Live {
    /// `controllerPeers`: all controllers, `host:port` separated by `;`, 7 at most. Default none: the Raft group stays as
    /// it is.
    pub peers: Vec<String>,
    /// `replicasPerGroup` (default 2), `minInSyncReplicas` (1), `heartbeatIntervalMillis` (500), `leaseDurationMillis`
    /// (2000, more than the interval), `electionTimeoutMillis` (3000, more than the lease and 500), `onControllerLoss`
    /// (`KeepServing`, or `StopWrites`).
    pub policy: Policy,
    /// `uncleanElection`: `Manual` lets a person elect a member that may lack messages. Default `Never`.
    pub unclean_allowed: bool,
    /// `logLevel`: `error`, `warn`, `info`, `debug` or `trace`, also per crate; `openraft` logs only when it is named.
    /// Default `info`.
    pub log_level: String,
}

impl Config {
    /// Parses the settings. If a key is repeated, the last value wins.
    ///
    /// # Errors
    /// Lists every invalid setting. The process should not start.
    pub fn from_properties(pairs: &[(String, String)]) -> Result<Config, ConfigErrors> {
        let mut read = Reader::new(pairs);
        let listen_port = read.number("listenPort", 9878, 1..=65535);
        let home = || PathBuf::from(std::env::var_os("HOME").unwrap_or_default()).join("controller");
        let everywhere = Ipv4Addr::UNSPECIFIED.into();
        Ok(Config {
            cluster: read.text("brokerClusterName", "DefaultCluster"),
            bind_address: read.parsed("bindAddress", everywhere, "an IP address", |text| text.parse().ok()),
            listen_port,
            tls: daemon::tls::Config::read(&mut read),
            access: daemon::access::Settings::read(&mut read),
            health_port: read.number("healthPort", 0, 0..=65535),
            admin_port: read.number("adminPort", 0, 0..=65535),
            token_file: read.optional("adminTokenFile").map(PathBuf::from),
            store: read.optional("controllerStorePath").map_or_else(home, PathBuf::from),
            address: read.parsed(
                "controllerAddress",
                format!("127.0.0.1:{listen_port}"),
                "host:port",
                address,
            ),
            log_format: read.choice("logFormat", LogFormat::Text, LOG_FORMATS),
            live: Live::read(&mut read),
            unknown: read.finish()?,
        })
    }

    /// Returns the settings that require a restart, in the format that [`Config::from_properties`] accepts.
    pub fn static_properties(&self) -> Vec<(String, String)> {
        let own = owned([
            ("brokerClusterName", self.cluster.clone()),
            ("bindAddress", self.bind_address.to_string()),
            ("listenPort", self.listen_port.to_string()),
            ("healthPort", self.health_port.to_string()),
            ("adminPort", self.admin_port.to_string()),
            ("adminTokenFile", self.token_file.clone().unwrap_or_default().display().to_string()),
            ("controllerStorePath", self.store.display().to_string()),
            ("controllerAddress", self.address.clone()),
            ("logFormat", word(LOG_FORMATS, self.log_format)),
        ]);
        let access = self.access.to_properties().into_iter().map(|(key, value)| (key.to_owned(), value));
        [own, self.tls.to_properties(), access.collect()].concat()
    }
}

impl Live {
    pub(crate) fn read(read: &mut Reader<'_>) -> Live {
        let default = Policy::default();
        let policy = Policy {
            replicas: read.number("replicasPerGroup", default.replicas, 1..=MAX_MEMBERS),
            floor: read.number("minInSyncReplicas", default.floor, 1..=MAX_MEMBERS),
            heartbeat_interval_ms: read.number(
                "heartbeatIntervalMillis",
                default.heartbeat_interval_ms,
                1..=MAX_MILLIS,
            ),
            lease_ms: read.number("leaseDurationMillis", default.lease_ms, 1..=MAX_MILLIS),
            election_timeout_ms: read.number(
                "electionTimeoutMillis",
                default.election_timeout_ms,
                1..=MAX_MILLIS,
            ),
            stop_without_lease: read.choice("onControllerLoss", false, ON_LOSS),
        };
        if policy.floor > policy.replicas {
            read.refuse("minInSyncReplicas", &format!("at most replicasPerGroup={}", policy.replicas));
        }
        if policy.lease_ms <= policy.heartbeat_interval_ms {
            let allowed = format!("more than heartbeatIntervalMillis={}", policy.heartbeat_interval_ms);
            read.refuse("leaseDurationMillis", &allowed);
        }
        if policy.election_timeout_ms <= policy.lease_ms + LEASE_QUORUM_MS {
            let allowed = format!("more than leaseDurationMillis={} plus {LEASE_QUORUM_MS}", policy.lease_ms);
            read.refuse("electionTimeoutMillis", &allowed);
        }
        let listed = format!("host:port separated by semicolons, each once, {MAX_PEERS} at most");
        let level = |text: &str| logs::is_level(text).then(|| text.to_owned());
        Live {
            peers: read.parsed("controllerPeers", Vec::new(), &listed, peers),
            policy,
            unclean_allowed: read.choice("uncleanElection", false, UNCLEAN),
            log_level: read.parsed("logLevel", "info".to_owned(), logs::LEVELS, level),
        }
    }

    /// Returns the live settings in the format that [`Config::from_properties`] accepts.
    pub fn to_properties(&self) -> Vec<(String, String)> {
        owned([
            ("controllerPeers", self.peers.join(";")),
            ("replicasPerGroup", self.policy.replicas.to_string()),
            ("minInSyncReplicas", self.policy.floor.to_string()),
            ("heartbeatIntervalMillis", self.policy.heartbeat_interval_ms.to_string()),
            ("leaseDurationMillis", self.policy.lease_ms.to_string()),
            ("electionTimeoutMillis", self.policy.election_timeout_ms.to_string()),
            ("onControllerLoss", word(ON_LOSS, self.policy.stop_without_lease)),
            ("uncleanElection", word(UNCLEAN, self.unclean_allowed)),
            ("logLevel", self.log_level.clone()),
        ])
    }
}

fn owned<const N: usize>(pairs: [(&str, String); N]) -> Vec<(String, String)> {
    pairs.into_iter().map(|(key, value)| (key.to_owned(), value)).collect()
}

fn word<T: PartialEq>(words: &[(&str, T)], value: T) -> String {
    words.iter().find(|(_, meant)| *meant == value).map_or("", |(word, _)| word).to_owned()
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
    fn what_is_written_is_read_back() {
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
