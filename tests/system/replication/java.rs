//! Tests replication with an Apache RocketMQ broker on one side, as in a migration: a Java slave of a Gantry master and
//! the reverse, while the link is repeatedly cut and restored. Afterwards both have the same bytes and serve every
//! message.

use std::sync::Arc;
use std::time::Duration;

use protocol::codes::{RequestCode, ResponseCode};
use testkit::campaign::size;
use testkit::wait::{until, until_within};
use tests::connection::Connection;
use tests::group::{Group, Setup};
use tests::ledger::{Ledger, bound, pull};
use tests::load::{Load, Plan};
use tests::server::{Program, Server};
use tests::sizes::Sizes;

use crate::replication::{QUEUES, TOPIC, assert_has_everything, assert_is_complete, plan};

/// Timeout that is long enough for a million messages.
const LOAD_TIMEOUT: Duration = Duration::from_secs(3_600);

/// A Java broker that has just started may fail on an internal list that is still empty. The request is retried.
const JAVA_STARTUP_ERRORS: &[&str] =
    &["refused GET_BROKER_RUNTIME_INFO: 1 SYSTEM_ERROR, java.util.NoSuchElementException"];

/// Messages in a campaign. A million take about 4 GB on each side.
const LONG_MESSAGES: u64 = if cfg!(debug_assertions) { 200_000 } else { 1_000_000 };

#[test]
#[ignore = "a Java slave does the same under sync double write; make chaos runs it"]
fn a_java_slave_follows_our_master_asynchronously() {
    follow_through_cuts(Program::Broker, Program::JavaBroker, false);
}

#[test]
fn a_java_slave_follows_our_master_with_sync_double_write() {
    follow_through_cuts(Program::Broker, Program::JavaBroker, true);
}

#[test]
fn our_slave_follows_a_java_master_asynchronously() {
    follow_through_cuts(Program::JavaBroker, Program::Broker, false);
}

#[test]
fn our_slave_follows_a_java_master_with_sync_double_write() {
    follow_through_cuts(Program::JavaBroker, Program::Broker, true);
}

fn follow_through_cuts(master: Program, slave: Program, sync: bool) {
    // The short size still fills more than one segment.
    let messages = size(6_000, LONG_MESSAGES);
    let cuts = size(2, 10);
    // Uses the production segment size if there is enough data to fill several, and small segments otherwise.
    let segment = if messages >= 1_000_000 { "1073741824" } else { "16777216" };
    let config = [("mappedFileSizeCommitLog", segment), ("slaveTimeout", "1000")];
    let group = Group::start(&Setup { master, slave, sync, config: &config, ..Setup::pair() });
    let ledger = Arc::new(Ledger::default());
    let load = Load::start(&ledger, &Plan { senders: 16, sizes: Sizes::Mixed, ..plan(&group) });
    for cut in 1..=cuts {
        until_within(&format!("{cut} of {} parts to be sent", cuts + 1), LOAD_TIMEOUT, || {
            ledger.sent() >= messages * cut / (cuts + 1)
        });
        cut_and_heal(&group, &ledger, sync);
    }
    until_within("everything to be sent", LOAD_TIMEOUT, || ledger.sent() >= messages);
    load.stop();

    let compared = group.assert_logs_identical();
    wait_until_readable(group.master(), group.master());
    assert_has_everything(&ledger, &group.master().addr());
    wait_until_readable(group.slave(), group.master());
    let addr = group.slave().addr();
    let report = if slave == Program::JavaBroker {
        ledger.judge_java_slave(&addr, TOPIC, QUEUES as i32)
    } else {
        ledger.judge(&addr, TOPIC, QUEUES as i32)
    };
    assert_is_complete(&report, &addr);
    let (acknowledged, late) = (ledger.acknowledged(), ledger.late(ResponseCode::FLUSH_SLAVE_TIMEOUT));
    println!(
        "{slave:?} slave of a {master:?} master, {}: {acknowledged} acknowledged, {late} late, {cuts} cuts, \
         {compared} bytes identical",
        if sync { "sync" } else { "async" }
    );
    assert_eq!(ledger.timed_out(), 0);
    // The cuts cause slave timeouts, but only under sync double write.
    assert!(late == 0 || sync, "{late} slave timeouts on an asynchronous master");
    assert_eq!(ledger.take_rejected().len(), 0);
    assert_eq!(group.logged_warnings(JAVA_STARTUP_ERRORS), Vec::<String>::new());
}

/// Cuts the link until the outage has affected the master, then restores it.
fn cut_and_heal(group: &Group, ledger: &Ledger, sync: bool) {
    let (sent, late) = (ledger.sent(), ledger.late(ResponseCode::FLUSH_SLAVE_TIMEOUT));
    group.cut();
    until("sends beside a cut link", || {
        let noticed = if sync {
            ledger.late(ResponseCode::FLUSH_SLAVE_TIMEOUT) > late
        } else {
            ledger.sent() > sent + 200
        };
        noticed.then_some(())
    });
    group.heal();
}

/// Waits until a member serves all queues. A Java broker builds its consume queues asynchronously, and a Java slave
/// syncs topics only every ten seconds.
fn wait_until_readable(member: &Server, master: &Server) {
    let ends = |addr: &str| -> std::io::Result<Vec<i64>> {
        let mut talk = Connection::connect(addr)?;
        (0..QUEUES).map(|queue| bound(&mut talk, RequestCode::GET_MAX_OFFSET, TOPIC, queue as i32)).collect()
    };
    until("all queues to be readable", || {
        let [found, wanted] = [member, master].map(|server| ends(&server.addr()).map_err(|e| e.to_string()));
        let (found, wanted) = (found?, wanted?);
        let mut talk = Connection::connect(&member.addr()).map_err(|e| e.to_string())?;
        let response = pull(&mut talk, "judge", TOPIC, 0, found[0], 0).map_err(|e| e.to_string())?;
        let known = response.code != ResponseCode::TOPIC_NOT_EXIST;
        if known && found == wanted {
            Ok(())
        } else {
            Err(format!("{found:?} of {wanted:?}, {:?}", response.code))
        }
    });
}
