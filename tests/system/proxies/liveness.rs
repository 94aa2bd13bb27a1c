//! Tests that a consumer's messages are renewed while it is alive, whichever connections and proxies its calls use.

use std::time::Duration;

use proxy::grpc::client::{Channel, Requests, Responses};
use proxy::time::duration;
use proxy::v2::{ClientType, Code, HeartbeatRequest, HeartbeatResponse, ReceiveMessageRequest};
use serde_json::json;
use testkit::wait::asynchronous::until;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::fixture::{Consumer, Fixture, INVISIBLE, Received, receive};

fn start_with_one_message() -> Fixture {
    let fixture = Fixture::start();
    fixture.create_topic("T", "NORMAL");
    fixture.send(0, "T", "m");
    fixture
}

/// Opens the telemetry stream at proxy 0, and receives the message over `channel`.
async fn hold_message(consumer: &Consumer<'_>, channel: &Channel) -> (Received, (Requests, Responses)) {
    let stream = consumer.open_telemetry(&consumer.connect(0).await, ClientType::PushConsumer).await;
    let request = ReceiveMessageRequest { auto_renew: true, ..consumer.request(60_000) };
    (receive(channel, request).await.remove(0), stream)
}

/// Connects to proxy 1 like HAProxy, which reuses connections and resets unused ones. Aborting the task resets this one.
async fn connect_pooled(fixture: &Fixture, client_id: &str) -> (Channel, JoinHandle<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = listener.local_addr().unwrap().to_string();
    let mut upstream = TcpStream::connect(fixture.proxies[1].addr()).await.unwrap();
    upstream.set_zero_linger().unwrap();
    let relay = tokio::spawn(async move {
        let _ = copy_bidirectional(&mut listener.accept().await.unwrap().0, &mut upstream).await;
    });
    let mut channel = Channel::connect(&addr, client_id).await.unwrap();
    channel.timeout = Duration::from_secs(70);
    let _: HeartbeatResponse = channel.call("Heartbeat", HeartbeatRequest::default()).await.unwrap();
    (channel, relay)
}

async fn send_heartbeats(consumer: &Consumer<'_>) {
    loop {
        consumer.notify(0, "Heartbeat").await;
        sleep(Duration::from_secs(1)).await;
    }
}

#[tokio::test]
async fn a_slow_handler_keeps_its_message_although_all_other_calls_go_to_another_proxy() {
    let fixture = start_with_one_message();
    fixture.create_group(&json!({"groupName": "Orderly", "consumeMessageOrderly": true}));
    let check = async |group| {
        let (slow, other) = (fixture.consumer(group, group, "T"), fixture.consumer("other", group, "T"));
        let (channel, relay) = connect_pooled(&fixture, group).await;
        let (message, _stream) = hold_message(&slow, &channel).await;
        relay.abort();
        tokio::select! {
            _ = timeout(INVISIBLE * 4 / 3, send_heartbeats(&slow)) => {}
            again = other.receive(0) => panic!("group {group} got the message again: {again:?}"),
        }
        assert_eq!(slow.ack(0, &message).await, Code::Ok);
    };
    tokio::join!(check("Concurrent"), check("Orderly"));
}

#[tokio::test]
async fn the_message_of_a_failed_consumer_is_redelivered_although_its_connection_stays_open() {
    let fixture = start_with_one_message();
    let check = async |failure| {
        let (failed, other) =
            (fixture.consumer(failure, failure, "T"), fixture.consumer("other", failure, "T"));
        let shared = failed.connect(1).await;
        let (_, stream) = hold_message(&failed, &shared).await;
        let _open = (failure == "Frozen").then_some(stream);
        tokio::select! {
            again = other.receive(0) => assert_eq!(again[0].attempt, 2, "{failure}"),
            // This client is alive, but the response may have been lost with its connection.
            () = send_heartbeats(&failed), if failure == "Reconnected" => {}
        }
    };
    tokio::join!(check("Killed"), check("Frozen"), check("Reconnected"));
}

#[tokio::test]
async fn every_proxy_learns_of_a_clients_settings_and_termination() {
    let fixture = start_with_one_message();
    let consumer = fixture.consumer("leaving", "G", "T");
    let until_heartbeat = async |proxy, code| {
        until("the heartbeat's status", async || consumer.notify(proxy, "Heartbeat").await == code).await
    };
    assert_eq!(consumer.notify(1, "Heartbeat").await, Code::UnrecognizedClientType);
    let _held = hold_message(&consumer, &consumer.connect(0).await).await;
    until_heartbeat(1, Code::Ok).await;
    assert_eq!(consumer.notify(1, "NotifyClientTermination").await, Code::Ok);
    until_heartbeat(0, Code::UnrecognizedClientType).await;
    // A message whose invisible time had expired would have attempt 2.
    assert_eq!(fixture.consumer("other", "G", "T").receive(1).await[0].attempt, 1);
}

#[tokio::test]
async fn an_expired_handle_that_no_proxy_has_renewed_is_rejected() {
    let fixture = start_with_one_message();
    // An orderly group keeps the expired message in flight under its old handle.
    fixture.create_group(&json!({"groupName": "G", "consumeMessageOrderly": true}));
    let consumer = fixture.consumer("late", "G", "T");
    let request = ReceiveMessageRequest { invisible_duration: Some(duration(1)), ..consumer.request(60_000) };
    let message = receive(&consumer.connect(0).await, request).await.remove(0);
    sleep(Duration::from_millis(10)).await;
    assert_eq!(consumer.ack(1, &message).await, Code::InvalidReceiptHandle);
}
