//! Counts the messages on a broker that still have to be consumed, from a snapshot of the cluster. Does no I/O.
//!
//! A message counts once for each consumer group that is expected to read it. The group must exist on some broker of
//! the cluster, and:
//!
//! | If the group | its messages are |
//! |---|---|
//! | is connected anywhere and subscribes to the topic, or to no topic | `remaining`: they will be read |
//! | is connected in broadcast mode | not counted, unless its consumers report their offsets |
//! | has an offset on the topic on any broker or a start time, or the topic is its retry topic | `idle`: no consumer is reading them |
//!
//! Counting starts at the group's offset. A group without one is assumed to have read nothing of the queue.
//!
//! | Topic | Counted |
//! |---|---|
//! | any topic not listed below, including the broker's own | as above |
//! | a POP retry topic | for its group, like the original topic; an in-flight message holds the offset back |
//! | a parent of lite topics | for a group that is bound to it: the unacknowledged messages in all its lite topics |
//! | `%DLQ%group` | for connected groups; also as `dead_letters`, until they are moved to another broker group |
//! | discarded transactions | as `dead_letters` |
//! | delay levels, timers | messages that are not delivered yet |
//! | half messages | those that are neither committed nor rolled back |
//! | `rmq_sys_*`, except Gantry's own | everything, because the readers are unknown |
//! | the broker's internal records | nothing |
//!
//! Non-durable JMS subscribers count as one connected group. All persistent MQTT sessions count as one idle group, from
//! the position of the slowest one. So does the future reader of each topic in [`Snapshot::without_readers`].

use std::collections::{BTreeMap, BTreeSet};

use planner::observed::ReaderId;
use protocol::bodies::subscriptions::Subscription;
use protocol::names::{self, HALF_READER, is_system_group};
use protocol::pop;

use crate::drain::dead_letters::MOVER;

const SYSTEM_TOPIC_PREFIX: &str = "rmq_sys_";
/// The number of largest lags that are reported.
const TOP_LAGS: usize = 10;

/// The queues and offsets of one broker, with the consumer groups of its cluster.
#[derive(Debug, Clone, Default)]
pub(crate) struct Snapshot {
    /// The topics of the broker.
    pub(crate) topics: BTreeMap<String, Topic>,
    /// The broker's consumer offsets, by `topic@group` and queue id.
    pub(crate) offsets: BTreeMap<String, BTreeMap<i32, i64>>,
    /// By topic, the store time of the last message in each queue that has messages. It is 0 if it is unknown.
    pub(crate) last_stored_ms: BTreeMap<String, Vec<i64>>,
    /// The topics whose messages do not expire before they have a consumer group.
    pub(crate) kept_for_first_group: BTreeSet<String>,
    /// The broker's subscriptions that count lost messages, by `topic@group`.
    pub(crate) losses: BTreeMap<String, Subscription>,
    /// The number of unacknowledged messages in lite topics, by `parent@group`.
    pub(crate) unread_lite: BTreeMap<String, u64>,
    /// The topics with messages that a persistent MQTT session has yet to read.
    pub(crate) unread_mqtt: Vec<(String, Idle)>,
    /// By topic and queue, the offset of the non-durable JMS subscriber that is furthest behind.
    pub(crate) subscribers: BTreeMap<String, BTreeMap<i32, i64>>,
    /// The topics that have delayed messages whose order may matter.
    pub(crate) with_delayed_keys: BTreeSet<String>,
    /// The topics whose messages wait for their first reader, such as a JMS queue that has had no consumer.
    pub(crate) without_readers: BTreeSet<String>,
    /// The delivery offset of each delay level.
    pub(crate) delay_offsets: BTreeMap<i32, i64>,
    /// The number of timer messages that are not due yet.
    pub(crate) pending_timers: u64,
    /// The consumer groups that exist on any broker of the cluster.
    pub(crate) groups: BTreeSet<String>,
    /// By topic, the groups that subscribe to it or have offsets on it, on any broker of the cluster.
    pub(crate) readers: BTreeMap<String, BTreeSet<String>>,
    /// By group, one entry for each broker of the cluster where it is connected.
    pub(crate) connected: BTreeMap<String, Vec<Connected>>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Topic {
    pub(crate) ordered: bool,
    pub(crate) queues: BTreeMap<i32, Bounds>,
}

/// The first offset of a queue, and the offset after its last message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Bounds {
    pub(crate) min: i64,
    pub(crate) max: i64,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Connected {
    pub(crate) broadcasts: bool,
    pub(crate) topics: BTreeSet<String>,
}

/// The messages that still have to be consumed on a broker.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Outstanding {
    pub(crate) remaining: u64,
    pub(crate) idle: BTreeMap<ReaderId, Idle>,
    /// The unread messages of the consumer groups, by `topic@group`.
    pub(crate) lags: BTreeMap<String, u64>,
    /// The subscriptions that have already lost messages, by `topic@group`.
    pub(crate) losses: BTreeMap<String, Subscription>,
    /// The ordered topics that contribute to `remaining`.
    pub(crate) unread_ordered: Vec<String>,
    /// Whether half messages contribute to `remaining`.
    pub(crate) has_open_transactions: bool,
    pub(crate) top_lags: Vec<String>,
    /// Dead letters and discarded transactions that are not moved yet.
    pub(crate) dead_letters: u64,
}

