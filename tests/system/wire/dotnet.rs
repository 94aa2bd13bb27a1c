//! Replays the requests of NewLife.RocketMQ, the common .NET client. It uses single-letter send fields and capitalized
//! names in bodies, waits for responses that other clients ignore, and unregisters with all fields in the body.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::{self, BatchItem};
use serde_json::{Value, json};
use tests::connection::{Connection, Response};
use tests::lone_broker::LoneBroker;

use crate::wire::framed;

const CLIENT: &str = "10.0.0.9@7";

/// A connection of the client.
struct Net {
    talk: Connection,
    opaque: i32,
}

type Fields<'a> = &'a [(&'a str, &'a str)];

impl Net {
    fn connect(broker: &LoneBroker) -> Net {
        Net {
            talk: Connection::connect(&broker.server.addr()).expect("the broker takes connections"),
            opaque: 0,
        }
    }

    /// Sends a request with the client's own header. `flag` is 2 for a oneway request.
    fn write(&mut self, (code, name): (i32, &str), flag: i32, fields: Fields<'_>, body: &[u8]) {
        self.opaque += 1;
        let fields = match fields {
            [] => String::new(),
            _ => format!(r#""extFields":{},"#, fields.iter().copied().collect::<Value>()),
        };
        let header = format!(
            r#"{{"code":{code},{fields}"flag":{flag},"language":"DOTNET","opaque":{},"serializeTypeCurrentRPC":"JSON","version":373,"remark":"{name}"}}"#,
            self.opaque
        );
        self.talk.write(&framed(&header, body)).expect("the broker reads");
    }

    /// Sends a request and returns its response, which must be a success.
    fn call(&mut self, request: (i32, &str), fields: Fields<'_>, body: &[u8]) -> Response {
        self.write(request, 0, fields, body);
        loop {
            let (answered, response) = self.talk.receive().expect("the broker answers");
            if answered == self.opaque {
                assert_eq!(response.code, ResponseCode::SUCCESS, "{request:?}: {}", response.remark);
                return response;
            }
        }
    }

    fn call_with_body(&mut self, request: (i32, &str), body: &Value) -> Response {
        self.call(request, &[], body.to_string().as_bytes())
    }

    fn register_producer(&mut self) {
        let groups = json!([{"GroupName": "Shop"}, {"GroupName": "CLIENT_INNER_PRODUCER"}]);
        let heartbeat = json!({"ClientID": CLIENT, "ConsumerDataSet": [], "ProducerDataSet": groups});
        self.call_with_body((34, "HEART_BEAT"), &heartbeat);
    }

    fn pull(&mut self, offset: &str) -> Vec<String> {
        let fields = [
            ("commitOffset", "0"),
            ("consumerGroup", "Billing"),
            ("expressionType", "TAG"),
            ("maxMsgNums", "32"),
            ("queueId", "0"),
            ("queueOffset", offset),
            ("subVersion", "1700000000000"),
            ("subscription", "*"),
            // The client sends 15 s; a pull that is never woken must outlast the test's deadline.
            ("suspendTimeoutMillis", "600000"),
            ("sysFlag", "6"),
            ("topic", "Orders"),
        ];
        texts(&self.call((11, "PULL_MESSAGE"), &fields, b"").body)
    }
}

/// The fields of a send to queue 0. The client leaves the broker's name, `n`, empty when it sends asynchronously.
fn send_fields<'a>(properties: &'a str, sys_flag: &'a str, batch: &'a str) -> [(&'a str, &'a str); 14] {
    [
        ("a", "Shop"),
        ("b", "Orders"),
        ("c", "TBW102"),
        ("d", "4"),
        ("e", "0"),
        ("f", sys_flag),
        ("g", "1700000000000"),
        ("h", "0"),
        ("i", properties),
        ("j", "0"),
        ("k", "false"),
        ("l", "0"),
        ("m", batch),
        ("n", ""),
    ]
}

/// Tag and body of each message in the body of a pull.
pub fn texts(mut rest: &[u8]) -> Vec<String> {
    let mut all = Vec::new();
    while !rest.is_empty() {
        let message::Decoded::Record(record) = message::decode(rest, rest.len()) else {
            panic!("{} bytes are no record", rest.len());
        };
        let tag = record.properties.split('\u{2}').find_map(|property| property.strip_prefix("TAGS\u{1}"));
        all.push(format!("{} {}", tag.unwrap_or("-"), String::from_utf8_lossy(record.body)));
        rest = &rest[record.total_size..];
    }
    all
}

