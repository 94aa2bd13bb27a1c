//! Tests that a single fault in one member's disk or metadata table does not affect the whole broker group.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use protocol::bodies::controller_status::ControllerCommand;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use rustix::fs::{FallocateFlags, fallocate, fstatvfs};
use testkit::retention::DELETE_OLDEST;
use testkit::timed::is_timed;
use testkit::wait::until;
use tests::connection::Connection;
use tests::group::{Group, NAME, Setup};
use tests::ledger::{Ledger, pull};
use tests::pending_messages;
use tests::replica::{assert_identical, bounds, runtime_info};
use tests::server::Server;

use crate::failover::damage;
use crate::failover::fault::{replace_disk, switch_over};
use crate::failover::run::Run;
use crate::failover::state::succeed;

const TOPIC: &str = "T";
const BODY: usize = 1000;
/// The scrubber is off, so only a read or a restart detects damage.
const CONFIG: &[(&str, &str)] = &[("mappedFileSizeCommitLog", "262144"), ("scrubBytesPerSecond", "0")];
/// In addition, the tail cache holds only the newest segment, so that reads of the first go to the disk.
const UNCACHED: &[(&str, &str)] = &[CONFIG[0], CONFIG[1], ("tailCacheBytes", "1048576")];

/// A group without load, and what was sent to queue 0 of [`TOPIC`].
struct IdleGroup {
    group: Group,
    ledger: Ledger,
}

impl IdleGroup {
    fn start(setup: &Setup<'_>, messages: usize) -> IdleGroup {
        let idle = IdleGroup { group: Group::start(setup), ledger: Ledger::with_failover() };
        idle.send(messages);
        idle.group.wait_healthy();
        assert_identical(&idle.group.replicas());
        idle
    }

    fn master(&self) -> &Server {
        self.group.broker(tests::group::master_of(&self.group.wait_for("a master", |status| status.writable)))
    }

    fn send(&self, messages: usize) {
        let (enough, mut talk) = (
            self.ledger.acknowledged() + messages,
            Connection::connect(&self.master().addr()).expect("a master"),
        );
        while self.ledger.acknowledged() < enough {
            until("a send", || {
                self.ledger
                    .send_for_code(&mut talk, TOPIC, 0, BODY)
                    .ok()
                    .filter(|code| *code == ResponseCode::SUCCESS)
            });
        }
    }

    /// Kills all processes and restarts the controllers, which then do not know the members' log ends.
    fn crash(&self) {
        self.group.quorum.servers.iter().chain(self.group.brokers()).for_each(Server::kill);
        self.group.quorum.servers.iter().for_each(Server::start);
    }

    /// Starts one member alone, asserts that it is not elected, and starts the others.
    fn start_first(&self, first: usize) {
        self.group.broker(first).start();
        let status = self.group.wait_for("the controllers to decide", |status| {
            let decided = status.waiting_for.is_some()
                || status
                    .state
                    .master
                    .as_ref()
                    .is_some_and(|it| it.incarnation == status.members[first].incarnation);
            status.members[first].alive && decided
        });
        assert!(status.waiting_for.is_some(), "{status:?}");
        self.group.brokers().filter(|broker| broker.process().is_none()).for_each(Server::start);
        self.group.wait_healthy();
    }

    /// Makes a member the master, and reads everything from it.
    fn assert_has_everything(&self, member: usize) {
        self.group.wait_healthy();
        switch_over(&self.group, member);
        self.send(1);
        assert_eq!(
            self.ledger.judge(&self.group.broker(member).addr(), TOPIC, 1).violations,
            Vec::<String>::new()
        );
        assert_identical(&self.group.replicas());
    }
}

/// Returns the physical offset of the record with a queue offset.
fn physical(broker: &Server, offset: i64) -> u64 {
    until("a record", || {
        let body =
            pull(&mut Connection::connect(&broker.addr()).ok()?, "probe", TOPIC, 0, offset, 0).ok()?.body;
        Some(u64::from_be_bytes(*body.get(28..)?.first_chunk()?))
    })
}

fn flip(broker: &Server, physical: u64) {
    let (base, file) = damage::segment(&broker.store(), physical);
    let mut byte = [0];
    file.read_exact_at(&mut byte, physical - base)
        .and_then(|()| file.write_all_at(&[byte[0] ^ 1], physical - base))
        .expect("our own store");
}

const READER: [(&str, &str); 3] = [("consumerGroup", "reader"), ("topic", TOPIC), ("queueId", "0")];

