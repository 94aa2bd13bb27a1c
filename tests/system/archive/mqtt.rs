//! Tests that MQTT's sessions, wills and retained messages come back from the archive in every way that messages do.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use archive::target::format_time;
use mqtt_proto::v5::{Packet, Publish, Pubrel};
use protocol::bodies::archive::ArchiveReason;
use serde_json::Value;
use testkit::ports::Slot;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::command::{gantry, output};
use tests::connection::Connection;
use tests::gateway::Gateway;
use tests::group::{Setup, name_server, owned};
use tests::ledger::{self, Ledger};
use tests::options::Options;
use tests::pending_messages::now_ms;
use tests::replica::bounds;
use tests::server::{Program, Server};

use crate::archive::site::{SEGMENT_BYTES, Site};
use crate::archive::storage::Storage;
use crate::failover::fault::{replace_disk, switch_over};
use crate::mqtt::client::{Client, at_qos_2, changed, id_of, message, persistent, retained, will};
use crate::mqtt::fixture::Fixture;

/// One of every kind of state, under names that begin with a prefix.
struct Unfinished {
    prefix: &'static str,
    in_flight: Publish,
}

impl Unfinished {
    /// Stores the state, and kills the gateway so that a will stays pending.
    fn store(gateway: &Gateway, prefix: &'static str) -> Unfinished {
        let name = |level: &str| format!("{prefix}/{level}");
        let connect = changed(persistent(&name("sender")), |c| c.last_will = Some(will(&name("in/will"))));
        let mut sender = Client::resume(gateway.mqtt, connect).0;
        sender.publish(retained(&name("config"), "kept"));
        let mut device = Client::resume(gateway.mqtt, persistent(&name("device"))).0;
        assert_eq!(device.subscribe(&name("in/+"), 1), 1);
        assert_eq!(device.subscribe(&format!("$share/workers/{}", name("jobs")), 1), 1);
        ["acknowledged", "in flight"].iter().for_each(|text| sender.publish(message(&name("in/a"), *text)));
        assert_eq!(device.receive().payload, "acknowledged");
        let in_flight = device.peek();
        device.disconnect();
        // The socket closes before the acknowledgement is stored. The next connection waits for that.
        let mut device = resumed(gateway, &name("device"));
        assert_eq!(device.peek(), Publish { dup: true, ..in_flight.clone() });
        device.disconnect();

        assert_eq!(sender.request(at_qos_2(message(&name("in/a"), "offline"), 7)), ("PUBREC", 0));
        gateway.kill();
        Unfinished { prefix, in_flight }
    }

    /// Asserts that both clients continue where they were, with nothing lost or repeated.
    fn assert_continues(&self, gateway: &Gateway) {
        let name = |level: &str| format!("{}/{level}", self.prefix);
        let mut sender = resumed(gateway, &name("sender"));
        let repeat = changed(at_qos_2(message(&name("in/a"), "offline"), 7), |m| m.dup = true);
        assert_eq!(sender.request(repeat), ("PUBREC", 0));
        assert_eq!(sender.request(Pubrel::new_success(id_of(7))), ("PUBCOMP", 0));
        sender.publish(message(&name("in/a"), "new"));

        let mut device = resumed(gateway, &name("device"));
        assert_eq!(device.receive(), Publish { dup: true, ..self.in_flight.clone() });
        assert_eq!([(); 3].map(|()| device.line()), ["in/a offline", "in/will gone", "in/a new"].map(name));
        sender.publish(message(&name("jobs"), "shared"));
        assert_eq!(device.line(), name("jobs shared"));
        assert_eq!(device.subscribe(&name("config"), 1), 1);
        assert_eq!(device.line(), name("config kept"));
        assert_eq!(device.request(Packet::Pingreq), ("PINGRESP", 0));
    }
}

fn resumed(gateway: &Gateway, client_id: &str) -> Client {
    let (client, is_resumed) = Client::resume(gateway.mqtt, persistent(client_id));
    assert!(is_resumed, "{client_id}");
    client
}

