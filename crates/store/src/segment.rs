//! One fixed-size file of the commit log, named after the physical offset of its first byte; see "Segments" in
//! docs/internals/protocol.md.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

use crate::checksums::{self, BLOCK, Checksums, Span};
use crate::disk::{Create, Disk, File};

/// A segment of the log.
pub(crate) struct Segment {
    /// Physical offset of its first byte.
    pub base: u64,
    /// Capacity in bytes.
    pub size: u64,
    pub file: Arc<dyn File>,
    /// Block checksums. Their positions are relative to `base`.
    pub checksums: Arc<Checksums>,

    /// The latest store time of its records, in ms since the Unix epoch.
    last_store_time: AtomicI64,
    /// Bytes from its start that have been synced.
    synced: AtomicU64,
}

impl Segment {
    /// Creates a segment file. It is sparse, so that disk usage grows with the log and not by whole segments. Its length
    /// is made durable before its name can be. The caller syncs the directory.
    pub fn create(disk: &dyn Disk, dir: &Path, base: u64, size: u64) -> io::Result<Arc<Segment>> {
        let path = path(dir, base);
        let file = disk.open(&path, Create::Fresh)?;
        let extended = file.set_len(size).and_then(|()| file.sync());
        extended.and_then(|()| Segment::from_file(disk, dir, base, file, Create::Fresh)).inspect_err(|_| {
            // The next start would take a short file for a truncated segment.
            let _ = disk.remove(&path);
        })
    }

    /// Opens a segment file. `checksums` controls whether its checksum file is created.
    pub fn open(disk: &dyn Disk, dir: &Path, base: u64, checksums: Create) -> io::Result<Arc<Segment>> {
        Segment::from_file(disk, dir, base, disk.open(&path(dir, base), Create::No)?, checksums)
    }

    /// Builds a segment from an open file. `checksums` controls whether its checksum file is created.
    pub fn from_file(
        disk: &dyn Disk,
        dir: &Path,
        base: u64,
        file: Arc<dyn File>,
        checksums: Create,
    ) -> io::Result<Arc<Segment>> {
        let checksums = Checksums::open(disk, &checksums::segment_path(dir, base), base, checksums)?;
        Ok(Segment::new(base, file.len()?, file, Arc::new(checksums)))
    }

    /// Returns the same segment with another size.
    pub fn resized(other: &Segment, size: u64) -> Arc<Segment> {
        Segment::new(other.base, size, other.file.clone(), other.checksums.clone())
    }

    fn new(base: u64, size: u64, file: Arc<dyn File>, checksums: Arc<Checksums>) -> Arc<Segment> {
        Arc::new(Segment {
            base,
            size,
            file,
            checksums,
            last_store_time: AtomicI64::new(0),
            synced: AtomicU64::new(0),
        })
    }

    /// Returns the physical offset after its last byte.
    pub fn end(&self) -> u64 {
        self.base + self.size
    }

    /// Reads and verifies blocks like [`Checksums::read`], with physical offsets instead of file positions.
    pub fn read_blocks(&self, range: Range<u64>, wait: bool, out: &mut Vec<u8>) -> io::Result<Span> {
        let base = self.base;
        let mut span = self.checksums.read(&*self.file, range.start - base..range.end - base, wait, out)?;
        span.damaged.iter_mut().for_each(|blocks| *blocks = base + blocks.start..base + blocks.end);
        Ok(Span { end: base + span.end, covered: base + span.covered, ..span })
    }

    /// Widens a range to whole blocks.
    pub fn blocks_of(&self, range: Range<u64>) -> Range<u64> {
        let end = self.base + (range.end - self.base).next_multiple_of(BLOCK);
        range.start - (range.start - self.base) % BLOCK..end.min(self.end())
    }

    /// Returns whether a read at a physical offset would block on disk I/O.
    pub fn is_cold(&self, at: u64) -> bool {
        self.file.is_cold(at - self.base)
    }

    /// Returns the physical offset up to which the checksums prove that the segment was durable.
    pub fn durable_end(&self) -> io::Result<u64> {
        Ok(self.base + self.checksums.durable_end()?.min(self.size))
    }

    pub fn last_store_time(&self) -> i64 {
        self.last_store_time.load(Ordering::Relaxed)
    }

    /// Records a store time, keeping the maximum, so that a record from a slow clock does not make its neighbours
    /// expire early. The caller holds the tail lock.
    pub fn record_store_time(&self, ms: i64) {
        self.set_last_store_time(ms.max(self.last_store_time()));
    }

    pub fn set_last_store_time(&self, ms: i64) {
        self.last_store_time.store(ms, Ordering::Relaxed);
    }

    /// Resets the synced position after a truncation, because new data may replace synced bytes.
    pub fn reset_synced(&self) {
        self.synced.store(0, Ordering::Release);
    }

    /// Syncs the segment, unless it is already durable up to the physical offset `end`.
    pub fn sync_to(&self, end: u64) -> io::Result<()> {
        let wanted = end.min(self.end()) - self.base;
        if self.synced.load(Ordering::Acquire) >= wanted {
            return Ok(());
        }

        self.checksums.store_after(|| self.file.sync())?;
        self.synced.fetch_max(wanted, Ordering::Release);
        Ok(())
    }
}

/// Returns the path of a segment's file.
pub(crate) fn path(dir: &Path, base: u64) -> PathBuf {
    dir.join(format!("{base:020}"))
}

/// Returns the base offsets of the segments in a directory, in ascending order.
pub(crate) fn list_bases(disk: &dyn Disk, dir: &Path) -> io::Result<Vec<u64>> {
    let mut bases: Vec<u64> = disk.list(dir)?.iter().filter_map(|name| parse_base(name)).collect();
    bases.sort_unstable();
    Ok(bases)
}

/// Parses the base offset from a segment's file name; `None` for other files.
pub(crate) fn parse_base(name: &str) -> Option<u64> {
    (name.len() == 20).then(|| name.parse().ok())?
}
