//! Reads that have to wait for the disk block nothing else, and still return every message in order. The disk of these
//! tests fails every read that does not wait, and can hold the others.

use std::ops::Range;
use std::sync::Arc;
use std::time::Instant;

use broker::base::clock::now_ms;
use broker::catalog::tables::topics::read_write_topic;
use broker::log::disk_pool::{CONSUMERS, MAX_QUEUED};
use broker::log::writes::append;
use broker::messaging::consumption::cascade;
use broker::messaging::pop::revive;
use protocol::binary::Binary;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::TopicConfig;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::NewRecord;
use protocol::mqtt::{Read, ReadFrom, ReadResult};
use serde_json::json;
use store::Batch;
use store::disk::faulty::{Fault, FaultyDisk};
use store::disk::memory::MemoryDisk;
use tempfile::TempDir;

use crate::support::{Response, Unflushed, Wire, message_fields, pull_fields, until, with};

type Fields<'a> = Vec<(&'a str, &'a str)>;

const MESSAGES: i64 = 100;
const LONG_MS: &str = "60000";

/// A master with the topic `T`, whose message `n` has the body `m<n>`, the key `k<n>` and the tag `even` or `odd`.
struct Site {
    server: Unflushed,
    disk: FaultyDisk,
    /// The physical offset of the first message.
    first: u64,
    _dir: TempDir,
}

impl Site {
    async fn hot() -> Site {
        let dir = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap();
        let disk = FaultyDisk::new(Arc::new(MemoryDisk::new(1 << 30)));
        let settings = [
            ("flushDiskType", "ASYNC_FLUSH"),
            ("tailCacheBytes", "1MiB"),
            ("mappedFileSizeCommitLog", "1MiB"),
            ("maxMessageSize", "128KiB"),
        ];
        let server = Unflushed::start_on(Arc::new(disk.clone()), dir.path(), &settings).await;
        server.broker.put_topics(["T", "Other"].map(|name| read_write_topic(name, 1)).to_vec()).unwrap();

        let site = Site { first: server.store.written(), server, disk, _dir: dir };
        for n in 0..MESSAGES {
            let tag = ["even", "odd"][n as usize % 2];
            site.store(
                "T",
                &format!("m{n}"),
                &format!("TAGS\u{1}{tag}\u{2}KEYS\u{1}k{n}\u{2}n\u{1}{n}\u{2}"),
            );
        }
        site
    }

    async fn cold() -> Site {
        let site = Site::hot().await;
        site.evict();
        site
    }

    fn store(&self, topic: &str, body: &str, properties: &str) {
        let mut batch = Batch::default();
        let record = NewRecord { properties, ..NewRecord::of(topic, 0, body.as_bytes()) };
        append::push(&mut batch, self.server.store.queue_or_create(topic, 0).unwrap(), &record);
        assert_eq!(append::append(&self.server.broker, &mut batch, Instant::now()).stored, 1);
    }

    /// Pushes all messages out of the tail cache, and their index entries into a file.
    fn evict(&self) {
        let filler = "x".repeat(100_000);
        (0..25).for_each(|_| self.store("Filler", &filler, ""));
        self.server.store.flush_now();
        // The store has no threads here. A deletion writes the pending index files.
        self.server.store.delete_topic("Filler").unwrap();
        self.disk.begin(Fault::ColdReads);

        let queue = self.server.store.queue("T", 0).unwrap();
        assert!(queue.entries(0, 1, false, &mut Vec::new()).is_err(), "the index is cold too");
    }

    async fn until_held(&self, reads: usize) {
        until("the reads wait for the disk", || self.disk.held_reads() == reads).await;
    }

    /// Sends a request, checks that a send overtakes it while the disk holds its read, and returns its response.
    async fn overtake(
        &self,
        wire: &mut Wire,
        code: RequestCode,
        fields: &[(&str, &str)],
        body: &[u8],
    ) -> Response {
        let hold = self.disk.hold_reads();
        wire.send(code, fields, body).await;
        self.until_held(1).await;
        assert_eq!(wire.put("Other", "x", "").await.code, ResponseCode::SUCCESS);

        drop(hold);
        let response = wire.response().await;
        assert_eq!(response.code, ResponseCode::SUCCESS, "{code}: {}", response.remark);
        response
    }
}

