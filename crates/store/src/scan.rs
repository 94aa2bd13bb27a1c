//! Sequential scan of a segment: visits its intact records and reports why they end.

use std::io;
use std::ops::Range;

use protocol::message::{self, MAGIC_V1, MAGIC_V2, Record};

use crate::checksums::{BLOCK, CHUNK};
use crate::index::checksum::RecordChecksum;
use crate::item::{Item, parse_item};
use crate::segment::Segment;

/// Where a scan ended.
#[derive(Debug)]
pub(crate) struct ScanEnd {
    /// Physical offset after the last intact record.
    pub end: u64,
    /// Whether the segment is complete, so that the log continues in the next one.
    pub is_full: bool,
    /// Why the scan stopped.
    pub reason: &'static str,
    /// The blocks with a checksum mismatch, if they stopped the scan.
    pub damaged: Option<Range<u64>>,
}

const EVICTION_BYTES: u64 = 8 << 20;

/// Visits the intact records of a segment from a physical offset on. Accepts any record size that fits the segment,
/// because the configured limit may have been higher when the record was stored.
pub(crate) fn scan(segment: &Segment, from: u64, each: impl FnMut(&Record<'_>)) -> io::Result<ScanEnd> {
    scan_until(segment, from, u64::MAX, each)
}

/// Visits the intact records of a segment that start in `from..until`.
pub(crate) fn scan_until(
    segment: &Segment,
    from: u64,
    until: u64,
    mut each: impl FnMut(&Record<'_>),
) -> io::Result<ScanEnd> {
    scan_verified(segment, from..until, |record, _| each(record))
}

/// Scans like [`scan`], and passes each record's checksum for the index. A record has none unless the block checksums
/// verify all of it: the checksum of a damaged record would still be wrong after its repair.
pub(crate) fn scan_for_index(
    segment: &Segment,
    from: u64,
    mut each: impl FnMut(&Record<'_>, Option<RecordChecksum>),
) -> io::Result<ScanEnd> {
    scan_verified(segment, from..u64::MAX, |record, verified| {
        each(record, verified.and_then(RecordChecksum::of))
    })
}

/// Visits the intact records that start in `starts`, each with its bytes if block checksums cover them.
fn scan_verified(
    segment: &Segment,
    starts: Range<u64>,
    mut each: impl FnMut(&Record<'_>, Option<&[u8]>),
) -> io::Result<ScanEnd> {
    let Range { start: from, end: until } = starts;
    let ended = |end, is_full, reason| Ok(ScanEnd { end, is_full, reason, damaged: None });
    let mut at = from;
    let mut wanted = 0;
    let mut window = Vec::new();

    // Evict data that had to be read from disk, so that the next reads reuse its pages. Allocating new pages can cost
    // more than the scan itself.
    let is_cold = segment.is_cold(from);
    let mut evicted = from - segment.base;

    loop {
        if is_cold && at - segment.base >= evicted + 2 * EVICTION_BYTES {
            segment.file.evict(evicted, EVICTION_BYTES);
            evicted += EVICTION_BYTES;
        }

        let end = (at + CHUNK.min(until - at).max(BLOCK).max(wanted)).min(segment.end());
        window.clear();
        let span = segment.read_blocks(at..end, true, &mut window)?;
        // The last block with a checksum may be covered only up to `at`.
        let damaged = span.damaged.into_iter().find(|blocks| blocks.end > at);
        let usable = damaged.as_ref().map_or(span.end, |damaged| damaged.start.min(span.end)).clamp(at, end);
        let mut rest = &window[span.skip..][..(usable - at) as usize];

        wanted = loop {
            if at >= until {
                return ended(at, false, "limit of the scan");
            }
            if segment.end() - at < message::BLANK_HEAD as u64 {
                return ended(at, true, "end of segment");
            }
            match parse_item(rest, at, segment.size as usize) {
                Item::Record(r) => {
                    at += r.total_size as u64;
                    each(&r, (at <= span.covered).then_some(&rest[..r.total_size]));
                    rest = &rest[r.total_size..];
                }
                Item::Blank(size) if at + size as u64 == segment.end() => return ended(at, true, "blank"),
                Item::Blank(_) => return ended(at, false, "blank of a wrong size"),
                Item::Invalid(why) => return ended(at, false, why),
                Item::NeedMore(wanted) if wanted as u64 > segment.end() - at => {
                    return ended(at, false, "record beyond the segment");
                }
                Item::NeedMore(_) if damaged.is_some() => {
                    return Ok(ScanEnd { end: at, is_full: false, reason: "block checksum", damaged });
                }
                Item::NeedMore(_) if usable < end => return ended(at, false, "end of the file"),
                Item::NeedMore(wanted) => break wanted as u64,
            }
        };
    }
}

/// Searches past the offset `from` where a scan stopped. Returns the start of the next intact record before `until`, if
/// any, and the blocks up to there that need repair.
pub(crate) fn skip_damage(
    segment: &Segment,
    from: u64,
    until: u64,
) -> io::Result<(Option<u64>, Vec<Range<u64>>)> {
    // A record is recognized by its magic and its own physical offset.
    const HEAD: u64 = 36;
    let is_head = |head: &[u8], at: u64| {
        [MAGIC_V1, MAGIC_V2].iter().any(|magic| head[4..8] == magic.to_be_bytes())
            && head[28..36] == at.to_be_bytes()
    };

    let mut damaged = Vec::new();
    let mut window = Vec::new();
    let mut next = None;
    let mut start = from;
    while start < until && next.is_none() {
        let end = (start + CHUNK).min(until);
        let read_end = (end + HEAD).min(segment.end());
        window.clear();
        let span = segment.read_blocks(start..read_end, true, &mut window)?;

        let mut at = start.max(from + 1);
        while at < end && at + HEAD <= read_end && next.is_none() {
            if let Some(blocks) = span.damaged.iter().find(|blocks| blocks.contains(&at)) {
                at = blocks.end;
                continue;
            }
            let head = &window[span.skip + (at - start) as usize..];
            next = (is_head(head, at) && scan_until(segment, at, at + 1, |_| ())?.end > at).then_some(at);
            at += 1;
        }

        damaged.extend(span.damaged.into_iter().filter(|blocks| blocks.start < next.unwrap_or(end)));
        start = end;
    }

    if damaged.is_empty() {
        // Without checksums, the damage could be anywhere in the range.
        damaged.push(segment.blocks_of(from..next.unwrap_or(until)));
    }
    Ok((next, damaged))
}
