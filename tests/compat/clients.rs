//! The official Java clients, three generations and unmodified, against `gantry up`. The checks are the Java program in
//! `clients/`.
//!
//! `CLIENTS_GROUP` and `CLIENTS_VERSION` replace a test's groups of checks and its client; `CLIENTS_ONLY` selects checks by name.
//! `KILL_MASTER_EVERY=20` kills a master every 20 s meanwhile.

use std::env::var;

use testkit::campaign::size;
use tests::acceptance;
use tests::command::script;

/// How long clients wait for a response. On a busy machine their own start counts towards it.
const TIMEOUT_MS: &str = "30000";

/// Brokers check open transactions soon.
const SETTINGS: &[(&str, &str)] = &[("transactionCheckInterval", "10000"), ("transactionTimeOut", "3000")];

#[test]
fn one_master_serves_5_5() {
    check("one-master", "core,features,new", "5.5.0");
}

#[test]
fn async_replication_serves_4_9() {
    check("2m-2s-async", "core,features", "4.9.8");
}

#[test]
fn sync_replication_serves_5_3() {
    // `failover_serves_5_3_and_its_admin_tools` has the group `core`.
    check("2m-2s-sync", size("features", "core,features"), "5.3.3");
}

#[test]
fn failover_serves_5_3_and_its_admin_tools() {
    check("failover", "core,admin,mqadmin,mqadmin-controller", "5.3.3");
}

#[test]
fn a_lite_pull_consumer_misses_nothing_since_its_start_on_an_old_topic() {
    check_with("one-master", "old-topics", "5.3.3", &[("newTopicMillis", "0")]);
}

#[test]
#[ignore = "it repeats the checks of the admin tools with another version; make chaos runs it"]
fn sync_replication_serves_the_admin_tools_of_5_5() {
    check("2m-2s-sync", "admin,mqadmin", "5.5.0");
}

#[test]
#[ignore = "other tests have this client and this cluster; make chaos runs it"]
fn one_master_serves_4_9() {
    check("one-master", "core,features", "4.9.8");
}

#[test]
#[ignore = "other tests have this client and this cluster; make chaos runs it"]
fn sync_replication_serves_4_9() {
    check("2m-2s-sync", "core", "4.9.8");
}

#[test]
#[ignore = "other tests have this client and this cluster; make chaos runs it"]
fn async_replication_serves_5_3() {
    check("2m-2s-async", "core", "5.3.3");
}

/// The groups `mqadmin` and `mqadmin-controller` change their cluster, so they must be the last of `groups`.
fn check(cluster: &str, groups: &str, client: &str) {
    check_with(cluster, groups, client, SETTINGS);
}

fn check_with(cluster: &str, groups: &str, client: &str, settings: &[(&str, &str)]) {
    let groups = var("CLIENTS_GROUP").unwrap_or_else(|_| groups.to_owned());
    let client = var("CLIENTS_VERSION").unwrap_or_else(|_| client.to_owned());
    // One client gets the POP retry topics that brokers use with access control.
    let settings =
        [settings, &[("enableRetryTopicV2", if client == "5.3.3" { "true" } else { "false" })]].concat();
    assert!(acceptance::passes_on(cluster, &settings, |cluster| {
        let inner = cluster.inner_user();
        let mut run = script("compat/clients/run");
        run.args(["--namesrv", &cluster.name_server(0), "--client", &client, "--group", &groups])
            .args(["--patience", TIMEOUT_MS])
            .args(var("CLIENTS_ONLY").into_iter().flat_map(|names| ["--only".to_owned(), names]))
            .env("CLIENTS_USER", format!("{}:{}", inner.user, inner.secret.expose()));
        run.status().unwrap().success()
    }));
}
