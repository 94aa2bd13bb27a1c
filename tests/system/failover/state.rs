//! Tests that state other than messages survives a failover: topics, consumer groups, offsets, locks, delayed messages
//! and open transactions.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::{Decoded, decode};
use protocol::requests::Fields;
use serde_json::{Value, json};
use testkit::campaign::size;
use testkit::wait::until;
use tests::connection::{Connection, Response};
use tests::group::{Group, NAME, Setup};
use tests::ledger::{self, Ledger};
use tests::pending_messages::{self, PendingMessages, StopOnDrop};
use tests::relay::Relay;
use tests::replica::assert_identical;

use crate::failover::TOPIC;
use crate::failover::fault::switch_over;

#[test]
fn acknowledged_topic_group_and_offset_changes_survive_failover() {
    let group = Group::start(&Setup::default());
    let rounds = size(3, 200);
    for round in 0..rounds {
        let master = group.wait_healthy();
        // Every other round goes through a member that forwards the requests.
        let addr = group.broker(if round % 2 == 0 { master } else { group.next(master) }).addr();
        let (name, offset) = (format!("Made{round}"), (round + 1).to_string());
        succeed(&addr, |talk| ledger::send(talk, TOPIC, 0, round as u64, 100));
        succeed(&addr, |talk| ledger::pull(talk, "Reading", TOPIC, 0, 0, 0));
        let topic = [
            ("topic", &*name),
            ("defaultTopic", protocol::names::AUTO_CREATE_TOPIC),
            ("readQueueNums", "3"),
            ("writeQueueNums", "3"),
            ("perm", "6"),
            ("topicFilterType", "SINGLE_TAG"),
        ];
        let commit =
            [("consumerGroup", "Reading"), ("topic", TOPIC), ("queueId", "0"), ("commitOffset", &offset)];
        let subscription = json!({ "groupName": name, "retryMaxTimes": 7 }).to_string();
        let mut changes = [
            (RequestCode::UPDATE_AND_CREATE_TOPIC, &topic[..], ""),
            (RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, &[], &subscription),
            (RequestCode::UPDATE_CONSUMER_OFFSET, &commit, ""),
        ];
        // Rotates which change is the last before the kill.
        changes.rotate_left(round % 3);
        for (code, fields, body) in changes {
            succeed(&addr, |talk| talk.call(code, &Fields(fields), body.as_bytes()));
        }
        group.broker(master).kill();
        let successor = group.broker(group.wait_for_successor(master)).addr();
        let request = |code, fields| succeed(&successor, |talk| talk.call(code, &Fields(fields), b""));
        let table = |code| serde_json::from_slice::<Value>(&request(code, &[]).body).expect("JSON");
        let topics = table(RequestCode::GET_ALL_TOPIC_CONFIG);
        let groups = table(RequestCode::GET_ALL_SUBSCRIPTIONGROUP_CONFIG);
        for name in (0..=round).map(|made| format!("Made{made}")) {
            assert_eq!(
                topics["topicConfigTable"][&name]["readQueueNums"], 3,
                "topic {name} in round {round}"
            );
            assert_eq!(
                groups["subscriptionGroupTable"][&name]["retryMaxTimes"], 7,
                "group {name} in round {round}"
            );
        }
        assert_eq!(request(RequestCode::QUERY_CONSUMER_OFFSET, &commit[..3]).field("offset"), offset);
        group.broker(master).start();
    }
    group.wait_healthy();
    println!("{rounds} kills; {} bytes identical", assert_identical(&group.replicas()));
}

#[test]
fn a_forwarded_send_names_its_client_and_a_queue_lock_outlives_its_master() {
    let group = Group::start(&Setup::default());
    let slave = group.broker(group.next(group.wait_healthy())).addr();
    let mut client = Connection::connect(&slave).expect("the slave serves");
    let sent = until("a send to be acknowledged", || {
        ledger::send(&mut client, TOPIC, 0, 0, 100)
            .ok()
            .filter(|response| response.code == ResponseCode::SUCCESS)
    });
    let pulled =
        succeed(&slave, |talk| ledger::pull(talk, "Orderly", TOPIC, 0, sent.number("queueOffset"), 0)).body;
    let Decoded::Record(record) = decode(&pulled, pulled.len()) else { panic!("no record: {pulled:?}") };
    assert_eq!(Some(record.born_host), client.local_addr().ok());

    let gets_lock = |addr: &str, client: &str| {
        let queue = json!({ "brokerName": NAME, "topic": TOPIC, "queueId": 0 });
        let body = json!({ "clientId": client, "consumerGroup": "Orderly", "mqSet": [queue] }).to_string();
        let response =
            succeed(addr, |talk| talk.call(RequestCode::LOCK_BATCH_MQ, &Fields(&[]), body.as_bytes()));
        serde_json::from_slice::<Value>(&response.body).expect("JSON")["lockOKMQSet"] == json!([queue])
    };
    let master = group.wait_healthy();
    assert!(gets_lock(&slave, "first"));
    group.broker(master).kill();
    let successor = group.broker(group.wait_for_successor(master)).addr();
    assert_eq!(["second", "first"].map(|client| gets_lock(&successor, client)), [false, true]);
}

