//! Tests how MQTT connections end: will messages, session takeover and shutdown.

use mqtt_proto::QosPid;
use mqtt_proto::v5::{Connect, Disconnect, DisconnectReasonCode, Packet};
use rustix::process::Signal;
use testkit::wait::until;
use tests::gateway::Gateway;

use crate::mqtt::client::{
    Client, bytes, changed, connect_packet, message, numbered, persistent, retained, subscription, will,
};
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
    let mut fixture = Fixture::start(&[("sendTimeoutMillis", "2000")]);
    let (mut publisher, mut subscriber, mut late) =
        (fixture.client(), fixture.client(), Client::open(fixture.gateway.mqtt));
    assert!(fixture.cluster.stop());
    publisher.send(numbered("t", 0));
    subscriber.send(subscription("t", 1));
    assert_eq!(late.request(connect_packet(|_| {})), ("CONNACK", 0x89));
    assert_eq!([publisher.response(), subscriber.response()], [("DISCONNECT", 0x89), ("SUBACK", 0x80)]);
    assert_eq!(fixture.metric("send_failures_total", "mqtt"), 1.0);
}

#[test]
fn the_will_of_a_connection_at_another_gateway_precedes_the_connack_of_its_successor() {
    let fixture = Fixture::pair(&[]);
    let mut watcher = Client::connect(fixture.other.mqtt, |_| {});
    assert_eq!(watcher.subscribe("lamp/state", 1), 1);
    let lamp = |port| {
        Client::connect(port, |c| (c.client_id, c.last_will) = ("lamp".into(), Some(will("lamp/state"))))
    };
    for is_frozen in [false, true] {
        let mut old = lamp(fixture.gateway.mqtt);
        if is_frozen {
            fixture.gateway.suspend();
        }
        old.send(message("lamp/state", "old"));
        let mut new = lamp(fixture.other.mqtt);
        new.publish(message("lamp/state", "online"));
        fixture.gateway.resume();
        if !is_frozen {
            assert_eq!((old.response(), watcher.line()), (("PUBACK", 0), "lamp/state old".into()));
        }
        assert_eq!(old.response(), ("DISCONNECT", 0x8E));
        old.rest();
        new.publish(message("lamp/state", "still online"));
        assert_eq!([(); 3].map(|()| watcher.receive().payload), ["gone", "online", "still online"]);
        new.disconnect();
    }
}

#[test]
fn the_master_publishes_the_wills_of_a_silent_gateway_once() {
    let fixture = Fixture::pair(&[]);
    let victim = Gateway::start(&fixture.cluster.name_server(0), &[("mqttLeaseMillis", "3000")]);
    let mut watcher = fixture.subscriber("device/+");
    let device = || {
        Client::connect(victim.mqtt, |c| c.last_will = Some(changed(will("device/1"), |w| w.retain = true)))
    };

    let mut frozen = device();
    victim.suspend();
    assert_eq!(watcher.line(), "device/1 gone");
    victim.resume();
    assert_eq!(frozen.response(), ("DISCONNECT", 0x89));

    let mut killed = device();
    killed.publish(retained("device/1", "back"));
    victim.kill();
    assert_eq!([watcher.line(), watcher.line()], ["device/1 back", "device/1 gone"]);
    assert_eq!(fixture.subscriber("device/1").line(), "device/1 gone");
    let metric = |name| fixture.cluster.metric(&fixture.cluster.broker_member(0), name, "");
    assert_eq!(["gantry_mqtt_wills_total", "gantry_mqtt_expired_leases_total"].map(metric), [2.0, 2.0]);
}

#[test]
fn a_delayed_will_is_published_only_if_the_client_stays_away() {
    let fixture = Fixture::pair(&[]);
    let mut watcher = fixture.subscriber("status/+");
    let device = |port, name: &str, delay_s| {
        let last_will =
            Some(changed(will(&format!("status/{name}")), |w| w.properties.delay_interval = Some(delay_s)));
        Client::resume(port, Connect { last_will, ..persistent(name) }).0
    };
    drop(device(fixture.gateway.mqtt, "returns", 600));
    device(fixture.other.mqtt, "returns", 600).disconnect();
    drop(device(fixture.gateway.mqtt, "away", 1));
    assert_eq!(watcher.line(), "status/away gone");

    // A clean start ends the session, and with it the delay.
    drop(device(fixture.gateway.mqtt, "reset", 600));
    Client::connect(fixture.other.mqtt, |c| c.client_id = "reset".into());
    assert_eq!(watcher.line(), "status/reset gone");
}
