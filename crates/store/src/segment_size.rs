//! The size of segments, when the configuration names none. A new store chooses one that fits its disk, and records it
//! in `segments.json`: `{"bytes": 16777216}`. Replicas have the same bytes at the same offsets, so an empty store takes
//! the size of the log that it is going to copy.

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use serde::{Deserialize, Serialize};
use tracing::info;

use crate::config::StoreConfig;
use crate::disk::Disk;
use crate::meta_file::MetaFile;
use crate::segment::{self, Segment};
use crate::store::Store;

/// The largest size, and that of any log that states none: Apache's default.
pub const STANDARD_SEGMENT_BYTES: u64 = 1 << 30;
/// The smallest size that is chosen. It holds a record of the highest `maxMessageSize`.
const MIN_SEGMENT_BYTES: u64 = 16 << 20;
/// Only complete segments can be deleted, so one must be smaller than the distance between two thresholds of retention.
const MIN_SEGMENTS_PER_DISK: u64 = 32;

#[derive(Clone, Serialize, Deserialize)]
struct Recorded {
    bytes: u64,
}

impl Default for Recorded {
    fn default() -> Recorded {
        Recorded { bytes: STANDARD_SEGMENT_BYTES }
    }
}

/// The size of new segments.
pub(crate) struct SegmentSize {
    bytes: AtomicU64,
    /// `None` if the size is configured.
    file: Option<MetaFile<Recorded>>,
}

impl SegmentSize {
    /// Returns the configured or recorded size, or chooses one for a store without segments.
    pub fn open(disk: &dyn Disk, config: &StoreConfig, log_dir: &Path) -> io::Result<SegmentSize> {
        if config.segment_bytes > 0 {
            return Ok(SegmentSize { bytes: config.segment_bytes.into(), file: None });
        }

        let file = MetaFile::<Recorded>::load(disk, &config.dir, "segments.json")?;
        let recorded = file.current().bytes;
        check(recorded)?;
        let size = SegmentSize { bytes: recorded.into(), file: Some(file) };

        // Checksums outlive a lost segment, which recovery then restores at its former size.
        let checksums = crate::disk::list_if_exists(disk, &crate::checksums::dir(log_dir))?;
        if checksums.is_empty() && segment::list_bases(disk, log_dir)?.is_empty() {
            let disk_bytes = disk.space(log_dir)?.total.min(config.space_bytes.unwrap_or(u64::MAX));
            size.record(disk, &config.dir, decide(disk_bytes))?;
        }
        Ok(size)
    }

    #[inline]
    pub fn get(&self) -> u64 {
        self.bytes.load(Relaxed)
    }

    fn record(&self, disk: &dyn Disk, dir: &Path, bytes: u64) -> io::Result<()> {
        let file = self.file.as_ref().expect("a configured size never changes");
        file.update(disk, |recorded| io::Result::Ok(std::mem::replace(&mut recorded.bytes, bytes) != bytes))?;
        disk.sync_dir(dir)?;

        self.bytes.store(bytes, Relaxed);
        Ok(())
    }
}

impl Store {
    /// Returns the size of new segments.
    #[inline]
    pub fn segment_bytes(&self) -> u64 {
        self.segment_size.get()
    }

    /// Returns whether the size of segments is known only from `segments.json`.
    pub fn has_recorded_segment_size(&self) -> bool {
        self.segment_size.file.is_some() && self.segment_bytes() != STANDARD_SEGMENT_BYTES
    }

    /// Takes the segment size of another log. Does nothing if the size is configured or this log has data. Durable on
    /// return.
    ///
    /// # Errors
    /// The size is invalid, or the disk failed.
    pub fn adopt_segment_bytes(&self, bytes: u64) -> io::Result<()> {
        let _guard = self.maintenance.lock();
        let mut tail = self.tail.lock();
        let mut spare = self.spare.lock();
        let _no_flush = self.flushing.lock();

        // The two differ after a crash in this function.
        let is_adopted = self.segment_bytes() == bytes && tail.segment.size == bytes;
        if is_adopted || self.segment_size.file.is_none() || !self.is_empty_log() {
            return Ok(());
        }
        check(bytes)?;
        self.check_alive(&tail).map_err(io::Error::other)?;

        self.remove_segments_after(tail.segment.base)?;
        *spare = None;
        self.segment_size.record(&*self.disk, &self.config.dir, bytes)?;
        tail.segment.file.set_len(bytes)?;
        tail.segment.file.sync()?;

        tail.segment = Segment::resized(&tail.segment, bytes);
        *self.segments.write() = [tail.segment.clone()].into();
        self.assert_consistent(&tail);
        info!(bytes, "using the segment size of the log that this store copies");
        Ok(())
    }
}

fn decide(disk_bytes: u64) -> u64 {
    let largest = (disk_bytes / MIN_SEGMENTS_PER_DISK).clamp(MIN_SEGMENT_BYTES, STANDARD_SEGMENT_BYTES);
    1 << largest.ilog2()
}

fn check(bytes: u64) -> io::Result<()> {
    if (1..=STANDARD_SEGMENT_BYTES).contains(&bytes) {
        return Ok(());
    }
    let why = format!(
        "segments of {bytes} bytes are not supported; set mappedFileSizeCommitLog to their real size"
    );
    Err(io::Error::new(io::ErrorKind::InvalidData, why))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_size_follows_the_disk() {
        let in_mib = [0, 1_000, 10_240, 32_768, 1 << 20].map(|disk: u64| decide(disk << 20) >> 20);
        assert_eq!(in_mib, [16, 16, 256, 1024, 1024]);
    }
}
