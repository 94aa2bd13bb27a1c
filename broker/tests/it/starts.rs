//! Where a consumer group starts on a topic that is new to it, for consumers that pull and that pop.

use broker::base::clock::now_ms;
use broker::catalog::tables::topics::read_write_topic;
use broker::log::writes::append;
use protocol::bodies::heartbeat::ConsumeFromWhere::{self, ConsumeFromLastOffset, ConsumeFromTimestamp};
use protocol::bodies::heartbeat::{ConsumeType, ConsumerData, HeartbeatData, SubscriptionData};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::message::NewRecord;
use store::Batch;
use tempfile::TempDir;

use crate::filters::pop_fields;
use crate::support::{Unflushed, Wire, until, with};

const HOUR_MS: i64 = 3_600_000;
const WEEK_MS: i64 = 7 * 24 * HOUR_MS;
const NOTHING: [&str; 0] = [];

/// How a consumer with default settings makes its first contact.
#[derive(Debug, Clone, Copy)]
enum Consumer {
    Push,
    /// A lite pull consumer with assigned queues, which asks before its first heartbeat.
    Assigned,
    Pop,
    Grpc,
}

const CONSUMERS: [Consumer; 4] = [Consumer::Push, Consumer::Assigned, Consumer::Pop, Consumer::Grpc];

/// A master on which no message counts as being in memory. Its topic `T` has the messages `a` and `b`.
struct Site {
    server: Unflushed,
    wire: Wire,
    _dir: TempDir,
}

impl Site {
    async fn with_messages_of_age(age_ms: i64) -> Site {
        let dir = tempfile::tempdir().unwrap();
        let settings = [("flushDiskType", "ASYNC_FLUSH"), ("accessMessageInMemoryMaxRatio", "0")];
        let server = Unflushed::start(dir.path(), &settings).await;
        for body in ["a", "b"] {
            let mut batch = Batch::default();
            let queue = server.store.queue_or_create("T", 0).unwrap();
            append::push(&mut batch, queue, &NewRecord::of("T", 0, body.as_bytes()));
            server.store.append(&mut batch, now_ms() - age_ms).unwrap();
        }

        server.broker.put_topic(read_write_topic("T", 1)).unwrap();
        Site { wire: server.connect().await, server, _dir: dir }
    }

    /// Adds a consumer group that has read the topic for a long time.
    fn establish_group(&self) {
        self.server.broker.offsets.set("established", "T", 0, 2);
    }

    /// Sends a message in a millisecond of its own.
    async fn send(&mut self, body: &str) {
        assert_eq!(self.wire.put("T", body, "").await.code, ResponseCode::SUCCESS);
        let sent_ms = now_ms();
        until("the next millisecond", || now_ms() > sent_ms).await;
    }

    async fn join(&mut self, group: &str, consume_from_where: ConsumeFromWhere) {
        self.join_as(ConsumeType::ConsumePassively, group, consume_from_where).await;
    }

    async fn join_as(
        &mut self,
        consume_type: ConsumeType,
        group: &str,
        consume_from_where: ConsumeFromWhere,
    ) {
        let subscription =
            SubscriptionData { topic: "T".to_owned(), sub_string: "*".to_owned(), ..Default::default() };
        let consumer = ConsumerData {
            consume_from_where,
            consume_type,
            group_name: group.to_owned(),
            subscription_data_set: vec![subscription],
            ..Default::default()
        };
        let heartbeat = HeartbeatData {
            client_id: "c".to_owned(),
            consumer_data_set: vec![consumer],
            ..Default::default()
        };
        let response = self.wire.call(RequestCode::HEART_BEAT, &[], &heartbeat.encode()).await;
        assert_eq!(response.code, ResponseCode::SUCCESS, "{response:?}");
    }

    /// Returns the offset at which the broker starts a consumer, or `None` if the client decides.
    async fn start_offset(&mut self, group: &str) -> Option<String> {
        let queue = [("consumerGroup", group), ("topic", "T"), ("queueId", "0")];
        let response = self.wire.call(RequestCode::QUERY_CONSUMER_OFFSET, &queue, b"").await;
        (response.code != ResponseCode::QUERY_NOT_FOUND).then(|| response.field("offset").to_owned())
    }

    async fn max_offset(&mut self) -> String {
        let response =
            self.wire.call(RequestCode::GET_MAX_OFFSET, &[("topic", "T"), ("queueId", "0")], b"").await;
        response.field("offset").to_owned()
    }

