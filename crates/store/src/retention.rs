//! Decides which segments to delete; see "Retention" in docs/internals/protocol.md. Expired segments are deleted at the
//! configured hours, or immediately when disk usage is high. When it is very high, unexpired segments are deleted too:
//! those that are consumed or, if the policy allows it, all but the last. Does no I/O.

use protocol::bodies::disk_usage::Released;

/// When segments are deleted and when sends are rejected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RetentionPolicy {
    /// How long a segment is retained after its last record, in ms (`fileReservedTime`, given in hours).
    pub reserved_ms: i64,
    /// Hours of the day, in UTC, at which expired segments are deleted (`deleteWhen`).
    pub delete_hours: Vec<u8>,
    /// Disk usage at which expired segments are deleted immediately (`diskMaxUsedSpaceRatio`).
    pub max_used_percent: u8,
    /// Disk usage at which unexpired segments are deleted, oldest first (`diskSpaceCleanForciblyRatio`).
    pub force_percent: u8,
    /// Whether unread messages are deleted too, when they expire or at `force_percent` (`cleanFileForciblyEnable`). If
    /// not, only [`Released`] segments are deleted, and the rest fills the disk until sends are rejected.
    pub deletes_unexpired: bool,
    /// Disk usage at which sends are rejected (`diskSpaceWarningLevelRatio`).
    pub reject_percent: u8,
}

impl RetentionPolicy {
    /// Returns the disk usage at which consumed segments are deleted before they expire. It is just below
    /// `force_percent`, where the status warns, so that a disk whose consumers keep up causes no warning.
    pub fn consumed_percent(&self) -> u8 {
        self.force_percent.min(self.reject_percent).saturating_sub(1)
    }
}

impl Default for RetentionPolicy {
    fn default() -> Self {
        RetentionPolicy {
            reserved_ms: 72 * 3600 * 1000,
            delete_hours: vec![4],
            max_used_percent: 75,
            force_percent: 85,
            deletes_unexpired: true,
            reject_percent: 90,
        }
    }
}

/// Extra data that a replica retains for its broker group, so that a wrong clock or a full disk on one member loses no
/// messages.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Keep {
    /// Only the retention policy applies.
    #[default]
    Nothing,
    /// Retain everything from this physical offset, the start of the master's log, unless deletion is forced by disk
    /// usage.
    From(u64),
    /// Retain unexpired segments that may be unread at any disk usage, because another replica has space and can become
    /// the master.
    Unexpired,
}

/// What protects segments besides their age.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Protected {
    /// Data from this physical offset on is retained at any age and disk usage, because it is scheduled or not archived.
    pub hold: u64,
    /// What the other replicas need.
    pub keep: Keep,
    /// What the readers no longer need.
    pub released: Released,
}

/// When expired segments are deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Timing {
    /// At the configured hours, or when the disk fills.
    WhenDue,
    /// At any hour, and also if the master still has them.
    Now,
}

/// Maximum segments deleted per pass, as in Java RocketMQ. Passes are 10 s apart.
pub const MAX_REMOVALS: usize = 10;

/// The properties of a sealed segment that retention depends on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SegmentInfo {
    /// Physical offset of its first byte.
    pub base: u64,
    /// Physical offset after its last byte.
    pub end: u64,
    /// The latest store time of its records, in ms since the Unix epoch.
    pub last_store_time: i64,
}

impl SegmentInfo {
    /// Returns whether the segment's retention time has passed.
    pub fn is_expired(&self, now_ms: i64, policy: &RetentionPolicy) -> bool {
        now_ms - self.last_store_time > policy.reserved_ms
    }
}

/// Gives each segment with a store time in the future the time of the next segment, which was written after it. Otherwise
/// it would never expire, and neither would any later one.
pub fn correct_future_times(sealed: &mut [SegmentInfo], now_ms: i64) {
    for at in (1..sealed.len()).rev() {
        if crate::time::is_future(sealed[at - 1].last_store_time, now_ms) {
            sealed[at - 1].last_store_time = sealed[at].last_store_time;
        }
    }
}

