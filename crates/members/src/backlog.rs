//! Counts the backlog of a Gantry or Java master. The rules are in `drain/remaining.rs`; this module adds what Java
//! brokers omit from their lists and statistics.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use admin::groups::TOOLS_GROUP;
use admin::transactions::{self, Open};
use client::broker::{self, PullStatus, Queue};
use client::{Client, RequestError, replica, survey};
use planner::observed::ReaderId;
use protocol::names;
use protocol::requests::PullMessage;

use crate::delayed::level_count;
use crate::drain::remaining::{Bounds, Kind, Snapshot, kind, outstanding};
use crate::drain::{QueryError, first_readers, late_readers, take_snapshot};
use crate::real_topics;

/// Java's revive log of popped messages: a checkpoint for each POP, and the acknowledgements.
const REVIVE_PREFIX: &str = "rmq_sys_REVIVE_LOG_";
const REVIVE_GROUP: &str = "CID_RMQ_SYS_REVIVE_GROUP";
const CHECKPOINT_TAG: &str = "ck";
/// A setting that only brokers with a timer wheel have.
const WHEEL_SETTING: &str = "timerRollWindowSlot";
/// The maximum number of half messages that are searched for their topics.
const MAX_HALF_MESSAGES: usize = 100_000;

/// The messages that remain on a master.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Backlog {
    /// Unread, scheduled and half messages. A message counts once for each consumer group that has yet to read it,
    /// connected or not, and once if its topic has no consumer group.
    pub messages: u64,
    /// Descriptions of the largest contributions to `messages`.
    pub largest: Vec<String>,
    /// The max offset of each non-empty queue, by topic and queue id. If two checks find the same offsets, nothing was
    /// written in between.
    pub ends: BTreeMap<(String, i32), i64>,
    /// The number of dead letters on the master.
    pub dead_letters: u64,
    /// The number of transactions that the master has discarded after their last check.
    pub discarded_transactions: u64,
    /// How many of the pending timers are a Java broker's own records of POP.
    pub pop_timers: u64,
    /// The contributions to `messages`.
    pub unread: Vec<Unread>,
    /// The unread messages that `messages` omits: those that the scope excludes, and expired ones that no group has read.
    pub left_behind: Vec<Unread>,
    /// By topic, the readers that are offline or further behind than [`Scope::max_lag`].
    pub late_readers: BTreeMap<String, BTreeSet<String>>,
}

/// Messages of one topic that one reader has not consumed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unread {
    pub topic: String,
    /// `None` if the topic has no consumer group, or is one of the broker's own.
    pub group: Option<String>,
    pub is_connected: bool,
    pub messages: u64,
}

/// Limits which topics and consumer groups are counted.
#[derive(Debug, Clone, Copy)]
pub struct Scope<'a> {
    /// The topics to count; empty means all.
    pub topics: &'a BTreeSet<String>,
    pub without_topics: &'a BTreeSet<String>,
    pub without_groups: &'a BTreeSet<String>,
    /// If set, [`Backlog::late_readers`] is filled for `topics`.
    pub max_lag: Option<Duration>,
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
    let only = Some(scope.topics).filter(|topics| !topics.is_empty());
    let mut snapshot = take_snapshot(master.clone(), others, only).await?;
    let config = replica::settings(master).await?;
    add_unlisted_queues(master, &config, &mut snapshot, only).await?;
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
    snapshot.without_readers = first_readers::awaited(&snapshot, master).await?;

    let mut late = BTreeMap::new();
    if let Some(max_lag) = scope.max_lag {
        let max_lag_ms = i64::try_from(max_lag.as_millis()).unwrap_or(i64::MAX);
        for name in scope.topics.iter().filter(|name| snapshot.topics.contains_key(*name)) {
            let readers = late_readers::of_topic(master, &snapshot, name, max_lag_ms).await?;
            late.insert(name.clone(), readers.keys().map(ReaderId::to_string).collect());
        }
    }

    let mut pop_timers = 0;
    if only.is_none() && snapshot.pending_timers > 0 {
        let timers = survey::pending_timers_by_topic(master).await?.into_iter();
        pop_timers =
            timers.filter(|(topic, _)| topic.starts_with(REVIVE_PREFIX)).map(|(_, count)| count).sum();
    }
    Ok(Backlog { late_readers: late, pop_timers, ..count(snapshot, scope) })
}

