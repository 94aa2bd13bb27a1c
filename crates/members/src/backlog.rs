//! Counts the backlog of a Gantry or Java master. The rules are in `drain/remaining.rs`; this module adds what Java
//! brokers omit from their lists and statistics.

use std::collections::{BTreeMap, BTreeSet};

use client::broker::{self, PullStatus, Queue};
use client::{Client, RequestError, replica};
use protocol::names;
use protocol::requests::PullMessage;

use crate::drain::remaining::{Bounds, Kind, Snapshot, kind, outstanding};
use crate::drain::{QueryError, take_snapshot};

/// Java's revive log of popped messages: a checkpoint for each POP, and the acknowledgements.
const REVIVE_PREFIX: &str = "rmq_sys_REVIVE_LOG_";
const REVIVE_GROUP: &str = "CID_RMQ_SYS_REVIVE_GROUP";
const CHECKPOINT_TAG: &str = "ck";
/// A setting that only brokers with a timer wheel have.
const WHEEL_SETTING: &str = "timerRollWindowSlot";

/// The messages that remain on a master.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Backlog {
    /// Unread, scheduled and half messages. A message counts once for each consumer group that has yet to read it,
    /// connected or not.
    pub messages: u64,
    /// Descriptions of the largest contributions to `messages`.
    pub largest: Vec<String>,
    /// The max offset of each non-empty queue, by topic and queue id. If two checks find the same offsets, nothing was
    /// written in between.
    pub ends: BTreeMap<(String, i32), i64>,
    /// The number of dead letters on the master.
    pub dead_letters: u64,
}

/// Limits which topics and consumer groups are counted.
#[derive(Debug, Clone, Copy)]
pub struct Scope<'a> {
    /// The topics to count; empty means all.
    pub topics: &'a BTreeSet<String>,
    /// Names of consumer groups and topics to exclude.
    pub without: &'a BTreeSet<String>,
}

/// Returns whether a topic is read by applications, which excludes dead letters and the broker's own records.
pub fn is_for_consumers(topic: &str) -> bool {
    kind(topic) == Kind::Consumable
}

/// Counts the backlog of a master. `others` are all other masters that its consumers may be connected to.
///
/// # Errors
/// A request to one of the masters failed; there is no partial result.
pub async fn backlog(master: &Client, others: Vec<Client>, scope: Scope<'_>) -> Result<Backlog, QueryError> {
    let mut snapshot = take_snapshot(master.clone(), others, None).await?;
    let config = replica::settings(master).await?;
    add_unlisted_queues(master, &config, &mut snapshot).await?;
    let stored = snapshot
        .topics
        .get(names::TIMER_TOPIC)
        .and_then(|topic| topic.queues.get(&0))
        .map_or(0, |queue| queue.max);
    // Java counts a timer only when it has moved it from its queue into the wheel.
    if stored > 0 && config.contains_key(WHEEL_SETTING) {
        let unscheduled = stored.saturating_sub(replica::timers(master).await?.last_timer_queue_offset);
        snapshot.pending_timers = snapshot.pending_timers.saturating_add(unscheduled.try_into().unwrap_or(0));
    }
    for (name, topic) in snapshot.topics.iter_mut().filter(|(name, _)| name.starts_with(REVIVE_PREFIX)) {
        let done = snapshot.offsets.get(&format!("{name}@{REVIVE_GROUP}"));
        for (id, bounds) in &mut topic.queues {
            // This is the offset of the last completed checkpoint. It never advances past the acknowledgements that
            // follow it.
            let next = done.and_then(|done| done.get(id)).map_or(0, |last| last + 1).max(bounds.min);
            bounds.min =
                skip_acknowledgements(master, Queue { topic: name, id: *id }, next, bounds.max).await?;
        }
    }
    Ok(count(snapshot, scope))
}

