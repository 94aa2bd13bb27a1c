//! Rate limiting for log lines: an event that may happen thousands of times per second is logged once per minute.

use std::time::{Duration, Instant};

const PAUSE: Duration = Duration::from_secs(60);

/// Counts events and allows one log line per minute, which covers all events since the previous line.
#[derive(Debug, Default)]
pub(crate) struct Rarely {
    last: Option<Instant>,
    since: u64,
}

impl Rarely {
    /// Records `times` more events. If a line should be logged, returns the number of events since the previous one.
    pub fn note(&mut self, times: u64, now: Instant) -> Option<u64> {
        self.since += times;
        if self.since == 0 || self.last.is_some_and(|last| now < last + PAUSE) {
            return None;
        }
        self.last = Some(now);
        Some(std::mem::take(&mut self.since))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_speaks_at_once_and_the_others_once_a_minute() {
        let (mut rarely, now) = (Rarely::default(), Instant::now());
        let at = |seconds| now + Duration::from_secs(seconds);
        assert_eq!(rarely.note(0, at(0)), None);
        assert_eq!(rarely.note(1, at(0)), Some(1));
        assert_eq!(rarely.note(1, at(1)), None);
        assert_eq!(rarely.note(2, at(59)), None);
        assert_eq!(rarely.note(0, at(60)), Some(3));
        assert_eq!(rarely.note(0, at(200)), None);
    }
}
