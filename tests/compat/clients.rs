//! The official Java clients, three generations and unmodified, against `gantry up`: one master alone, and the examples
//! with slaves. The checks are the Java program beside this file; they print a line each, and this target fails when
//! one of them does.
//!
//! `CLIENTS_GROUP` and `CLIENTS_ONLY` choose checks, `CLIENTS_CLUSTER` one of the clusters, `CLIENTS_VERSION` one client
//! (or `both`, `all`). `KILL_MASTER_EVERY=20` kills a master every 20 s meanwhile.

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use tests::acceptance;

/// Clusters, groups of checks, and the clients they meet. Slaves are news to all clients; which of the two modes is none
/// to most. The checks of `mqadmin` change their cluster, so they come last.
const RUNS: &[(&str, &str, &str)] = &[
    ("one-master", "core,features", "4.9.8"),
    ("one-master", "core,features,new", "5.5.0"),
    ("2m-2s-sync", "core", "4.9.8"),
    ("2m-2s-sync", "core,features", "5.3.3"),
    ("2m-2s-sync", "admin,mqadmin", "5.5.0"),
    ("2m-2s-async", "core", "5.3.3"),
    ("failover", "core,admin,mqadmin,mqadmin-controller", "5.3.3"),
];

/// How long clients wait for an answer: their own start, on a busy machine, counts towards it.
const PATIENCE_MS: &str = "30000";

/// What the checks of transactions ask of brokers: producers are soon asked about open ones.
const SETTINGS: &[(&str, &str)] = &[("transactionCheckInterval", "10000"), ("transactionTimeOut", "3000")];

fn main() -> ExitCode {
    if std::env::args().any(|argument| argument == "--list") {
        return ExitCode::SUCCESS;
    }
    // The build needs no cluster; one that waits for downloads would only be in the way.
    let build = Command::new(here().join("run")).args(["--build", "--client", "all"]).status();
    if !build.is_ok_and(|status| status.success()) {
        return ExitCode::FAILURE;
    }
    let chosen = std::env::var("CLIENTS_CLUSTER").ok();
    let mut clusters: Vec<&str> = RUNS.iter().map(|(cluster, ..)| *cluster).collect();
    clusters.dedup();
    clusters.retain(|name| chosen.as_deref().is_none_or(|chosen| chosen == *name));
    match clusters.into_iter().filter(|name| !pass(name)).count() {
        0 => ExitCode::SUCCESS,
        _ => ExitCode::FAILURE,
    }
}

/// Runs the checks against a cluster and says whether all went well.
fn pass(name: &str) -> bool {
    acceptance::passes_on(name, SETTINGS, |cluster| {
        let (name_server, inner) = (&cluster.name_server(0), cluster.inner_user());
        let mut passed = true;
        for (_, group, clients) in chosen_runs(name) {
            println!("{name}, {group}:");
            let only = std::env::var("CLIENTS_ONLY").into_iter().flat_map(|name| ["--only".into(), name]);
            let checks = Command::new(here().join("run"))
                .args(["--namesrv", name_server, "--client", &clients, "--group", &group])
                .args(["--patience", PATIENCE_MS])
                .env("CLIENTS_USER", format!("{}:{}", inner.user, inner.secret.expose()))
                .args(only)
                .status();
            passed &= checks.is_ok_and(|status| status.success());
        }
        passed
    })
}

/// The runs against a cluster; one alone, if group or client are chosen.
fn chosen_runs(cluster: &str) -> Vec<(String, String, String)> {
    let (group, client) = (std::env::var("CLIENTS_GROUP"), std::env::var("CLIENTS_VERSION"));
    if group.is_err() && client.is_err() {
        let runs = RUNS.iter().filter(|(of, ..)| *of == cluster);
        return runs.map(|(of, group, client)| ((*of).into(), (*group).into(), (*client).into())).collect();
    }
    let (group, client) = (group.unwrap_or_else(|_| "core".into()), client.unwrap_or_else(|_| "both".into()));
    vec![(cluster.into(), group, client)]
}

fn here() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("compat/clients")
}
