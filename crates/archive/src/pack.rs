//! Packs: a range of the log, sorted by queue, so that a consumer downloads only its own queue. A pack replaces the chunks
//! of its range, and gives their bytes back exactly. This module decides when.
//!
//! A pack consists of **parts**, each of which is sorted in memory. The topics with a similar retention share a **class**,
//! whose objects are deleted together.
//!
//! | Object, below `packs/<id>/` | Blocks of the [`crate::codec`] |
//! |---|---|
//! | `<class>/<n>` | consecutive records of one queue in one part, all from the same hour |
//! | `0/<n>` | what consumers cannot read: blanks and the broker's own records, each after its position in the pack (4 bytes, big-endian) |
//! | `index` | see `index` |
//!
//! - Writing: `build`, `expiry`
//! - Reading: `log` rebuilds the log; `search` finds the messages of a queue, through the `cache`

mod build;
mod cache;
mod expiry;
pub(crate) mod index;
mod log;
mod search;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::yield_now;
use tokio::time::sleep;
use tracing::warn;

pub use self::cache::Cache;
pub(crate) use self::expiry::{RetainingTopics, expired_classes};
pub use self::log::read_log;
pub use self::search::{KeyMatches, MAX_KEY_PACKS, Reader, Records, Scope, retained_from};
use crate::entry::Extent;
use crate::host::{Master, Progress};
use crate::state::Timeline;
use crate::writer::Writer;
use crate::{Error, Result, chunk};

const HOUR_MS: i64 = 3_600_000;
/// Bounds the size of an index.
const MAX_RECORDS: u64 = 2_000_000;
/// Bounds the number of chunks in the state.
const MAX_SPAN_MS: i64 = 6 * HOUR_MS;
/// Delay after a failure that an administrator has to repair.
const REPAIR_DELAY: Duration = Duration::from_secs(60);

/// Replaces chunks with packs for as long as the term lasts.
pub async fn run<M: Master>(writer: &Writer<'_, M>) -> Result<Infallible> {
    // An earlier term may have reported a failure.
    let mut has_failed = true;
    loop {
        match pack_next(writer).await {
            Ok(_) if std::mem::take(&mut has_failed) => writer.master.report(Progress::Checked(None)),
            Ok(true) => {}
            // The uploader reports an outage.
            Ok(false) | Err(Error::Unavailable(_)) => sleep(writer.master.policy().interval).await,
            Err(Error::Superseded) => return Err(Error::Superseded),
            Err(e) => {
                has_failed = true;
                writer.master.report(Progress::Checked(Some(e)));
                sleep(REPAIR_DELAY).await;
            }
        }
    }
}

/// Builds one pack if one is due, and returns whether it was.
pub async fn pack_next<M: Master>(writer: &Writer<'_, M>) -> Result<bool> {
    let _replacing = writer.maintenance.replacing.lock().await;
    let (state, master) = (writer.state(), writer.master);
    let chunks = decide_next(&state.timeline, master.bounds().start, master.segment_bytes(), master.now_ms());
    if chunks.is_empty() {
        return Ok(false);
    }
    // A pack continues the index of the one before it.
    let previous = state.timeline.extents.iter().rfind(|pack| pack.to <= chunks[0].from);
    match (build::build(writer, &state.timeline, chunks).await, previous) {
        (Err(Error::Damaged(_)), Some(previous))
            if has_damaged_index(writer, previous).await? && build_again(writer, previous).await? =>
        {
            Ok(true)
        }
        (built, _) => built.map(|()| true),
    }
}

/// Returns whether the part of a pack that the next pack continues is damaged.
async fn has_damaged_index<M: Master>(writer: &Writer<'_, M>, pack: &Extent) -> Result<bool> {
    match index::read_rows(&writer.group, pack).await {
        Err(Error::Damaged(_)) => Ok(true),
        read => read.map(|_| false),
    }
}

/// Replaces a damaged pack. Returns whether the local log still had its range.
pub(crate) async fn build_again<M: Master>(writer: &Writer<'_, M>, pack: &Extent) -> Result<bool> {
    if !pack.is_whole() || pack.from < writer.master.bounds().start {
        return Ok(false);
    }

    // The new pack continues this index. Without it, reading the log would be in vain.
    let state = writer.state();
    let packs = packs_of(&state.timeline);
    if let Some(previous) = packs[..packs.partition_point(|other| other.to <= pack.from)].last() {
        index::Directory::read(&writer.group, previous).await?;
    }

    let (mut chunks, mut at, mut crc) = (Vec::new(), pack.from, crc32fast::Hasher::new());
    while at < pack.to {
        let Ok((chunk, bytes)) = chunk::cut(writer.master, at, pack.to, pack.last_ms) else {
            return Ok(false);
        };
        crc.update(&bytes);
        at = chunk.to;
        chunks.push(Arc::new(chunk));
        yield_now().await;
    }
    if crc.finalize() != pack.crc {
        return Ok(false);
    }
    build::rebuild(writer, &writer.state().timeline, &chunks).await?;
    warn!(pack.name, "built a damaged pack again");
    Ok(true)
}

/// Returns the chunks of the next pack, or none if it is not complete yet. A segment begins at `segment_start`.
fn decide_next(timeline: &Timeline, segment_start: u64, segment_bytes: u64, now_ms: i64) -> &[Arc<Extent>] {
    let (packs, chunks) = timeline.extents.split_at(packs_of(timeline).len());
    let Some(first) = chunks.first() else { return &[] };
    // Only a snapshot says which topics were deleted during a gap.
    let follows_gap = packs.last().is_some_and(|last| last.to < first.from);
    if follows_gap && timeline.snapshots.iter().all(|snapshot| snapshot.position < first.from) {
        return &[];
    }
    let mut records = 0;
    for (number, chunk) in chunks.iter().enumerate() {
        let next = chunks.get(number + 1);
        records += chunk.records;
        if chunk.to.abs_diff(segment_start).is_multiple_of(segment_bytes)
            || next.map_or(timeline.end, |next| next.from) > chunk.to
            || records >= MAX_RECORDS
            || next.map_or(now_ms, |next| next.last_ms) - first.first_ms >= MAX_SPAN_MS
        {
            return &chunks[..=number];
        }
    }
    &[]
}

/// Returns the packs of a timeline, which come before all of its chunks.
fn packs_of(timeline: &Timeline) -> &[Arc<Extent>] {
    &timeline.extents[..timeline.extents.partition_point(|extent| extent.pack.is_some())]
}
