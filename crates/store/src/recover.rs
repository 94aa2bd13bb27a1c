//! Recovery of a store from its files. Loads the index files and scans only the data that they do not cover.
//!
//! The scan stops at the first invalid record, and the rest of the segment is zeroed. If checksums or index files prove
//! that the log was durable past that point, the record is treated as damage and the scan resumes after it.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use tracing::warn;

use crate::checksums::{self, Checksums};
use crate::disk::{self, Create, Disk};
use crate::dropped::DeletedTopics;
use crate::index::keys::{ActiveKeys, Keys};
use crate::index::queue::{Entry, Row};
use crate::index::record::{Indexed, index_record};
use crate::index::sealed::{self, DirectoryRow, IndexFile};
use crate::index::table::{MAX_QUEUES, QueueTable};
use crate::scan::{ScanEnd, scan_for_index, skip_damage};
use crate::segment::{self, Segment};
use crate::store::OpenError;
use crate::time::next_store_time;
use crate::torn::discard_torn_tail;

/// The state rebuilt by recovery.
#[derive(Default)]
pub(crate) struct Recovered {
    pub segments: Vec<Arc<Segment>>,
    pub queues: QueueTable,
    /// Keys of each segment, in the order of `segments`.
    pub keys: Vec<Keys>,
    /// Segments that end in a blank but have no index file yet.
    pub unsealed: Vec<(Arc<Segment>, Arc<ActiveKeys>)>,
    pub active_keys: Arc<ActiveKeys>,
    /// End of the log.
    pub end: u64,
    pub last_time: i64,
    /// Bytes that had to be scanned.
    pub scanned: u64,
    /// Ranges whose records are in no queue, because they are damaged.
    pub holes: Vec<Range<u64>>,
    /// Blocks that have to be repaired.
    pub damaged: Vec<Range<u64>>,
    /// Physical offset of the first record in the last segment that had no checksum.
    pub unverified: Option<u64>,
}

/// The directories and other inputs of a recovery.
pub(crate) struct RecoveryContext<'d> {
    pub disk: &'d dyn Disk,
    pub log: &'d Path,
    pub index: &'d Path,
    /// The size of new segments.
    pub segment_bytes: u64,
    /// The store has run in controller mode, so other replicas can supply missing data.
    pub is_replicated: bool,
    /// Called at every step, so that the caller can distinguish a long recovery from a stalled one.
    pub progress: &'d dyn Fn(),
}

/// Opens all segments and indexes. Creates the first segment of an empty store.
pub(crate) fn recover(
    context: &RecoveryContext<'_>,
    dropped: &DeletedTopics,
) -> Result<Recovered, OpenError> {
    remove_temp_files(context)?;
    // A killed process may have left unsynced creations and removals. Make them durable before deciding anything based
    // on them.
    context.disk.sync_dir(context.log)?;
    context.disk.sync_dir(context.index)?;

    let mut damaged = Vec::new();
    let mut segments = open_segments(context, &mut damaged)?;
    let mut r = Recovered { damaged, ..Recovered::default() };
    let begin = load_orphans(context, segments.first().map(|s| s.base), dropped, &r.queues)?;
    if segments.is_empty() {
        let first = Segment::create(context.disk, context.log, begin, context.segment_bytes)?;
        context.disk.sync_dir(context.log)?;
        segments.push(first);
    }

    let durable = durable_end(context, &segments)?;
    for (i, segment) in segments.iter().enumerate() {
        let scanned = recover_segment(context, dropped, segment, durable.min(segment.end()), &mut r)?;
        r.segments.push(segment.clone());
        if let Some(end) = scanned.filter(|s| !s.is_full) {
            discard_torn_tail(context, &segments[i..], &end, r.last_time)?;
            break;
        }
    }

    remove_stale_files(context, &r.segments)?;
    if r.segments.last().is_some_and(|s| s.end() == r.end) {
        let next = Segment::create(context.disk, context.log, r.end, context.segment_bytes)?;
        context.disk.sync_dir(context.log)?;
        r.segments.push(next);
        r.active_keys = Arc::default();
        r.keys.push(Keys::Active(r.active_keys.clone()));
    }
    Ok(r)
}