fn commit(broker: &Server, offset: i64) {
    let offset = offset.to_string();
    let fields = [&READER[..], &[("commitOffset", &offset)]].concat();
    // The pull creates the group.
    succeed(&broker.addr(), |talk| pull(talk, "reader", TOPIC, 0, 0, 0));
    succeed(&broker.addr(), |talk| talk.call(RequestCode::UPDATE_CONSUMER_OFFSET, &Fields(&fields), b""));
}

fn committed(broker: &Server) -> i64 {
    succeed(&broker.addr(), |talk| talk.call(RequestCode::QUERY_CONSUMER_OFFSET, &Fields(&READER), b""))
        .number("offset")
}

/// Checks that a warning appears both in the metric (for alerts) and in the runtime info (for `gantry status` and the
/// console).
fn has_warning(broker: &Server, reason: &str) -> Option<()> {
    broker.metric("gantry_broker_attention", reason).filter(|value| *value > 0.0)?;
    runtime_info(&broker.addr()).ok()?["attention"].contains(&format!("{reason}: ")).then_some(())
}

fn copy(from: &std::path::Path, to: &std::path::Path) {
    assert!(Command::new("cp").arg("-a").args([from, to]).status().expect("cp runs").success());
}

#[test]
fn a_member_with_a_bad_byte_that_starts_first_erases_nothing() {
    let idle = IdleGroup::start(&Setup { sync_flush: true, config: CONFIG, ..Setup::default() }, 100);
    let body = physical(idle.master(), 50) + 200;
    idle.crash();
    flip(idle.group.broker(2), body);
    idle.start_first(2);
    idle.assert_has_everything(2);
    assert!(idle.group.status().last_failover.is_some_and(|failover| !failover.possible_loss));
}

#[test]
fn a_member_that_lost_its_unsealed_first_segment_and_starts_first_erases_nothing() {
    let idle = IdleGroup::start(&Setup { sync_flush: true, config: CONFIG, ..Setup::default() }, 300);
    let store = idle.group.broker(2).store();
    let index = store.join("index/00000000000000000000.idx");
    until("the first segment to be sealed", || index.exists().then_some(()));
    idle.crash();
    fs::remove_file(index).unwrap();
    fs::remove_file(store.join("commitlog/00000000000000000000")).unwrap();
    idle.start_first(2);
    assert_eq!(idle.group.broker(2).metric("gantry_broker_log_begin_bytes", ""), Some(0.0));
    idle.assert_has_everything(2);
}

#[test]
fn a_member_restored_from_a_snapshot_that_starts_first_erases_nothing() {
    for members in [3, 2] {
        let idle =
            IdleGroup::start(&Setup { members, sync_flush: true, config: CONFIG, ..Setup::default() }, 20);
        let (store, snapshot) =
            (idle.group.broker(1).store(), idle.group.broker(1).store().with_file_name("snapshot"));
        idle.group.broker(1).suspend();
        copy(&store, &snapshot);
        idle.group.broker(1).resume();
        idle.send(40);
        idle.group.wait_healthy();
        idle.crash();
        fs::remove_dir_all(&store).and_then(|()| fs::rename(&snapshot, &store)).expect("our own store");
        idle.start_first(1);
        idle.assert_has_everything(1);
    }
}

/// The messages cannot be restored here, but they are preserved and reported.
#[test]
fn confirmed_messages_that_the_master_lacks_are_set_aside_and_reported() {
    let controller_config = &[("uncleanElection", "Manual")];
    let idle = IdleGroup::start(
        &Setup { members: 2, sync_flush: true, config: CONFIG, controller_config, ..Setup::default() },
        40,
    );
    let (half, group) = (physical(idle.master(), 20), &idle.group);
    let end = idle.master().end();
    let confirmed = || {
        fs::read(group.broker(1).store().join("confirmed"))
            .ok()?
            .first_chunk()
            .copied()
            .map(u64::from_be_bytes)
    };
    until("the confirmed offset to be written", || confirmed().filter(|confirmed| *confirmed >= end));
    group.wait_healthy();
    idle.crash();
    damage::lose_end(&group.broker(0).store(), half);
    // A file of its full length, as in a snapshot, leaves no trace of the loss.
    damage::segment(&group.broker(0).store(), half).1.set_len(262_144).expect("our own store");
    group.broker(0).start();
    group.wait_for("the wait for a second log", |status| {
        status.members[0].alive && status.waiting_for.is_some()
    });
    let unclean = ControllerCommand::ElectUnclean { group: NAME.to_owned(), member: 0 };
    until("an unclean election", || group.quorum.order(&unclean));
    group.wait_for("a master without a second log", |status| status.writable);
    group.broker(1).start();
    until("the loss to be reported", || has_warning(group.broker(1), "PossibleLoss"));
    until("the lost bytes to be counted", || {
        group.broker(1).metric("gantry_broker_set_aside_bytes_total", "") >= Some((end - half) as f64)
    });
}

