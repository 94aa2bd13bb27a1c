//! A group of an older release is upgraded one process at a time, under load, and a group of this build is rolled back.

use std::path::{Path, PathBuf};

use protocol::codes::RequestCode;
use protocol::requests::{Fields, NoFields};
use testkit::wait::until;
use tests::connection::Connection;
use tests::group::{Group, Setup};
use tests::pending_messages::pop;
use tests::server::Server;

use crate::failover::TOPIC;
use crate::failover::fault::switch_over;
use crate::failover::run::Run;
use crate::failover::traffic::Load;

#[test]
#[ignore = "needs the gantry of an older release in UPGRADE_FROM; make chaos runs it"]
fn a_group_of_an_older_release_is_upgraded_replica_by_replica() {
    let release = PathBuf::from(std::env::var_os("UPGRADE_FROM").expect("see tests/released/build"));
    for controllers_first in [true, false] {
        let setup = Setup { controllers: 3, release: Some(&release), ..Setup::default() };
        let run = Run::with_load(&setup, Load::LIGHT);
        let (brokers, controllers) =
            (Vec::from_iter(run.group.brokers()), Vec::from_iter(&run.group.quorum.servers));
        // Enough for sealed segments without checksums.
        until("a few segments", || (brokers[0].end() > 2 << 20).then_some(()));
        let order = if controllers_first { [&controllers, &brokers] } else { [&brokers, &controllers] };
        for server in order.into_iter().flatten() {
            change_release(&run, server, None);
        }
        for broker in brokers {
            let checksums = broker.store().join("checksums/00000000000000000000.log");
            // Eight bytes for each of the segment's 256 blocks.
            until("the first segment to have checksums", || {
                checksums.metadata().ok().filter(|file| file.len() == 2048)
            });
        }
        run.verify();
    }
}

#[test]
#[ignore = "needs the gantry of the previous release in ROLL_BACK_TO; make chaos runs it"]
fn a_group_is_rolled_back_to_the_previous_release_replica_by_replica_and_upgraded_again() {
    let release = previous_release();
    let run = Run::with_load(&Setup { controllers: 3, ..Setup::default() }, Load::LIGHT);
    let first = run.group.broker(0);
    until("a few segments", || first.end() > 2 << 20);

    // The previous release must pass over this record in the log, and leave its table alone.
    let mut master = Connection::connect(&run.group.broker(run.settle()).addr()).unwrap();
    let near_the_end =
        Vec::from_iter(pop(TOPIC, "Late", "60000", "0").into_iter().chain([("initMode", "1")]));
    master.call(RequestCode::POP_MESSAGE, &Fields(&near_the_end), b"").unwrap();
    until("a start time", || {
        first.store().join("config/subscriptions.jsonl").metadata().is_ok_and(|file| file.len() > 0)
    });

    for release in [Some(release.as_path()), None] {
        for server in run.group.brokers().chain(&run.group.quorum.servers) {
            change_release(&run, server, release);
        }
    }
    run.verify();
}

#[test]
#[ignore = "needs the gantry of the previous release in ROLL_BACK_TO; make chaos runs it"]
fn the_previous_release_refuses_a_store_while_it_uses_a_later_feature() {
    let group = Group::start(&Setup { config: &[("cleanFileForciblyEnable", "false")], ..Setup::single() });
    let broker = group.broker(0);
    let identity = || std::fs::read_to_string(broker.store().join("store.json")).unwrap();
    until("the feature to be recorded", || identity().contains("keep-unexpired"));
    assert!(broker.stop());

    broker.set_release(Some(&previous_release()));
    broker.start();
    until("the store to be refused", || {
        broker.log().contains("this store has format 2, this version knows up to 1")
    });
    broker.kill();

    broker.set_release(None);
    broker.start_and_wait();
    let mut admin = Connection::connect(&broker.addr()).unwrap();
    admin.call(RequestCode::UPDATE_BROKER_CONFIG, &NoFields, b"cleanFileForciblyEnable=true").unwrap();
    assert!(broker.stop());

    broker.set_release(Some(&previous_release()));
    broker.start_and_wait();
}

fn previous_release() -> PathBuf {
    PathBuf::from(std::env::var_os("ROLL_BACK_TO").expect("see tests/released/build"))
}

/// Restarts one process with another release, or with this build. Then makes each member the master once, so that
/// replication is tested in both directions between the releases.
fn change_release(run: &Run, server: &Server, release: Option<&Path>) {
    assert!(server.stop(), "{}", server.name);
    server.set_release(release);
    server.start();
    run.group.quorum.wait_healthy();
    for _ in run.group.brokers() {
        switch_over(&run.group, run.group.next(run.settle()));
    }
    run.settle();
}
