//! Restores from the archive on request: one topic into a running broker, and a whole store into a directory.

mod gaps;
mod stranded;

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use archive::{Group, Journal, Location, verify};
use broker::server::offline_restore;
use protocol::bodies::topic_restore::{RestoreState, TopicRestore};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::message::{self, NewRecord};
use protocol::names::TIMER_TOPIC;
use store::Store;
use store::disk::real::RealDisk;
use tempfile::TempDir;
use testkit::wait::asynchronous::until;

use crate::support::{Running, Wire, config};

const SEGMENT: (&str, &str) = ("mappedFileSizeCommitLog", "128KiB");
const MESSAGE: (&str, &str) = ("maxMessageSize", "32KiB");

/// A broker with an archive, small segments and the topic `T`.
struct Fixture {
    dir: TempDir,
    broker: Running,
    wire: Wire,
    group: Group,
}

impl Fixture {
    async fn new() -> Fixture {
        let mut fixture = Fixture::start(tempfile::tempdir().unwrap()).await;
        fixture.wire.create_topic("T", "2", "6").await;
        fixture.archived().await;
        fixture
    }

    async fn start(dir: TempDir) -> Fixture {
        let url = settings::archive_url::of_directory(&dir.path().join("archive"));
        let settings = [
            SEGMENT,
            MESSAGE,
            ("archiveUrl", &url),
            ("archiveOwner", "own"),
            ("archiveIntervalMillis", "100"),
        ];
        let broker = Running::start(&dir.path().join("store"), &settings).await;
        // Until it has read the archive, a new broker closes every connection.
        let serves = async || {
            let connections = client::Connections::new(client::ClientOptions::default());
            let ask = async |client| client::archive::status(&client).await;
            let status = connections.call(&broker.addr.to_string(), ask).await;
            status.is_ok_and(|status| status.unwrap().restorable_to_ms.is_some())
        };
        until("the broker to serve", serves).await;
        let group = Location { url, ..Location::default() }.open().unwrap().group("b");
        Fixture { dir, wire: broker.connect().await, broker, group }
    }

    async fn restart(self) -> Fixture {
        self.broker.stop().await;
        Fixture::start(self.dir).await
    }

    /// Lets all other segments expire while the broker is stopped.
    async fn restart_with_last_segment(self) -> Fixture {
        self.broker.stop().await;
        let config = config(&self.dir.path().join("store"), &[SEGMENT, MESSAGE]);
        let store = Store::open(config.store(), Arc::new(RealDisk)).unwrap();
        store.remove_expired(broker::base::clock::now_ms() + 100 * 3_600_000);
        // A deletion prunes those before the log's start.
        store.delete_topic("Other").unwrap();
        store.close();
        drop(store);

        Fixture::start(self.dir).await
    }

    /// Waits until the archive has everything so far, and returns a time after it and before any later record.
    async fn archived(&mut self) -> i64 {
        let now_ms = broker::base::clock::now_ms();
        let is_later = async || {
            self.wire.put("BenchmarkTest", "tick", "").await;
            Journal::load(self.group.clone()).await.unwrap().state().timeline.until_ms > now_ms
        };
        until("an upload", is_later).await;
        now_ms
    }

    async fn send(&mut self, numbers: Range<usize>) {
        for n in numbers {
            let properties = format!("KEYS\u{1}k{n}\u{2}UNIQ_KEY\u{1}U{n}\u{2}");
            assert_eq!(self.wire.put("T", &body(n), &properties).await.code, ResponseCode::SUCCESS);
        }
    }

    async fn delete(&mut self) {
        let response = self.wire.call(RequestCode::DELETE_TOPIC_IN_BROKER, &[("topic", "T")], b"").await;
        assert_eq!(response.code, ResponseCode::SUCCESS);
    }

