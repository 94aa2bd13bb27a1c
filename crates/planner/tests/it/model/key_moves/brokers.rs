//! The masters and the name server of one ordered topic.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use planner::observed::{
    GroupState, LateReader, MasterTopics, NameServerLists, Observation, ObservedTopics, ReaderId, TopicCopy,
};
use planner::queue_lists::ListWrite;
use queue_list::{Layout, LayoutState, QueueList};

use super::Mutant;
use crate::model::Random;

pub const TOPIC: &str = "orders";
pub const CONSUMER_GROUP: &str = "billing";

pub struct Cluster {
    pub now: i64,
    pub mutant: Option<Mutant>,
    pub brokers: BTreeMap<u32, Broker>,
    pub consumer_is_offline: bool,
    /// The layout that the name server has.
    served: Option<Layout>,
    registers_at: i64,
    next_index: u32,
}

pub struct Broker {
    pub state: GroupState,
    pub has_producers: bool,
    pub topic: TopicCopy,
    /// Its readable queues.
    pub queues: Vec<Queue>,
    /// The first paused queue, and when the pause ends.
    pub pause: Option<(u32, i64)>,
    /// The state on the slaves, while they lack the last write.
    replicated: Option<Option<LayoutState>>,
    down_until: i64,
}

#[derive(Clone, Default)]
pub struct Queue {
    pub unread_keys: VecDeque<usize>,
    pub end: u64,
    pub readable_since: Option<i64>,
}

pub fn name(index: u32) -> String {
    format!("mq-broker-{index}")
}

impl Cluster {
    pub fn new(groups: u32, mutant: Option<Mutant>) -> Cluster {
        let mut cluster = Cluster {
            now: 0,
            mutant,
            brokers: BTreeMap::new(),
            consumer_is_offline: false,
            served: None,
            registers_at: 0,
            next_index: 0,
        };
        (0..groups).for_each(|_| cluster.add_group(GroupState::Active));
        cluster
    }

    pub fn add_group(&mut self, state: GroupState) {
        let first =
            TopicCopy { write_queues: 4, is_writable: true, needs_list: true, ..TopicCopy::default() };
        let topic = self
            .brokers
            .values()
            .next()
            .map_or(first, |other| TopicCopy { state: None, ..other.topic.clone() });
        let broker = Broker {
            state,
            has_producers: state == GroupState::Active,
            queues: vec![Queue::default(); topic.write_queues as usize],
            topic,
            pause: None,
            replicated: None,
            down_until: 0,
        };
        self.brokers.insert(self.next_index, broker);
        self.next_index += 1;
    }

    pub fn broker(&mut self, index: u32) -> &mut Broker {
        self.brokers.get_mut(&index).unwrap()
    }

    pub fn is(&self, mutant: Mutant) -> bool {
        self.mutant == Some(mutant)
    }

    pub fn is_up(&self, index: u32) -> bool {
        self.brokers.get(&index).is_some_and(|broker| broker.down_until <= self.now)
    }

    pub fn has_list_everywhere(&self) -> bool {
        let has_list = |broker: &Broker| broker.topic.state.is_some() && broker.replicated != Some(None);
        self.served.is_some()
            && self.brokers.values().all(|broker| broker.state == GroupState::Joining || has_list(broker))
    }

    pub fn tick(&mut self, random: &mut Random, faults: bool) {
        for broker in self.brokers.values_mut() {
            if faults && random.one_in(if broker.replicated.is_some() { 5 } else { 400 }) {
                broker.down_until = self.now + if random.one_in(5) { 45 } else { 1 };
                broker.pause = None;
                if let Some(state) = broker.replicated.take() {
                    broker.topic.state = state;
                }
            } else if random.one_in(10) {
                broker.replicated = None;
            }
        }

        if self.registers_at <= self.now {
            self.register();
            if faults && random.one_in(100) {
                self.registers_at = self.now + 25;
            }
        }
    }

    /// Without any broker group, clients keep the route that they have.
    pub fn register(&mut self) {
        self.served = self.newest().or(self.served.take());
    }

    fn newest(&self) -> Option<Layout> {
        let running = self.brokers.iter().filter(|(index, _)| self.is_up(**index));
        running.filter_map(|(_, broker)| Some(&broker.topic.state.as_ref()?.current)).max().cloned()
    }

