//! Reports how full the disk is and how fast the log grows. Appends do nothing for it: each pass of retention samples
//! the log's end.

use std::collections::VecDeque;
use std::io;
use std::sync::atomic::Ordering;

use protocol::bodies::disk_usage::{DiskUsage, LogMark, Volume};

use crate::checksums;
use crate::disk::Space;
use crate::index::sealed;
use crate::store::Store;

/// An hour of passes, which are 10 s apart.
const MAX_RECENT_ENDS: usize = 360;
/// Maximum number of segments in a report.
const MAX_SEGMENTS: usize = 1024;

/// Samples of the log's end, ordered by both time and offset.
#[derive(Default)]
pub(crate) struct RecentEnds(VecDeque<LogMark>);

impl Store {
    /// Returns the disk's usage and what determines its future. Blocks on disk I/O.
    pub fn disk_usage(&self, now_ms: i64) -> io::Result<DiskUsage> {
        let Space { total, free } = self.space()?;
        let volume = Volume { total_bytes: total, used_bytes: total.saturating_sub(free) };

        let sealed = self.sealed_segments(now_ms);
        let reported = sealed.chunks(sealed.len().div_ceil(MAX_SEGMENTS).max(1)).filter_map(<[_]>::last);
        let recent_ends = Vec::from(self.recent_ends.lock().0.clone());
        let policy = self.retention.lock().clone();
        // A master keeps unexpired messages only while a slave has room, and equal disks fill together.
        let deletes_unexpired = policy.deletes_unexpired;

        Ok(DiskUsage {
            now_ms,
            volumes: vec![volume],
            log_begin: self.begin(),
            log_end: self.written(),
            segment_bytes: self.segment_bytes(),
            index_bytes: sealed.last().map_or(0, |segment| self.index_bytes(segment.base)),
            oldest_ms: self.first_store_time(),
            segments: reported.map(|s| LogMark { time_ms: s.last_store_time, physical: s.end }).collect(),
            recent_ends,
            retention_ms: policy.reserved_ms,
            expiry_percent: policy.max_used_percent.min(policy.force_percent),
            early_deletion_percent: deletes_unexpired.then_some(policy.force_percent),
            rejection_percent: policy.reject_percent,
            deleted_early_ms: self.removed_early_ms(),
            archived_end: Some(self.archive_hold.load(Ordering::Relaxed)).filter(|end| *end != u64::MAX),
            is_archive_behind: false,
            is_oldest_pinned: !sealed.is_empty() && self.is_oldest_pinned(),
            is_consumed: false,
            holder: None,
        })
    }

    pub(crate) fn sample_end(&self, now_ms: i64) {
        let tail = self.tail.lock();
        let end = LogMark { time_ms: tail.last_time, physical: tail.write };
        drop(tail);

        self.recent_ends.lock().record(end, now_ms);
    }

    fn index_bytes(&self, base: u64) -> u64 {
        let files = [
            sealed::path(&self.index_dir, base),
            checksums::index_path(&self.index_dir, base),
            checksums::segment_path(&self.log_dir, base),
        ];
        files.iter().map(|path| self.file_bytes(path)).sum()
    }
}

impl RecentEnds {
    /// Adds a sample. `end` has the store time of the last record, which dates new data: a slave that copies a day of
    /// the log in a minute must not take that for the rate of sends.
    fn record(&mut self, end: LogMark, now_ms: i64) {
        let has_grown = self.0.back().is_some_and(|last| last.physical < end.physical);
        let time_ms = if has_grown { end.time_ms.min(now_ms) } else { now_ms };

        // Such copying, a truncation or a corrected clock contradicts earlier samples.
        self.0.retain(|earlier| earlier.time_ms <= time_ms && earlier.physical <= end.physical);
        if self.0.len() == MAX_RECENT_ENDS {
            self.0.pop_front();
        }
        self.0.push_back(LogMark { time_ms, ..end });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Records samples of the clock, the last store time and the log's end.
    fn recorded(samples: impl IntoIterator<Item = (i64, i64, u64)>) -> Vec<(i64, u64)> {
        let mut ends = RecentEnds::default();
        for (now_ms, time_ms, physical) in samples {
            ends.record(LogMark { time_ms, physical }, now_ms);
        }
        ends.0.iter().map(|mark| (mark.time_ms, mark.physical)).collect()
    }

    #[test]
    fn samples_stay_ordered_and_bounded() {
        assert_eq!(recorded([(50, 1, 7), (60, 1, 7), (70, 65, 9)]), [(50, 7), (60, 7), (65, 9)]);
        assert_eq!(
            recorded([(50, 0, 0), (60, 10, 5), (70, 69, 9)]),
            [(10, 5), (69, 9)],
            "a slave catches up"
        );
        assert_eq!(recorded([(50, 1, 3), (60, 59, 9), (70, 55, 5)]), [(50, 3), (70, 5)], "a truncation");
        assert_eq!(recorded((0..1000).map(|now| (now, 0, 0))).len(), MAX_RECENT_ENDS);
    }
}
