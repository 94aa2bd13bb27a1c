//! The ports of the proxy, the gateway and the console.

use manifest::cluster::Stateless;

/// The name and number of a port.
pub(super) type Port = (&'static str, i32);

/// Not called `grpc`: service meshes would take that for plaintext, and clients use TLS by default.
pub(super) const GRPC: Port = ("tcp-grpc", 8081);

/// Plaintext, then TLS.
pub(super) const MQTT: [Port; 2] = [("tcp-mqtt", 1883), ("tls-mqtt", 8883)];

pub(super) const AMQP: [Port; 2] = [("tcp-amqp", 5672), ("tls-amqp", 5671)];

pub(super) const CONSOLE: Port = ("http", 9875);

/// Returns the ports of the Service that is named after a role.
pub(super) fn ports(role: Stateless) -> Vec<Port> {
    match role {
        Stateless::Proxy => vec![GRPC],
        Stateless::Gateway => [MQTT, AMQP].concat(),
        Stateless::Console => vec![CONSOLE],
    }
}
