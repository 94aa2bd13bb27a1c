//! Relates the records of one message to each other: its half or scheduled record, the one in its topic, and each
//! consumer group's retries, dead letters and resent copies. No I/O.

use std::collections::BTreeMap;

use client::message::ReceivedMessage;
use client::resend::{is_in_internal_topic, original_topic, real_topic};
use protocol::names::{DLQ_PREFIX, RETRY_PREFIX, TIMER_TOPIC};
use protocol::properties::names;

/// Store times that are closer than this may be in the wrong order, because each broker group has its own clock.
const MAX_CLOCK_DIFFERENCE_MS: i64 = 10_000;

/// All known records of one message.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Records {
    /// See [`super::History::message`].
    pub main: ReceivedMessage,
    /// Those that belong to no consumer group, oldest first.
    pub sent: Vec<ReceivedMessage>,
    /// By consumer group.
    pub retries: BTreeMap<String, Vec<Retry>>,
}

/// A retry, a dead letter or a resent copy.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Retry {
    pub record: ReceivedMessage,
    /// Orders the resends that a record comes after. `None` before the first one.
    pub resent_ms: Option<i64>,
}

/// Returns one record for each message among the results of a search. A message that is in its topic twice counts twice.
pub fn distinct_messages(found: &[ReceivedMessage]) -> Vec<&ReceivedMessage> {
    let mut distinct = Vec::from_iter(found.iter().filter(|record| !is_in_internal_topic(record)));
    for record in found.iter().filter(|record| is_in_internal_topic(record)) {
        let is_same = |known: &&ReceivedMessage| {
            known.id == record.id && (!is_from_producer(record) || has_same_content(known, record))
        };
        if !distinct.iter().any(is_same) {
            distinct.push(record);
        }
    }
    distinct
}

impl Records {
    /// Keeps those of the records with the id of `asked` that are about the same message. A Java client keeps the id
    /// when an application sends one object again, even with another body or to another topic.
    pub fn new(asked: &ReceivedMessage, mut found: Vec<ReceivedMessage>) -> Records {
        if !found.iter().any(|record| place(record) == place(asked)) {
            found.push(asked.clone());
        }
        found.retain(|record| original_topic(record) == original_topic(asked));
        found.sort_by_key(|record| (record.store_timestamp, record.log_offset));

        // A recall has no content, and a consumer may have changed that of a retry.
        let (own, others): (Vec<_>, Vec<_>) = found
            .iter()
            .filter(|record| is_from_producer(record))
            .cloned()
            .partition(|record| has_same_content(record, asked));
        if !own.is_empty() {
            found.retain(|record| !others.iter().any(|other| has_same_content(other, record)));
        }

        let main = [asked].into_iter().chain(&found).find(|record| !is_in_internal_topic(record));
        let mut records =
            Records { main: main.unwrap_or(asked).clone(), sent: Vec::new(), retries: BTreeMap::new() };
        for record in found {
            match group_of(&record).map(str::to_owned) {
                Some(group) => {
                    let resent_ms = number(&record, names::RESENT_AT);
                    records.retries.entry(group).or_default().push(Retry { record, resent_ms });
                }
                None => records.sent.push(record),
            }
        }
        records
    }

    /// Adds the records of a dead letter's resent copy, which has an id of its own.
    pub fn add_copy(&mut self, letter: &ReceivedMessage, found: Vec<ReceivedMessage>) {
        let Some(group) = group_of(letter) else { return };
        for record in found.into_iter().filter(|record| group_of(record).is_none_or(|of| of == group)) {
            let resent_ms = number(&record, names::RESENT_AT).or(Some(letter.store_timestamp + 1));
            self.retries.entry(group.to_owned()).or_default().push(Retry { record, resent_ms });
        }
    }

    pub fn dead_letters(&self) -> impl Iterator<Item = &ReceivedMessage> {
        self.retries
            .values()
            .flatten()
            .map(|retry| &retry.record)
            .filter(|record| record.topic.starts_with(DLQ_PREFIX))
    }

    /// Returns the record that decides a group's state, unless that is [`Records::main`].
    pub fn last_retry(&self, group: &str) -> Option<&Retry> {
        let retries = self.retries.get(group)?;
        let time = |retry: &Retry| (retry.record.store_timestamp, retry.record.log_offset);
        let furthest = retries
            .iter()
            .max_by_key(|retry| (retry.resent_ms, retry.record.reconsume_times, time(retry)))?;
        let newest = retries.iter().max_by_key(|retry| time(retry))?;

        // After an offset reset, the attempts start again at one.
        let is_certainly_newer = newest.record.broker_name == furthest.record.broker_name
            || newest.record.store_timestamp - furthest.record.store_timestamp > MAX_CLOCK_DIFFERENCE_MS;
        Some(if is_certainly_newer { newest } else { furthest })
    }

    /// Returns the newest record that holds a message which has not reached its topic.
    pub fn last_pending(&self) -> Option<&ReceivedMessage> {
        let is_stored = !is_in_internal_topic(&self.main) || !self.retries.is_empty();
        self.sent.iter().rev().find(|record| !is_stored && !is_recall(record))
    }
}

/// Returns the consumer group of a retry or a dead letter.
fn group_of(record: &ReceivedMessage) -> Option<&str> {
    let topic = real_topic(record)?;
    let popping =
        record.property(names::ORIGIN_GROUP).filter(|group| protocol::pop::origin(topic, group).is_some());
    popping.or(topic.strip_prefix(RETRY_PREFIX)).or_else(|| topic.strip_prefix(DLQ_PREFIX))
}

pub(super) fn is_recall(record: &ReceivedMessage) -> bool {
    record.topic == TIMER_TOPIC && record.property(names::TIMER_DEL_UNIQKEY).is_some()
}

pub(super) fn number(record: &ReceivedMessage, property: &str) -> Option<i64> {
    record.property(property)?.parse().ok()
}

fn is_from_producer(record: &ReceivedMessage) -> bool {
    group_of(record).is_none() && !is_recall(record)
}

fn has_same_content(a: &ReceivedMessage, b: &ReceivedMessage) -> bool {
    a.body == b.body && a.tag() == b.tag() && a.property(names::KEYS) == b.property(names::KEYS)
}

fn place(record: &ReceivedMessage) -> (&str, i64) {
    (&record.broker_name, record.log_offset)
}