/// Returns the offset up to which the log is known to have been durable. Relies on segments being flushed and sealed in
/// order.
fn durable_end(context: &RecoveryContext<'_>, segments: &[Arc<Segment>]) -> io::Result<u64> {
    for segment in segments.iter().rev() {
        let end = segment.durable_end()?;
        if end > segment.base
            || matches!(IndexFile::open(context.disk, context.index, segment.base), Ok(Some(_)))
        {
            return Ok(end);
        }
    }
    Ok(0)
}

/// Detects a last segment file that is shorter than its full size. Call before [`recover`] extends it with zeros.
/// If it is short, calls `found`, then removes an index file that covers more than remains, so that the segment is
/// scanned.
///
/// A crash during a truncation also leaves a short file. An empty file without an index was just being created and is
/// ignored.
pub(crate) fn detect_truncation(
    context: &RecoveryContext<'_>,
    found: impl FnOnce() -> io::Result<()>,
) -> io::Result<()> {
    let mut bases = segment::list_bases(context.disk, context.log)?;
    if let [.., previous, last] = bases[..]
        && Segment::open(context.disk, context.log, previous, Create::No)?.end() < last
        && is_spare(context, last)?
    {
        // An unused spare after a short segment would look like a gap in the log.
        context.disk.remove(&segment::path(context.log, last))?;
        bases.pop();
    }

    let Some(&base) = bases.last() else { return Ok(()) };
    let last = Segment::open(context.disk, context.log, base, Create::No)?;
    // If checksums cover the missing range, it is repaired instead.
    if last.size >= context.segment_bytes || last.checksums.durable_end()? > last.size {
        return Ok(());
    }

    // An index file that cannot be read is not used either.
    let index = IndexFile::open(context.disk, context.index, base).ok().flatten();
    let covered = index.map(|(file, _)| file.covers).filter(|covers| *covers > last.end());
    if last.size > 0 || covered.is_some() {
        found()?;
    }

    let Some(covered) = covered else { return Ok(()) };
    warn!(base, "the last segment was truncated: it ends at {}, and had records up to {covered}", last.end());
    context.disk.remove(&sealed::path(context.index, base))
}

/// Returns whether a segment was created in advance and never written.
fn is_spare(context: &RecoveryContext<'_>, base: u64) -> io::Result<bool> {
    let segment = Segment::open(context.disk, context.log, base, Create::No)?;
    let mut head = [0; 8];
    Ok(segment.durable_end()? == base && segment.file.read_at(&mut head, 0).is_ok() && head == [0; 8])
}

/// Removes checksum files that have no segment, and such index files after the log's start. Otherwise a log restored to
/// an earlier state would pick them up as it grows.
fn remove_stale_files(context: &RecoveryContext<'_>, segments: &[Arc<Segment>]) -> Result<(), OpenError> {
    let first = segments.first().map_or(0, |s| s.base);
    for base in index_bases(context)? {
        if base > first && segments.binary_search_by_key(&base, |s| s.base).is_err() {
            warn!(base, "removing an index file whose segment is not there");
            context.disk.remove(&sealed::path(context.index, base))?;
            context.disk.sync_dir(context.index)?;
        }
    }

    let dir = checksums::dir(context.log);
    let parse_base = |name: &String| segment::parse_base(name.split('.').next()?);
    let is_stale = |base| segments.binary_search_by_key(&base, |s| s.base).is_err();
    let mut stale = disk::list_if_exists(context.disk, &dir)?;
    if stale.is_empty() {
        return Ok(());
    }

    stale.retain(|name| parse_base(name).is_some_and(is_stale));
    stale.iter().try_for_each(|name| context.disk.remove(&dir.join(name)))?;
    Ok(context.disk.sync_dir(&dir)?)
}

/// Returns the bases of the segments that have an index file, in order.
pub(crate) fn index_bases(context: &RecoveryContext<'_>) -> io::Result<Vec<u64>> {
    let names = context.disk.list(context.index)?;
    let mut bases: Vec<u64> =
        names.iter().filter_map(|n| segment::parse_base(n.strip_suffix(".idx")?)).collect();
    bases.sort_unstable();
    Ok(bases)
}

