//! Deletes old segments, as [`crate::retention`] decides.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use protocol::bodies::disk_usage::Released;
use tracing::{info, warn};

use crate::disk;
use crate::retention::{self, Keep, Protected, SegmentInfo, Timing};
use crate::segment::{self, Segment};
use crate::store::Store;

impl Store {
    /// Deletes the segments that the retention policy allows, and updates the limits for writes.
    pub fn enforce_retention(&self, now_ms: i64) {
        self.sample_end(now_ms);

        // Flushes do not sync the checksums. Syncing them here bounds how many a power loss can discard.
        let active = self.segment_of(self.flushed_offset().saturating_sub(1));
        if let Ok(Err(e)) = active.map(|segment| segment.checksums.sync()) {
            warn!("sync the checksums of the commit log: {e}");
        }

        self.remove_released(now_ms, Released::default(), Timing::WhenDue);
    }

    /// Returns whether segments are deleted only by [`Store::remove_released`].
    pub fn keeps_unread(&self) -> bool {
        !self.retention.lock().deletes_unexpired
    }

    /// Returns whether the disk is so full that unexpired segments should be deleted.
    pub fn needs_space(&self) -> bool {
        self.pressure_percent() >= self.retention.lock().consumed_percent()
    }

    /// Deletes expired segments regardless of the hour and of their readers. Blocks on disk I/O.
    pub fn remove_expired(&self, now_ms: i64) {
        self.remove_released(now_ms, Released { consumed_end: 0, expirable_end: u64::MAX }, Timing::Now);
    }

    /// Returns the end of the segments that [`Store::remove_released`] would delete first, or 0 if there are none.
    pub fn removable_end(&self, now_ms: i64, released: Released, timing: Timing) -> u64 {
        let removable = self.decide_removal(&self.sealed_segments(now_ms), now_ms, released, timing);
        removable.last().map_or(0, |base| base + self.segment_bytes())
    }

    /// Returns the end of the oldest segments whose retention time has passed, or 0 if there are none.
    pub fn expired_end(&self, now_ms: i64) -> u64 {
        let policy = self.retention.lock().clone();
        let sealed = self.sealed_segments(now_ms);
        sealed.iter().take_while(|s| s.is_expired(now_ms, &policy)).last().map_or(0, |s| s.end)
    }

    /// Returns the start of the segment that has a physical offset. An offset before the log is returned as it is.
    pub fn segment_start(&self, physical: u64) -> u64 {
        physical - physical.saturating_sub(self.begin()) % self.segment_bytes()
    }

    fn decide_removal(
        &self,
        sealed: &[SegmentInfo],
        now_ms: i64,
        released: Released,
        timing: Timing,
    ) -> Vec<u64> {
        let hold = self.hold.load(Ordering::Relaxed).min(self.archive_hold.load(Ordering::Relaxed));
        let mut policy = self.retention.lock().clone();
        let mut keep = *self.keep.lock();
        if timing == Timing::Now {
            policy.delete_hours = (0..24).collect();
            keep = Keep::Nothing;
        }

        let protected = Protected { hold, keep, released };
        retention::decide_removal(sealed, protected, now_ms, self.pressure_percent(), &policy)
    }

    /// Like [`Store::enforce_retention`], but also deletes what the readers have released: expired segments, and consumed
    /// ones while the store [needs space](Store::needs_space). Blocks on disk I/O.
    pub fn remove_released(&self, now_ms: i64, released: Released, timing: Timing) {
        let policy = || self.retention.lock().clone();
        let _guard = self.maintenance.lock();
        self.seal_pending_locked();

        let Some(used) = self.refresh_usage() else { return };
        match self.expire_set_aside(now_ms - policy().reserved_ms, used >= policy().max_used_percent) {
            Ok(true) => _ = self.refresh_usage(),
            Ok(false) => {}
            Err(e) => warn!("remove expired files of set-aside: {e}"),
        }

        for _ in 0..retention::MAX_REMOVALS {
            let used = self.used_percent();
            let policy = policy();
            let sealed = self.sealed_segments(now_ms);
            let removable = self.decide_removal(&sealed, now_ms, released, timing);
            if removable.is_empty() {
                return;
            }

            for base in removable {
                if let Err(e) = self.remove_segment(base) {
                    return warn!("remove segment {base:020}: {e}");
                }
                let early = sealed.iter().any(|s| s.base == base && !s.is_expired(now_ms, &policy));
                // With an archive, consumers can still read it.
                if early && policy.deletes_unexpired && self.archive_hold.load(Ordering::Relaxed) == u64::MAX
                {
                    *self.removed_early_ms.lock() = Some(now_ms);
                }
                info!(base, used_percent = used, early, "segment removed");
            }

            if self.refresh_usage().is_none() {
                return;
            }
        }
    }

