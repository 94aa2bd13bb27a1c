//! Finds the readers that have not consumed the queues that keys leave. They are those that a drain would wait for.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use admin::transactions::{self, Open};
use client::{Client, Connections, now_ms, queue_layouts, replica, survey};
use planner::observed::{GroupState, ObservedTopics, ReaderId};
use protocol::bodies::open_transactions::OpenTransaction;
use protocol::bodies::queue_layout::PauseQueues;
use queue_list::LayoutState;

use crate::Groups;
use crate::drain::remaining::{Bounds, Reader, Snapshot, Topic};
use crate::drain::{self, QueryError, broadcasts, late_readers, mqtt, try_join_limited};

/// How long a master keeps a pause without another request, as when the operator has stopped.
const PAUSE_LEASE_MS: u64 = 4_000;
/// A reader is nearly current if it has consumed all older messages. Clients commit every 5 seconds.
const MAX_LAG_MS: i64 = 7_000;
/// Connected MQTT sessions store their position once a minute, and every few seconds during any pause.
const MAX_MQTT_LAG_MS: i64 = 120_000;

/// The maximum number of open transactions of a master that are searched. No key moves while it has more.
const MAX_TRANSACTIONS: usize = 16_384;

/// Messages that are not counted: those of MQTT sessions, and those that have yet to be appended to a closing queue.
const PENDING: Reader = Reader { unread: 1, is_connected: true, consumed: 0 };

/// The queues that keys leave, by index of the broker group and by topic.
pub(crate) type ClosingQueues = BTreeMap<u32, BTreeMap<String, Range<u32>>>;

/// Readers with unread messages, by topic and name.
pub(crate) type Readers = BTreeMap<String, BTreeMap<ReaderId, Reader>>;

/// A master that has queues which keys leave.
pub(crate) struct Source {
    pub(crate) index: u32,
    pub(crate) queues: BTreeMap<String, Range<u32>>,
    name: String,
    client: Client,
    /// All masters. One of them may store MQTT sessions.
    masters: Vec<Client>,
    /// Who is expected to read the topics.
    snapshot: Snapshot,
    /// The topics of the transactions that were open when the pause began and still are, by physical offset.
    transactions: Option<BTreeMap<i64, String>>,
    /// The closing queues of each topic and the log's end, as they were when its last transaction had ended. Later messages
    /// are timers or come from MQTT, and have no order with those of producers.
    targets: BTreeMap<String, (Topic, i64)>,
    /// The topics whose target all MQTT sessions have passed.
    read_by_mqtt: BTreeSet<String>,
}

/// The state of one topic's closing queues on one master.
pub(crate) struct Backlog {
    pub(crate) ends: BTreeMap<i32, i64>,
    pub(crate) readers: BTreeMap<ReaderId, Reader>,
}

/// Returns the queues that the prepared moves will close.
pub(crate) fn closing_queues(topics: &ObservedTopics) -> ClosingQueues {
    let mut closing = ClosingQueues::new();
    for (index, master) in &topics.masters {
        for (name, copy) in master.known().iter().flat_map(|master| &master.topics) {
            if let Some(queues) = copy.state.as_ref().and_then(LayoutState::queues_to_seal) {
                closing.entry(*index).or_default().insert(name.clone(), queues);
            }
        }
    }
    closing
}

/// Connects to the masters that have closing queues, and finds their readers.
pub(crate) async fn sources(
    connections: &Connections,
    groups: &Groups,
    closing: ClosingQueues,
) -> Result<Vec<Source>, QueryError> {
    if closing.is_empty() {
        return Ok(Vec::new());
    }

    let serving = groups
        .running()
        .filter(|group| group.state != GroupState::Joining)
        .map(|group| group.index)
        .collect();
    let masters = super::connect(connections, groups, serving).await?;

    let mut sources = Vec::new();
    for (index, queues) in closing {
        let name = groups.master_of(index)?.name.clone();
        let client = masters.get(&index).ok_or(QueryError::NoMaster { index })?.clone();
        let others =
            Vec::from_iter(masters.iter().filter(|(other, _)| **other != index).map(|(_, at)| at.clone()));
        let masters = Vec::from_iter(masters.values().cloned());

        let topics = BTreeSet::from_iter(queues.keys().cloned());
        let mut snapshot = drain::take_snapshot(client.clone(), others, Some(&topics)).await?;
        snapshot.without_readers = drain::first_readers::awaited(&snapshot, &client).await?;
        mqtt::add_readers(&mut snapshot, (&name, &client), &masters).await?;
        sources.push(Source {
            index,
            queues,
            name,
            client,
            masters,
            snapshot,
            transactions: None,
            targets: BTreeMap::new(),
            read_by_mqtt: BTreeSet::new(),
        });
    }
    Ok(sources)
}

