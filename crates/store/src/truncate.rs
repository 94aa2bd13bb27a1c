//! Cutting the log back: what follows a place goes, because another master's log goes on differently there.
//!
//! A crash leaves a longer log than was asked for, never a hole, and the next cut goes on. Index files behind the place go
//! first, then segments from the newest, then the rest of the segment that holds the place. Where only the segment that
//! is written to gets shorter, so does its index in memory; otherwise the log is recovered as at a start.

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
use crate::recover::{self, Folders, Recovered, index_bases};
use crate::scan::scan;
use crate::segment::{self, Segment};
use crate::store::Store;
use crate::torn;

/// Why a log was not cut back.
#[derive(Debug, thiserror::Error)]
pub enum CutError {
    /// The log does not reach that far, or begins behind it.
    #[error("cut the log back to {to}: it holds {begin} to {end}")]
    Outside {
        /// Where it was to end.
        to: u64,
        /// First offset of the log.
        begin: u64,
        /// End of the log.
        end: u64,
    },
    /// Only whole records can stay.
    #[error("cut the log back to {to}: no record ends there, the last one before it ends at {before}")]
    InRecord {
        /// Where it was to end.
        to: u64,
        /// Where it could.
        before: u64,
    },
    /// The disk failed, or the store is stopped.
    #[error("cut the log back: {0}")]
    Io(#[from] io::Error),
}

/// Where a log is to end.
struct Place {
    to: u64,
    segment: Arc<Segment>,
    /// Store time of the last record before.
    last_time: i64,
}

impl Store {
    /// Cuts the log back: it ends at `to`, where a record ends, durable on return, and what stood behind never comes back.
    /// Queues end where they ended then. Returns those that end elsewhere now: whoever waits for their messages has to
    /// hear so.
    ///
    /// Deletions of topics that were noted for places behind `to` are undone, also when the log ends there already: those
    /// that hold for the log to come are to be told afterwards, by [`Store::drop_topic_at`]. So are epochs of which no record
    /// is left, by [`Store::note_epoch`].
    ///
    /// # Errors
    /// See [`CutError`]. Either nothing has changed, or the store has stopped, and opened again holds a log that ends at
    /// `to` or behind it.
    pub fn cut(&self, to: u64) -> Result<Vec<Arc<Queue>>, CutError> {
        self.cut_undoing(to, u64::MAX)
    }

    /// As [`Store::cut`], and also undoes the deletions that were noted for `undone_from` or behind it.
    ///
    /// # Errors
    /// As [`Store::cut`].
    pub fn cut_undoing(&self, to: u64, undone_from: u64) -> Result<Vec<Arc<Queue>>, CutError> {
        let kept = to.min(undone_from.saturating_sub(1));
        let _one = self.upkeep.lock();
        let mut tail = self.tail.lock();
        let mut spare = self.spare.lock();
        let no_flush = self.flushing.lock();
        self.check_alive(&tail).map_err(io::Error::other)?;
        let place = self.find_place(to, &tail)?;
        let undone = self.dropped.is_any_behind(kept);
        let stop = |e: &io::Error| self.stop_for_good(format!("cut the log back to {to}: {e}"));
        let mut moved = Vec::new();
        if to < tail.write || undone {
            info!(from = tail.write, to, "cutting the log back");
            self.shorten_index_file(&place)?;
            // First, or the next start would take the shorter log for a damaged one.
            self.persisted.end_at(to).and_then(|()| self.cut_checksums(&place)).inspect_err(stop)?;
            if undone {
                self.dropped.forget_behind(&*self.disk, kept).inspect_err(stop)?;
                self.sync_dir(&self.config.dir)?;
            }
            // From here on there is no way back. Nobody finds any more what goes, and who reads it already reads again.
            self.end_with(|segments| segments.retain(|s| s.base <= place.segment.base), to);
            self.cuts.fetch_add(1, Ordering::AcqRel);
            *spare = None;
            self.holes.lock().retain(|hole| hole.start < to);
            moved = if place.segment.base == tail.segment.base && !undone {
                self.cut_last(&place, &mut tail).inspect_err(stop)?
            } else {
                self.cut_through(&place, &mut tail).inspect_err(stop)?
            };
            // Writes the checksum of the last block, which the next flush would do only after an append.
            // Earlier segments go first: a checksum claims that the whole log before it is durable.
            let unflushed = self.segments_of(&(self.flushed_offset().min(to.saturating_sub(1))..to));
            unflushed.iter().try_for_each(|segment| segment.sync_to(to)).inspect_err(stop)?;
        }
        // Last, or after a crash an older epoch would have what is left of a newer one.
        epochs::end_at(&self.epochs, &*self.disk, &self.config.dir, to).inspect_err(stop)?;
        self.flushed.send_if_modified(|flushed| {
            let is_less = to < *flushed;
            *flushed = to.min(*flushed);
            is_less
        });
        drop((no_flush, spare, tail));
        self.apply_starts();
        self.tell_appended();
        self.threads.want_seal();
        self.look_at_use();
        Ok(moved)
    }

