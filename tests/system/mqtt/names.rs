//! Tests where MQTT names are stored, and that any name works without set-up and in order.

use mqtt_proto::v5::Puback;
use tests::connection::Connection;

use crate::mqtt::client::{Client, bytes, changed, id_of, message, numbered, subscription};
use crate::mqtt::fixture::Fixture;

#[test]
fn any_name_reaches_its_subscribers_at_another_gateway_in_one_order() {
    let fixture = Fixture::pair(&[]);
    let (mut everything, mut dollar, mut two_levels) =
        (fixture.subscriber("#"), fixture.subscriber("$x/#"), fixture.subscriber("+/+"));
    let mut publisher = Client::connect(fixture.other.mqtt, |_| {});
    let names = [
        "home/lamp",
        "t/a",
        "/a",
        "spBv1.0/plant/NBIRTH",
        "größe 1",
        "t",
        "SCHEDULE_TOPIC_XXXX/a",
        "MQTT/a",
        "$x/y",
    ];
    let sent = || (0..900).map(|n| (names[n % names.len()], n));
    publisher.write(&sent().flat_map(|(name, n)| bytes(numbered(name, n))).collect::<Vec<_>>());
    for (name, n) in sent() {
        assert_eq!(publisher.packet(), Some(Puback::new_success(id_of(n)).into()));
        let subscriber = if name == "$x/y" { &mut dollar } else { &mut everything };
        assert_eq!(subscriber.line(), format!("{name} {n}"));
        if name != "$x/y" && name.matches('/').count() == 1 {
            assert_eq!(two_levels.line(), format!("{name} {n}"));
        }
    }
    let count = |topic: &str| fixture.gantry(&format!("consume {topic} --output json")).lines().count();
    assert_eq!([count("t"), count("MQTT")], [200, 700]);

    // Nobody else can put a name into the default topic. A root wildcard skips RocketMQ's own messages.
    let mut home = Connection::connect(&fixture.cluster.broker(0)).unwrap();
    assert_eq!(tests::ledger::send(&mut home, "MQTT", 0, 0, 100).unwrap().code.0, 16);
    fixture.gantry("produce t --body plain");
    publisher.publish(message("last", ""));
    assert_eq!(everything.line(), "last ");
}

#[test]
fn a_subscriber_misses_nothing_when_its_topic_is_created_later() {
    let fixture = Fixture::pair(&[]);
    let (mut subscriber, mut publisher) =
        (fixture.subscriber("eu.orders/#"), Client::connect(fixture.other.mqtt, |_| {}));
    publisher.publish(message("eu.orders/1", "before"));
    fixture.create("eu%orders", 2);
    publisher.publish(message("eu.orders/1", "after"));
    assert_eq!([subscriber.line(), subscriber.line()], ["eu.orders/1 before", "eu.orders/1 after"]);
    assert_eq!(fixture.gantry("consume eu%orders --output json").lines().count(), 1);

    // A hub has a filter for each of its devices.
    let filters = (0..3000).flat_map(|n| subscription(&format!("device{n}/state"), 1).topics);
    assert_eq!(
        subscriber.request(changed(subscription("unused", 1), |s| s.topics = filters.collect())),
        ("SUBACK", 1)
    );
    fixture.create("device2999", 1);
    let mut second_group = Connection::connect(&fixture.cluster.broker(1)).unwrap();
    assert_eq!(subscriber.subscribe("device2999", 1), 1);
    assert_eq!(tests::ledger::send(&mut second_group, "device2999", 0, 0, 100).unwrap().code.0, 0);
    assert_eq!(subscriber.receive().payload.len(), 100);
    publisher.publish(message("device2999/state", "on"));
    assert_eq!(subscriber.line(), "device2999/state on");
}

#[test]
fn a_topic_that_the_home_group_lacks_gets_a_copy() {
    let fixture = Fixture::pair(&[]);
    fixture.create_on_second_group("far");
    let (mut subscriber, mut publisher) =
        (fixture.subscriber("far/#"), Client::connect(fixture.other.mqtt, |_| {}));
    for payload in ["1", "2"] {
        publisher.publish(message("far/a", payload));
        assert_eq!(subscriber.line(), format!("far/a {payload}"));
    }
    assert_eq!(fixture.gantry("consume far --output json").lines().count(), 2);
    // The copies precede this message in their log.
    fixture.gantry("produce far --body last");
    assert_eq!(subscriber.line(), "far last");
}

#[test]
fn an_ordered_topic_without_queues_in_the_home_group_gets_a_copy() {
    let fixture = Fixture::pair(&[]);
    fixture.create_ordered_on_second_group("far");
    let mut subscriber = fixture.subscriber("far/#");
    fixture.client().publish(message("far/a", "1"));
    assert_eq!(subscriber.line(), "far/a 1");
    assert_eq!(fixture.gantry("consume far --output json").lines().count(), 1);
}
