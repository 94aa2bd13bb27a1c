//! Tests that a caller that exhausts a limit does not lock out the others.

use std::sync::atomic::Ordering::SeqCst;

use protocol::frame::{self, CommandHead};
use protocol::header::{FLAG_MAY_PAUSE, Serialization};
use protocol::requests::NoFields;
use remoting::Limits;
use remoting::transfers::STALL_TIMEOUT;

use crate::support::*;

const MIB: usize = 1 << 20;

/// Returns a connection whose first request was served. An empty `user` does not authenticate.
async fn open(server: &Server, host: u8, user: &str) -> Option<Wire> {
    let mut wire = server.connect_from(host).await;
    wire.write(&request(if user.is_empty() { ECHO } else { LOGIN }, 0, user.as_bytes())).await;
    wire.read_response().await.map(|_| wire)
}

#[tokio::test]
async fn an_address_with_all_connections_yields_half_to_another() {
    let server = Server::start(Limits { max_connections: 4, ..Limits::default() }).await;
    let mut wires = Vec::new();
    for host in [2, 2, 2, 2, 3, 3] {
        wires.push(open(&server, host, "").await.unwrap());
    }
    assert!(open(&server, 2, "").await.is_none() && open(&server, 3, "").await.is_none());
    for mut wire in wires.drain(..2) {
        assert_eq!(wire.read_response().await, None);
    }
    for wire in &mut wires {
        wire.echo(1).await;
    }
    assert_eq!(server.stats.evicted.load(SeqCst), 2);
}

#[tokio::test]
async fn connections_without_a_user_are_closed_first_and_those_of_the_inner_user_never() {
    let server = Server::start(Limits { max_connections: 6, ..Limits::default() }).await;
    let mut wires = Vec::new();
    for user in ["inner", "inner", "inner", "", "a", ""] {
        wires.push(open(&server, 1, user).await.unwrap());
    }
    wires[3].write(&request(LOGIN, 1, b"a")).await;
    wires[3].read_response().await.unwrap();
    for (user, evicted) in [("b", 5), ("c", 3)] {
        wires.push(open(&server, 1, user).await.unwrap());
        assert_eq!(wires.remove(evicted).read_response().await, None);
        assert!(open(&server, 2, "").await.is_none());
    }
    for wire in &mut wires {
        wire.echo(2).await;
    }
}

#[tokio::test]
async fn an_incomplete_frame_that_stalls_yields_to_the_first_request_of_another_client() {
    for user in ["", "a"] {
        let frame = request(ECHO, 1, &vec![0; 2 * MIB - 100]);
        let server = Server::start(Limits { max_buffered_bytes: 4 * MIB, ..Limits::default() }).await;
        let mut stalled = open(&server, 1, user).await.unwrap();
        stalled.write(&frame[..frame.len() - 1]).await;
        until("it is held", || server.stats.buffered_bytes.load(SeqCst) == frame.len()).await;

        let mut other = server.connect().await;
        other.echo(1).await;
        other.write(&request(ECHO, 2, &vec![0; 300_000])).await;
        assert_eq!(other.read_response().await.map(|(opaque, _)| opaque), Some(2));
        assert_eq!(stalled.read_response().await, None);
        assert_eq!(server.stats.evicted.load(SeqCst), 1);
        until("the budget is released", || server.stats.buffered_bytes.load(SeqCst) == 0).await;
    }
}

#[tokio::test]
async fn a_server_that_may_pause_keeps_its_incomplete_frame() {
    let head = CommandHead { flag: FLAG_MAY_PAUSE, ..CommandHead::request(Serialization::Json, ECHO, 0) };
    let mut introduction = Vec::new();
    frame::encode(&mut introduction, &head, &NoFields, &[]);
    let server = Server::start(Limits { max_buffered_bytes: 4 * MIB, ..Limits::default() }).await;
    let mut pausing = server.connect().await;
    pausing.write(&introduction).await;
    pausing.read_response().await.unwrap();

    let frame = request(ECHO, 1, &vec![0; 2 * MIB - 100]);
    let (most, rest) = frame.split_at(frame.len() - 1);
    pausing.write(most).await;
    until("it is held", || server.stats.buffered_bytes.load(SeqCst) == frame.len()).await;

    let mut other = server.connect().await;
    other.write(&request(ECHO, 2, &vec![0; 300_000])[..40_000]).await;
    tokio::time::sleep(STALL_TIMEOUT * 3 / 2).await;

    pausing.write(rest).await;
    assert_eq!(pausing.read_response().await.map(|(opaque, _)| opaque), Some(1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_frames_that_exceed_the_budget_together_take_turns() {
    let server = Server::start(Limits { max_buffered_bytes: 4 * MIB, ..Limits::default() }).await;
    let mut clients = tokio::task::JoinSet::new();
    for opaque in 0..20 {
        let mut wire = server.connect().await;
        clients.spawn(async move {
            for part in request(ECHO, opaque, &vec![0; MIB]).chunks(MIB / 4) {
                wire.write(part).await;
                tokio::task::yield_now().await;
            }
            wire.read_response().await.map(|(_, body)| body.len())
        });
    }

    assert_eq!(clients.join_all().await, [Some(MIB); 20]);
    assert_eq!(server.stats.evicted.load(SeqCst), 0);
}

#[tokio::test]
async fn unread_responses_and_queued_frames_are_bounded_and_yield_to_another_user() {
    let server = Server::start(Limits { max_buffered_bytes: 18 * MIB, ..Limits::default() }).await;
    let mut slow = open(&server, 1, "a").await.unwrap();
    slow.write(&request(BIG, 1, &(15 * MIB as u32).to_be_bytes())).await;
    until("the response is held", || server.stats.buffered_bytes.load(SeqCst) > 15 * MIB).await;
    let mailbox = server.observed.mailboxes.lock()[0].clone();
    let queue = |()| mailbox.send_within(usize::MAX, |out| out.extend(request(ECHO, 1, &vec![0; MIB])));
    assert_eq!([(); 3].map(queue), [true, true, false]);

    let mut other = open(&server, 1, "b").await.unwrap();
    other.write(&request(ECHO, 2, &vec![0; 2 * MIB])).await;
    assert!(other.read_response().await.is_some());
    until("the slow reader is closed", || server.observed.closed.load(SeqCst) == 1).await;
    until("the budget is released", || server.stats.buffered_bytes.load(SeqCst) == 0).await;
}
