//! Sends the gateway AMQP frames that no JMS client would: handcrafted ones, seeded mutations and large ones.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream};

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use testkit::campaign::{seed, size};
use testkit::random::Random;
use testkit::wait::{DEADLINE, until};
use tests::amqp::*;
use tests::connection::Connection;
use tests::gateway::Gateway;
use tests::group::{Group, Setup};
use tests::ledger;
use tests::mutate::mutate;

use crate::jms::{await_empty, cluster, create_topic};

/// How far the gateway's peak memory may grow. Its allocations fail at four times as much, which includes unused mappings.
const MEMORY_CAP: u64 = 80 << 20;

#[test]
fn malformed_frames_close_only_their_connection() {
    let cluster = cluster(1, 1, "Async");
    create_topic(&cluster, "T");
    let gateway = Gateway::start(&cluster.name_server(0), &[]);
    let (opening, traffic) = (opening(), traffic());
    let attached = || {
        let mut socket = connect(&gateway, &opening.concat());
        expect(&mut socket, &["producer", "consumer", "coordinator"]);
        socket
    };
    let mut bystander = attached();
    let deep = (0..4000).fold(NULL.to_vec(), |inner, _| list(0x13, &[&inner]));
    for (bytes, response) in [
        (b"\xff\xff\xff\xff\x02\0\0\0".to_vec(), "framing-error"),
        (frame(0, &deep), "decode-error"),
        (frame(0, &list(0x16, &[MANY])), "not attached"),
        (transfer(ONE, NULL, b""), "without credit"),
    ] {
        let mut socket = attached();
        socket.write_all(&bytes).unwrap();
        expect(&mut socket, &[response]);
        socket.read_to_end(&mut Vec::new()).unwrap();
    }
    expect(&mut connect(&gateway, b"AMQP\0\0\x09\x01"), &["AMQP\x03\x01\0\0"]);

    let seed = seed();
    println!("SEED={seed}");
    for round in 0..size(400, 10_000) {
        let mut random = Random::nth(seed, round);
        let (mut socket, good) =
            if random.one_in(2) { (attached(), &traffic) } else { (connect(&gateway, b""), &opening) };
        let (mut frames, at) = (good.clone(), random.below(good.len()));
        match random.below(3) {
            0 => frames[at] = mutate(&mut random, &good[at], good),
            1 => frames[at][random.below(good[at].len())] ^= 1 << random.below(8),
            _ => frames.insert(at, random.pick(&[&opening[..], &traffic].concat()).clone()),
        }
        let _ = socket.write_all(&frames.concat()).and_then(|()| socket.shutdown(Shutdown::Write));
        let end = socket.read_to_end(&mut Vec::new());
        assert!(
            !end.is_err_and(|error| error.kind() == std::io::ErrorKind::WouldBlock),
            "round {round} hangs"
        );
        bystander.write_all(&frame(0, b"")).unwrap();
    }

    let global = transfer(TWO, NULL, &value(&list(0x31, &[b"\xa0\x01x"])));
    let last = transfer(ZERO, NULL, &message("still served"));
    bystander.write_all(&[global, last, traffic[0].clone()].concat()).unwrap();
    expect(&mut bystander, &["(XA) are not supported", "still served"]);
    drop(bystander);
    await_empty(&gateway);

    let short_timeout = Gateway::start(&cluster.name_server(0), &[("amqpIdleTimeoutMillis", "1000")]);
    expect(&mut connect(&short_timeout, &opening.concat()), &["amqpIdleTimeoutMillis"]);
}

