//! Tests lite topics from a client's view: order, subscriptions, and state after kills, truncation, promotion and
//! expiry.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;

use broker::base::clock::now_ms;
use broker::log::role::TargetRole;
use broker::messaging::consumption::cascade;
use broker::messaging::consumption::cascade::DeleteOffsets;
use broker::messaging::lite::expiry::{expire, measure};
use broker::messaging::unread;
use protocol::bodies::lite::{BrokerLiteInfo, LiteClientInfo, LiteGroupInfo, LiteTopicInfo, ParentTopicInfo};
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::TopicConfig;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead};
use protocol::header::Serialization;
use protocol::json::JsonBody;
use protocol::reasons::Holder;
use protocol::requests::NoFields;
use protocol::{message, properties};
use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::campaign::size;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use crate::consumer_lag::{lags, scrape};
use crate::support::member::Member;
use crate::support::*;

type Pairs<'a> = &'a [(&'a str, &'a str)];

const MINUTE: i64 = 60_000;
/// Longer than any test, ms.
const LONG_MS: &str = "600000";
const WILDCARD: Pairs = &[("lite.sub.wildcard", "true")];

fn attributes(first: (&str, &str), more: Pairs) -> BTreeMap<String, String> {
    [first].iter().chain(more).map(|(key, value)| (key.to_string(), value.to_string())).collect()
}

fn create_parent(member: &Member, more: Pairs) {
    let attributes = attributes(("message.type", "LITE"), more);
    member
        .broker
        .put_topic(TopicConfig { topic_name: "T".into(), attributes, ..Default::default() })
        .unwrap();
}

fn create_group(member: &Member, more: Pairs) {
    let attributes = attributes(("lite.bind.topic", "T"), more);
    member
        .broker
        .put_group(SubscriptionGroupConfig { group_name: "G".into(), attributes, ..Default::default() })
        .unwrap();
}

/// A master with the parent `T` and its group `G`, and a client.
async fn start(settings: Pairs<'_>, group: Pairs<'_>) -> (TempDir, Member, Client) {
    let dir = tempfile::tempdir().unwrap();
    let member = Member::start(dir.path(), settings).await;
    create_parent(&member, &[]);
    create_group(&member, group);
    let client = Client::of(&member, "c").await;
    (dir, member, client)
}

struct Client {
    id: &'static str,
    wire: Wire,
}

struct Popped {
    name: String,
    offset: String,
    handle: String,
    /// `NAME OFFSET BODY`, and a `+` for each earlier delivery.
    text: String,
}

fn popped(response: &Response) -> Vec<Popped> {
    assert!([ResponseCode::SUCCESS, ResponseCode::POLLING_TIMEOUT].contains(&response.code), "{response:?}");
    let (mut rest, mut all, mut counts) =
        (&response.body[..], Vec::new(), response.field("orderCountInfo").split(';'));
    while let message::Decoded::Record(record) = message::decode(rest, rest.len()) {
        let get = |key| properties::get(record.properties, key).unwrap().to_owned();
        let (name, offset) = (get("__LITE_TOPIC"), get("INNER_MULTI_QUEUE_OFFSET"));
        assert_eq!((record.topic, get("INNER_MULTI_DISPATCH")), ("T", format!("%LMQ%$T${name}")));
        let again = "+".repeat(counts.next().unwrap().parse().unwrap());
        let text = format!("{name} {offset} {}{again}", String::from_utf8_lossy(record.body).trim());
        let handle =
            format!("0 {} {} 999 0 b 0 {offset}", response.field("popTime"), response.field("invisibleTime"));
        all.push(Popped { name, offset, handle, text });
        rest = &rest[record.total_size..];
    }
    all
}

fn texts(messages: &[Popped]) -> String {
    messages.iter().map(|message| message.text.as_str()).collect::<Vec<_>>().join(", ")
}

fn lite(name: &str) -> String {
    format!("__LITE_TOPIC\u{1}{name}\u{2}")
}

impl Client {
    async fn of(member: &Member, id: &'static str) -> Client {
        Client { id, wire: member.connect().await }
    }

    async fn send(&mut self, messages: Pairs<'_>) {
        for (name, body) in messages {
            let response = self.wire.put("T", body, &lite(name)).await;
            assert_eq!(response.code, ResponseCode::SUCCESS, "{}", response.remark);
        }
    }

