//! Tests the consumer lag metrics and Apache's metric names on one broker.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use broker::Broker;
use broker::base::clock::now_ms;
use broker::messaging::consumption::cascade;
use broker::messaging::consumption::cascade::DeleteOffsets;
use broker::messaging::unread;
use broker::server::handlers::admin::offsets::consume_stats;
use daemon::metrics::{Metrics, Sample};
use protocol::codes::RequestCode;
use protocol::message::NewRecord;
use protocol::reasons::Holder;
use protocol::requests::{GetConsumeStats, PopMessage};
use store::Batch;
use store::disk::faulty::Fault;
use testkit::http::sum;
use testkit::wait::until;

use crate::pop::fixture::{Fixture, INVISIBLE_MS, request};
use crate::support::member::{Member, SLAVE};

const HOUR_MS: i64 = 3_600_000;
const APACHE: &[(&str, &str)] = &[("enableApacheMetrics", "true")];

fn registry(broker: &Arc<Broker>) -> Metrics {
    let metrics = Metrics::new();
    broker::server::metrics::register(&metrics, broker, &Arc::default());
    metrics
}

fn encode(metrics: &Metrics) -> String {
    let is_current =
        |text: &String| sum(text, "gantry_broker_consumer_lag_stale_seconds", "").is_none_or(|s| s == 0.0);
    until("a current measurement", || Some(metrics.encode()).filter(is_current))
}

pub fn scrape(broker: &Arc<Broker>) -> String {
    encode(&registry(broker))
}

/// Returns `GROUP TOPIC MESSAGES AGE` for each series, with the age in whole hours.
pub fn lags(text: &str) -> Vec<String> {
    let series = text
        .lines()
        .filter_map(|line| line.strip_prefix("gantry_broker_consumer_lag_messages")?.split_once(' '));
    let row = |(labels, messages): (&str, &str)| {
        let age = sum(text, "gantry_broker_consumer_lag_seconds", labels);
        let age = age.map_or("unknown".to_owned(), |seconds| format!("{}h", seconds as i64 / 3_600));
        let values: Vec<&str> = labels.split('"').collect();
        format!("{} {} {} {age}", values[3], values[5], messages.trim_end_matches(".0"))
    };
    series.map(row).collect()
}

/// Stores messages in `T`, each given by its queue and its age in hours.
fn store(broker: &Broker, messages: &[(u32, i64)]) {
    for (id, hours) in messages {
        let (mut batch, queue) = (Batch::default(), broker.store.queue_or_create("T", *id).unwrap());
        batch.push(queue, &NewRecord::of("T", *id as i32, &[0; 8]), 0, std::iter::empty());
        broker.store.append(&mut batch, now_ms() - hours * HOUR_MS).unwrap();
    }
}

/// Store times never decrease, so old messages must precede the record that creates their topic.
fn with_messages(settings: &'static [(&str, &str)], messages: &[(u32, i64)]) -> Fixture {
    let fixture = Fixture::empty(settings);
    store(&fixture.broker, messages);
    fixture.broker.put_topic(crate::pop::fixture::topic()).unwrap();
    fixture
}

fn commit(broker: &Broker, group: &str, queue: i32, offset: i64) {
    broker.group_or_create(group).unwrap();
    broker.commit_offset(group, "T", queue, offset).unwrap();
}

fn publish_pop_offsets(fixture: &Fixture) {
    fixture.broker.store.flush_now();
    assert!(fixture.save());
}

#[test]
fn pull_group_without_consumers_has_a_lag_until_it_or_its_topic_is_deleted() {
    let fixture = with_messages(&[], &[(0, 9), (1, 8), (0, 7), (1, 6)]);
    let (broker, metrics) = (&fixture.broker, registry(&fixture.broker));
    commit(broker, "TOOLS_CONSUMER", 0, 0);
    // In the first step, queue 1 has no offset. The last step is a reset.
    for (queue, offset, expected) in
        [(0, 1, "G T 3 8h"), (1, 1, "G T 2 7h"), (0, 99, "G T 1 6h"), (1, 2, "G T 0 0h"), (0, 0, "G T 2 9h")]
    {
        commit(broker, "G", queue, offset);
        assert_eq!(lags(&encode(&metrics)), [expected]);
    }
    commit(broker, "H", 0, 0);
    cascade::delete_group(&broker.consumption_context, "G", DeleteOffsets::No).unwrap();
    assert_eq!(lags(&encode(&metrics)), ["H T 4 9h"]);
    cascade::delete_topic(&broker.consumption_context, "T").unwrap();
    assert_eq!(lags(&encode(&metrics)), [""; 0]);
}

