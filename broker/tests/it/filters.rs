//! The filters of a consumer group whose members differ, as during a rolling deploy.

use std::time::{Duration, Instant};

use broker::messaging::consumption::retries;
use protocol::codes::{RequestCode, ResponseCode};
use serde_json::{Value, json};
use testkit::wait::asynchronous::until_within;

use crate::support::*;

/// A push consumer of group `G` on topic `T`.
pub struct Consumer {
    pub wire: Wire,
    version: String,
}

impl Consumer {
    pub async fn join(broker: &Running, id: &str, tags: &str, version: i64) -> Consumer {
        Consumer::join_as(broker, id, tags, version, json!({})).await
    }

    /// `differences` replaces fields of the heartbeat's consumer data.
    pub async fn join_as(
        broker: &Running,
        id: &str,
        tags: &str,
        version: i64,
        differences: Value,
    ) -> Consumer {
        Consumer::join_on(broker.connect().await, id, tags, version, differences).await
    }

    async fn join_on(mut wire: Wire, id: &str, tags: &str, version: i64, differences: Value) -> Consumer {
        let subscription = |topic, tags| json!({"topic": topic, "subString": tags, "subVersion": version});
        let mut data = json!({
            "groupName": "G",
            "consumeType": "CONSUME_PASSIVELY",
            "messageModel": "CLUSTERING",
            "subscriptionDataSet": [subscription("T", tags), subscription("%RETRY%G", "*")],
        });
        data.as_object_mut().unwrap().extend(differences.as_object().unwrap().clone());

        let body = json!({"clientID": id, "consumerDataSet": [data]}).to_string();
        assert_eq!(
            wire.call(RequestCode::HEART_BEAT, &[], body.as_bytes()).await.code,
            ResponseCode::SUCCESS
        );
        Consumer { wire, version: version.to_string() }
    }

    /// Returns the bodies from an offset on, and the offset at which the consumer continues.
    pub async fn read(&mut self, topic: &str, offset: i64) -> (Vec<String>, i64) {
        let offset = offset.to_string();
        let fields =
            with(with(pull_fields(topic, &offset, "", "0"), "sysFlag", "0"), "subVersion", &self.version);
        let response = self.wire.call(RequestCode::PULL_MESSAGE, &fields, b"").await;
        let next = response.field("nextBeginOffset").parse().unwrap_or_else(|_| panic!("{response:?}"));
        (bodies(&response), next)
    }

    async fn leave(mut self) {
        self.wire
            .call(RequestCode::UNREGISTER_CLIENT, &[("clientID", "x"), ("consumerGroup", "G")], b"")
            .await;
    }
}

fn bodies(response: &Response) -> Vec<String> {
    response.messages().into_iter().map(|(_, body)| body).collect()
}

fn got(bodies: &[&str], next: i64) -> (Vec<String>, i64) {
    (bodies.iter().map(|body| body.to_string()).collect(), next)
}

/// Starts a broker whose topic `T` has one message for each tag, with the tag as its body.
async fn with_tags(dir: &std::path::Path, tags: &[&str]) -> Running {
    let broker = Running::start(dir, &[]).await;
    let mut wire = broker.connect().await;
    wire.create_topic("T", "1", "6").await;
    for tag in tags {
        wire.put("T", tag, &format!("TAGS\u{1}{tag}\u{2}")).await;
    }
    broker
}

/// Returns a proxy's description of a consumer of `G` whose id is also its filter.
fn grpc_consumer(id: &str) -> Value {
    let subscriptions = [json!({"topic": "T", "subString": id})];
    json!({"connection": {"clientId": id}, "consumer": {"groupName": "G", "subscriptionDataSet": subscriptions}})
}

