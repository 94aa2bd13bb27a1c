//! Truncates the log at the point where it diverges from another master's log.
//!
//! Later index files are removed first, then later segments from newest to oldest, then the rest of the segment that
//! holds the new end. A crash therefore leaves a longer log than requested, never a gap, and the truncation can be
//! repeated. If only the active segment shrinks, its in-memory index is truncated; otherwise recovery is rerun.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use protocol::message::BLANK_HEAD;
use tracing::{info, warn};

use crate::checksums;
use crate::disk;
use crate::epochs;
use crate::index::queue::{Queue, Row};
use crate::index::sealed::{self, Content, DirectoryRow, IndexError, IndexFile};
use crate::log::tail::Tail;
use crate::recover::{self, Recovered, RecoveryContext, index_bases};
use crate::scan::scan;
use crate::segment::{self, Segment};
use crate::store::Store;
use crate::torn;

/// Why a truncation failed.
#[derive(Debug, thiserror::Error)]
pub enum TruncateError {
    /// The offset is outside the log.
    #[error("truncate the log to {to}: it holds {begin} to {end}")]
    Outside {
        /// The requested end.
        to: u64,
        /// First offset of the log.
        begin: u64,
        /// End of the log.
        end: u64,
    },
    /// The offset is not at a record boundary.
    #[error("truncate the log to {to}: no record ends there, the last one before it ends at {before}")]
    InRecord {
        /// The requested end.
        to: u64,
        /// The nearest record boundary before it.
        before: u64,
    },
    /// The disk failed, or the store is stopped.
    #[error("truncate the log: {0}")]
    Io(#[from] io::Error),
}

/// The new end of the log and its segment.
struct TruncationPoint {
    to: u64,
    segment: Arc<Segment>,
    /// Store time of the last record before `to`.
    last_time: i64,
}

impl Store {
    /// Truncates the log and its queues to `to`, which must be a record boundary. Durable on return. Returns the queues
    /// whose end changed, so that the caller can wake their waiters.
    ///
    /// Also removes the topic deletions after `to`, even if the log already ends there, and the epochs that have no
    /// records left. The caller reapplies those of the new master with [`Store::drop_topic_at`] and
    /// [`Store::record_epoch`].
    ///
    /// # Errors
    /// See [`TruncateError`]. Either nothing has changed, or the store has stopped and its log ends at or after `to` when
    /// reopened.
    pub fn truncate(&self, to: u64) -> Result<Vec<Arc<Queue>>, TruncateError> {
        self.truncate_undoing(to, u64::MAX)
    }

    /// Truncates like [`Store::truncate`], and also undoes the topic deletions at or after `undone_from`.
    ///
    /// # Errors
    /// See [`Store::truncate`].
    pub fn truncate_undoing(&self, to: u64, undone_from: u64) -> Result<Vec<Arc<Queue>>, TruncateError> {
        let retained = to.min(undone_from.saturating_sub(1));
        let _guard = self.maintenance.lock();
        let mut tail = self.tail.lock();
        let mut spare = self.spare.lock();
        let no_flush = self.flushing.lock();

        self.check_alive(&tail).map_err(io::Error::other)?;
        let point = self.find_truncation_point(to, &tail)?;
        let undone = self.dropped.has_any_after(retained);
        let stop = |e: &io::Error| self.fail(format!("truncate the log to {to}: {e}"));
        let mut changed = Vec::new();

        if to < tail.write || undone {
            info!(from = tail.write, to, "truncating the log");
            self.shorten_index_file(&point)?;
            // Do this first, or the next start would consider the shorter log damaged.
            self.persisted.end_at(to).and_then(|()| self.truncate_checksums(&point)).inspect_err(stop)?;
            if undone {
                self.dropped.remove_after(&*self.disk, retained).inspect_err(stop)?;
                self.sync_dir(&self.config.dir)?;
            }

            // Point of no return: hide the removed range from new readers, and make current readers retry.
            self.set_end(|segments| segments.retain(|s| s.base <= point.segment.base), to);
            self.truncations.fetch_add(1, Ordering::AcqRel);
            *spare = None;

            // Only a scan finds the queue offsets at which a hole begins. With those of the records after it, its own
            // records would count as duplicates when they are replicated again.
            let removes_hole = self.has_hole_in(to..u64::MAX);
            self.holes.lock().retain(|hole| hole.start < to);
            changed = if point.segment.base == tail.segment.base && !undone && !removes_hole {
                self.truncate_active(&point, &mut tail).inspect_err(stop)?
            } else {
                self.truncate_and_recover(&point, &mut tail).inspect_err(stop)?
            };

            // Writes the checksum of the last block, which the next flush would do only after an append.
            // Earlier segments go first: a checksum claims that the whole log before it is durable.
            let unflushed = self.segments_of(&(self.flushed_offset().min(to.saturating_sub(1))..to));
            unflushed.iter().try_for_each(|segment| segment.sync_to(to)).inspect_err(stop)?;
        }

        // Do this last, or a crash would attribute the remaining records of a newer epoch to an older one.
        epochs::end_at(&self.epochs, &*self.disk, &self.config.dir, to).inspect_err(stop)?;
        self.flushed.send_if_modified(|flushed| {
            let is_less = to < *flushed;
            *flushed = to.min(*flushed);
            is_less
        });

        self.apply_starts(&tail);
        self.assert_consistent(&tail);
        drop((no_flush, spare, tail));
        self.notify_appended();
        self.threads.request_seal();
        self.refresh_usage();
        Ok(changed)
    }