#[test]
fn messages_of_a_dead_pop_consumer_count_in_flight_and_in_the_retry_topic() {
    let mut fixture = with_messages(APACHE, &[(0, 9), (0, 8), (0, 7), (0, 6)]);
    let popped = fixture.pop(&PopMessage { max_msg_nums: 3, ..request("G") });
    popped[1..].iter().for_each(|got| fixture.ack(got).unwrap());
    publish_pop_offsets(&fixture);
    let shown = |fixture: &Fixture| {
        let request = GetConsumeStats {
            consumer_group: "G".into(),
            topic: None,
            topic_list: None,
            skip_timestamps: false,
        };
        let queues = consume_stats(&fixture.broker, &request).unwrap().value.offset_table.into_values();
        Vec::from_iter(queues.map(|at| (at.broker_offset - at.consumer_offset, at.oldest_offset)))
    };
    let apache = |text: &str, is_retry: bool| {
        let labels = format!(r#"consumer_group="G",is_retry="{is_retry}",is_system="false",topic="T""#);
        let value = |name: String| sum(text, &format!("rocketmq_consumer_{name}"), &labels).unwrap() as i64;
        (
            ["lag", "inflight", "ready"].map(|kind| value(format!("{kind}_messages"))),
            ["lag", "queueing"].map(|kind| value(format!("{kind}_latency_milliseconds")) / HOUR_MS),
        )
    };
    let text = scrape(&fixture.broker);
    assert_eq!(lags(&text), ["G T 2 9h"]);
    assert_eq!(shown(&fixture), [(2, Some(0)), (0, None)]);
    assert_eq!(apache(&text, false), ([2, 1, 1], [9, 6]));

    fixture.advance(INVISIBLE_MS);
    let text = scrape(&fixture.broker);
    assert_eq!(lags(&text), ["G %RETRY%G_T 1 0h", "G T 1 6h"]);
    assert_eq!(shown(&fixture), [(1, None), (1, None), (0, None)]);
    assert_eq!(apache(&text, true), ([1, 0, 1], [0, 0]));
}

#[test]
fn orderly_messages_count_until_all_earlier_ones_are_acknowledged() {
    let fixture = with_messages(&[], &[(0, 9), (0, 8), (0, 7)]);
    let popped = fixture.pop(&PopMessage { order: true, ..request("G") });
    publish_pop_offsets(&fixture);
    for (acknowledged, expected) in [(1, "G T 3 9h"), (0, "G T 1 7h")] {
        fixture.ack(&popped[acknowledged]).unwrap();
        assert_eq!(lags(&scrape(&fixture.broker)), [expected]);
    }
}

#[test]
fn expired_messages_do_not_count_and_an_unchanged_lag_needs_no_disk_read() {
    let fixture = with_messages(&[], &[[(0, 100); 2_000], [(0, 50); 2_000]].concat());
    let (broker, metrics) = (&fixture.broker, registry(&fixture.broker));
    commit(broker, "G", 0, 1);
    broker.store.flush_now();
    broker.store.remove_expired(now_ms());
    let (min, max) = broker.store.queue("T", 0).unwrap().bounds();
    assert!(min > 1);
    assert_eq!(lags(&encode(&metrics)), [format!("G T {} 100h", max - min)]);
    fixture.disk.begin(Fault::FailedRead);
    assert_eq!(lags(&encode(&metrics)), [format!("G T {} 100h", max - min)]);
    assert_eq!(lags(&scrape(broker)), [format!("G T {} unknown", max - min)], "a new registry has no cache");
}

#[test]
fn progress_has_timestamps_unless_they_are_skipped() {
    let fixture = with_messages(&[], &[(0, 1)]);
    commit(&fixture.broker, "G", 0, 1);
    for skip_timestamps in [true, false] {
        let request =
            GetConsumeStats { consumer_group: "G".into(), topic: None, topic_list: None, skip_timestamps };
        let (_, at) =
            consume_stats(&fixture.broker, &request).unwrap().value.offset_table.pop_first().unwrap();
        assert_eq!((at.consumer_offset, at.last_timestamp == 0), (1, skip_timestamps));
    }
}

#[test]
fn the_largest_lags_are_kept_and_the_rest_is_summed() {
    let fixture = with_messages(&[("maxConsumerLagSeries", "2")], &[(0, 1); 9]);
    for (group, offset) in [("a", 8), ("b", 2), ("c", 9), ("d", 2), ("e", 7), ("f", 0)] {
        commit(&fixture.broker, group, 0, offset);
    }
    let text = scrape(&fixture.broker);
    assert_eq!(lags(&text), ["f T 9 1h", "b T 7 1h"]);
    let omitted = ["series", "messages"]
        .map(|unit| sum(&text, &format!("gantry_broker_consumer_lag_omitted_{unit}"), ""));
    assert_eq!(omitted, [Some(4.0), Some(10.0)]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_subscriber_without_offsets_has_a_lag_unless_it_broadcasts() {
    let dir = tempfile::tempdir().unwrap();
    let member = Member::start(dir.path(), &[]).await;
    let mut wire = member.connect().await;
    wire.put("T", "one", "").await;
    for (group, model) in [("G", "CLUSTERING"), ("B", "BROADCASTING")] {
        wire.call(RequestCode::HEART_BEAT, &[], heartbeat(group, model).as_bytes()).await;
    }
    assert_eq!(member.broker.clients.count().1, 2);
    assert_eq!(lags(&scrape(&member.broker)), ["G T 1 0h"]);

    member.broker.offsets.set("G", "T", 0, 1);
    let survey = unread::survey(&member.broker, 0).unwrap();
    let holder = survey.unexpired.map(|unread| unread.holder);
    assert_eq!(holder, Some(Holder::OwnOffsets { group: "B".into(), topic: "T".into() }), "it may lag");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_topic_that_the_running_consumers_have_left_has_no_lag() {
    let dir = tempfile::tempdir().unwrap();
    let member = Member::start(dir.path(), &[]).await;
    let mut wire = member.connect().await;
    for topic in ["T", "Old"] {
        wire.put(topic, "one", "").await;
    }
    member.broker.group_or_create("G").unwrap();
    member.broker.commit_offset("G", "Old", 0, 0).unwrap();
    assert_eq!(lags(&scrape(&member.broker)), ["G Old 1 0h"]);

    wire.call(RequestCode::HEART_BEAT, &[], heartbeat("G", "CLUSTERING").as_bytes()).await;
    assert_eq!(lags(&scrape(&member.broker)), ["G T 1 0h"]);
}

fn heartbeat(group: &str, model: &str) -> String {
    format!(
        r#"{{"clientID":"c","producerDataSet":[{{"groupName":"P"}}],"consumerDataSet":[{{"groupName":"{group}",
        "messageModel":"{model}","subscriptionDataSet":[{{"topic":"T","subString":"*"}}]}}]}}"#
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slave_exports_neither_lag_nor_traffic() {
    let dir = tempfile::tempdir().unwrap();
    let member = Member::start(dir.path(), &[&SLAVE, APACHE].concat()).await;
    let text = scrape(&member.broker);
    let found =
        ["rocketmq_topic_number", "consumer_lag", "rocketmq_messages_"].map(|name| text.contains(name));
    assert_eq!(found, [true, false, false]);
}

/// Returns the label names of each `rocketmq_` metric in a scrape or in a list of names.
fn label_names(text: &str) -> BTreeMap<&str, BTreeSet<&str>> {
    let mut metrics = BTreeMap::new();
    for (name, labels) in
        text.lines().filter_map(|line| line.strip_prefix("rocketmq_")?.split_once(['{', ' ']))
    {
        let labels = labels.split('}').next().unwrap().split([',', ' ']);
        metrics.insert(name, labels.filter_map(|pair| pair.split('=').next()).collect());
    }
    metrics.retain(|name, _| !name.ends_with("_bucket") && !name.ends_with("_sum"));
    metrics
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn apache_metrics_have_the_names_and_labels_of_a_java_broker() {
    let dir = tempfile::tempdir().unwrap();
    let member = Member::start(dir.path(), &[]).await;
    let (broker, mut wire) = (&member.broker, member.connect().await);
    wire.create_topic("T", "2", "6").await;
    wire.call(RequestCode::HEART_BEAT, &[], heartbeat("G", "CLUSTERING").as_bytes()).await;
    let request = RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP.0;
    broker.requests.record(Sample { request, latency: Duration::from_millis(250), ..Sample::default() });
    commit(broker, "G", 0, 0);
    broker.stats.sample(broker, Instant::now());
    store(broker, &[(0, 0); 3]);
    commit(broker, "G", 0, 2);
    broker.stats.sample(broker, Instant::now());
    assert!(!scrape(broker).contains("rocketmq_"));
    wire.set("enableApacheMetrics=true").await;
    let metrics = registry(broker);
    // The first dead letter precedes the first scrape.
    for (count, topic) in [(1, "T"), (101, "T"), (1, "%RETRY%G_T"), (1, "unknown")] {
        let (mut batch, properties) = (Batch::default(), &format!("RETRY_TOPIC\u{1}{topic}\u{2}"));
        let record = NewRecord { properties, ..NewRecord::of("%DLQ%G", 0, b"x") };
        for _ in 0..count {
            batch.push(broker.store.queue_or_create("%DLQ%G", 0).unwrap(), &record, 0, std::iter::empty());
        }
        broker.store.append(&mut batch, now_ms()).unwrap();
        encode(&metrics);
    }
    let text = encode(&metrics);

    let size = f64::from(broker.store.queue("T", 0).unwrap().last_entry(true).unwrap().unwrap().size);
    for (name, labels, value) in [
        ("messages_in_total", r#"{cluster="C",node_id="b",node_type="broker","#, 3.0),
        ("throughput_in_total", r#"is_system="false",message_type="normal",topic="T""#, 3.0 * size),
        ("messages_out_total", r#"consumer_group="G""#, 2.0),
        ("throughput_out_total", r#"topic="T""#, 2.0 * size),
        ("consumer_connections", r#"consume_mode="push",consumer_group="G""#, 1.0),
        ("producer_connections", r#"language="java""#, 1.0),
        ("rpc_latency_milliseconds_sum", "update_and_create_subscriptiongroup", 250.0),
        ("send_to_dlq_messages_total", r#"topic="T""#, 102.0),
        ("send_to_dlq_messages_total", r#"topic="""#, 1.0),
        ("broker_permission", "", 6.0),
    ] {
        assert_eq!(sum(&text, &format!("rocketmq_{name}"), labels), Some(value), "{name}");
    }

    // Whatever Java has and Gantry lacks must be in the manual.
    let (java, ours) = (label_names(include_str!("consumer_lag/apache-5.3.3.txt")), label_names(&text));
    let (exported, missing) =
        include_str!("../../../docs/reference/apache-metrics.md").split_once("## Not exported").unwrap();
    assert_eq!(Vec::from_iter(ours.keys().filter(|name| !java.contains_key(*name))), [&""; 0]);
    for (name, labels) in &java {
        let cell = format!("`{}`", name.trim_end_matches("_count"));
        let part = if ours.contains_key(name) { exported } else { missing };
        let row = part.lines().find(|row| row.starts_with('|') && row.contains(&cell)).expect(name);
        for label in ours.get(name).into_iter().flat_map(|ours| ours.symmetric_difference(labels)) {
            assert!(row.contains(&format!("`{label}`")), "{name} differs in {label}");
        }
    }
}