    /// Returns the last place up to `to` where the log can be cut: where a record ends, in an intact block.
    ///
    /// # Errors
    /// Those of the disk.
    pub fn intact_end(&self, mut to: u64) -> io::Result<u64> {
        let tail = self.tail.lock();
        loop {
            match self.find_place(to, &tail) {
                Err(CutError::InRecord { before, .. }) => to = before,
                found => return found.map(|place| place.to).map_err(io::Error::other),
            }
        }
    }

    fn cut_checksums(&self, place: &Place) -> io::Result<()> {
        let Place { to, segment, .. } = place;
        self.remove_checksums(|base| base > segment.base)?;
        segment.checksums.truncate(&*segment.file, to - segment.base)
    }

    /// Removes the checksums of some segments and of their index files. Durable on return.
    pub(crate) fn remove_checksums(&self, is_removed: impl Fn(u64) -> bool) -> io::Result<()> {
        let dir = checksums::dir(&self.log_dir);
        let mut names = disk::list_if_there(&*self.disk, &dir)?;
        names.retain(|name| name.split('.').next().and_then(segment::base_of).is_some_and(&is_removed));
        names.iter().try_for_each(|name| self.disk.remove(&dir.join(name)))?;
        if names.is_empty() { Ok(()) } else { self.sync_dir(&dir) }
    }

    fn find_place(&self, to: u64, tail: &Tail) -> Result<Place, CutError> {
        let segments: Vec<_> = self.segments.read().iter().cloned().collect();
        let holds = segments.partition_point(|s| s.base <= to).checked_sub(1).filter(|_| to <= tail.write);
        let Some(i) = holds else {
            return Err(CutError::Outside { to, begin: self.begin(), end: tail.write });
        };
        let segment = segments[i].clone();
        if to == tail.write {
            return Ok(Place { to, segment, last_time: tail.last_time });
        }
        let mut last_time = segments[..i].last().map_or(0, |s| s.last_store_time());
        if to > segment.base {
            // From a record that is known, or a gigabyte might have to be read.
            let near = self.queues.sorted().iter().filter_map(|q| q.last_before(segment.base, to)).max();
            let kept = Segment::resized(&segment, to - segment.base);
            let found = scan(&kept, near.unwrap_or(segment.base), |record| {
                last_time = last_time.max(record.store_timestamp);
            })?;
            if found.end != to {
                return Err(CutError::InRecord { to, before: found.end });
            }
        }
        Ok(Place { to, segment, last_time })
    }

    /// Takes what is behind the place out of the index file of its segment. Of idle queues that file may be the only one to
    /// tell the next offset, so it does not go; it covers nothing then, and the next start scans the segment.
    fn shorten_index_file(&self, place: &Place) -> io::Result<()> {
        let base = place.segment.base;
        let rows = match IndexFile::open(&*self.disk, &self.index_dir, base) {
            Ok(None) => return Ok(()),
            Ok(Some((file, _))) if file.covers <= place.to => return Ok(()),
            Ok(Some((_, rows))) => rows,
            Err(IndexError::Io(e)) => return Err(e),
            Err(e @ IndexError::Damaged(_)) => {
                warn!(base, "removing an index file that is not usable: {e}");
                disk::remove_if_there(&*self.disk, &sealed::path(&self.index_dir, base))?;
                return self.sync_dir(&self.index_dir);
            }
        };
        let idle = |r: DirectoryRow| DirectoryRow { row: Row { first: r.row.first, ..Row::default() }, ..r };
        let rows = rows.into_iter().map(idle).collect();
        let mut content = Content { base, covers: base, rows, ..Content::default() };
        sealed::write(&*self.disk, &self.index_dir, &mut content, |_, _, _, _| Ok(()))?;
        self.sync_dir(&self.index_dir)
    }

