//! Classifies the keys that a server does not read. A file from an Apache RocketMQ installation has many harmless ones,
//! which must not hide a misspelling or a feature that the user relies on.

use std::collections::BTreeSet;
use std::fmt::{self, Display};

use crate::environment::{ENV_PREFIX, normalized};
use crate::reader::edit_distance;
use crate::servers::{access, broker, controller, process, tls};

/// The names of the settings of Apache RocketMQ's servers, versions 4 and 5, separated by whitespace.
const APACHE_KEYS: &str = include_str!("unknown/apache_keys.txt");

/// Settings whose default gives less durability or security than a user who sets them wants. So do those in the tables
/// of TLS and access control.
pub(crate) const CRITICAL: [&str; 15] = [
    broker::flushDiskType.name,
    broker::brokerRole.name,
    broker::inSyncReplicas.name,
    broker::enableControllerMode.name,
    broker::storePathRootDir.name,
    broker::fileReservedTime.name,
    broker::expectedStoreId.name,
    broker::expectedSlaves.name,
    broker::secureListenPort.name,
    broker::adminTokenFile.name,
    broker::proxyProtocolFrom.name,
    process::bindAddress.name,
    controller::controllerStorePath.name,
    controller::minInSyncReplicas.name,
    controller::onControllerLoss.name,
];

/// Settings of Apache RocketMQ that a user may rely on, and that have no effect in Gantry.
pub(crate) struct Ineffective {
    pub keys: &'static [&'static str],
    /// The value that asks for what Gantry does anyway, or empty.
    harmless: &'static str,
    pub instead: &'static str,
}

const fn row(keys: &'static [&'static str], harmless: &'static str, instead: &'static str) -> Ineffective {
    Ineffective { keys, harmless, instead }
}

pub(crate) const INEFFECTIVE: [Ineffective; 15] = [
    row(
        &["storePathCommitLog"],
        "",
        "the commit log is always in the directory `commitlog` of `storePathRootDir`",
    ),
    row(&["brokerIP2"], "", "set `haAddress` to advertise another address for replication"),
    row(
        &["minInSyncReplicas"],
        "1",
        "with a fixed master, set `inSyncReplicas`; with `enableControllerMode`, set `minInSyncReplicas` on the controllers",
    ),
    row(&["enableAutoInSyncReplicas"], "false", "a fixed master always waits for `inSyncReplicas` replicas"),
    row(&["enableSlaveActingMaster"], "false", "for failover, set `enableControllerMode`"),
    row(&["rejectTransactionMessage"], "false", "transactional messages are always accepted"),
    row(
        &["enableCompaction"],
        "false",
        "there are no compacted topics; use an ordinary topic with enough retention",
    ),
    row(
        &["enableLmq", "enableMultiDispatch"],
        "false",
        "there are no light message queues; use lite topics, which need no setting, or the MQTT gateway",
    ),
    row(&["fetchNamesrvAddrByAddressServer", "fetchNameSrvAddrByDnsLookup"], "false", "set `namesrvAddr`"),
    row(&["metricsExporterType"], "DISABLE", "set `healthPort`, which serves `/metrics`"),
    row(
        &["authenticationWhitelist", "authorizationWhitelist"],
        "",
        "access control has no exemptions by request code",
    ),
    row(&["enableControllerInNamesrv"], "false", "run `gantry-controller` as its own process"),
    row(
        &["controllerDLegerPeers", "jRaftInitConf"],
        "",
        "give each `gantry-controller` its `listenPort`, its `controllerAddress` and the list `controllerPeers`",
    ),
    row(
        &["proxyMode"],
        "cluster",
        "the proxy always runs in cluster mode; run `gantry-broker` as its own process",
    ),
    row(
        &["tlsCertPath", "tlsKeyPath"],
        "",
        "set `tls.server.mode`, `tls.server.certPath` and `tls.server.keyPath`",
    ),
];

/// A key that the server does not read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownKey {
    /// The key as given.
    pub key: String,
    kind: Kind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// A setting of Apache RocketMQ that tunes something which Gantry does not have.
    Harmless,
    /// One of [`INEFFECTIVE`], with its advice.
    Ineffective(&'static str),
    /// Probably a misspelling of this key.
    Similar(&'static str),
    Unrecognized,
}

impl UnknownKey {
    pub(crate) fn new(key: &str, value: &str, known: &BTreeSet<&'static str>) -> Self {
        let matters = |row: &&Ineffective| {
            row.keys.contains(&key) && !value.is_empty() && !value.eq_ignore_ascii_case(row.harmless)
        };
        let nearest = known.iter().map(|known| (edit_distance(known, key), *known)).min();
        let kind = match (INEFFECTIVE.iter().find(matters), nearest) {
            (Some(row), _) => Kind::Ineffective(row.instead),
            _ if is_apache_key(key) => Kind::Harmless,
            (_, Some((..=2, similar))) => Kind::Similar(similar),
            _ => Kind::Unrecognized,
        };
        Self { key: key.to_owned(), kind }
    }
}

impl Display for UnknownKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let key = self.key.escape_debug();
        match self.kind {
            Kind::Harmless => write!(f, "Apache RocketMQ's setting {key} has no effect"),
            Kind::Ineffective(instead) => {
                write!(f, "Apache RocketMQ's setting {key} has no effect: {instead}")
            }
            Kind::Similar(similar) => write!(f, "unknown setting {key}, did you mean {similar}?"),
            Kind::Unrecognized => write!(f, "unknown setting {key}"),
        }
    }
}

