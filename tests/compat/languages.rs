//! Clients of other languages, as their registries have them, against `gantry up`: one master alone, and two with slaves.
//! The checks are the programs beside this file; they print a line each, and this target fails when one of them does.
//!
//! `LANGUAGES_CLUSTER`, `LANGUAGES_CLIENT` and `LANGUAGES_ONLY` choose one cluster, client or check.

use std::path::Path;
use std::process::{Command, ExitCode};

use tests::acceptance;

const CLUSTERS: &[&str] = &["one-master", "2m-2s-sync"];

/// Producers are soon asked about open transactions.
const SETTINGS: &[(&str, &str)] = &[("transactionCheckInterval", "3000"), ("transactionTimeOut", "1000")];

fn main() -> ExitCode {
    if std::env::args().any(|argument| argument == "--list") {
        return ExitCode::SUCCESS;
    }
    // The build needs no cluster; one that waits for downloads would only be in the way.
    if !run(&["--build"]) {
        return ExitCode::FAILURE;
    }
    let chosen = std::env::var("LANGUAGES_CLUSTER").ok();
    let clusters = CLUSTERS.iter().filter(|name| chosen.as_deref().is_none_or(|chosen| chosen == **name));
    let pass = |name: &str| {
        println!("{name}:");
        acceptance::passes(name, SETTINGS, |name_server| run(&["--namesrv", name_server]))
    };
    match clusters.filter(|name| !pass(name)).count() {
        0 => ExitCode::SUCCESS,
        _ => ExitCode::FAILURE,
    }
}

/// Runs the script beside this file for the chosen clients and checks, and says whether it succeeded.
fn run(arguments: &[&str]) -> bool {
    let chosen = [("--client", "LANGUAGES_CLIENT"), ("--only", "LANGUAGES_ONLY")];
    let chosen =
        chosen.into_iter().filter_map(|(option, name)| Some([option.into(), std::env::var(name).ok()?]));
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("compat/languages/run");
    let status = Command::new(script).args(arguments).args(chosen.flatten()).status();
    status.is_ok_and(|status| status.success())
}
