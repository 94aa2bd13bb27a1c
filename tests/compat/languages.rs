//! Unmodified clients for Go and Node against `gantry up`. The checks are the programs in `languages/`.
//!
//! `LANGUAGES_CLIENT` and `LANGUAGES_ONLY` select one client or check.

use std::env::var;

use tests::acceptance;
use tests::command::script;

/// Brokers check open transactions soon.
const SETTINGS: &[(&str, &str)] = &[("transactionCheckInterval", "3000"), ("transactionTimeOut", "1000")];

#[test]
fn one_master_serves_go_and_node() {
    check("one-master");
}

#[test]
fn sync_replication_serves_go_and_node() {
    check("2m-2s-sync");
}

fn check(cluster: &str) {
    let selection = [("--client", "LANGUAGES_CLIENT"), ("--only", "LANGUAGES_ONLY")];
    let selection =
        selection.into_iter().filter_map(|(option, name)| Some([option.to_owned(), var(name).ok()?]));
    let mut run = script("compat/languages/run");
    run.args(selection.flatten());
    assert!(acceptance::passes(cluster, SETTINGS, |address| {
        run.args(["--namesrv", address]).status().unwrap().success()
    }));
}
