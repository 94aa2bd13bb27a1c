//! The broker's clock, and a helper for blocking disk I/O.
//!
//! Broker time is the wall clock, with two exceptions: a jump of more than a minute is followed only after it has
//! lasted 30 s, and the time that the broker group agrees on overrides a wrong clock. So a brief jump causes no wrong
//! store timestamps, early deliveries or deletions.

use std::sync::atomic::{AtomicI64, Ordering::Relaxed};
use std::time::Instant;

use parking_lot::Mutex;
use protocol::reasons::{ClockProblem, Warning};
use store::Store;
pub use store::time::wall_ms;
use store::time::{MAX_SKEW_MS, is_future};
use tracing::{info, warn};

/// Time in ms that a jump must last to be followed. Also how long the group's time is used after its last report.
const SETTLE_MS: i64 = 30_000;
/// Interval in ms at which the wall clock is compared with the monotonic clock while they agree.
const RECHECK_MS: u64 = 1_000;
/// Sentinel that is far from any wall clock reading, so it forces the slow path.
const DISTRUSTED: i64 = i64::MIN;

/// The last reading of the wall clock that the guard accepted, or [`DISTRUSTED`]. Written under the lock of [`GUARD`].
static ACCEPTED_MS: AtomicI64 = AtomicI64::new(DISTRUSTED);
/// The jump detector and the origin of its monotonic time.
static GUARD: Mutex<Option<(Instant, Guard)>> = Mutex::new(None);

/// Returns the broker's time, in ms since the Unix epoch.
#[inline]
pub fn now_ms() -> i64 {
    let wall = wall_ms();
    if (wall.wrapping_sub(ACCEPTED_MS.load(Relaxed)) as u64) < RECHECK_MS { wall } else { check(None).0 }
}

/// Records the time that a majority of the group's members and controllers agree on. If it differs from the wall clock
/// by more than a minute, the broker uses it until 30 s after the last call.
pub fn on_group_time(group_ms: i64) {
    check(Some(group_ms));
}

/// Returns how far the wall clock is ahead of the broker's time, while they differ by more than a minute.
pub fn skew_ms() -> Option<i64> {
    Some(check(None).1).filter(|skew_ms| *skew_ms != 0)
}

/// Returns whether the clock went backwards, or forward by more than a minute, between two readings taken seconds
/// apart.
pub fn has_jumped(before_ms: i64, now_ms: i64) -> bool {
    now_ms < before_ms || is_future(now_ms, before_ms)
}

/// Returns the `ClockSkew` warning if the wall clock is ignored or the log ends in the future. May block on disk I/O.
pub fn warning(store: &Store) -> Option<Warning> {
    let now_ms = store.now_ms();
    // After a restart the store may only know the latest time of its last segment.
    let last_record_ms = || protocol::message::store_timestamp(&store.last_record().ok()??.1);
    let ends_in_future = || {
        is_future(store.last_store_time(), now_ms) && last_record_ms().is_some_and(|ms| is_future(ms, now_ms))
    };

    let problem = match skew_ms() {
        Some(1..) => ClockProblem::Ahead,
        Some(_) => ClockProblem::Behind,
        None if ends_in_future() => ClockProblem::LogEndsInFuture,
        None => return None,
    };
    Some(Warning::ClockSkew { problem })
}

/// Sleeps until `at`, or forever if it is `None`.
pub async fn sleep_until(at: Option<Instant>) {
    match at {
        Some(at) => tokio::time::sleep_until(at.into()).await,
        None => std::future::pending().await,
    }
}

/// Runs blocking disk I/O without stalling the other connections on this runtime thread.
pub fn blocking<T>(f: impl FnOnce() -> T) -> T {
    remoting::wake_chain::blocking(f)
}

/// Returns the broker's time, and how far the wall clock is ahead of it.
#[cold]
fn check(group_ms: Option<i64>) -> (i64, i64) {
    let mut locked = GUARD.lock();
    let (origin, guard) = locked.get_or_insert_with(|| (Instant::now(), Guard::new(wall_ms())));

    let was_skewed = guard.jump.is_some();
    let monotonic = origin.elapsed().as_millis() as i64;
    let wall = wall_ms();
    if let Some(group_ms) = group_ms {
        guard.on_group_time(monotonic, wall, group_ms);
    }

    let now = guard.read(monotonic, wall);
    ACCEPTED_MS.store(if now == wall { wall } else { DISTRUSTED }, Relaxed);
    drop(locked);

    match (was_skewed, wall - now) {
        (true, 0) => info!("the wall clock is used again"),
        (false, skew_ms) if skew_ms != 0 => {
            warn!(skew_ms, "the wall clock is off by more than a minute and is not used")
        }
        _ => {}
    }
    (now, wall - now)
}

/// Chooses between wall clock, monotonic clock and group time. Does no I/O. All times are in ms; monotonic time starts
/// at 0.
#[derive(Debug)]
struct Guard {
    /// The time in use minus monotonic time.
    offset: i64,
    /// Set while the wall clock is ignored: its offset, and the monotonic time at which it jumped there.
    jump: Option<(i64, i64)>,
    /// Until this monotonic time the group contradicts the wall clock.
    contradicted_until: i64,
    /// The monotonic time at which the group last agreed with the time in use.
    agreed_at: Option<i64>,
}

