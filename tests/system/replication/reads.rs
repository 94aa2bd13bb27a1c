//! Tests that consumers read from the slave while the master is down, and that after its return they skip nothing and
//! repeat nothing they had committed.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use protocol::codes::ResponseCode;
use testkit::wait::until;
use tests::connection::Connection;
use tests::consumer::committed;
use tests::group::{Group, Setup};
use tests::ledger::{Ledger, pull};
use tests::load::Load;
use tests::pending_messages::StopOnDrop;
use tests::reader::Reader;
use tests::server::Server;

use crate::replication::{CONFIG, QUEUES, TOPIC, assert_has_everything, plan, send};

const GROUP: &str = "readers";
const SLAVE: i64 = 1;

#[test]
fn restarted_consumer_resumes_at_committed_offsets_on_slave_and_master() {
    let group = Group::start(&Setup { sync: true, config: CONFIG, ..Setup::pair() });
    let ledger = Arc::new(Ledger::default());
    send(&group, &ledger, 2_000);
    let reader = Reader::new(GROUP, TOPIC, QUEUES as i32, group.names.addr());
    read(&reader, 1_000);
    reader.commit().expect("the master takes offsets");
    assert_eq!(reader.from_broker(SLAVE), 0, "read from the slave beside an idle master");
    wait_for_offsets(&group.master().addr(), &group.slave().addr());

    group.master().kill();
    reader.restart();
    read(&reader, ledger.acknowledged());
    reader.commit().expect("the slave takes offsets");
    assert!(reader.from_broker(SLAVE) > 0);
    assert_eq!(reader.repeated(), 0, "read twice from the slave");

    group.master().start_and_wait();
    group.wait_until_linked();
    wait_for_offsets(&group.slave().addr(), &group.master().addr());
    let before = reader.from_broker(SLAVE);
    reader.restart();
    send(&group, &ledger, 1_000);
    read(&reader, ledger.acknowledged());
    assert_eq!(reader.from_broker(SLAVE), before, "read from the slave with the master back");
    assert_eq!((reader.seen(), reader.repeated()), (ledger.acknowledged(), 0));
    assert_eq!(group.logged_warnings(&[]), Vec::<String>::new());
}

#[test]
fn a_running_consumer_reads_on_from_the_slave_and_goes_back_without_skipping_or_repeating_anything() {
    let group = Group::start(&Setup { sync: true, config: CONFIG, ..Setup::pair() });
    let ledger = Arc::new(Ledger::default());
    let load = Load::start(&ledger, &plan(&group));
    let reader = Reader::new(GROUP, TOPIC, QUEUES as i32, group.names.addr());
    until("messages to read", || (ledger.acknowledged() > 200).then_some(()));
    read(&reader, 200);
    // Enough that the consumer is still reading at the kill.
    until("a backlog", || (ledger.acknowledged() > 5_000).then_some(()));
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        // Commits rarely, as official clients do, so its position is ahead of the offsets on any member.
        scope.spawn(|| reader.keep_reading(50, usize::MAX, &stop));
        // Stops the reader even if this thread panics.
        let _stop = StopOnDrop(&stop);
        until("messages to be read", || (reader.seen() >= 300).then_some(()));
        group.master().kill();
        let acknowledged = ledger.acknowledged();
        until("everything acknowledged to be read from the slave", || {
            (reader.seen() >= acknowledged).then_some(())
        });
        group.master().start_and_wait();
        until("new messages", || (ledger.acknowledged() > acknowledged + 500).then_some(()));
    });
    load.stop();
    read(&reader, ledger.acknowledged());
    assert!(reader.from_broker(SLAVE) > 0);
    assert_eq!(reader.repeated(), 0);
    assert_eq!(group.logged_warnings(&[]), Vec::<String>::new());
}

