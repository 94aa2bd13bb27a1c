//! Metrics with the names, labels and units of Apache RocketMQ 5's Prometheus exporter, for `enableApacheMetrics`. None
//! adds work to a request. `docs/reference/apache-metrics.md` lists the differences.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use daemon::metrics::{Families, Histogram};
use protocol::bodies::heartbeat::ConsumeType;
use protocol::codes::RequestCode;
use protocol::names::{DLQ_PREFIX, NOT_SENDABLE, RETRY_PREFIX, SCHEDULE_TOPIC, TIMER_TOPIC, is_system_group};

use super::consumer_lag::{ConsumerLag, Series};
use super::dead_letters::DeadLetters;
use crate::base::clock::now_ms;
use crate::catalog::stats::Totals;
use crate::server::broker::Broker;

/// The values that need disk I/O.
#[derive(Default)]
pub(super) struct Storage {
    used_bytes: Option<u64>,
    earliest_ms: Option<i64>,
    /// Only of a master.
    dead_letters: Option<DeadLetters>,
}

impl Storage {
    /// Blocks on disk I/O.
    pub fn measure(broker: &Broker, previous: &Storage) -> Storage {
        Storage {
            used_bytes: broker.store.space().ok().map(|space| space.total.saturating_sub(space.free)),
            earliest_ms: broker.store.first_store_time().filter(|ms| *ms > 0),
            dead_letters: broker
                .role
                .is_master()
                .then(|| DeadLetters::measure(broker, previous.dead_letters.as_ref())),
        }
    }
}

/// Writes the metrics. A slave omits those that it would derive from replicated data, so that sums stay correct.
pub(super) fn write(out: &mut Families<'_>, broker: &Broker, lag: Option<&ConsumerLag>, storage: &Storage) {
    let node =
        [("cluster", &*broker.config.cluster), ("node_id", &broker.config.name), ("node_type", "broker")];
    let of_store = [&node[..], &[("storage_medium", "disk"), ("storage_type", "local")]].concat();

    out.set_common_labels(&node);
    out.gauge("rocketmq_broker_permission", "The brokerPermission in effect.", broker.permission().into());
    out.gauge("rocketmq_topic_number", "Topics.", broker.topics.len() as f64);
    out.gauge("rocketmq_consumer_group_number", "Consumer groups.", broker.groups.len() as f64);
    write_connections(out, broker);
    write_latencies(out, broker);

    if let Some(lag) = lag {
        write_lag(out, broker, lag);
        write_dead_letters(out, broker, lag, storage);
    }

    if broker.role.is_master() {
        let (stored, consumed) = broker.stats.totals();
        let is_scheduled = |topic: &str| [TIMER_TOPIC, SCHEDULE_TOPIC].contains(&topic);
        let scheduled =
            stored.iter().filter(|(topic, _)| is_scheduled(topic)).map(|(_, all)| all.messages).sum();
        write_stored(out, broker, stored);
        write_consumed(out, broker, consumed);
        write_outcomes(out, broker);
        out.set_common_labels(&of_store);
        write_timers(out, broker, scheduled);
    }

    out.set_common_labels(&of_store);
    write_storage(out, broker, storage);
}

/// The labels of a group's consumption of a topic.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Consumption<'a> {
    group: &'a str,
    topic: &'a str,
    is_retry: bool,
    is_system: bool,
}

impl<'a> Consumption<'a> {
    /// As in Java, POP retries count under their original topic, and the retries of pull groups are left out.
    fn of(broker: &Broker, group: &'a str, topic: &'a str) -> Option<Self> {
        let is_retry = topic.starts_with(RETRY_PREFIX);
        let topic = if is_retry { protocol::pop::origin(topic, group)? } else { topic };
        Some(Consumption { group, topic, is_retry, is_system: broker.topics.is_system(topic) })
    }

    fn labels(self) -> [(&'static str, &'a str); 4] {
        let Consumption { group, topic, is_retry, is_system } = self;
        [
            ("consumer_group", group),
            ("is_retry", flag(is_retry)),
            ("is_system", flag(is_system)),
            ("topic", topic),
        ]
    }
}

