//! Restores a broker group's archive into a directory, without running a broker. It follows the archive as a copy does.

use std::io;
use std::path::Path;
use std::sync::Arc;

use archive::follower::{Follower, Goal};
use archive::{Error, Group, Result, State};
use store::Store;
use store::disk::real::RealDisk;

use super::record::CopyProgress;
use crate::clock::blocking;
use crate::lifecycle::identity::Identity;
use crate::{Broker, Config, metrics};

/// Creates the store of the first replica in an empty directory. Calls `progress` with the bytes that it has and will have
/// in all. Needs a multi-threaded runtime. Durable on return; a broker does not serve a store that is incomplete.
pub async fn restore(
    group: &Group,
    state: &State,
    dir: &Path,
    time_ms: Option<i64>,
    progress: &mut dyn FnMut(u64, u64),
) -> Result<()> {
    let broker = blocking(|| open(group, state, dir)).map_err(|e| Error::Local(e.to_string()))?;
    let (store, mut follower) = (&broker.store, Follower::default());
    follower.history_ms = i64::from(broker.live.load().file_reserved_hours) * 3_600_000;
    let followed = async {
        loop {
            let lacking = follower.step(group, state, &broker, Goal { time_ms, is_copy: true }).await?;
            let done = store.written() - store.begin();
            progress(done, done + lacking);
            if lacking == 0 {
                break;
            }
        }
        blocking(|| store.flush_now());
        blocking(|| broker.persist_offsets())?;
        if store.flushed_offset() < store.written() {
            return Err(Error::Local("the commit log cannot be flushed".to_owned()));
        }
        let end = Some(store.written());
        Ok(broker
            .archive
            .record
            .update(|saved| (saved.copy, saved.restored_end) = (CopyProgress::Done, end))?)
    };
    let result = followed.await;
    blocking(|| store.close());
    result
}

fn open(group: &Group, state: &State, dir: &Path) -> std::result::Result<Broker, Box<dyn std::error::Error>> {
    let claim = &state.ownership().ok_or_else(|| io::Error::other("the archive is empty"))?.claim;
    // The archive does not record the original's limit, so use the largest that is valid with its segments.
    let max_message_bytes = claim.segment_bytes.saturating_sub((64 << 10) + 8).min(15 << 20);
    let settings = [
        ("storePathRootDir", dir.to_str().ok_or("the directory's name is not UTF-8")?),
        ("brokerClusterName", &claim.cluster),
        ("brokerName", group.name()),
        ("mappedFileSizeCommitLog", &claim.segment_bytes.to_string()),
        ("maxMessageSize", &max_message_bytes.to_string()),
        ("diskSpaceWarningLevelRatio", "100"),
    ];
    let settings = settings.map(|(key, value)| (key.to_owned(), value.to_owned()));
    let config = Config::from_properties(&settings).map_err(|e| e.to_string())?;
    Identity::open(&config)?;
    let store = Store::open(config.store(), Arc::new(RealDisk))?;
    let broker = Broker::new(config, store, ([127, 0, 0, 1], 0).into(), metrics::requests())?;
    broker.archive.record.update(|saved| saved.copy = CopyProgress::Running)?;
    broker.role.step_down();
    // Retention must not delete what was asked for, however old it is and however full the disk.
    broker.store.hold_for_archive(0);
    broker.store.start()?;
    Ok(broker)
}