fn remove_temp_files(context: &RecoveryContext<'_>) -> Result<(), OpenError> {
    for dir in [context.index, context.log] {
        let names = context.disk.list(dir)?.into_iter();
        names
            .filter(|name| name.ends_with(".tmp"))
            .try_for_each(|name| context.disk.remove(&dir.join(name)))?;
    }
    Ok(())
}

/// Opens the segments and checks that they are contiguous. A missing or short segment whose checksums show its former
/// length is padded with zeros, and that range is added to `damaged`.
fn open_segments(
    context: &RecoveryContext<'_>,
    damaged: &mut Vec<Range<u64>>,
) -> Result<Vec<Arc<Segment>>, OpenError> {
    let mut bases = segment::list_bases(context.disk, context.log)?;
    bases.extend(lost_segments(context, &bases)?);
    bases.sort_unstable();

    let mut segments = Vec::new();
    for (i, base) in bases.iter().enumerate() {
        (context.progress)();
        let found = Segment::open(context.disk, context.log, *base, Create::IfMissing)?;
        let durable_len = found.checksums.durable_end()?;
        let size = match bases.get(i + 1) {
            Some(next) if next - base <= found.size.max(durable_len) => next - base,
            // A power loss may have truncated the checksum file too.
            Some(next) if durable_len > found.size && next - base <= context.segment_bytes => next - base,
            Some(next) => return Err(OpenError::Gap { end: base + found.size, next: *next }),
            None => found.size.max(durable_len).max(context.segment_bytes),
        };

        if durable_len > found.size {
            warn!(base, "a segment is missing or truncated: it has {} of {durable_len} bytes", found.size);
            damaged.push(Segment::resized(&found, size).blocks_of(base + found.size..base + durable_len));
        }
        if size > found.size {
            // This also covers a crash between truncating and extending the last segment.
            found.file.set_len(size)?;
        }
        segments.push(if size == found.size { found } else { Segment::resized(&found, size) });
    }
    Ok(segments)
}

/// Creates empty files for segments of which only the checksums remain, and returns their bases. Segments before the
/// first one are recreated only if a replica can supply them: the log is valid without them, and administrators delete
/// them to free space.
fn lost_segments(context: &RecoveryContext<'_>, present: &[u64]) -> io::Result<Vec<u64>> {
    let first = present.iter().min().copied().unwrap_or(0);
    let indexed = index_bases(context)?;
    let mut lost = Vec::new();
    let names = disk::list_if_exists(context.disk, &checksums::dir(context.log))?;
    let checksummed =
        Vec::from_iter(names.iter().filter_map(|name| segment::parse_base(name.strip_suffix(".log")?)));

    // Segments are sealed in order, and retention never deletes an unsealed one.
    let mut unsealed_from = first;
    while let Some(base) = unsealed_from.checked_sub(context.segment_bytes)
        && checksummed.contains(&base)
        && indexed.last().is_none_or(|sealed| *sealed < base)
    {
        unsealed_from = base;
    }

    for &base in &checksummed {
        let checksums =
            || Checksums::open(context.disk, &checksums::segment_path(context.log, base), base, Create::No);
        // The retention of an older release keeps one index file before the first segment, and leaves all checksums.
        let was_retained = || {
            checksummed
                .iter()
                .all(|older| *older > base || indexed.contains(older) || *older >= unsealed_from)
        };
        let is_wanted = base >= first || (context.is_replicated && was_retained());
        if !present.contains(&base) && is_wanted && checksums()?.durable_end()? > 0 {
            context.disk.open(&segment::path(context.log, base), Create::IfMissing)?;
            context.disk.sync_dir(context.log)?;
            lost.push(base);
        }
    }
    Ok(lost)
}