#[test]
fn a_table_that_is_missing_on_one_member_deletes_nothing() {
    let idle = IdleGroup::start(&Setup { sync_flush: true, config: CONFIG, ..Setup::default() }, 20);
    commit(idle.master(), 15);
    for table in ["topics", "groups", "offsets"] {
        let path = idle.group.broker(0).store().join("config").join(table).with_extension("jsonl");
        until("the table to be written", || {
            fs::read_to_string(&path)
                .ok()
                .filter(|text| text.contains(if table == "topics" { "\"T\"" } else { "reader" }))
        });
    }
    idle.crash();
    for table in ["topics", "groups", "offsets"] {
        fs::remove_file(idle.group.broker(0).store().join("config").join(table).with_extension("jsonl"))
            .expect("our own store");
    }
    idle.group.brokers().for_each(Server::start);
    for member in [1, 0] {
        idle.assert_has_everything(member);
        assert_eq!(committed(idle.group.broker(member)), 15);
    }
    until("the tables to be whole", || {
        has_warning(idle.group.broker(0), "TableDamaged").is_none().then_some(())
    });
}

#[test]
fn a_slave_whose_disk_was_full_is_not_preferred_and_copies_back_what_it_deleted() {
    let config = &[
        ("mappedFileSizeCommitLog", "131072"),
        ("maxMessageSize", "8192"),
        ("diskSpaceCleanForciblyRatio", "96"),
        DELETE_OLDEST,
    ];
    // On a busy machine, a failover before the disk is full could elect the slave under test.
    let controller_config = &[("electionTimeoutMillis", "300000")];
    let setup = Setup { config, controller_config, ..Setup::with_small_disks(16) };
    let idle = IdleGroup::start(&setup, 300);
    let (group, master) = (&idle.group, idle.group.wait_healthy());
    // Of two equal logs the lower number would win.
    let (slave, sound) = if master == 0 { (1, 2) } else { (0, 3 - master) };
    let (filler, begin) = (group.broker(slave).store().join("filler"), || {
        group.broker(slave).metric("gantry_broker_log_begin_bytes", "")
    });
    let file = File::create(&filler).expect("a file on the small disk");
    // The broker then releases its reserve of 512 KiB.
    until("the disk to be nearly full", || {
        let space = fstatvfs(&file).ok()?;
        fallocate(&file, FallocateFlags::empty(), 0, space.f_bavail * space.f_frsize - (64 << 10)).ok()
    });
    until("old segments to be deleted", || begin().filter(|begin| *begin > 0.0));
    // The flag also keeps it from being elected after a full restart, however long its log is.
    let has_unclean_flag = |expected: bool| {
        let marker = fs::read_to_string(group.broker(slave).store().join("doubt.json")).ok()?;
        marker.contains(&format!("\"doubtful\":{expected}")).then_some(())
    };
    until("the slave to be flagged as unclean", || has_unclean_flag(true));
    // The heartbeat that reports this message also reports the deletion.
    idle.send(1);
    let end = group.broker(master).end();
    group.wait_for("a heartbeat of the slave", |status| status.members[slave].log.physical >= end);
    group.wait_healthy();
    // The small disk of a killed master would be empty; a failover ranks the members in the same way.
    let order = ControllerCommand::Switchover { group: NAME.to_owned(), from: Some(master as u32), to: None };
    until("a switchover", || group.quorum.order(&order));
    assert_eq!(group.wait_for_successor(master), sound);

    drop(file);
    fs::remove_file(filler).expect("a file on the small disk");
    until("the segments to be copied back", || begin().filter(|begin| *begin == 0.0));
    until("the unclean flag to be cleared", || has_unclean_flag(false));
    idle.assert_has_everything(slave);
}

