//! The ledger at the application, under `gantry up`, with faults and manifest edits.

mod defaults;
mod drill;
mod events;
mod full_disks;
mod ordered;
mod remoting_port;
mod schedule;
mod shape;
mod soak;

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use testkit::campaign::{seed, size};
use tests::application_ledger::report::Repeats;
use tests::application_ledger::workload::{Addresses, Workload, local_command};
use tests::cluster::Cluster;
use tests::command::Environment;

use events::Events;
use shape::Shape;

/// Brokers treat a tenth of this as recent, which the workload writes in seconds. Older messages are read from slaves,
/// and are skipped by a consumer group that the broker takes for a new one.
const SMALL_MEMORY: Environment<'static> = Environment::ApparentMemory(100_000);
const CAMPAIGN: Duration = Duration::from_secs(20 * 60);

#[test]
fn every_acknowledged_message_reaches_every_consumer_group() {
    run(size(Shape::short(), Shape::long()), |events| {
        if size(false, true) {
            schedule::run_long(events, seed(), CAMPAIGN)
        } else {
            schedule::run_short(events, seed())
        }
    });
}

#[test]
#[ignore = "takes minutes; make chaos runs it"]
fn no_message_is_repeated_after_its_acknowledgement_in_fifty_failovers() {
    run(Shape::three_elected_replicas(), |events| schedule::run_failovers(events, seed(), 50));
}

/// Runs the workload during a schedule of events, and checks its record.
fn run(shape: Shape, schedule: impl FnOnce(&mut Events<'_>) -> Result<(), String>) {
    run_with(shape, |_, _| (), |events, ()| schedule(events));
}

/// Like [`run`], with further servers. `start_servers` can adapt the workload's command to them.
fn run_with<S>(
    shape: Shape,
    start_servers: impl FnOnce(&Addresses, &mut Command) -> S,
    schedule: impl FnOnce(&mut Events<'_>, &S) -> Result<(), String>,
) {
    let dir = create_dir();
    let volumes = shape.mount_volumes(&dir);
    let cluster = Cluster::with_events(&shape.manifest(), &dir, SMALL_MEMORY);
    // Each message causes about a dozen deliveries. Several campaigns must fit on two cores with unoptimised servers.
    let interval = Duration::from_millis(size(1_000, 2_000));
    let mut command = local_command(&cluster.addresses(), interval, &dir);
    let servers = start_servers(&cluster.addresses(), &mut command);
    let mut workload = Workload::start(command, &dir);

    let mut events = Events::new(cluster, shape, &mut workload);
    let outcome = schedule(&mut events, &servers);
    let cluster = events.into_cluster();

    let mut failures = Vec::from_iter(outcome.err());
    failures.extend(workload.finish(Repeats::UntilSyncAck));
    failures.extend(cluster.unexpected_exits());
    drop(cluster);
    drop(volumes);

    assert!(failures.is_empty(), "{}\nthe record and the logs are in {}", failures.join("\n"), dir.display());
    print!("{}", fs::read_to_string(dir.join("report.json")).unwrap());
    fs::remove_dir_all(dir).unwrap();
}

/// The caller removes the directory only after a success, so that a panic also leaves the logs.
fn create_dir() -> PathBuf {
    let dir = tempfile::Builder::new().prefix("gantry-ledger-").tempdir().unwrap().keep();
    println!("seed {}; the record and the logs are in {}", seed(), dir.display());
    dir
}