/// A consumer group with unread messages but no running consumer.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Idle {
    pub(crate) remaining: u64,
    /// The sum of its offsets on those topics. It changes whenever the group consumes.
    pub(crate) consumed: i64,
}

/// A reader with unread messages in some queues of one topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Reader {
    pub(crate) unread: u64,
    pub(crate) is_connected: bool,
    /// Changes whenever it consumes.
    pub(crate) consumed: i64,
}

impl Snapshot {
    /// Returns the readers that have not consumed the queues in `topic`, apart from MQTT sessions.
    pub(crate) fn unread_by_reader(&self, name: &str, topic: &Topic) -> BTreeMap<ReaderId, Reader> {
        let mut readers = BTreeMap::new();
        for group in self.expected_readers(name) {
            let is_connected = match presence(self, group, name) {
                Presence::Broadcasts => continue,
                presence => presence == Presence::Reads,
            };
            let consumed = self.offsets(name, group).map_or(0, |offsets| offsets.values().sum());
            readers.insert(
                ReaderId::group(group),
                Reader { unread: self.unread(name, topic, group), is_connected, consumed },
            );
        }
        if self.without_readers.contains(name) {
            let future = Reader { unread: lag(topic, |_| None), is_connected: false, consumed: 0 };
            readers.insert(ReaderId::FirstOfTopic(name.to_owned()), future);
        }
        readers.insert(ReaderId::JmsSubscribers, self.subscribers_of(name, topic));

        readers.retain(|_, reader| reader.unread > 0);
        readers
    }

    /// A queue without a position has no subscriber.
    fn subscribers_of(&self, name: &str, topic: &Topic) -> Reader {
        let offsets = self.subscribers.get(name);
        let unread =
            lag(topic, |queue| Some(offsets.and_then(|it| it.get(&queue).copied()).unwrap_or(i64::MAX)));
        Reader { unread, is_connected: true, consumed: offsets.map_or(0, |offsets| offsets.values().sum()) }
    }

    /// Returns how many messages of one of its own topics the broker has yet to deliver or resolve.
    pub(crate) fn unread_by_broker(&self, name: &str, topic: &Topic) -> u64 {
        match kind(name) {
            Kind::Delayed => lag(topic, |queue| self.delay_offsets.get(&(queue + 1)).copied()),
            Kind::Timers => self.pending_timers,
            Kind::Half => lag(topic, |queue| self.offsets(name, HALF_READER)?.get(&queue).copied()),
            Kind::UnknownSystem => lag(topic, |_| None),
            Kind::Consumable | Kind::DeadLetters | Kind::Discarded | Kind::Internal => 0,
        }
    }