fn messages(offsets: impl IntoIterator<Item = i64>) -> Vec<(i64, String)> {
    offsets.into_iter().map(|n| (n, format!("m{n}"))).collect()
}

fn bodies(response: &Response) -> Vec<String> {
    response.messages().into_iter().map(|(_, body)| body).collect()
}

/// The fields of a pop without long polling.
fn pop_fields(max_messages: &str) -> Fields<'_> {
    vec![
        ("consumerGroup", "G"),
        ("topic", "T"),
        ("queueId", "-1"),
        ("maxMsgNums", max_messages),
        ("invisibleTime", LONG_MS),
        ("pollTime", "0"),
        ("bornTime", "0"),
        ("initMode", "0"),
        ("order", "false"),
        ("exp", "*"),
    ]
}

async fn pop(wire: &mut Wire, max_messages: &str) -> Response {
    wire.call(RequestCode::POP_MESSAGE, &pop_fields(max_messages), b"").await
}

async fn ack(wire: &mut Wire, popped: &Response, offset: i64) {
    let handle =
        format!("0 {} {LONG_MS} {} 0 b 0 {offset}", popped.field("popTime"), popped.field("reviveQid"));
    let offset = offset.to_string();
    let fields = [
        ("consumerGroup", "G"),
        ("topic", "T"),
        ("queueId", "0"),
        ("extraInfo", &handle),
        ("offset", &offset),
    ];
    assert_eq!(wire.call(RequestCode::ACK_MESSAGE, &fields, b"").await.code, ResponseCode::SUCCESS);
}

/// Queues a pull of one message for each number.
fn queue_pulls(wire: &mut Wire, numbers: Range<i64>, wait_ms: &str) {
    for n in numbers {
        let offset = (n % MESSAGES).to_string();
        let fields = with(pull_fields("T", &offset, "*", wait_ms), "maxMsgNums", "1");
        wire.queue(RequestCode::PULL_MESSAGE, &fields, b"", false);
    }
}

