//! Tests slave failures, and which members may be elected afterwards.

use std::time::{Duration, Instant};

use protocol::bodies::controller_status::ControllerCommand;
use testkit::campaign::size;
use tests::group::{NAME, Setup, master_of};
use tests::relay::Direction;

use crate::failover::fault::Fault::*;
use crate::failover::run::{Run, survives};

#[test]
fn writes_continue_without_a_slave_that_crashes_or_hangs() {
    survives(&Setup::default(), &[SlaveKilled, SlaveSuspended]);
}

#[test]
fn nothing_is_acknowledged_below_min_in_sync_replicas() {
    let run = Run::start(&Setup::default());
    let (group, master) = (&run.group, run.settle());
    let slaves = [group.next(master), group.next(group.next(master))].map(|slave| group.broker(slave));
    slaves.iter().for_each(|slave| slave.kill());
    let alone = Instant::now();
    let status = group.wait_for("the group to take no messages", |status| !status.writable);
    (0..5).for_each(|_| run.traffic.wait_for_failure_at(master));
    assert!(status.state.set.len() >= 2, "{status:?}");
    assert!(!run.traffic.acknowledged_since(master, alone), "acknowledged with one copy");
    slaves.iter().for_each(|slave| slave.start());
    run.verify();
}

#[test]
fn member_outside_the_sync_state_set_is_never_elected() {
    let run = Run::start(&Setup { members: 2, ..Setup::default() });
    let group = &run.group;
    group.broker(1).kill();
    group.wait_for("member 0 to be alone", |status| status.writable && status.state.set == [0].into());
    run.traffic.wait_for_more(30);
    group.broker(0).kill();
    group.broker(1).start();
    let status = group.wait_for("controllers to wait for member 0", |status| {
        status.waiting_for.is_some()
            && status.members.iter().all(|member| member.alive == (member.member == 1))
    });
    assert_eq!((master_of(&status), status.writable), (0, false));
    let unclean = group.quorum.order(&ControllerCommand::ElectUnclean { group: NAME.to_owned(), member: 1 });
    assert!(unclean.is_err(), "uncleanElection is Never: {unclean:?}");
    group.broker(0).start();
    run.verify();
}

#[test]
fn slaves_that_were_paused_do_not_depose_their_master() {
    let run = Run::start(&Setup::default());
    let group = &run.group;
    let master = run.settle();
    let epoch = group.status().state.epoch;
    let slaves = [group.next(master), group.next(group.next(master))].map(|slave| group.broker(slave));

    for _ in 0..size(1, 20) {
        // The controllers hear of the slaves before these hear of their master.
        group.members[master].from_members.iter().for_each(|link| link.stall(Direction::ToClient));
        slaves.iter().for_each(|slave| slave.suspend());
        group.wait_for("both slaves to be silent for an election timeout", |status| {
            !status.writable && status.members.iter().filter(|member| member.alive).count() == 1
        });
        slaves.iter().for_each(|slave| slave.resume());
        group.wait_for("their heartbeats", |status| status.members.iter().all(|member| member.alive));
        // Time for a wrong election, but far less than the election timeout.
        std::thread::sleep(Duration::from_millis(500));
        group.members[master].heal();

        run.settle();
        assert_eq!(group.status().state.epoch, epoch, "{:?}", group.status().last_failover);
    }
    run.verify();
}