    fn unread(&self, name: &str, topic: &Topic, group: &str) -> u64 {
        let offsets = self.offsets(name, group);
        let lite = self.unread_lite.get(&format!("{name}@{group}")).copied();
        lite.unwrap_or_else(|| lag(topic, |queue| offsets?.get(&queue).copied()))
    }

    /// Records that a group subscribes to a topic or has offsets on it.
    pub(crate) fn add_reader(&mut self, topic: &str, group: &str) {
        self.readers.entry(topic.to_owned()).or_default().insert(group.to_owned());
    }

    /// Returns the topics of applications that no consumer group is expected to read.
    pub(crate) fn topics_without_group(&self) -> BTreeSet<String> {
        let topics = self.topics.keys().filter(|topic| is_for_applications(topic));
        topics.filter(|topic| self.expected_readers(topic).is_empty()).cloned().collect()
    }

    /// Returns the groups that are expected to read a topic.
    fn expected_readers<'a>(&'a self, topic: &'a str) -> BTreeSet<&'a str> {
        let readers = self.readers.get(topic).into_iter().flatten().map(String::as_str);
        let own = topic.strip_prefix(names::RETRY_PREFIX);
        // A POP group has no offset on its retry topic until it has read from it.
        let popping = pop::possible_origins(topic)
            .filter(|(group, of)| self.readers.get(*of).is_some_and(|all| all.contains(*group)));
        readers
            .chain(own)
            .chain(popping.map(|(group, _)| group))
            .filter(|group| self.groups.contains(*group) && !is_system_group(group))
            .collect()
    }

    fn offsets(&self, topic: &str, group: &str) -> Option<&BTreeMap<i32, i64>> {
        self.offsets.get(&format!("{topic}@{group}"))
    }
}

/// Returns whether a topic's messages are meant for a consumer group. A reply is of use only to the client that waits for it.
pub(crate) fn is_for_applications(topic: &str) -> bool {
    !names::is_system_topic(topic) && !names::is_group_topic(topic) && !topic.ends_with(names::REPLY_SUFFIX)
}

/// Returns whether a topic is a retry topic.
pub(crate) fn is_retry(topic: &str) -> bool {
    topic.starts_with(names::RETRY_PREFIX)
}

/// The class of a topic, which determines how its messages are counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Consumable,
    DeadLetters,
    Discarded,
    Delayed,
    Timers,
    Half,
    UnknownSystem,
    Internal,
}

impl Kind {
    /// Returns whether an administrator can still send the topic's messages to their consumers.
    pub(crate) fn waits_for_administrator(self) -> bool {
        matches!(self, Kind::DeadLetters | Kind::Discarded)
    }
}

pub(crate) fn kind(topic: &str) -> Kind {
    match topic {
        names::SCHEDULE_TOPIC => Kind::Delayed,
        names::TIMER_TOPIC => Kind::Timers,
        names::HALF_TOPIC => Kind::Half,
        names::CHECK_MAX_TIME_TOPIC => Kind::Discarded,
        _ if topic.starts_with(names::DLQ_PREFIX) => Kind::DeadLetters,
        _ if names::NOT_SENDABLE.contains(&topic) => Kind::Internal,
        _ if topic.starts_with(SYSTEM_TOPIC_PREFIX) => Kind::UnknownSystem,
        _ => Kind::Consumable,
    }
}

