//! Tests slave failures, and which members may be elected afterwards.

use std::time::Instant;

use protocol::bodies::controller_status::ControllerCommand;
use tests::group::{NAME, Setup, master_of};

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
