//! All disks of a broker group fill while two consumer groups are offline, and its master is killed twice.

use std::fs;
use std::process::Command;
use std::thread::sleep;
use std::time::Duration;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use testkit::wait::until;
use tests::application_ledger::workload::{Addresses, OFFLINE_GROUPS};
use tests::cluster::Cluster;
use tests::command::{gantry, isolate_mounts, output};
use tests::connection::{Connection, Response};
use tests::ledger;
use tests::replica::runtime_info;

use super::events::Events;
use super::run_with;
use super::shape::Shape;

/// The topic that fills the disks, because the application's messages are small.
const BULK: &str = "Bulk";
const BULK_BYTES: usize = 60_000;
/// Its consumer groups. Each commits its first message before one of the kills.
const READERS: [&str; 2] = ["bulk-first", "bulk-second"];
/// Long enough for a new master to deliver retries, and to check transactions.
const WHILE_FULL: Duration = Duration::from_secs(5);

#[test]
#[ignore = "the ledger of the default cluster fills disks too; make chaos runs it"]
fn full_disks_stop_only_the_producers_and_only_until_the_consumers_catch_up() {
    if isolate_mounts() {
        run_with(
            Shape::on_small_disks(),
            |addresses, _| send_backlog(addresses),
            |events, ()| schedule(events),
        );
    }
}

/// Begins the log with a quarter of a disk. That can be freed later, whatever the application has read.
fn send_backlog(addresses: &Addresses) {
    let run = |arguments: &[&str]| {
        output(Command::new(gantry()).args(arguments).args(["-n", &addresses.name_servers]))
    };
    run(&["topic", "create", BULK, "--queues", "1"]);
    run(&["produce", BULK, "--body", &"x".repeat(BULK_BYTES), "--count", "140"]);
}

fn schedule(events: &mut Events<'_>) -> Result<(), String> {
    events.await_line("acked")?;
    events.go_offline(&OFFLINE_GROUPS);
    events.await_that("the offline consumer groups lag", |events| {
        OFFLINE_GROUPS.iter().all(|group| has_unread(events.cluster(), group))
    })?;

    let sent = fill(events.cluster());
    events.await_line("unsent")?;

    for reader in READERS {
        events.await_that("all replicas are full and in sync", |events| {
            are_full_and_in_sync(events.cluster())
        })?;
        commit(events.cluster(), reader, 1)?;
        events.await_that("all replicas have the offset", |events| have_offset(events.cluster(), reader))?;

        while !events.replace_master(0)? {
            events.await_that("all replicas are in sync again", |events| {
                are_full_and_in_sync(events.cluster())
            })?;
        }
        events.await_that("the new master has the offset", |events| {
            let response = call(events.cluster(), RequestCode::QUERY_CONSUMER_OFFSET, reader, &[]);
            response.is_ok_and(|response| response.field("offset") == "1")
        })?;
        sleep(WHILE_FULL);
    }
    events
        .await_that("all replicas are full and in sync", |events| are_full_and_in_sync(events.cluster()))?;

    events.go_online(&OFFLINE_GROUPS);
    READERS.iter().try_for_each(|reader| commit(events.cluster(), reader, sent))?;
    events.await_line("sent")
}

/// Returns whether a consumer group is further behind than a running consumer would be.
fn has_unread(cluster: &Cluster, group: &str) -> bool {
    let labels = format!("group=\"{group}\"");
    cluster.metric(&cluster.master(0), "gantry_broker_consumer_lag_messages", &labels) >= 20.0
}

/// Sends until the master rejects a message for lack of space, and returns the end of the queue.
fn fill(cluster: &Cluster) -> i64 {
    let master = || cluster.addr(&cluster.master(0));
    until("the disks to fill", || {
        let mut connection = Connection::connect(&master()).ok()?;
        while ledger::send(&mut connection, BULK, 0, 1, BULK_BYTES).ok()?.code == ResponseCode::SUCCESS {}

        let is_full = runtime_info(&master()).ok()?["diskFull"] == "true";
        ledger::bound(&mut connection, RequestCode::GET_MAX_OFFSET, BULK, 0).ok().filter(|_| is_full)
    })
}

/// A slave's disk may differ from the master's by some blocks, so only the master must reject sends.
fn are_full_and_in_sync(cluster: &Cluster) -> bool {
    let master = runtime_info(&cluster.addr(&cluster.master(0)));
    let is_ready = |ordinal| testkit::http::is_ready(cluster.health_port(&cluster.member(0, ordinal)));
    master.is_ok_and(|info| {
        info["diskFull"] == "true" && info.get("syncStateSet").is_some_and(|set| set == "0,1,2")
    }) && (0..3).all(is_ready)
}

fn commit(cluster: &Cluster, group: &str, offset: i64) -> Result<(), String> {
    let response =
        call(cluster, RequestCode::UPDATE_CONSUMER_OFFSET, group, &[("commitOffset", &offset.to_string())])?;
    if response.code == ResponseCode::SUCCESS {
        Ok(())
    } else {
        Err(format!("commit of {group}: {response:?}"))
    }
}

fn have_offset(cluster: &Cluster, group: &str) -> bool {
    let table = |ordinal| cluster.data().join(cluster.member(0, ordinal)).join("store/config/offsets.jsonl");
    (0..3).all(|ordinal| fs::read_to_string(table(ordinal)).is_ok_and(|table| table.contains(group)))
}

/// Sends the master a request about a consumer group's offset in [`BULK`].
fn call(
    cluster: &Cluster,
    code: RequestCode,
    group: &str,
    more: &[(&str, &str)],
) -> Result<Response, String> {
    let fields = [&[("consumerGroup", group), ("topic", BULK), ("queueId", "0")], more].concat();
    let connection = Connection::connect(&cluster.addr(&cluster.master(0)));
    connection
        .and_then(|mut master| master.call(code, &Fields(&fields), b""))
        .map_err(|e| format!("{code}: {e}"))
}
