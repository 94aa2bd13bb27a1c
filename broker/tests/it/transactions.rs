//! Transactions as a producer and a consumer see them.

use broker::messaging::retention;
use daemon::metrics::Metrics;
use protocol::bodies::open_transactions::OpenTransactions;
use protocol::bodies::proxied::UnregisteredSenders;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::message;
use protocol::names::CHECK_MAX_TIME_TOPIC;
use protocol::properties;
use store::retention::RetentionPolicy;
use testkit::wait::asynchronous::until_within;

use crate::support::member::Member;
use crate::support::*;

pub const HALF: &str = "TRAN_MSG\u{1}true\u{2}PGROUP\u{1}P\u{2}UNIQ_KEY\u{1}u\u{2}";

/// The heartbeat of a producer.
pub const PRODUCER: &[u8] = br#"{"clientID":"c","producerDataSet":[{"groupName":"P"}],"consumerDataSet":[]}"#;

/// Commits or rolls back a half message.
async fn end(wire: &mut Wire, half: [&str; 2], resolution: &str) -> Response {
    let [offset, physical] = half;
    let fields = [
        ("producerGroup", "P"),
        ("tranStateTableOffset", offset),
        ("commitLogOffset", physical),
        ("commitOrRollback", resolution),
        ("msgId", "u"),
    ];
    wire.call(RequestCode::END_TRANSACTION, &fields, b"").await
}

