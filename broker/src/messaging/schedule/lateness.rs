//! Tracks the recent maximum lateness of scheduled messages.

use parking_lot::Mutex;

const MINUTE_MS: i64 = 60_000;

/// The maximum lateness in the current and the previous minute, so that a scrape every minute misses no peak.
#[derive(Debug, Default)]
pub struct Lateness(Mutex<Minutes>);

#[derive(Debug, Default)]
struct Minutes {
    /// Minutes since the Unix epoch.
    number: i64,
    /// Maximum lateness in the current minute, in ms.
    current: i64,
    /// Maximum lateness in the previous minute, in ms.
    previous: i64,
}

impl Lateness {
    /// Records that a message was delivered, or is still pending, `late_ms` after it was due.
    pub fn record(&self, now_ms: i64, late_ms: i64) {
        let mut minutes = self.0.lock();
        minutes.advance(now_ms);
        minutes.current = minutes.current.max(late_ms);
    }

    /// Returns the recent maximum lateness in ms, or 0 if no message was due.
    pub fn max_ms(&self, now_ms: i64) -> i64 {
        let mut minutes = self.0.lock();
        minutes.advance(now_ms);
        minutes.current.max(minutes.previous)
    }
}

impl Minutes {
    fn advance(&mut self, now_ms: i64) {
        let number = now_ms.div_euclid(MINUTE_MS);
        match number - self.number {
            // The caller may have read the clock just before the minute changed.
            -1 | 0 => {}
            1 => *self = Minutes { number, current: 0, previous: self.current },
            _ => *self = Minutes { number, current: 0, previous: 0 },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn maximum_is_kept_for_one_to_two_minutes() {
        let lateness = Lateness::default();
        let at = |seconds: i64| 28_000_000 * MINUTE_MS + seconds * 1_000;
        assert_eq!(lateness.max_ms(at(0)), 0);
        lateness.record(at(58), 7_000);
        lateness.record(at(59), 20);
        assert_eq!([59, 60].map(|second| lateness.max_ms(at(second))), [7_000; 2]);
        lateness.record(at(59), 30);
        assert_eq!([119, 120, 180].map(|second| lateness.max_ms(at(second))), [7_000, 30, 0]);
    }
}
