//! How late delayed messages came lately. Pure but for its lock.

use parking_lot::Mutex;

const MINUTE_MS: i64 = 60_000;

/// The latest delivery of this minute and of the one before: whoever looks once a minute misses none.
#[derive(Debug, Default)]
pub struct Lateness(Mutex<Minutes>);

#[derive(Debug, Default)]
struct Minutes {
    /// Since 1970.
    number: i64,
    /// The longest time in this minute, ms,
    this: i64,
    /// and in the one before.
    before: i64,
}

impl Lateness {
    /// Notes that a message is made, or still is not, so long after it was due.
    pub fn note(&self, now_ms: i64, late_ms: i64) {
        let mut minutes = self.0.lock();
        minutes.go_on(now_ms);
        minutes.this = minutes.this.max(late_ms);
    }

    /// Returns how late the latest was, ms; 0 when none was due.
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
            // Who notes something has looked at the clock a moment ago.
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