fn write_lag(out: &mut Families<'_>, broker: &Broker, lag: &ConsumerLag) {
    // A group can have two retry topics for one topic.
    let mut merged: BTreeMap<Consumption<'_>, Vec<&Series>> = BTreeMap::new();
    for series in &lag.series {
        if let Some(consumption) = Consumption::of(broker, &series.group, &series.topic) {
            merged.entry(consumption).or_default().push(series);
        }
    }

    let mut each = |name, help, merge: fn(u64, u64) -> u64, read: fn(&Series) -> Option<u64>| {
        out.gauges(name, help, |emit| {
            for (consumption, series) in &merged {
                if let Some(value) = series.iter().copied().filter_map(read).reduce(merge) {
                    emit(&consumption.labels(), value as f64);
                }
            }
        });
    };

    let sum = u64::saturating_add;
    each("rocketmq_consumer_lag_messages", "Messages not consumed.", sum, |s| Some(s.messages));
    each("rocketmq_consumer_inflight_messages", "Messages in flight.", sum, |s| Some(s.in_flight));
    each("rocketmq_consumer_ready_messages", "Messages not delivered.", sum, |s| Some(s.ready()));
    let help = "Age of the oldest message that is not consumed.";
    each("rocketmq_consumer_lag_latency_milliseconds", help, u64::max, Series::age_ms);
    let help = "Age of the oldest message that is not delivered.";
    each("rocketmq_consumer_queueing_latency_milliseconds", help, u64::max, Series::ready_age_ms);
}

fn write_stored(out: &mut Families<'_>, broker: &Broker, mut stored: Vec<(String, Totals)>) {
    // Messages in these topics are copies, or are counted when they reach their own topic.
    stored.retain(|(topic, _)| {
        !NOT_SENDABLE.contains(&&**topic)
            && !topic.starts_with(RETRY_PREFIX)
            && !topic.starts_with(DLQ_PREFIX)
    });
    let stored = largest(broker, stored, |totals| totals.messages);

    let mut each = |name, help, read: fn(&Totals) -> u64| {
        out.counters(name, help, |emit| {
            for (topic, totals) in &stored {
                let Some(config) = broker.topics.get(topic) else { continue };
                let kind =
                    config.attributes.get("message.type").map_or("NORMAL", String::as_str).to_lowercase();
                let is_system = flag(broker.topics.is_system(topic));
                emit(
                    &[("is_system", is_system), ("message_type", &kind), ("topic", topic)],
                    read(totals) as f64,
                );
            }
        });
    };

    each("rocketmq_messages_in", "Messages stored.", |totals| totals.messages);
    each("rocketmq_throughput_in", "Estimated bytes stored.", |totals| totals.bytes);
}

fn write_consumed(out: &mut Families<'_>, broker: &Broker, consumed: Vec<(String, Totals)>) {
    let mut merged: BTreeMap<Consumption<'_>, Totals> = BTreeMap::new();
    for (key, totals) in &consumed {
        if let Some((topic, group)) = key.rsplit_once('@')
            && !is_system_group(group)
            && broker.groups.get(group).is_some()
            && broker.topics.get(topic).is_some()
            && let Some(consumption) = Consumption::of(broker, group, topic)
        {
            *merged.entry(consumption).or_default() += *totals;
        }
    }
    let merged = largest(broker, merged, |totals| totals.messages);

    let mut each = |name, help, read: fn(&Totals) -> u64| {
        out.counters(name, help, |emit| {
            merged.iter().for_each(|(consumption, totals)| emit(&consumption.labels(), read(totals) as f64));
        });
    };

    each("rocketmq_messages_out", "Messages consumed.", |totals| totals.messages);
    each("rocketmq_throughput_out", "Estimated bytes consumed.", |totals| totals.bytes);
}

