//! Keeps the list of [features](settings::features) in `store.json` equal to those that the store uses.

use std::io;

use parking_lot::Mutex;
use protocol::names::MQTT_JOURNAL_TOPIC;
use settings::features::{ARCHIVE, Feature, KEEP_UNEXPIRED, MQTT_STATE, QUOTAS, SMALL_SEGMENTS};

use crate::base::settings::config::Config;
use crate::base::settings::live_values::LiveSettings;
use crate::catalog::tables::users::Users;
use crate::cluster::identity::{self, Identity};
use crate::log::replica::Replica;

/// The features that `store.json` lists.
pub struct RecordedFeatures(Mutex<Vec<Feature>>);

impl RecordedFeatures {
    /// Reads the list.
    pub fn load(config: &Config) -> RecordedFeatures {
        RecordedFeatures(Mutex::new(identity::stored_features(config)))
    }

    /// Writes the list if it has changed. Durable on return.
    ///
    /// # Errors
    /// Disk I/O failed. The next call tries again.
    pub fn record(
        &self,
        identity: &Identity,
        config: &Config,
        used: impl FnOnce() -> Vec<Feature>,
    ) -> io::Result<()> {
        let mut recorded = self.0.lock();
        let used = used();
        if *recorded != used {
            identity.write(config, &used)?;
            *recorded = used;
        }
        Ok(())
    }
}

/// Returns the features that a store uses under these settings. Never blocks on I/O.
pub fn used(replica: &Replica, settings: &LiveSettings, users: &Users) -> Vec<Feature> {
    let archive = &settings.archive;
    let journal = replica.store.queue(MQTT_JOURNAL_TOPIC, 0);
    let all = [
        (ARCHIVE, archive.location.is_set() || archive.source.is_set()),
        (KEEP_UNEXPIRED, !settings.deletes_unexpired),
        (MQTT_STATE, journal.is_some_and(|queue| queue.next() > 0)),
        (QUOTAS, users.has_quotas()),
        (SMALL_SEGMENTS, replica.store.has_recorded_segment_size()),
    ];
    all.into_iter().filter(|(_, is_used)| *is_used).map(|(feature, _)| feature).collect()
}