/// Returns the bases of the segments to delete now, oldest first. `sealed` must exclude the active segment.
pub fn decide_removal(
    sealed: &[SegmentInfo],
    protected: Protected,
    now_ms: i64,
    used_percent: u8,
    policy: &RetentionPolicy,
) -> Vec<u64> {
    let Protected { hold, keep, released } = protected;
    let may_delete_unread = policy.deletes_unexpired && keep != Keep::Unexpired;
    let early_end = if may_delete_unread && used_percent >= policy.force_percent {
        u64::MAX
    } else if used_percent >= policy.consumed_percent() {
        released.consumed_end
    } else {
        0
    };

    let mut removable = sealed.iter().take_while(|s| s.end <= hold).peekable();
    // One at a time, because that may already be enough.
    if let Some(oldest) = removable.next_if(|s| s.end <= early_end) {
        return vec![oldest.base];
    }

    let hour = (now_ms.rem_euclid(86_400_000) / 3_600_000) as u8;
    let due = used_percent >= policy.force_percent
        || used_percent >= policy.max_used_percent
        || policy.delete_hours.contains(&hour);
    if !due {
        return Vec::new();
    }

    let kept_from = if let Keep::From(begin) = keep { begin } else { u64::MAX };
    let expirable_end =
        if policy.deletes_unexpired { kept_from } else { kept_from.min(released.expirable_end) };
    let expired = removable.take_while(|s| s.end <= expirable_end && s.is_expired(now_ms, policy));
    expired.take(MAX_REMOVALS).map(|s| s.base).collect()
}

/// Returns the physical offset up to which segments will soon be deleted, so that records that must outlive them can be
/// copied. This covers segments in the last eighth of their retention time, and the oldest sixteenth of all segments
/// when disk usage is high.
pub fn decide_expiring(
    sealed: &[SegmentInfo],
    now_ms: i64,
    used_percent: u8,
    policy: &RetentionPolicy,
) -> u64 {
    let old = sealed.iter().take_while(|s| s.is_expired(now_ms + policy.reserved_ms / 8, policy)).count();
    let is_filling = used_percent >= policy.max_used_percent.min(policy.force_percent);
    let count = if is_filling { old.max(sealed.len().div_ceil(16)) } else { old };
    sealed[..count].last().map_or(0, |s| s.end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removal_depends_on_age_hour_and_disk_usage() {
        const HOUR: i64 = 3_600_000;
        let day = 20_000 * 24 * HOUR;
        let policy = RetentionPolicy::default();
        let sealed: Vec<_> = [80, 75, 60, 1]
            .iter()
            .zip(0..)
            .map(|(h, base)| SegmentInfo { base, end: base + 1, last_store_time: day - h * HOUR })
            .collect();
        let free = Protected { hold: u64::MAX, keep: Keep::Nothing, released: Released::default() };
        let cases: [(&str, i64, u8, &[u64]); 6] = [
            ("not the hour", day, 50, &[]),
            ("the hour", day + 4 * HOUR, 50, &[0, 1]),
            ("a full disk does not wait for the hour", day, 75, &[0, 1]),
            ("a very full disk takes the oldest, one at a time", day, 85, &[0]),
            ("an unexpired segment protects all later ones", day - 9 * HOUR, 75, &[]),
            ("the hour, later", day + 28 * HOUR, 10, &[0, 1, 2]),
        ];
        for (what, now, used, want) in cases {
            assert_eq!(decide_removal(&sealed, free, now, used, &policy), want, "{what}");
        }
        let held =
            |hold, used| decide_removal(&sealed, Protected { hold, ..free }, day + 4 * HOUR, used, &policy);
        assert_eq!(held(1, 50), [0], "held segments do not expire");
        assert_eq!(held(0, 99), [] as [u64; 0], "held segments survive a full disk");
        let rejecting = RetentionPolicy { deletes_unexpired: false, ..policy.clone() };
        let full = |expirable_end| {
            let released = Released { consumed_end: 0, expirable_end };
            decide_removal(&sealed, Protected { released, ..free }, day, 99, &rejecting)
        };
        assert_eq!(full(1), [0], "unread messages do not expire");
        assert_eq!(full(4), [0, 1], "a full disk takes only what has expired");

        let early = |protected, used| decide_removal(&sealed[2..], protected, day, used, &rejecting);
        let consumed = Protected { released: Released::before(3), ..free };
        assert_eq!(early(consumed, 84), [2], "and what is consumed");
        assert_eq!(early(Protected { keep: Keep::From(0), ..consumed }, 85), [2]);
        assert_eq!(
            early(Protected { keep: Keep::Unexpired, ..consumed }, 84),
            [2],
            "also if a slave has room"
        );
        let spared =
            decide_removal(&sealed[2..], Protected { keep: Keep::Unexpired, ..free }, day, 99, &policy);
        assert_eq!(spared, [] as [u64; 0], "unread messages stay while another replica has room");
        let kept = [
            ("there is room", consumed, 83),
            ("unread", Protected { released: Released::before(2), ..free }, 99),
            ("scheduled", Protected { hold: 2, ..consumed }, 99),
        ];
        for (why, protected, used) in kept {
            assert_eq!(early(protected, used), [] as [u64; 0], "{why}");
        }
    }
}
