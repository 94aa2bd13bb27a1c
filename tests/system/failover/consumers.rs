//! Tests a push consumer that reaches a slave on a connection without a heartbeat, as it does after a failover.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use serde_json::json;
use testkit::wait::until;
use tests::connection::Connection;
use tests::group::{Group, Setup};
use tests::relay::Relay;
use tests::server::Server;

const MESSAGE: [(&str, &str); 8] = [
    ("producerGroup", "P"),
    ("topic", "T"),
    ("defaultTopic", "TBW102"),
    ("defaultTopicQueueNums", "1"),
    ("queueId", "0"),
    ("sysFlag", "0"),
    ("bornTimestamp", "1"),
    ("flag", "0"),
];

#[test]
fn a_consumer_behind_a_slave_gets_no_error_when_the_master_freezes() {
    let group = Group::start(&Setup::default());
    let master = group.wait_healthy();
    let slaves = [group.next(master), group.next(group.next(master))];
    let mut consumers = slaves.map(|slave| Connection::connect(&group.broker(slave).addr()).unwrap());
    create_topic_and_group(&mut consumers[0]);

    // The master asks for the subscription through the slave, and then suspends the pull.
    for consumer in &mut consumers {
        send_pull(consumer);
        let request = consumer.serve_with(ResponseCode::SUCCESS, &running_info()).unwrap();
        assert_eq!(request.code.0, RequestCode::GET_CONSUMER_RUNNING_INFO.0);
    }

    group.broker(master).suspend();
    for consumer in &mut consumers {
        let response = consumer.receive().unwrap().1;
        assert_eq!(response.code, ResponseCode::PULL_NOT_FOUND, "{}", response.remark);
        assert_eq!(response.number("nextBeginOffset"), 0);
    }

    // One of the slaves is now the master, and the other forwards to it.
    let mut producer = Connection::connect(&group.broker(group.wait_for_successor(master)).addr()).unwrap();
    until("a send to succeed", || {
        producer.call(RequestCode::SEND_MESSAGE, &Fields(&MESSAGE), b"m").unwrap().code
            == ResponseCode::SUCCESS
    });
    for consumer in &mut consumers {
        send_pull(consumer);
        consumer.serve_with(ResponseCode::SUCCESS, &running_info()).unwrap();
        let response = consumer.receive().unwrap().1;
        assert_eq!(response.code, ResponseCode::SUCCESS, "{}", response.remark);
    }
    group.broker(master).resume();
}

/// After an error, Java 4.x would start at the end of the queue.
#[test]
fn an_offset_query_that_was_forwarded_to_a_frozen_master_gets_the_committed_offset() {
    query_offset_while_the_master_is_lost(false);
}

#[test]
fn an_offset_query_that_was_forwarded_to_a_master_that_crashes_gets_the_committed_offset() {
    query_offset_while_the_master_is_lost(true);
}

fn query_offset_while_the_master_is_lost(is_killed: bool) {
    let group = Group::start(&Setup::default());
    let master = group.wait_healthy();
    let mut consumer = Connection::connect(&group.broker(group.next(master)).addr()).unwrap();
    create_topic_and_group(&mut consumer);
    for _ in 0..3 {
        call(&mut consumer, RequestCode::SEND_MESSAGE, &MESSAGE, b"m");
    }
    let commit = [("consumerGroup", "G"), ("topic", "T"), ("queueId", "0"), ("commitOffset", "1")];
    call(&mut consumer, RequestCode::UPDATE_CONSUMER_OFFSET, &commit, b"");
    group.assert_logs_identical();

    group.broker(master).suspend();
    consumer.send(RequestCode::QUERY_CONSUMER_OFFSET, &Fields(&commit[..3]), b"").unwrap();
    if is_killed {
        // The slave serves this request itself, after it has read the query.
        consumer.send(RequestCode::GET_BROKER_CONFIG, &Fields(&[]), b"").unwrap();
        consumer.receive().unwrap();
        group.broker(master).kill();
    }

    let response = consumer.receive().unwrap().1;
    assert_eq!(response.code, ResponseCode::SUCCESS, "{}", response.remark);
    assert_eq!(response.number("offset"), 1);
    if !is_killed {
        group.broker(master).resume();
    }
}

