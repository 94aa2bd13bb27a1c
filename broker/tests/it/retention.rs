//! With the default settings, retention deletes nothing that a consumer group has yet to read, and no dead letter.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use broker::Broker;
use broker::base::clock::now_ms;
use broker::catalog::tables::groups::new_group;
use broker::catalog::tables::topics::read_write_topic;
use broker::log::writes::append;
use broker::messaging::{release, unread};
use broker::server::handlers::admin::cleaning;
use broker::server::metrics::warnings;
use protocol::bodies::disk_usage::DiskUsage;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::NewRecord;
use protocol::reasons::{Holder, Warning};
use protocol::requests::SUBSCRIBER_EXPIRY;
use store::disk::real::RealDisk;
use store::retention::Timing;
use store::{Batch, Store};
use testkit::wait::asynchronous::until_within;

use crate::support::member::Member;
use crate::support::{DEADLINE, Running, Wire, config, pull_fields, with};

const DAY_MS: i64 = 86_400_000;
const SEGMENT_BYTES: u64 = 128 << 10;
const SMALL: [(&str, &str); 3] =
    [("brokerClusterName", "C"), ("mappedFileSizeCommitLog", "128KiB"), ("maxMessageSize", "32KiB")];
const SMALL_DISK: [(&str, &str); 4] = [
    ("storeSpaceBytes", "4MiB"),
    ("diskMaxUsedSpaceRatio", "75"),
    ("diskSpaceCleanForciblyRatio", "85"),
    ("diskSpaceWarningLevelRatio", "90"),
];
const DEAD_LETTERS: &str = "%DLQ%G";

/// Writes the store of a broker whose group `G` has had a dead letter, and has then stopped with `unread` messages of `T`.
/// Each kind is in a complete segment.
fn write_history(dir: &Path, time_ms: i64, unread: usize) {
    let config = config(dir, &SMALL);
    let store = Store::open(config.store(), Arc::new(RealDisk)).unwrap();
    let address = "127.0.0.1:1".parse().unwrap();
    let requests = broker::server::metrics::requests();
    let broker = Broker::new(config, store.clone(), address, requests, Default::default()).unwrap();
    broker.put_topics(["T", "Filler", DEAD_LETTERS].map(|name| read_write_topic(name, 1)).to_vec()).unwrap();
    broker.put_group(new_group("G")).unwrap();
    broker.offsets.set("G", "T", 0, 0);

    let put = |topic: &str, body: &str| {
        let properties = format!("UNIQ_KEY\u{1}U{}\u{2}RETRY_TOPIC\u{1}T\u{2}", store.written());
        let record = NewRecord { properties: &properties, ..NewRecord::of(topic, 0, body.as_bytes()) };
        let mut batch = Batch::default();
        append::push(&mut batch, store.queue_or_create(topic, 0).unwrap(), &record);
        store.append(&mut batch, time_ms).unwrap();
    };
    let fill_to = |end: u64| {
        while store.written() < end {
            put("Filler", &"x".repeat(30_000));
        }
    };

    put(DEAD_LETTERS, "dead");
    fill_to(SEGMENT_BYTES);
    (0..unread).for_each(|n| put("T", &format!("m{n}")));
    fill_to(2 * SEGMENT_BYTES);
    store.delete_topic("Filler").unwrap();

    broker.persist_offsets().unwrap();
    store.close();
}

async fn bounds(wire: &mut Wire, topic: &str) -> Range<u64> {
    let fields = [("topic", topic), ("queueId", "0")];
    let min = wire.call(RequestCode::GET_MIN_OFFSET, &fields, b"").await;
    let max = wire.call(RequestCode::GET_MAX_OFFSET, &fields, b"").await;
    min.field("offset").parse().unwrap()..max.field("offset").parse().unwrap()
}

async fn commit(wire: &mut Wire, offset: u64) {
    let offset = offset.to_string();
    let fields = [("consumerGroup", "G"), ("topic", "T"), ("queueId", "0"), ("commitOffset", &offset)];
    let response = wire.call(RequestCode::UPDATE_CONSUMER_OFFSET, &fields, b"").await;
    assert_eq!(response.code, ResponseCode::SUCCESS, "{response:?}");
}

/// Starts a broker whose topic `T` has expired messages, and no consumer group.
async fn start_without_group(dir: &Path) -> Member {
    write_history(dir, now_ms() - 4 * DAY_MS, 50);
    let member = Member::start(dir, &SMALL).await;
    member.broker.offsets.remove_group("G");
    member
}

