//! Saves raw copies of data truncated from the log, as `set-aside/<kind>-<time>-<physical offset>`. `time` is the store
//! time of the log's last record. The copies expire like segments.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tracing::warn;

use crate::checksums::CHUNK;
use crate::disk::{self, Create, Disk};
use crate::segment::Segment;
use crate::store::Store;

/// Maximum number of [`Kind::Tail`] copies.
const MAX_TAILS: usize = 16;
/// Maximum size of a [`Kind::Tail`] copy.
const MAX_TAIL_BYTES: u64 = 64 << 20;

/// How important a truncated range is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// The data was never confirmed, or another replica has it. Copied on a best-effort basis, up to a size limit.
    Tail,
    /// The data may be the only copy of acknowledged messages. Copied completely and durably.
    Lost,
}

impl Kind {
    fn prefix(self) -> &'static str {
        match self {
            Kind::Tail => "tail-",
            Kind::Lost => "lost-",
        }
    }
}

/// Returns the set-aside directory, given the segment directory.
pub(crate) fn dir(log_dir: &Path) -> PathBuf {
    log_dir.with_file_name("set-aside")
}

/// Copies a range of `segments` and returns the number of bytes copied. A failure is an error only for [`Kind::Lost`].
pub(crate) fn copy(
    disk: &dyn Disk,
    dir: &Path,
    segments: &[Arc<Segment>],
    mut range: Range<u64>,
    kind: Kind,
    time: i64,
) -> io::Result<u64> {
    if kind == Kind::Tail {
        range.end = range.end.min(range.start + MAX_TAIL_BYTES);
    }
    let path = dir.join(format!("{}{:013}-{:020}", kind.prefix(), time.max(0), range.start));

    let write = || {
        disk.create_dir_all(dir)?;
        let file = disk.open(&path, Create::Fresh)?;
        for segment in segments {
            let end = range.end.min(segment.end());
            for at in (range.start.max(segment.base)..end).step_by(CHUNK as usize) {
                let mut bytes = Vec::new();
                // Copy damaged blocks unchanged, and unreadable ones as zeros.
                let span = segment.read_blocks(at..end.min(at + CHUNK), true, &mut bytes)?;
                file.write_at(&bytes[span.skip..][..(end - at).min(CHUNK) as usize], at - range.start)?;
            }
        }

        if kind == Kind::Lost {
            return file.sync().and_then(|()| disk.sync_dir(dir));
        }
        let tails = names(disk, dir, Kind::Tail)?;
        tails.iter().rev().skip(MAX_TAILS).try_for_each(|name| disk.remove(&dir.join(name)))
    };
    let Err(e) = write() else { return Ok(range.end - range.start) };

    // Free the space of the partial copy.
    let _ = disk.remove(&path);
    let why = format!("set {} bytes of the log aside in {}: {e}", range.end - range.start, path.display());
    match kind {
        Kind::Tail => warn!("{why}"),
        Kind::Lost => return Err(io::Error::new(e.kind(), why)),
    }
    Ok(0)
}

/// Returns the names of the copies of a kind, oldest first.
fn names(disk: &dyn Disk, dir: &Path, kind: Kind) -> io::Result<Vec<String>> {
    let mut names = disk::list_if_exists(disk, dir)?;
    names.retain(|name| name.starts_with(kind.prefix()));
    names.sort_unstable();
    Ok(names)
}

impl Store {
    /// Copies the log from a physical offset to its end, before that is truncated.
    ///
    /// # Errors
    /// A [`Kind::Lost`] copy failed. The caller must not truncate the log.
    pub fn set_aside(&self, from: u64, kind: Kind) -> io::Result<()> {
        let range = from.max(self.begin())..self.written();
        if !range.is_empty() {
            let segments = self.segments_of(&range);
            let time = self.last_store_time();
            let bytes = copy(&*self.disk, &dir(&self.log_dir), &segments, range, kind, time)?;
            self.set_aside_bytes.fetch_add(bytes, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Returns the bytes that [`Store::set_aside`] has copied since the store was opened.
    pub fn set_aside_bytes(&self) -> u64 {
        self.set_aside_bytes.load(Ordering::Relaxed)
    }

    /// Returns the paths of the [`Kind::Lost`] copies. Blocks on disk I/O.
    pub fn lost_copies(&self) -> Vec<PathBuf> {
        let dir = dir(&self.log_dir);
        names(&*self.disk, &dir, Kind::Lost).unwrap_or_default().iter().map(|name| dir.join(name)).collect()
    }

    /// Removes the copies that are older than a store time; when space is short, also all of kind [`Kind::Tail`].
    /// Returns whether there were any.
    pub(crate) fn expire_set_aside(&self, before_ms: i64, is_short_of_space: bool) -> io::Result<bool> {
        let mut has_removed = false;
        let dir = dir(&self.log_dir);
        for kind in [Kind::Tail, Kind::Lost] {
            for name in names(&*self.disk, &dir, kind)? {
                let time = name.split('-').nth(1).and_then(|time| time.parse::<i64>().ok());
                if time.is_some_and(|time| time < before_ms) || (kind == Kind::Tail && is_short_of_space) {
                    self.disk.remove(&dir.join(name))?;
                    has_removed = true;
                }
            }
        }
        Ok(has_removed)
    }
}