/// Returns the topics that may have an open transaction on a master. A Java broker does not list its open transactions.
/// There, one that has ended counts until the broker's next check has passed it.
///
/// # Errors
/// A request failed, or there are too many half messages to search.
pub async fn topics_in_transactions(master: &Client) -> Result<BTreeSet<String>, QueryError> {
    let too_many = QueryError::TooManyTransactions { limit: MAX_HALF_MESSAGES };
    match transactions::open_at(master, None, MAX_HALF_MESSAGES).await? {
        Open::Known(open) if open.halves.len() < MAX_HALF_MESSAGES => {
            return Ok(open.halves.into_iter().map(|half| half.topic).collect());
        }
        Open::AtMost(0) => return Ok(BTreeSet::new()),
        Open::AtMost(count) if count < MAX_HALF_MESSAGES as i64 => {}
        _ => return Err(too_many),
    }

    // A check writes an open transaction to the end of the queue before it passes it, so the end is read last.
    let queue = Queue { topic: names::HALF_TOPIC, id: 0 };
    let checked = broker::consumer_offset(master, names::HALF_READER, queue).await?.unwrap_or(0);
    let first = checked.max(broker::min_offset(master, queue).await?);
    let end = broker::max_offset(master, queue).await?;

    let mut topics = BTreeSet::new();
    let found = |topic: &str, _| _ = topics.insert(topic.to_owned());
    if real_topics::read(master, queue, first, end, found).await? < end {
        return Err(too_many);
    }
    Ok(topics)
}

