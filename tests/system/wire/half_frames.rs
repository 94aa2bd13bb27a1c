//! Tests invalid frame lengths, frames that never complete, and very slow senders.

use std::time::Duration;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::MAX_FRAME;
use protocol::header::Serialization;
use protocol::requests::NoFields;
use testkit::timed::bound;
use testkit::wait::{until, until_within};
use tests::connection::Connection;
use tests::healthy::Healthy;
use tests::requests::{frame, to_a_broker};

use crate::wire::{Memory, cluster, cluster_with_frame_timeout};

/// Time within which a server must close a misbehaving connection.
const CLOSED_WITHIN: Duration = Duration::from_secs(5);
/// A frame timeout that no test reaches, so that it cannot be what closes a connection.
const NO_TIMEOUT: &str = "600000";

#[test]
fn invalid_frame_length_closes_the_connection_immediately() {
    let cluster = cluster_with_frame_timeout("lengths", NO_TIMEOUT);
    let healthy = Healthy::start(cluster.name_server(0), cluster.broker(0));
    let lengths: [i32; 8] = [i32::MAX, i32::MIN, -1, 0, 3, MAX_FRAME as i32 + 1, 0x1603_0100, 0x4745_5420];
    for addr in [cluster.broker(0), cluster.name_server(0)] {
        for length in lengths {
            let mut talk = Connection::connect(&addr).expect("the server takes connections");
            talk.write(&length.to_be_bytes()).expect("an open connection");
            talk.write(&[0; 64]).ok();
            assert!(
                talk.drain(bound(CLOSED_WITHIN)).expect("a socket takes a timeout"),
                "{addr} keeps a connection with length {length:#x}"
            );
        }
    }
    healthy.finish();
}

#[test]
fn incomplete_frame_times_out_and_other_clients_are_served() {
    let cluster = cluster("endless");
    let broker = Memory::of(&cluster, &cluster.broker_member(0));
    let healthy = Healthy::start(cluster.name_server(0), cluster.broker(0));
    // A header and a first piece of each frame, and never the rest.
    let whole = frame(&(310, &[("b", "BrokenTopic")], vec![0; 200_000]), Serialization::Json, 1);
    let mut halves: Vec<Connection> = [1, 5, 9, 100, 1_000, 100_000]
        .iter()
        .map(|length| {
            let mut talk = Connection::connect(&cluster.broker(0)).expect("the broker takes connections");
            talk.write(&whole[..*length]).expect("an open connection");
            talk
        })
        .collect();
    for talk in &mut halves {
        assert!(
            talk.drain(bound(CLOSED_WITHIN * 2)).expect("a socket takes a timeout"),
            "half a frame keeps its connection"
        );
    }
    healthy.finish();
    broker.assert_grew_less_than(64 << 20);
}

#[test]
fn slow_senders_neither_stop_others_nor_fill_the_memory() {
    const SENDERS: usize = 300;
    let cluster = cluster_with_frame_timeout("slow", NO_TIMEOUT);
    let broker = Memory::of(&cluster, &cluster.broker_member(0));
    let healthy = Healthy::start(cluster.name_server(0), cluster.broker(0));
    let frames: Vec<Vec<u8>> =
        to_a_broker().iter().map(|sample| frame(sample, Serialization::Json, 1)).collect();
    let mut senders: Vec<Connection> =
        (0..SENDERS).filter_map(|_| Connection::connect(&cluster.broker(0)).ok()).collect();
    assert_eq!(senders.len(), SENDERS);
    let served = healthy.rounds();
    let mut at = 0;
    until_within("the healthy client to be served meanwhile", bound(Duration::from_secs(10)), || {
        for (sender, bytes) in senders.iter_mut().zip(frames.iter().cycle()) {
            sender.write(&bytes[at % bytes.len()..][..1]).ok();
        }
        at += 1;
        at > frames.iter().map(Vec::len).min().unwrap_or(0) && healthy.rounds() > served + 20
    });
    drop(senders);
    healthy.finish();
    broker.assert_grew_less_than(96 << 20);
    let process = broker.process;
    until("connections of slow senders to be closed", || (process.open_files() < 150).then_some(()));
}

#[test]
fn unfinished_request_blocks_no_other_connection_and_is_served_when_complete() {
    let cluster = cluster_with_frame_timeout("later", NO_TIMEOUT);
    let mut talk = Connection::connect(&cluster.broker(0)).expect("the broker takes connections");
    let bytes = frame(&(RequestCode::GET_BROKER_RUNTIME_INFO.0, &[], vec![]), Serialization::Binary, 7);
    let (start, end) = bytes.split_at(bytes.len() - 1);
    for byte in start.chunks(1) {
        talk.write(byte).expect("an open connection");
    }
    let mut next = Connection::connect(&cluster.broker(0)).expect("the broker takes connections");
    let served = next.call(RequestCode::GET_BROKER_RUNTIME_INFO, &NoFields, b"");
    assert_eq!(served.expect("the next connection is served").code, ResponseCode::SUCCESS);
    talk.write(end).expect("an open connection");
    let (opaque, response) = talk.receive().expect("a slow request is answered");
    assert_eq!((opaque, response.code), (7, ResponseCode::SUCCESS));
}
