//! Test fixture for a standalone broker without a name server, with custom settings and limits.

use tempfile::TempDir;
use testkit::ports::Slot;

use crate::server::{Program, Server};

/// A standalone broker. Dropping it releases its directory and ports.
pub struct LoneBroker {
    pub server: Server,
    _dir: TempDir,
    _slot: Slot,
}

impl LoneBroker {
    /// Starts a broker and waits until it is ready. `soft_limit` is its initial soft limit on open files.
    pub fn start(more: &[(&str, &str)], soft_limit: u32) -> LoneBroker {
        LoneBroker::launch(Program::Broker, more, Some(soft_limit))
    }

    /// Starts a broker for a benchmark and waits until it is ready.
    pub fn start_measured(more: &[(&str, &str)]) -> LoneBroker {
        LoneBroker::launch(Program::MeasuredBroker, more, None)
    }

    fn launch(program: Program, more: &[(&str, &str)], soft_limit: Option<u32>) -> LoneBroker {
        let slot = Slot::take();
        let dir = tempfile::Builder::new().prefix("gantry-test-").tempdir().expect("a temporary directory");
        let [port, health] = [10911, 10914].map(|port| port + slot.offset);
        let store = dir.path().join("lone/store").display().to_string();
        let (listen, ha, probes) = (port.to_string(), (port + 1).to_string(), health.to_string());
        let own = [
            ("brokerName", "lone"),
            ("bindAddress", "127.0.0.1"),
            ("listenPort", &listen),
            ("haListenPort", &ha),
            ("healthPort", &probes),
            ("storePathRootDir", &store),
            // Test machines often have fuller disks than the defaults allow.
            ("diskMaxUsedSpaceRatio", "95"),
            ("diskSpaceCleanForciblyRatio", "97"),
            ("diskSpaceWarningLevelRatio", "98"),
        ];
        let settings: Vec<_> =
            own.iter().chain(more).map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let server = Server::new(dir.path(), "lone", program, [port, health], None, &settings);
        let server = soft_limit.into_iter().fold(server, Server::with_file_limit);
        server.start_and_wait();
        LoneBroker { server, _dir: dir, _slot: slot }
    }
}
