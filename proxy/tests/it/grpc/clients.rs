//! Tests of client registration with brokers and of broker requests to clients.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::NewRecord;
use proxy::grpc::client::Channel;
use proxy::v2::TelemetryCommand;
use proxy::v2::telemetry_command::Command;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use crate::grpc::scripted::{Asked, Scripted};
use crate::grpc::world::*;

/// Responds to requests until one contains `text`, and returns that one.
async fn told(broker: &mut Scripted, text: &str) -> Asked {
    soon(async {
        loop {
            let asked = broker.next().await;
            asked.succeed(&[], b"");
            if asked.body().contains(text) {
                return asked;
            }
        }
    })
    .await
}

#[tokio::test]
async fn each_new_master_hears_of_a_client_with_the_address_that_its_balancer_named() {
    let mut w = World::start(&[]).await;
    w.facts.lock().remove(&RequestCode::PROXIED_CLIENTS);
    let _staying = w.introduce(producer()).await.unwrap();
    let mut socket = TcpStream::connect(&w.addr).await.unwrap();
    socket.write_all(b"PROXY TCP4 127.0.0.9 127.0.0.1 1234 8081\r\n").await.unwrap();
    w.channel = Channel::over(socket, "balanced").await.unwrap();
    let stream = w.introduce(consumer()).await.unwrap();
    told(&mut w.one, "127.0.0.9:1234").await;
    w.list(&[("a", &w.two)]);
    told(&mut w.two, "127.0.0.9:1234").await;
    drop(stream);
    told(&mut w.two, r#""left":["balanced"]"#).await;
}

#[tokio::test]
async fn a_java_broker_hears_only_of_producers_and_can_ask_them_about_their_own_transactions() {
    let mut w = World::start(&[]).await;
    w.always_refuse(RequestCode::PROXIED_CLIENTS, ResponseCode::REQUEST_CODE_NOT_SUPPORTED);
    let _consumer = w.introduce(consumer()).await.unwrap();
    w.channel = Channel::connect(&w.addr, "producer").await.unwrap();
    let (_open, mut commands) = w.introduce(producer()).await.unwrap();
    let heartbeat = told(&mut w.one, r#""producerDataSet":[{"groupName":"T"}]"#).await;
    assert!(heartbeat.body().contains(r#""consumerDataSet":[]"#));
    for half in [NewRecord { properties: "UNIQ_KEY\u{1}X\u{2}PGROUP\u{1}Other", ..record() }, record()] {
        heartbeat.tell(
            RequestCode::CHECK_TRANSACTION_STATE,
            &[("tranStateTableOffset", "5"), ("commitLogOffset", "900")],
            &stored(half),
        );
    }
    let command = soon(commands.next::<TelemetryCommand>()).await.unwrap().unwrap().command;
    let Some(Command::RecoverOrphanedTransactionCommand(check)) = command else { panic!("{command:?}") };
    assert_eq!(check.transaction_id, "a 5 900 ID");
}
