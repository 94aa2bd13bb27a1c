//! A group of an older release is upgraded one process at a time, under load.

use std::path::PathBuf;

use testkit::wait::until;
use tests::group::Setup;
use tests::server::Server;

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
            upgrade(&run, server);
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

/// Upgrades one process, then makes each member the master once, so that replication is tested in both directions
/// between the releases.
fn upgrade(run: &Run, server: &Server) {
    assert!(server.stop(), "{}", server.name);
    server.set_release(None);
    server.start();
    run.group.quorum.wait_healthy();
    for _ in run.group.brokers() {
        switch_over(&run.group, run.group.next(run.settle()));
    }
    run.settle();
}
