//! The route of a topic, and the queue that each key has in it. No I/O.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::Mutex;
use protocol::bodies::route::{QueueData, TopicRouteData};
use protocol::bodies::topic_config::{MESSAGE_TYPE, TopicConfig, perm};
use protocol::properties::java_hash;
use queue_list::{LayoutState, QueueList, declared};
use tokio::time::Instant;

pub struct Topic {
    /// Broker groups sorted by name, including those without a master.
    pub brokers: Vec<QueueData>,
    /// The topic's `message.type` attribute, or empty.
    pub kind: String,
    /// The queues from which keys choose, whether they are available or not.
    pub list: Option<FixedList>,
    /// The settings on one of the masters.
    pub(super) config: TopicConfig,
    /// Sorted by name. With a list, they can be missing from `brokers`.
    writable_groups: Vec<String>,
    /// Index in `writable_groups` and queue id of each writable queue, or of each position of the list.
    writable: Vec<(usize, i32)>,
    /// The runs of `writable` before any position moved. See [`original_list`].
    original: Option<QueueList>,
    /// When a name server or a master last had no newer list.
    pub(super) confirmed_at: Mutex<Option<Instant>>,
    sends: AtomicUsize,
    receives: AtomicUsize,
}

/// The `orderTopicConf` of a route.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FixedList {
    queues: QueueList,
    /// The same positions before any of them moved. See [`original_list`].
    original: QueueList,
    /// `None` for a list from the name servers' KV configuration.
    pub(crate) revision: Option<String>,
}

impl Topic {
    /// Returns the topic with this route. `old` has the previous one.
    pub(super) fn of_route(route: &TopicRouteData, config: TopicConfig, old: Option<&Topic>) -> Topic {
        let state = LayoutState::read(&config.attributes).ok().flatten();
        // Apache's name server omits a list that the brokers still have.
        let known = || old?.list.clone().filter(|list| list.revision.is_some() && state.is_some());
        let list = FixedList::of_route(route, state.as_ref()).or_else(known);

        let mut brokers = route.queue_datas.clone();
        brokers.sort_by(|a, b| a.broker_name.cmp(&b.broker_name));
        if list.is_some() {
            // Consumers must not depend on a broker group that only stores the list.
            brokers.retain(|queues| queues.read_queue_nums.max(queues.write_queue_nums) > 0);
            if let Some(old) = old.filter(|_| brokers.is_empty()) {
                brokers.clone_from(&old.brokers);
            }
        }

        let kind = config.attributes.get(MESSAGE_TYPE).cloned().unwrap_or_default();
        let cursor = old.map_or(0, |old| old.sends.load(Relaxed) + 1);
        Topic { kind, config, ..Topic::new(brokers, list, cursor) }
    }

    fn new(brokers: Vec<QueueData>, list: Option<FixedList>, cursor: usize) -> Topic {
        let runs = match &list {
            Some(list) => Vec::from_iter(list.queues.runs().map(|run| (&run.group, run.queues as i32))),
            None => {
                let open = brokers.iter().filter(|broker| is_writable(broker));
                open.map(|broker| (&broker.broker_name, broker.write_queue_nums)).collect()
            }
        };
        let original = list.as_ref().map(|list| list.original.clone()).or_else(|| {
            let first =
                QueueList::of_groups(runs.iter().map(|(group, queues)| (group.as_str(), *queues as u32)))?;
            original_list(&first, &first).or(Some(first))
        });

        let mut writable_groups = Vec::from_iter(runs.iter().map(|(group, _)| (*group).clone()));
        writable_groups.sort();
        writable_groups.dedup();

        let mut writable = Vec::new();
        for (group, queues) in runs {
            let index = writable_groups.partition_point(|name| name < group);
            writable.extend((0..queues).map(|id| (index, id)));
        }

        Topic {
            brokers,
            kind: String::new(),
            list,
            config: TopicConfig::default(),
            writable_groups,
            writable,
            original,
            confirmed_at: Mutex::default(),
            sends: cursor.into(),
            receives: cursor.into(),
        }
    }

    pub fn is_fifo(&self) -> bool {
        self.config.is_fifo()
    }

    /// Returns the queue of a message group or lite topic: the one that Java's proxy chooses.
    pub fn queue_of(&self, key: &str) -> Option<(&str, i32)> {
        self.writable
            .get(jump_hash(java_hash(key).into(), self.writable.len()))
            .map(|queue| self.named(queue))
    }

    /// Returns the queue of a key in the run of positions with the greatest weight. Runs are weighed by the same names
    /// with and without a list, so the key stays in its queue when the topic gets one.
    pub fn queue_by_weight(&self, key: &str, weight: impl Fn(&str) -> u64) -> Option<(&str, i32)> {
        let original = self.original.as_ref()?;
        let (index, run) = original.runs().enumerate().max_by_key(|(_, run)| weight(&run.group))?;
        let start: usize = original.runs().take(index).map(|run| run.queues as usize).sum();
        let position = start + jump_hash(java_hash(key).into(), run.queues as usize);
        self.writable.get(position).map(|queue| self.named(queue))
    }

