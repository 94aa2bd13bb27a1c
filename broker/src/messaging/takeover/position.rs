//! The last known progress of a Java master, saved in `config/takeover.json`. The file exists from when a slave joins a
//! Java master until it takes over or joins a Gantry master.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::{fs, io};

use serde::{Deserialize, Serialize};
use store::disk::real::RealDisk;
use store::disk::{self, Disk};

use crate::base::offsets;
use crate::base::offsets::Queues;
use crate::base::settings::config::Config;
use crate::base::settings::delay_levels::DelayLevels;

/// Java settings that keep state which a takeover needs in RocksDB instead of the log.
const IN_ROCKSDB: [&str; 3] = ["popConsumerKVServiceEnable", "timerRocksDBEnable", "transRocksDBEnable"];
const LEVELS: &str = "messageDelayLevel";

/// Progress of a Java master, never ahead of this slave's flushed log. An older position, even the default, only makes
/// the takeover read more of the log.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Position {
    /// The slave has never had the master's whole log, or has never fetched its settings.
    pub incomplete: bool,
    /// Lower bound on when the position was fetched, in ms since the Unix epoch by the master's clock.
    pub asked_ms: i64,
    /// The next offset of each delay level.
    pub delay_offsets: BTreeMap<i32, i64>,
    /// Timer messages before this queue offset are delivered if they were due before `timer_read_ms`.
    pub timer_offset: u64,
    /// Due time before which the timer messages up to `timer_offset` are delivered.
    pub timer_read_ms: i64,
    /// Consumer offsets by `topic@group`. Java also records its transaction and POP progress here.
    pub offsets: BTreeMap<String, Queues>,
    /// The master's settings that affect a takeover.
    pub settings: BTreeMap<String, String>,
}

impl Position {
    /// Returns whether a setting of the master must be saved in a position.
    pub fn needs_setting(key: &str) -> bool {
        key == LEVELS || IN_ROCKSDB.contains(&key)
    }

    /// Returns a consumer offset.
    pub fn offset(&self, group: &str, topic: &str, queue: u32) -> Option<u64> {
        u64::try_from(*self.offsets.get(&offsets::key(topic, group))?.get(&(queue as i32))?).ok()
    }

    /// Returns why a takeover would lose messages or deliver them at the wrong time, with the remedy.
    pub fn obstacle(&self, config: &Config) -> Option<String> {
        if self.incomplete {
            return Some(
                "this broker had not caught up with it yet, so messages may be missing or in its RocksDB; let this broker \
                 follow it as a slave again until it has been ready for a minute".to_owned());
        }
        if let Some(key) =
            IN_ROCKSDB.iter().find(|key| self.settings.get(**key).is_some_and(|on| on == "true"))
        {
            return Some(format!(
                "the Java master has {key}=true, so its log lacks pending messages; set it to false there and let \
                 this broker follow it as a slave again"
            ));
        }

        let remote = DelayLevels::parse(self.settings.get(LEVELS)?)?;
        let local = &config.delay_levels;
        (remote != *local)
            .then(|| format!("{LEVELS} is \"{local}\" here; set it to the Java master's \"{remote}\""))
    }

    /// Returns whether the last master of this store was a Java broker.
    pub fn exists(config: &Config) -> bool {
        path(config).exists()
    }

    /// Reads the file, if there is one.
    pub fn load(config: &Config) -> io::Result<Option<Position>> {
        let path = path(config);
        let damaged =
            |e| io::Error::other(format!("{} is damaged ({e}); follow the master again", path.display()));
        match fs::read(&path) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
            text => serde_json::from_slice(&text?).map(Some).map_err(damaged),
        }
    }

    /// Replaces the file durably.
    pub fn save(&self, config: &Config) -> io::Result<()> {
        disk::replace(&RealDisk, &path(config), &serde_json::to_vec(self)?)
    }

    /// Removes the file durably, if there is one.
    pub fn remove(config: &Config) -> io::Result<()> {
        match fs::remove_file(path(config)) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed.and_then(|()| RealDisk.sync_dir(&config.store_dir)),
        }
    }
}

fn path(config: &Config) -> PathBuf {
    config.store_dir.join("config/takeover.json")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_that_would_lose_or_mistime_messages_stop_a_takeover() {
        let config = Config::from_properties(&[]).unwrap();
        let obstacle = |key: &str, value: &str| {
            Position { settings: [(key.to_owned(), value.to_owned())].into(), ..Position::default() }
                .obstacle(&config)
        };
        for key in IN_ROCKSDB {
            assert!(obstacle(key, "true").unwrap().contains(key));
            assert_eq!(obstacle(key, "false"), None);
        }
        assert!(obstacle(LEVELS, "1s 60s").unwrap().ends_with("the Java master's \"1s 1m\""));
        assert_eq!(obstacle(LEVELS, &DelayLevels::default().to_string()), None);
    }
}
