//! Reruns recovery on an open store after a file was restored, added or found damaged. Appends are blocked while data
//! without an index file is scanned.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::MutexGuard;
use tracing::{info, warn};

use crate::checksums::{self, CHUNK};
use crate::disk::{self, Create};
use crate::epochs::Epoch;
use crate::index::keys::Keys;
use crate::index::sealed;
use crate::recover::{self, RecoveryContext};
use crate::scan::scan;
use crate::segment::{self, Segment};
use crate::store::Store;

impl Store {
    /// Writes `bytes` at the physical offset `at` into a temporary file for the segment at `base`, which precedes the
    /// log's first segment.
    ///
    /// # Errors
    /// Disk errors.
    pub fn write_older(&self, base: u64, at: u64, bytes: &[u8]) -> io::Result<()> {
        let create = if at == base { Create::Fresh } else { Create::No };
        let file = self.disk.open(&self.temporary_path(), create)?;
        // Sync each part: syncing a whole segment at once could take long enough to count as a disk stall.
        file.write_at(bytes, at - base).and_then(|()| file.sync())
    }

    /// Makes the file written by [`Store::write_older`] the log's first segment. `dropped` and `epochs` come from the
    /// source replica, because this store has pruned its entries for older segments.
    ///
    /// # Errors
    /// The file is not a whole segment that ends where the log begins, or the disk failed.
    pub fn prepend(&self, base: u64, dropped: &BTreeMap<String, u64>, epochs: &[Epoch]) -> io::Result<()> {
        let maintenance = self.maintenance.lock();
        let path = self.temporary_path();
        let begin = self.begin();
        disk::remove_if_exists(&*self.disk, &checksums::segment_path(&self.log_dir, base))?;
        let older = Segment::from_file(
            &*self.disk,
            &self.log_dir,
            base,
            self.disk.open(&path, Create::No)?,
            Create::No,
        )?;

        let end = scan(&older, base, |_| ())?;
        if older.end() != begin || !end.is_full {
            let at = end.end;
            let why = end.reason;
            return Err(io::Error::other(format!("segment {base:020} ends at {at} ({why}), not at {begin}")));
        }

        older.file.sync()?;
        self.dropped.add_older(&*self.disk, dropped, base..=begin)?;
        self.add_older_epochs(epochs)?;
        self.reindex(&maintenance, |_| self.disk.rename(&path, &segment::path(&self.log_dir, base)))?;
        self.refresh_usage();
        info!(base, "an older segment was copied from another replica");
        Ok(())
    }

    /// Restores the files that were removed while the store has them open, and rebuilds damaged index files.
    pub(crate) fn restore_files(&self) -> io::Result<()> {
        let maintenance = self.maintenance.lock();
        let segments: Vec<_> = self.segments.read().iter().cloned().collect();
        let exists = |path: PathBuf| {
            !self.disk.open(&path, Create::No).is_err_and(|e| e.kind() == io::ErrorKind::NotFound)
        };

        let mut missing = Vec::new();
        let mut indexes = Vec::new();
        let mut lacks_checksums = false;
        for segment in &segments {
            let index = self.keys.read().get(&segment.base).cloned();
            if let Some(Keys::Sealed(file)) = index
                && (file.is_damaged() || !exists(sealed::path(&self.index_dir, segment.base)))
            {
                indexes.push(segment.clone());
            }
            missing.extend((!exists(segment::path(&self.log_dir, segment.base))).then(|| segment.clone()));
            let checksums = checksums::segment_path(&self.log_dir, segment.base);
            lacks_checksums |= segment.checksums.has_file() && !exists(checksums);
        }
        if missing.is_empty() && indexes.is_empty() && !lacks_checksums {
            return Ok(());
        }

        // Damage would become a hole during reindexing, so it must be repaired first.
        for segment in indexes.iter().chain(&self.unindexed()) {
            self.verify(segment, segment.base..segment.end().min(self.written()))?;
        }
        if self.is_damaged() {
            return Ok(());
        }

        self.reindex(&maintenance, |end| {
            for segment in &missing {
                warn!(
                    base = segment.base,
                    "a segment was removed while in use; restoring it from the open file"
                );
                self.rewrite_segment(segment, end)?;
            }
            indexes.iter().try_for_each(|segment| {
                warn!(base = segment.base, "an index file is damaged or missing; rebuilding it");
                disk::remove_if_exists(&*self.disk, &sealed::path(&self.index_dir, segment.base))
            })
        })
    }

    /// Blocks appends, calls `change` with the log's end to modify the files, then reruns recovery.
    pub(crate) fn reindex(
        &self,
        _maintenance: &MutexGuard<'_, ()>,
        change: impl FnOnce(u64) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut tail = self.tail.lock();
        self.check_alive(&tail).map_err(io::Error::other)?;
        // Recovery must find all checksums and no leftovers of a failed write.
        tail.erase_dirty().map_err(io::Error::other)?;
        self.flush_now();

        let mut spare = self.spare.lock();
        let no_flush = self.flushing.lock();
        change(tail.write)?;
        *spare = None;

        let recovery_context = self.recovery_context();
        let recovered = recover::recover(&recovery_context, &self.dropped).map_err(io::Error::other);
        let done = recovered.and_then(|found| {
            if found.end == tail.write {
                self.install_recovered(found, &mut tail)
            } else {
                Err(io::Error::other(format!("its files end at {}, not at {}", found.end, tail.write)))
            }
        });
        done.inspect_err(|e| self.fail(format!("index the log again: {e}")))?;

        self.truncations.fetch_add(1, Ordering::AcqRel);
        self.apply_starts(&tail);
        self.assert_consistent(&tail);
        drop((no_flush, spare, tail));
        self.threads.request_seal();
        Ok(())
    }

    pub(crate) fn recovery_context(&self) -> RecoveryContext<'_> {
        let is_replicated = self.epochs().promised > 0;
        RecoveryContext {
            disk: &*self.disk,
            log: &self.log_dir,
            index: &self.index_dir,
            segment_bytes: self.segment_bytes(),
            is_replicated,
            progress: &|| (),
        }
    }

    fn unindexed(&self) -> Vec<Arc<Segment>> {
        let mut segments: Vec<_> = self.segments.read().iter().cloned().collect();
        segments.retain(|segment| matches!(self.keys.read().get(&segment.base), Some(Keys::Active(_))));
        segments
    }

    fn rewrite_segment(&self, segment: &Segment, log_end: u64) -> io::Result<()> {
        let temporary = segment::path(&self.log_dir, segment.base).with_extension("tmp");
        let write = || {
            let file = self.disk.open(&temporary, Create::Fresh)?;
            file.set_len(segment.size)?;
            let len = segment.end().min(log_end) - segment.base;
            for at in (0..len).step_by(CHUNK as usize) {
                let mut bytes = vec![0; (len - at).min(CHUNK) as usize];
                segment.file.read_at(&mut bytes, at)?;
                file.write_at(&bytes, at)?;
            }

            file.sync()?;
            self.disk.rename(&temporary, &segment::path(&self.log_dir, segment.base))
        };

        write().inspect_err(|_| _ = self.disk.remove(&temporary))
    }

    fn temporary_path(&self) -> PathBuf {
        self.log_dir.join("older.tmp")
    }
}
