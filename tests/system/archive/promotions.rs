//! Tests forced promotions while the old primary is alive but cannot reach the storage.

use std::process::Command;

use protocol::bodies::archive::{ArchiveReason, ArchiveRole};
use protocol::codes::ResponseCode;
use testkit::wait::until;
use tests::command::{gantry, output};
use tests::connection::Connection;
use tests::consumer::commit;
use tests::group::Setup;
use tests::ledger::{self, messages, pull};
use tests::replica::assert_identical;
use tests::server::Server;

use crate::archive::mqtt::gateway_of;
use crate::archive::site::Site;
use crate::archive::storage::Storage;
use crate::failover::TOPIC;
use crate::failover::state::succeed;
use crate::failover::traffic::Traffic;
use crate::mqtt::client::{Client, message, persistent};

#[test]
fn a_displaced_site_keeps_its_messages_until_it_rejoins_and_consumers_skip_nothing() {
    let storage = Storage::s3().encrypted();
    let [east, west] = &Site::pair(&storage, &Setup { members: 2, ..Setup::with_long_timeouts() });
    let mut offset = 0;
    send(east, 0..20);
    assert_eq!(consume(east, &mut offset, 20), Vec::from_iter(0..20));
    let old_gateway = gateway_of(east);
    let mut device = Client::resume(old_gateway.mqtt, persistent("device")).0;
    assert_eq!(device.subscribe("in/+", 1), 1);
    device.disconnect();
    let mut publisher = Client::connect(old_gateway.mqtt, |_| {});
    publisher.publish(message("in/a", "archived"));
    east.wait_archived();
    east.link().cut();
    publisher.publish(message("in/b", "stranded"));
    old_gateway.kill();
    send(east, 20..50);
    assert_eq!(consume(east, &mut offset, 30), Vec::from_iter(20..50));

    west.set("archivePrimary", west.name);
    west.promote();
    // Enough that the consumer's offset is valid again.
    send(west, 100..140);
    assert_eq!(consume(west, &mut offset, 40), Vec::from_iter(100..140));

    east.link().heal();
    let diverged = east.wait_reason(ArchiveReason::Diverged);
    assert!(diverged.stranded_bytes > Some(30 * 100), "{diverged:?}");
    for broker in east.group.brokers() {
        broker.kill();
        broker.start();
    }
    assert_eq!(east.wait_reason(ArchiveReason::Diverged).stranded_bytes, diverged.stranded_bytes);
    for addr in east.addresses() {
        assert!(
            Connection::connect(&addr)
                .and_then(|mut talk| ledger::send(&mut talk, TOPIC, 0, 0, 100))
                .is_err()
        );
    }
    east.set("archiveRejoin", &diverged.claim.unwrap());
    east.wait_reason(ArchiveReason::Standby);

    // Both replicas have saved the messages, and the command runs twice.
    let restore = |arguments: &[&str]| {
        let mut command = Command::new(gantry());
        command.args(["restore", "topic", "-n", &west.group.names.addr()]).args(arguments);
        command
    };
    for topic in [TOPIC, TOPIC, "MQTT"] {
        output(&mut restore(&[topic, "--stranded"]));
    }
    let new_gateway = gateway_of(west);
    let mut device = Client::resume(new_gateway.mqtt, persistent("device")).0;
    assert_eq!([device.line(), device.line()], ["in/a archived", "in/b stranded"]);
    new_gateway.kill();
    output(Command::new(gantry()).args(["topic", "delete", "MQTT", "--yes", "-n", &west.group.names.addr()]));
    let rejected = restore(&["MQTT"]).output().unwrap();
    assert!(String::from_utf8_lossy(&rejected.stderr).contains("cannot be replaced"), "{rejected:?}");
    send(west, 200..201);
    assert_eq!(consume(west, &mut offset, 31), Vec::from_iter((20..50).chain([200])));

    east.set("archivePrimary", east.name);
    west.set("archivePrimary", east.name);
    west.wait_reason(ArchiveReason::Standby);
    send(east, 300..301);
    assert_eq!(consume(east, &mut offset, 1), [300]);
    let all = (0..20).chain(100..140).chain(20..50).chain([200, 300]);
    assert_eq!(consume(east, &mut 0, 92), Vec::from_iter(all));
    assert_identical(&east.group.replicas());
    storage.verify();
}

#[test]
fn with_max_lag_two_sites_never_acknowledge_at_the_same_time() {
    let storage = Storage::s3();
    let setup = Setup { members: 2, config: &[("archiveMaxLagMillis", "1000")], ..Setup::default() };
    let [east, west] = &Site::pair(&storage, &setup);
    let [old, new] = [east, west].map(|site| Traffic::start(&site.addresses()));
    old.wait_for_more(30);
    west.set("archivePrimary", west.name);
    east.link().cut();
    west.promote();
    // A restart must not begin a new period without the storage.
    old.wait_for_failure_at(0);
    east.group.brokers().for_each(Server::kill);
    east.group.brokers().for_each(Server::start);

    let mut while_waiting = old.ledger().acknowledged();
    west.wait("the promotion", |all| {
        let is_waiting = all.iter().all(|status| status.role != ArchiveRole::Primary);
        if is_waiting && new.ledger().acknowledged() == 0 {
            while_waiting = old.ledger().acknowledged();
        }
        !is_waiting
    });
    new.wait_for_more(30);
    east.group.wait_for("a master", |status| status.writable);
    (0..2).for_each(|member| old.wait_for_failure_at(member));
    let rejected = until("a send to the old site", || {
        let mut talk = Connection::connect(&east.addresses()[0]).ok()?;
        ledger::send(&mut talk, TOPIC, 0, 0, 100)
            .ok()
            .filter(|it| it.code == ResponseCode::SUCCESS || it.remark.contains("archive"))
    });
    assert_ne!(rejected.code, ResponseCode::SUCCESS);
    east.link().heal();
    east.wait("the old site to stop serving", |all| {
        all.iter().all(|status| status.role != ArchiveRole::Primary)
    });
    assert_eq!(old.ledger().acknowledged(), while_waiting);
}

fn send(site: &Site, ids: std::ops::Range<u64>) {
    let addr = site.wait_primary().addr();
    ids.for_each(|id| _ = succeed(&addr, |talk| ledger::send(talk, TOPIC, 0, id, 100)));
}

/// Reads at least `count` messages like a running consumer, which pulls from the offset in its memory unless the broker
/// moves it. Returns their IDs.
fn consume(site: &Site, offset: &mut i64, count: usize) -> Vec<u64> {
    let (mut talk, mut ids) = (Connection::connect(&site.wait_primary().addr()).unwrap(), Vec::new());
    until("messages", || {
        let response = pull(&mut talk, "Running", TOPIC, 0, *offset, 0).unwrap();
        ids.extend(messages(&response.body).into_iter().map(|(_, id)| id));
        *offset = response.number("nextBeginOffset");
        commit(&mut talk, "Running", TOPIC, 0, *offset).unwrap();
        if ids.len() >= count { Ok(()) } else { Err(format!("{ids:?}")) }
    });
    ids
}
