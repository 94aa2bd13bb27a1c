//! Tests admin requests in cases that the tests with Apache's tools (`tests/compat/clients`) cannot set up:
//! unresponsive consumers, old segments, slaves, restarts and unknown requests.

use std::collections::BTreeMap;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use broker::messaging::consumption::unordered::is_read_concurrently;
use protocol::bodies::broker_stats::BrokerStatsData;
use protocol::bodies::consume_queue::QueueEntries;
use protocol::bodies::consumer_status::ConsumerStatus;
use protocol::bodies::offsets::CorrectionOffsets;
use protocol::bodies::stats::{ConsumeStats, TopicStatsTable};
use protocol::bodies::subscription_group::{GroupForbidden, SubscriptionGroupWrapper};
use protocol::bodies::time_span::ConsumeTimeSpans;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::message::NewRecord;
use protocol::properties::tags_code;
use store::{Batch, Store};
use tempfile::TempDir;

use crate::support::member::Member;
use crate::support::*;

const G_ON_T: [(&str, &str); 2] = [("group", "G"), ("topic", "T")];

/// Starts a broker with a two-queue topic `T`, without the background cleanup threads.
async fn start(settings: &[(&str, &str)]) -> (TempDir, Unflushed, Wire) {
    let dir = tempfile::tempdir().unwrap();
    let broker = Unflushed::start(dir.path(), settings).await;
    let mut wire = broker.connect().await;
    wire.create_topic("T", "2", "6").await;
    (dir, broker, wire)
}

fn store_at(store: &Store, time: i64, queue: u32, tag: &str, body: &str) {
    let (mut batch, properties) = (Batch::default(), format!("TAGS\u{1}{tag}\u{2}"));
    let record = NewRecord { properties: &properties, ..NewRecord::of("T", queue as i32, body.as_bytes()) };
    batch.push(store.queue_or_create("T", queue).unwrap(), &record, tags_code(Some(tag)), std::iter::empty());
    store.append(&mut batch, time).unwrap();
}

