//! Tests the MQTT gateway with malformed packets, and with processes killed under load.

use std::collections::BTreeSet;

use mqtt_proto::Pid;
use mqtt_proto::v5::{Disconnect, Packet, Puback, Unsubscribe, UserProperty};
use rustix::process::Signal;
use testkit::random::Random;
use testkit::setting::setting;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::gateway::Gateway;
use tests::mutate::mutate;

use crate::mqtt::client::{
    CONNECT_V3, Client, bytes, changed, connect_packet, id_of, message, numbered, subscription, will,
};
use crate::mqtt::fixture::Fixture;

const NAMES: usize = 4;
/// Messages that are written at once before each kill: several rounds' worth.
const BURST: usize = 1000;

#[test]
fn broken_packets_end_their_own_connection_and_nothing_else() {
    let (fixture, seed) = (Fixture::start(&[]), setting("MQTT_SEED", 1));
    let (mut publisher, mut subscriber) = (fixture.client(), fixture.subscriber("t/healthy"));
    let rich = changed(message("t/a", "text"), |m| {
        m.properties.user_properties.push(UserProperty { name: "a".into(), value: "b".into() });
        (m.properties.correlation_data, m.properties.message_expiry_interval) = (Some("c".into()), Some(9));
    });
    let v5 = vec![
        bytes(connect_packet(|c| {
            (c.last_will, c.username, c.properties.receive_max) =
                (Some(will("t/a")), Some("u".into()), Some(3))
        })),
        bytes(subscription("t/+/#", 1)),
        bytes(subscription("$share/g/t", 1)),
        bytes(rich),
        bytes(Puback::new_success(Pid::default())),
        bytes(Unsubscribe::new(Pid::default(), vec!["t/+/#".try_into().unwrap()])),
        bytes(Disconnect::new_normal()),
    ];
    let v3 = [
        CONNECT_V3,
        b"\x82\x08\0\x01\0\x03t/#\x01",
        b"\x32\x06\0\x01t\0\x01x",
        b"\xa2\x05\0\x01\0\x01t",
        b"\xc0\0",
    ];
    let (dialogues, count) = ([v5, v3.map(Vec::from).into()], setting("MQTT_PACKETS", 600));
    for index in 0..count {
        let mut random = Random::nth(seed, index);
        let mut packets = random.pick(&dialogues).clone();
        let at = random.below(packets.len());
        let mut broken = mutate(&mut random, &packets[at], &packets);
        // With the right length, the damage gets past the framing.
        if random.one_in(2) && (2..130).contains(&broken.len()) {
            broken[1] = broken.len() as u8 - 2;
        }
        packets[at] = broken;
        let mut client = Client::open(fixture.gateway.mqtt);
        client.write(&packets.concat());
        client.stop_writing();
        client.rest();
    }
    assert!(!fixture.gateway.log().contains("panicked"), "MQTT_SEED={seed}");
    assert!(fixture.metric("refusals_total", "malformed") > count as f64 / 10.0);
    publisher.publish(message("t/healthy", "still"));
    assert_eq!(subscriber.line(), "t/healthy still");
    drop((publisher, subscriber));
    fixture.await_empty();
}

/// The subscriber has a gateway of its own, and stays connected throughout.
#[test]
fn no_acknowledged_message_is_lost_or_overtaken_when_gateway_or_master_is_killed() {
    let fixture =
        Fixture::with_cluster(Cluster::from_manifest(include_str!("../../compat/grpc/failover.yaml")), &[]);
    let victim = Gateway::start(&fixture.cluster.name_server(0), &[("sendTimeoutMillis", "100000")]);
    let (mut subscriber, mut random) = (fixture.subscriber("t/#"), Random::new(setting("MQTT_SEED", 1)));
    let (mut acknowledged, mut seen, mut newest) = (Vec::new(), BTreeSet::new(), [None; NAMES]);
    let kills = setting("MQTT_KILLS", 2) as usize;
    for round in 0..2 * kills {
        let (kills_master, numbers) = (round % 2 == 0, round * BURST..(round + 1) * BURST);
        let (master, before) = (wait_for_healthy_group(&fixture.cluster), acknowledged.len());
        let (mut publisher, moment) =
            (Client::connect(victim.mqtt, |_| {}), numbers.start + random.below(BURST / 2));
        publisher.write(
            &numbers
                .clone()
                .flat_map(|n| bytes(numbered(&format!("t/{}", n % NAMES), n)))
                .collect::<Vec<_>>(),
        );
        for number in numbers {
            match publisher.packet() {
                Some(Packet::Puback(ack)) => assert_eq!(ack, Puback::new_success(id_of(number))),
                None if !kills_master => break,
                other => panic!("round {round}: {other:?}"),
            }
            acknowledged.push(number);
            match (number == moment, kills_master) {
                (true, true) => master.signal(Signal::KILL),
                (true, false) => victim.kill(),
                (false, _) => {}
            }
        }
        for wanted in &acknowledged[before..] {
            while !seen.contains(wanted) {
                let number: usize = str::from_utf8(&subscriber.receive().payload).unwrap().parse().unwrap();
                if seen.insert(number) && acknowledged.binary_search(&number).is_ok() {
                    assert!(newest[number % NAMES].replace(number) < Some(number), "{number} was overtaken");
                }
            }
        }
        match kills_master {
            true => until("the master to end", || (!master.is_running()).then_some(())),
            false => victim.start_and_wait(),
        }
    }
    wait_for_healthy_group(&fixture.cluster);
    let stored = fixture.gantry("consume t --output json");
    let body =
        |line| serde_json::from_str::<serde_json::Value>(line).unwrap()["body"].as_str().unwrap().parse();
    let distinct: BTreeSet<usize> = stored.lines().map(|line| body(line).unwrap()).collect();
    assert_eq!(acknowledged.iter().find(|number| !distinct.contains(number)), None);
    let repeats = stored.lines().count() - distinct.len();
    println!(
        "{kills} kills each of master and gateway: {} acknowledged, 0 lost, {repeats} stored twice",
        acknowledged.len()
    );
}

/// Waits until all members are in sync, and returns the master.
fn wait_for_healthy_group(cluster: &Cluster) -> tests::process::Process {
    until("three members in sync", || {
        let master = cluster.routed_master(0)?;
        let member =
            (0..3).map(|n| cluster.member(0, n)).find(|member| cluster.process(member) == Some(master))?;
        ["sync_set_members", "follower_in_sync"]
            .map(|name| cluster.metric(&member, &format!("gantry_broker_{name}"), ""))
            .eq(&[3.0, 2.0])
            .then_some(master)
    })
}
