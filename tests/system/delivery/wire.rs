//! The requests of producers and consumers, on queue 0 of one broker.

use std::process::Command;

use protocol::bodies::heartbeat::{
    ConsumeFromWhere, ConsumeType, ConsumerData, HeartbeatData, SubscriptionData,
};
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::message::{Decoded, decode};
use protocol::names::retry_topic;
use protocol::properties;
use protocol::requests::Fields;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::command::{gantry, output};
use tests::connection::{Connection, Response};
use tests::ledger::pull;
use tests::options::Options;
use tests::pending_messages::{message, now_ms, pop};

pub const TOPIC: &str = "Orders";

pub struct Wire(pub Connection);

/// A message that a consumer has received.
#[derive(Debug, Clone)]
pub struct Received {
    pub body: String,
    pub attempts: i32,
    pub physical: i64,
    pub properties: String,
    offset: i64,
    handle: String,
}

/// Returns a manifest in which broker groups join and leave within seconds.
pub fn quick_manifest(options: &Options<'_>) -> String {
    let quick = "  brokers:\n    scaleOut: { readOnlyTime: 1s }\n    scaleIn: { minDrainTime: 1s }\n";
    options.manifest("delivery").replace("  brokers:\n", quick)
}

/// Runs a command of the CLI against a cluster, and returns its output.
pub fn run(cluster: &Cluster, args: &[&str]) -> String {
    output(Command::new(gantry()).args(args).args(["-n", &cluster.name_server(0)]))
}

pub fn bodies(messages: &[Received]) -> Vec<&str> {
    messages.iter().map(|message| message.body.as_str()).collect()
}

impl Wire {
    pub fn to(address: &str) -> Wire {
        Wire(until("a connection", || Connection::connect(address).ok()))
    }

    pub fn call(&mut self, code: RequestCode, fields: &[(&str, &str)], body: &[u8]) -> Response {
        self.0.call(code, &Fields(fields), body).unwrap()
    }

    pub fn succeed(&mut self, code: RequestCode, fields: &[(&str, &str)], body: &[u8]) -> Response {
        let response = self.call(code, fields, body);
        assert_eq!(response.code, ResponseCode::SUCCESS, "{code}: {}", response.remark);
        response
    }

    pub fn create_group(&mut self, config: &SubscriptionGroupConfig) {
        self.succeed(RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, &[], &config.encode());
    }

    pub fn try_send(&mut self, body: &str, properties: &str, born_ms: i64) -> Response {
        let born_ms = born_ms.to_string();
        self.call(RequestCode::SEND_MESSAGE_V2, &message(TOPIC, "0", &born_ms, properties), body.as_bytes())
    }

    /// Sends a message, as soon as the broker accepts any.
    pub fn send(&mut self, body: &str, properties: &str) -> Response {
        until("a successful send", || {
            Some(self.try_send(body, properties, now_ms())).filter(|sent| sent.code == ResponseCode::SUCCESS)
        })
    }

    /// Registers a push consumer of the remoting client.
    pub fn join(&mut self, group: &str, consume_from_where: ConsumeFromWhere) {
        let subscribe = |topic| SubscriptionData { topic, sub_string: "*".to_owned(), ..Default::default() };
        let consumer = ConsumerData {
            consume_from_where,
            consume_type: ConsumeType::ConsumePassively,
            group_name: group.to_owned(),
            subscription_data_set: [TOPIC.to_owned(), retry_topic(group)].map(subscribe).into(),
            ..Default::default()
        };
        let heartbeat = HeartbeatData {
            client_id: "c".to_owned(),
            consumer_data_set: vec![consumer],
            ..Default::default()
        };
        self.succeed(RequestCode::HEART_BEAT, &[], &heartbeat.encode());
    }

    pub fn leave(&mut self, group: &str) {
        self.succeed(RequestCode::UNREGISTER_CLIENT, &[("clientID", "c"), ("consumerGroup", group)], b"");
    }

