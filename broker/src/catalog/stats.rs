//! Recent traffic per topic and consumer group (VIEW_BROKER_STATS_DATA), and consumption results per group. Sampled
//! every 10 s from queue offsets and consumer offsets, so only failed messages are counted on the hot path.

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use protocol::bodies::broker_stats::{BrokerStatsData, BrokerStatsItem, GROUP_FAILED_NUMS};
use store::Store;

use crate::base::offsets;
use crate::catalog::state::Catalog;

/// Maximum number of keys with a history. A key has one if it had traffic within the last day.
const MAX_HISTORIES: usize = 20_000;
/// Number of messages sampled to estimate the bytes that passed through a queue.
const SIZE_SAMPLE: u64 = 64;
/// Interval and number of retained samples for the minute, hour and day windows, as in Java.
const WINDOWS: [(Duration, usize); 3] =
    [(Duration::ZERO, 7), (Duration::from_secs(600), 7), (Duration::from_secs(3600), 25)];

/// Traffic statistics of a broker.
#[derive(Default)]
pub struct Stats {
    inner: Mutex<Inner>,
    /// By consumer group.
    consume_counts: Mutex<HashMap<String, ConsumeCounts>>,
    /// Messages sent back since the last sample, by `topic@group`.
    sent_back: Mutex<HashMap<String, u64>>,
    /// Failed attempts since the last sample, by consumer group.
    failed: Mutex<HashMap<String, u64>>,
}

/// Consumption results of a group since startup, counting every attempt.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ConsumeCounts {
    /// Messages consumed, successfully or not.
    pub consumed: u64,
    /// Messages that consumers failed to process.
    pub failed: u64,
}

#[derive(Default)]
struct Inner {
    last_sample: Option<Instant>,
    topics: HashMap<Arc<str>, Series>,
    /// By `topic@group`.
    groups: HashMap<String, Series>,
    /// The keys of `groups` that have a history. A sample looks only at these, and at those whose offsets have changed.
    active_groups: Vec<String>,
    /// By `topic@group`.
    sent_back: HashMap<String, Series>,
    /// By consumer group.
    failed: HashMap<String, Series>,
    put: Series,
    got: Series,
}

/// Traffic of a topic or a group since startup.
#[derive(Default)]
struct Series {
    /// Offset of each queue at the last sample.
    offsets: BTreeMap<u32, u64>,
    totals: Totals,
    history: Option<Box<History>>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Totals {
    pub messages: u64,
    pub bytes: u64,
}

type TotalsByKey = Vec<(String, Totals)>;

impl Stats {
    /// Samples all queues and consumer offsets. Call it every 10 s. The first sample only sets the baseline.
    pub fn sample(&self, catalog: &Catalog, now: Instant) {
        let mut inner = self.inner.lock();
        let inner = &mut *inner;
        let last_sample = inner.last_sample.replace(now);
        let since = last_sample.unwrap_or(now);
        let topics = catalog.store.topics();
        let mut history_count =
            inner.topics.values().filter(|f| f.history.is_some()).count() + inner.active_groups.len();

        for (topic, _) in &topics {
            let series = inner.topics.entry(topic.clone()).or_default();
            let mut traffic = Totals::default();
            for queue in catalog.store.queues_of(topic) {
                let id = queue.id;
                let next = queue.next();
                let before = series.offsets.insert(id, next).unwrap_or(0);
                if last_sample.is_some() {
                    // An offset that went backwards means that the topic was recreated.
                    let from = if next < before { 0 } else { before };
                    traffic += traffic_between(&catalog.store, topic, id, from, next);
                }
            }
            series.add_traffic(traffic, since, now, &mut history_count);
        }

        let existing: HashSet<&str> = topics.iter().map(|(topic, _)| &**topic).collect();
        inner.topics.retain(|topic, _| existing.contains(&**topic));

        let mut consumed = sample_consumer_offsets(catalog, &mut inner.groups);
        inner.active_groups.drain(..).for_each(|key| _ = consumed.entry(key).or_default());
        for (key, consumed_ranges) in consumed {
            let (topic, group) = key.rsplit_once('@').unwrap_or_default();
            self.on_consumed(group, consumed_ranges.iter().map(|(_, from, to)| to - from).sum());
            let mut traffic = Totals::default();
            for (id, from, to) in consumed_ranges {
                traffic += traffic_between(&catalog.store, topic, id, from, to);
            }
            if let Some(series) = inner.groups.get_mut(&key) {
                series.add_traffic(traffic, since, now, &mut history_count);
                inner.active_groups.extend(series.history.is_some().then_some(key));
            }
        }

        for (series, counter) in [(&mut inner.put, &catalog.rates.put), (&mut inner.got, &catalog.rates.got)]
        {
            let messages = counter.load(Ordering::Relaxed) - series.totals.messages;
            series.add_traffic(Totals { messages, bytes: 0 }, since, now, &mut 0);
        }

        let sent_back = std::mem::take(&mut *self.sent_back.lock());
        add_counts(&mut inner.sent_back, &sent_back, since, now);
        let failed = std::mem::take(&mut *self.failed.lock());
        add_counts(&mut inner.failed, &failed, since, now);
        self.consume_counts.lock().retain(|group, _| catalog.groups.get(group).is_some());
    }

