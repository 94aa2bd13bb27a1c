//! Giving up the whole log to begin an empty one elsewhere: a follower that fell behind what its master still holds.
//!
//! A crash leaves a beginning of the old log, or none of it. Segments go from the newest to the oldest, so that no hole
//! comes to be. Index files go before the oldest segment: one without any segment would make an empty log with the next
//! offsets of the old one. Then the notes on deleted topics go, which say nothing of another log, and the new segment is made.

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
    /// Gives up all segments, indexes and queues; the log is empty and begins at `begin`, durable on return. Queues
    /// are removed as by [`Store::delete_topic`], and the written and the flushed offset become `begin`, wherever they
    /// were. Deletions noted for offsets behind the old log's end stay.
    ///
    /// # Errors
    /// Either nothing has changed, or the store has stopped, and opened again holds a beginning of the old log or
    /// nothing.
    pub fn start_over(&self, begin: u64) -> io::Result<()> {
        let _one = self.upkeep.lock();
        let mut tail = self.tail.lock();
        let mut spare = self.spare.lock();
        let no_flush = self.flushing.lock();
        if begin.checked_add(self.config.segment_bytes).is_none_or(|end| end > i64::MAX as u64) {
            let why = format!("start over at {begin}: no segment fits behind that offset");
            return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
        }
        self.check_alive(&tail).map_err(io::Error::other)?;
        info!(from = self.begin(), to = tail.write, begin, "giving up the log, it starts over");
        let segment = self.replace_files(begin, tail.write)?;
        *spare = None;
        self.begin_with(segment, &mut tail);
        drop((no_flush, spare, tail));
        self.tell_appended();
        self.look_at_use();
        Ok(())
    }

    /// Removes all files and makes the first segment.
    fn replace_files(&self, begin: u64, old_end: u64) -> io::Result<Arc<Segment>> {
        let files = self.files_in_order_of_removal()?;
        // First, or the next start would take the segments for lost. Without them the log is only unverified.
        self.persisted.end_at(0)?;
        self.remove_checksums(|_| true)?;
        if let Some(first) = files.first() {
            self.disk.remove(first)?;
        }
        // From here on there is no way back.
        self.replace_rest(&files, begin, old_end)
            .inspect_err(|e| self.stop_for_good(format!("start over at {begin}: {e}")))
    }

    fn files_in_order_of_removal(&self) -> io::Result<Vec<PathBuf>> {
        let mut bases: Vec<u64> =
            self.disk.list(&self.log_dir)?.iter().filter_map(|n| segment::base_of(n)).collect();
        bases.sort_unstable();
        let mut segments = bases.into_iter().map(|base| segment::path(&self.log_dir, base));
        let oldest = segments.next();
        let mut indexes = self.disk.list(&self.index_dir)?;
        indexes.sort_unstable();
        let indexes = indexes.into_iter().map(|name| self.index_dir.join(name));
        Ok(segments.rev().chain(indexes).chain(oldest).collect())
    }

    /// Goes on when the first of `files` is removed.
    fn replace_rest(&self, files: &[PathBuf], begin: u64, old_end: u64) -> io::Result<Arc<Segment>> {
        for (i, file) in files.iter().enumerate() {
            if i > 0 {
                self.disk.remove(file)?;
            }
            // Each by itself, or power loss might change the order.
            self.sync_dir(file.parent().unwrap_or(&self.log_dir))?;
        }
        self.dropped.forget_up_to(&*self.disk, old_end)?;
        epochs::end_at(&self.epochs, &*self.disk, &self.config.dir, 0)?;
        let first = Segment::create(&*self.disk, &self.log_dir, begin, self.config.segment_bytes)?;
        self.sync_dir(&self.log_dir)?;
        Ok(first)
    }

    /// Makes an empty segment the whole log.
    fn begin_with(&self, segment: Arc<Segment>, tail: &mut Tail) {
        let begin = segment.base;
        // First, so that whoever finds nothing any more also finds the reason.
        self.queues.clear().iter().for_each(|q| q.remove());
        let keys = Arc::new(ActiveKeys::default());
        *self.keys.write() = BTreeMap::from([(begin, Keys::Active(keys.clone()))]);
        self.pending_seals.lock().clear();
        self.holes.lock().clear();
        self.sealed.notify_all();
        self.cache.write().clear();
        tail.go_on_at(Tail::new(segment.clone(), begin, 0, keys));
        self.queues.confirmed.end_at(begin);
        let mut segments = self.segments.write();
        *segments = [segment].into();
        // Within the lock, so that nobody measures the new segment by the old end.
        self.written.store(begin, Ordering::Release);
        drop(segments);
        self.cuts.fetch_add(1, Ordering::AcqRel);
        self.flushed.send_replace(begin);
    }
}
