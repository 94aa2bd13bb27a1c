//! Tests that neither an ambiguous name, a physical offset nor a client's property gives access to another user's
//! messages.

use std::time::Instant;

use access::{Account, Mode, Policy};
use broker::base::clock::now_ms;
use broker::catalog::tables::topics::read_write_topic;
use broker::log::writes::append;
use broker::messaging::consumption::cascade;
use broker::messaging::pop::revive;
use broker::messaging::transactions::checks::Round;
use protocol::bodies::acl::{AclInfo, EntryInfo, PolicyInfo, Quotas, UserInfo};
use protocol::codes::{RequestCode as Code, ResponseCode};
use protocol::frame::CommandHead;
use protocol::message::{self, Decoded, NewRecord};
use protocol::names::{CHECK_MAX_TIME_TOPIC, HALF_TOPIC, SCHEDULE_TOPIC, TIMER_TOPIC};
use protocol::properties;
use protocol::requests::Fields;
use protocol::signature::{self, Credentials, Secret};
use store::Batch;
use tempfile::TempDir;
use tokio::io::AsyncWriteExt;

use crate::support::{Response, Unflushed};

const OK: ResponseCode = ResponseCode::SUCCESS;
const DENIED: ResponseCode = ResponseCode::NO_PERMISSION;
const MISSING: ResponseCode = ResponseCode::SYSTEM_ERROR;
const NOTHING: [&str; 0] = [];
/// The retries of group `pay_eu` on topic `bills`, of `pay` on `eu_bills`, and of a pulling group `pay_eu_bills`.
const SHARED: &str = "%RETRY%pay_eu_bills";

/// A broker on which `owner` may use the topic `bills` and the group `pay_eu`, and `other` everything else.
struct Fixture {
    server: Unflushed,
    _dir: TempDir,
}

impl Fixture {
    async fn start() -> Fixture {
        Fixture::with_settings(&[]).await
    }

    async fn with_settings(settings: &[(&str, &str)]) -> Fixture {
        let dir = tempfile::tempdir().unwrap();
        let server = Unflushed::start(dir.path(), settings).await;
        let authorizer = &server.broker.access.authorizer;
        let [inner_users, super_users] = ["inner", "root"].map(|name| vec![Credentials::new(name, "pw")]);
        authorizer.set_policy(&Policy { mode: Mode::Enforce, inner_users, super_users, ..Policy::default() });
        let owned = ["Topic:bills", "Group:pay_eu", "Topic:%DLQ%pay_eu"];
        authorizer.put_account(account("owner", &owned, &[]));
        authorizer.put_account(account("other", &["Topic:*", "Group:*"], &owned));
        for topic in ["bills", "eu_bills", SHARED] {
            server.broker.put_topic(read_write_topic(topic, 1)).unwrap();
        }
        server.broker.group_or_create("pay_eu").unwrap();
        Fixture { server, _dir: dir }
    }

    /// Sends a request whose fields are written as `name=value`, separated by `&`.
    async fn call(&self, user: &str, code: Code, fields: &str, body: &str) -> Response {
        let (mut wire, mut out) = (self.server.connect().await, Vec::new());
        let fields = Vec::from_iter(fields.split('&').filter_map(|field| field.split_once('=')));
        let head = CommandHead::request(wire.serialization, code.0, 1);
        signature::encode(&mut out, &head, &Fields(&fields), body.as_bytes(), &Credentials::new(user, "pw"));
        wire.stream.write_all(&out).await.unwrap();
        wire.response().await
    }

    /// Appends a record without the checks of a send, as an earlier broker may have. Returns its physical offset.
    fn store(&self, topic: &str, body: impl AsRef<[u8]>, given: &str) -> u64 {
        let (broker, mut batch, properties) = (&self.server.broker, Batch::default(), &encode(given));
        let record = NewRecord { properties, ..NewRecord::of(topic, 0, body.as_ref()) };
        append::push(&mut batch, broker.store.queue_or_create(topic, 0).unwrap(), &record);
        append::append(broker, &mut batch, Instant::now());
        batch.stored(0).unwrap().physical
    }

