//! The restore drill: a cluster scales under load and is lost, and the runbook restores it to random times.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use planner::Timestamp;
use planner::queue_lists::ROUTE_TIME;
use serde_json::{Value, json};
use testkit::campaign::seed;
use testkit::random::Random;
use testkit::wait::{DEADLINE, until, until_within};
use tests::application_ledger::ordered::broker_name;
use tests::application_ledger::record::{Record, now};
use tests::application_ledger::report::Repeats;
use tests::application_ledger::restored::{Restored, differences};
use tests::application_ledger::workload::{Workload, local_command};
use tests::cluster::Cluster;
use tests::command::{self, Environment};

use super::create_dir;
use super::shape::Shape;

const PLAIN: &str = "LedgerPlain";
const ORDERED: &str = "LedgerOrdered";
/// The start of the bodies that are not in the record.
const PROBE: &str = "probe/";
const LOAD: Duration = Duration::from_secs(15);
/// A drain waits for a move of keys, for routes and for retries.
const EDIT_TIMEOUT: Duration = Duration::from_secs(600);

/// A period of the run, with the lists of broker groups that the cluster had during it.
struct Phase {
    times: Range<Duration>,
    groups: &'static [&'static [u32]],
}

#[test]
#[ignore = "takes minutes; make chaos runs it"]
fn restores_across_scaling_equal_the_ledger_at_their_times() {
    let dir = create_dir();
    fs::create_dir(dir.join("bucket")).unwrap();
    let mut phases = run_and_lose(&dir);
    let text = fs::read_to_string(dir.join("record")).unwrap();
    let record = Record::parse(&text).unwrap();

    // All restores use one archive, so each also crosses the earlier restores and the scaling after them.
    let mut random = Random::new(seed());
    while !phases.is_empty() {
        let phase = phases.swap_remove(random.below(phases.len()));
        let time_ms =
            phase.times.start.as_millis() + random.below((phase.times.end - phase.times.start).as_millis());
        restore(&dir, &record, &phase, time_ms.try_into().unwrap());
    }
    fs::remove_dir_all(dir).unwrap();
}

/// Scales to 1, 2, 3 and 2 broker groups under load. Only the archive and the record are used afterwards.
fn run_and_lose(dir: &Path) -> Vec<Phase> {
    let text = manifest(dir, 1).to_string();
    let mut cluster = Cluster::with_events(&text, &new_dir(dir, "original"), Environment::Inherited);
    let mut workload = Workload::start(local_command(&cluster.addresses(), Duration::from_secs(1), dir), dir);
    // Its lite pull consumer would give it a queue list, and keep its messages off the new broker groups.
    gantry(&cluster, &["topic", "create", PLAIN, "--ordered=false", "--yes"]);

    let mut phases = Vec::new();
    let mut phase = |groups, action: &dyn Fn(&mut Cluster)| {
        let start = now();
        action(&mut cluster);
        phases.push(Phase { times: start..now(), groups });
    };
    let scale = |cluster: &mut Cluster, groups| {
        let mut manifest = manifest(dir, groups);
        manifest["spec"]["brokers"]["scaleIn"]["retainedMessages"] = json!("Drop");
        cluster.edit(&manifest.to_string());
        until_within("the scaling to finish", EDIT_TIMEOUT, || cluster.pending_edit().is_none());
    };
    let scale_out = |cluster: &mut Cluster, groups| {
        scale(cluster, groups);
        gantry(cluster, &["topic", "spread", ORDERED, "--yes"]);
        until("messages on the new broker group", || workload.has_received_from(&broker_name(groups - 1)));
        // Keys move when the clients have refreshed their routes.
        sleep(ROUTE_TIME + LOAD);
    };

    phase(&[&[0]], &|_| sleep(LOAD));
    phase(&[&[0], &[0, 1]], &|cluster| scale_out(cluster, 2));
    phase(&[&[0, 1], &[0, 1, 2]], &|cluster| scale_out(cluster, 3));
    phase(&[&[0, 1, 2], &[0, 1]], &|cluster| scale(cluster, 2));
    // Masters record the removal with their next upload.
    sleep(LOAD);
    phase(&[&[0, 1]], &|_| sleep(LOAD));
    sleep(LOAD);

    assert_eq!(workload.finish(Repeats::UntilSyncAck), [""; 0]);
    assert_eq!(cluster.unexpected_exits(), [""; 0]);
    phases
}