/// Returns the readers that are offline or more than a few seconds behind. Pauses nothing.
pub(crate) async fn late(sources: &[Source]) -> Result<Readers, QueryError> {
    let mut all = Readers::new();
    for (topic, readers) in
        try_join_limited(sources.iter().map(Source::late_readers)).await?.into_iter().flatten()
    {
        let of_topic = all.entry(topic).or_default();
        for (name, reader) in readers {
            let add = |sum: &mut Reader| sum.consumed = sum.consumed.wrapping_add(reader.consumed);
            of_topic.entry(name).and_modify(add).or_insert(reader);
        }
    }
    Ok(all)
}

/// The pause of one topic's closing queues on one master.
pub(crate) struct Pause {
    client: Client,
    topic: String,
    first_queue: u32,
}

/// A request about a pause. Each also makes the consumers commit.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum PauseStep {
    Start,
    /// Fails after a gap, in which a transaction may have begun.
    Renew,
    End,
}

impl Pause {
    pub(crate) async fn request(&self, step: PauseStep) -> Result<(), QueryError> {
        let request = PauseQueues {
            topic: self.topic.clone(),
            first_queue: self.first_queue,
            duration_ms: if step == PauseStep::End { 0 } else { PAUSE_LEASE_MS },
            is_renewal: step == PauseStep::Renew,
        };
        Ok(queue_layouts::pause(&self.client, &request).await?)
    }
}

impl Source {
    /// Returns the pause of a topic that has closing queues here.
    pub(crate) fn pause_of(&self, topic: &str) -> Pause {
        // The lag of lite topics covers all queues of their parent.
        let first_queue = if self.lite_groups(topic).next().is_some() { 0 } else { self.queues[topic].start };
        Pause { client: self.client.clone(), topic: topic.to_owned(), first_queue }
    }

    /// Returns the topics in which the stored position of an MQTT session is more than a few seconds old, and asks the
    /// gateways for newer ones. Pauses nothing.
    pub(crate) async fn late_for_mqtt(&self) -> Result<Vec<String>, QueryError> {
        let mut late = Vec::new();
        for (topic, first) in self.unread_mqtt().await? {
            if now_ms() - first.stored_ms > MAX_LAG_MS {
                let of_no_queue = Pause { first_queue: u32::MAX, ..self.pause_of(&topic) };
                of_no_queue.request(PauseStep::Start).await?;
                late.push(topic);
            }
        }
        Ok(late)
    }

    /// Returns the backlog of each topic. Their queues must be paused.
    pub(crate) async fn backlogs(&mut self) -> Result<BTreeMap<String, Backlog>, QueryError> {
        // A commit appends to a paused queue, and the key's next message follows it.
        if self.transactions.as_ref().is_none_or(|open| !open.is_empty()) {
            let halves = self.open_transactions().await?.into_iter();
            let open = BTreeMap::from_iter(halves.map(|half| (half.physical_offset, half.topic)));
            self.transactions
                .get_or_insert_with(|| open.clone())
                .retain(|offset, _| open.contains_key(offset));
        }
        let snapshot = self.refreshed().await?;
        let log_end = replica::log_bounds(&self.client).await?.end.cast_signed();
        let unread_mqtt = self.unread_mqtt().await?;

        let mut backlogs = BTreeMap::new();
        for (name, topic) in &snapshot.topics {
            let backlog = if self.transactions.iter().flatten().any(|(_, topic)| topic == name) {
                Backlog { ends: BTreeMap::new(), readers: [(ReaderId::OpenTransactions, PENDING)].into() }
            } else if snapshot.with_delayed_keys.contains(name) {
                Backlog { ends: BTreeMap::new(), readers: [(ReaderId::DelayedMessages, PENDING)].into() }
            } else {
                let (target, end) =
                    self.targets.entry(name.clone()).or_insert_with(|| (topic.clone(), log_end));
                let ends = target.queues.iter().map(|(id, bounds)| (*id, bounds.max)).collect();

                let mut readers = snapshot.unread_by_reader(name, target);
                if unread_mqtt.iter().any(|(topic, first)| topic == name && first.physical < *end) {
                    readers.insert(ReaderId::MqttSessions, PENDING);
                } else {
                    self.read_by_mqtt.insert(name.clone());
                }
                Backlog { ends, readers }
            };
            backlogs.insert(name.clone(), backlog);
        }
        Ok(backlogs)
    }