/// Adds the queues that Java brokers do not list. Java lists 18 delay levels however many it has, some versions list no
/// half or timer topic, and the statistics of RocketMQ 4 omit read-only queues.
async fn add_unlisted_queues(
    master: &Client,
    config: &BTreeMap<String, String>,
    snapshot: &mut Snapshot,
) -> Result<(), RequestError> {
    let levels = config.get("messageDelayLevel").map_or(0, |levels| levels.split_whitespace().count() as i32);
    let mut topics = replica::topics(master).await?.topic_config_table;
    topics.retain(|name, _| is_for_consumers(name) && snapshot.topics.contains_key(name));
    let listed = topics.iter().map(|(name, topic)| (name.as_str(), topic.read_queue_nums));
    let own = [(names::SCHEDULE_TOPIC, levels), (names::HALF_TOPIC, 1), (names::TIMER_TOPIC, 1)];
    for (topic, count) in listed.chain(own) {
        let queues = &mut snapshot.topics.entry(topic.to_owned()).or_default().queues;
        for id in queues.len() as i32..count {
            let queue = Queue { topic, id };
            let (min, max) =
                (broker::min_offset(master, queue).await?, broker::max_offset(master, queue).await?);
            queues.insert(id, Bounds { min: min.max(0), max });
        }
    }
    Ok(())
}

/// Skips acknowledgements in a revive queue. Returns the offset from which the next checkpoint is found, or at least
/// `end` if there is none.
async fn skip_acknowledgements(
    master: &Client,
    queue: Queue<'_>,
    mut next: i64,
    end: i64,
) -> Result<i64, RequestError> {
    while next < end {
        let request = PullMessage {
            subscription: Some(CHECKPOINT_TAG.into()),
            expression_type: Some("TAG".into()),
            ..PullMessage::new("TOOLS_CONSUMER", queue.topic, queue.id, next, 1)
        };
        let pulled = broker::pull(master, &request, broker::TIMEOUT).await?;
        if pulled.status == PullStatus::Messages || pulled.next_offset <= next {
            break;
        }
        next = pulled.next_offset;
    }
    Ok(next)
}

fn count(mut snapshot: Snapshot, scope: Scope<'_>) -> Backlog {
    let Scope { topics, without } = scope;
    snapshot.topics.retain(|name, _| (topics.is_empty() || topics.contains(name)) && !without.contains(name));
    snapshot.groups.retain(|group| !without.contains(group));
    let counts = outstanding(&snapshot);
    let messages =
        counts.idle.values().map(|idle| idle.remaining).fold(counts.remaining, u64::saturating_add);
    let mut backlog = Backlog { messages, largest: counts.top_lags, ..Backlog::default() };
    for (name, topic) in &snapshot.topics {
        for (id, bounds) in topic.queues.iter().filter(|(_, bounds)| bounds.max > bounds.min) {
            backlog.ends.insert((name.clone(), *id), bounds.max);
            if kind(name) == Kind::DeadLetters {
                backlog.dead_letters += bounds.max.abs_diff(bounds.min);
            }
        }
    }
    backlog
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::drain::remaining::Topic;

    #[test]
    fn offline_groups_count_unless_excluded() {
        let set = |names: &str| names.split_whitespace().map(str::to_owned).collect::<BTreeSet<_>>();
        let mut snapshot = Snapshot { groups: set("g h"), ..Snapshot::default() };
        for (topic, max, reader) in [("A", 1, "g"), ("B", 10, "h"), ("%DLQ%g", 100, "g")] {
            snapshot.topics.insert(
                topic.to_owned(),
                Topic { ordered: false, queues: [(0, Bounds { min: 0, max })].into() },
            );
            snapshot.add_reader(topic, reader);
        }
        let cases =
            [("", "", (11, 3, 100)), ("A", "", (1, 1, 0)), ("", "g", (10, 3, 100)), ("", "B", (1, 2, 100))];
        for (topics, without, expected) in cases {
            let counted = count(snapshot.clone(), Scope { topics: &set(topics), without: &set(without) });
            assert_eq!(
                (counted.messages, counted.ends.len(), counted.dead_letters),
                expected,
                "{topics} - {without}"
            );
        }
    }
}
