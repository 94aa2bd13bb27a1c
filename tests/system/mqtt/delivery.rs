//! Tests MQTT delivery: topic matching, order, properties and flow control.

use std::collections::BTreeSet;

use mqtt_proto::v5::{Packet, Puback, PublishProperties, Unsubscribe, UserProperty};
use mqtt_proto::{Pid, QoS, QosPid};
use testkit::wait::until;
use tests::connection::Connection;

use crate::mqtt::client::{Client, bytes, changed, id_of, message, numbered, subscription};
use crate::mqtt::fixture::Fixture;

#[test]
fn pipelined_messages_are_acknowledged_in_order_and_delivered_in_order_per_name() {
    let fixture = Fixture::start(&[]);
    let mut publisher = fixture.client();
    publisher.publish(message("t/0", "too early"));
    let mut subscribers: Vec<_> = (0..3).map(|name| fixture.subscriber(&format!("t/{name}/#"))).collect();
    publisher.write(&(0..1500).flat_map(|n| bytes(numbered(&format!("t/{}", n % 3), n))).collect::<Vec<_>>());
    for n in 0..1500 {
        assert_eq!(publisher.packet(), Some(Puback::new_success(id_of(n)).into()));
        assert_eq!(subscribers[n % 3].line(), format!("t/{} {n}", n % 3));
    }
    assert_eq!(
        [fixture.metric("messages_total", "\"in\""), fixture.metric("messages_total", "\"out\"")],
        [1501.0, 1500.0]
    );
    drop((publisher, subscribers));
    fixture.await_empty();
}