    /// Performs a step of a restore of `T`, and waits for its result.
    async fn restore(&mut self, mut step: &str, fields: &[(&str, &str)]) -> TopicRestore {
        let ask = async || {
            let fields = [&[("topic", "T"), ("step", std::mem::replace(&mut step, "poll"))], fields].concat();
            let response = self.wire.call(RequestCode::RESTORE_TOPIC, &fields, b"").await;
            assert_eq!(response.code, ResponseCode::SUCCESS, "{}", response.remark);
            Some(TopicRestore::decode(&response.body).unwrap())
                .filter(|job| job.state != RestoreState::Running)
        };
        until("the restore", ask).await
    }

    /// Returns a data object of the second last pack, once all full segments are packed. A restore stores some
    /// messages before it reads that.
    async fn late_pack(&self) -> PathBuf {
        let last = async || {
            let state = Journal::load(self.group.clone()).await.unwrap().state().clone();
            let pack = state.timeline.extents.iter().filter(|extent| extent.pack.is_some()).nth_back(1)?;
            let class = pack.pack.as_ref()?.classes.last()?.class;
            (state.timeline.end - pack.to < 256 << 10).then(|| format!("archive/b/{}/{class}/0", pack.name))
        };
        self.dir.path().join(until("packs", last).await)
    }
}

fn body(n: usize) -> String {
    format!("{n:04000}")
}

