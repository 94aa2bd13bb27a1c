//! Topic deletion in an open store. A local deletion takes effect at the log's end. A deletion replicated from the
//! master may arrive before or after the log reaches its offset.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use tracing::warn;

use crate::disk;
use crate::index::keys::{ActiveKeys, Keys};
use crate::index::record::{Indexed, index_record};
use crate::index::sealed::{self, IndexFile};
use crate::log::tail::Tail;
use crate::scan::scan_for_index;
use crate::store::Store;

impl Store {
    /// Deletes a topic. Its messages become unreachable, and a new topic with the same name starts empty. Durable on
    /// return; disk space is freed when the segments expire. On error the topic is unchanged or the store has failed.
    pub fn delete_topic(&self, topic: &str) -> io::Result<()> {
        // Seal first, so that the index files list the topic and a truncation that undoes the deletion need not scan
        // their segments.
        self.seal_pending();

        // Block appends until the deletion is durable. Otherwise, after a crash, an acknowledged message of the new
        // topic would repeat queue offsets of the old one and be lost.
        let mut tail = self.tail.lock();
        self.erase_failed_write(&mut tail)?;
        self.record_deletion(topic, tail.write)
    }

    /// Durably erases what a failed append left past the log's end. A deletion does not cover those records, so recovery
    /// would put them into the new topic, at queue offsets of the old one.
    fn erase_failed_write(&self, tail: &mut Tail) -> io::Result<()> {
        tail.erase_dirty().map_err(io::Error::other)?;
        if std::mem::take(&mut tail.is_erase_unsynced) {
            let stop = |e: &io::Error| self.fail(format!("sync segment {:020}: {e}", tail.segment.base));
            tail.segment.file.sync().inspect_err(stop)?;
        }
        Ok(())
    }

    /// Applies a deletion that the master made when its log ended at `end`. Messages before `end` become unreachable,
    /// including those not replicated yet. Later messages belong to a new topic with the same name. Durable on return.
    /// Returns false if this or a later deletion is already recorded, or if the log starts after `end`.
    ///
    /// # Errors
    /// See [`Store::delete_topic`].
    pub fn drop_topic_at(&self, topic: &str, end: u64) -> io::Result<bool> {
        let _guard = self.maintenance.lock();
        self.seal_pending_locked();
        let tail = self.tail.lock();
        if end < self.begin() || self.dropped.end_of(topic).is_some_and(|recorded| recorded >= end) {
            return Ok(false);
        }

        if end < tail.write {
            self.unseal_after(end)?;
        }
        self.record_deletion(topic, end)?;
        if end < tail.write {
            self.reindex_topic(topic, end, &tail).inspect_err(|e| {
                self.fail(format!("index topic {topic} after its deletion at {end}: {e}"));
            })?;
        }
        Ok(true)
    }

    /// Records those of the master's deletions that precede the log. They hide no record here, but may hide archived ones.
    /// Durable on return.
    pub fn add_old_deletions(&self, deletions: &BTreeMap<String, u64>) -> io::Result<()> {
        let _guard = self.maintenance.lock();
        let _tail = self.tail.lock();
        self.dropped.add_old(&*self.disk, deletions, self.begin())
    }

    /// Lowers deletion offsets that lie past the log's end to that end, as a restart would. They then do not cover
    /// records that a slave appends after its promotion. Durable on return.
    pub fn clamp_deletions(&self) -> io::Result<()> {
        self.dropped.end_at(&*self.disk, self.tail.lock().write)
    }

    /// Returns the deleted topics, each with the physical offset before which its messages are unreachable.
    pub fn dropped(&self) -> BTreeMap<String, u64> {
        self.dropped.all()
    }

    /// Returns the physical offset at which a topic with this name was deleted, if that is still recorded.
    pub fn dropped_at(&self, topic: &str) -> Option<u64> {
        self.dropped.end_of(topic)
    }

    /// Returns whether a deletion of a topic with this name is still recorded.
    pub fn was_deleted(&self, topic: &str) -> bool {
        self.dropped.end_of(topic).is_some()
    }

    /// Returns whether the record at a physical offset belongs to a topic that has since been deleted.
    pub fn is_dropped(&self, topic: &str, physical: u64) -> bool {
        self.dropped.covers(topic, physical)
    }

    fn record_deletion(&self, topic: &str, end: u64) -> io::Result<()> {
        self.dropped.drop_topic(&*self.disk, topic, end, self.begin())?;
        self.sync_dir(&self.config.dir)?;
        self.queues.remove(topic).iter().for_each(|q| q.remove());
        Ok(())
    }

    /// Removes the index files that extend past `end`. Complete segments are sealed again later. The caller holds
    /// the `maintenance` lock.
    fn unseal_after(&self, end: u64) -> io::Result<()> {
        let affected: Vec<_> = self.segments.read().iter().filter(|s| s.end() > end).cloned().collect();
        for segment in affected.into_iter().rev() {
            // The last segment's index file dates from the last clean shutdown, usually before the deletion. Keep it in
            // that case: it may be the only source of the next offsets of idle queues.
            let index = IndexFile::open(&*self.disk, &self.index_dir, segment.base);
            if index.is_ok_and(|index| index.is_some_and(|(file, _)| file.covers <= end)) {
                continue;
            }

            disk::remove_if_exists(&*self.disk, &sealed::path(&self.index_dir, segment.base))?;
            self.sync_dir(&self.index_dir)?;

            let Some(Keys::Sealed(file)) = self.keys.read().get(&segment.base).cloned() else { continue };
            let keys = Arc::new(ActiveKeys::default());
            keys.push_all(&file.all_keys()?);
            self.keys.write().insert(segment.base, Keys::Active(keys.clone()));
            self.pending_seals.lock().push_front((segment, keys));
        }

        self.threads.request_seal();
        Ok(())
    }

    /// Reindexes the topic's messages after the deletion offset, which were attributed to the old topic.
    fn reindex_topic(&self, topic: &str, end: u64, tail: &Tail) -> io::Result<()> {
        let affected: Vec<_> = self.segments.read().iter().filter(|s| s.end() > end).cloned().collect();
        for segment in affected {
            let Some(Keys::Active(keys)) = self.keys.read().get(&segment.base).cloned() else { continue };
            let found = scan_for_index(&segment, segment.base.max(end), |record, checksum| {
                if record.topic == topic
                    && let Indexed::DuplicateOffset(r) =
                        index_record(record, checksum, &segment, &self.dropped, &self.queues, |key| {
                            keys.push_all(&[key])
                        })
                {
                    warn!("not indexed: {r}");
                }
            })?;

            if found.damaged.is_some() {
                // The next start skips or repairs the damage.
                return Err(io::Error::other(format!("the log is damaged at {}", found.end)));
            }
            if !found.is_full && found.end != tail.write {
                warn!(topic, end, "no record begins where the topic was deleted: {}", found.reason);
            }
        }
        Ok(())
    }
}
