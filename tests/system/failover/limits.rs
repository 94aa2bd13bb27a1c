//! Tests that failover depends neither on the size of the metadata tables nor on free connection slots.

use std::ops::Range;
use std::time::Duration;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use serde_json::{Value, json};
use testkit::timed::is_timed;
use testkit::wait::until;
use tests::connection::{Connection, Response};
use tests::group::{Group, Setup};
use tests::ledger;
use tests::replica::runtime_info;
use tests::server::Server;

use crate::failover::TOPIC;
use crate::failover::traffic::{Load, Traffic};

/// Entries in one request.
const BATCH: u64 = 200;
/// Topics whose cost is measured, at the beginning and at the end.
const SAMPLE: u64 = 500;
/// This many groups with [`PADDING`] bytes each exceed the maximum frame size.
const PADDED_GROUPS: u64 = 570;
const PADDING: usize = 30_000;
const TIMEOUT: Duration = Duration::from_secs(120);

#[test]
fn tables_larger_than_a_frame_survive_a_failover() {
    let topics: u64 = if is_timed() { 50_000 } else { 40 };
    let group = Group::start(&Setup { config: &[("slaveTimeout", "60000")], ..Setup::default() });
    let master = group.wait_healthy();
    let epoch = group.status().state.epoch;

    let sample = SAMPLE.min(topics / 2);
    let first = cost_of_topics(&group, master, 0..sample);
    create_topics(group.broker(master), sample..topics - sample, BATCH);
    let last = cost_of_topics(&group, master, topics - sample..topics);
    println!("CPU ticks for {sample} topics (name server, members): first {first:?}, at {topics} {last:?}");
    // A few topics cost too few ticks to compare.
    let is_measured = is_timed() && sample == SAMPLE;
    assert!(!is_measured || first.iter().zip(&last).all(|(first, last)| *last <= 2 * first));

    let groups = if is_timed() { 100_000 } else { PADDED_GROUPS };
    let padding = if is_timed() { 0 } else { PADDING };
    let subscriptions = json!([{ "topic": TOPIC, "expression": "x".repeat(padding) }]);
    let config = |n| json!({ "groupName": format!("G{n}"), "subscriptionDataSet": subscriptions });
    let batch = if padding > 0 { BATCH / 10 } else { BATCH };
    let code = RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST;
    create(group.broker(master), code, "groupConfigList", 0..groups, batch, config);
    assert!(!is_timed() || group.status().state.epoch == epoch, "the master has missed heartbeats");

    let master = group.wait_healthy();
    let traffic = Traffic::with_load(&group.brokers().map(Server::addr).collect::<Vec<_>>(), Load::scaled());
    traffic.wait_served_by(0..3);
    traffic.take_stats();
    group.broker(master).kill();
    let successor = group.wait_for_successor(master);
    traffic.wait_served_by([successor]);
    let pause = traffic.take_stats().pause;
    drop(traffic);
    println!("failover with {topics} topics and {groups} groups: pause {pause:?}");

    let successor = group.broker(successor);
    let whole = call(successor, RequestCode::GET_ALL_SUBSCRIPTIONGROUP_CONFIG, &[], b"");
    assert!(
        whole.code == ResponseCode::SUCCESS || whole.remark.starts_with("the response has "),
        "{}",
        whole.remark
    );
    assert!(padding == 0 || whole.code == ResponseCode::SYSTEM_ERROR);
    assert_eq!(count_groups_in_pages(successor), groups);
    // A member without any table copies them all.
    crate::failover::fault::replace_disk(&group, master);
    group.wait_healthy();
    let (name, route) = (format!("G{}", groups - 1), format!("T{}", topics - 1));
    for (server, code, field) in [
        (group.broker(master), RequestCode::GET_SUBSCRIPTIONGROUP_CONFIG, ("group", &*name)),
        (&group.names, RequestCode::GET_ROUTEINFO_BY_TOPIC, ("topic", &*route)),
    ] {
        assert_eq!(call(server, code, &[field], b"").code, ResponseCode::SUCCESS, "{code}");
    }
    assert!(!is_timed() || pause <= Duration::from_secs(2), "{pause:?}");
}

