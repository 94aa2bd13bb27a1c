//! Forecasts when a disk reaches the thresholds of retention, if sends continue at their recent rate and other files
//! keep their size. It follows the store: space is freed in whole segments. Does no I/O.

use protocol::bodies::disk_usage::{DiskUsage, LogMark, Volume};
use serde::Serialize;

use super::Note;

const HOUR_MS: i64 = 3_600_000;
/// The higher of the rates in these periods counts, so that neither a quiet hour nor a pause hides a burst.
const PERIODS_MS: [i64; 2] = [5 * 60_000, HOUR_MS];
/// A shorter period gives no rate.
const MIN_PERIOD_MS: i64 = 10_000;
/// Steps in which a forecast fills an empty volume. With more segments than that, a step has several.
const STEPS_PER_VOLUME: u32 = 4096;

/// The future of a disk. `None` means unknown.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Forecast {
    /// With indexes.
    pub written_bytes_per_hour: Option<i64>,
    /// What is written in the next hour, minus what expires in it.
    pub growth_bytes_per_hour: Option<i64>,
    /// The period that the rate is from.
    pub measured_over_ms: Option<i64>,
    /// When messages are deleted before they expire.
    pub early_deletion: Due,
    /// When sends are rejected.
    pub rejection: Due,
}

/// When a threshold is reached. The most urgent is the smallest.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(tag = "state", rename_all = "snake_case")]
pub enum Due {
    Now,
    Expected {
        in_ms: i64,
    },
    #[default]
    Unknown,
    /// At this rate, deletion frees space in time.
    NotExpected,
    /// The broker's settings rule it out.
    Disabled,
}

pub(super) fn used_percent(volume: &Volume) -> u8 {
    (u128::from(volume.used_bytes) * 100).checked_div(volume.total_bytes.into()).unwrap_or(0).min(100) as u8
}

pub(super) fn forecast(usage: &DiskUsage) -> (Forecast, Vec<Note>) {
    let has_reached = |percent| usage.volumes.iter().any(|volume| used_percent(volume) >= percent);
    // Pending messages are copied forward as the disk fills. They count only once that has failed to free space.
    let is_pinned = usage.is_oldest_pinned
        && has_reached(usage.early_deletion_percent.unwrap_or(usage.rejection_percent));
    let unarchived = usage.archived_end.filter(|_| usage.is_archive_behind);
    // With an archive, unread messages stay there.
    let is_held = usage.holder.is_some() && usage.archived_end.is_none();
    let held_from = if is_pinned || is_held { Some(usage.log_begin) } else { unarchived };

    let model = rate(usage).map(|rate| Model { usage, rate, held_from });
    let due = |percent| match &model {
        _ if has_reached(percent) => Due::Now,
        Some(model) => {
            usage.volumes.iter().map(|volume| model.reaches(volume, percent)).min().unwrap_or_default()
        }
        None => Due::Unknown,
    };
    // Above the threshold of rejection, the log does not grow.
    let early_percent = usage
        .early_deletion_percent
        .filter(|percent| *percent <= usage.rejection_percent || has_reached(*percent));
    let forecast = Forecast {
        written_bytes_per_hour: model.as_ref().map(|model| model.written_per_hour().round() as i64),
        growth_bytes_per_hour: model.as_ref().map(|model| model.growth_per_hour().round() as i64),
        measured_over_ms: model.as_ref().map(|model| model.rate.period_ms),
        early_deletion: early_percent.map_or(Due::Disabled, due),
        rejection: due(usage.rejection_percent),
    };

    let notes = [
        model.is_none().then_some(Note::JustStarted),
        usage.deleted_early_ms.map(|time_ms| Note::DeletedEarly { time_ms }),
        usage.holder.clone().map(|holder| Note::LogHeld { holder }),
        is_pinned.then_some(Note::PendingMessages),
        unarchived.map(|_| Note::ArchiveBehind),
        usage.archived_end.map(|_| Note::Archived),
    ];
    (forecast, notes.into_iter().flatten().collect())
}

struct Rate {
    bytes_per_ms: f64,
    period_ms: i64,
}

fn rate(usage: &DiskUsage) -> Option<Rate> {
    let age_ms = |mark: &LogMark| usage.now_ms.saturating_sub(mark.time_ms);
    let over = |max_ms| {
        let first = usage.recent_ends.iter().find(|mark| (MIN_PERIOD_MS..=max_ms).contains(&age_ms(mark)))?;
        let period_ms = age_ms(first);
        Some(Rate {
            bytes_per_ms: usage.log_end.checked_sub(first.physical)? as f64 / period_ms as f64,
            period_ms,
        })
    };
    PERIODS_MS.into_iter().filter_map(over).max_by(|a, b| a.bytes_per_ms.total_cmp(&b.bytes_per_ms))
}

