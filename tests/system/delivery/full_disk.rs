//! A full disk either rejects sends, or deletes unread messages and counts them.

mod replicas;

use std::fs;

use protocol::codes::ResponseCode;
use serde_json::Value;
use testkit::retention::DELETE_OLDEST;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::filler::Filler;
use tests::ledger::bound;
use tests::options::Options;
use tests::pending_messages::now_ms;

use super::wire::{TOPIC, Wire, run};

const DISK_MIB: u32 = 80;
const MESSAGE_BYTES: usize = 250_000;

fn start(more: &[(&str, &str)]) -> (Cluster, Wire) {
    let config = [&[("mappedFileSizeCommitLog", "4MiB"), ("maxMessageSize", "1MiB")], more].concat();
    let cluster = Cluster::start(
        "full",
        &Options { config: &config, small_disk: Some(DISK_MIB), ..Options::default() },
    );
    let mut wire = Wire::to(&cluster.broker(0));
    wire.send("read", "");
    wire.commit("pulling", 1);
    let read = wire.pop("popping", &[]);
    wire.ack("popping", &read[0]);
    (cluster, wire)
}

fn first_offset(wire: &mut Wire) -> i64 {
    bound(&mut wire.0, protocol::codes::RequestCode::GET_MIN_OFFSET, TOPIC, 0).unwrap()
}

#[test]
fn a_broker_that_keeps_unexpired_messages_rejects_sends_instead() {
    let (cluster, mut wire) = start(&[("cleanFileForciblyEnable", "false")]);
    let body = "x".repeat(MESSAGE_BYTES);
    let codes = (0..400).map(|_| wire.try_send(&body, "", now_ms()).code);
    let acknowledged = codes.take_while(|code| *code == ResponseCode::SUCCESS).count();

    assert!((200..400).contains(&acknowledged), "{acknowledged} sends fit");
    assert_eq!(wire.try_send(&body, "", now_ms()).code, ResponseCode::SERVICE_NOT_AVAILABLE);
    assert_eq!(first_offset(&mut wire), 0);
    let popped = wire.pop("popping", &[]);
    wire.ack("popping", &popped[0]);

    let identity = fs::read(cluster.data().join(cluster.broker_member(0)).join("store/store.json")).unwrap();
    let identity: Value = serde_json::from_slice(&identity).unwrap();
    assert_eq!((&identity["format"], &identity["features"][0]), (&2.into(), &"keep-unexpired".into()));
}

#[test]
fn messages_that_are_deleted_unread_stay_counted_when_the_consumers_have_moved_on() {
    let (cluster, mut wire) = start(&[DELETE_OLDEST]);
    let body = "x".repeat(MESSAGE_BYTES);
    (0..100).for_each(|_| _ = wire.send(&body, ""));
    let data = cluster.data();
    let offsets = data.join(cluster.broker_member(0)).join("store/config/offsets.jsonl");
    until("the offsets to be written, so that they survive the kill", || {
        fs::read_to_string(&offsets).is_ok_and(|lines| lines.contains("pulling") && lines.contains("popping"))
    });
    let is_nearly_full =
        |_| rustix::fs::statvfs(&data).is_ok_and(|disk| disk.f_bavail * disk.f_frsize < 10 << 20);
    let filler = Filler::write(&data, is_nearly_full);
    until("an early deletion", || first_offset(&mut wire) > 1);
    drop(filler);

    // A restart ends the deletions, so that the minimum offset is final.
    let broker = cluster.broker_member(0);
    let restart = || {
        cluster.kill(&broker);
        cluster.wait_ready(&broker);
        Wire::to(&cluster.broker(0))
    };
    let mut wire = restart();
    let first = first_offset(&mut wire);
    assert!(wire.pull("pulling", TOPIC, 1).is_empty());
    wire.commit("pulling", first + 5);
    assert!(!wire.pop("popping", &[]).is_empty());
    wire.consume("new");

    let counted = |group: &str| {
        let labels = format!("group=\"{group}\"");
        testkit::http::metric(cluster.health_port(&broker), "gantry_broker_deleted_unread_messages", &labels)
    };
    let table = cluster.data().join(&broker).join("store/config/subscriptions.jsonl");
    until("the counts to be written", || {
        let lines = fs::read_to_string(&table).unwrap_or_default();
        lines.matches(&format!("\"messages\":{},", first - 1)).count() >= 2
    });
    restart();

    let lost = Some((first - 1) as f64);
    assert_eq!(["pulling", "popping", "new"].map(counted), [lost, lost, None]);
    let described = run(&cluster, &["group", "describe", "pulling"]);
    assert!(
        described.contains(&format!("retention has deleted {} unread messages of {TOPIC}", first - 1)),
        "{described}"
    );
}
