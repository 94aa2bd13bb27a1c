//! Tests of compressed requests, and of the layer and class in which a client's errors are reported.

use std::io::Write;

use flate2::Compression;
use flate2::write::GzEncoder;
use hyper::Method;
use prost::Message as _;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::timer::RecallHandle;
use proxy::v2::*;
use tokio::task::JoinHandle;

use crate::grpc::fixture::*;

fn request_with_body(size: usize) -> Vec<u8> {
    SendMessageRequest { messages: vec![Message { body: vec![b'x'; size].into(), ..message(|_| ()) }] }
        .encode_to_vec()
}

fn gzip(plain: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(plain).unwrap();
    encoder.finish().unwrap()
}

fn send_flagged(w: &Fixture, flag: u8, bytes: &[u8]) -> JoinHandle<Status> {
    let (channel, body) =
        (w.channel.clone(), [&[flag][..], &(bytes.len() as u32).to_be_bytes(), bytes].concat());
    tokio::spawn(with_timeout(async move {
        let (_, mut responses) = channel.start_raw(Method::POST, "SendMessage", body).await.unwrap();
        responses.next::<SendMessageResponse>().await.unwrap().unwrap().status.unwrap()
    }))
}

#[tokio::test]
async fn a_gzip_request_is_served_and_counts_with_its_decompressed_size() {
    let mut w = Fixture::start(&[]).await;
    w.channel.metadata.insert("grpc-encoding", "gzip".parse().unwrap());
    let plain = request_with_body(100_000);
    for (flag, bytes) in [(1, gzip(&plain)), (0, plain.clone())] {
        let (sent, request) = (send_flagged(&w, flag, &bytes), w.one.expect(SEND).await);
        assert_eq!(request.body(), "x".repeat(100_000));
        w.until_metric("buffered_bytes", plain.len()).await;
        request.succeed(STORED, b"");
        assert_eq!(sent.await.unwrap().code(), Code::Ok);
    }
}

#[tokio::test]
async fn gzip_requests_must_be_valid_and_within_the_limits() {
    let mut w = Fixture::start(&[("maxMessageSize", "1KiB")]).await;
    let valid = gzip(&request_with_body(10));
    assert_eq!(send_flagged(&w, 1, &valid).await.unwrap().code(), Code::BadRequest, "no encoding");
    w.channel.metadata.insert("grpc-encoding", "gzip".parse().unwrap());
    let many = SendMessageRequest { messages: vec![Message::default(); 20_000] }.encode_to_vec();
    for (flag, bytes, code, text) in [
        (2, &valid[..], Code::BadRequest, "flag 2"),
        (1, &valid[..valid.len() - 1], Code::BadRequest, "not valid gzip"),
        (1, &gzip(&many), Code::PayloadTooLarge, "entries"),
        (
            1,
            &gzip(&request_with_body(2 << 20)),
            Code::MessageBodyTooLarge,
            "1049601 bytes, the limit is 1049600",
        ),
    ] {
        let status = send_flagged(&w, flag, bytes).await.unwrap();
        assert!(status.code() == code && status.message.contains(text), "{status:?}");
    }
    w.one.assert_no_request();
    w.until_metric("buffered_bytes", 0).await;
}

#[tokio::test]
async fn other_methods_content_types_and_encodings_are_rejected_in_the_headers() {
    let w = Fixture::start(&[]).await;
    for (method, (name, value), status, expected) in [
        (Method::GET, ("content-type", "text/plain"), 405, ["13", "POST", ""]),
        (Method::POST, ("content-type", "application/json"), 415, ["13", "", ""]),
        (Method::POST, ("content-type", "application/grpc-web"), 415, ["13", "", ""]),
        (Method::POST, ("grpc-encoding", "snappy"), 200, ["12", "", "identity,gzip"]),
        (Method::POST, ("grpc-encoding", "identity"), 200, [""; 3]),
        (Method::POST, ("content-type", "application/grpc+proto; charset=utf-8"), 200, [""; 3]),
    ] {
        let mut channel = w.channel.clone();
        channel.metadata.insert(name, value.parse().unwrap());
        let (head, _) = with_timeout(channel.start_raw(method, "Heartbeat", vec![0; 5])).await.unwrap();
        let headers = ["grpc-status", "allow", "grpc-accept-encoding"]
            .map(|name| head.headers.get(name).map_or("", |value| value.to_str().unwrap()));
        assert_eq!((head.status.as_u16(), headers), (status, expected), "{value}");
    }
}

#[tokio::test]
async fn a_receive_that_the_broker_rejects_as_invalid_is_a_client_error() {
    let mut w = Fixture::start(&[]).await;
    for (code, remark, status) in [
        (ResponseCode::SUBSCRIPTION_PARSE_FAILED, "", Code::IllegalFilterExpression),
        (
            ResponseCode::SYSTEM_ERROR,
            "The broker does not support consumer to filter message by SQL92",
            Code::IllegalFilterExpression,
        ),
        (ResponseCode::INVALID_PARAMETER, "", Code::BadRequest),
        (ResponseCode::SYSTEM_ERROR, "the record at 7 is damaged", Code::InternalServerError),
    ] {
        let received = w.receive(simple());
        w.one.expect(POP).await.reject(code, remark);
        assert_eq!(received.await.unwrap().0, status);
    }
}

#[tokio::test]
async fn invalid_handles_are_client_errors() {
    let w = Fixture::start(&[]).await;
    assert_eq!(w.ack("no-handle").await.unwrap(), Code::InvalidReceiptHandle);
    let empty = AckMessageRequest { topic: name("T"), group: name("G"), entries: Vec::new() };
    assert_eq!(w.code("AckMessage", empty).await.unwrap(), Code::BadRequest);
    w.always_reject(RequestCode::RECALL_MESSAGE, ResponseCode::ILLEGAL_OPERATION);
    let at = |broker: &str| {
        RecallHandle { topic: "T".into(), broker_name: broker.into(), due_ms: 1, id: "ID".into() }.encode()
    };
    for recall_handle in ["no-handle".to_owned(), at("a")] {
        let recall = RecallMessageRequest { topic: name("T"), recall_handle };
        assert_eq!(w.code("RecallMessage", recall).await.unwrap(), Code::BadRequest);
    }
}
