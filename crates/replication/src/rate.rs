//! Measures the recent throughput of a connection.

use std::time::{Duration, Instant};

/// Minimum length of a measurement window.
const WINDOW: Duration = Duration::from_secs(1);

/// Throughput meter that counts bytes in consecutive windows.
#[derive(Debug, Clone, Copy)]
pub struct Rate {
    since: Instant,
    bytes: u64,
    last: u64,
}

impl Rate {
    /// Starts the first window at `now`.
    pub fn new(now: Instant) -> Rate {
        Rate { since: now, bytes: 0, last: 0 }
    }

    /// Adds bytes to the current window.
    pub fn on_bytes(&mut self, bytes: usize, now: Instant) {
        self.roll_window(now);
        self.bytes += bytes as u64;
    }

    /// Returns the bytes per second of the last whole window.
    pub fn bytes_per_second(mut self, now: Instant) -> u64 {
        self.roll_window(now);
        self.last
    }

    fn roll_window(&mut self, now: Instant) {
        let passed = now.saturating_duration_since(self.since);
        if passed >= WINDOW {
            self.last = (self.bytes as f64 / passed.as_secs_f64()) as u64;
            self.bytes = 0;
            self.since = now;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_covers_the_last_complete_window() {
        let begin = Instant::now();
        let ms = |n| begin + Duration::from_millis(n);
        let mut rate = Rate::new(begin);
        rate.on_bytes(500, ms(100));
        rate.on_bytes(500, ms(900));
        assert_eq!(rate.bytes_per_second(ms(999)), 0, "the first window is not over");
        assert_eq!(rate.bytes_per_second(ms(1000)), 1000);
        rate.on_bytes(1, ms(1000));
        assert_eq!(rate.bytes_per_second(ms(1500)), 1000);
        rate.on_bytes(9, ms(3000));
        assert_eq!(rate.bytes_per_second(ms(3100)), 0, "one byte in two seconds");
        assert_eq!(rate.bytes_per_second(ms(13_000)), 0, "an idle connection has rate 0");
    }
}