pub fn pop_fields(tags: &str) -> Vec<(&str, &str)> {
    vec![
        ("consumerGroup", "G"),
        ("topic", "T"),
        ("queueId", "-1"),
        ("maxMsgNums", "32"),
        ("invisibleTime", "60000"),
        ("pollTime", "0"),
        ("bornTime", "0"),
        ("initMode", "0"),
        ("expType", "TAG"),
        ("exp", tags),
    ]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_message_waits_for_the_member_that_selects_it_whatever_their_clocks_say() {
    for (old_version, new_version) in [(2, 1), (1, 2)] {
        let dir = tempfile::tempdir().unwrap();
        let broker = with_tags(dir.path(), &["paid", "other", "refunded", "paid"]).await;
        let mut old = Consumer::join(&broker, "old", "paid", old_version).await;
        let mut new = Consumer::join(&broker, "new", "paid || refunded", new_version).await;

        assert_eq!(old.read("T", 0).await, got(&["paid"], 2));
        assert_eq!(old.read("T", 2).await, got(&[], 2));
        assert_eq!(new.read("T", 2).await, got(&["refunded", "paid"], 4));
        old.leave().await;
        assert_eq!(new.read("T", 0).await, got(&["paid", "refunded", "paid"], 4));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_waiting_pull_continues_when_the_canary_has_left() {
    let dir = tempfile::tempdir().unwrap();
    let broker = with_tags(dir.path(), &["refunded", "paid"]).await;
    let mut old = Consumer::join(&broker, "old", "paid", 1).await;
    let canary = Consumer::join(&broker, "canary", "*", 2).await;

    // It returns long before the time that it asks for, because nothing wakes it.
    let waiting = with(pull_fields("T", "0", "", "60000"), "sysFlag", "2");
    let response = old.wire.call(RequestCode::PULL_MESSAGE, &waiting, b"").await;
    assert_eq!((response.code, response.field("nextBeginOffset")), (ResponseCode::PULL_NOT_FOUND, "0"));

    canary.leave().await;
    assert_eq!(old.read("T", 0).await, got(&["paid"], 2));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_filter_counts_while_its_consumer_reconnects() {
    let dir = tempfile::tempdir().unwrap();
    let broker = with_tags(dir.path(), &["refunded"]).await;
    let mut old = Consumer::join(&broker, "old", "paid", 2).await;
    drop(Consumer::join(&broker, "new", "paid || refunded", 1).await);
    until_within("the broker has seen the connection close", DEADLINE, async || {
        let list =
            old.wire.call(RequestCode::GET_CONSUMER_LIST_BY_GROUP, &[("consumerGroup", "G")], b"").await;
        list.body == br#"{"consumerIdList":["old"]}"#
    })
    .await;
    assert_eq!(old.read("T", 0).await, got(&[], 0));

    broker.stop().await;
    let broker = Running::start(dir.path(), &[]).await;
    assert_eq!(
        Consumer::join(&broker, "old", "paid", 2).await.read("T", 0).await,
        got(&[], 0),
        "after a restart"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn broadcasting_consumers_get_exactly_their_own_selection() {
    let dir = tempfile::tempdir().unwrap();
    let broker = with_tags(dir.path(), &["a", "b"]).await;
    let broadcasting = json!({"messageModel": "BROADCASTING"});
    let mut a = Consumer::join_as(&broker, "a", "a", 1, broadcasting.clone()).await;
    let mut b = Consumer::join_as(&broker, "b", "b", 2, broadcasting).await;
    assert_eq!([a.read("T", 0).await, b.read("T", 0).await], [got(&["a"], 2), got(&["b"], 2)]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pull_consumer_that_reports_no_real_filter_holds_nothing_back() {
    let dir = tempfile::tempdir().unwrap();
    let broker = with_tags(dir.path(), &["a", "b"]).await;
    let mut consumer =
        Consumer::join_as(&broker, "c", "*", 0, json!({"consumeType": "CONSUME_ACTIVELY"})).await;
    assert_eq!(bodies(&consumer.wire.pull("T", "0", "b", "0").await), ["b"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_retry_waits_for_the_member_that_selects_it() {
    let dir = tempfile::tempdir().unwrap();
    let broker = with_tags(dir.path(), &[]).await;
    let mut old = Consumer::join(&broker, "old", "paid", 1).await;
    let mut new = Consumer::join(&broker, "new", "paid || refunded", 2).await;
    for tag in ["no longer selected", "refunded"] {
        let sent = new.wire.put("%RETRY%G", tag, &format!("TAGS\u{1}{tag}\u{2}RETRY_TOPIC\u{1}T\u{2}")).await;
        assert_eq!(sent.code, ResponseCode::SUCCESS, "{sent:?}");
    }

    assert_eq!(old.read("%RETRY%G", 0).await, got(&["no longer selected"], 1));
    assert_eq!(new.read("%RETRY%G", 1).await, got(&["refunded"], 2));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_retry_of_a_topic_that_the_group_has_left_becomes_a_dead_letter() {
    let dir = tempfile::tempdir().unwrap();
    let server = Unflushed::start(dir.path(), &[("flushDiskType", "ASYNC_FLUSH")]).await;
    let mut consumer = Consumer::join_on(server.connect().await, "c", "*", 1, json!({})).await;
    for topic in ["Left", "T"] {
        consumer.wire.put("%RETRY%G", topic, &format!("RETRY_TOPIC\u{1}{topic}\u{2}")).await;
    }
    let stored = Instant::now();
    tokio::time::sleep(Duration::from_millis(1_100)).await;
    assert_eq!(consumer.read("%RETRY%G", 0).await, got(&[], 0));

    let context = &server.broker.consumption_context;
    let moved_after = |seconds| {
        let now = stored + Duration::from_secs(seconds);
        let moved = retries::copy_all(context, server.store.role_generation(), now);
        moved.iter().for_each(|moved| moved.commit(context));
        moved.len()
    };
    // The five minutes begin when the consumer reaches the retry.
    assert_eq!([200, 301, 330, 331].map(moved_after), [0, 0, 1, 0]);

    assert_eq!(bodies(&consumer.wire.pull("%DLQ%G", "0", "*", "0").await), ["Left"]);
    assert_eq!(consumer.read("%RETRY%G", 0).await, got(&[], 1));
    assert_eq!(consumer.read("%RETRY%G", 1).await, got(&["T"], 2));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_forwarded_pull_gets_only_the_retries_of_its_consumers_topics() {
    let dir = tempfile::tempdir().unwrap();
    let broker = with_tags(dir.path(), &[]).await;
    let mut consumer = Consumer::join(&broker, "c", "*", 1).await;
    for topic in ["T", "Left"] {
        consumer.wire.put("%RETRY%G", topic, &format!("RETRY_TOPIC\u{1}{topic}\u{2}")).await;
    }

    let mut forwarded = Consumer { wire: broker.connect().await, version: "1".to_owned() };
    assert_eq!(forwarded.read("%RETRY%G", 0).await, got(&["T"], 1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_consumer_of_dead_letters_gets_their_retries() {
    let dir = tempfile::tempdir().unwrap();
    let broker = with_tags(dir.path(), &[]).await;
    let topics =
        ["%DLQ%Other", "%RETRY%G"].map(|topic| json!({"topic": topic, "subString": "*", "subVersion": 1}));
    let mut consumer = Consumer::join_as(&broker, "c", "*", 1, json!({"subscriptionDataSet": topics})).await;

    consumer.wire.put("%RETRY%G", "again", "RETRY_TOPIC\u{1}T\u{2}").await;
    assert_eq!(consumer.read("%RETRY%G", 0).await, got(&["again"], 1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn grpc_consumers_with_different_filters_each_get_their_messages() {
    let dir = tempfile::tempdir().unwrap();
    let broker = with_tags(dir.path(), &["a", "b", "a", "c", "a"]).await;
    let mut proxy = broker.connect().await;
    let joined = json!({"joined": [grpc_consumer("a"), grpc_consumer("b")]}).to_string();
    assert_eq!(
        proxy.call(RequestCode::PROXIED_CLIENTS, &[], joined.as_bytes()).await.code,
        ResponseCode::SUCCESS
    );
    let pop = |id, tags| [pop_fields(tags), vec![("clientId", id)]].concat();

    assert_eq!(bodies(&proxy.call(RequestCode::POP_MESSAGE, &pop("a", "a"), b"").await), ["a"]);
    let mut waiting = broker.connect().await;
    waiting.send(RequestCode::POP_MESSAGE, &with(pop("a", "a"), "pollTime", "60000"), b"").await;
    waiting.assert_no_response().await;

    // A simple consumer's new filter is in its next receive, and replaces the one that it has registered.
    assert_eq!(bodies(&proxy.call(RequestCode::POP_MESSAGE, &pop("b", "b || c"), b"").await), ["b"]);
    assert_eq!(bodies(&waiting.response().await), ["a"]);

    waiting.send(RequestCode::POP_MESSAGE, &with(pop("a", "a"), "pollTime", "60000"), b"").await;
    tokio::time::timeout(Duration::from_millis(200), waiting.response()).await.unwrap_err();
    proxy.call(RequestCode::PROXIED_CLIENTS, &[], br#"{"left":["b"]}"#).await;
    assert_eq!(bodies(&waiting.response().await), ["a"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_filter_of_a_grpc_consumer_counts_without_its_telemetry_stream() {
    for was_registered in [true, false] {
        let dir = tempfile::tempdir().unwrap();
        let broker = with_tags(dir.path(), &[]).await;
        let mut proxy = broker.connect().await;
        let pop = |id, tags| [pop_fields(tags), vec![("clientId", id)]].concat();

        let mut joined = vec![grpc_consumer("a")];
        joined.extend(was_registered.then(|| grpc_consumer("b")));
        proxy.call(RequestCode::PROXIED_CLIENTS, &[], json!({"joined": joined}).to_string().as_bytes()).await;
        proxy.call(RequestCode::POP_MESSAGE, &pop("b", "b"), b"").await;
        proxy.call(RequestCode::PROXIED_CLIENTS, &[], br#"{"left":["b"],"disconnected":["b"]}"#).await;

        proxy.put("T", "b", "TAGS\u{1}b\u{2}").await;
        proxy.call(RequestCode::POP_MESSAGE, &pop("a", "a"), b"").await;
        let popped = proxy.call(RequestCode::POP_MESSAGE, &pop("b", "b"), b"").await;
        assert_eq!(bodies(&popped), ["b"], "registered: {was_registered}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_grpc_consumer_without_its_telemetry_stream_keeps_a_filter_that_the_others_change() {
    let dir = tempfile::tempdir().unwrap();
    let broker = with_tags(dir.path(), &[]).await;
    let mut proxy = broker.connect().await;
    let pop = |id, tags| [pop_fields(tags), vec![("clientId", id)]].concat();

    let joined = json!({"joined": [grpc_consumer("a")]}).to_string();
    proxy.call(RequestCode::PROXIED_CLIENTS, &[], joined.as_bytes()).await;
    proxy.call(RequestCode::POP_MESSAGE, &pop("a", "a"), b"").await;
    proxy.call(RequestCode::POP_MESSAGE, &pop("unregistered", "a"), b"").await;

    proxy.put("T", "a", "TAGS\u{1}a\u{2}").await;
    proxy.call(RequestCode::POP_MESSAGE, &pop("a", "new"), b"").await;
    let popped = proxy.call(RequestCode::POP_MESSAGE, &pop("unregistered", "a"), b"").await;
    assert_eq!(bodies(&popped), ["a"]);
}

/// `mqadmin` finds the brokers of a consumer group through the route of its retry topic.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_grpc_consumer_gets_a_retry_topic_on_a_master_that_gets_its_topic_later() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let mut proxy = broker.connect().await;
    let has_retry_topic = async |proxy: &mut Wire| {
        proxy.call(RequestCode::PROXIED_CLIENTS, &[], b"{}").await;
        let response = proxy.call(RequestCode::GET_TOPIC_CONFIG, &[("topic", "%RETRY%G")], b"").await;
        response.code == ResponseCode::SUCCESS
    };

    let joined = json!({"joined": [grpc_consumer("a")]}).to_string();
    proxy.call(RequestCode::PROXIED_CLIENTS, &[], joined.as_bytes()).await;
    assert!(!has_retry_topic(&mut proxy).await);

    proxy.create_topic("T", "1", "6").await;
    proxy.call(RequestCode::POP_MESSAGE, &[pop_fields("a"), vec![("clientId", "a")]].concat(), b"").await;
    assert!(has_retry_topic(&mut proxy).await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pull_consumer_that_commits_its_last_message_also_passes_those_that_it_does_not_select() {
    let dir = tempfile::tempdir().unwrap();
    let broker = with_tags(dir.path(), &["other", "paid", "other"]).await;
    let mut consumer =
        Consumer::join_as(&broker, "c", "paid", 1, json!({"consumeType": "CONSUME_ACTIVELY"})).await;
    let mut producer = broker.connect().await;
    let commit = async |offset| {
        let queue = [("consumerGroup", "G"), ("topic", "T"), ("queueId", "0")];
        let update = [&queue[..], &[("commitOffset", offset)]].concat();
        let mut wire = broker.connect().await;
        wire.oneway(RequestCode::UPDATE_CONSUMER_OFFSET, &update, b"").await;
        wire.call(RequestCode::QUERY_CONSUMER_OFFSET, &queue, b"").await.field("offset").to_owned()
    };

    assert_eq!(consumer.read("T", 0).await, got(&["paid"], 3));
    assert_eq!([commit("1").await, commit("2").await], ["1", "3"]);

    producer.put("T", "other", "TAGS\u{1}other\u{2}").await;
    assert_eq!(consumer.read("T", 3).await, got(&[], 4));
    assert_eq!(commit("2").await, "4");

    producer.put("T", "paid", "TAGS\u{1}paid\u{2}").await;
    assert_eq!(consumer.read("T", 4).await, got(&["paid"], 5));
    assert_eq!([commit("2").await, commit("5").await], ["4", "5"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_filter_that_a_proxy_of_0_3_has_cut_holds_nothing_back() {
    let dir = tempfile::tempdir().unwrap();
    let broker = with_tags(dir.path(), &["other", "a"]).await;
    let mut proxy = broker.connect().await;
    let filter = format!("TAGS IN ('a', '{}')", "x".repeat(600));
    let cut = json!({"topic": "T", "expressionType": "SQL92", "subString": filter[..512]});
    let client = json!({"connection": {"clientId": "c"}, "consumer": {"groupName": "G", "subscriptionDataSet": [cut]}});
    proxy.call(RequestCode::PROXIED_CLIENTS, &[], json!({"joined": [client]}).to_string().as_bytes()).await;

    let pop = with(pop_fields(&filter), "expType", "SQL92");
    assert_eq!(bodies(&proxy.call(RequestCode::POP_MESSAGE, &pop, b"").await), ["a"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_filter_that_cannot_mean_what_it_says_is_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let broker = with_tags(dir.path(), &["a b", "type=order"]).await;
    let mut wire = broker.connect().await;
    for (kind, expression, remedy) in [
        ("TAG", "amount > 100", "subscribe with an SQL92 selector"),
        ("TAG", "amount>100", "subscribe with an SQL92 selector"),
        ("TAG", "region LIKE 'E%'", "subscribe with an SQL92 selector"),
        ("TAG", "paid&&refunded", "separate tags with ||"),
        ("TAG", "paid or refunded", "separate tags with ||"),
        ("TAG", "paid | refunded", "separate tags with ||"),
        ("TAG", "paid|refunded", "separate tags with ||"),
        ("TAG", "paid || *", "must stand alone"),
        ("SQL92", "region LIKE 'E%'", "STARTSWITH"),
        ("SQL92", "amount + 1 > 100", "no arithmetic"),
    ] {
        let fields = [pull_fields("T", "0", expression, "0"), vec![("expressionType", kind)]].concat();
        let response = wire.call(RequestCode::PULL_MESSAGE, &fields, b"").await;
        assert_eq!(response.code, ResponseCode::SUBSCRIPTION_PARSE_FAILED, "{expression}");
        assert!(response.remark.contains(remedy), "{response:?}");
    }
    assert_eq!(
        bodies(&wire.pull("T", "0", "a b || type=order || new>paid", "0").await),
        ["a b", "type=order"]
    );

    wire.put("T", "large", "amount\u{1}150.50\u{2}").await;
    let fields = [pull_fields("T", "0", "amount > 100", "0"), vec![("expressionType", "SQL92")]].concat();
    assert_eq!(bodies(&wire.call(RequestCode::PULL_MESSAGE, &fields, b"").await), ["large"]);
}
