//! Test fixture that runs a proxy with custom settings next to a cluster. Dropping it kills the process.

use std::ops::Deref;

use tempfile::TempDir;
use testkit::ports::Slot;

use crate::group::owned;
use crate::server::{Program, Server};

/// A proxy on loopback. Dereferences to [`Server`] for its address, kills, restarts and metrics.
pub struct Proxy {
    server: Server,
    _dir: TempDir,
    _slot: Slot,
}

impl Proxy {
    /// Starts one and waits until it is ready.
    pub fn start(name_server: &str, settings: &[(&str, &str)]) -> Proxy {
        let slot = Slot::take();
        let dir = tempfile::tempdir().expect("a temporary directory");
        let [port, health] = [8081, 7981].map(|port| port + slot.offset);
        let mut all = owned(&[
            ("namesrvAddr", name_server),
            ("bindAddress", "127.0.0.1"),
            ("listenPort", &port.to_string()),
            ("healthPort", &health.to_string()),
        ]);
        all.extend(owned(settings));

        let name = format!("proxy-{port}");
        let server = Server::new(dir.path(), &name, Program::Proxy, [port, health], None, &all);
        server.start_and_wait();
        Proxy { server, _dir: dir, _slot: slot }
    }
}

impl Deref for Proxy {
    type Target = Server;

    fn deref(&self) -> &Server {
        &self.server
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        // A graceful stop would wait for the test's connections, which cannot close while this thread is blocked.
        self.server.kill();
    }
}
