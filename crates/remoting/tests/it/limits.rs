//! Tests of connection limits: memory for frames and responses, and slow or idle peers.

use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use protocol::codes::RequestCode;
use protocol::requests::NoFields;
use remoting::{CallError, Client, ClientOptions, Limits};

use crate::support::*;

const MIB: usize = 1 << 20;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn frame_larger_than_the_read_buffer_is_served_and_its_memory_released() {
    let server = Server::start(Limits { max_buffered_bytes: 32 * MIB, ..Limits::default() }).await;
    let mut wire = server.connect().await;
    for opaque in 0..3 {
        let body = vec![opaque as u8; 15 * MIB];
        wire.write(&request(ECHO, opaque, &body)).await;
        assert!(wire.read_response().await == Some((opaque, body)));
    }
    until("the budget is released", || server.stats.buffered_bytes.load(SeqCst) == 0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_frame_over_the_budget_ends_its_connection_and_no_other() {
    let server = Server::start(Limits { max_buffered_bytes: MIB, ..Limits::default() }).await;
    let (mut large, mut small) = (server.connect().await, server.connect().await);
    let frame = request(ECHO, 1, &vec![0; 4 * MIB]);
    // The server may close while the rest is on its way.
    let _ = soon("write", tokio::io::AsyncWriteExt::write_all(&mut large.stream, &frame)).await;
    assert_eq!(large.read_response().await, None);
    small.echo(2).await;
    assert_eq!(server.stats.evicted.load(SeqCst), 1);
    assert_eq!(server.stats.buffered_bytes.load(SeqCst), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn partial_frames_count_their_received_bytes_against_the_budget() {
    let server = Server::start(Limits { max_buffered_bytes: 256 << 10, ..Limits::default() }).await;
    let frame = request(ECHO, 1, &vec![0; 60_000]);
    let mut few = Vec::new();
    for _ in 0..100 {
        let mut wire = server.connect().await;
        wire.write(&frame[..10]).await;
        few.push(wire);
    }
    until("all begun", || server.stats.bytes_in.load(SeqCst) == 1000).await;
    until("they are counted", || server.stats.buffered_bytes.load(SeqCst) == 1000).await;
    let mut much = Vec::new();
    for _ in 0..20 {
        let mut wire = server.connect().await;
        wire.write(&frame[..50_000]).await;
        much.push(wire);
    }
    until("some are expelled", || server.stats.evicted.load(SeqCst) >= 15).await;
    assert!(server.stats.buffered_bytes.load(SeqCst) <= 256 << 10);
    // Free the budget for frames that need more than one read.
    drop(much);
    until("the others are gone", || server.stats.buffered_bytes.load(SeqCst) == 1000).await;
    for wire in &mut few[..50] {
        wire.write(&frame[10..]).await;
        assert_eq!(wire.read_response().await.unwrap().0, 1);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn responses_to_many_tokens_are_written_incrementally() {
    let server = Server::start(Limits { max_unanswered_bytes: MIB, ..Limits::default() }).await;
    let mut wire = server.connect().await;
    let all: Vec<u8> = (0..64).flat_map(|i| request(HOLD, i, &(MIB as u32).to_be_bytes())).collect();
    wire.write(&all).await;
    until("all are held", || server.observed.frames.load(SeqCst) == 64).await;
    let mailbox = server.observed.mailboxes.lock()[0].clone();
    (0..64).for_each(|token| mailbox.token(token));
    for _ in 0..64 {
        assert_eq!(wire.read_response().await.unwrap().1.len(), MIB);
    }
    assert!(server.observed.max_unwritten.load(SeqCst) < 3 * MIB);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn responses_to_pipelined_requests_are_written_incrementally() {
    let server = Server::start(Limits { max_unanswered_bytes: MIB, ..Limits::default() }).await;
    let mut wire = server.connect().await;
    let all: Vec<u8> = (0..64).flat_map(|i| request(BIG, i, &(MIB as u32).to_be_bytes())).collect();
    wire.write(&all).await;
    for i in 0..64 {
        assert_eq!(wire.read_response().await.unwrap().0, i);
    }
    assert!(server.observed.max_unwritten.load(SeqCst) < 2 * MIB);
}

/// Runs on one thread, so that the other connection runs only when the busy one yields.
#[tokio::test]
async fn connection_with_many_large_responses_yields_to_another() {
    let server = Server::start(Limits::default()).await;
    let (mut busy, mut other) = (server.connect().await, server.connect().await);
    busy.echo(0).await;
    other.echo(0).await;
    let all: Vec<u8> = (0..16).flat_map(|i| request(BIG, i, &40_000u32.to_be_bytes())).collect();
    busy.write(&all).await;
    until("it has begun", || server.observed.frames.load(SeqCst) > 2).await;
    other.echo(1).await;
    assert!(server.observed.frames.load(SeqCst) < 2 + 16, "the echo waited for all of them");
}

/// Requests a response that is larger than the socket buffers and never reads it.
async fn slow_reader(server: &Server) -> Wire {
    let mut wire = server.connect().await;
    wire.write(&request(BIG, 1, &(15 * MIB as u32).to_be_bytes())).await;
    wire
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_reader_is_evicted_and_does_not_block_others() {
    let server =
        Server::start(Limits { write_timeout: Duration::from_millis(300), ..Limits::default() }).await;
    let slow = slow_reader(&server).await;
    server.connect().await.echo(1).await;
    until("it is expelled", || server.stats.evicted.load(SeqCst) == 1).await;
    drop(slow);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unread_responses_count_against_the_budget() {
    let server = Server::start(Limits { max_buffered_bytes: 40 * MIB, ..Limits::default() }).await;
    let mut slow = Vec::new();
    for _ in 0..8 {
        slow.push(slow_reader(&server).await);
    }
    until("those over the budget are expelled", || server.stats.evicted.load(SeqCst) >= 5).await;
    assert!(server.stats.buffered_bytes.load(SeqCst) <= 40 * MIB);
    server.connect().await.echo(1).await;
    drop(slow);
    until("the budget is released", || server.stats.buffered_bytes.load(SeqCst) == 0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_reader_does_not_block_shutdown() {
    let server = Server::start(Limits::default()).await;
    let _slow = slow_reader(&server).await;
    until("the request is handled", || server.observed.frames.load(SeqCst) == 1).await;
    server.trigger_shutdown();
    server.stopped().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_silent_peer_is_closed_after_the_idle_time() {
    let server =
        Server::start(Limits { idle_timeout: Duration::from_millis(100), ..Limits::default() }).await;
    let mut wire = server.connect().await;
    assert_eq!(wire.read_response().await, None);
    assert_eq!(server.stats.evicted.load(SeqCst), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn incomplete_frame_times_out() {
    let server =
        Server::start(Limits { frame_timeout: Duration::from_millis(100), ..Limits::default() }).await;
    let mut wire = server.connect().await;
    wire.write(&request(ECHO, 1, b"unfinished")[..12]).await;
    assert_eq!(wire.read_response().await, None);
    assert_eq!(server.stats.evicted.load(SeqCst), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_response_larger_than_a_frame_arrives_in_parts_or_as_an_error() {
    let server = Server::start(Limits { max_buffered_bytes: MIB, ..Limits::default() }).await;
    let size = (17 * MIB as u32).to_be_bytes();
    let client = Client::connect(&server.addr.to_string(), ClientOptions::default()).await.unwrap();
    let call = |code, body: &[u8]| client.start_call(RequestCode(code), &NoFields, body, DEADLINE);
    let (large, small) = (call(BIG, &size), call(ECHO, b"next"));
    assert!(large.await.unwrap().body == vec![7; 17 * MIB]);
    assert_eq!(small.await.unwrap().body, &b"next"[..]);
    assert!(matches!(call(ECHO, &vec![0; 16 * MIB]).await, Err(CallError::TooLarge { .. })));
    assert_eq!(call(ECHO, b"last").await.unwrap().body, &b"last"[..]);

    let mut other = server.connect().await;
    other.write(&request(BIG, 1, &size)).await;
    assert_eq!(other.read_response().await, Some((1, Vec::new())));
    other.echo(2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn idle_connections_do_not_lock_out_clients_nor_clients_members() {
    let server = Server::start(Limits { max_connections: 1, ..Limits::default() }).await;
    let mut silent = Vec::new();
    for _ in 0..300 {
        silent.push(server.connect().await);
    }
    let mut client = server.connect().await;
    client.echo(1).await;
    assert_eq!(silent[0].read_response().await, None);
    for (code, response) in [(ECHO, None), (JOIN, Some((2, Vec::new())))] {
        let mut late = server.connect().await;
        late.write(&request(code, 2, b"")).await;
        assert_eq!(late.read_response().await, response);
    }
    client.echo(3).await;
    assert!(server.stats.last_refused().is_some());
}