/// Returns the numbers in the bodies of a topic's first queue.
async fn numbers(wire: &mut Wire, topic: &str) -> Vec<usize> {
    let mut numbers = Vec::new();
    loop {
        let pulled = wire.pull(topic, &numbers.len().to_string(), "*", "0").await;
        match pulled.code {
            // The first pull is redirected to the restored offset of the consumer group.
            ResponseCode::PULL_OFFSET_MOVED => {}
            ResponseCode::PULL_NOT_FOUND => return numbers,
            code => assert_eq!(code, ResponseCode::SUCCESS, "{}", pulled.remark),
        }
        numbers.extend(pulled.messages().iter().map(|(_, body)| body.parse::<usize>().unwrap()));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleted_topic_returns_once_after_damage_and_a_restart() {
    const INTO_T: [(&str, &str); 1] = [("target", "T")];
    const OFFSET: [(&str, &str); 3] = [("consumerGroup", "G"), ("topic", "T"), ("queueId", "0")];
    let mut fixture = Fixture::new().await;
    fixture.send(1000..1040).await;
    let first_ms = fixture.archived().await;
    fixture.delete().await;
    fixture.wire.create_topic("T", "2", "6").await;
    fixture.send(0..450).await;
    fixture.wire.pull("T", "0", "*", "0").await;
    let commit = [&OFFSET[..], &[("commitOffset", "120")]].concat();
    assert_eq!(
        fixture.wire.call(RequestCode::UPDATE_CONSUMER_OFFSET, &commit, b"").await.code,
        ResponseCode::SUCCESS
    );
    assert_eq!(fixture.restore("start", &INTO_T).await.state, RestoreState::Exists);
    // A term begins with a snapshot, which has the offset.
    let mut fixture = fixture.restart().await;
    fixture.archived().await;
    fixture.delete().await;
    fixture.archived().await;

    let pack = fixture.late_pack().await;
    let intact = std::fs::read(&pack).unwrap();
    std::fs::write(&pack, intact.iter().map(|byte| !byte).collect::<Vec<_>>()).unwrap();
    let report = verify::verify(&fixture.group, true, &mut |_, _| {}).await.unwrap();
    let name = pack.strip_prefix(fixture.dir.path().join("archive")).unwrap().to_str().unwrap();
    assert!(report.problems.len() == 1 && report.problems[0].contains(name), "{report:?}");
    let failed = fixture.restore("start", &INTO_T).await;
    assert!(failed.state == RestoreState::Failed && failed.error.contains(name), "{failed:?}");
    let end = fixture.wire.call(RequestCode::GET_MAX_OFFSET, &OFFSET, b"").await;
    assert!((1..450).contains(&end.field("offset").parse::<u64>().unwrap()), "{end:?}");
    assert_eq!(fixture.restore("open", &INTO_T).await, failed);
    assert_eq!(fixture.wire.put("T", "early", "").await.code, ResponseCode::NO_PERMISSION);
    assert_eq!(fixture.wire.pull("T", "0", "*", "0").await.code, ResponseCode::NO_PERMISSION);

    std::fs::write(&pack, intact).unwrap();
    let mut fixture = fixture.restart().await;
    assert_eq!(fixture.restore("poll", &INTO_T).await.state, RestoreState::Unknown);
    assert_eq!(fixture.restore("start", &INTO_T).await.state, RestoreState::Copied);
    let done = fixture.restore("open", &INTO_T).await;
    assert_eq!((done.state, done.messages, done.consumer_groups), (RestoreState::Done, 450, 1));
    let offset = fixture.wire.call(RequestCode::QUERY_CONSUMER_OFFSET, &OFFSET, b"").await;
    assert_eq!(offset.field("offset"), "120");
    fixture.send(450..451).await;
    assert_eq!(numbers(&mut fixture.wire, "T").await, Vec::from_iter(0..451));
    let query = [("topic", "T"), ("key", "k7"), ("maxNum", "8"), ("beginTimestamp", "0")];
    let query = [&query[..], &[("endTimestamp", "9999999999999")]].concat();
    let found = fixture.wire.call(RequestCode::QUERY_MESSAGE, &query, b"").await;
    let message::Decoded::Record(record) = message::decode(&found.body, found.body.len()) else {
        panic!("{found:?}")
    };
    assert_eq!(
        (record.total_size, record.queue_offset, record.born_timestamp),
        (found.body.len(), 7, 1_700_000_000_000)
    );
    assert!(record.properties.contains("UNIQ_KEY\u{1}U7\u{2}"));

    let earlier = [("target", "Old"), ("time", &first_ms.to_string())];
    fixture.restore("start", &earlier).await;
    assert_eq!(fixture.restore("open", &earlier).await.state, RestoreState::Done);
    assert_eq!(numbers(&mut fixture.wire, "Old").await, Vec::from_iter(1000..1040));
    let too_early = fixture.restore("start", &[("target", "Older"), ("time", "1000")]).await;
    assert!(too_early.error.contains("choose a time from"), "{too_early:?}");
    assert_eq!(verify::verify(&fixture.group, true, &mut |_, _| {}).await.unwrap().problems, [""; 0]);
    fixture.broker.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stranded_messages_are_sent_once() {
    const STRANDED: [(&str, &str); 2] = [("target", "T"), ("stranded", "true")];
    let mut fixture = Fixture::new().await;
    assert_eq!(fixture.restore("start", &STRANDED).await.state, RestoreState::Absent);
    fixture.send(0..1).await;
    let mut log = Vec::new();
    for (topic, n, properties) in [
        ("T", 0, "UNIQ_KEY\u{1}U0\u{2}"),
        ("T", 1, "UNIQ_KEY\u{1}U0\u{2}"),
        ("Other", 9, "UNIQ_KEY\u{1}U9\u{2}"),
        (TIMER_TOPIC, 2, "UNIQ_KEY\u{1}U2\u{2}REAL_TOPIC\u{1}T\u{2}"),
        ("T", 2, "UNIQ_KEY\u{1}U2\u{2}"),
        ("T", 3, ""),
        (TIMER_TOPIC, 4, "UNIQ_KEY\u{1}U4\u{2}REAL_TOPIC\u{1}T\u{2}"),
    ] {
        let (at, body) = (log.len(), body(n));
        let record = NewRecord::of(topic, 0, body.as_bytes());
        NewRecord { properties, born_timestamp: 1_700_000_000_000, ..record }.encode(&mut log);
        message::assign(&mut log[at..], 0, at as i64, 1_700_000_000_000);
    }
    for replica in 0..2 {
        let name = format!("stranded/{:020}-{replica:016x}", 0);
        fixture.group.put(&name, fixture.group.encode(&name, &log)).await.unwrap();
    }
    for (sent, duplicates) in [(3, 1), (0, 4)] {
        let job = fixture.restore("start", &STRANDED).await;
        assert_eq!((job.state, job.messages, job.duplicates), (RestoreState::Done, sent, duplicates));
        assert_eq!((job.pending, job.pending_ids), (1, vec!["U4".to_owned()]));
        assert_eq!(numbers(&mut fixture.wire, "T").await, [0, 1, 2, 3]);
    }
    fixture.broker.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn broker_starts_from_a_store_that_was_restored_offline() {
    let mut fixture = Fixture::new().await;
    fixture.send(0..50).await;
    let time_ms = fixture.archived().await;
    fixture.send(50..60).await;
    fixture.delete().await;
    fixture.broker.stop().await;
    let (state, dir) = (
        Journal::load(fixture.group.clone()).await.unwrap().state().clone(),
        fixture.dir.path().join("restored"),
    );
    let request =
        offline_restore::Request { dir: &dir, time_ms: Some(time_ms), allows_missing_messages: false };
    let restored = offline_restore::restore(&fixture.group, state, request, &mut |_, _| {}).await.unwrap();
    assert_eq!(store::check::check(&RealDisk, &dir).unwrap().problems, [""; 0]);

    let settings = Vec::from_iter(restored.settings.iter().map(|(key, value)| (*key, value.as_str())));
    assert!(settings.contains(&("fileReservedTime", "72")), "{settings:?}");
    let broker = Running::start(&dir, &settings).await;
    let mut wire = broker.connect().await;
    assert_eq!(wire.put("T", &body(7), "").await.code, ResponseCode::SUCCESS);
    assert_eq!(numbers(&mut wire, "T").await, Vec::from_iter((0..50).chain([7])));
    let fields = [("topic", "T"), ("target", "U"), ("step", "start")];
    let refused = wire.call(RequestCode::RESTORE_TOPIC, &fields, b"").await;
    assert_eq!(refused.remark, "the cluster has no archive; add spec.archive to its manifest");
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn offline_restore_continues_after_a_pack_has_replaced_its_chunks() {
    let mut fixture = Fixture::new().await;
    fixture.send(0..1).await;
    let time_ms = fixture.archived().await;
    let outdated = Journal::load(fixture.group.clone()).await.unwrap().state().clone();
    let chunk = &outdated.timeline.extents[0];
    assert!(chunk.pack.is_none());
    let is_packed = async || {
        fixture.wire.put("BenchmarkTest", &"x".repeat(16 << 10), "").await;
        Journal::load(fixture.group.clone()).await.unwrap().state().timeline.packed_end() > chunk.to
    };
    until("a pack", is_packed).await;
    fixture.broker.stop().await;
    fixture.group.delete(&chunk.name).await.unwrap();

    let dir = fixture.dir.path().join("restored");
    let request =
        offline_restore::Request { dir: &dir, time_ms: Some(time_ms), allows_missing_messages: false };
    offline_restore::restore(&fixture.group, outdated.clone(), request, &mut |_, _| {}).await.unwrap();
    let broker = Running::start(&dir, &[SEGMENT, MESSAGE]).await;
    assert_eq!(numbers(&mut broker.connect().await, "T").await, [0]);
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn offline_restore_begins_after_unrecorded_damage_only_on_request() {
    let mut fixture = Fixture::new().await;
    fixture.send(0..110).await;
    fixture.archived().await;
    let pack = fixture.late_pack().await;
    let fixture = fixture.restart_with_last_segment().await;
    let state = until("a snapshot without the older segments", async || {
        let state = Journal::load(fixture.group.clone()).await.unwrap().state().clone();
        (state.timeline.snapshots.last()?.begin > 0).then_some(state)
    })
    .await;
    fixture.broker.stop().await;
    std::fs::remove_file(pack).unwrap();

    let restore = async |name, allows_missing_messages| {
        let dir = fixture.dir.path().join(name);
        let request = offline_restore::Request { dir: &dir, time_ms: None, allows_missing_messages };
        offline_restore::restore(&fixture.group, state.clone(), request, &mut |_, _| {}).await
    };
    let refusal = restore("refused", false).await.err().unwrap().to_string();
    assert!(refusal.contains("--allow-missing-messages"), "{refusal}");

    let restored = restore("allowed", true).await.unwrap();
    assert!(restored.warning.unwrap().contains("the copy lacks the messages"));
    assert_eq!(restored.bytes, state.timeline.end - state.timeline.extents[1].to);
}
