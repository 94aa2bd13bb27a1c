//! Checks the invariants using only the commit log. Each record is examined once, in order, as soon as it is written.
//! When the log is truncated, the removed records are forgotten and the invariants must hold for the rest.

mod timers;

use std::collections::BTreeMap;

use broker::metadata::{self, Change};
use protocol::message::{Record, SYS_COMMITTED, SYS_TRANSACTION};
use protocol::names::{
    CHECK_MAX_TIME_TOPIC, HALF_TOPIC, METADATA_TOPIC, OP_HALF_TOPIC, PROGRESS_TOPIC, SCHEDULE_TOPIC,
    TIMER_TOPIC,
};
use protocol::properties::{self, names};
use store::Store;

/// Topic whose messages advance the log's store time.
pub const CLOCK: &str = "Clock";

/// A producer's decision about its transaction, which never changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decision {
    Commit,
    RollBack,
    /// The producer responds "unknown" to every check.
    None,
}

/// Returns the decision for a message id.
pub fn decision(id: u64) -> Decision {
    [Decision::Commit, Decision::RollBack, Decision::Commit, Decision::None][id as usize % 4]
}

/// A scheduled or half message, pending or already delivered.
#[derive(Debug, Clone)]
pub struct Parked {
    pub id: u64,
    pub topic: String,
    pub stored_at: i64,
    /// The delay level, starting at 1, or 0 for a half message.
    pub level: usize,
    /// Physical offset of the delivered record.
    pub made: Option<u64>,
}

/// The state of a half message.
#[derive(Debug, Clone)]
pub struct Half {
    pub offset: i64,
    pub group: String,
    /// Physical offset of the op record that resolves it.
    pub listed: Option<u64>,
    /// Physical offset of its record in the topic of discarded transactions.
    pub given_up: Option<u64>,
}

#[derive(Default)]
pub struct Judge {
    /// Delay of each level, in milliseconds.
    pub delays: Vec<i64>,
    /// Number of checks that a producer gets for one message.
    pub checks: usize,
    /// End offsets of all records, in order.
    pub ends: Vec<u64>,
    pub parked: BTreeMap<u64, Parked>,
    pub halves: BTreeMap<u64, Half>,
    pub timers: BTreeMap<u64, timers::Timer>,
    /// Ids of immediately visible messages, by physical offset.
    pub plain: BTreeMap<u64, u64>,
    /// Metadata changes in the log, with their physical offsets.
    pub topics: Vec<(u64, Change)>,
    /// Total number of checks sent for each message id.
    pub asked: BTreeMap<u64, usize>,
}

impl Judge {
    /// Checks the records appended since the last call.
    pub fn read(&mut self, store: &Store, now: i64) {
        let from = self.ends.last().copied().unwrap_or(0).max(store.begin());
        if from < store.written() {
            store.records_from(from, &mut |record| self.take(record, now)).unwrap();
        }
        if let Some((physical, timer)) = self.waiting_timers().next() {
            assert!(*physical >= store.begin(), "retention took the timer at {physical}: {timer:?}");
        }
        for (physical, parked) in self.waiting() {
            assert!(physical >= store.begin(), "retention took what waits at {physical}: {parked:?}");
        }
    }

    /// Forgets the records after `end`, following a power loss or a promotion. Returns the metadata changes that were
    /// removed.
    pub fn cut(&mut self, end: u64) -> Vec<Change> {
        let is_there = |at: &mut Option<u64>| *at = at.filter(|at| *at < end);
        self.ends.retain(|known| *known <= end);
        self.plain.retain(|physical, _| *physical < end);
        self.parked.retain(|physical, _| *physical < end);
        self.halves.retain(|physical, _| *physical < end);
        self.parked.values_mut().for_each(|parked| is_there(&mut parked.made));
        self.timers.retain(|physical, _| *physical < end);
        self.timers.values_mut().for_each(|timer| is_there(&mut timer.parked.made));
        for half in self.halves.values_mut() {
            is_there(&mut half.listed);
            is_there(&mut half.given_up);
        }
        let from = self.topics.partition_point(|(at, _)| *at < end);
        self.topics.split_off(from).into_iter().map(|(_, change)| change).collect()
    }

    /// Returns whether the topic existed when the log ended at `end`.
    pub fn had_topic(&self, name: &str, end: u64) -> bool {
        let mut told =
            self.topics.iter().filter(|(at, _)| *at < end).filter_map(|(_, change)| match change {
                Change::PutTopic(topic) => Some((&topic.topic_name, true)),
                Change::DeleteTopic { topic, .. } => Some((topic, false)),
                _ => None,
            });
        told.rfind(|(topic, _)| *topic == name).is_some_and(|(_, is_there)| is_there)
    }

