//! Consumers and tools read from the archive what the disk no longer has.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use archive::entry::Snapshot;
use archive::state::Timeline;
use archive::{Journal, Location};
use broker::Broker;
use broker::base::clock::now_ms;
use broker::catalog::tables::topics::read_write_topic;
use broker::log::writes::append;
use protocol::bodies::subscriptions::KeyMove;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::{self, Decoded, NewRecord};
use protocol::properties;
use store::disk::real::RealDisk;
use store::{Batch, Store};
use tempfile::TempDir;
use testkit::wait::asynchronous::until_within;

use crate::support::member::SLAVE;
use crate::support::{DEADLINE, Response, Running, Wire, config, pull_fields, with};

const HOUR_MS: i64 = 3_600_000;
/// Time between two messages of `T`.
const STEP_MS: i64 = HOUR_MS / 6;
const SEGMENT: u64 = 80 << 10;
/// The offsets of `T` that only the archive has, and those after them.
const ARCHIVED: Range<i64> = 0..200;
const ALL: Range<i64> = 0..203;

/// A master whose log, except for its last segment, is 160 to 200 hours old and only in the archive.
///
/// - `T`: see [`ARCHIVED`]. Message `n` has the body `m<n>`, the keys `k<n>` and `U<n>`, and the tag `even` or `odd`.
///   All keys have moved before message 100.
/// - `Idle`: 3 messages at the start of the log.
/// - `Again`: 20 messages, deleted, and then 5 new ones. `Empty`: the same without new ones.
struct Site {
    dir: TempDir,
    running: Running,
    /// Store time of the first message.
    start_ms: i64,
    /// Physical offsets by body.
    positions: Vec<(String, u64)>,
}

fn settings(dir: &Path) -> Vec<(&'static str, String)> {
    let fixed = [
        ("mappedFileSizeCommitLog", "80KiB"),
        ("maxMessageSize", "4KiB"),
        ("archiveOwner", "owner"),
        ("archiveIntervalMillis", "100"),
        ("archiveRetentionHours", "1000"),
    ];
    let url = ("archiveUrl", format!("file://{}", dir.join("archive").display()));
    fixed.into_iter().map(|(key, value)| (key, value.to_owned())).chain([url]).collect()
}

async fn start(dir: &Path, store: &str, more: &[(&str, &str)]) -> Running {
    let settings = settings(dir);
    let settings: Vec<_> = settings.iter().map(|(key, value)| (*key, value.as_str())).collect();
    Running::start(&dir.join(store), &[&settings, more].concat()).await
}

fn write_history(dir: &Path, start_ms: i64) -> Vec<(String, u64)> {
    let config = config(dir, &[("mappedFileSizeCommitLog", "80KiB"), ("maxMessageSize", "4KiB")]);
    let store = Store::open(config.store(), Arc::new(RealDisk)).unwrap();
    let address = "127.0.0.1:1".parse().unwrap();
    let broker =
        Broker::new(config, store.clone(), address, broker::server::metrics::requests(), Default::default())
            .unwrap();
    let topics = ["T", "Idle", "Again", "Empty", "Filler"];
    broker.put_topics(topics.map(|name| read_write_topic(name, 1)).to_vec()).unwrap();
    let mut positions = Vec::new();
    let mut send = |topic: &str, prefix: &str, numbers: Range<i64>, time_ms: &dyn Fn(i64) -> i64| {
        for n in numbers {
            let (mut batch, body, tag) =
                (Batch::default(), format!("{prefix}{n}"), ["even", "odd"][n as usize % 2]);
            let properties = format!(
                "TAGS\u{1}{tag}\u{2}KEYS\u{1}k{n} all\u{2}UNIQ_KEY\u{1}U{n}\u{2}n\u{1}{n}\u{2}pad\u{1}{:900}",
                "x"
            );
            let record = NewRecord { properties: &properties, ..NewRecord::of(topic, 0, body.as_bytes()) };
            append::push(&mut batch, store.queue_or_create(topic, 0).unwrap(), &record);
            store.append(&mut batch, time_ms(n)).unwrap();
            positions.push((body, batch.stored(0).unwrap().physical));
        }
    };
    send("Idle", "idle", 0..3, &|_| start_ms);
    for topic in ["Again", "Empty"] {
        send(topic, "old", 0..20, &|_| start_ms);
        store.delete_topic(topic).unwrap();
    }
    send("Again", "new", 0..5, &|_| start_ms);
    send("T", "m", ARCHIVED, &|n| start_ms + n * STEP_MS);
    let segment = store.written() / SEGMENT;
    while store.written() / SEGMENT == segment {
        send("Filler", "filler", 0..1, &|_| start_ms + ARCHIVED.end * STEP_MS);
    }
    send("T", "m", ARCHIVED.end..ALL.end, &|_| now_ms());

    let at = positions.iter().find(|(body, _)| body == "m100").unwrap().1;
    let moved = KeyMove { revision: 2, closed: 0..1, closed_at: at, opened: 0..1, opened_at: at };
    broker.offsets.subscriptions.edit_order_facts("T", |facts| facts.moves.push(moved));
    broker.persist_offsets().unwrap();
    store.close();
    positions
}

