//! Tests slave faults under load. The master keeps serving (or reports slave timeouts under sync double write), its
//! memory stays bounded, and the slave catches up on its own.

use std::sync::Arc;
use std::time::{Duration, Instant};

use protocol::codes::ResponseCode;
use testkit::campaign::{seed, size};
use testkit::random::Random;
use testkit::timed::bound;
use testkit::wait::until;
use tests::filler::Filler;
use tests::group::{Group, Setup};
use tests::ledger::Ledger;
use tests::load::{Load, Plan};
use tests::relay::Direction;

use crate::replication::{
    CONFIG, LATENCY_MARGIN, SHORT_HOUSEKEEPING, SHORT_SLAVE_TIMEOUT, SLAVE_IS_SILENT, SLAVE_TIMEOUT,
    TORN_WRITE, assert_has_everything, plan,
};

/// Allowed memory growth of the master during a slave fault. Caches fill up, but nothing is buffered for slaves.
const MAX_MEMORY_GROWTH: u64 = 32 << 20;
/// Bytes that a slave's disk has left when it is full: less than a segment.
const LEFT_ON_A_FULL_DISK: u64 = 3 << 20;

#[test]
fn a_killed_slave_catches_up_when_it_is_back() {
    run_with_fault(&Fault {
        inject: |group| {
            group.slave().kill();
            None
        },
        repair: |group| group.slave().start_and_wait(),
        expected_warnings: TORN_WRITE,
        ..Fault::default()
    });
}

#[test]
fn suspended_slave_catches_up_after_resume() {
    run_with_fault(&Fault {
        inject: |group| {
            group.slave().suspend();
            None
        },
        repair: |group| group.slave().resume(),
        expected_warnings: SLAVE_IS_SILENT,
        ..Fault::default()
    });
}

#[test]
fn a_slave_cut_off_both_ways_catches_up_when_the_link_is_back() {
    run_with_fault(&Fault {
        inject: |group| {
            group.cut();
            None
        },
        ..Fault::default()
    });
}

#[test]
fn a_slave_whose_packets_are_lost_both_ways_catches_up_when_the_link_is_back() {
    run_with_fault(&Fault {
        inject: |group| {
            group.stall_both();
            None
        },
        expected_warnings: SLAVE_IS_SILENT,
        ..Fault::default()
    });
}

#[test]
fn slave_catches_up_after_its_incoming_traffic_was_stalled() {
    run_with_fault(&Fault {
        inject: |group| {
            group.stall(Direction::ToClient);
            None
        },
        expected_warnings: SLAVE_IS_SILENT,
        ..Fault::default()
    });
}

#[test]
fn slave_catches_up_after_its_outgoing_traffic_was_stalled() {
    run_with_fault(&Fault {
        inject: |group| {
            group.stall(Direction::ToServer);
            None
        },
        expected_warnings: SLAVE_IS_SILENT,
        ..Fault::default()
    });
}

#[test]
fn a_slave_with_a_full_disk_catches_up_when_there_is_space_again() {
    run_with_fault(&Fault {
        inject: |group| Some(fill_disk(group)),
        slave_disk: Some(256),
        slave_config: &[
            // The slave must keep every message, however little space the filler leaves.
            ("cleanFileForciblyEnable", "false"),
            ("diskMaxUsedSpaceRatio", "99"),
            ("diskSpaceCleanForciblyRatio", "99"),
            ("diskSpaceWarningLevelRatio", "100"),
        ],
        expected_warnings: &[
            "No space left on device",
            "using the reserve",
            "limit for sends",
            "append: disk full",
        ],
        ..Fault::default()
    });
}