#[test]
fn after_a_power_cut_a_group_does_not_skip_what_is_sent_later() {
    let idle = IdleGroup::start(&Setup { config: CONFIG, ..Setup::default() }, 40);
    let (group, lost_from) = (&idle.group, physical(idle.master(), 30));
    commit(idle.master(), 40);
    for broker in group.brokers() {
        let table = broker.store().join("config/offsets.jsonl");
        until("the offset to be written", || {
            fs::read_to_string(&table).ok().filter(|text| text.contains("reader"))
        });
    }
    group.quorum.servers[0].kill();
    damage::cut_power(&group.brokers().collect::<Vec<_>>(), true);
    group.brokers().for_each(|broker| damage::lose_end(&broker.store(), lost_from));
    group.quorum.servers.iter().chain(group.brokers()).for_each(Server::start);
    let master = group.wait_healthy();
    assert!(group.status().last_failover.is_some_and(|failover| failover.possible_loss));
    assert_eq!(committed(group.broker(master)), 30);
    switch_over(group, group.next(master));
    assert_eq!(committed(group.broker(group.next(master))), 30);
}

#[test]
fn a_consumer_gets_another_members_copy_of_a_damaged_message() {
    let idle = IdleGroup::start(&Setup { config: UNCACHED, ..Setup::default() }, 300);
    let (group, slave) = (&idle.group, idle.group.next(idle.group.wait_healthy()));
    let [body, header] = [5, 100].map(|offset| physical(idle.master(), offset));
    flip(group.broker(slave), body + 200);
    flip(group.broker(slave), header + 58);
    idle.assert_has_everything(slave);
    until("the repair to be reported", || has_warning(group.broker(slave), "LogRepaired"));
}

#[test]
fn without_a_copy_a_consumer_gets_an_error_and_the_messages_are_named() {
    let idle = IdleGroup::start(&Setup { members: 2, config: UNCACHED, ..Setup::default() }, 300);
    let (group, slave) = (&idle.group, idle.group.next(idle.group.wait_healthy()));
    let body = physical(idle.master(), 5) + 200;
    group.brokers().for_each(|broker| flip(broker, body));
    let broker = group.broker(slave);
    let response = pull(&mut Connection::connect(&broker.addr()).expect("a slave"), "reader", TOPIC, 0, 5, 0)
        .expect("a response");
    assert_eq!(response.code, ResponseCode::SYSTEM_ERROR, "{response:?}");
    until("the damage to be reported", || has_warning(broker, "LogDamaged"));
    assert!(broker.log().contains("messages that cannot be read: T queue 0 offsets "), "{}", broker.log());
}

#[test]
fn without_a_copy_a_new_member_catches_up_when_the_damaged_segment_has_expired() {
    let config = &[UNCACHED, &[DELETE_OLDEST]].concat();
    let setup = Setup { members: 2, config, own_clocks: true, ..Setup::default() };
    let idle = IdleGroup::start(&setup, 300);
    let group = &idle.group;
    let master = idle.master();
    let new = group.next(group.wait_healthy());
    let body = physical(master, 5) + 200;

    flip(master, body);
    replace_disk(group, new);
    until("the damage to be reported", || has_warning(master, "LogDamaged"));
    assert!(group.broker(new).end() < body);
    assert!(!group.status().state.set.contains(&(new as u32)));

    for server in group.quorum.servers.iter().chain(group.brokers()) {
        server.set_clock(5 * 86_400);
    }
    until("the first segment to be deleted", || {
        succeed(&master.addr(), |talk| talk.call(RequestCode::DELETE_EXPIRED_COMMITLOG, &Fields(&[]), b""));
        bounds(&master.addr()).ok().filter(|(start, _)| *start > body)
    });

    group.wait_healthy();
    assert_identical(&group.replicas());
    until("the warning to end", || has_warning(master, "LogDamaged").is_none());
}

/// With so long a flush interval, the last records have no checksums on the disk when the slave is killed.
#[test]
fn a_flipped_bit_in_a_slaves_record_header_hides_nothing() {
    for flush_interval in ["500", "60000"] {
        let config = &[CONFIG, &[("flushIntervalCommitLog", flush_interval)]].concat();
        let idle = IdleGroup::start(&Setup { config, ..Setup::default() }, 60);
        let (group, slave) = (&idle.group, idle.group.next(idle.group.wait_healthy()));
        flip(group.broker(slave), physical(idle.master(), 30) + 25);
        group.broker(slave).kill();
        idle.send(10);
        group.broker(slave).start();
        idle.assert_has_everything(slave);
    }
}

