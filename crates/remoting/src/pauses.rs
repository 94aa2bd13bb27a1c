//! Lets a process tell its own pause from the silence of a peer.
//!
//! A process that was stopped, swapped out or throttled finds its timers expired before it has read what its peers sent
//! meanwhile. A task that judges peers therefore records each [`Wait`] for its timer, and discounts one that ends late.
//! Leases must not do that: they expire in real time.

use std::time::{Duration, Instant};

/// How late a timer may be without a pause. That much of a pause still counts, so that the timeouts of a process that
/// is always late expire too.
const TOLERANCE: Duration = Duration::from_millis(250);

/// The wait of a task for its next timer.
#[derive(Debug, Clone, Copy)]
pub struct Wait {
    began: Instant,
    due: Instant,
}

impl Wait {
    /// Begins a wait at `now`.
    pub fn new(now: Instant, due: Instant) -> Wait {
        Wait { began: now, due: due.max(now) }
    }

    /// Returns when the wait should end.
    pub fn due(self) -> Instant {
        self.due
    }

    /// Returns for how long the process may not have run, if the wait ends at `now`. It is zero unless that is late.
    pub fn pause(self, now: Instant) -> Duration {
        if now > self.due + TOLERANCE { now - self.began - TOLERANCE } else { Duration::ZERO }
    }

    /// Moves the time of a peer's last sign of life forward by [`Wait::pause`], at most to `now`.
    pub fn discount(self, heard_at: Instant, now: Instant) -> Instant {
        now.min(heard_at + self.pause(now)).max(heard_at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_late_wait_is_discounted_and_never_entirely() {
        let origin = Instant::now();
        let at = |ms| origin + Duration::from_millis(ms);
        let wait = Wait::new(at(1_000), at(2_000));

        for (heard_ms, now_ms, silent_ms) in
            [(0, 1_500, 1_500), (0, 2_250, 2_250), (0, 2_251, 1_250), (0, 60_000, 1_250), (59_000, 60_000, 0)]
        {
            let silence = at(now_ms) - wait.discount(at(heard_ms), at(now_ms));
            assert_eq!(silence, Duration::from_millis(silent_ms), "heard at {heard_ms}, now {now_ms}");
        }
    }
}
