//! Tests of client registration with brokers and of broker requests to clients.

use std::time::{Duration, Instant};

use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::NewRecord;
use proxy::grpc::client::Channel;
use proxy::v2::TelemetryCommand;
use proxy::v2::telemetry_command::Command;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use crate::grpc::fixture::*;
use crate::grpc::scripted::{ReceivedRequest, ScriptedServer};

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
async fn a_consumer_starts_when_the_masters_know_its_filter_or_have_had_time_to_respond() {
    let mut w = Fixture::start(&[]).await;
    w.canned.lock().remove(&RequestCode::PROXIED_CLIENTS);

    let began = Instant::now();
    let _stream = w.open_telemetry(consumer()).await.unwrap();

    assert!(began.elapsed() >= Duration::from_secs(2), "it did not wait for the master");
    expect_request_containing(&mut w.one, "subscriptionDataSet").await;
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
