//! Counts and latencies of a run, per second and in total. Does no I/O.

use std::fmt;
use std::time::Duration;

use hdrhistogram::Histogram;
use serde::Serialize;

use super::Load;
use crate::load::new_histogram;

/// Messages due within this time of the end do not count as unsent, because timer granularity may have delayed them.
const END_MARGIN: Duration = Duration::from_millis(100);

/// Statistics of a whole run.
#[derive(Debug, Serialize)]
pub struct Summary {
    pub(super) load: Load,
    pub(super) seconds: f64,
    pub(super) interrupted: bool,
    /// Latency from the send to its acknowledgement.
    pub(super) sent: Latencies,
    /// From the send until a consumer has the message.
    pub(super) received: Latencies,
    /// Number of failed sends and pulls.
    pub(super) failed: u64,
    pub(super) failed_sends: u64,
    /// Messages that were due but not sent before the end. They are not included in the latencies.
    pub(super) unsent: u64,
    first_failure: Option<String>,
    pub(super) timeline: Vec<Second>,
}

/// One second of a run.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Second {
    pub(super) sent: Latencies,
    pub(super) received: Latencies,
    failed: u64,
}

#[derive(Clone, Copy, Debug, Serialize)]
pub struct Latencies {
    pub messages: u64,
    pub p50_ms: f64,
    pub p99_ms: f64,
    pub p999_ms: f64,
    pub max_ms: f64,
}

#[derive(Default)]
pub struct Stats {
    pub sent: Series,
    pub received: Series,
    pub failed_sends: u64,
    failed_this_second: u64,
    first_failure: Option<String>,
    timeline: Vec<Second>,
}

pub struct Series {
    second: Histogram<u64>,
    all: Histogram<u64>,
}

impl Summary {
    /// Describes failed requests or missing messages, if there were any.
    pub fn problem(&self) -> Option<String> {
        if let Some(first) = &self.first_failure {
            return Some(format!("{} requests failed, the first with: {first}", self.failed));
        }
        let (missing, waited) =
            (self.sent.messages.saturating_sub(self.received.messages), self.load.timeout_secs);
        (missing > 0 && self.load.consumers > 0 && !self.interrupted).then(|| {
            format!("{missing} acknowledged messages were not received within {waited} s; if the consumers were behind, raise --timeout-secs")
        })
    }
}

impl Stats {
    pub fn fail(&mut self, why: String) {
        self.failed_this_second += 1;
        self.first_failure.get_or_insert(why);
    }

    pub fn is_drained(&self) -> bool {
        self.received.all.len() >= self.sent.all.len()
    }

    pub fn close_second(&mut self) -> Second {
        let failed = std::mem::take(&mut self.failed_this_second);
        let second =
            Second { sent: self.sent.close_second(), received: self.received.close_second(), failed };
        self.timeline.push(second);
        second
    }

    pub fn finish(self, load: Load, elapsed: Duration, interrupted: bool) -> Summary {
        let sending = elapsed.min(Duration::from_secs(load.secs)).saturating_sub(END_MARGIN);
        let due = (sending.as_millis() * u128::from(load.rate)).div_ceil(1000) as u64;
        Summary {
            load,
            seconds: elapsed.as_secs_f64(),
            interrupted,
            sent: Latencies::of(&self.sent.all),
            received: Latencies::of(&self.received.all),
            failed: self.failed_this_second + self.timeline.iter().map(|second| second.failed).sum::<u64>(),
            failed_sends: self.failed_sends,
            unsent: due.saturating_sub(self.sent.all.len() + self.failed_sends),
            first_failure: self.first_failure,
            timeline: self.timeline,
        }
    }
}

impl Series {
    pub fn record(&mut self, latency: Duration) {
        self.second.saturating_record(latency.as_nanos() as u64);
        self.all.saturating_record(latency.as_nanos() as u64);
    }

    fn close_second(&mut self) -> Latencies {
        Latencies::of(&std::mem::replace(&mut self.second, new_histogram()))
    }
}

impl Default for Series {
    fn default() -> Self {
        Self { second: new_histogram(), all: new_histogram() }
    }
}

impl Latencies {
    /// Formats the latency `ms` for display, or returns `-` if there were no messages.
    pub fn format_ms(&self, ms: f64) -> String {
        if self.messages == 0 { "-".to_owned() } else { format!("{ms:.2}") }
    }

    fn of(nanos: &Histogram<u64>) -> Self {
        let [p50_ms, p99_ms, p999_ms, max_ms] =
            [0.5, 0.99, 0.999, 1.0].map(|quantile| (nanos.value_at_quantile(quantile) / 1000) as f64 / 1e3);
        Self { messages: nanos.len(), p50_ms, p99_ms, p999_ms, max_ms }
    }
}

impl fmt::Display for Second {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, row) in [("sent", self.sent), ("received", self.received)] {
            write!(out, "{name} {:>6}, p99 {:>6} ms  ", row.messages, row.format_ms(row.p99_ms))?;
        }
        write!(out, "failed {}", self.failed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOAD: Load = Load {
        rate: 1,
        body: 8,
        secs: 3,
        producers: 1,
        in_flight: 1,
        consumers: 1,
        queues: 1,
        timeout_secs: 1,
    };

    /// Builds a tally with one send of the given latency (ms) in each second, and nothing received.
    fn stats(seconds: &[Option<u64>]) -> Stats {
        let mut stats = Stats::default();
        for ms in seconds {
            if let Some(ms) = ms {
                stats.sent.record(Duration::from_millis(*ms));
            }
            stats.close_second();
        }
        stats
    }

    #[test]
    fn a_missing_message_is_a_problem_if_consumers_had_time_to_get_it() {
        let problem =
            |load, interrupted| stats(&[Some(1)]).finish(load, Duration::ZERO, interrupted).problem();
        assert!(problem(LOAD, false).unwrap().starts_with("1 acknowledged messages were not received"));
        assert_eq!((problem(LOAD, true), problem(Load { consumers: 0, ..LOAD }, false)), (None, None));
    }

    #[test]
    fn a_stall_that_lasts_to_the_end_shows_as_unsent_messages() {
        let finish = |stats: Stats, secs| stats.finish(LOAD, Duration::from_secs(secs), false);
        let stalled = finish(stats(&[Some(1), None, None]), 3);
        assert!(stalled.unsent == 2 && stalled.text().contains("the rate was not reached"), "{stalled:?}");
        let interrupted = finish(stats(&[Some(1)]), 1);
        assert!(interrupted.unsent == 0 && !interrupted.text().contains("unsent"), "{interrupted:?}");
        assert_eq!(finish(Stats { failed_sends: 2, ..stats(&[Some(1), None, None]) }, 4).unsent, 0);
    }

    #[test]
    fn latency_without_messages_is_shown_as_dash() {
        let mut stats = stats(&[Some(1)]);
        assert!(stats.close_second().to_string().starts_with("sent      0, p99      - ms"));
        let text = stats.finish(LOAD, Duration::from_secs(1), false).text();
        assert!(text.lines().any(|line| line.starts_with("received") && line.ends_with(" -")), "{text}");
    }

    #[test]
    fn long_plot_preserves_single_slow_and_idle_seconds() {
        let mut seconds = [Some(2); 600];
        (seconds[15], seconds[35]) = (Some(900), None);
        let text = stats(&seconds).finish(LOAD, Duration::from_secs(600), false).text();
        assert_eq!(text.lines().nth(1), Some("    1000 | # !"), "{text}");
    }
}