    fn take(&mut self, record: &Record<'_>, now: i64) {
        let physical = record.physical_offset as u64;
        self.ends.push(physical + record.total_size as u64);
        let property = |name| properties::get(record.properties, name).unwrap_or("").to_owned();
        match record.topic {
            SCHEDULE_TOPIC => self.park(record, record.queue_id as usize + 1, property(names::REAL_TOPIC)),
            TIMER_TOPIC => self.park_timer(record),
            HALF_TOPIC => {
                self.park(record, 0, property(names::REAL_TOPIC));
                let (offset, group) = (record.queue_offset, property(names::PRODUCER_GROUP));
                self.halves.insert(physical, Half { offset, group, listed: None, given_up: None });
            }
            OP_HALF_TOPIC => self.list(physical, std::str::from_utf8(record.body).unwrap()),
            CHECK_MAX_TIME_TOPIC => self.give_up(record),
            METADATA_TOPIC => {
                let changes = metadata::decode(record.body).changes;
                self.topics.extend(changes.into_iter().map(|change| (physical, change)));
            }
            PROGRESS_TOPIC | CLOCK => {}
            _ => match record.prepared_transaction_offset as u64 {
                0 => _ = self.plain.insert(physical, id(record.body)),
                source if self.timers.contains_key(&source) => self.deliver_timer(record, now),
                source => self.make(record, source, now),
            },
        }
    }

    fn park(&mut self, record: &Record<'_>, level: usize, topic: String) {
        let (id, stored_at) = (id(record.body), record.store_timestamp);
        let parked = Parked { id, topic, stored_at, level, made: None };
        self.parked.insert(record.physical_offset as u64, parked);
    }

    /// Checks the delivery of the pending message at `source`.
    fn make(&mut self, record: &Record<'_>, source: u64, now: i64) {
        let physical = record.physical_offset as u64;
        let parked = self.parked.get(&source).unwrap_or_else(|| panic!("{record:?} names nothing")).clone();
        assert_eq!(parked.made, None, "what waited at {source} comes twice, again at {physical}: {parked:?}");
        assert_eq!((id(record.body), record.topic), (parked.id, &*parked.topic), "another one was meant");
        assert!(!self.is_dropped(source, &parked), "its topic was deleted, and a new one got it: {parked:?}");
        if let Some(half) = self.halves.get(&source) {
            assert_eq!(half.listed, None, "{parked:?} had a verdict already, and comes at {physical}");
            assert_eq!(half.given_up, None, "{parked:?} was given up already, and comes at {physical}");
            assert_eq!(record.sys_flag & SYS_TRANSACTION, SYS_COMMITTED);
            assert_eq!(decision(parked.id), Decision::Commit, "a verdict flipped: {parked:?}");
        } else {
            let due = parked.stored_at + self.delays[parked.level - 1];
            assert!(now >= due, "{parked:?} is due at {due} and comes at {now}");
            let later =
                self.parked.range(source + 1..).find(|(_, p)| p.level == parked.level && p.made.is_some());
            assert!(later.is_none(), "{parked:?} comes behind {later:?}");
        }
        self.parked.get_mut(&source).unwrap().made = Some(physical);
    }

    fn list(&mut self, physical: u64, offsets: &str) {
        for offset in offsets.split(',').filter_map(|text| text.parse::<i64>().ok()) {
            let half = self.halves.values_mut().find(|half| half.offset == offset);
            half.expect("only halves are listed").listed.get_or_insert(physical);
        }
    }

    fn give_up(&mut self, record: &Record<'_>) {
        let source = record.prepared_transaction_offset as u64;
        let half = self.halves.get_mut(&source).expect("what is given up names its half");
        let asked = self.asked.get(&id(record.body)).copied().unwrap_or(0);
        assert!(asked >= self.checks, "given up after {asked} questions: {record:?}");
        assert_eq!(
            (half.given_up, half.listed),
            (None, None),
            "given up though it had a verdict: {record:?}"
        );
        assert_eq!(self.parked[&source].made, None, "given up though it was committed: {record:?}");
        half.given_up = Some(record.physical_offset as u64);
    }

    /// Returns whether the message's target topic was deleted after the message was stored.
    pub fn is_dropped(&self, physical: u64, parked: &Parked) -> bool {
        self.topics.iter().any(|(_, change)| {
            matches!(change, Change::DeleteTopic { topic, end } if *topic == parked.topic && physical < *end)
        })
    }

    /// Returns the messages that are still pending: not delivered, not resolved, and not dropped with their topic.
    pub fn waiting(&self) -> impl Iterator<Item = (u64, &Parked)> {
        let waits = |(physical, parked): &(&u64, &Parked)| {
            let is_settled = self.halves.get(physical).is_some_and(Half::is_settled);
            parked.made.is_none() && !is_settled && !self.is_dropped(**physical, parked)
        };
        self.parked.iter().filter(waits).map(|(physical, parked)| (*physical, parked))
    }

    /// Asserts that no message is pending and that every transaction has the right outcome.
    pub fn assert_all_has_come(&self) {
        let left: Vec<_> = self.waiting().collect();
        assert!(left.is_empty(), "still waiting: {left:?}");
        for (physical, half) in &self.halves {
            let parked = &self.parked[physical];
            let is_made = parked.made.is_some();
            let is_right = match decision(parked.id) {
                _ if self.is_dropped(*physical, parked) => true,
                Decision::Commit => is_made || half.given_up.is_some(),
                Decision::RollBack => !is_made && half.listed.is_some(),
                Decision::None => !is_made && half.given_up.is_some(),
            };
            assert!(is_right, "{half:?} of {parked:?}");
        }
    }
}

impl Half {
    pub fn is_settled(&self) -> bool {
        self.listed.is_some() || self.given_up.is_some()
    }
}

/// Parses a body as a message id.
pub fn id(body: &[u8]) -> u64 {
    std::str::from_utf8(body).ok().and_then(|text| text.parse().ok()).unwrap_or(u64::MAX)
}