/// What a server says about the keys that it does not read.
#[derive(Debug, PartialEq, Eq)]
pub struct Report {
    /// One line that lists the harmless keys.
    pub summary: Option<String>,
    pub warnings: Vec<String>,
}

impl Report {
    /// Gives a key its own line only if there is advice for it.
    pub fn new(unknown: &[UnknownKey]) -> Self {
        let listed = |kind: Kind| {
            let keys: Vec<_> = unknown.iter().filter(|key| key.kind == kind).collect();
            let names: Vec<_> = keys.iter().map(|key| key.key.escape_debug().to_string()).collect();
            (!names.is_empty())
                .then(|| (if names.len() == 1 { "setting" } else { "settings" }, names.join(", ")))
        };
        let advised =
            unknown.iter().filter(|key| matches!(key.kind, Kind::Ineffective(_) | Kind::Similar(_)));
        let unrecognized = listed(Kind::Unrecognized).map(|(noun, keys)| format!("unknown {noun} {keys}"));
        Self {
            summary: listed(Kind::Harmless)
                .map(|(noun, keys)| format!("Apache RocketMQ {noun} without effect in this server: {keys}")),
            warnings: unrecognized.into_iter().chain(advised.map(UnknownKey::to_string)).collect(),
        }
    }
}

/// Returns the durability or security setting that `given` is, or nearly is. Case and punctuation do not count.
pub(crate) fn critical_key_like(given: &str) -> Option<&'static str> {
    let name: Vec<u8> = normalized(given.strip_prefix(ENV_PREFIX).unwrap_or(given)).collect();
    let distance = |key: &str| strsim::generic_damerau_levenshtein(&name, &Vec::from_iter(normalized(key)));
    let keys = CRITICAL.into_iter().chain(access::NAMES).chain(tls::NAMES);
    let candidates = keys.filter(|key| key.len().abs_diff(name.len()) < key.len() / 2);
    let (edits, key) = candidates.map(|key| (distance(key), key)).min()?;
    // Two edits turn a short name into another word, such as `brokerRole` into `brokerZone`.
    let is_near = edits <= if key.len() > 10 { 2 } else { 1 };
    (is_near && (given == key || !is_apache_key(given))).then_some(key)
}

fn is_apache_key(key: &str) -> bool {
    APACHE_KEYS.split_ascii_whitespace().any(|known| known == key)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::servers::{gateway, namesrv, proxy};

    #[test]
    fn near_misses_of_critical_keys_are_recognized() {
        for (given, meant) in [
            ("flushDisktype", Some("flushDiskType")),
            ("flush_disk_type", Some("flushDiskType")),
            ("flushDiskType\u{ff1a}", Some("flushDiskType")),
            ("\u{200b}brokerRole", Some("brokerRole")),
            ("brokerRloe", Some("brokerRole")),
            ("aclEnabled", Some("aclEnable")),
            ("authenticationEnable", Some("authenticationEnabled")),
            ("tls.server.mod", Some("tls.server.mode")),
            ("GANTRY_ACL_MOD", Some("aclMode")),
            ("brokerZone", None),
            ("GANTRY_SERVICE_HOST", None),
            ("", None),
        ] {
            assert_eq!(critical_key_like(given), meant, "{given}");
        }
    }

    #[test]
    fn no_valid_key_is_a_near_miss_of_another() {
        let tables = [&broker::KEYS, &namesrv::KEYS, &controller::KEYS, &proxy::KEYS, &gateway::KEYS];
        let own = tables.into_iter().flat_map(|keys| keys.iter().map(|key| key.name));
        for key in own.chain(INEFFECTIVE.iter().flat_map(|row| row.keys.iter().copied())) {
            assert_eq!(critical_key_like(key).filter(|meant| *meant != key), None, "{key}");
        }
    }

    #[test]
    fn harmless_keys_share_one_line_and_advice_gets_its_own() {
        let known = BTreeSet::from(["listenPort"]);
        let given = [
            ("sendMessageThreadPoolNums", "16"),
            ("lisenPort", "1"),
            ("enableSlaveActingMaster", "FALSE"),
            ("rejectTransactionMessage", "true"),
            ("<!--", ""),
            ("a\u{1b}b", ""),
        ];
        let report = Report::new(&given.map(|(key, value)| UnknownKey::new(key, value, &known)));
        let summary = "Apache RocketMQ settings without effect in this server: \
                       sendMessageThreadPoolNums, enableSlaveActingMaster";
        assert_eq!(report.summary.as_deref(), Some(summary));
        let warnings = [
            "unknown settings <!--, a\\u{1b}b",
            "unknown setting lisenPort, did you mean listenPort?",
            "Apache RocketMQ's setting rejectTransactionMessage has no effect: \
             transactional messages are always accepted",
        ];
        assert_eq!(report.warnings, warnings);
    }
}
