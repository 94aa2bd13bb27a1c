//! A broker group is upgraded from the previous release and rolled back to it, one process at a time and under load.

use std::fs;
use std::path::Path;

use testkit::wait::until;
use tests::command::{gantry, previous_release};
use tests::group::Setup;
use tests::process::Process;
use tests::server::Server;

use crate::failover::fault::switch_over;
use crate::failover::run::Run;
use crate::failover::traffic::Load;

#[test]
#[ignore = "needs the programs of the previous release; make chaos runs it"]
fn a_group_of_the_previous_release_is_upgraded_replica_by_replica() {
    let release = previous_release();
    for controllers_first in [true, false] {
        let run = start(Some(&release));
        let brokers = Vec::from_iter(run.group.brokers());
        let controllers = Vec::from_iter(&run.group.quorum.servers);

        let order = if controllers_first { [controllers, brokers] } else { [brokers, controllers] };
        for server in order.into_iter().flatten() {
            change_release(&run, server, None);
        }
        run.verify();
    }
}

#[test]
#[ignore = "needs the programs of the previous release; make chaos runs it"]
fn a_group_is_rolled_back_to_the_previous_release_replica_by_replica_and_upgraded_again() {
    let release = previous_release();
    let run = start(None);

    for release in [Some(release.as_path()), None] {
        for server in run.group.brokers().chain(&run.group.quorum.servers) {
            change_release(&run, server, release);
        }
    }
    run.verify();
}

/// Starts a group under load, and waits until it has sealed segments for the other release to read.
fn start(release: Option<&Path>) -> Run {
    let run = Run::with_load(&Setup { controllers: 3, release, ..Setup::default() }, Load::LIGHT);
    until("a few segments", || run.group.broker(0).end() > 2 << 20);
    run
}

/// Restarts one process with another release, or with this build. Then makes each member the master once, so that
/// replication is tested in both directions between the releases.
fn change_release(run: &Run, server: &Server, release: Option<&Path>) {
    let wanted = fs::canonicalize(release.unwrap_or(gantry())).unwrap();
    // Both programs may report the same version, so compare their files.
    let program = || {
        let Process(id) = server.process().expect("the server runs");
        fs::read_link(format!("/proc/{id}/exe")).unwrap()
    };
    assert_ne!(program(), wanted, "{}", server.name);

    assert!(server.stop(), "{}", server.name);
    server.set_release(release);
    server.start();
    run.group.quorum.wait_healthy();
    for _ in run.group.brokers() {
        switch_over(&run.group, run.group.next(run.settle()));
    }
    run.settle();

    assert_eq!(program(), wanted, "{}", server.name);
}
