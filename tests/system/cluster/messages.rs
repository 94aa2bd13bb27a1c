//! Tests the CLI commands that find messages and resend dead letters, on a replicated cluster, both healthy and with
//! each kind of member down.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader};
use std::process::Stdio;

use protocol::bodies::heartbeat::{ConsumerData, HeartbeatData, SubscriptionData};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::message::{self, Decoded};
use protocol::requests::{Fields, NoFields};
use rustix::process::Signal;
use serde_json::{Value, json};
use testkit::wait::until;
use tests::cli::Cli;
use tests::cluster::Cluster;
use tests::connection::Connection;
use tests::consumer::commit;
use tests::ledger::pull;
use tests::options::Options;

const GROUP: &str = "billing";

/// Runs CLI commands against a cluster.
pub struct ClusterCli(pub Cluster);

impl Cli for ClusterCli {
    fn name_servers(&self) -> String {
        [0, 1].map(|index| self.0.name_server(index)).join(";")
    }
}

impl ClusterCli {
    fn start(name: &str) -> ClusterCli {
        let options = Options { name_servers: 2, groups: 2, replicas: 2, ..Options::default() };
        let cli = ClusterCli(Cluster::start(name, &options));
        cli.0.wait_registered();
        cli.wait_until_healthy();
        cli
    }

    /// Kills a member and keeps `gantry up` from restarting it while `then` runs.
    fn with_member_down(&self, member: &str, then: impl FnOnce()) {
        self.0.assert_logs_identical();
        self.0.gantry().signal(Signal::STOP);
        self.0.kill(member);
        if member.contains("-broker-") {
            until("status to show it", || (self.run("status").0 == 6).then_some(()));
        }
        then();
        self.0.gantry().signal(Signal::CONT);
        self.0.wait_ready(member);
        self.0.wait_registered();
        self.wait_until_healthy();
    }

    /// Returns the index of the broker group that stores the message.
    fn group_of(&self, message: &Value) -> u32 {
        let name = text(&message["broker"]);
        let number = name.rsplit('-').next().and_then(|number| number.parse().ok());
        number.expect("a name that ends with a number")
    }

    fn master_of(&self, message: &Value) -> Connection {
        Connection::connect(&self.0.broker(self.group_of(message))).expect("the broker serves")
    }

    /// Connects a consumer of the group to a member.
    fn consumer(&self, addr: &str, topic: &str, tag: &str) -> Connection {
        let subscription = SubscriptionData {
            topic: topic.to_owned(),
            sub_string: tag.to_owned(),
            tags_set: [tag.to_owned()].into(),
            ..SubscriptionData::default()
        };
        let consumer = ConsumerData {
            group_name: GROUP.to_owned(),
            subscription_data_set: vec![subscription],
            ..ConsumerData::default()
        };
        let heartbeat = HeartbeatData {
            client_id: "consumer".to_owned(),
            consumer_data_set: vec![consumer],
            ..HeartbeatData::default()
        };
        let mut talk = Connection::connect(addr).expect("the broker serves");
        let response = talk.call(RequestCode::HEART_BEAT, &NoFields, &heartbeat.encode());
        assert_eq!(response.expect("the broker answers").code, ResponseCode::SUCCESS);
        talk
    }
}

pub fn text(value: &Value) -> &str {
    value.as_str().expect("a text")
}

/// Sends a message back like a consumer that failed to process it. A negative level makes it a dead letter.
fn send_back(broker: &mut Connection, log_offset: i64, delay_level: &str) {
    let fields = [("offset", &*log_offset.to_string()), ("group", GROUP), ("delayLevel", delay_level)];
    let response = broker.call(RequestCode::CONSUMER_SEND_MSG_BACK, &Fields(&fields), b"");
    let response = response.expect("the broker answers");
    assert_eq!(response.code, ResponseCode::SUCCESS, "{}", response.remark);
}

