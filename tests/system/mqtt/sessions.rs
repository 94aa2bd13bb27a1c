//! Tests how MQTT connections end: will messages, session takeover and shutdown.

use mqtt_proto::QosPid;
use mqtt_proto::v5::{Disconnect, DisconnectReasonCode, Packet};
use rustix::process::Signal;
use testkit::wait::until;

use crate::mqtt::client::{Client, bytes, changed, message, numbered, will};
use crate::mqtt::fixture::Fixture;

#[test]
fn will_follows_the_last_message_unless_the_client_disconnects_normally() {
    let fixture = Fixture::start(&[]);
    let mut watcher = fixture.subscriber("t/status");
    let device = |keep_alive| {
        Client::connect(fixture.gateway.mqtt, |c| {
            (c.client_id, c.last_will, c.keep_alive) = ("device".into(), Some(will("t/status")), keep_alive)
        })
    };
    let mut expect =
        |payloads: &[&str]| payloads.iter().for_each(|text| assert_eq!(watcher.receive().payload, *text));
    let last = bytes(changed(message("t/status", "last"), |m| m.qos_pid = QosPid::Level0));

    device(0).write(&[&last[..], &bytes(Disconnect::new_normal())].concat());
    expect(&["last"]);
    device(0).write(&last);
    expect(&["last", "gone"]);
    device(0).send(Disconnect::new(DisconnectReasonCode::DisconnectWithWillMessage));
    expect(&["gone"]);
    assert_eq!(device(1).response(), ("DISCONNECT", 0x8D));
    expect(&["gone"]);

    let (mut old, mut new) = (device(0), device(0));
    new.publish(message("t/status", "back"));
    assert_eq!(old.response(), ("DISCONNECT", 0x8E));
    expect(&["gone", "back"]);
}

#[test]
fn puback_waits_for_the_broker_even_while_the_gateway_stops() {
    let fixture = Fixture::start(&[]);
    let (mut publisher, mut idle) = (fixture.client(), fixture.client());
    publisher.publish(numbered("t", 0));
    let master = fixture.cluster.routed_master(0).unwrap();
    master.signal(Signal::STOP);
    until("the broker to be suspended", || {
        let mut threads = std::fs::read_dir(format!("/proc/{}/task", master.0)).unwrap().flatten();
        threads
            .all(|thread| {
                std::fs::read_to_string(thread.path().join("stat")).is_ok_and(|stat| stat.contains(") T "))
            })
            .then_some(())
    });
    publisher.send(numbered("t", 1));
    (0..20).for_each(|_| assert_eq!(publisher.request(Packet::Pingreq), ("PINGRESP", 0)));
    std::thread::scope(|scope| {
        scope.spawn(|| assert!(fixture.gateway.stop()));
        assert_eq!(idle.response(), ("DISCONNECT", 0x8B));
        master.signal(Signal::CONT);
        assert_eq!([publisher.response(), publisher.response()], [("PUBACK", 0), ("DISCONNECT", 0x8B)]);
        drop((publisher, idle));
    });
}

#[test]
fn without_a_broker_the_publisher_is_disconnected_unacknowledged() {
    let mut fixture = Fixture::start(&[("sendTimeoutMillis", "200")]);
    assert!(fixture.cluster.stop());
    assert_eq!(fixture.client().request(numbered("t", 0)), ("DISCONNECT", 0x89));
    assert_eq!(fixture.client().subscribe("t", 1), 0x80);
    assert_eq!(fixture.metric("send_failures_total", "mqtt"), 1.0);
}
