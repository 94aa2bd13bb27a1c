//! Tests shared subscriptions.

use std::collections::BTreeSet;
use std::sync::mpsc::channel;

use mqtt_proto::Pid;
use mqtt_proto::v5::{Packet, Puback, Unsubscribe};
use testkit::wait::{DEADLINE, until};
use tests::connection::Connection;

use crate::mqtt::client::{Client, message, numbered, persistent, retained};
use crate::mqtt::fixture::Fixture;

#[test]
fn each_message_goes_to_one_client_of_a_share_and_all_gateways_get_some() {
    let fixture = Fixture::pair(&[]);
    let mut publisher = fixture.client();
    publisher.publish(retained("t/early/job", "neither retained nor earlier messages are shared"));
    let (delivered, deliveries) = channel();
    for (worker, port) in [fixture.gateway.mqtt, fixture.other.mqtt].into_iter().enumerate() {
        let (mut client, delivered) = (Client::connect(port, |_| {}), delivered.clone());
        assert_eq!(client.subscribe("$share/workers/+/+/job", 2), 1);
        std::thread::spawn(move || {
            while let Some(Packet::Publish(job)) = client.packet() {
                client.send(Puback::new_success(job.qos_pid.pid().unwrap()));
                let _ = delivered.send((worker, String::from_utf8(job.payload.into()).unwrap()));
            }
        });
    }
    let mut other_share = fixture.subscriber("$share/audit/t/+/job");
    let (mut workers, mut n) = (BTreeSet::new(), 0);
    while workers.len() < 2 || n < 20 {
        publisher.publish(message("t/a/other", "does not match"));
        publisher.publish(numbered(["t/a/job", "free/b/job"][n % 2], n));
        let (worker, payload) = deliveries.recv_timeout(DEADLINE).unwrap();
        assert_eq!(payload, n.to_string());
        workers.insert(worker);
        if n % 2 == 0 {
            assert_eq!(other_share.line(), format!("t/a/job {n}"));
        }
        n += 1;
        assert!(n < 1000, "one client gets everything");
    }
}

#[test]
fn a_share_keeps_its_messages_while_it_has_a_session_and_is_deleted_with_the_last() {
    let fixture = Fixture::pair(&[]);
    let (mut first, mut publisher) =
        (Client::resume(fixture.gateway.mqtt, persistent("first")).0, fixture.client());
    assert_eq!(first.subscribe("$share/g/t/#", 1), 1);
    publisher.publish(message("t/a", "unacknowledged"));
    assert_eq!(first.peek().payload, "unacknowledged");
    first.disconnect();
    publisher.publish(message("t/a", "queued"));
    let mut second_group = Connection::connect(&fixture.cluster.broker(1)).unwrap();
    assert_eq!(tests::ledger::send(&mut second_group, "t", 0, 0, 100).unwrap().code.0, 0);

    let mut second = Client::connect(fixture.other.mqtt, |_| {});
    assert_eq!(second.subscribe("$share/g/t/#", 1), 1);
    let sizes: BTreeSet<_> = (0..3).map(|_| second.receive().payload.len()).collect();
    assert_eq!(sizes, ["queued".len(), "unacknowledged".len(), 100].into());
    second.disconnect();

    let mut first = Client::resume(fixture.other.mqtt, persistent("first")).0;
    publisher.publish(message("t/a", "resumed"));
    assert_eq!(first.line(), "t/a resumed");
    let has_group = || fixture.gantry("group list --output json").contains("mqtt-share-g-");
    assert!(has_group());
    assert_eq!(
        first.request(Unsubscribe::new(Pid::default(), vec!["$share/g/t/#".try_into().unwrap()])),
        ("UNSUBACK", 0)
    );
    until("the consumer group to be deleted", || (!has_group()).then_some(()));
}
