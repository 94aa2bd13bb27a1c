//! Tests power cuts, and a damaged, lost or full disk on one member.

use std::fs::{self, File};
use std::process::Command;

use rustix::fs::{FallocateFlags, fallocate, fstatvfs};
use testkit::wait::until;
use tests::command::gantry;
use tests::group::Setup;
use tests::server::Server;

use crate::failover::damage;
use crate::failover::fault::Fault::*;
use crate::failover::fault::{replace_disk, switch_over};
use crate::failover::run::{Run, survives};

/// Room for all messages of a test in the first segment.
const ONE_SEGMENT: &[(&str, &str)] = &[("mappedFileSizeCommitLog", "67108864")];

#[test]
fn a_power_cut_of_one_member_loses_nothing() {
    survives(&Setup::default(), &[MasterPowerCut, SlavePowerCut]);
}

#[test]
fn with_synchronous_flush_a_power_cut_of_everything_loses_nothing() {
    survives(&Setup { sync_flush: true, ..Setup::default() }, &[AllKilled]);
}

#[test]
fn a_member_whose_log_was_damaged_in_a_crash_gets_it_back() {
    survives(&Setup::default(), &[MasterLogTruncated, MasterLogCorrupted, SlaveLogTruncated]);
}

/// A clean stop leaves an index file that covers the whole log, also the part that then goes missing.
#[test]
fn a_member_whose_log_was_truncated_after_a_clean_stop_gets_it_back() {
    let run = Run::start(&Setup { config: ONE_SEGMENT, ..Setup::default() });
    let slave = run.group.next(run.settle());
    let broker = run.group.broker(slave);
    let half = broker.end() / 2;
    assert!(broker.stop());
    damage::truncate(&broker.store(), half);
    broker.start();
    run.settle();
    switch_over(&run.group, slave);
    run.verify();
}

/// If it became the master, the other members would truncate their logs to match its log.
#[test]
fn member_with_truncated_log_is_not_elected_for_restarting_first() {
    let power_cut = |broker: &Server| damage::cut_power(&[broker], false);
    let truncation = |broker: &Server| {
        let half = broker.end() / 2;
        broker.kill();
        damage::truncate(&broker.store(), half);
    };
    let run = Run::start(&Setup { members: 2, config: ONE_SEGMENT, ..Setup::default() });
    let (group, controller) = (&run.group, &run.group.quorum.servers[0]);
    for lose_end in [power_cut as fn(&Server), truncation] {
        let master = run.settle();
        // Both stay in the sync state set, because no controller is running to change it.
        controller.kill();
        group.broker(group.next(master)).kill();
        lose_end(group.broker(master));
        controller.start();
        group.broker(master).start();
        let status = group.wait_for("controllers to decide", |status| {
            let is_back =
                status.members.iter().any(|member| member.alive && member.member as usize == master);
            status.writable || (is_back && status.waiting_for.is_some())
        });
        assert!(!status.writable, "{status:?}");
        group.broker(group.next(master)).start();
    }
    run.verify();
}

/// Startup does not read the part of the log that index files cover.
#[test]
fn damage_in_an_indexed_part_of_the_log_is_found_by_a_check_and_repaired_by_the_scrub() {
    let run = Run::start(&Setup::default());
    let slave = run.group.next(run.settle());
    let broker = run.group.broker(slave);
    let half = broker.end() / 2;
    assert!(broker.stop());
    let check =
        || Command::new(gantry()).args(["store", "check"]).arg(broker.store()).output().expect("gantry runs");
    assert!(check().status.success(), "{:?}", check());
    damage::corrupt(&broker.store(), half);
    assert!(!check().status.success(), "{:?}", check());
    broker.start();
    until("the repair", || {
        broker.metric("gantry_broker_repaired_bytes_total", "").filter(|bytes| *bytes > 0.0)
    });
    run.verify();
}

#[test]
fn a_master_repairs_damage_in_the_middle_of_its_log_before_a_new_member_copies_it() {
    // Prevents an election by timeout: the new member must replicate from this master.
    let controller_config = &[("electionTimeoutMillis", "300000")];
    let config = &[ONE_SEGMENT, &[("scrubBytesPerSecond", "0")]].concat();
    let run = Run::start(&Setup { config, controller_config, ..Setup::default() });
    let (group, sound) = (&run.group, run.settle());
    let (damaged, new) = (group.next(sound), group.next(group.next(sound)));
    let half = group.broker(damaged).end() / 2;
    assert!(group.broker(damaged).stop());
    damage::corrupt(&group.broker(damaged).store(), half);
    group.broker(damaged).start();
    group.wait_healthy();
    switch_over(group, damaged);
    replace_disk(group, new);
    group.wait_healthy();
    assert!(group.broker(damaged).metric("gantry_broker_repaired_bytes_total", "") > Some(0.0));
    run.verify();
}

#[test]
fn a_master_whose_disk_is_full_hands_over() {
    // With one segment, early cleaning finds nothing to delete.
    let run = Run::start(&Setup { config: ONE_SEGMENT, ..Setup::with_small_disks(192) });
    let master = run.settle();
    let filler = run.group.broker(master).store().join("filler");
    let file = File::create(&filler).expect("a file on the small disk");
    // The broker writes small files meanwhile.
    until("the disk to be full", || {
        let space = fstatvfs(&file).ok()?;
        fallocate(&file, FallocateFlags::empty(), 0, space.f_bavail * space.f_frsize).ok()
    });
    drop(file);
    run.traffic.wait_served_by([run.group.wait_for_successor(master)]);
    fs::remove_file(filler).expect("a file on the small disk");
    run.verify();
}
