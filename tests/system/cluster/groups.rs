//! Tests the CLI together with consumer groups of each kind, on two masters and a proxy: dead letters that are resent to
//! one group, message types and orderly groups.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::{self, Decoded};
use protocol::properties;
use protocol::requests::Fields;
use proxy::grpc::client::Channel;
use proxy::time::duration;
use proxy::v2::receive_message_response::Content;
use proxy::v2::*;
use serde_json::{Value, json};
use testkit::wait::until;
use tests::cli::Cli;
use tests::cluster::Cluster;
use tests::connection::Connection;
use tests::consumer::commit;
use tests::ledger::pull;
use tests::options::Options;
use tokio::runtime::Runtime;

use super::messages::{ClusterCli, text};

#[test]
fn dead_letters_are_resent_only_to_their_group() {
    let fixture = Fixture::start();
    check_grpc_group(&fixture);
    check_fifo_group(&fixture);
    check_remoting_group(&fixture);
    check_stored_retry_topics(&fixture);
}

fn check_grpc_group(fixture: &Fixture) {
    let (cli, group, topic) = (&fixture.cli, "pay_eu", "new_orders");
    cli.run_ok("topic create new_orders --queues 1");
    cli.run_ok("group create pay_eu --retries 1");
    let sent = cli.json("produce new_orders --count 2 --tag t --key k --property colour=red");
    assert_ne!(sent[0]["broker"], sent[1]["broker"]);
    fixture.take("shipping", topic, 2);
    fixture.take(group, topic, 2).iter().for_each(|message| fixture.fail(group, message));
    let retries = fixture.take(group, topic, 2);
    until("the POP retry to be reported", || {
        let groups = cli.json(&format!("message consumers {} --topic {topic}", text(&sent[0]["id"])));
        groups.iter().any(|row| row["group"] == group && row["state"] == "tried_again")
    });
    retries.iter().for_each(|message| fixture.fail(group, message));
    until("the proxy to store the dead letters", || {
        assert_eq!(fixture.receive(group, topic), []);
        fixture.letters(group) == 2
    });
    assert_eq!(cli.json("dead-letters list")[0]["topics"], json!([topic]));
    assert_eq!(cli.json("consume %DLQ%pay_eu")[0]["properties"]["DLQ_ORIGIN_TOPIC"], topic);
    let letter = &fixture.take("reader", "%DLQ%pay_eu", 2)[0];
    assert_eq!(system(letter).dead_letter_queue.as_ref().unwrap().topic, topic);

    assert_eq!(fixture.resend("pay_eu --group-only --dry-run"), ["would_be_sent"; 2]);
    assert_eq!(fixture.resend("pay_eu --group-only --limit 1"), ["sent"]);
    assert_eq!(fixture.resend("pay_eu --group-only"), ["sent", "sent_before"]);
    assert_eq!(fixture.resend("pay_eu"), ["sent_before"; 2]);
    let copies = fixture.take(group, topic, 2);
    for copy in &copies {
        let system = system(copy);
        assert_eq!((system.delivery_attempt, system.tag(), &*system.keys[0]), (Some(1), "t", "k"));
        assert_eq!((&system.dead_letter_queue, &*copy.user_properties["colour"]), (&None, "red"));
    }
    assert_eq!(fixture.receive("shipping", topic), []);
    // This group's retry topic has the same name.
    cli.run_ok("topic create eu_new_orders --queues 1");
    assert_eq!(fixture.receive("pay", "eu_new_orders"), []);

    fixture.dead_letter(group, &copies[0]);
    assert_eq!(fixture.resend("pay_eu"), ["sent", "sent_before", "sent_before"]);
    assert_eq!(fixture.take("shipping", topic, 1)[0].body, copies[0].body);
}

fn check_fifo_group(fixture: &Fixture) {
    let (cli, group, topic) = (&fixture.cli, "ledger", "entries");
    cli.run_ok("topic create entries --queues 1 --type FIFO");
    cli.run_ok("group create ledger --orderly");
    for body in ["1", "2", "3"] {
        assert_eq!(fixture.send_fifo(topic, body).code(), Code::Ok);
    }
    fixture.take(group, topic, 3).iter().for_each(|message| fixture.dead_letter(group, message));
    until("the dead letters to be routed", || fixture.letters(group) == 3);
    assert_eq!(fixture.resend("ledger --group-only"), ["sent"; 3]);
    for attempt in [1, 2] {
        let copies = fixture.take(group, topic, 3);
        assert_eq!(Vec::from_iter(copies.iter().map(|copy| &copy.body)), ["1", "2", "3"]);
        for copy in &copies {
            // Only the first message of an orderly batch can have been tried.
            let tried = if copy.body == "1" { attempt } else { 1 };
            assert_eq!((system(copy).delivery_attempt(), system(copy).message_group()), (tried, "account"));
            if attempt == 1 { fixture.fail(group, copy) } else { fixture.dead_letter(group, copy) }
        }
    }
    assert_eq!((fixture.letters(group), cli.json("consume entries").len()), (6, 3));
}