/// Returns the messages of the next responses, in the order of their requests.
async fn collect(wire: &mut Wire, responses: i64) -> Vec<(i64, String)> {
    let mut all = Vec::new();
    for _ in 0..responses {
        all.push(wire.response().await);
    }
    all.sort_by_key(|response| response.opaque);
    all.iter().flat_map(Response::messages).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn cold_pulls_overlap_and_a_send_overtakes_them() {
    let site = Site::cold().await;
    let mut wire = site.server.connect().await;
    let hold = site.disk.hold_reads();

    queue_pulls(&mut wire, 0..4, "0");
    queue_pulls(&mut wire, 4..8, LONG_MS);
    assert_eq!(wire.put("T", "m100", "").await.code, ResponseCode::SUCCESS);
    site.until_held(8).await;
    assert_eq!(wire.pull("T", "100", "*", "0").await.messages(), messages([100]));

    drop(hold);
    assert_eq!(collect(&mut wire, 8).await, messages(0..8));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn pulls_that_are_queued_for_the_disk_hold_no_memory_for_their_responses() {
    const PULLS: usize = 600;
    let site = Site::hot().await;
    let large = "x".repeat(100_000);

    // The first of these leaves the tail cache, while the index that tells its size stays in memory.
    (0..25).for_each(|_| site.store("Other", &large, ""));
    site.server.store.flush_now();
    site.disk.begin(Fault::ColdReads);
    let _hold = site.disk.hold_reads();

    let mut behind = site.server.connect().await;
    for _ in 0..PULLS {
        behind.queue(RequestCode::PULL_MESSAGE, &pull_fields("Other", "0", "*", LONG_MS), b"", false);
    }
    assert_eq!(behind.put("T", "m100", "").await.code, ResponseCode::SUCCESS);

    site.store("Other", &large, "");
    let mut current = site.server.connect().await;
    assert_eq!(current.pull("Other", "25", "*", "0").await.code, ResponseCode::SUCCESS);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn many_cold_pulls_share_a_bounded_number_of_threads() {
    let site = Site::cold().await;
    let hold = site.disk.hold_reads();

    let mut wires = Vec::new();
    for connections in 1..=2 * CONSUMERS.threads {
        let mut wire = site.server.connect().await;
        queue_pulls(&mut wire, 0..20, "0");
        wire.assert_no_response().await;
        site.until_held(CONSUMERS.threads.min(connections * CONSUMERS.per_connection)).await;
        wires.push(wire);
    }

    // Closed connections give back what they hold.
    wires.drain(..CONSUMERS.threads);
    drop(hold);
    for wire in &mut wires {
        assert_eq!(collect(wire, 20).await, messages(0..20));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_full_queue_delays_pulls_and_rejects_none() {
    let site = Site::cold().await;
    let mut wire = site.server.connect().await;
    let hold = site.disk.hold_reads();

    let almost_full = (CONSUMERS.per_connection + MAX_QUEUED - 1) as i64;
    queue_pulls(&mut wire, 0..almost_full, "0");
    wire.assert_no_response().await;
    let pulls = almost_full + 5;
    queue_pulls(&mut wire, almost_full..pulls, "0");
    assert_eq!(wire.put("Other", "in the same read", "").await.code, ResponseCode::SUCCESS);

    drop(hold);
    assert_eq!(collect(&mut wire, pulls).await, messages((0..pulls).map(|n| n % MESSAGES)));
    wire.assert_no_response().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn filtered_cold_pulls_return_every_match_in_order() {
    let site = Site::cold().await;
    let mut wire = site.server.connect().await;

    for (kind, filter, want) in [
        ("TAG", "*", messages(0..MESSAGES)),
        ("TAG", "odd", messages((1..MESSAGES).step_by(2))),
        ("SQL92", "n = 3 OR n > 97", messages([3, 98, 99])),
    ] {
        let mut found = Vec::new();
        let mut offset = "0".to_owned();
        while offset != MESSAGES.to_string() {
            let fields = [pull_fields("T", &offset, filter, "0"), vec![("expressionType", kind)]].concat();
            let response = wire.call(RequestCode::PULL_MESSAGE, &fields, b"").await;
            assert_ne!(response.field("nextBeginOffset"), offset, "{response:?}");
            found.extend(response.messages());
            offset = response.field("nextBeginOffset").to_owned();
        }
        assert_eq!(found, want, "{filter}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_large_pull_fills_the_byte_limit() {
    let site = Site::hot().await;
    let mut wire = site.server.connect().await;
    (0..1024).for_each(|_| site.store("Other", &"x".repeat(300), ""));
    let size = wire.pull("Other", "0", "*", "0").await.body.len() / 32;

    for is_cold in [false, true] {
        if is_cold {
            site.evict();
        }
        for limit in [100_000, 256 << 10] {
            let text = limit.to_string();
            let mut fields = with(pull_fields("Other", "0", "*", "0"), "maxMsgNums", "1024");
            fields.push(("maxMsgBytes", &text));

            let response = wire.call(RequestCode::PULL_MESSAGE, &fields, b"").await;
            let offsets = Vec::from_iter(response.messages().into_iter().map(|(offset, _)| offset as usize));
            assert_eq!(offsets, Vec::from_iter(0..limit / size));
            assert_eq!(response.field("nextBeginOffset"), offsets.len().to_string());
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn records_read_across_a_role_change_are_not_delivered() {
    let site = Site::cold().await;
    let mut wire = site.server.connect().await;
    let hold = site.disk.hold_reads();
    wire.send(RequestCode::PULL_MESSAGE, &pull_fields("T", "5", "*", "0"), b"").await;
    site.until_held(1).await;

    site.server.store.end_role_generation();
    drop(hold);
    let response = wire.response().await;
    assert_eq!(
        (response.code, response.field("nextBeginOffset")),
        (ResponseCode::PULL_RETRY_IMMEDIATELY, "5")
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn an_acknowledgement_is_answered_during_a_cold_pop() {
    let site = Site::cold().await;
    let mut wire = site.server.connect().await;
    let first = pop(&mut wire, "2").await;
    assert_eq!(first.messages(), messages(0..2));

    let hold = site.disk.hold_reads();
    wire.send(RequestCode::POP_MESSAGE, &pop_fields("32"), b"").await;
    site.until_held(1).await;
    ack(&mut wire, &first, 0).await;
    ack(&mut site.server.connect().await, &first, 1).await;

    drop(hold);
    let second = wire.response().await;
    assert_eq!(second.messages(), messages(2..34));
    ack(&mut wire, &second, 2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn concurrent_cold_pops_get_each_message_once_and_orderly_ones_only_the_first_batch() {
    let site = Site::cold().await;
    let mut wire = site.server.connect().await;

    for (group, order, want) in [("G", "false", 0..MESSAGES), ("Orderly", "true", 0..5)] {
        let hold = site.disk.hold_reads();
        let fields = with(with(pop_fields("5"), "order", order), "consumerGroup", group);
        (0..20).for_each(|_| _ = wire.queue(RequestCode::POP_MESSAGE, &fields, b"", false));
        wire.assert_no_response().await;
        site.until_held(1).await;

        drop(hold);
        let mut found = collect(&mut wire, 20).await;
        found.sort();
        assert_eq!(found, messages(want));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn pops_that_wait_for_one_queue_leave_the_threads_to_others() {
    let site = Site::cold().await;
    let hold = site.disk.hold_reads();

    let mut wires = Vec::new();
    for _ in 0..=CONSUMERS.threads {
        let mut wire = site.server.connect().await;
        wire.queue(RequestCode::POP_MESSAGE, &pop_fields("1"), b"", false);
        wire.assert_no_response().await;
        wires.push(wire);
    }
    let mut pulling = site.server.connect().await;
    pulling.send(RequestCode::PULL_MESSAGE, &pull_fields("T", "0", "*", "0"), b"").await;
    site.until_held(2).await;

    drop(hold);
    for wire in &mut wires {
        assert_eq!(wire.response().await.messages().len(), 1);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn an_orderly_pop_repeated_during_its_cold_read_gets_the_same_batch() {
    let site = Site::cold().await;
    let mut wire = site.server.connect().await;
    site.server.broker.put_topic(read_write_topic("T", 2)).unwrap();
    let sent = wire.call(RequestCode::SEND_MESSAGE_V2, &message_fields("T", "1", ""), b"in memory").await;
    assert_eq!(sent.code, ResponseCode::SUCCESS);

    let hold = site.disk.hold_reads();
    let fields = [with(pop_fields("1"), "order", "true"), vec![("attemptId", "x")]].concat();
    for _ in 0..2 {
        wire.queue(RequestCode::POP_MESSAGE, &fields, b"", false);
        wire.assert_no_response().await;
    }

    drop(hold);
    assert_eq!(collect(&mut wire, 2).await, messages([0, 0]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_reset_during_a_cold_pop_skips_nothing() {
    let site = Site::cold().await;
    let mut wire = site.server.connect().await;
    assert_eq!(pop(&mut wire, "10").await.messages(), messages(0..10));

    let hold = site.disk.hold_reads();
    wire.send(RequestCode::POP_MESSAGE, &pop_fields("2"), b"").await;
    site.until_held(1).await;
    cascade::reset_offsets(&site.server.broker.consumption_context, "G", "T", &[(0, 3)].into()).unwrap();

    drop(hold);
    assert_eq!(wire.response().await.messages(), messages(3..5));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_pop_that_matches_nothing_on_the_disk_ends_or_keeps_polling() {
    let site = Site::cold().await;
    let mut wire = site.server.connect().await;
    let rare = with(pop_fields("1"), "exp", "rare");
    assert_eq!(wire.call(RequestCode::NOTIFICATION, &rare, b"").await.field("hasMsg"), "false");
    assert_eq!(wire.call(RequestCode::POP_MESSAGE, &rare, b"").await.code, ResponseCode::POLLING_TIMEOUT);

    wire.send(RequestCode::POP_MESSAGE, &with(with(rare, "consumerGroup", "H"), "pollTime", LONG_MS), b"")
        .await;
    until("the pop is suspended", || site.server.broker.pop.polling.waiting() == 1).await;
    site.store("T", "m100", "TAGS\u{1}rare\u{2}");
    assert_eq!(wire.response().await.messages(), messages([100]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_message_acknowledged_during_a_cold_revival_is_not_retried() {
    let site = Site::cold().await;
    let mut wire = site.server.connect().await;
    let popped = pop(&mut wire, "3").await;

    let hold = site.disk.hold_reads();
    let broker = site.server.broker.clone();
    let round = tokio::task::spawn_blocking(move || {
        revive::round(&broker.pop_context, &broker.pop.state(&broker).unwrap(), now_ms() + 100_000)
    });
    site.until_held(1).await;
    ack(&mut wire, &popped, 1).await;

    drop(hold);
    round.await.unwrap();
    assert_eq!(bodies(&wire.pull("%RETRY%G_T", "0", "*", "0").await), ["m0", "m2"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn sends_overtake_cold_lookups() {
    let site = Site::cold().await;
    let wire = &mut site.server.connect().await;
    let physical = site.first.to_string();
    let end_ms = i64::MAX.to_string();

    let by_key = vec![
        ("topic", "T"),
        ("key", "k0"),
        ("maxNum", "1"),
        ("beginTimestamp", "0"),
        ("endTimestamp", &end_ms),
    ];
    for (code, fields) in [
        (RequestCode::PEEK_MESSAGE, pop_fields("1")),
        (RequestCode::VIEW_MESSAGE_BY_ID, vec![("topic", "T"), ("offset", &physical)]),
        (RequestCode::QUERY_MESSAGE, by_key),
    ] {
        assert_eq!(site.overtake(wire, code, &fields, b"").await.messages(), messages([0]), "{code}");
    }

    // The topic's first group would start at offset 0 without a search.
    site.server.broker.offsets.set("Established", "T", 0, 0);
    let mut queue = vec![("topic", "T"), ("queueId", "0"), ("consumerGroup", "New")];
    let earliest = site.overtake(wire, RequestCode::GET_EARLIEST_MSG_STORETIME, &queue, b"").await;
    queue.push(("timestamp", earliest.field("timestamp")));
    for code in [RequestCode::SEARCH_OFFSET_BY_TIMESTAMP, RequestCode::QUERY_CONSUMER_OFFSET] {
        assert_eq!(site.overtake(wire, code, &queue, b"").await.field("offset"), "0", "{code}");
    }
    site.overtake(wire, RequestCode::GET_TOPIC_STATS_INFO, &queue, b"").await;

    let back = [("offset", &*physical), ("group", "G"), ("delayLevel", "-1")];
    site.overtake(wire, RequestCode::CONSUMER_SEND_MSG_BACK, &back, b"").await;
    assert_eq!(wire.pull("%DLQ%G", "0", "*", "0").await.messages(), messages([0]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn sends_overtake_the_cold_reads_of_an_mqtt_gateway() {
    let site = Site::cold().await;
    let wire = &mut site.server.connect().await;

    for (from, wait_ms) in [(ReadFrom::Offset { offset: 0 }, 5000), (ReadFrom::Time { ms: 0 }, 0)] {
        let read = Read { list: 1, known_topics: 0, topics: vec!["T".to_owned()], from, wait_ms };
        let response = site.overtake(wire, RequestCode::MQTT_READ, &[], &read.to_bytes()).await;
        let Ok(ReadResult::Records { records, .. }) = ReadResult::from_bytes(&response.body) else {
            panic!("{response:?}")
        };
        assert_eq!(Response { body: records.into(), ..response }.messages(), messages(0..MESSAGES));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn sends_overtake_cold_lite_pops_which_keep_their_turns() {
    let site = Site::hot().await;
    let wire = &mut site.server.connect().await;
    let broker = &site.server.broker;
    let attributes = [("message.type".to_owned(), "LITE".to_owned())].into();
    broker.put_topic(TopicConfig { attributes, ..read_write_topic("L", 1) }).unwrap();
    let attributes = [("lite.bind.topic".to_owned(), "L".to_owned())].into();
    broker
        .put_group(SubscriptionGroupConfig { group_name: "G".into(), attributes, ..Default::default() })
        .unwrap();

    let names = ["a", "b"];
    let entry =
        json!({"action": "COMPLETE_ADD", "clientId": "c", "group": "G", "topic": "L", "liteTopicSet": names});
    wire.call(
        RequestCode::LITE_SUBSCRIPTION_CTL,
        &[],
        json!({"subscriptionSet": [entry]}).to_string().as_bytes(),
    )
    .await;
    for name in names {
        wire.put("L", name, &format!("__LITE_TOPIC\u{1}{name}\u{2}")).await;
    }
    site.evict();

    let fields = [with(pop_fields("1"), "topic", "L"), vec![("clientId", "c"), ("maxMsgNum", "1")]].concat();
    for (name, poll_ms) in names.into_iter().zip(["0", LONG_MS]) {
        let fields = with(fields.clone(), "pollTime", poll_ms);
        assert_eq!(bodies(&site.overtake(wire, RequestCode::POP_LITE_MESSAGE, &fields, b"").await), [name]);
    }
}
