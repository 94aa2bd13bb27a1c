//! One schedule for the periodic checks of a process, so that they share their wake-ups.
//!
//! A tick of a period is a multiple of that period since a common origin. Checks whose periods are equal, or multiples
//! of each other, therefore run together, however long each one takes.

use std::sync::LazyLock;
use std::time::Duration;

use tokio::time::{Instant, Sleep, sleep_until};

static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);

/// Sleeps until the next tick of `period`. That takes at most `period`, but may take almost no time, so use a plain
/// sleep for a pause that must have a minimum length.
///
/// # Panics
/// If `period` is zero.
pub fn next(period: Duration) -> Sleep {
    sleep_until(after(Instant::now(), period))
}

/// Returns the first tick of `period` after `time`.
///
/// # Panics
/// If `period` is zero.
pub fn after(time: Instant, period: Duration) -> Instant {
    first_after(time, *ORIGIN, period)
}

fn first_after(now: Instant, origin: Instant, period: Duration) -> Instant {
    let since_tick_ns = now.saturating_duration_since(origin).as_nanos() % period.as_nanos();
    now + period - Duration::from_nanos(since_tick_ns as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_tick_is_a_later_multiple_of_the_period() {
        let origin = Instant::now();
        let at = |ms| origin + Duration::from_millis(ms);

        for (now_ms, period_ms, tick_ms) in
            [(0, 500, 500), (1, 500, 500), (499, 500, 500), (500, 500, 1_000), (7_300, 2_000, 8_000)]
        {
            let tick = first_after(at(now_ms), origin, Duration::from_millis(period_ms));
            assert_eq!(tick, at(tick_ms), "{now_ms} ms, every {period_ms} ms");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn checks_that_begin_at_different_times_wake_together() {
        let second = Duration::from_secs(1);
        next(second).await;

        let early = next(second);
        tokio::time::advance(second * 7 / 10).await;

        assert_eq!([next(second).deadline(), next(second / 2).deadline()], [early.deadline(); 2]);
    }
}
