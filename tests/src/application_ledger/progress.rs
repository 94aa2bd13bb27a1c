//! Counts how far a run has come, from each line of its record once, so that a test can poll it cheaply. It needs one
//! consumer group, and producers that record places. Judges nothing: that is the task of the checker, at the end.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use super::record::{Entry, Place, Record};

const KEPT_FAILURES: usize = 5;

/// The figures of a run so far.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Counts {
    /// Sends without a result yet.
    pub open: u64,
    /// Sends acknowledged with `SEND_OK`.
    pub acknowledged: u64,
    /// Sends that were stored but reported a flush or replication failure.
    pub late: u64,
    /// Sends that failed after the client's own retries.
    pub failed: u64,
    /// Distinct places consumed.
    pub consumed: u64,
    /// Places that were acknowledged and are not consumed so far.
    pub missing: u64,
    /// Further deliveries from a consumed place.
    pub repeated: u64,
    /// The longest send since the mark.
    pub longest: Duration,
    /// The longest time without an acknowledgement since the mark.
    pub silence: Duration,
    /// Why the latest sends failed.
    pub failures: Vec<String>,
    /// By broker name.
    pub brokers: BTreeMap<String, BrokerCounts>,
}

/// The part of one broker group.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct BrokerCounts {
    pub acknowledged: u64,
    pub consumed: u64,
}

/// What is needed to keep the counts current.
#[derive(Debug, Default)]
pub struct Progress {
    counts: Counts,
    /// When each open send began.
    open: HashMap<String, Duration>,
    consumed: HashSet<(String, u64)>,
    missing: HashSet<(String, u64)>,
    /// The time of the latest line.
    now: Duration,
    /// Absent unless the producers run.
    silent_since: Option<Duration>,
}

impl Counts {
    /// Returns what one broker group acknowledged.
    pub fn acknowledged_by(&self, broker_name: &str) -> u64 {
        self.brokers.get(broker_name).map_or(0, |broker| broker.acknowledged)
    }

    /// Formats the counts of a run that the checker has passed.
    pub fn summary(&self) -> String {
        let Counts { acknowledged, consumed, failed, late, repeated, .. } = self;
        format!(
            "{acknowledged} acknowledged, 0 lost ({consumed} consumed, {repeated} again), {failed} failed, {late} late"
        )
    }
}

impl Progress {
    /// Counts the next part of the record.
    pub fn add(&mut self, part: &Record<'_>) {
        for line in &part.lines {
            self.now = line.time;
            if let Some(since) = self.silent_since {
                self.counts.silence = self.counts.silence.max(self.now.saturating_sub(since));
            }

            match line.entry {
                Entry::Start => self.silent_since = Some(self.now),
                Entry::Stop => self.silent_since = None,
                Entry::Send { id, .. } => self.open.extend([(id.to_owned(), self.now)]),
                Entry::Sent { id, place: Some(place), .. } => self.on_acknowledged(id, place),
                Entry::Unsent { id, is_stored, .. } => self.on_unsent(id, is_stored),
                Entry::Delivery { place: Some(place), .. } => self.on_delivery(place),
                Entry::Note if self.counts.failed > 0 && line.text.contains("Exception") => {
                    self.keep_failure(line.text);
                }
                _ => {}
            }
        }
    }

    /// Resets the longest send and the longest silence at the latest line.
    pub fn mark(&mut self) {
        self.counts.longest = Duration::ZERO;
        self.counts.silence = Duration::ZERO;
        self.silent_since = self.silent_since.and(Some(self.now));
    }

    pub fn counts(&self) -> Counts {
        Counts {
            open: self.open.len() as u64,
            consumed: self.consumed.len() as u64,
            missing: self.missing.len() as u64,
            ..self.counts.clone()
        }
    }

    fn on_acknowledged(&mut self, id: &str, place: Place<'_>) {
        self.end_send(id);
        self.silent_since = self.silent_since.and(Some(self.now));
        self.counts.acknowledged += 1;
        self.broker(place).acknowledged += 1;

        // The delivery can come first.
        let place = owned(place);
        if !self.consumed.contains(&place) {
            self.missing.insert(place);
        }
    }

    fn on_unsent(&mut self, id: &str, is_stored: bool) {
        self.end_send(id);
        if is_stored {
            self.counts.late += 1;
        } else {
            self.counts.failed += 1;
        }
    }

    fn on_delivery(&mut self, place: Place<'_>) {
        let key = owned(place);
        self.missing.remove(&key);
        if self.consumed.insert(key) {
            self.broker(place).consumed += 1;
        } else {
            self.counts.repeated += 1;
        }
    }

    fn end_send(&mut self, id: &str) {
        if let Some(began) = self.open.remove(id) {
            self.counts.longest = self.counts.longest.max(self.now.saturating_sub(began));
        }
    }

    fn keep_failure(&mut self, text: &str) {
        let failures = &mut self.counts.failures;
        if failures.len() == KEPT_FAILURES {
            failures.remove(0);
        }
        failures.push(text.to_owned());
    }

    fn broker(&mut self, place: Place<'_>) -> &mut BrokerCounts {
        self.counts.brokers.entry(place.broker_name().to_owned()).or_default()
    }
}

fn owned(place: Place<'_>) -> (String, u64) {
    (place.queue.to_owned(), place.queue_offset)
}

#[cfg(test)]
mod tests {
    use super::*;

    const RUN: &str = "\
0 start
10 send p early plain
15 consumed c early a/0@0
20 sent p early a/0@0
30 send p failed plain
330 unsent p failed
330 note p failed TimeoutException
340 send p late plain
350 unsent p late SLAVE_NOT_AVAILABLE
400 send p unread plain
420 sent p unread b/0@0
430 consumed c early a/0@0
440 send p open plain
";

    fn progress(parts: &[&str]) -> Progress {
        let mut progress = Progress::default();
        parts.iter().for_each(|part| progress.add(&Record::parse(part).unwrap()));
        progress
    }

    #[test]
    fn each_result_of_a_send_and_each_delivery_is_counted() {
        let broker = |name: &str, consumed| (name.to_owned(), BrokerCounts { acknowledged: 1, consumed });
        let expected = Counts {
            open: 1,
            acknowledged: 2,
            late: 1,
            failed: 1,
            consumed: 1,
            missing: 1,
            repeated: 1,
            longest: Duration::from_millis(300),
            silence: Duration::from_millis(400),
            failures: vec!["note p failed TimeoutException".to_owned()],
            brokers: [broker("a", 1), broker("b", 0)].into(),
        };

        assert_eq!(progress(&[RUN]).counts(), expected);
        assert_eq!(progress(&Vec::from_iter(RUN.split_inclusive('\n'))).counts(), expected);
    }

    #[test]
    fn a_silence_counts_from_the_mark_to_the_stop_even_if_it_has_not_ended() {
        let mut progress = progress(&[RUN]);
        progress.mark();
        progress.add(&Record::parse("500 stop\n900 audited\n").unwrap());

        assert_eq!(progress.counts().silence, Duration::from_millis(60));
        assert_eq!(progress.counts().longest, Duration::ZERO);
    }
}
