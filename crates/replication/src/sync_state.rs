//! Tracks a slave's lag in bytes and in time, and whether it counts as in sync. The master has one tracker per slave,
//! and each slave has one for itself.

use std::time::{Duration, Instant};

use remoting::pauses::Wait;

/// A slave's progress through a growing log.
///
/// Time lag is measured with a target: the log's end at some instant. A slave that reaches the target was caught up as
/// of that instant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SyncState {
    /// Offset up to which the slave has the log.
    acked: u64,
    /// The latest observed end of the log.
    seen: End,
    /// An earlier end of the log that the slave has not reached yet.
    target: Option<End>,
    /// The latest time at which the slave is known to have been caught up; `None` if never since it connected.
    caught_up_at: Option<Instant>,
    connected_at: Instant,
}

/// The log's end at some instant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct End {
    offset: u64,
    at: Instant,
}

/// How far a slave lags behind the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lag {
    /// Bytes that the slave is missing.
    pub bytes: u64,
    /// Time since the slave was last caught up, or since it connected if it never was.
    pub time: Duration,
    /// Whether the slave was caught up within the allowed time. False if it never was since it connected.
    pub in_sync: bool,
}

impl SyncState {
    /// Starts tracking a slave that has `acked` bytes of a log that ends at `written`.
    pub fn on_connect(acked: u64, written: u64, now: Instant) -> SyncState {
        let seen = End { offset: written, at: now };
        let behind = acked < written;
        SyncState {
            acked,
            seen,
            target: behind.then_some(seen),
            caught_up_at: (!behind).then_some(now),
            connected_at: now,
        }
    }

    /// Records the log's current end. Call whenever the log grows, or the time lag is underestimated.
    pub fn on_written(&mut self, written: u64, now: Instant) {
        if self.acked >= self.seen.offset {
            // The slave was caught up until this call.
            self.caught_up_at = Some(now);
        }

        self.seen = End { offset: written.max(self.seen.offset), at: now };
        if self.acked < self.seen.offset {
            self.target.get_or_insert(self.seen);
        }
    }

    /// Records the slave's offset. Ignores a lower offset than before.
    pub fn on_report(&mut self, acked: u64) {
        self.acked = self.acked.max(acked);
        if let Some(target) = self.target
            && self.acked >= target.offset
        {
            self.caught_up_at = Some(target.at);
            self.target = (self.acked < self.seen.offset).then_some(self.seen);
        }
    }

    /// Takes a pause of this process out of the time lag.
    pub fn discount(&mut self, wait: Wait, now: Instant) {
        let optional = [self.target.as_mut().map(|target| &mut target.at), self.caught_up_at.as_mut()];
        for at in optional.into_iter().flatten().chain([&mut self.seen.at, &mut self.connected_at]) {
            *at = wait.discount(*at, now);
        }
    }

    /// Returns the offset up to which the slave has the log.
    pub fn acked(&self) -> u64 {
        self.acked
    }

    /// Returns the latest time at which the slave is known to have been caught up.
    pub fn caught_up_at(&self) -> Option<Instant> {
        self.caught_up_at
    }

    /// Returns the slave's lag behind a log that currently ends at `written`.
    pub fn lag(mut self, written: u64, max_lag: Duration, now: Instant) -> Lag {
        self.on_written(written, now);
        if self.acked >= self.seen.offset {
            return Lag { bytes: 0, time: Duration::ZERO, in_sync: true };
        }

        let time = now.saturating_duration_since(self.caught_up_at.unwrap_or(self.connected_at));
        Lag {
            bytes: self.seen.offset - self.acked,
            time,
            in_sync: self.caught_up_at.is_some() && time <= max_lag,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAX_LAG: Duration = Duration::from_secs(15);

    enum Event {
        Written(u64),
        Report(u64),
    }
    use Event::{Report, Written};

    /// Returns the lag as (bytes, seconds, in sync). `connect` is (acked, log end) and `query` is (second, log end).
    fn lag(connect: (u64, u64), events: &[(u64, Event)], query: (u64, u64)) -> (u64, u64, bool) {
        let begin = Instant::now();
        let at = |s| begin + Duration::from_secs(s);
        let mut state = SyncState::on_connect(connect.0, connect.1, begin);
        for (time, event) in events {
            match event {
                Written(end) => state.on_written(*end, at(*time)),
                Report(acked) => state.on_report(*acked),
            }
        }
        let lag = state.lag(query.1, MAX_LAG, at(query.0));
        (lag.bytes, lag.time.as_secs(), lag.in_sync)
    }

    #[test]
    fn lag_is_the_time_since_last_caught_up() {
        for (name, connect, events, query, want) in [
            ("connects caught up", (100, 100), &[][..], (50, 100), (0, 0, true)),
            ("empty log", (0, 0), &[], (50, 0), (0, 0, true)),
            ("connects with a lag", (0, 100), &[], (10, 100), (100, 10, false)),
            ("never reached it", (0, 100), &[(5, Report(99))], (6, 100), (1, 6, false)),
            ("reached the end at connect time", (0, 100), &[(5, Report(100))], (6, 100), (0, 0, true)),
            (
                "reached the end of second 0 while the log grew",
                (0, 100),
                &[(4, Written(200)), (5, Report(100))],
                (6, 200),
                (100, 6, true),
            ),
            (
                "and then that of second 4",
                (0, 100),
                &[(4, Written(200)), (5, Report(100)), (6, Written(300)), (7, Report(200))],
                (8, 300),
                (100, 4, true),
            ),
            ("a pause is no lag", (100, 100), &[(3600, Written(200))], (3602, 200), (100, 2, true)),
            ("growth not observed yet", (100, 100), &[], (3600, 200), (100, 0, true)),
            (
                "late for longer than allowed",
                (100, 100),
                &[(10, Written(200)), (26, Written(300))],
                (26, 300),
                (200, 16, false),
            ),
            ("late for as long as allowed", (100, 100), &[(10, Written(200))], (25, 200), (100, 15, true)),
            (
                "caught up again",
                (100, 100),
                &[(10, Written(200)), (60, Report(200))],
                (61, 200),
                (0, 0, true),
            ),
            ("reports do not go back", (100, 100), &[(1, Report(50))], (2, 100), (0, 0, true)),
        ] {
            assert_eq!(lag(connect, events, query), want, "{name}");
        }
    }

    #[test]
    fn under_steady_load_lag_stays_near_the_delay_of_the_acks() {
        // A thousand bytes a second, acknowledged three seconds later.
        let begin = Instant::now();
        let at = |s: u64| begin + Duration::from_secs(s);
        let mut state = SyncState::on_connect(0, 0, begin);
        for second in 1..1000 {
            state.on_written(second * 1000, at(second));
            state.on_report(second.saturating_sub(3) * 1000);
            let lag = state.lag(second * 1000, MAX_LAG, at(second));
            assert!(lag.in_sync && lag.time <= Duration::from_secs(7), "{lag:?} at {second}");
        }
    }
}
