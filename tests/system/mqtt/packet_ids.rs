//! Tests how many QoS 2 messages an MQTT 3.1.1 client may leave unreleased. That version cannot announce a limit.

use std::ops::RangeInclusive;

use testkit::wait::until;

use crate::mqtt::client::{Client, message};
use crate::mqtt::fixture::Fixture;

/// Packets without their last two bytes, which are the packet identifier.
const PUBLISH: &[u8] = b"\x34\x05\0\x01t";
const PUBREC: &[u8] = b"\x50\x02";
const PUBREL: &[u8] = b"\x62\x02";
const PUBCOMP: &[u8] = b"\x70\x02";

fn connect(fixture: &Fixture, is_resumed: bool) -> Client {
    let mut client = Client::open(fixture.gateway.mqtt);
    client.write(b"\x10\x0d\0\x04MQTT\x04\0\0\0\0\x01d");
    assert_eq!(client.frame().unwrap(), [0x20, 2, is_resumed.into(), 0]);
    client
}

fn packet(kind: &[u8], id: u16) -> Vec<u8> {
    [kind, &id.to_be_bytes()].concat()
}

fn exchange(client: &mut Client, ids: RangeInclusive<u16>, request: &[u8], response: &[u8]) {
    for ids in Vec::from_iter(ids).chunks(4096) {
        client.write(&Vec::from_iter(ids.iter().flat_map(|id| packet(request, *id))));
        ids.iter().for_each(|id| assert_eq!(client.frame(), Some(packet(response, *id)), "{id}"));
    }
}

#[test]
fn mqtt_3_client_uses_every_packet_identifier_and_resumes_without_duplicates() {
    let fixture = Fixture::start(&[]);
    exchange(&mut connect(&fixture, false), 1..=u16::MAX, PUBLISH, PUBREC);

    let mut subscriber = fixture.subscriber("t");
    let mut resumed = connect(&fixture, true);
    exchange(&mut resumed, 65_000..=u16::MAX, PUBLISH, PUBREC);
    exchange(&mut resumed, 1..=u16::MAX, PUBREL, PUBCOMP);
    fixture.client().publish(message("t", "no duplicate"));
    assert_eq!(subscriber.line(), "t no duplicate");

    exchange(&mut resumed, 1..=1, PUBLISH, PUBREC);
    assert_eq!(subscriber.line(), "t ");
}

#[test]
fn many_packet_identifiers_count_against_the_memory_of_sessions() {
    let fixture = Fixture::start(&[("mqttMaxSessionBytes", "2KiB")]);
    let mut client = connect(&fixture, false);
    exchange(&mut client, 1..=1024, PUBLISH, PUBREC);

    client.write(&packet(PUBLISH, 1025));
    assert_eq!(client.frame(), None);
    until("the log to name the limit", || {
        fixture.gateway.log().contains("exceed mqttMaxSessionBytes;").then_some(())
    });
}
