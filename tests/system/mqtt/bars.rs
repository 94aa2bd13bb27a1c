//! Measures MQTT's throughput and memory on optimised binaries. Run by `make timed`.

mod sessions;
mod throughput;

use std::process::Command;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tempfile::TempDir;
use testkit::ports::Slot;
use testkit::wait::until;
use tests::command::gantry;
use tests::gateway::Gateway;
use tests::group::name_server;
use tests::lone_broker::LoneBroker;
use tests::process::Process;
use tests::server::Server;

const PAYLOAD_BYTES: usize = 256;

/// A gateway and one broker without replicas, with the topic `load`.
struct Bench {
    gateway: Gateway,
    broker: LoneBroker,
    _names: (Server, TempDir, Slot),
}

impl Bench {
    fn start(gateway_threads: &str) -> Bench {
        let files = getrlimit(Resource::Nofile);
        setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files }).unwrap();
        let (dir, slot) = (tempfile::tempdir().unwrap(), Slot::take());
        let names = name_server(dir.path(), slot.offset);
        names.start_and_wait();
        let broker =
            LoneBroker::start_measured(&[("namesrvAddr", &names.addr()), ("brokerIP1", "127.0.0.1")]);
        let mut create = Command::new(gantry());
        create.args(["topic", "create", "load", "--queues", "8", "-n", &names.addr()]);
        until("the topic", || create.output().unwrap().status.success());
        let gateway = Gateway::start(&names.addr(), &[("workerThreads", gateway_threads)]);
        Bench { gateway, broker, _names: (names, dir, slot) }
    }

    /// Returns the gateway and the master.
    fn processes(&self) -> [Process; 2] {
        [&*self.gateway, &self.broker.server].map(|server| server.process().unwrap())
    }

    fn wait_for_no_connections(&self) {
        until("no connections", || self.gateway.metric("gantry_gateway_connections", "") == Some(0.0));
    }
}

fn cpu_seconds(process: Process) -> f64 {
    process.cpu_ticks() as f64 / 100.0
}

/// Returns the PUBACK and the payload of a PUBLISH at QoS 1 with a short name and [`PAYLOAD_BYTES`]. Works on raw
/// bytes, to be fast in debug builds.
fn read_publish(frame: &[u8]) -> ([u8; 4], &[u8]) {
    let [0x32, _, _, 0, name, rest @ ..] = frame else { panic!("{}", frame.escape_ascii()) };
    ([0x40, 2, rest[*name as usize], rest[*name as usize + 1]], &rest[rest.len() - PAYLOAD_BYTES..])
}
