//! Client ports, and the protocol that each one serves.

use tokio::net::TcpListener;

/// The protocol served on a port.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    /// MQTT 3.1.1 and 5.
    Mqtt,
    /// AMQP 1.0.
    Amqp,
}

impl Protocol {
    pub(crate) fn label(self) -> &'static str {
        match self {
            Protocol::Mqtt => "mqtt",
            Protocol::Amqp => "amqp",
        }
    }
}

/// A port for clients.
pub struct Listener {
    /// The bound socket.
    pub socket: TcpListener,
    /// The protocol served on the socket.
    pub protocol: Protocol,
    /// Whether plain connections are rejected even if `tls.server.mode` allows them.
    pub requires_tls: bool,
}
