//! The console in a real browser, against `gantry up`, Apache's broker and a scripted cluster. The checks are the Node
//! programs beside this file; `BROWSER_ONLY` chooses one suite of `tests/compat/browser/run`.

use std::process::Command;

use tests::ports::Slot;

#[test]
fn the_console_does_the_daily_tasks_in_a_browser() {
    let slot = Slot::take();
    let mut run = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/compat/browser/run"));
    run.env("GANTRY_BIN", tests::command::gantry()).env("PORT_OFFSET", slot.offset.to_string());
    assert!(run.args(std::env::var("BROWSER_ONLY")).status().expect("the script runs").success());
}