    /// Cuts the segment that is written to.
    fn cut_last(&self, place: &Place, tail: &mut Tail) -> io::Result<Vec<Arc<Queue>>> {
        let Place { to, segment, last_time } = place;
        let mut moved = self.queues.sorted();
        moved.retain(|queue| queue.cut(segment.base, *to, *last_time));
        tail.keys.cut((to - segment.base) as u32);
        tail.go_on_at(Tail::new(segment.clone(), *to, *last_time, tail.keys.clone()));
        segment.set_last_store_time(*last_time);
        segment.forget_synced();
        // A file that is being cut is short for a moment. With the spare behind it, a start would find a gap.
        self.remove_segments_behind(segment.base)?;
        torn::cut(segment, *to)?;
        Ok(moved)
    }

    /// Removes the segments behind the place, cuts its own, and recovers what is left.
    fn cut_through(&self, place: &Place, tail: &mut Tail) -> io::Result<Vec<Arc<Queue>>> {
        let folders = self.folders();
        self.remove_behind(place.segment.base, &folders)?;
        // A crash in an earlier attempt and a smaller segment size since then can leave no room for a blank, and a segment
        // without that room counts as complete.
        let size = place.segment.size.max(place.to - place.segment.base + BLANK_HEAD as u64);
        torn::cut(&Segment::resized(&place.segment, size), place.to)?;
        let found = recover::recover(&folders, &self.config, &self.dropped).map_err(io::Error::other)?;
        if found.end != place.to {
            return Err(io::Error::other(format!("what is left ends at {}", found.end)));
        }
        self.go_on_with(found, tail)
    }

    fn remove_behind(&self, base: u64, at: &Folders<'_>) -> io::Result<()> {
        // An index file says that the log before it was whole once, so it must not outlive that.
        for later in index_bases(at)?.into_iter().rev().take_while(|b| *b > base) {
            self.disk.remove(&sealed::path(&self.index_dir, later))?;
        }
        self.sync_dir(&self.index_dir)?;
        self.remove_segments_behind(base)
    }

    fn remove_segments_behind(&self, base: u64) -> io::Result<()> {
        let mut bases: Vec<u64> =
            self.disk.list(&self.log_dir)?.iter().filter_map(|n| segment::base_of(n)).collect();
        bases.sort_unstable();
        for later in bases.into_iter().rev().take_while(|b| *b > base) {
            self.disk.remove(&segment::path(&self.log_dir, later))?;
            // Each by itself, or power loss might bring a newer one back without an older one.
            self.sync_dir(&self.log_dir)?;
        }
        Ok(())
    }

    /// Goes on with a recovered log. Queues stay the ones that others hold.
    pub(crate) fn go_on_with(&self, found: Recovered, tail: &mut Tail) -> io::Result<Vec<Arc<Queue>>> {
        let last = found.segments.last().cloned().ok_or_else(|| io::Error::from(io::ErrorKind::NotFound))?;
        let moved = self.queues.take_over(&found.queues);
        *self.keys.write() = found.segments.iter().map(|s| s.base).zip(found.keys).collect();
        *self.holes.lock() = found.holes;
        found.damaged.iter().for_each(|blocks| self.note_damage(blocks));
        *self.pending_seals.lock() = found.unsealed.into();
        self.sealed.notify_all();
        tail.go_on_at(Tail::new(last, found.end, found.last_time, found.active_keys));
        self.end_with(|segments| *segments = found.segments.into(), found.end);
        Ok(moved)
    }

    /// Changes the segments and the end of the log, so that nobody measures one by the other's past.
    fn end_with(&self, change: impl FnOnce(&mut VecDeque<Arc<Segment>>), to: u64) {
        let mut segments = self.segments.write();
        change(&mut segments);
        self.written.store(to, Ordering::Release);
        drop(segments);
        self.queues.confirmed.end_at(to);
        self.cache.write().cut(to);
    }
}
