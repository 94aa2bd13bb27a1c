//! Checks the invariants using only the commit log. Each record is examined once, in order, as soon as it is written.
//! When the log is truncated, the removed records are forgotten and the invariants must hold for the rest.

mod timers;

use std::collections::BTreeMap;

use broker::catalog::metadata::{self, Change};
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
pub struct PendingRecord {
    pub id: u64,
    pub topic: String,
    pub stored_at: i64,
    /// The delay level, starting at 1, or 0 for a half message.
    pub level: usize,
    /// Physical offset of the delivered record.
    pub delivered_at: Option<u64>,
}

/// The state of a half message.
#[derive(Debug, Clone)]
pub struct Half {
    pub offset: i64,
    pub group: String,
    /// Physical offset of the op record that resolves it.
    pub resolved_at: Option<u64>,
    /// Physical offset of its record in the topic of discarded transactions.
    pub discarded_at: Option<u64>,
}

#[derive(Default)]
pub struct Checker {
    /// Delay of each level, in milliseconds.
    pub delays: Vec<i64>,
    /// Number of checks that a producer gets for one message.
    pub checks: usize,
    /// End offsets of all records, in order.
    pub ends: Vec<u64>,
    pub pending: BTreeMap<u64, PendingRecord>,
    pub halves: BTreeMap<u64, Half>,
    pub timers: BTreeMap<u64, timers::Timer>,
    /// Ids of immediately visible messages, by physical offset.
    pub plain: BTreeMap<u64, u64>,
    /// Metadata changes in the log, with their physical offsets.
    pub topics: Vec<(u64, Change)>,
    /// Total number of checks sent for each message id.
    pub check_counts: BTreeMap<u64, usize>,
}

impl Checker {
    /// Checks the records appended since the last call.
    pub fn read(&mut self, store: &Store, now: i64) {
        let from = self.ends.last().copied().unwrap_or(0).max(store.begin());
        if from < store.written() {
            store.records_from(from, &mut |record| self.check_record(record, now)).unwrap();
        }
        if let Some((physical, timer)) = self.waiting_timers().next() {
            assert!(*physical >= store.begin(), "retention took the timer at {physical}: {timer:?}");
        }
        for (physical, message) in self.waiting() {
            assert!(
                physical >= store.begin(),
                "retention deleted the pending message at {physical}: {message:?}"
            );
        }
    }

    /// Forgets the records after `end`, following a power loss or a promotion. Returns the metadata changes that were
    /// removed.
    pub fn truncate(&mut self, end: u64) -> Vec<Change> {
        let is_there = |at: &mut Option<u64>| *at = at.filter(|at| *at < end);
        self.ends.retain(|known| *known <= end);
        self.plain.retain(|physical, _| *physical < end);
        self.pending.retain(|physical, _| *physical < end);
        self.halves.retain(|physical, _| *physical < end);
        self.pending.values_mut().for_each(|message| is_there(&mut message.delivered_at));
        self.timers.retain(|physical, _| *physical < end);
        self.timers.values_mut().for_each(|timer| is_there(&mut timer.message.delivered_at));
        for half in self.halves.values_mut() {
            is_there(&mut half.resolved_at);
            is_there(&mut half.discarded_at);
        }
        let from = self.topics.partition_point(|(at, _)| *at < end);
        self.topics.split_off(from).into_iter().map(|(_, change)| change).collect()
    }

    /// Returns whether the topic existed when the log ended at `end`.
    pub fn had_topic(&self, name: &str, end: u64) -> bool {
        let mut changes =
            self.topics.iter().filter(|(at, _)| *at < end).filter_map(|(_, change)| match change {
                Change::PutTopic(topic) => Some((&topic.topic_name, true)),
                Change::DeleteTopic { topic, .. } => Some((topic, false)),
                _ => None,
            });
        changes.rfind(|(topic, _)| *topic == name).is_some_and(|(_, is_there)| is_there)
    }

    fn check_record(&mut self, record: &Record<'_>, now: i64) {
        let physical = record.physical_offset as u64;
        self.ends.push(physical + record.total_size as u64);
        let property = |name| properties::get(record.properties, name).unwrap_or("").to_owned();
        match record.topic {
            SCHEDULE_TOPIC => {
                self.add_pending(record, record.queue_id as usize + 1, property(names::REAL_TOPIC))
            }
            TIMER_TOPIC => self.add_timer(record),
            HALF_TOPIC => {
                self.add_pending(record, 0, property(names::REAL_TOPIC));
                let (offset, group) = (record.queue_offset, property(names::PRODUCER_GROUP));
                self.halves.insert(physical, Half { offset, group, resolved_at: None, discarded_at: None });
            }
            OP_HALF_TOPIC => self.mark_resolved(physical, std::str::from_utf8(record.body).unwrap()),
            CHECK_MAX_TIME_TOPIC => self.check_discard(record),
            METADATA_TOPIC => {
                let changes = metadata::decode(record.body).changes;
                self.topics.extend(changes.into_iter().map(|change| (physical, change)));
            }
            PROGRESS_TOPIC | CLOCK => {}
            _ => match record.prepared_transaction_offset as u64 {
                0 => _ = self.plain.insert(physical, id(record.body)),
                source if self.timers.contains_key(&source) => self.deliver_timer(record, now),
                source => self.check_delivery(record, source, now),
            },
        }
    }

