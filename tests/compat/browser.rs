//! The console in a real browser. The checks are the Node programs in `browser/`.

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
fn the_console_manages_apaches_broker() {
    check("apache");
}

fn check(suite: &str) {
    let slot = Slot::take();
    let mut run = script("compat/browser/run");
    run.arg(suite).env("GANTRY_BIN", gantry()).env("PORT_OFFSET", slot.offset.to_string());
    assert!(run.status().unwrap().success());
}
