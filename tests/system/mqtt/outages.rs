//! Tests MQTT clients while the master of one broker group is frozen, and after it has lost the end of its log.

use std::fs;
use std::process::Command;

use mqtt_proto::v5::Packet;
use rustix::process::Signal;
use testkit::wait::until;
use tests::command::output;
use tests::connection::Connection;
use tests::process::Process;

use crate::failover::damage::OTHER_BOOT;
use crate::mqtt::client::{Client, at_qos_0, bytes, message, numbered, persistent, subscription};
use crate::mqtt::fixture::Fixture;

fn freeze(fixture: &Fixture, group: u32) -> Process {
    let master = fixture.cluster.routed_master(group).unwrap();
    master.signal(Signal::STOP);
    until("the master to be frozen", || master.is_stopped().then_some(master))
}

#[test]
fn clients_work_without_the_other_broker_group_and_read_it_when_it_returns() {
    let fixture = Fixture::pair(&[("mqttHomeGroup", "mqtt-broker-0")]);
    let frozen = freeze(&fixture, 1);
    let mut subscriber = fixture.subscriber("t/#");
    for n in 0..8 {
        Client::connect(fixture.other.mqtt, |_| {}).publish(numbered(&format!("t/{n}"), n));
        assert_eq!(subscriber.line(), format!("t/{n} {n}"));
    }
    // The message is stored before the gateway can ask for the end of that log.
    fixture.gateway.suspend();
    frozen.signal(Signal::CONT);
    let mut second_group = Connection::connect(&fixture.cluster.broker(1)).unwrap();
    assert_eq!(tests::ledger::send(&mut second_group, "t", 0, 0, 100).unwrap().code.0, 0);
    fixture.gateway.resume();
    assert_eq!(subscriber.receive().payload.len(), 100);
}

#[test]
fn pings_are_answered_while_the_home_group_is_frozen_and_qos_0_arrives_once_after_it_restarts() {
    let fixture = Fixture::pair(&[("sendTimeoutMillis", "100000")]);
    let (mut watcher, mut subscriber, mut publisher) =
        (fixture.subscriber("t"), fixture.client(), Client::connect(fixture.other.mqtt, |_| {}));
    let frozen = freeze(&fixture, 0);
    subscriber.send(subscription("other", 1));
    publisher.write(&(0..600).flat_map(|n| bytes(at_qos_0(numbered("t", n)))).collect::<Vec<_>>());
    assert_eq!(
        [&mut subscriber, &mut publisher].map(|client| client.request(Packet::Pingreq)),
        [("PINGRESP", 0); 2]
    );

    frozen.signal(Signal::KILL);
    assert_eq!(subscriber.response(), ("SUBACK", 1));
    publisher.publish(message("t", "last"));
    (0..600).for_each(|n| assert_eq!(watcher.line(), format!("t {n}")));
    assert_eq!(watcher.line(), "t last");
}

#[test]
fn new_messages_of_a_broker_group_that_returns_do_not_overtake_its_repeats() {
    let fixture = Fixture::pair(&[("mqttHomeGroup", "mqtt-broker-0")]);
    let mut producer = Connection::connect(&fixture.cluster.broker(1)).unwrap();
    let mut produce =
        |size| assert_eq!(tests::ledger::send(&mut producer, "t", 0, 0, size).unwrap().code.0, 0);
    let (mut first, _) = Client::resume(fixture.gateway.mqtt, persistent("reader"));
    first.subscribe("t", 1);
    for size in [10, 11] {
        produce(size);
        assert_eq!(first.peek().payload.len(), size);
    }
    first.disconnect();

    let frozen = freeze(&fixture, 1);
    let (mut second, _) = Client::resume(fixture.other.mqtt, persistent("reader"));
    fixture.client().publish(message("t", "home"));
    assert_eq!(second.line(), "t home");
    frozen.signal(Signal::CONT);
    produce(12);
    assert_eq!([(); 3].map(|()| second.receive().payload.len()), [10, 11, 12]);
}

#[test]
fn a_session_gets_the_messages_that_replace_the_lost_end_of_a_log_once() {
    let mut fixture = Fixture::pair(&[("mqttHomeGroup", "mqtt-broker-0")]).fixture;
    let produce = |fixture: &Fixture, size| {
        let mut producer = Connection::connect(&fixture.cluster.broker(1)).unwrap();
        assert_eq!(tests::ledger::send(&mut producer, "t", 0, 0, size).unwrap().code.0, 0);
    };
    let resume = |fixture: &Fixture| Client::resume(fixture.gateway.mqtt, persistent("reader")).0;
    let mut reader = resume(&fixture);
    reader.subscribe("t", 1);
    produce(&fixture, 10);
    assert_eq!(reader.receive().payload.len(), 10);

    let store = fixture.cluster.data().join(fixture.cluster.broker_member(1)).join("store");
    let flushed = store.with_file_name("flushed");
    let frozen = freeze(&fixture, 1);
    output(Command::new("cp").arg("-a").args([&store, &flushed]));
    frozen.signal(Signal::CONT);
    produce(&fixture, 2000);
    assert_eq!(reader.peek().payload.len(), 2000);
    reader.disconnect();

    // After the power loss, the log grows past the session's position. A later master must still know of the loss.
    fixture.gateway.kill();
    assert!(fixture.cluster.stop());
    fs::remove_dir_all(&store).unwrap();
    fs::rename(&flushed, &store).unwrap();
    fs::write(store.join("doubt.json"), OTHER_BOOT).unwrap();
    fixture.cluster.restart();
    [11, 3000, 12].into_iter().for_each(|size| produce(&fixture, size));
    assert!(fixture.cluster.stop());
    fixture.cluster.restart();

    fixture.gateway.start_and_wait();
    let mut reader = resume(&fixture);
    [11, 3000, 12].into_iter().for_each(|size| assert_eq!(reader.receive().payload.len(), size));
    reader.disconnect();
    produce(&fixture, 13);
    assert_eq!(resume(&fixture).receive().payload.len(), 13);
}
