//! No stage succeeds silently while it leaves messages, consumers or brokers behind.

use std::io::ErrorKind;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::NoFields;
use rustix::process::Signal;
use serde_json::json;
use testkit::wait::until_within;
use tests::connection::Connection;

use super::pair::{Pair, call, commit, send};
use crate::migrate::TIMEOUT;

#[test]
fn brokers_of_both_clusters_assign_the_queues_of_both() {
    let pair = Pair::start();
    pair.create_topic("jobs", 1, &[pair.old.broker(0)]);
    pair.run("join --unordered jobs");
    let query =
        json!({ "clientId": "c", "consumerGroup": "job", "messageModel": "BROADCASTING", "topic": "jobs" });

    for broker in [pair.old.broker(0), pair.new.broker(0)] {
        until_within("the queues of three broker groups", TIMEOUT, || {
            let body = call(&broker, RequestCode::QUERY_ASSIGNMENT, &[], &query.to_string());
            let assigned = String::from_utf8(body).unwrap();
            let groups = ["old-broker-0", "new-broker-0", "new-broker-1"];
            groups.iter().all(|group| assigned.contains(group)).then_some(()).ok_or(assigned)
        });
    }
}

#[test]
fn a_consumer_that_assigns_its_own_queues_holds_the_join() {
    let pair = Pair::start();
    pair.create_topic("jobs", 2, &[pair.old.broker(0)]);
    commit(&pair.old.broker(0), "job", "jobs", 0);
    connect_with_assigned_queues(&pair.old.broker(0));

    pair.assert_waits("join --unordered jobs", "consumer group job assigns its own queues");
    pair.assert_write_queues("jobs", &[("old-broker-0", 2)]);

    pair.run("join --unordered jobs --accept job");
    send(&pair.new.broker(0), "jobs", 4);
    pair.assert_waits("drain --unordered jobs", "consumer group job assigns its own queues");
    pair.run("drain --unordered jobs --accept job");
    let finished = pair.run("finish");
    assert!(finished.contains("new-broker-0 holds 4 messages (job on jobs: 4"), "{finished}");
}

/// Behaves like a lite pull consumer after `assign`: it has no subscription, and reports the queues of one broker.
fn connect_with_assigned_queues(broker: &str) {
    let group =
        json!({ "groupName": "job", "consumeType": "CONSUME_ACTIVELY", "messageModel": "CLUSTERING" });
    let heartbeat = json!({ "clientID": "job@1", "consumerDataSet": [group] }).to_string();
    let report = br#"{"mqTable":{
        {"brokerName":"old-broker-0","queueId":0,"topic":"jobs"}:{"commitOffset":0},
        {"brokerName":"old-broker-0","queueId":1,"topic":"jobs"}:{"commitOffset":0}}}"#;

    let mut connection = Connection::connect(broker).unwrap().with_timeout(TIMEOUT).unwrap();
    connection.call(RequestCode::HEART_BEAT, &NoFields, heartbeat.as_bytes()).unwrap();
    std::thread::spawn(move || {
        loop {
            let served = connection.serve_with(ResponseCode::SUCCESS, report);
            let renewed = connection.send(RequestCode::HEART_BEAT, &NoFields, heartbeat.as_bytes());
            if renewed.is_err() || served.is_err_and(|error| error.kind() != ErrorKind::WouldBlock) {
                return;
            }
        }
    });
}

#[test]
fn messages_that_were_never_consumed_are_left_behind_only_on_request() {
    let pair = Pair::start();
    pair.create_topic("audit", 2, &[pair.old.broker(0)]);
    pair.create_topic("reports", 2, &[pair.old.broker(0)]);
    send(&pair.old.broker(0), "audit", 5);
    send(&pair.old.broker(0), "reports", 3);
    commit(&pair.old.broker(0), "retired", "reports", 1);
    let options = "--unordered audit,reports";
    pair.run(&format!("join {options}"));

    pair.assert_waits(&format!("drain {options} --abandon retired"), "audit: 5, no consumer group");
    assert!(pair.fail("finish --abandon retired").contains("audit: 5, no consumer group"));
    let finished = pair.run("finish --abandon audit,retired");
    assert!(!finished.contains("nothing unread"), "{finished}");
    assert!(finished.contains("5 messages of topic audit"), "{finished}");
    assert!(finished.contains("2 messages of topic reports"), "{finished}");

    send(&pair.new.broker(1), "audit", 2);
    pair.run("drain --undo");
    pair.assert_waits(&format!("join --undo {options}"), "audit: 2, no consumer group");
    assert!(
        pair.run(&format!("join --undo {options} --abandon audit")).contains("2 messages of topic audit")
    );
}

#[test]
fn a_broker_group_that_is_down_is_not_taken_for_drained() {
    let pair = Pair::start();
    pair.run("join");
    pair.run("drain");

    // Otherwise `gantry up` would restart the broker.
    pair.old.gantry().signal(Signal::STOP);
    pair.old.process(&pair.old.broker_member(1)).unwrap().signal(Signal::KILL);
    let finish = until_within("the name server to drop it", TIMEOUT, || {
        let output = pair.command("finish").output().unwrap();
        (!String::from_utf8_lossy(&output.stderr).contains("query old broker")).then_some(output)
    });
    let without_it = pair.command("finish --abandon old-broker-1").output().unwrap();
    pair.old.gantry().signal(Signal::CONT);

    assert!(String::from_utf8_lossy(&finish.stderr).contains("old-broker-1 is not registered"), "{finish:?}");
    assert_eq!([finish.status.code(), without_it.status.code()], [Some(1), Some(0)], "{without_it:?}");
}

#[test]
fn the_output_names_the_topics_of_applications_and_the_next_command() {
    let pair = Pair::start();
    let broker = [pair.old.broker(0)];
    pair.create_topic("orders", 2, &broker);
    for number in 0..12 {
        commit(&broker[0], &format!("g{number}"), "orders", 0);
        pair.create_topic(&format!("%RETRY%g{number}"), 1, &broker);
    }
    let copied = pair.run("copy --unordered orders");
    assert!(copied.contains("topic orders\n"), "{copied}");

    assert!(pair.fail("join --ordered order").contains("neither cluster has topic order"));
    pair.run("join --unordered orders");
    pair.run("drain --unordered orders");
    assert!(pair.fail("drain --undo --ordered orders").contains("drain --undo, without --ordered"));
}