#[test]
fn message_can_be_found_traced_and_resent_with_any_member_down() {
    let cli = ClusterCli::start("messages");
    cli.run_ok("topic create orders --queues 1");
    let sent =
        &cli.json("produce orders --key order-17 --key eu --tag new --property colour=red --body hello")[0];
    let id = text(&sent["id"]);
    let found = || {
        let (broker, queue, offset) = (text(&sent["broker"]), &sent["queue"], &sent["offset"]);
        let shown = cli.json(&format!("message show {id}"));
        let offset_id = text(&shown[0]["offset_id"]);
        let others = [
            format!("message find {id} --topic orders --since 1h"),
            format!("message show {offset_id}"),
            "message find --key order-17".to_owned(),
            format!("message show --topic orders --broker {broker} --queue {queue} --offset {offset}"),
        ];
        // Results are sorted oldest first. Retries and resent copies have the same id or key.
        for line in others {
            assert_eq!(cli.json(&line)[0], shown[0], "{line}");
        }
        shown[0].clone()
    };
    let shown = found();
    let names = ["id", "topic", "broker", "offset", "body", "way", "reconsumed"];
    let expected = json!([id, "orders", sent["broker"], 0, "hello", null, 0]);
    assert_eq!(json!(names.map(|name| shown[name].clone())), expected);
    assert_eq!(
        [&shown["properties"]["TAGS"], &shown["properties"]["KEYS"], &shown["properties"]["colour"]],
        ["new", "order-17 eu", "red"]
    );
    assert!(cli.run_ok(&format!("message show {id}")).ends_with("\n\n  hello\n"));
    check_errors(&cli, id);
    check_consumer_states(&cli, id, &shown);
    let master = cli.0.broker_member(cli.group_of(sent));
    cli.with_member_down(&master, || {
        assert_eq!(found(), shown, "a slave has it");
        until("a slave to report the dead letter", || {
            let groups = cli.json(&format!("message consumers {id}"));
            (groups.first()?["state"] == "dead_letter").then_some(())
        });
        check_resend(&cli, id);
    });
    cli.with_member_down(&cli.0.member(cli.group_of(sent), 1), || {
        assert_eq!(found(), shown);
        check_resend(&cli, id);
    });
    cli.with_member_down(&cli.0.name_server_member(0), || {
        assert_eq!(found(), shown);
        check_resend(&cli, id);
    });
    check_timers(&cli);
}

fn check_timers(cli: &ClusterCli) {
    let sent = cli.json("produce orders --delay 30d");
    let shown = cli.run_ok(&format!("message show {}", sent[0]["id"].as_str().expect("an id")));
    assert!(
        shown.contains("parked until ") && shown.contains("for topic orders\noutcome     pending"),
        "{shown}"
    );
    assert!(cli.run_failing("produce orders --deliver-at 2999-01-01").contains("timerMaxDelaySec"));
}

fn check_errors(cli: &ClusterCli, id: &str) {
    let nothing = cli.run_failing("message show NOBODY --topic orders");
    let expected = "gantry: no message with id NOBODY is found in topic orders; without --topic all topics are searched\n";
    assert_eq!(nothing, expected);
    // A listener that is not a broker of the cluster.
    let outside = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    outside.set_nonblocking(true).expect("a socket that does not wait");
    let address = outside.local_addr().expect("its address");
    let refused = cli.run_failing(&format!("message show {}", message::offset_msg_id(address, 0)));
    assert!(refused.contains(&format!("the broker at {address}, position 0")), "{refused}");
    assert!(outside.accept().is_err(), "an id made the command connect to an address outside the cluster");
    let refused = cli.run_failing("message show --topic orders --broker nobody --queue 0 --offset 0");
    assert!(refused.contains("topic orders is not on a broker nobody; it is on: "), "{refused}");
    let refused = cli.run_failing(&format!("message resend {id} --to SCHEDULE_TOPIC_XXXX"));
    assert!(refused.contains("topic SCHEDULE_TOPIC_XXXX is a system topic"), "{refused}");
    let refused = cli.run_failing(&format!("message resend {id} --to gone"));
    assert!(refused.ends_with("create it with: gantry topic create gone\n"), "{refused}");
}

