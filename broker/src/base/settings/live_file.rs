//! Validates and stores live settings that are submitted by file or admin request: a properties text with a revision,
//! layered over the startup settings.
//!
//! A text is complete: settings that it omits revert to their startup values. A broker never accepts a lower revision,
//! even after a restart, because the last text is saved in its store.

use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use daemon::config::{self, ConfigErrors, Reader, UnknownKey};
use store::disk;
use store::disk::real::RealDisk;

use crate::base::settings::config::Config;
use crate::base::settings::live_values::LiveSettings;

const REVISION: &str = "configRevision";
/// Placeholder for the pod's IP address, which the author of the text does not know.
const POD_IP: &str = "{podIP}";

/// The startup settings, over which live settings are layered.
#[derive(Debug, Clone)]
pub struct BaseConfig {
    /// The raw properties. Later entries take precedence.
    pub given: Vec<(String, String)>,
    /// The parsed properties. The role and live settings are provisional.
    pub config: Config,
}

impl BaseConfig {
    /// Parses the startup settings of a broker whose role arrives with its live settings. Until then, its id determines
    /// the role.
    ///
    /// # Errors
    /// Every invalid setting. The process should not start.
    pub fn without_live(given: Vec<(String, String)>) -> Result<BaseConfig, ConfigErrors> {
        let mut provisional = given.clone();
        // Insert first, so that an explicit `brokerRole` takes precedence.
        if Reader::new(&given).text("brokerId", "0") != "0" {
            provisional.insert(0, ("brokerRole".to_owned(), "SLAVE".to_owned()));
        }
        Ok(BaseConfig { config: Config::from_properties(&provisional)?, given })
    }
}

/// An accepted revision of the live settings.
#[derive(Debug, Clone, PartialEq)]
pub struct LiveFile {
    /// Value of `configRevision`, which never decreases. 0 if the text has none.
    pub revision: u64,
    /// The text as submitted.
    pub text: String,
    /// All broker settings, with these live settings applied.
    pub config: Config,
}

/// Result of validating a submitted text.
#[derive(Debug, PartialEq)]
pub enum Decision {
    /// The text is to be applied.
    New(Box<LiveFile>),
    /// The text is the current one, or has a lower revision.
    Ignored,
    /// The text is invalid for this reason. The current settings stay in effect.
    Rejected(String),
}

/// Validates a submitted text against the last accepted one. `store_id` is the id of the open store, if any.
pub fn decide(base: &BaseConfig, last: Option<&LiveFile>, store_id: Option<&str>, text: &str) -> Decision {
    if last.is_some_and(|last| last.text == text) {
        return Decision::Ignored;
    }
    match parse(text) {
        Ok(parsed) if last.is_some_and(|last| parsed.revision < last.revision) => Decision::Ignored,
        parsed => match parsed.and_then(|parsed| read(base, store_id, parsed, text)) {
            Ok(new) => Decision::New(Box::new(new)),
            Err(reason) => Decision::Rejected(reason),
        },
    }
}

struct Parsed {
    revision: u64,
    pairs: Vec<(String, String)>,
}

fn parse(text: &str) -> Result<Parsed, String> {
    let mut pairs = config::parse(text).map_err(|e| format!("{e}; live settings are lines of key=value"))?;
    let mut revision = 0;
    for (_, value) in pairs.extract_if(.., |(key, _)| key == REVISION) {
        revision = value.parse().map_err(|_| {
            format!("{REVISION}={value}: allowed is a whole number that grows with every change")
        })?;
    }
    Ok(Parsed { revision, pairs })
}