/// After QUERY_NOT_FOUND, a consumer would start at the end of the queue.
#[test]
fn a_slave_that_is_behind_does_not_report_a_committed_offset_as_missing() {
    let group = Group::start(&Setup::default());
    let master = group.wait_healthy();
    let slave = group.broker(group.next(master));
    assert!(slave.stop());

    let mut consumer = Connection::connect(&group.broker(master).addr()).unwrap();
    create_topic_and_group(&mut consumer);
    for _ in 0..3 {
        call(&mut consumer, RequestCode::SEND_MESSAGE, &MESSAGE, b"m");
    }
    let commit = [("consumerGroup", "G"), ("topic", "T"), ("queueId", "0"), ("commitOffset", "1")];
    call(&mut consumer, RequestCode::UPDATE_CONSUMER_OFFSET, &commit, b"");

    group.brokers().for_each(Server::kill);
    slave.start();
    let assert_rejected = || {
        let mut consumer = until("the slave to listen", || Connection::connect(&slave.addr()).ok());
        let response = consumer.call(RequestCode::QUERY_CONSUMER_OFFSET, &Fields(&commit[..3]), b"").unwrap();
        assert_eq!(response.code, ResponseCode::SERVICE_NOT_AVAILABLE, "{}", response.remark);
    };

    // The master's relay accepts the connection, so the query is forwarded and then lost.
    assert_rejected();
    // Now the query times out without being forwarded.
    group.members.iter().flat_map(|member| &member.from_members).for_each(Relay::cut);
    assert_rejected();
}

#[test]
fn a_slave_that_stops_leaves_no_forwarded_pull_without_a_response() {
    let group = Group::start(&Setup::default());
    let slave = group.broker(group.next(group.wait_healthy()));
    let mut consumer = Connection::connect(&slave.addr()).unwrap();
    create_topic_and_group(&mut consumer);
    send_pull(&mut consumer);
    consumer.serve_with(ResponseCode::SUCCESS, &running_info()).unwrap();

    assert!(slave.stop());
    let response = consumer.receive().unwrap().1;
    assert_eq!(response.code, ResponseCode::PULL_NOT_FOUND, "{}", response.remark);
    assert_eq!(response.number("nextBeginOffset"), 0);
}

fn create_topic_and_group(connection: &mut Connection) {
    let topic = [
        ("topic", "T"),
        ("defaultTopic", "TBW102"),
        ("readQueueNums", "1"),
        ("writeQueueNums", "1"),
        ("perm", "6"),
        ("topicFilterType", "SINGLE_TAG"),
        ("order", "false"),
    ];
    let subscription_group = br#"{"groupName":"G"}"#;
    call(connection, RequestCode::UPDATE_AND_CREATE_TOPIC, &topic, b"");
    call(connection, RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, &[], subscription_group);
}

fn running_info() -> Vec<u8> {
    json!({ "subscriptionSet": [{ "topic": "T", "subString": "*", "subVersion": 1 }] })
        .to_string()
        .into_bytes()
}

/// Sends a long poll without a subscription.
fn send_pull(consumer: &mut Connection) {
    let fields = [
        ("consumerGroup", "G"),
        ("topic", "T"),
        ("queueId", "0"),
        ("queueOffset", "0"),
        ("maxMsgNums", "32"),
        ("sysFlag", "2"),
        ("commitOffset", "0"),
        ("suspendTimeoutMillis", "600000"),
        ("subVersion", "1"),
    ];
    consumer.send(RequestCode::PULL_MESSAGE, &Fields(&fields), b"").unwrap();
}

fn call(connection: &mut Connection, code: RequestCode, fields: &[(&str, &str)], body: &[u8]) {
    until(&format!("{code:?} to succeed"), || {
        connection.call(code, &Fields(fields), body).unwrap().code == ResponseCode::SUCCESS
    });
}