#[test]
fn connected_clients_continue_after_a_failover_at_the_connection_limit() {
    const LIMIT: (&str, &str) = ("maxConnections", "8");
    let group = Group::start(&Setup { config: &[LIMIT], names_config: &[LIMIT], ..Setup::default() });
    let master = group.wait_healthy();
    let mut clients: Vec<Vec<Connection>> = group.brokers().chain([&group.names]).map(fill).collect();
    let silent = |server: &Server| {
        Vec::from_iter((0..10).map(|_| Connection::connect(&server.addr()).expect("it listens")))
    };
    let _silent: Vec<_> = group.brokers().map(silent).collect();

    group.broker(master).kill();
    let successor = group.wait_for_successor(master);
    for member in (0..3).filter(|member| *member != master) {
        for client in &mut clients[member] {
            until("a send to be acknowledged", || {
                let response = ledger::send(client, TOPIC, 0, 0, 100).expect("the connection stays open");
                if response.code == ResponseCode::SUCCESS { Ok(()) } else { Err(response.remark) }
            });
        }
    }
    // The restarted broker needs new connections to the name server and to its master.
    group.broker(master).start();
    group.wait_healthy();
    until("the limit to be reported", || {
        // Rejected connections are reported for only one minute.
        clients[successor].extend(try_connect_client(group.broker(successor)));
        let info = runtime_info(&group.broker(successor).addr()).ok()?;
        info["attention"].contains("ConnectionLimit: ").then_some(())
    });
}

/// Connects clients until the server rejects one.
fn fill(server: &Server) -> Vec<Connection> {
    let clients: Vec<Connection> = std::iter::from_fn(|| try_connect_client(server)).take(9).collect();
    assert!((1..=8).contains(&clients.len()), "{} has {} clients", server.name, clients.len());
    clients
}

fn try_connect_client(server: &Server) -> Option<Connection> {
    let mut talk = connect(server);
    talk.call(RequestCode::GET_SYSTEM_TOPIC_LIST_FROM_BROKER, &Fields(&[]), b"").ok().map(|_| talk)
}

/// Creates topics one by one, and returns the CPU time that the name server and each member took for it.
fn cost_of_topics(group: &Group, master: usize, numbers: Range<u64>) -> Vec<u64> {
    let servers = || [&group.names].into_iter().chain(group.brokers());
    let ticks = |server: &Server| server.process().expect("it runs").cpu_ticks();
    // Takes the cheapest of five rounds and scales it up, to exclude the periodic registration and table sync.
    let round = (numbers.end - numbers.start).div_ceil(5);
    let mut least = vec![u64::MAX; servers().count()];
    for from in numbers.clone().step_by(round as usize) {
        let before: Vec<u64> = servers().map(ticks).collect();
        create_topics(group.broker(master), from..numbers.end.min(from + round), 1);
        for ((least, server), before) in least.iter_mut().zip(servers()).zip(before) {
            *least = (*least).min(5 * (ticks(server) - before).max(1));
        }
    }
    least
}

fn create_topics(broker: &Server, numbers: Range<u64>, batch: u64) {
    let config =
        |n| json!({ "topicName": format!("T{n}"), "readQueueNums": 4, "writeQueueNums": 4, "perm": 6 });
    create(broker, RequestCode::UPDATE_AND_CREATE_TOPIC_LIST, "topicConfigList", numbers, batch, config);
}

fn create(
    broker: &Server,
    code: RequestCode,
    list: &str,
    numbers: Range<u64>,
    batch: u64,
    config: impl Fn(u64) -> Value,
) {
    let mut talk = connect(broker);
    for from in numbers.clone().step_by(batch as usize) {
        let body =
            json!({ list: Vec::from_iter((from..numbers.end.min(from + batch)).map(&config)) }).to_string();
        until("entries to be created", || {
            let response = talk.call(code, &Fields(&[]), body.as_bytes()).expect("a response");
            if response.code == ResponseCode::SUCCESS { Ok(()) } else { Err(response.remark) }
        });
    }
}

/// Reads the groups as Apache's tools do from 5.3.4 on, and counts those of this test.
fn count_groups_in_pages(broker: &Server) -> u64 {
    let (mut read, mut ours) = (0, std::collections::BTreeSet::new());
    loop {
        let fields = [("groupSeq", &*read.to_string()), ("maxGroupNum", "2000")];
        let page = call(broker, RequestCode::GET_ALL_SUBSCRIPTIONGROUP_CONFIG, &fields, b"");
        let body: Value = serde_json::from_slice(&page.body).expect("JSON");
        let names = body["subscriptionGroupTable"].as_object().expect("a table").keys();
        read += names.len() as i64;
        ours.extend(names.filter_map(|name| name.strip_prefix('G')?.parse::<u64>().ok()));
        if read >= page.number("totalGroupNum") - 1 {
            return ours.len() as u64;
        }
    }
}

fn call(server: &Server, code: RequestCode, fields: &[(&str, &str)], body: &[u8]) -> Response {
    connect(server).call(code, &Fields(fields), body).expect("a response")
}

fn connect(server: &Server) -> Connection {
    Connection::connect(&server.addr()).and_then(|talk| talk.with_timeout(TIMEOUT)).expect("it listens")
}