fn read(base: &BaseConfig, store_id: Option<&str>, parsed: Parsed, text: &str) -> Result<LiveFile, String> {
    let Parsed { revision, mut pairs } = parsed;
    if let Some((key, _)) = pairs.iter().find(|(key, _)| daemon::tls::is_key(key)) {
        return Err(format!("{key}: TLS is changed in the file of tls.config.file"));
    }
    if let Some((key, _)) = pairs.iter().find(|(key, _)| daemon::access::Settings::is_key(key)) {
        return Err(format!("{key}: access control is changed in aclFile, innerUserFile and superUserFile"));
    }
    if let Some((key, value)) = pairs.iter().find(|(key, _)| needs_restart(base, key)) {
        return Err(format!(
            "{key}={value}: cannot be changed while the broker runs; put it into the file of --config and restart"
        ));
    }

    for (_, value) in &mut pairs {
        if let Some(ip) = base.config.pod_ip.filter(|_| value.contains(POD_IP)) {
            // Bracket IPv6 addresses, because a port follows.
            *value = value.replace(POD_IP, &uri_host(ip));
        }
    }

    let all: Vec<_> = base.given.iter().cloned().chain(pairs).collect();
    let config = Config::from_properties(&all).map_err(|e| describe_errors(&e))?;
    match (store_id, &config.live.expected_store_id) {
        (Some(own), Some(expected)) if own != expected => Err(format!(
            "expectedStoreId={expected}: this broker runs with store {own}; restart it to check again"
        )),
        _ => Ok(LiveFile { revision, text: text.to_owned(), config }),
    }
}

fn uri_host(ip: IpAddr) -> String {
    match ip {
        IpAddr::V4(ip) => ip.to_string(),
        IpAddr::V6(ip) => format!("[{ip}]"),
    }
}

fn needs_restart(base: &BaseConfig, key: &str) -> bool {
    !LiveSettings::KEYS.contains(&key) && base.config.to_properties().iter().any(|(known, _)| known == key)
}

/// Lists each invalid setting with its allowed values. Omits where to correct them, which only the sender knows.
fn describe_errors(errors: &ConfigErrors) -> String {
    let problem = |p: &config::Problem| match &p.value {
        Some(value) => format!("{}={value}: allowed is {}", p.key, p.allowed),
        None => format!("{} is missing: allowed is {}", p.key, p.allowed),
    };
    errors.0.iter().map(problem).collect::<Vec<_>>().join("; ")
}

/// Returns the unknown keys in a text, which may come from a newer operator.
pub fn unknown<'f>(base: &'f BaseConfig, file: &'f LiveFile) -> impl Iterator<Item = &'f UnknownKey> {
    file.config.unknown.iter().filter(|unknown| !base.config.unknown.contains(unknown))
}

/// Returns the text saved in the store directory, if any.
///
/// # Errors
/// Disk I/O failed.
pub fn load(store_dir: &Path) -> io::Result<Option<String>> {
    match std::fs::read_to_string(path(store_dir)) {
        Ok(text) => Ok(Some(text)),
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(e) => Err(e),
    }
}

/// Saves a text in the store directory. Durable on return. After an error, the file holds either the old or the new
/// text.
///
/// # Errors
/// Disk I/O failed.
pub fn save(store_dir: &Path, text: &str) -> io::Result<()> {
    disk::replace(&RealDisk, &path(store_dir), text.as_bytes())
}