    /// Returns the queues in the topic's route, and the revision of their list.
    pub fn route(&self) -> (QueueList, Option<u32>) {
        if let Some(layout) = &self.served {
            return (layout.list.clone(), Some(layout.revision));
        }
        let writable = self.brokers.iter().filter(|(_, broker)| broker.has_producers);
        let declared = writable.map(|(index, broker)| (name(*index), broker.topic.write_queues));
        (Layout::first(declared.collect()).unwrap().list, None)
    }

    pub fn observed(&self) -> ObservedTopics {
        let master = |(index, broker): (&u32, &Broker)| {
            let topics = [(TOPIC.to_owned(), broker.topic.clone())].into();
            let master = MasterTopics { topics, ..MasterTopics::default() };
            (*index, if self.is_up(*index) { Observation::Known(master) } else { Observation::Unknown })
        };

        let served =
            if self.is(Mutant::SettlesBeforeRoutesChange) { self.newest() } else { self.served.clone() };
        let revisions = served.map(|layout| (TOPIC.to_owned(), layout.revision)).into_iter().collect();
        let is_late = self.consumer_is_offline && !self.is(Mutant::PausesForOfflineConsumers);
        let late = is_late.then(|| LateReader {
            reader: ReaderId::group(CONSUMER_GROUP),
            offline_for: Some(Duration::from_secs(90)),
        });

        ObservedTopics {
            masters: self.brokers.iter().map(master).collect(),
            name_servers: vec![Observation::Known(NameServerLists::Served {
                revisions,
                overridden: [].into(),
            })],
            late_readers: [(TOPIC.to_owned(), Vec::from_iter(late))].into(),
        }
    }

    /// Returns whether a master would acknowledge a send.
    pub fn accepts(&self, index: u32, id: u32, revision: Option<u32>) -> bool {
        let Some(broker) = self.brokers.get(&index).filter(|_| self.is_up(index)) else { return false };
        let is_paused = broker.pause.is_some_and(|(first, until)| id >= first && self.now < until);
        let is_open = broker.topic.state.as_ref().is_none_or(|state| {
            id < state.open_queues(revision)
                || (self.is(Mutant::AcceptsUnlistedQueues) && id >= state.listed_queues())
        });
        broker.has_producers
            && broker.replicated.is_none()
            && (id as usize) < broker.queues.len()
            && is_open
            && !is_paused
    }

    /// Handles SET_QUEUE_LAYOUT, and returns whether it was applied. `consumed_end` is the sum of the checked ends.
    pub fn write(&mut self, write: &ListWrite, consumed_end: Option<u64>, is_replicated: bool) -> bool {
        let Some(broker) = self.brokers.get(&write.group).filter(|_| self.is_up(write.group)) else {
            return false;
        };
        let stored = &broker.topic.state;
        if *stored != write.expected && *stored != write.state && !self.is(Mutant::WritesWithoutComparing) {
            return false;
        }

        let is_seal = write.state.as_ref().is_some_and(LayoutState::is_sealed);
        if let Some(closing) = stored.as_ref().and_then(LayoutState::queues_to_seal).filter(|_| is_seal) {
            let is_paused = broker.pause.is_some_and(|(_, until)| self.now < until);
            let is_consumed = is_paused && consumed_end == Some(broker.end_of(closing));
            if !is_consumed && !self.is(Mutant::SealIgnoresLateMessages) {
                return false;
            }
        }

        let new_queue = Queue { readable_since: Some(self.now), ..Queue::default() };
        let broker = self.broker(write.group);
        let before = std::mem::replace(&mut broker.topic.state, write.state.clone());
        broker.replicated = (!is_replicated).then(|| broker.replicated.take().unwrap_or(before));
        broker.pause.take_if(|_| is_seal);

        let needed = write.state.as_ref().map_or(0, LayoutState::needed_queues) as usize;
        broker.queues.resize(broker.queues.len().max(needed), new_queue);
        true
    }
}

impl Broker {
    pub fn end_of(&self, ids: std::ops::Range<u32>) -> u64 {
        ids.map(|id| self.queues[id as usize].end).sum()
    }
}
