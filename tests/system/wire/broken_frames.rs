//! Sends thousands of malformed frames, half of them with correct lengths so that they pass the framing.

use std::io::ErrorKind;
use std::time::Duration;

use protocol::frame::{Decoded, decode};
use testkit::campaign::{seed, size};
use testkit::random::Random;
use tests::connection::Connection;
use tests::healthy::Healthy;
use tests::mutate::mutate;
use tests::requests::{Sample, fix_lengths, frames, to_a_broker, to_a_name_server};

use crate::wire::{Memory, cluster};

/// Connections that send broken frames at once.
const THREADS: u64 = 8;
/// Allowed memory growth for caches, tables and the log tail. Far below what the malformed lengths would allocate.
const MAX_MEMORY_GROWTH: u64 = 192 << 20;

#[test]
fn broken_frames_end_their_own_connection_and_nothing_else() {
    let cluster = cluster("broken");
    let broker = Memory::of(&cluster, &cluster.broker_member(0));
    let name_server = Memory::of(&cluster, &cluster.name_server_member(0));
    let healthy = Healthy::start(cluster.name_server(0), cluster.broker(0));

    std::thread::scope(|scope| {
        for thread in 0..THREADS {
            let (broker, name_server) = (cluster.broker(0), cluster.name_server(0));
            scope.spawn(move || attack(&broker, &to_a_broker(), thread));
            scope.spawn(move || attack(&name_server, &to_a_name_server(), thread));
        }
    });

    healthy.finish();
    broker.assert_grew_less_than(MAX_MEMORY_GROWTH);
    name_server.assert_grew_less_than(MAX_MEMORY_GROWTH);
    for (member, addr) in [
        (cluster.broker_member(0), cluster.broker(0)),
        (cluster.name_server_member(0), cluster.name_server(0)),
    ] {
        let log = cluster.log(&member);
        assert!(!log.contains("panicked"), "{member} panicked:\n{log}");
        assert!(Connection::connect(&addr).is_ok());
    }
}

/// Sends this thread's share of the frames, several to a connection while it lasts.
fn attack(addr: &str, samples: &[Sample], thread: u64) {
    let seed = seed();
    let good = frames(samples);
    let mut random = Random::nth(seed, thread);
    let mut left: u64 = size(10_000, 100_000) / THREADS;
    while left > 0 {
        let mut talk =
            Connection::connect(addr).unwrap_or_else(|e| panic!("seed {seed}, thread {thread}: {addr}: {e}"));
        for _ in 0..left.min(1 + random.below(40) as u64) {
            left -= 1;
            let bytes = broken(&mut random, &good);
            // After an incomplete or invalid frame, the server would parse nothing more on this connection.
            let whole = matches!(decode(&bytes), Decoded::Frame(_, used) if used == bytes.len());
            if talk.write(&bytes).is_err() || !whole {
                break;
            }
        }
        // Responses must be read, or the server applies backpressure and stops reading.
        match talk.drain(Duration::from_millis(2)) {
            Ok(_) => {}
            Err(e) => assert!(e.kind() != ErrorKind::InvalidData, "seed {seed}, thread {thread}: {e}"),
        }
    }
}

fn broken(random: &mut Random, good: &[Vec<u8>]) -> Vec<u8> {
    let frame = random.pick(good);
    let header = u32::from_be_bytes([0, frame[5], frame[6], frame[7]]) as usize;
    let mut bytes = mutate(random, frame, good);
    if random.one_in(2) {
        fix_lengths(&mut bytes, header);
    }
    bytes
}
