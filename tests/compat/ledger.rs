//! The ledger at the application, under `gantry up`, with faults and manifest edits.

mod events;
mod local_cluster;
mod schedule;
mod shape;

use std::fs;
use std::time::Duration;

use testkit::campaign::{seed, size};
use tests::application_ledger::report::Repeats;
use tests::application_ledger::workload::{Workload, local_command};

use events::Events;
use local_cluster::LocalCluster;
use shape::Shape;

const CAMPAIGN: Duration = Duration::from_secs(20 * 60);

#[test]
fn every_acknowledged_message_reaches_every_consumer_group() {
    // It is removed only after a success, so that a panic also leaves the logs.
    let dir = tempfile::Builder::new().prefix("gantry-ledger-").tempdir().unwrap().keep();
    println!("seed {}; the record and the logs are in {}", seed(), dir.display());

    let shape = size(Shape::short(), Shape::long());
    let cluster = LocalCluster::start(&shape.manifest(), &dir);
    // Each message causes about a dozen deliveries. Several campaigns must fit on two cores with unoptimised servers.
    let interval = Duration::from_millis(size(1_000, 2_000));
    let mut workload = Workload::start(local_command(&cluster.addresses(), interval, &dir), &dir);

    let mut events = Events::new(cluster, shape, &mut workload);
    let outcome = if size(false, true) {
        schedule::run_long(&mut events, seed(), CAMPAIGN)
    } else {
        schedule::run_short(&mut events, seed())
    };
    let cluster = events.into_cluster();

    let mut failures = Vec::from_iter(outcome.err());
    failures.extend(workload.finish(Repeats::UntilSyncAck));
    failures.extend(cluster.unexpected_exits());
    drop(cluster);

    assert!(failures.is_empty(), "{}\nthe record and the logs are in {}", failures.join("\n"), dir.display());
    print!("{}", fs::read_to_string(dir.join("report.json")).unwrap());
    fs::remove_dir_all(dir).unwrap();
}