    async fn pull(&mut self, group: &str) -> Vec<(i64, String)> {
        let Some(offset) = self.start_offset(group).await else { return Vec::new() };
        self.wire.pull("T", &offset, "*", "0").await.messages()
    }

    async fn pop(&mut self, group: &str, init_mode: &str) -> Vec<(i64, String)> {
        let fields = with(with(pop_fields("*"), "consumerGroup", group), "initMode", init_mode);
        self.wire.call(RequestCode::POP_MESSAGE, &fields, b"").await.messages()
    }

    /// Returns the bodies that a consumer gets when it starts.
    async fn consume(&mut self, consumer: Consumer, group: &str) -> Vec<String> {
        let messages = match consumer {
            Consumer::Push => {
                self.join(group, ConsumeFromLastOffset).await;
                self.pull(group).await
            }
            Consumer::Assigned => self.pull(group).await,
            Consumer::Pop => self.pop(group, "1").await,
            Consumer::Grpc => {
                let now = now_ms().to_string();
                let fields = [("consumerGroup", group), ("topic", "T"), ("startTime", &now)];
                self.wire.call(RequestCode::START_POP_GROUP, &fields, b"").await;
                self.pop(group, "100").await
            }
        };
        messages.into_iter().map(|(_, body)| body).collect()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_first_groups_of_an_old_topic_get_all_its_messages() {
    for consumer in CONSUMERS {
        let mut site = Site::with_messages_of_age(WEEK_MS).await;
        assert_eq!(site.consume(consumer, "first").await, ["a", "b"], "{consumer:?}");
        assert_eq!(site.consume(consumer, "deployed-with-it").await, ["a", "b"], "{consumer:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_later_group_gets_the_earlier_messages_only_of_a_young_topic() {
    for consumer in CONSUMERS {
        let mut young = Site::with_messages_of_age(HOUR_MS).await;
        young.establish_group();
        assert_eq!(young.consume(consumer, "later").await, ["a", "b"], "{consumer:?}");

        let mut old = Site::with_messages_of_age(WEEK_MS).await;
        old.establish_group();
        assert_eq!(old.consume(consumer, "later").await, NOTHING, "{consumer:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_declared_group_gets_all_messages_since_its_creation() {
    for consumer in CONSUMERS {
        let mut site = Site::with_messages_of_age(WEEK_MS).await;
        site.establish_group();
        for (settings, body) in [(r#""retryMaxTimes":3"#, "c"), (r#""retryMaxTimes":4"#, "d")] {
            let group = format!(r#"{{"groupName":"declared",{settings}}}"#);
            site.wire.call(RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, &[], group.as_bytes()).await;
            site.send(body).await;
        }

        // Without a heartbeat, the broker cannot tell whether the consumer wants the first offset.
        let expected: &[&str] =
            if matches!(consumer, Consumer::Assigned) { &["a", "b", "c", "d"] } else { &["c", "d"] };
        assert_eq!(site.consume(consumer, "declared").await, expected, "{consumer:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_consumer_with_a_timestamp_chooses_its_start_even_as_the_first_of_a_young_topic() {
    let mut site = Site::with_messages_of_age(HOUR_MS).await;
    site.join("timestamp", ConsumeFromTimestamp).await;
    assert_eq!(site.start_offset("timestamp").await, None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lite_pull_consumer_chooses_its_start_on_an_old_topic_whatever_its_heartbeat_says() {
    let mut site = Site::with_messages_of_age(WEEK_MS).await;
    site.establish_group();

    site.join_as(ConsumeType::ConsumeActively, "lite", ConsumeFromLastOffset).await;
    assert_eq!(site.start_offset("lite").await, None);

    site.send("c").await;
    assert_eq!(site.start_offset("lite").await, None, "it may want the first offset");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lite_pull_consumer_that_chooses_the_end_gets_the_messages_since_its_start() {
    let mut site = Site::with_messages_of_age(WEEK_MS).await;
    site.establish_group();
    site.join_as(ConsumeType::ConsumeActively, "G", ConsumeFromLastOffset).await;
    site.send("c").await;

    assert_eq!(site.max_offset().await, "3", "a seek compares its offset with the end");

    assert_eq!(site.start_offset("G").await, None);
    let own = std::mem::replace(&mut site.wire, site.server.connect().await);
    assert_eq!(site.max_offset().await, "3", "for another client");

    site.wire = own;
    assert_eq!(site.max_offset().await, "2");
    assert_eq!(site.max_offset().await, "3", "once it has chosen");
}
