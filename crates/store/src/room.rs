//! Measures the disk, and rejects the writes for which it has no room; see [`crate::limits`]. A measurement becomes
//! offsets in the log, so an append only compares two numbers, and no burst can pass a limit unnoticed.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU8, AtomicU64};

use parking_lot::Mutex;
use tracing::warn;

use crate::disk::{self, Create, Space};
use crate::limits::{self, Purpose};
use crate::log::tail::AppendError;
use crate::reserve::Reserve;
use crate::retention::RetentionPolicy;
use crate::store::Store;
use crate::{checksums, set_aside};

/// The result of the last measurement.
pub(crate) struct Room {
    /// See [`limits::Limits`].
    ends: [AtomicU64; 5],
    measure_at: AtomicU64,
    /// Where the log reaches the first threshold of retention.
    ample_end: AtomicU64,
    used_percent: AtomicU8,
    /// The size of indexes, checksums and the like.
    other_bytes: AtomicU64,
    /// The bounds of the log when sends stopped or, if that was later, when a segment was deleted.
    when_full: Mutex<Range<u64>>,
    /// Its lock also serializes measurements.
    reserve: Mutex<Reserve>,
    /// See [`Store::explain_fullness`].
    explanation: Mutex<String>,
}

impl Room {
    /// Creates a state that rejects nothing until the first measurement.
    pub fn new(reserve: Reserve) -> Room {
        Room {
            ends: [u64::MAX; 5].map(AtomicU64::new),
            measure_at: AtomicU64::new(u64::MAX),
            ample_end: AtomicU64::new(u64::MAX),
            used_percent: AtomicU8::new(0),
            other_bytes: AtomicU64::new(0),
            when_full: Mutex::new(u64::MAX..u64::MAX),
            reserve: Mutex::new(reserve),
            explanation: Mutex::default(),
        }
    }

    #[inline]
    fn end(&self, purpose: Purpose) -> u64 {
        self.ends[purpose as usize].load(Relaxed)
    }
}

impl Store {
    /// Returns whether sends are rejected because disk usage is too high.
    pub fn is_full(&self) -> bool {
        self.written() >= self.room.end(Purpose::Send)
    }

    /// Returns the last measured disk usage.
    pub fn used_percent(&self) -> u8 {
        self.room.used_percent.load(Relaxed)
    }

    /// Returns the usage that retention acts on. Sends can stop below its thresholds, if those are set very high.
    pub(crate) fn pressure_percent(&self) -> u8 {
        if self.room.end(Purpose::Send) == 0 { 100 } else { self.used_percent() }
    }

    /// Checks that the disk has room for a small write.
    ///
    /// # Errors
    /// [`AppendError::Full`].
    pub fn check_room(&self, purpose: Purpose) -> Result<(), AppendError> {
        self.check_room_at(self.written(), 0, purpose)
    }

    /// Checks that `bytes` may be written at the physical offset `at`.
    #[inline]
    pub(crate) fn check_room_at(&self, at: u64, bytes: usize, purpose: Purpose) -> Result<(), AppendError> {
        // The last send may cross its limit, so that small and large sends stop together.
        let end = if purpose == Purpose::Send { at } else { at + bytes as u64 };
        if end < self.room.end(purpose) { Ok(()) } else { Err(self.full_error()) }
    }

    #[cold]
    fn full_error(&self) -> AppendError {
        // The log can reach the limit before the next measurement.
        let is_measured = self.room.end(Purpose::Send) == 0;
        let percent = if is_measured { self.used_percent() } else { self.retention.lock().reject_percent };
        let usage = format!("{percent} percent used");
        match self.room.explanation.lock().as_str() {
            "" => AppendError::Full(usage),
            explanation => AppendError::Full(format!("{usage}; {explanation}")),
        }
    }

    /// Sets what [`AppendError::Full`] says about the cause and the remedy. It may be empty.
    pub fn explain_fullness(&self, explanation: String) {
        *self.room.explanation.lock() = explanation;
    }

    /// Returns whether disk usage would stay below all retention thresholds after adding `bytes` to the log.
    pub fn has_room(&self, bytes: u64) -> bool {
        self.written() + bytes < self.room.ample_end.load(Relaxed)
    }

    /// Returns the space that the thresholds of retention apply to. Costs one system call.
    pub fn space(&self) -> io::Result<Space> {
        self.space_with(&self.room.reserve.lock())
    }

    /// Requests a retention pass once the log's `end` has used up half of the measured room.
    #[inline]
    pub(crate) fn measure_if_due(&self, end: u64) {
        if end >= self.room.measure_at.load(Relaxed) {
            self.room.measure_at.store(u64::MAX, Relaxed);
            self.threads.request_retention();
        }
    }

