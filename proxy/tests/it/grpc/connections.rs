//! Tests of connection and request limits, TLS and shutdown.

use proxy::grpc::client::Channel;
use proxy::v2::*;

use crate::grpc::fixture::*;

#[tokio::test]
async fn shutdown_completes_sends_and_ends_long_polls_and_streams() {
    let mut w = Fixture::start(&[]).await;
    let (_open, mut commands) = w.open_telemetry(consumer()).await.unwrap();
    let (received, _pop) = (w.receive(simple()), w.one.expect(POP).await);
    let (sent, send) = (w.send(|_| ()), w.one.expect(SEND).await);
    w.shutdown.trigger();
    w.until_page_contains("/readyz", " 503 ").await;
    assert_eq!(received.await.unwrap(), (Code::MessageNotFound, vec![]));
    assert_eq!(with_timeout(commands.next::<TelemetryCommand>()).await.unwrap(), None);
    send.succeed(STORED, b"");
    assert_eq!(sent.await.unwrap(), Code::Ok);
    with_timeout(w.running).await.unwrap().unwrap();
}

#[tokio::test]
async fn an_old_connection_is_closed_unless_its_client_would_lose_its_telemetry() {
    let w = Fixture::start(&[("maxConnectionAgeMillis", "6000")]).await;
    let _stream = w.open_telemetry(producer()).await.unwrap();
    tokio::time::sleep(std::time::Duration::from_millis(1500)).await;
    let younger = connect(&w.addr).await;
    until(async || younger.start("Heartbeat", ()).await.is_err()).await;
    w.sync().await;
}

#[tokio::test]
async fn an_idle_connection_is_closed_unless_it_has_an_open_stream() {
    let mut w = Fixture::start(&[("connectionIdleTimeoutMillis", "2000")]).await;
    w.channel = connect(&w.addr).await;
    let stream = w.open_telemetry(producer()).await.unwrap();
    tokio::time::sleep(std::time::Duration::from_secs(5)).await;
    w.sync().await;
    drop(stream);
    w.until_metric("connections", 0).await;
}

#[tokio::test]
async fn connections_and_streams_over_the_limit_are_rejected() {
    let w = Fixture::start(&[("maxConnections", "1"), ("maxClients", "1")]).await;
    let _stream = w.open_telemetry(producer()).await.unwrap();
    assert!(w.open_telemetry(producer()).await.err().unwrap().to_string().contains("maxClients"));
    let _second = tokio::net::TcpStream::connect(&w.addr).await.unwrap();
    w.until_metric("connections_refused_total", 1).await;
}

#[tokio::test]
async fn bad_requests_are_rejected_and_the_connection_stays_open() {
    let mut w = Fixture::start(&[("maxMessageSize", "1KiB")]).await;
    let large = vec![Message { body: vec![0; 2 << 20].into(), ..message(|_| ()) }];
    for (messages, code) in
        [(large, Code::MessageBodyTooLarge), (vec![Message::default(); 20_000], Code::PayloadTooLarge)]
    {
        assert_eq!(w.code("SendMessage", SendMessageRequest { messages }).await.unwrap(), code);
    }
    assert_eq!(w.code("SendMessage", 7u32).await.unwrap(), Code::BadRequest);
    for rpc in ["PullMessage", "Nothing"] {
        assert!(w.channel.call::<()>(rpc, ()).await.unwrap_err().to_string().starts_with("gRPC status 12"));
    }
    w.one.assert_no_request();
    w.until_metric("buffered_bytes", 0).await;
}

#[tokio::test]
async fn a_configured_certificate_replaces_the_self_signed_one_and_can_be_enforced() {
    assert_enforced_by("tls.server.mode=enforcing").await;
}

#[tokio::test]
async fn tls_can_be_enforced_for_the_grpc_port_alone() {
    assert_enforced_by("tls.server.mode=permissive\ntls.server.listenerModes=proxy=enforcing").await;
}

async fn assert_enforced_by(modes: &str) {
    let (dir, authority) = (tempfile::tempdir().unwrap(), tls::testing::Authority::new("test"));
    let (file, issued) = (dir.path().join("tls.properties"), authority.issue(&["localhost"]));
    std::fs::write(&file, "").unwrap();
    let w = Fixture::start(&[("tls.config.file", file.to_str().unwrap())]).await;
    let verifying = tls::Connector::client(authority.pem().as_bytes(), None, None).unwrap();
    let server = remoting::resolver::watch(&w.addr);
    assert!(verifying.connect(&server).await.err().unwrap().to_string().contains("UnknownIssuer"));
    w.sync().await;
    std::fs::write(dir.path().join("crt"), issued.certificate).unwrap();
    std::fs::write(dir.path().join("key"), issued.key).unwrap();
    std::fs::write(file, format!("{modes}\ntls.server.certPath=crt\ntls.server.keyPath=key")).unwrap();
    until(async || verifying.connect(&server).await.is_ok()).await;
    until(async || w.channel.start("Heartbeat", ()).await.is_err()).await;
    let plain = async { Channel::connect(&w.addr, "plain").await?.start("Heartbeat", ()).await };
    assert!(plain.await.is_err());
}

#[tokio::test]
async fn plain_broker_connections_are_closed_when_internal_tls_is_enforced() {
    let (dir, authority) = (tempfile::tempdir().unwrap(), tls::testing::Authority::new("test"));
    let write = |name: &str, text: &str| std::fs::write(dir.path().join(name), text).unwrap();
    let issued = authority.issue(&[tls::MEMBER_NAME]);
    write("crt", &issued.certificate);
    write("key", &issued.key);
    write("ca", &authority.pem());
    write("tls", "");
    let mut w = Fixture::start(&[("tls.config.file", dir.path().join("tls").to_str().unwrap())]).await;
    w.always_reject(SEND, protocol::codes::ResponseCode::SYSTEM_BUSY);
    assert_eq!(w.send(|_| ()).await.unwrap(), Code::TooManyRequests);
    write(
        "tls",
        "tls.internal.mode=enforcing\ntls.internal.certPath=crt\ntls.internal.keyPath=key\ntls.internal.trustCertPath=ca",
    );
    // The broker has no TLS, so it must become unreachable.
    w.channel.timeout = std::time::Duration::from_secs(2);
    let request = || SendMessageRequest { messages: vec![message(|_| ())] };
    until(async || {
        let response: SendMessageResponse = w.call("SendMessage", request()).await.unwrap();
        response.status.unwrap().message.contains("connect to")
    })
    .await;
}
