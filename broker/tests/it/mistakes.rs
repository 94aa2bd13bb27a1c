//! What developers and their clients do on a normal day, and what must not cost a message.

use std::time::{Duration, Instant};

use broker::base::clock::now_ms;
use broker::cluster::role::reconcile::reconcile_with_log;
use broker::messaging::consumption::retries;
use protocol::codes::{RequestCode, ResponseCode};
use serde_json::{Value, json};
use testkit::wait::asynchronous::until_within;

use crate::filters::{Consumer, pop_fields};
use crate::support::member::Member;
use crate::support::*;

async fn queue_counts(wire: &mut Wire) -> [i64; 2] {
    let config = wire.call(RequestCode::GET_TOPIC_CONFIG, &[("topic", "T")], b"").await;
    let config: Value = serde_json::from_slice(&config.body).unwrap();
    ["readQueueNums", "writeQueueNums"].map(|count| config[count].as_i64().unwrap())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_update_of_a_topic_hides_messages() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    wire.create_topic("T", "8", "6").await;
    wire.call(RequestCode::SEND_MESSAGE_V2, &message_fields("T", "5", ""), b"x").await;

    assert_eq!(wire.create_topic("T", "2", "6").await.code, ResponseCode::SUCCESS);
    assert_eq!(queue_counts(&mut wire).await, [6, 2]);

    let list = |read: i32, write: i32| {
        let topic = json!({"topicName": "T", "readQueueNums": read, "writeQueueNums": write, "perm": 6});
        json!({"topicConfigList": [topic]}).to_string()
    };
    for (fields, read, write, want) in [
        (vec![], 1, 1, [6, 1]),
        (vec![], 8, 16, [16, 16]),
        (vec![("removesUsedQueues", "true")], 2, 2, [2, 2]),
        (vec![], 1, 1, [2, 1]),
    ] {
        wire.call(RequestCode::UPDATE_AND_CREATE_TOPIC_LIST, &fields, list(read, write).as_bytes()).await;
        assert_eq!(queue_counts(&mut wire).await, want, "{read} and {write}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_consumer_that_outlives_its_cluster_gets_the_first_messages_of_the_next() {
    for (old_offset, commits_first) in [(8, false), (8, true), (1, false), (2, true)] {
        let dir = tempfile::tempdir().unwrap();
        let broker = Running::start(dir.path(), &[]).await;
        let mut producer = broker.connect().await;
        for body in ["first", "second"] {
            producer.put("T", body, "").await;
        }

        let mut consumer = Consumer::join(&broker, "c", "*", 1).await;
        if commits_first {
            let offset = old_offset.to_string();
            let fields =
                [("consumerGroup", "G"), ("topic", "T"), ("queueId", "0"), ("commitOffset", &offset)];
            consumer.wire.oneway(RequestCode::UPDATE_CONSUMER_OFFSET, &fields, b"").await;
        }
        assert_eq!(consumer.read("T", old_offset).await, (vec![], 0), "from {old_offset}");
        assert_eq!(consumer.read("T", 0).await.0, ["first", "second"]);

        let of_pull_consumer = with(pull_fields("T", "8", "*", "0"), "consumerGroup", "H");
        assert_eq!(
            producer.call(RequestCode::PULL_MESSAGE, &of_pull_consumer, b"").await.field("nextBeginOffset"),
            "0"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_broadcasting_consumer_continues_where_the_log_has_lost_its_end() {
    let dir = tempfile::tempdir().unwrap();
    let member = Member::start(dir.path(), &[]).await;
    let broker = &member.broker;
    let mut wire = member.connect().await;
    wire.put("T", "before", "").await;
    // An offset past the end shows a new master that the log was longer.
    broker.offsets.set("H", "T", 0, 5);
    reconcile_with_log(&broker.role_context).unwrap();
    wire.put("T", "after", "").await;

    let consumer = json!({"groupName": "G", "messageModel": "BROADCASTING"});
    let heartbeat = json!({"clientID": "c", "consumerDataSet": [consumer]}).to_string();
    wire.call(RequestCode::HEART_BEAT, &[], heartbeat.as_bytes()).await;
    assert_eq!(wire.pull("T", "5", "*", "0").await.field("nextBeginOffset"), "1");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reset_reaches_a_running_consumer_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    for body in ["first", "second"] {
        wire.put("T", body, "").await;
    }
    let commit = [("consumerGroup", "G"), ("topic", "T"), ("queueId", "0"), ("commitOffset", "2")];
    wire.call(RequestCode::UPDATE_CONSUMER_OFFSET, &commit, b"").await;
    let reset = [("group", "G"), ("topic", "T"), ("isForce", "true"), ("timestamp", "0")];
    assert_eq!(
        wire.call(RequestCode::INVOKE_BROKER_TO_RESET_OFFSET, &reset, b"").await.code,
        ResponseCode::SUCCESS
    );
    broker.stop().await;

    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    wire.call(RequestCode::UPDATE_CONSUMER_OFFSET, &commit, b"").await;
    assert_eq!(wire.pull("T", "2", "*", "0").await.field("nextBeginOffset"), "0");
    assert_eq!(wire.pull("T", "0", "*", "0").await.messages().len(), 2);
    broker.stop().await;

    let broker = Running::start(dir.path(), &[]).await;
    let response = broker.connect().await.pull("T", "2", "*", "0").await;
    assert_eq!(response.code, ResponseCode::PULL_NOT_FOUND, "it applies once");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_attempt_that_javas_pop_consumer_would_drop_becomes_a_dead_letter() {
    for (reported_limit, delivered, dead) in
        [("-1", &["young", "15"][..], &["16"][..]), ("3", &["young"], &["15", "16"])]
    {
        let dir = tempfile::tempdir().unwrap();
        let broker = Running::start(dir.path(), &[]).await;
        let mut wire = broker.connect().await;
        let now = now_ms().to_string();
        wire.create_topic("T", "1", "6").await;
        for (body, retries, born) in [("young", "16", now.as_str()), ("15", "15", "1"), ("16", "16", "1")] {
            let fields = with(with(message_fields("T", "0", ""), "j", retries), "g", born);
            wire.call(RequestCode::SEND_MESSAGE_V2, &fields, body.as_bytes()).await;
        }

        let mut consumer = broker.connect().await;
        let pop = [with(pop_fields("*"), "bornTime", &now), vec![("bname", "b")]].concat();
        consumer.send(RequestCode::POP_MESSAGE, &pop, b"").await;
        let mut received = Vec::new();
        let mut is_asked = false;
        while received.is_empty() || !is_asked {
            match consumer.next().await.unwrap() {
                Incoming::Response(response) => received = response.messages(),
                Incoming::Request(..) => is_asked = true,
            }
            assert!(received.len() <= 1, "the others wait for the consumer's limit: {received:?}");
        }
        let info = json!({"properties": {"maxReconsumeTimes": reported_limit}}).to_string();
        consumer.reply(ResponseCode::SUCCESS, info.as_bytes()).await;

        until_within("the dead letters are there", DEADLINE, async || {
            received.extend(consumer.call(RequestCode::POP_MESSAGE, &pop, b"").await.messages());
            let letters = wire.pull("%DLQ%G", "0", "*", "0").await.messages();
            letters.iter().map(|(_, body)| body).eq(dead)
        })
        .await;
        assert_eq!(Vec::from_iter(received.iter().map(|(_, body)| body)), delivered);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_lock_of_a_killed_consumer_ends_when_that_consumer_must_have_stopped() {
    let dir = tempfile::tempdir().unwrap();
    let server = Unflushed::start(dir.path(), &[("flushDiskType", "ASYNC_FLUSH")]).await;
    let mut wire = server.connect().await;
    wire.create_topic("T", "3", "6").await;
    let heartbeat = json!({"clientID": "connected", "consumerDataSet": [{"groupName": "G"}]}).to_string();
    wire.call(RequestCode::HEART_BEAT, &[], heartbeat.as_bytes()).await;

    let queues = [0, 1, 2].map(|id| server.broker.message_queue("T", id));
    for (queue, (holder, age_s)) in queues.iter().zip([("killed", 36), ("killed", 5), ("connected", 36)]) {
        let renewed = Instant::now().checked_sub(Duration::from_secs(age_s)).unwrap();
        server.broker.locks.assign("G", holder, [queue.clone()].into_iter(), renewed);
    }

    let lock = json!({"consumerGroup": "G", "clientId": "new", "mqSet": queues}).to_string();
    let locked: Value =
        serde_json::from_slice(&wire.call(RequestCode::LOCK_BATCH_MQ, &[], lock.as_bytes()).await.body)
            .unwrap();
    assert_eq!(locked["lockOKMQSet"], json!([queues[0]]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn retries_that_only_pull_consumers_remain_for_become_dead_letters() {
    check_unread_retries("CONSUME_ACTIVELY", "CLUSTERING").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn retries_that_only_broadcasting_consumers_remain_for_become_dead_letters() {
    check_unread_retries("CONSUME_PASSIVELY", "BROADCASTING").await;
}

async fn check_unread_retries(consume_type: &str, model: &str) {
    let dir = tempfile::tempdir().unwrap();
    let server = Unflushed::start(dir.path(), &[("flushDiskType", "ASYNC_FLUSH")]).await;
    let mut wire = server.connect().await;
    wire.create_topic("T", "1", "6").await;
    let consumer = json!({
        "groupName": "G",
        "consumeType": consume_type,
        "messageModel": model,
        "subscriptionDataSet": [{"topic": "T"}],
    });
    let heartbeat = json!({"clientID": "c", "consumerDataSet": [consumer]}).to_string();
    wire.call(RequestCode::HEART_BEAT, &[], heartbeat.as_bytes()).await;
    wire.put("%RETRY%G", "failed", "RETRY_TOPIC\u{1}T\u{2}").await;

    let context = &server.broker.consumption_context;
    let moved_after = |seconds| {
        retries::copy_all(
            context,
            server.store.role_generation(),
            Instant::now() + Duration::from_secs(seconds),
        )
        .len()
    };
    assert_eq!([moved_after(200), moved_after(300)], [0, 1]);
    assert_eq!(wire.pull("%DLQ%G", "0", "*", "0").await.messages(), [(0, "failed".to_owned())]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_running_broadcasting_consumer_reads_a_new_queue_from_its_start() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let mut producer = broker.connect().await;
    producer.create_topic("T", "1", "6").await;
    producer.put("T", "before its start", "").await;
    let sent_ms = now_ms();
    until("some milliseconds are over", || now_ms() > sent_ms + 20).await;

    let mut consumer = Consumer::join_as(&broker, "c", "*", 1, json!({"messageModel": "BROADCASTING"})).await;
    let joined_ms = now_ms();
    until("some milliseconds are over", || now_ms() > joined_ms + 20).await;
    producer.create_topic("T", "2", "6").await;
    producer.call(RequestCode::SEND_MESSAGE_V2, &message_fields("T", "1", ""), b"x").await;

    let end = async |wire: &mut Wire, queue| {
        wire.call(RequestCode::GET_MAX_OFFSET, &[("topic", "T"), ("queueId", queue)], b"")
            .await
            .field("offset")
            .to_owned()
    };
    assert_eq!([end(&mut consumer.wire, "0").await, end(&mut consumer.wire, "1").await], ["1", "0"]);
    assert_eq!(end(&mut producer, "1").await, "1");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_group_that_changes_to_broadcasting_gets_its_backlog_of_any_age() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[("newTopicMillis", "2000")]).await;
    let mut wire = with_backlog(&broker).await;
    let wait_a_day = async || {
        let since_ms = now_ms();
        until("newTopicMillis is over", || now_ms() > since_ms + 2_100).await;
    };

    wait_a_day().await;
    assert_eq!(start_of_broadcaster(&broker, "no change was seen").await, "2");

    Consumer::join_as(&broker, "clustering", "*", 1, json!({})).await;
    assert_eq!(start_of_broadcaster(&broker, "first").await, "1");
    wait_a_day().await;
    assert_eq!(start_of_broadcaster(&broker, "later").await, "2");

    wire.call(RequestCode::POP_MESSAGE, &pop_fields("*"), b"").await;
    assert_eq!(start_of_broadcaster(&broker, "after a pop consumer").await, "1");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_early_broadcasting_consumers_get_the_backlog_also_of_a_queue_without_an_offset() {
    for has_offset in [true, false] {
        let dir = tempfile::tempdir().unwrap();
        let broker = Running::start(dir.path(), &[]).await;
        if has_offset {
            with_backlog(&broker).await;
        } else {
            broker.connect().await.put("T", "unread", "").await;
            Consumer::join_as(&broker, "clustering", "*", 1, json!({})).await;
        }
        let sent_ms = now_ms();
        until("some milliseconds are over", || now_ms() > sent_ms + 20).await;

        for id in ["first", "second"] {
            assert_eq!(start_of_broadcaster(&broker, id).await, if has_offset { "1" } else { "0" });
        }
    }
}

/// Stores two messages, of which the group has consumed the first.
async fn with_backlog(broker: &Running) -> Wire {
    let mut wire = broker.connect().await;
    for body in ["consumed", "unread"] {
        wire.put("T", body, "").await;
    }

    let commit = [("consumerGroup", "G"), ("topic", "T"), ("queueId", "0"), ("commitOffset", "1")];
    wire.call(RequestCode::UPDATE_CONSUMER_OFFSET, &commit, b"").await;
    wire
}

async fn start_of_broadcaster(broker: &Running, id: &str) -> String {
    let mut consumer = Consumer::join_as(broker, id, "*", 1, json!({"messageModel": "BROADCASTING"})).await;
    let queue = [("topic", "T"), ("queueId", "0")];
    consumer.wire.call(RequestCode::GET_MAX_OFFSET, &queue, b"").await.field("offset").to_owned()
}
