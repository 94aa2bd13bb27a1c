//! Tests sends: the responses that a producer gets, and what is stored.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::{BatchItem, push_batch_item};

use crate::support::*;

fn batch(n: usize) -> Vec<u8> {
    let mut body = Vec::new();
    for i in 0..n {
        push_batch_item(&mut body, &BatchItem { flag: 0, body: i.to_string().as_bytes(), properties: "" });
    }
    body
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn send_in_any_header_version_returns_its_queue_and_offset() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    let v1 = [
        ("producerGroup", "P"),
        ("topic", "T"),
        ("defaultTopic", "TBW102"),
        ("defaultTopicQueueNums", "4"),
        ("queueId", "2"),
        ("sysFlag", "0"),
        ("bornTimestamp", "1"),
        ("flag", "0"),
        ("properties", "UNIQ_KEY\u{1}KEY1\u{2}"),
    ];
    let first = wire.call(RequestCode::SEND_MESSAGE, &v1, b"a").await;
    assert_eq!(first.code, ResponseCode::SUCCESS, "{first:?}");
    assert_eq!((first.field("queueId"), first.field("queueOffset")), ("2", "0"));
    assert_eq!((first.field("transactionId"), first.field("msgId").len()), ("KEY1", 32));
    assert_eq!((first.field("MSG_REGION"), first.field("TRACE_ON")), ("DefaultRegion", "true"));
    let second = wire.call(RequestCode::SEND_MESSAGE_V2, &message_fields("T", "2", ""), b"b").await;
    assert_eq!(second.field("queueOffset"), "1");
    assert_eq!(second.field("transactionId").len(), 32, "an id is generated if the message has none");
    let any = wire.call(RequestCode::SEND_MESSAGE_V2, &message_fields("T", "-1", ""), b"c").await;
    assert_eq!(any.code, ResponseCode::SUCCESS);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_batch_is_stored_whole_with_one_id_each_or_not_at_all() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    let fields = with(message_fields("T", "0", ""), "m", "true");
    let response = wire.call(RequestCode::SEND_BATCH_MESSAGE, &fields, &batch(3)).await;
    assert_eq!((response.code, response.field("queueOffset")), (ResponseCode::SUCCESS, "0"));
    assert_eq!(response.field("msgId").split(',').filter(|id| id.len() == 32).count(), 3);
    let whole = batch(3);
    for bad in [&whole[..whole.len() - 1], b"", b"\0\0\0\0", &batch(30_001)] {
        let response = wire.call(RequestCode::SEND_BATCH_MESSAGE, &fields, bad).await;
        assert_eq!(response.code, ResponseCode::MESSAGE_ILLEGAL, "{} bytes", bad.len());
    }
    assert_eq!(wire.pull("T", "0", "*", "0").await.field("maxOffset"), "3");
    let many = wire.call(RequestCode::SEND_BATCH_MESSAGE, &fields, &batch(30_000)).await;
    assert_eq!(many.field("msgId").split(',').count(), 30_000);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn first_send_creates_a_topic_only_if_auto_creation_is_enabled() {
    let (on, off) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let broker = Running::start(on.path(), &[]).await;
    let mut wire = broker.connect().await;
    wire.put("New", "x", "").await;
    let topic = wire.call(RequestCode::GET_TOPIC_CONFIG, &[("topic", "New")], b"").await;
    let text = String::from_utf8(topic.body).unwrap();
    assert!(text.contains("\"readQueueNums\":4") && text.contains("\"perm\":6"), "{text}");
    for name in ["a b", "ä", &"x".repeat(128), " "] {
        let response = wire.put(name, "x", "").await;
        assert_eq!(response.code, ResponseCode::INVALID_PARAMETER, "{name}: {response:?}");
    }
    for queues in ["0", "-1", "-2147483648"] {
        let fields = with(message_fields("Zero", "0", ""), "d", queues);
        let response = wire.call(RequestCode::SEND_MESSAGE_V2, &fields, b"x").await;
        assert_eq!(response.code, ResponseCode::TOPIC_NOT_EXIST);
    }
    let broker = Running::start(off.path(), &[("autoCreateTopicEnable", "false")]).await;
    let response = broker.connect().await.put("New", "x", "").await;
    assert_eq!(response.code, ResponseCode::TOPIC_NOT_EXIST);
    assert!(response.remark.starts_with("topic[New] not exist, apply first please!"), "{}", response.remark);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_sends_are_rejected_with_their_codes() {
    use ResponseCode as R;
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[("maxMessageSize", "1KiB")]).await;
    let mut wire = broker.connect().await;
    wire.create_topic("T", "2", "6").await;
    wire.create_topic("ReadOnly", "2", "4").await;
    wire.create_topic("Empty", "0", "6").await;
    let body = "x".repeat(1025);
    let long = format!("k\u{1}{}", "v".repeat(40_000));
    let plain = |topic, queue, properties| (message_fields(topic, queue, properties), "x");
    let cases = [
        (plain("ReadOnly", "0", ""), R::NO_PERMISSION, "the topic[ReadOnly] sending message is forbidden"),
        (
            plain("SELF_TEST_TOPIC", "0", ""),
            R::NO_PERMISSION,
            "Sending message to topic[SELF_TEST_TOPIC] is forbidden.",
        ),
        (plain("T", "2", ""), R::INVALID_PARAMETER, "request queueId[2] is illegal"),
        (plain("T", "2147483647", ""), R::INVALID_PARAMETER, "request queueId[2147483647] is illegal"),
        (plain("Empty", "-1", ""), R::INVALID_PARAMETER, "request queueId[-1] is illegal"),
        ((message_fields("T", "0", ""), &body), R::MESSAGE_ILLEGAL, "maxMessageSize"),
        (plain("T", "0", &long), R::MESSAGE_ILLEGAL, "properties length"),
        (plain("T", "0", "DELAY\u{1}soon\u{2}"), R::MESSAGE_ILLEGAL, "delay level soon is not a number"),
        (plain("T", "0", "TIMER_DELIVER_MS\u{1}x\u{2}"), R::MESSAGE_ILLEGAL, "timer message illegal"),
        (plain("T", "0", "TRAN_MSG\u{1}true\u{2}"), R::MESSAGE_ILLEGAL, "needs its producer group (PGROUP)"),
        (plain("%RETRY%a b", "0", ""), R::SUBSCRIPTION_GROUP_NOT_EXIST, "subscription group not exist, a b"),
        ((with(message_fields("T", "0", ""), "f", "4"), "x"), R::MESSAGE_ILLEGAL, "TRAN_MSG"),
        ((with(message_fields("T", "0", ""), "f", "128"), "x"), R::MESSAGE_ILLEGAL, "batch consume queues"),
        (
            (with(message_fields("T", "0", ""), "e", "x"), "x"),
            R::SYSTEM_ERROR,
            "the custom field <queueId> is null",
        ),
    ];
    for ((fields, body), code, remark) in cases {
        let response = wire.call(RequestCode::SEND_MESSAGE_V2, &fields, body.as_bytes()).await;
        assert_eq!(response.code, code, "{remark}: {response:?}");
        assert!(response.remark.contains(remark), "{} has {remark}", response.remark);
    }
    assert_eq!(wire.pull("T", "0", "*", "0").await.field("maxOffset"), "0", "nothing was stored");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn oneway_requests_get_no_response() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    wire.oneway(RequestCode::SEND_MESSAGE_V2, &message_fields("T", "0", ""), b"x").await;
    wire.oneway(RequestCode::SEND_MESSAGE_V2, &message_fields("T", "99", ""), b"x").await;
    wire.oneway(RequestCode::PULL_MESSAGE, &pull_fields("T", "0", "*", "0"), b"").await;
    wire.oneway(RequestCode(4711), &[], b"").await;
    assert_eq!(wire.pull("T", "0", "*", "0").await.messages(), [(0, "x".to_owned())]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pipelined_sends_get_one_response_each_and_keep_their_order() {
    let dir = tempfile::tempdir().unwrap();
    let broker =
        Running::start(dir.path(), &[("flushDiskType", "SYNC_FLUSH"), ("syncFlushTimeout", "60000")]).await;
    let mut wire = broker.connect().await;
    let mut opaques = Vec::new();
    for i in 0..500 {
        let queue = if i % 5 == 4 { "99" } else { "0" };
        opaques.push(wire.send(RequestCode::SEND_MESSAGE_V2, &message_fields("T", queue, ""), b"x").await);
    }
    let mut responses = Vec::new();
    for _ in &opaques {
        responses.push(wire.response().await);
    }
    responses.sort_by_key(|a| a.opaque);
    assert!(responses.iter().map(|a| a.opaque).eq(opaques.iter().copied()));
    let stored = responses
        .iter()
        .filter(|a| a.code == ResponseCode::SUCCESS)
        .map(|a| a.field("queueOffset").to_owned());
    assert!(stored.eq((0..400).map(|i| i.to_string())));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn topic_change_applies_immediately_to_connections_that_sent_to_it() {
    use ResponseCode as R;
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[("autoCreateTopicEnable", "false")]).await;
    let (mut steady, mut roaming) = (broker.connect().await, broker.connect().await);
    steady.create_topic("Other", "2", "6").await;
    let send = async |wire: &mut Wire, topic| {
        wire.call(RequestCode::SEND_MESSAGE_V2, &message_fields(topic, "1", ""), b"x").await
    };
    let changes = [
        (Some(("2", "6")), Ok(0)),
        (Some(("2", "4")), Err(R::NO_PERMISSION)),
        (Some(("2", "6")), Ok(6)),
        (Some(("1", "6")), Err(R::INVALID_PARAMETER)),
        (Some(("2", "6")), Ok(12)),
        (None, Err(R::TOPIC_NOT_EXIST)),
        (Some(("2", "6")), Ok(0)),
    ];
    for (change, expected) in changes {
        match change {
            Some((queues, perm)) => {
                let topic = format!(
                    r#"{{"topicName":"T","readQueueNums":{queues},"writeQueueNums":{queues},"perm":{perm}}}"#
                );
                let list = format!(r#"{{"topicConfigList":[{topic}]}}"#);
                steady
                    .call(
                        RequestCode::UPDATE_AND_CREATE_TOPIC_LIST,
                        &[("removesUsedQueues", "true")],
                        list.as_bytes(),
                    )
                    .await
            }
            None => steady.call(RequestCode::DELETE_TOPIC_IN_BROKER, &[("topic", "T")], b"").await,
        };
        for n in 0..6 {
            let response = send(if n % 2 == 0 { &mut steady } else { &mut roaming }, "T").await;
            let offset =
                (response.code == R::SUCCESS).then(|| response.field("queueOffset").parse::<u64>().unwrap());
            assert_eq!(offset.ok_or(response.code), expected.map(|first| first + n), "{change:?}");
            assert_eq!(send(&mut roaming, "Other").await.code, R::SUCCESS);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn metrics_show_the_times_of_the_tail_lock() {
    let dir = tempfile::tempdir().unwrap();
    let running = Unflushed::start(dir.path(), &[]).await;
    let metrics = daemon::metrics::Metrics::new();
    broker::server::metrics::register(&metrics, &running.broker, &Default::default());

    // The store times one append in 64.
    let mut wire = running.connect().await;
    for _ in 0..128 {
        assert_eq!(wire.put("T", "x", "").await.code, ResponseCode::SUCCESS);
    }

    let text = metrics.encode();
    let value = |name: &str| -> f64 {
        let prefix = format!("gantry_broker_{name}_total ");
        text.lines().find_map(|line| line.strip_prefix(&prefix)?.parse().ok()).expect(name)
    };
    let times = running.broker.store.tail_lock_times();
    assert!(!times.writing.is_zero() && times.writing < times.held);
    assert_eq!(
        ["tail_lock_wait_seconds", "tail_lock_held_seconds", "tail_lock_write_seconds"].map(value),
        [times.waited, times.held, times.writing].map(|time| time.as_secs_f64())
    );
    assert_eq!(value("disk_waits"), 0.0);
}
