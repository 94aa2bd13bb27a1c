//! Tests that configured limits bound memory use under unfinished large frames, unread responses and too many
//! connections.

use std::io::Write;
use std::net::TcpStream;
use std::thread;
use std::time::Duration;

use protocol::codes::RequestCode;
use protocol::header::Serialization;
use protocol::requests::Fields;
use testkit::wait::until;
use tests::connection::Connection;
use tests::healthy::Healthy;
use tests::ledger::send;
use tests::requests::frame;

use crate::wire::{Memory, cluster};

#[test]
fn unfinished_large_frames_are_held_only_within_the_budget() {
    let cluster = cluster("large");
    let broker = Memory::of(&cluster, &cluster.broker_member(0));
    let healthy = Healthy::start(cluster.name_server(0), cluster.broker(0));
    // 64 times 8 MiB against a budget of 32.
    let half = frame(&(310, &[("b", "BrokenTopic")], vec![0; 12 << 20]), Serialization::Binary, 1);
    let send_part = || {
        let mut talk = TcpStream::connect(cluster.broker(0)).expect("the broker takes connections");
        // The broker does not read a frame that has to wait for memory.
        talk.set_write_timeout(Some(Duration::from_secs(1))).expect("a socket takes a timeout");
        talk.write_all(&half[..8 << 20]).ok();
        talk
    };
    let held =
        thread::scope(|scope| [(); 64].map(|()| scope.spawn(send_part)).map(|sender| sender.join().unwrap()));
    broker.assert_grew_less_than(128 << 20);
    drop(held);
    healthy.finish();
}

#[test]
fn unread_responses_do_not_accumulate() {
    let cluster = cluster("untaken");
    let healthy = Healthy::start(cluster.name_server(0), cluster.broker(0));
    let mut filler = Connection::connect(&cluster.broker(0)).expect("the broker takes connections");
    for id in 0..64 {
        send(&mut filler, "BrokenTopic", 0, id, 60_000).expect("a send is answered");
    }
    let broker = Memory::of(&cluster, &cluster.broker_member(0));
    let pull = Fields(&[
        ("consumerGroup", "BrokenGroup"),
        ("topic", "BrokenTopic"),
        ("queueId", "0"),
        ("queueOffset", "0"),
        ("maxMsgNums", "32"),
        ("sysFlag", "4"),
        ("commitOffset", "0"),
        ("suspendTimeoutMillis", "0"),
        ("subscription", "*"),
        ("subVersion", "1"),
    ]);
    // Each connection sends 200 pulls of several hundred kilobytes each and reads no response.
    let asking: Vec<Connection> = (0..50)
        .map(|_| {
            let mut talk = Connection::connect(&cluster.broker(0)).expect("the broker takes connections");
            for _ in 0..200 {
                if talk.send(RequestCode::PULL_MESSAGE, &pull, b"").is_err() {
                    break;
                }
            }
            talk
        })
        .collect();
    let served = healthy.rounds();
    until("the healthy client to be served meanwhile", || (healthy.rounds() > served + 50).then_some(()));
    // Allows 1 MiB of responses and one more pull per connection, plus what the allocator retains.
    broker.assert_grew_less_than(256 << 20);
    drop(asking);
    healthy.finish();
}

#[test]
fn silent_connections_over_the_limit_are_closed_and_clients_served() {
    let cluster = cluster("many");
    let broker = Memory::of(&cluster, &cluster.broker_member(0));
    let healthy = Healthy::start(cluster.name_server(0), cluster.broker(0));
    let mut crowd: Vec<Connection> =
        (0..2_500).filter_map(|_| Connection::connect(&cluster.broker(0)).ok()).collect();
    assert!(crowd.len() > 2_000, "the crowd is too small: {}", crowd.len());
    // Sooner than the idle timeout of 120 s would close it.
    assert!(
        crowd[0].drain(testkit::wait::DEADLINE / 2).expect("a socket takes a timeout"),
        "the oldest one is still open"
    );
    until("the surplus to be closed", || (broker.process.open_files() < 2_150).then_some(()));
    let mut late = Connection::connect(&cluster.broker(0)).expect("the broker takes connections");
    send(&mut late, "BrokenTopic", 0, 0, 100).expect("a new client is served");
    broker.assert_grew_less_than(96 << 20);
    drop(crowd);
    healthy.finish();
}
