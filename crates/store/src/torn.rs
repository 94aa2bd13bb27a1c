//! Removes a torn write after a crash: discards everything after the log's intact prefix, so that it can never be
//! mistaken for records.

use std::io;
use std::sync::Arc;

use tracing::{info, warn};

use crate::checksums::{self, CHUNK};
use crate::disk;
use crate::recover::RecoveryContext;
use crate::scan::ScanEnd;
use crate::segment::{self, Segment};
use crate::set_aside::{self, Kind};

/// After this many consecutive zeros, no further data is expected after the log's end.
const MAX_GAP: u64 = 1 << 20;

/// Ends the log where `scan` stopped. Removes the later segments before truncating this one, because a file is briefly
/// short during truncation and would look like a gap.
pub(crate) fn discard_torn_tail(
    context: &RecoveryContext<'_>,
    segments: &[Arc<Segment>],
    scan: &ScanEnd,
    last_time: i64,
) -> io::Result<()> {
    let [segment, later_segments @ ..] = segments else { return Ok(()) };

    // Usually a torn write, but unflushed data has no checksums to distinguish it from damage, so save a copy.
    let end = end_of_data(segments, scan.end)?;
    if end > scan.end {
        let dir = set_aside::dir(context.log);
        warn!(from = scan.end, to = end, dir = %dir.display(), "setting aside what follows the last intact record: {}", scan.reason);
        // A torn write leaves no bad sector, so what follows one may have been acknowledged.
        let kind = if scan.damaged.is_some() { Kind::Lost } else { Kind::Tail };
        set_aside::copy(context.disk, &dir, segments, scan.end..end, kind, last_time)?;
    }

    // Newest first, so that a crash in between leaves no gap.
    for later in later_segments.iter().rev() {
        remove_segment(context, later)?;
    }
    info!(base = segment.base, end = scan.end, "log ends here: {}", scan.reason);
    truncate(segment, scan.end)
}

/// Returns the physical offset after the last non-zero byte.
fn end_of_data(segments: &[Arc<Segment>], from: u64) -> io::Result<u64> {
    let mut end = from;
    let zeros = vec![0; CHUNK.min(segments[0].size) as usize];
    for segment in segments {
        let mut at = from.max(segment.base);
        while at < segment.end().min(end.max(segment.base) + MAX_GAP) {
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

/// Zeroes the segment from `end` on, so that stale bytes cannot be mistaken for records later. Needed even if `end` is
/// followed by zeros: a lost page reads as zeros, and unflushed records may follow it.
pub(crate) fn truncate(segment: &Segment, end: u64) -> io::Result<()> {
    segment.file.set_len(end - segment.base)?;
    segment.file.set_len(segment.size)?;
    segment.file.sync()
}

/// Removes a segment after the log's end: a spare, or unflushed data that follows a gap left by a power loss.
fn remove_segment(context: &RecoveryContext<'_>, segment: &Segment) -> io::Result<()> {
    disk::remove_if_exists(context.disk, &checksums::segment_path(context.log, segment.base))?;
    context.disk.remove(&segment::path(context.log, segment.base))?;
    context.disk.sync_dir(context.log)
}