/// Returns a half message's queue offset and physical offset from the send response.
fn half_offsets(sent: &Response) -> [String; 2] {
    assert_eq!(sent.code, ResponseCode::SUCCESS, "{sent:?}");
    let physical = i64::from_str_radix(&sent.field("msgId")[16..], 16).unwrap();
    [sent.field("queueOffset").to_owned(), physical.to_string()]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_message_is_there_when_its_transaction_is_committed_and_not_before() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    let fields = with(message_fields("T", "0", HALF), "f", "4");
    let first = half_offsets(&wire.call(RequestCode::SEND_MESSAGE_V2, &fields, b"paid").await);
    let second = half_offsets(&wire.put("T", "not paid", HALF).await);
    assert_eq!(wire.pull("T", "0", "*", "0").await.field("maxOffset"), "0");
    end(&mut wire, second.each_ref().map(String::as_str), "12").await;
    let ended = end(&mut wire, first.each_ref().map(String::as_str), "8").await;
    assert_eq!(ended.code, ResponseCode::SUCCESS, "{ended:?}");
    assert_eq!(wire.pull("T", "0", "*", "20000").await.messages(), [(0, "paid".to_owned())]);
    let flipped = end(&mut wire, first.each_ref().map(String::as_str), "12").await;
    assert_eq!(flipped.code, ResponseCode::SYSTEM_ERROR);
    assert_eq!(wire.pull("T", "0", "*", "0").await.field("maxOffset"), "1");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn silent_producer_gets_a_transaction_check() {
    let dir = tempfile::tempdir().unwrap();
    let fast_checks =
        [("transactionTimeOut", "1"), ("transactionCheckInterval", "50"), ("transactionCheckMax", "1000")];
    let broker = Running::start(dir.path(), &fast_checks).await;
    let mut wire = broker.connect().await;
    wire.call(RequestCode::HEART_BEAT, &[], PRODUCER).await;
    half_offsets(&wire.put("T", "paid", HALF).await);
    let check = wire.request(RequestCode::CHECK_TRANSACTION_STATE).await;
    let field =
        |name: &str| check.iter().find(|(key, _)| key == name).map_or("", |(_, value)| value.as_str());
    assert_eq!((field("transactionId"), field("msgId"), field("bname")), ("u", "u", "b"));
    end(&mut wire, [field("tranStateTableOffset"), field("commitLogOffset")], "8").await;
    assert_eq!(wire.pull("T", "0", "*", "20000").await.messages(), [(0, "paid".to_owned())]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_producer_that_does_not_know_is_checked_until_it_does() {
    let dir = tempfile::tempdir().unwrap();
    let fast_checks = [("transactionTimeOut", "1"), ("transactionCheckInterval", "10")];
    let broker = Running::start(dir.path(), &fast_checks).await;
    let (mut wire, mut producer) = (broker.connect().await, broker.connect().await);
    producer.call(RequestCode::HEART_BEAT, &[], PRODUCER).await;
    let half = half_offsets(&wire.put("T", "paid", HALF).await);
    for _ in 0..18 {
        producer.request(RequestCode::CHECK_TRANSACTION_STATE).await;
    }

    end(&mut wire, half.each_ref().map(String::as_str), "8").await;
    assert_eq!(wire.pull("T", "0", "*", "20000").await.messages(), [(0, "paid".to_owned())]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_open_transaction_outlives_its_segment_and_still_ends_by_its_first_offsets() {
    let dir = tempfile::tempdir().unwrap();
    let settings = [
        ("mappedFileSizeCommitLog", "80KiB"),
        ("maxMessageSize", "4KiB"),
        ("transactionCheckInterval", "10"),
    ];
    let member = Member::start(dir.path(), &settings).await;
    // As at a broker's start, which this fixture omits.
    member.broker.store.hold_from(0);
    member.broker.store.set_retention(RetentionPolicy { reserved_ms: 0, ..RetentionPolicy::default() });
    let mut wire = member.connect().await;
    let paid = half_offsets(&wire.put("T", "paid", HALF).await);
    let not_paid = half_offsets(&wire.put("T", "not paid", HALF).await);
    let before = open(&mut wire, &[("maxNum", "10")]).await.halves;

    // The second segment has the first copies.
    for segments in 1..=2 {
        for _ in 0..21 {
            wire.put("Filler", &"x".repeat(4000), "").await;
        }
        until_within("retention has deleted the segment", DEADLINE, async || {
            retention::update_hold(&member.broker);
            wire.call(RequestCode::DELETE_EXPIRED_COMMITLOG, &[], b"").await;
            member.broker.store.begin() >= segments * (80 << 10)
        })
        .await;
    }
    member.kill().await;

    let member = Member::start(dir.path(), &settings).await;
    let mut wire = member.connect().await;
    let after = open(&mut wire, &[("maxNum", "10")]).await.halves;
    let [times_before, times_after] =
        [before, after].map(|halves| Vec::from_iter(halves.iter().map(|half| half.stored_at)));
    assert_eq!(times_after, times_before);

    for (half, resolution) in [(not_paid, "12"), (paid, "8")] {
        let ended = end(&mut wire, half.each_ref().map(String::as_str), resolution).await;
        assert_eq!(ended.code, ResponseCode::SUCCESS, "{ended:?}");
    }
    assert_eq!(wire.pull("T", "0", "*", "20000").await.messages(), [(0, "paid".to_owned())]);
    assert_eq!(open(&mut wire, &[("maxNum", "10")]).await.halves, []);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn metrics_count_transaction_outcomes() {
    let dir = tempfile::tempdir().unwrap();
    let member = Member::start(dir.path(), &[]).await;
    let metrics = Metrics::new();
    broker::server::metrics::register(&metrics, &member.broker, &Default::default());
    let mut wire = member.connect().await;
    let mut halves = Vec::new();
    for body in ["paid", "not paid", "nobody knows"] {
        halves.push(half_offsets(&wire.put("T", body, HALF).await));
    }
    until("the halves are known", || member.broker.transactions.open() == 3).await;
    for (half, resolution) in halves.iter().zip(["8", "12"]) {
        end(&mut wire, half.each_ref().map(String::as_str), resolution).await;
    }
    let text = metrics.encode();
    for line in [
        "open_transactions 1.0\n",
        "transactions_committed_total 1.0\n",
        "transactions_rolled_back_total 1.0\n",
        "transactions_given_up_total 0.0\n",
        "oldest_transaction_seconds ",
    ] {
        assert!(text.contains(&format!("\ngantry_broker_{line}")), "{line} in {text}");
    }
    drop(metrics);
    member.stop().await;
}

pub async fn open(wire: &mut Wire, fields: &[(&str, &str)]) -> OpenTransactions {
    let response = wire.call(RequestCode::GET_OPEN_TRANSACTIONS, fields, b"").await;
    assert_eq!(response.code, ResponseCode::SUCCESS, "{response:?}");
    OpenTransactions::decode(&response.body).unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn admin_can_list_open_transactions_and_trigger_a_check() {
    let dir = tempfile::tempdir().unwrap();
    // Long enough that no periodic check runs during the test.
    let broker = Running::start(dir.path(), &[("transactionCheckInterval", "3600000")]).await;
    let (mut producer, mut wire) = (broker.connect().await, broker.connect().await);
    producer.call(RequestCode::HEART_BEAT, &[], PRODUCER).await;
    let sent = producer.put("T", "paid", HALF).await;
    let other = producer.put("T", "other", &HALF.replace("PGROUP\u{1}P", "PGROUP\u{1}Q")).await;
    let all = open(&mut wire, &[("maxNum", "10")]).await;
    assert_eq!(all.halves.len(), 2);
    let counted =
        |group: &str| (all.groups[group].open, all.groups[group].producers, all.groups[group].asked);
    assert_eq!((counted("P"), counted("Q"), all.check_max), ((1, 1, 0), (1, 0, 0), 0));
    let of_q = open(&mut wire, &[("maxNum", "10"), ("producerGroup", "Q")]).await;
    let half = &of_q.halves[0];
    assert_eq!((of_q.halves.len(), &*half.offset_msg_id), (1, other.field("msgId")));
    assert_eq!((&*half.topic, &*half.msg_id, half.asked), ("T", "u", 0));
    assert!(half.next_check >= half.stored_at, "{half:?}");
    assert_eq!(open(&mut wire, &[]).await.halves, [], "counted, not listed");

    let resume = [("msgId", sent.field("msgId")), ("topic", "T")];
    let resumed = wire.call(RequestCode::RESUME_CHECK_HALF_MESSAGE, &resume, b"").await;
    assert_eq!(resumed.code, ResponseCode::SUCCESS, "{resumed:?}");
    producer.request(RequestCode::CHECK_TRANSACTION_STATE).await;
    end(&mut producer, half_offsets(&sent).each_ref().map(String::as_str), "8").await;
    let over = wire.call(RequestCode::RESUME_CHECK_HALF_MESSAGE, &resume, b"").await;
    assert!(over.remark.ends_with("it is already resolved"), "{over:?}");
    let committed = wire.pull("T", "0", "*", "20000").await;
    let message::Decoded::Record(record) = message::decode(&committed.body, committed.body.len()) else {
        panic!()
    };
    assert_eq!(properties::get(record.properties, "TRANSACTION_CHECK_TIMES"), Some("1"));
    for (id, reason) in
        [(record.offset_msg_id(), "of topic T is no half message"), ("u".to_owned(), "is no offset id")]
    {
        let error_response = wire.call(RequestCode::RESUME_CHECK_HALF_MESSAGE, &[("msgId", &id)], b"").await;
        assert!(error_response.remark.contains(reason), "{error_response:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn discarded_transaction_can_be_resumed() {
    let dir = tempfile::tempdir().unwrap();
    let short_timeouts =
        [("transactionTimeOut", "1"), ("transactionCheckInterval", "10"), ("transactionCheckMax", "1")];
    let broker = Running::start(dir.path(), &short_timeouts).await;
    let mut wire = broker.connect().await;
    wire.call(RequestCode::HEART_BEAT, &[], PRODUCER).await;
    half_offsets(&wire.put("T", "paid", HALF).await);
    let discarded = with_deadline("it is given up", async {
        loop {
            let pulled = wire.pull(CHECK_MAX_TIME_TOPIC, "0", "*", "0").await;
            if pulled.code == ResponseCode::SUCCESS {
                return pulled;
            }
        }
    });
    let discarded = discarded.await;
    let message::Decoded::Record(record) = message::decode(&discarded.body, discarded.body.len()) else {
        panic!()
    };
    assert_eq!(properties::get(record.properties, "TRANSACTION_CHECK_TIMES"), Some("1"));
    let id = record.offset_msg_id();
    broker.stop().await;

    let broker = Running::start(dir.path(), &[]).await;
    let (mut wire, mut producer) = (broker.connect().await, broker.connect().await);
    producer.call(RequestCode::HEART_BEAT, &[], PRODUCER).await;
    let resumed = with_deadline("the broker knows what is open", async {
        loop {
            let response = wire.call(RequestCode::RESUME_CHECK_HALF_MESSAGE, &[("msgId", &id)], b"").await;
            if response.code != ResponseCode::SERVICE_NOT_AVAILABLE {
                return response;
            }
        }
    });
    assert_eq!(resumed.await.code, ResponseCode::SUCCESS);
    let check = producer.request(RequestCode::CHECK_TRANSACTION_STATE).await;
    let field =
        |name: &str| check.iter().find(|(key, _)| key == name).map_or("", |(_, value)| value.as_str());
    end(&mut producer, [field("tranStateTableOffset"), field("commitLogOffset")], "8").await;
    assert_eq!(wire.pull("T", "0", "*", "20000").await.messages(), [(0, "paid".to_owned())]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_administrator_ends_a_transaction_once() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    for (body, commit) in [("not paid", "false"), ("paid", "true")] {
        let sent = wire.put("T", body, HALF).await;
        let mut codes = Vec::new();
        for (id, commit) in [("another", "true"), ("u", commit), ("u", "true")] {
            let fields = [("msgId", sent.field("msgId")), ("transactionId", id), ("commit", commit)];
            codes.push(wire.call(RequestCode::DECIDE_TRANSACTION, &fields, b"").await.code);
        }
        assert_eq!(codes, [ResponseCode::SYSTEM_ERROR, ResponseCode::SUCCESS, ResponseCode::SYSTEM_ERROR]);
    }
    assert_eq!(wire.pull("T", "0", "*", "20000").await.messages(), [(0, "paid".to_owned())]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_administrator_cannot_commit_a_transaction_whose_topic_was_deleted() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    let sent = wire.put("T", "paid", HALF).await;
    wire.call(RequestCode::DELETE_TOPIC_IN_BROKER, &[("topic", "T")], b"").await;

    for (commit, code) in [("true", ResponseCode::TOPIC_NOT_EXIST), ("false", ResponseCode::SUCCESS)] {
        let fields = [("msgId", sent.field("msgId")), ("commit", commit)];
        assert_eq!(wire.call(RequestCode::DECIDE_TRANSACTION, &fields, b"").await.code, code);
    }
}

async fn end_by_id(wire: &mut Wire, topic: &str, id: &str) -> ResponseCode {
    let fields = [
        ("producerGroup", topic),
        ("tranStateTableOffset", "0"),
        ("commitLogOffset", "-1"),
        ("commitOrRollback", "8"),
        ("msgId", id),
    ];
    wire.call(RequestCode::END_TRANSACTION, &fields, b"").await.code
}

async fn unregistered_senders(wire: &mut Wire) -> String {
    let body = wire.call(RequestCode::PROXIED_CLIENTS, &[], b"{}").await.body;
    format!("{:?}", UnregisteredSenders::decode(&body).unwrap().by_topic)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transactions_of_grpc_clients_are_found_by_id_and_sender_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let half = |group: &str, id: &str| {
        format!(
            "TRAN_MSG\u{1}true\u{2}PGROUP\u{1}{group}\u{2}UNIQ_KEY\u{1}{id}\u{2}__TRANSACTION_SENDER\u{1}{id}-sender"
        )
    };
    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    for id in ["open", "early"] {
        assert_eq!(wire.put("T", id, &half("T", id)).await.field("endsById"), "true");
    }
    half_offsets(&wire.put("T", "foreign", &half("Other", "foreign")).await);
    assert_eq!(end_by_id(&mut wire, "T", "early").await, ResponseCode::SUCCESS);
    broker.stop().await;

    let fast_checks =
        [("transactionTimeOut", "1"), ("transactionCheckInterval", "200"), ("transactionCheckMax", "1000")];
    let broker = Running::start(dir.path(), &fast_checks).await;
    let (mut wire, mut proxy) = (broker.connect().await, broker.connect().await);
    for (topic, id) in [("T", "early"), ("T", "unknown"), ("Other", "open"), ("Other", "foreign")] {
        assert_eq!(end_by_id(&mut wire, topic, id).await, ResponseCode::TRANSACTION_FAILED, "{topic} {id}");
    }
    assert_eq!(unregistered_senders(&mut wire).await, r#"{"T": {"open-sender"}}"#);
    let joined = br#"{"joined":[{"connection":{"clientId":"open-sender"},"producerGroups":["T"]}]}"#;
    proxy.call(RequestCode::PROXIED_CLIENTS, &[], joined).await;
    assert_eq!(unregistered_senders(&mut wire).await, "{}");
    let check = proxy.request(RequestCode::CHECK_TRANSACTION_STATE).await;
    assert!(check.contains(&("msgId".into(), "open".into())), "{check:?}");
    assert_eq!(end_by_id(&mut wire, "T", "open").await, ResponseCode::SUCCESS);
    let pulled = wire.pull("T", "0", "*", "0").await;
    assert_eq!(pulled.messages(), [(0, "early".to_owned()), (1, "open".to_owned())]);
    assert!(!String::from_utf8_lossy(&pulled.body).contains("-sender"));
}

/// Connects a producer of group `P` that has committed a transaction to a topic.
async fn producer_of(broker: &Running, id: &str, topic: &str) -> Wire {
    let mut wire = broker.connect().await;
    let heartbeat = format!(r#"{{"clientID":"{id}","producerDataSet":[{{"groupName":"P"}}]}}"#);
    wire.call(RequestCode::HEART_BEAT, &[], heartbeat.as_bytes()).await;
    let half = half_offsets(
        &wire.put(topic, id, &format!("{HALF}CHECK_IMMUNITY_TIME_IN_SECONDS\u{1}60\u{2}")).await,
    );
    end(&mut wire, half.each_ref().map(String::as_str), "8").await;
    wire
}

/// Answers the next check that a producer gets.
async fn answer_check(wire: &mut Wire, resolution: &str) -> Response {
    let check = wire.request(RequestCode::CHECK_TRANSACTION_STATE).await;
    answer(wire, &check, resolution).await
}

async fn answer(wire: &mut Wire, check: &[(String, String)], resolution: &str) -> Response {
    let mut fields = Vec::from_iter(check.iter().map(|(key, value)| (key.as_str(), value.as_str())));
    fields.extend([
        ("producerGroup", "P"),
        ("commitOrRollback", resolution),
        ("fromTransactionCheck", "true"),
    ]);
    wire.call(RequestCode::END_TRANSACTION, &fields, b"").await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn checks_go_to_the_sender_although_another_application_shares_its_group() {
    let dir = tempfile::tempdir().unwrap();
    let broker =
        Running::start(dir.path(), &[("transactionTimeOut", "1"), ("transactionCheckInterval", "50")]).await;
    let mut mail = producer_of(&broker, "mail", "mail").await;
    let mut pay = producer_of(&broker, "pay", "pay").await;

    half_offsets(&pay.put("pay", "paid", HALF).await);
    for resolution in ["0", "0", "0", "8"] {
        answer_check(&mut pay, resolution).await;
    }
    mail.send(RequestCode::GET_MAX_OFFSET, &[("topic", "pay"), ("queueId", "0")], b"").await;
    assert!(
        matches!(mail.next().await, Some(Incoming::Response(max)) if max.field("offset") == "2"),
        "no check came first"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_application_cannot_roll_back_the_transaction_of_a_sender_that_has_crashed() {
    let dir = tempfile::tempdir().unwrap();
    let broker =
        Running::start(dir.path(), &[("transactionTimeOut", "1"), ("transactionCheckInterval", "200")]).await;
    let mut mail = producer_of(&broker, "mail", "mail").await;
    half_offsets(&broker.connect().await.put("pay", "paid", HALF).await);

    let rejected = answer_check(&mut mail, "12").await;
    assert!(rejected.remark.contains("give each its own"), "{rejected:?}");

    let mut restarted = broker.connect().await;
    restarted.call(RequestCode::HEART_BEAT, &[], PRODUCER).await;
    answer_check(&mut restarted, "8").await;
    assert_eq!(restarted.pull("pay", "0", "*", "20000").await.messages(), [(0, "paid".to_owned())]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_topic_in_common_does_not_let_an_application_roll_back() {
    let dir = tempfile::tempdir().unwrap();
    let broker =
        Running::start(dir.path(), &[("transactionTimeOut", "1"), ("transactionCheckInterval", "200")]).await;
    let mut mail = producer_of(&broker, "mail", "audit").await;
    let mut pay = producer_of(&broker, "pay", "audit").await;
    half_offsets(&pay.put("pay", "paid", HALF).await);
    drop(pay);

    let rejected = answer_check(&mut mail, "12").await;
    assert!(rejected.remark.contains("give each its own"), "{rejected:?}");
}

/// Java and Go answer at the IP address from which the check came. If the route has a host name, that opens a connection.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rollback_on_a_second_connection_counts_if_only_the_sender_can_have_sent_it() {
    let dir = tempfile::tempdir().unwrap();
    let broker =
        Running::start(dir.path(), &[("transactionTimeOut", "1"), ("transactionCheckInterval", "600000")])
            .await;
    let mut pay = producer_of(&broker, "pay", "pay").await;
    half_offsets(&pay.put("pay", "unpaid", HALF).await);

    let check = pay.request(RequestCode::CHECK_TRANSACTION_STATE).await;
    assert_eq!(answer(&mut broker.connect().await, &check, "12").await.code, ResponseCode::SUCCESS);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_late_rollback_of_another_application_does_not_count_as_the_senders() {
    check_late_rollback(false).await;
    check_late_rollback(true).await;
}

async fn check_late_rollback(on_second_connection: bool) {
    let dir = tempfile::tempdir().unwrap();
    let broker =
        Running::start(dir.path(), &[("transactionTimeOut", "1"), ("transactionCheckInterval", "200")]).await;
    let mut mail = producer_of(&broker, "mail", "mail").await;
    half_offsets(&broker.connect().await.put("pay", "paid", HALF).await);
    let early_check = mail.request(RequestCode::CHECK_TRANSACTION_STATE).await;

    let mut restarted = producer_of(&broker, "pay", "pay").await;
    answer_check(&mut restarted, "0").await;
    restarted.request(RequestCode::CHECK_TRANSACTION_STATE).await;

    if on_second_connection {
        mail = broker.connect().await;
    }
    let rejected = answer(&mut mail, &early_check, "12").await;
    assert!(rejected.remark.contains("give each its own"), "{rejected:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rollback_counts_only_from_a_connection_that_has_sent_to_the_topic() {
    let dir = tempfile::tempdir().unwrap();
    let broker =
        Running::start(dir.path(), &[("transactionTimeOut", "1"), ("transactionCheckInterval", "200")]).await;
    let of_process =
        "TRAN_MSG\u{1}true\u{2}PGROUP\u{1}P\u{2}UNIQ_KEY\u{1}0A000001000718B4AAC20000000A0001\u{2}";
    half_offsets(&broker.connect().await.put("pay", "paid", of_process).await);

    // A producer elsewhere, and then one in the sender's process.
    let mut idle = broker.connect().await;
    for client in ["10.0.0.2@8#1", "10.0.0.1@7#2"] {
        let heartbeat = format!(r#"{{"clientID":"{client}","producerDataSet":[{{"groupName":"P"}}]}}"#);
        idle = broker.connect().await;
        idle.call(RequestCode::HEART_BEAT, &[], heartbeat.as_bytes()).await;

        let rejected = answer_check(&mut idle, "12").await;
        assert!(rejected.remark.contains("has sent no transaction"), "{client}: {rejected:?}");
    }

    half_offsets(
        &idle.put("pay", "next", &format!("{HALF}CHECK_IMMUNITY_TIME_IN_SECONDS\u{1}600\u{2}")).await,
    );
    let counts = async { while answer_check(&mut idle, "12").await.code != ResponseCode::SUCCESS {} };
    with_deadline("the rollback counts", counts).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_first_producer_at_a_new_master_cannot_roll_back_the_transactions_of_others() {
    let dir = tempfile::tempdir().unwrap();
    let settings = [("transactionTimeOut", "1"), ("transactionCheckInterval", "600000")];
    let broker = Running::start(dir.path(), &settings).await;
    half_offsets(&broker.connect().await.put("pay", "paid", HALF).await);
    broker.stop().await;

    let broker = Running::start(dir.path(), &settings).await;
    let mut first = broker.connect().await;
    first.call(RequestCode::HEART_BEAT, &[], PRODUCER).await;
    let rejected = answer_check(&mut first, "12").await;
    assert!(rejected.remark.contains("another check follows"), "{rejected:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_first_check_does_not_wait_for_the_interval() {
    let dir = tempfile::tempdir().unwrap();
    let broker =
        Running::start(dir.path(), &[("transactionTimeOut", "1"), ("transactionCheckInterval", "600000")])
            .await;
    let mut wire = producer_of(&broker, "c", "T").await;
    half_offsets(&wire.put("T", "paid", HALF).await);
    assert_eq!(answer_check(&mut wire, "8").await.code, ResponseCode::SUCCESS);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_delayed_transactional_message_comes_at_the_later_of_its_commit_and_its_time() {
    let dir = tempfile::tempdir().unwrap();
    let settings = [("messageDelayLevel", "1h")];
    let broker = Running::start(dir.path(), &settings).await;
    let mut wire = broker.connect().await;
    let due_ms = broker::base::clock::now_ms() + 1500;
    let soon = format!("TIMER_DELIVER_MS\u{1}{due_ms}");
    for (body, delay, resolution) in [
        ("soon", soon.as_str(), "8"),
        ("rolled back", &soon, "12"),
        ("in an hour", "TIMER_DELAY_SEC\u{1}3600", "8"),
        ("by level", "DELAY\u{1}1", "8"),
    ] {
        let half = half_offsets(&wire.put("T", body, &format!("{HALF}{delay}\u{2}")).await);
        assert_eq!(
            end(&mut wire, half.each_ref().map(String::as_str), resolution).await.code,
            ResponseCode::SUCCESS
        );
    }
    let late = half_offsets(&wire.put("T", "committed late", &format!("{HALF}{soon}\u{2}")).await);
    let too_long = wire.put("T", "x", &format!("{HALF}TIMER_DELAY_SEC\u{1}999999999999\u{2}")).await;
    assert_eq!(too_long.code, ResponseCode::MESSAGE_ILLEGAL);

    broker.stop().await;
    let broker = Running::start(dir.path(), &settings).await;
    let mut wire = broker.connect().await;
    assert_eq!(wire.pull("T", "0", "*", "20000").await.messages(), [(0, "soon".to_owned())]);
    assert!(broker::base::clock::now_ms() >= due_ms);
    assert_eq!(open(&mut wire, &[("maxNum", "10")]).await.halves.len(), 1);

    end(&mut wire, late.each_ref().map(String::as_str), "8").await;
    assert_eq!(wire.pull("T", "1", "*", "20000").await.messages(), [(1, "committed late".to_owned())]);
}
