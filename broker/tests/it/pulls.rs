//! Tests pulls: offsets, filters and long polling.

use protocol::codes::{RequestCode, ResponseCode};

use crate::support::*;

async fn started(n: usize) -> (tempfile::TempDir, Running, Wire) {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    wire.create_topic("T", "4", "6").await;
    for i in 0..n {
        let tag = if i % 2 == 0 { "TAGS\u{1}even\u{2}" } else { "TAGS\u{1}odd\u{2}" };
        wire.put("T", &i.to_string(), tag).await;
    }
    (dir, broker, wire)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_pull_returns_the_next_offset() {
    use ResponseCode as R;
    let (_dir, _broker, mut wire) = started(5).await;
    for (offset, code, next) in [
        ("0", R::SUCCESS, "5"),
        ("5", R::PULL_NOT_FOUND, "5"),
        ("6", R::PULL_OFFSET_MOVED, "5"),
        ("9223372036854775807", R::PULL_OFFSET_MOVED, "5"),
        ("-1", R::PULL_OFFSET_MOVED, "0"),
        ("-9223372036854775808", R::PULL_OFFSET_MOVED, "0"),
    ] {
        let response = wire.pull("T", offset, "*", "0").await;
        assert_eq!((response.code, response.field("nextBeginOffset")), (code, next), "{offset}");
        assert_eq!((response.field("minOffset"), response.field("maxOffset")), ("0", "5"), "{offset}");
        assert_eq!(response.field("suggestWhichBrokerId"), "0", "{offset}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_messages_with_the_wanted_tags_come_and_the_others_are_passed_over() {
    let (_dir, _broker, mut wire) = started(5).await;
    let odd = wire.pull("T", "0", "odd || other", "0").await;
    assert_eq!(odd.messages(), [(1, "1".to_owned()), (3, "3".to_owned())]);
    assert_eq!(odd.field("nextBeginOffset"), "5");
    let none = wire.pull("T", "0", "other", "0").await;
    assert_eq!((none.code, none.field("nextBeginOffset")), (ResponseCode::PULL_RETRY_IMMEDIATELY, "5"));
    assert_eq!(wire.pull("T", "0", "||", "0").await.code, ResponseCode::SUBSCRIPTION_PARSE_FAILED);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_pull_is_limited_only_by_bytes_by_default() {
    const MAX_BYTES: usize = 256 << 10;

    let (_dir, _broker, mut wire) = started(0).await;
    for _ in 0..260 {
        wire.put("T", &"x".repeat(1024), "").await;
    }

    let large = with(pull_fields("T", "0", "*", "0"), "maxMsgNums", "1024");
    let response = wire.call(RequestCode::PULL_MESSAGE, &large, b"").await;
    let messages = response.messages().len();
    let record_bytes = response.body.len() / messages;
    assert_eq!(messages, MAX_BYTES / record_bytes);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn response_respects_the_requested_message_and_byte_limits() {
    let (_dir, _broker, mut wire) = started(5).await;
    let two = with(pull_fields("T", "0", "*", "0"), "maxMsgNums", "2");
    assert_eq!(wire.call(RequestCode::PULL_MESSAGE, &two, b"").await.messages().len(), 2);
    let one = with(pull_fields("T", "0", "*", "0"), "maxMsgNums", "-5");
    assert_eq!(wire.call(RequestCode::PULL_MESSAGE, &one, b"").await.messages().len(), 1);
    let mut tight = pull_fields("T", "0", "*", "0");
    tight.push(("maxMsgBytes", "1"));
    assert_eq!(
        wire.call(RequestCode::PULL_MESSAGE, &tight, b"").await.messages().len(),
        1,
        "one always fits"
    );
    let many = with(pull_fields("T", "0", "*", "0"), "maxMsgNums", "2147483647");
    assert_eq!(wire.call(RequestCode::LITE_PULL_MESSAGE, &many, b"").await.messages().len(), 5);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_pulls_are_rejected_with_their_codes() {
    use ResponseCode as R;
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[("autoCreateSubscriptionGroup", "false")]).await;
    let mut wire = broker.connect().await;
    wire.create_topic("T", "2", "6").await;
    wire.create_topic("WriteOnly", "2", "2").await;
    let response = wire.pull("T", "0", "*", "0").await;
    assert_eq!(response.code, R::SUBSCRIPTION_GROUP_NOT_EXIST);
    assert!(response.remark.starts_with("subscription group [G] does not exist, "), "{}", response.remark);
    for group in [&br#"{"groupName":"G"}"#[..], br#"{"groupName":"Closed","consumeEnable":false}"#] {
        wire.call(RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, &[], group).await;
    }
    let pull = |topic| pull_fields(topic, "0", "*", "0");
    let cases = [
        (
            with(pull("T"), "consumerGroup", "Closed"),
            R::NO_PERMISSION,
            "subscription group no permission, Closed",
        ),
        (pull("Unknown"), R::TOPIC_NOT_EXIST, "topic[Unknown] not exist, apply first please!"),
        (pull("WriteOnly"), R::NO_PERMISSION, "the topic[WriteOnly] pulling message is forbidden"),
        (
            with(pull("T"), "queueId", "2"),
            R::INVALID_PARAMETER,
            "queueId[2] is illegal, topic:[T] topicConfig.readQueueNums:[2]",
        ),
        (with(pull("T"), "queueId", "-1"), R::INVALID_PARAMETER, "queueId[-1] is illegal"),
        (with(pull("T"), "sysFlag", "0"), R::SUBSCRIPTION_NOT_EXIST, "the consumer's group info not exist"),
        (with(pull("T"), "queueOffset", "1e3"), R::SYSTEM_ERROR, "the custom field <queueOffset> is null"),
    ];
    for (fields, code, remark) in cases {
        let response = wire.call(RequestCode::PULL_MESSAGE, &fields, b"").await;
        assert_eq!(response.code, code, "{remark}: {response:?}");
        assert!(response.remark.contains(remark), "{} has {remark}", response.remark);
    }
    let mut sql = pull("T");
    sql.push(("expressionType", "XPATH"));
    let response = wire.call(RequestCode::PULL_MESSAGE, &sql, b"").await;
    assert_eq!(response.remark, "The broker does not support consumer to filter message by XPATH");
}

/// Returns the fields of a pull with an SQL92 filter.
fn by_expression<'a>(offset: &'a str, expression: &'a str, wait_ms: &'a str) -> Vec<(&'a str, &'a str)> {
    let mut fields = pull_fields("T", offset, expression, wait_ms);
    fields.push(("expressionType", "SQL92"));
    fields
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_expression_chooses_messages_by_their_properties() {
    let (_dir, broker, mut wire) = started(0).await;
    let mut other = broker.connect().await;
    for number in 0..100 {
        wire.put("T", &number.to_string(), &format!("a\u{1}{number}\u{2}")).await;
    }
    let (mut found, mut next) = (Vec::new(), "0".to_owned());
    while next != "100" {
        let response = wire
            .call(RequestCode::PULL_MESSAGE, &by_expression(&next, "a BETWEEN 41 AND 43", "0"), b"")
            .await;
        found.extend(response.messages().into_iter().map(|(_, body)| body));
        next = response.field("nextBeginOffset").to_owned();
    }
    assert_eq!(found, ["41", "42", "43"]);
    wire.send(RequestCode::PULL_MESSAGE, &by_expression("100", "a > 500", "20000"), b"").await;
    other.put("T", "not this one", "a\u{1}499\u{2}").await;
    other.put("T", "this one", "a\u{1}501\u{2}").await;
    assert_eq!(wire.response().await.messages(), [(101, "this one".to_owned())]);
    let error_response = wire.call(RequestCode::PULL_MESSAGE, &by_expression("0", "a >", "0"), b"").await;
    assert_eq!(error_response.code, ResponseCode::SUBSCRIPTION_PARSE_FAILED);
    assert!(error_response.remark.ends_with("character 4: expected a property, a value or (, found the end"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn suspended_pull_completes_with_the_first_matching_message() {
    let (_dir, broker, mut wire) = started(1).await;
    let mut other = broker.connect().await;
    // Longer than the test's deadline, so that a timeout cannot cause the response.
    for wait in ["600000", "9223372036854775807"] {
        let end = wire.pull("T", "0", "*", "0").await.field("maxOffset").to_owned();
        let suspended =
            wire.send(RequestCode::PULL_MESSAGE, &pull_fields("T", &end, "wanted", wait), b"").await;
        // The connection serves other requests while the pull is suspended.
        assert_eq!(wire.put("T", "no", "TAGS\u{1}other\u{2}").await.code, ResponseCode::SUCCESS);
        other.put("T", "yes", "TAGS\u{1}wanted\u{2}").await;
        let response = wire.response().await;
        assert_eq!((response.opaque, response.code), (suspended, ResponseCode::SUCCESS));
        assert_eq!(response.messages().iter().map(|(_, b)| &**b).collect::<Vec<_>>(), ["yes"]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn suspended_pull_times_out() {
    let (_dir, _broker, mut wire) = started(1).await;
    let nothing = wire.pull("T", "1", "*", "50").await;
    assert_eq!((nothing.code, nothing.field("nextBeginOffset")), (ResponseCode::PULL_NOT_FOUND, "1"));
    // In one write with the send, or the pull could expire before the message is stored.
    let suspended = wire.queue(RequestCode::PULL_MESSAGE, &pull_fields("T", "1", "wanted", "50"), b"", false);
    wire.oneway(RequestCode::SEND_MESSAGE_V2, &message_fields("T", "0", "TAGS\u{1}other\u{2}"), b"x").await;
    let passed = wire.response().await;
    assert_eq!(passed.opaque, suspended);
    assert_eq!((passed.code, passed.field("nextBeginOffset")), (ResponseCode::PULL_RETRY_IMMEDIATELY, "2"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stopping_broker_responds_to_suspended_pulls() {
    let (_dir, broker, mut wire) = started(0).await;
    let suspended = wire.send(RequestCode::PULL_MESSAGE, &pull_fields("T", "0", "*", "600000"), b"").await;
    wire.put("Other", "x", "").await;
    broker.request_stop();
    let response = wire.response().await;
    assert_eq!((response.opaque, response.code), (suspended, ResponseCode::PULL_NOT_FOUND));
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn suspended_pull_fails_when_its_topic_is_deleted() {
    let (_dir, broker, mut wire) = started(0).await;
    let suspended = wire.send(RequestCode::PULL_MESSAGE, &pull_fields("T", "0", "*", "600000"), b"").await;
    wire.put("Other", "x", "").await;
    broker.connect().await.call(RequestCode::DELETE_TOPIC_IN_BROKER, &[("topic", "T")], b"").await;
    let response = wire.response().await;
    assert_eq!((response.opaque, response.code), (suspended, ResponseCode::TOPIC_NOT_EXIST));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commit_offset_of_a_pull_is_stored_unless_negative() {
    let (_dir, _broker, mut wire) = started(3).await;
    let query = [("consumerGroup", "G"), ("topic", "T"), ("queueId", "0")];
    for (commit, want) in [("2", "2"), ("-7", "2")] {
        let fields = with(pull_fields("T", "3", "*", "0"), "sysFlag", "5");
        wire.call(RequestCode::PULL_MESSAGE, &with(fields, "commitOffset", commit), b"").await;
        let stored = wire.call(RequestCode::QUERY_CONSUMER_OFFSET, &query, b"").await;
        assert_eq!(stored.field("offset"), want, "after {commit}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn push_consumer_that_could_not_query_its_offset_continues_at_the_committed_one() {
    let (_dir, _broker, mut wire) = started(3).await;
    let heartbeat = br#"{"clientID":"c","consumerDataSet":[{"groupName":"G","messageModel":"CLUSTERING",
        "subscriptionDataSet":[{"topic":"T","subString":"*","subVersion":1}]}]}"#;
    assert_eq!(wire.call(RequestCode::HEART_BEAT, &[], heartbeat).await.code, ResponseCode::SUCCESS);
    let commit = [("consumerGroup", "G"), ("topic", "T"), ("queueId", "0"), ("commitOffset", "2")];
    wire.call(RequestCode::UPDATE_CONSUMER_OFFSET, &commit, b"").await;

    let with_subscription = pull_fields("T", "-1", "*", "0");
    let moved = wire.call(RequestCode::PULL_MESSAGE, &with_subscription, b"").await;
    assert_eq!((moved.code, moved.field("nextBeginOffset")), (ResponseCode::PULL_OFFSET_MOVED, "0"));

    let pushed = wire.call(RequestCode::PULL_MESSAGE, &with(with_subscription, "sysFlag", "0"), b"").await;
    assert_eq!(Vec::from_iter(pushed.messages().into_iter().map(|(offset, _)| offset)), [2]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn consumer_skips_nothing_of_a_recreated_topic() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let (mut wire, mut consumer) = (broker.connect().await, broker.connect().await);
    // The new topic ends before, at, and after the consumer's old offset.
    for messages in 1..4 {
        for body in ["old", "older"] {
            wire.put("T", body, "").await;
        }
        assert_eq!(consumer.pull("T", "0", "*", "0").await.field("nextBeginOffset"), "2");
        let waiting =
            consumer.send(RequestCode::PULL_MESSAGE, &pull_fields("T", "2", "*", "60000"), b"").await;
        wire.call(RequestCode::DELETE_TOPIC_IN_BROKER, &[("topic", "T")], b"").await;
        let gone = consumer.response().await;
        assert_eq!((gone.opaque, gone.code), (waiting, ResponseCode::TOPIC_NOT_EXIST));
        for _ in 0..messages {
            wire.put("T", "new", "").await;
        }
        let again = consumer.pull("T", "2", "*", "60000").await;
        let found = (again.code, again.field("nextBeginOffset"));
        assert_eq!(found, (ResponseCode::PULL_OFFSET_MOVED, "0"), "{messages}");
        assert_eq!(consumer.pull("T", "0", "*", "0").await.messages().len(), messages);
        assert_eq!(consumer.pull("T", "1", "*", "0").await.code == ResponseCode::SUCCESS, messages > 1);
        wire.call(RequestCode::DELETE_TOPIC_IN_BROKER, &[("topic", "T")], b"").await;
    }
    // A consumer on a new connection, with an offset of the old topic.
    wire.put("T", "new", "").await;
    let moved = broker.connect().await.pull("T", "12", "*", "0").await;
    assert_eq!((moved.code, moved.field("nextBeginOffset")), (ResponseCode::PULL_OFFSET_MOVED, "0"));
}

/// Returns the fields of a push consumer's pull, which names only the version of its subscription.
fn by_version<'a>(offset: &'a str, version: &'a str) -> Vec<(&'a str, &'a str)> {
    with(with(pull_fields("T", offset, "", "600000"), "sysFlag", "2"), "subVersion", version)
}

fn subscription(kind: &str, expression: &str, version: i64) -> serde_json::Value {
    serde_json::json!([{ "topic": "T", "expressionType": kind, "subString": expression, "subVersion": version }])
}

/// Waits for the broker's request for running info, responds, and returns the client id in the request.
async fn report(wire: &mut Wire, subscriptions: serde_json::Value) -> String {
    let fields = wire.request(RequestCode::GET_CONSUMER_RUNNING_INFO).await;
    let info = serde_json::json!({ "subscriptionSet": subscriptions });
    wire.reply(ResponseCode::SUCCESS, info.to_string().as_bytes()).await;
    fields.into_iter().find(|(key, _)| key == "clientId").unwrap().1
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_consumer_that_outlives_its_cluster_is_moved_back_before_its_first_heartbeat() {
    let (_dir, _broker, mut wire) = started(4).await;
    wire.send(RequestCode::PULL_MESSAGE, &by_version("2", "1"), b"").await;
    report(&mut wire, subscription("TAG", "*", 1)).await;

    let moved = wire.response().await;
    assert_eq!((moved.code, moved.field("nextBeginOffset")), (ResponseCode::PULL_OFFSET_MOVED, "0"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_consumer_gets_no_retry_before_its_first_heartbeat() {
    let (_dir, _broker, mut wire) = started(1).await;
    wire.create_topic("%RETRY%G", "1", "6").await;
    wire.put("%RETRY%G", "failed", "RETRY_TOPIC\u{1}Other\u{2}").await;

    let pull = with(with(by_version("0", "1"), "topic", "%RETRY%G"), "suspendTimeoutMillis", "100");
    wire.send(RequestCode::PULL_MESSAGE, &pull, b"").await;
    report(&mut wire, serde_json::json!([{ "topic": "%RETRY%G", "subString": "*", "subVersion": 1 }])).await;

    let held = wire.response().await;
    assert_eq!((held.code, held.field("nextBeginOffset")), (ResponseCode::PULL_NOT_FOUND, "0"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pull_with_a_newer_subscription_than_the_heartbeat_uses_the_newer_filter() {
    let (_dir, _broker, mut wire) = started(4).await;
    let consumer =
        serde_json::json!({ "groupName": "G", "subscriptionDataSet": subscription("TAG", "even", 1) });
    let heartbeat = serde_json::json!({ "clientID": "c", "consumerDataSet": [consumer] });
    wire.call(RequestCode::HEART_BEAT, &[], heartbeat.to_string().as_bytes()).await;

    wire.send(RequestCode::PULL_MESSAGE, &by_version("0", "2"), b"").await;
    assert_eq!(report(&mut wire, subscription("TAG", "odd", 2)).await, "c");
    assert_eq!(wire.response().await.messages(), [(1, "1".to_owned()), (3, "3".to_owned())]);

    // The consumer is asked only once.
    let next = wire.call(RequestCode::PULL_MESSAGE, &by_version("2", "2"), b"").await;
    assert_eq!(next.messages(), [(3, "3".to_owned())]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pulls_without_a_heartbeat_share_a_request_for_the_subscription() {
    let (_dir, _broker, mut wire) = started(4).await;
    let commit = [("consumerGroup", "G"), ("topic", "T"), ("queueId", "0"), ("commitOffset", "2")];
    wire.call(RequestCode::UPDATE_CONSUMER_OFFSET, &commit, b"").await;
    let expression = "TAGS = 'odd'";
    wire.queue(RequestCode::PULL_MESSAGE, &by_version("2", "1"), b"", false);
    wire.queue(RequestCode::PULL_MESSAGE, &by_version("2", "1"), b"", false);
    wire.send(RequestCode::PULL_MESSAGE, &by_version("0", "2"), b"").await;

    report(&mut wire, subscription("SQL92", expression, 1)).await;
    // The response predates the third pull's subscription, so the broker asks again.
    let mut served = Vec::new();
    let mut is_asked_again = false;
    while served.len() < 2 || !is_asked_again {
        match wire.next().await.unwrap() {
            Incoming::Response(response) => served.push(response.messages()),
            Incoming::Request(..) => is_asked_again = true,
        }
    }
    assert_eq!(served, [[(3, "3".to_owned())], [(3, "3".to_owned())]]);

    let info = serde_json::json!({ "subscriptionSet": subscription("TAG", "*", 2) });
    wire.reply(ResponseCode::SUCCESS, info.to_string().as_bytes()).await;
    assert_eq!(wire.response().await.messages().len(), 4);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pull_is_rejected_if_its_consumer_reports_no_usable_subscription() {
    let (_dir, _broker, mut wire) = started(1).await;
    let group = br#"{"groupName":"G","consumeBroadcastEnable":false}"#;
    wire.call(RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, &[], group).await;
    let outdated = serde_json::json!({ "subscriptionSet": subscription("TAG", "*", 1) }).to_string();
    let broadcasting = serde_json::json!({
        "subscriptionSet": subscription("TAG", "*", 2),
        "properties": { "messageModel": "BROADCASTING" },
    });

    for (code, body, expected) in [
        (ResponseCode::REQUEST_CODE_NOT_SUPPORTED, "", ResponseCode::SUBSCRIPTION_NOT_EXIST),
        (ResponseCode::SUCCESS, "[", ResponseCode::SUBSCRIPTION_NOT_EXIST),
        (ResponseCode::SUCCESS, &outdated, ResponseCode::SUBSCRIPTION_NOT_EXIST),
        (ResponseCode::SUCCESS, &broadcasting.to_string(), ResponseCode::NO_PERMISSION),
    ] {
        wire.send(RequestCode::PULL_MESSAGE, &by_version("0", "2"), b"").await;
        wire.request(RequestCode::GET_CONSUMER_RUNNING_INFO).await;
        wire.reply(code, body.as_bytes()).await;
        assert_eq!(wire.response().await.code, expected, "{body}");
    }
}