#[test]
fn large_and_repeated_fields_of_a_user_without_permissions_stay_within_the_memory_of_a_gateway() {
    let cluster = cluster(1, 1, "Async");
    create_topic(&cluster, "T");
    let mut master = Connection::connect(&cluster.broker(0)).unwrap().signing(Some(cluster.inner_user()));
    for (name, kind) in [("u", "Super"), ("g", "Normal")] {
        let body = format!(r#"{{"password":"p","userType":"{kind}"}}"#);
        let created = master.call(RequestCode::CREATE_USER, &Fields(&[("username", name)]), body.as_bytes());
        assert_eq!(created.unwrap().code, ResponseCode::SUCCESS);
    }
    let inner = cluster.data().join("jms-access/inner-users").display().to_string();
    let settings = [
        ("aclMode", "enforce"),
        ("innerUserFile", &inner),
        ("allowPlainPasswords", "true"),
        ("maxBufferedBytes", "16MiB"),
        ("workerThreads", "2"),
    ];
    let gateway = Gateway::start(&cluster.name_server(0), &settings);
    let process = gateway.process().unwrap();
    let mut random = Random::new(seed());
    let serve_another_user = || {
        let mut socket = connect(&gateway, &opening().concat());
        expect(&mut socket, &["producer", "consumer", "coordinator"]);
        socket
            .write_all(&[transfer(ZERO, NULL, &message("still served")), traffic()[0].clone()].concat())
            .unwrap();
        expect(&mut socket, &["still served"]);
    };
    serve_another_user();
    process.cap_memory(4 * MEMORY_CAP);
    let before = process.peak();

    let mut login = opening()[..5].to_vec();
    login[1] = frame(1, &list(0x41, &[b"\xa3\x05PLAIN", b"\xa0\x04\0g\0p"]));
    let (target, source) = (list(0x29, &[&text("T")]), list(0x28, &[&text("T")]));
    // Neither of these links needs a permission: the first names its topic in each message.
    let links = [attach("any", ZERO, NO, NULL, &list(0x29, &[])), opening()[7].clone()].concat();
    let performatives: [(u8, &[&[u8]]); 9] = [
        (0x10, &[&text("client")]),
        (0x11, &[NULL, ZERO, MANY, MANY]),
        (0x12, &[&text("link"), ONE, NO, NULL, NULL, &source, &target, NULL, NULL, ZERO]),
        (0x13, &[ZERO, MANY, ZERO, MANY, ZERO, ZERO, MANY]),
        (0x14, &[ZERO, ZERO, b"\xa0\0", ZERO, NO, YES, NULL, NULL]),
        (0x15, &[YES, ZERO, MANY, YES, NULL]),
        (0x16, &[ZERO, YES, NULL]),
        (0x17, &[NULL]),
        (0x18, &[NULL]),
    ];
    for (descriptor, valid) in performatives {
        // The last round leaves the fields valid, and adds a payload.
        for at in 0..=valid.len() {
            let guests = [(); 4].map(|()| {
                let (large, mut fields) = (large_value(&mut random), valid.to_vec());
                let payload = fields.get_mut(at).map(|field| *field = &large).map_or(&large[..], |()| &[]);
                let flood = frame(0, &[&list(descriptor, &fields), payload].concat());
                let mut guest = connect(&gateway, &[login.concat(), links.clone()].concat());
                expect(&mut guest, &["any", "coordinator"]);
                let mut reader = guest.try_clone().unwrap();
                let closed = std::thread::spawn(move || std::io::copy(&mut reader, &mut std::io::sink()));
                // The gateway may close the connection at any frame.
                let _ = guest.write_all(&flood.repeat((8 << 20) / flood.len().max(8 << 10)));
                (guest, closed)
            });
            serve_another_user();
            for (guest, closed) in guests {
                let _ = guest.shutdown(Shutdown::Write);
                let _ = closed.join().unwrap();
            }
            let grown = process.peak().saturating_sub(before);
            assert!(grown < MEMORY_CAP, "{} MiB after field {at} of {descriptor:#x}", grown >> 20);
        }
    }
    await_empty(&gateway);
}

/// Returns a long string or binary, a long list or map, or an array that announces more elements than it has bytes.
fn large_value(random: &mut Random) -> Vec<u8> {
    let size = 2 * (25_000 + random.below(5000));
    let sized = |code: u8, body: &[u8]| [&[code][..], &(body.len() as u32).to_be_bytes(), body].concat();
    let counted =
        |code, count: usize, items: &[u8]| sized(code, &[&(count as u32).to_be_bytes(), items].concat());
    match random.below(3) {
        0 => sized(*random.pick(&[0xb0, 0xb1]), &vec![b'a'; size]),
        1 => counted(*random.pick(&[0xd0, 0xd1]), size, &NULL.repeat(size)),
        _ => counted(0xf0, size << 12, NULL),
    }
}

#[test]
fn a_full_disk_waits_for_a_subscriber_that_gives_no_credit() {
    let config = &[
        ("mappedFileSizeCommitLog", "256KiB"),
        ("maxMessageSize", "64KiB"),
        ("storeSpaceBytes", "4MiB"),
        ("diskSpaceCleanForciblyRatio", "85"),
        ("diskSpaceWarningLevelRatio", "90"),
    ];
    let group = Group::start(&Setup { members: 2, config, ..Setup::default() });
    let mut broker = Connection::connect(&group.broker(group.wait_healthy()).addr()).unwrap();
    assert_eq!(ledger::send(&mut broker, "T", 0, 0, 100).unwrap().code, ResponseCode::SUCCESS);

    let gateway = Gateway::start(&group.names.addr(), &[]);
    let mut socket = connect(&gateway, &opening().concat());
    expect(&mut socket, &["consumer"]);

    // The group holds the same segment from a later message on, until the gateway has reported its subscriber.
    assert_eq!(ledger::send(&mut broker, "T", 0, 1, 100).unwrap().code, ResponseCode::SUCCESS);
    let consumed = [("consumerGroup", "G"), ("topic", "T"), ("queueId", "0"), ("commitOffset", "2")];
    broker.call(RequestCode::UPDATE_CONSUMER_OFFSET, &Fields(&consumed), b"").unwrap();

    until("a rejection that names the subscriber", || {
        let response = ledger::send(&mut broker, "T", 0, 2, 50_000).unwrap();
        response.remark.contains("a JMS subscriber has not received the oldest messages of T")
    });
}

fn opening() -> Vec<Vec<u8>> {
    let filter = map(
        b"\xa3\x01s",
        &[b"\0\x80\0\0\x46\x8c\0\0\0\x04", &*text("p LIKE 'still%' OR (n + 1 > 2)")].concat(),
    );
    let source =
        list(0x28, &[&text("T"), NULL, NULL, NULL, NULL, NULL, NULL, &filter, NULL, NULL, b"\xa3\x05topic"]);
    let (target, coordinator) = (list(0x29, &[&text("T")]), list(0x30, &[]));
    vec![
        b"AMQP\x03\x01\0\0".to_vec(),
        frame(1, &list(0x41, &[b"\xa3\x05PLAIN", b"\xa0\x04\0u\0p"])),
        b"AMQP\0\x01\0\0".to_vec(),
        frame(0, &list(0x10, &[&text("client")])),
        frame(0, &list(0x11, &[NULL, ZERO, MANY, MANY])),
        attach("producer", ZERO, NO, NULL, &target),
        attach("consumer", ONE, YES, &source, NULL),
        attach("coordinator", TWO, NO, NULL, &coordinator),
    ]
}

fn traffic() -> Vec<Vec<u8>> {
    let transaction = b"\xa0\x08\0\0\0\0\0\0\0\x01";
    vec![
        frame(0, &list(0x13, &[ZERO, MANY, ZERO, MANY, ONE, ZERO, MANY])),
        transfer(ZERO, NULL, &message("plain")),
        transfer(TWO, NULL, &value(&list(0x31, &[]))),
        transfer(ZERO, &list(0x34, &[transaction]), &message("transacted")),
        transfer(TWO, NULL, &value(&list(0x32, &[transaction, NO]))),
        frame(0, &list(0x15, &[YES, ZERO, MANY, YES, &list(0x24, &[])])),
        frame(0, &list(0x16, &[ONE, YES])),
        frame(0, &list(0x17, &[])),
        frame(0, &list(0x18, &[])),
    ]
}

fn connect(gateway: &Gateway, bytes: &[u8]) -> TcpStream {
    let mut socket = TcpStream::connect(("127.0.0.1", gateway.amqp)).unwrap();
    socket.set_read_timeout(Some(DEADLINE)).unwrap();
    socket.write_all(bytes).unwrap();
    socket
}

fn expect(socket: &mut TcpStream, texts: &[&str]) {
    let (mut all, mut part) = (String::new(), [0; 4096]);
    while !texts.iter().all(|text| all.contains(text)) {
        let Ok(size @ 1..) = socket.read(&mut part) else { panic!("expected {texts:?}, got {all:?}") };
        all.extend(part[..size].iter().map(|byte| char::from(*byte)));
    }
}

fn message(body: &str) -> Vec<u8> {
    [list(0x70, &[YES]), b"\0\x53\x74".to_vec(), map(&text("p"), &text(body)), value(&text(body))].concat()
}

fn transfer(handle: &[u8], state: &[u8], payload: &[u8]) -> Vec<u8> {
    frame(0, &[&list(0x14, &[handle, ZERO, b"\xa0\0", ZERO, NO, NO, NULL, state]), payload].concat())
}

fn map(key: &[u8], value: &[u8]) -> Vec<u8> {
    [&[0xc1, (key.len() + value.len() + 1) as u8, 2], key, value].concat()
}