impl Site {
    async fn new() -> Site {
        Site::with(&[]).await
    }

    async fn with(more: &[(&str, &str)]) -> Site {
        let dir = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap();
        let start_ms = (now_ms() / HOUR_MS - 200) * HOUR_MS;
        let positions = write_history(&dir.path().join("master"), start_ms);
        let site = Site { running: start(dir.path(), "master", more).await, dir, start_ms, positions };
        let (mut wire, log) = (site.connect().await, site.dir.path().join("master/commitlog"));
        let last_removed = log.join(format!("{:020}", site.log_begin() - SEGMENT));
        assert!(last_removed.exists());
        until_within("the old segments are packed and removed", DEADLINE, async || {
            wire.call(RequestCode::DELETE_EXPIRED_COMMITLOG, &[], b"").await;
            !last_removed.exists()
        })
        .await;
        site
    }

    fn log_begin(&self) -> u64 {
        self.position("m200") / SEGMENT * SEGMENT
    }

    fn position(&self, body: &str) -> u64 {
        self.positions.iter().find(|(sent, _)| sent == body).unwrap().1
    }

    async fn connect(&self) -> Wire {
        self.running.connect().await
    }

    /// Stops the master, and starts it after a change.
    async fn restart(self, more: &[(&str, &str)], change: impl FnOnce(&Path)) -> Site {
        self.running.stop().await;
        change(self.dir.path());
        Site { running: start(self.dir.path(), "master", more).await, ..self }
    }

    async fn timeline(&self) -> Timeline {
        let url = format!("file://{}", self.dir.path().join("archive").display());
        let group = Location { url, ..Location::default() }.open().unwrap().group("b");
        Journal::load(group).await.unwrap().state().timeline.clone()
    }

    async fn last_snapshot(&self) -> Snapshot {
        self.timeline().await.snapshots.pop().unwrap_or_default()
    }
}

/// Makes every request to the archive fail.
fn disconnect(dir: &Path) {
    fs::rename(dir.join("archive"), dir.join("away")).unwrap();
    // An upload may create the directory again in between.
    while fs::write(dir.join("archive"), "").is_err() {
        let _ = fs::remove_dir_all(dir.join("archive"));
    }
}

fn reconnect(dir: &Path) {
    fs::remove_file(dir.join("archive")).unwrap();
    while fs::rename(dir.join("away"), dir.join("archive")).is_err() {
        let _ = fs::remove_dir_all(dir.join("archive"));
    }
}

fn messages(prefix: &str, offsets: impl Iterator<Item = i64>) -> Vec<(i64, String)> {
    offsets.map(|n| (n, format!("{prefix}{n}"))).collect()
}

