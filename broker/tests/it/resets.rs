//! Tests consumer offset resets as the official tools request them: with and without running consumers, across a
//! restart, and on slaves.

use std::collections::BTreeMap;

use protocol::bodies::reset_offset::ResetOffset;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::message;

use crate::support::member::Member;
use crate::support::*;

/// Resets the offsets of group `G` in topic `T`.
async fn reset(wire: &mut Wire, more: &[(&str, &str)]) -> Response {
    let defaults = [("group", "G"), ("topic", "T"), ("isForce", "true")];
    // Drops the defaults that `more` overrides.
    let defaults = defaults.iter().filter(|(key, _)| more.iter().all(|(other, _)| other != key));
    let fields: Vec<_> = defaults.chain(more).copied().collect();
    wire.call(RequestCode::INVOKE_BROKER_TO_RESET_OFFSET, &fields, b"").await
}

/// Returns the new offset of each queue from a reset response.
fn queues(response: &Response) -> BTreeMap<i32, i64> {
    assert_eq!(response.code, ResponseCode::SUCCESS, "{response:?}");
    let table = ResetOffset::decode(&response.body).unwrap().offset_table;
    table.into_iter().map(|(queue, offset)| (queue.queue_id, offset)).collect()
}

async fn commit(wire: &mut Wire, offset: &str) {
    let fields = [("consumerGroup", "G"), ("topic", "T"), ("queueId", "0"), ("commitOffset", offset)];
    let response = wire.call(RequestCode::UPDATE_CONSUMER_OFFSET, &fields, b"").await;
    assert_eq!(response.code, ResponseCode::SUCCESS, "{response:?}");
}

async fn committed(wire: &mut Wire, group: &str, queue: &str) -> String {
    let fields =
        [("consumerGroup", group), ("topic", "T"), ("queueId", queue), ("setZeroIfNotFound", "false")];
    wire.call(RequestCode::QUERY_CONSUMER_OFFSET, &fields, b"").await.field("offset").to_owned()
}

