//! Tests controller failures: one controller, a majority, and all of them including their disks.

use std::time::{Duration, Instant};

use testkit::campaign::size;
use testkit::wait::until;
use tests::group::Setup;
use tests::relay::Relay;

use crate::failover::fault::Fault::*;
use crate::failover::run::{Run, survives};

#[test]
fn writes_continue_without_a_majority_and_a_new_leader_elects_a_master() {
    survives(&Setup { controllers: 3, ..Setup::default() }, &[QuorumLost, LeaderAndMasterKilled]);
}

#[test]
fn controllers_that_are_all_lost_are_rebuilt_from_the_logs_of_brokers() {
    survives(&Setup { controllers: 3, ..Setup::default() }, &[Switchover, ControllersRebuilt]);
}

#[test]
fn with_stop_writes_nothing_is_acknowledged_without_controllers() {
    let run =
        Run::start(&Setup { controller_config: &[("onControllerLoss", "StopWrites")], ..Setup::default() });
    let (quorum, master) = (&run.group.quorum, run.settle());
    let lease = Duration::from_millis(until("a leader", || quorum.leader()).1.policy.lease_ms);
    quorum.servers[0].kill();
    let expired = Instant::now() + lease;
    while Instant::now() < expired {
        run.traffic.wait_for_failure_at(master);
    }
    run.traffic.wait_for_failure_at(master);
    assert!(
        (0..3).all(|member| !run.traffic.acknowledged_since(member, expired)),
        "acknowledged without a lease"
    );
    quorum.servers[0].start();
    run.verify();
}

/// Simulates a node drain: the controller leader stops together with the master, or just before it.
#[test]
fn a_master_that_stops_with_the_leader_of_the_controllers_hands_over() {
    let run = Run::start(&Setup { controllers: 3, ..Setup::with_long_timeouts() });
    let group = &run.group;
    for round in 0..2 * size(1, 5) {
        let (leader, master) = (&group.quorum.servers[group.quorum.wait_healthy()], run.settle());
        // The next leader hears from the master before the slaves, so it must reject the master's first request.
        let others = || (0..3).filter(|member| *member != master).map(|member| &group.members[member]);
        if round % 2 == 0 {
            others().flat_map(|member| &member.to_controllers).for_each(Relay::stall_both);
            leader.kill();
        }
        let broker = group.broker(master);
        let aborted = || broker.log().matches("switchover aborted").count();
        let before = aborted();
        std::thread::scope(|scope| {
            let stop = scope.spawn(|| assert!(broker.stop(), "an unclean exit"));
            if round % 2 == 0 {
                until("a rejected switchover", || {
                    (aborted() > before || stop.is_finished()).then_some(()).ok_or("none".to_owned())
                });
                others().for_each(|member| member.heal());
            } else {
                assert!(leader.stop(), "an unclean exit");
            }
        });
        group.wait_for_successor(master);
        let cause = group.status().last_failover.expect("a failover").cause;
        assert_eq!(cause, "Switchover", "round {round}");
        leader.start();
        broker.start();
    }
    run.verify();
}
