//! Measures, for a period of a record, which keys moved and how long their messages waited. Does no I/O.
//!
//! A message belongs to the period in which it was first sent. Its queues are those in which a remoting consumer found it.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt;
use std::ops::Range;
use std::time::Duration;

use super::record::{Entry, Record, SendKind};

/// The messages of a record, by producer and key.
#[derive(Debug)]
pub struct Keys<'a> {
    messages: BTreeMap<(&'a str, Option<&'a str>), Vec<Message<'a>>>,
}

/// Where the messages of a key went in a period.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Location<'a> {
    /// To several queues, or to another one than the message before the period.
    Moved,
    /// To one queue of this broker group.
    Stayed(&'a str),
    /// No remoting consumer has received them.
    Unknown,
    /// The messages have no key.
    Unordered,
}

/// The sends of one producer's keys with the same [`Location`].
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Sends {
    pub keys: usize,
    /// Attempts that failed after the client's own retries.
    pub failed: usize,
    /// The longest time from a message's first attempt to the result of its last.
    pub pause: Duration,
}

#[derive(Debug, Default)]
struct Message<'a> {
    attempts: Range<Duration>,
    failed: usize,
    queues: BTreeSet<&'a str>,
    /// The first delivery to each consumer group.
    deliveries: BTreeMap<&'a str, Duration>,
}

impl<'a> Keys<'a> {
    /// The record may lack its first lines.
    pub fn of(record: &Record<'a>) -> Keys<'a> {
        let mut sends = Vec::new();
        let mut by_id = HashMap::<&str, Message<'a>>::new();
        for line in &record.lines {
            match line.entry {
                Entry::Send { producer, id, kind } => {
                    let key = if let SendKind::Ordered { key } = kind { Some(key) } else { None };
                    sends.push((producer, key, id));
                    by_id.entry(id).or_default().attempts = line.time..line.time;
                }
                Entry::Sent { id, .. } => by_id.entry(id).or_default().attempts.end = line.time,
                Entry::Unsent { id, .. } => {
                    let message = by_id.entry(id).or_default();
                    message.attempts.end = line.time;
                    message.failed += 1;
                }
                Entry::Delivery { group, id, place, .. } => {
                    let message = by_id.entry(id).or_default();
                    message.queues.extend(place.map(|place| place.queue));
                    message.deliveries.entry(group).or_insert(line.time);
                }
                _ => {}
            }
        }

        let mut messages = BTreeMap::<_, Vec<_>>::new();
        for (producer, key, id) in sends {
            messages.entry((producer, key)).or_default().extend(by_id.remove(id));
        }
        Keys { messages }
    }

    /// Returns the number of keys of which a consumer group has received a message.
    pub fn received_by(&self, group: &str) -> usize {
        let ordered = self.messages.iter().filter(|((_, key), _)| key.is_some());
        ordered.filter(|(_, all)| all.iter().any(|message| message.deliveries.contains_key(group))).count()
    }

    /// Returns the sends of a period, by producer and location.
    pub fn sends(&self, period: &Range<Duration>) -> BTreeMap<(&'a str, Location<'a>), Sends> {
        let mut rows = BTreeMap::<_, Sends>::new();
        for ((producer, key), messages) in &self.messages {
            let first = messages.partition_point(|message| message.attempts.start < period.start);
            let end = messages.partition_point(|message| message.attempts.start < period.end);
            let with_previous = &messages[first.saturating_sub(1)..end];
            let location = if key.is_some() { locate(with_previous) } else { Location::Unordered };

            let row = rows.entry((*producer, location)).or_default();
            row.keys += usize::from(key.is_some());
            for message in &messages[first..end] {
                row.failed += message.failed;
                row.pause = row.pause.max(message.attempts.end - message.attempts.start);
            }
        }
        rows
    }

    /// Returns, by consumer group, the longest time from the acknowledgement of a message to its delivery.
    pub fn delays(&self, period: &Range<Duration>) -> BTreeMap<&'a str, Duration> {
        let mut delays = BTreeMap::<_, Duration>::new();
        for message in self.messages.values().flatten().filter(|m| period.contains(&m.attempts.start)) {
            for (group, time) in &message.deliveries {
                let longest = delays.entry(*group).or_default();
                *longest = time.saturating_sub(message.attempts.end).max(*longest);
            }
        }
        delays
    }
}

impl fmt::Display for Location<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Location::Moved => "moved",
            Location::Stayed(broker) => broker,
            Location::Unknown => "unknown",
            Location::Unordered => "unordered",
        })
    }
}

fn locate<'a>(messages: &[Message<'a>]) -> Location<'a> {
    let queues = BTreeSet::from_iter(messages.iter().flat_map(|message| message.queues.iter().copied()));
    if queues.len() > 1 {
        return Location::Moved;
    }

    let broker = queues.first().and_then(|queue| queue.split('/').next());
    broker.map_or(Location::Unknown, Location::Stayed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_that_moves_with_its_first_message_of_a_period_has_its_own_pause() {
        let text = "\
10 send p 1 ordered moving
11 sent p 1
90 consumed c 1 a/1@0
100 send p 2 ordered moving
101 unsent p 2
110 send p 3 ordered staying
112 sent p 3
119 consumed c 3 a/0@0
400 sent p 2
401 consumed c 2 a/0@1
900 consumed c 3 a/0@0
";
        let keys = Keys::of(&Record::parse(text).unwrap());
        let ms = Duration::from_millis;
        let period = ms(100)..ms(200);
        let expected = [
            (("p", Location::Moved), Sends { keys: 1, failed: 1, pause: ms(300) }),
            (("p", Location::Stayed("a")), Sends { keys: 1, failed: 0, pause: ms(2) }),
        ];

        assert_eq!(keys.sends(&period), expected.into());
        assert_eq!(keys.delays(&period), [("c", ms(7))].into());
        assert_eq!([keys.received_by("c"), keys.received_by("d")], [2, 0]);
    }
}