pub fn gateway_of(site: &Site) -> Gateway {
    site.wait_primary();
    Gateway::start(&site.group.names.addr(), &[("metadataRefreshMillis", "200")])
}

#[test]
fn sessions_continue_on_a_new_replica_after_a_switchover_and_after_a_restore_to_a_time() {
    let (storage, ledger) = (Storage::directory(), Ledger::with_failover());
    let start = |name, more: &[(&str, &str)]| {
        let config = &[&[("archiveSite", name)], more].concat();
        Site::start(name, &storage, &Setup { members: 2, config, ..Setup::default() })
    };
    let east = start("east", &[("archivePrimary", "east")]);
    east.fill(&ledger, 2);
    let gateway = gateway_of(&east);
    let first = Unfinished::store(&gateway, "first");
    gateway.start_and_wait();
    let second = Unfinished::store(&gateway, "second");
    let stored_end = east.wait_primary().end();
    // Without the sessions, a new log would begin after them.
    east.fill(&ledger, 3);
    until("a snapshot that needs no old segment, and packs beyond the sessions", || {
        let timeline = &storage.state().timeline;
        timeline.packed_end() > stored_end + SEGMENT_BYTES
            && timeline.snapshots.last().is_some_and(|last| last.needed >= SEGMENT_BYTES)
    });
    let time = format_time(now_ms());

    let new = east.group.next(east.group.wait_healthy());
    replace_disk(&east.group, new);
    east.wait_primary();
    switch_over(&east.group, new);
    first.assert_continues(&gateway_of(&east));

    let west = start("west", &[("archivePrimary", "east")]);
    west.wait_reason(ArchiveReason::Standby);
    [&east, &west].iter().for_each(|site| site.set("archivePrimary", "west"));
    east.wait_reason(ArchiveReason::Standby);
    second.assert_continues(&gateway_of(&west));
    west.wait_archived();
    drop((east, west));

    let restored = start("north", &[("archivePrimary", "north"), ("restoreTime", &time)]);
    restored.promote();
    first.assert_continues(&gateway_of(&restored));
}

