//! Tests that a simple consumer's receive covers all masters of its topic. Every receive names the first master.

use std::collections::BTreeSet;
use std::time::Duration;

use protocol::codes::RequestCode;
use protocol::properties::names;
use proxy::v2::telemetry_command::Command;
use proxy::v2::{ClientType, ReceiveMessageRequest, TelemetryCommand};
use serde_json::json;
use testkit::retention::DELETE_OLDEST;
use testkit::wait::{DEADLINE, asynchronous, until};
use tests::connection::Connection;
use tokio::task::JoinSet;

use super::fixture::{Consumer, Fixture, receive};

/// Shorter than a notification, so that a receive cannot succeed through the pop that follows its timeout.
const POLL_MS: i64 = 19_000;

/// Receives until all of `expected` have arrived. Returns the other messages.
async fn receive_all(consumer: &Consumer<'_>, proxy: usize, mut expected: BTreeSet<String>) -> Vec<String> {
    let mut others = Vec::new();
    while !expected.is_empty() {
        for message in consumer.receive(proxy).await {
            assert_eq!(message.attempt, 1);
            others.extend((!expected.remove(&message.body)).then_some(message.body));
        }
    }
    others
}

fn send_many(fixture: &Fixture, master: usize, count: usize) -> BTreeSet<String> {
    (0..count)
        .map(|number| format!("{master}-{number}"))
        .inspect(|body| fixture.send(master, "T", body))
        .collect()
}

async fn until_waiting(fixture: &Fixture, receives: f64) {
    let waiting = || fixture.proxies[0].metric("gantry_proxy_waiting_receives", "");
    asynchronous::until("the receives wait", async || waiting() == Some(receives)).await;
    // Lets their first pops finish, so that the notifications are tested.
    tokio::time::sleep(Duration::from_millis(300)).await;
}

#[tokio::test]
async fn no_receive_ends_empty_while_any_master_has_a_backlog_even_if_another_is_frozen() {
    let fixture = Fixture::start();
    fixture.create_topic("T", "NORMAL");
    let consumer = fixture.consumer("c", "G", "T");
    let sent = (0..3).flat_map(|master| send_many(&fixture, master, 70)).collect();
    assert_eq!(receive_all(&consumer, 0, sent).await, [""; 0]);
    fixture.masters[0].suspend();
    assert_eq!(receive_all(&consumer, 0, send_many(&fixture, 2, 20)).await, [""; 0]);
    fixture.masters[0].kill();
    assert_eq!(receive_all(&consumer, 0, send_many(&fixture, 1, 20)).await, [""; 0]);
}

#[tokio::test]
async fn each_waiting_receive_returns_with_a_message_of_any_master() {
    let fixture = Fixture::start();
    fixture.create_topic("T", "NORMAL");
    let consumer = fixture.consumer("c", "G", "T");
    let (channel, mut waiting) = (consumer.connect(0).await, JoinSet::new());
    for master in [2, 1, 0] {
        for _ in 0..10 {
            let (channel, request) =
                (channel.clone(), ReceiveMessageRequest { batch_size: 1, ..consumer.request(POLL_MS) });
            waiting.spawn(async move { receive(&channel, request).await });
        }
        until_waiting(&fixture, 10.0).await;
        let sent = send_many(&fixture, master, 10);
        let received = std::mem::take(&mut waiting).join_all().await;
        assert_eq!(BTreeSet::from_iter(received.into_iter().flatten().map(|message| message.body)), sent);
    }
}

#[tokio::test]
async fn a_lite_consumer_gets_messages_of_any_master_and_notifications_at_the_proxy_of_its_stream() {
    let fixture = Fixture::start();
    fixture.create_topic("T", "LITE");
    let attributes = json!({"+lite.bind.topic": "T", "+lite.sub.model": "Exclusive"});
    fixture.create_group(&json!({"groupName": "G", "attributes": attributes}));
    let consumer = fixture.consumer("first", "G", "T");
    let channel = consumer.connect(0).await;
    let (_open, mut commands) = consumer.open_telemetry(&channel, ClientType::LiteSimpleConsumer).await;
    consumer.subscribe_lite(1, "mine").await;
    let send = async {
        until_waiting(&fixture, 1.0).await;
        fixture.send_with(2, "T", "m", &format!("{}\u{1}mine", names::LITE_TOPIC));
    };
    let (received, ()) = tokio::join!(receive(&channel, consumer.request(POLL_MS)), send);
    assert_eq!(received[0].body, "m");

    let mut master = Connection::connect(&fixture.masters[0].addr()).unwrap();
    until("the client is registered", || {
        let group = protocol::requests::Fields(&[("consumerGroup", "G")]);
        !master.call(RequestCode::GET_CONSUMER_CONNECTION_LIST, &group, b"").unwrap().body.is_empty()
    });
    fixture.consumer("second", "G", "T").subscribe_lite(1, "mine").await;
    let command = asynchronous::within("a command", DEADLINE, commands.next::<TelemetryCommand>()).await;
    assert!(matches!(command.unwrap().unwrap().command, Some(Command::NotifyUnsubscribeLiteCommand(_))));
}

/// Starts masters whose clocks differ by hours. Each has deleted the first messages of T, which another group has read.
fn start_with_expired_messages() -> Fixture {
    let fixture = Fixture::start_with(|master| {
        master.set_clock(-5 * 86_400);
        master.set(DELETE_OLDEST.0, DELETE_OLDEST.1);
        master.set("newTopicMillis", "0");
    });
    fixture.create_topic("T", "NORMAL");
    for (master, ahead_s) in [0, -7200, 7200].into_iter().enumerate() {
        (0..20).for_each(|_| fixture.send(master, "T", &"x".repeat(10_000)));
        assert!(fixture.masters[master].stop());
        fixture.masters[master].set_clock(ahead_s);
        fixture.masters[master].start_and_wait();
        ["old", "last"].iter().for_each(|body| fixture.send(master, "T", body));

        // The topic's first group would start at the first message.
        let offset =
            [("consumerGroup", "Established"), ("topic", "T"), ("queueId", "0"), ("commitOffset", "22")];
        fixture.call(master, RequestCode::UPDATE_CONSUMER_OFFSET, &offset, b"");
    }
    for master in 0..3 {
        until("the first segment is deleted", || {
            fixture.call(master, RequestCode::DELETE_EXPIRED_COMMITLOG, &[], b"");
            let queue = [("topic", "T"), ("queueId", "0")];
            fixture.call(master, RequestCode::GET_MIN_OFFSET, &queue, b"").number("offset") > 0
        });
    }
    fixture.wait_until_routed("T");
    fixture
}

#[tokio::test]
async fn a_new_group_gets_all_messages_since_its_first_receive_even_from_a_master_that_missed_it() {
    let fixture = start_with_expired_messages();
    let consumer = fixture.consumer("c", "G", "T");
    fixture.masters[1].kill();
    let send_repeatedly = async {
        loop {
            tokio::time::sleep(std::time::Duration::from_millis(200)).await;
            fixture.send(0, "T", "new");
        }
    };
    let first =
        tokio::select! { received = consumer.receive(0) => received, never = send_repeatedly => never };
    assert!(
        first.iter().all(|message| !message.body.starts_with('x')),
        "the group has started at the first message"
    );
    fixture.proxies[0].kill();
    fixture.masters[1].start_and_wait();
    fixture.wait_until_routed("T");
    let sent = (0..3).flat_map(|master| send_many(&fixture, master, 10)).collect();
    let others = receive_all(&consumer, 1, sent).await;
    assert!(others.iter().all(|body| !body.starts_with('x')), "the group has started at the first message");
}
