//! Tests that one caller cannot take all of a limit.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use proxy::v2::receive_message_response::Content;
use proxy::v2::{Code, ReceiveMessageRequest, ReceiveMessageResponse};
use testkit::wait::DEADLINE;
use tokio::task::JoinSet;

use super::fixture::*;
use crate::mqtt::client::{bytes, message};

/// Starts 64 sends of `guest` on 4 connections. Each announces 4 MiB and stops after `sent` bytes.
async fn unfinished_sends(fixture: &Fixture, sent: usize) -> JoinSet<Code> {
    let mut calls = JoinSet::new();
    for id in 0..4 {
        for channel in vec![with_id(&fixture.grpc("guest").await, id); 16] {
            let start = [vec![0, 0, 0x40, 0, 0], vec![0; sent]].concat();
            calls.spawn(async move {
                code(channel.start_unfinished("SendMessage", start.into()).await.unwrap()).await
            });
        }
    }
    calls
}

#[tokio::test(flavor = "multi_thread")]
async fn announced_bytes_are_not_counted() {
    let fixture = Fixture::start(&[]);
    let _calls = unfinished_sends(&fixture, 0).await;
    fixture.await_proxy_metric("buffered_bytes", |bytes| bytes >= 64.0 * 4096.0);
    assert_eq!(send(&fixture.grpc("shop").await, 300_000).await, Code::Ok);
    assert!(fixture.proxy.metric("gantry_proxy_buffered_bytes", "") < Some(1e6));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_leaves_memory_streams_receives_and_renewals_of_a_proxy_to_others() {
    let limits = [
        ("maxBufferedBytes", "4MiB"),
        ("maxClients", "5"),
        ("maxWaitingReceives", "5"),
        ("maxRenewingMessages", "5"),
    ];
    let fixture = Fixture::start(&limits);
    let (shop, bank, mut streams) = (fixture.grpc("shop").await, fixture.grpc("bank").await, Vec::new());
    while let Ok(stream) = open_telemetry(&with_id(&bank, streams.len()), 1000).await {
        streams.push(stream);
    }
    assert_eq!(streams.len(), 4);
    streams.push(open_telemetry(&shop, 1).await.unwrap());
    drop(streams);
    fixture.await_proxy_metric("clients", |clients| clients == 0.0);
    let retained = fixture.proxy.metric("gantry_proxy_buffered_bytes", "");
    assert!(retained >= Some(100_000.0), "sessions count as long as they are retained");

    let mut calls = unfinished_sends(&fixture, 200_000).await;
    for _ in 0..48 {
        assert_eq!(calls.join_next().await.unwrap().unwrap(), Code::TooManyRequests);
    }
    assert_eq!(consume(&shop, "g", Duration::ZERO).await, Err(Code::MessageNotFound));
    let push = ReceiveMessageRequest { auto_renew: true, ..receive_request("g", DEADLINE) };
    for (user, expected) in
        [vec![(&bank, Code::Ok); 4], vec![(&bank, Code::TooManyRequests), (&shop, Code::Ok)]].concat()
    {
        assert_eq!(send(&shop, 100_000).await, Code::Ok);
        // Read to the end, because the message of a cancelled stream is released instead of renewed.
        let responses = user.start("ReceiveMessage", push.clone()).await.unwrap();
        let parts = responses.all::<ReceiveMessageResponse>().await.unwrap();
        let Some(Content::Status(status)) = &parts[0].content else { panic!("no status comes first") };
        assert_eq!(status.code(), expected);
    }

    let mut idle = receive_request("idle", DEADLINE);
    idle.filter_expression.get_or_insert_default().expression = "unused".into();
    let receives = vec![(bank, idle); 5].into_iter();
    let mut receives = JoinSet::from_iter(
        receives.map(async |(bank, idle)| code(bank.start("ReceiveMessage", idle).await.unwrap()).await),
    );
    assert_eq!(receives.join_next().await.unwrap().unwrap(), Code::TooManyRequests);
    assert_eq!(consume(&shop, "g", DEADLINE).await, Ok(100_000));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_of_a_proxy_leaves_the_tables_of_a_broker_to_its_other_users() {
    let fixture =
        Fixture::with_broker_settings(&[], &[("maxPopPollingSize", "5"), ("maxConsumerGroups", "100")]);
    let (shop, bank, briefly) =
        (fixture.grpc("shop").await, fixture.grpc("bank").await, Duration::from_millis(500));
    let idle = vec![(bank.clone(), receive_request("idle", DEADLINE)); 5].into_iter();
    let mut idle = JoinSet::from_iter(
        idle.map(async |(bank, idle)| code(bank.start("ReceiveMessage", idle).await.unwrap()).await),
    );
    assert_eq!(idle.join_next().await.unwrap().unwrap(), Code::TooManyRequests);
    assert_eq!(consume(&shop, "g", briefly).await, Err(Code::MessageNotFound));

    let mut groups = 0;
    while consume(&bank, &format!("bank{groups}"), Duration::ZERO).await == Err(Code::MessageNotFound) {
        groups += 1;
    }
    assert!((50..80).contains(&groups), "{groups} groups");
    assert_eq!(consume(&shop, "new", Duration::ZERO).await, Err(Code::MessageNotFound));
}

#[tokio::test(flavor = "multi_thread")]
async fn connections_without_a_login_are_closed_first_and_a_user_leaves_some_to_others() {
    let fixture = Fixture::start(&[("maxConnections", "5")]);
    let silent = |addr: String| [(); 8].map(|()| TcpStream::connect(&addr).unwrap());
    let (mut channels, mut devices) = (Vec::new(), Vec::new());
    for (user, is_admitted) in [vec![("bank", true); 4], vec![("bank", false), ("shop", true)]].concat() {
        let _silent = [fixture.proxy.addr(), fixture.mqtt.gateway.addr()].map(silent);
        let sent = send(channels.push_mut(fixture.grpc(user).await), 1).await;
        let connected = devices.push_mut(fixture.device(user, "")).as_ref().err().copied();
        assert_eq!(
            (sent, connected),
            if is_admitted { (Code::Ok, None) } else { (Code::TooManyRequests, Some(0x97)) }
        );
    }
    assert_eq!(send(&channels[0], 1).await, Code::Ok);
    devices[0].as_mut().unwrap().publish(message("t", "still connected"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_proxy_closes_a_connection_whose_calls_do_not_authenticate() {
    let fixture = Fixture::start(&[("keepAliveMillis", "3000")]);
    let (shop, stranger) = (fixture.grpc("shop").await, fixture.grpc("stranger").await);
    assert_eq!([send(&shop, 1).await, send(&stranger, 1).await], [Code::Ok, Code::Unauthorized]);
    let is_closed = async || stranger.start("Heartbeat", ()).await.is_err();
    testkit::wait::asynchronous::until_within("the connection is closed", Duration::from_secs(30), is_closed)
        .await;
    assert_eq!(send(&shop, 1).await, Code::Ok);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_proxy_closes_a_connection_that_does_not_read_its_rejections() {
    let fixture = Fixture::start(&[
        ("grpcMaxConcurrentCallsPerConnection", "20000"),
        ("aclMode", "off"),
        ("keepAliveMillis", "600000"),
    ]);
    let frame = |kind: u8, flags: u8, stream: u32, body: &[u8]| {
        [&[0, 0, body.len() as u8, kind, flags][..], &stream.to_be_bytes(), body].concat()
    };
    // HPACK for a POST without a client id. The settings give each stream a window of zero.
    let head = b"\x83\x86\x04\x2e/apache.rocketmq.v2.MessagingService/Heartbeat\x0f\x10\x10application/grpc";
    let mut calls = [&b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"[..], &frame(4, 0, 0, &[0, 4, 0, 0, 0, 0])].concat();
    calls.extend((0..16_400).flat_map(|call| frame(1, 5, 2 * call + 1, head)));
    let mut socket = TcpStream::connect(fixture.proxy.addr()).unwrap();
    socket.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
    let end = socket.write_all(&calls).and_then(|()| socket.read_to_end(&mut Vec::new()));
    assert!(!end.is_err_and(|error| error.kind() == std::io::ErrorKind::WouldBlock));
    fixture.await_proxy_metric("requests_total", |calls| calls > 16_384.0);
    assert_eq!(send(&fixture.grpc("shop").await, 1).await, Code::Ok);
}

#[test]
fn a_user_leaves_memory_and_filters_of_a_gateway_to_others() {
    let fixture = Fixture::start(&[("maxBufferedBytes", "4MiB"), ("mqttMaxFilterBytes", "8KiB")]);
    let (mut bank, packet) = (fixture.device("bank", "").unwrap(), bytes(message("t", vec![0; 1 << 20])));
    assert_eq!((10..99).take_while(|level| bank.subscribe(&format!("t/{level}"), 0) == 0).count(), 12);
    let mut guests = [(); 48].map(|()| fixture.device("guest", "").unwrap());
    guests.iter_mut().for_each(|guest| guest.write(&packet[..120_000]));
    let mut strangers = [(); 48].map(|()| crate::mqtt::client::Client::open(fixture.mqtt.gateway.mqtt));
    let connect = [&b"\x10\x80\x80\x07"[..], &[0; 100_000]].concat();
    strangers.iter_mut().for_each(|stranger| stranger.write(&connect));
    // The guests wait for their turns, and are rejected one at a time as they stall.
    testkit::wait::until("the rejections", || fixture.mqtt.metric("refusals_total", "quota") >= 40.0);
    let mut shop = fixture.device("shop", "").unwrap();
    assert_eq!(shop.subscribe("t/a", 1), 1);
    shop.publish(message("t", vec![0; 100_000]));
}
