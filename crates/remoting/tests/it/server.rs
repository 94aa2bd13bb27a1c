//! Tests of servers over real sockets: framing, responses, one-way requests, panics and shutdown.

mod encrypted;

use std::io::{Read, Write};
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, mpsc};
use std::task::{Context, Waker};

use remoting::Limits;
use remoting::handler::{Handler, HandlerService, Reply, Request};
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, UdpSocket};

use crate::support::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fragmented_frame_is_handled_once_complete() {
    let server = Server::start(Limits::default()).await;
    let mut wire = server.connect().await;
    for (i, byte) in request(ECHO, 5, b"slowly").iter().enumerate() {
        wire.write(&[*byte]).await;
        let was_read = || server.stats.bytes_in.load(SeqCst) == i as u64 + 1;
        until("the byte is read", was_read).await;
    }
    assert_eq!(wire.read_response().await, Some((5, b"slowly".to_vec())));
    assert_eq!(server.observed.frames.load(SeqCst), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn frames_of_one_read_get_their_responses_in_one_write() {
    let server = Server::start(Limits::default()).await;
    let mut wire = server.connect().await;
    let all: Vec<u8> = (0..100).flat_map(|i| request(ECHO, i, b"x")).collect();
    wire.write(&all).await;
    let mut bytes = vec![0; all.len() * 2];
    let n = soon("responses", wire.stream.read(&mut bytes)).await.unwrap();
    assert_eq!(n, all.len(), "all responses arrive in one read");
}

#[tokio::test]
async fn idle_connection_leaves_its_write_buffer_to_the_next() {
    const SIZE: u32 = 30_000;

    let server = Server::start(Limits::default()).await;
    let mut first = server.connect().await;
    first.write(&request(BIG, 1, &SIZE.to_be_bytes())).await;
    assert_eq!(first.read_response().await, Some((1, vec![7; SIZE as usize])));

    server.connect().await.echo(2).await;
    assert!(server.observed.write_capacity.load(SeqCst) > SIZE as usize);
    assert_eq!(server.observed.max_unwritten.load(SeqCst), 0);
}

#[tokio::test]
async fn connection_with_many_large_responses_lets_other_tasks_run() {
    const REQUESTS: usize = 16;

    let server = Server::start(Limits::default()).await;
    let mut wire = server.connect().await;
    wire.write(&request(BIG, 1, &(32_u32 << 10).to_be_bytes()).repeat(REQUESTS)).await;

    let first_seen = async {
        while server.observed.frames.load(SeqCst) == 0 {
            tokio::task::yield_now().await;
        }
        server.observed.frames.load(SeqCst)
    };
    let handled = soon("the first frames", first_seen).await;
    assert!(handled <= 4, "{handled} of {REQUESTS} frames were handled without a yield");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn held_frames_are_handled_in_order_after_each_pause_and_at_shutdown() {
    // The small buffer stays more than half full, and the large one is replaced at the first pause.
    for read_buffer in [4096, 256 << 10] {
        let server = Server::start(Limits { read_buffer, ..Limits::default() }).await;
        let mut wire = server.connect().await;
        let step = |i: i32| [request(ECHO, i, &[i as u8; 300]), oneway(THROTTLE, 0)].concat();
        wire.write(&(0..20).flat_map(step).collect::<Vec<_>>()).await;
        for i in 0..20 {
            assert_eq!(wire.read_response().await, Some((i, vec![i as u8; 300])));
            if i < 17 {
                let frames = 2 * (i as usize + 1);
                until("the pause", || server.observed.frames.load(SeqCst) >= frames).await;
                assert_eq!(server.observed.frames.load(SeqCst), frames);
            }
            match i {
                ..16 => server.observed.mailboxes.lock()[0].token(0),
                16 => server.trigger_shutdown(),
                _ => {}
            }
        }
        server.stopped().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn oneway_request_gets_no_response() {
    let server = Server::start(Limits::default()).await;
    let mut wire = server.connect().await;
    wire.write(&oneway(ECHO, 1)).await;
    wire.echo(2).await;
    assert_eq!(server.observed.frames.load(SeqCst), 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_panic_ends_its_connection_and_no_other() {
    let server = Server::start(Limits::default()).await;
    let (mut bad, mut good) = (server.connect().await, server.connect().await);
    good.echo(1).await;
    bad.write(&request(PANIC, 1, b"")).await;
    assert_eq!(bad.read_response().await, None);
    until("the session is notified", || server.observed.closed.load(SeqCst) == 1).await;
    good.echo(2).await;
    let mut third = server.connect().await;
    third.echo(3).await;
    until("the slot is released", || server.stats.connections.load(SeqCst) == 2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn malformed_frame_closes_only_its_own_connection() {
    let server = Server::start(Limits::default()).await;
    let (mut bad, mut good) = (server.connect().await, server.connect().await);
    bad.write(&[0xff; 64]).await;
    assert_eq!(bad.read_response().await, None);
    good.echo(1).await;
    assert_eq!(server.stats.malformed.load(SeqCst), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn connection_beyond_the_limit_is_closed_and_a_released_slot_is_reused() {
    let server = Server::start(Limits { max_connections: 1, ..Limits::default() }).await;
    let mut first = server.connect().await;
    first.echo(1).await;
    let mut second = server.connect().await;
    second.write(&request(ECHO, 2, b"")).await;
    assert_eq!(second.read_response().await, None);
    drop(first);
    until("the slot is released", || server.stats.connections.load(SeqCst) == 0).await;
    server.connect().await.echo(2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_peer_that_never_pauses_does_not_keep_the_server_from_stopping() {
    let server = Server::start(Limits { read_buffer: 1024, ..Limits::default() }).await;
    let flood = flood(server.addr, WORK);
    until("the flood runs", || server.observed.frames.load(SeqCst) > 100).await;
    server.trigger_shutdown();
    server.stopped().await;
    flood.join().unwrap();
}

/// One thread that sends one-way requests until its connection is closed.
fn flood(addr: std::net::SocketAddr, code: i32) -> std::thread::JoinHandle<()> {
    std::thread::spawn(move || {
        let mut stream = std::net::TcpStream::connect(addr).unwrap();
        let some: Vec<u8> = (0..1000).flat_map(|i| oneway(code, i)).collect();
        while std::io::Write::write_all(&mut stream, &some).is_ok() {}
    })
}

#[tokio::test]
async fn a_peer_that_never_pauses_leaves_the_thread_to_others() {
    let server = Server::start(Limits { read_buffer: 1024, ..Limits::default() }).await;
    let flood = flood(server.addr, WORK);
    until("the flood runs", || server.observed.frames.load(SeqCst) > 100).await;
    let mut other = server.connect().await;
    for i in 0..10 {
        other.echo(i).await;
    }
    server.trigger_shutdown();
    server.stopped().await;
    flood.join().unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shutdown_waits_for_pending_responses() {
    let server = Server::start(Limits::default()).await;
    let mut wire = server.connect().await;
    wire.write(&request(HOLD, 1, &3u32.to_be_bytes())).await;
    until("it is held", || server.observed.frames.load(SeqCst) == 1).await;
    server.trigger_shutdown();
    let mailbox = server.observed.mailboxes.lock()[0].clone();
    mailbox.token(1);
    assert_eq!(wire.read_response().await, Some((1, vec![7; 3])));
    assert_eq!(wire.read_response().await, None);
    server.stopped().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shutdown_completes_suspended_requests() {
    let server = Server::start(Limits::default()).await;
    let mut wire = server.connect().await;
    wire.write(&request(PARK, 9, b"")).await;
    until("it is held", || server.observed.frames.load(SeqCst) == 1).await;
    server.trigger_shutdown();
    assert_eq!(wire.read_response().await, Some((9, b"stopping".to_vec())));
    assert_eq!(wire.read_response().await, None);
    server.stopped().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn responses_are_sent_while_reading_is_paused() {
    let server = Server::start(Limits::default()).await;
    let mut wire = server.connect().await;
    let mut all = request(HOLD, 1, &3u32.to_be_bytes());
    all.extend(request(CLOSE, 2, b""));
    wire.write(&all).await;
    until("both are handled", || server.observed.frames.load(SeqCst) == 2).await;
    wire.write(&request(ECHO, 3, b"later")).await;
    let mailbox = server.observed.mailboxes.lock()[0].clone();
    mailbox.token(1);
    assert_eq!(wire.read_response().await, Some((1, vec![7; 3])));
    assert_eq!(wire.read_response().await, Some((3, b"later".to_vec())));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_sent_before_a_client_closed_are_still_handled() {
    let server = Server::start(Limits { read_buffer: 512, ..Limits::default() }).await;
    let mut wire = server.connect().await;
    // With an unread response, the kernel resets the connection as soon as the client closes it.
    wire.write(&[request(ECHO, 1, b"unread"), request(CLOSE, 2, b"")].concat()).await;
    until("a response is written", || server.stats.bytes_out.load(SeqCst) > 0).await;
    let commits = (4..104).flat_map(|opaque| oneway(ECHO, opaque));
    let final_requests: Vec<u8> = request(ECHO, 3, b"asked").into_iter().chain(commits).collect();
    wire.write(&final_requests).await;
    drop(wire);
    let mailbox = server.observed.mailboxes.lock()[0].clone();
    mailbox.token(0);
    until("the connection has ended", || server.observed.closed.load(SeqCst) == 1).await;
    assert_eq!(server.observed.frames.load(SeqCst), 103);
}

/// A handler that blocks until the runtime has shut down, as one that is blocked on disk I/O might.
struct OutlivesRuntime {
    started: mpsc::Sender<()>,
    /// Nothing is ever sent to it, so it becomes ready only when the runtime's I/O driver shuts down.
    probe: UdpSocket,
}

impl Handler for OutlivesRuntime {
    fn handle(&self, _: &remoting::Peer, _: &Request<'_>, _: &mut Reply) {
        tokio::task::block_in_place(|| {
            self.started.send(()).unwrap();
            let mut context = Context::from_waker(Waker::noop());
            testkit::wait::until("the runtime shuts down", || {
                self.probe.poll_recv_ready(&mut context).is_ready()
            });
        });
    }
}

#[test]
fn a_connection_ends_when_the_runtime_shuts_down_during_a_request() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
    let probe = runtime.block_on(UdpSocket::bind("127.0.0.1:0")).unwrap();
    let mut client = std::net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    let (started, has_started) = mpsc::channel();
    let service = Arc::new(HandlerService(Arc::new(OutlivesRuntime { started, probe })));
    let (_stop, stopped) = tokio::sync::watch::channel(false);
    runtime.spawn(remoting::serve(listener, service, Limits::default(), Arc::default(), stopped));
    client.write_all(&oneway(ECHO, 1)).unwrap();
    has_started.recv_timeout(DEADLINE).unwrap();
    runtime.shutdown_background();
    client.set_read_timeout(Some(DEADLINE)).unwrap();
    assert_eq!(client.read(&mut [0]).map_err(|e| e.kind()), Ok(0));
}