    /// Returns the offset at which the broker starts a consumer, or `None` if it lets the client decide.
    pub fn start_offset(&mut self, group: &str, topic: &str) -> Option<i64> {
        let queue = [("consumerGroup", group), ("topic", topic), ("queueId", "0")];
        let response = self.call(RequestCode::QUERY_CONSUMER_OFFSET, &queue, b"");
        (response.code != ResponseCode::QUERY_NOT_FOUND).then(|| response.number("offset"))
    }

    /// Returns what a push consumer with default settings gets when it starts, without committing it.
    pub fn consume(&mut self, group: &str) -> Vec<Received> {
        self.join(group, ConsumeFromWhere::ConsumeFromLastOffset);
        let offset = self.start_offset(group, TOPIC);
        offset.map(|offset| self.pull(group, TOPIC, offset)).unwrap_or_default()
    }

    pub fn pull(&mut self, group: &str, topic: &str, offset: i64) -> Vec<Received> {
        received(&pull(&mut self.0, group, topic, 0, offset, 0).unwrap())
    }

    pub fn commit(&mut self, group: &str, offset: i64) {
        let offset = offset.to_string();
        let fields =
            [("consumerGroup", group), ("topic", TOPIC), ("queueId", "0"), ("commitOffset", &offset)];
        self.succeed(RequestCode::UPDATE_CONSUMER_OFFSET, &fields, b"");
    }

    /// Reports a failed message as a push consumer does. A negative level makes it a dead letter.
    pub fn send_back(&mut self, group: &str, message: &Received, delay_level: &str) {
        let physical = message.physical.to_string();
        let fields =
            [("group", group), ("offset", &physical), ("delayLevel", delay_level), ("unitMode", "false")];
        self.succeed(RequestCode::CONSUMER_SEND_MSG_BACK, &fields, b"");
    }

    /// Pops near the end without waiting. `more` adds or replaces fields.
    pub fn pop(&mut self, group: &str, more: &[(&str, &str)]) -> Vec<Received> {
        let usual = pop(TOPIC, group, "60000", "0").into_iter().chain([("initMode", "1")]);
        let kept = usual.filter(|(name, _)| more.iter().all(|(other, _)| name != other));
        received(&self.call(RequestCode::POP_MESSAGE, &Vec::from_iter(kept.chain(more.iter().copied())), b""))
    }

    pub fn ack(&mut self, group: &str, message: &Received) {
        self.settle(RequestCode::ACK_MESSAGE, group, message);
    }

    /// Makes a popped message visible again at once.
    pub fn fail(&mut self, group: &str, message: &Received) {
        self.settle(RequestCode::CHANGE_MESSAGE_INVISIBLETIME, group, message);
    }

    fn settle(&mut self, code: RequestCode, group: &str, message: &Received) {
        let offset = message.offset.to_string();
        let fields = [
            ("topic", TOPIC),
            ("consumerGroup", group),
            ("queueId", "0"),
            ("offset", &offset),
            ("extraInfo", &message.handle),
            ("invisibleTime", "0"),
        ];
        self.succeed(code, &fields, b"");
    }
}

fn received(response: &Response) -> Vec<Received> {
    let [popped, invisible, revive] =
        ["popTime", "invisibleTime", "reviveQid"].map(|name| response.field(name));
    let mut messages = Vec::new();
    let mut rest = &response.body[..];
    while let Decoded::Record(record) = decode(rest, rest.len()) {
        rest = &rest[record.total_size..];
        let offset = record.queue_offset;
        let built_handle = format!("{offset} {popped} {invisible} {revive} 0 b 0 {offset}");
        messages.push(Received {
            body: String::from_utf8_lossy(record.body).into_owned(),
            attempts: record.reconsume_times,
            physical: record.physical_offset,
            properties: record.properties.to_owned(),
            offset,
            handle: properties::get(record.properties, "POP_CK").map_or(built_handle, str::to_owned),
        });
    }
    messages
}
