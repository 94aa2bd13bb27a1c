//! Read-only offline check of a store: verifies all records and compares them with the index files.

use std::path::Path;

use serde::Serialize;

use crate::disk::{Create, Disk};
use crate::index::sealed::IndexFile;
use crate::scan::scan;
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
    let (log, index) = (dir.join("commitlog"), dir.join("index"));
    let mut report = Report::default();
    let mut bases: Vec<u64> = disk.list(&log)?.iter().filter_map(|n| segment::base_of(n)).collect();
    bases.sort_unstable();
    for (i, base) in bases.iter().enumerate() {
        let last = i + 1 == bases.len();
        let segment = Segment::open(disk, &log, *base, Create::No)?;
        let mut records = 0;
        let end = scan(&segment, *base, |_| records += 1)?;
        let problems_before = report.problems.len();
        let state = match IndexFile::open(disk, &index, *base) {
            Ok(None) if last => "none yet".to_owned(),
            Ok(None) => {
                report
                    .problems
                    .push(format!("segment {base:020} has no index file; the next start makes it"));
                "missing".to_owned()
            }
            Ok(Some((file, rows))) => {
                let indexed: u64 = rows.iter().map(|r| r.row.count as u64).sum();
                if file.covers > segment.end() || (file.covers == end.end && indexed > records) {
                    report
                        .problems
                        .push(format!("index of {base:020} has {indexed} entries for {records} records"));
                }
                // No torn tail: what an index covers was durable, and a start does not read it again.
                if last && !end.full && file.covers > end.end {
                    let (at, why, covers) = (end.end, end.reason, file.covers);
                    report.problems.push(format!(
                        "segment {base:020} is damaged at {at} ({why}): it had records up to {covers}"
                    ));
                }
                format!("{indexed} entries up to {}", file.covers)
            }
            Err(e) => {
                report.problems.push(format!("index of {base:020}: {e}; the next start makes it anew"));
                "damaged".to_owned()
            }
        };
        let durable = segment.base + segment.checksums.durable_end()?;
        if last && !end.full && end.end < durable && report.problems.len() == problems_before {
            let (at, why) = (end.end, end.reason);
            report.problems.push(format!(
                "segment {base:020} is damaged at {at} ({why}): it had records up to {durable}"
            ));
        }
        if !last && !end.full {
            let why = end.reason;
            report
                .problems
                .push(format!("segment {base:020} ends at {} ({why}), but the log goes on", end.end));
        }
        report.segments.push(SegmentReport {
            base: *base,
            records,
            end: end.end,
            ends_with: end.reason.to_owned(),
            index: state,
        });
    }
    Ok(report)
}
