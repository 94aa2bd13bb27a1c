//! Sends requests of every code with large and repeated fields to servers under a memory cap.

use protocol::codes::RequestCode as Code;
use protocol::header::Serialization;
use protocol::requests::Fields;
use serde_json::{Value, json};
use testkit::campaign::{seed, size};
use testkit::random::Random;
use tests::server::Server;

use super::{User, assert_ok, pairs, start_group};

/// The most anonymous memory that a server may have between two requests, and the most resident memory at any time.
const MAX_ANONYMOUS: u64 = 256 << 20;
const MAX_PEAK: u64 = 384 << 20;
const LIMITS: [(&str, &str); 8] = [
    ("maxClientStateBytes", "16MiB"),
    ("maxAttributeBytes", "4MiB"),
    ("maxTotalQueues", "10000"),
    ("maxTopics", "200"),
    ("maxConsumerGroups", "100"),
    ("maxConsumerOffsets", "10000"),
    ("maxParkedPulls", "100"),
    ("enablePropertyFilter", "true"),
];

/// Valid values for the header fields of all requests.
const FIELDS: &str = "topic=eve group=eve consumerGroup=eve groupName=eve-old producerGroup=eve clientId=eve clientID=eve \
    parentTopic=eve-lite srcGroup=eve destGroup=eve-copy compareGroup=eve topicList=eve; filterGroups=eve, key=k namespace=n value=v \
    subscription=t|| exp=t|| attemptId=a extraInfo=0 msgId=0 properties=KEYS\u{1}k\u{2} attributes=-k, defaultTopic=TBW102 \
    cluster=Tests clusterName=Tests brokerName=eve brokerAddr=eve username=eve subject=User:eve cleanOffset=true readable=true \
    defaultTopicQueueNums=4 readQueueNums=4 writeQueueNums=4 perm=6 queueId=0 queueOffset=0 offset=0 commitOffset=0 sysFlag=2 flag=0 \
    maxMsgNums=32 maxMsgNum=32 maxNum=32 index=0 count=9 subVersion=0 suspendTimeoutMillis=60000 pollTime=60000 invisibleTime=60000 \
    bornTime=0 bornTimestamp=0 initMode=0 timestamp=0 beginTimestamp=0 endTimestamp=1 delayLevel=0 isForce=true \
    commitLogOffset=0 tranStateTableOffset=0 commitOrRollback=0";

#[test]
fn large_and_repeated_fields_exhaust_no_server_and_other_users_are_served() {
    let seed = seed();
    println!("replay with SEED={seed}");
    let (group, mut random) = (start_group(&LIMITS), Random::new(seed));
    let master = group.wait_healthy();
    let [master, slave] = [master, group.next(master)].map(|member| group.broker(member));
    let servers = [master, slave, &group.names, &group.quorum.servers[0]];
    servers.iter().for_each(|server| server.process().unwrap().cap_memory(MAX_PEAK));
    User::create_without_permissions(master, "nobody");
    let (mut eve, mut bob) = (User::create(master, "eve"), User::create(master, "bob"));
    eve.create_lite();
    // The connections stay open, so that what they leave in the servers accumulates.
    let mut senders =
        ["nobody", "eve"].map(|name| servers.map(|server| (server, User::connect(server, name))));
    let mut check = |what: &str| {
        send_and_pull(&mut bob);
        for server in servers {
            let process = server.process().unwrap();
            let (anonymous, peak) = (process.anonymous(), process.peak());
            assert!(process.is_running(), "{} ended after {what}", server.name);
            assert!(
                anonymous < MAX_ANONYMOUS && peak < MAX_PEAK,
                "{} has {anonymous} bytes, at most {peak}, after {what}",
                server.name
            );
        }
    };
    for body in amplifying_bodies() {
        deliver(&mut senders[0][0], Code::HEART_BEAT, &[], &body);
        check(&body[..60]);
    }
    for round in 0..size(1, 50) {
        for &code in Code::ALL {
            let template = body_of(code);
            for _ in 0..if template.is_null() { 1 } else { 3 } {
                let (fields, body) = (large_fields(code, &mut random), large_body(&template, &mut random));
                for sender in senders.as_flattened_mut() {
                    sender.1.connection.serialization =
                        *random.pick(&[Serialization::Json, Serialization::Binary]);
                    deliver(sender, code, &fields, &body);
                }
            }
            check(&format!("{} in round {round}", code.name()));
            // A request may have deleted the topic, and the next ones should reach their handlers.
            eve.create_topic("eve", 4, "");
        }
    }
    println!("peak MiB: {:?}", servers.map(|server| (&server.name, server.process().unwrap().peak() >> 20)));
    // There is still room for the other user's new topics, groups, locks and suspended pulls.
    assert_ok(bob.create_topic("bob-new", 4, ""));
    assert_ok(bob.join("bob-new", "*", 1));
    assert!(bob.lock("bob", "bob") && bob.poll(Code::PULL_MESSAGE, "bob-new", "").is_none());
}

