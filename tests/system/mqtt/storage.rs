//! Tests MQTT's state under retention and on a full disk.

use std::fs::{self, File};
use std::io::Write;

use mqtt_proto::v5::Packet;
use testkit::retention::DELETE_OLDEST;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::connection::Connection;
use tests::gateway::Gateway;
use tests::group::{Group, Setup};
use tests::ledger;
use tests::options::Options;
use tests::replica::bounds;
use tests::server::Server;

use crate::failover::fault::{replace_disk, switch_over};
use crate::failover::state::succeed;
use crate::mqtt::client::{Client, changed, message, numbered, persistent, retained};
use crate::mqtt::fixture::Fixture;

const HOUR_S: i64 = 3600;
const SEGMENT_BYTES: usize = 256 << 10;

#[test]
fn sessions_and_retained_messages_outlive_retention_and_old_segments_are_deleted() {
    let hours = Vec::from_iter((0..24).map(|hour| format!("{hour:02}"))).join(";");
    let segment = SEGMENT_BYTES.to_string();
    let config = &[
        ("fileReservedTime", "1"),
        ("deleteWhen", &*hours),
        ("mappedFileSizeCommitLog", &*segment),
        DELETE_OLDEST,
    ];
    let group = Group::start(&Setup { members: 2, config, own_clocks: true, ..Setup::default() });
    let master = || group.broker(group.wait_healthy());
    let connect = || changed(persistent("device"), |c| c.properties.session_expiry_interval = Some(86_400));
    let payload = "kept".repeat(2000);

    let gateway = Gateway::start(&group.names.addr(), &[]);
    let mut publisher = Client::connect(gateway.mqtt, |_| {});
    publisher.publish(retained("config", &*payload));
    let mut device = Client::resume(gateway.mqtt, connect()).0;
    assert_eq!(device.subscribe("in", 1), 1);
    publisher.publish(message("in", "in flight"));
    device.peek();
    device.disconnect();
    publisher.publish(message("in", "expires"));
    publisher.disconnect();
    gateway.kill();

    // A running broker distrusts a clock that jumps.
    let restart_at = |ahead_s| {
        let servers = || group.quorum.servers.iter().chain(group.brokers());
        servers().for_each(Server::kill);
        servers().for_each(|server| server.set_clock(ahead_s));
        servers().for_each(Server::start);
    };
    let mut joined = 0;
    for ahead_s in [2 * HOUR_S, 4 * HOUR_S] {
        let (addr, old_end) = (master().addr(), master().end());
        (0..8)
            .for_each(|id| _ = succeed(&addr, |talk| ledger::send(talk, "Filler", 0, id, SEGMENT_BYTES / 8)));
        restart_at(ahead_s);
        let has_deleted = |broker: &Server| bounds(&broker.addr()).is_ok_and(|(begin, _)| begin >= old_end);
        let deleting = master();
        until("the master to delete the old segments", || has_deleted(deleting));
        if ahead_s == 2 * HOUR_S {
            joined = 1 - group.wait_healthy();
            replace_disk(&group, joined);
        } else {
            until("the slave to delete them", || group.brokers().all(has_deleted));
        }
    }
    if group.wait_healthy() != joined {
        switch_over(&group, joined);
    }

    gateway.start_and_wait();
    let mut publisher = Client::connect(gateway.mqtt, |_| {});
    publisher.publish(message("in", "new"));
    let (mut device, is_resumed) = Client::resume(gateway.mqtt, connect());
    assert_eq!((is_resumed, device.line()), (true, "in new".to_owned()));
    assert_eq!(device.subscribe("config", 1), 1);
    assert!(device.receive().payload == payload);
    // One for the position, and one for the delivery in flight.
    assert_eq!(gateway.metric("gantry_gateway_refusals_total", "reason=\"deleted\""), Some(2.0));
}