/// A log that grows at a constant rate. Times are milliseconds from now, and offsets are physical.
struct Model<'a> {
    usage: &'a DiskUsage,
    rate: Rate,
    /// Nothing is deleted from here on.
    held_from: Option<u64>,
}

impl Model<'_> {
    fn written_per_hour(&self) -> f64 {
        self.with_indexes(self.rate.bytes_per_ms * HOUR_MS as f64)
    }

    fn growth_per_hour(&self) -> f64 {
        let expired_at = |ms: f64| self.unless_held(self.end_at(ms - self.usage.retention_ms as f64));
        self.written_per_hour() - self.with_indexes(expired_at(HOUR_MS as f64) - expired_at(0.0))
    }

    /// Checks the usage before each future deletion, until it reaches `percent` or no longer grows.
    fn reaches(&self, volume: &Volume, percent: u8) -> Due {
        if self.rate.bytes_per_ms <= 0.0 {
            return Due::NotExpected;
        }

        let segment = self.segment_bytes();
        let step = (volume.total_bytes as f64 / f64::from(STEPS_PER_VOLUME) / segment).ceil() * segment;
        let room = volume.total_bytes as f64 * f64::from(percent) / 100.0 - volume.used_bytes as f64;
        let log_room = room / self.with_indexes(1.0);
        let kept_ms = self.kept_ms(percent);

        // If twice the volume can be written, all of the present log is gone, and the usage is steady.
        for added in (0..=2 * STEPS_PER_VOLUME).map(|steps| f64::from(steps) * step) {
            // In the middle of a segment, a rounding error cannot change how many are deleted.
            let ms = (added + segment / 2.0) / self.rate.bytes_per_ms;
            let deletable = self.unless_held(self.end_at(ms - kept_ms)) - self.usage.log_begin as f64;
            let freed = (deletable.max(0.0) / segment).floor() * segment;
            if added + segment - freed >= log_room {
                let in_ms = (log_room + freed) / self.rate.bytes_per_ms;
                return Due::Expected { in_ms: in_ms.round() as i64 };
            }
        }
        Due::NotExpected
    }

    /// Returns for how long a complete segment is kept while the usage is just below `percent`.
    fn kept_ms(&self, percent: u8) -> f64 {
        if self.usage.is_consumed || self.usage.early_deletion_percent.is_some_and(|early| early < percent) {
            return 0.0;
        }
        let until_daily_deletion_ms = if percent < self.usage.expiry_percent { 24 * HOUR_MS } else { 0 };
        self.usage.retention_ms as f64 + until_daily_deletion_ms as f64
    }

    /// Returns the end of the log at a past or future time. Within a segment, it assumes a constant rate.
    fn end_at(&self, ms: f64) -> f64 {
        let DiskUsage { now_ms, log_begin, log_end, oldest_ms, ref segments, .. } = *self.usage;
        if ms >= 0.0 {
            return log_end as f64 + ms * self.rate.bytes_per_ms;
        }

        let time_ms = now_ms as f64 + ms;
        let (earlier, later) =
            segments.split_at(segments.partition_point(|mark| mark.time_ms as f64 <= time_ms));
        let first = oldest_ms.map(|time_ms| LogMark { time_ms, physical: log_begin });
        let Some(from) = earlier.last().copied().or(first) else { return log_begin as f64 };
        let to = later.first().copied().unwrap_or(LogMark { time_ms: now_ms, physical: log_end });

        let part = (time_ms - from.time_ms as f64) / to.time_ms.saturating_sub(from.time_ms).max(1) as f64;
        from.physical as f64 + part.clamp(0.0, 1.0) * to.physical.saturating_sub(from.physical) as f64
    }

    fn unless_held(&self, end: f64) -> f64 {
        self.held_from.map_or(end, |held| end.min(held as f64))
    }

    fn with_indexes(&self, log_bytes: f64) -> f64 {
        log_bytes * (1.0 + self.usage.index_bytes as f64 / self.segment_bytes())
    }

    fn segment_bytes(&self) -> f64 {
        self.usage.segment_bytes.max(1) as f64
    }
}

#[cfg(test)]
mod tests {
    use super::Due::{Disabled, NotExpected, Now, Unknown};
    use super::*;

    const GIB: u64 = 1 << 30;

    /// A disk of 100 GiB to which 1 GiB per hour has been written for 50 hours, with a retention of 200 hours.
    fn filling() -> DiskUsage {
        let mark = |hour: u64| LogMark { time_ms: hour as i64 * HOUR_MS, physical: hour * GIB };
        DiskUsage {
            now_ms: 50 * HOUR_MS,
            volumes: vec![Volume { total_bytes: 100 * GIB, used_bytes: 51 * GIB }],
            log_end: 50 * GIB,
            segment_bytes: GIB,
            oldest_ms: Some(0),
            segments: (1..=50).map(mark).collect(),
            recent_ends: vec![mark(49)],
            retention_ms: 200 * HOUR_MS,
            expiry_percent: 75,
            early_deletion_percent: Some(85),
            rejection_percent: 90,
            ..DiskUsage::default()
        }
    }