/// Counts the outstanding messages in a snapshot.
pub(crate) fn outstanding(snapshot: &Snapshot) -> Outstanding {
    let mut outstanding = Outstanding { losses: snapshot.losses.clone(), ..Outstanding::default() };
    let mut lags: Vec<(u64, String)> = Vec::new();
    for (name, topic) in &snapshot.topics {
        let before = outstanding.remaining;
        if matches!(kind(name), Kind::Consumable | Kind::DeadLetters) {
            count_readers(snapshot, name, topic, &mut outstanding, &mut lags);
        }
        if let unread @ 1.. = snapshot.subscribers_of(name, topic).unread {
            outstanding.remaining = outstanding.remaining.saturating_add(unread);
            lags.push((unread, format!("{} on {name}: {unread}", ReaderId::JmsSubscribers)));
        }
        let own = snapshot.unread_by_broker(name, topic);
        if own > 0 {
            outstanding.remaining = outstanding.remaining.saturating_add(own);
            outstanding.has_open_transactions |= kind(name) == Kind::Half;
            lags.push((own, format!("{name}: {own}")));
        }
        if kind(name).waits_for_administrator() {
            let unmoved = lag(topic, |queue| snapshot.offsets(name, MOVER)?.get(&queue).copied());
            outstanding.dead_letters = outstanding.dead_letters.saturating_add(unmoved);
        }
        if topic.ordered && outstanding.remaining > before {
            outstanding.unread_ordered.push(name.clone());
        }
    }
    for (topic, Idle { remaining, consumed }) in &snapshot.unread_mqtt {
        let idle = outstanding.idle.entry(ReaderId::MqttSessions).or_default();
        idle.remaining = idle.remaining.saturating_add(*remaining);
        idle.consumed = idle.consumed.wrapping_add(*consumed);
        lags.push((*remaining, format!("{} on {topic}: at least {remaining}", ReaderId::MqttSessions)));
    }
    for (name, topic) in snapshot.topics.iter().filter(|(name, _)| snapshot.without_readers.contains(*name)) {
        if let remaining @ 1.. = lag(topic, |_| None) {
            outstanding.idle.insert(ReaderId::FirstOfTopic(name.to_owned()), Idle { remaining, consumed: 0 });
            lags.push((remaining, format!("{name}: {remaining}, no consumer group")));
        }
    }

    lags.sort_by(|a, b| b.0.cmp(&a.0).then_with(|| a.1.cmp(&b.1)));
    outstanding.top_lags = lags.into_iter().take(TOP_LAGS).map(|(_, text)| text).collect();
    outstanding
}

fn count_readers(
    snapshot: &Snapshot,
    name: &str,
    topic: &Topic,
    outstanding: &mut Outstanding,
    lags: &mut Vec<(u64, String)>,
) {
    for group in snapshot.expected_readers(name) {
        let offsets = snapshot.offsets(name, group);
        let lite = snapshot.unread_lite.get(&format!("{name}@{group}")).copied();
        let lag = snapshot.unread(name, topic, group);
        if lag == 0 {
            continue;
        }
        match presence(snapshot, group, name) {
            Presence::Reads => {
                outstanding.lags.insert(format!("{name}@{group}"), lag);
                outstanding.remaining = outstanding.remaining.saturating_add(lag);
                lags.push((lag, format!("{group} on {name}: {lag}")));
            }
            Presence::Broadcasts => {}
            Presence::Offline | Presence::OtherTopics if kind(name) == Kind::DeadLetters => {}
            absent => {
                let reader = match absent {
                    Presence::OtherTopics => ReaderId::unsubscribed(group, name),
                    _ => ReaderId::group(group),
                };
                outstanding.lags.insert(format!("{name}@{group}"), lag);
                let idle = outstanding.idle.entry(reader).or_default();
                idle.remaining = idle.remaining.saturating_add(lag);
                let consumed = offsets.map_or(0, |offsets| offsets.values().sum());
                // Reading lite topics moves no offset on their parent.
                let consumed = lite.map_or(consumed, |unread| -(unread as i64));
                idle.consumed = idle.consumed.wrapping_add(consumed);
                lags.push((lag, format!("{group} on {name}: {lag}, no consumers")));
            }
        }
    }
}

