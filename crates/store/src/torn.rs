//! The end of the log after a crash: what is not an intact prefix goes, so that it can never be taken for data.

use std::io;
use std::sync::Arc;

use tracing::{info, warn};

use crate::checksums::{self, CHUNK};
use crate::disk;
use crate::recover::Folders;
use crate::scan::ScanEnd;
use crate::segment::{self, Segment};
use crate::set_aside::{self, Kind};

/// Zeros after which nothing more is expected behind the log's end.
const LONGEST_GAP: u64 = 1 << 20;

/// Makes the end of an intact prefix the end of the log: segments behind it go, then the bytes behind it. In this
/// order, because a file that is being cut is shorter than the distance to the next one.
pub(crate) fn end_here(
    at: &Folders<'_>,
    segments: &[Arc<Segment>],
    scan: &ScanEnd,
    last_time: i64,
) -> io::Result<()> {
    let [segment, behind @ ..] = segments else { return Ok(()) };
    // Usually a torn write. But nothing has told it from damage, if it was not flushed yet.
    let end = end_of_data(segments, scan.end)?;
    if end > scan.end {
        let dir = set_aside::dir(at.log);
        warn!(from = scan.end, to = end, dir = %dir.display(), "setting aside what follows the last intact record: {}", scan.reason);
        // A torn write leaves no bad sector, so what follows one may have been acknowledged.
        let kind = if scan.damaged.is_some() { Kind::Lost } else { Kind::Tail };
        set_aside::copy(at.disk, &dir, segments, scan.end..end, (kind, last_time))?;
    }
    // From the back, so that a crash in between leaves no hole.
    for later in behind.iter().rev() {
        drop_behind(at, later)?;
    }
    info!(base = segment.base, end = scan.end, "log ends here: {}", scan.reason);
    cut(segment, scan.end)
}

/// Returns the physical offset behind the last byte that is not zero.
fn end_of_data(segments: &[Arc<Segment>], from: u64) -> io::Result<u64> {
    let (mut end, zeros) = (from, vec![0; CHUNK.min(segments[0].size) as usize]);
    for segment in segments {
        let mut at = from.max(segment.base);
        while at < segment.end().min(end.max(segment.base) + LONGEST_GAP) {
            let mut bytes = vec![0; zeros.len().min((segment.end() - at) as usize)];
            match segment.file.read_at(&mut bytes, at - segment.base) {
                Err(e) if disk::is_bad_sector(&e) => bytes.fill(u8::MAX),
                read => _ = read?,
            }
            if bytes != zeros[..bytes.len()] {
                end = at + bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last as u64 + 1);
            }
            at += bytes.len() as u64;
        }
    }
    Ok(end)
}

/// Makes everything behind the end zeros, so that nothing stale can be taken for data later. Always: a page that was
/// lost reads as zeros, and behind it may stand records that were never promised.
pub(crate) fn cut(segment: &Segment, end: u64) -> io::Result<()> {
    segment.file.set_len(end - segment.base)?;
    reserve(segment, segment.size)?;
    segment.file.sync()
}

/// Makes a file as long as its segment. On a full disk without reserving the space, so that reads go on; then a
/// write that finds none is refused.
pub(crate) fn reserve(segment: &Segment, size: u64) -> io::Result<()> {
    match segment.file.allocate(size) {
        Err(e) if matches!(e.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) => {
            warn!(base = segment.base, "space of the last segment is not reserved: {e}");
            segment.file.set_len(size)
        }
        other => other,
    }
}

/// A segment behind the log's end: a spare, or, after power loss, data behind a hole, which nobody was promised.
fn drop_behind(at: &Folders<'_>, segment: &Segment) -> io::Result<()> {
    disk::remove_if_there(at.disk, &checksums::of_segment(at.log, segment.base))?;
    at.disk.remove(&segment::path(at.log, segment.base))?;
    at.disk.sync_dir(at.log)
}
