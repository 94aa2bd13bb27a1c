//! Tests quotas in a broker group. Times are only lower bounds, which a busy machine cannot break.

use std::sync::Arc;
use std::time::{Duration, Instant};

use protocol::codes::{RequestCode as Code, ResponseCode};
use protocol::requests::Fields;
use protocol::signature::Credentials;
use serde_json::{Value, json};
use testkit::wait::until;
use tests::connection::{Connection, Response, tester};
use tests::group::Setup;
use tests::ledger;

use super::{AclFixture, connect, expect, login};

const TOPIC: &str = "Metered";
const SUCCESS: ResponseCode = ResponseCode::SUCCESS;
const SEND: Fields<'static> = Fields(&[
    ("a", "P"),
    ("b", TOPIC),
    ("c", "TBW102"),
    ("d", "4"),
    ("e", "0"),
    ("f", "0"),
    ("g", "1"),
    ("h", "0"),
]);

#[test]
fn clients_over_a_rate_are_slowed_down_and_lose_nothing() {
    let fixture = start();
    let master = fixture.group.wait_healthy();
    let [master, slave] = [master, fixture.group.next(master)].map(|member| fixture.group.broker(member));
    // Each step uses twice the quota. Half a second is the burst, and the last request may overdraw.
    let is_slowed = |name: &str, addr: &str, quotas: Value, step: &dyn Fn(&mut Connection, i64)| {
        let mut connection = connect(addr, Some(&tenant(&fixture, name, quotas)));
        let started = Instant::now();
        (0..20).for_each(|number| step(&mut connection, number));
        assert!(started.elapsed() > Duration::from_secs(1), "{name} took {:?}", started.elapsed());
        assert!(master.metric("gantry_user_requests_total", name) >= Some(20.0), "{name}");
    };
    let sends = |connection: &mut Connection, _| assert_eq!(send(connection, 1000).code, SUCCESS);
    is_slowed("sender", &master.addr(), json!({"sendBytesPerSecond": 10_000}), &sends);
    assert_eq!(master.metric("gantry_user_bytes_total", r#"user="sender",direction="in""#), Some(20_000.0));
    is_slowed("forwarded", &slave.addr(), json!({"requestsPerSecond": 10}), &sends);
    let receiving = json!({"receiveBytesPerSecond": 10_000});
    is_slowed("puller", &master.addr(), receiving.clone(), &|connection, offset| {
        assert_eq!(pull(connection, offset).number("nextBeginOffset"), offset + 1);
    });
    is_slowed("popper", &master.addr(), receiving, &|connection, _| {
        assert_eq!(pop(connection).code, SUCCESS)
    });

    // The second send is more than 2 s over the quota, and the slave forwards it as a two-way request.
    let mut oneway =
        connect(&slave.addr(), Some(&tenant(&fixture, "oneway", json!({"sendBytesPerSecond": 1000}))));
    let end = || ledger::bound(&mut connect(&master.addr(), Some(&tester())), Code::GET_MAX_OFFSET, TOPIC, 0);
    let expected = end().expect("a response") + 2;
    for bytes in [5000, 1] {
        oneway.send_oneway(Code::SEND_MESSAGE_V2, &SEND, &vec![0; bytes]).expect("a connection");
    }
    until("all one-way sends are stored", || end().is_ok_and(|end| end == expected));
}

#[test]
fn requests_behind_a_throttled_one_wait_or_are_rejected_and_none_is_dropped() {
    let fixture = start();
    let quotas = json!({"sendBytesPerSecond": 1000});
    let mut connection = connect(&fixture.master(), Some(&tenant(&fixture, "ann", quotas)));
    let end =
        || ledger::bound(&mut connect(&fixture.master(), Some(&tester())), Code::GET_MAX_OFFSET, TOPIC, 0);
    let first = end().expect("a response");

    // Their client would time out long before the quota covers them all.
    for _ in 0..40 {
        connection.send(Code::SEND_MESSAGE_V2, &SEND, &[0; 500]).expect("a connection");
    }
    let responses = (0..40).map(|_| connection.receive().expect("a response").1);
    let (stored, rejected): (Vec<_>, Vec<_>) = responses.partition(|response| response.code == SUCCESS);
    assert!(!stored.is_empty() && !rejected.is_empty(), "{} are stored", stored.len());
    for response in &rejected {
        assert_rejected(response, ResponseCode::SYSTEM_BUSY, "sendBytesPerSecond=1000");
    }
    let first = first + stored.len() as i64;
    assert_eq!(end().expect("a response"), first);

    // Together they need the quota of 100 s.
    for _ in 0..100 {
        connection.send_oneway(Code::SEND_MESSAGE_V2, &SEND, &[0; 1000]).expect("a connection");
    }
    until("some one-way sends are stored", || end().is_ok_and(|end| end > first + 1));
    assert!(end().expect("a response") < first + 30, "the others wait");
    fixture.change(Code::UPDATE_USER, "ann", &json!({"quotas": {}}));
    until("all one-way sends are stored", || end().is_ok_and(|end| end == first + 100));
}

#[test]
fn a_connection_with_many_sends_is_not_rejected_beside_others_of_its_user() {
    let fixture = start();
    let ann = tenant(&fixture, "ann", json!({"sendBytesPerSecond": 10_000}));
    let master = fixture.group.wait_healthy();
    let [master, slave] = [master, fixture.group.next(master)].map(|member| fixture.group.broker(member));
    // The other connections send until this is dropped, also by a failed assertion.
    let running = Arc::new(());
    let others = [(); 30].map(|()| {
        let (mut connection, running) = (connect(&master.addr(), Some(&ann)), Arc::downgrade(&running));
        std::thread::spawn(move || {
            while running.strong_count() > 0 {
                assert_eq!(send(&mut connection, 100).code, SUCCESS);
            }
        })
    });
    until("the user to be throttled", || master.metric("gantry_throttled_seconds_total", "ann") > Some(0.0));
    // The concurrent sends amount to 0.6 s of the quota. If all connections took turns, the others would send 900 times.
    for server in [master, slave] {
        let mut connection = connect(&server.addr(), Some(&ann));
        for _ in 0..30 {
            connection.send(Code::SEND_MESSAGE_V2, &SEND, &[0; 100]).expect("a connection");
        }
        let responses = [(); 30].map(|()| connection.receive().expect("a response").1);
        assert!(responses.iter().all(|response| response.code == SUCCESS), "{responses:?}");
        let offsets = responses.map(|response| response.number("queueOffset"));
        let turns = offsets.windows(2).filter(|pair| pair[1] > pair[0] + 20).count();
        assert!(turns < 20, "{}: {offsets:?}", server.name);
    }
    drop(running);
    others.into_iter().for_each(|other| other.join().expect("no failed send"));
}

#[test]
fn copies_of_stored_messages_count_as_received() {
    let fixture = start();
    let ann = tenant(&fixture, "ann", json!({"receiveBytesPerSecond": 1}));
    let bob = tenant(&fixture, "bob", json!({"receiveBytesPerSecond": 1}));
    let mut connection = connect(&fixture.master(), Some(&ann));
    let id = send(&mut connection, 1000).field("msgId").to_owned();
    let offset = u64::from_str_radix(&id[id.len() - 16..], 16).expect("an offset").to_string();
    let back = Fields(&[("offset", &offset), ("group", "G"), ("delayLevel", "-1")]);
    let mut send_back = || connection.call(Code::CONSUMER_SEND_MSG_BACK, &back, b"").expect("a response");
    assert_eq!(send_back().code, SUCCESS);
    assert_rejected(&send_back(), ResponseCode::SYSTEM_BUSY, "receiveBytesPerSecond=1");

    let [mut consumer, mut tool] = [(); 2].map(|()| connect(&fixture.master(), Some(&bob)));
    let heartbeat = json!({"clientID": "c", "consumerDataSet": [{"groupName": "G"}]}).to_string();
    let joined = consumer.call(Code::HEART_BEAT, &Fields(&[]), heartbeat.as_bytes());
    assert_eq!(joined.expect("a response").code, SUCCESS);
    let directly = Fields(&[("consumerGroup", "G"), ("clientId", "c"), ("msgId", &id), ("topic", TOPIC)]);
    tool.send(Code::CONSUME_MESSAGE_DIRECTLY, &directly, b"").expect("a connection");
    let second = tool.call(Code::CONSUME_MESSAGE_DIRECTLY, &directly, b"").expect("a response");
    assert_rejected(&second, ResponseCode::SYSTEM_BUSY, "receiveBytesPerSecond=1");
}

#[test]
fn a_user_far_over_a_quota_is_rejected_until_the_quota_changes() {
    let fixture = start();
    let ann = tenant(&fixture, "ann", json!({"sendBytesPerSecond": 1, "receiveBytesPerSecond": 1}));
    let bob = tenant(&fixture, "bob", json!({"connections": 1}));
    let master = fixture.group.wait_healthy();
    let addr = fixture.group.broker(master).addr();
    let as_ann = || connect(&addr, Some(&ann));
    assert_eq!([send(&mut as_ann(), 1000).code, pull(&mut as_ann(), 1).code], [SUCCESS; 2]);
    fixture.change(
        Code::UPDATE_USER,
        "ann",
        &json!({"userStatus": "enable", "previousUntilMs": 1, "previousPassword": "x"}),
    );
    assert_rejected(&send(&mut as_ann(), 1), ResponseCode::SYSTEM_BUSY, "sendBytesPerSecond=1");
    assert_rejected(&pull(&mut as_ann(), 1), ResponseCode::FLOW_CONTROL, "receiveBytesPerSecond=1");
    assert_rejected(&pop(&mut as_ann()), ResponseCode::SYSTEM_BUSY, "receiveBytesPerSecond=1");
    let labels = r#"user="ann",quota="receiveBytesPerSecond""#;
    assert_eq!(fixture.group.broker(master).metric("gantry_quota_rejections_total", labels), Some(2.0));

    // A caller that only knows a user's name must not use up its quota.
    let mut impostor = connect(&addr, Some(&Credentials::new("bob", "wrong")));
    assert_eq!(send(&mut impostor, 1).code, ResponseCode::NO_PERMISSION);
    let mut first = connect(&addr, Some(&bob));
    assert_eq!(send(&mut first, 1).code, SUCCESS);
    assert!(pop(&mut first).field("startOffsetInfo").ends_with(" 0 0"), "the rejected pop took no message");
    let mut second = connect(&addr, Some(&bob));
    assert_rejected(&send(&mut second, 1), ResponseCode::SYSTEM_BUSY, "connections=1");
    assert!(second.drain(testkit::wait::DEADLINE).expect("a connection"), "it is closed");
    until("the client to be logged", || {
        fixture
            .group
            .broker(master)
            .log()
            .contains(r#"over quota user="bob" from=127.0.0.1 quota="connections""#)
    });
    drop(first);
    expect(SUCCESS, || login(&addr, &bob));

    fixture.write("brokers", "acl", "aclMode=enforce\nquotaMode=report");
    expect(SUCCESS, || send(&mut as_ann(), 1000));
    fixture.write("brokers", "acl", "aclMode=enforce\nquotaRequestsPerSecond=1");
    fixture.change(Code::UPDATE_USER, "ann", &json!({"quotas": {}}));
    let rejected = until("the default applies", || {
        (0..10).map(|_| send(&mut as_ann(), 1000)).find(|response| response.code != SUCCESS)
    });
    assert_rejected(&rejected, ResponseCode::SYSTEM_BUSY, "requestsPerSecond=1");
    assert_eq!(login(&addr, &ann).code, SUCCESS, "heartbeats are never rejected");
}

#[test]
fn quotas_survive_a_failover() {
    let fixture = AclFixture::start("enforce", Setup::default());
    let ann = tenant(&fixture, "ann", json!({"sendBytesPerSecond": 1}));
    let master = fixture.group.wait_healthy();
    fixture.group.broker(master).kill();
    let successor = fixture.group.broker(fixture.group.wait_for_successor(master)).addr();
    let [_, second] = [(); 2].map(|()| send(&mut connect(&successor, Some(&ann)), 1000));
    assert_rejected(&second, ResponseCode::SYSTEM_BUSY, "sendBytesPerSecond=1");
}

pub(super) fn start() -> AclFixture {
    let fixture = AclFixture::start("enforce", Setup { members: 2, ..Setup::with_long_timeouts() });
    expect(SUCCESS, || send(&mut connect(&fixture.master(), Some(&tester())), 1000));
    fixture
}

pub(super) fn tenant(fixture: &AclFixture, name: &str, quotas: Value) -> Credentials {
    let user = fixture.add_user(name, &[("Topic:*", "All"), ("Group:*", "All")]);
    fixture.change(Code::UPDATE_USER, name, &json!({ "quotas": quotas }));
    for broker in fixture.group.brokers() {
        until("every broker has the quotas", || {
            broker.metric("gantry_user_connections", &format!("\"{name}\""))
        });
    }
    user
}

fn send(connection: &mut Connection, bytes: usize) -> Response {
    connection.call(Code::SEND_MESSAGE_V2, &SEND, &vec![0; bytes]).expect("a response")
}

fn pull(connection: &mut Connection, offset: i64) -> Response {
    let request = protocol::requests::PullMessage::new("Pulling", TOPIC, 0, offset, 1);
    connection.call(Code::PULL_MESSAGE, &request, b"").expect("a response")
}

fn pop(connection: &mut Connection) -> Response {
    let fields = [
        ("consumerGroup", "Popping"),
        ("topic", TOPIC),
        ("queueId", "0"),
        ("maxMsgNums", "1"),
        ("invisibleTime", "600000"),
        ("pollTime", "1000"),
        ("bornTime", "1"),
        ("initMode", "0"),
    ];
    connection.call(Code::POP_MESSAGE, &Fields(&fields), b"").expect("a response")
}

#[track_caller]
pub(super) fn assert_rejected(response: &Response, code: ResponseCode, quota: &str) {
    assert!(response.code == code && response.remark.contains(quota), "{response:?}");
    assert_eq!(response.field("gantryReason") == "RateQuota", quota.contains("PerSecond"), "{response:?}");
}