#[test]
fn a_second_slave_keeps_sync_double_write_going_while_the_first_is_cut_off() {
    let group = Group::start(&Setup { members: 3, sync: true, config: CONFIG, ..Setup::pair() });
    let ledger = Arc::new(Ledger::default());
    let load = Load::start(&ledger, &plan(&group));
    for way in [Direction::ToServer, Direction::ToClient] {
        group.link().stall(way);
        let before = ledger.acknowledged();
        let start = Instant::now();
        until("acknowledgements by the other slave", || {
            (ledger.acknowledged() > before + 500 && start.elapsed() > SLAVE_TIMEOUT).then_some(())
        });
        group.link().heal();
    }
    load.stop();
    assert_eq!(ledger.late(ResponseCode::FLUSH_SLAVE_TIMEOUT), 0);
    group.assert_logs_identical();
    for slave in group.slaves() {
        assert_has_everything(&ledger, &slave.addr());
    }
    assert_eq!(group.logged_warnings(SLAVE_IS_SILENT), Vec::<String>::new());
}

#[test]
fn master_buffers_nothing_for_a_stalled_slave() {
    // Long enough that the connection stays open all the time.
    let config = [CONFIG, &[("haHousekeepingInterval", "60000")]].concat();
    let group = Group::start(&Setup { config: &config, ..Setup::pair() });
    let ledger = Arc::new(Ledger::default());
    let load = Load::start(&ledger, &Plan { sizes: 60_000.into(), ..plan(&group) });
    until_acknowledged(&ledger, 500);
    let memory = group.master().process().expect("a master that runs");
    let (before, taken) = (memory.peak(), group.link().forwarded(Direction::ToClient));
    group.stall(Direction::ToClient);
    let target = group.master().end() + 8 * MAX_MEMORY_GROWTH;
    until("a backlog", || (group.master().end() > target).then_some(()));
    load.stop();
    let passed = group.link().forwarded(Direction::ToClient) - taken;
    assert!(passed < MAX_MEMORY_GROWTH, "{passed} bytes went through a stalled link");
    let grown = memory.peak().saturating_sub(before);
    println!("a backlog of {} MiB, the master grew by {} MiB", (8 * MAX_MEMORY_GROWTH) >> 20, grown >> 20);
    assert!(grown < MAX_MEMORY_GROWTH, "the master grew by {} MiB", grown >> 20);
    group.heal();
    group.assert_logs_identical();
    assert_eq!(group.logged_warnings(&[]), Vec::<String>::new());
}

/// A slave fault and its repair.
struct Fault {
    inject: fn(&Group) -> Option<Filler>,
    repair: fn(&Group),
    slave_disk: Option<u32>,
    slave_config: &'static [(&'static str, &'static str)],
    /// Warnings and errors that this fault is expected to cause.
    expected_warnings: &'static [&'static str],
}

impl Default for Fault {
    fn default() -> Self {
        Fault {
            inject: |_| None,
            repair: Group::heal,
            slave_disk: None,
            slave_config: &[],
            expected_warnings: &[],
        }
    }
}

fn run_with_fault(fault: &Fault) {
    for sync in [false, true] {
        let times: u64 = size(1, 10);
        let seed = seed();
        // A small disk holds the messages of one round.
        let per_group = if fault.slave_disk.is_some() { 1 } else { times };
        for first in (0..times).step_by(per_group.max(1) as usize) {
            let rounds = first..times.min(first + per_group);
            rounds_on_a_group(fault, sync, rounds.map(|round| Random::nth(seed, round)));
        }
    }
}

