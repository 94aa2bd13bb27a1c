//! The mock broker, a minimal baseline for benchmarks. It parses real frames, computes CRCs, encodes records, and does
//! one file write and one socket write per read. Group commit or one replica is optional. It has no topics, access
//! control, statistics, indexes or long polling. Its log is a ring file whose pages are already resident.

mod connection;
mod deferred;
mod flusher;
mod master;
mod replica;
mod request;
mod ring;

use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, Result};

pub use deferred::AckPolicy;
pub use flusher::Flusher;
pub use master::Master;
pub use ring::{ChunkSize, Ring};

/// Size of the ring; pages of it stay in memory.
pub const RING_BYTES: u64 = 768 << 20;

/// The condition for acknowledging a send.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Ack {
    /// The record is written.
    Written,
    /// The record is flushed with fdatasync.
    Flushed,
    /// The record is written locally and by one replica.
    Replicated,
}

/// Runs the mock until standard input closes, so that it never outlives its parent process. Prints `ready PORT` or
/// `ready PORT REPLICAS_PORT` when clients can connect.
pub fn run(directory: &Path, ack: Ack) -> Result<()> {
    let (listener, port) = listen()?;
    let chunk_size = if ack == Ack::Flushed { ChunkSize::Small } else { ChunkSize::Large };
    let ring = Ring::create(&directory.join("ring"), RING_BYTES, chunk_size)?;
    let mut ready = format!("ready {port}");
    let ack_policy: Option<Arc<dyn AckPolicy>> = match ack {
        Ack::Written => None,
        Ack::Flushed => Some(Flusher::start(ring.clone())),
        Ack::Replicated => {
            let (replicas, port) = listen()?;
            ready.push_str(&format!(" {port}"));
            Some(Master::start(ring.clone(), replicas))
        }
    };
    std::thread::spawn(move || serve(&listener, &ring, ack_policy.as_ref()));
    print_and_wait(&ready)
}

/// Runs the mock's replica until standard input closes. Prints `ready` once it is connected to its master.
pub fn run_replica(directory: &Path, master: SocketAddr) -> Result<()> {
    let ring = Ring::create(&directory.join("replica-ring"), RING_BYTES, ChunkSize::Large)?;
    let master = TcpStream::connect(master).with_context(|| format!("connect to the master {master}"))?;
    std::thread::spawn(move || {
        // The load generator detects the missing responses.
        if let Err(error) = replica::replicate(master, &ring) {
            eprintln!("mock replica: {error:#}");
        }
    });
    print_and_wait("ready")
}

fn listen() -> Result<(TcpListener, u16)> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).context("listen on a free port")?;
    let port = listener.local_addr()?.port();
    Ok((listener, port))
}

fn print_and_wait(line: &str) -> Result<()> {
    println!("{line}");
    std::io::stdout().flush()?;
    std::io::stdin().read_to_end(&mut Vec::new()).context("wait for the end of standard input")?;
    Ok(())
}