#[test]
fn a_master_whose_disk_hangs_or_fails_is_replaced() {
    let run = Run::start(&Setup { sync_flush: true, ..Setup::default() });
    for fault in ["fdatasync:delay_enter=600s", "pwrite64,pwritev:error=EIO"] {
        let master = run.settle();
        let (injector, began) = (Injector::start(run.group.broker(master), fault), Instant::now());
        run.traffic.wait_served_by([run.group.wait_for_successor(master)]);
        println!("{fault}: replaced after {:.1?}", began.elapsed());
        assert!(!is_timed() || began.elapsed() <= Duration::from_secs(5));
        // Clients that still have its address are served too.
        run.traffic.wait_served_by([master]);
        until("the disk to be reported", || has_warning(run.group.broker(master), "DiskFailing"));
        // First: a traced process cannot be reaped.
        drop(injector);
        run.group.broker(master).kill();
        run.group.broker(master).start();
    }
    run.verify();
}

/// Gives a stopped broker a quota that its log of `log_bytes` fills to 93 %.
fn shrink_disk(broker: &Server, log_bytes: u64) {
    let dirs = ["index", "checksums"].map(|name| fs::read_dir(broker.store().join(name)).unwrap());
    let other_bytes: u64 =
        dirs.into_iter().flatten().map(|file| file.unwrap().metadata().unwrap().len()).sum();
    broker.set("storeSpaceBytes", &((log_bytes + other_bytes) * 100 / 93).to_string());
}

#[test]
fn a_group_whose_disks_are_all_full_elects_a_master() {
    let idle = IdleGroup::start(&Setup { config: CONFIG, ..Setup::default() }, 300);
    let group = &idle.group;
    let log_bytes = idle.master().end();
    idle.crash();
    for broker in group.brokers() {
        broker.set("cleanFileForciblyEnable", "false");
        shrink_disk(broker, log_bytes);
        broker.start();
    }
    group.wait_for("a master", |status| status.writable);
    assert!(
        group
            .brokers()
            .all(|broker| until("a metric", || broker.metric("gantry_broker_writes_refused", "")) == 1.0)
    );
    until("consumers to be served", || {
        idle.ledger.judge(&idle.master().addr(), TOPIC, 1).violations.is_empty().then_some(())
    });
}

/// The delayed message protects every segment from deletion, and only a master can deliver it.
#[test]
fn after_a_restart_with_full_disks_an_overdue_delayed_message_is_delivered_and_sends_resume() {
    let limits = ["diskMaxUsedSpaceRatio", "diskSpaceCleanForciblyRatio", "diskSpaceWarningLevelRatio"]
        .map(|key| (key, "92"));
    let config = &[CONFIG, &limits, &[("messageDelayLevel", "1h"), DELETE_OLDEST]].concat();
    let idle = IdleGroup::start(&Setup { config, own_clocks: true, ..Setup::default() }, 0);
    let group = &idle.group;
    succeed(&idle.master().addr(), |talk| pending_messages::put(talk, "Delayed", 0, "DELAY\u{1}1\u{2}"));
    idle.send(1_000);
    let log_bytes = idle.master().end();
    idle.crash();
    for broker in group.brokers() {
        shrink_disk(broker, log_bytes);
        broker.set_clock(2 * 3600);
        broker.start();
    }
    let delivered = until("the delayed message", || {
        let delivered =
            pending_messages::read(&mut Connection::connect(&idle.master().addr()).ok()?, "Delayed");
        delivered.ok()?.remove(&0)
    });
    assert_eq!(delivered.len(), 1);
    idle.send(1);
    for broker in group.brokers() {
        assert!(broker.log().contains("disk usage crossed the limit for sends"), "{}", broker.name);
    }
}

/// Makes a system call of a running broker hang or fail, until it is dropped.
struct Injector(Child);

impl Injector {
    fn start(broker: &Server, fault: &str) -> Injector {
        let pid = broker.process().expect("a running broker").0.to_string();
        let calls = fault.split(':').next().expect("system calls");
        let mut strace = Command::new("strace");
        strace.args([
            "-f",
            "-qq",
            "-o",
            "/dev/null",
            "-e",
            &format!("trace={calls}"),
            "-e",
            &format!("inject={fault}"),
            "-p",
            &pid,
        ]);
        Injector(strace.stdin(Stdio::null()).spawn().expect("strace is installed; run tests/setup compat"))
    }
}

impl Drop for Injector {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}