/// Creates topic `T` with messages in queue 0, and group `G` that has consumed them.
async fn read_topic(wire: &mut Wire, queues: &str, messages: usize) {
    wire.create_topic("T", queues, "6").await;
    for number in 0..messages {
        wire.put("T", &number.to_string(), "").await;
    }
    assert_eq!(wire.pull("T", "0", "*", "0").await.messages().len(), messages);
    commit(wire, &messages.to_string()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn running_consumer_resumes_at_the_reset_offset_and_does_not_undo_it() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let (mut consumer, mut tool) = (broker.connect().await, broker.connect().await);
    read_topic(&mut consumer, "1", 10).await;
    // A consumer that is caught up has a suspended pull.
    let suspended =
        consumer.send(RequestCode::PULL_MESSAGE, &pull_fields("T", "10", "*", "60000"), b"").await;
    let one = [("queueId", "0"), ("offset", "4"), ("timestamp", "0")];
    assert_eq!(queues(&reset(&mut tool, &one).await), BTreeMap::from([(0, 4)]));
    let outcome = consumer.response().await;
    assert_eq!(
        (outcome.opaque, outcome.code, outcome.field("nextBeginOffset")),
        (suspended, ResponseCode::PULL_OFFSET_MOVED, "4")
    );
    // Clients before 5.0 keep committing their old offset for 10 s.
    commit(&mut consumer, "10").await;
    assert_eq!(committed(&mut tool, "G", "0").await, "4");
    commit(&mut consumer, "4").await;
    let again = consumer.pull("T", "4", "*", "0").await.messages();
    assert_eq!((again.len(), again[0].0), (6, 4));
    commit(&mut consumer, "5").await;
    assert_eq!(committed(&mut tool, "G", "0").await, "5");
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_group_is_reset_to_a_time_to_the_beginning_and_to_the_end() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    read_topic(&mut wire, "2", 3).await;
    let stored = wire.pull("T", "2", "*", "0").await;
    let message::Decoded::Record(last) = message::decode(&stored.body, stored.body.len()) else { panic!() };
    let later = (last.store_timestamp + 1).to_string();
    until("a millisecond is over", || broker::base::clock::now_ms() > last.store_timestamp).await;
    wire.put("T", "later", "").await;
    for (timestamp, offset) in [("0", 0), (later.as_str(), 3), ("-1", 4)] {
        let response = reset(&mut wire, &[("timestamp", timestamp)]).await;
        assert_eq!(queues(&response), BTreeMap::from([(0, offset), (1, 0)]), "{timestamp}");
        assert_eq!(committed(&mut wire, "G", "0").await, offset.to_string());
    }
    broker.stop().await;
    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    assert_eq!(committed(&mut wire, "G", "0").await, "4", "a restart keeps it");
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_resets_are_rejected_with_java_codes_and_change_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    read_topic(&mut wire, "1", 3).await;
    for (fields, code, reason) in [
        (vec![("topic", "U")], ResponseCode::TOPIC_NOT_EXIST, "Topic U does not exist"),
        (vec![("group", "H")], ResponseCode::SUBSCRIPTION_GROUP_NOT_EXIST, "Group H does not exist"),
        (
            vec![("queueId", "0"), ("offset", "5")],
            ResponseCode::SYSTEM_ERROR,
            "Target offset 5 not in consume queue range [0-3]",
        ),
        (
            vec![("queueId", "1")],
            ResponseCode::INVALID_PARAMETER,
            "queueId 1 is out of range for topic T, which has 1 queues",
        ),
    ] {
        let rejected = reset(&mut wire, &[fields, vec![("timestamp", "0")]].concat()).await;
        assert_eq!((rejected.code, &*rejected.remark), (code, reason));
    }
    assert_eq!(committed(&mut wire, "G", "0").await, "3");
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_group_gets_the_offsets_of_another_one() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    read_topic(&mut wire, "2", 3).await;
    for fields in [vec![("destGroup", "H"), ("topic", "T")], vec![("destGroup", "I")]] {
        let fields = [fields, vec![("srcGroup", "G"), ("offline", "true")]].concat();
        let response = wire.call(RequestCode::CLONE_GROUP_OFFSET, &fields, b"").await;
        assert_eq!(response.code, ResponseCode::SUCCESS, "{response:?}");
        assert_eq!(committed(&mut wire, fields[0].1, "0").await, "3");
        assert_eq!(committed(&mut wire, fields[0].1, "1").await, "", "the other has none there either");
    }
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slaves_apply_a_reset_and_redirect_consumers_to_a_live_master() {
    let (m, s) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let master = Member::start(m.path(), &[]).await;
    let slave = Member::start_slave(s.path(), &[], &master).await;
    slave.link_until("connected", |m| m.link().state().connected).await;
    let mut tool = master.connect().await;
    read_topic(&mut tool, "1", 10).await;
    slave.wait_caught_up(&master).await;
    // The consumer reads old messages, for which masters redirect to slaves.
    let mut consumer = slave.connect().await;
    assert_eq!(consumer.pull("T", "7", "*", "0").await.messages().len(), 3);
    let one = [("queueId", "0"), ("offset", "2"), ("timestamp", "0")];
    assert_eq!(queues(&reset(&mut tool, &one).await), BTreeMap::from([(0, 2)]));
    slave.wait_caught_up(&master).await;
    assert_eq!(slave.broker.offsets.get("G", "T", 0), Some(2));
    let rejected = reset(&mut consumer, &one).await;
    assert_eq!(rejected.remark, "Can not reset offset in slave broker");
    let sent = consumer.pull("T", "8", "*", "0").await;
    let outcome = |response: &Response| {
        (
            response.code,
            response.field("nextBeginOffset").to_owned(),
            response.field("suggestWhichBrokerId").to_owned(),
        )
    };
    let expected = |code, next: &str, to: &str| (code, next.to_owned(), to.to_owned());
    assert_eq!(outcome(&sent), expected(ResponseCode::PULL_RETRY_IMMEDIATELY, "8", "0"));
    let moved = tool.pull("T", "8", "*", "0").await;
    assert_eq!(outcome(&moved), expected(ResponseCode::PULL_OFFSET_MOVED, "2", "0"));
    // Without a master, the slave returns the reset offset itself until the group has moved past it.
    master.kill().await;
    slave.link_until("the master is gone", |m| !m.link().master_is_alive()).await;
    let moved = consumer.pull("T", "8", "*", "0").await;
    assert_eq!((moved.code, moved.field("nextBeginOffset")), (ResponseCode::PULL_OFFSET_MOVED, "2"));
    assert_eq!(consumer.pull("T", "2", "*", "0").await.messages().len(), 8);
    commit(&mut consumer, "3").await;
    assert_eq!(slave.broker.offsets.get("G", "T", 0), Some(3));
    slave.stop().await;
}
