//! Detects that the machine was suspended. Leases use the monotonic clock, which stops during a suspend, while the wall
//! clock keeps running. Setting the wall clock forward looks the same and only invalidates the current lease.

use std::time::{Duration, Instant, SystemTime};

/// Far less than the 500 ms by which an election timeout exceeds a lease.
const TOLERANCE: Duration = Duration::from_millis(50);

/// A wall clock reading between two monotonic readings, so that a preempted thread is not mistaken for a suspend.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Clocks {
    before: Instant,
    wall: SystemTime,
    after: Instant,
}

impl Clocks {
    pub fn read() -> Clocks {
        Clocks { before: Instant::now(), wall: SystemTime::now(), after: Instant::now() }
    }

    /// Advances to a later reading and returns whether the monotonic clock has missed time.
    pub fn advance(&mut self, to: Clocks) -> bool {
        let from = std::mem::replace(self, to);
        to.wall.duration_since(from.wall).is_ok_and(|passed| passed > to.after - from.before + TOLERANCE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suspension_is_detected_only_if_the_wall_clock_advances_more() {
        let start = Instant::now();
        let at = |seconds: [u64; 3]| {
            let [before, wall, after] = seconds.map(Duration::from_secs);
            Clocks { before: start + before, wall: SystemTime::UNIX_EPOCH + wall, after: start + after }
        };
        let mut clocks = at([0, 100, 0]);
        for (what, reading, suspended) in [
            ("time passes", [10, 110, 10], false),
            ("preempted before the wall clock is read", [10, 115, 15], false),
            ("preempted after it", [15, 115, 20], false),
            ("the next reading", [20, 120, 20], false),
            ("suspended", [21, 122, 21], true),
            ("awake", [22, 123, 22], false),
            ("set back", [23, 50, 23], false),
        ] {
            assert_eq!(clocks.advance(at(reading)), suspended, "{what}");
        }
    }
}