#[test]
fn slave_restarted_without_its_master_serves_reads_and_resumes_replication() {
    let group = Group::start(&Setup { sync: true, config: CONFIG, ..Setup::pair() });
    let ledger = Arc::new(Ledger::default());
    send(&group, &ledger, 1_000);
    let reader = Reader::new(GROUP, TOPIC, QUEUES as i32, group.names.addr());
    read(&reader, 500);
    reader.commit().expect("the master takes offsets");
    wait_for_offsets(&group.master().addr(), &group.slave().addr());
    let offsets = offsets(&group.master().addr()).expect("the master serves");
    group.master().kill();
    group.slave().kill();
    group.slave().start();
    // Connects directly: after both were down, no name server knows the topic until the master is back, as in Java
    // RocketMQ.
    until("the slave to serve", || Connection::connect(&group.slave().addr()).ok());
    assert_has_everything(&ledger, &group.slave().addr());
    assert_eq!(self::offsets(&group.slave().addr()).expect("the slave serves"), offsets);
    group.master().start_and_wait();
    group.wait_until_linked();
    send(&group, &ledger, 1_000);
    group.assert_logs_identical();
    assert_has_everything(&ledger, &group.slave().addr());
    assert_eq!(group.logged_warnings(&[]), Vec::<String>::new());
}

#[test]
fn slave_moves_a_consumer_only_past_messages_that_its_master_has_deleted_too() {
    let group = Group::start(&Setup { sync: true, config: CONFIG, ..Setup::pair() });
    let (master, slave) = (group.master(), group.slave());
    send(&group, &Arc::new(Ledger::default()), 5_000);
    let delete_first_segment = |broker: &Server| {
        broker.kill();
        std::fs::remove_file(broker.store().join("commitlog/00000000000000000000")).unwrap();
    };
    let pull_from_slave = || {
        until("the slave to respond", || {
            let mut connection = Connection::connect(&slave.addr()).ok()?;
            // The slave may redirect the first pull to its master, but serves a repeated one itself.
            let mut pull = || pull(&mut connection, GROUP, TOPIC, 0, 0, 0).ok();
            let response = pull().and(pull())?;
            assert!(response.number("minOffset") > 0, "{response:?}");
            Some((response.code, response.number("nextBeginOffset")))
        })
    };
    let waits = (ResponseCode::PULL_NOT_FOUND, 0);

    delete_first_segment(slave);
    slave.start_and_wait();
    group.wait_until_linked();
    assert_eq!(pull_from_slave(), waits, "the master has the messages");
    master.kill();
    assert_eq!(pull_from_slave(), waits, "the master had them at the last contact");
    slave.kill();
    slave.start();
    assert_eq!(pull_from_slave(), waits, "the start of the master's log is unknown");

    delete_first_segment(master);
    master.start_and_wait();
    group.wait_until_linked();
    master.kill();
    assert_eq!(pull_from_slave().0, ResponseCode::PULL_OFFSET_MOVED);
}

/// Reads until `enough` distinct messages were seen.
fn read(reader: &Reader, enough: usize) {
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| reader.keep_reading(1, enough, &stop));
        let _stop = StopOnDrop(&stop);
        until("enough messages to be read", || (reader.seen() >= enough).then_some(()));
    });
}

/// Waits until a member knows the offsets that another one has.
fn wait_for_offsets(from: &str, to: &str) {
    until("the offsets to reach the other member", || {
        let [wanted, found] = [from, to].map(|addr| offsets(addr).map_err(|e| e.to_string()));
        let (wanted, found) = (wanted?, found?);
        if wanted == found { Ok(()) } else { Err(format!("{wanted:?} here, {found:?} there")) }
    });
}

/// Returns the consumer group's committed offsets on a member.
fn offsets(addr: &str) -> std::io::Result<Vec<Option<i64>>> {
    let mut talk = Connection::connect(addr)?;
    (0..QUEUES).map(|queue| committed(&mut talk, GROUP, TOPIC, queue as i32)).collect()
}
