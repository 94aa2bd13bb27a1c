//! Tests the MQTT gateway with malformed packets.

use mqtt_proto::Pid;
use mqtt_proto::v5::{Disconnect, Puback, Unsubscribe, UserProperty};
use testkit::campaign::{seed, size};
use testkit::random::Random;
use tests::mutate::mutate;

use crate::mqtt::client::{CONNECT_V3, Client, bytes, changed, connect_packet, message, subscription, will};
use crate::mqtt::fixture::Fixture;

#[test]
fn broken_packets_end_their_own_connection_and_nothing_else() {
    let fixture = Fixture::start(&[]);
    let seed = seed();
    let (mut publisher, mut subscriber) = (fixture.client(), fixture.subscriber("t/healthy"));
    let rich = changed(message("t/a", "text"), |m| {
        m.properties.user_properties.push(UserProperty { name: "a".into(), value: "b".into() });
        (m.properties.correlation_data, m.properties.message_expiry_interval) = (Some("c".into()), Some(9));
    });
    let v5 = vec![
        bytes(connect_packet(|c| {
            (c.last_will, c.username, c.properties.receive_max) =
                (Some(will("t/a")), Some("u".into()), Some(3))
        })),
        bytes(subscription("t/+/#", 1)),
        bytes(subscription("$share/g/t", 1)),
        bytes(rich),
        bytes(Puback::new_success(Pid::default())),
        bytes(Unsubscribe::new(Pid::default(), vec!["t/+/#".try_into().unwrap()])),
        bytes(Disconnect::new_normal()),
    ];
    let v3 = [
        CONNECT_V3,
        b"\x82\x08\0\x01\0\x03t/#\x01",
        b"\x32\x06\0\x01t\0\x01x",
        b"\xa2\x05\0\x01\0\x01t",
        b"\xc0\0",
    ];
    let dialogues = [v5, v3.map(Vec::from).into()];
    let count = size(600, 20_000);
    for index in 0..count {
        let mut random = Random::nth(seed, index);
        let mut packets = random.pick(&dialogues).clone();
        let at = random.below(packets.len());
        let mut broken = mutate(&mut random, &packets[at], &packets);
        // With the right length, the damage gets past the framing.
        if random.one_in(2) && (2..130).contains(&broken.len()) {
            broken[1] = broken.len() as u8 - 2;
        }
        packets[at] = broken;
        let mut client = Client::open(fixture.gateway.mqtt);
        client.write(&packets.concat());
        client.stop_writing();
        client.rest();
    }
    assert!(!fixture.gateway.log().contains("panicked"), "SEED={seed}");
    assert!(fixture.metric("refusals_total", "malformed") > count as f64 / 10.0);
    publisher.publish(message("t/healthy", "still"));
    assert_eq!(subscriber.line(), "t/healthy still");
    drop((publisher, subscriber));
    fixture.await_empty();
}
