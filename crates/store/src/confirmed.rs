//! Up to where clients may read, where a record counts only once enough members have it. Until somebody confirms, that is
//! all there is, and costs nothing. The offset is also kept in the file `confirmed`, a [`Marker`], so that a replica knows
//! after a restart which part of its log no master may lack.

use std::collections::VecDeque;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use crate::disk::Disk;
use crate::disk::marker::Marker;
use crate::index::queue::Queue;
use crate::store::Store;

/// Records that are listed at most; of more than that only the queues are known for which somebody waits.
const MOST_LISTED: usize = 1 << 18;

/// The confirmed offset, which all queues of a store share.
pub(crate) struct Confirmed(AtomicU64);

/// Clients may read everything.
const ALL: u64 = u64::MAX;

impl Default for Confirmed {
    fn default() -> Confirmed {
        Confirmed(AtomicU64::new(ALL))
    }
}

impl Confirmed {
    /// Returns the offset; `None` while clients may read everything.
    pub fn get(&self) -> Option<u64> {
        // As the counts of who waits: either they see the offset, or whoever moves it sees them.
        Some(self.0.load(Ordering::SeqCst)).filter(|at| *at != ALL)
    }

    /// Goes back with a log that ends earlier.
    pub fn end_at(&self, end: u64) {
        if let Some(at) = self.get() {
            self.0.store(at.min(end), Ordering::SeqCst);
        }
    }
}

/// The confirmed offset as it is in its file. It never exceeds what is durable.
pub(crate) struct Persisted {
    /// `None` if it could not be created, on a full disk.
    marker: Mutex<Option<Marker>>,
    offset: AtomicU64,
}

impl Persisted {
    pub fn load(disk: &dyn Disk, dir: &Path) -> Persisted {
        let (marker, numbers) = Marker::open(disk, &dir.join("confirmed")).ok().unzip();
        Persisted { marker: Mutex::new(marker), offset: numbers.flatten().unwrap_or_default()[0].into() }
    }

    pub fn get(&self) -> u64 {
        self.offset.load(Ordering::Acquire)
    }

    /// Goes back with a log that is to end earlier. Durable on return.
    pub fn end_at(&self, end: u64) -> io::Result<()> {
        if let Some(marker) = self.marker.lock().as_ref().filter(|_| self.get() > end) {
            marker.write([end, 0]).and_then(|()| marker.sync())?;
            self.offset.store(end, Ordering::Release);
        }
        Ok(())
    }
}

/// What is written and not confirmed, in the order of the log.
pub(crate) struct Unconfirmed {
    records: VecDeque<Listed>,
    /// Records that end here or before are not listed.
    from: u64,
}

struct Listed {
    end: u64,
    queue: Arc<Queue>,
    tags_code: i64,
}

impl Unconfirmed {
    fn behind(end: u64) -> Unconfirmed {
        Unconfirmed { records: VecDeque::new(), from: end }
    }

    /// Adds a record that can be read, by its end.
    pub fn push(&mut self, end: u64, queue: &Arc<Queue>, tags_code: i64) {
        if self.records.len() < MOST_LISTED {
            self.records.push_back(Listed { end, queue: queue.clone(), tags_code });
        } else {
            *self = Unconfirmed::behind(end);
        }
    }

    /// Forgets what stood behind an offset.
    pub fn cut(mut self, to: u64) -> Unconfirmed {
        while self.records.pop_back_if(|record| record.end > to).is_some() {}
        Unconfirmed { from: self.from.min(to), ..self }
    }

    fn take_up_to(&mut self, end: u64) -> VecDeque<Listed> {
        let behind = self.records.split_off(self.records.partition_point(|record| record.end <= end));
        std::mem::replace(&mut self.records, behind)
    }
}

impl Store {
    /// Lets clients read up to a physical offset, at most to the log's end, and no further before the next call:
    /// [`Queue::bounds`] end there. The offset never goes back but with the log.
    ///
    /// `each` is called for what they may read now and could not before, holding no lock: in order with the queue of every
    /// record and the hash of its tags; or, where that is not known, with each queue for which somebody waits and `None`.
    pub fn confirm(&self, to: u64, each: &mut dyn FnMut(&Arc<Queue>, Option<i64>)) {
        let confirmed = &self.queues.confirmed;
        // With the lock, what is written can be found.
        let mut tail = self.tail.lock();
        let (to, end) = (to.min(tail.write), tail.write);
        let Some(before) = confirmed.get() else {
            tail.unconfirmed = Some(Unconfirmed::behind(end));
            confirmed.0.store(to, Ordering::SeqCst);
            return;
        };
        let Some(unconfirmed) = tail.unconfirmed.as_mut().filter(|_| before < to) else { return };
        confirmed.0.store(to, Ordering::SeqCst);
        let are_listed = before >= unconfirmed.from;
        let listed = unconfirmed.take_up_to(to);
        drop(tail);
        if !are_listed {
            let waiting = |queue: &&Arc<Queue>| queue.waiters.load(Ordering::SeqCst) > 0;
            self.queues.sorted().iter().filter(waiting).for_each(|queue| each(queue, None));
        }
        listed.iter().for_each(|record| each(&record.queue, Some(record.tags_code)));
    }

    /// Writes the confirmed offset to its file, without a sync: an earlier one is still true.
    pub fn persist_confirmed(&self) {
        let _no_cut = self.flushing.lock();
        let offset = self.queues.confirmed.get().unwrap_or(0).min(self.flushed_offset());
        if let Some(marker) = self.persisted.marker.lock().as_ref().filter(|_| offset > self.persisted.get())
        {
            // First: a write that fails may have reached the file.
            self.persisted.offset.store(offset, Ordering::Release);
            let _ = marker.write([offset, 0]);
        }
    }

    /// Returns the highest offset that is known to have been confirmed, also before the store was opened.
    pub fn ever_confirmed(&self) -> u64 {
        self.queues.confirmed.get().unwrap_or(0).max(self.persisted.get())
    }

    /// Returns the physical offset up to which clients may read: the log's end until somebody confirms.
    pub fn confirmed(&self) -> u64 {
        self.queues.confirmed.get().unwrap_or_else(|| self.written())
    }
}
