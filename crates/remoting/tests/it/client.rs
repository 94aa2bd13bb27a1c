//! Tests of the client against misbehaving servers.

use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use protocol::codes::RequestCode;
use protocol::frame::{self, Decoded};
use protocol::requests::NoFields;
use remoting::{CallError, Client, ClientOptions, Limits, OnRequest, Reply};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::support::*;

async fn connected() -> (Client, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = listener.local_addr().unwrap().to_string();
    let client = Client::connect(&addr, ClientOptions::default()).await.unwrap();
    (client, soon("accept", listener.accept()).await.unwrap().0)
}

/// Reads `n` frames; returns their (opaque, code, flag).
async fn frames(stream: &mut TcpStream, n: usize) -> Vec<(i32, i32, i32)> {
    let (mut bytes, mut found) = (Vec::new(), Vec::new());
    while found.len() < n {
        soon("frames", stream.read_buf(&mut bytes)).await.unwrap();
        while let Decoded::Frame(f, used) = frame::decode(&bytes) {
            found.push((f.header.opaque, f.header.code, f.header.flag));
            bytes.drain(..used);
        }
    }
    found
}

fn call(
    client: &Client,
    body: &'static [u8],
    timeout: Duration,
) -> tokio::task::JoinHandle<Result<Vec<u8>, CallError>> {
    let client = client.clone();
    tokio::spawn(async move {
        let response = client.call(RequestCode(ECHO), &NoFields, body, timeout).await?;
        Ok(response.body.to_vec())
    })
}

