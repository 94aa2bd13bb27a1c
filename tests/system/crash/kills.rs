//! Kills servers under load repeatedly with SIGKILL. `gantry up` restarts them.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use testkit::campaign::{seed, size};
use testkit::random::Random;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::connection::Connection;
use tests::consumer::{Consumer, commit, committed};
use tests::ledger::{Ledger, bound};
use tests::options::Options;
use tests::pending_messages::StopOnDrop;

const QUEUES: i32 = 4;
const TOPIC: &str = "Ledger";
/// Segments are small so that crashes also hit a segment rollover. `CONFIG` also persists consumer offsets often, so
/// that there are some to resume from.
const SEGMENT: u64 = 4 << 20;
const CONFIG: &[(&str, &str)] = &[
    ("mappedFileSizeCommitLog", "4194304"),
    ("maxMessageSize", "1048576"),
    ("flushConsumerOffsetInterval", "200"),
];
/// `gantry up` keeps restarting a member that was ready for this long, however often it dies.
const HEALTHY: Duration = Duration::from_millis(1_100);

#[test]
fn a_broker_killed_again_and_again_loses_nothing_it_acknowledged() {
    // At both scales the log outgrows the three segments that a start may scan.
    kill_under_load("Async", size(3, 200), size(4_500, 100));
}

#[test]
fn a_broker_with_sync_flush_killed_under_load_loses_nothing_it_acknowledged() {
    kill_under_load("Sync", size(2, 50), 100);
}

fn kill_under_load(flush: &str, kills: u64, sends_per_kill: usize) {
    let cluster = Cluster::start("crash", &Options { flush, config: CONFIG, ..Options::default() });
    let (broker, addr) = (cluster.broker_member(0), cluster.broker(0));
    let (ledger, consumer) = (Ledger::default(), Consumer::new("resumer", TOPIC));
    let (stop_sending, stop_reading) = (AtomicBool::new(false), AtomicBool::new(false));
    let seed = seed();

    std::thread::scope(|scope| {
        for queue in 0..QUEUES {
            let (ledger, addr, stop) = (&ledger, &addr, &stop_sending);
            scope.spawn(move || ledger.keep_sending(addr, TOPIC, queue, 1_000, stop));
        }
        scope.spawn(|| consumer.keep_reading(&addr, QUEUES, &stop_reading));
        // Stops the other threads even if this one panics.
        let _stop = (StopOnDrop(&stop_sending), StopOnDrop(&stop_reading));
        for kill in 0..kills {
            kill_in_the_middle(&cluster, &broker, &ledger, sends_per_kill, &mut Random::nth(seed, kill));
        }
        stop_sending.store(true, Ordering::Relaxed);
        until("the consumer to read all that was acknowledged", || {
            (consumer.seen() >= ledger.acknowledged()).then_some(())
        });
    });

    let report = ledger.judge(&addr, TOPIC, QUEUES);
    assert!(report.violations.is_empty(), "seed {seed}: {report:#?}");
    let scanned = scanned_at_starts(&cluster.log(&broker));
    assert_eq!(scanned.len() as u64, kills + 1, "one start for each kill");
    // The last segment, and at most two before it whose indexes were still being written. A larger backlog blocks
    // appends.
    assert!(
        scanned.iter().all(|bytes| *bytes <= 3 * SEGMENT),
        "seed {seed}: starts scanned {scanned:?} bytes"
    );
    assert!(consumer.resumed() > 0, "the consumer never found a committed offset");
    assert!(report.acknowledged as u64 > kills * 100, "too little load: {} sends", report.acknowledged);
    println!("starts scanned {scanned:?} bytes");
    println!("{flush}: {kills} kills, {} acknowledged, {} stored", report.acknowledged, report.stored);
}

/// Lets the load run for a while, kills, and waits until the broker serves again.
fn kill_in_the_middle(cluster: &Cluster, broker: &str, ledger: &Ledger, sends: usize, random: &mut Random) {
    let (ready, before) = (Instant::now(), ledger.acknowledged());
    let moment = HEALTHY + Duration::from_millis(random.below(300) as u64);
    until("sends between two kills", || {
        (ledger.acknowledged() >= before + sends && ready.elapsed() >= moment).then_some(())
    });
    cluster.kill(broker);
    cluster.wait_ready(broker);
}

/// Returns how many bytes of the log each start of a broker had to scan.
fn scanned_at_starts(log: &str) -> Vec<u64> {
    let starts = log.lines().filter(|line| line.contains("store opened"));
    let number = |line: &str| line.split_once("\"scanned\":")?.1.split(',').next()?.parse().ok();
    starts.map(|line| number(line).unwrap_or_else(|| panic!("no number of scanned bytes: {line}"))).collect()
}

#[test]
fn committed_offsets_and_queue_ends_survive_a_kill() {
    let cluster = Cluster::start("offsets", &Options { config: CONFIG, ..Options::default() });
    let (broker, addr) = (cluster.broker_member(0), cluster.broker(0));
    let ledger = Ledger::default();
    let mut talk = Connection::connect(&addr).expect("the broker serves");
    for _ in 0..50 {
        assert!(ledger.send(&mut talk, TOPIC, 0, 100).expect("the broker serves"));
    }
    commit(&mut talk, "G", TOPIC, 0, 37).expect("the broker serves");
    until("the offset to be on disk", || is_offset_persisted(&cluster, &broker, "G", 37).then_some(()));
    cluster.kill(&broker);
    cluster.wait_ready(&broker);
    let mut talk = Connection::connect(&addr).expect("the broker serves again");
    assert_eq!(committed(&mut talk, "G", TOPIC, 0).expect("the broker serves again"), Some(37));
    assert_eq!(bound(&mut talk, RequestCode::GET_MAX_OFFSET, TOPIC, 0).expect("the broker serves again"), 50);
    assert_eq!(ledger.judge(&addr, TOPIC, 1).violations, Vec::<String>::new());
}

/// Returns whether the broker's table of offsets has a group's offset in the first queue.
fn is_offset_persisted(cluster: &Cluster, broker: &str, group: &str, offset: i64) -> bool {
    let table = cluster.data().join(broker).join("store/config/offsets.jsonl");
    let text = std::fs::read_to_string(table).unwrap_or_default();

    // A broker discards a line without its end.
    let complete = text.split_inclusive('\n').filter(|line| line.ends_with('\n'));
    let mut entries = complete.map(|line| serde_json::from_str::<serde_json::Value>(line).expect("JSON"));
    entries.any(|entry| entry["k"] == format!("{TOPIC}@{group}") && entry["v"]["0"] == offset)
}

#[test]
fn a_name_server_restarted_empty_learns_its_routes_again() {
    let cluster = Cluster::start("names", &Options::default());
    let mut broker = Connection::connect(&cluster.broker(0)).expect("the broker serves");
    assert!(Ledger::default().send(&mut broker, TOPIC, 0, 10).expect("the broker serves"));
    let routed = || {
        let mut talk = Connection::connect(&cluster.name_server(0)).ok()?;
        let response =
            talk.call(RequestCode::GET_ROUTEINFO_BY_TOPIC, &Fields(&[("topic", TOPIC)]), b"").ok()?;
        (response.code == ResponseCode::SUCCESS).then_some(())
    };
    until("the first route", routed);
    cluster.kill(&cluster.name_server_member(0));
    cluster.wait_ready(&cluster.name_server_member(0));
    until("the route to come back", routed);
}
