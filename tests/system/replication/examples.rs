//! Runs the two example manifests with slaves through `gantry up`: sends messages, compares the logs and stops cleanly.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use rustix::process::Signal;
use serde_json::Value;
use testkit::segments::with_small_segments;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::command::gantry;
use tests::connection::Connection;
use tests::ledger::Ledger;

/// A topic that every broker has, whether or not topics are created by sends.
const TOPIC: &str = "BenchmarkTest";

#[test]
fn masters_and_slaves_of_the_asynchronous_example_have_the_same_bytes() {
    run_example("2m-2s-async.yaml");
}

#[test]
fn masters_and_slaves_of_the_synchronous_example_have_the_same_bytes() {
    run_example("2m-2s-sync.yaml");
}

#[test]
fn a_fixed_master_whose_store_is_replaced_gets_all_messages_from_its_slave() {
    let cluster = start("2m-2s-async.yaml");
    let ledger = Ledger::default();
    let send = |count| {
        let mut talk = Connection::connect(&cluster.broker(0)).expect("the master serves");
        for number in 0..count {
            assert!(ledger.send(&mut talk, TOPIC, number % 4, 1_000).expect("the master answers"));
        }
        cluster.assert_logs_identical();
    };
    send(200);

    let master = cluster.member(0, 0);
    let process = cluster.process(&master).expect("the master runs");
    process.signal(Signal::STOP);
    until("the master to be suspended", || process.is_stopped());
    std::fs::remove_dir_all(cluster.data().join(&master).join("store")).expect("our own store");
    process.signal(Signal::KILL);

    let name = master.strip_suffix("-broker-0-0").expect("the name of the first broker");
    let mut replace = Command::new(gantry());
    replace.args(["replace-store", name, &master, "--yes", "-n", &cluster.name_server(0)]);
    until("the replacement to be accepted", || replace.output().expect("gantry runs").status.success());
    cluster.wait_ready(&master);

    send(1);
    let report = ledger.judge(&cluster.broker(0), TOPIC, 4);
    assert!(report.violations.is_empty() && report.stored == 201, "{report:#?}");
}

fn start(example: &str) -> Cluster {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy").join(example);
    Cluster::from_manifest(&with_small_segments(&std::fs::read_to_string(file).expect("an example")))
}

fn run_example(example: &str) {
    let mut cluster = start(example);
    assert_eq!(cluster.topology(), (2, 2));
    let ledgers = [Arc::new(Ledger::default()), Arc::new(Ledger::default())];
    for (group, ledger) in (0..).zip(&ledgers) {
        let mut talk = Connection::connect(&cluster.broker(group)).expect("the master serves");
        for number in 0..500 {
            assert!(
                ledger.send(&mut talk, TOPIC, number % 4, 1_000).expect("the master answers"),
                "{:?}",
                ledger.take_rejected()
            );
        }
    }
    assert!(cluster.assert_logs_identical() > 2 * 500 * 1_000);
    for (group, ledger) in (0..).zip(&ledgers) {
        for ordinal in 0..2 {
            let report = ledger.judge(&cluster.member_addr(group, ordinal), TOPIC, 4);
            assert!(report.violations.is_empty() && report.stored == 500, "{report:#?}");
        }
    }
    shows_no_lag(&cluster);
    assert!(cluster.stop(), "{example} does not stop cleanly:\n{}", cluster.printed().join("\n"));
    assert_eq!(cluster.logged_warnings(), Vec::<String>::new(), "{example}");
}

/// Waits until `gantry status` shows every member, and no lag on the slaves.
fn shows_no_lag(cluster: &Cluster) {
    until("gantry status to show members in sync", || {
        let output = Command::new(gantry())
            .args(["status", "-n", &cluster.name_server(0), "--output", "json"])
            .output()
            .expect("gantry runs");
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        if !output.status.success() {
            return Err(format!("{text}{}", String::from_utf8_lossy(&output.stderr)));
        }
        let rows: Vec<Value> = text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
        let are = |role: &str, field: &str, value: Value| {
            let rows: Vec<&Value> = rows.iter().filter(|row| row["role"] == role).collect();
            rows.len() == 2 && rows.iter().all(|row| row[field] == value)
        };
        let well = are("slave", "lag_bytes", 0.into())
            && are("slave", "in_sync", true.into())
            && are("master", "in_sync_members", 2.into());
        if well { Ok(()) } else { Err(text) }
    });
}