#[test]
fn dotnet_producer_sends_sync_oneway_batch_and_delayed() {
    let broker = LoneBroker::start(&[], 1024);
    let mut net = Net::connect(&broker);
    net.register_producer();
    let first = net.call(
        (310, "SEND_MESSAGE_V2"),
        &send_fields("TAGS\u{1}new\u{2}KEYS\u{1}7\u{2}", "0", "false"),
        b"waited",
    );
    assert_eq!((first.field("queueId"), first.field("queueOffset")), ("0", "0"));
    // An unset tag and unset keys are sent as empty properties.
    net.write(
        (310, "SEND_MESSAGE_V2"),
        2,
        &send_fields("TAGS\u{1}\u{2}KEYS\u{1}\u{2}", "0", "false"),
        b"oneway",
    );
    let mut batch = Vec::new();
    for (body, properties) in [(b"one", "TAGS\u{1}new\u{2}"), (b"two", "")] {
        message::push_batch_item(&mut batch, &BatchItem { flag: 0, body, properties });
    }
    net.call((320, "SEND_BATCH_MESSAGE"), &send_fields("TAGS\u{1}new\u{2}", "0", "true"), &batch);
    assert_eq!(net.pull("0"), ["new waited", " oneway", "new one", "- two"]);
    net.write(
        (310, "SEND_MESSAGE_V2"),
        2,
        &send_fields("DELAY\u{1}1\u{2}TAGS\u{1}late\u{2}", "0", "false"),
        b"delayed",
    );
    assert_eq!(net.pull("4"), ["late delayed"]);
}

/// Parses queue ids and consumer offsets as the client does. It splits the text at the braces, because a map with
/// objects as keys is not valid JSON.
fn progress(stats: &Response) -> Vec<(i64, i64)> {
    let text = std::str::from_utf8(&stats.body).expect("a text");
    let inner = &text[1..text.len() - 1];
    let (from, to) = (inner.find('{').expect("a table"), inner.rfind('}').expect("its end"));
    let objects = inner[from + 1..to].split('}').filter(|object| !object.trim().is_empty());
    let objects: Vec<Value> = objects
        .map(|object| {
            serde_json::from_str(&format!("{}}}", object.trim_matches([',', ':']))).expect("an object")
        })
        .collect();
    let number = |object: &Value, name: &str| object[name].as_i64().expect("a number");
    objects.chunks(2).map(|pair| (number(&pair[0], "queueId"), number(&pair[1], "consumerOffset"))).collect()
}

