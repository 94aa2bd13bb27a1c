//! The mock broker, which is the floor of the benchmarks: it does only the work that no broker can avoid.
//!
//! - A send is parsed, checksummed and encoded. Each socket read leads to one write to a new file and one socket write.
//!   The file is flushed in the background, or before the response. One replica is optional.
//! - A pull reads its records into the response and verifies them. They may come from a segment of Gantry's log.
//!
//! It has no topics, access control, statistics or long polling, and it writes no index.

mod backlog;
mod connection;
mod deferred;
mod flusher;
mod log;
mod master;
mod replica;
mod request;

use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use anyhow::{Context, Result};

use backlog::Backlog;
pub use backlog::Source;
use deferred::AckPolicy;
use flusher::{Flusher, flush_in_background};
use log::{Growth, Log};
use master::Master;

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

/// The command line of the mock.
#[derive(Clone, Debug, clap::Args)]
pub struct Arguments {
    #[arg(long)]
    data: PathBuf,
    #[arg(long, value_enum)]
    ack: Ack,
    /// The file from which pulls are served, instead of the mock's own log
    #[arg(long)]
    segment: Option<PathBuf>,
    #[arg(long, value_enum, default_value_t = Source::Memory)]
    source: Source,
}

/// What the connections share.
struct State {
    log: Arc<Log>,
    /// Decides when responses are sent. Without one, they are sent immediately.
    ack_policy: Option<Arc<dyn AckPolicy>>,
    segment: PathBuf,
    source: Source,
    backlog: OnceLock<Backlog>,
}

impl State {
    /// Returns the records that the segment had at the first pull.
    fn backlog(&self) -> Result<&Backlog> {
        if let Some(backlog) = self.backlog.get() {
            return Ok(backlog);
        }
        let backlog = Backlog::scan(&self.segment, self.source)?;
        Ok(self.backlog.get_or_init(|| backlog))
    }
}

/// Runs the mock until standard input closes, so that it never outlives its parent process. Prints `ready PORT` or
/// `ready PORT REPLICAS_PORT` when clients can connect.
pub fn run(arguments: &Arguments) -> Result<()> {
    let ports = Vec::from_iter(start(arguments)?.iter().map(u16::to_string));
    print_and_wait(&format!("ready {}", ports.join(" ")))
}

/// Runs the mock's replica until standard input closes. Prints `ready` once it is connected to its master.
pub fn run_replica(directory: &Path, master: SocketAddr) -> Result<()> {
    start_replica(directory, master)?;
    print_and_wait("ready")
}

/// Starts the mock's threads. Returns the port for clients, then the one for a replica if it needs one.
fn start(arguments: &Arguments) -> Result<Vec<u16>> {
    let path = arguments.data.join("log");
    let is_flushed = arguments.ack == Ack::Flushed;
    let log = Log::create(&path, if is_flushed { Growth::Prewrite } else { Growth::Allocate })?;
    if !is_flushed {
        flush_in_background(log.clone());
    }

    let (listener, port) = listen()?;
    let mut ports = vec![port];
    let ack_policy: Option<Arc<dyn AckPolicy>> = match arguments.ack {
        Ack::Written => None,
        Ack::Flushed => Some(Flusher::start(log.clone())),
        Ack::Replicated => {
            let (replicas, port) = listen()?;
            ports.push(port);
            Some(Master::start(log.clone(), replicas))
        }
    };

    let segment = arguments.segment.clone().unwrap_or(path);
    let state = State { log, ack_policy, segment, source: arguments.source, backlog: OnceLock::new() };
    std::thread::spawn(move || serve(&listener, &Arc::new(state)));
    Ok(ports)
}

