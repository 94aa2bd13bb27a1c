//! Tests retained messages.

use mqtt_proto::QoS;
use mqtt_proto::v5::{Packet, RetainHandling, SubscriptionOptions};

use crate::mqtt::client::{Client, at_qos_0, bytes, changed, message, numbered, retained, subscription};
use crate::mqtt::fixture::Fixture;

/// Returns the next message as `name payload`, with a star if its RETAIN flag is set.
fn next(client: &mut Client) -> String {
    let got = client.receive();
    format!(
        "{} {}{}",
        got.topic_name,
        String::from_utf8_lossy(&got.payload),
        if got.retain { "*" } else { "" }
    )
}

#[test]
fn a_new_subscription_gets_the_last_retained_message_of_each_name_as_its_options_say() {
    let fixture = Fixture::pair(&[]);
    let mut publisher = Client::connect(fixture.other.mqtt, |_| {});
    publisher.send(at_qos_0(retained("t/a", "first")));
    let expired = changed(retained("t/expired", "x"), |m| m.properties.message_expiry_interval = Some(0));
    for message in [
        retained("t/b", "old"),
        retained("t/b", "new"),
        retained("t/c", "x"),
        retained("t/c", ""),
        message("t/b", "plain"),
        retained("$t/a", "x"),
        expired,
    ] {
        publisher.publish(message);
    }
    let mut subscriber = fixture.subscriber("+/+");
    let (first, second) = (subscriber.receive(), next(&mut subscriber));
    assert_eq!(
        (&*first.topic_name, first.qos_pid.qos(), first.retain, &*second),
        ("t/a", QoS::Level0, true, "t/b new*")
    );

    let (always, if_new, never) = (
        RetainHandling::SendAtSubscribe,
        RetainHandling::SendAtSubscribeIfNotExist,
        RetainHandling::DoNotSend,
    );
    let mut subscriber = fixture.client();
    for (n, (retain_handling, retain_as_published, is_sent)) in
        [(if_new, false, true), (if_new, true, false), (never, false, false), (always, true, true)]
            .into_iter()
            .enumerate()
    {
        let options = SubscriptionOptions {
            retain_handling,
            retain_as_published,
            ..SubscriptionOptions::new(QoS::Level1)
        };
        assert_eq!(
            subscriber.request(changed(subscription("t/b", 1), |s| s.topics[0].1 = options)),
            ("SUBACK", 1)
        );
        if is_sent {
            assert!(subscriber.receive().retain);
        }
        publisher.publish(retained("t/b", n.to_string()));
        assert_eq!(next(&mut subscriber), format!("t/b {n}{}", if retain_as_published { "*" } else { "" }));
    }

    let home = fixture.cluster.broker_member(0);
    fixture.cluster.kill(&home);
    assert_eq!(next(&mut fixture.subscriber("t/b")), "t/b 3*");
}

#[test]
fn a_subscriber_gets_each_version_once_and_ends_at_the_last_while_names_change_between_pages() {
    const NAMES: usize = 1000;
    let fixture = Fixture::pair(&[]);
    let mut publisher = Client::connect(fixture.other.mqtt, |_| {});
    let mut publish = |version: usize| {
        let packet =
            |n| bytes(changed(numbered(&format!("state/{n}"), version * NAMES + n), |m| m.retain = true));
        publisher.write(&(0..NAMES).flat_map(packet).collect::<Vec<_>>());
        (0..NAMES).for_each(|_| assert_eq!(publisher.response(), ("PUBACK", 0)));
    };
    publish(0);
    // It acknowledges nothing yet, so most of its pages are read after the change.
    let mut subscriber = fixture.subscriber("state/#");
    publish(1);
    let mut newest = [None; NAMES];
    while newest.iter().any(|version| *version != Some(1)) {
        let number: usize = str::from_utf8(&subscriber.receive().payload).unwrap().parse().unwrap();
        assert!(newest[number % NAMES].replace(number / NAMES) < Some(number / NAMES), "{number}");
    }
    assert_eq!(subscriber.request(Packet::Pingreq), ("PINGRESP", 0));
}

#[test]
fn subscribers_that_leave_retained_messages_waiting_do_not_stop_the_others() {
    let fixture = Fixture::start(&[("maxBufferedBytes", "2MiB"), ("mqttMaxInflight", "1")]);
    let (mut publisher, mut quick) = (fixture.client(), fixture.subscriber("live"));
    publisher.publish(retained("t/a", "never acknowledged"));
    publisher.publish(retained("t/b", vec![0; 200 << 10]));
    let mut stalled = [(); 6].map(|()| fixture.subscriber("t/#"));
    stalled.iter_mut().for_each(|client| assert_eq!(client.peek().payload, "never acknowledged"));
    publisher.publish(message("live", "x"));
    assert_eq!(quick.line(), "live x");
}
