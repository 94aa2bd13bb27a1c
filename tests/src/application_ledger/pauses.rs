//! Measures the longest time for which a client made no progress while the producers ran.

use std::time::Duration;

use super::record::{Entry, Record};

/// Returns the longest time without an acknowledged send.
pub fn of_producer(record: &Record<'_>, name: &str) -> Duration {
    longest(record, |entry| {
        matches!(entry, Entry::Sent { producer, .. } if producer == name).then_some(Step::Progress)
    })
}

/// Returns the longest time without a delivery. Time offline does not count, but the time to start does.
pub fn of_consumer(record: &Record<'_>, name: &str) -> Duration {
    longest(record, |entry| match entry {
        Entry::Delivery { group, .. } if group == name => Some(Step::Progress),
        Entry::Offline { group } if group == name => Some(Step::Offline),
        Entry::Online { group } if group == name => Some(Step::Online),
        _ => None,
    })
}

enum Step {
    Progress,
    Offline,
    Online,
}

fn longest(record: &Record<'_>, step_of: impl Fn(Entry<'_>) -> Option<Step>) -> Duration {
    let mut longest = Duration::ZERO;
    let mut waiting_since = None;

    for line in record.lines.iter().skip_while(|line| line.entry != Entry::Start) {
        if let Some(since) = waiting_since {
            longest = longest.max(line.time.saturating_sub(since));
        }

        waiting_since = match (line.entry, step_of(line.entry)) {
            (Entry::Stop, _) => break,
            (Entry::Start, _) | (_, Some(Step::Online)) => Some(line.time),
            (_, Some(Step::Offline)) => None,
            (_, Some(Step::Progress)) => waiting_since.and(Some(line.time)),
            (_, None) => waiting_since,
        };
    }
    longest
}