fn start_replica(directory: &Path, master: SocketAddr) -> Result<()> {
    let log = Log::create(&directory.join("replica-log"), Growth::Allocate)?;
    flush_in_background(log.clone());

    let master = TcpStream::connect(master).with_context(|| format!("connect to the master {master}"))?;
    std::thread::spawn(move || {
        // The load generator detects the missing responses.
        if let Err(error) = replica::replicate(master, &log) {
            eprintln!("mock replica: {error:#}");
        }
    });
    Ok(())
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

/// Serves each connection on its own thread until the process exits.
fn serve(listener: &TcpListener, state: &Arc<State>) {
    for stream in listener.incoming().flatten() {
        let state = state.clone();
        std::thread::spawn(move || {
            // The load generator notices a connection that ends early.
            if let Err(error) = connection::serve(stream, &state) {
                eprintln!("mock: {error:#}");
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::{self, LoadProfile, Lockstep, Messages, Pace, Sender, StopCondition, Writes};
    use protocol::header::Serialization;
    use std::fs::File;
    use std::os::unix::fs::FileExt;

    struct Mock {
        address: SocketAddr,
        directory: tempfile::TempDir,
    }

    impl Mock {
        fn start(ack: Ack, source: Source) -> Mock {
            let directory = tempfile::tempdir().unwrap();
            let ports =
                start(&Arguments { data: directory.path().into(), ack, segment: None, source }).unwrap();
            if let Some(port) = ports.get(1) {
                start_replica(directory.path(), (Ipv4Addr::LOCALHOST, *port).into()).unwrap();
            }
            Mock { address: (Ipv4Addr::LOCALHOST, ports[0]).into(), directory }
        }

        /// Returns the start of a file, which covers one load.
        fn file(&self, name: &str) -> Vec<u8> {
            let mut bytes = Vec::new();
            File::open(self.directory.path().join(name))
                .unwrap()
                .take(2 << 20)
                .read_to_end(&mut bytes)
                .unwrap();
            bytes
        }
    }

    fn send(address: SocketAddr, header: Serialization, writes: Writes) -> load::LoadResult {
        let messages = Messages { topic: "BenchmarkTest".to_owned(), queues: 8, body: 1024, header };
        let profile = LoadProfile { connections: 2, window: 16, writes, pace: Pace::Window };
        load::run(address, profile, StopCondition::Requests(500), |i| Sender::new(&messages, i), || Ok(()))
            .unwrap()
    }

    #[test]
    fn every_send_is_acknowledged_for_all_header_write_and_ack_modes() {
        for ack in [Ack::Written, Ack::Flushed, Ack::Replicated] {
            let mock = Mock::start(ack, Source::Memory);
            for header in [Serialization::Binary, Serialization::Json] {
                for writes in [Writes::Coalesced, Writes::PerFrame] {
                    let outcome = send(mock.address, header, writes);
                    assert_eq!(
                        (outcome.messages, outcome.errors),
                        (1_000, 0),
                        "{ack:?} {header:?} {writes:?}"
                    );
                    assert_eq!(outcome.latency.len(), 1_000);
                }
            }
        }
    }

    #[test]
    fn fixed_rate_load_is_paced() {
        let mock = Mock::start(Ack::Written, Source::Memory);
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
    fn pulls_return_the_records_of_their_queue_and_verify_those_from_the_file() {
        for source in [Source::Memory, Source::PageCache, Source::Disk] {
            let mock = Mock::start(Ack::Flushed, source);
            send(mock.address, Serialization::Binary, Writes::Coalesced);
            let mut client = Lockstep::connect(mock.address).unwrap();
            let mut pull = |queue, offset| client.pull(&load::pull_header("BenchmarkTest", queue, offset));
            for (queue, offset) in [(0, 0), (0, 33), (7, 5)] {
                assert_eq!(pull(queue, offset).unwrap().messages, 32, "{source:?}");
            }

            // Changes a byte in the body of the first record, which belongs to queue 0 or 1.
            let file = File::options().write(true).open(mock.directory.path().join("log")).unwrap();
            file.write_all_at(b"!", 500).unwrap();
            let is_served = pull(0, 0).and_then(|_| pull(1, 0)).is_ok();
            assert_eq!(is_served, source == Source::Memory, "{source:?}");
        }
    }

    #[test]
    fn replica_has_every_acknowledged_record() {
        let mock = Mock::start(Ack::Replicated, Source::Memory);
        let outcome = send(mock.address, Serialization::Binary, Writes::Coalesced);
        assert_eq!((outcome.messages, outcome.errors), (1_000, 0));
        assert!(mock.file("log") == mock.file("replica-log"), "the files differ");
    }
}
