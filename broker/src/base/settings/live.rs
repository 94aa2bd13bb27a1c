//! Current values of the settings that can change at runtime, and validation of changes. Changes come from
//! UPDATE_BROKER_CONFIG (25), the live settings file or the admin port. This module does not persist them: that is the
//! job of the configuration file, the live settings file or the manifest.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, AtomicI64, Ordering};
use std::time::Duration;

use arc_swap::{ArcSwap, Guard};
use daemon::config::ConfigErrors;
use parking_lot::Mutex;
use protocol::bodies::data_version::DataVersion;
use protocol::bodies::topic_config::perm;
use tokio::sync::watch;

use crate::base::settings::live_values::{FlushMode, LiveSettings};

use crate::base::settings::archive::ArchiveSettings;
use crate::base::settings::config::Config;

/// Reason why a change was rejected. No setting was modified.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChangeError {
    /// The setting exists but cannot be changed at runtime.
    #[error("{key}={value}: needs a restart; while the broker runs these can be changed: {}", live_keys())]
    NeedsRestart {
        /// Key of the setting.
        key: String,
        /// The requested value.
        value: String,
    },
    /// The setting is live, but only the configuration may change it.
    #[error(
        "{0}: no request can change the settings of the archive; edit the manifest or the configuration file"
    )]
    Protected(String),
    /// There is no such setting.
    #[error("{message}; while the broker runs these can be changed: {}", live_keys())]
    Unknown {
        /// Names the key and, if there is one, a similar known key.
        message: String,
    },
    /// A value is invalid.
    #[error(transparent)]
    Value(#[from] ConfigErrors),
}

fn live_keys() -> String {
    LiveSettings::KEYS.into_iter().filter(|key| !ArchiveSettings::is_key(key)).collect::<Vec<_>>().join(", ")
}

/// One setting that was changed.
#[derive(Debug, PartialEq, Eq)]
pub struct Change {
    /// Key of the setting.
    pub key: &'static str,
    /// The previous value.
    pub before: String,
    /// The new value.
    pub now: String,
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}, was {}", self.key, self.now, self.before)
    }
}

/// Shared handle to the current live settings.
pub struct Live {
    current: ArcSwap<LiveSettings>,
    /// Copy of the current `brokerPermission`, because every message checks it.
    permission: AtomicI32,
    /// End of the write grace period, in ms since the Unix epoch. Until then, writes are accepted despite `permission`.
    grace_until: AtomicI64,
    write_grace: Duration,
    /// Version of the settings. Its lock also serializes changes.
    version: Mutex<DataVersion>,
    /// Notified after a change has been applied to every component.
    changed: watch::Sender<()>,
}

impl Live {
    /// Creates a handle with the startup settings. `write_grace` is `writeGraceMillis`.
    pub fn new(settings: LiveSettings, write_grace: Duration, now_ms: i64) -> Live {
        let version = DataVersion { counter: 0, state_version: 0, timestamp: now_ms };
        Live {
            permission: AtomicI32::new(settings.permission),
            grace_until: AtomicI64::new(0),
            write_grace,
            current: ArcSwap::from_pointee(settings),
            version: Mutex::new(version),
            changed: watch::Sender::new(()),
        }
    }

