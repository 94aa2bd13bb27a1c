//! Tests of client registration with brokers and of broker requests to clients.

use std::time::{Duration, Instant};

use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::NewRecord;
use proxy::grpc::client::Channel;
use proxy::v2::settings::PubSub;
use proxy::v2::telemetry_command::Command;
use proxy::v2::{FilterExpression, FilterType, Settings, Subscription, SubscriptionEntry, TelemetryCommand};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use crate::grpc::fixture::*;
use crate::grpc::scripted::{ReceivedRequest, ScriptedServer};

/// How long the proxy waits for a master that does not confirm a filter.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(2);

/// Responds to requests until one contains `text`, and returns that one.
pub async fn expect_request_containing(broker: &mut ScriptedServer, text: &str) -> ReceivedRequest {
    with_timeout(async {
        loop {
            let request = broker.next().await;
            request.succeed(&[], b"");
            if request.body().contains(text) {
                return request;
            }
        }
    })
    .await
}

#[tokio::test]
async fn client_is_registered_with_each_new_master_under_its_proxy_header_address() {
    let mut w = Fixture::start(&[]).await;
    w.canned.lock().remove(&RequestCode::PROXIED_CLIENTS);
    let _staying = w.open_telemetry(producer()).await.unwrap();
    let mut socket = TcpStream::connect(&w.addr).await.unwrap();
    socket.write_all(b"PROXY TCP4 127.0.0.9 127.0.0.1 1234 8081\r\n").await.unwrap();
    w.channel = Channel::over(socket, "balanced").await.unwrap();
    let stream = w.open_telemetry(consumer()).await.unwrap();
    expect_request_containing(&mut w.one, "127.0.0.9:1234").await;
    w.set_masters(&[("a", &w.two)]);
    expect_request_containing(&mut w.two, "127.0.0.9:1234").await;
    drop(stream);
    expect_request_containing(&mut w.two, r#""left":["balanced"]"#).await;
}

#[tokio::test]
async fn a_consumer_keeps_waiting_for_a_master_after_a_failed_registration() {
    let mut w = Fixture::start(&[]).await;
    w.canned.lock().remove(&RequestCode::PROXIED_CLIENTS);
    let mut master = std::mem::replace(&mut w.one, ScriptedServer::start(w.canned.clone()).await);

    let began = Instant::now();
    let fail_twice = async {
        master.expect(RequestCode::PROXIED_CLIENTS).await.disconnect();
        master.expect(RequestCode::PROXIED_CLIENTS).await.respond_with(ResponseCode::SYSTEM_BUSY);
    };
    let (stream, ()) = tokio::join!(w.open_telemetry(consumer()), fail_twice);

    let _stream = stream.unwrap();
    assert!(began.elapsed() >= CONFIRMATION_TIMEOUT, "it did not wait for the master");
    expect_request_containing(&mut master, "subscriptionDataSet").await;
}

#[tokio::test]
async fn a_changed_filter_waits_for_the_masters_like_the_first() {
    let mut w = Fixture::start(&[]).await;
    let (requests, mut responses) = w.open_telemetry(consumer()).await.unwrap();
    w.canned.lock().remove(&RequestCode::PROXIED_CLIENTS);

    let expression = Some(FilterExpression { r#type: FilterType::Tag.into(), expression: "paid".into() });
    let subscriptions = vec![SubscriptionEntry { topic: name("T"), expression }];
    let subscription = Subscription { group: name("G"), subscriptions, ..Default::default() };
    let settings = Settings { pub_sub: Some(PubSub::Subscription(subscription)), ..Default::default() };

    let began = Instant::now();
    requests
        .send(TelemetryCommand { status: None, command: Some(Command::Settings(settings)) })
        .await
        .unwrap();
    with_timeout(responses.next::<TelemetryCommand>()).await.unwrap().unwrap();

    assert!(began.elapsed() >= CONFIRMATION_TIMEOUT, "it did not wait for the master");
    expect_request_containing(&mut w.one, r#""subString":"paid""#).await;
}

#[tokio::test]
async fn java_broker_gets_only_producers_and_can_check_their_transactions() {
    let mut w = Fixture::start(&[]).await;
    w.always_reject(RequestCode::PROXIED_CLIENTS, ResponseCode::REQUEST_CODE_NOT_SUPPORTED);
    let _consumer = w.open_telemetry(consumer()).await.unwrap();
    w.channel = Channel::connect(&w.addr, "producer").await.unwrap();
    let (_open, mut commands) = w.open_telemetry(producer()).await.unwrap();
    let heartbeat = expect_request_containing(&mut w.one, r#""producerDataSet":[{"groupName":"T"}]"#).await;
    assert!(heartbeat.body().contains(r#""consumerDataSet":[]"#));
    for half in [NewRecord { properties: "UNIQ_KEY\u{1}X\u{2}PGROUP\u{1}Other", ..record() }, record()] {
        heartbeat.send_oneway(
            RequestCode::CHECK_TRANSACTION_STATE,
            &[("tranStateTableOffset", "5"), ("commitLogOffset", "900")],
            &stored(half),
        );
    }
    let command = with_timeout(commands.next::<TelemetryCommand>()).await.unwrap().unwrap().command;
    let Some(Command::RecoverOrphanedTransactionCommand(check)) = command else { panic!("{command:?}") };
    assert_eq!(check.transaction_id, "a 5 900 ID");
}