    /// Returns when an unexpired segment was last deleted for lack of space, in ms since the Unix epoch. `None` if that
    /// has not happened since the store was opened.
    pub fn removed_early_ms(&self) -> Option<i64> {
        *self.removed_early_ms.lock()
    }

    /// Protects all data from a physical offset on from deletion, until the next call. `u64::MAX` protects nothing.
    pub fn hold_from(&self, at: u64) {
        self.hold.store(at, Ordering::Relaxed);
    }

    /// Like [`Store::hold_from`], for data that is not archived yet. Both holds apply.
    pub fn hold_for_archive(&self, at: u64) {
        self.archive_hold.store(at, Ordering::Relaxed);
    }

    /// Sets the extra data to retain for the broker group.
    pub fn set_keep(&self, keep: Keep) {
        *self.keep.lock() = keep;
    }

    /// Returns the physical offset up to which segments will soon be deleted; see [`retention::decide_expiring`].
    pub fn expiring_end(&self, now_ms: i64) -> u64 {
        let sealed = self.sealed_segments(now_ms);
        retention::decide_expiring(&sealed, now_ms, self.used_percent(), &self.retention.lock())
    }

    /// Returns the start of the first segment that may have records stored at `time_ms` or later.
    pub fn segment_at_time(&self, time_ms: i64) -> u64 {
        let segments = self.segments.read();
        let found = segments.iter().find(|segment| segment.last_store_time() >= time_ms);
        found.or(segments.back()).map_or(0, |segment| segment.base)
    }

    /// Returns whether [`Store::hold_from`] protects the oldest segment.
    pub(crate) fn is_oldest_pinned(&self) -> bool {
        let hold = self.hold.load(Ordering::Relaxed);
        self.segments.read().front().is_some_and(|oldest| oldest.end() > hold)
    }

    pub(crate) fn sealed_segments(&self, now_ms: i64) -> Vec<SegmentInfo> {
        // Read the segments first: any that is complete by then is either sealed or in `pending_seals`.
        let mut segments: Vec<_> = self.segments.read().iter().cloned().collect();
        segments.pop();
        let first_unsealed = self.pending_seals.lock().front().map_or(u64::MAX, |(s, _)| s.base);
        let sealed = segments.iter().take_while(|s| s.base < first_unsealed);

        let info_of = |s: &Arc<Segment>| SegmentInfo {
            base: s.base,
            end: s.end(),
            last_store_time: s.last_store_time(),
        };
        let mut sealed: Vec<_> = sealed.map(info_of).collect();
        retention::correct_future_times(&mut sealed, now_ms);
        sealed
    }

    fn remove_segment(&self, base: u64) -> io::Result<()> {
        self.remove_checksums(|older| older <= base)?;
        // An administrator may have removed the file.
        disk::remove_if_exists(&*self.disk, &segment::path(&self.log_dir, base))?;
        // Sync each removal. If a power loss restored this segment but not the next one, the log would have a gap.
        self.sync_dir(&self.log_dir)?;

        self.segments.write().retain(|s| s.base != base);
        self.keys.write().remove(&base);
        let begin = self.begin();
        self.queues.sorted().iter().for_each(|q| q.remove_before(begin));

        // Retain this segment's index file for the next offsets of idle queues. Newer index files have them too, but a
        // failover may rewrite those.
        for name in self.disk.list(&self.index_dir)? {
            if name.strip_suffix(".idx").and_then(segment::parse_base).is_some_and(|older| older < base) {
                self.disk.remove(&self.index_dir.join(name))?;
            }
        }
        Ok(())
    }
}
