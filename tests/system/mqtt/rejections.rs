//! Tests the MQTT rejections listed in the manual, and the gateway's limits.

use mqtt_proto::v5::{ConnackProperties, Packet, UserProperty};
use mqtt_proto::{Pid, QoS, QosPid};
use testkit::wait::until;

use crate::mqtt::client::{CONNECT_V3, Client, bytes, changed, connect_packet, message, subscription, will};
use crate::mqtt::fixture::Fixture;

#[test]
fn mqtt_5_clients_get_a_reason_code() {
    let fixture = Fixture::start(&[
        ("maxMessageSize", "1KiB"),
        ("mqttMaxSubscriptions", "1"),
        ("mqttMaxFilterBytes", "1KiB"),
    ]);
    let mut client = Client::open(fixture.gateway.mqtt);
    client
        .send(connect_packet(|c| (c.clean_start, c.properties.session_expiry_interval) = (false, Some(60))));
    let Some(Packet::Connack(mut ack)) = client.packet() else { panic!("expected CONNACK") };
    assert!(!ack.session_present && ack.properties.assigned_client_id.take().is_some());
    let announced = ConnackProperties {
        session_expiry_interval: Some(0),
        max_qos: Some(QoS::Level1),
        retain_available: Some(false),
        shared_subscription_available: Some(false),
        receive_max: Some(64),
        max_packet_size: Some(129 << 10),
        ..ConnackProperties::default()
    };
    assert_eq!(ack.properties, announced);

    for (connect, code) in [
        (connect_packet(|c| c.client_id = "x".repeat(257).into()), 0x85),
        (connect_packet(|c| c.properties.auth_method = Some("SCRAM-SHA-1".into())), 0x8C),
        (connect_packet(|c| c.properties.receive_max = Some(0)), 0x82),
        (connect_packet(|c| c.last_will = Some(will("missing"))), 0x90),
        (connect_packet(|c| c.last_will = Some(changed(will("t"), |w| w.retain = true))), 0x9A),
        (connect_packet(|c| c.last_will = Some(changed(will("t"), |w| w.qos = QoS::Level2))), 0x9B),
    ] {
        assert_eq!(Client::open(fixture.gateway.mqtt).request(connect), ("CONNACK", code));
    }

    let plain = || message("t", "");
    let with = |name: &str, value: &str| {
        bytes(changed(plain(), |m| {
            m.properties.user_properties.push(UserProperty { name: name.into(), value: value.into() })
        }))
    };
    for (packet, response) in [
        (bytes(changed(plain(), |m| m.retain = true)), ("DISCONNECT", 0x9A)),
        (bytes(changed(plain(), |m| m.qos_pid = QosPid::Level2(Pid::default()))), ("DISCONNECT", 0x9B)),
        (bytes(changed(plain(), |m| m.properties.topic_alias = Some(1))), ("DISCONNECT", 0x94)),
        (
            bytes(changed(message("t", [255]), |m| m.properties.payload_is_utf8 = Some(true))),
            ("DISCONNECT", 0x99),
        ),
        (bytes(changed(message("missing", ""), |m| m.qos_pid = QosPid::Level0)), ("DISCONNECT", 0x90)),
        (bytes(message("t", [0; 1025])), ("DISCONNECT", 0x95)),
        (b"\x30\xff\xff\xff\x7f".into(), ("DISCONNECT", 0x95)),
        (b"\x30\xff\xff\xff\xff".into(), ("DISCONNECT", 0x81)),
        (b"\xc0\x01\0".into(), ("DISCONNECT", 0x81)),
        (bytes(connect_packet(|_| {})), ("DISCONNECT", 0x82)),
        (bytes(message("missing/a", "")), ("PUBACK", 0x90)),
        (bytes(message("/t", "")), ("PUBACK", 0x90)),
        (bytes(message("t/\u{2}DELAY\u{1}3", "")), ("PUBACK", 0x90)),
        (bytes(message("SCHEDULE_TOPIC_XXXX", "")), ("PUBACK", 0x90)),
        (with("WAIT", "false"), ("PUBACK", 0x83)),
        (with("originMqttTopic", "t/b"), ("PUBACK", 0x83)),
        (with("a", "\u{2}WAIT\u{1}false"), ("PUBACK", 0x83)),
        (with("a", &"x".repeat(32 << 10)), ("PUBACK", 0x83)),
        (bytes(subscription("#", 0)), ("SUBACK", 0x8F)),
        (bytes(subscription("+/a", 0)), ("SUBACK", 0x8F)),
        (bytes(subscription("$SYS/#", 0)), ("SUBACK", 0x8F)),
        (bytes(subscription("missing/#", 0)), ("SUBACK", 0x8F)),
        (bytes(subscription(&"t/".repeat(32), 0)), ("SUBACK", 0x8F)),
        (bytes(subscription("$share/g/t", 0)), ("SUBACK", 0x9E)),
    ] {
        let mut client = fixture.client();
        client.write(&packet);
        assert_eq!(client.response(), response, "{:.100}", packet.escape_ascii().to_string());
        assert_eq!(
            client.request(Packet::Pingreq).0,
            if response.0 == "DISCONNECT" { "closed" } else { "PINGRESP" }
        );
    }
    assert_eq!(fixture.metric("messages_total", ""), 0.0);

    assert_eq!(["t", "t/b", "t"].map(|filter| client.subscribe(filter, 0)), [0, 0x97, 0]);
    let _fills_the_budget = fixture.subscriber("t/a/b/c");
    assert_eq!(fixture.client().subscribe("t", 0), 0x97);
}