fn send_and_pull(user: &mut User) {
    let sent = assert_ok(user.send(user.name, ""));
    let fields = format!(
        "consumerGroup={0} topic={0} queueId=0 queueOffset={1} maxMsgNums=1 sysFlag=6 commitOffset=0 subVersion=0 suspendTimeoutMillis=60000",
        user.name,
        sent.field("queueOffset")
    );
    assert_ok(user.call(Code::PULL_MESSAGE, &fields, &Value::Null));
}

/// Sends a request and waits until the server has read it. Its response is not awaited, because it may be suspended.
fn deliver((server, user): &mut (&Server, User), code: Code, fields: &[(&str, String)], body: &str) {
    let fields = Vec::from_iter(fields.iter().map(|(name, value)| (*name, value.as_str())));
    let sent = user.connection.send(code, &Fields(&fields), body.as_bytes());
    if sent.and_then(|_| user.connection.call(Code::GET_MIN_OFFSET, &Fields(&[]), b"")).is_err() {
        *user = User::connect(server, user.name);
    }
}

/// Returns heartbeats that would take hundreds of times their size.
fn amplifying_bodies() -> [String; 4] {
    let repeat = |item: &str, count| vec![item; count].join(",");
    let long = "c".repeat(100_000);
    let groups = Vec::from_iter((0..10_000).map(|n| json!({"groupName": format!("g{n}")})));
    [
        json!({"clientID": long, "producerDataSet": groups}).to_string(),
        format!(r#"{{"a":"{long}","b":[{}]}}"#, repeat(r#"{"$ref":"$.a"}"#, 10_000)),
        format!(r#"{{"consumerDataSet":[{{"subscriptionDataSet":[{}]}}]}}"#, repeat("{}", 3_000_000)),
        format!(r#"{{"$ref":0,a:[{}]}}"#, repeat("{a:{a:{a:{a:{a:{a:{a:0}}}}}}}", 60_000)),
    ]
}

fn large_fields(code: Code, random: &mut Random) -> Vec<(&'static str, String)> {
    let mut fields = Vec::from_iter(pairs(FIELDS).into_iter().map(|(name, value)| {
        let value = match name {
            "topic" | "consumerGroup" if code == Code::POP_LITE_MESSAGE => "eve-lite",
            "sysFlag" if matches!(code, Code::PULL_MESSAGE | Code::LITE_PULL_MESSAGE) => "6",
            _ => value,
        };
        let large = match value.parse::<i64>() {
            _ if !random.one_in(6) => value.to_owned(),
            Ok(_) => random.pick(&[1000, 65_535, i32::MAX]).to_string(),
            Err(_) => (0..*random.pick(&[2, 20, 200, 2000])).map(|n| format!("{value}{n}")).collect(),
        };
        (name, large)
    }));
    if random.one_in(8) {
        let name = random.pick(&fields).0;
        fields.extend(vec![(name, "eve".to_owned()); *random.pick(&[1, 5000])]);
    }
    fields
}

/// Returns a valid body of the type that the request's handler decodes. `#` stands for the number of a repetition.
fn body_of(code: Code) -> Value {
    let subscription =
        json!({"topic": "eve#", "subString": "a#='b'", "expressionType": "SQL92", "tagsSet": ["t#"]});
    let consumer = json!({"groupName": "eve#", "subscriptionDataSet": [subscription]});
    let topic =
        json!({"topicName": "eve#", "readQueueNums": 64, "writeQueueNums": 64, "attributes": {"k": "v"}});
    let group =
        json!({"groupName": "eve#", "attributes": {"k": "v"}, "subscriptionDataSet": [{"topic": "eve#"}]});
    match code {
        Code::HEART_BEAT => {
            json!({"clientID": "eve", "producerDataSet": [{"groupName": "p#"}], "consumerDataSet": [consumer]})
        }
        Code::UNREGISTER_CLIENT => json!({"clientID": "eve", "producerGroup": "p#"}),
        Code::LOCK_BATCH_MQ | Code::UNLOCK_BATCH_MQ => {
            json!({"clientId": "eve", "consumerGroup": "eve#", "mqSet": [{"brokerName": "b#", "topic": "eve"}]})
        }
        Code::CHECK_CLIENT_CONFIG => json!({"group": "eve", "subscriptionData": subscription}),
        Code::QUERY_ASSIGNMENT | Code::SET_MESSAGE_REQUEST_MODE => {
            json!({"clientId": "eve", "consumerGroup": "eve#", "topic": "eve", "strategyName": "AVG", "mode": "POP"})
        }
        Code::BATCH_ACK_MESSAGE => json!({"acks": [{"c": "eve", "t": "eve", "r": "0", "b": "////"}]}),
        Code::LITE_SUBSCRIPTION_CTL => json!({"subscriptionSet": [
            {"action": "PARTIAL_ADD", "clientId": "c#", "group": "eve-lite", "topic": "eve-lite", "liteTopicSet": ["t#"]}
        ]}),
        Code::UPDATE_AND_CREATE_TOPIC_LIST => json!({"topicConfigList": [topic]}),
        Code::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP => group,
        Code::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST => json!({"groupConfigList": [group]}),
        Code::PROXIED_CLIENTS => {
            json!({"joined": [{"connection": {"clientId": "c#"}, "producerGroups": ["p#"], "consumer": consumer}]})
        }
        Code::CREATE_ACL | Code::UPDATE_ACL => super::acl("Topic:eve#", "Allow"),
        Code::REGISTER_BROKER => {
            json!({"filterServerList": ["s#"], "topicConfigSerializeWrapper": {"topicConfigTable": {"eve": topic}}})
        }
        Code::REGISTER_TOPIC_IN_NAMESRV => json!({"queueDatas": [{"brokerName": "b#"}]}),
        _ => Value::Null,
    }
}

fn large_body(template: &Value, random: &mut Random) -> String {
    let number = random.below(1000).to_string();
    enlarge(template, random).replace('#', &number)
}

/// Returns the JSON text of a value in which some strings are long, and some arrays are long or empty.
fn enlarge(value: &Value, random: &mut Random) -> String {
    let bytes = *random.pick(&[100, 1000, 30_000, 200_000]);
    match value {
        Value::String(text) if random.one_in(5) => format!("\"{text}{}\"", "x".repeat(bytes)),
        Value::Array(_) if random.one_in(5) => "[]".to_owned(),
        Value::Array(items) => {
            let (item, first) = (enlarge(&items[0], random), random.below(1_000_000));
            let items = (first..=first + bytes / (item.len() + 8)).map(|n| item.replace('#', &n.to_string()));
            format!("[{}]", Vec::from_iter(items).join(","))
        }
        Value::Object(entries) => {
            let entries =
                entries.iter().map(|(name, value)| format!("\"{name}\":{}", enlarge(value, random)));
            format!("{{{}}}", Vec::from_iter(entries).join(","))
        }
        _ => value.to_string(),
    }
}