/// Restores the next offsets of idle queues from the index file of the segment just before the first one. Older index
/// files are ignored: a power loss may have restored them, and they may list topics that were deleted since. Returns
/// the offset at which an empty log starts.
fn load_orphans(
    context: &RecoveryContext<'_>,
    first: Option<u64>,
    dropped: &DeletedTopics,
    queues: &QueueTable,
) -> Result<u64, OpenError> {
    for base in index_bases(context)?.into_iter().rev().filter(|b| first.is_none_or(|f| *b < f)) {
        match IndexFile::open(context.disk, context.index, base) {
            Ok(Some((file, _))) if first.is_some_and(|first| file.covers != first) => {}
            Ok(Some((file, rows))) => {
                for row in rows.iter().filter(|r| has_valid_queue_id(r) && !is_dropped(r, &file, dropped)) {
                    queues
                        .get_or_create(&row.topic, row.queue)
                        .begin_at(row.row.first + row.row.count as u64);
                }
                return Ok(file.covers);
            }
            Ok(None) => {}
            Err(e) => warn!(base, "index file of a removed segment: {e}"),
        }
    }
    Ok(0)
}

/// Returns whether a row belongs to a deleted topic, which means that its file covers only data before the deletion.
fn is_dropped(row: &DirectoryRow, file: &IndexFile, dropped: &DeletedTopics) -> bool {
    dropped.covers(&row.topic, file.covers.saturating_sub(1))
}

/// Returns whether the segment must be scanned instead: a truncation emptied the index file, or it omits a topic whose
/// deletion was undone.
fn is_outdated(file: &IndexFile, dropped: &DeletedTopics) -> bool {
    file.covers == file.base || file.omitted_topics.iter().any(|topic| !dropped.covers(topic, file.base))
}

/// Returns whether a queue resumes in an index file after the offset at which it ended before. An earlier release could
/// leave records out of the index in this way, when a slave truncated a hole and replicated it again.
fn skips_offsets(file: &IndexFile, rows: &[DirectoryRow], dropped: &DeletedTopics, r: &Recovered) -> bool {
    // In a log without its beginning, a queue that is not known yet may resume at any offset.
    let knows_all_queues = r.segments.first().map_or(file.base, |first| first.base) == 0;
    let is_late = |row: &&DirectoryRow| match r.queues.get(&row.topic, row.queue) {
        Some(queue) => row.row.first > queue.next(),
        None => knows_all_queues && row.row.count > 0 && row.row.first > 0,
    };
    // A hole explains missing offsets, and a scan would not find them.
    let late = rows.iter().filter(is_late).find(|row| r.holes.is_empty() && !is_dropped(row, file, dropped));
    let Some(DirectoryRow { topic, queue, row: Row { first, .. } }) = late else { return false };

    warn!(
        base = file.base,
        "index file omits offsets of {topic}/{queue} before {first}, scanning its segment"
    );
    true
}

fn has_valid_queue_id(row: &DirectoryRow) -> bool {
    if row.queue >= MAX_QUEUES {
        warn!(topic = row.topic, queue = row.queue, "skipping an index file row with an invalid queue id");
    }
    row.queue < MAX_QUEUES
}

/// Recovers one segment that was durable up to the physical offset `durable`. Returns where its scan ended, if it was
/// scanned.
fn recover_segment(
    context: &RecoveryContext<'_>,
    dropped: &DeletedTopics,
    segment: &Arc<Segment>,
    durable: u64,
    r: &mut Recovered,
) -> Result<Option<ScanEnd>, OpenError> {
    (context.progress)();
    let mut index = usable_index(context, segment);
    let outdated =
        index.take_if(|(file, rows)| is_outdated(file, dropped) || skips_offsets(file, rows, dropped, r));

    if let Some((file, rows)) = &index
        && file.covers == segment.end()
    {
        for row in rows.iter().filter(|r| has_valid_queue_id(r) && !is_dropped(r, file, dropped)) {
            r.queues.get_or_create(&row.topic, row.queue).load(segment.base, &row.row, file, None);
        }
        segment.set_last_store_time(file.last_store_time);
        r.last_time = next_store_time(r.last_time, file.last_store_time);
        r.keys.push(Keys::Sealed(file.clone()));
        r.end = segment.end();
        return Ok(None);
    }

    let active = Arc::new(ActiveKeys::default());
    let mut from = segment.base;
    if let Some((file, rows)) = &index {
        match load_partial(file, rows, segment, dropped, &r.queues, &active) {
            Ok(()) => {
                segment.set_last_store_time(file.last_store_time);
                r.last_time = next_store_time(r.last_time, file.last_store_time);
                from = file.covers;
            }
            Err(e) => warn!(base = segment.base, "index file is not usable, scanning its segment: {e}"),
        }
    }
    let scan = index_records(context, dropped, segment, from..durable, &active, r)?;

    if let Some((file, rows)) = &outdated {
        // Older releases kept no index file of an expired segment, so only this one may know the next offset of an idle queue.
        for row in rows.iter().filter(|row| has_valid_queue_id(row) && !is_dropped(row, file, dropped)) {
            if r.queues.get(&row.topic, row.queue).is_none() {
                r.queues.get_or_create(&row.topic, row.queue).begin_at(row.row.first);
            }
        }
    }

    r.scanned += scan.end - from;
    r.keys.push(Keys::Active(active.clone()));
    if scan.is_full {
        r.unsealed.push((segment.clone(), active));
        r.end = segment.end();
    } else {
        r.end = scan.end;
        r.active_keys = active;
    }
    Ok(Some(scan))
}