fn rounds_on_a_group(fault: &Fault, sync: bool, rounds: impl Iterator<Item = Random>) {
    let mut config = [CONFIG, &[SHORT_SLAVE_TIMEOUT]].concat();
    if fault.expected_warnings == SLAVE_IS_SILENT {
        config.push(SHORT_HOUSEKEEPING);
    }
    let group = Group::start(&Setup {
        sync,
        config: &config,
        slave_config: fault.slave_config,
        slave_disk: fault.slave_disk,
        ..Setup::pair()
    });
    let ledger = Arc::new(Ledger::default());
    let load = Load::start(&ledger, &Plan { pause: Duration::from_millis(2), ..plan(&group) });
    until_acknowledged(&ledger, 1_000);
    let memory = group.master().process().expect("a master that runs");
    let before = memory.peak();
    let mut round = 0;
    for mut random in rounds {
        ledger.take_slowest();
        let filler = (fault.inject)(&group);
        if sync {
            assert_sends_time_out(&ledger);
        } else {
            assert_sends_continue(&group, &ledger, filler.is_some());
        }
        sleep_randomly(&mut random);
        drop(filler);
        (fault.repair)(&group);
        let target = group.master().end();
        until("the slave to catch up", || {
            let end = group.slave().replica().log().map_err(|e| e.to_string())?.end;
            if end >= target { Ok(()) } else { Err(format!("it ends at {end} of {target}")) }
        });
        // Under sync double write, this shows that the slave is in sync again.
        until_acknowledged(&ledger, 200);
        round += 1;
    }
    load.stop();
    let compared = group.assert_logs_identical();
    let grown = memory.peak().saturating_sub(before);
    for member in [group.master(), group.slave()] {
        assert_has_everything(&ledger, &member.addr());
    }
    println!(
        "{}: {round} times, {} acknowledged, {} late, {compared} bytes identical, the master grew by {} MiB",
        if sync { "sync" } else { "async" },
        ledger.acknowledged(),
        ledger.late(ResponseCode::FLUSH_SLAVE_TIMEOUT),
        grown >> 20
    );
    assert_eq!((ledger.timed_out(), ledger.take_rejected().len()), (0, 0));
    assert!(grown < MAX_MEMORY_GROWTH, "the master grew by {} MiB", grown >> 20);
    assert_eq!(group.logged_warnings(fault.expected_warnings), Vec::<String>::new());
}

/// Asserts that under asynchronous replication sends do not wait for the lagging slave.
fn assert_sends_continue(group: &Group, ledger: &Ledger, slowly: bool) {
    // A slave with a filled disk first uses up what is left, and its reserve.
    let behind = if slowly { 64 << 10 } else { 0 };
    let (start, slave) = (Instant::now(), || group.slave().replica().log().map(|log| log.end).ok());
    until("the master to get ahead of the slave", || {
        let is_behind = behind == 0 || slave().is_some_and(|end| group.master().end() > end + behind);
        is_behind.then_some(())
    });
    until_acknowledged(ledger, 500);
    let (slowest, passed) = (ledger.take_slowest(), start.elapsed());
    assert!(
        slowest < bound(LATENCY_MARGIN),
        "a send took {slowest:?} of {passed:?} under asynchronous replication"
    );
    assert_eq!(ledger.late(ResponseCode::FLUSH_SLAVE_TIMEOUT), 0);
}

/// Asserts that under sync double write every send is stored and gets `FLUSH_SLAVE_TIMEOUT` in time.
fn assert_sends_time_out(ledger: &Ledger) {
    let late = || ledger.late(ResponseCode::FLUSH_SLAVE_TIMEOUT);
    let before = late();
    // By then every sender has had a timeout, so all sends in flight at the fault have completed.
    until("slave timeout responses", || (late() >= before + 16).then_some(()));
    let acknowledged = ledger.acknowledged();
    let before = late();
    until("more slave timeout responses", || (late() >= before + 16).then_some(()));
    assert_eq!(ledger.acknowledged(), acknowledged, "acknowledged without the slave");
    let slowest = ledger.take_slowest();
    assert!(slowest < bound(SLAVE_TIMEOUT + LATENCY_MARGIN), "a send took {slowest:?}");
}

/// Keeps the fault for a random while: sometimes shorter, sometimes longer than it takes to notice a dead connection.
fn sleep_randomly(random: &mut Random) {
    std::thread::sleep(Duration::from_millis(random.below(3_000) as u64));
}

fn until_acknowledged(ledger: &Ledger, more: usize) {
    let before = ledger.acknowledged();
    until("acknowledgements", || (ledger.acknowledged() >= before + more).then_some(()));
}

fn fill_disk(group: &Group) -> Filler {
    let dir = group.slave().store();
    let free = || {
        let space = rustix::fs::statvfs(&dir).expect("the small disk");
        space.f_bavail * space.f_frsize
    };
    Filler::write(&dir, |_| free() <= LEFT_ON_A_FULL_DISK)
}