/// Checks the reported state of a message in a consumer group: pending, consumed, retried, dead letter.
fn check_consumer_states(cli: &ClusterCli, id: &str, message: &Value) {
    let states = || -> Vec<Value> {
        let groups = cli.json(&format!("message consumers {id}"));
        groups.iter().map(|group| json!([group["group"], group["state"], group["failed"]])).collect()
    };
    let becomes = |state: &str, failed: i32| {
        let expected = [json!([GROUP, state, failed])];
        until(&format!("the message to be {state}"), || (states() == expected).then_some(()));
    };
    assert_eq!(states(), Vec::<Value>::new());
    let mut broker = cli.master_of(message);
    let addr = cli.0.broker(cli.group_of(message));
    let other_tag = cli.consumer(&addr, "orders", "old");
    becomes("filtered", 0);
    drop(other_tag);
    becomes("not_online", 0);
    // Otherwise the broker would remember the other tag.
    cli.run_ok(&format!("group delete {GROUP}"));
    assert_eq!(states(), Vec::<Value>::new());
    let online = cli.consumer(&addr, "orders", "new");
    becomes("not_yet", 0);
    commit(&mut broker, GROUP, "orders", 0, 0).expect("the broker answers");
    drop(online);
    becomes("not_online", 0);
    pull(&mut broker, GROUP, "orders", 0, 0, 0).expect("the broker answers");
    commit(&mut broker, GROUP, "orders", 0, 1).expect("the broker answers");
    becomes("consumed", 0);
    let log_offset = message["log_offset"].as_i64().expect("a position");
    // The delay of level 18 is longer than this test takes.
    send_back(&mut broker, log_offset, "18");
    becomes("tried_again", 1);
    send_back(&mut broker, log_offset, "-1");
    becomes("dead_letter", 1);
    let ways: Vec<String> = cli.json(&format!("message show {id}"))[1..]
        .iter()
        .map(|message| text(&message["way"]).to_owned())
        .collect();
    let failed = "after it failed 1 time; first in topic orders";
    assert_eq!(
        ways,
        [
            format!("parked for delay level 18, then tried again by group {GROUP} {failed}"),
            format!("given up by group {GROUP} {failed}"),
        ]
    );
}

fn check_resend(cli: &ClusterCli, id: &str) {
    let before = cli.json("consume orders").len();
    assert_eq!(cli.json(&format!("message resend {id} --dry-run"))[0]["sent"], false);
    assert_eq!(cli.json("consume orders").len(), before);
    let new = cli.json(&format!("message resend {id}"))[0]["new_id"].clone();
    let found = &cli.json(&format!("message show {} --topic orders", text(&new)))[0];
    assert_eq!(
        [&found["body"], &found["properties"]["colour"], &found["properties"]["KEYS"]],
        ["hello", "red", "order-17 eu"]
    );
    assert_eq!(found["reconsumed"], 0);
}

#[test]
fn dead_letters_are_listed_and_resent_once_with_any_member_down() {
    let cli = ClusterCli::start("letters");
    cli.run_ok("topic create orders --queues 1");
    cli.run_ok("topic create bills --queues 1");
    let mut ids = Vec::new();
    for topic in ["orders", "bills", "orders", "bills", "orders"] {
        // On either broker group.
        for message in cli.json(&format!("produce {topic} --count 2 --key k --body {topic}")) {
            ids.push(text(&message["id"]).to_owned());
        }
    }
    for id in &ids {
        let message = &cli.json(&format!("message show {id}"))[0];
        let log_offset = message["log_offset"].as_i64().expect("a position");
        send_back(&mut cli.master_of(message), log_offset, "-1");
    }
    let listed = || {
        let rows = cli.json("dead-letters list");
        assert_eq!(rows.len(), 1);
        assert_eq!([&rows[0]["group"], &rows[0]["topics"]], [&json!(GROUP), &json!(["bills", "orders"])]);
        (rows[0]["letters"].as_u64(), rows[0]["sent_again"].as_u64())
    };
    // Counts the dead letters per result.
    let resend = |rest: &str| -> BTreeMap<String, usize> {
        let mut results = BTreeMap::new();
        for letter in cli.json(&format!("dead-letters resend {GROUP}{rest}")) {
            *results.entry(text(&letter["result"]).to_owned()).or_default() += 1;
        }
        results
    };
    let sent = |results: &BTreeMap<String, usize>| results["sent"];
    until("name servers to know the letters' topic on both brokers", || {
        (cli.json("dead-letters list").first()?["letters"] == 10).then_some(())
    });
    assert_eq!(listed(), (Some(10), Some(0)));
    let shown = cli.json(&format!("dead-letters show {GROUP} --max 3"));
    let of_letters = |letters: &[Value]| -> Vec<String> {
        letters.iter().map(|letter| text(&letter["id"]).to_owned()).collect()
    };
    assert_eq!(of_letters(&shown), ids[7..]);
    assert_eq!([&shown[2]["topic"], &shown[2]["failed"]], [&json!("orders"), &json!(1)]);

    assert_eq!(resend(" --dry-run"), [("would_be_sent".to_owned(), 10)].into());
    assert_eq!(resend(&format!(" {}", ids[4])), [("sent".to_owned(), 1)].into());
    assert_eq!(sent(&resend(" --limit 2")), 2);
    assert_eq!(listed(), (Some(10), Some(3)));
    let refused = cli.run_failing("dead-letters resend billing NOBODY");
    assert!(refused.starts_with("gantry: group billing has no dead letter with id NOBODY"), "{refused}");
    let refused = cli.run_failing("dead-letters show nobody");
    assert!(refused.starts_with("gantry: group nobody has no dead letters"), "{refused}");
    cli.with_member_down(&cli.0.broker_member(0), || {
        assert_eq!(listed(), (Some(10), Some(3)));
        assert_eq!(sent(&resend(" --limit 3")), 3);
    });
    cli.with_member_down(&cli.0.member(1, 1), || {
        assert_eq!(listed(), (Some(10), Some(6)));
        assert_eq!(sent(&resend(" --limit 1")), 1);
    });
    cli.with_member_down(&cli.0.name_server_member(0), || {
        let stdout = cli.run_ok("dead-letters resend billing");
        assert!(stdout.contains("\n3 dead letters of group billing sent again "), "{stdout}");
        assert!(stdout.ends_with("; 7 had been before\n"), "{stdout}");
    });
    assert_eq!(resend(""), [("sent_before".to_owned(), 10)].into());
    assert_eq!([cli.json("consume orders").len(), cli.json("consume bills").len()], [12, 8]);
    // A dead letter whose topic was deleted is not resent: an administrator must decide.
    let bill = &cli.json("produce bills --body late")[0];
    let bill = &cli.json(&format!("message show {}", text(&bill["id"])))[0];
    send_back(&mut cli.master_of(bill), bill["log_offset"].as_i64().expect("a position"), "-1");
    // That also deletes the resent copies, so only the brokers' marks show which dead letters were resent.
    cli.run_ok("topic delete bills");
    let (status, stdout, stderr) = cli.run("dead-letters resend billing");
    assert_eq!((status, stderr.starts_with("gantry: some letters cannot be sent")), (1, true), "{stderr}");
    assert!(stdout.ends_with("; 10 had been before\n1 cannot be: topic bills does not exist\n"), "{stdout}");

    assert_eq!(
        cli.run_ok("dead-letters delete billing --dry-run"),
        "would delete 11 dead letters of group billing\n"
    );
    let refused = cli.run_failing("dead-letters delete billing");
    assert!(refused.contains("confirm with --yes"), "{refused}");
    assert_eq!(listed(), (Some(11), Some(10)));
    assert_eq!(cli.json("dead-letters delete billing --yes")[0]["letters"], 11);
    assert_eq!([cli.json("dead-letters list").len(), cli.json("dead-letters show billing").len()], [0, 0]);
}