    fn on_consumed(&self, group: &str, messages: u64) {
        if messages > 0 {
            self.consume_counts.lock().entry(group.to_owned()).or_default().consumed += messages;
        }
    }

    /// Counts a failed delivery. The group must exist.
    pub fn on_failed(&self, group: &str) {
        self.consume_counts.lock().entry(group.to_owned()).or_default().failed += 1;
        *self.failed.lock().entry(group.to_owned()).or_default() += 1;
    }

    /// Counts a message that a consumer sent back. `topic` is its original topic.
    pub fn on_sent_back(&self, topic: &str, group: &str) {
        let mut counts = self.sent_back.lock();
        if counts.len() < MAX_HISTORIES {
            *counts.entry(offsets::key(topic, group)).or_default() += 1;
        }
    }

    /// Returns the rate of a statistic of a topic or group over the last minute.
    pub fn per_second(&self, name: &str, key: &str) -> f64 {
        self.get("", name, key).map_or(0.0, |data| data.stats_minute.tps)
    }

    /// Returns the consumption results of a group. The consumed count is as of the last sample.
    pub fn consume_counts(&self, group: &str) -> ConsumeCounts {
        self.consume_counts.lock().get(group).copied().unwrap_or_default()
    }

    /// Returns the traffic from startup to the last sample: stored by topic, and consumed by `topic@group`.
    pub(crate) fn totals(&self) -> (TotalsByKey, TotalsByKey) {
        let inner = self.inner.lock();
        (
            inner.topics.iter().map(|(topic, series)| (topic.to_string(), series.totals)).collect(),
            inner.groups.iter().map(|(key, series)| (key.clone(), series.totals)).collect(),
        )
    }

    /// Returns the topics with this prefix that received messages within the last hour, sorted and without the prefix.
    pub fn active_within_an_hour(&self, prefix: &str) -> Vec<String> {
        let inner = self.inner.lock();
        let active = inner.topics.iter().filter_map(|(topic, series)| {
            let rest = topic.strip_prefix(prefix)?;
            let [_, hour, _] = series.history.as_ref()?.items(|totals| totals.messages);
            (hour.sum > 0).then(|| rest.to_owned())
        });

        let mut active: Vec<String> = active.collect();
        active.sort();
        active
    }