    async fn send_batch(&mut self, names: &[&str]) -> ResponseCode {
        let mut body = Vec::new();
        for text in names.iter().map(|name| lite(name)) {
            message::push_batch_item(
                &mut body,
                &message::BatchItem { flag: 0, body: b"x", properties: &text },
            );
        }
        self.wire
            .call(RequestCode::SEND_BATCH_MESSAGE, &with(message_fields("T", "0", ""), "m", "true"), &body)
            .await
            .code
    }

    async fn control(&mut self, action: &str, names: &[&str], option: Value) -> ResponseCode {
        let entry = json!({"action": action, "clientId": self.id, "group": "G", "topic": "T", "liteTopicSet": names, "offsetOption": option});
        let body = json!({"subscriptionSet": [entry]}).to_string();
        self.wire.call(RequestCode::LITE_SUBSCRIPTION_CTL, &[], body.as_bytes()).await.code
    }

    async fn control_ok(&mut self, action: &str, names: &[&str]) {
        assert_eq!(self.control(action, names, Value::Null).await, ResponseCode::SUCCESS);
    }

    async fn subscribe(&mut self, names: &[&str]) {
        self.control_ok("COMPLETE_ADD", names).await;
    }

    async fn begin_pop(&mut self, changed: Pairs<'_>) {
        let usual = vec![
            ("clientId", self.id),
            ("consumerGroup", "G"),
            ("topic", "T"),
            ("maxMsgNum", "32"),
            ("invisibleTime", LONG_MS),
            ("pollTime", "0"),
            ("attemptId", ""),
        ];
        let fields = changed.iter().fold(usual, |fields, (key, value)| with(fields, key, value));
        self.wire.send(RequestCode::POP_LITE_MESSAGE, &fields, b"").await;
    }

    async fn pop(&mut self, changed: Pairs<'_>) -> Vec<Popped> {
        self.begin_pop(changed).await;
        self.popped().await
    }

    async fn suspend_pop(&mut self) {
        self.begin_pop(&[("pollTime", LONG_MS)]).await;
        self.wire.assert_no_response().await;
    }

    async fn popped(&mut self) -> Vec<Popped> {
        popped(&self.wire.response().await)
    }

    async fn call_with_handle(&mut self, code: RequestCode, m: &Popped, more: Pairs<'_>) -> ResponseCode {
        let fields = [
            ("consumerGroup", "G"),
            ("topic", "T"),
            ("queueId", "0"),
            ("liteTopic", &m.name),
            ("offset", &m.offset),
            ("extraInfo", &m.handle),
        ];
        self.wire.call(code, &[&fields[..], more].concat(), b"").await.code
    }

    async fn ack(&mut self, messages: &[Popped]) {
        for message in messages {
            assert_eq!(
                self.call_with_handle(RequestCode::ACK_MESSAGE, message, &[]).await,
                ResponseCode::SUCCESS
            );
        }
    }

    /// Pops and acknowledges all messages. Returns them grouped by lite topic, each in delivery order.
    async fn drain(&mut self) -> String {
        let mut all: Vec<Popped> = Vec::new();
        loop {
            let batch = self.pop(&[]).await;
            if batch.is_empty() {
                all.sort_by(|a, b| a.name.cmp(&b.name));
                return texts(&all);
            }
            self.ack(&batch).await;
            all.extend(batch);
        }
    }

    async fn query<T: JsonBody>(&mut self, code: RequestCode, fields: Pairs<'_>) -> T {
        T::decode(&self.wire.call(code, fields, b"").await.body).unwrap()
    }
}

