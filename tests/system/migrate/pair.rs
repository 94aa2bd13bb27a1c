//! Two clusters of two broker groups each, for tests of single stages. A Gantry cluster stands in for the old one.

use std::collections::BTreeMap;
use std::process::Command;

use protocol::bodies::route::TopicRouteData;
use protocol::bodies::topic_config::perm;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::requests::Fields;
use serde_json::json;
use testkit::wait::until_within;
use tests::cluster::Cluster;
use tests::connection::Connection;
use tests::options::Options;

use crate::migrate::{SMALL, TIMEOUT, command};

pub struct Pair {
    pub old: Cluster,
    pub new: Cluster,
}

impl Pair {
    pub fn start() -> Pair {
        let options = Options { groups: 2, config: &[SMALL], ..Options::default() };
        Pair { old: Cluster::start("old", &options), new: Cluster::start("new", &options) }
    }

    /// Returns the command for a stage, with short times unless the line has its own.
    pub fn command(&self, line: &str) -> Command {
        let mut line = format!("migrate {line} --from {}", self.old.name_server(0));
        for (option, value) in [("--route-time", "300ms"), ("--timeout", "2m")] {
            if !line.contains(option) {
                line += &format!(" {option} {value}");
            }
        }
        command(&self.new, &Vec::from_iter(line.split(' ')))
    }

    /// Runs a stage that must succeed, and returns what it printed.
    #[track_caller]
    pub fn run(&self, line: &str) -> String {
        self.run_expecting(line, 0)
    }

    /// Runs a stage that must fail, and returns what it printed.
    #[track_caller]
    pub fn fail(&self, line: &str) -> String {
        self.run_expecting(line, 1)
    }

    /// Repeats a stage with a short timeout until it names a cause for its wait. It must not succeed.
    #[track_caller]
    pub fn assert_waits(&self, line: &str, cause: &str) {
        let mut seconds = 1;
        until_within(cause, TIMEOUT, || {
            seconds *= 2;
            let printed = self.fail(&format!("{line} --timeout {seconds}s"));
            printed.contains(cause).then_some(()).ok_or(printed)
        });
    }

    #[track_caller]
    fn run_expecting(&self, line: &str, status: i32) -> String {
        let output = self.command(line).output().unwrap();
        let printed = String::from_utf8([output.stderr, output.stdout].concat()).unwrap();
        println!("gantry migrate {line}\n{printed}");
        assert_eq!(output.status.code(), Some(status), "{line}: {printed}");
        printed
    }

    /// Creates a topic on each of these brokers, and waits until the old name server routes it there.
    pub fn create_topic(&self, topic: &str, queues: i32, brokers: &[String]) {
        let queues = queues.to_string();
        let fields = [
            ("topic", topic),
            ("readQueueNums", &queues),
            ("writeQueueNums", &queues),
            ("perm", "6"),
            ("order", "false"),
        ];
        for broker in brokers {
            call(broker, RequestCode::UPDATE_AND_CREATE_TOPIC, &fields, "");
        }
        until_within("its route", TIMEOUT, || {
            (self.write_queues(topic).len() == brokers.len()).then_some(())
        });
    }

    /// Returns the queues to which the old name server routes the producers of a topic, by broker group.
    pub fn write_queues(&self, topic: &str) -> BTreeMap<String, i32> {
        let body =
            call(&self.old.name_server(0), RequestCode::GET_ROUTEINFO_BY_TOPIC, &[("topic", topic)], "");
        let queues = TopicRouteData::decode(&body).unwrap().queue_datas.into_iter();
        let writable = queues.filter(|at| perm::is_writeable(at.perm) && at.write_queue_nums > 0);
        writable.map(|at| (at.broker_name, at.write_queue_nums)).collect()
    }

    #[track_caller]
    pub fn assert_write_queues(&self, topic: &str, expected: &[(&str, i32)]) {
        let expected = expected.iter().map(|(group, queues)| (group.to_string(), *queues));
        assert_eq!(self.write_queues(topic), BTreeMap::from_iter(expected), "{topic}");
    }
}

pub fn create_group(broker: &str, group: &str) {
    let body = json!({ "groupName": group }).to_string();
    call(broker, RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, &[], &body);
}

/// Stores a consumer group's offset on the first queue of a topic.
pub fn commit(broker: &str, group: &str, topic: &str, offset: i64) {
    let offset = offset.to_string();
    let fields = [("consumerGroup", group), ("topic", topic), ("queueId", "0"), ("commitOffset", &offset)];
    create_group(broker, group);
    call(broker, RequestCode::UPDATE_CONSUMER_OFFSET, &fields, "");
}

/// Sends messages to the first queue of a topic.
pub fn send(broker: &str, topic: &str, count: usize) {
    for _ in 0..count {
        call(broker, RequestCode::SEND_MESSAGE_V2, &send_fields(topic), "message");
    }
}

pub fn send_fields(topic: &str) -> [(&str, &str); 8] {
    [("a", "p"), ("b", topic), ("c", "TBW102"), ("d", "1"), ("e", "0"), ("f", "0"), ("g", "0"), ("h", "0")]
}

/// Sends a request until it succeeds, and returns the body of the response.
pub fn call(address: &str, code: RequestCode, fields: &[(&str, &str)], body: &str) -> Vec<u8> {
    until_within(code.name(), TIMEOUT, || {
        let response = Connection::connect(address)
            .and_then(|mut connection| connection.call(code, &Fields(fields), body.as_bytes()));
        match response {
            Ok(response) if response.code == ResponseCode::SUCCESS => Ok(response.body),
            other => Err(format!("{other:?}")),
        }
    })
}