    async fn send(&self, user: &str, code: Code, topic: &str, given: &str) -> ResponseCode {
        let fields = format!("a=P&b={topic}&c=TBW102&d=1&e=0&f=0&g=1&h=0&i={}", encode(given));
        self.call(user, code, &fields, "sent").await.code
    }

    async fn pull(&self, user: &str, topic: &str, group: &str) -> Response {
        let fields = format!(
            "consumerGroup={group}&topic={topic}&queueId=0&queueOffset=0&maxMsgNums=32&sysFlag=4&commitOffset=0&\
             suspendTimeoutMillis=0&subscription=*&subVersion=0"
        );
        self.call(user, Code::PULL_MESSAGE, &fields, "").await
    }

    async fn pop(&self, user: &str, topic: &str, group: &str) -> Response {
        let fields = format!(
            "consumerGroup={group}&topic={topic}&queueId=-1&maxMsgNums=32&invisibleTime=60000&pollTime=0&bornTime=0&\
             initMode=0"
        );
        self.call(user, Code::POP_MESSAGE, &fields, "").await
    }

    async fn query(&self, user: &str, topic: &str, more: &str) -> Response {
        let fields = format!(
            "topic={topic}&key=K&maxNum=32&beginTimestamp=0&endTimestamp=0&_UNIQUE_KEY_QUERY=true&{more}"
        );
        self.call(user, Code::QUERY_MESSAGE, &fields, "").await
    }

    async fn view(&self, user: &str, offset: u64) -> ResponseCode {
        self.call(user, Code::VIEW_MESSAGE_BY_ID, &format!("topic=any&offset={offset}"), "").await.code
    }

    async fn dead_letter(&self, user: &str, offset: u64, group: &str) -> ResponseCode {
        let fields = format!("offset={offset}&group={group}&delayLevel=-1");
        self.call(user, Code::CONSUMER_SEND_MSG_BACK, &fields, "").await.code
    }

    fn expire_pops(&self) {
        let broker = &self.server.broker;
        revive::round(&broker.pop_context, &broker.pop.state(broker).unwrap(), now_ms() + 60_000);
    }

    fn recreate_bills(&self) {
        cascade::delete_topic(&self.server.broker.consumption_context, "bills").unwrap();
        self.server.broker.put_topic(read_write_topic("bills", 1)).unwrap();
    }
}

fn account(name: &str, allowed: &[&str], denied: &[&str]) -> Account {
    account_with_quotas(name, allowed, denied, None)
}

fn account_with_quotas(name: &str, allowed: &[&str], denied: &[&str], quotas: Option<Quotas>) -> Account {
    let entry = |resource: &&str| EntryInfo {
        resource: (*resource).to_owned(),
        actions: vec!["All".to_owned()],
        decision: if denied.contains(resource) { "Deny" } else { "Allow" }.to_owned(),
        source_ips: Vec::new(),
    };
    let policy = PolicyInfo { entries: allowed.iter().chain(denied).map(entry).collect(), policy_type: None };
    let user = UserInfo {
        username: name.to_owned(),
        password: Some(Secret::new("pw")),
        quotas,
        ..UserInfo::default()
    };
    Account::from_wire(&user, Some(&AclInfo { policies: vec![policy], ..AclInfo::default() })).unwrap()
}

/// Encodes properties that are written as `name=value`, separated by spaces.
fn encode(given: &str) -> String {
    given.replace('=', "\u{1}").replace(' ', "\u{2}")
}

fn bodies(response: Response) -> Vec<String> {
    response.messages().into_iter().map(|(_, body)| body).collect()
}