/// Pulls a queue from an offset to its end.
async fn pull_all(wire: &mut Wire, topic: &str, from: i64, filter: (&str, &str)) -> Vec<(i64, String)> {
    let (mut found, mut offset) = (Vec::new(), from.to_string());
    loop {
        let fields =
            [pull_fields(topic, &offset, filter.1, "15000"), vec![("expressionType", filter.0)]].concat();
        let response = wire.call(RequestCode::PULL_MESSAGE, &fields, b"").await;
        assert!(
            [ResponseCode::SUCCESS, ResponseCode::PULL_RETRY_IMMEDIATELY].contains(&response.code),
            "{response:?}"
        );
        found.extend(response.messages());
        offset = response.field("nextBeginOffset").to_owned();
        if offset == response.field("maxOffset") {
            return found;
        }
    }
}

async fn pop(wire: &mut Wire, changes: &[(&str, &str)]) -> Response {
    let mut fields = vec![
        ("consumerGroup", "G"),
        ("topic", "T"),
        ("queueId", "-1"),
        ("maxMsgNums", "32"),
        ("invisibleTime", "60000"),
        ("pollTime", "15000"),
        ("bornTime", "0"),
        ("initMode", "0"),
        ("order", "false"),
        ("exp", "*"),
    ];
    for (key, value) in changes {
        fields = with(fields, key, value);
    }
    wire.call(RequestCode::POP_MESSAGE, &fields, b"").await
}

/// Sends a request about the delivery of a message of `T`.
async fn about(wire: &mut Wire, code: RequestCode, popped: &Response, offset: i64, more: &[(&str, &str)]) {
    let [time, invisible, revive] = ["popTime", "invisibleTime", "reviveQid"].map(|name| popped.field(name));
    let (handle, offset) = (format!("0 {time} {invisible} {revive} 0 b 0 {offset}"), offset.to_string());
    let fields = [
        ("consumerGroup", "G"),
        ("topic", "T"),
        ("queueId", "0"),
        ("extraInfo", &handle),
        ("offset", &offset),
    ];
    assert_eq!(wire.call(code, &[&fields, more].concat(), b"").await.code, ResponseCode::SUCCESS);
}

async fn ask(wire: &mut Wire, code: RequestCode, topic: &str, more: &[(&str, &str)]) -> Response {
    wire.call(code, &[&[("topic", topic), ("queueId", "0")], more].concat(), b"").await
}

async fn by_key(wire: &mut Wire, topic: &str, key: &str, times: Range<i64>, is_unique: bool) -> Vec<String> {
    let (begin, end, unique) = (times.start.to_string(), times.end.to_string(), is_unique.to_string());
    let fields = [
        ("key", key),
        ("maxNum", "5"),
        ("beginTimestamp", &begin),
        ("endTimestamp", &end),
        ("_UNIQUE_KEY_QUERY", &unique),
    ];
    let response = ask(wire, RequestCode::QUERY_MESSAGE, topic, &fields).await;
    assert!([ResponseCode::SUCCESS, ResponseCode::QUERY_NOT_FOUND].contains(&response.code), "{response:?}");
    response.messages().into_iter().map(|(_, body)| body).collect()
}

