//! A gateway with 128 MiB.

use std::io::{Read, Write};
use std::net::TcpStream;

use rustix::process::Signal;
use tests::amqp::*;
use tests::cgroup::Cgroup;
use tests::cluster::Cluster;
use tests::options::Options;

use super::*;
use crate::mqtt::client::{bytes, message};
use crate::mqtt::fixture::Fixture;

/// How long the broker is frozen. It only has to be long enough for the clients to fill the gateway.
const FREEZE: Duration = Duration::from_secs(2);
const AMQP_FRAME_PAYLOAD: usize = 60_000;
const BODY_BYTE: u8 = 0x07;

fn start() -> (Cgroup, Fixture) {
    let config = [("mappedFileSizeCommitLog", "67108864")];
    let cluster = Cluster::start("small", &Options { config: &config, ..Options::default() });
    let fixture = Fixture::with_cluster(cluster, &[]);
    (fixture.gateway.restart_with_memory(FRONTEND_LIMIT), fixture)
}

fn with_frozen_broker<T>(fixture: &Fixture, clients: impl FnOnce() -> T) -> T {
    let broker = fixture.cluster.process(&fixture.cluster.broker_member(0)).unwrap();
    broker.signal(Signal::STOP);

    thread::scope(|scope| {
        scope.spawn(|| {
            thread::sleep(FREEZE);
            broker.signal(Signal::CONT);
        });
        clients()
    })
}

#[test]
fn mqtt_publishers_wait_for_a_frozen_broker() {
    let (cgroup, fixture) = start();
    let packet = bytes(message("t", vec![BODY_BYTE; LARGE]));
    let publishers = Vec::from_iter((0..80).map(|_| fixture.client()));

    let failures = with_frozen_broker(&fixture, || {
        count_failures(publishers, |mut publisher| {
            publisher.write(&packet);
            publisher.response() == ("PUBACK", 0)
        })
    });

    cgroup.assert_within_limit("80 MQTT publishers");
    assert_eq!(failures, 0);
}

#[test]
fn every_mqtt_subscriber_gets_a_large_message() {
    let (cgroup, fixture) = start();
    let filters = (0..40).flat_map(|group| ["t".to_owned(), format!("$share/g{group}/t")]);
    let subscribers = Vec::from_iter(filters.map(|filter| fixture.subscriber(&filter)));

    fixture.client().publish(message("t", vec![BODY_BYTE; LARGE]));
    let failures = count_failures(subscribers, |mut subscriber| subscriber.receive().payload.len() == LARGE);

    cgroup.assert_within_limit("40 MQTT subscribers and 40 shared subscriptions");
    assert_eq!(failures, 0);
}

#[test]
fn amqp_producers_wait_for_a_frozen_broker() {
    let (cgroup, fixture) = start();
    let target = list(0x29, &[&text("t")]);
    let producers =
        Vec::from_iter((0..40).map(|id| amqp_link(&fixture, id, &attach("link", ZERO, NO, NULL, &target))));

    let body = [&b"\0\x53\x75\xb0"[..], &(LARGE as u32).to_be_bytes(), &vec![BODY_BYTE; LARGE]].concat();
    let last = body.len().div_ceil(AMQP_FRAME_PAYLOAD) - 1;
    let transfers = body.chunks(AMQP_FRAME_PAYLOAD).enumerate().map(|(index, payload)| {
        let more = if index < last { YES } else { NO };
        frame(0, &[&list(0x14, &[ZERO, ZERO, b"\xa0\0", ZERO, NO, more]), payload].concat())
    });
    let transfers = Vec::from_iter(transfers).concat();

    let failures = with_frozen_broker(&fixture, || {
        count_failures(producers, |mut producer| {
            const ACCEPTED: &[u8] = b"\0\x53\x24";
            producer.write_all(&transfers).unwrap();
            read_until(&mut producer, ACCEPTED);
            true
        })
    });

    cgroup.assert_within_limit("40 AMQP producers");
    assert_eq!(failures, 0);
}

#[test]
fn every_amqp_subscriber_that_reads_gets_a_large_message() {
    const WINDOW: &[u8] = b"\x70\0\x01\0\0";
    let (cgroup, fixture) = start();
    let source =
        list(0x28, &[&text("t"), NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, b"\xa3\x05topic"]);
    let subscribe = |id| {
        let mut socket = amqp_link(&fixture, id, &attach("link", ZERO, YES, &source, NULL));
        socket.write_all(&frame(0, &list(0x13, &[ZERO, WINDOW, ZERO, MANY, ZERO, ZERO, MANY]))).unwrap();
        socket
    };
    let _stalled = Vec::from_iter((0..8).map(subscribe));
    let subscribers = Vec::from_iter((8..48).map(subscribe));

    store(&fixture.cluster.broker(0), "t", LARGE);
    let failures = count_failures(subscribers, |mut subscriber| {
        let mut received = 0;
        while received < LARGE {
            let mut size = [0; 4];
            subscriber.read_exact(&mut size).unwrap();
            let mut frame = vec![0; u32::from_be_bytes(size) as usize - 4];
            subscriber.read_exact(&mut frame).unwrap();
            received += frame.len();
        }
        true
    });

    cgroup.assert_within_limit("40 AMQP subscribers, and 8 stalled ones");
    assert_eq!(failures, 0);
}

/// Opens a connection with one session, and waits until its link is attached.
pub fn amqp_link(fixture: &Fixture, id: usize, attach: &[u8]) -> TcpStream {
    let opening = [
        b"AMQP\x03\x01\0\0".to_vec(),
        frame(1, &list(0x41, &[b"\xa3\x05PLAIN", b"\xa0\x04\0u\0p"])),
        b"AMQP\0\x01\0\0".to_vec(),
        frame(0, &list(0x10, &[&text(&format!("client{id}"))])),
        frame(0, &list(0x11, &[NULL, ZERO, MANY, MANY])),
        attach.to_vec(),
    ];

    let mut socket = TcpStream::connect(("127.0.0.1", fixture.gateway.amqp)).unwrap();
    socket.set_read_timeout(Some(LOAD_TIMEOUT)).unwrap();
    socket.write_all(&opening.concat()).unwrap();
    read_until(&mut socket, b"link");
    socket
}

fn read_until(socket: &mut TcpStream, wanted: &[u8]) {
    let mut received = Vec::new();
    let mut part = [0; 4096];

    while !received.windows(wanted.len()).any(|bytes| bytes == wanted) {
        let Ok(size @ 1..) = socket.read(&mut part) else { panic!("{}", received.escape_ascii()) };
        received.extend_from_slice(&part[..size]);
    }
}
