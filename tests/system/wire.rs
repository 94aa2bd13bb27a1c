//! Sends bad input to real servers. It must close only its own connection, while a healthy client is served throughout
//! and memory stays within its budget.

mod broken_frames;
mod budget;
mod cpp;
mod dotnet;
mod half_frames;
mod new_topics;
mod replies;

use protocol::frame::{self, Decoded};
use tests::cluster::Cluster;
use tests::options::Options;
use tests::process::Process;

/// Settings for a broker that checks open transactions immediately, and does not discard them while a slow test
/// responds.
const FAST_TRANSACTION_CHECKS: [(&str, &str); 3] =
    [("transactionTimeOut", "1"), ("transactionCheckInterval", "50"), ("transactionCheckMax", "1000")];

/// Starts a cluster whose bounds on memory are small, so that a test can exceed each of them.
fn cluster(name: &str) -> Cluster {
    cluster_with_frame_timeout(name, "3000")
}

fn cluster_with_frame_timeout(name: &str, millis: &str) -> Cluster {
    let bounds =
        [("maxBufferedBytes", "33554432"), ("maxConnections", "2000"), ("frameTimeoutMillis", millis)];
    let config = [&bounds[..], &[("mappedFileSizeCommitLog", "67108864")]].concat();
    Cluster::start(name, &Options { config: &config, name_server_config: &bounds, ..Options::default() })
}

/// Puts a frame around a header as a client wrote it.
fn framed(header: &str, body: &[u8]) -> Vec<u8> {
    let (length, header_length) = ((4 + header.len() + body.len()) as u32, header.len() as u32);
    let wire = [&length.to_be_bytes()[..], &header_length.to_be_bytes(), header.as_bytes(), body].concat();
    assert!(matches!(frame::decode(&wire), Decoded::Frame(_, used) if used == wire.len()), "{header}");
    wire
}

/// Watches the resident memory of a member.
struct Memory {
    process: Process,
    start: u64,
}

impl Memory {
    fn of(cluster: &Cluster, member: &str) -> Memory {
        let process = cluster.process(member).expect("the member runs");
        Memory { process, start: process.resident() }
    }

    /// Checks that the process is still the same one and never grew by more than `bytes`.
    fn assert_grew_less_than(&self, bytes: u64) {
        assert!(self.process.is_running(), "the server did not survive");
        let grown = self.process.peak().saturating_sub(self.start);
        assert!(grown < bytes, "memory grew by {} MiB, allowed are {}", grown >> 20, bytes >> 20);
    }
}