    /// Returns the writable queues, starting at the next one on each call.
    pub fn queues_round_robin(&self) -> impl Iterator<Item = (&str, i32)> + Clone {
        rotated(&self.writable, &self.sends).map(|queue| self.named(queue))
    }

    pub fn writable_groups(&self) -> impl Iterator<Item = &str> {
        self.writable_groups.iter().map(String::as_str)
    }

    /// Returns whether the route has write queues and the write permission for a broker group.
    pub fn is_writable_on(&self, broker: &str) -> bool {
        self.brokers.iter().any(|known| known.broker_name == broker && is_writable(known))
    }

    /// Returns the queues for a client's route. A listed queue stays writable while its broker group is down or restarts,
    /// because clients do not even try to send to a topic without one.
    pub fn advertised(&self) -> Vec<QueueData> {
        let mut brokers = self.brokers.clone();
        let Some(list) = &self.list else { return brokers };

        let missing = self.writable_groups().filter(|name| !self.is_on(name));
        brokers
            .extend(missing.map(|name| QueueData { broker_name: name.to_owned(), ..QueueData::default() }));
        brokers.sort_by(|a, b| a.broker_name.cmp(&b.broker_name));
        for broker in &mut brokers {
            broker.write_queue_nums = list.queues.queues_on(&broker.broker_name) as i32;
            broker.perm |= self.config.perm & perm::WRITE;
        }
        brokers
    }

    /// Returns whether producers may choose a queue, whether it is available or not.
    pub fn has_write_queue(&self, queue: (&str, i32)) -> bool {
        self.writable.iter().any(|known| self.named(known) == queue)
    }

    /// Returns whether the topic's settings say that the order of its messages does not matter.
    pub fn declines_order(&self) -> bool {
        declared::ordered(&self.config.attributes) == Some(false)
    }

    /// Returns the readable broker groups.
    pub fn readable(&self) -> impl Iterator<Item = &str> {
        self.brokers.iter().filter(|broker| is_readable(broker)).map(|broker| &*broker.broker_name)
    }

    /// Returns the readable broker groups, starting at the next one on each call.
    pub fn readable_round_robin(&self) -> impl Iterator<Item = &str> + Clone {
        rotated(&self.brokers, &self.receives)
            .filter(|broker| is_readable(broker))
            .map(|broker| &*broker.broker_name)
    }

    pub fn broker_names(&self) -> Vec<&str> {
        self.brokers.iter().map(|broker| &*broker.broker_name).collect()
    }

    pub fn is_on(&self, broker: &str) -> bool {
        self.brokers.iter().any(|known| known.broker_name == broker)
    }

    fn named(&self, (broker, id): &(usize, i32)) -> (&str, i32) {
        (&self.writable_groups[*broker], *id)
    }
}

impl FixedList {
    /// Returns `None` also for a malformed KV configuration, with which remoting clients cannot send either.
    fn of_route(route: &TopicRouteData, state: Option<&LayoutState>) -> Option<FixedList> {
        let queues = QueueList::from_order_conf(route.order_topic_conf.as_deref()?).ok()?;
        let revision = route.queue_layout_revision;

        let stored = state.map(|state| {
            &state.next().filter(|next| Some(next.revision) == revision).unwrap_or(&state.current).list
        });
        let stored = stored.filter(|list| list.length() == queues.length()).unwrap_or(&queues);
        let original =
            revision.and_then(|_| original_list(&queues, stored)).unwrap_or_else(|| queues.clone());
        Some(FixedList { queues, original, revision: revision.map(|revision| revision.to_string()) })
    }
}

/// Returns one run for each segment of `stored`, named like the broker groups of `served` from number 0 on. The real first
/// names are not stored, and the result must not change when keys move. `None` without an operator's broker names.
fn original_list(served: &QueueList, stored: &QueueList) -> Option<QueueList> {
    let (cluster, _) = served.runs().next()?.group.rsplit_once("-broker-")?;
    let mut names =
        Vec::from_iter((0..stored.segments().len()).map(|number| format!("{cluster}-broker-{number}")));
    names.sort();
    let lengths = stored.segments().iter().map(|runs| runs.iter().map(|run| run.queues).sum());
    QueueList::of_groups(names.iter().map(String::as_str).zip(lengths))
}

/// Returns whether a broker group has a topic only because every group stores its queue list.
pub fn only_stores_list(config: &TopicConfig) -> bool {
    queue_list::only_stores_list(&config.attributes, config.read_queue_nums, config.write_queue_nums)
}

pub fn is_readable(broker: &QueueData) -> bool {
    perm::is_readable(broker.perm) && broker.read_queue_nums > 0
}

fn is_writable(broker: &QueueData) -> bool {
    perm::is_writeable(broker.perm) && broker.write_queue_nums > 0
}

fn rotated<'a, T>(all: &'a [T], cursor: &AtomicUsize) -> impl Iterator<Item = &'a T> + Clone + use<'a, T> {
    let (behind, ahead) = all.split_at(cursor.fetch_add(1, Relaxed) % all.len().max(1));
    ahead.iter().chain(behind)
}