fn response_frame(opaque: i32, body: &[u8]) -> Vec<u8> {
    let mut bytes = request(0, opaque, body);
    // Sets the response flag in the binary header.
    bytes[8 + 12] = 1;
    bytes
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn responses_are_matched_to_calls_in_any_order() {
    let (client, mut server) = connected().await;
    let calls = [call(&client, b"0", DEADLINE), call(&client, b"1", DEADLINE)];
    let mut bytes = Vec::new();
    let mut requests = Vec::new();
    while requests.len() < 2 {
        soon("calls", server.read_buf(&mut bytes)).await.unwrap();
        while let Decoded::Frame(f, used) = frame::decode(&bytes) {
            requests.push((f.header.opaque, f.body.to_vec()));
            bytes.drain(..used);
        }
    }
    // The first response matches no call; the others arrive in reverse order.
    server.write_all(&response_frame(12345, b"?")).await.unwrap();
    for (opaque, body) in requests.iter().rev() {
        server.write_all(&response_frame(*opaque, body)).await.unwrap();
    }
    for (i, c) in calls.into_iter().enumerate() {
        assert_eq!(c.await.unwrap().unwrap(), i.to_string().into_bytes());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn call_times_out_and_a_late_response_is_ignored() {
    let (client, mut server) = connected().await;
    let late = call(&client, b"late", Duration::from_millis(50));
    let opaque = frames(&mut server, 1).await[0].0;
    assert!(matches!(late.await.unwrap(), Err(CallError::Timeout { .. })));
    server.write_all(&response_frame(opaque, b"late")).await.unwrap();
    let next = call(&client, b"next", DEADLINE);
    let opaque = frames(&mut server, 1).await[0].0;
    server.write_all(&response_frame(opaque, b"next")).await.unwrap();
    assert_eq!(next.await.unwrap().unwrap(), b"next");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lost_connection_fails_all_its_calls_at_once() {
    let (client, mut server) = connected().await;
    let calls: Vec<_> = (0..3).map(|_| call(&client, b"x", Duration::from_secs(3600))).collect();
    frames(&mut server, 3).await;
    drop(server);
    for c in calls {
        assert!(matches!(soon("call ends", c).await.unwrap(), Err(CallError::Lost(_))));
    }
    assert!(client.is_lost());
    assert!(matches!(client.oneway(RequestCode(ECHO), &NoFields, b""), Err(CallError::Lost(_))));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn malformed_frame_closes_the_connection() {
    let (client, mut server) = connected().await;
    let waiting = call(&client, b"x", Duration::from_secs(3600));
    frames(&mut server, 1).await;
    server.write_all(&[0xff; 16]).await.unwrap();
    assert!(matches!(soon("call ends", waiting).await.unwrap(), Err(CallError::Lost(_))));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn server_request_without_a_handler_is_rejected_and_a_oneway_gets_no_response() {
    let (client, mut server) = connected().await;
    server.write_all(&oneway(40, 1)).await.unwrap();
    server.write_all(&request(220, 2, b"")).await.unwrap();
    assert_eq!(frames(&mut server, 1).await, [(2, 3, 1)]);
    drop(client);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn request_beyond_the_queue_limit_is_rejected_immediately() {
    let server = Server::start(Limits::default()).await;
    let options = ClientOptions { max_queued_bytes: 1000, ..ClientOptions::default() };
    let client = Client::connect(&server.addr.to_string(), options).await.unwrap();
    let rejected = client.call(RequestCode(ECHO), &NoFields, &[0; 2000], DEADLINE).await;
    assert!(matches!(rejected, Err(CallError::Full(_))));
    assert!(client.call(RequestCode(ECHO), &NoFields, b"fits", DEADLINE).await.is_ok());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn connect_error_names_the_address() {
    let addr = testkit::ports::reserve().to_string();
    let error = Client::connect(&addr, ClientOptions::default()).await.err().unwrap();
    assert!(error.to_string().contains(&addr), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn server_request_gets_exactly_one_response_immediately_or_later() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = listener.local_addr().unwrap().to_string();
    let (later, mut held) = tokio::sync::mpsc::unbounded_channel();
    let on_request = OnRequest::new(move |request| match request.code().0 {
        307 => {
            let mut reply = Reply::default();
            reply.body = request.body().to_vec();
            request.respond(&reply);
        }
        309 => later.send(request).unwrap(),
        _ => {}
    });
    let options = ClientOptions { on_request: Some(on_request), ..ClientOptions::default() };
    let client = Client::connect(&addr, options).await.unwrap();
    let mut server = soon("accept", listener.accept()).await.unwrap().0;
    // The callback ignores the last request, and the one-way request must get no response.
    for bytes in [request(309, 1, b""), request(307, 2, b"x"), oneway(307, 3), request(220, 4, b"")] {
        server.write_all(&bytes).await.unwrap();
    }
    assert_eq!(frames(&mut server, 2).await, [(2, 0, 1), (4, 3, 1)]);
    let held = soon("held", held.recv()).await.unwrap();
    assert_eq!(held.server(), addr);
    held.respond(&Reply::default());
    assert_eq!(frames(&mut server, 1).await, [(1, 0, 1)]);
    drop(client);
}

#[tokio::test]
async fn request_during_shutdown_gets_go_away_and_earlier_ones_complete() {
    let server = Server::start(Limits::default()).await;
    let client = Client::connect(&server.addr.to_string(), ClientOptions::default()).await.unwrap();
    let start = |code, body: &[u8]| client.start_call(RequestCode(code), &NoFields, body, DEADLINE);
    let (held, suspended) = (start(HOLD, &3u32.to_be_bytes()), start(FOLLOW, b""));
    until("both are held", || server.observed.frames.load(SeqCst) == 2).await;
    server.trigger_shutdown();
    suspended.await.unwrap();

    assert!(matches!(start(ECHO, b"late").await, Err(CallError::Lost(_))));
    assert!(client.is_lost(), "the client must reconnect");
    server.observed.mailboxes.lock()[0].token(0);
    assert_eq!(held.await.unwrap().body[..], [7; 3], "the late request got no response before the close");
    assert_eq!(server.observed.frames.load(SeqCst), 2, "the late one was served");
    server.stopped().await;
}

#[tokio::test]
async fn drained_connection_ends_as_in_a_shutdown_while_the_server_keeps_serving() {
    let server = Server::start(Limits::default()).await;
    let connect = async || Client::connect(&server.addr.to_string(), ClientOptions::default()).await.unwrap();
    let client = connect().await;
    let start = |code, body: &[u8]| client.start_call(RequestCode(code), &NoFields, body, DEADLINE);
    let held = start(HOLD, &3u32.to_be_bytes());
    let suspended = start(FOLLOW, b"");
    until("both are held", || server.observed.frames.load(SeqCst) == 2).await;

    server.observed.mailboxes.lock()[0].drain();
    suspended.await.unwrap();
    server.observed.mailboxes.lock()[0].token(0);
    assert_eq!(held.await.unwrap().body[..], [7; 3]);
    until("the connection ends", || client.is_lost()).await;

    let echo = connect().await.start_call(RequestCode(ECHO), &NoFields, b"new", DEADLINE).await;
    assert_eq!(echo.unwrap().body[..], *b"new");
}