#[test]
fn sessions_continue_in_a_copy_with_another_name_and_in_a_store_that_was_restored_offline() {
    let (storage, options) = (Storage::directory(), Options { groups: 2, ..Options::default() });
    let start = |name, field: String| {
        let cluster = Cluster::from_manifest(&format!("{}  {field}\n", options.manifest(name)));
        until("both masters", || cluster.routed_master(0).and(cluster.routed_master(1)));
        cluster
    };
    let send = |cluster: &Cluster, size| {
        let mut second_group = Connection::connect(&cluster.broker(1)).unwrap();
        assert_eq!(ledger::send(&mut second_group, "t", 0, 0, size).unwrap().code.0, 0);
    };
    let url = storage.url();
    let source = start("source", format!("archive: {{ url: \"{url}\", interval: 1s }}"));
    let mut source = Fixture::with_cluster(source, &[]);
    let mut reader = Client::resume(source.gateway.mqtt, persistent("reader")).0;
    assert_eq!(reader.subscribe("t", 1), 1);
    send(&source.cluster, 100);
    let in_flight = reader.peek();

    // As in a disaster, the archive of the second broker group will lack a message that a session has read.
    let end = bounds(&source.cluster.broker(1)).unwrap().1;
    until("the archive of the second broker group", || {
        let timeline = &storage.state_of("source-broker-1").timeline;
        timeline.end >= end && !timeline.snapshots.is_empty()
    });
    let journal = storage.path().join("source-broker-1/journal");
    let entries = || BTreeSet::from_iter(fs::read_dir(&journal).unwrap().map(|entry| entry.unwrap().path()));
    let early = entries();
    send(&source.cluster, 20_000);
    assert_eq!(reader.receive().payload.len(), 20_000);
    reader.disconnect();
    let unfinished = Unfinished::store(&source.gateway, "own");
    let end = bounds(&source.cluster.broker(0)).unwrap().1;
    until("the archive of the home group", || storage.state_of("source-broker-0").timeline.end >= end);
    assert!(source.cluster.stop());
    entries().difference(&early).for_each(|late| fs::remove_file(late).unwrap());

    let copy = start("copy", format!("restore: {{ from: {{ url: \"{url}\" }} }}"));
    let gateway = Gateway::start(&copy.name_server(0), &[]);
    unfinished.assert_continues(&gateway);
    let mut reader = resumed(&gateway, "reader");
    assert_eq!(reader.receive(), Publish { dup: true, ..in_flight });
    send(&copy, 200);
    assert_eq!(reader.receive().payload.len(), 200);

    let (slot, dir) = (Slot::take(), tempfile::tempdir().unwrap());
    let mut restore = Command::new(gantry());
    restore.args(["store", "restore", url, "source-broker-0", "-o", "json"]).arg(dir.path().join("restored"));
    let printed: Value = serde_json::from_str(&output(&mut restore)).unwrap();
    let names = name_server(dir.path(), slot.offset);
    let [port, ha, health] = [10911, 10912, 10914].map(|port| port + slot.offset);
    let mut settings = owned(&[
        ("namesrvAddr", &names.addr()),
        ("bindAddress", "127.0.0.1"),
        ("brokerIP1", "127.0.0.1"),
        ("listenPort", &port.to_string()),
        ("haListenPort", &ha.to_string()),
        ("healthPort", &health.to_string()),
        ("diskSpaceWarningLevelRatio", "98"),
    ]);
    let printed = printed["settings"].as_object().unwrap().iter();
    settings.extend(printed.map(|(key, value)| (key.clone(), value.as_str().unwrap().to_owned())));
    let broker = Server::new(dir.path(), "broker", Program::Broker, [port, health], None, &settings);
    [&names, &broker].iter().for_each(|server| server.start_and_wait());
    unfinished.assert_continues(&Gateway::start(&names.addr(), &[]));
}

#[test]
fn a_new_replica_of_another_broker_group_has_what_an_offline_session_has_yet_to_read() {
    let storage = Storage::directory();
    let segment = SEGMENT_BYTES.to_string();
    let config = &[("mappedFileSizeCommitLog", segment.as_str()), ("maxMessageSize", "64KiB")];
    let manifest = |replicas| {
        let cluster = Options { groups: 2, replicas, config, ..Options::default() }.manifest("mqtt");
        format!("{cluster}  archive: {{ url: \"{}\", interval: 1s }}\n", storage.url())
    };
    let cluster = Cluster::from_manifest(&manifest(1));
    until("the second master", || cluster.routed_master(1));
    let Fixture { gateway, mut cluster } = Fixture::with_cluster(cluster, &[]);

    let mut producer = Connection::connect(&cluster.broker(1)).unwrap();
    let mut send =
        |topic, size| assert_eq!(ledger::send(&mut producer, topic, 0, 0, size).unwrap().code.0, 0);
    (0..10).for_each(|_| send("other", 60_000));
    let mut reader = Client::resume(gateway.mqtt, persistent("reader")).0;
    assert_eq!(reader.subscribe("t", 1), 1);
    reader.disconnect();
    let unread = bounds(&cluster.broker(1)).unwrap().1;
    send("t", 100);
    (0..15).for_each(|_| send("other", 60_000));

    until("a snapshot that needs no old segment, and packs beyond the message", || {
        let timeline = &storage.state_of("mqtt-broker-1").timeline;
        timeline.packed_end() > unread + SEGMENT_BYTES
            && timeline.snapshots.last().is_some_and(|last| last.needed >= SEGMENT_BYTES)
    });
    cluster.edit(&manifest(2));
    cluster.wait_ready(&cluster.member(1, 1));
    let (begin, _) = until("the replica's log", || {
        bounds(&cluster.member_addr(1, 1)).ok().filter(|(_, end)| *end > unread)
    });
    assert!((1..=unread).contains(&begin), "its log begins at {begin}, and the session is at {unread}");
}
