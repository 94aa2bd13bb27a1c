//! Test fixture that runs a proxy with custom settings next to a cluster. Dropping it kills the process.

use std::ops::Deref;

use tempfile::TempDir;
use testkit::ports::Slot;

use crate::group::owned;
use crate::server::{Program, Server};

/// A proxy on loopback. Dereferences to [`Server`] for its address, kills, restarts and metrics.
pub struct Proxy {
    server: Server,
    remoting_port: u16,
    _dir: TempDir,
    _slot: Slot,
}

impl Proxy {
    /// Starts one and waits until it is ready.
    pub fn start(name_server: &str, settings: &[(&str, &str)]) -> Proxy {
        let slot = Slot::take();
        let dir = tempfile::tempdir().expect("a temporary directory");
        let [port, remoting_port, health] = [8081, 8080, 7981].map(|port| port + slot.offset);
        let mut all = owned(&[
            ("namesrvAddr", name_server),
            ("bindAddress", "127.0.0.1"),
            ("listenPort", &port.to_string()),
            ("remotingListenPort", &remoting_port.to_string()),
            ("healthPort", &health.to_string()),
        ]);
        all.extend(owned(settings));

        let name = format!("proxy-{port}");
        let server = Server::new(dir.path(), &name, Program::Proxy, [port, health], None, &all);
        server.start_and_wait();
        Proxy { server, remoting_port, _dir: dir, _slot: slot }
    }

    /// Returns the address for remoting clients.
    pub fn remoting_addr(&self) -> String {
        format!("127.0.0.1:{}", self.remoting_port)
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
