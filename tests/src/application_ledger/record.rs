//! Parses the record of a run, which a workload such as `tests/compat/ledger/src` writes. Each line starts with its time in ms since 1970.
//!
//! | Line | Meaning |
//! |---|---|
//! | `producer NAME TOPIC`, `consumer GROUP TOPIC` | declares a client |
//! | `start`, `stop` | the producers start; they are told to stop |
//! | `send PRODUCER ID plain\|transaction\|ordered KEY` | precedes the first attempt to send a message |
//! | `sent PRODUCER ID [PLACE]` | an attempt was acknowledged. A `PLACE` also asks for the checks of places in its topic |
//! | `unsent PRODUCER ID [STATUS]` | it failed, but the message may be stored. A `STATUS` says that it is stored, but not durable |
//! | `commit ID`, `rollback ID` | the decision of the local transaction, before the cluster learns it |
//! | `consumed GROUP ID PLACE`, `failed GROUP ID PLACE` | a delivery. `PLACE` is `BROKER/QUEUE@OFFSET` in the topic, or `-` |
//! | `acked GROUP ID` | a simple consumer's `ack()` has succeeded |
//! | `acks sync\|async` | how the cluster replicates from now on; `sync` at first |
//! | `offline GROUP`, `online GROUP` | the group's consumer begins to close, or to start |
//! | `dead GROUP ID`, `audited` | a dead letter; the end of a complete list of them, which replaces earlier lists |
//! | `violation TEXT` | a client saw what its test forbids, such as a failed receive |
//! | `event TEXT`, `note TEXT` | what the test did; what a client reported. Both are only for the reader |
//! | `end LINES` | the last line, with the number of lines before it |

use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// How long before and after its send an event counts as part of a message's history.
const NEARBY: Duration = Duration::from_secs(10);

/// The lines of a record, in the order in which they happened.
#[derive(Debug)]
pub struct Record<'a> {
    pub(super) lines: Vec<Line<'a>>,
}