fn check_remoting_group(fixture: &Fixture) {
    let cli = &fixture.cli;
    cli.run_ok("topic create bills --queues 1");
    cli.run_ok("group create mail");
    fixture.store_letters("mail", &["bills"; 3]);
    let is_rejected = |why: &str| {
        let (status, stdout, stderr) = cli.run("dead-letters resend mail --group-only");
        assert!(
            status == 1 && stdout.contains(why) && stderr.contains("without --group-only"),
            "{stdout}{stderr}"
        );
    };
    is_rejected("start a consumer first");

    let mut consumer = fixture.master();
    let heartbeat = |topics: &[&str]| {
        let topics = Vec::from_iter(topics.iter().map(|topic| json!({ "topic": topic, "subString": "*" })));
        let data =
            json!({ "groupName": "mail", "consumeType": "CONSUME_PASSIVELY", "subscriptionDataSet": topics });
        json!({ "clientID": "c", "consumerDataSet": [data] })
    };
    call(&mut consumer, RequestCode::HEART_BEAT, &[], &heartbeat(&["bills"]));
    is_rejected("its consumers read no retry topic");
    // A client chooses its own ID, which must not control the terminal.
    let data = json!({ "groupName": "other", "consumeType": "CONSUME_PASSIVELY" });
    let mut other = fixture.master();
    call(
        &mut other,
        RequestCode::HEART_BEAT,
        &[],
        &json!({ "clientID": "a\x1b[31m\nforged", "consumerDataSet": [data] }),
    );
    let shown = cli.run_ok("group clients other");
    assert!(shown.contains("\\nforged") && !shown.contains('\x1b'), "{shown:?}");
    drop(other);
    call(&mut consumer, RequestCode::HEART_BEAT, &[], &heartbeat(&["bills", "%RETRY%mail"]));
    commit(&mut consumer, "mail", "%RETRY%mail", 0, 0).unwrap();
    let describes_retries =
        |options| cli.run_ok(&format!("group describe mail{options}")).contains("%RETRY%mail");
    assert!(
        describes_retries(" -o json") && !describes_retries(""),
        "only the table omits an unused retry queue"
    );
    // While an orderly consumer holds a lock, an ordinary send to its retry topic becomes a dead letter.
    let queue = json!({ "topic": "bills", "brokerName": "groups-broker-0", "queueId": 0 });
    let lock = json!({ "consumerGroup": "mail", "clientId": "c", "mqSet": [queue] });
    call(&mut consumer, RequestCode::LOCK_BATCH_MQ, &[], &lock);
    for offset in 0..2 {
        cli.run_ok("dead-letters resend mail --group-only --limit 1");
        let body = pull(&mut consumer, "mail", "%RETRY%mail", 0, offset, 32).unwrap().body;
        let Decoded::Record(copy) = message::decode(&body, body.len()) else { panic!("no copy at {offset}") };
        let topic = properties::get(copy.properties, "RETRY_TOPIC");
        assert_eq!((copy.reconsume_times, topic, copy.total_size), (0, Some("bills"), body.len()));
        commit(&mut consumer, "mail", "%RETRY%mail", 0, offset + 1).unwrap();
        // The group is offline for the second dead letter.
        let fields = [("clientID", "c"), ("consumerGroup", "mail")];
        call(&mut consumer, RequestCode::UNREGISTER_CLIENT, &fields, &json!({}));
    }
    assert!(describes_retries(""));
    let lite = json!({ "groupName": "mail", "attributes": { "+lite.bind.topic": "bills" } });
    call(&mut consumer, RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, &[], &lite);
    is_rejected("2 had been before\n1 cannot be: cannot resend only to group mail: it reads lite topics");
    assert_eq!(cli.json("consume bills").len(), 0);
}