/// Serves each connection on its own thread until the process exits. If `ack_policy` is given, it decides when
/// responses are sent; otherwise they are sent immediately.
pub fn serve(listener: &TcpListener, ring: &Arc<Ring>, ack_policy: Option<&Arc<dyn AckPolicy>>) {
    for stream in listener.incoming().flatten() {
        let (ring, ack_policy) = (ring.clone(), ack_policy.cloned());
        std::thread::spawn(move || {
            // The load generator notices a connection that ends early.
            if let Err(error) = connection::serve(stream, &ring, ack_policy.as_deref()) {
                eprintln!("mock: {error:#}");
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::{self, LoadProfile, Messages, Pace, Puller, Sender, StopCondition, Writes};
    use protocol::header::Serialization;

    /// Small enough that the ring wraps around in every second load of 10,000 messages.
    const RING_SIZE: u64 = 16 << 20;

    struct Mock {
        address: SocketAddr,
        directory: tempfile::TempDir,
    }

    impl Mock {
        fn start(ack: Ack) -> Mock {
            let directory = tempfile::tempdir().unwrap();
            let ring =
                |name| Ring::create(&directory.path().join(name), RING_SIZE, ChunkSize::Small).unwrap();
            let master_ring = ring("ring");
            let ack_policy: Option<Arc<dyn AckPolicy>> = match ack {
                Ack::Written => None,
                Ack::Flushed => Some(Flusher::start(master_ring.clone())),
                Ack::Replicated => {
                    let (replicas, port) = listen().unwrap();
                    let (master, own) = ((Ipv4Addr::LOCALHOST, port), ring("replica-ring"));
                    let master = TcpStream::connect(master).unwrap();
                    std::thread::spawn(move || replica::replicate(master, &own));
                    Some(Master::start(master_ring.clone(), replicas))
                }
            };
            let (listener, port) = listen().unwrap();
            std::thread::spawn(move || serve(&listener, &master_ring, ack_policy.as_ref()));
            Mock { address: (Ipv4Addr::LOCALHOST, port).into(), directory }
        }

        fn file(&self, name: &str) -> Vec<u8> {
            std::fs::read(self.directory.path().join(name)).unwrap()
        }
    }

    fn send(address: SocketAddr, header: Serialization, writes: Writes) -> load::LoadResult {
        let messages = Messages { topic: "BenchmarkTest".to_owned(), queues: 8, body: 1024, header };
        let profile = LoadProfile { connections: 2, window: 16, writes, pace: Pace::Window };
        load::run(address, profile, StopCondition::Requests(5_000), |i| Sender::new(&messages, i), || Ok(()))
            .unwrap()
    }

    #[test]
    fn every_send_is_acknowledged_for_all_header_write_and_ack_modes() {
        for ack in [Ack::Written, Ack::Flushed, Ack::Replicated] {
            let mock = Mock::start(ack);
            for header in [Serialization::Binary, Serialization::Json] {
                for writes in [Writes::Coalesced, Writes::PerFrame] {
                    let outcome = send(mock.address, header, writes);
                    assert_eq!(
                        (outcome.messages, outcome.errors),
                        (10_000, 0),
                        "{ack:?} {header:?} {writes:?}"
                    );
                    assert_eq!(outcome.latency.len(), 10_000);
                }
            }
        }
    }

    #[test]
    fn fixed_rate_load_is_paced() {
        let mock = Mock::start(Ack::Written);
        let messages = Messages {
            topic: "BenchmarkTest".to_owned(),
            queues: 8,
            body: 1024,
            header: Serialization::Binary,
        };
        let pace = Pace::PerSecond(1_000);
        let profile = LoadProfile { connections: 2, window: 16, writes: Writes::Coalesced, pace };
        let started = std::time::Instant::now();
        let sender = |i| Sender::new(&messages, i);
        let outcome =
            load::run(mock.address, profile, StopCondition::Requests(100), sender, || Ok(())).unwrap();
        assert_eq!((outcome.messages, outcome.errors), (200, 0));
        assert!(started.elapsed() >= std::time::Duration::from_millis(99), "{:?}", started.elapsed());
    }

    #[test]
    fn pulls_return_whole_records_after_ring_wraps() {
        let mock = Mock::start(Ack::Written);
        for lap in 0..3 {
            send(mock.address, Serialization::Binary, Writes::Coalesced);
            let profile =
                LoadProfile { connections: 1, window: 4, writes: Writes::Coalesced, pace: Pace::Window };
            let puller = |_| Puller::new("BenchmarkTest", Serialization::Binary, 4);
            let outcome =
                load::run(mock.address, profile, StopCondition::Requests(1_000), puller, || Ok(())).unwrap();
            assert_eq!(
                (outcome.messages, outcome.errors),
                (32_000, 0),
                "lap {lap}: {:?}",
                outcome.first_error
            );
        }
    }

    #[test]
    fn replica_has_every_acknowledged_record_after_ring_wraps() {
        let mock = Mock::start(Ack::Replicated);
        for lap in 0..3 {
            let outcome = send(mock.address, Serialization::Binary, Writes::Coalesced);
            assert_eq!((outcome.messages, outcome.errors), (10_000, 0), "lap {lap}");
            assert!(mock.file("ring") == mock.file("replica-ring"), "lap {lap}: the files differ");
        }
    }
}