/// Returns the number of messages after the given offsets. A queue without an offset counts in full.
fn lag(topic: &Topic, offset: impl Fn(i32) -> Option<i64>) -> u64 {
    let of_queue = |(queue, bounds): (&i32, &Bounds)| {
        let from = offset(*queue).unwrap_or(bounds.min).max(bounds.min);
        u64::try_from(bounds.max.saturating_sub(from)).unwrap_or(0)
    };
    topic.queues.iter().map(of_queue).fold(0, u64::saturating_add)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Presence {
    /// The group subscribes to the topic, or assigns its queues itself and reports no subscription.
    Reads,
    Broadcasts,
    /// The group is connected, but only for other topics.
    OtherTopics,
    Offline,
}

fn presence(snapshot: &Snapshot, group: &str, topic: &str) -> Presence {
    let Some(connected) = snapshot.connected.get(group).filter(|connected| !connected.is_empty()) else {
        return Presence::Offline;
    };
    let origin = pop::origin(topic, group).unwrap_or(topic);
    let reads =
        |at: &&Connected| at.topics.is_empty() || at.topics.contains(topic) || at.topics.contains(origin);
    let reading: Vec<&Connected> = connected.iter().filter(reads).collect();
    if reading.is_empty() {
        Presence::OtherTopics
    } else if reading.iter().all(|at| at.broadcasts) {
        Presence::Broadcasts
    } else {
        Presence::Reads
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn queues(bounds: &[(i64, i64)]) -> Topic {
        let bounds = bounds.iter().map(|(min, max)| Bounds { min: *min, max: *max });
        Topic { ordered: false, queues: (0..).zip(bounds).collect() }
    }

    fn set(words: &[&str]) -> BTreeSet<String> {
        words.iter().map(|word| (*word).to_owned()).collect()
    }

    /// Builds a snapshot with one topic, one group that reads it, and its offsets by queue.
    fn snapshot(topic: &str, bounds: &[(i64, i64)], group: &str, offsets: &[(i32, i64)]) -> Snapshot {
        Snapshot {
            topics: [(topic.to_owned(), queues(bounds))].into(),
            offsets: [(format!("{topic}@{group}"), offsets.iter().copied().collect())].into(),
            groups: set(&[group]),
            readers: [(topic.to_owned(), set(&[group]))].into(),
            ..Snapshot::default()
        }
    }

    fn connect(mut snapshot: Snapshot, group: &str, at: &[Connected]) -> Snapshot {
        snapshot.connected.insert(group.to_owned(), at.to_vec());
        snapshot
    }

    fn subscribes(topics: &[&str]) -> Connected {
        Connected { broadcasts: false, topics: set(topics) }
    }

    fn broadcasts(topics: &[&str]) -> Connected {
        Connected { broadcasts: true, topics: set(topics) }
    }

    #[test]
    fn connected_group_counts_messages_after_its_offsets() {
        type Case = (&'static str, &'static [(i64, i64)], &'static [(i32, i64)], u64);
        let cases: [Case; 9] = [
            ("everything is read", &[(0, 5), (2, 7)], &[(0, 5), (1, 7)], 0),
            ("some is left", &[(0, 5), (2, 7)], &[(0, 3), (1, 7)], 2),
            ("nothing was ever read", &[(0, 5)], &[], 5),
            ("one queue was never read", &[(0, 5), (0, 4)], &[(0, 5)], 4),
            ("never read, and the beginning is deleted", &[(3, 5)], &[], 2),
            ("the offset lies before the beginning", &[(3, 5)], &[(0, 1)], 2),
            ("the offset is past the end", &[(0, 5)], &[(0, 9)], 0),
            ("the queue was emptied by retention", &[(5, 5)], &[], 0),
            ("an offset of a removed queue", &[(0, 5)], &[(0, 5), (7, 1)], 0),
        ];
        for (name, bounds, offsets, expected) in cases {
            let found = connect(snapshot("T", bounds, "g", offsets), "g", &[subscribes(&["T"])]);
            let top_lags = Vec::from_iter((expected > 0).then(|| format!("g on T: {expected}")));
            let lags = BTreeMap::from_iter((expected > 0).then(|| ("T@g".to_owned(), expected)));
            assert_eq!(
                outstanding(&found),
                Outstanding { remaining: expected, top_lags, lags, ..Outstanding::default() },
                "{name}"
            );
        }
    }

    #[test]
    fn pop_retries_count_for_the_group_that_reads_the_original_topic() {
        for retry in ["%RETRY%g_1_T", "%RETRY%g_1+T"] {
            let mut found = snapshot("T", &[(0, 5)], "g_1", &[(0, 5)]);
            found.topics.insert(retry.to_owned(), queues(&[(0, 2)]));
            assert_eq!(outstanding(&found).idle[&ReaderId::group("g_1")].remaining, 2);
            assert_eq!(outstanding(&connect(found, "g_1", &[subscribes(&["T"])])).remaining, 2);
        }
    }

    #[test]
    fn lite_group_counts_unread_lite_messages_instead_of_the_parent() {
        let lite = |unread| Snapshot {
            unread_lite: [("T@g".to_owned(), unread)].into(),
            ..snapshot("T", &[(0, 5)], "g", &[])
        };
        assert_eq!(outstanding(&lite(0)), Outstanding::default());
        assert_eq!(outstanding(&connect(lite(2), "g", &[subscribes(&["T"])])).remaining, 2);
        assert_eq!(outstanding(&lite(2)).idle[&ReaderId::group("g")], Idle { remaining: 2, consumed: -2 });
    }

    #[test]
    fn count_depends_on_group_existence_and_connection_state() {
        let some = || snapshot("T", &[(0, 5)], "g", &[(0, 3)]);
        let at = |connected: &[Connected]| connect(some(), "g", connected);
        let deleted = Snapshot { groups: set(&[]), ..at(&[subscribes(&["T"])]) };
        let no_offset_here = Snapshot { offsets: BTreeMap::new(), ..some() };
        let no_readers = Snapshot { readers: BTreeMap::new(), ..some() };
        let tool = Snapshot {
            groups: set(&["TOOLS_CONSUMER"]),
            ..snapshot("T", &[(0, 5)], "TOOLS_CONSUMER", &[(0, 3)])
        };
        // The name, the snapshot, the remaining count, and the idle group with its remaining and consumed counts.
        type Case = (&'static str, Snapshot, u64, Option<(&'static str, u64, i64)>);
        let cases: [Case; 11] = [
            ("connected", at(&[subscribes(&["T"])]), 2, None),
            ("it assigns queues itself", at(&[subscribes(&[])]), 2, None),
            ("connected on one of two brokers", at(&[subscribes(&["U"]), subscribes(&["T"])]), 2, None),
            ("it broadcasts", at(&[broadcasts(&["T"])]), 0, None),
            ("both broadcasting and clustering", at(&[broadcasts(&["T"]), subscribes(&["T"])]), 2, None),
            ("offline", some(), 0, Some(("g", 2, 3))),
            ("offline, with offsets only on other brokers", no_offset_here, 0, Some(("g", 5, 0))),
            (
                "it reads something else",
                at(&[subscribes(&["U"])]),
                0,
                Some(("g (which no longer subscribes to T)", 2, 3)),
            ),
            ("it was deleted", deleted, 0, None),
            ("it never read the topic", no_readers, 0, None),
            ("it is a tool's", tool, 0, None),
        ];
        for (name, found, remaining, idle) in cases {
            let idle =
                idle.map(|(group, remaining, consumed)| (group.to_owned(), Idle { remaining, consumed }));
            let counts = outstanding(&found);
            let found = Vec::from_iter(counts.idle.iter().map(|(reader, idle)| (reader.to_string(), *idle)));
            assert_eq!((counts.remaining, found), (remaining, Vec::from_iter(idle)), "{name}");
        }
    }

    #[test]
    fn each_kind_of_topic_is_counted_by_its_own_rule() {
        let with = |topic: &str, reader: &str| snapshot(topic, &[(0, 5)], reader, &[(0, 3)]);
        let here = |topic: &str| connect(with(topic, "g"), "g", &[subscribes(&[topic])]);
        let delayed = |level: i32, offset: i64| Snapshot {
            delay_offsets: [(level, offset)].into(),
            ..with(names::SCHEDULE_TOPIC, "g")
        };
        let unread_retry =
            Snapshot { readers: BTreeMap::new(), offsets: BTreeMap::new(), ..with("%RETRY%g", "g") };
        let cases = [
            ("a trace topic is read like any", here(names::TRACE_TOPIC), 2, 0),
            ("retried", here("%RETRY%g"), 2, 0),
            ("retried, and offline", with("%RETRY%g", "g"), 0, 2),
            ("retried, never read, and offline", unread_retry, 0, 5),
            ("dead letters that are read", here("%DLQ%g"), 2, 0),
            ("dead letters", with("%DLQ%g", "g"), 0, 0),
            ("delayed and partly delivered", delayed(1, 4), 1, 0),
            ("delayed, another level's offset", delayed(2, 4), 5, 0),
            ("half messages", with(names::HALF_TOPIC, HALF_READER), 2, 0),
            ("decisions about half messages", with(names::OP_HALF_TOPIC, HALF_READER), 0, 0),
            ("replicated metadata", with(names::METADATA_TOPIC, names::METADATA_GROUP), 0, 0),
            ("checkpoint records", with(names::PROGRESS_TOPIC, "g"), 0, 0),
            ("an unknown system topic", with("rmq_sys_new", "g"), 5, 0),
            ("pending timers", Snapshot { pending_timers: 4, ..with(names::TIMER_TOPIC, "g") }, 4, 0),
            ("timers that were delivered", with(names::TIMER_TOPIC, "g"), 0, 0),
        ];
        for (name, found, remaining, idle) in cases {
            let counts = outstanding(&found);
            let idle_sum: u64 = counts.idle.values().map(|idle| idle.remaining).sum();
            assert_eq!((counts.remaining, idle_sum), (remaining, idle), "{name}");
        }
    }

    #[test]
    fn only_a_topic_of_applications_waits_for_its_first_consumer_group() {
        let waits = |topic, group| !snapshot(topic, &[(0, 5)], group, &[]).topics_without_group().is_empty();
        assert_eq!([waits("T", "g"), waits("T", "TOOLS_CONSUMER")], [false, true]);
        for topic in [names::TRACE_TOPIC, names::HALF_TOPIC, "%DLQ%g", "%RETRY%g", "Cluster_REPLY_TOPIC"] {
            assert!(!waits(topic, "TOOLS_CONSUMER"), "{topic}");
        }
    }

    #[test]
    fn dead_letters_and_discarded_transactions_count_until_they_are_moved() {
        for topic in ["%DLQ%g", names::CHECK_MAX_TIME_TOPIC] {
            let unmoved = |group| outstanding(&snapshot(topic, &[(1, 5)], group, &[(0, 3)])).dead_letters;
            assert_eq!(["g", MOVER].map(unmoved), [4, 2], "{topic}");
        }
    }

    #[test]
    fn ordered_topics_are_listed_while_connected_groups_lag() {
        let read =
            |offset: i64| connect(snapshot("T", &[(0, 5)], "g", &[(0, offset)]), "g", &[subscribes(&["T"])]);
        let no_consumers = snapshot("T", &[(0, 5)], "g", &[(0, 3)]);
        let cases = [
            ("some is left", read(3), true, &["T"][..]),
            ("some is left of another topic", read(3), false, &[]),
            ("everything is read", read(5), true, &[]),
            ("no consumer is connected", no_consumers, true, &[]),
        ];
        for (name, mut found, ordered, expected) in cases {
            found.topics.values_mut().for_each(|topic| topic.ordered = ordered);
            assert_eq!(outstanding(&found).unread_ordered, expected, "{name}");
        }
    }

    #[test]
    fn ten_largest_lags_are_listed_in_descending_order() {
        let mut all = Snapshot::default();
        for (n, size) in (0..12).zip([3, 9, 3, 1, 5, 7, 11, 2, 8, 6, 4, 10]) {
            let topic = format!("T{n:02}");
            let one = snapshot(&topic, &[(0, size)], "g", &[]);
            all.topics.extend(one.topics);
            all.readers.extend(one.readers);
            all.groups.extend(one.groups);
        }
        let lags = outstanding(&all).top_lags;
        assert_eq!((lags.len(), lags[0].as_str()), (10, "g on T06: 11, no consumers"));
        assert_eq!(lags[8..], ["g on T00: 3, no consumers", "g on T02: 3, no consumers"]);
    }
}