    /// Returns the highest offset up to `to` at which the log can be truncated: a record boundary in an intact block.
    ///
    /// # Errors
    /// Disk errors.
    pub fn intact_end(&self, mut to: u64) -> io::Result<u64> {
        let tail = self.tail.lock();
        loop {
            match self.find_truncation_point(to, &tail) {
                Err(TruncateError::InRecord { before, .. }) => to = before,
                found => return found.map(|point| point.to).map_err(io::Error::other),
            }
        }
    }

    fn truncate_checksums(&self, point: &TruncationPoint) -> io::Result<()> {
        let TruncationPoint { to, segment, .. } = point;
        self.remove_checksums(|base| base > segment.base)?;
        segment.checksums.truncate(&*segment.file, to - segment.base)
    }

    /// Removes the checksums of some segments and of their index files. Durable on return.
    pub(crate) fn remove_checksums(&self, is_removed: impl Fn(u64) -> bool) -> io::Result<()> {
        let dir = checksums::dir(&self.log_dir);
        let mut names = disk::list_if_exists(&*self.disk, &dir)?;
        names.retain(|name| name.split('.').next().and_then(segment::parse_base).is_some_and(&is_removed));
        names.iter().try_for_each(|name| self.disk.remove(&dir.join(name)))?;
        if names.is_empty() { Ok(()) } else { self.sync_dir(&dir) }
    }

    fn find_truncation_point(&self, to: u64, tail: &Tail) -> Result<TruncationPoint, TruncateError> {
        let segments: Vec<_> = self.segments.read().iter().cloned().collect();
        let holds = segments.partition_point(|s| s.base <= to).checked_sub(1).filter(|_| to <= tail.write);
        let Some(i) = holds else {
            return Err(TruncateError::Outside { to, begin: self.begin(), end: tail.write });
        };

        let segment = segments[i].clone();
        if to == tail.write {
            return Ok(TruncationPoint { to, segment, last_time: tail.last_time });
        }

        let mut last_time = segments[..i].last().map_or(0, |s| s.last_store_time());
        if to > segment.base {
            // Scan from a nearby known record, to avoid reading the whole segment.
            let near = self.queues.sorted().iter().filter_map(|q| q.last_before(segment.base, to)).max();
            let retained = Segment::resized(&segment, to - segment.base);
            let found = scan(&retained, near.unwrap_or(segment.base), |record| {
                last_time = last_time.max(record.store_timestamp);
            })?;
            if found.end != to {
                return Err(TruncateError::InRecord { to, before: found.end });
            }
        }
        Ok(TruncationPoint { to, segment, last_time })
    }

    /// Empties the index file of the truncated segment if it covers data past the new end, so that the next start scans
    /// the segment. The file is not removed, because it may be the only source of the next offsets of idle queues.
    fn shorten_index_file(&self, point: &TruncationPoint) -> io::Result<()> {
        let base = point.segment.base;
        let rows = match IndexFile::open(&*self.disk, &self.index_dir, base) {
            Ok(None) => return Ok(()),
            Ok(Some((file, _))) if file.covers <= point.to => return Ok(()),
            Ok(Some((_, rows))) => rows,
            Err(IndexError::Io(e)) => return Err(e),
            Err(e @ IndexError::Damaged(_)) => {
                warn!(base, "removing an index file that is not usable: {e}");
                disk::remove_if_exists(&*self.disk, &sealed::path(&self.index_dir, base))?;
                return self.sync_dir(&self.index_dir);
            }
        };

        let idle = |r: DirectoryRow| DirectoryRow { row: Row { first: r.row.first, ..Row::default() }, ..r };
        let rows = rows.into_iter().map(idle).collect();
        let mut content = Content { base, covers: base, rows, ..Content::default() };
        sealed::write(&*self.disk, &self.index_dir, &mut content, |_, _, _, _| Ok(()))?;
        self.sync_dir(&self.index_dir)
    }

