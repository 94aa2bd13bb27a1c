//! Restores a broker group's archive into a directory, without running a broker. It follows the archive as a copy does.

use std::io;
use std::path::Path;
use std::sync::Arc;

use archive::follower::{Follower, Goal};
use archive::inventory::Items;
use archive::roles::{CopyProgress, standby};
use archive::{Error, Group, Journal, Result, State};
use daemon::tls::Tls;
use protocol::message;
use store::Store;
use store::disk::real::RealDisk;

use crate::base::clock::{blocking, now_ms};
use crate::cluster::identity::Identity;
use crate::server::metrics;
use crate::{Broker, Config};

const HOUR_MS: i64 = 3_600_000;
/// The largest valid `fileReservedTime`.
const MAX_RESERVED_HOURS: i64 = 87_600;

/// What to restore, and where.
pub struct Request<'a> {
    pub dir: &'a Path,
    /// `None` for the end of the archive.
    pub time_ms: Option<i64>,
    /// Whether the store may begin after damage or a gap in the archive.
    pub allows_missing_messages: bool,
}

/// A store that was restored.
pub struct Restored {
    /// The point in time that was restored.
    pub time_ms: i64,
    pub bytes: u64,
    /// What a broker needs to start from it, and to keep its messages for the default retention from now on.
    pub settings: Vec<(&'static str, String)>,
    /// Which older messages it lacks, because of damage or a gap in the archive.
    pub warning: Option<String>,
}

/// Creates the store of the first replica in an empty directory. Calls `progress` with the bytes that it has and will have
/// in all. Needs a multi-threaded runtime. Durable on return; a broker does not serve a store that is incomplete.
pub async fn restore(
    group: &Group,
    mut state: Arc<State>,
    Request { dir, time_ms, allows_missing_messages }: Request<'_>,
    progress: &mut dyn FnMut(u64, u64),
) -> Result<Restored> {
    let mut settings = settings(group, &state, dir)?;
    let broker = blocking(|| open(&settings)).map_err(|e| Error::Local(e.to_string()))?;
    let context = &*broker.archive_context;
    let store = &broker.store;

    let mut follower = Follower::default();
    let reserved_hours = i64::from(broker.live.load().file_reserved_hours);
    follower.history.length_ms = reserved_hours * HOUR_MS;
    follower.history.allows_missing_messages = allows_missing_messages;
    let followed = async {
        loop {
            let suspects = follower.history.suspects();
            let lacking = match follower.step(group, &state, context, Goal { time_ms, is_copy: true }).await {
                // A running master replaces chunks with packs, and repairs objects.
                Err(e @ Error::Damaged(_)) => {
                    let newer = Journal::load_intact(group.clone()).await?;
                    newer.check_reaches(time_ms)?;
                    let named = Items::of(newer.state());
                    let is_unchanged =
                        Items::of(&state).as_slice().iter().all(|item| named.has_all_of(*item));
                    if is_unchanged && follower.history.suspects() == suspects {
                        return Err(e);
                    }
                    state = newer.state().clone();
                    continue;
                }
                lacking => lacking?,
            };

            let done = store.written() - store.begin();
            progress(done, done + lacking);
            if lacking == 0 {
                break;
            }
        }
        standby::complete(context, true, |saved| saved.copy = CopyProgress::Done)
    };
    let result = followed.await;

    let first = blocking(|| store.read_record(store.begin())).ok();
    let age_ms =
        first.and_then(|bytes| message::store_timestamp(&bytes)).map_or(0, |first_ms| now_ms() - first_ms);
    let hours = (reserved_hours + age_ms.max(0) / HOUR_MS).min(MAX_RESERVED_HOURS);
    settings.push(("fileReservedTime", hours.to_string()));

    let time_ms = time_ms.unwrap_or(state.timeline.until_ms);
    let bytes = store.written() - store.begin();
    blocking(|| store.close());
    result.map(|()| Restored { time_ms, bytes, settings, warning: follower.history.warning })
}

fn settings(group: &Group, state: &State, dir: &Path) -> Result<Vec<(&'static str, String)>> {
    let claim = &state.ownership().ok_or_else(|| io::Error::other("the archive is empty"))?.claim;
    // The archive does not record the original's limit, so use the largest that is valid with its segments.
    let max_message_bytes = claim.segment_bytes.saturating_sub((64 << 10) + 8).min(15 << 20);
    let dir = std::path::absolute(dir)?;
    let dir = dir.to_str().ok_or_else(|| io::Error::other("the directory's name is not UTF-8"))?;

    Ok(vec![
        ("storePathRootDir", dir.to_owned()),
        ("brokerClusterName", claim.cluster.clone()),
        ("brokerName", group.name().to_owned()),
        ("mappedFileSizeCommitLog", claim.segment_bytes.to_string()),
        ("maxMessageSize", max_message_bytes.to_string()),
    ])
}

fn open(settings: &[(&str, String)]) -> std::result::Result<Broker, Box<dyn std::error::Error>> {
    let mut settings = Vec::from_iter(settings.iter().map(|(key, value)| ((*key).to_owned(), value.clone())));
    settings.push(("diskSpaceWarningLevelRatio".to_owned(), "100".to_owned()));
    let config = Config::from_properties(&settings).map_err(|e| e.to_string())?;

    Identity::open(&config)?;
    let store = Store::open(config.store(), Arc::new(RealDisk))?;
    let broker = Broker::new(config, store, ([127, 0, 0, 1], 0).into(), metrics::requests(), Tls::default())?;

    broker.archive.record.update(|saved| saved.copy = CopyProgress::Running)?;
    broker.role.step_down();
    // Retention must not delete what was asked for, however old it is and however full the disk.
    broker.store.hold_for_archive(0);
    broker.store.start()?;
    Ok(broker)
}