#[derive(Debug)]
pub(super) struct Line<'a> {
    pub time: Duration,
    pub entry: Entry<'a>,
    /// All but the time.
    pub text: &'a str,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Entry<'a> {
    Producer { name: &'a str, topic: &'a str },
    Consumer { group: &'a str, topic: &'a str },
    Start,
    Stop,
    Send { producer: &'a str, id: &'a str, kind: SendKind<'a> },
    Sent { producer: &'a str, id: &'a str, place: Option<Place<'a>> },
    Unsent { producer: &'a str, id: &'a str, is_stored: bool },
    Commit { id: &'a str },
    Rollback { id: &'a str },
    Delivery { group: &'a str, id: &'a str, place: Option<Place<'a>>, is_consumed: bool },
    Acked { group: &'a str, id: &'a str },
    Acks { are_sync: bool },
    Offline { group: &'a str },
    Online { group: &'a str },
    Dead { group: &'a str, id: &'a str },
    Audited,
    Violation,
    Event,
    Note,
    End { lines: usize },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SendKind<'a> {
    Plain,
    Transaction,
    Ordered { key: &'a str },
}

/// Where one copy of a message is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Place<'a> {
    pub queue: &'a str,
    pub queue_offset: u64,
}

impl<'a> Place<'a> {
    pub fn broker_name(&self) -> &'a str {
        self.queue.rsplit_once('/').map_or(self.queue, |(broker_name, _)| broker_name)
    }
}

impl<'a> Record<'a> {
    /// Parses a record, which may be unfinished. Text after the last line feed is ignored.
    ///
    /// # Errors
    /// A line is malformed.
    pub fn parse(text: &'a str) -> Result<Record<'a>, String> {
        let complete = text.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n'));
        let lines = complete.enumerate().map(|(index, line)| {
            parse_line(line).ok_or_else(|| format!("line {} is malformed: {line}", index + 1))
        });

        Ok(Record { lines: lines.collect::<Result<_, _>>()? })
    }

    /// Returns the lines about a message in one consumer group, those that show where it is stored, and the events
    /// around its send.
    pub fn history(&self, consumer: &str, message: &str) -> Vec<String> {
        let is_named = |line: &Line<'_>, name: &str| line.text.split(' ').any(|word| word == name);
        let Some(first) = self.lines.iter().find(|line| is_named(line, message)) else { return Vec::new() };

        let mut places = Vec::new();
        let mut history = Vec::new();
        for line in &self.lines {
            let is_shown = match line.entry {
                Entry::Delivery { group, id, place, .. } if id == message => {
                    let is_new_place = place.is_some() && !places.contains(&place);
                    places.push(place);
                    group == consumer || is_new_place
                }
                Entry::Acked { group, id } => group == consumer && id == message,
                Entry::Dead { .. } => false,
                Entry::Event => line.time.abs_diff(first.time) <= NEARBY,
                _ => is_named(line, message),
            };
            if is_shown {
                history.push(format!("{} {}", line.time.as_millis(), line.text));
            }
        }
        history
    }

    /// Returns why the record does not cover a whole run, if it does not.
    pub(super) fn incompleteness(&self) -> Option<&'static str> {
        let mut entries = self.lines.iter().map(|line| line.entry);
        let last = entries.next_back();
        if last != Some(Entry::End { lines: entries.len() }) {
            return Some("the record is truncated or lacks lines");
        }

        let has_stages =
            [Entry::Start, Entry::Stop, Entry::Audited].iter().all(|stage| entries.any(|e| e == *stage));
        (!has_stages).then_some("the record lacks the start, the stop, or an audit after the stop")
    }
}

/// Returns the time since 1970, as in the record.
pub fn now() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("the clock is after 1970")
}

/// Returns the lines of a record's text from a time on, without parsing the earlier ones.
pub fn since(text: &str, time: Duration) -> &str {
    let recent =
        text.split_inclusive('\n').rev().take_while(|line| time_of(line).is_none_or(|at| at >= time));
    &text[text.len() - recent.map(str::len).sum::<usize>()..]
}

/// Adds the deliveries of a second process on the same machine to a record's text, in the order of their times.
pub fn merge(first: &str, second: &str) -> String {
    let is_complete = |line: &&str| line.ends_with('\n');
    let is_delivery = |line: &&str| matches!(line.split(' ').nth(1), Some("consumed" | "failed"));
    let mut deliveries = second.split_inclusive('\n').filter(is_complete).filter(is_delivery).peekable();

    let mut merged = String::new();
    let mut added = 0;
    for line in first.split_inclusive('\n').filter(is_complete) {
        while let Some(delivery) = deliveries.next_if(|delivery| time_of(delivery) < time_of(line)) {
            merged.push_str(delivery);
            added += 1;
        }

        match parse_line(line.trim_end()) {
            Some(Line { time, entry: Entry::End { lines }, .. }) => {
                merged.push_str(&format!("{} end {}\n", time.as_millis(), lines + added));
            }
            _ => merged.push_str(line),
        }
    }
    merged
}

fn time_of(line: &str) -> Option<Duration> {
    Some(Duration::from_millis(line.split_once(' ')?.0.parse().ok()?))
}

fn parse_line(line: &str) -> Option<Line<'_>> {
    let (time_ms, text) = line.split_once(' ')?;
    let time = Duration::from_millis(time_ms.parse().ok()?);

    let entry = match *Vec::from_iter(text.split(' ')) {
        ["producer", name, topic] => Entry::Producer { name, topic },
        ["consumer", group, topic] => Entry::Consumer { group, topic },
        ["start"] => Entry::Start,
        ["stop"] => Entry::Stop,
        ["send", producer, id, "plain"] => Entry::Send { producer, id, kind: SendKind::Plain },
        ["send", producer, id, "transaction"] => Entry::Send { producer, id, kind: SendKind::Transaction },
        ["send", producer, id, "ordered", key] => {
            Entry::Send { producer, id, kind: SendKind::Ordered { key } }
        }
        ["sent", producer, id] => Entry::Sent { producer, id, place: None },
        ["sent", producer, id, place] => Entry::Sent { producer, id, place: Some(parse_place(place)?) },
        ["unsent", producer, id] => Entry::Unsent { producer, id, is_stored: false },
        ["unsent", producer, id, _status] => Entry::Unsent { producer, id, is_stored: true },
        ["commit", id] => Entry::Commit { id },
        ["rollback", id] => Entry::Rollback { id },
        [result @ ("consumed" | "failed"), group, id, place] => {
            let place = if place == "-" { None } else { Some(parse_place(place)?) };
            Entry::Delivery { group, id, place, is_consumed: result == "consumed" }
        }
        ["acked", group, id] => Entry::Acked { group, id },
        ["acks", mode @ ("sync" | "async")] => Entry::Acks { are_sync: mode == "sync" },
        ["offline", group] => Entry::Offline { group },
        ["online", group] => Entry::Online { group },
        ["dead", group, id] => Entry::Dead { group, id },
        ["audited"] => Entry::Audited,
        ["violation", ..] => Entry::Violation,
        ["event", ..] => Entry::Event,
        ["note", ..] => Entry::Note,
        ["end", lines] => Entry::End { lines: lines.parse().ok()? },
        _ => return None,
    };
    Some(Line { time, entry, text })
}

fn parse_place(text: &str) -> Option<Place<'_>> {
    let (queue, queue_offset) = text.split_once('@')?;
    Some(Place { queue, queue_offset: queue_offset.parse().ok()? })
}