    /// Returns a statistic by Java's name and key. `None` if it is unsupported or had no traffic within a day.
    pub fn get(&self, cluster: &str, name: &str, key: &str) -> Option<BrokerStatsData> {
        let inner = self.inner.lock();
        let (series, value): (_, fn(Totals) -> u64) = match name {
            "TOPIC_PUT_NUMS" => (inner.topics.get(key), |t| t.messages),
            "TOPIC_PUT_SIZE" => (inner.topics.get(key), |t| t.bytes),
            "GROUP_GET_NUMS" => (inner.groups.get(key), |t| t.messages),
            "GROUP_GET_SIZE" => (inner.groups.get(key), |t| t.bytes),
            "SNDBCK_PUT_NUMS" => (inner.sent_back.get(key), |t| t.messages),
            GROUP_FAILED_NUMS => (inner.failed.get(key), |t| t.messages),
            "BROKER_PUT_NUMS" if key == cluster => (Some(&inner.put), |t| t.messages),
            "BROKER_GET_NUMS" if key == cluster => (Some(&inner.got), |t| t.messages),
            _ => return None,
        };

        let history = series?.history.as_ref()?;
        let [stats_minute, stats_hour, stats_day] = history.items(value);
        Some(BrokerStatsData { stats_day, stats_hour, stats_minute })
    }
}

/// Adds the counts since the last sample, and removes keys that have been idle for a day.
fn add_counts(
    all: &mut HashMap<String, Series>,
    counts: &HashMap<String, u64>,
    since: Instant,
    now: Instant,
) {
    let mut history_count = all.len();
    for key in counts.keys() {
        all.entry(key.clone()).or_default();
    }

    all.retain(|key, series| {
        let messages = counts.get(key).copied().unwrap_or(0);
        series.add_traffic(Totals { messages, bytes: 0 }, since, now, &mut history_count);
        series.history.is_some()
    });
}

/// An offset range consumed in a queue: queue id, start, end.
type ConsumedRange = (u32, u64, u64);

/// Records the current consumer offsets and returns the ranges consumed since the last sample. An offset seen for the
/// first time yields no range, because its start is unknown.
fn sample_consumer_offsets(
    catalog: &Catalog,
    groups: &mut HashMap<String, Series>,
) -> HashMap<String, Vec<ConsumedRange>> {
    let mut consumed_ranges = HashMap::new();
    for (key, queues) in catalog.offsets.take_unsampled() {
        let Some(queues) = queues else {
            groups.remove(&key);
            continue;
        };

        let series = groups.entry(key.clone()).or_default();
        let mut traffic = Vec::new();
        for (id, offset) in queues {
            let id = id as u32;
            let to = offset.max(0) as u64;
            if let Some(from) = series.offsets.insert(id, to).filter(|from| *from < to) {
                traffic.push((id, from, to));
            }
        }

        if !traffic.is_empty() {
            consumed_ranges.insert(key, traffic);
        }
    }
    consumed_ranges
}

/// Returns the traffic between two offsets of a queue. Bytes are extrapolated from the last messages of the range.
fn traffic_between(store: &Store, topic: &str, id: u32, from: u64, to: u64) -> Totals {
    let messages = to - from;
    let mut last = Vec::new();
    if messages > 0
        && let Some(queue) = store.queue(topic, id)
    {
        let sampled = messages.min(SIZE_SAMPLE);
        if queue.entries(to - sampled, sampled as usize, false, &mut last).is_err() {
            // An estimate is not worth a disk read, and the newest entry is the most likely to be in memory.
            let _ = queue.entries(queue.next().saturating_sub(1), 1, false, &mut last);
        }
    }

    let bytes: u64 = last.iter().map(|entry| u64::from(entry.size)).sum();
    Totals { messages, bytes: (bytes * messages).checked_div(last.len() as u64).unwrap_or(0) }
}

impl std::ops::AddAssign for Totals {
    fn add_assign(&mut self, other: Totals) {
        self.messages += other.messages;
        self.bytes += other.bytes;
    }
}

impl Series {
    /// Adds the traffic, possibly zero, since the previous sample at `since`.
    fn add_traffic(&mut self, traffic: Totals, since: Instant, now: Instant, history_count: &mut usize) {
        if self.history.is_none() && traffic != Totals::default() && *history_count < MAX_HISTORIES {
            *history_count += 1;
            self.history = Some(Box::new(History::new(since, self.totals)));
        }

        self.totals += traffic;
        if let Some(history) = &mut self.history {
            history.record(now, self.totals);
            if history.is_idle() {
                self.history = None;
            }
        }
    }
}

/// Past totals for the minute, hour and day windows.
struct History {
    now: (Instant, Totals),
    samples: [VecDeque<(Instant, Totals)>; 3],
}

impl History {
    fn new(at: Instant, totals: Totals) -> History {
        History { now: (at, totals), samples: std::array::from_fn(|_| VecDeque::from([(at, totals)])) }
    }

    fn record(&mut self, at: Instant, totals: Totals) {
        self.now = (at, totals);
        for (samples, (every, max_samples)) in self.samples.iter_mut().zip(WINDOWS) {
            if samples.back().is_none_or(|(last, _)| at.duration_since(*last) >= every) {
                samples.push_back((at, totals));
            }
            while samples.len() > max_samples {
                samples.pop_front();
            }
        }
    }

    /// Returns whether there was no traffic for a day.
    fn is_idle(&self) -> bool {
        let [.., day] = &self.samples;
        day.len() == WINDOWS[2].1 && day.front().is_some_and(|(_, totals)| *totals == self.now.1)
    }