    /// Truncates within the active segment.
    fn truncate_active(&self, point: &TruncationPoint, tail: &mut Tail) -> io::Result<Vec<Arc<Queue>>> {
        let TruncationPoint { to, segment, last_time } = point;
        let mut changed = self.queues.sorted();
        changed.retain(|queue| queue.truncate(segment.base, *to, *last_time));
        tail.keys.truncate((to - segment.base) as u32);

        *tail = Tail::new(segment.clone(), *to, *last_time, tail.keys.clone());
        segment.set_last_store_time(*last_time);
        segment.reset_synced();

        // The file is briefly short during truncation. With the spare after it, recovery would find a gap.
        self.remove_segments_after(segment.base)?;
        torn::truncate(segment, *to)?;
        Ok(changed)
    }

    /// Removes the later segments, truncates the one that holds the new end, and reruns recovery.
    fn truncate_and_recover(&self, point: &TruncationPoint, tail: &mut Tail) -> io::Result<Vec<Arc<Queue>>> {
        let context = self.recovery_context();
        self.remove_files_after(point.segment.base, &context)?;
        // A crash in an earlier attempt and a smaller segment size since then can leave no room for a blank, and a segment
        // without that room counts as complete.
        let size = point.segment.size.max(point.to - point.segment.base + BLANK_HEAD as u64);
        torn::truncate(&Segment::resized(&point.segment, size), point.to)?;

        let found = recover::recover(&context, &self.dropped).map_err(io::Error::other)?;
        if found.end != point.to {
            return Err(io::Error::other(format!("the truncated log ends at {}", found.end)));
        }
        self.install_recovered(found, tail)
    }

    fn remove_files_after(&self, base: u64, context: &RecoveryContext<'_>) -> io::Result<()> {
        // An index file proves that the log before it was complete, so remove it before that stops being true.
        for later in index_bases(context)?.into_iter().rev().take_while(|b| *b > base) {
            self.disk.remove(&sealed::path(&self.index_dir, later))?;
        }
        self.sync_dir(&self.index_dir)?;
        self.remove_segments_after(base)
    }

    pub(crate) fn remove_segments_after(&self, base: u64) -> io::Result<()> {
        let bases = segment::list_bases(&*self.disk, &self.log_dir)?;
        for later in bases.into_iter().rev().take_while(|b| *b > base) {
            self.disk.remove(&segment::path(&self.log_dir, later))?;
            // Sync each removal, or a power loss could restore a newer segment without an older one.
            self.sync_dir(&self.log_dir)?;
        }
        Ok(())
    }

    /// Installs the result of a recovery. Existing `Queue` objects are updated in place, because other components hold
    /// references to them.
    pub(crate) fn install_recovered(&self, found: Recovered, tail: &mut Tail) -> io::Result<Vec<Arc<Queue>>> {
        let last = found.segments.last().cloned().ok_or_else(|| io::Error::from(io::ErrorKind::NotFound))?;
        let changed = self.queues.replace_with(&found.queues);
        *self.keys.write() = found.segments.iter().map(|s| s.base).zip(found.keys).collect();
        *self.holes.lock() = found.holes;
        found.damaged.iter().for_each(|blocks| self.record_damage(blocks));
        *self.pending_seals.lock() = found.unsealed.into();
        self.sealed.notify_all();

        *tail = Tail::new(last, found.end, found.last_time, found.active_keys);
        self.set_end(|segments| *segments = found.segments.into(), found.end);
        Ok(changed)
    }

    /// Changes the segment list and the log's end under one lock, so that readers see them consistently.
    fn set_end(&self, change: impl FnOnce(&mut VecDeque<Arc<Segment>>), to: u64) {
        self.end_confirmed_at(to);
        let mut segments = self.segments.write();
        change(&mut segments);
        self.written.store(to, Ordering::Release);
        drop(segments);
        self.cache.truncate(to);
    }
}