/// Kills a master and starts it again; returns it with a client of its wildcard group.
async fn restart(member: Member, settings: Pairs<'_>) -> (Member, Client) {
    let dir = member.dir.clone();
    member.kill().await;
    let member = Member::start(&dir, settings).await;
    let mut client = Client::of(&member, "c").await;
    client.subscribe(&[]).await;
    (member, client)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_holds_the_log_until_it_is_acknowledged() {
    let (_dir, member, mut c) = start(&[], &[]).await;
    c.send(&[("a", "p")]).await;
    let second = member.broker.store.written();
    c.send(&[("b", "q")]).await;
    let first_unread = || {
        let survey = unread::survey(&member.broker, 0).unwrap();
        survey.awaited.into_iter().min().map(|it| (it.physical, it.holder))
    };
    let holder = Holder::Group { group: "G".into(), topic: "T".into() };

    c.subscribe(&["a"]).await;
    assert_eq!(c.drain().await, "a 0 p");
    assert_eq!(first_unread(), Some((second, holder)), "nobody has subscribed to it yet");

    c.subscribe(&["b"]).await;
    assert_eq!(c.drain().await, "b 0 q");
    assert_eq!(first_unread(), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_lite_topic_has_one_batch_in_flight_and_they_take_turns() {
    let (_dir, _member, mut c) = start(&[], &[]).await;
    c.send(&[("a", "p"), ("b", "q"), ("a", "r"), ("other", "s"), ("", "plain"), ("a", "t"), ("a", "u")])
        .await;
    assert_eq!(c.wire.pull("T", "0", "*", "0").await.messages().len(), 7, "all are in the parent too");
    c.subscribe(&["a", "b"]).await;
    for expected in ["a 0 p", "b 0 q"] {
        let one = c.pop(&[("maxMsgNum", "1")]).await;
        assert_eq!(texts(&one), expected);
        c.ack(&one).await;
    }
    c.pop(&[("maxMsgNum", "2"), ("attemptId", "lost")]).await;
    let batch = c.pop(&[("attemptId", "lost")]).await;
    assert_eq!(texts(&batch), "a 1 r, a 2 t");
    c.ack(&batch[1..]).await;
    assert_eq!(c.drain().await, "");
    c.ack(&batch).await;
    assert_eq!(c.drain().await, "a 3 u");
}

#[tokio::test(flavor = "multi_thread")]
async fn suspended_pop_is_woken_by_subscription_ack_message_and_invisible_time() {
    let (_dir, member, mut c) = start(&[], &[]).await;
    let mut other = Client::of(&member, "c").await;
    other.send(&[("a", "p")]).await;
    c.suspend_pop().await;
    other.subscribe(&["a", "b"]).await;
    let first = c.popped().await;
    other.send(&[("a", "q")]).await;
    c.suspend_pop().await;
    other.ack(&first).await;
    assert_eq!(texts(&c.popped().await), "a 1 q");
    c.suspend_pop().await;
    other.send(&[("b", "r")]).await;
    let mut last = c.popped().await;
    for (suspend, expected) in [("true", "b 0 r"), ("false", "b 0 r+")] {
        c.suspend_pop().await;
        let change = [("invisibleTime", "200"), ("suspend", suspend)];
        other.call_with_handle(RequestCode::CHANGE_MESSAGE_INVISIBLETIME, &last[0], &change).await;
        let old = std::mem::replace(&mut last, c.popped().await);
        assert_eq!(texts(&last), expected);
        assert_eq!(
            c.call_with_handle(RequestCode::ACK_MESSAGE, &old[0], &[]).await,
            ResponseCode::MESSAGE_ILLEGAL
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_is_popped_only_when_it_is_confirmed() {
    let (_dir, member, mut c) = start(&[], &[]).await;
    let broker = &member.broker;
    let confirm = || broker.store.confirm(u64::MAX, &mut |queue, _| broker.suspended_pulls.wake_all(queue));
    confirm();
    c.subscribe(&["a"]).await;
    c.send(&[("a", "p")]).await;
    c.suspend_pop().await;
    confirm();
    assert_eq!(texts(&c.popped().await), "a 0 p");
}

#[tokio::test(flavor = "multi_thread")]
async fn send_is_acknowledged_only_when_a_slave_has_its_pointer() {
    let settings = [("brokerRole", "SYNC_MASTER"), ("inSyncReplicas", "2"), ("slaveTimeout", "60000")];
    let (_dir, member, mut c) = start(&settings, &[]).await;
    let store = &member.broker.store;
    let mut slave = mock_slave::MockSlave::connect(member.ha, 0).await;
    c.wire.send(RequestCode::SEND_MESSAGE_V2, &message_fields("T", "0", &lite("a")), b"p").await;
    c.wire.assert_no_response().await;
    slave.receive(store.written()).await;
    let message = store.queue("T", 0).unwrap().last_entry(true).unwrap().unwrap();
    let end = message.physical + u64::from(message.size);
    slave.acknowledge(&member.broker, end).await;
    c.wire.assert_no_response().await;
    slave.report(store.written()).await;
    assert_eq!(c.wire.response().await.code, ResponseCode::SUCCESS);
}

#[tokio::test(flavor = "multi_thread")]
async fn competing_clients_get_each_message_once_and_in_order() {
    const MESSAGES: usize = 200;
    let (_dir, member, mut producer) = start(&[], WILDCARD).await;
    let (sender, mut receiver) = tokio::sync::mpsc::unbounded_channel();
    let mut consumers = tokio::task::JoinSet::<()>::new();
    for id in ["x", "y", "z"] {
        let (mut c, sender) = (Client::of(&member, id).await, sender.clone());
        c.subscribe(&[]).await;
        consumers.spawn(async move {
            loop {
                let batch = c.pop(&[("pollTime", LONG_MS), ("maxMsgNum", "3")]).await;
                batch.iter().for_each(|message| sender.send(message.text.clone()).unwrap());
                c.ack(&batch).await;
            }
        });
    }
    let (mut sent, mut got) = (Vec::new(), Vec::new());
    for n in 0..MESSAGES {
        producer.send(&[(["a", "b"][n % 2], &n.to_string())]).await;
        sent.push(format!("{} {} {n}", ["a", "b"][n % 2], n / 2));
    }
    while got.len() < MESSAGES {
        got.extend(with_deadline("a message", receiver.recv()).await);
    }
    consumers.shutdown().await;
    [&mut sent, &mut got].into_iter().for_each(|all| all.sort_by_key(|text| text.starts_with('b')));
    assert_eq!(got, sent);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_newest_subscriber_of_an_exclusive_group_keeps_the_lite_topic() {
    let group = [("lite.sub.model", "Exclusive"), ("lite.sub.reset.offset.exclusive", "true")];
    let (_dir, member, mut old) = start(&[], &group).await;
    old.control_ok("PARTIAL_ADD", &["a"]).await;
    old.send(&[("a", "p")]).await;
    assert_eq!(old.drain().await, "a 0 p");
    let mut new = Client::of(&member, "new").await;
    new.control_ok("PARTIAL_ADD", &["a"]).await;
    let notice = old.wire.request(RequestCode::NOTIFY_UNSUBSCRIBE_LITE).await;
    assert_eq!(
        BTreeMap::from_iter(notice),
        attributes(("liteTopic", "a"), &[("clientId", "c"), ("consumerGroup", "G")])
    );
    old.subscribe(&["a"]).await;
    old.send(&[("a", "q")]).await;
    assert_eq!([old.drain().await, new.drain().await], ["", "a 0 p, a 1 q"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn subscriptions_choose_their_offset_are_replaced_and_lapse() {
    let (_dir, member, mut c) = start(&[], &[("lite.sub.reset.offset.unsubscribe", "true")]).await;
    c.send(&[("a", "p"), ("a", "q"), ("b", "r")]).await;
    let both = "a 0 p, a 1 q";
    for (kind, value, expected) in [
        ("POLICY", 2, ""),
        ("POLICY", 1, both),
        ("POLICY", 0, ""),
        ("OFFSET", 1, "a 1 q"),
        ("OFFSET", 9, ""),
        ("TAIL_N", 1, "a 1 q"),
    ] {
        c.control("PARTIAL_ADD", &["a"], json!({"type": kind, "value": value})).await;
        assert_eq!(c.drain().await, expected, "{kind} {value}");
    }
    c.control_ok("PARTIAL_REMOVE", &["a"]).await;
    assert_eq!(c.drain().await, "");
    c.subscribe(&["a"]).await;
    c.control_ok("COMPLETE_REMOVE", &[]).await;
    assert_eq!(c.drain().await, "");
    c.subscribe(&["a"]).await;
    expire(&member.broker.lite_context, now_ms() + 4 * MINUTE).unwrap();
    assert_eq!(c.drain().await, "");
    c.subscribe(&["b"]).await;
    c.subscribe(&["a"]).await;
    expire(&member.broker.lite_context, now_ms()).unwrap();
    assert_eq!(c.drain().await, both);
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_restart_delivery_resumes_at_the_first_unacknowledged_message() {
    let (dir, member, mut c) = start(&[], WILDCARD).await;
    c.subscribe(&[]).await;
    c.send(&[("a", "p"), ("a", "q"), ("a", "r")]).await;
    let batch = c.pop(&[]).await;
    c.ack(&batch[..1]).await;
    c.ack(&batch[2..]).await;
    member.broker.persist_offsets().unwrap();
    let (member, mut c) = restart(member, &[]).await;
    assert_eq!(c.send_batch(&["b", "", "a", "b"]).await, ResponseCode::SUCCESS);
    assert_eq!(c.drain().await, "a 1 q, a 2 r, a 3 x, b 0 x, b 1 x");
    c.send(&[("b", "s")]).await;
    member.stop().await;
    let running = Running::start(dir.path(), &[("brokerClusterName", "C")]).await;
    c.wire = running.connect().await;
    c.subscribe(&[]).await;
    assert_eq!(c.drain().await, "b 2 s");
    assert_eq!(c.wire.put(protocol::names::LITE_TOPIC, "null", "").await.code, ResponseCode::NO_PERMISSION);
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lite_offsets_survive_a_switchover_and_a_switch_back() {
    let (_dir, first, _) = start(&[], WILDCARD).await;
    let dir = tempfile::tempdir().unwrap();
    let second = Member::start_slave(dir.path(), &[], &first).await;
    for (n, (from, to)) in [(&first, &second), (&second, &first)].into_iter().enumerate() {
        to.wait_caught_up(from).await;
        let (mut old, mut new) = (Client::of(from, "c").await, Client::of(to, "c").await);
        assert_eq!(new.control("COMPLETE_ADD", &[], Value::Null).await, ResponseCode::SLAVE_NOT_AVAILABLE);
        let name = n.to_string();
        old.subscribe(&[]).await;
        old.send(&[(&name, "acknowledged"), (&name, "in flight")]).await;
        let batch = old.pop(&[]).await;
        to.wait_caught_up(from).await;
        old.ack(&batch[..1]).await;
        from.broker.replicate_offsets();
        to.wait_caught_up(from).await;
        old.suspend_pop().await;
        with_deadline("the master steps down", from.broker.switch(TargetRole::Idle { id: 1 })).await;
        assert_eq!(old.wire.response().await.code, ResponseCode::SERVICE_NOT_AVAILABLE);
        with_deadline("the slave leads", to.broker.switch(TargetRole::Master)).await;
        with_deadline("the master follows", from.broker.switch(TargetRole::Slave { id: 1 })).await;
        from.set_master(to.addr, to.ha);
        new.subscribe(&[]).await;
        new.send(&[(&name, "new")]).await;
        assert_eq!(new.drain().await, format!("{n} 1 in flight, {n} 2 new"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn truncation_at_any_record_keeps_whole_sends_and_skips_no_new_message() {
    let (_dir, member, mut c) = start(&[], WILDCARD).await;
    let (broker, sends) = (&member.broker, [("a", "p"), ("b", "q"), ("a", "r")]);
    c.send(&sends).await;
    c.subscribe(&[]).await;
    c.drain().await;
    let mut starts = Vec::new();
    let mut on_record = |record: &message::Record<'_>| {
        starts.extend(
            ["T", protocol::names::LITE_TOPIC]
                .contains(&record.topic)
                .then_some(record.physical_offset as u64),
        );
    };
    broker.store.records_from(0, &mut on_record).unwrap();
    assert_eq!(starts.len(), 6);
    for (records, at) in starts.into_iter().enumerate().rev() {
        with_deadline("it waits", broker.switch(TargetRole::Idle { id: 1 })).await;
        broker.store.truncate(at).unwrap();
        with_deadline("it leads", broker.switch(TargetRole::Master)).await;
        c.send(&[("b", "new"), ("a", "new")]).await;
        c.subscribe(&[]).await;
        let kept = |name| sends[..records / 2].iter().filter(|send| send.0 == name).count();
        assert_eq!(c.drain().await, format!("a {} new, b {} new", kept("a"), kept("b")), "{records} records");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn expired_lite_topic_stays_deleted_and_its_slot_is_reused_clean() {
    let settings = [("maxLmqConsumeQueueNum", "1")];
    let (_dir, member, mut c) = start(&settings, WILDCARD).await;
    c.send(&[("a", "p"), ("a", "q")]).await;
    expire(&member.broker.lite_context, now_ms() + 9999 * MINUTE).unwrap();
    create_parent(&member, &[("lite.topic.expiration", "1")]);
    expire(&member.broker.lite_context, now_ms() + 5 * MINUTE).unwrap();
    assert_eq!(c.send_batch(&["a", "b"]).await, ResponseCode::LMQ_QUOTA_EXCEEDED);
    assert_eq!(c.wire.pull("T", "0", "*", "0").await.messages().len(), 2, "nothing of it is stored");
    c.subscribe(&[]).await;
    let batch = c.pop(&[]).await;
    c.ack(&batch[..1]).await;
    expire(&member.broker.lite_context, now_ms() + 16 * MINUTE).unwrap();
    assert_eq!(c.call_with_handle(RequestCode::ACK_MESSAGE, &batch[1], &[]).await, ResponseCode::NO_MESSAGE);
    c.send(&[("a", "r")]).await;
    c.subscribe(&[]).await;
    assert_eq!(texts(&c.pop(&[]).await), "a 0 r");
    expire(&member.broker.lite_context, now_ms() + 16 * MINUTE).unwrap();
    let (member, mut c) = restart(member, &settings).await;
    c.send(&[("b", "s")]).await;
    let (_member, mut c) = restart(member, &settings).await;
    assert_eq!(c.drain().await, "b 0 s");
}

#[tokio::test(flavor = "multi_thread")]
async fn deleting_a_parent_deletes_its_lite_topics_and_deleting_a_group_its_offsets() {
    let (_dir, member, mut c) = start(&[], WILDCARD).await;
    c.send(&[("a", "old"), ("b", "old")]).await;
    cascade::delete_topic(&member.broker.consumption_context, "T").unwrap();
    create_parent(&member, &[]);
    c.send(&[("a", "p"), ("a", "q")]).await;
    let (member, mut c) = restart(member, &[]).await;
    let batch = c.pop(&[]).await;
    assert_eq!(texts(&batch), "a 0 p, a 1 q");
    c.ack(&batch[..1]).await;
    cascade::delete_group(&member.broker.consumption_context, "G", DeleteOffsets::No).unwrap();
    create_group(&member, WILDCARD);
    c.subscribe(&[]).await;
    assert_eq!(c.drain().await, "a 0 p, a 1 q");
}

#[tokio::test(flavor = "multi_thread")]
async fn retention_takes_messages_and_frees_slots_even_where_a_pointer_outlives_its_message() {
    const SEGMENT: u64 = 256 << 10;
    let settings = [
        ("mappedFileSizeCommitLog", "256KiB"),
        ("maxMessageSize", "128KiB"),
        ("maxLmqConsumeQueueNum", "2"),
        testkit::retention::DELETE_OLDEST,
    ];
    let (_dir, member, mut c) = start(&settings, WILDCARD).await;
    let (store, large) = (&member.broker.store, " ".repeat(100_000));
    c.send(&[("b", &large), ("a", &large)]).await;
    let last = || store.queue("T", 0).unwrap().last_entry(true).unwrap().unwrap();
    let room = (SEGMENT - store.written()) as usize - (last().size as usize - large.len());
    c.send(&[("a", &large[..room - 20])]).await;
    assert!(
        last().physical < SEGMENT && store.written() > SEGMENT,
        "only the pointer is in the next segment"
    );
    c.send(&[("a", "kept")]).await;
    let at_four_in_ten_days = (now_ms() / (1440 * MINUTE) + 10) * 1440 * MINUTE + 240 * MINUTE;
    until("the first segment is removed", || {
        store.enforce_retention(at_four_in_ten_days);
        store.begin() == SEGMENT
    })
    .await;
    expire(&member.broker.lite_context, now_ms()).unwrap();
    c.send(&[("c", "new")]).await;
    let (_member, mut c) = restart(member, &settings).await;
    assert_eq!(c.drain().await, "a 2 kept, c 0 new");
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_over_a_limit_or_unsupported_are_rejected() {
    let settings = [
        ("maxLiteSubscriptionCount", "2"),
        ("maxParkedPulls", "1"),
        ("maxTransferBytesOnMessageInMemory", "4096"),
    ];
    let (_dir, member, mut c) = start(&settings, &[]).await;
    let long = format!("k\u{1}{}", "v".repeat(32_500));
    for text in [
        lite("a$b"),
        lite(&"a".repeat(128)),
        lite("a") + "DELAY\u{1}1",
        lite("a") + "TRAN_MSG\u{1}true\u{2}PGROUP\u{1}P",
        lite("a") + &long,
    ] {
        let response = c.wire.put("T", "x", &text).await;
        assert!(
            response.code == ResponseCode::MESSAGE_ILLEGAL && response.remark.contains("lite topic"),
            "{response:?}"
        );
    }
    c.subscribe(&["x", "y"]).await;
    c.subscribe(&["a", "b"]).await;
    assert_eq!(
        c.control("PARTIAL_ADD", &["c"], Value::Null).await,
        ResponseCode::LITE_SUBSCRIPTION_QUOTA_EXCEEDED
    );
    c.send(&[("a", &format!("{:5000}", "p")), ("b", "q")]).await;
    assert_eq!([texts(&c.pop(&[]).await), texts(&c.pop(&[]).await)], ["a 0 p", "b 0 q"]);
    c.suspend_pop().await;
    for (field, code) in [
        (("pollTime", LONG_MS), 209),
        (("maxMsgNum", "33"), 29),
        (("topic", "none"), 17),
        (("topic", "TBW102"), 29),
        (("consumerGroup", "none"), 26),
        (("consumerGroup", "TOOLS_CONSUMER"), 29),
    ] {
        c.begin_pop(&[field]).await;
        assert_eq!(c.wire.response().await.code.0, code, "{field:?}");
    }
    let fields = [pull_fields("T", "0", "*", "0"), vec![("liteTopic", "a"), ("timestamp", "0")]].concat();
    for code in [RequestCode::PULL_MESSAGE, RequestCode::SEARCH_OFFSET_BY_TIMESTAMP] {
        assert_eq!(c.wire.call(code, &fields, b"").await.code, ResponseCode::REQUEST_CODE_NOT_SUPPORTED);
    }
    create_group(&member, WILDCARD);
    assert_eq!(c.control("PARTIAL_ADD", &["a"], Value::Null).await, ResponseCode::ILLEGAL_OPERATION);
}

#[tokio::test(flavor = "multi_thread")]
async fn tools_see_lite_topics_subscribers_and_lag() {
    let (_dir, member, mut c) = start(&[], &[]).await;
    c.send_batch(&["a", "a", "b", "b", "other"]).await;
    c.subscribe(&["a", "b"]).await;
    let batch = c.pop(&[("maxMsgNum", "2")]).await;
    c.ack(&batch[..1]).await;
    let fields = [
        ("topic", "T"),
        ("parentTopic", "T"),
        ("group", "G"),
        ("clientId", "c"),
        ("topK", "1"),
        ("liteTopic", "a"),
    ];
    let all: BrokerLiteInfo = c.query(RequestCode::GET_BROKER_LITE_INFO, &[]).await;
    assert_eq!(
        (all.current_lmq_num, all.lite_subscription_count, all.order_info_count, all.topic_meta["T"]),
        (3, 2, 1, -1)
    );
    let parent: ParentTopicInfo = c.query(RequestCode::GET_PARENT_TOPIC_INFO, &fields).await;
    assert_eq!((parent.lite_topic_count, parent.groups), (3, ["G".to_owned()].into()));
    let topic: LiteTopicInfo = c.query(RequestCode::GET_LITE_TOPIC_INFO, &fields).await;
    assert_eq!((topic.topic_offset.max_offset, &*topic.subscriber[0].client_id), (2, "c"));
    let client: LiteClientInfo = c.query(RequestCode::GET_LITE_CLIENT_INFO, &fields).await;
    assert_eq!(client.lite_topic_set, ["%LMQ%$T$a", "%LMQ%$T$b"]);
    let one: LiteGroupInfo = c.query(RequestCode::GET_LITE_GROUP_INFO, &fields).await;
    assert_eq!(one.lite_topic_offset_wrapper.map(|at| (at.consumer_offset, at.broker_offset)), Some((1, 2)));
    let group: LiteGroupInfo = c.query(RequestCode::GET_LITE_GROUP_INFO, &fields[..5]).await;
    let top: Vec<_> = group.lag_count_top_k.iter().map(|lag| (&*lag.lite_topic, lag.lag_count)).collect();
    assert_eq!((group.total_lag_count, group.unread_count, top), (3, 4, vec![("b", 2)]));
    measure(&member.broker.lite_context).unwrap();
    assert_eq!(lags(&scrape(&member.broker)), ["G T 4 0h"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn lag_age_covers_only_the_lite_topics_that_a_group_consumes() {
    let (_dir, member, mut c) = start(&[], &[]).await;
    let age = || {
        measure(&member.broker.lite_context).unwrap();
        testkit::http::sum(&scrape(&member.broker), "gantry_broker_consumer_lag_seconds", "").unwrap()
    };
    c.send(&[("other", "1")]).await;
    c.subscribe(&["a"]).await;
    let sent_ms = now_ms();
    testkit::wait::until("the message to age", || now_ms() > sent_ms + 100);
    assert_eq!(age(), 0.0);
    let before_ms = now_ms();
    c.send(&[("a", "2")]).await;
    assert!(age() <= (now_ms() - before_ms) as f64 / 1e3);
    c.subscribe(&["a", "other"]).await;
    assert!(age() >= 0.1);
}

/// In a campaign, this measures the memory that the manual states.
#[tokio::test(flavor = "multi_thread")]
async fn a_broker_holds_as_many_lite_topics_as_it_is_set_to() {
    let count = size("100", "65536");
    let settings =
        [("maxLmqConsumeQueueNum", count), ("tailCacheBytes", "1MiB"), ("mappedFileSizeCommitLog", "64MiB")];
    let (_dir, member, mut c) = start(&settings, &[]).await;
    let names: Vec<String> = (0..count.parse().unwrap()).map(|n: u32| format!("{n:032}")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let show = |when| {
        let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
        println!("{when}: {:?}", status.lines().find(|line| line.starts_with("RssAnon")));
    };
    show("empty");
    for some in names.chunks(256) {
        assert_eq!(c.send_batch(some).await, ResponseCode::SUCCESS);
    }
    show("with a message each");
    for some in names.chunks(256) {
        c.control_ok("PARTIAL_ADD", some).await;
    }
    show("subscribed");
    let (_member, mut c) = restart(member, &settings).await;
    assert_eq!(c.send_batch(&["more"]).await, ResponseCode::LMQ_QUOTA_EXCEEDED);
    let last = &names[names.len().saturating_sub(100)..];
    c.subscribe(last).await;
    assert_eq!(c.drain().await, last.iter().map(|name| format!("{name} 0 x")).collect::<Vec<_>>().join(", "));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pop_without_a_poll_time_waits_for_memory() {
    const ALL_MEMORY: usize = 8 << 20;
    let (_dir, member, mut client) = start(&[("maxBufferedBytes", "16MiB")], &[]).await;
    client.subscribe(&["a"]).await;
    client.send(&[("a", &"x".repeat(100_000))]).await;

    let mut request = Vec::new();
    let head = CommandHead::request(Serialization::Binary, RequestCode::SEND_MESSAGE_V2.0, 1);
    frame::encode(&mut request, &head, &NoFields, &vec![0; ALL_MEMORY]);
    let mut producer = TcpStream::connect(member.addr).await.unwrap();
    producer.write_all(&request[..100_000]).await.unwrap();
    until("the send has its memory", || member.stats.buffered_bytes.load(Relaxed) >= ALL_MEMORY).await;

    client.begin_pop(&[]).await;
    client.wire.assert_no_response().await;
    drop(producer);
    assert_eq!(client.popped().await.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pop_takes_nothing_that_exceeds_its_limit_and_tells_the_size() {
    let (_dir, _member, mut client) = start(&[], &[]).await;
    client.subscribe(&["a"]).await;
    client.send(&[("a", &"x".repeat(100_000))]).await;

    let mut pop = async |max_bytes: &str| {
        let fields = [
            ("clientId", client.id),
            ("consumerGroup", "G"),
            ("topic", "T"),
            ("maxMsgNum", "32"),
            ("invisibleTime", LONG_MS),
            ("pollTime", LONG_MS),
            ("maxBodyBytes", max_bytes),
        ];
        client.wire.call(RequestCode::POP_LITE_MESSAGE, &fields, b"").await
    };
    let first = pop("65536").await;
    assert_eq!((first.code, first.body.len()), (ResponseCode::POLLING_TIMEOUT, 0));

    let second = pop(first.field("neededBytes")).await;
    assert_eq!((popped(&second).len(), second.field("orderCountInfo")), (1, "0"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn with_synchronous_flush_an_acknowledgement_survives_a_crash() {
    let settings = [("flushDiskType", "SYNC_FLUSH")];
    let (dir, member, mut client) = start(&settings, &[]).await;
    client.subscribe(&["a"]).await;
    client.send(&[("a", "done")]).await;
    assert_eq!(client.drain().await, "a 0 done");
    client.send(&[("a", "open")]).await;
    member.kill().await;

    let member = Member::start(dir.path(), &settings).await;
    let mut client = Client::of(&member, "c").await;
    client.subscribe(&["a"]).await;
    assert_eq!(client.drain().await, "a 1 open");
    member.stop().await;
}