#[test]
fn a_topic_that_only_an_isolated_master_deleted_is_back_when_it_rejoins() {
    let (group, ledger) = (Group::start(&Setup::default()), Ledger::with_failover());
    let mut talk = Connection::connect(&group.broker(0).addr()).expect("a member serves");
    let mut send_until = |count: usize| {
        until("sends to be acknowledged", || {
            ledger.send(&mut talk, TOPIC, 0, 100).ok().filter(|_| ledger.acknowledged() >= count)
        })
    };
    send_until(10);
    let master = group.wait_healthy();
    let mut admin = Connection::connect(&group.broker(master).addr()).expect("the master serves");
    group.members[master].links().for_each(Relay::stall_both);
    let response = admin.call(RequestCode::DELETE_TOPIC_IN_BROKER, &Fields(&[("topic", TOPIC)]), b"");
    assert!(
        !response.is_ok_and(|response| response.code == ResponseCode::SUCCESS),
        "answered without a copy"
    );
    group.wait_for_successor(master);
    group.members[master].heal();
    group.wait_healthy();
    switch_over(&group, master);
    send_until(20);
    for broker in group.brokers() {
        until(&format!("{} to have everything", broker.name), || {
            let broken = ledger.judge(&broker.addr(), TOPIC, 1).violations;
            if broken.is_empty() { Ok(()) } else { Err(format!("{broken:#?}")) }
        });
    }
    assert_identical(&group.replicas());
}

#[test]
fn delayed_messages_retries_and_transactions_are_delivered_once_across_failovers() {
    let group = Group::start(&Setup { config: pending_messages::CONFIG, ..Setup::default() });
    // The senders use one address, which is in turn a master, down, and a slave.
    let (waiting, addr) = (PendingMessages::default(), group.broker(0).addr());
    let stops = [AtomicBool::new(false), AtomicBool::new(false)];
    let [stop_sending, stop_answering] = &stops;
    let rounds = 2 * size(1, 5);
    std::thread::scope(|scope| {
        let _stop = stops.each_ref().map(StopOnDrop);
        let sending = scope.spawn(|| waiting.keep_sending(&addr, stop_sending));
        for addr in group.brokers().map(|broker| broker.addr()) {
            scope.spawn(move || pending_messages::serve_transaction_checks(&addr, stop_answering));
        }
        for round in 0..rounds {
            // Longer than the shortest delay, so that messages fall due at any moment.
            let (due, enough) = (Instant::now() + Duration::from_millis(1_200), waiting.acknowledged() + 30);
            until("messages between two failovers", || {
                (waiting.acknowledged() >= enough && Instant::now() >= due).then_some(())
            });
            let master = group.wait_healthy();
            if round % 2 == 0 {
                group.broker(master).kill();
                group.wait_for_successor(master);
                group.broker(master).start();
            } else {
                switch_over(&group, group.next(master));
            }
        }
        stop_sending.store(true, Ordering::Relaxed);
        sending.join().expect("senders live through failovers");
        group.wait_healthy();
        for broker in group.brokers() {
            let judge = || waiting.verify(&broker.addr()).map_err(|e| e.to_string());
            assert_eq!(until("all scheduled messages to be delivered", judge), [""; 0], "{}", broker.name);
        }
        // Producers wait for transaction checks until their connections close.
        println!("{} bytes identical", assert_identical(&group.replicas()));
        group.brokers().for_each(|broker| broker.kill());
    });
    println!("{rounds} failovers, {} messages acknowledged in each way", waiting.acknowledged());
}

#[test]
fn producer_connected_through_a_slave_receives_transaction_checks() {
    let group = Group::start(&Setup { members: 2, config: pending_messages::CONFIG, ..Setup::default() });
    let old = group.wait_healthy();
    let mut producer = Connection::connect(&group.broker(old).addr()).expect("the master serves");
    producer.call(RequestCode::HEART_BEAT, &Fields(&[]), pending_messages::HEARTBEAT).expect("a response");
    switch_over(&group, group.next(old));
    let master = group.broker(group.wait_healthy()).addr();
    pending_messages::commit_on_check(&mut producer, &master, 2);

    let fields = [("clientID", "p"), ("producerGroup", "Paying")];
    producer.call(RequestCode::UNREGISTER_CLIENT, &Fields(&fields), b"").expect("a response");
    let mut admin = Connection::connect(&master).expect("the master serves");
    until("the master to forget the producer", || {
        let listed = admin.call(RequestCode::GET_PRODUCER_CONNECTION_LIST, &Fields(&fields), b"").ok()?;
        (listed.code != ResponseCode::SUCCESS).then_some(())
    });
}

/// Repeats a request until it succeeds, as clients do.
pub fn succeed(addr: &str, request: impl Fn(&mut Connection) -> std::io::Result<Response>) -> Response {
    until("a request to succeed", || {
        match Connection::connect(addr).and_then(|mut talk| request(&mut talk)) {
            Ok(response) if response.code == ResponseCode::SUCCESS => Ok(response),
            other => Err(format!("{other:?}")),
        }
    })
}