/// Adds the queues that Java brokers do not list. Java lists 18 delay levels however many it has, some versions list no
/// half or timer topic, and the statistics of RocketMQ 4 omit read-only queues.
async fn add_unlisted_queues(
    master: &Client,
    config: &BTreeMap<String, String>,
    snapshot: &mut Snapshot,
    only: Option<&BTreeSet<String>>,
) -> Result<(), RequestError> {
    let mut topics = replica::topics(master).await?.topic_config_table;
    topics.retain(|name, _| is_for_consumers(name) && snapshot.topics.contains_key(name));
    let listed = topics.iter().map(|(name, topic)| (name.as_str(), topic.read_queue_nums));
    let own = [(names::SCHEDULE_TOPIC, level_count(config)), (names::HALF_TOPIC, 1), (names::TIMER_TOPIC, 1)];
    for (topic, count) in listed.chain(own).filter(|(topic, _)| only.is_none_or(|only| only.contains(*topic)))
    {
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
            ..PullMessage::new(TOOLS_GROUP, queue.topic, queue.id, next, 1)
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
    let Scope { topics, without_topics, without_groups, .. } = scope;
    snapshot.topics.retain(|name, _| topics.is_empty() || topics.contains(name));

    let mut backlog = Backlog::default();
    for (name, topic) in &snapshot.topics {
        for (id, bounds) in topic.queues.iter().filter(|(_, bounds)| bounds.max > bounds.min) {
            // The producers of a selected topic matter even if its consumers do not.
            if topics.contains(name) || !without_topics.contains(name) {
                backlog.ends.insert((name.clone(), *id), bounds.max);
            }
            match kind(name) {
                Kind::DeadLetters => backlog.dead_letters += bounds.max.abs_diff(bounds.min),
                Kind::Discarded => backlog.discarded_transactions += bounds.max.abs_diff(bounds.min),
                _ => {}
            }
        }
    }

    let without_group = snapshot.topics_without_group();
    let awaited = std::mem::replace(&mut snapshot.without_readers, without_group.clone());
    let is_counted = |unread: &Unread| {
        let is_expired = without_group.contains(&unread.topic) && !awaited.contains(&unread.topic);
        // For a topic that no group reads, its name is the only way to leave its messages behind, whatever else has it.
        let reader = unread.group.as_ref().unwrap_or(&unread.topic);
        let is_excluded = without_topics.contains(&unread.topic) || without_groups.contains(reader);
        !is_expired && !is_excluded
    };
    (backlog.unread, backlog.left_behind) = list_unread(&snapshot).into_iter().partition(is_counted);

    snapshot.without_readers = awaited;
    snapshot.topics.retain(|name, _| !without_topics.contains(name));
    snapshot.groups.retain(|group| !without_groups.contains(group));
    let counts = outstanding(&snapshot);
    let messages =
        counts.idle.values().map(|idle| idle.remaining).fold(counts.remaining, u64::saturating_add);
    Backlog { messages, largest: counts.top_lags, ..backlog }
}

fn list_unread(snapshot: &Snapshot) -> Vec<Unread> {
    let mut all = Vec::new();
    for (name, topic) in &snapshot.topics {
        if is_for_consumers(name) {
            all.extend(snapshot.unread_by_reader(name, topic).into_iter().map(|(id, reader)| Unread {
                topic: name.clone(),
                group: id.group_name().map(str::to_owned),
                is_connected: reader.is_connected,
                messages: reader.unread,
            }));
        } else if let messages @ 1.. = snapshot.unread_by_broker(name, topic) {
            all.push(Unread { topic: name.clone(), group: None, is_connected: true, messages });
        }
    }
    all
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
            let counted = count(
                snapshot.clone(),
                Scope {
                    topics: &set(topics),
                    without_topics: &set(without),
                    without_groups: &set(without),
                    max_lag: None,
                },
            );
            assert_eq!(
                (counted.messages, counted.ends.len(), counted.dead_letters),
                expected,
                "{topics} - {without}"
            );
        }
    }

    #[test]
    fn excluding_a_group_with_the_name_of_a_selected_topic_keeps_its_other_readers() {
        let orders = BTreeSet::from(["orders".to_owned()]);
        let mut snapshot =
            Snapshot { groups: ["billing", "orders"].map(str::to_owned).into(), ..Snapshot::default() };
        let queues = [(0, Bounds { min: 0, max: 1 })].into();
        snapshot.topics.insert("orders".to_owned(), Topic { ordered: false, queues });
        snapshot.add_reader("orders", "billing");
        snapshot.add_reader("orders", "orders");

        let counted = count(
            snapshot,
            Scope {
                topics: &orders,
                without_topics: &BTreeSet::new(),
                without_groups: &orders,
                max_lag: None,
            },
        );

        let readers = Vec::from_iter(counted.unread.iter().map(|unread| unread.group.as_deref()));
        assert_eq!(readers, [Some("billing")]);
    }

    #[test]
    fn every_unread_message_is_counted_or_listed_as_left_behind() {
        let mut snapshot = Snapshot {
            groups: ["retired".to_owned()].into(),
            without_readers: ["new".to_owned()].into(),
            pending_timers: 8,
            ..Snapshot::default()
        };
        for (topic, max) in [("new", 1), ("expired", 2), ("read", 4), (names::TIMER_TOPIC, 20)] {
            let queues = [(0, Bounds { min: 0, max })].into();
            snapshot.topics.insert(topic.to_owned(), Topic { ordered: false, queues });
        }
        snapshot.add_reader("read", "retired");

        let cases =
            [("", 13, vec![2]), ("retired", 9, vec![2, 4]), ("new rmq_sys_wheel_timer", 4, vec![2, 1, 8])];
        for (without, messages, left_behind) in cases {
            let without = &without.split_whitespace().map(str::to_owned).collect();
            let counted = count(
                snapshot.clone(),
                Scope {
                    topics: &BTreeSet::new(),
                    without_topics: without,
                    without_groups: without,
                    max_lag: None,
                },
            );
            assert_eq!(counted.messages, messages, "{without:?}");
            assert_eq!(counted.unread.iter().map(|unread| unread.messages).sum::<u64>(), messages);
            assert_eq!(Vec::from_iter(counted.left_behind.iter().map(|left| left.messages)), left_behind);
        }
    }
}
