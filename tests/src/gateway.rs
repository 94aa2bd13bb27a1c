//! Test fixture that runs a gateway with custom settings next to a cluster. Dropping it stops the process.

use std::ops::Deref;

use tempfile::TempDir;
use testkit::ports::Slot;

use crate::server::{Program, Server};

/// A gateway and its loopback ports. Dereferences to [`Server`] for kills, restarts and metrics.
pub struct Gateway {
    pub mqtt: u16,
    pub mqtt_tls: u16,
    pub amqp: u16,
    pub amqp_tls: u16,
    server: Server,
    _resources: (Slot, TempDir),
}

impl Gateway {
    /// Starts one and waits until it is ready.
    pub fn start(name_server: &str, settings: &[(&str, &str)]) -> Gateway {
        let (slot, dir) = (Slot::take(), tempfile::tempdir().expect("a temporary directory"));
        let ports = [9910, 9911, 9912, 9913, 9776].map(|port| port + slot.offset);
        let [mqtt, mqtt_tls, amqp, amqp_tls, health] = ports;
        let keys = ["mqttPort", "mqttTlsPort", "amqpPort", "amqpTlsPort", "healthPort"];
        let mut pairs: Vec<_> =
            keys.into_iter().zip(ports).map(|(key, port)| (key.to_owned(), port.to_string())).collect();
        let own = [("namesrvAddr", name_server), ("bindAddress", "127.0.0.1")];
        pairs.extend(own.iter().chain(settings).map(|&(key, value)| (key.to_owned(), value.to_owned())));
        let server = Server::new(dir.path(), "gateway", Program::Gateway, [mqtt, health], None, &pairs);
        server.start_and_wait();
        Gateway { mqtt, mqtt_tls, amqp, amqp_tls, server, _resources: (slot, dir) }
    }
}

impl Deref for Gateway {
    type Target = Server;

    fn deref(&self) -> &Server {
        &self.server
    }
}
