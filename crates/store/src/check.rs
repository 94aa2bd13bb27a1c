//! Read-only offline check of a store: verifies all records and compares them with the index files.

use std::path::Path;

use serde::Serialize;

use crate::disk::{Create, Disk};
use crate::index::sealed::IndexFile;
use crate::scan::{ScanEnd, scan};
use crate::segment::{self, Segment};

/// Result of a store check.
#[derive(Debug, Default, Serialize, PartialEq, Eq)]
pub struct Report {
    /// One entry per segment.
    pub segments: Vec<SegmentReport>,
    /// Empty for a healthy store. An unsealed last segment is not a problem.
    pub problems: Vec<String>,
}

/// Result of checking one segment.
#[derive(Debug, Serialize, PartialEq, Eq)]
pub struct SegmentReport {
    /// Physical offset of its first byte.
    pub base: u64,
    /// Number of intact records.
    pub records: u64,
    /// Physical offset after the last intact record.
    pub end: u64,
    /// Description of the data at `end`.
    pub ends_with: String,
    /// State of its index file.
    pub index: String,
}

/// Reads every record and every index file of a store that is not open.
pub fn check(disk: &dyn Disk, dir: &Path) -> std::io::Result<Report> {
    let log = dir.join("commitlog");
    let index = dir.join("index");
    let mut segments = Vec::new();
    let mut problems = Vec::new();

    let mut bases = segment::list_bases(disk, &log)?;
    if let [.., active, last] = bases[..]
        && is_spare(disk, &log, active, last)?
    {
        bases.pop();
    }

    for (i, base) in bases.iter().enumerate() {
        let last = i + 1 == bases.len();
        let segment = Segment::open(disk, &log, *base, Create::No)?;
        let mut records = 0;
        let end = scan(&segment, *base, |_| records += 1)?;

        let problems_before = problems.len();
        let state = check_index(
            disk,
            &index,
            &Scanned { segment: &segment, end: &end, records, last },
            &mut problems,
        );

        let durable = segment.base + segment.checksums.durable_end()?;
        if last && !end.is_full && end.end < durable && problems.len() == problems_before {
            problems.push(damaged_before(*base, &end, durable));
        }
        if !last && !end.is_full {
            let why = end.reason;
            problems.push(format!(
                "segment {base:020} ends at {} ({why}), but it is not the last segment",
                end.end
            ));
        }

        segments.push(SegmentReport {
            base: *base,
            records,
            end: end.end,
            ends_with: end.reason.to_owned(),
            index: state,
        });
    }

    Ok(Report { segments, problems })
}

/// What a scan found in a segment.
struct Scanned<'a> {
    segment: &'a Segment,
    end: &'a ScanEnd,
    records: u64,
    /// Whether the log ends in this segment.
    last: bool,
}

/// Compares a segment's index file with its records, and returns the state of that file.
fn check_index(disk: &dyn Disk, dir: &Path, scanned: &Scanned<'_>, problems: &mut Vec<String>) -> String {
    let Scanned { segment, end, records, last } = *scanned;
    let base = segment.base;

    match IndexFile::open(disk, dir, base) {
        Ok(None) if last => "none yet".to_owned(),
        Ok(None) => {
            problems.push(format!("segment {base:020} has no index file; the next start creates it"));
            "missing".to_owned()
        }
        Ok(Some((file, rows))) => {
            let indexed: u64 = rows.iter().map(|r| r.row.count as u64).sum();
            if file.covers > segment.end() || (file.covers == end.end && indexed > records) {
                problems.push(format!("index of {base:020} has {indexed} entries for {records} records"));
            }
            // This is not a torn write: indexed data was durable, and recovery does not scan it again.
            if last && !end.is_full && file.covers > end.end {
                problems.push(damaged_before(base, end, file.covers));
            }
            format!("{indexed} entries up to {}", file.covers)
        }
        Err(e) => {
            problems.push(format!("index of {base:020}: {e}; the next start rebuilds it"));
            "damaged".to_owned()
        }
    }
}

fn damaged_before(base: u64, scan: &ScanEnd, limit: u64) -> String {
    let ScanEnd { end, reason, .. } = scan;
    format!("segment {base:020} is damaged at {end} ({reason}): it had records up to {limit}")
}

/// Returns whether the last segment was only created in advance: nothing was written to it, and the one before it has room.
fn is_spare(disk: &dyn Disk, log: &Path, before: u64, last: u64) -> std::io::Result<bool> {
    let spare = Segment::open(disk, log, last, Create::No)?;
    let is_empty = spare.checksums.durable_end()? == 0 && scan(&spare, last, |_| ())?.end == last;
    Ok(is_empty && !scan(&*Segment::open(disk, log, before, Create::No)?, before, |_| ())?.is_full)
}