async fn holder(wire: &mut Wire) -> Option<Holder> {
    let response = wire.call(RequestCode::GET_DISK_USAGE, &[], b"").await;
    serde_json::from_slice::<DiskUsage>(&response.body).unwrap().holder
}

/// Returns whether a drain is told to wait for the first consumer group of `T`.
async fn awaits_first_group(wire: &mut Wire) -> bool {
    let response = wire.call(RequestCode::GET_TOPIC_STATS_INFO, &[("topic", "T")], b"").await;
    String::from_utf8_lossy(&response.body).contains(r#""awaitsFirstGroup":true"#)
}

async fn delete_expired(wire: &mut Wire) {
    let response = wire.call(RequestCode::DELETE_EXPIRED_COMMITLOG, &[], b"").await;
    assert_eq!(response.code, ResponseCode::SUCCESS, "{response:?}");
}

async fn dead_letters(wire: &mut Wire) -> Vec<(i64, String)> {
    wire.pull(DEAD_LETTERS, "0", "*", "0").await.messages()
}

fn has_first_segment(dir: &Path) -> bool {
    dir.join(format!("commitlog/{:020}", 0)).exists()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unread_messages_and_a_dead_letter_are_kept_for_four_days() {
    let dir = tempfile::tempdir().unwrap();
    write_history(dir.path(), now_ms() - 4 * DAY_MS, 50);
    let running = Running::start(dir.path(), &SMALL).await;
    let mut wire = running.connect().await;

    delete_expired(&mut wire).await;
    assert!(!has_first_segment(dir.path()), "a dead letter does not hold the log");
    assert_eq!((bounds(&mut wire, "T").await, bounds(&mut wire, DEAD_LETTERS).await), (0..50, 0..1));
    assert_eq!(holder(&mut wire).await, Some(Holder::Group { group: "G".to_owned(), topic: "T".to_owned() }));

    commit(&mut wire, 50).await;
    delete_expired(&mut wire).await;
    assert_eq!(bounds(&mut wire, "T").await, 50..50);

    running.stop().await;
    let running = Running::start(dir.path(), &SMALL).await;
    let mut wire = running.connect().await;
    assert_eq!(dead_letters(&mut wire).await, [(0, "dead".to_owned())]);

    for (offset, code, left) in
        [("2", ResponseCode::ILLEGAL_OPERATION, 0..1), ("1", ResponseCode::SUCCESS, 1..1)]
    {
        let fields = [("group", "G"), ("queueId", "0"), ("offset", offset)];
        assert_eq!(wire.call(RequestCode::DELETE_DEAD_LETTERS, &fields, b"").await.code, code);
        assert_eq!(bounds(&mut wire, DEAD_LETTERS).await, left);
    }
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_wait_for_the_first_consumer_group_unless_their_topic_names_a_retention() {
    let dir = tempfile::tempdir().unwrap();
    let member = start_without_group(dir.path()).await;
    let mut wire = member.connect().await;
    let browse = with(pull_fields("T", "0", "*", "0"), "consumerGroup", "TOOLS_CONSUMER");
    let subscribe = [with(browse.clone(), "queueOffset", "50"), vec![("subscriber", "1")]].concat();
    for pull in [browse, subscribe] {
        wire.call(RequestCode::PULL_MESSAGE, &pull, b"").await;
    }

    delete_expired(&mut wire).await;
    assert_eq!(bounds(&mut wire, "T").await, 0..50);
    assert_eq!(holder(&mut wire).await, Some(Holder::NoGroup { topic: "T".to_owned() }));
    assert!(awaits_first_group(&mut wire).await);

    assert_eq!(wire.set_attributes("T", "+reserve.time=72").await.code, ResponseCode::SUCCESS);
    assert!(!awaits_first_group(&mut wire).await);
    delete_expired(&mut wire).await;
    assert_eq!(bounds(&mut wire, "T").await, 50..50);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_stay_until_each_jms_subscriber_has_pulled_them() {
    let dir = tempfile::tempdir().unwrap();
    let member = start_without_group(dir.path()).await;
    member.broker.offsets.set("G", "T", 0, 50);
    let mut wire = member.connect().await;

    for (subscriber, offset, left) in [("1", "0", 0..50), ("2", "50", 0..50), ("1", "50", 50..50)] {
        let mut pull = with(pull_fields("T", offset, "*", "0"), "consumerGroup", "TOOLS_CONSUMER");
        pull.push(("subscriber", subscriber));
        wire.call(RequestCode::PULL_MESSAGE, &pull, b"").await;

        delete_expired(&mut wire).await;
        assert_eq!(bounds(&mut wire, "T").await, left, "subscriber {subscriber} at {offset}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_next_master_deletes_nothing_until_jms_subscribers_can_have_reported() {
    let dir = tempfile::tempdir().unwrap();
    let member = start_without_group(dir.path()).await;
    member.broker.offsets.set("G", "T", 0, 50);
    let mut pull = with(pull_fields("T", "0", "*", "0"), "consumerGroup", "TOOLS_CONSUMER");
    pull.push(("subscriber", "1"));
    let mut wire = member.connect().await;
    wire.call(RequestCode::PULL_MESSAGE, &pull, b"").await;
    delete_expired(&mut wire).await;
    member.stop().await;

    let member = Member::start(dir.path(), &SMALL).await;
    let passes = release::Passes::default();
    let began_ms = now_ms();
    let expiry_ms = SUBSCRIBER_EXPIRY.as_millis() as i64;
    for (after_ms, left) in [(0, 0..50), (expiry_ms - 1, 0..50), (expiry_ms, 50..50)] {
        let pass = || release::run(&member.broker, &passes, Timing::Now, began_ms + after_ms);
        tokio::task::block_in_place(pass).unwrap();
        assert_eq!(bounds(&mut member.connect().await, "T").await, left, "after {after_ms} ms");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_retention_that_a_topic_names_outlasts_a_lower_file_reserved_time() {
    for (hours, left) in [(100, 0..50), (90, 50..50)] {
        let dir = tempfile::tempdir().unwrap();
        let member = start_without_group(dir.path()).await;
        let mut wire = member.connect().await;
        wire.set("fileReservedTime=200").await;
        assert_eq!(
            wire.set_attributes("T", &format!("+reserve.time={hours}")).await.code,
            ResponseCode::SUCCESS
        );
        wire.set("fileReservedTime=48").await;

        delete_expired(&mut wire).await;
        assert_eq!(bounds(&mut wire, "T").await, left, "{hours} hours");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_group_that_runs_without_a_topic_keeps_its_messages_until_its_offsets_are_deleted() {
    let dir = tempfile::tempdir().unwrap();
    write_history(dir.path(), now_ms() - 4 * DAY_MS, 50);
    let member = Member::start(dir.path(), &SMALL).await;
    member.broker.put_group(new_group("Other")).unwrap();
    member.broker.offsets.set("Other", "T", 0, 50);

    let mut wire = member.connect().await;
    let heartbeat = r#"{"clientID":"c","consumerDataSet":[{"groupName":"G","consumeType":"CONSUME_PASSIVELY",
        "messageModel":"CLUSTERING","subscriptionDataSet":[{"topic":"Filler","subString":"*"}]}]}"#;
    assert_eq!(
        wire.call(RequestCode::HEART_BEAT, &[], heartbeat.as_bytes()).await.code,
        ResponseCode::SUCCESS
    );

    assert_eq!(wire.set("fileReservedTime=1").await.code, ResponseCode::SUCCESS);
    let passes = release::Passes::default();
    let mut time_ms = now_ms();
    for _ in 0..10 {
        time_ms += 600_000;
        let pass = || release::run(&member.broker, &passes, Timing::Now, time_ms);
        tokio::task::block_in_place(pass).unwrap();
    }
    assert_eq!(bounds(&mut wire, "T").await, 0..50);
    assert_eq!(
        holder(&mut wire).await,
        Some(Holder::FormerGroup { group: "G".to_owned(), topic: "T".to_owned() })
    );

    let deletion = [("group", "G"), ("topic", "T"), ("dryRun", "false")];
    let response = wire.call(RequestCode::DELETE_CONSUMER_OFFSETS, &deletion, b"").await;
    assert_eq!(response.code, ResponseCode::SUCCESS, "{response:?}");
    delete_expired(&mut wire).await;
    assert_eq!(bounds(&mut wire, "T").await, 50..50);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_disk_rejects_sends_until_they_are_consumed_and_keeps_a_dead_letter() {
    let dir = tempfile::tempdir().unwrap();
    write_history(dir.path(), now_ms(), 1);
    let running = Running::start(dir.path(), &[&SMALL[..], &SMALL_DISK].concat()).await;
    let mut wire = running.connect().await;
    let body = "x".repeat(30_000);

    until_within("a rejection that names the group", DEADLINE, async || {
        let mut response = wire.put("T", &body, "").await;
        while response.code == ResponseCode::SUCCESS {
            assert_eq!(bounds(&mut wire, "T").await.start, 0, "unread messages were deleted");
            response = wire.put("T", &body, "").await;
        }
        response.remark.contains("consumer group G has not read the oldest messages of T")
    })
    .await;

    let acknowledged = bounds(&mut wire, "T").await;
    assert_eq!(acknowledged.start, 0);
    commit(&mut wire, acknowledged.end).await;
    until_within("sends to resume", DEADLINE, async || {
        wire.put("T", &body, "").await.code == ResponseCode::SUCCESS
    })
    .await;

    assert!(!has_first_segment(dir.path()));
    assert_eq!(dead_letters(&mut wire).await, [(0, "dead".to_owned())]);
    running.stop().await;
}

/// The forecast of a disk rules out rejections if the log counts as consumed.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_short_log_counts_as_consumed_only_when_its_readers_have_left_the_first_segment() {
    let dir = tempfile::tempdir().unwrap();
    let member = Member::start(dir.path(), &SMALL).await;
    let is_consumed = || {
        tokio::task::block_in_place(|| cleaning::release_segments(&member.broker, Timing::WhenDue)).unwrap();
        member.broker.holds.findings(&member.broker.store).unwrap().is_consumed
    };

    let mut wire = member.connect().await;
    wire.create_topic("T", "1", "6").await;
    member.broker.put_group(new_group("G")).unwrap();
    member.broker.offsets.set("G", "T", 0, 0);
    while member.broker.store.written() < SEGMENT_BYTES {
        assert_eq!(wire.put("T", &"x".repeat(30_000), "").await.code, ResponseCode::SUCCESS);
    }
    assert!(!is_consumed());

    let end = bounds(&mut wire, "T").await.end;
    commit(&mut wire, end).await;
    assert!(is_consumed());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slave_with_a_smaller_disk_deletes_what_is_consumed_and_nothing_else() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    write_history(dirs[0].path(), now_ms(), 1);
    let master = Member::start(dirs[0].path(), &SMALL).await;
    let slave = Member::start_slave(dirs[1].path(), &[&SMALL[..], &SMALL_DISK].concat(), &master).await;
    let release = |member: &Member| {
        tokio::task::block_in_place(|| cleaning::release_segments(&member.broker, Timing::WhenDue)).unwrap();
    };

    let mut wire = master.connect().await;
    while master.broker.store.written() < 28 * SEGMENT_BYTES {
        assert_eq!(wire.put("T", &"x".repeat(30_000), "").await.code, ResponseCode::SUCCESS);
    }
    slave.wait_caught_up(&master).await;
    until_within("the slave to delete the segment before the unread messages", DEADLINE, async || {
        // The store would measure its disk again only after some seconds.
        tokio::task::block_in_place(|| slave.broker.store.enforce_retention(now_ms()));
        [&master, &slave].into_iter().for_each(release);
        slave.broker.store.begin() > 0
    })
    .await;
    assert!(slave.broker.store.needs_space());
    assert_eq!(slave.broker.store.queue("T", 0).unwrap().bounds().0, 0);

    commit(&mut wire, 100).await;
    until_within("the slave to have room", DEADLINE, async || {
        [&master, &slave].into_iter().for_each(release);
        !slave.broker.store.needs_space()
    })
    .await;

    assert_eq!(master.broker.store.begin(), 0);
    assert!(slave.broker.lacks_segments() && !slave.broker.lacks_needed_segments());
    slave.wait_caught_up(&master).await;
    assert_eq!(dead_letters(&mut slave.connect().await).await, [(0, "dead".to_owned())]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restarted_master_knows_a_broadcasting_group_and_names_an_overdue_one() {
    let dir = tempfile::tempdir().unwrap();
    write_history(dir.path(), now_ms() - 4 * DAY_MS, 1);
    let member = Member::start(dir.path(), &SMALL).await;
    let pull = with(pull_fields("T", "0", "*", "0"), "consumerGroup", "caches");
    assert_eq!(
        member.connect().await.call(RequestCode::PULL_MESSAGE, &pull, b"").await.code,
        ResponseCode::SUCCESS
    );
    member.stop().await;

    let member = Member::start(dir.path(), &SMALL).await;
    let survey = unread::survey(&member.broker, now_ms()).unwrap();
    let broadcasting = Holder::OwnOffsets { group: "caches".to_owned(), topic: "T".to_owned() };
    assert_eq!(survey.unexpired.map(|unread| unread.holder), Some(broadcasting));

    cleaning::release_segments(&member.broker, Timing::WhenDue).unwrap();
    warnings::refresh(&member.broker, now_ms());
    let holder = Holder::Group { group: "G".to_owned(), topic: "T".to_owned() };
    assert!(warnings::all(&member.broker).contains(&Warning::LogHeld { holder }));
}
