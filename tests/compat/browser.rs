//! The console in a real browser. The checks are the Node programs in `browser/`.

use std::process::Stdio;

use testkit::ports::Slot;
use tests::command::{gantry, script};

#[test]
fn the_console_does_the_daily_tasks_in_a_browser() {
    check("gantry");
}

#[test]
fn the_console_shows_a_scripted_cluster() {
    check("scripted");
}

#[test]
fn the_console_enforces_the_permissions_of_its_users() {
    check("users");
}

#[test]
#[ignore = "it repeats the daily tasks against another broker; make chaos runs it"]
fn the_console_manages_apaches_broker() {
    check("apache");
}

#[test]
fn the_console_shows_failovers_failures_traces_and_pending_messages() {
    check("operations");
}

#[test]
fn the_console_shows_chinese_local_times_and_gbk_and_exports_messages() {
    check("content");
}

fn check(suite: &str) {
    let slot = Slot::take();
    check_at(suite, slot.offset);
}

/// Runs a suite whose cluster has this port offset.
pub fn check_at(suite: &str, port_offset: u16) {
    let mut run = script("compat/browser/run");
    run.arg(suite).env("GANTRY_BIN", gantry()).env("PORT_OFFSET", port_offset.to_string());
    // The steps go to standard output, which nextest still shows if it has to kill the test.
    let output = run.stdout(Stdio::inherit()).output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    eprint!("{errors}");
    // A shortened log keeps only the panic, so the panic repeats the cause.
    assert!(output.status.success(), "suite {suite} failed: {}", errors.lines().last().unwrap_or_default());
}
