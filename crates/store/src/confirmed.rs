//! The confirm offset: clients may read only records that enough members have. Until [`Store::confirm`] is first
//! called, the whole log is readable and nothing is tracked. The offset is persisted in the [`Marker`] file
//! `confirmed`, so that after a restart a replica knows which part of its log every master must have.

use std::collections::VecDeque;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::{Mutex, MutexGuard};

use crate::disk::Disk;
use crate::disk::marker::Marker;
use crate::index::queue::Queue;
use crate::invariants::assert_written;
use crate::store::Store;

/// Maximum number of tracked unconfirmed records. Beyond it, a confirmation notifies every queue that has waiters.
const MAX_TRACKED_RECORDS: usize = 1 << 18;
/// Capacity that is retained when all records are confirmed.
const RETAINED_RECORDS: usize = 4096;

/// The confirm offset as stored in its file. It never exceeds the flushed offset.
pub(crate) struct PersistedConfirmOffset {
    /// `None` if it could not be created, on a full disk.
    marker: Mutex<Option<Marker>>,
    offset: AtomicU64,
}

impl PersistedConfirmOffset {
    pub fn load(disk: &dyn Disk, dir: &Path) -> PersistedConfirmOffset {
        let (marker, numbers) = Marker::open(disk, &dir.join("confirmed")).ok().unzip();
        PersistedConfirmOffset {
            marker: Mutex::new(marker),
            offset: numbers.flatten().unwrap_or_default()[0].into(),
        }
    }

    pub fn get(&self) -> u64 {
        self.offset.load(Ordering::Acquire)
    }

    /// Lowers the offset to `end` before the log is truncated. Durable on return.
    pub fn end_at(&self, end: u64) -> io::Result<()> {
        if let Some(marker) = self.marker.lock().as_ref().filter(|_| self.get() > end) {
            marker.write([end, 0]).and_then(|()| marker.sync())?;
            self.offset.store(end, Ordering::Release);
        }
        Ok(())
    }
}

/// Records that are written but not confirmed, in log order.
#[derive(Default)]
pub(crate) struct Unconfirmed {
    records: VecDeque<TrackedRecord>,
    /// Records that end at or before this offset are not tracked.
    from: u64,
    /// Every record up to this offset is in its queue's index, and may therefore be confirmed.
    indexed: u64,
}

struct TrackedRecord {
    end: u64,
    queue: Arc<Queue>,
    tags_code: i64,
}

impl Unconfirmed {
    fn starting_at(end: u64) -> Unconfirmed {
        Unconfirmed { records: VecDeque::new(), from: end, indexed: end }
    }

    /// Tracks an indexed record that ends at the physical offset `end`.
    pub fn push(&mut self, end: u64, queue: &Arc<Queue>, tags_code: i64) {
        if self.records.len() < MAX_TRACKED_RECORDS {
            self.records.push_back(TrackedRecord { end, queue: queue.clone(), tags_code });
            self.indexed = end;
        } else {
            *self = Unconfirmed::starting_at(end);
        }
    }

    fn take_up_to(&mut self, end: u64) -> Vec<TrackedRecord> {
        let count = self.records.partition_point(|record| record.end <= end);
        let taken = self.records.drain(..count).collect();
        if self.records.is_empty() {
            self.records.shrink_to(RETAINED_RECORDS);
        }
        taken
    }
}

impl Store {
    /// Lets clients read up to the physical offset `to`, capped at the log's end. [`Queue::bounds`] ends there until
    /// the next call. The offset decreases only when the log is truncated.
    ///
    /// Calls `each` without holding a lock for every newly readable record, in order, with its queue and tag hash. If
    /// the records were not tracked, calls it with `None` for each queue that has waiters.
    pub fn confirm(&self, to: u64, each: &mut dyn FnMut(&Arc<Queue>, Option<i64>)) {
        let confirmed = &self.queues.confirmed;
        let to = to.min(self.written());
        let mut unconfirmed = self.unconfirmed.lock();

        if to > unconfirmed.indexed || confirmed.get().is_none() {
            // An append may still be indexing what it has written. Under the tail lock, it has finished.
            drop(unconfirmed);
            let tail = self.tail.lock();
            unconfirmed = self.unconfirmed.lock();
            unconfirmed.indexed = tail.write;
            if confirmed.get().is_none() {
                *unconfirmed = Unconfirmed::starting_at(tail.write);
                confirmed.0.store(to.min(tail.write), Ordering::SeqCst);
            }
        }

        let to = to.min(unconfirmed.indexed);
        let before = confirmed.0.load(Ordering::SeqCst);
        assert_written("confirm", before, unconfirmed.indexed);
        if to <= before {
            return;
        }

        confirmed.0.store(to, Ordering::SeqCst);
        let all_tracked = before >= unconfirmed.from;
        let tracked = unconfirmed.take_up_to(to);
        drop(unconfirmed);

        if !all_tracked {
            let waiting = |queue: &&Arc<Queue>| queue.waiters.load(Ordering::SeqCst) > 0;
            self.queues.sorted().iter().filter(waiting).for_each(|queue| each(queue, None));
        }
        tracked.iter().for_each(|record| each(&record.queue, Some(record.tags_code)));
    }

    /// Lets clients read the whole log, as before the first call of [`Store::confirm`]. Notifies nobody.
    pub fn confirm_all(&self) {
        let _tail = self.tail.lock();
        let mut unconfirmed = self.unconfirmed.lock();
        self.queues.confirmed.clear();
        *unconfirmed = Unconfirmed::default();
    }

    /// Locks the unconfirmed records for an append; `None` while clients may read the whole log. The caller holds the tail
    /// lock.
    #[inline]
    pub(crate) fn lock_unconfirmed(&self) -> Option<MutexGuard<'_, Unconfirmed>> {
        self.queues.confirmed.get().map(|_| self.unconfirmed.lock())
    }

    /// Lowers the confirm offset to the log's new end, and forgets the records after it. The caller holds the tail lock.
    pub(crate) fn end_confirmed_at(&self, end: u64) {
        let mut unconfirmed = self.unconfirmed.lock();
        while unconfirmed.records.pop_back_if(|record| record.end > end).is_some() {}
        unconfirmed.from = unconfirmed.from.min(end);
        unconfirmed.indexed = unconfirmed.indexed.min(end);
        self.queues.confirmed.end_at(end);
    }

    /// Writes the confirm offset to its file. No sync is needed, because an older value remains valid.
    pub fn persist_confirmed(&self) {
        let _no_truncation = self.flushing.lock();
        let offset = self.queues.confirmed.get().unwrap_or(0).min(self.flushed_offset());
        if let Some(marker) = self.persisted.marker.lock().as_ref().filter(|_| offset > self.persisted.get())
        {
            // Update the offset first: a failed write may still have reached the file.
            self.persisted.offset.store(offset, Ordering::Release);
            let _ = marker.write([offset, 0]);
        }
    }

    /// Returns the highest offset known to have been confirmed, including before the store was opened.
    pub fn ever_confirmed(&self) -> u64 {
        self.queues.confirmed.get().unwrap_or(0).max(self.persisted.get())
    }

    /// Like [`Store::confirmed`], but every record before the result is also in its queue's index. Waits for an append
    /// in progress.
    pub fn readable_end(&self) -> u64 {
        self.queues.confirmed.get().unwrap_or_else(|| self.tail.lock().write)
    }

    /// Returns the physical offset up to which clients may read. This is the log's end until [`Store::confirm`] is
    /// first called.
    pub fn confirmed(&self) -> u64 {
        self.queues.confirmed.get().unwrap_or_else(|| self.written())
    }
}
