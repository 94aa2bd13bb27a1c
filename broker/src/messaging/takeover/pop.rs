//! Imports POP state at a [takeover](super). Java advances the consumer offset on delivery and records each
//! pop and acknowledgement as a timer message for its revive topic (see "POP" in docs/internals/protocol.md). Unacknowledged
//! messages become in-flight messages, and their handles stay valid.

use std::collections::{BTreeMap, HashSet};
use std::io;

use protocol::message::Record;
use protocol::pop::{Source, origin};
use protocol::properties::{self, names};
use serde::Deserialize;
use store::{Queue, Store};

use crate::catalog::state::Catalog;
use crate::log::cursor::{each_record, with_record};
use crate::messaging::pop_state::checkpoint::{Change, Journal, Key};
use crate::messaging::pop_state::queue_state::{InFlight, QueueState};
use crate::messaging::takeover::delivered::Delivered;
use crate::messaging::takeover::position::Position;

/// The group whose offsets track Java's progress in its revive topic.
const REVIVE_GROUP: &str = "CID_RMQ_SYS_REVIVE_GROUP";

/// Returns whether this is one of Java's revive topics.
pub fn is_revive_topic(topic: &str) -> bool {
    topic.starts_with("rmq_sys_REVIVE_LOG_")
}

/// The body of a revive record: a pop (tag `ck`), or the acknowledgement of one message (`ack`) or several (`bAck`).
#[derive(Deserialize)]
struct ReviveRecord {
    #[serde(rename = "t")]
    topic: String,
    #[serde(rename = "c")]
    group: String,
    #[serde(rename = "q")]
    queue: u32,
    #[serde(rename = "so")]
    start: u64,
    #[serde(rename = "pt")]
    popped_ms: i64,
    #[serde(rename = "it", default)]
    invisible_ms: i64,
    #[serde(rename = "n", default)]
    count: u8,
    /// Distance of each message from `start`. If empty, the messages are consecutive.
    #[serde(rename = "d", default)]
    distances: Vec<u64>,
    /// A bit for each message that was acknowledged before the record was written.
    #[serde(rename = "bm", default)]
    done: i32,
    #[serde(rename = "ao", default)]
    acked: i64,
    #[serde(rename = "aol", default)]
    all_acked: Vec<u64>,
}

/// One message in one pop.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Delivery {
    offset: u64,
    popped_ms: i64,
    /// Where the pop began to read.
    start: u64,
}

/// The pops and acknowledgements of one group in one queue.
#[derive(Default)]
struct PopHistory {
    /// Popped messages, each with the time at which it becomes visible again.
    popped: BTreeMap<Delivery, i64>,
    acked: HashSet<Delivery>,
}

/// The revive records that Java had not processed.
#[derive(Default)]
pub struct ReviveLog(BTreeMap<Key, PopHistory>);

impl ReviveLog {
    /// Adds a revive record. Order and duplicates do not matter.
    pub fn add(&mut self, record: &Record<'_>) -> io::Result<()> {
        let Some(tag @ ("ck" | "ack" | "bAck")) = properties::get(record.properties, names::TAGS) else {
            return Ok(());
        };
        let entry: ReviveRecord = serde_json::from_slice(record.body).map_err(|e| {
            io::Error::other(format!("the revive record at {} cannot be read: {e}", record.physical_offset))
        })?;

        let history = self.0.entry((entry.topic, entry.group, entry.queue)).or_default();
        let delivery = |offset| Delivery { offset, popped_ms: entry.popped_ms, start: entry.start };
        match tag {
            "ack" => history.acked.extend(u64::try_from(entry.acked).map(delivery)),
            "bAck" => history.acked.extend(entry.all_acked.into_iter().map(delivery)),
            _ => {
                for number in 0..entry.count {
                    let pop = delivery(
                        entry.start + entry.distances.get(usize::from(number)).unwrap_or(&number.into()),
                    );
                    history.popped.insert(pop, entry.popped_ms.saturating_add(entry.invisible_ms.max(1)));
                    history.acked.extend((number < 32 && entry.done >> number & 1 == 1).then_some(pop));
                }
            }
        }
        Ok(())
    }