async fn query<T: JsonBody>(wire: &mut Wire, code: RequestCode, fields: &[(&str, &str)]) -> T {
    let response = wire.call(code, fields, b"").await;
    assert_eq!(response.code, ResponseCode::SUCCESS, "{code}: {}", response.remark);
    T::decode(&response.body).unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn remoting_group_on_a_fifo_topic_is_reported_unless_it_locks_queues() {
    let (_dir, server, mut wire) = start(&[]).await;
    let broker = &server.broker;
    let mut topic = (*broker.topics.get("T").unwrap()).clone();
    topic.attributes.insert("message.type".into(), "FIFO".into());
    broker.put_topic(topic).unwrap();
    for group in ["concurrent", "orderly"] {
        let consumer = serde_json::json!({
            "groupName": group, "consumeType": "CONSUME_PASSIVELY", "subscriptionDataSet": [{ "topic": "T" }],
        });
        let beat = format!(r#"{{"clientID":"c","consumerDataSet":[{consumer}]}}"#);
        wire.call(RequestCode::HEART_BEAT, &[], beat.as_bytes()).await;
        broker.offsets.set(group, "T", 0, 0);
    }

    let start = Instant::now();
    let at = |seconds| start + Duration::from_secs(seconds);
    let topic = broker.topics.get("T").unwrap();
    let is_reported = |group| is_read_concurrently(&broker.consumption_context, group, &topic, at(70));
    broker.locks.assign("orderly", "c", std::iter::once(broker.message_queue("T", 0)), at(20));
    assert_eq!(["concurrent", "orderly"].map(is_reported), [true, false]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_request_code_gets_a_response_and_every_error_has_a_remark() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let master = Member::start(dirs[0].path(), &[]).await;
    let slave = Member::start_slave(dirs[1].path(), &[], &master).await;
    let lacking = |code| matches!(code, 50..=54 | 354 | 355 | 513 | 902 | 903 | 2001..=2004 | 5001);
    for member in [&master, &slave] {
        let mut wire = member.connect().await;
        let ranges = [0..1_100, 2_000..2_020, 3_000..3_020, 5_000..5_020, 200_000..200_200];
        for code in ranges.into_iter().flatten().chain(RequestCode::ALL.iter().map(|code| code.0)) {
            let response = wire.call(RequestCode(code), &[], b"").await;
            assert!(
                response.code == ResponseCode::SUCCESS || !response.remark.is_empty(),
                "{code}: {response:?}"
            );
            if lacking(code) {
                assert_eq!(response.code, ResponseCode::REQUEST_CODE_NOT_SUPPORTED, "{code}");
                assert!(response.remark.contains("not supported: "), "no reason: {}", response.remark);
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_silent_consumer_does_not_hide_the_offsets_of_the_others() {
    let (_dir, broker, mut tool) = start(&[]).await;
    let mut consumers = Vec::new();
    for id in ["a", "b", "silent"] {
        let beat = format!(r#"{{"clientID":"{id}","consumerDataSet":[{{"groupName":"G"}}]}}"#);
        let mut consumer = broker.connect().await;
        consumer.call(RequestCode::HEART_BEAT, &[], beat.as_bytes()).await;
        consumers.push(consumer);
    }
    tool.send(RequestCode::INVOKE_BROKER_TO_GET_CONSUMER_STATUS, &G_ON_T, b"").await;
    for (consumer, offset) in consumers.iter_mut().zip([5, 7]) {
        consumer.request(RequestCode::GET_CONSUMER_STATUS_FROM_CLIENT).await;
        let body =
            format!(r#"{{"messageQueueTable":{{{{"brokerName":"b","queueId":0,"topic":"T"}}:{offset}}}}}"#);
        consumer.reply(ResponseCode::SUCCESS, body.as_bytes()).await;
    }
    let table = ConsumerStatus::decode(&tool.response().await.body).unwrap().consumer_table;
    let offsets: Vec<(&str, i64)> =
        table.iter().map(|(id, queues)| (&**id, queues.0.values().sum())).collect();
    assert_eq!(offsets, [("a", 5), ("b", 7)]);
    tool.assert_no_response().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cleanup_removes_only_expired_segments_without_pending_messages() {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as i64;
    let other_hour = format!("{:02}", (now / 3_600_000 + 12) % 24);
    let settings =
        [("mappedFileSizeCommitLog", "128KiB"), ("maxMessageSize", "32KiB"), ("deleteWhen", &other_hour)];
    let (_dir, broker, mut wire) = start(&settings).await;
    // One message per segment.
    for time in [1, 2, now, now, now] {
        store_at(&broker.store, time, 0, "", &"x".repeat(70_000));
    }
    let consumed = [("consumerGroup", "G"), ("topic", "T"), ("queueId", "0"), ("commitOffset", "5")];
    assert_eq!(
        wire.call(RequestCode::UPDATE_CONSUMER_OFFSET, &consumed, b"").await.code,
        ResponseCode::SUCCESS
    );

    for (code, hold, first) in [
        (RequestCode::CLEAN_EXPIRED_CONSUMEQUEUE, u64::MAX, 0),
        (RequestCode::CLEAN_UNUSED_TOPIC, u64::MAX, 0),
        (RequestCode::DELETE_EXPIRED_COMMITLOG, 128 << 10, 1),
        (RequestCode::DELETE_EXPIRED_COMMITLOG, u64::MAX, 2),
    ] {
        broker.store.hold_from(hold);
        assert_eq!(wire.call(code, &[], b"").await.code, ResponseCode::SUCCESS);
        assert_eq!(broker.store.queue("T", 0).unwrap().bounds(), (first, 5), "{code}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_forbidden_topic_stays_forbidden_on_slaves_after_an_edit_and_after_a_restart() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let master = Member::start(dirs[0].path(), &[]).await;
    let slave = Member::start_slave(dirs[1].path(), &[], &master).await;
    let mut wire = master.connect().await;
    wire.put("T", "x", "").await;
    wire.put("U", "x", "").await;
    slave.wait_caught_up(&master).await;
    let (code, readable) =
        (RequestCode::UPDATE_AND_GET_GROUP_FORBIDDEN, |to| [G_ON_T[0], G_ON_T[1], ("readable", to)]);
    assert!(!query::<GroupForbidden>(&mut wire, code, &readable("false")).await.readable);
    wire.call(
        RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
        &[],
        br#"{"groupName":"G","retryMaxTimes":3}"#,
    )
    .await;
    until("the edit on the slave", || slave.broker.groups.get("G").is_some_and(|g| g.retry_max_times == 3))
        .await;
    assert_eq!(slave.connect().await.pull("T", "0", "*", "0").await.code, ResponseCode::NO_PERMISSION);
    drop(wire);
    slave.stop().await;
    master.stop().await;

    let master = Member::start(dirs[0].path(), &[]).await;
    let mut wire = master.connect().await;
    assert_eq!(wire.pull("T", "0", "*", "0").await.remark, "the consumer group[G] is forbidden for topic[T]");
    assert_eq!(wire.pull("U", "0", "*", "0").await.messages().len(), 1);
    let mut as_java: SubscriptionGroupWrapper =
        query(&mut wire, RequestCode::GET_ALL_SUBSCRIPTIONGROUP_CONFIG, &[]).await;
    as_java.subscription_group_table.values_mut().for_each(|group| group.forbidden_topics.clear());
    assert_eq!(as_java.into_groups(), master.broker.groups.all().0);
    assert!(query::<GroupForbidden>(&mut wire, code, &readable("true")).await.readable);
    assert_eq!(wire.pull("T", "0", "*", "0").await.messages().len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_query_by_tag_finds_the_newest_messages_of_all_queues_within_its_time() {
    let (_dir, broker, mut wire) = start(&[]).await;
    // "Aa" and "BB" have the same hash.
    for (time, queue, tag) in [(1, 0, "Aa"), (2, 1, "Aa"), (3, 0, "BB"), (4, 0, "Aa"), (5, 1, "Aa")] {
        store_at(&broker.store, time, queue, tag, &time.to_string());
    }
    (0..5_000).for_each(|_| store_at(&broker.store, 6, 0, "other", "x"));
    for (begin, end, max, want) in
        [("0", "9", "9", "5421"), ("2", "4", "9", "42"), ("0", "9", "2", "54"), ("6", "9", "9", "")]
    {
        let fields = [
            ("topic", "T"),
            ("key", "Aa"),
            ("indexType", "T"),
            ("beginTimestamp", begin),
            ("endTimestamp", end),
            ("maxNum", max),
        ];
        let found = wire.call(RequestCode::QUERY_MESSAGE, &fields, b"").await.messages();
        assert_eq!(found.into_iter().map(|(_, body)| body).collect::<String>(), want);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn times_entries_and_the_slowest_group_are_reported_per_queue() {
    let (_dir, broker, mut wire) = start(&[]).await;
    [10, 20, 30].into_iter().for_each(|time| store_at(&broker.store, time, 0, "", "x"));
    broker.broker.offsets.set("G", "T", 0, 2);
    broker.broker.offsets.set("H", "T", 0, 3);
    let spans: ConsumeTimeSpans = query(&mut wire, RequestCode::QUERY_CONSUME_TIME_SPAN, &G_ON_T).await;
    let spans = spans.consume_time_span_set.iter();
    let times: Vec<_> =
        spans.map(|s| (s.min_time_stamp, s.consume_time_stamp, s.max_time_stamp, s.delay_time > 0)).collect();
    assert_eq!(times, [(10, 20, 30, true), (-1, -1, -1, false)]);
    for (index, count, want) in [("1", "9", 2), ("0", "1", 1), ("3", "1", 0), ("-1", "9", 0), ("0", "-1", 0)]
    {
        let fields = [("topic", "T"), ("queueId", "0"), ("index", index), ("count", count)];
        let entries: QueueEntries = query(&mut wire, RequestCode::QUERY_CONSUME_QUEUE, &fields).await;
        assert_eq!(entries.queue_data.len(), want, "{count} from {index}");
    }
    for (compared, left_out, want) in [("G", "G", i64::MAX), ("H", "G", 3), ("H", "", 2)] {
        let fields = [("topic", "T"), ("compareGroup", compared), ("filterGroups", left_out)];
        let response: CorrectionOffsets =
            query(&mut wire, RequestCode::QUERY_CORRECTION_OFFSET, &fields).await;
        assert_eq!(response.correction_offsets, BTreeMap::from([(0, want)]));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_rates_of_sends_consumption_and_retries_agree_with_the_traffic() {
    let (_dir, running, mut wire) = start(&[]).await;
    let (broker, begun) = (&running.broker, Instant::now());
    broker.offsets.set("G", "T", 0, 0);
    broker.stats.sample(broker, begun);
    let first = broker.store.written().to_string();
    (0..20).for_each(|_| store_at(&broker.store, 1, 0, "", "x"));
    broker.offsets.set("G", "T", 0, 10);
    wire.call(
        RequestCode::CONSUMER_SEND_MSG_BACK,
        &[("group", "G"), ("offset", &first), ("delayLevel", "-1")],
        b"",
    )
    .await;
    broker.stats.sample(broker, begun + Duration::from_secs(10));
    let topic: TopicStatsTable = query(&mut wire, RequestCode::GET_TOPIC_STATS_INFO, &G_ON_T).await;
    let group: ConsumeStats =
        query(&mut wire, RequestCode::GET_CONSUME_STATS, &[("consumerGroup", "G")]).await;
    let fields = [("statsName", "SNDBCK_PUT_NUMS"), ("statsKey", "T@G")];
    let back: BrokerStatsData = query(&mut wire, RequestCode::VIEW_BROKER_STATS_DATA, &fields).await;
    assert_eq!([topic.topic_put_tps, group.consume_tps, back.stats_minute.tps], [2.0, 1.0, 0.1]);
    let fields = [("statsName", "GROUP_FAILED_NUMS"), ("statsKey", "G")];
    let failed: BrokerStatsData = query(&mut wire, RequestCode::VIEW_BROKER_STATS_DATA, &fields).await;
    assert_eq!(failed, back);
}
