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
    this: i64,
    /// Maximum lateness in the previous minute, in ms.
    before: i64,
}

impl Lateness {
    /// Records that a message was delivered, or is still pending, `late_ms` after it was due.
    pub fn note(&self, now_ms: i64, late_ms: i64) {
        let mut minutes = self.0.lock();
        minutes.go_on(now_ms);
        minutes.this = minutes.this.max(late_ms);
    }

    /// Returns the recent maximum lateness in ms, or 0 if no message was due.
    pub fn longest_ms(&self, now_ms: i64) -> i64 {
        let mut minutes = self.0.lock();
        minutes.go_on(now_ms);
        minutes.this.max(minutes.before)
    }
}

impl Minutes {
    fn go_on(&mut self, now_ms: i64) {
        let number = now_ms.div_euclid(MINUTE_MS);
        match number - self.number {
            // The caller may have read the clock just before the minute changed.
            -1 | 0 => {}
            1 => *self = Minutes { number, this: 0, before: self.this },
            _ => *self = Minutes { number, this: 0, before: 0 },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_delivery_is_known_for_a_minute_and_forgotten_after_two() {
        let lateness = Lateness::default();
        let at = |seconds: i64| 28_000_000 * MINUTE_MS + seconds * 1_000;
        assert_eq!(lateness.longest_ms(at(0)), 0);
        lateness.note(at(58), 7_000);
        lateness.note(at(59), 20);
        assert_eq!([59, 60].map(|second| lateness.longest_ms(at(second))), [7_000; 2]);
        lateness.note(at(59), 30);
        assert_eq!([119, 120, 180].map(|second| lateness.longest_ms(at(second))), [7_000, 30, 0]);
    }
}
