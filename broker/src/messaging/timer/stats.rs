//! Counts the timer messages that are not yet delivered. The counts are not persisted: a new master recounts, one chunk
//! at a time between deliveries.

use std::io;

use super::Status;
use super::frontier::Frontier;
use super::queue::{CHUNK, Timer, TimerQueue};

/// Interval for sampling the rates and the disk capacity, in ms.
const SAMPLE_MS: u64 = 10_000;

/// Timer statistics since this broker last became the master.
pub struct TimerStats {
    pub status: Status,
    /// When the last sample was taken, and where the queue ended then.
    last_sample: (i64, u64),
    /// Records completed since the last sample.
    completed: u64,
}

impl TimerStats {
    /// Starts counting at a queue offset.
    pub fn new(from: u64) -> TimerStats {
        TimerStats {
            status: Status { counted: from, ..Status::default() },
            last_sample: (0, u64::MAX),
            completed: 0,
        }
    }

    /// Counts one more chunk, up to the offset `end`. Skips the timers that `frontier` marks as completed.
    pub fn count(&mut self, queue: &TimerQueue, frontier: &Frontier, end: u64) -> io::Result<()> {
        let status = &mut self.status;
        let to = end.min(status.counted + CHUNK);
        for timer in queue.read(status.counted..to)?.iter().filter(|timer| frontier.is_pending(timer)) {
            status.pending += u64::from(!timer.is_recall());
            status.pending_bytes += u64::from(timer.size);
        }
        status.counted = to;
        Ok(())
    }

    /// Accounts for a timer that was delivered, recalled, dropped or copied forward.
    pub fn remove(&mut self, timer: &Timer) {
        self.completed += 1;
        if timer.queue_offset < self.status.counted {
            self.status.pending -= u64::from(!timer.is_recall());
            self.status.pending_bytes -= u64::from(timer.size);
        }
    }

    /// Updates the rates and the byte limit once per sampling interval.
    pub fn sample(&mut self, queue: &TimerQueue, max_percent: u64, now_ms: i64) {
        let elapsed_ms = now_ms.abs_diff(self.last_sample.0);
        if elapsed_ms < SAMPLE_MS {
            return;
        }

        let end = queue.offsets().end;
        let rate = |count: u64| count as f64 * 1e3 / elapsed_ms as f64;
        self.status.enqueue_rate = rate(end.saturating_sub(self.last_sample.1));
        self.status.dequeue_rate = rate(self.completed);
        self.last_sample = (now_ms, end);
        self.completed = 0;

        // The store logs a failure to read the disk size.
        if let Ok(space) = queue.store.space() {
            self.status.max_pending_bytes = Some(space.total / 100 * max_percent);
        }
    }
}
