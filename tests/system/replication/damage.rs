//! A fixed master or its slave is killed with a damaged disk, and gets everything back from the other one.

use std::fs;
use std::sync::Arc;

use testkit::http;
use testkit::wait::until;
use tests::connection::Connection;
use tests::group::{Group, Setup};
use tests::ledger::{Ledger, pull};
use tests::server::Server;

use crate::failover::damage::corrupt;
use crate::replication::{CONFIG, TOPIC, assert_has_everything, send};

const MESSAGES: u64 = 200;

/// Returns a group that was killed with identical, flushed logs, and their end.
fn killed(sync: bool, ledger: &Arc<Ledger>) -> (Group, u64) {
    let group = Group::start(&Setup { sync, config: CONFIG, ..Setup::pair() });
    send(&group, ledger, MESSAGES);
    let mut talk = Connection::connect(&group.master().addr()).expect("a master");
    pull(&mut talk, "reader", TOPIC, 0, 0, 0).expect("a response");
    until("the slave to have the consumer group", || has_reader(group.slave()).then_some(()));
    group.assert_logs_identical();
    let end = group.master().end();
    for broker in [group.master(), group.slave()] {
        until("a flush", || {
            broker.metric("gantry_broker_log_flushed_bytes", "").filter(|to| *to >= end as f64)
        });
        broker.kill();
    }
    (group, end)
}

fn has_reader(broker: &Server) -> bool {
    fs::read_to_string(broker.store().join("config/groups.jsonl"))
        .is_ok_and(|text| text.contains("\"reader\""))
}

fn assert_recovered(group: &Group, ledger: &Arc<Ledger>) {
    group.master().wait_ready();
    group.wait_until_linked();
    send(group, ledger, MESSAGES);
    group.assert_logs_identical();
    for broker in [group.master(), group.slave()] {
        assert_has_everything(ledger, &broker.addr());
        assert!(has_reader(broker), "{}", broker.name);
        let set_aside = fs::read_dir(broker.store().join("set-aside")).into_iter().flatten().flatten();
        assert_eq!(
            set_aside.filter(|file| file.file_name().to_string_lossy().starts_with("lost-")).count(),
            0
        );
    }
}

#[test]
fn a_master_with_a_damaged_log_and_no_tables_waits_for_its_slave() {
    for sync in [true, false] {
        let ledger = Arc::default();
        let (group, end) = killed(sync, &ledger);
        corrupt(&group.master().store(), end / 2);
        corrupt(&group.master().store(), end - 600);
        fs::remove_dir_all(group.master().store().join("config")).expect("our own store");
        group.master().start();
        until("the master to wait", || {
            http::get(group.master().health(), "/readyz").filter(|why| why.contains("waiting for a slave"))
        });
        group.slave().start();
        assert_recovered(&group, &ledger);
    }
}

#[test]
fn a_slave_with_a_damaged_end_copies_it_again_and_reports_no_loss() {
    let ledger = Arc::default();
    let (group, end) = killed(true, &ledger);
    corrupt(&group.slave().store(), end - 600);
    group.slave().start();
    group.master().start();
    assert_recovered(&group, &ledger);
}
