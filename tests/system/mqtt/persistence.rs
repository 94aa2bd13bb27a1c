//! Tests persistent sessions and QoS 2.

use mqtt_proto::v5::{
    Disconnect, Packet, Puback, Pubcomp, Publish, Pubrec, Pubrel, Unsubscribe, UserProperty,
};
use mqtt_proto::{Pid, QoS};
use testkit::wait::until;
use tests::connection::Connection;

use crate::mqtt::client::{
    Client, at_qos_0, at_qos_2, bytes, changed, id_of, message, numbered, persistent, retained,
};
use crate::mqtt::fixture::Fixture;

fn resumed(port: u16, client_id: &str) -> Client {
    let (client, is_resumed) = Client::resume(port, persistent(client_id));
    assert!(is_resumed);
    client
}

#[test]
fn a_session_gets_at_any_gateway_what_all_broker_groups_stored_while_it_was_away() {
    let fixture = Fixture::pair(&[]);
    let (mut device, is_resumed) = Client::resume(fixture.gateway.mqtt, persistent("device"));
    assert!(!is_resumed);
    assert_eq!(["t/#", "cmd/+", "dropped"].map(|filter| device.subscribe(filter, 1)), [1; 3]);
    assert_eq!(
        device.request(Unsubscribe::new(Pid::default(), vec!["dropped".try_into().unwrap()])),
        ("UNSUBACK", 0)
    );
    device.disconnect();

    let mut publisher = fixture.client();
    publisher.send(at_qos_0(message("cmd/x", "not queued")));
    publisher.publish(message("dropped", "x"));
    let name = |n: usize| ["t/a", "cmd/b"][n % 2];
    (0..300).for_each(|n| publisher.publish(numbered(name(n), n)));
    let mut second_group = Connection::connect(&fixture.cluster.broker(1)).unwrap();
    assert_eq!(tests::ledger::send(&mut second_group, "t", 0, 0, 100).unwrap().code.0, 0);
    fixture.cluster.kill(&fixture.cluster.broker_member(0));

    let mut device = resumed(fixture.other.mqtt, "device");
    let (others, own): (Vec<_>, Vec<_>) =
        (0..301).map(|_| device.line()).partition(|line| line.starts_with("t "));
    assert_eq!((others.len(), own), (1, (0..300).map(|n| format!("{} {n}", name(n))).collect()));
    device.disconnect();

    let mut device = resumed(fixture.gateway.mqtt, "device");
    publisher.publish(message("t/a", "new"));
    assert_eq!(device.line(), "t/a new");

    device.send(changed(Disconnect::new_normal(), |d| d.properties.session_expiry_interval = Some(1)));
    let sessions = || fixture.cluster.metric(&fixture.cluster.broker_member(0), "gantry_mqtt_sessions", "");
    until("the session to expire", || (sessions() == 1.0).then_some(()));
    assert!(!Client::resume(fixture.other.mqtt, persistent("device")).1);
}

#[test]
fn a_session_lasts_as_long_as_its_client_asks_unless_the_settings_have_a_maximum() {
    let limited = [("mqttMaxSessionExpiryMillis", "60000")];
    for (settings, expected) in [(&[][..], None), (&limited, Some(60))] {
        let fixture = Fixture::start(settings);
        let mut device = Client::open(fixture.gateway.mqtt);
        device.send(changed(persistent("device"), |c| c.properties.session_expiry_interval = Some(u32::MAX)));
        let Some(Packet::Connack(ack)) = device.packet() else { panic!("expected CONNACK") };
        assert_eq!(ack.properties.session_expiry_interval, expected);

        let described = fixture.gantry("mqtt session describe device");
        assert_eq!(described.contains("never"), expected.is_none(), "{described}");
    }
}

#[test]
fn pruning_deletes_only_the_sessions_that_have_been_offline_for_that_long() {
    let fixture = Fixture::start(&[]);
    let _connected = Client::resume(fixture.gateway.mqtt, persistent("connected"));
    for client_id in ["first", "second"] {
        Client::resume(fixture.gateway.mqtt, persistent(client_id)).0.disconnect();
    }
    testkit::wait::until("both to be offline", || {
        fixture.gantry("mqtt sessions").matches("offline").count() == 2
    });

    assert_eq!(fixture.gantry("mqtt session prune --offline-for 30d").trim(), "0 MQTT sessions deleted");
    assert_eq!(
        fixture.gantry("mqtt session prune --offline-for 1ms --yes").trim(),
        "2 MQTT sessions deleted"
    );
    assert_eq!(fixture.gantry("mqtt sessions -o json").lines().count(), 1);
}

