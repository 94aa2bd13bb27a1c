//! How far a Java master was when it was last asked: `config/takeover.json`. The file exists from the moment a slave joins
//! such a master until it has taken over, or joins a Gantry master.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::{fs, io};

use serde::{Deserialize, Serialize};
use store::disk::real::RealDisk;
use store::disk::{self, Disk};

use crate::later::levels::DelayLevels;
use crate::settings::config::Config;
use crate::tables::offsets::{self, Queues};

/// Settings with which Java keeps outside its log what a takeover needs.
const IN_ROCKSDB: [&str; 3] = ["popConsumerKVServiceEnable", "timerRocksDBEnable", "transRocksDBEnable"];
const LEVELS: &str = "messageDelayLevel";

/// Never ahead of the slave's flushed log. An older position, even the default, only makes the takeover read more.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Position {
    /// The slave has never had all of the master's log, or the master has never told its settings.
    pub incomplete: bool,
    /// The master was asked no earlier than this, ms since 1970 by its own clock.
    pub asked_ms: i64,
    /// The next offset of each delay level.
    pub delay_offsets: BTreeMap<i32, i64>,
    /// Of the timers before this queue offset,
    pub timer_offset: u64,
    /// those that were due before this time are done.
    pub timer_read_ms: i64,
    /// Consumer offsets by `topic@group`. Java notes its progress with transactions and pops here too.
    pub offsets: BTreeMap<String, Queues>,
    /// Those of its settings that matter.
    pub settings: BTreeMap<String, String>,
}

impl Position {
    /// Says whether a setting of the master belongs into a position.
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
                "the Java master has {key}=true, so its log lacks messages that wait; set it to false there and let \
                 this broker follow it as a slave again"
            ));
        }
        let (theirs, ours) = (DelayLevels::parse(self.settings.get(LEVELS)?)?, &config.delay_levels);
        (theirs != *ours)
            .then(|| format!("{LEVELS} is \"{ours}\" here; set it to the Java master's \"{theirs}\""))
    }

    /// Says whether the store has followed a Java master last.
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
