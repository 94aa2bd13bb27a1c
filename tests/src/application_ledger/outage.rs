//! Measures what one outage did to a client, for each broker group separately. Does no I/O.
//!
//! A producer's result does not name a broker group. A message therefore counts for the group in which the remoting
//! consumers found it, and for none if they found copies in several queues.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Range;
use std::time::Duration;

use super::record::{Entry, Record};

/// The queues of a topic in each broker group, as `NamedClients.java` creates them.
const QUEUES: u32 = 2;

/// A busy client has no longer gaps than this.
pub const LONGEST_USUAL_GAP: Duration = Duration::from_secs(2);

/// What a client noticed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Effect {
    /// By broker group. A consumer's pause is that of the group's worst queue.
    pub pauses: BTreeMap<String, Pause>,
    /// When sends failed after the client's own retries, from the start of the period.
    pub failures: Vec<Duration>,
}

/// The longest time without an acknowledgement or a delivery.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pause {
    pub length: Duration,
    /// Whether it was over at the end of the period. That takes a message that was first sent within the period, because
    /// an earlier one may have been in flight.
    pub has_ended: bool,
}

/// A period of a record, in times since 1970.
#[derive(Debug)]
pub struct Period<'a> {
    record: &'a Record<'a>,
    times: Range<Duration>,
    /// The messages that were first sent within the period.
    fresh: BTreeSet<&'a str>,
    queues: HashMap<&'a str, BTreeSet<&'a str>>,
}

/// An acknowledgement or a delivery.
struct Progress<'a> {
    time: Duration,
    queue: &'a str,
    is_fresh: bool,
}

impl<'a> Period<'a> {
    /// The record may lack the lines before the period. Lines after it help to locate messages.
    pub fn of(record: &'a Record<'a>, times: Range<Duration>) -> Period<'a> {
        let mut fresh = BTreeSet::new();
        let mut queues = HashMap::<&str, BTreeSet<&str>>::new();
        for line in &record.lines {
            match line.entry {
                Entry::Send { id, .. } if times.contains(&line.time) => fresh.extend([id]),
                Entry::Delivery { id, place: Some(place), .. } => {
                    queues.entry(id).or_default().insert(place.queue);
                }
                _ => {}
            }
        }
        Period { record, times, fresh, queues }
    }

    /// Returns the effect on a producer.
    pub fn producer(&self, name: &str, brokers: &[String]) -> Effect {
        let progress = self.progress(|entry| match entry {
            Entry::Sent { producer, id, .. } if producer == name => Some((id, self.only_queue(id)?)),
            _ => None,
        });
        let pause = |broker: &str| {
            self.pause(progress.iter().filter(|step| step.queue.split('/').next() == Some(broker)))
        };

        let failed = self
            .entries()
            .filter(|(_, entry)| matches!(entry, Entry::Unsent { producer, .. } if *producer == name));
        Effect {
            pauses: brokers.iter().map(|broker| (broker.clone(), pause(broker))).collect(),
            failures: failed.map(|(time, _)| time - self.times.start).collect(),
        }
    }

    /// Returns the effect on a consumer group.
    pub fn consumer(&self, name: &str, brokers: &[String]) -> Effect {
        let progress = self.progress(|entry| match entry {
            Entry::Delivery { group, id, place, .. } if group == name => {
                Some((id, place.map(|place| place.queue).or_else(|| self.only_queue(id))?))
            }
            _ => None,
        });
        let pause = |broker: &str| {
            let queues = (0..QUEUES).map(|number| format!("{broker}/{number}"));
            let pauses = queues.map(|queue| self.pause(progress.iter().filter(|step| step.queue == queue)));
            pauses.fold(Pause::NONE, Pause::worse)
        };

        Effect {
            pauses: brokers.iter().map(|broker| (broker.clone(), pause(broker))).collect(),
            failures: Vec::new(),
        }
    }

    fn entries(&self) -> impl Iterator<Item = (Duration, Entry<'a>)> {
        let within = self.record.lines.iter().filter(|line| self.times.contains(&line.time));
        within.map(|line| (line.time, line.entry))
    }

    /// `select` returns the message and the queue of an entry that is progress.
    fn progress(&self, select: impl Fn(Entry<'a>) -> Option<(&'a str, &'a str)>) -> Vec<Progress<'a>> {
        let steps = self.entries().filter_map(|(time, entry)| {
            let (id, queue) = select(entry)?;
            Some(Progress { time, queue, is_fresh: self.fresh.contains(id) })
        });
        steps.collect()
    }

    fn only_queue(&self, id: &str) -> Option<&'a str> {
        self.queues.get(id).filter(|queues| queues.len() == 1)?.first().copied()
    }

    fn pause<'s>(&self, steps: impl Iterator<Item = &'s Progress<'s>>) -> Pause {
        let mut last = self.times.start;
        let mut length = Duration::ZERO;
        let mut has_fresh = false;
        for step in steps {
            length = length.max(step.time.saturating_sub(last));
            has_fresh |= step.is_fresh;
            last = step.time;
        }

        let open = self.times.end.saturating_sub(last);
        Pause { length: length.max(open), has_ended: has_fresh && open <= length.max(LONGEST_USUAL_GAP) }
    }
}