impl Guard {
    fn new(wall: i64) -> Guard {
        Guard { offset: wall, jump: None, contradicted_until: 0, agreed_at: None }
    }

    fn read(&mut self, monotonic: i64, wall: i64) -> i64 {
        let offset = wall - monotonic;
        let since =
            self.jump.filter(|(jumped, _)| agree(*jumped, offset)).map_or(monotonic, |(_, since)| since);
        let has_lasted = monotonic >= self.contradicted_until.max(since + SETTLE_MS);

        if agree(offset, self.offset) || has_lasted {
            self.offset = offset;
            self.jump = None;
        } else {
            self.jump = Some((offset, since));
        }
        monotonic + self.offset
    }

    fn on_group_time(&mut self, monotonic: i64, wall: i64, group: i64) {
        if agree(group, monotonic + self.offset) {
            self.agreed_at = Some(monotonic);
        } else if self.agreed_at.is_some_and(|at| monotonic < at + SETTLE_MS) {
            // The group's time itself jumped: a member and a controller on the same machine can form a majority.
            return;
        }

        if agree(wall, group) {
            self.offset = wall - monotonic;
            self.contradicted_until = 0;
            return;
        }

        self.contradicted_until = monotonic + SETTLE_MS;
        // Reports arrive with varying latency, which must not make the time go back and forth.
        if group.abs_diff(monotonic + self.offset) > RECHECK_MS {
            self.offset = group - monotonic;
        }
    }
}

fn agree(one: i64, other: i64) -> bool {
    one.abs_diff(other) <= MAX_SKEW_MS as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: i64 = 1_800_000_000_000;
    const DAY: i64 = 86_400;

    /// Each step is in seconds: the monotonic time, and the errors of the wall clock and of the group's time. Returns the
    /// errors of the time in use.
    fn errors(at_start: i64, steps: &[(i64, i64, Option<i64>)]) -> Vec<i64> {
        let mut guard = Guard::new(START + at_start * 1_000);
        let step = |&(at, wall, group): &(i64, i64, Option<i64>)| {
            let time = |error: i64| START + (at + error) * 1_000;
            group.inspect(|group| guard.on_group_time(at * 1_000, time(wall), time(*group)));
            (guard.read(at * 1_000, time(wall)) - time(0)) / 1_000
        };
        steps.iter().map(step).collect()
    }

    #[test]
    fn a_step_of_up_to_a_minute_is_followed_at_once() {
        assert_eq!(errors(0, &[(1, 60, None), (2, 0, None), (3, -60, None)]), [60, 0, -60]);
    }

    #[test]
    fn a_larger_jump_is_followed_when_it_has_lasted_30_seconds() {
        for by in [61, DAY, -DAY] {
            assert_eq!(errors(0, &[(100, by, None), (129, by, None), (130, by, None)]), [0, 0, by]);
            assert_eq!(errors(0, &[(1, by, None), (20, 0, None), (21, by, None), (50, by, None)]), [0; 4]);
        }
        assert_eq!(errors(0, &[(1, DAY, None), (20, -DAY, None), (49, -DAY, None)]), [0; 3]);
    }

    #[test]
    fn the_first_report_of_the_group_confirms_a_jump_at_once() {
        assert_eq!(errors(DAY, &[(1, 0, None), (2, 0, Some(5)), (3, 0, None)]), [DAY, 0, 0]);
    }

    #[test]
    fn a_jump_of_the_groups_time_is_followed_when_it_has_lasted_30_seconds() {
        for own in [0, DAY] {
            let steps = [(1, 0, Some(0)), (2, own, Some(DAY)), (30, own, Some(DAY)), (31, own, Some(DAY))];
            assert_eq!(errors(0, &steps), [0, 0, 0, DAY]);
        }
    }

    #[test]
    fn the_time_of_the_group_is_used_until_30_seconds_after_its_last_report() {
        let steps = [(1, DAY, None), (2, DAY, Some(0)), (25, DAY, Some(1)), (54, DAY, None), (55, DAY, None)];
        assert_eq!(errors(DAY, &steps), [DAY, 0, 0, 0, DAY]);
        assert_eq!(errors(DAY, &[(1, DAY, Some(0)), (2, 0, None)]), [0, 0]);
    }

    #[test]
    fn a_store_time_in_the_future_is_reported_until_the_next_message() {
        let disk = std::sync::Arc::new(store::disk::memory::MemoryDisk::new(1 << 24));
        let config =
            store::StoreConfig { segment_bytes: 8 << 20, clock: || START, ..store::StoreConfig::new("/s") };
        let open = || Store::open(config.clone(), disk.clone()).unwrap();
        for (stored_ms, is_reported) in [(START + 60_000, false), (START + 60_001, true), (START, false)] {
            let (store, mut batch) = (open(), store::Batch::default());
            let record = protocol::message::NewRecord::of("T", 0, b"");
            batch.push(store.queue_or_create("T", 0).unwrap(), &record, 0, std::iter::empty());
            store.append(&mut batch, stored_ms).unwrap();
            store.close();
            drop(store);
            assert_eq!(matches!(warning(&open()), Some(Warning::ClockSkew { .. })), is_reported);
        }
    }
}
