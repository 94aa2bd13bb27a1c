//! Write buffer for a slave's offset reports to its master. Does no I/O.

use std::time::{Duration, Instant};

use crate::wire::{self, REPORT_LEN};

/// Buffers one report at a time. Offsets offered while it is being written are skipped.
pub(crate) struct Reports {
    bytes: [u8; REPORT_LEN],
    /// Bytes already written; the full length if there is nothing to write.
    written: usize,
    last: Option<(u64, Instant)>,
}

impl Reports {
    pub fn new() -> Reports {
        Reports { bytes: [0; REPORT_LEN], written: REPORT_LEN, last: None }
    }

    pub fn is_first(&self) -> bool {
        self.last.is_none()
    }

    /// Queues a report if `offset` has changed or a heartbeat is due, unless the previous report is still being
    /// written.
    pub fn offer(&mut self, offset: Option<u64>, heartbeat: Duration, now: Instant) {
        let Some(offset) = offset.filter(|_| self.written == REPORT_LEN) else { return };
        if self.last.is_none_or(|(last, at)| last != offset || now >= at + heartbeat) {
            self.bytes = wire::encode_report(offset);
            self.written = 0;
            self.last = Some((offset, now));
        }
    }

    /// Repeats the last report if more than half of the heartbeat interval has passed, and returns whether it did.
    pub fn repeat_early(&mut self, heartbeat: Duration, now: Instant) -> bool {
        let due = self.last.filter(|(_, at)| self.written == REPORT_LEN && now > *at + heartbeat / 2);
        self.offer(due.map(|(offset, _)| offset), Duration::ZERO, now);
        due.is_some()
    }

    pub fn unwritten(&self) -> &[u8] {
        &self.bytes[self.written..]
    }

    /// Advances by `n` written bytes and returns whether the report is complete.
    pub fn on_written(&mut self, n: usize) -> bool {
        self.written += n;
        self.written == REPORT_LEN
    }

    /// Returns when the next heartbeat report is due.
    pub fn next(&self, heartbeat: Duration, now: Instant) -> Instant {
        let last = self.last.filter(|_| self.written == REPORT_LEN);
        last.map_or(now, |(_, at)| at).max(now.checked_sub(heartbeat).unwrap_or(now)) + heartbeat
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_is_repeated_early_only_in_the_second_half_of_its_interval() {
        let heartbeat = Duration::from_millis(100);
        let start = Instant::now();
        let at = |ms| start + Duration::from_millis(ms);
        let mut reports = Reports::new();
        assert!(!reports.repeat_early(heartbeat, at(0)), "there is no report yet");

        reports.offer(Some(7), heartbeat, at(0));
        assert!(!reports.repeat_early(heartbeat, at(99)), "the report is still being written");
        reports.on_written(REPORT_LEN);

        assert_eq!([50, 51].map(|ms| reports.repeat_early(heartbeat, at(ms))), [false, true]);
        assert_eq!(reports.unwritten(), wire::encode_report(7));
        reports.on_written(REPORT_LEN);
        assert_eq!(reports.next(heartbeat, at(51)), at(151));
    }
}