#[test]
fn a_full_disk_of_another_broker_group_names_the_session_with_unread_messages() {
    const MIB: usize = 1 << 20;
    let segment = SEGMENT_BYTES.to_string();
    let config = &[
        ("mappedFileSizeCommitLog", &*segment),
        ("maxMessageSize", "64KiB"),
        ("cleanFileForciblyEnable", "false"),
    ];
    let cluster =
        Cluster::start("mqtt", &Options { groups: 2, config, small_disk: Some(100), ..Options::default() });
    until("the second master", || cluster.routed_master(1));
    let fixture = Fixture::with_cluster(cluster, &[]);
    fixture.create("quiet", 1);
    for (client_id, filter) in [("idle", "quiet"), ("lost device", "t")] {
        let mut device = Client::resume(fixture.gateway.mqtt, persistent(client_id)).0;
        assert_eq!(device.subscribe(filter, 1), 1);
        device.disconnect();
    }

    let mut producer = Connection::connect(&fixture.cluster.broker(1)).unwrap();
    let mut send = |size| ledger::send(&mut producer, "t", 0, 0, size).unwrap();
    (0..10).for_each(|_| assert_eq!(send(60_000).code.0, 0));

    let path = fixture.cluster.data().join("filler");
    let mut filler = File::create(&path).unwrap();
    let free = rustix::fs::statvfs(&path).map(|disk| disk.f_bavail * disk.f_frsize).unwrap() as usize;
    filler.write_all(&vec![7; free - 8 * MIB]).unwrap();
    until("the error to name the session", || {
        send(100).remark.contains("(gantry mqtt session delete 'lost device')").then_some(())
    });
}

#[test]
fn on_a_full_disk_publishers_are_rejected_and_subscribers_continue() {
    const MIB: usize = 1 << 20;
    // One segment holds everything, so that retention finds nothing to delete.
    let options = Options {
        config: &[("mappedFileSizeCommitLog", "16777216")],
        small_disk: Some(100),
        ..Options::default()
    };
    let fixture = Fixture::with_cluster(Cluster::start("mqtt", &options), &[("sendTimeoutMillis", "3000")]);
    let (port, broker) = (fixture.gateway.mqtt, fixture.cluster.broker_member(0));
    let mut device = Client::resume(port, persistent("device")).0;
    assert_eq!(device.subscribe("in", 1), 1);
    device.disconnect();
    let mut publisher = fixture.client();
    (0..200).for_each(|n| publisher.publish(numbered("in", n)));

    let path = fixture.cluster.data().join("filler");
    let mut filler = File::create(&path).unwrap();
    let free = rustix::fs::statvfs(&path).map(|disk| disk.f_bavail * disk.f_frsize).unwrap() as usize;
    filler.write_all(&vec![7; free - 8 * MIB]).unwrap();
    until("the limit for messages", || {
        fixture.cluster.metric(&broker, "gantry_broker_writes_refused", "") == 1.0
    });
    assert_eq!(publisher.request(message("in", "rejected")), ("DISCONNECT", 0x89));
    let mut device = Client::resume(port, persistent("device")).0;
    (0..100).for_each(|n| assert_eq!(device.line(), format!("in {n}")));

    // Sessions and acknowledgements may use the whole reserve.
    filler.write_all(&vec![7; 6 * MIB]).unwrap();
    until("the reserve to be released", || {
        !fixture.cluster.data().join(&broker).join("store/reserve").exists()
    });
    filler.write_all(&vec![7; 3 * MIB]).unwrap();
    until("the broker to measure its disk", || {
        fixture.cluster.metric(&broker, "gantry_broker_disk_used_percent", "") >= 97.0
    });
    assert_eq!(Client::open(port).request(persistent("late")), ("CONNACK", 0));
    (100..200).for_each(|n| assert_eq!(device.line(), format!("in {n}")));
    let replays = || fixture.cluster.log(&broker).matches("replayed the MQTT journal").count();
    assert_eq!((replays(), device.request(Packet::Pingreq)), (0, ("PINGRESP", 0)));
    assert!(fixture.cluster.log(&broker).matches("MQTT wills and the expiry").count() <= 1);

    drop(filler);
    fs::remove_file(path).unwrap();
    until("messages to be accepted", || {
        fixture.cluster.metric(&broker, "gantry_broker_writes_refused", "") == 0.0
    });
    let mut device = Client::resume(port, persistent("device")).0;
    fixture.client().publish(message("in", "new"));
    assert_eq!(device.line(), "in new");
}
