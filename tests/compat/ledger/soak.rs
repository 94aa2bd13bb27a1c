//! The soak: the production example runs for two hours under the ledger, and some of its processes are never restarted.

mod growth;
pub mod production;
mod rounds;
mod sampler;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::json;
use testkit::campaign::seed;
use testkit::s3;
use tests::application_ledger::report::Repeats;
use tests::application_ledger::workload::{Workload, local_command};
use tests::cluster::Cluster;
use tests::command::Environment;
use tests::process::Process;

use super::create_dir;
use super::events::Events;
use super::shape::Shape;
use production::{ADMINISTRATOR, APPLICATION};
use rounds::STEADY_GROUP;
use sampler::{Sampler, Samples};

/// The shortest retention is an hour, so the second hour is the first in which the log does not grow.
const DURATION: Duration = Duration::from_secs(2 * 3600);
/// The mean time between two messages of each producer. Failing messages block the FIFO consumers for seconds, so they
/// would not catch up with a higher rate.
const INTERVAL: Duration = Duration::from_secs(1);
const FIRST_SEGMENT: &str = "store/commitlog/00000000000000000000";

#[test]
#[ignore = "takes two hours; make chaos PART=soak runs it"]
fn nothing_is_lost_and_nothing_grows_in_two_hours() {
    let dir = create_dir();
    let storage = s3::Server::start();
    let shape = Shape::production(storage.address);
    let cluster = Cluster::with_events(&shape.manifest(), &dir, Environment::Inherited);
    let mut workload = Workload::start(application(&cluster, &dir), &dir);

    let measured = choose_measured(&cluster);
    let first_segment = dir.join("data").join(cluster.master(STEADY_GROUP)).join(FIRST_SEGMENT);
    assert!(first_segment.exists(), "{}", first_segment.display());

    let sampler = Sampler::start(measured.clone(), &dir.join("resources.csv"));
    let mut events = Events::new(cluster, shape, &mut workload);
    let mut failures = rounds::run(&mut events, &measured, DURATION, seed());
    let cluster = events.into_cluster();
    failures.extend(report_growth(&sampler.finish(), &dir));

    let ended = measured.iter().filter(|(_, process)| !process.is_running());
    failures.extend(ended.map(|(name, _)| format!("{name} did not run throughout")));
    if first_segment.exists() {
        failures.push(format!("retention did not delete {}", first_segment.display()));
    }
    failures.extend(workload.finish(Repeats::UntilSyncAck));
    failures.extend(cluster.unexpected_exits());
    drop(cluster);

    assert!(failures.is_empty(), "{}\nthe record and the logs are in {}", failures.join("\n"), dir.display());
    for report in ["report.json", "growth.json"] {
        print!("{}", fs::read_to_string(dir.join(report)).unwrap());
    }
    fs::remove_dir_all(dir).unwrap();
}

fn application(cluster: &Cluster, dir: &Path) -> Command {
    let tls = "-Dtls.enable=true -Dtls.test.mode.enable=false -Dtls.client.authServer=true";

    let mut command = local_command(&cluster.addresses(), INTERVAL, dir);
    command.env("JAVA_TOOL_OPTIONS", format!("{tls} -Dtls.client.trustCertPath={}", cluster.ca().display()));
    for (variable, user) in [("LEDGER_USER", APPLICATION), ("LEDGER_ADMINISTRATOR", ADMINISTRATOR)] {
        command.env(variable, format!("{}:{}", user.name, user.password));
    }
    command
}

/// Returns one process of each kind, and a replica that changes its role. `gantry up` runs the operator's planner.
fn choose_measured(cluster: &Cluster) -> BTreeMap<String, Process> {
    let names = [
        cluster.master(STEADY_GROUP),
        rounds::measured_replica(),
        "ledger-controller-0".to_owned(),
        "ledger-namesrv-0".to_owned(),
        "ledger-proxy-0".to_owned(),
    ];

    let members = cluster.members();
    let mut measured = BTreeMap::from(names.map(|name| (name.clone(), members[&name])));
    measured.insert("gantry up".to_owned(), cluster.gantry());
    measured
}

/// Prints the table, writes `growth.json`, and returns what has grown too much.
fn report_growth(samples: &Samples, dir: &Path) -> Vec<String> {
    let mut rows = Vec::new();
    let mut failures = Vec::new();

    println!("{:20}  {:10}  {:>10}  {:>11}", "process", "resource", "first hour", "second hour");
    for (process, samples) in samples {
        for growth in growth::compare(samples, DURATION / 2) {
            let growth::Growth { resource, first, second } = growth;
            println!("{process:20}  {resource:10}  {first:10}  {second:11}");
            rows.push(json!({ "process": process, "resource": resource, "first": first, "second": second }));
            if growth.is_excessive() {
                failures.push(format!("{resource} of {process} grew from {first} to {second}"));
            }
        }
    }

    fs::write(dir.join("growth.json"), format!("{}\n", json!(rows))).unwrap();
    failures
}
