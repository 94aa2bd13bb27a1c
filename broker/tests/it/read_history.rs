//! What the broker records about offsets that pass messages without a delivery, and the skipping of one message.

use protocol::bodies::message_state::{Delivery, FilterMatch, MessageState};
use protocol::bodies::read_history::GapCause::{self, NoDelivery, ResetAfterDelivery, Skipped};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::message::read_offset_msg_id;
use tempfile::TempDir;

use crate::support::{Response, Running, Wire};

/// Four messages in one queue, and the consumer group G.
struct Fixture {
    wire: Wire,
    physical: Vec<i64>,
    broker: Running,
    dir: TempDir,
}

impl Fixture {
    async fn start() -> Fixture {
        let dir = TempDir::new().unwrap();
        let broker = Running::start(dir.path(), &[]).await;
        let mut wire = broker.connect().await;
        wire.create_topic("T", "1", "6").await;

        let mut physical = Vec::new();
        for _ in 0..4 {
            let sent = wire.put("T", "body", "TAGS\u{1}Aa").await;
            physical.push(read_offset_msg_id(sent.field("msgId")).unwrap().1);
        }
        Fixture { wire, physical, broker, dir }
    }

    async fn restart(self) -> Fixture {
        drop(self.wire);
        self.broker.stop().await;
        let broker = Running::start(self.dir.path(), &[]).await;
        Fixture { wire: broker.connect().await, broker, physical: self.physical, dir: self.dir }
    }

    async fn call(&mut self, code: RequestCode, fields: &str) -> Response {
        let fields = format!("group=G consumerGroup=G topic=T queueId=0 {fields}");
        let fields = Vec::from_iter(fields.split(' ').filter_map(|field| field.split_once('=')));
        self.wire.call(code, &fields, b"").await
    }

    async fn pull_one(&mut self, offset: i64, tag: &str) {
        let fields = format!(
            "queueOffset={offset} subscription={tag} maxMsgNums=1 sysFlag=4 commitOffset=0 suspendTimeoutMillis=0 subVersion=0"
        );
        assert_eq!(self.call(RequestCode::PULL_MESSAGE, &fields).await.messages().len(), 1);
    }

    async fn commit(&mut self, offset: i64) {
        let response =
            self.call(RequestCode::UPDATE_CONSUMER_OFFSET, &format!("commitOffset={offset}")).await;
        assert_eq!(response.code, ResponseCode::SUCCESS);
    }

    async fn reset(&mut self, offset: i64) {
        let fields = format!("offset={offset} timestamp=0 isForce=true");
        assert_eq!(
            self.call(RequestCode::INVOKE_BROKER_TO_RESET_OFFSET, &fields).await.code,
            ResponseCode::SUCCESS
        );
    }

    async fn each<T>(&mut self, read: fn(&Delivery) -> T) -> Vec<T> {
        let mut values = Vec::new();
        for offset in self.physical.clone() {
            let response = self.call(RequestCode::GET_MESSAGE_STATE, &format!("offset={offset}")).await;
            values.push(read(&MessageState::decode(&response.body).unwrap().groups["G"]));
        }
        values
    }

    async fn gaps(&mut self) -> Vec<Option<GapCause>> {
        self.each(|delivery| delivery.gap.map(|gap| gap.cause)).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn seeks_and_commits_beyond_the_deliveries_are_gaps_after_a_restart_too() {
    let mut fixture = Fixture::start().await;
    fixture.pull_one(0, "*").await;
    fixture.pull_one(2, "*").await;
    fixture.commit(4).await;

    let mut fixture = fixture.restart().await;
    assert_eq!(fixture.gaps().await, [None, Some(NoDelivery), None, Some(NoDelivery)]);
    assert_eq!(fixture.each(|delivery| delivery.filter).await, [FilterMatch::All; 4]);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_pull_consumer_has_fetched_stays_marked_after_it_has_left() {
    // A consumer that assigns queues to itself does not name their topic.
    let cases = [
        ("CONSUME_ACTIVELY", "T", true),
        ("CONSUME_ACTIVELY", "Other", true),
        ("CONSUME_PASSIVELY", "T", false),
    ];
    for (consume_type, topic, is_pulled) in cases {
        let mut fixture = Fixture::start().await;
        let consumer = serde_json::json!({
            "groupName": "G", "consumeType": consume_type, "subscriptionDataSet": [{ "topic": topic, "subString": "*" }],
        });
        let heartbeat = serde_json::json!({ "clientID": "c", "consumerDataSet": [consumer] });
        fixture.wire.call(RequestCode::HEART_BEAT, &[], heartbeat.to_string().as_bytes()).await;
        fixture.pull_one(0, "*").await;
        fixture.commit(1).await;

        let mut fixture = fixture.restart().await;
        assert_eq!(fixture.each(|delivery| delivery.is_pulled_by_application).await[0], is_pulled);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_messages_that_were_never_delivered_count_as_skipped() {
    let mut fixture = Fixture::start().await;
    fixture.pull_one(0, "*").await;
    fixture.pull_one(1, "*").await;
    fixture.commit(1).await;
    fixture.reset(3).await;
    assert_eq!(fixture.gaps().await, [None, Some(ResetAfterDelivery), Some(Skipped), None]);

    fixture.reset(0).await;
    assert_eq!(fixture.gaps().await, [None; 4]);
    fixture.reset(4).await;
    assert_eq!(
        fixture.gaps().await,
        [ResetAfterDelivery, ResetAfterDelivery, ResetAfterDelivery, Skipped].map(Some)
    );

    // A consumer that ignores all redirects continues where it was.
    let mut fixture = fixture.restart().await;
    for _ in 0..3 {
        assert_eq!(fixture.wire.pull("T", "2", "*", "0").await.code, ResponseCode::PULL_OFFSET_MOVED);
    }
    fixture.pull_one(2, "*").await;
    fixture.pull_one(3, "*").await;
    assert_eq!(fixture.gaps().await[3], Some(ResetAfterDelivery));
}

#[tokio::test(flavor = "multi_thread")]
async fn another_tag_with_the_same_hash_does_not_select_a_message() {
    let mut fixture = Fixture::start().await;
    fixture.pull_one(0, "BB").await;
    assert_eq!(fixture.each(|delivery| delivery.filter).await[0], FilterMatch::None);
    fixture.pull_one(1, "Aa").await;
    assert_eq!(fixture.each(|delivery| delivery.filter).await[0], FilterMatch::Some);
}

#[tokio::test(flavor = "multi_thread")]
async fn skipping_a_popped_message_leaves_the_later_ones_in_flight() {
    let mut fixture = Fixture::start().await;
    let pop = "maxMsgNums=3 invisibleTime=600000 pollTime=0 bornTime=0 initMode=0";
    assert_eq!(fixture.call(RequestCode::POP_MESSAGE, pop).await.messages().len(), 3);

    for (offset, code) in [
        (1, ResponseCode::ILLEGAL_OPERATION),
        (0, ResponseCode::SUCCESS),
        (0, ResponseCode::ILLEGAL_OPERATION),
    ] {
        assert_eq!(fixture.call(RequestCode::SKIP_MESSAGE, &format!("offset={offset}")).await.code, code);
    }

    let mut fixture = fixture.restart().await;
    assert_eq!(fixture.gaps().await, [Some(Skipped), None, None, None]);
    assert_eq!(fixture.each(|delivery| delivery.is_in_flight).await, [false, true, true, false]);
}
