//! Tests when a slave copies its master's tables: only if the log does not keep them current.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::thread::sleep;
use std::time::Duration;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use testkit::campaign::size;
use testkit::wait::until;
use tests::connection::{Connection, Response};
use tests::group::{Group, Setup};
use tests::ledger;
use tests::server::Server;

use crate::failover::TOPIC;

fn call(broker: &Server, code: RequestCode, fields: &[(&str, &str)]) -> Option<Response> {
    let response = Connection::connect(&broker.addr()).ok()?.call(code, &Fields(fields), b"").ok()?;
    (response.code == ResponseCode::SUCCESS).then_some(response)
}

fn send(broker: &Server) -> Option<Response> {
    ledger::send(&mut Connection::connect(&broker.addr()).ok()?, TOPIC, 0, 1, 100).ok()
}

fn offset_copies(broker: &Server) -> f64 {
    broker.metric("gantry_broker_requests_total", "GET_ALL_CONSUMER_OFFSET").unwrap_or(0.0)
}

#[test]
fn a_current_slave_copies_no_tables_not_even_in_a_failover_with_commits_of_its_own() {
    let group = Group::start(&Setup::default());
    let master = group.wait_healthy();
    let slaves = [group.next(master), group.next(group.next(master))];
    until("a send", || send(group.broker(master)).filter(|response| response.code == ResponseCode::SUCCESS));
    group.assert_logs_identical();

    // The long run outlasts the period at which a slave that is not current copies the tables.
    let copies = offset_copies(group.broker(master));
    assert!(copies >= 2.0, "each slave has copied them at its start");
    sleep(Duration::from_secs(size(0, 65)));
    assert_eq!(offset_copies(group.broker(master)), copies);

    group.quorum.servers.iter().for_each(Server::suspend);
    group.broker(master).kill();
    let names = slaves.map(|slave| format!("G{slave}"));
    let queue = |name| [("consumerGroup", name), ("topic", TOPIC), ("queueId", "0"), ("commitOffset", "1")];
    for (slave, name) in slaves.iter().zip(&names) {
        until("a commit", || call(group.broker(*slave), RequestCode::UPDATE_CONSUMER_OFFSET, &queue(name)));
    }
    group.quorum.servers.iter().for_each(Server::resume);

    let successor = group.wait_for_successor(master);
    for (slave, name) in slaves.iter().flat_map(|slave| names.iter().map(move |name| (slave, name))) {
        until("both replicas to have both commits", || {
            let response = call(group.broker(*slave), RequestCode::QUERY_CONSUMER_OFFSET, &queue(name))?;
            (response.number("offset") == 1).then_some(())
        });
    }
    assert_eq!(offset_copies(group.broker(successor)), 0.0);
}

#[test]
fn a_slave_gets_a_topic_that_its_master_stored_but_never_logged() {
    let group = Group::start(&Setup { members: 2, ..Setup::default() });
    let master = group.wait_healthy();
    let slave = group.broker(group.next(master));
    slave.suspend();
    let alone = group.wait_for("the master to be alone", |status| status.state.set.len() == 1);

    // As if the master had crashed between the write of its table and that of its log.
    group.broker(master).kill();
    let topics = |broker: &Server| broker.store().join("config/topics.jsonl");
    let line =
        r#"{"k":"Unlogged","v":{"topicName":"Unlogged","readQueueNums":1,"writeQueueNums":1,"perm":6}}"#;
    writeln!(OpenOptions::new().append(true).open(topics(group.broker(master))).unwrap(), "{line}").unwrap();
    group.broker(master).start();
    group.wait_for("its next election", |status| status.writable && status.state.epoch > alone.state.epoch);

    slave.resume();
    group.wait_healthy();
    assert!(fs::read_to_string(topics(slave)).unwrap().contains("Unlogged"));
}
