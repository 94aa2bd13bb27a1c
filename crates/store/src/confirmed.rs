//! The confirm offset: clients may read only records that enough members have. Until [`Store::confirm`] is first
//! called, the whole log is readable and nothing is tracked. The offset is persisted in the [`Marker`] file
//! `confirmed`, so that after a restart a replica knows which part of its log every master must have.

use std::collections::VecDeque;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use crate::disk::Disk;
use crate::disk::marker::Marker;
use crate::index::queue::Queue;
use crate::invariants::assert_written;
use crate::store::Store;

/// Maximum number of tracked unconfirmed records. Beyond it, a confirmation notifies every queue that has waiters.
const MAX_TRACKED_RECORDS: usize = 1 << 18;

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
pub(crate) struct Unconfirmed {
    records: VecDeque<TrackedRecord>,
    /// Records that end at or before this offset are not tracked.
    from: u64,
}

struct TrackedRecord {
    end: u64,
    queue: Arc<Queue>,
    tags_code: i64,
}

impl Unconfirmed {
    fn starting_at(end: u64) -> Unconfirmed {
        Unconfirmed { records: VecDeque::new(), from: end }
    }

    /// Tracks a record that ends at the physical offset `end`.
    pub fn push(&mut self, end: u64, queue: &Arc<Queue>, tags_code: i64) {
        if self.records.len() < MAX_TRACKED_RECORDS {
            self.records.push_back(TrackedRecord { end, queue: queue.clone(), tags_code });
        } else {
            *self = Unconfirmed::starting_at(end);
        }
    }

    /// Drops the records that end after `to`.
    pub fn truncate(mut self, to: u64) -> Unconfirmed {
        while self.records.pop_back_if(|record| record.end > to).is_some() {}
        Unconfirmed { from: self.from.min(to), ..self }
    }

    fn take_up_to(&mut self, end: u64) -> VecDeque<TrackedRecord> {
        let rest = self.records.split_off(self.records.partition_point(|record| record.end <= end));
        std::mem::replace(&mut self.records, rest)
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
        // Under this lock, every written record is also indexed.
        let mut tail = self.tail.lock();
        let to = to.min(tail.write);
        let end = tail.write;
        let Some(before) = confirmed.get() else {
            tail.unconfirmed = Some(Unconfirmed::starting_at(end));
            confirmed.0.store(to, Ordering::SeqCst);
            return;
        };
        assert_written("confirm", before, end);

        let Some(unconfirmed) = tail.unconfirmed.as_mut().filter(|_| before < to) else { return };
        confirmed.0.store(to, Ordering::SeqCst);
        let all_tracked = before >= unconfirmed.from;
        let tracked = unconfirmed.take_up_to(to);
        drop(tail);

        if !all_tracked {
            let waiting = |queue: &&Arc<Queue>| queue.waiters.load(Ordering::SeqCst) > 0;
            self.queues.sorted().iter().filter(waiting).for_each(|queue| each(queue, None));
        }
        tracked.iter().for_each(|record| each(&record.queue, Some(record.tags_code)));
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