    fn add_pending(&mut self, record: &Record<'_>, level: usize, topic: String) {
        let (id, stored_at) = (id(record.body), record.store_timestamp);
        let message = PendingRecord { id, topic, stored_at, level, delivered_at: None };
        self.pending.insert(record.physical_offset as u64, message);
    }

    /// Checks the delivery of the pending message at `source`.
    fn check_delivery(&mut self, record: &Record<'_>, source: u64, now: i64) {
        let physical = record.physical_offset as u64;
        let message = self.pending.get(&source).unwrap_or_else(|| panic!("{record:?} names nothing")).clone();
        assert_eq!(
            message.delivered_at, None,
            "the message at {source} is delivered twice, again at {physical}: {message:?}"
        );
        assert_eq!((id(record.body), record.topic), (message.id, &*message.topic), "another one was meant");
        assert!(
            !self.is_dropped(source, &message),
            "its topic was deleted, and a new one got it: {message:?}"
        );
        if let Some(half) = self.halves.get(&source) {
            assert_eq!(
                half.resolved_at, None,
                "{message:?} was already resolved, and is delivered at {physical}"
            );
            assert_eq!(
                half.discarded_at, None,
                "{message:?} was already discarded, and is delivered at {physical}"
            );
            assert_eq!(record.sys_flag & SYS_TRANSACTION, SYS_COMMITTED);
            assert_eq!(decision(message.id), Decision::Commit, "a transaction outcome changed: {message:?}");
        } else {
            let due = message.stored_at + self.delays[message.level - 1];
            assert!(now >= due, "{message:?} is due at {due} and comes at {now}");
            let later = self
                .pending
                .range(source + 1..)
                .find(|(_, p)| p.level == message.level && p.delivered_at.is_some());
            assert!(later.is_none(), "{message:?} is delivered after {later:?}");
        }
        self.pending.get_mut(&source).unwrap().delivered_at = Some(physical);
    }

    fn mark_resolved(&mut self, physical: u64, offsets: &str) {
        for offset in offsets.split(',').filter_map(|text| text.parse::<i64>().ok()) {
            // A slave that copied a log without half messages numbers them from 0 again.
            let half = self.halves.values_mut().rfind(|half| half.offset == offset);
            half.expect("only halves are listed").resolved_at.get_or_insert(physical);
        }
    }

    fn check_discard(&mut self, record: &Record<'_>) {
        let source = record.prepared_transaction_offset as u64;
        let half = self.halves.get_mut(&source).expect("a discard record refers to its half message");
        let check_count = self.check_counts.get(&id(record.body)).copied().unwrap_or(0);
        assert!(check_count >= self.checks, "discarded after {check_count} checks: {record:?}");
        assert_eq!(
            (half.discarded_at, half.resolved_at),
            (None, None),
            "discarded although it was resolved: {record:?}"
        );
        assert_eq!(
            self.pending[&source].delivered_at, None,
            "discarded although it was committed: {record:?}"
        );
        half.discarded_at = Some(record.physical_offset as u64);
    }

    /// Returns whether the message's target topic was deleted after the message was stored.
    pub fn is_dropped(&self, physical: u64, message: &PendingRecord) -> bool {
        self.topics.iter().any(|(_, change)| {
            matches!(change, Change::DeleteTopic { topic, end } if *topic == message.topic && physical < *end)
        })
    }

    /// Returns the messages that are still pending: not delivered, not resolved, and not dropped with their topic.
    pub fn waiting(&self) -> impl Iterator<Item = (u64, &PendingRecord)> {
        let waits = |(physical, message): &(&u64, &PendingRecord)| {
            let is_resolved = self.halves.get(physical).is_some_and(Half::is_resolved);
            message.delivered_at.is_none() && !is_resolved && !self.is_dropped(**physical, message)
        };
        self.pending.iter().filter(waits).map(|(physical, message)| (*physical, message))
    }

    /// Asserts that no message is pending and that every transaction has the right outcome.
    pub fn assert_all_delivered(&self) {
        let left: Vec<_> = self.waiting().collect();
        assert!(left.is_empty(), "still waiting: {left:?}");
        for (physical, half) in &self.halves {
            let message = &self.pending[physical];
            let is_delivered = message.delivered_at.is_some();
            let is_right = match decision(message.id) {
                _ if self.is_dropped(*physical, message) => true,
                Decision::Commit => is_delivered || half.discarded_at.is_some(),
                Decision::RollBack => !is_delivered && half.resolved_at.is_some(),
                Decision::None => !is_delivered && half.discarded_at.is_some(),
            };
            assert!(is_right, "{half:?} of {message:?}");
        }
    }
}

impl Half {
    pub fn is_resolved(&self) -> bool {
        self.resolved_at.is_some() || self.discarded_at.is_some()
    }
}

/// Parses a body as a message id.
pub fn id(body: &[u8]) -> u64 {
    std::str::from_utf8(body).ok().and_then(|text| text.parse().ok()).unwrap_or(u64::MAX)
}
