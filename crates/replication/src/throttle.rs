//! Rate limit on disk reads for lagging slaves. All slaves share one limit because they share the disk, and they are
//! served in arrival order. Does no I/O.

use std::time::{Duration, Instant};

/// Unused capacity accumulates for at most this long.
const BURST: Duration = Duration::from_millis(100);

/// Rate limiter that assigns each read the time at which it may be sent.
#[derive(Debug)]
pub struct Throttle {
    bytes_per_second: Option<u64>,
    /// When all reservations so far are used up at the configured rate.
    reserved_until: Option<Instant>,
}

impl Throttle {
    /// Creates a throttle. `None` or 0 means unlimited.
    pub fn new(bytes_per_second: Option<u64>) -> Throttle {
        Throttle { bytes_per_second: bytes_per_second.filter(|rate| *rate > 0), reserved_until: None }
    }

    /// Changes the rate and cancels all earlier reservations.
    pub fn set(&mut self, bytes_per_second: Option<u64>) {
        *self = Throttle::new(bytes_per_second);
    }

    /// Reserves capacity for `bytes` and returns when they may be sent; `None` means immediately.
    pub fn reserve(&mut self, bytes: usize, now: Instant) -> Option<Instant> {
        let rate = self.bytes_per_second?;
        let earliest = now.checked_sub(BURST).unwrap_or(now);
        let start = self.reserved_until.map_or(earliest, |at| at.max(earliest));
        self.reserved_until = Some(start + Duration::from_secs_f64(bytes as f64 / rate as f64));
        (start > now).then_some(start)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_rate_means_unlimited() {
        let now = Instant::now();
        for rate in [None, Some(0)] {
            let mut throttle = Throttle::new(rate);
            assert_eq!(throttle.reserve(usize::MAX, now), None);
            assert_eq!(throttle.reserve(usize::MAX, now), None);
        }
    }

    #[test]
    fn bytes_wait_for_earlier_reservations() {
        let begin = Instant::now() + Duration::from_secs(1);
        let ms = |n| begin + Duration::from_millis(n);
        let mut throttle = Throttle::new(Some(1000));
        // (reserved at, bytes, may be sent at). The first row uses the 100 ms burst.
        for (at, bytes, want) in [
            (0, 500, None),
            (0, 500, Some(400)),
            (0, 1000, Some(900)),
            (1000, 100, Some(1900)),
            // Reserved until 2000. An idle period allows a burst of at most 100 ms.
            (5000, 200, None),
            (5000, 1, Some(5100)),
            (5101, 1, None),
        ] {
            assert_eq!(throttle.reserve(bytes, ms(at)), want.map(ms), "{bytes} bytes at {at}");
        }
    }

    #[test]
    fn long_term_rate_matches_the_limit() {
        let begin = Instant::now() + Duration::from_secs(1);
        let mut throttle = Throttle::new(Some(1 << 20));
        let (mut now, mut sent) = (begin, 0u64);
        while now < begin + Duration::from_secs(60) {
            now = throttle.reserve(100_000, now).unwrap_or(now);
            sent += 100_000;
        }
        let allowed = 60 * (1 << 20);
        assert!((allowed..allowed + allowed / 100).contains(&sent), "{sent} of {allowed}");
    }

    #[test]
    fn rate_change_cancels_reservations() {
        let now = Instant::now() + Duration::from_secs(1);
        let mut throttle = Throttle::new(Some(1));
        assert_eq!(throttle.reserve(1_000_000, now), None);
        assert!(throttle.reserve(1, now).is_some());
        throttle.set(Some(1000));
        assert_eq!(throttle.reserve(1, now), None);
        throttle.set(None);
        assert_eq!(throttle.reserve(1_000_000, now), None);
    }
}
