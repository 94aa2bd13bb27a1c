//! Tests delayed messages, retries and dead letters.

use std::time::{Duration, Instant};

use broker::log::role::TargetRole;
use daemon::metrics::Metrics;
use protocol::bodies::offsets::DelayOffsetSerializeWrapper;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::message::{self, Decoded};
use protocol::properties;

use crate::support::member::Member;
use crate::support::*;

/// Levels 1 and 3 to 5 have no delay. Level 2 is longer than any test.
const LEVELS: (&str, &str) = ("messageDelayLevel", "0s 1h 0s 0s 0s");

/// A message as a consumer gets it.
#[derive(Debug)]
struct Received {
    physical: String,
    tries: i32,
    body: String,
    properties: String,
}

impl Received {
    fn property(&self, name: &str) -> &str {
        properties::get(&self.properties, name).unwrap_or("")
    }
}

/// Pulls the message at an offset of queue 0, and waits until it is there.
async fn get(wire: &mut Wire, topic: &str, offset: &str) -> Received {
    let response = wire.pull(topic, offset, "*", "20000").await;
    let Decoded::Record(record) = message::decode(&response.body, response.body.len()) else {
        panic!("{response:?}")
    };
    Received {
        physical: record.physical_offset.to_string(),
        tries: record.reconsume_times,
        body: String::from_utf8(record.body.to_vec()).unwrap(),
        properties: record.properties.to_owned(),
    }
}

/// Sends a message back for group G.
async fn send_back(wire: &mut Wire, physical: &str, level: &str, max_retries: &str) -> Response {
    let fields =
        [("offset", physical), ("group", "G"), ("delayLevel", level), ("maxReconsumeTimes", max_retries)];
    wire.call(RequestCode::CONSUMER_SEND_MSG_BACK, &fields, b"").await
}