impl Effect {
    /// Returns the pause of the worst broker group.
    pub fn pause(&self) -> Pause {
        self.pauses.values().copied().fold(Pause::NONE, Pause::worse)
    }
}

impl Pause {
    pub const NONE: Pause = Pause { length: Duration::ZERO, has_ended: true };

    /// Returns the longer length. It has ended if both have.
    pub fn worse(self, other: Pause) -> Pause {
        Pause { length: self.length.max(other.length), has_ended: self.has_ended && other.has_ended }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Broker group `a` is lost at 100. Its last message was in flight, and `twice` is repeated on group `b`.
    const RECORD: &str = "\
90 send p early plain
110 sent p early
120 consumed c early a/0@0
130 send p twice plain
300 sent p twice
310 consumed c twice b/0@0
320 send p failed plain
400 unsent p failed
410 send p other plain
420 sent p other
430 consumed c other b/1@0
600 send p first plain
610 sent p first
620 consumed c twice a/0@1
630 consumed c first a/0@2
640 consumed grpc first -
800 send p second plain
810 sent p second
820 consumed c second a/1@0
830 consumed grpc second -
";

    fn ms(count: u64) -> Duration {
        Duration::from_millis(count)
    }

    fn effect(client: &str, end_ms: u64) -> Effect {
        let record = Record::parse(RECORD).unwrap();
        let period = Period::of(&record, ms(100)..ms(end_ms));
        let brokers = ["a", "b"].map(str::to_owned);
        if client == "p" { period.producer(client, &brokers) } else { period.consumer(client, &brokers) }
    }

    #[test]
    fn another_broker_group_does_not_end_a_producers_pause() {
        let pauses = [("a", 500), ("b", 480)]
            .map(|(broker, length)| (broker.to_owned(), Pause { length: ms(length), has_ended: true }));

        assert_eq!(effect("p", 900), Effect { pauses: pauses.into(), failures: vec![ms(300)] });
    }

    #[test]
    fn a_message_in_flight_does_not_end_a_pause() {
        assert_eq!(effect("p", 500).pauses["a"], Pause { length: ms(390), has_ended: false });
    }

    #[test]
    fn earlier_progress_does_not_end_a_later_pause() {
        assert_eq!(effect("p", 5_000).pauses["a"], Pause { length: ms(4_190), has_ended: false });
    }

    #[test]
    fn a_consumer_pauses_until_it_reads_every_queue() {
        assert_eq!(effect("c", 700).pauses["a"], Pause { length: ms(600), has_ended: false });
        assert_eq!(effect("c", 900).pauses["a"], Pause { length: ms(720), has_ended: true });
    }

    #[test]
    fn a_delivery_without_a_place_counts_where_another_consumer_found_the_message() {
        assert_eq!(effect("grpc", 900).pauses["a"], Pause { length: ms(730), has_ended: true });
        assert_eq!(effect("grpc", 900).pause(), Pause { length: ms(800), has_ended: false });
    }
}