    /// Adds the records in the revive topic and writes the first checkpoint. Returns the number of messages in flight.
    pub fn import(mut self, catalog: &Catalog, position: &Position) -> io::Result<usize> {
        let store = &catalog.store;
        for (topic, _) in store.topics().iter().filter(|(topic, _)| is_revive_topic(topic)) {
            for queue in catalog.store.queues_of(topic) {
                // Java commits the offset of the last processed record.
                let from = position.offset(REVIVE_GROUP, topic, queue.id).map_or(0, |done| done + 1);
                each_record(store, &queue, from..queue.next(), |record| self.add(record))?;
            }
        }

        let mut delivered = Delivered::new(store);
        let mut rows = Vec::new();
        let mut in_flight = 0;
        for (key, history) in self.0 {
            let (topic, group, id) = &key;
            let next = history.next(position.offset(group, topic, *id), position.asked_ms);
            let Some((queue, next)) = store.queue(topic, *id).zip(next) else { continue };

            let mut unacked = BTreeMap::new();
            for (offset, inflight) in history.unacked().filter(|(offset, _)| *offset < next) {
                if !is_revived(store, &mut delivered, topic, group, &queue, offset, &inflight)? {
                    unacked.insert(offset, inflight);
                }
            }

            let mut queue_state = QueueState::with_unacked(next, unacked);
            in_flight += queue_state.in_flight();
            catalog.offsets.set(group, topic, *id as i32, queue_state.committed() as i64);
            rows.push((key, Change::Whole(queue_state.take_snapshot())));
        }

        Journal::default().write(catalog, store.role_generation(), &rows, true).map(|()| in_flight)
    }
}

impl PopHistory {
    /// Returns the first offset that was never delivered: the consumer offset, advanced over the contiguous pops made
    /// after it was queried. Earlier pops are ignored, because the offset may have been reset since.
    fn next(&self, committed: Option<u64>, queried_ms: i64) -> Option<u64> {
        let from = committed.or(self.popped.keys().next().map(|first| first.start))?;
        let since = self.popped.keys().filter(|pop| pop.popped_ms >= queried_ms);
        Some(since.fold(from, |next, pop| if pop.start <= next { next.max(pop.offset + 1) } else { next }))
    }

    /// Returns the unacknowledged messages, ordered by offset and then by pop time.
    fn unacked(&self) -> impl Iterator<Item = (u64, InFlight)> {
        let open = self.popped.iter().filter(|(pop, _)| !self.acked.contains(pop));
        open.map(|(pop, until_ms)| {
            (pop.offset, InFlight { popped_ms: pop.popped_ms, until_ms: *until_ms, ..InFlight::default() })
        })
    }
}

/// Returns whether Java has already copied an expired message to the retry topic, or retention has deleted it.
fn is_revived(
    store: &Store,
    delivered: &mut Delivered<'_>,
    topic: &str,
    group: &str,
    queue: &Queue,
    offset: u64,
    inflight: &InFlight,
) -> io::Result<bool> {
    let [v1, v2] = Source::RETRIES.map(|source| source.topic(origin(topic, group).unwrap_or(topic), group));
    let found = with_record(store, queue, offset, |record| {
        let copy = Record { reconsume_times: record.reconsume_times.saturating_add(1), ..*record };
        Ok(delivered.is_in(&v1, 0, &copy, inflight.until_ms)?
            || delivered.is_in(&v2, 0, &copy, inflight.until_ms)?)
    })?;
    Ok(found.unwrap_or(true))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn next_offset_advances_only_over_later_contiguous_pops() {
        // Offset, pop time, start of the pop. A filter skipped 6; there is no record of 8.
        let pops = [(3, 10, 3), (4, 10, 3), (5, 20, 5), (7, 20, 5), (9, 30, 9)];
        let popped =
            pops.map(|(offset, popped_ms, start)| (Delivery { offset, popped_ms, start }, 99)).into();
        let history = PopHistory { popped, ..PopHistory::default() };
        assert_eq!(history.next(Some(5), 15), Some(8));
        assert_eq!(history.next(Some(3), 40), Some(3), "reset after the pops");
        assert_eq!(history.next(None, 0), Some(8));
        assert_eq!(PopHistory::default().next(None, 0), None);
    }
}