    fn hours(hours: f64) -> Due {
        Due::Expected { in_ms: (hours * HOUR_MS as f64).round() as i64 }
    }

    /// Checks the growth in GiB per hour, early deletion and rejection, and the notes.
    #[track_caller]
    fn check(usage: DiskUsage, growth: Option<i64>, due: [Due; 2], notes: &[Note]) {
        let (found, found_notes) = forecast(&usage);
        assert_eq!(found.growth_bytes_per_hour, growth.map(|gib| gib << 30));
        assert_eq!(([found.early_deletion, found.rejection], &found_notes[..]), (due, notes));
    }

    fn used(gib: u64) -> Vec<Volume> {
        vec![Volume { total_bytes: 100 * GIB, used_bytes: gib * GIB }]
    }

    #[test]
    fn filling_disk_deletes_early_or_rejects_sends() {
        check(filling(), Some(1), [hours(34.0), NotExpected], &[]);
        check(DiskUsage { early_deletion_percent: None, ..filling() }, Some(1), [Disabled, hours(39.0)], &[]);
        check(DiskUsage { index_bytes: GIB, ..filling() }, Some(2), [hours(17.0), NotExpected], &[]);
    }

    #[test]
    fn retention_ends_the_growth() {
        let keeping = |hours| DiskUsage { retention_ms: hours * HOUR_MS, ..filling() };
        check(keeping(40), Some(0), [NotExpected; 2], &[]);
        check(keeping(82), Some(1), [NotExpected; 2], &[]);
        check(keeping(83), Some(1), [hours(34.0), NotExpected], &[]);

        let idle = vec![LogMark { time_ms: 49 * HOUR_MS, physical: 50 * GIB }];
        check(DiskUsage { recent_ends: idle, ..keeping(40) }, Some(-1), [NotExpected; 2], &[]);
    }

    #[test]
    fn recent_burst_sets_the_rate() {
        let mut usage = filling();
        usage.recent_ends.push(LogMark { time_ms: usage.now_ms - HOUR_MS / 20, physical: 49 * GIB });
        check(usage, Some(20), [hours(34.0 / 20.0), NotExpected], &[]);
    }

    #[test]
    fn quota_fills_before_a_file_system_that_is_fuller_now() {
        let mut usage = filling();
        usage.volumes.insert(0, Volume { total_bytes: 10_000 * GIB, used_bytes: 7_000 * GIB });
        check(usage, Some(1), [hours(34.0), NotExpected], &[]);
    }

    #[test]
    fn log_that_cannot_be_deleted_leads_to_rejection() {
        let archived = DiskUsage { archived_end: Some(10 * GIB), retention_ms: 40 * HOUR_MS, ..filling() };
        check(archived.clone(), Some(0), [NotExpected; 2], &[Note::Archived]);
        let behind = DiskUsage { is_archive_behind: true, ..archived };
        check(behind, Some(1), [hours(44.0), hours(49.0)], &[Note::ArchiveBehind, Note::Archived]);

        let pinned = DiskUsage { is_oldest_pinned: true, volumes: used(86), ..filling() };
        check(pinned, Some(1), [Now, hours(4.0)], &[Note::PendingMessages]);
    }

    #[test]
    fn after_a_restart_only_what_has_happened_is_known() {
        let recent_ends = vec![LogMark { time_ms: 50 * HOUR_MS - 9_999, physical: 50 * GIB }];
        let keeping_unread =
            DiskUsage { early_deletion_percent: None, retention_ms: 1000 * HOUR_MS, ..filling() };
        let rejection = |usage| forecast(&usage).0.rejection;
        assert_eq!(rejection(DiskUsage { is_consumed: true, ..keeping_unread.clone() }), NotExpected);
        let holder = protocol::reasons::Holder::MqttSession(Default::default());
        let held =
            DiskUsage { holder: Some(holder.clone()), retention_ms: HOUR_MS, ..keeping_unread.clone() };
        assert_eq!(forecast(&held).1, [Note::LogHeld { holder }]);
        assert_eq!(rejection(held), rejection(keeping_unread), "nothing expires");

        let restarted = DiskUsage { recent_ends, ..filling() };
        check(restarted.clone(), None, [Unknown; 2], &[Note::JustStarted]);
        check(DiskUsage { volumes: used(90), ..restarted }, None, [Now; 2], &[Note::JustStarted]);
    }
}