/// Returns all values of a property in the records of a response.
fn values<'r>(response: &'r Response, name: &str) -> Vec<&'r str> {
    let (mut rest, mut found) = (&response.body[..], Vec::new());
    while let Decoded::Record(record) = message::decode(rest, rest.len()) {
        found.extend(
            properties::entries(record.properties).filter(|(key, _)| *key == name).map(|entry| entry.1),
        );
        rest = &rest[record.total_size..];
    }
    found
}

#[tokio::test(flavor = "multi_thread")]
async fn new_pop_retries_are_stored_under_a_name_with_one_owner() {
    let f = Fixture::start().await;
    f.store("bills", "bill", "");
    f.pop("owner", "bills", "pay_eu").await;
    f.expire_pops();
    assert_eq!(bodies(f.pull("root", SHARED, "G").await), NOTHING);
    assert_eq!(f.pull("other", "%RETRY%pay_eu+bills", "G").await.code, DENIED);
    assert_eq!(bodies(f.pull("owner", "%RETRY%pay_eu+bills", "pay_eu").await), ["bill"]);

    // Java clients before 5.2 do not know this name, and acknowledge under the original topic.
    let retry = f.pop("owner", "bills", "pay_eu").await;
    let ack = format!(
        "consumerGroup=pay_eu&topic=bills&queueId=0&offset=0&extraInfo={}",
        values(&retry, "POP_CK")[0]
    );
    assert_eq!(f.call("owner", Code::ACK_MESSAGE, &ack, "").await.code, OK);
    f.expire_pops();
    assert_eq!(bodies(f.pop("owner", "bills", "pay_eu").await), NOTHING);
}

