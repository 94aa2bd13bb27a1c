//! Tests that a master marks the topics whose clients depend on the order of their messages.

use protocol::bodies::queue_layout::OrderedTopics;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::names::TRACE_TOPIC;
use serde_json::json;

use crate::support::*;

const KEYED: &str = "__SHARDINGKEY\u{1}k\u{2}";

async fn succeed(wire: &mut Wire, code: RequestCode, fields: &[(&str, &str)], body: &str) {
    let response = wire.call(code, fields, body.as_bytes()).await;
    assert_eq!(response.code, ResponseCode::SUCCESS, "{code}: {}", response.remark);
}

async fn lock(wire: &mut Wire, topic: &str) {
    let queue = json!({ "topic": topic, "brokerName": "b", "queueId": 0 });
    let body = json!({ "consumerGroup": "G", "clientId": "c", "mqSet": [queue] });
    succeed(wire, RequestCode::LOCK_BATCH_MQ, &[], &body.to_string()).await;
}

async fn subscribe(wire: &mut Wire, group: &str, consume_type: &str, topic: &str) {
    let consumer = json!({ "groupName": group, "consumeType": consume_type, "subscriptionDataSet": [{ "topic": topic }] });
    let body = json!({ "clientID": "c", "consumerDataSet": [consumer] });
    succeed(wire, RequestCode::HEART_BEAT, &[], &body.to_string()).await;
}

async fn pop(wire: &mut Wire, topic: &str, order: &str) {
    let fields = [
        ("consumerGroup", "G"),
        ("topic", topic),
        ("queueId", "-1"),
        ("maxMsgNums", "1"),
        ("invisibleTime", "60000"),
        ("pollTime", "0"),
        ("bornTime", "0"),
        ("initMode", "0"),
        ("order", order),
    ];
    succeed(wire, RequestCode::POP_MESSAGE, &fields, "").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_topic_that_is_used_in_order_stays_marked_unless_it_declines() {
    let dir = tempfile::tempdir().unwrap();
    let settings = [("flushDiskType", "ASYNC_FLUSH"), ("brokerName", "b")];
    let server = Unflushed::start(dir.path(), &settings).await;
    let mut wire = server.connect().await;

    let ordered = ["locked", "popped", "pulled", "keyed", "keyed-in-go", "jms"];
    for topic in ordered.into_iter().chain(["concurrent", "declined", TRACE_TOPIC]) {
        wire.create_topic(topic, "1", "6").await;
        assert_eq!(wire.put(topic, "without a key", "").await.code, ResponseCode::SUCCESS);
    }
    let mut declined = (*server.broker.topics.get("declined").unwrap()).clone();
    declined.attributes.insert("queue.ordered".into(), "false".into());
    server.broker.put_topic(declined).unwrap();

    lock(&mut wire, "locked").await;
    pop(&mut wire, "popped", "true").await;
    subscribe(&mut wire, "lite", "CONSUME_ACTIVELY", "pulled").await;
    wire.put("keyed", "1", KEYED).await;
    wire.put("keyed-in-go", "1", "SHARDING_KEY\u{1}k\u{2}").await;
    wire.put("jms", "1", "__AMQP\u{1}T\u{2}").await;

    pop(&mut wire, "concurrent", "false").await;
    subscribe(&mut wire, "push", "CONSUME_PASSIVELY", "concurrent").await;
    subscribe(&mut wire, "TOOLS_CONSUMER", "CONSUME_ACTIVELY", "concurrent").await;
    subscribe(&mut wire, "shipper", "CONSUME_ACTIVELY", TRACE_TOPIC).await;
    lock(&mut wire, "%RETRY%push").await;
    lock(&mut wire, "declined").await;
    wire.put("declined", "1", KEYED).await;

    let mark =
        |topic: &str| server.broker.topics.get(topic).unwrap().attributes.get("queue.ordered").cloned();
    for topic in ordered {
        // As `mqadmin updateTopic` does.
        wire.create_topic(topic, "2", "6").await;
        assert_eq!(mark(topic).as_deref(), Some("true"), "{topic}");
    }
    assert_eq!(mark(TRACE_TOPIC), None);
    assert_eq!(["concurrent", "%RETRY%push", "declined"].map(mark), [None, None, Some("false".to_owned())]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_topic_with_messages_awaits_consumers_until_a_group_has_an_offset() {
    let dir = tempfile::tempdir().unwrap();
    let server = Unflushed::start(dir.path(), &[("flushDiskType", "ASYNC_FLUSH")]).await;
    let mut wire = server.connect().await;

    wire.create_topic("empty", "1", "6").await;
    for topic in ["unread", "subscribed", "browsed", "read", "declined", TRACE_TOPIC] {
        wire.create_topic(topic, "1", "6").await;
        assert_eq!(wire.put(topic, "without a key", "").await.code, ResponseCode::SUCCESS);
    }
    let mut declined = (*server.broker.topics.get("declined").unwrap()).clone();
    declined.attributes.insert("queue.ordered".into(), "false".into());
    server.broker.put_topic(declined).unwrap();

    // This may be an orderly consumer that has yet to lock a queue.
    subscribe(&mut wire, "push", "CONSUME_PASSIVELY", "subscribed").await;
    server.broker.offsets.set("TOOLS_CONSUMER", "browsed", 0, 1);
    server.broker.offsets.set("G", "read", 0, 1);

    let response = wire.call(RequestCode::GET_ORDERED_TOPICS, &[], br#"{"topics":["read"]}"#).await;
    let found: OrderedTopics = serde_json::from_slice(&response.body).unwrap();

    assert_eq!(Vec::from_iter(found.awaiting_consumers.unwrap()), ["browsed", "subscribed", "unread"]);
    assert_eq!(Vec::from_iter(found.consumed), ["read"]);
    assert_eq!(found.topics.len(), 4);
}