    /// Returns the traffic in each of the three windows, as far back as samples exist.
    fn items(&self, value: fn(Totals) -> u64) -> [BrokerStatsItem; 3] {
        let (now, totals) = self.now;
        std::array::from_fn(|window| {
            let (window_start, before) = self.samples[window].front().copied().unwrap_or(self.now);
            let sum = value(totals) - value(before);
            let messages = totals.messages - before.messages;
            let seconds = now.duration_since(window_start).as_secs_f64();
            let per = |by: f64| if by > 0.0 { sum as f64 / by } else { 0.0 };
            BrokerStatsItem { avgpt: per(messages as f64), sum: sum as i64, tps: per(seconds) }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::message::NewRecord;
    use store::Batch;
    use store::disk::memory::MemoryDisk;

    use crate::server::broker::Broker;
    use crate::testing::broker;

    fn put(broker: &Broker, topic: &str, messages: usize) {
        let mut batch = Batch::default();
        for _ in 0..messages {
            let queue = broker.store.queue_or_create(topic, 0).unwrap();
            batch.push(queue, &NewRecord::of(topic, 0, b"12345678"), 0, std::iter::empty());
        }
        crate::log::writes::append::append(broker, &mut batch, Instant::now());
    }

    #[test]
    fn traffic_is_reported_per_minute_hour_and_day() {
        let dir = tempfile::tempdir().unwrap();
        let broker = broker::open(dir.path(), Arc::new(MemoryDisk::new(64 << 20)), &[]);
        let (stats, start) = (Stats::default(), Instant::now());
        let sums = |name: &str, key: &str| {
            let data = stats.get("C", name, key)?;
            Some([data.stats_minute, data.stats_hour, data.stats_day].map(|item| item.sum))
        };
        put(&broker, "Old", 3);
        broker.groups.get_or_create("G", 1).unwrap();
        broker.offsets.set("G", "Old", 0, 1);
        stats.sample(&broker, start);
        put(&broker, "New", 25);
        broker.offsets.set("G", "Old", 0, 3);
        broker.offsets.set("H", "New", 0, 20);
        let second = |n| start + Duration::from_secs(n);
        stats.sample(&broker, second(10));
        assert_eq!(sums("TOPIC_PUT_NUMS", "Old"), None, "from before the start");
        assert_eq!(sums("TOPIC_PUT_NUMS", "New"), Some([25; 3]));
        let record = i64::from(broker.store.queue("New", 0).unwrap().last_entry(true).unwrap().unwrap().size);
        assert_eq!(sums("TOPIC_PUT_SIZE", "New"), Some([25 * record; 3]));
        assert_eq!(sums("GROUP_GET_NUMS", "Old@G"), Some([2; 3]));
        assert_eq!(sums("GROUP_GET_NUMS", "New@H"), None, "the start offset is unknown");
        assert_eq!(sums("BROKER_PUT_NUMS", "C"), Some([28; 3]));
        assert_eq!(sums("BROKER_PUT_NUMS", "other"), None);
        stats.on_failed("G");
        assert_eq!(stats.consume_counts("G"), ConsumeCounts { consumed: 2, failed: 1 });
        assert_eq!(stats.active_within_an_hour("Ne"), ["w"]);
        assert_eq!(sums("NO_SUCH_STATS", "New"), None);
        let minute = stats.get("C", "TOPIC_PUT_NUMS", "New").unwrap().stats_minute;
        assert_eq!((minute.tps, minute.avgpt), (2.5, 1.0));
        (2..=8).for_each(|n| stats.sample(&broker, second(n * 10)));
        assert_eq!(sums("TOPIC_PUT_NUMS", "New"), Some([0, 25, 25]));
        (1..=8).for_each(|n| stats.sample(&broker, second(80 + n * 600)));
        assert_eq!(sums("TOPIC_PUT_NUMS", "New"), Some([0, 0, 25]));
        assert_eq!(stats.active_within_an_hour("Ne"), [""; 0]);
        broker.groups.remove("G", 2).unwrap();
        stats.sample(&broker, second(5001));
        assert_eq!(
            stats.consume_counts("G"),
            ConsumeCounts::default(),
            "counts of a deleted group are removed"
        );
        (1..=25).for_each(|n| stats.sample(&broker, second(5000 + n * 3600)));
        assert_eq!(sums("TOPIC_PUT_NUMS", "New"), None, "idle for a day");
    }
}