/// Earlier brokers stored the POP retry topic as the original topic.
fn check_stored_retry_topics(fixture: &Fixture) {
    fixture.cli.run_ok("topic create t_1 --queues 1");
    assert_eq!(fixture.receive("g_1", "t_1"), []);
    fixture.store_letters("g_1", &["%RETRY%g_1_t_1", "%RETRY%g_1+t_1"].repeat(2));
    assert!(fixture.cli.json("dead-letters show g_1").iter().all(|letter| letter["topic"] == "t_1"));
    assert_eq!(fixture.resend("g_1 --group-only --limit 2"), ["sent"; 2]);
    assert_eq!(fixture.resend("g_1"), ["sent", "sent", "sent_before", "sent_before"]);
    fixture.take("g_1", "t_1", 4);
    assert_eq!(fixture.cli.json("consume t_1").len(), 2);
}

#[test]
fn fifo_is_set_up_with_the_commands_that_errors_name() {
    let fixture = Fixture::start();
    let cli = &fixture.cli;
    cli.run_ok("topic create plain --queues 1");
    let status = fixture.send_fifo("plain", "1");
    assert_eq!(status.code, 40014);
    assert!(status.message.contains("gantry topic create plain --type FIFO"), "{}", status.message);
    let changed = cli.run_ok("topic create plain --type fifo");
    assert!(changed.contains("changed from 1 queue to 1 queue for FIFO messages"), "{changed}");
    assert_eq!(cli.json("topic create plain --queues 2")[0]["type"], "FIFO");
    assert_eq!(cli.run("topic create plain --type sorted").0, 2);

    for (kind, warnings) in [("LITE", 0), ("LITE", 0), ("DELAY", 1)] {
        let (status, _, stderr) = cli.run(&format!("topic create typed --type {kind}"));
        assert_eq!((status, stderr.matches("--type LITE").count()), (0, warnings), "{stderr}");
    }
    let status = fixture.send_fifo("typed", "1");
    assert!(status.code == 40014 && status.message.ends_with("use another topic"), "{status:?}");

    cli.run_ok("topic create T --queues 1 --type FIFO");
    for body in ["1", "2"] {
        assert_eq!(fixture.send_fifo("T", body).code(), Code::Ok);
    }
    for body in ["1", "2"] {
        let message = &fixture.take("G", "T", 1)[0];
        assert_eq!((&message.body[..], fixture.receive("G", "T")), (body.as_bytes(), vec![]));
        fixture.ack("G", message);
    }
}

#[test]
fn reset_and_copy_start_from_the_oldest_message_in_flight() {
    let fixture = Fixture::start();
    let cli = &fixture.cli;
    cli.run_ok("topic create T --queues 1");
    cli.run_ok("produce T --count 20");
    for message in fixture.take("G", "T", 20).iter().filter(|message| system(message).queue_offset() != 1) {
        fixture.ack("G", message);
    }
    until("the offsets to be stored", || cli.json("group describe G").len() == 2);
    let plan = |command: &str| {
        let row = &cli.json(&format!("group {command}"))[0];
        json!([row["offset"], row["new_offset"], row["again"], row["skipped"]])
    };
    assert_eq!(plan("reset G --to 5 --dry-run"), json!([1, 5, 5, 1]));
    assert_eq!(plan("copy G H"), json!([null, 1, 0, 1]));
    cli.run_ok("group reset H --to 5");
    assert_eq!(plan("copy G H --dry-run"), json!([5, 1, 4, 0]));
    assert_eq!(plan("copy H G"), json!([1, 5, 5, 1]));
    cli.run_ok("group reset G --to 1");
    fixture.take("G", "T", 18);
}

struct Fixture {
    cli: ClusterCli,
    channel: Channel,
    runtime: Runtime,
}

impl Fixture {
    fn start() -> Fixture {
        let manifest = Options { name_servers: 2, groups: 2, ..Options::default() }.manifest("groups")
            + "  proxy: { enabled: true, replicas: 1, config: { grpcClientConsumerMinLongPollingTimeoutMillis: \"0\" } }\n";
        let (cli, runtime) = (ClusterCli(Cluster::from_manifest(&manifest)), Runtime::new().unwrap());
        cli.wait_until_healthy();
        cli.0.wait_ready("groups-proxy-0");
        let addr = format!("127.0.0.1:{}", 8081 + cli.0.port_offset());
        Fixture { cli, channel: runtime.block_on(Channel::connect(&addr, "client")).unwrap(), runtime }
    }

    fn master(&self) -> Connection {
        Connection::connect(&self.cli.0.broker(0)).unwrap()
    }

    fn letters(&self, group: &str) -> usize {
        self.cli.run(&format!("dead-letters show {group} --output json")).1.lines().count()
    }

    /// Returns the results in alphabetical order.
    fn resend(&self, arguments: &str) -> Vec<String> {
        let rows = self.cli.json(&format!("dead-letters resend {arguments}"));
        let mut results = Vec::from_iter(rows.iter().map(|row| text(&row["result"]).to_owned()));
        results.sort();
        results
    }