fn path(store_dir: &Path) -> PathBuf {
    store_dir.join("live.properties")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn base(text: &str) -> BaseConfig {
        BaseConfig::without_live(config::parse(text).unwrap()).unwrap()
    }

    fn accepted(base: &BaseConfig, text: &str) -> LiveFile {
        match decide(base, None, None, text) {
            Decision::New(file) => *file,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn text_is_accepted_ignored_or_rejected() {
        let base_config = base("brokerId=0\nlistenPort=12000");
        let last = accepted(&base_config, "slaveTimeout=5\nconfigRevision=7");
        for (text, want) in [
            ("slaveTimeout=5\nconfigRevision=7", "ignored"),
            ("slaveTimeout=9\nconfigRevision=6", "ignored"),
            ("slaveTimeout=9", "ignored"),
            ("slaveTimeout=9\nconfigRevision=8", "new 8 9"),
            ("slaveTimeout=9\nconfigRevision=7", "new 7 9"),
            ("configRevision=8", "new 8 2000"),
            ("configRevision=8\nfromTheFuture=1", "new 8 2000"),
            (
                "slaveTimeout=0\nconfigRevision=8",
                "refused slaveTimeout=0: allowed is 1 to 60000 milliseconds",
            ),
            ("slaveTimeout=0\nconfigRevision=6", "ignored"),
            (
                "slaveTimeout",
                "refused line 1: no `=` between key and value; live settings are lines of key=value",
            ),
            (
                "configRevision=x",
                "refused configRevision=x: allowed is a whole number that grows with every change",
            ),
            (
                "configRevision=8\nlistenPort=13000",
                "refused listenPort=13000: cannot be changed while the broker runs; put it into the file of --config and restart",
            ),
            (
                "configRevision=8\nbrokerRole=SLAVE",
                "refused brokerId=0: allowed is 1 or more with brokerRole=SLAVE; 0 is the master's",
            ),
            (
                "configRevision=8\nexpectedStoreId=b",
                "refused expectedStoreId=b: this broker runs with store a; restart it to check again",
            ),
            ("configRevision=8\nexpectedStoreId=a", "new 8 2000"),
            (
                "configRevision=8\nlisteners=internal={podIP}:10911",
                "refused listeners=internal={podIP}:10911: allowed is name=host:port, at most 8",
            ),
        ] {
            let got = match decide(&base_config, Some(&last), Some("a"), text) {
                Decision::Ignored => "ignored".to_owned(),
                Decision::Rejected(reason) => format!("refused {reason}"),
                Decision::New(file) => {
                    format!("new {} {}", file.revision, file.config.live.slave_timeout.as_millis())
                }
            };
            assert!(got.starts_with(want), "{text}: {got}");
        }
    }

    #[test]
    fn pod_ip_placeholder_is_replaced() {
        let file = accepted(&base("podIP=10.1.2.3"), "listeners=internal={podIP}:10911,external=mq:1");
        assert_eq!(file.config.live.listeners.to_string(), "external=mq:1,internal=10.1.2.3:10911");
        let file = accepted(&base("podIP=fd00::5"), "listeners=internal={podIP}:10911");
        assert_eq!(file.config.live.listeners.to_string(), "internal=[fd00::5]:10911");
    }

    #[test]
    fn omitted_settings_keep_their_startup_values() {
        let base_config = base("slaveTimeout=3\ninSyncReplicas=2");
        let file = accepted(&base_config, "slaveTimeout=5");
        let live = file.config.live;
        assert_eq!((live.slave_timeout.as_millis(), live.in_sync_replicas), (5, 2));
    }

    #[test]
    fn nonzero_id_implies_slave_until_live_settings_arrive() {
        let base_config = base("brokerId=2\nhaMasterAddress=m:1");
        assert!(base_config.config.live.is_slave());
        assert!(accepted(&base_config, "brokerRole=SLAVE").config.live.is_slave());
        let Decision::Rejected(reason) = decide(&base_config, None, None, "brokerRole=ASYNC_MASTER") else {
            panic!()
        };
        assert_eq!(reason, "brokerId=2: allowed is 0 unless brokerRole=SLAVE");
    }

    #[test]
    fn unknown_keys_are_reported() {
        let base_config = base("old=1");
        let file = accepted(&base_config, "slaveTimeou=5");
        let reported: Vec<String> = unknown(&base_config, &file).map(ToString::to_string).collect();
        assert_eq!(reported, ["unknown setting slaveTimeou, did you mean slaveTimeout?"]);
    }

    #[test]
    fn saved_text_is_loaded_again() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(load(dir.path()).unwrap(), None);
        save(dir.path(), "configRevision=1\n").unwrap();
        save(dir.path(), "configRevision=2\n").unwrap();
        assert_eq!(load(dir.path()).unwrap().as_deref(), Some("configRevision=2\n"));
    }
}
