//! A user without permissions sends requests with large and repeated fields, while another one sends and receives.

use std::time::Duration;

use proxy::v2::Code;
use testkit::campaign::{seed, size};
use testkit::random::Random;
use testkit::wait::DEADLINE;
use tests::server::Server;
use tokio::task::JoinSet;

use super::fixture::*;
use crate::mqtt::client::{Client, message};

const SCHEMA: &str = include_str!("../../../proxy/proto/messaging.proto");
const SETTINGS: &[(&str, &str)] = &[("maxBufferedBytes", "16MiB")];
/// How far a server's peak memory may grow. Its allocations fail at four times as much, which includes unused mappings.
const MEMORY_CAP: u64 = 80 << 20;

#[tokio::test(flavor = "multi_thread")]
async fn every_field_of_every_rpc_stays_within_the_memory_of_a_proxy() {
    let (fixture, mut random) = (Fixture::start(SETTINGS), seeded());
    let (shop, guest) = (fixture.grpc("shop").await, fixture.grpc("guest").await);
    assert_eq!(consume(&shop, "g", Duration::ZERO).await, Err(Code::MessageNotFound));
    let before = cap(&fixture.proxy);
    let rpcs = Vec::from_iter(
        SCHEMA.lines().filter_map(|line| line.strip_prefix("  rpc ")?.split_once(')')?.0.split_once('(')),
    );
    assert_eq!(rpcs.len(), 13);
    for (rpc, request) in rpcs.repeat(size(1, 5)) {
        let limit: usize = match rpc {
            "SendMessage" => 5 << 20,
            "ReceiveMessage" => 64 << 10,
            _ => 1 << 20,
        };
        for some in fields(request.trim_start_matches("stream ")).chunks(8) {
            let mut calls = JoinSet::new();
            for (path, is_repeated) in some {
                let size = limit - 100 - random.below(limit / 8);
                let innermost = if *is_repeated {
                    field(path[0], b"").repeat(size / 2)
                } else {
                    field(path[0], &vec![b'a'; size >> random.below(6)])
                };
                let request = path[1..].iter().fold(innermost, |inner, number| field(*number, &inner));
                let body = [&[0][..], &(request.len() as u32).to_be_bytes(), &request].concat();
                let channel = with_id(&guest, random.below(1000));
                calls.spawn(async move {
                    channel.start_raw("POST".parse().unwrap(), rpc, body).await?.1.all::<()>().await
                });
            }
            assert_eq!(
                (send(&shop, 1000).await, consume(&shop, "g", DEADLINE).await),
                (Code::Ok, Ok(1000)),
                "{rpc}"
            );
            for ended in calls.join_all().await {
                assert!(ended.is_ok() || rpc == "Telemetry", "{rpc}: {ended:?}");
            }
            let grown = peak(&fixture.proxy).saturating_sub(before);
            assert!(grown < MEMORY_CAP, "{} MiB after {rpc} {some:?}", grown >> 20);
        }
    }
    println!("the proxy grew by {} MiB", peak(&fixture.proxy).saturating_sub(before) >> 20);
    fixture.await_proxy_metric("buffered_bytes", |bytes| bytes == 0.0);
}

#[test]
fn every_mqtt_packet_stays_within_the_memory_of_a_gateway() {
    let (fixture, mut random) = (Fixture::start(SETTINGS), seeded());
    let [mut shop, mut bank] = ["shop", "bank"].map(|user| fixture.device(user, "").unwrap());
    assert_eq!(bank.subscribe("t", 1), 1);
    let (gateway, property) = (&fixture.mqtt.gateway, &b"\x26\0\0\0\0"[..]);
    let before = cap(gateway);
    // The first byte, the bytes before a list, its element, and the bytes after it.
    type Template = (u8, &'static [u8], &'static [u8], &'static [u8]);
    let packets: [Template; 9] = [
        (0x10, b"\0\x04MQTT\x05\x82\0\0", property, b"\0\0\0\x01x"),
        (0x10, b"\0\x04MQTT\x05\x86\0\0\0\0\0", property, b"\0\x01t\0\0\0\x01y"),
        (0x32, b"\0\x01t\0\x01", property, b""),
        (0x32, b"\0\x01t\0\x01\0", b"payload", b""),
        (0x40, b"\0\x01\0", property, b""),
        (0x82, b"\0\x01", property, b"\0\x01t\0"),
        (0x82, b"\0\x01\0", b"\0\x01t\0", b""),
        (0xA2, b"\0\x01\0", b"\0\x01t", b""),
        (0xE0, b"\0", property, b""),
    ];
    for (first, head, element, tail) in packets.repeat(size(1, 5)) {
        let limit: usize = if first == 0x32 { 4 << 20 } else { 128 << 10 };
        let guests = [(); 4].map(|()| {
            let list = element.repeat((limit - 100 - random.below(limit / 8)) / element.len());
            let body = [head, &if element == property { delimited(&list) } else { list }, tail].concat();
            let mut guest =
                if first == 0x10 { Client::open(gateway.mqtt) } else { fixture.device("guest", "").unwrap() };
            guest.write(&[vec![first], delimited(&body)].concat());
            guest.stop_writing();
            guest
        });
        shop.publish(message("t", "served"));
        assert_eq!(bank.line(), "t served");
        guests.into_iter().for_each(|mut guest| _ = guest.rest());
        let grown = peak(gateway).saturating_sub(before);
        assert!(grown < MEMORY_CAP, "{} MiB after packet {first:#x}", grown >> 20);
    }
    println!("the gateway grew by {} MiB", peak(gateway).saturating_sub(before) >> 20);
    drop((shop, bank));
    fixture.mqtt.await_empty();
}

fn seeded() -> Random {
    let seed = seed();
    println!("SEED={seed}");
    Random::new(seed)
}

/// Caps a server's memory, and returns its peak so far.
fn cap(server: &Server) -> u64 {
    server.process().unwrap().cap_memory(4 * MEMORY_CAP);
    peak(server)
}

fn peak(server: &Server) -> u64 {
    server.process().unwrap().peak()
}

/// Returns the fields of a message that can be large, at any depth: the numbers from the innermost to the outermost, and
/// whether the field is repeated.
fn fields(message: &str) -> Vec<(Vec<usize>, bool)> {
    let Some((_, rest)) = SCHEMA.split_once(&format!("\nmessage {message} {{")) else { return Vec::new() };
    let mut found = Vec::new();
    for declaration in rest.split("\n\n").next().unwrap().split(';') {
        let [.., kind, _, "=", number] = Vec::from_iter(declaration.split_whitespace())[..] else { continue };
        let number = number.parse().unwrap();
        if declaration.contains("repeated ") || declaration.contains("map<") {
            found.push((vec![number], true));
        }
        if matches!(kind, "string" | "bytes") {
            found.push((vec![number], false));
        }
        found.extend(
            fields(kind).into_iter().map(|(path, is_repeated)| ([path, vec![number]].concat(), is_repeated)),
        );
    }
    found
}

fn field(number: usize, content: &[u8]) -> Vec<u8> {
    [varint(number << 3 | 2), delimited(content)].concat()
}

fn delimited(content: &[u8]) -> Vec<u8> {
    [&varint(content.len()), content].concat()
}

/// Encodes an integer as both Protobuf and MQTT do.
fn varint(value: usize) -> Vec<u8> {
    if value < 0x80 { vec![value as u8] } else { [vec![value as u8 | 0x80], varint(value >> 7)].concat() }
}
