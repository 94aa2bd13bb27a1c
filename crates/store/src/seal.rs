//! Seals complete segments: once a segment is durable, its in-memory index is written to an index file. Segments are
//! sealed in order, so an index file also proves that the log before it is durable.

use std::io;
use std::time::Duration;

use tracing::warn;

use crate::index::keys::{ActiveKeys, Keys};
use crate::index::sealed::{self, Content, DirectoryRow};
use crate::segment::Segment;
use crate::store::Store;

/// Number of complete, unsealed segments at which appends are delayed.
const MAX_UNSEALED: usize = 2;
/// Maximum delay of an append that waits for sealing.
const MAX_SEAL_WAIT: Duration = Duration::from_secs(1);

impl Store {
    /// Writes the index files of segments that are complete.
    pub fn seal_pending(&self) {
        let _guard = self.maintenance.lock();
        self.seal_pending_locked();
    }

    /// Writes the index files of complete segments. The caller holds the `maintenance` lock.
    pub(crate) fn seal_pending_locked(&self) {
        while !self.is_stopped() {
            let first = self.pending_seals.lock().front().cloned();
            let Some((segment, keys)) = first else { return };
            if let Err(e) = segment.sync_to(segment.end()) {
                return self.fail(format!("sync segment {:020}: {e}", segment.base));
            }
            if let Err(e) = self.seal(&segment, &keys, segment.end()) {
                return warn!("index of segment {:020} not written, trying again later: {e}", segment.base);
            }

            self.pending_seals.lock().pop_front();
            self.sealed.notify_all();
        }
    }

    /// Delays an append while too many complete segments are unsealed, because they use memory and lengthen recovery.
    /// The wait is bounded, because a full disk may prevent sealing.
    pub(crate) fn wait_for_seals(&self) {
        let mut pending = self.pending_seals.lock();
        if pending.len() >= MAX_UNSEALED && self.threads.are_running() {
            self.sealed.wait_for(&mut pending, MAX_SEAL_WAIT);
        }
    }

    /// Writes the index file of a segment that is durable up to `covers`. If the segment is complete, reads switch to
    /// that file. The caller holds the `maintenance` lock.
    pub(crate) fn seal(&self, segment: &Segment, keys: &ActiveKeys, covers: u64) -> io::Result<()> {
        segment.checksums.sync()?;
        if self.has_hole_in(segment.base..covers) {
            return Ok(());
        }

        let mut rows = Vec::new();
        let mut queues = Vec::new();
        for queue in self.queues.sorted() {
            if let Some(row) = queue.seal_row(segment.base) {
                rows.push(DirectoryRow { topic: queue.topic.to_string(), queue: queue.id, row });
                queues.push(queue);
            }
        }

        // Read the deletions after the queues. A deletion is recorded before its queues are removed, so no topic is
        // missing from both.
        let omitted_topics = self.dropped.topics_at(segment.base);
        let last_store_time = segment.last_store_time();
        let mut content = Content {
            base: segment.base,
            covers,
            last_store_time,
            rows,
            omitted_topics,
            keys: keys.sorted(),
        };

        let file = sealed::write(&*self.disk, &self.index_dir, &mut content, |i, from, n, out| {
            queues[i].entries(from, n, true, out)
        })?;
        self.sync_dir(&self.index_dir)?;

        if covers == segment.end() {
            for (queue, row) in queues.iter().zip(&content.rows) {
                if row.row.count > 0 {
                    queue.on_sealed(segment.base, &row.row, &file);
                }
            }
            if let Some(keys) = self.keys.write().get_mut(&segment.base) {
                *keys = Keys::Sealed(file);
            }
        }
        Ok(())
    }
}