/// Lamping and Veach's jump consistent hash.
fn jump_hash(key: i64, buckets: usize) -> usize {
    let mut state = key as u64;
    let mut bucket = 0;
    loop {
        state = state.wrapping_mul(2_862_933_555_777_941_757).wrapping_add(1);
        let next = ((bucket + 1) as f64 / (((state >> 33) + 1) as f64 / 2_147_483_648.0)) as usize;
        if next >= buckets {
            return bucket;
        }
        bucket = next;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected values come from Guava's `Hashing.consistentHash`.
    #[test]
    fn message_groups_map_to_the_same_queues_as_in_the_java_proxy() {
        let bucket = |key| jump_hash(java_hash(key).into(), 100);
        assert_eq!(["", "a", "order-4711", "größe", "customer-123456"].map(bucket), [0, 29, 20, 73, 65,]);
    }

    /// Replaces the letters from `a` on with the names of the broker groups from 0 on.
    fn in_full(text: &str) -> String {
        let name = |c: char| format!("shop-broker-{}", c as u8 - b'a');
        text.chars().map(|c| if c.is_ascii_lowercase() { name(c) } else { c.to_string() }).collect()
    }

    fn letter(group: &str) -> char {
        char::from(group.bytes().last().unwrap() - b'0' + b'a')
    }

    fn route(groups: &[(&str, i32)], list: Option<&str>) -> TopicRouteData {
        let mut route = TopicRouteData {
            order_topic_conf: list.map(|list| in_full(list).replace('+', ";")),
            queue_layout_revision: list.map(|_| 2),
            ..TopicRouteData::default()
        };
        for &(name, queues) in groups {
            route.queue_datas.push(QueueData {
                broker_name: in_full(name),
                perm: perm::READ | perm::WRITE,
                read_queue_nums: queues,
                write_queue_nums: queues,
                topic_sys_flag: 0,
            });
        }
        route
    }

    fn config(list: Option<&str>) -> TopicConfig {
        let state = list.map(|list| LayoutState {
            group: "a".to_owned(),
            current: format!("2/{}///", in_full(list)).parse().unwrap(),
            phase: queue_list::Phase::Stable,
        });
        TopicConfig {
            attributes: state.iter().flat_map(LayoutState::attributes).collect(),
            ..TopicConfig::default()
        }
    }

    fn topic(groups: &[(&str, i32)], list: Option<&str>) -> Topic {
        Topic::of_route(&route(groups, list), config(list), None)
    }

    /// Returns the queues of some keys, by both rules.
    fn queues(topic: &Topic) -> Vec<String> {
        let of_key = |number: u64| {
            let key = format!("key-{number}");
            let weight = |group: &str| (number + u64::from(letter(group))) % 3;
            [topic.queue_of(&key).unwrap(), topic.queue_by_weight(&key, weight).unwrap()]
        };
        (0..64).flat_map(of_key).map(|(group, id)| format!("{}{id}", letter(group))).collect()
    }

    #[test]
    fn the_first_list_an_outage_and_a_new_group_move_no_key() {
        let before = queues(&topic(&[("b", 4), ("a", 4)], None));
        for groups in [&[("a", 4), ("b", 4)][..], &[("b", 4)], &[("a", 4), ("b", 4), ("c", 4)]] {
            assert_eq!(queues(&topic(groups, Some("a:4;b:4"))), before, "{groups:?}");
        }
    }

    #[test]
    fn the_first_list_moves_no_key_of_a_topic_that_some_broker_groups_lack() {
        let groups = [("b", 4), ("d", 4)];
        assert_eq!(queues(&topic(&groups, Some("b:4;d:4"))), queues(&topic(&groups, None)));
    }

    #[test]
    fn a_new_list_moves_only_the_keys_of_the_replaced_queues() {
        let groups = [("a", 4), ("b", 4), ("c", 4)];
        let with = |list| queues(&topic(&groups, Some(list))).join(" ");
        assert_eq!(with("a:4;a:4"), with("a:4;b:4").replace('b', "a"));
        assert_eq!(with("a:3+c:1;b:4"), with("a:4;b:4").replace("a3", "c0"));
    }

    #[test]
    fn a_list_applies_until_the_brokers_drop_it() {
        let old = topic(&[("a", 4), ("b", 4)], Some("a:4;b:4"));
        let next = |stored| Topic::of_route(&route(&[("b", 4)], None), config(stored), Some(&old)).list;
        assert_eq!([next(Some("a:4;b:4")), next(None)], [old.list.clone(), None]);
    }

    #[test]
    fn producers_see_the_listed_queues_and_consumers_the_groups_with_queues() {
        let topic = topic(&[("b", 4), ("c", 4), ("d", 0)], Some("a:4;b:2;b:2"));
        assert_eq!(topic.broker_names(), ["b", "c"].map(in_full));
        let advertised = topic.advertised();
        let counts = advertised
            .iter()
            .map(|at| (letter(&at.broker_name), at.perm, at.read_queue_nums, at.write_queue_nums));
        assert_eq!(Vec::from_iter(counts), [('a', 2, 0, 4), ('b', 6, 4, 2), ('c', 6, 4, 0)]);
    }
}