#[test]
fn mqtt_3_clients_get_a_return_code_or_a_line_in_the_log() {
    let fixture = Fixture::start(&[]);
    let connected = |packet: &[u8]| [CONNECT_V3, packet].concat();
    let accepted = b"\x20\x02\0\0";
    let cases: [(Vec<u8>, &[u8], &str); 8] = [
        (b"\x10\x0d\0\x04MQTT\x04\0\0\0\0\x01k".into(), b"", "kept_session"),
        (b"\x10\x0c\0\x04MQTT\x04\0\0\0\0\0".into(), b"\x20\x02\0\x02", "client_id"),
        (b"\x10\x0c\0\x04MQTT\x06\x02\0\0\0\0".into(), b"\x20\x02\0\x01", "version"),
        (b"GET /mqtt HTTP/1.1\r\n".into(), b"", "protocol_error"),
        (connected(b"\x33\x05\0\x01t\0\x01"), accepted, "retain"),
        (connected(b"\x34\x05\0\x01t\0\x01"), accepted, "qos_2"),
        (connected(b"\x32\x05\0\x01t\0\x01\x32\x05\0\x01u\0\x02"), b"\x20\x02\0\0\x40\x02\0\x01", "topic"),
        (connected(b"\x82\x06\0\x01\0\x01#\0\xe0\0"), b"\x20\x02\0\0\x90\x03\0\x01\x80", "filter"),
    ];
    for (sent, response, reason) in cases {
        let mut client = Client::open(fixture.gateway.mqtt);
        client.write(&sent);
        assert_eq!((&*client.rest(), fixture.metric("refusals_total", reason)), (response, 1.0), "{reason}");
    }
    until("the client's name in the log", || {
        fixture
            .gateway
            .log()
            .lines()
            .any(|line| line.contains("\"k\"") && line.contains("clean session"))
            .then_some(())
    });
}

#[test]
fn connections_are_limited_and_must_begin_in_time() {
    let fixture = Fixture::start(&[("maxConnections", "3")]);
    let mut clients = Vec::new();
    until("three connections", || {
        let mut client = Client::open(fixture.gateway.mqtt);
        clients.extend((client.request(connect_packet(|_| {})) == ("CONNACK", 0)).then_some(client));
        (clients.len() == 3).then_some(())
    });
    assert_eq!(Client::open(fixture.gateway.mqtt).request(connect_packet(|_| {})), ("closed", 0));

    let impatient =
        tests::gateway::Gateway::start(&fixture.cluster.name_server(0), &[("handshakeTimeoutMillis", "100")]);
    for sent in [0, 5] {
        let mut client = Client::open(impatient.mqtt);
        client.write(&CONNECT_V3[..sent]);
        assert_eq!(client.frame(), None);
    }
}