/// Indexes the records from `durable.start` on and computes their missing checksums. Damage within `durable` is skipped
/// as a hole.
fn index_records(
    context: &RecoveryContext<'_>,
    dropped: &DeletedTopics,
    segment: &Segment,
    durable: Range<u64>,
    keys: &ActiveKeys,
    r: &mut Recovered,
) -> io::Result<ScanEnd> {
    let covered = segment.durable_end()?;
    let mut from = durable.start;
    r.unverified = None;

    let end = loop {
        let end = scan_for_index(segment, from, |record, checksum| {
            (context.progress)();
            if let Indexed::DuplicateOffset(repeated) =
                index_record(record, checksum, segment, dropped, &r.queues, |key| keys.push_all(&[key]))
            {
                warn!("not indexed: {repeated}");
            }
            if record.physical_offset as u64 + record.total_size as u64 > covered {
                r.unverified.get_or_insert(record.physical_offset as u64);
            }
            r.last_time = next_store_time(r.last_time, record.store_timestamp);
            segment.record_store_time(record.store_timestamp);
        })?;
        if end.is_full || end.end >= durable.end {
            break end;
        }

        let (next, damaged) = skip_damage(segment, end.end, durable.end)?;
        from = next.unwrap_or(durable.end);
        warn!(from = end.end, to = from, "skipping a damaged range of the commit log: {}", end.reason);
        r.holes.push(end.end..from);
        r.damaged.extend(damaged);
        if from == segment.end() {
            break ScanEnd { end: from, is_full: true, ..end };
        }
    };

    let trusted = from - segment.base..if end.is_full { segment.size } else { end.end - segment.base };
    segment.checksums.resume(&*segment.file, trusted)?;
    Ok(end)
}

fn usable_index(context: &RecoveryContext<'_>, segment: &Segment) -> Option<sealed::Opened> {
    match IndexFile::open(context.disk, context.index, segment.base) {
        Ok(index) => index.filter(|(file, _)| file.covers <= segment.end()),
        Err(e) => {
            warn!(base = segment.base, "index file is not usable, scanning its segment: {e}");
            None
        }
    }
}

/// Loads the index file of a partly written segment into memory. Loads nothing on error.
fn load_partial(
    file: &Arc<IndexFile>,
    rows: &[DirectoryRow],
    segment: &Segment,
    dropped: &DeletedTopics,
    queues: &QueueTable,
    active: &ActiveKeys,
) -> io::Result<()> {
    let mut loaded = Vec::new();
    for row in rows.iter().filter(|r| has_valid_queue_id(r) && !is_dropped(r, file, dropped)) {
        let mut entries = Vec::new();
        file.entries(row.row.at, row.row.first, row.row.count as usize, true, &mut entries)?;
        let inside = |e: &Entry| {
            e.physical >= segment.base
                && e.physical.checked_add(e.size as u64).is_some_and(|end| end <= file.covers)
        };
        if !entries.iter().all(inside) {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "an entry points outside of the segment"));
        }
        loaded.push((row, entries));
    }

    active.push_all(&file.all_keys()?);
    for (row, entries) in loaded {
        queues.get_or_create(&row.topic, row.queue).load(segment.base, &row.row, file, Some(entries));
    }
    Ok(())
}