/// Follows "Restore a point in time" of docs/operate/backup.md.
fn restore(dir: &Path, record: &Record<'_>, phase: &Phase, time_ms: u64) {
    let time = Timestamp::from_millisecond(time_ms.cast_signed()).unwrap().to_string();
    let check = |cluster: &Cluster, groups: &[u32]| {
        let began = Instant::now();
        loop {
            let restored = read(cluster, groups);
            let found = differences(record, Duration::from_millis(time_ms), &restored);
            if found.is_empty() {
                return restored.messages.len();
            }
            // Delayed messages become readable a little after the start.
            assert!(began.elapsed() < DEADLINE, "at {time}, with {groups:?}:\n{}", found.join("\n"));
            sleep(Duration::from_secs(1));
        }
    };

    let mut restoring = manifest(dir, 2);
    restoring["spec"]["restore"] = json!({ "time": time });
    let own_dir = new_dir(dir, &time_ms.to_string());
    let mut cluster = Cluster::with_events(&restoring.to_string(), &own_dir, Environment::Inherited);
    let groups = cluster.groups();
    assert!(phase.groups.contains(&groups.as_slice()), "at {time}: {groups:?}");

    gantry(&cluster, &["promote", "--force", "--yes", "--timeout", "5m"]);
    check(&cluster, &groups);
    cluster.edit(&manifest(dir, 2).to_string());
    // A surplus broker group stays, because of its retained messages.
    if groups.len() <= 2 {
        until("the cluster to match its manifest", || cluster.pending_edit().is_none());
        assert_eq!(cluster.groups().len(), 2);
    }

    // More messages than the queue list has positions, each of which must be open.
    gantry(&cluster, &["produce", ORDERED, "--body", "probe/{n}", "--count", "24"]);
    println!("{time}: broker groups {groups:?}, {} messages as in the ledger", check(&cluster, &groups));
    assert_eq!(cluster.unexpected_exits(), [""; 0]);
}

fn read(cluster: &Cluster, groups: &[u32]) -> Restored {
    let mut restored =
        Restored { broker_names: groups.iter().copied().map(broker_name).collect(), ..Restored::default() };
    let lines = [PLAIN, ORDERED].map(|topic| gantry(cluster, &["consume", topic, "-o", "json"])).concat();

    for message in lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()) {
        let id = message["body"].as_str().unwrap();
        let place =
            format!("{}/{}@{}", message["broker"].as_str().unwrap(), message["queue"], message["offset"]);
        if !id.starts_with(PROBE) {
            restored.messages.entry(id.to_owned()).or_default().insert(place);
        }
    }
    restored
}

fn manifest(dir: &Path, groups: u32) -> Value {
    let mut manifest: Value = serde_json::from_str(&Shape::short().manifest()).unwrap();
    let url = format!("file://{}", dir.join("bucket").display());
    manifest["spec"]["archive"] = json!({ "url": url, "interval": "1s", "retention": "365d" });
    manifest["spec"]["brokers"]["groups"] = json!(groups);
    manifest
}

fn new_dir(parent: &Path, name: &str) -> PathBuf {
    fs::create_dir(parent.join(name)).unwrap();
    parent.join(name)
}

fn gantry(cluster: &Cluster, arguments: &[&str]) -> String {
    command::output(
        Command::new(command::gantry()).args(arguments).args(["-n", &cluster.addresses().name_servers]),
    )
}
