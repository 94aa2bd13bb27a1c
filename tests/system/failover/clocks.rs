//! Wall clocks that jump. Nothing that is promised may depend on them.

use std::time::SystemTime;

use testkit::wait::until;
use tests::server::Server;

use crate::failover::fault::Fault::*;
use crate::failover::group::Setup;
use crate::failover::run::Run;

/// Messages are kept for longer, so that retention takes none.
const DAY_S: i64 = 86_400;

#[test]
fn clocks_that_jump_by_a_day_lose_nothing_and_hold_up_no_election() {
    let mut run = Run::start(&Setup { own_clocks: true, ..Setup::default() });
    // Controllers count lives and versions from their clock: the rebuilt ones begin below what brokers hold.
    for (ahead_s, fault) in [(DAY_S, MasterKilled), (-DAY_S, MasterRestarted), (-DAY_S, ControllersRebuilt)] {
        let master = run.settle();
        run.group.broker(master).set_clock(ahead_s);
        run.group.broker(run.group.next(master)).set_clock(-ahead_s);
        run.group.quorum.servers[0].set_clock(ahead_s);
        run.settle();
        run.inflict(fault);
    }
    let elected_s = run.group.status().last_failover.expect("an election").elected_ms / 1000;
    let now_s = SystemTime::UNIX_EPOCH.elapsed().expect("a time after 1970").as_secs();
    assert!(elected_s + DAY_S as u64 <= now_s, "the controller's clock was not set back");
    run.judge();
}

/// After a suspension a process finds the wall clock ahead and the monotonic one where it was.
#[test]
fn a_master_that_is_alone_gives_up_its_lease_when_its_machine_was_suspended() {
    let controller_config = &[("leaseDurationMillis", "200000"), ("electionTimeoutMillis", "300000")];
    let run = Run::start(&Setup { members: 2, own_clocks: true, controller_config, ..Setup::default() });
    let (group, master) = (&run.group, run.settle());
    let others = [group.broker(group.next(master)), &group.quorum.servers[0]];
    for other in others {
        other.kill();
        run.traffic.wait_served_by([master]);
    }
    group.broker(master).set_clock(3_600);
    until("the lease to end", || (!group.broker(master).is_ready()).then_some(()));
    others.into_iter().for_each(Server::start);
    run.judge();
}