    /// Measures disk usage and updates the limits. Returns `None` if the usage cannot be read.
    pub(crate) fn refresh_usage(&self) -> Option<u8> {
        self.measure().inspect_err(|e| warn!("cannot measure disk usage: {e}")).ok()
    }

    /// Releases the reserve if another program has filled the disk. Costs one system call otherwise.
    pub(crate) fn watch_reserve(&self) {
        let free = self.disk.space(&self.log_dir).map_or(u64::MAX, |space| space.free);
        let is_needed = self.room.reserve.lock().is_needed(free);
        if is_needed {
            self.refresh_usage();
        }
    }

    /// Allocates the reserve if it is missing or the disk has grown, unless that would stop sends.
    pub(crate) fn restore_reserve(&self) -> io::Result<()> {
        let mut reserve = self.room.reserve.lock();
        let space = self.space_with(&reserve)?;
        let wanted = limits::decide_reserve(space, self.segment_bytes());
        let missing = wanted.saturating_sub(reserve.bytes());

        // The size of a shared disk changes all the time.
        let is_worthwhile = missing > wanted / 8;
        let room = limits::room_below(space, self.retention.lock().reject_percent);
        let can_spare = missing < room && 2 * wanted < space.free;
        if is_worthwhile && can_spare {
            reserve.grow(&*self.disk, wanted)?;
        }
        Ok(())
    }

    fn measure(&self) -> io::Result<u8> {
        self.room.other_bytes.store(self.sum_other_files()?, Relaxed);

        let mut reserve = self.room.reserve.lock();
        // Read first, so that a concurrent append counts twice rather than not at all.
        let end = self.written();
        let mut space = self.space_with(&reserve)?;
        if reserve.is_needed(space.free) {
            reserve.release(&*self.disk)?;
            space = self.space_with(&reserve)?;
        }

        let RetentionPolicy { max_used_percent, force_percent, reject_percent, .. } = *self.retention.lock();
        let reserve_bytes = limits::decide_reserve(space, self.segment_bytes());
        let limits =
            limits::decide_limits(space, reject_percent, reserve_bytes, end, self.spent_while_full(end));
        let used = space.used_percent();

        let refused = limits.ends[Purpose::Send as usize] == 0;
        if refused != (self.room.end(Purpose::Send) == 0) {
            warn!(used_percent = used, refused, "disk usage crossed the limit for sends");
        }

        let ample_end = match limits::room_below(space, max_used_percent.min(force_percent)) {
            0 => 0,
            room => limits.ends[Purpose::Send as usize].min(end + room),
        };

        self.room.ample_end.store(ample_end, Relaxed);
        self.room.used_percent.store(used, Relaxed);
        self.room.ends.iter().zip(limits.ends).for_each(|(stored, end)| stored.store(end, Relaxed));
        self.room.measure_at.store(limits.measure_at, Relaxed);
        Ok(used)
    }

    /// Returns by how much the log has grown to `end` while sends were rejected and nothing was deleted.
    fn spent_while_full(&self, end: u64) -> u64 {
        let begin = self.begin();
        let mut when_full = self.room.when_full.lock();
        if self.room.end(Purpose::Send) > 0 || when_full.start != begin || when_full.end > end {
            *when_full = begin..end;
        }
        end - when_full.end
    }

    fn space_with(&self, reserve: &Reserve) -> io::Result<Space> {
        // Segments are sparse files, so their lengths say nothing.
        let log_bytes = self.written().saturating_sub(self.begin());
        let own_bytes = log_bytes + reserve.bytes() + self.room.other_bytes.load(Relaxed);

        let file_system = self.disk.space(&self.log_dir)?;
        Ok(limits::decide_space(file_system, self.config.space_bytes, own_bytes))
    }

    /// Adds up the files that accompany the log. There are several for each segment.
    fn sum_other_files(&self) -> io::Result<u64> {
        let checksums = checksums::dir(&self.log_dir);
        let set_aside = set_aside::dir(&self.log_dir);

        let mut bytes = 0;
        for dir in [&self.index_dir, &self.timers_dir(), &checksums, &set_aside] {
            for name in disk::list_if_exists(&*self.disk, dir)? {
                bytes += self.file_bytes(&dir.join(name));
            }
        }
        Ok(bytes)
    }

    /// Returns the size of a file. One that was removed meanwhile counts as empty.
    pub(crate) fn file_bytes(&self, path: &Path) -> u64 {
        self.disk.open(path, Create::No).and_then(|file| file.len()).unwrap_or(0)
    }
}
