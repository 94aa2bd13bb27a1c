//! What may go, decided from facts (P§5.9): segments past their time at the hour of deletion, segments past their
//! time at once when the disk is full, any but the last when it is very full. Pure.

/// When segments may go and when writes stop.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RetentionPolicy {
    /// How long a segment is kept after its last record, ms (`fileReservedTime`, given in hours).
    pub reserved_ms: i64,
    /// Hours of the day, UTC, at which segments past their time go (`deleteWhen`).
    pub delete_hours: Vec<u8>,
    /// Disk use, percent, from which they go at once (`diskMaxUsedSpaceRatio`).
    pub max_used_percent: u8,
    /// Disk use, percent, from which any segment but the last goes, oldest first (`diskSpaceCleanForciblyRatio`).
    pub force_percent: u8,
    /// Disk use, percent, from which writes are refused (`diskSpaceWarningLevelRatio`).
    pub refuse_percent: u8,
}

impl Default for RetentionPolicy {
    fn default() -> Self {
        RetentionPolicy {
            reserved_ms: 72 * 3600 * 1000,
            delete_hours: vec![4],
            max_used_percent: 75,
            force_percent: 85,
            refuse_percent: 90,
        }
    }
}

/// What the replica's group wants it to keep beyond its policy, so that one wrong clock or one full disk costs no message.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Keep {
    /// Nothing.
    #[default]
    Nothing,
    /// What its master has, from this physical offset on, unless the disk is very full.
    From(u64),
    /// What has not expired, however full the disk: another replica has room and can take over.
    Unexpired,
}

/// Segments that one pass removes at most, as in Java; the next pass is 10 s later.
pub const BATCH: usize = 10;

/// What is known of a sealed segment, oldest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SegmentFacts {
    /// Physical offset of its first byte.
    pub base: u64,
    /// Physical offset behind its last byte.
    pub end: u64,
    /// The latest store time of its records, ms since 1970.
    pub last_store_time: i64,
}

impl SegmentFacts {
    /// Says whether it has been kept for as long as the policy asks.
    pub fn is_expired(&self, now_ms: i64, policy: &RetentionPolicy) -> bool {
        now_ms - self.last_store_time > policy.reserved_ms
    }
}

/// Gives each segment with a store time in the future the time of the next segment, which was written after it. Otherwise
/// it would never expire, and neither would any later one.
pub fn correct_future_times(sealed: &mut [SegmentFacts], now_ms: i64) {
    for at in (1..sealed.len()).rev() {
        if crate::time::is_future(sealed[at - 1].last_store_time, now_ms) {
            sealed[at - 1].last_store_time = sealed[at].last_store_time;
        }
    }
}

/// Returns the segments to remove now, oldest first. `sealed` never holds the segment being written. From `hold` on
/// everything stays, however old it is and however full the disk: messages wait there for their time.
pub fn decide_removal(
    sealed: &[SegmentFacts],
    (hold, keep): (u64, Keep),
    now_ms: i64,
    used_percent: u8,
    policy: &RetentionPolicy,
) -> Vec<u64> {
    let hour = (now_ms.rem_euclid(86_400_000) / 3_600_000) as u8;
    let forced = used_percent >= policy.force_percent && keep != Keep::Unexpired;
    let hold = match keep {
        Keep::From(begin) if !forced => hold.min(begin),
        _ => hold,
    };
    let due = used_percent >= policy.force_percent
        || used_percent >= policy.max_used_percent
        || policy.delete_hours.contains(&hour);
    if !due {
        return Vec::new();
    }
    sealed
        .iter()
        .take_while(|s| s.end <= hold)
        .take_while(|s| forced || s.is_expired(now_ms, policy))
        .take(if forced { 1 } else { BATCH })
        .map(|s| s.base)
        .collect()
}

/// Returns up to which physical offset segments are to go soon: those in the last eighth of their time, and the oldest
/// sixteenth of them when the disk fills. What must outlive them is to be copied now.
pub fn decide_expiring(
    sealed: &[SegmentFacts],
    now_ms: i64,
    used_percent: u8,
    policy: &RetentionPolicy,
) -> u64 {
    let old = sealed.iter().take_while(|s| s.is_expired(now_ms + policy.reserved_ms / 8, policy)).count();
    let is_filling = used_percent >= policy.max_used_percent.min(policy.force_percent);
    let count = if is_filling { old.max(sealed.len().div_ceil(16)) } else { old };
    sealed[..count].last().map_or(0, |s| s.end)
}

/// Says whether writes must be refused.
pub fn decide_refusal(used_percent: u8, policy: &RetentionPolicy) -> bool {
    used_percent >= policy.refuse_percent
}

/// Says whether even those writes must be refused that let old segments go: they have half of what others leave.
pub fn decide_last_refusal(used_percent: u8, policy: &RetentionPolicy) -> bool {
    used_percent >= policy.refuse_percent + (100 - policy.refuse_percent.min(100)).div_ceil(2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn segments_go_by_age_hour_and_disk_use() {
        const HOUR: i64 = 3_600_000;
        let day = 20_000 * 24 * HOUR;
        let policy = RetentionPolicy::default();
        let sealed: Vec<_> = [80, 75, 60, 1]
            .iter()
            .zip(0..)
            .map(|(h, base)| SegmentFacts { base, end: base + 1, last_store_time: day - h * HOUR })
            .collect();
        let cases: [(&str, i64, u8, &[u64]); 6] = [
            ("not the hour", day, 50, &[]),
            ("the hour", day + 4 * HOUR, 50, &[0, 1]),
            ("a full disk does not wait for the hour", day, 75, &[0, 1]),
            ("a very full disk takes the oldest, one at a time", day, 85, &[0]),
            ("the first that is young keeps all behind it", day - 9 * HOUR, 75, &[]),
            ("the hour, later", day + 28 * HOUR, 10, &[0, 1, 2]),
        ];
        for (what, now, used, want) in cases {
            assert_eq!(
                decide_removal(&sealed, (u64::MAX, Keep::Nothing), now, used, &policy),
                want,
                "{what}"
            );
        }
        let held = |hold, used| decide_removal(&sealed, (hold, Keep::Nothing), day + 4 * HOUR, used, &policy);
        assert_eq!(held(1, 50), [0], "what waits for its time is not old");
        assert_eq!(held(0, 99), [] as [u64; 0], "nor does a full disk take it");
        assert!(!decide_refusal(89, &policy));
        assert!(decide_refusal(90, &policy));
        assert_eq!([94, 95].map(|used| decide_last_refusal(used, &policy)), [false, true]);
    }
}
