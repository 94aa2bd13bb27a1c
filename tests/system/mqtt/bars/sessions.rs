//! Measures what many persistent sessions cost: the master's memory, a failover, and catching up.

use std::time::{Duration, Instant};

use mqtt_proto::v5::{Disconnect, Publish};
use testkit::timed::bound;
use testkit::wait::until;
use tests::gateway::Gateway;
use tests::group::{Group, Setup};
use tests::server::{Program, Server};

use super::{Bench, PAYLOAD_BYTES, cpu_seconds, read_publish};
use crate::mqtt::client::{Client, bytes, changed, numbered, persistent, retained, subscription};

/// The number of sessions that are created at once.
const BATCH: usize = 500;
/// The default of `mqttMaxInflight`.
const WINDOW: usize = 64;

#[test]
#[ignore = "needs optimised binaries in GANTRY_GATEWAY and GANTRY_BROKER; make timed runs it"]
fn offline_sessions_and_retained_messages_fit_in_memory_and_survive_a_failover() {
    // The default size, because the index of the active segment is in memory.
    let config = &[("mappedFileSizeCommitLog", "1073741824")];
    let setup = Setup {
        members: 2,
        master: Program::MeasuredBroker,
        slave: Program::MeasuredBroker,
        config,
        ..Setup::default()
    };
    let group = Group::start(&setup);
    let gateway = Gateway::start(&group.names.addr(), &[]);
    let count = 100_000;
    let payload = vec![7; PAYLOAD_BYTES];
    create_sessions(gateway.mqtt, count, |n| Some(retained(&format!("load/{n}/state"), payload.clone())));
    let first = group.wait_healthy();
    let before = report_memory("the master", group.broker(first), count);

    let killed = Instant::now();
    group.broker(first).kill();
    let (mut client, is_resumed) = Client::resume(gateway.mqtt, persistent("device-0"));
    client.publish(numbered("load/0/command", 0));
    assert_eq!((is_resumed, client.line()), (true, "load/0/command 0".into()));
    let outage = killed.elapsed();
    assert_eq!(client.subscribe(&format!("load/{}/state", count - 1), 1), 1);
    assert_eq!(client.receive().payload, payload);

    let successor = group.broker(group.wait_for_successor(first));
    println!("a session resumes, publishes and receives {outage:.2?} after the master is killed");
    successor.log().lines().filter(|line| line.contains("MQTT journal")).for_each(|line| println!("{line}"));
    let after = report_memory("the new master", successor, count);
    assert!(before.max(after) <= 200 && outage <= bound(Duration::from_secs(10)));
}

#[test]
#[ignore = "needs optimised binaries in GANTRY_GATEWAY and GANTRY_BROKER; make timed runs it"]
fn sessions_that_are_behind_catch_up_together() {
    let bench = Bench::start("2");
    let count: usize = 10_000;
    let backlog: usize = 30;
    let port = bench.gateway.mqtt;
    create_sessions(port, count, |_| None);
    let mut publisher = Client::connect(port, |_| {});
    for start in (0..count * backlog).step_by(WINDOW) {
        let numbers = start..(count * backlog).min(start + WINDOW);
        let packet = |n: usize| {
            let payload = vec![(n / count) as u8; PAYLOAD_BYTES];
            bytes(changed(numbered(&format!("load/{}/command", n % count), n), |m| {
                m.payload = payload.into()
            }))
        };
        publisher.write(&numbers.clone().map(packet).collect::<Vec<_>>().concat());
        numbers.for_each(|_| assert_eq!(publisher.frame().unwrap()[..2], [0x40, 2]));
    }

    let (begun, before) = (Instant::now(), bench.processes().map(cpu_seconds));
    let connect = |n| changed(Client::open(port), |client| client.send(persistent(&format!("device-{n}"))));
    let mut clients = Vec::from_iter((0..count).map(connect));
    clients.iter_mut().for_each(|client| assert_eq!(client.response(), ("CONNACK", 0)));
    for start in (0..backlog).step_by(WINDOW) {
        for client in &mut clients {
            let mut acks = Vec::new();
            for number in start..backlog.min(start + WINDOW) {
                let frame = client.frame().unwrap();
                let (ack, payload) = read_publish(&frame);
                assert_eq!(payload[0], number as u8);
                acks.extend(ack);
            }
            client.write(&acks);
        }
    }
    let (elapsed, processes) = (begun.elapsed(), bench.processes());
    let [gateway, master] = [0, 1].map(|n| cpu_seconds(processes[n]) - before[n]);
    println!(
        "{count} sessions connect and receive {backlog} messages each in {elapsed:.1?}; CPU-seconds: {gateway:.1} at \
         the gateway, {master:.1} at the master; the gateway has {} MiB at the peak",
        processes[0].peak() >> 20
    );
    assert!(elapsed <= bound(Duration::from_secs(30)));
}

/// Creates offline sessions with one subscription each. Each client publishes what `message` returns.
fn create_sessions(port: u16, count: usize, message: impl Fn(usize) -> Option<Publish>) {
    for start in (0..count).step_by(BATCH) {
        let begin = |n| {
            let (mut client, message) = (Client::open(port), message(n));
            let responses = [("CONNACK", 0), ("SUBACK", 1), ("PUBACK", 0)];
            let responses = responses.into_iter().take(2 + usize::from(message.is_some()));
            client.send(persistent(&format!("device-{n}")));
            client.send(subscription(&format!("load/{n}/command"), 1));
            message.into_iter().for_each(|message| client.send(message));
            (client, responses)
        };
        let mut clients = Vec::from_iter((start..count.min(start + BATCH)).map(begin));
        for (client, responses) in &mut clients {
            responses.for_each(|expected| assert_eq!(client.response(), expected));
            client.send(Disconnect::new_normal());
        }
        clients.iter_mut().for_each(|(client, _)| _ = client.rest());
    }
}

/// Prints the memory of a master that has `count` offline sessions and retained messages. Returns the peak of its
/// resident memory in MiB, which includes its code and the tail cache.
fn report_memory(name: &str, master: &Server, count: usize) -> u64 {
    until("all sessions and retained messages", || {
        ["gantry_mqtt_sessions", "gantry_mqtt_retained_messages"].map(|name| master.metric(name, ""))
            == [Some(count as f64); 2]
    });
    let process = master.process().unwrap();
    let [peak, resident, anonymous] =
        [process.peak(), process.resident(), process.anonymous()].map(|bytes| bytes >> 20);
    let cached = master.metric("gantry_broker_tail_cache_bytes", "").unwrap() as u64 >> 20;
    println!(
        "{name} with {count} sessions and {count} retained messages: {peak} MiB resident at the peak, {resident} MiB \
         now, {anonymous} MiB without files, {cached} MiB in the tail cache"
    );
    peak.max(resident)
}
