//! Tests controller failures: one controller, a majority, and all of them including their disks.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

use testkit::campaign::size;
use testkit::wait::until;
use tests::group::{Group, NAME, Setup, master_of};
use tests::relay::Relay;
use tests::server::Server;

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

/// Its volume may have reverted to a time before a failover. It would then confirm messages for the replaced master.
#[test]
fn a_slave_that_restarts_without_controllers_joins_no_master() {
    let group = Group::start(&Setup { members: 2, ..Setup::default() });
    let slave = group.broker(group.next(group.wait_healthy()));
    let controller = &group.quorum.servers[0];
    let lease = Duration::from_millis(until("a leader", || group.quorum.leader()).1.policy.lease_ms);
    controller.kill();
    slave.kill();
    slave.start();

    let joins = || until("the slave's metrics", || slave.metric("gantry_broker_slave_joins_total", ""));
    let end = Instant::now() + 2 * lease;
    until("its requests to the controllers to time out", || joins() > 0.0 || Instant::now() > end);
    assert_eq!(joins(), 0.0);

    controller.start();
    group.wait_healthy();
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

#[test]
fn master_is_replaced_when_its_node_is_lost_with_the_leader_of_the_controllers() {
    survives(&Setup { controllers: 3, ..Setup::default() }, &[LeaderAndMasterSuspended]);
}

/// The controllers run in turn, so every request between them takes longer than Raft's normal timeouts.
#[test]
fn starved_controllers_elect_a_leader_and_replace_only_a_master_that_has_failed() {
    let run = Run::start(&Setup { controllers: 3, ..Setup::default() });
    let group = &run.group;
    let master = run.settle();
    let epoch = group.status().state.epoch;

    let old_leader = &group.quorum.servers[group.quorum.wait_healthy()];
    let others: Vec<_> =
        group.quorum.servers.iter().filter(|server| server.name != old_leader.name).collect();
    let terms = || {
        others
            .iter()
            .map(|server| server.log().matches("this controller is the leader").count())
            .sum::<usize>()
    };
    let before = terms();

    let is_over = AtomicBool::new(false);
    scope(|scope| {
        let _stop = SetOnDrop(&is_over);
        others.iter().for_each(|server| server.suspend());
        old_leader.kill();
        scope.spawn(|| starve(&others, &is_over));

        until("a new leader", || (terms() > before).then_some(()));
        let mut heard = 0;
        until("the master to be heard for some time", || {
            let status = group.quorum.leader()?.1.groups.remove(NAME).ok_or("no group")?;
            assert_eq!(
                (status.state.epoch, master_of(&status)),
                (epoch, master),
                "{:?}",
                status.last_failover
            );
            heard += usize::from(status.writable);
            if heard >= size(3, 60) { Ok(()) } else { Err(format!("{status:?}")) }
        });

        group.broker(master).kill();
        group.wait_for_successor(master);
        assert_eq!(group.status().state.epoch, epoch + 1);
    });

    old_leader.start();
    group.broker(master).start();
    run.verify();
}

/// Gives each of the suspended servers a twentieth of the time, until `is_over`.
fn starve(servers: &[&Server], is_over: &AtomicBool) {
    const SLICE: Duration = Duration::from_millis(60);

    while !is_over.load(Ordering::Relaxed) {
        for server in servers {
            server.resume();
            sleep(SLICE);
            server.suspend();
            sleep(SLICE * 20 / servers.len() as u32 - SLICE);
        }
    }
    servers.iter().for_each(|server| server.resume());
}

/// Ends the starvation also when an assertion fails.
struct SetOnDrop<'a>(&'a AtomicBool);

impl Drop for SetOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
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
        scope(|scope| {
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
