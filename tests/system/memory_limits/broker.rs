//! A broker with 256 MiB.

use std::time::Instant;

use protocol::frame::{self, CommandHead};
use protocol::header::Serialization;
use testkit::wait::until;
use tests::cgroup::Cgroup;
use tests::group::{Group, Setup};
use tests::lone_broker::LoneBroker;

use super::*;

const TOPIC: &str = "Large";
const SEGMENTS: (&str, &str) = ("mappedFileSizeCommitLog", "64MiB");

fn start() -> (LoneBroker, Cgroup) {
    let broker = LoneBroker::start(&[SEGMENTS], 4096);
    let cgroup = broker.server.restart_with_memory(BROKER_LIMIT);
    store(&broker.server.addr(), TOPIC, 100);
    (broker, cgroup)
}

#[test]
fn every_waiting_consumer_gets_a_large_message() {
    let (broker, cgroup) = start();
    let queue = Queue { addr: &broker.server.addr(), broker: "", topic: TOPIC };

    for (offset, count, bytes) in [(1, 500, MIB), (2, 400, LARGE)] {
        let consumers = queue.pulling(count, offset);
        store(queue.addr, TOPIC, bytes);
        let unserved = count_unserved(consumers, bytes);

        cgroup.assert_within_limit(&format!("{count} pulls of {bytes} bytes"));
        assert_eq!(unserved, 0);
    }
}

#[test]
fn every_pop_and_lookup_gets_a_large_message() {
    let (broker, cgroup) = start();
    let queue = Queue { addr: &broker.server.addr(), broker: "", topic: "Popped" };
    let stored = send(&mut queue.connect(), queue.topic, 0, 0, LARGE).unwrap();
    let physical = i64::from_str_radix(&stored.field("msgId")[16..], 16).unwrap().to_string();

    let pop = |group: usize| {
        let fields = [
            ("consumerGroup", &*format!("G{group}")),
            ("topic", queue.topic),
            ("queueId", "-1"),
            ("maxMsgNums", "1"),
            ("invisibleTime", "600000"),
            ("pollTime", "60000"),
            ("bornTime", "0"),
            ("initMode", "0"),
        ];
        let mut consumer = queue.connect();
        consumer.send(RequestCode::POP_MESSAGE, &Fields(&fields), b"").unwrap();
        consumer
    };
    let unserved = count_unserved((0..80).map(pop).collect(), LARGE);
    cgroup.assert_within_limit("80 pops");
    assert_eq!(unserved, 0);

    let fields = [("topic", queue.topic), ("offset", &physical)];
    let look_up = |client: &mut Connection| {
        client.send(RequestCode::VIEW_MESSAGE_BY_ID, &Fields(&fields), b"").unwrap()
    };
    let mut clients = Vec::from_iter((0..80).map(|_| queue.connect()));
    clients.iter_mut().for_each(|client| _ = look_up(client));

    thread::sleep(NETWORK_DELAY);
    let unserved = count_failures(clients, |mut client| {
        loop {
            match client.receive().unwrap().1 {
                // A lookup waits only for a few seconds.
                busy if busy.code == ResponseCode::SYSTEM_BUSY => _ = look_up(&mut client),
                response => return response.body.len() > LARGE,
            }
        }
    });
    cgroup.assert_within_limit("80 lookups");
    assert_eq!(unserved, 0);
}

#[test]
fn every_producer_stores_a_large_message() {
    let (broker, cgroup) = start();
    let queue = Queue { addr: &broker.server.addr(), broker: "", topic: TOPIC };
    let body = vec![7; LARGE];
    let fields = [
        ("a", "P"),
        ("b", TOPIC),
        ("c", "TBW102"),
        ("d", "4"),
        ("e", "0"),
        ("f", "0"),
        ("g", "0"),
        ("h", "0"),
    ];

    let mut request = Vec::new();
    let head = CommandHead::request(Serialization::Binary, RequestCode::SEND_MESSAGE_V2.0, 1);
    frame::encode(&mut request, &head, &Fields(&fields), &body);

    let producers = (0..80).map(|_| queue.connect()).collect();
    let started_at = Instant::now();
    let failures = count_failures(producers, |mut producer| {
        let (most, rest) = request.split_at(request.len() - 1);
        producer.write(most).unwrap();
        thread::sleep(NETWORK_DELAY.saturating_sub(started_at.elapsed()));
        producer.write(rest).unwrap();
        producer.receive().unwrap().1.code == ResponseCode::SUCCESS
    });

    cgroup.assert_within_limit("80 sends");
    assert_eq!(failures, 0);
}

#[test]
fn consumers_that_do_not_read_are_disconnected_and_others_are_served() {
    let (broker, cgroup) = start();
    let queue = Queue { addr: &broker.server.addr(), broker: "", topic: TOPIC };
    store(queue.addr, TOPIC, 250_000);
    store(queue.addr, TOPIC, LARGE);

    let _few = queue.stalled(60, 1, 32);
    assert_eq!(count_unserved(queue.pulling(1, 1), 250_000), 0);
    cgroup.assert_within_limit("60 stalled consumers of 250 KB");

    let mut slow = queue.pulling(1, 2).remove(0);
    slow.read_once().unwrap();
    let _many = queue.stalled(100, 2, 1);

    // The slow consumer holds its memory for longer than a stalled one may.
    for _ in 0..40 {
        slow.read_once().unwrap();
        thread::sleep(Duration::from_millis(100));
    }
    assert!(slow.receive().unwrap().1.body.len() > LARGE);

    until("a stalled consumer to be disconnected", || {
        broker.server.metric("gantry_broker_connections_expelled_total", "") > Some(0.0)
    });
    assert_eq!(count_unserved(queue.pulling(10, 2), LARGE), 0);
    cgroup.assert_within_limit("100 stalled consumers of 4 MiB");
}

#[test]
fn a_slave_forwards_a_large_message_to_every_consumer() {
    let config = &[("maxMessageSize", "4MiB"), SEGMENTS];
    let group = Group::start(&Setup { config, ..Setup::with_long_timeouts() });
    let master = group.wait_healthy();
    let slave = group.broker(group.next(master));
    slave.set("slaveReadEnable", "false");
    let cgroup = slave.restart_with_memory(BROKER_LIMIT);
    assert_eq!(group.wait_healthy(), master);

    store(&group.broker(master).addr(), TOPIC, LARGE);
    let queue = Queue { addr: &slave.addr(), broker: "", topic: TOPIC };
    let unserved = count_unserved(queue.pulling(80, 0), LARGE);

    cgroup.assert_within_limit("80 forwarded pulls");
    assert_eq!(unserved, 0);
}