#[test]
fn unfinished_exchanges_continue_with_their_packet_ids_after_the_gateway_is_killed() {
    let fixture = Fixture::pair(&[]);
    let mut sender = Client::resume(fixture.gateway.mqtt, persistent("sender")).0;
    sender.publish(retained("pay/limit", "retained"));
    let mut receiver = Client::resume(fixture.gateway.mqtt, persistent("receiver")).0;
    assert_eq!(receiver.subscribe("pay/#", 2), 2);
    sender.publish(message("pay/a", "acknowledged"));
    for n in [1, 2] {
        assert_eq!(sender.request(at_qos_2(numbered("pay/a", n), n)), ("PUBREC", 0));
    }
    let [from_retained, acknowledged, received, unseen] = [(); 4].map(|()| receiver.peek());
    let id = |message: &Publish| message.qos_pid.pid().unwrap();
    assert_eq!(
        [&from_retained, &received].map(|m| (m.retain, m.qos_pid.qos())),
        [(true, QoS::Level1), (false, QoS::Level2)]
    );
    receiver.send(Puback::new_success(id(&acknowledged)));
    assert_eq!(receiver.request(Pubrec::new_success(id(&received))), ("PUBREL", 0));
    fixture.gateway.kill();

    // The sender has seen no PUBREC. After the release, the same packet id is a new message.
    let mut sender = resumed(fixture.other.mqtt, "sender");
    assert_eq!(sender.request(changed(at_qos_2(numbered("pay/a", 2), 2), |m| m.dup = true)), ("PUBREC", 0));
    assert_eq!(sender.request(Pubrel::new_success(id_of(2))), ("PUBCOMP", 0));
    assert_eq!(sender.request(at_qos_2(message("pay/a", "new"), 2)), ("PUBREC", 0));

    let mut receiver = resumed(fixture.other.mqtt, "receiver");
    assert_eq!(receiver.packet(), Some(Pubrel::new_success(id(&received)).into()));
    receiver.send(Pubcomp::new_success(id(&received)));
    for first in [from_retained, unseen] {
        assert_eq!(receiver.peek(), Publish { dup: true, ..first });
    }
    let last = receiver.peek();
    assert_eq!((&last.payload[..], last.dup), (&b"new"[..], false));
    assert_eq!(receiver.request(Packet::Pingreq), ("PINGRESP", 0));
}

#[test]
fn a_slow_persistent_subscriber_falls_behind_and_misses_nothing() {
    const COUNT: usize = 400;
    for bound in [("mqttMaxQueuedBytes", "64KiB"), ("maxBufferedBytes", "2MiB")] {
        let fixture = Fixture::start(&[bound, ("mqttMaxInflight", "2")]);
        let (mut slow, mut publisher) =
            (Client::resume(fixture.gateway.mqtt, persistent("slow")).0, fixture.client());
        assert_eq!(slow.subscribe("t", 1), 1);
        let mut quick = fixture.subscriber("t");
        let payload = |n: usize| format!("{n:08}").repeat(1000);
        for n in 0..COUNT {
            publisher.publish(message("t", payload(n)));
            assert!(quick.receive().payload == payload(n));
        }
        until("the backlog to leave memory", || (fixture.metric("buffered_bytes", "") < 600e3).then_some(()));
        (0..COUNT).for_each(|n| assert!(slow.receive().payload == payload(n), "{n}"));
        assert_eq!(fixture.metric("refusals_total", ""), 0.0);
    }
}

#[test]
fn many_sessions_catch_up_together_while_messages_arrive() {
    const SESSIONS: usize = 40;
    let fixture = Fixture::pair(&[]);
    let (mut publisher, mut published) = (fixture.client(), 0);
    let mut publish = |count: usize| {
        let numbers = published..published + count;
        publisher.write(&numbers.flat_map(|n| bytes(numbered("all", n))).collect::<Vec<_>>());
        (0..count).for_each(|_| assert_eq!(publisher.response(), ("PUBACK", 0)));
        published += count;
    };
    for n in 0..SESSIONS {
        let mut device = Client::resume(fixture.gateway.mqtt, persistent(&n.to_string())).0;
        assert_eq!([device.subscribe("all", 1), device.subscribe(&format!("own{n}"), 1)], [1, 1]);
        device.disconnect();
        publish(3);
    }
    let resume = |n: usize| {
        publish(1);
        resumed(fixture.other.mqtt, &n.to_string())
    };
    for (n, mut device) in (0..SESSIONS).map(resume).collect::<Vec<_>>().into_iter().enumerate() {
        (3 * n..4 * SESSIONS)
            .for_each(|number| assert_eq!(device.line(), format!("all {number}"), "session {n}"));
    }
}

#[test]
fn mqtt_3_1_clients_may_repeat_control_packets_with_dup() {
    let fixture = Fixture::start(&[]);
    let mut client = Client::open(fixture.gateway.mqtt);
    client.write(b"\x10\x0f\0\x06MQIsdp\x03\0\0\0\0\x01k");
    // PUBREL, SUBSCRIBE, UNSUBSCRIBE and DISCONNECT
    client.write(b"\x6a\x02\0\x01\x8a\x06\0\x02\0\x01t\0\xaa\x05\0\x03\0\x01t\xe0\0");
    assert_eq!(client.rest(), b"\x20\x02\0\0\x70\x02\0\x01\x90\x03\0\x02\0\xb0\x02\0\x03");
}

#[test]
fn qos_2_delivery_that_cannot_be_repeated_releases_its_packet_identifier() {
    let fixture = Fixture::pair(&[]);
    let (mut first, _) = Client::resume(fixture.gateway.mqtt, persistent("reader"));
    first.subscribe("t", 2);
    assert_eq!(fixture.client().request(at_qos_2(message("t", vec![7; 1000]), 0)), ("PUBREC", 0));
    let id = first.peek().qos_pid.pid().unwrap();
    first.disconnect();

    let small = changed(persistent("reader"), |connect| connect.properties.max_packet_size = Some(500));
    let (mut second, _) = Client::resume(fixture.other.mqtt, small);
    assert_eq!(second.packet(), Some(Pubrel::new_success(id).into()));
}

#[test]
fn a_repeated_delivery_omits_the_properties_on_which_some_clients_disconnect() {
    let fixture = Fixture::start(&[]);
    let mut device = Client::resume(fixture.gateway.mqtt, persistent("device")).0;
    assert_eq!(device.subscribe("t", 1), 1);
    let properties = [("a", "1\n2"), ("TTL", "5")]
        .map(|(name, value)| UserProperty { name: name.into(), value: value.into() });
    fixture
        .client()
        .publish(changed(message("t", ""), |m| m.properties.user_properties = properties.to_vec()));
    assert_eq!(device.peek().properties.user_properties, properties);
    assert_eq!(resumed(fixture.gateway.mqtt, "device").peek().properties.user_properties, properties[1..]);
}
