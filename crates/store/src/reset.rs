//! Discards the whole log and starts an empty one at another offset, for a slave that has fallen behind the start of
//! its master's log.
//!
//! The order of the steps ensures that a crash leaves a prefix of the old log, or nothing:
//!
//! 1. Remove the segments from newest to second oldest, so that no gap appears.
//! 2. Remove the index files, then the oldest segment. An index file without any segment would give an empty log the
//!    old queue offsets.
//! 3. Remove the old log's topic deletions and create the new segment.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tracing::info;

use crate::epochs;
use crate::index::keys::{ActiveKeys, Keys};
use crate::log::tail::Tail;
use crate::segment::{self, Segment};
use crate::store::Store;

impl Store {
    /// Discards all segments, indexes and queues, leaving an empty log that starts at `begin`. Durable on return.
    /// Queues are removed as by [`Store::delete_topic`], and the written and flushed offsets become `begin`. Topic
    /// deletions after the old log's end are retained.
    ///
    /// # Errors
    /// Either nothing has changed, or the store has stopped and holds a prefix of the old log, or nothing, when
    /// reopened.
    pub fn reset(&self, begin: u64) -> io::Result<()> {
        let _guard = self.maintenance.lock();
        let mut tail = self.tail.lock();
        let mut spare = self.spare.lock();
        let no_flush = self.flushing.lock();

        if begin.checked_add(self.segment_bytes()).is_none_or(|end| end > i64::MAX as u64) {
            let why = format!("reset the log to {begin}: no segment fits after that offset");
            return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
        }
        self.check_alive(&tail).map_err(io::Error::other)?;

        info!(from = self.begin(), to = tail.write, begin, "discarding the log and starting an empty one");
        let segment = self.replace_files(begin, tail.write)?;
        *spare = None;
        self.reset_state(segment, &mut tail);

        self.assert_consistent(&tail);
        drop((no_flush, spare, tail));
        self.notify_appended();
        self.refresh_usage();
        Ok(())
    }

    /// Removes all files and creates the first segment.
    fn replace_files(&self, begin: u64, old_end: u64) -> io::Result<Arc<Segment>> {
        let files = self.files_in_order_of_removal()?;
        // Remove the checksums first, or the next start would consider the segments lost. Without checksums the log is
        // only unverified.
        self.persisted.end_at(0)?;
        self.remove_checksums(|_| true)?;
        if let Some(first) = files.first() {
            self.disk.remove(first)?;
        }
        // Any later failure leaves a partly removed log, so it stops the store.
        self.replace_rest(&files, begin, old_end)
            .inspect_err(|e| self.fail(format!("reset the log to {begin}: {e}")))
    }

    fn files_in_order_of_removal(&self) -> io::Result<Vec<PathBuf>> {
        let bases = segment::list_bases(&*self.disk, &self.log_dir)?;
        let mut segments = bases.into_iter().map(|base| segment::path(&self.log_dir, base));
        let oldest = segments.next();
        let mut indexes = self.disk.list(&self.index_dir)?;
        indexes.sort_unstable();
        let indexes = indexes.into_iter().map(|name| self.index_dir.join(name));
        Ok(segments.rev().chain(indexes).chain(oldest).collect())
    }

    /// Completes the replacement after the first of `files` has been removed.
    fn replace_rest(&self, files: &[PathBuf], begin: u64, old_end: u64) -> io::Result<Arc<Segment>> {
        for (i, file) in files.iter().enumerate() {
            if i > 0 {
                self.disk.remove(file)?;
            }
            // Sync after each removal, or a power loss could reorder them.
            self.sync_dir(file.parent().unwrap_or(&self.log_dir))?;
        }

        self.dropped.remove_up_to(&*self.disk, old_end)?;
        // They would hide the records of a log that begins earlier than the old one.
        self.starts.update(&*self.disk, |starts| {
            io::Result::Ok(starts.physical > begin && !std::mem::take(starts).queues.is_empty())
        })?;
        self.sync_dir(&self.config.dir)?;
        epochs::end_at(&self.epochs, &*self.disk, &self.config.dir, 0)?;

        let first = Segment::create(&*self.disk, &self.log_dir, begin, self.segment_bytes())?;
        self.sync_dir(&self.log_dir)?;
        Ok(first)
    }

    /// Resets the in-memory state to a log that consists of one empty segment.
    fn reset_state(&self, segment: Arc<Segment>, tail: &mut Tail) {
        let begin = segment.base;
        // Mark the queues first, so that a reader whose data has disappeared sees that its queue was removed.
        self.queues.clear().iter().for_each(|q| q.remove());

        let keys = Arc::new(ActiveKeys::default());
        *self.keys.write() = BTreeMap::from([(begin, Keys::Active(keys.clone()))]);
        self.pending_seals.lock().clear();
        self.holes.lock().clear();
        self.sealed.notify_all();
        self.cache.clear();

        *tail = Tail::new(segment.clone(), begin, 0, keys);
        self.end_confirmed_at(begin);
        let mut segments = self.segments.write();
        *segments = [segment].into();
        // Update under the lock, so that no reader pairs the new segment with the old end.
        self.written.store(begin, Ordering::Release);
        drop(segments);

        self.truncations.fetch_add(1, Ordering::AcqRel);
        self.flushed.send_replace(begin);
    }
}