    /// Stores dead letters with these original topics, by sending retries that exceed the limit.
    fn store_letters(&self, group: &str, topics: &[&str]) {
        for topic in topics {
            let (retry, properties) = (format!("%RETRY%{group}"), format!("RETRY_TOPIC\u{1}{topic}"));
            let values = ["p", &retry, "TBW102", "1", "0", "0", "0", "0", &properties, "99"];
            let fields = Vec::from_iter("a b c d e f g h i j".split(' ').zip(values));
            call(&mut self.master(), RequestCode::SEND_MESSAGE_V2, &fields, &json!("body"));
        }
        until("the dead letters to be routed", || self.letters(group) == topics.len());
    }

    fn send_fifo(&self, topic: &str, body: &'static str) -> Status {
        let system = SystemProperties {
            message_id: body.into(),
            message_group: Some("account".into()),
            ..Default::default()
        };
        let message = Message {
            topic: name(topic),
            system_properties: Some(system),
            body: body.into(),
            ..Default::default()
        };
        let sent = self
            .channel
            .call::<SendMessageResponse>("SendMessage", SendMessageRequest { messages: vec![message] });
        self.runtime.block_on(sent).unwrap().status.unwrap()
    }

    /// Receives once from each broker group.
    fn receive(&self, group: &str, topic: &str) -> Vec<Message> {
        let mut messages = Vec::new();
        for index in 0..2 {
            let broker = Some(Broker { name: format!("groups-broker-{index}"), ..Default::default() });
            let request = ReceiveMessageRequest {
                group: name(group),
                message_queue: Some(MessageQueue { topic: name(topic), broker, ..Default::default() }),
                batch_size: 32,
                invisible_duration: Some(duration(600_000)),
                long_polling_timeout: Some(duration(50)),
                ..Default::default()
            };
            let parts = async { self.channel.start("ReceiveMessage", request).await?.all().await };
            for ReceiveMessageResponse { content } in self.runtime.block_on(parts).unwrap() {
                if let Some(Content::Message(message)) = content {
                    messages.push(message);
                }
            }
        }
        messages
    }

    fn take(&self, group: &str, topic: &str, count: usize) -> Vec<Message> {
        let mut messages = Vec::new();
        until(&format!("group {group} to receive {count} messages"), || {
            messages.extend(self.receive(group, topic));
            messages.len() >= count
        });
        assert_eq!(messages.len(), count);
        messages
    }

    fn ack(&self, group: &str, message: &Message) {
        let entry =
            AckMessageEntry { receipt_handle: system(message).receipt_handle().into(), ..Default::default() };
        let request =
            AckMessageRequest { group: name(group), topic: message.topic.clone(), entries: vec![entry] };
        let response: AckMessageResponse =
            self.runtime.block_on(self.channel.call("AckMessage", request)).unwrap();
        assert_eq!(response.status.unwrap().code(), Code::Ok);
    }

    /// Requests a retry, as a push consumer does after a failure.
    fn fail(&self, group: &str, message: &Message) {
        let request = ChangeInvisibleDurationRequest {
            group: name(group),
            topic: message.topic.clone(),
            receipt_handle: system(message).receipt_handle().into(),
            invisible_duration: Some(duration(1)),
            ..Default::default()
        };
        let response: ChangeInvisibleDurationResponse =
            self.runtime.block_on(self.channel.call("ChangeInvisibleDuration", request)).unwrap();
        assert_eq!(response.status.unwrap().code(), Code::Ok);
    }

    fn dead_letter(&self, group: &str, message: &Message) {
        let request = ForwardMessageToDeadLetterQueueRequest {
            group: name(group),
            topic: message.topic.clone(),
            receipt_handle: system(message).receipt_handle().into(),
            ..Default::default()
        };
        let response: ForwardMessageToDeadLetterQueueResponse =
            self.runtime.block_on(self.channel.call("ForwardMessageToDeadLetterQueue", request)).unwrap();
        assert_eq!(response.status.unwrap().code(), Code::Ok);
    }
}

fn name(name: &str) -> Option<Resource> {
    Some(Resource { name: name.into(), ..Default::default() })
}

fn system(message: &Message) -> &SystemProperties {
    message.system_properties.as_ref().unwrap()
}

fn call(broker: &mut Connection, code: RequestCode, fields: &[(&str, &str)], body: &Value) {
    let response = broker.call(code, &Fields(fields), body.to_string().as_bytes()).unwrap();
    assert_eq!(response.code, ResponseCode::SUCCESS, "{code}: {}", response.remark);
}
