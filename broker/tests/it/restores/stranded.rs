//! Sends the stranded messages of all topics. The stranded logs are those of a second, real broker.

use std::collections::BTreeMap;
use std::fs;
use std::ops::ControlFlow;

use archive::{reader, stranded};
use broker::base::clock::now_ms;
use protocol::bodies::archive::ArchiveStatus;
use protocol::bodies::lite::LiteTopicInfo;
use protocol::bodies::topic_restore::{RestoreTask, StrandedAction};
use protocol::names::HALF_TOPIC;
use protocol::properties::{self, names};

use super::*;
use crate::support::Response;

const HALF: &str = "TRAN_MSG\u{1}true\u{2}PGROUP\u{1}P\u{2}";
const COMMIT: &str = "8";
const ROLL_BACK: &str = "12";
const HOUR_MS: i64 = 3_600_000;

impl Fixture {
    async fn put(&mut self, topic: &str, n: usize, properties: &str) -> Response {
        let sent = self.wire.put(topic, &n.to_string(), &format!("UNIQ_KEY\u{1}U{n}\u{2}{properties}")).await;
        assert_eq!(sent.code, ResponseCode::SUCCESS, "{}", sent.remark);
        sent
    }

    async fn end(&mut self, half: &Response, resolution: &str) -> ResponseCode {
        let physical = i64::from_str_radix(&half.field("msgId")[16..], 16).unwrap().to_string();
        self.end_at([half.field("queueOffset"), &physical, half.field("transactionId")], resolution).await
    }

    async fn end_at(&mut self, [queue_offset, physical, id]: [&str; 3], resolution: &str) -> ResponseCode {
        let fields = [
            ("producerGroup", "P"),
            ("tranStateTableOffset", queue_offset),
            ("commitLogOffset", physical),
            ("commitOrRollback", resolution),
            ("transactionId", id),
        ];
        self.wire.call(RequestCode::END_TRANSACTION, &fields, b"").await.code
    }

    async fn recall(&mut self, timer: &Response) {
        let fields = [("topic", "T"), ("recallHandle", timer.field("recallHandle"))];
        let recalled = self.wire.call(RequestCode::RECALL_MESSAGE, &fields, b"").await;
        assert_eq!(recalled.code, ResponseCode::SUCCESS, "{}", recalled.remark);
    }

    /// Returns the whole log, without the records that make the archive advance.
    async fn log(&mut self) -> Vec<u8> {
        self.archived().await;
        let state = Journal::load(self.group.clone()).await.unwrap().state().clone();
        let mut log = Vec::new();
        let mut sink = |_, bytes: &[u8]| {
            for (item, record) in archive::chunk::items(bytes) {
                if record.is_some_and(|record| record.topic != "BenchmarkTest") {
                    log.extend_from_slice(item);
                }
            }
            Ok(ControlFlow::Continue(()))
        };
        reader::read_log(&self.group, &state.timeline, 0..state.timeline.end, &mut sink).await.unwrap();
        log
    }

    async fn strand(&self, replica: u64, log: &[u8]) -> String {
        let name = format!("stranded/{:020}-{replica:016x}", 0);
        self.group.put(&name, self.group.encode(&name, log)).await.unwrap();
        name
    }

    async fn step(&mut self, step: &str, action: StrandedAction) -> TopicRestore {
        let task = serde_json::to_string(&RestoreTask::Stranded { source: "b".to_owned(), action }).unwrap();
        let fields = [("topic", "*"), ("target", "*"), ("stranded", "true"), ("step", step), ("task", &task)];
        let response = self.wire.call(RequestCode::RESTORE_TOPIC, &fields, b"").await;
        assert_eq!(response.code, ResponseCode::SUCCESS, "{}", response.remark);
        TopicRestore::decode(&response.body).unwrap()
    }

    async fn perform(&mut self, action: StrandedAction) -> TopicRestore {
        self.step("run", action.clone()).await;
        let ended = async || {
            Some(self.step("poll", action.clone()).await).filter(|it| it.state != RestoreState::Running)
        };
        until("the job", ended).await
    }

    async fn status(&mut self) -> ArchiveStatus {
        ArchiveStatus::decode(&self.wire.call(RequestCode::GET_ARCHIVE_STATUS, &[], b"").await.body).unwrap()
    }
}

