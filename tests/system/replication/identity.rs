//! Tests that a slave with data of another cluster or master does not start or does not replicate, and reports why.

use std::path::Path;
use std::sync::Arc;

use testkit::http;
use testkit::wait::until;
use tests::group::{Group, Setup};
use tests::ledger::Ledger;
use tests::load::{Load, Plan};

use crate::replication::{CONFIG, plan};

#[test]
fn a_slave_with_another_clusters_data_does_not_start_and_names_both() {
    let config = [CONFIG, &[("brokerClusterName", "Other")]].concat();
    let other = Group::start(&Setup { config: &config, ..Setup::pair() });
    let ours = Group::without_slaves(&Setup { config: CONFIG, ..Setup::pair() });
    assert!(other.slave().stop());
    copy(&other.slave().store(), &ours.slave().store());
    ours.slave().start();
    until("the slave to end", || {
        let runs = ours.slave().process().is_some_and(|process| process.is_running());
        if runs { Err(ours.slave().log()) } else { Ok(()) }
    });
    let reported = ours.slave().log();
    assert!(reported.contains("cluster Other") && reported.contains("cluster Tests"), "{reported}");
}

#[test]
fn slave_with_a_diverged_log_does_not_replicate_and_reports_it() {
    let groups = [0, 1].map(|_| {
        let group = Group::start(&Setup { config: CONFIG, ..Setup::pair() });
        let ledger = Arc::new(Ledger::default());
        let load = Load::start(&ledger, &Plan { count: Some(500), ..plan(&group) });
        until("messages", || if load.is_finished() { Ok(()) } else { Err(String::new()) });
        group.assert_logs_identical();
        group
    });
    let [ours, other] = &groups;
    let before = other.slave().end();
    for group in &groups {
        assert!(group.slave().stop());
    }
    let slave_store = ours.slave().store();
    std::fs::remove_dir_all(&slave_store).expect("a writable test directory");
    copy(&other.slave().store(), &slave_store);
    ours.slave().start();
    // The reason appears in the readiness response, and once in the log.
    until("the slave to report why it does not replicate", || {
        let response = http::get(ours.slave().health(), "/readyz").unwrap_or_default();
        let warned = ours.slave().logged_warnings();
        let reported = response.contains(" 503 ") && response.contains("master") && !warned.is_empty();
        if reported { Ok(()) } else { Err(format!("{response}; {warned:?}")) }
    });
    assert_eq!(ours.slave().end(), before, "a log that is not the master's was written to");
    println!("{:?}", ours.slave().logged_warnings());
}

fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).expect("a writable test directory");
    for entry in std::fs::read_dir(from).expect("a store").flatten() {
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy(&entry.path(), &target);
        } else {
            std::fs::copy(entry.path(), target).expect("a file of a stopped store");
        }
    }
}