fn write_dead_letters(out: &mut Families<'_>, broker: &Broker, lag: &ConsumerLag, storage: &Storage) {
    // A series starts at 0, so that its first dead letter shows as an increase.
    let consumed = lag.series.iter().filter(|series| !series.topic.starts_with(RETRY_PREFIX));
    let mut counts: BTreeMap<_, _> = consumed.map(|series| ((&series.group, &series.topic), 0)).collect();
    let counted = storage.dead_letters.iter().flat_map(|all| &all.counts);
    counts.extend(counted.map(|((group, topic), count)| ((group, topic), *count)));

    out.counters("rocketmq_send_to_dlq_messages", "Dead letters.", |emit| {
        for ((group, topic), count) in largest(broker, counts, |count| *count) {
            let is_system = flag(broker.topics.is_system(topic));
            emit(&[("consumer_group", group), ("is_system", is_system), ("topic", topic)], count as f64);
        }
    });
}

/// Writes the outcomes of deliveries and transactions.
fn write_outcomes(out: &mut Families<'_>, broker: &Broker) {
    let transactions = &broker.transactions;
    out.gauge("rocketmq_half_messages", "Unresolved half messages.", transactions.open() as f64);
    for (name, help, counter) in [
        ("rocketmq_commit_messages", "Half messages committed.", &transactions.committed),
        ("rocketmq_rollback_messages", "Half messages rolled back.", &transactions.rolled_back),
        ("rocketmq_pop_revive_retry_messages", "Popped messages that expired.", &broker.pop.counters.revived),
    ] {
        out.counter(name, help, counter.load(Relaxed) as f64);
    }
}

fn write_connections(out: &mut Families<'_>, broker: &Broker) {
    let client = |language: &str, version| {
        let protocol = "remoting".to_owned();
        vec![
            ("language", language.to_lowercase()),
            ("protocol_type", protocol),
            ("version", version_name(version)),
        ]
    };

    let mut producers = BTreeMap::new();
    let mut consumers = BTreeMap::new();
    for producer in broker.clients.producers(Instant::now(), now_ms()).data.values().flatten() {
        *producers.entry(client(&producer.language, producer.version)).or_insert(0) += 1;
    }

    for group in broker.groups.snapshot().0.iter().map(|config| config.group_name.as_str()) {
        let Some(connected) = broker.clients.consumer_connection(group) else { continue };
        let mode = match connected.consume_type {
            ConsumeType::ConsumeActively => "pull",
            ConsumeType::ConsumePassively => "push",
            ConsumeType::ConsumePop => "pop",
        };
        let of_group =
            [("consume_mode", mode), ("consumer_group", group), ("is_system", flag(is_system_group(group)))];
        for member in &connected.connection_set {
            let mut labels = client(&member.language, member.version);
            labels.extend(of_group.map(|(name, value)| (name, value.to_owned())));
            *consumers.entry(labels).or_insert(0) += 1;
        }
    }

    for (name, counts) in
        [("rocketmq_producer_connections", producers), ("rocketmq_consumer_connections", consumers)]
    {
        out.gauges(name, "Connected clients.", |emit| {
            for (labels, count) in largest(broker, counts, |count| *count) {
                emit(
                    &Vec::from_iter(labels.iter().map(|(name, value)| (*name, value.as_str()))),
                    count as f64,
                );
            }
        });
    }
}

fn write_latencies(out: &mut Families<'_>, broker: &Broker) {
    let in_ms = |code: RequestCode| {
        let Histogram { sum, buckets } = broker.requests.histogram(code.0)?;
        let buckets = buckets.into_iter().map(|(bound, count)| (bound * 1e3, count)).collect();
        Some(Histogram { sum: sum * 1e3, buckets })
    };

    out.histograms("rocketmq_rpc_latency_milliseconds", "Request latency.", |emit| {
        for (code, histogram) in RequestCode::ALL.iter().filter_map(|code| Some((code, in_ms(*code)?))) {
            let name = code.name().to_lowercase();
            let may_wait =
                name.contains("pull_message") || name.starts_with("pop_") || name == "notification";
            emit(
                &[
                    ("is_long_polling", flag(may_wait)),
                    ("protocol_type", "remoting"),
                    ("request_code", &name),
                ],
                histogram,
            );
        }
    });

    for (name, code) in [
        ("rocketmq_topic_create_execution_time_milliseconds", RequestCode::UPDATE_AND_CREATE_TOPIC),
        (
            "rocketmq_consumer_group_create_execution_time_milliseconds",
            RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
        ),
    ] {
        out.histograms(name, "Request latency.", |emit| {
            in_ms(code).into_iter().for_each(|one| emit(&[], one))
        });
    }
}