    /// Subscribes to changes. Each is signalled after it has been applied to every component.
    pub fn changes(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    /// Returns the current settings. Has a small cost, so call it once per batch, not per message.
    pub fn load(&self) -> Guard<Arc<LiveSettings>> {
        self.current.load()
    }

    /// Returns whether the broker accepts messages. Lock-free; reads the clock only without write permission.
    ///
    /// A broker that becomes read-only accepts messages for another `writeGraceMillis`, so that producers with a stale
    /// route do not fail.
    pub fn may_write(&self, now_ms: impl FnOnce() -> i64) -> bool {
        perm::is_writeable(self.permission.load(Ordering::Relaxed))
            || now_ms() < self.grace_until.load(Ordering::Relaxed)
    }

    /// Returns a master's effective permission, which includes write permission during the grace period.
    pub fn permission_in_effect(&self, now_ms: i64) -> i32 {
        let configured = self.permission.load(Ordering::Relaxed);
        if self.may_write(|| now_ms) { configured | perm::WRITE } else { configured }
    }

    /// Returns whether the broker serves reads. Lock-free.
    pub fn may_read(&self) -> bool {
        perm::is_readable(self.permission.load(Ordering::Relaxed))
    }

    /// Returns the version of the settings, which increases with every change.
    pub fn version(&self) -> DataVersion {
        *self.version.lock()
    }

    /// Atomically applies updates and returns the changes. `config` holds the startup settings. `apply` pushes the new
    /// settings to components that keep their own copy.
    ///
    /// # Errors
    /// [`ChangeError`] for the first setting that is invalid or cannot be changed at runtime.
    pub fn change(
        &self,
        config: &Config,
        updates: &[(String, String)],
        now_ms: i64,
        apply: impl FnOnce(&LiveSettings),
    ) -> Result<Vec<Change>, ChangeError> {
        let mut version = self.version.lock();
        let before = self.current.load_full();
        check_keys(config, &before, updates)?;

        let mut pairs = config.to_properties();
        pairs.extend(before.to_properties().map(|(key, value)| (key.to_owned(), value)));
        pairs.extend(updates.iter().cloned());
        let after = Config::from_properties(&pairs)?.live;

        Ok(self.swap(&mut version, &before, after, now_ms, apply))
    }

    /// Replaces all live settings; see [`Live::change`].
    ///
    /// # Errors
    /// [`ChangeError::NeedsRestart`] if this would turn a master into a slave or the reverse.
    pub fn replace(
        &self,
        after: LiveSettings,
        now_ms: i64,
        apply: impl FnOnce(&LiveSettings),
    ) -> Result<Vec<Change>, ChangeError> {
        let mut version = self.version.lock();
        let before = self.current.load_full();
        if after.is_slave() != before.is_slave() {
            let role = after.to_properties().into_iter().find(|(key, _)| *key == "brokerRole");
            let (key, value) = role.unwrap_or_default();
            return Err(ChangeError::NeedsRestart { key: key.to_owned(), value });
        }

        Ok(self.swap(&mut version, &before, after, now_ms, apply))
    }

    fn swap(
        &self,
        version: &mut DataVersion,
        before: &LiveSettings,
        after: LiveSettings,
        now_ms: i64,
        apply: impl FnOnce(&LiveSettings),
    ) -> Vec<Change> {
        let changes: Vec<Change> = std::iter::zip(before.to_properties(), after.to_properties())
            .filter(|((_, before), (_, now))| before != now)
            .map(|((key, before), (_, now))| Change { key, before, now })
            .collect();
        if changes.is_empty() {
            return changes;
        }

        *version = version.next(0, now_ms);
        // Order matters: replication must require more replicas before the new setting is published, and fewer only
        // after. Otherwise a write could be acknowledged with too few replicas.
        let after = Arc::new(after);
        // Likewise, the store must record that a power loss can drop its tail before any unflushed data is reported.
        let may_lose_end = after.elected && after.flush == FlushMode::Async;
        if after.required_acks() > before.required_acks() || may_lose_end {
            apply(&after);
            self.publish(before, after, now_ms);
        } else {
            self.publish(before, after.clone(), now_ms);
            apply(&after);
        }

        self.changed.send_replace(());
        changes
    }

    fn publish(&self, before: &LiveSettings, after: Arc<LiveSettings>, now_ms: i64) {
        if perm::is_writeable(before.permission) {
            let stays_readable = perm::is_readable(after.permission);
            let grace = if stays_readable { self.write_grace } else { Duration::ZERO };
            let until = now_ms.saturating_add(i64::try_from(grace.as_millis()).unwrap_or(i64::MAX));
            self.grace_until.store(until, Ordering::Relaxed);
        } else if !perm::is_readable(after.permission) {
            self.grace_until.store(0, Ordering::Relaxed);
        }

        self.permission.store(after.permission, Ordering::Relaxed);
        self.current.store(after);
    }
}

fn check_keys(config: &Config, now: &LiveSettings, updates: &[(String, String)]) -> Result<(), ChangeError> {
    for (key, value) in updates {
        let needs_restart = || ChangeError::NeedsRestart { key: key.clone(), value: value.clone() };
        if key == "brokerRole" && value.eq_ignore_ascii_case("SLAVE") != now.is_slave() {
            return Err(needs_restart());
        }
        if LiveSettings::KEYS.contains(&key.as_str()) {
            if ArchiveSettings::is_key(key) {
                return Err(ChangeError::Protected(key.clone()));
            }
            continue;
        }
        if config.to_properties().iter().any(|(known, _)| known == key) {
            return Err(needs_restart());
        }

        // Parse the key to get a suggestion for a misspelling.
        let alone = Config::from_properties(&[(key.clone(), value.clone())])?;
        let message =
            alone.unknown.first().map_or_else(|| format!("unknown setting {key}"), |u| u.to_string());
        return Err(ChangeError::Unknown { message });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(text: &str) -> Config {
        Config::from_properties(&daemon::config::parse(text).unwrap()).unwrap()
    }

    fn change(live: &Live, config: &Config, text: &str) -> Result<String, String> {
        let updates = daemon::config::parse(text).unwrap();
        let mut applied = false;
        let changes = live.change(config, &updates, 9, |_| applied = true).map_err(|e| e.to_string())?;
        assert_eq!(applied, !changes.is_empty());
        Ok(changes.iter().map(Change::to_string).collect::<Vec<_>>().join("; "))
    }

    #[test]
    fn live_settings_change_together_and_the_version_grows() {
        let config = config("flushDiskType=SYNC_FLUSH");
        let live = Live::new(config.live.clone(), config.write_grace, 1);
        let done =
            change(&live, &config, "brokerRole=SYNC_MASTER\ninSyncReplicas=2\nslaveTimeout=20").unwrap();
        assert_eq!(
            done,
            "brokerRole=SYNC_MASTER, was ASYNC_MASTER; inSyncReplicas=2, was 1; slaveTimeout=20, was 2000"
        );
        assert_eq!(live.load().required_acks(), 2);
        assert_eq!(live.load().flush, FlushMode::Sync, "other settings are unchanged");
        assert_eq!(change(&live, &config, "slaveTimeout=20").unwrap(), "", "nothing is different");
        change(&live, &config, "brokerRole=async_master").unwrap();
        assert_eq!((live.load().required_acks(), live.load().in_sync_replicas), (1, 2));
        assert_eq!(live.version(), DataVersion { counter: 2, state_version: 0, timestamp: 9 });
    }

    #[test]
    fn rejected_change_modifies_nothing() {
        let master = config("");
        let slave = config("brokerRole=SLAVE\nbrokerId=1");
        for (config, text, reason) in [
            (&master, "slaveTimeout=20\nlistenPort=12000", "listenPort=12000: needs a restart; while"),
            (&master, "slaveTimeout=20\nbrokerRole=SLAVE", "brokerRole=SLAVE: needs a restart"),
            (&slave, "slaveTimeout=20\nbrokerRole=SYNC_MASTER", "brokerRole=SYNC_MASTER: needs a restart"),
            (
                &master,
                "slaveTimeout=20\nslaveTimeou=30",
                "unknown setting slaveTimeou, did you mean slaveTimeout?",
            ),
            (&master, "slaveTimeout=20\nGANTRY_SLAVE_TIMEOUT=30", "unknown setting GANTRY_SLAVE_TIMEOUT"),
            (&master, "slaveTimeout=20\ninSyncReplicas=6", "inSyncReplicas=6: allowed is 1 to 5"),
            (&master, "slaveTimeout=20\nbrokerPermission=2", "brokerPermission=2: allowed is 6 or 4 or 0"),
            (&master, "slaveTimeout=20\nlogLevel=loud", "logLevel=loud: allowed is error, warn"),
            (&master, "slaveTimeout=20\nnamesrvAddr=a:1;b", "namesrvAddr=a:1;b: allowed is host:port"),
            (&master, "slaveTimeout=20\nbrokerIP1=mq:1", "brokerIP1=mq:1: allowed is an IP address"),
            (&master, "slaveTimeout=20\nlisteners=internal", "listeners=internal: allowed is name=host:port"),
            (&master, "diskSpaceWarningLevelRatio=80", "allowed is diskSpaceCleanForciblyRatio or more"),
            (&master, "slaveTimeout=20\nflushDiskType=OFTEN", "ASYNC_FLUSH or SYNC_FLUSH"),
            (&master, "slaveTimeout=20\nhaCatchUpBytesPerSecond=7", "0 for no limit, or 64KiB"),
        ] {
            let live = Live::new(config.live.clone(), config.write_grace, 1);
            let error = change(&live, config, text).unwrap_err();
            assert!(error.contains(reason), "{error} has {reason}");
            assert_eq!((&**live.load(), live.version().counter), (&config.live, 0), "{text}");
        }
    }

    #[test]
    fn writes_are_accepted_only_during_the_grace_period() {
        let config = config("writeGraceMillis=10");
        let live = Live::new(config.live.clone(), config.write_grace, 0);
        let set_permission = |permission: &str, now| {
            let updates = daemon::config::parse(&format!("brokerPermission={permission}")).unwrap();
            live.change(&config, &updates, now, |_| {}).unwrap();
        };
        let in_effect = |now| live.permission_in_effect(now);
        set_permission("4", 100);
        assert_eq!((in_effect(109), in_effect(110)), (6, 4));
        set_permission("6", 120);
        assert_eq!(in_effect(1_000), 6);
        set_permission("4", 1_000);
        set_permission("0", 1_001);
        assert_eq!(in_effect(1_002), 0, "permission 0 ends the grace period");
        set_permission("4", 1_003);
        assert_eq!(in_effect(1_004), 4, "no grace period without prior write permission");
        let restarted = Live::new(live.load().as_ref().clone(), config.write_grace, 1_005);
        assert_eq!(restarted.permission_in_effect(1_005), 4, "no grace period after a restart");
    }
}