async fn max_offset(wire: &mut Wire, topic: &str) -> String {
    let fields = [("topic", topic), ("queueId", "0")];
    wire.call(RequestCode::GET_MAX_OFFSET, &fields, b"").await.field("offset").to_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn delayed_message_is_delivered_when_due_and_survives_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[LEVELS]).await;
    let mut wire = broker.connect().await;
    wire.create_topic("T", "2", "6").await;
    let sent = wire.put("T", "waits", "DELAY\u{1}2\u{2}k\u{1}v\u{2}").await;
    assert_eq!((sent.code, sent.field("queueId")), (ResponseCode::SUCCESS, "0"), "{sent:?}");
    wire.put("T", "comes", "DELAY\u{1}1\u{2}").await;
    assert_eq!(get(&mut wire, "T", "0").await.body, "comes");
    assert_eq!(max_offset(&mut wire, "T").await, "1");
    broker.stop().await;
    // The level's delay is changed across the restart. Nothing may be lost or repeated.
    let broker = Running::start(dir.path(), &[("messageDelayLevel", "0s")]).await;
    let mut wire = broker.connect().await;
    let late = get(&mut wire, "T", "1").await;
    assert_eq!((late.body.as_str(), late.property("k")), ("waits", "v"));
    assert_eq!(max_offset(&mut wire, "T").await, "2");
    let offsets = wire.call(RequestCode::GET_ALL_DELAY_OFFSET, &[], b"").await;
    let offsets = DelayOffsetSerializeWrapper::decode(&offsets.body).unwrap();
    assert_eq!(offsets.offset_table, [(1, 1), (2, 1)].into());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_message_is_retried_and_then_dead_lettered() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[LEVELS]).await;
    let mut wire = broker.connect().await;
    let id = wire.put("T", "hard", "UNIQ_KEY\u{1}u\u{2}").await.field("msgId").to_owned();
    let mut got = get(&mut wire, "T", "0").await;
    for (tries, offset) in [(1, "0"), (2, "1")] {
        let response = send_back(&mut wire, &got.physical, "0", "2").await;
        assert_eq!(response.code, ResponseCode::SUCCESS, "{response:?}");
        got = get(&mut wire, "%RETRY%G", offset).await;
        assert_eq!((got.tries, got.body.as_str()), (tries, "hard"));
        assert_eq!((got.property("RETRY_TOPIC"), got.property("ORIGIN_MESSAGE_ID")), ("T", id.as_str()));
    }
    send_back(&mut wire, &got.physical, "0", "2").await;
    let dead = get(&mut wire, "%DLQ%G", "0").await;
    assert_eq!((dead.tries, dead.property("DLQ_ORIGIN_TOPIC")), (3, "T"));
    assert_eq!((dead.property("DLQ_ORIGIN_MESSAGE_ID"), dead.property("DELAY")), ("u", ""));
    // A consumer may dead-letter a message immediately.
    send_back(&mut wire, &dead.physical, "-1", "16").await;
    assert_eq!(get(&mut wire, "%DLQ%G", "1").await.tries, 4);
    let nowhere = send_back(&mut wire, "7", "0", "16").await;
    assert_eq!(nowhere.remark, "look message by offset failed, 7");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_consumer_may_send_to_its_retry_topic_itself_unless_it_takes_messages_in_order() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[LEVELS]).await;
    let mut wire = broker.connect().await;
    wire.create_topic("T", "1", "6").await;
    let tried = "RETRY_TOPIC\u{1}T\u{2}DELAY\u{1}3\u{2}";
    assert_eq!(wire.put("%RETRY%G", "again", tried).await.code, ResponseCode::SUCCESS);
    assert_eq!(get(&mut wire, "%RETRY%G", "0").await.body, "again");
    let mut too_often = with(message_fields("%RETRY%G", "0", tried), "j", "17");
    wire.call(RequestCode::SEND_MESSAGE_V2, &too_often, b"given up").await;
    too_often.push(("l", "20"));
    wire.call(RequestCode::SEND_MESSAGE_V2, &too_often, b"its own limit").await;
    assert_eq!(get(&mut wire, "%DLQ%G", "0").await.body, "given up");
    assert_eq!(get(&mut wire, "%RETRY%G", "1").await.body, "its own limit");
    let lock = r#"{"consumerGroup":"G","clientId":"c","mqSet":[{"brokerName":"b","queueId":0,"topic":"T"}]}"#;
    wire.call(RequestCode::LOCK_BATCH_MQ, &[], lock.as_bytes()).await;
    wire.put("%RETRY%G", "in order", tried).await;
    let dead = get(&mut wire, "%DLQ%G", "1").await;
    assert_eq!((dead.body.as_str(), dead.property("DLQ_ORIGIN_TOPIC")), ("in order", "T"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn metrics_report_delayed_retried_and_dead_lettered_messages() {
    let dir = tempfile::tempdir().unwrap();
    let member = Member::start(dir.path(), &[LEVELS]).await;
    let (broker, metrics, begun) = (&member.broker, Metrics::new(), Instant::now());
    broker::server::metrics::register(&metrics, broker, &Default::default());
    let shows = |lines: &[&str]| {
        let text = metrics.encode();
        for line in lines {
            assert!(text.contains(&format!("\ngantry_broker_{line}\n")), "{line} in {text}");
        }
    };
    let mut wire = member.connect().await;
    wire.put("T", "waits", "DELAY\u{1}2\u{2}").await;
    wire.put("T", "hard", "").await;
    let first = get(&mut wire, "T", "0").await;
    send_back(&mut wire, &first.physical, "0", "16").await;
    let again = get(&mut wire, "%RETRY%G", "0").await;
    shows(&[
        "delayed_messages 1.0",
        "delay_level_messages{level=\"2\",delay=\"1h\"} 1.0",
        "delay_level_messages{level=\"3\",delay=\"0s\"} 0.0",
        "retried_messages{group=\"G\"} 1.0",
        // The series exists before the first dead letter, so that the first increase is visible.
        "dead_letters{group=\"G\"} 0.0",
    ]);
    let commit = async |wire: &mut Wire, topic: &str, offset: &str| {
        let fields = [("consumerGroup", "G"), ("topic", topic), ("queueId", "0"), ("commitOffset", offset)];
        wire.call(RequestCode::UPDATE_CONSUMER_OFFSET, &fields, b"").await;
    };
    commit(&mut wire, "T", "0").await;
    commit(&mut wire, "%RETRY%G", "0").await;
    broker.stats.sample(broker, begun);
    send_back(&mut wire, &again.physical, "-1", "16").await;
    commit(&mut wire, "T", "1").await;
    commit(&mut wire, "%RETRY%G", "1").await;
    broker.stats.sample(broker, begun + Duration::from_secs(10));
    shows(&[
        "dead_letters{group=\"G\"} 1.0",
        "failed_messages_total{group=\"G\"} 2.0",
        "consumed_messages_total{group=\"G\"} 2.0",
    ]);
    broker::server::metrics::warnings::refresh(broker, 0);
    let info = wire.call(RequestCode::GET_BROKER_RUNTIME_INFO, &[], b"").await;
    let info = String::from_utf8(info.body).unwrap();
    assert!(info.contains("\"attention\":\"DeadLetters: consumers of G moved "), "{info}");
    let chooses = r#"{"clientID":"c","consumerDataSet":[{"groupName":"F","subscriptionDataSet":[
        {"topic":"T","subString":"a > 1","expressionType":"SQL92"}]}],"producerDataSet":[]}"#;
    wire.call(RequestCode::HEART_BEAT, &[], chooses.as_bytes()).await;
    let mut unreadable = pull_fields("T", "0", "a >", "0");
    unreadable.push(("expressionType", "SQL92"));
    wire.call(RequestCode::PULL_MESSAGE, &unreadable, b"").await;
    shows(&["filter_expressions 1.0", "filter_expressions_refused_total 1.0"]);
    drop(metrics);
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_master_delivers_the_old_masters_delayed_messages() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let first = Member::start(dirs[0].path(), &[LEVELS]).await;
    let second = Member::start_slave(dirs[1].path(), &[("messageDelayLevel", "0s")], &first).await;
    let mut wire = first.connect().await;
    wire.put("T", "comes", "DELAY\u{1}1\u{2}").await;
    wire.put("T", "waits", "DELAY\u{1}2\u{2}").await;
    assert_eq!(get(&mut wire, "T", "0").await.body, "comes");
    second.wait_caught_up(&first).await;
    with_deadline("the master has handed over", first.broker.switch(TargetRole::Idle { id: 1 })).await;
    with_deadline("the slave leads", second.broker.switch(TargetRole::Master)).await;
    let mut wire = second.connect().await;
    assert_eq!(get(&mut wire, "T", "1").await.body, "waits");
    assert_eq!(max_offset(&mut wire, "T").await, "2", "once each");
    first.stop().await;
    second.stop().await;
}