async fn view(wire: &mut Wire, physical: u64) -> Option<String> {
    let response =
        wire.call(RequestCode::VIEW_MESSAGE_BY_ID, &[("offset", &physical.to_string())], b"").await;
    assert!(
        response.code == ResponseCode::SUCCESS || response.remark.contains("can not find"),
        "{response:?}"
    );
    response.messages().pop().map(|(_, body)| body)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pulls_continue_from_the_archive_into_the_disk() {
    let site = Site::new().await;
    let mut wire = site.connect().await;
    assert_eq!(pull_all(&mut wire, "T", 0, ("TAG", "*")).await, messages("m", ALL));
    assert_eq!(pull_all(&mut wire, "T", 7, ("TAG", "even")).await, messages("m", (8..ALL.end).step_by(2)));
    let expression = ("SQL92", "n = 100 OR n = 202");
    assert_eq!(pull_all(&mut wire, "T", 0, expression).await, messages("m", [100, 202].into_iter()));
    assert_eq!(pull_all(&mut wire, "Idle", 0, ("TAG", "*")).await, messages("idle", 0..3));
    let invalid = wire.pull("T", "-1", "*", "0").await;
    assert_eq!((invalid.code, invalid.field("nextBeginOffset")), (ResponseCode::PULL_OFFSET_MOVED, "0"));
    // Of the new consumer groups, only the topic's first replays the archive.
    let first = ask(&mut wire, RequestCode::QUERY_CONSUMER_OFFSET, "T", &[("consumerGroup", "First")]).await;
    assert_eq!(first.field("offset"), "0");
    let commit = [("consumerGroup", "First"), ("commitOffset", "0")];
    ask(&mut wire, RequestCode::UPDATE_CONSUMER_OFFSET, "T", &commit).await;
    let committed =
        ask(&mut wire, RequestCode::QUERY_CONSUMER_OFFSET, "T", &[("consumerGroup", "New")]).await;
    assert_eq!(committed.code, ResponseCode::QUERY_NOT_FOUND);
    let popped = pop(&mut wire, &[("consumerGroup", "New"), ("initMode", "1"), ("pollTime", "0")]).await;
    assert_eq!((popped.code, popped.messages()), (ResponseCode::POLLING_TIMEOUT, Vec::new()));

    // A consumer without a heartbeat may want the first offset, also of a queue that is only in the archive.
    ask(&mut wire, RequestCode::UPDATE_CONSUMER_OFFSET, "Idle", &commit).await;
    let idle = ask(&mut wire, RequestCode::QUERY_CONSUMER_OFFSET, "Idle", &[("consumerGroup", "New")]).await;
    assert_eq!(idle.code, ResponseCode::QUERY_NOT_FOUND);
    site.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_orderly_replay_from_the_archive_waits_where_keys_have_moved() {
    let site = Site::new().await;
    let mut wire = site.connect().await;
    let lock =
        br#"{"consumerGroup":"G","clientId":"c","mqSet":[{"topic":"T","brokerName":"b","queueId":0}]}"#;
    wire.call(RequestCode::LOCK_BATCH_MQ, &[], lock).await;

    let mut first = Vec::new();
    until_within("the messages before the move", DEADLINE, async || {
        first = wire.pull("T", "98", "*", "15000").await.messages();
        !first.is_empty()
    })
    .await;
    assert_eq!(first, messages("m", 98..100));
    for _ in 0..3 {
        assert_eq!(wire.pull("T", "100", "*", "15000").await.code, ResponseCode::PULL_NOT_FOUND);
    }

    ask(
        &mut wire,
        RequestCode::UPDATE_CONSUMER_OFFSET,
        "T",
        &[("consumerGroup", "G"), ("commitOffset", "100")],
    )
    .await;
    until_within("the messages after the move", DEADLINE, async || {
        wire.pull("T", "100", "*", "15000").await.code == ResponseCode::SUCCESS
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pops_deliver_and_revive_archived_messages_across_a_restart() {
    let site = Site::new().await;
    let mut wire = site.connect().await;
    let first = pop(&mut wire, &[("maxMsgNums", "2")]).await;
    assert_eq!(first.messages(), messages("m", 0..2));
    about(&mut wire, RequestCode::ACK_MESSAGE, &first, 0, &[]).await;

    let site = site.restart(&[], |_| ()).await;
    let (mut wire, mut found) = (site.connect().await, Vec::new());
    while found.len() < ALL.count() - 2 {
        found.extend(pop(&mut wire, &[]).await.messages());
    }
    assert_eq!(found, messages("m", 2..ALL.end));
    about(&mut wire, RequestCode::CHANGE_MESSAGE_INVISIBLETIME, &first, 1, &[("invisibleTime", "1")]).await;
    let retry = pop(&mut wire, &[]).await;
    let Decoded::Record(record) = message::decode(&retry.body, retry.body.len()) else { panic!("{retry:?}") };
    assert_eq!((record.body, record.reconsume_times), (&b"m1"[..], 1));
    assert_eq!(properties::get(record.properties, "ORIGIN_GROUP"), Some("G"), "a copy in the retry topic");

    let orderly = [
        ("consumerGroup", "O"),
        ("order", "true"),
        ("maxMsgNums", "2"),
        ("invisibleTime", "1"),
        ("exp", "odd"),
    ];
    for _ in 0..2 {
        assert_eq!(pop(&mut wire, &orderly).await.messages(), messages("m", [1, 3].into_iter()));
    }
    site.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn archived_messages_are_found_by_time_key_and_id() {
    let site = Site::new().await;
    let (mut wire, at) = (site.connect().await, |n: i64| site.start_ms + n * STEP_MS);
    assert_eq!(ask(&mut wire, RequestCode::GET_MIN_OFFSET, "T", &[]).await.field("offset"), "0");
    let earliest = ask(&mut wire, RequestCode::GET_EARLIEST_MSG_STORETIME, "T", &[]).await;
    assert_eq!(earliest.field("timestamp"), site.start_ms.to_string());
    let cases = [(0, "LOWER", "0"), (0, "UPPER", "0"), (at(77), "LOWER", "77"), (at(77) + 1, "LOWER", "78")];
    for (time_ms, boundary, offset) in
        cases.into_iter().chain([(at(78) - 1, "UPPER", "77"), (at(300), "LOWER", "200")])
    {
        let fields = [("timestamp", &*time_ms.to_string()), ("boundaryType", boundary)];
        let found = ask(&mut wire, RequestCode::SEARCH_OFFSET_BY_TIMESTAMP, "T", &fields).await;
        assert_eq!(found.field("offset"), offset, "{boundary} {time_ms}");
    }
    let stats = ask(&mut wire, RequestCode::GET_TOPIC_STATS_INFO, "T", &[]).await;
    assert!(String::from_utf8_lossy(&stats.body).contains(r#""minOffset":0"#), "{stats:?}");

    assert_eq!(by_key(&mut wire, "T", "k150", 0..i64::MAX, false).await, ["m150"]);
    assert_eq!(
        by_key(&mut wire, "T", "all", 0..i64::MAX, false).await,
        ["m202", "m201", "m200", "m199", "m198"]
    );
    assert_eq!(by_key(&mut wire, "T", "all", at(10)..at(11), false).await, ["m11", "m10"]);
    assert_eq!(by_key(&mut wire, "T", "U3", 0..0, true).await, ["m3"]);
    assert_eq!(view(&mut wire, site.position("m120")).await.as_deref(), Some("m120"));
    assert_eq!(view(&mut wire, site.position("m120") + 1).await, None);

    let physical = site.position("m40").to_string();
    let fields = [("offset", &*physical), ("group", "G"), ("delayLevel", "-1"), ("originMsgId", "U40")];
    assert_eq!(
        wire.call(RequestCode::CONSUMER_SEND_MSG_BACK, &fields, b"").await.code,
        ResponseCode::SUCCESS
    );
    assert_eq!(pull_all(&mut wire, "%DLQ%G", 0, ("TAG", "*")).await, [(0, "m40".to_owned())]);

    let time = at(90).to_string();
    let reset = [("topic", "T"), ("group", "G"), ("timestamp", &time), ("isForce", "true")];
    assert_eq!(
        wire.call(RequestCode::INVOKE_BROKER_TO_RESET_OFFSET, &reset, b"").await.code,
        ResponseCode::SUCCESS
    );
    until_within("the consumer group's statistics have the time of its last message", DEADLINE, async || {
        let stats = ask(&mut wire, RequestCode::GET_CONSUME_STATS, "T", &[("consumerGroup", "G")]).await;
        String::from_utf8_lossy(&stats.body).contains(&format!(r#""lastTimestamp":{}"#, at(89)))
    })
    .await;
    let spans = ask(&mut wire, RequestCode::QUERY_CONSUME_TIME_SPAN, "T", &[("group", "G")]).await;
    for expected in [format!(r#""consumeTimeStamp":{}"#, at(89)), format!(r#""minTimeStamp":{}"#, at(0))] {
        assert!(String::from_utf8_lossy(&spans.body).contains(&expected), "{expected} in {spans:?}");
    }
    assert_eq!(pop(&mut wire, &[("maxMsgNums", "1")]).await.messages(), messages("m", 90..91));
    site.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_recreated_topic_never_shows_its_old_messages() {
    let site = Site::new().await;
    let mut wire = site.connect().await;
    // The next deletion makes the store forget those before its log.
    for deleted in ["Idle", "Filler"] {
        assert_eq!(pull_all(&mut wire, "Again", 0, ("TAG", "*")).await, messages("new", 0..5));
        assert_eq!(by_key(&mut wire, "Again", "k2", 0..i64::MAX, false).await, ["new2"]);
        for (body, physical) in site.positions.iter().filter(|(body, _)| body == "old2" || body == "old9") {
            assert_eq!(view(&mut wire, *physical).await, None, "{body}");
        }
        assert_eq!(wire.pull("Empty", "0", "*", "0").await.code, ResponseCode::PULL_NOT_FOUND);
        assert!(by_key(&mut wire, "Empty", "k2", 0..i64::MAX, false).await.is_empty());
        ask(&mut wire, RequestCode::DELETE_TOPIC_IN_BROKER, deleted, &[]).await;
        assert_eq!(wire.create_topic(deleted, "1", "6").await.code, ResponseCode::SUCCESS);
    }
    wire.put("Idle", "fresh", "").await;
    assert_eq!(pull_all(&mut wire, "Idle", 0, ("TAG", "*")).await, [(0, "fresh".to_owned())]);
    assert_eq!(view(&mut wire, site.position("idle0")).await, None);
    site.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_topic_has_its_own_retention() {
    let site = Site::new().await;
    let mut wire = site.connect().await;
    assert_eq!(wire.set_attributes("T", "+reserve.time=190").await.code, ResponseCode::SUCCESS);
    let moved = wire.pull("T", "0", "*", "15000").await;
    // The start moves by 6 messages if an hour ends during the test.
    let first: i64 = moved.field("nextBeginOffset").parse().unwrap();
    assert!(moved.code == ResponseCode::PULL_OFFSET_MOVED && [60, 66].contains(&first), "{moved:?}");
    assert!([60, 66].contains(&pop(&mut wire, &[]).await.messages()[0].0));
    assert!(
        ["60", "66"].contains(&ask(&mut wire, RequestCode::GET_MIN_OFFSET, "T", &[]).await.field("offset"))
    );
    let stats = ask(&mut wire, RequestCode::GET_TOPIC_STATS_INFO, "T", &[]).await;
    let shows = |min: &i64| String::from_utf8_lossy(&stats.body).contains(&format!(r#""minOffset":{min}"#));
    assert!([60, 66].iter().any(shows), "{stats:?}");
    assert_eq!(view(&mut wire, site.position("m59")).await, None);
    assert!(by_key(&mut wire, "T", "k59", 0..i64::MAX, false).await.is_empty());
    assert_eq!(pull_all(&mut wire, "Idle", 0, ("TAG", "*")).await, messages("idle", 0..3));

    wire.set_attributes("T", "+reserve.time=100").await;
    assert_eq!(wire.pull("T", "0", "*", "15000").await.field("nextBeginOffset"), "200");
    assert_eq!(pop(&mut wire, &[]).await.messages(), messages("m", ARCHIVED.end..ALL.end));
    wire.set_attributes("T", "+reserve.time=-1").await;
    assert_eq!(pull_all(&mut wire, "T", 0, ("TAG", "*")).await, messages("m", ALL));
    let lite = wire.set_attributes("L", "+message.type=LITE,+reserve.time=100").await;
    assert!(lite.remark.contains("lite topics are not read from the archive"), "{lite:?}");

    wire.set_attributes("T", "+reserve.time=500").await;
    site.running.stop().await;
    let small = [("mappedFileSizeCommitLog", "80KiB"), ("maxMessageSize", "4KiB")];
    let without = Running::start(&site.dir.path().join("master"), &small).await;
    let mut wire = without.connect().await;
    assert_eq!(wire.pull("T", "0", "*", "0").await.field("nextBeginOffset"), "200");
    assert_eq!(wire.set_attributes("T", "+reserve.time=500").await.code, ResponseCode::SUCCESS);
    let rejected = wire.set_attributes("T", "+reserve.time=600").await.remark;
    assert!(
        rejected.contains(
            "reserve.time=600 of topic T: a retention above fileReservedTime (72h) needs an archive"
        ),
        "{rejected}"
    );
    without.stop().await;
}

/// Checks that requests for archived messages wait, and that nothing else does. Ends the outage.
async fn check_outage(site: &Site) {
    let (mut wire, mut popping, mut asking) =
        (site.connect().await, site.connect().await, site.connect().await);
    let fields = [("consumerGroup", "Waiting"), ("pollTime", "0")];
    let (pulled, popped, min) = tokio::join!(
        wire.pull("T", "5", "*", "0"),
        pop(&mut popping, &fields),
        ask(&mut asking, RequestCode::GET_MIN_OFFSET, "T", &[])
    );
    assert_eq!((pulled.code, pulled.field("nextBeginOffset")), (ResponseCode::PULL_NOT_FOUND, "5"));
    assert_eq!((popped.code, min.code), (ResponseCode::POLLING_TIMEOUT, ResponseCode::SYSTEM_BUSY));
    let stats = ask(&mut wire, RequestCode::GET_TOPIC_STATS_INFO, "T", &[]).await;
    assert!(String::from_utf8_lossy(&stats.body).contains(r#""minOffset":0"#), "{stats:?}");

    wire.send(RequestCode::PULL_MESSAGE, &pull_fields("T", "5", "*", "60000"), b"").await;
    assert_eq!(wire.put("Filler", "x", "").await.code, ResponseCode::SUCCESS);
    assert_eq!(wire.pull("T", "202", "*", "0").await.messages(), messages("m", 202..203));
    assert_eq!(by_key(&mut wire, "T", "U202", 0..0, true).await, ["m202"]);
    reconnect(site.dir.path());
    assert_eq!(wire.response().await.messages(), messages("m", 5..6));
    assert_eq!(pop(&mut popping, &[("consumerGroup", "Waiting")]).await.messages()[0].0, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_outage_of_the_storage_skips_nothing() {
    // A search for unread messages would fetch the first offsets before the outage.
    let site = Site::with(&[("cleanFileForciblyEnable", "true")]).await;
    disconnect(site.dir.path());
    check_outage(&site).await;
    site.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_is_skipped_before_the_journal_is_read() {
    let site = Site::new().await.restart(&[], disconnect).await;
    check_outage(&site).await;
    site.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_pack_is_an_error_that_names_its_object() {
    let site = Site::new().await;
    let packs = fs::read_dir(site.dir.path().join("archive/b/packs")).unwrap();
    let first: PathBuf = packs.map(|pack| pack.unwrap().path()).min().unwrap();
    let (object, moved) = (first.join("11/0"), site.dir.path().join("moved"));
    fs::rename(&object, &moved).unwrap();
    let mut wire = site.connect().await;
    for response in [wire.pull("T", "0", "*", "15000").await, pop(&mut wire, &[]).await] {
        assert!(
            response.code == ResponseCode::SYSTEM_ERROR && response.remark.contains("/11/0 is missing"),
            "{response:?}"
        );
    }
    assert_eq!(pull_all(&mut wire, "T", 150, ("TAG", "*")).await, messages("m", 150..ALL.end));
    fs::rename(&moved, &object).unwrap();
    until_within("the object is read", DEADLINE, async || {
        pop(&mut wire, &[("maxMsgNums", "1")]).await.messages() == messages("m", 0..1)
    })
    .await;
    site.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_slave_begins_after_the_packs_and_reads_them() {
    let site = Site::new().await;
    let (mut wire, body) = (site.connect().await, "x".repeat(4000));
    for _ in 0..40 {
        wire.put("Filler", &body, "").await;
    }
    let needed = site.log_begin() + 2 * SEGMENT;
    until_within("a snapshot lets replicas begin later", DEADLINE, async || {
        site.last_snapshot().await.needed == needed
    })
    .await;
    let slave = start(site.dir.path(), "slave", &SLAVE).await;
    until_within("the slave serves", DEADLINE, async || {
        let mut wire = slave.connect().await;
        wire.send(RequestCode::GET_MAX_OFFSET, &[("topic", "T"), ("queueId", "0")], b"").await;
        wire.next().await.is_some()
    })
    .await;
    assert!(!site.dir.path().join(format!("slave/commitlog/{:020}", needed - SEGMENT)).exists());
    assert_eq!(pull_all(&mut slave.connect().await, "T", 0, ("TAG", "*")).await, messages("m", ALL));
    slave.stop().await;

    // A delayed message keeps its segment for new replicas.
    let delayed = wire.put("T", "later", "DELAY\u{1}18\u{2}").await;
    let (_, pending) = message::read_offset_msg_id(delayed.field("msgId")).unwrap();
    for _ in 0..40 {
        wire.put("Filler", &body, "").await;
    }
    let held = pending as u64 / SEGMENT * SEGMENT;
    until_within("its segment is packed", DEADLINE, async || site.timeline().await.packed_end() > held).await;
    let site = site.restart(&[], |_| ()).await;
    let before = site.timeline().await.end - SEGMENT;
    until_within("the new term has a snapshot", DEADLINE, async || {
        site.last_snapshot().await.position > before
    })
    .await;
    assert_eq!(site.last_snapshot().await.needed, held);
    site.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unread_messages_stay_in_the_archive_beyond_its_retention_until_they_are_read() {
    let site = Site::new().await;
    let mut wire = site.connect().await;
    let commit = async |wire: &mut Wire, topic: &str, offset: &str| {
        let fields = [("consumerGroup", "G"), ("topic", topic), ("queueId", "0"), ("commitOffset", offset)];
        assert_eq!(
            wire.call(RequestCode::UPDATE_CONSUMER_OFFSET, &fields, b"").await.code,
            ResponseCode::SUCCESS
        );
    };
    let first_offset = async |wire: &mut Wire, topic: &str| {
        wire.call(RequestCode::DELETE_EXPIRED_COMMITLOG, &[], b"").await;
        let response =
            wire.call(RequestCode::GET_MIN_OFFSET, &[("topic", topic), ("queueId", "0")], b"").await;
        response.field("offset").parse::<i64>().unwrap()
    };
    wire.pull("T", "0", "*", "15000").await;
    commit(&mut wire, "T", "5").await;
    commit(&mut wire, "Idle", "3").await;

    let site = site.restart(&[("archiveRetentionHours", "72")], |_| ()).await;
    let mut wire = site.connect().await;
    let has_expired = async || first_offset(&mut wire, "Idle").await == 3;
    until_within("a consumed topic to expire", DEADLINE, has_expired).await;
    assert_eq!(pull_all(&mut wire, "T", 5, ("TAG", "*")).await, messages("m", 5..ALL.end));

    commit(&mut wire, "T", &ARCHIVED.end.to_string()).await;
    let has_expired = async || first_offset(&mut wire, "T").await == ARCHIVED.end;
    until_within("the consumed messages to expire", DEADLINE, has_expired).await;
    assert_eq!(
        pull_all(&mut wire, "Again", 0, ("TAG", "*")).await,
        messages("new", 0..5),
        "it had no consumer group"
    );
}
