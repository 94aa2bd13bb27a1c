//! Runs the commands of the on-call page during the incident that it shows, and looks at the same incident in a browser.

use std::fs;
use std::time::Duration;

use serde_json::Value;
use testkit::wait::{DEADLINE, poll, until};
use tests::cli::Cli;
use tests::cluster::Cluster;

use super::{Application, start_cluster};
use crate::browser;
use crate::manual::transcript::{Step, steps};

/// The subcommands that must not be repeated until their output matches.
const CHANGES: [&str; 5] = ["skip", "resend", "pause", "resume", "delete"];

#[test]
fn the_on_call_page_and_the_console_explain_an_incident() {
    let cluster = start_cluster();
    cluster.run_ok("switchover 1");
    cluster.wait_until_healthy();
    for topic in ["orders", "payments", "legacy"] {
        cluster.run_ok(&format!("topic create {topic} --queues 1"));
    }

    let mut application = Application::start(&cluster);
    application.run("open-shop");
    wait_for(&cluster, "billing", |group| group["state"] == "stuck");
    wait_for(&cluster, "shipping", |group| group["state"] == "stuck");
    wait_for(&cluster, "reports", |group| group["state"] == "slow");
    until("the dead letter", || !cluster.json("dead-letters list").is_empty());
    application.run("fix");

    let page =
        fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/operate/on-call.md")).unwrap();
    let questions = Vec::from_iter(page.split("\n## ").skip(1).map(steps));
    assert!(questions.len() == 10 && questions.iter().all(|steps| !steps.is_empty()));
    let (changes, queries): (Vec<_>, Vec<_>) = questions.iter().flatten().partition(|step| is_change(step));
    queries.iter().for_each(|step| run(&cluster, step));
    browser::check_at("incident", cluster.port_offset());
    changes.iter().for_each(|step| run(&cluster, step));

    // The page has skipped the poison message of a consumer whose buffer is full, so that it no longer pulls.
    wait_for(&cluster, "billing", |group| group["unread"] == 0);
    let log = application.log();
    let consumed = log.lines().filter_map(|line| line.strip_prefix("billing order-")?.strip_suffix(" ok"));
    let expected = (0..1_200).filter(|order| *order != 17);
    assert_eq!(Vec::from_iter(consumed.map(|order| order.parse::<i32>().unwrap())), Vec::from_iter(expected));

    wait_for(&cluster, "audit", |group| group["topics"] == serde_json::json!(["payments"]));
    until("the resent dead letter", || application.attempts("fraud-check", "payment-7", "ok") == 1);
    assert_eq!(application.attempts("audit", "payment-7", "ok"), 1);
    check_rejections(&cluster);
}

fn check_rejections(cluster: &Cluster) {
    for (line, words) in [
        ("group pause biling", "biling does not exist"),
        ("group resume biling", "biling does not exist"),
        ("group delete audit --topic payments", "still read topic payments"),
        ("group delete audit --topic legacy", "has no offsets in topic legacy"),
        (
            "group skip shipping --topic orders --broker shop-broker-0 --queue 0 --offset 41",
            "nothing is skipped",
        ),
    ] {
        let error = cluster.run_failing(line);
        assert!(error.contains(words), "{line}: {error}");
    }

    let create =
        |retries| cluster.json(&format!("group create biling --retries {retries}"))[0]["result"].clone();
    assert_eq!([1, 1, 2].map(create), ["created", "unchanged", "changed"]);
}

fn wait_for(cluster: &Cluster, group: &str, is_reached: impl Fn(&Value) -> bool) {
    poll(group, DEADLINE, Duration::from_secs(1), || {
        let listed = cluster.json(&format!("group list --filter {group}")).pop().unwrap_or_default();
        if is_reached(&listed) { Ok(()) } else { Err(listed.to_string()) }
    });
}

fn is_change(step: &Step) -> bool {
    step.command.split(' ').any(|word| CHANGES.contains(&word))
}

fn run(cluster: &Cluster, step: &Step) {
    let line = step.command.strip_prefix("gantry ").unwrap();
    let attempt = || {
        let (status, stdout, stderr) = cluster.run(line);
        let printed = stderr + &stdout;
        let is_as_shown = status == 0 && step.is_like_output(&printed);
        if is_as_shown { Ok(printed) } else { Err(format!("$ {}\n{printed}", step.command)) }
    };

    let printed = if is_change(step) {
        attempt().unwrap_or_else(|printed| panic!("the page does not show this:\n{printed}"))
    } else {
        poll("the shown output", DEADLINE, Duration::from_secs(1), attempt)
    };
    println!("$ {}\n{printed}", step.command);
}