#[test]
fn a_net_consumer_finds_itself_in_its_group_consumes_and_leaves() {
    let broker = LoneBroker::start(&[], 1024);
    let mut producer = Net::connect(&broker);
    let bread =
        producer.call((310, "SEND_MESSAGE_V2"), &send_fields("TAGS\u{1}new\u{2}", "0", "false"), b"bread");

    let mut net = Net::connect(&broker);
    let subscription = json!({"Topic": "Orders", "ExpressionType": "TAG", "SubString": "*", "ClassFilterMode": false, "SubVersion": 639000000000000000_i64});
    let consumer = json!({"ConsumeFromWhere": "CONSUME_FROM_FIRST_OFFSET", "ConsumeType": "CONSUME_PASSIVELY", "GroupName": "Billing", "MessageModel": "CLUSTERING", "SubscriptionDataSet": [subscription], "UnitMode": false});
    let heartbeat = json!({"ClientID": CLIENT, "ConsumerDataSet": [consumer], "ProducerDataSet": [{"GroupName": "CLIENT_INNER_PRODUCER"}]});
    net.call_with_body((34, "HEART_BEAT"), &heartbeat);
    let group = [("consumerGroup", "Billing")];
    let members = net.call((38, "GET_CONSUMER_LIST_BY_GROUP"), &group, b"");
    assert_eq!(members.body, format!(r#"{{"consumerIdList":["{CLIENT}"]}}"#).into_bytes());

    // A group that has consumed nothing starts at the first message and commits that offset.
    let place = [("consumerGroup", "Billing"), ("topic", "Orders"), ("queueId", "0")];
    let stats = [("consumerGroup", "Billing"), ("topic", "Orders")];
    let commit = |offset| {
        [("commitOffset", offset), ("consumerGroup", "Billing"), ("queueId", "0"), ("topic", "Orders")]
    };
    assert_eq!(
        progress(&net.call((208, "GET_CONSUME_STATS"), &stats, b"")),
        [(0, 0), (1, 0), (2, 0), (3, 0)]
    );
    assert_eq!(net.call((31, "GET_MIN_OFFSET"), &place, b"").field("offset"), "0");
    assert_eq!(net.call((30, "GET_MAX_OFFSET"), &place, b"").field("offset"), "1");
    net.call((15, "UPDATE_CONSUMER_OFFSET"), &commit("0"), b"");
    assert_eq!(net.pull("0"), ["new bread"]);
    net.call((15, "UPDATE_CONSUMER_OFFSET"), &commit("1"), b"");
    assert_eq!(net.call((14, "QUERY_CONSUMER_OFFSET"), &place, b"").field("offset"), "1");
    assert_eq!(progress(&net.call((208, "GET_CONSUME_STATS"), &stats, b""))[0], (0, 1));

    // An orderly consumer locks its queues. A consumer that fails sends the message back.
    let queues = json!([{"topic": "Orders", "brokerName": "lone", "queueId": 0}]);
    let locks = json!({"consumerGroup": "Billing", "clientId": CLIENT, "mqSet": queues});
    let locked = net.call_with_body((41, "LOCK_BATCH_MQ"), &locks);
    let locked: Value = serde_json::from_slice(&locked.body).expect("JSON");
    assert_eq!(locked["lockOKMQSet"], queues);
    net.call_with_body((42, "UNLOCK_BATCH_MQ"), &locks);
    let physical =
        i64::from_str_radix(&bread.field("msgId")[16..], 16).expect("a place in the log").to_string();
    let back = [
        ("group", "Billing"),
        ("offset", &physical),
        ("delayLevel", "0"),
        ("originMsgId", ""),
        ("originTopic", "Orders"),
        ("unitMode", "false"),
        ("maxReconsumeTimes", "16"),
    ];
    net.call((36, "CONSUMER_SEND_MSG_BACK"), &back, b"");

    net.call_with_body(
        (35, "UNREGISTER_CLIENT"),
        &json!({"ClientId": CLIENT, "ProducerGroup": "Billing", "ConsumerGroup": "Billing"}),
    );
    // The connection is still open, so only the unregister request can have removed the client.
    producer.write((38, "GET_CONSUMER_LIST_BY_GROUP"), 0, &group, b"");
    let (_, nobody) = producer.talk.receive().expect("the broker answers");
    assert_eq!(nobody.code, ResponseCode::SYSTEM_ERROR);
    assert_eq!(net.pull("0"), ["new bread"]);
}

/// The client reads a half message's offsets from fields that no broker sets, so it can end a transaction only after a
/// check.
#[test]
fn dotnet_producer_ends_its_transaction_on_a_check() {
    let broker = LoneBroker::start(&crate::wire::FAST_TRANSACTION_CHECKS, 1024);
    let mut net = Net::connect(&broker);
    net.register_producer();
    net.call(
        (310, "SEND_MESSAGE_V2"),
        &send_fields("TRAN_MSG\u{1}true\u{2}PGROUP\u{1}Shop\u{2}TAGS\u{1}new\u{2}", "4", "false"),
        b"paid",
    );
    let check = loop {
        let (code, fields) = net.talk.receive_request().expect("the broker asks");
        if code == RequestCode::CHECK_TRANSACTION_STATE {
            break fields;
        }
    };
    let field =
        |name: &str| check.iter().find(|(key, _)| key == name).map_or("", |(_, value)| value.as_str());
    let end_request = [
        ("producerGroup", "Shop"),
        ("tranStateTableOffset", field("tranStateTableOffset")),
        ("commitLogOffset", field("commitLogOffset")),
        ("commitOrRollback", "8"),
        ("fromTransactionCheck", "true"),
        ("msgId", field("msgId")),
        ("transactionId", field("transactionId")),
    ];
    net.call((37, "END_TRANSACTION"), &end_request, b"");
    assert_eq!(net.pull("0"), ["new paid"]);
}