    /// Returns the open transactions of the topics with closing queues.
    async fn open_transactions(&self) -> Result<Vec<OpenTransaction>, QueryError> {
        match transactions::open_at(&self.client, None, MAX_TRANSACTIONS).await? {
            Open::Known(open) if open.halves.len() < MAX_TRANSACTIONS => {
                Ok(open.halves.into_iter().filter(|half| self.queues.contains_key(&half.topic)).collect())
            }
            _ => Err(QueryError::TooManyTransactions { limit: MAX_TRANSACTIONS }),
        }
    }

    async fn late_readers(&self) -> Result<Readers, QueryError> {
        let snapshot = self.refreshed().await?;
        let of_topics = snapshot.topics.keys().map(|name| self.late_readers_of(&snapshot, name));
        let mut late =
            Readers::from_iter(snapshot.topics.keys().cloned().zip(try_join_limited(of_topics).await?));

        for half in self.open_transactions().await? {
            if now_ms() - half.stored_at > MAX_LAG_MS {
                late.entry(half.topic).or_default().insert(ReaderId::OpenTransactions, PENDING);
            }
        }

        for topic in &snapshot.with_delayed_keys {
            late.entry(topic.clone()).or_default().insert(ReaderId::DelayedMessages, PENDING);
        }

        for (topic, first) in self.unread_mqtt().await? {
            if now_ms() - first.stored_ms > MAX_MQTT_LAG_MS {
                let sessions = Reader { unread: 1, is_connected: false, consumed: first.stored_ms };
                late.entry(topic).or_default().insert(ReaderId::MqttSessions, sessions);
            }
        }
        Ok(late)
    }

    async fn unread_mqtt(&self) -> Result<Vec<(String, mqtt::FirstUnread)>, QueryError> {
        let topics = Vec::from_iter(self.queues.keys().filter(|topic| !self.read_by_mqtt.contains(*topic)));
        if topics.is_empty() {
            return Ok(Vec::new());
        }
        mqtt::oldest_unread((&self.name, &self.client), &self.masters, &topics).await
    }

    async fn late_readers_of(
        &self,
        snapshot: &Snapshot,
        name: &str,
    ) -> Result<BTreeMap<ReaderId, Reader>, QueryError> {
        if snapshot.unread_by_reader(name, &snapshot.topics[name]).values().any(|reader| reader.is_connected)
        {
            // A consumer with a filter passes other messages only when its pull returns.
            self.pause_of(name).request(PauseStep::End).await?;
        }
        late_readers::of_topic(&self.client, snapshot, name, MAX_LAG_MS).await
    }

    /// Returns the snapshot with only the closing queues, and with offsets that were read after their ends.
    async fn refreshed(&self) -> Result<Snapshot, QueryError> {
        let mut snapshot = self.snapshot.clone();
        snapshot.topics.clear();

        let stats =
            try_join_limited(self.queues.keys().map(|topic| survey::topic_stats(&self.client, topic)))
                .await?;
        for ((name, closing), stats) in self.queues.iter().zip(stats) {
            snapshot.subscribers.insert(name.clone(), stats.subscriber_offsets.clone());
            snapshot.with_delayed_keys.extend(stats.has_delayed_keys.then(|| name.clone()));
            let closing =
                stats.into_queues().into_iter().filter(|(id, _)| closing.contains(&id.cast_unsigned()));
            let queues =
                closing.map(|(id, at)| (id, Bounds { min: at.min_offset, max: at.max_offset })).collect();
            snapshot.topics.insert(name.clone(), Topic { ordered: true, queues });

            for group in Vec::from_iter(self.lite_groups(name)) {
                let unread = survey::unread_lite_messages(&self.client, group).await?;
                snapshot.unread_lite.insert(format!("{name}@{group}"), unread);
            }
        }

        snapshot.offsets = replica::offsets(&self.client).await?;
        let is_reader = |group: &String| {
            self.queues
                .keys()
                .any(|topic| self.snapshot.readers.get(topic).is_some_and(|all| all.contains(group)))
        };
        snapshot.connected.retain(|group, _| is_reader(group));
        broadcasts::add_offsets(&mut snapshot, &self.name, &self.client).await?;
        Ok(snapshot)
    }

    fn lite_groups<'a>(&'a self, topic: &'a str) -> impl Iterator<Item = &'a str> {
        self.snapshot.unread_lite.keys().filter_map(move |key| key.strip_prefix(topic)?.strip_prefix('@'))
    }
}