fn write_timers(out: &mut Families<'_>, broker: &Broker, scheduled: u64) {
    let status = broker.timers.status(broker).unwrap_or_default();
    let counters = &broker.timers.counters;
    out.gauge("rocketmq_timing_messages", "Timer messages that are not due yet.", status.pending as f64);
    out.gauge(
        "rocketmq_timer_enqueue_lag",
        "Timer records that are not counted yet.",
        status.uncounted as f64,
    );
    let help = "Maximum delivery lateness in the last one to two minutes.";
    out.gauge("rocketmq_timer_dequeue_latency_milliseconds", help, counters.lateness.max_ms(now_ms()) as f64);
    out.counter("rocketmq_timer_enqueue", "Records of scheduled messages stored.", scheduled as f64);
    out.counter(
        "rocketmq_timer_dequeue",
        "Scheduled messages delivered.",
        counters.delivered.load(Relaxed) as f64,
    );
}

fn write_storage(out: &mut Families<'_>, broker: &Broker, storage: &Storage) {
    let unflushed = broker.store.written().saturating_sub(broker.store.flushed_offset());
    out.gauge("rocketmq_storage_flush_behind_bytes", "Bytes written and not yet durable.", unflushed as f64);
    out.gauge("rocketmq_storage_dispatch_behind_bytes", "Always 0: an append indexes its messages.", 0.0);
    if let Some(bytes) = storage.used_bytes {
        out.gauge("rocketmq_storage_size_bytes", "Used bytes of the store's disk.", bytes as f64);
    }
    if let Some(ms) = storage.earliest_ms {
        let help = "Age of the log's first record.";
        out.gauge("rocketmq_storage_message_reserve_time_milliseconds", help, (now_ms() - ms).max(0) as f64);
    }
}

/// Returns the `maxConsumerLagSeries` largest series of a family.
fn largest<K: Ord, V>(
    broker: &Broker,
    all: impl IntoIterator<Item = (K, V)>,
    size: fn(&V) -> u64,
) -> Vec<(K, V)> {
    let mut all = Vec::from_iter(all);
    let limit = broker.live.load().max_lag_series;
    if all.len() > limit {
        all.sort_by(|(a, of_a), (b, of_b)| (Reverse(size(of_a)), a).cmp(&(Reverse(size(of_b)), b)));
        all.truncate(limit);
    }
    all
}

fn flag(value: bool) -> &'static str {
    if value { "true" } else { "false" }
}

/// Returns Java's name for a version ordinal. From 4.0.0 to 5.9.9, every version has a snapshot and a release.
fn version_name(ordinal: i32) -> String {
    const V4_0_0_SNAPSHOT: i32 = 212;
    match ordinal.saturating_sub(V4_0_0_SNAPSHOT) {
        ..0 => "v3".to_owned(),
        n @ 0..400 => {
            format!(
                "v{}_{}_{}{}",
                4 + n / 200,
                n / 20 % 10,
                n / 2 % 10,
                if n % 2 == 0 { "_snapshot" } else { "" }
            )
        }
        _ => "higher_version".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_have_the_names_that_java_gives_them() {
        assert_eq!(
            [i32::MIN, 213, 409, 479, 610, 612].map(version_name),
            ["v3", "v4_0_0", "v4_9_8", "v5_3_3", "v5_9_9_snapshot", "higher_version"]
        );
    }
}