#[tokio::test(flavor = "multi_thread")]
async fn pop_retries_that_keep_the_ambiguous_name_reach_only_their_group() {
    let f = Fixture::with_settings(&[("keepRetryTopicV1", "true")]).await;
    f.store("bills", "bill", "");
    f.pop("owner", "bills", "pay_eu").await;
    f.expire_pops();
    assert_eq!(bodies(f.pull("root", SHARED, "G").await), ["bill"]);
    assert_eq!(bodies(f.pull("other", SHARED, "pay_eu_bills").await), NOTHING);
    assert_eq!(bodies(f.pop("other", "eu_bills", "pay").await), NOTHING);
    assert_eq!(bodies(f.pop("owner", "bills", "pay_eu").await), ["bill"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn retries_under_an_ambiguous_name_reach_only_their_group() {
    let f = Fixture::start().await;
    let of_gantry = f.store(SHARED, "gantry", "UNIQ_KEY=K ORIGIN_GROUP=pay_eu 1ST_POP_TIME=1");
    assert_eq!(bodies(f.pop("other", "eu_bills", "pay").await), NOTHING);
    let of_java = f.store(SHARED, "java", "UNIQ_KEY=K 1ST_POP_TIME=1");
    let pulled =
        f.store(SHARED, "pulled", &format!("UNIQ_KEY=K 1ST_POP_TIME=1 RETRY_TOPIC=T REAL_TOPIC={SHARED}"));

    // Proxies and gateways read as the inner user.
    for (user, group) in [("other", "pay_eu_bills"), ("inner", "TOOLS_CONSUMER")] {
        assert_eq!(bodies(f.pull(user, SHARED, group).await), ["pulled"]);
        assert_eq!(bodies(f.pop(user, SHARED, group).await), ["pulled"]);
    }
    assert_eq!(bodies(f.query("other", SHARED, "").await), ["pulled"]);
    for (offset, code) in [(of_gantry, DENIED), (of_java, DENIED), (pulled, OK)] {
        assert_eq!(f.view("other", offset).await, code);
    }
    assert_eq!(f.view("owner", of_gantry).await, OK);
    assert_eq!(bodies(f.pull("root", SHARED, "G").await), ["gantry", "java", "pulled"]);

    for _ in 0..2 {
        assert_eq!(bodies(f.pop("owner", "bills", "pay_eu").await), ["gantry", "java"]);
        f.expire_pops();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn send_to_an_ambiguous_name_is_not_a_pop_retry() {
    let f = Fixture::start().await;
    for given in ["", "ORIGIN_GROUP=pay_eu", "RETRY_TOPIC=bills 1ST_POP_TIME=1", "RETRY_TOPIC=bills"] {
        assert_eq!(f.send("other", Code::SEND_MESSAGE_V2, SHARED, given).await, OK);
    }
    assert_eq!(bodies(f.pop("owner", "bills", "pay_eu").await), NOTHING);
    assert_eq!(bodies(f.pull("other", SHARED, "pay_eu_bills").await), ["sent"; 4]);

    let back =
        format!("offset={}&group=pay_eu_bills&delayLevel=1", f.store("eu_bills", "x", "ORIGIN_GROUP=pay_eu"));
    assert_eq!(f.call("other", Code::CONSUMER_SEND_MSG_BACK, &back, "").await.code, OK);
    assert_eq!(values(&f.pull("root", SCHEDULE_TOPIC, "G").await, "ORIGIN_GROUP"), ["pay_eu_bills"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn retry_cannot_be_sent_back_by_a_group_with_a_similar_name() {
    let f = Fixture::start().await;
    let old = f.store(SHARED, "x", "ORIGIN_GROUP=pay_eu");
    let new = f.store("%RETRY%pay_eu+bills", "x", "ORIGIN_GROUP=pay_eu");
    let pulled = f.store("%RETRY%pay_eu", "x", "RETRY_TOPIC=bills");
    for offset in [old, new, pulled] {
        for group in ["pay", "pay_eu_bills"] {
            assert_ne!(f.dead_letter("other", offset, group).await, OK, "{offset} by {group}");
        }
        assert_eq!(f.dead_letter("owner", offset, "pay_eu").await, OK);
    }
    // A proxy sends back whatever a receipt handle names.
    for (offset, group) in [(old, "pay"), (old, "G"), (pulled, "pay")] {
        assert_eq!(f.dead_letter("inner", offset, group).await, MISSING);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn ambiguous_retry_topic_is_changed_only_with_permission_on_all_its_groups() {
    let f = Fixture::start().await;
    f.store(SHARED, "bill", "ORIGIN_GROUP=pay_eu");
    let fields =
        format!("topic={SHARED}&defaultTopic=T&readQueueNums=0&writeQueueNums=0&perm=0&recallHandle=x");
    for code in [Code::DELETE_TOPIC_IN_BROKER, Code::UPDATE_AND_CREATE_TOPIC, Code::RECALL_MESSAGE] {
        assert_eq!(f.call("other", code, &fields, "").await.code, DENIED, "{code:?}");
    }
    let list = format!(r#"{{"topicConfigList":[{{"topicName":"{SHARED}","perm":0}}]}}"#);
    assert_eq!(f.call("other", Code::UPDATE_AND_CREATE_TOPIC_LIST, "", &list).await.code, DENIED);
    let list = format!(r#"{{"topicList":["{SHARED}"]}}"#);
    assert_eq!(f.call("other", Code::DELETE_TOPIC_IN_BROKER_LIST, "", &list).await.code, DENIED);
    // A gateway deletes the retry topic of a JMS subscription.
    let unsubscribe = format!("topic={SHARED}&groupName=pay_eu_bills");
    assert_eq!(f.call("inner", Code::DELETE_TOPIC_IN_BROKER, &unsubscribe, "").await.code, OK);
    assert_eq!(bodies(f.pop("owner", "bills", "pay_eu").await), ["bill"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn query_returns_retries_only_to_readers_of_their_group() {
    let f = Fixture::start().await;
    for topic in ["bills", "eu_bills"] {
        f.store("%RETRY%pay_eu", topic, &format!("UNIQ_KEY=K RETRY_TOPIC={topic}"));
    }
    assert_eq!(bodies(f.query("owner", "bills", "retryGroup=pay_eu").await), ["bills"]);
    assert_eq!(bodies(f.query("other", "eu_bills", "retryGroup=pay_eu").await), NOTHING);
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_of_a_deleted_topic_are_not_found_by_offset() {
    let f = Fixture::start().await;
    let topics = ["bills", SCHEDULE_TOPIC, TIMER_TOPIC, HALF_TOPIC, CHECK_MAX_TIME_TOPIC];
    let store = || topics.map(|topic| f.store(topic, "x", "REAL_TOPIC=bills REAL_QID=0"));
    let old = store();
    f.recreate_bills();
    for (old, new) in old.into_iter().zip(store()) {
        assert_eq!([f.view("owner", old).await, f.view("owner", new).await], [MISSING, OK]);
    }
    for (user, without_topic) in [("owner", MISSING), ("root", MISSING), ("inner", OK)] {
        assert_eq!([f.view(user, old[0]).await, f.dead_letter(user, old[0], "pay_eu").await], [MISSING; 2]);
        // This is how a slave compares its log with the master's.
        let compared = f.call(user, Code::VIEW_MESSAGE_BY_ID, &format!("offset={}", old[0]), "").await;
        assert_eq!(compared.code, without_topic);
    }
    let resume = format!("msgId={}", message::offset_msg_id(f.server.addr, old[4] as i64));
    assert_eq!(f.call("owner", Code::RESUME_CHECK_HALF_MESSAGE, &resume, "").await.code, MISSING);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_user_who_may_update_its_topic_decides_a_transaction() {
    let f = Fixture::start().await;
    let physical = f.store(HALF_TOPIC, "x", "REAL_TOPIC=bills REAL_QID=0 PGROUP=P");
    let fields = format!("msgId={}&commit=true", message::offset_msg_id(f.server.addr, physical as i64));
    for (user, expected) in [("other", DENIED), ("owner", OK)] {
        assert_eq!(f.call(user, Code::DECIDE_TRANSACTION, &fields, "").await.code, expected, "{user}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn transaction_of_a_deleted_topic_is_neither_checked_nor_kept() {
    // The second is older than the retention time.
    for age_ms in [60_000, 365 * 86_400_000] {
        let f = Fixture::start().await;
        assert_eq!(f.send("owner", Code::SEND_MESSAGE_V2, "bills", "TRAN_MSG=true PGROUP=P").await, OK);
        f.recreate_bills();
        let broker = &f.server.broker;
        let context = broker.transaction_context.clone();
        let mut round = Round::begin(&context, now_ms() + age_ms);
        round.send_batch(&context);
        round.end(&context);
        assert_eq!((broker.transactions.open(), broker.store.queues_of(CHECK_MAX_TIME_TOPIC).len()), (0, 0));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn record_inside_a_body_is_not_a_message() {
    let (f, mut inner) = (Fixture::start().await, Vec::new());
    NewRecord::of("bills", 0, b"forged").encode(&mut inner);
    let body_at = inner.windows(6).position(|bytes| bytes == b"forged").unwrap();
    let offset = f.server.store.written() + body_at as u64;
    message::assign(&mut inner, 0, offset as i64, 1);
    f.store("eu_bills", &inner, "");
    f.store("bills", "bill", "");
    assert_eq!(f.server.store.read_record(offset).unwrap(), inner);
    assert_eq!([f.view("root", offset).await, f.dead_letter("owner", offset, "pay_eu").await], [MISSING; 2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn dead_letter_names_the_topic_that_stored_the_message() {
    let f = Fixture::start().await;
    for topic in ["bills", SHARED, "%RETRY%pay_eu+bills"] {
        let offset =
            f.store(topic, "x", "RETRY_TOPIC=eu_bills DLQ_ORIGIN_TOPIC=eu_bills ORIGIN_GROUP=pay_eu");
        assert_eq!(f.dead_letter("owner", offset, "pay_eu").await, OK);
    }
    let letters = f.pull("owner", "%DLQ%pay_eu", "pay_eu").await;
    assert_eq!(["RETRY_TOPIC", "DLQ_ORIGIN_TOPIC"].map(|name| values(&letters, name)), [["bills"; 3]; 2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn list_is_deleted_only_with_permission_on_every_name() {
    let f = Fixture::start().await;
    let broker = &f.server.broker;
    broker.group_or_create("pay").unwrap();
    let existing = || {
        let topics = ["eu_bills", "bills"].map(|name| broker.topics.get(name).is_some());
        (topics, ["pay", "pay_eu"].map(|name| broker.groups.get(name).is_some()))
    };

    assert_eq!(
        f.call("other", Code::DELETE_TOPIC_IN_BROKER_LIST, "", r#"{"topicList":["eu_bills","bills"]}"#)
            .await
            .code,
        DENIED
    );
    assert_eq!(
        f.call("other", Code::DELETE_SUBSCRIPTION_GROUP_LIST, "", r#"{"groupNameList":["pay","pay_eu"]}"#)
            .await
            .code,
        DENIED
    );
    assert_eq!(existing(), ([true, true], [true, true]));

    assert_eq!(
        f.call("other", Code::DELETE_TOPIC_IN_BROKER_LIST, "", r#"{"topicList":["eu_bills"]}"#).await.code,
        OK
    );
    assert_eq!(
        f.call("other", Code::DELETE_SUBSCRIPTION_GROUP_LIST, "", r#"{"groupNameList":["pay"]}"#).await.code,
        OK
    );
    assert_eq!(existing(), ([false, true], [false, true]));
}

#[tokio::test(flavor = "multi_thread")]
async fn each_name_of_a_deleted_list_counts_against_the_quota() {
    let f = Fixture::start().await;
    for (name, code, field) in [
        ("ann", Code::DELETE_TOPIC_IN_BROKER_LIST, "topicList"),
        ("bob", Code::DELETE_SUBSCRIPTION_GROUP_LIST, "groupNameList"),
    ] {
        let quotas = Some(Quotas { requests_per_second: Some(1), ..Quotas::default() });
        let user = account_with_quotas(name, &["Topic:*", "Group:*"], &[], quotas);
        f.server.broker.access.authorizer.put_account(user);

        let list = serde_json::json!({ field: vec!["eu_bills"; 1_000] }).to_string();
        assert_eq!(f.call(name, code, "", &list).await.code, OK);
        assert_eq!(f.call(name, code, "", &list).await.code, ResponseCode::SYSTEM_BUSY);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn timer_is_cancelled_only_by_a_sender_of_its_topic() {
    let f = Fixture::start().await;
    let send = Code::SEND_MESSAGE_V2;
    let time = format!("TIMER_DELIVER_MS={}", now_ms() + 3_600_000);
    assert_eq!(f.send("owner", send, "bills", &format!("{time} UNIQ_KEY=K")).await, OK);
    let timer_records = || f.server.broker.store.queue(TIMER_TOPIC, 0).unwrap().next();

    for key in ["K", "bills+K"] {
        let cancellation = format!("{time} TIMER_DEL_UNIQKEY={key} REAL_TOPIC=bills");
        assert_eq!(f.send("other", send, "bills", &cancellation).await, DENIED);
        assert_eq!(f.send("other", send, "eu_bills", &cancellation).await, MISSING);
    }
    assert_eq!(timer_records(), 1);

    assert_eq!(f.send("owner", send, "bills", &format!("{time} TIMER_DEL_UNIQKEY=K")).await, OK);
    assert_eq!(timer_records(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn lite_group_needs_permission_on_its_parent_topic() {
    let f = Fixture::start().await;
    let bound = |name, key| format!(r#"{{"groupName":"{name}","attributes":{{"{key}":"bills"}}}}"#);
    for group in ["+lite.bind.topic", "lite.bind.topic"].map(|key| bound("G", key)) {
        let list = format!(r#"{{"groupConfigList":[{group}]}}"#);
        assert_eq!(f.call("other", Code::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, "", &group).await.code, DENIED);
        assert_eq!(
            f.call("other", Code::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST, "", &list).await.code,
            DENIED
        );
    }
    for (creator, reader, name, code) in [("root", "other", "G", DENIED), ("owner", "owner", "pay_eu", OK)] {
        let group = bound(name, "+lite.bind.topic");
        assert_eq!(f.call(creator, Code::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, "", &group).await.code, OK);
        assert_eq!(
            f.call(reader, Code::GET_LITE_GROUP_INFO, &format!("group={name}&topK=1"), "").await.code,
            code
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn reply_needs_permission_on_the_reply_topic() {
    let f = Fixture::start().await;
    for code in [Code::SEND_REPLY_MESSAGE_V2, Code::SEND_REPLY_MESSAGE] {
        assert_eq!(f.send("owner", code, "bills", "REPLY_TO_CLIENT=c").await, DENIED);
    }
    assert_eq!(bodies(f.pull("root", "bills", "G").await), NOTHING);
    // Permitted, but the requester is not connected.
    assert_eq!(f.send("other", Code::SEND_REPLY_MESSAGE_V2, "eu_bills", "REPLY_TO_CLIENT=c").await, MISSING);
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_and_searches_of_everything_leave_out_what_the_user_may_not_query() {
    let fixture = Fixture::start().await;
    let message = fixture.store("bills", "secret", "UNIQ_KEY=K");
    let public = fixture.store("eu_bills", "public", "UNIQ_KEY=K");
    fixture.store("SCHEDULE_TOPIC_XXXX", "secret", "UNIQ_KEY=K REAL_TOPIC=bills REAL_QID=0");
    fixture.store(SHARED, "secret", "UNIQ_KEY=K ORIGIN_GROUP=pay_eu");
    assert_eq!(fixture.dead_letter("owner", message, "pay_eu").await, OK);
    fixture.server.broker.offsets.set("pay_eu", "eu_bills", 0, 0);
    let count = async |user, code, fields: &str, word: &str| {
        let response = fixture.call(user, code, fields, "").await;
        assert_eq!(response.code, OK, "{user} {fields}");
        String::from_utf8_lossy(&response.body).matches(word).count()
    };

    let find = format!("key=K&beginTimestamp=0&endTimestamp={0}&before={0}&maxNum=32", i64::MAX);
    for (user, secrets, others) in [("root", 4, 1), ("owner", 4, 0), ("other", 0, 1)] {
        assert_eq!(count(user, Code::FIND_MESSAGES, &find, "secret").await, secrets, "{user}");
        assert_eq!(count(user, Code::FIND_MESSAGES, &find, "public").await, others, "{user}");
    }

    let state = format!("offset={public}");
    for (code, fields) in [
        (Code::LIST_CONSUMER_LAG, ""),
        (Code::LIST_DEAD_LETTER_TOPICS, ""),
        (Code::GET_MESSAGE_STATE, &state),
    ] {
        assert!(count("root", code, fields, "pay_eu").await > 0, "{code:?}");
        assert_eq!(count("other", code, fields, "pay_eu").await, 0, "{code:?}");
    }

    for (code, fields) in [
        (Code::GET_MESSAGE_STATE, format!("offset={message}")),
        (Code::RESEND_MESSAGE, format!("offset={message}&group=mine&newId=K")),
        (Code::RESEND_MESSAGE, format!("offset={public}&group=pay_eu&newId=K")),
        (Code::LIST_CONSUMER_LAG, "group=pay_eu".to_owned()),
        (Code::SKIP_MESSAGE, "group=pay_eu&topic=eu_bills&queueId=0&offset=0".to_owned()),
        (Code::DELETE_CONSUMER_OFFSETS, "group=pay_eu&topic=eu_bills".to_owned()),
    ] {
        assert_eq!(fixture.call("other", code, &fields, "").await.code, DENIED, "{code:?} {fields}");
    }
}