/// Returns the numbers of sent, present, cancelled and unsent messages by topic.
fn counts(job: &TopicRestore) -> BTreeMap<&str, [u64; 4]> {
    assert_eq!(job.state, RestoreState::Done, "{job:?}");
    job.topics.iter().map(|(name, it)| (&**name, [it.sent, it.duplicates, it.cancelled, it.unsent])).collect()
}

fn records_of<'l>(log: &'l [u8], topic: &str) -> Vec<message::Record<'l>> {
    archive::chunk::items(log).filter_map(|(_, record)| record.filter(|it| it.topic == topic)).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transactions_keep_their_outcome() {
    let mut old = Fixture::new().await;
    let mut new = Fixture::new().await;
    let archived = [old.put("T", 0, HALF).await, new.put("T", 0, HALF).await];
    let shared = old.log().await.len();
    let committed = old.put("T", 1, HALF).await;
    let rolled_back = old.put("T", 2, HALF).await;
    old.put("T", 3, HALF).await;
    let of_lagging_replica = old.log().await;
    for (half, resolution) in [(&archived[0], COMMIT), (&committed, COMMIT), (&rolled_back, ROLL_BACK)] {
        assert_eq!(old.end(half, resolution).await, ResponseCode::SUCCESS);
    }
    new.strand(0, &old.log().await[shared..]).await;

    assert_eq!(counts(&new.perform(StrandedAction::List).await), [("T", [0, 0, 1, 3])].into());
    assert_eq!(counts(&new.perform(StrandedAction::Send).await), [("T", [3, 0, 1, 0])].into());
    assert_ne!(new.end(&archived[1], COMMIT).await, ResponseCode::SUCCESS, "it is committed already");
    assert_eq!(numbers(&mut new.wire, "T").await, [0, 1]);

    new.strand(1, &of_lagging_replica[shared..]).await;
    assert_eq!(counts(&new.perform(StrandedAction::Send).await), [("T", [0, 1, 1, 0])].into());
    let log = new.log().await;
    let [_, open] = &records_of(&log, HALF_TOPIC)[..] else { panic!("expected one resent half message") };
    assert_eq!(
        new.end_at(["1", &open.physical_offset.to_string(), "U3"], COMMIT).await,
        ResponseCode::SUCCESS
    );
    assert_eq!(numbers(&mut new.wire, "T").await, [0, 1, 3]);
    tokio::join!(old.broker.stop(), new.broker.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn delayed_messages_keep_their_time_and_recalls_apply() {
    let mut old = Fixture::new().await;
    let mut new = Fixture::new().await;
    let due_ms = now_ms() + HOUR_MS;
    let timer = format!("TIMER_DELIVER_MS\u{1}{due_ms}\u{2}");
    let archived = old.put("T", 0, &timer).await;
    new.put("T", 0, &timer).await;
    let shared = old.log().await.len();

    old.recall(&archived).await;
    let recalled = old.put("T", 1, &timer).await;
    old.recall(&recalled).await;
    old.put("T", 2, &timer).await;
    old.put("T", 3, "DELAY\u{1}18\u{2}").await;
    old.put("T", 4, "DELAY\u{1}1\u{2}").await;
    let log = old.log().await;
    new.strand(0, &log[shared..]).await;

    assert_eq!(counts(&new.perform(StrandedAction::Send).await), [("T", [3, 0, 1, 0])].into());
    until("the short delay", async || numbers(&mut new.wire, "T").await == [4]).await;

    let level_ms = records_of(&log, protocol::names::SCHEDULE_TOPIC)[0].store_timestamp + 2 * HOUR_MS;
    let describe = |record: &message::Record<'_>| {
        let fields = [names::UNIQ_KEY, names::TIMER_OUT_MS, names::TIMER_DEL_UNIQKEY];
        fields.map(|name| properties::get(record.properties, name).unwrap_or("-")).join(" ")
    };
    let timers = Vec::from_iter(records_of(&new.log().await, TIMER_TOPIC).iter().map(describe));
    assert_eq!(
        timers[1..4],
        [format!("U0 {due_ms} T+U0"), format!("U2 {due_ms} -"), format!("U3 {level_ms} -")]
    );
    tokio::join!(old.broker.stop(), new.broker.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn objects_stay_until_the_resent_messages_are_archived() {
    let mut old = Fixture::new().await;
    let mut new = Fixture::new().await;
    old.send(0..3).await;
    new.strand(0, &old.log().await).await;
    until("the report", async || new.status().await.unsent_bytes.is_some_and(|it| it.contains_key("b")))
        .await;
    until("the last upload", async || new.status().await.lag_bytes == Some(0)).await;

    // Only uploads of the log fail.
    let chunks = new.dir.path().join("archive/b/chunks");
    let moved = new.dir.path().join("chunks");
    fs::rename(&chunks, &moved).unwrap();
    fs::write(&chunks, "").unwrap();
    new.step("run", StrandedAction::Send).await;
    until("the messages", async || numbers(&mut new.wire, "T").await == [0, 1, 2]).await;
    until("failed uploads", async || new.status().await.reason.is_some()).await;
    assert_eq!(new.step("poll", StrandedAction::Send).await.state, RestoreState::Running);
    new.broker.stop().await;
    assert_eq!(stranded::list(&new.group).await.unwrap().len(), 1);
    assert_eq!(new.group.list(stranded::RESENT).await.unwrap(), []);

    fs::remove_file(&chunks).unwrap();
    fs::rename(&moved, &chunks).unwrap();
    crate::support::until_unlocked(&new.dir.path().join("store")).await;
    let mut new = Fixture::start(new.dir).await;
    assert_eq!(counts(&new.perform(StrandedAction::Send).await), [("T", [0, 3, 0, 0])].into());
    assert_eq!(new.group.list(stranded::STRANDED).await.unwrap(), []);
    until("the report to end", async || new.status().await.unsent_bytes == Some(BTreeMap::new())).await;
    assert_eq!(numbers(&mut new.wire, "T").await, [0, 1, 2]);
    tokio::join!(old.broker.stop(), new.broker.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_cannot_be_sent_is_kept_and_named_until_it_is_discarded() {
    let lite = [
        ("topic", "L"),
        ("defaultTopic", "TBW102"),
        ("readQueueNums", "1"),
        ("writeQueueNums", "1"),
        ("perm", "6"),
        ("attributes", "+message.type=LITE"),
    ];
    let mut old = Fixture::new().await;
    let mut new = Fixture::new().await;
    old.wire.call(RequestCode::UPDATE_AND_CREATE_TOPIC, &lite, b"").await;
    old.put("L", 0, &format!("{}\u{1}room\u{2}", names::LITE_TOPIC)).await;
    old.put("T", 1, "").await;
    new.strand(0, &old.log().await).await;

    let first = new.perform(StrandedAction::Send).await;
    assert_eq!(counts(&first), [("L", [0, 0, 0, 1]), ("T", [1, 0, 0, 0])].into());
    assert_eq!(first.topics["L"].unsent_ids, ["U0"]);

    // Only its receipt now shows that the message of T was sent.
    new.delete().await;
    new.wire.call(RequestCode::UPDATE_AND_CREATE_TOPIC, &lite, b"").await;
    let damaged = new.strand(1, b"not a record").await;
    let second = new.perform(StrandedAction::Send).await;
    assert_eq!(counts(&second), [("L", [0, 0, 0, 1]), ("T", [0, 1, 0, 0])].into());
    assert!(matches!(&second.damaged[..], [error] if error.contains(&damaged)), "{second:?}");

    let forced = [("topic", "L"), ("target", "L"), ("stranded", "true"), ("force", "true")];
    let mut step = "start";
    let has_ended = async || {
        let fields = [&forced[..], &[("step", std::mem::replace(&mut step, "poll"))]].concat();
        let response = new.wire.call(RequestCode::RESTORE_TOPIC, &fields, b"").await;
        TopicRestore::decode(&response.body).unwrap().state != RestoreState::Running
    };
    until("the forced job", has_ended).await;

    fs::remove_dir_all(new.dir.path().join("archive/b/resent")).unwrap();
    assert_eq!(counts(&new.perform(StrandedAction::Send).await)["L"], [0, 1, 0, 0]);
    let room = new
        .wire
        .call(RequestCode::GET_LITE_TOPIC_INFO, &[("parentTopic", "L"), ("liteTopic", "room")], b"")
        .await;
    assert_eq!(LiteTopicInfo::decode(&room.body).unwrap().topic_offset.max_offset, 1);

    for (listed, state, objects) in [(first, RestoreState::Failed, 2), (second, RestoreState::Done, 0)] {
        assert_eq!(
            new.perform(StrandedAction::Discard { listing: listed.listing.unwrap() }).await.state,
            state
        );
        assert_eq!(stranded::list(&new.group).await.unwrap().len(), objects);
    }
    tokio::join!(old.broker.stop(), new.broker.stop());
}