#[test]
fn interrupted_resend_loses_no_dead_letter_and_can_be_resumed() {
    const LETTERS: usize = 500;
    let cluster = Cluster::start("interrupted", &Options { name_servers: 2, ..Options::default() });
    let cli = ClusterCli(cluster);
    cli.run_ok("topic create orders --queues 1");
    cli.run_ok(&format!("produce orders --count {LETTERS}"));
    let mut broker = Connection::connect(&cli.0.broker(0)).expect("the broker serves");
    let mut next = 0;
    while next < LETTERS as i64 {
        let records = pull(&mut broker, GROUP, "orders", 0, next, 32).expect("the broker answers").body;
        let mut rest = &records[..];
        while let Decoded::Record(record) = message::decode(rest, rest.len()) {
            send_back(&mut broker, record.physical_offset, "-1");
            next = record.queue_offset + 1;
            rest = &rest[record.total_size..];
        }
    }
    for signal in [Signal::KILL, Signal::INT] {
        let line = format!("dead-letters resend {GROUP} --output json");
        let mut run = cli.command(&line).stdout(Stdio::piped()).spawn().expect("gantry runs");
        let mut lines = BufReader::new(run.stdout.take().expect("a pipe")).lines();
        let is_sent =
            |line: &std::io::Result<String>| line.as_ref().is_ok_and(|line| line.contains("\"sent\""));
        assert!(lines.any(|line| is_sent(&line)), "some are sent");
        tests::process::Process(run.id()).signal(signal);
        let rest = lines.count();
        let status = run.wait().expect("it ends");
        assert!(
            rest < LETTERS - 1 && status.success() == (signal == Signal::INT),
            "{signal:?}: {rest}, {status}"
        );
    }
    cli.run_ok(&format!("dead-letters resend {GROUP}"));
    let copies: BTreeSet<String> = cli
        .json("consume orders")
        .split_off(LETTERS)
        .iter()
        .map(|message| text(&message["body"]).to_owned())
        .collect();
    assert_eq!(copies.len(), LETTERS, "each message comes again");
    let last = cli.run_ok(&format!("dead-letters resend {GROUP}"));
    assert_eq!(last, format!("0 dead letters of group {GROUP} sent again; {LETTERS} had been before\n"));
}