#[test]
fn properties_and_subscription_options_are_honoured() {
    let fixture = Fixture::start(&[]);
    let (mut publisher, mut subscriber) = (fixture.client(), fixture.client());
    let id = Some(300.try_into().unwrap());
    assert_eq!(
        subscriber.request(changed(subscription("t/+", 2), |s| s.properties.subscription_id = id)),
        ("SUBACK", 2)
    );
    assert_eq!(subscriber.subscribe("t/#", 0), 0);
    assert_eq!(
        publisher.request(changed(subscription("t/a", 1), |s| s.topics[0].1.no_local = true)),
        ("SUBACK", 1)
    );

    let properties = PublishProperties {
        payload_is_utf8: Some(true),
        message_expiry_interval: Some(3600),
        response_topic: Some("t/reply".try_into().unwrap()),
        correlation_data: Some(vec![0, 1, 2, 255].into()),
        content_type: Some("text/plain".into()),
        user_properties: [("b", "größe"), ("a", ""), ("b", &*"x".repeat(200))]
            .map(|(name, value)| UserProperty { name: name.into(), value: value.into() })
            .into(),
        ..PublishProperties::default()
    };
    publisher.publish(changed(message("t/a", "expired"), |m| m.properties.message_expiry_interval = Some(0)));
    publisher.publish(changed(message("t/a", "text"), |m| m.properties = properties.clone()));
    let got = subscriber.receive();
    let left = got.properties.message_expiry_interval.filter(|left| (3000..=3600).contains(left)).unwrap();
    assert_eq!(
        got.properties,
        PublishProperties { subscription_id: id, message_expiry_interval: Some(left), ..properties }
    );
    assert_eq!(got.qos_pid.qos(), QoS::Level1);

    // RocketMQ reserves these names, or cannot store these values.
    let user_properties = [
        ("TTL", "5"),
        ("a", "1\n2"),
        ("CLUSTER", ""),
        ("b", "\u{2}WAIT\u{1}false"),
        ("originMqttTopic", "t/b"),
        ("", "x"),
        ("plain", "y"),
    ];
    let user_properties =
        user_properties.map(|(name, value)| UserProperty { name: name.into(), value: value.into() });
    publisher.publish(changed(message("t/a", "verbatim"), |m| {
        m.properties.user_properties = user_properties.to_vec()
    }));
    assert_eq!(subscriber.receive().properties.user_properties, user_properties);
    let stored = fixture.gantry("consume t --output json");
    assert!(stored.contains(r#""plain":"y""#) && !stored.contains(r#""TTL""#), "{stored}");

    for name in ["t/a", ""] {
        publisher.publish(changed(message(name, "alias"), |m| m.properties.topic_alias = Some(64)));
        assert_eq!(subscriber.line(), "t/a alias");
    }

    // Overlapping filters delivered one copy, so the next packet is the UNSUBACK.
    for code in [0, 0x11] {
        assert_eq!(
            subscriber.request(Unsubscribe::new(Pid::default(), vec!["t/+".try_into().unwrap()])),
            ("UNSUBACK", code)
        );
    }
    fixture.client().publish(message("t/a", ""));
    assert_eq!(subscriber.receive(), changed(message("t/a", ""), |m| m.qos_pid = QosPid::Level0));
    assert_eq!(publisher.line(), "t/a ");

    fixture.gantry("produce t --body forged --property originMqttTopic=other/x --property bell=\u{7}");
    assert_eq!(subscriber.receive(), changed(message("t", "forged"), |m| m.qos_pid = QosPid::Level0));
}

#[test]
fn subscriber_receive_maximum_and_packet_size_are_respected() {
    let fixture = Fixture::start(&[]);
    let mut small = Client::connect(fixture.gateway.mqtt, |c| {
        (c.properties.receive_max, c.properties.max_packet_size) = (Some(1), Some(100))
    });
    assert_eq!(small.subscribe("t", 1), 1);
    let (mut publisher, mut witness) = (fixture.client(), fixture.subscriber("t"));
    for payload in ["x".repeat(4 << 20), "1".into(), "2".into()] {
        publisher.publish(message("t", &*payload));
        assert!(witness.receive().payload == payload);
    }
    let Some(Packet::Publish(first)) = small.packet() else { panic!("expected PUBLISH") };
    assert_eq!(small.request(Packet::Pingreq), ("PINGRESP", 0));
    small.send(Puback::new_success(first.qos_pid.pid().unwrap()));
    assert_eq!(small.line(), "t 2");
}

#[test]
fn nothing_is_missed_in_new_queues_or_in_a_topic_that_is_created_again() {
    let fixture = Fixture::start(&[]);
    let mut subscriber = fixture.subscriber("t");
    let mut talk = Connection::connect(&fixture.cluster.broker(0)).unwrap();
    for deletes in [false, true] {
        // Suspends the gateway, so that the messages are stored before it learns of their queues.
        fixture.gateway.suspend();
        if deletes {
            fixture.gantry("topic delete t");
        }
        fixture.create("t", 4);
        // Fewer the second time, so that the old offsets point past the end.
        let count = if deletes { 4 } else { 8 };
        for n in 0..count {
            assert_eq!(
                tests::ledger::send(&mut talk, "t", n as i32 % 4, n as u64, 100 * count + n).unwrap().code.0,
                0
            );
        }
        fixture.gateway.resume();
        let sizes: BTreeSet<_> = (0..count).map(|_| subscriber.receive().payload.len()).collect();
        assert_eq!(sizes, (100 * count..101 * count).collect());
    }
}

#[test]
fn slow_subscribers_are_disconnected_and_the_others_get_everything() {
    for bound in [("mqttMaxQueuedBytes", "256KiB"), ("maxBufferedBytes", "2MiB")] {
        let fixture = Fixture::start(&[bound, ("mqttMaxInflight", "2")]);
        let (mut publisher, mut quick) = (fixture.client(), fixture.subscriber("t"));
        let (mut never_acknowledges, mut never_reads) = (fixture.subscriber("t"), fixture.client());
        assert_eq!(never_reads.subscribe("t", 0), 0);
        let mut turn = 0u8;
        until("both to be disconnected", || {
            turn = turn.wrapping_add(1);
            publisher.publish(message("t", vec![turn; 60 << 10]));
            assert!(quick.receive().payload == vec![turn; 60 << 10]);
            (fixture.metric("refusals_total", "slow_subscriber") == 2.0).then_some(())
        });
        assert_eq!(
            [(); 3].map(|()| never_acknowledges.response()),
            [("PUBLISH", 0), ("PUBLISH", 0), ("DISCONNECT", 0x97)]
        );
        drop((publisher, quick, never_acknowledges, never_reads));
        fixture.await_empty();
    }
}
