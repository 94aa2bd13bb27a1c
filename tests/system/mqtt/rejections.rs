//! Tests the MQTT rejections listed in the manual, and the gateway's limits.

use mqtt_proto::v5::{ConnackProperties, Disconnect, Packet, UserProperty};
use testkit::wait::until;

use crate::mqtt::client::{
    CONNECT_V3, Client, at_qos_0, at_qos_2, bytes, changed, connect_packet, message, persistent, retained,
    subscription, will,
};
use crate::mqtt::fixture::Fixture;

#[test]
fn mqtt_5_clients_get_a_reason_code() {
    let fixture = Fixture::start(&[
        ("maxMessageSize", "1KiB"),
        ("mqttMaxSubscriptions", "1"),
        ("mqttMaxFilterBytes", "1KiB"),
    ]);
    fixture.gantry("topic create closed --permission Read");
    let mut client = Client::open(fixture.gateway.mqtt);
    client.send(changed(persistent(""), |c| c.properties.session_expiry_interval = Some(u32::MAX)));
    let Some(Packet::Connack(mut ack)) = client.packet() else { panic!("expected CONNACK") };
    assert!(!ack.session_present && ack.properties.assigned_client_id.take().is_some());
    let announced = ConnackProperties {
        topic_alias_max: Some(64),
        receive_max: Some(64),
        max_packet_size: Some(129 << 10),
        ..ConnackProperties::default()
    };
    assert_eq!(ack.properties, announced);

    for (connect, code) in [
        (connect_packet(|c| c.client_id = "x".repeat(257).into()), 0x85),
        (connect_packet(|c| c.properties.auth_method = Some("SCRAM-SHA-1".into())), 0x8C),
        (connect_packet(|c| c.properties.receive_max = Some(0)), 0x82),
        (connect_packet(|c| c.last_will = Some(will("t/\u{1}"))), 0x90),
        (connect_packet(|c| c.last_will = Some(will("$SYS/x"))), 0x87),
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
        (bytes(changed(plain(), |m| m.properties.topic_alias = Some(65))), ("DISCONNECT", 0x94)),
        (bytes(changed(message("", ""), |m| m.properties.topic_alias = Some(1))), ("DISCONNECT", 0x82)),
        (
            bytes(changed(subscription("$share/g/t", 0), |s| s.topics[0].1.no_local = true)),
            ("DISCONNECT", 0x82),
        ),
        (
            bytes(changed(Disconnect::new_normal(), |d| d.properties.session_expiry_interval = Some(1))),
            ("DISCONNECT", 0x82),
        ),
        (
            bytes(changed(message("t", [255]), |m| m.properties.payload_is_utf8 = Some(true))),
            ("DISCONNECT", 0x99),
        ),
        (bytes(at_qos_0(message("closed", ""))), ("DISCONNECT", 0x90)),
        (bytes(message("t", [0; 1025])), ("DISCONNECT", 0x95)),
        (b"\x30\xff\xff\xff\x7f".into(), ("DISCONNECT", 0x95)),
        (b"\x30\xff\xff\xff\xff".into(), ("DISCONNECT", 0x81)),
        (b"\xc0\x01\0".into(), ("DISCONNECT", 0x81)),
        (bytes(connect_packet(|_| {})), ("DISCONNECT", 0x82)),
        (bytes(message("closed/a", "")), ("PUBACK", 0x90)),
        (bytes(at_qos_2(message("closed/a", ""), 0)), ("PUBREC", 0x90)),
        (bytes(message("t/\u{2}DELAY\u{1}3", "")), ("PUBACK", 0x90)),
        (bytes(message(&"x".repeat(8193), "")), ("PUBACK", 0x90)),
        (bytes(message("$SYS/broker/uptime", "")), ("PUBACK", 0x87)),
        (with("a", &"x".repeat(32 << 10)), ("PUBACK", 0x83)),
        (bytes(subscription(&"t/".repeat(200), 0)), ("SUBACK", 0x8F)),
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

    let mut hasty = fixture.client();
    hasty.write(&(0..65).flat_map(|n| bytes(at_qos_2(message("other", ""), n))).collect::<Vec<_>>());
    (0..64).for_each(|_| assert_eq!(hasty.response(), ("PUBREC", 0)));
    assert_eq!(hasty.response(), ("DISCONNECT", 0x93));
}

#[test]
fn the_home_group_limits_sessions_and_retained_messages_but_accepts_what_frees_room() {
    let fixture = Fixture::start(&[
        ("mqttMaxSessions", "2"),
        ("mqttMaxSessionBytes", "2KiB"),
        ("mqttMaxRetainedBytes", "1KiB"),
    ]);
    let port = fixture.gateway.mqtt;
    let (mut first, _second) =
        (Client::resume(port, persistent("first")).0, Client::resume(port, persistent("second")).0);
    assert_eq!(Client::open(port).request(persistent("third")), ("CONNACK", 0x97));
    assert!(Client::resume(port, persistent("second")).1);

    let long = "f".repeat(1024);
    assert_eq!([first.subscribe(&long, 1), first.subscribe("short", 1)], [0x97, 1]);

    first.publish(retained("a", [0; 500]));
    assert_eq!(first.request(retained("b", [0; 500])), ("PUBACK", 0x97));
    for message in [
        retained("a", [1; 500]),
        retained("a", ""),
        retained("b", [0; 500]),
        message(&long, "rejected filter"),
    ] {
        first.publish(message);
    }
    first.publish(message("short", "next"));
    assert_eq!(first.line(), "short next");
}

#[test]
fn mqtt_3_clients_get_a_return_code_or_a_line_in_the_log() {
    let fixture = Fixture::start(&[]);
    let connected = |packet: &[u8]| [CONNECT_V3, packet].concat();
    fixture.gantry("topic create u --permission Read");
    let cases: [(Vec<u8>, &[u8], &str); 5] = [
        (b"\x10\x0c\0\x04MQTT\x04\0\0\0\0\0".into(), b"\x20\x02\0\x02", "client_id"),
        (b"\x10\x0c\0\x04MQTT\x06\x02\0\0\0\0".into(), b"\x20\x02\0\x01", "version"),
        (b"\xc0\0".into(), b"", "protocol_error"),
        (connected(b"\x32\x05\0\x01t\0\x01\x32\x05\0\x01u\0\x02"), b"\x20\x02\0\0\x40\x02\0\x01", "topic"),
        (
            connected(&[&b"\x82\xcd\x01\0\x01\0\xc8"[..], &[b'/'; 200], b"\0\xe0\0"].concat()),
            b"\x20\x02\0\0\x90\x03\0\x01\x80",
            "filter",
        ),
    ];
    for (sent, response, reason) in cases {
        let mut client = Client::open(fixture.gateway.mqtt);
        client.write(&sent);
        assert_eq!((&*client.rest(), fixture.metric("refusals_total", reason)), (response, 1.0), "{reason}");
    }
    Client::open(fixture.gateway.mqtt).write(b"\x10\x0d\0\x04MQTT\x04\x02\0\0\0\x01k\x30\x06\0\x04$SYS");
    until("the client's name in the log", || {
        fixture
            .gateway
            .log()
            .lines()
            .any(|line| line.contains("\"k\"") && line.contains("below $SYS"))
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
