//! Consumer lag by group and topic, as metrics. Only a master exports them, so replicas are not counted twice.

use std::cmp::Reverse;
use std::collections::HashMap;

use daemon::metrics::Families;
use protocol::bodies::heartbeat::MessageModel;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::names::is_system_group;

use super::losses::LossSeries;
use crate::base::clock::now_ms;
use crate::catalog::tables::topics::queues_in_use;
use crate::messaging::consumption::backlog;
use crate::messaging::consumption::lag::{self, Progress};
use crate::server::broker::Broker;

/// The lag of all consumer groups at one time.
#[derive(Default)]
pub(super) struct ConsumerLag {
    /// At most `maxConsumerLagSeries`, the largest first.
    pub series: Vec<Series>,
    omitted_series: usize,
    omitted_messages: u64,
    store_times: StoreTimes,
    losses: LossSeries,
}

/// The lag of one group in one topic.
pub(super) struct Series {
    pub group: String,
    pub topic: String,
    /// Includes the messages in flight.
    pub messages: u64,
    pub in_flight: u64,
    /// Store time of the oldest message. `None` if there is none or it cannot be read.
    oldest_ms: Option<i64>,
    /// The same for the messages that are not in flight.
    oldest_ready_ms: Option<i64>,
    /// Empty for lite topics, and once the store times are read.
    queues: Vec<Progress>,
}

/// The oldest store time of sets of messages, each given by its queue's uid and its offset. A group that has not moved
/// since the last scrape causes no disk read, and one that moves has just read the same pages itself.
type StoreTimes = HashMap<Vec<(u64, u64)>, i64>;

impl Series {
    /// Returns the age of the oldest message: 0 without one, `None` if it cannot be read.
    pub fn age_ms(&self) -> Option<u64> {
        age_ms(self.messages, self.oldest_ms)
    }

    /// Returns how many messages wait for their delivery.
    pub fn ready(&self) -> u64 {
        self.messages.saturating_sub(self.in_flight)
    }

    /// As [`Series::age_ms`], for the messages that wait for their delivery.
    pub fn ready_age_ms(&self) -> Option<u64> {
        age_ms(self.ready(), self.oldest_ready_ms)
    }
}

impl ConsumerLag {
    /// Measures the lag. `previous` must be of the same role generation. Blocks on disk I/O, and holds each lock for
    /// only one group.
    pub fn measure(broker: &Broker, previous: Option<&ConsumerLag>) -> ConsumerLag {
        let mut lag = ConsumerLag::default();
        let limit = broker.live.load().max_lag_series;
        for group in broker.groups.snapshot().0.iter().filter(|group| !is_system_group(&group.group_name)) {
            lag.series.extend(series_of(broker, group));
            if lag.series.len() > 2 * limit {
                lag.keep_largest(limit);
            }
        }

        lag.keep_largest(limit);
        lag.read_store_times(broker, previous);
        lag.losses = LossSeries::measure(broker, limit);
        lag
    }

    /// Writes the metrics.
    pub fn write(&self, out: &mut Families<'_>) {
        let mut each = |name, help, read: fn(&Series) -> Option<f64>| {
            out.gauges(name, help, |emit| {
                for (series, value) in self.series.iter().filter_map(|series| Some((series, read(series)?))) {
                    emit(&[("group", &series.group), ("topic", &series.topic)], value);
                }
            });
        };

        let help = "Messages that a group has not consumed, including those in flight.";
        each("gantry_broker_consumer_lag_messages", help, |series| Some(series.messages as f64));
        let help = "Age of the oldest message that a group has not consumed.";
        each("gantry_broker_consumer_lag_seconds", help, |series| Some(series.age_ms()? as f64 / 1e3));

        self.losses.write(out);

        let help = "Pairs of group and topic that exceed maxConsumerLagSeries.";
        out.gauge("gantry_broker_consumer_lag_omitted_series", help, self.omitted_series as f64);
        let help = "Total lag of the pairs that exceed maxConsumerLagSeries.";
        out.gauge("gantry_broker_consumer_lag_omitted_messages", help, self.omitted_messages as f64);
    }

    fn keep_largest(&mut self, limit: usize) {
        // Names break ties, so that successive scrapes keep the same series.
        fn rank(series: &Series) -> (Reverse<u64>, &str, &str) {
            (Reverse(series.messages), &series.group, &series.topic)
        }

        self.series.sort_by(|a, b| rank(a).cmp(&rank(b)));
        for omitted in self.series.drain(limit.min(self.series.len())..) {
            self.omitted_series += 1;
            self.omitted_messages += omitted.messages;
        }
    }

    fn read_store_times(&mut self, broker: &Broker, previous: Option<&ConsumerLag>) {
        let mut oldest = |queues: &[Progress], offset: fn(&Progress) -> u64| {
            let messages = lag::next_messages(queues, offset);
            let key: Vec<_> = messages.clone().map(|(queue, offset)| (queue.uid, offset)).collect();
            let known = self.store_times.get(&key).or_else(|| previous?.store_times.get(&key)).copied();

            let time_ms = known.or_else(|| lag::oldest_store_time(broker, messages))?;
            self.store_times.insert(key, time_ms);
            Some(time_ms)
        };

        for series in self.series.iter_mut().filter(|series| !series.queues.is_empty()) {
            let queues = std::mem::take(&mut series.queues);
            series.oldest_ms = oldest(&queues, |at| at.oldest);
            series.oldest_ready_ms =
                if series.in_flight == 0 { series.oldest_ms } else { oldest(&queues, Progress::delivered) };
        }
    }
}

/// Returns a series for each topic that a group has consumed or subscribes to. Only that of lite topics has its store
/// times.
fn series_of(broker: &Broker, config: &SubscriptionGroupConfig) -> Vec<Series> {
    let group = &config.group_name;
    let parent = config.lite_parent();
    let mut topics = lag::topics(broker, group);
    if let Some(connected) = broker.clients.consumer_connection(group) {
        // Broadcasting consumers keep their offsets themselves.
        if connected.message_model == MessageModel::Broadcasting {
            return Vec::new();
        }
        topics.retain(|topic| !backlog::is_abandoned(&broker.consumption_context, group, topic, &connected));
        topics.extend(connected.subscription_table.into_keys());
    }
    topics.extend(parent.map(str::to_owned));

    let series = |topic: String| {
        let count = queues_in_use(&*broker.topics.get(&topic)?);
        let (messages, oldest_ms, queues) = if Some(topic.as_str()) == parent {
            let lag = broker.lite.lag(group)?;
            // Messages in other groups' lite topics do not age: a time in the future yields an age of 0.
            (lag.unread, if lag.total == 0 { Some(i64::MAX) } else { lag.oldest_ms }, Vec::new())
        } else {
            let queues = lag::progress(broker, &broker.pop, group, &topic, count);
            (queues.iter().map(Progress::lag).sum(), None, queues)
        };

        let group = group.clone();
        let in_flight = queues.iter().map(|at| at.in_flight).sum();
        Some(Series { group, topic, messages, in_flight, oldest_ms, oldest_ready_ms: oldest_ms, queues })
    };

    topics.into_iter().filter_map(series).collect()
}

fn age_ms(messages: u64, oldest_ms: Option<i64>) -> Option<u64> {
    if messages == 0 { Some(0) } else { Some((now_ms() - oldest_ms?).max(0) as u64) }
}
