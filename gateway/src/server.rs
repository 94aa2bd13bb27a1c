//! Accepts connections and hands each to its protocol, after the PROXY header and TLS.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use daemon::tls::{Kind, Socket};
use frontend::budget::{Budget, Permit};
use frontend::origin::Origin;
use futures::future::join_all;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tracing::{debug, info, warn};

use crate::metrics::Counters;
use crate::state::Gateway;

/// What clients speak on a port.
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
    /// What is spoken on it.
    pub protocol: Protocol,
    /// Whether it refuses plain connections even where `tls.server.mode` allows them.
    pub requires_tls: bool,
}

/// The other end of an admitted connection.
#[derive(Clone)]
pub struct Peer {
    pub gateway: Arc<Gateway>,
    pub protocol: Protocol,
    pub addr: SocketAddr,
    /// The address that rights go by.
    pub source: IpAddr,
    pub kind: Kind,
    /// Its share of `maxBufferedBytes`.
    pub bytes: Arc<Budget>,
}

impl Peer {
    pub fn counters(&self) -> &Counters {
        self.gateway.counters(self.protocol)
    }

    /// Resolves when the gateway stops, or TLS becomes mandatory and this connection is plain. Safe to cancel.
    pub async fn dismissed(&self) {
        tokio::select! {
            () = self.gateway.stopping.wait() => {}
            () = self.gateway.acceptor.expels(self.kind) => {}
        }
    }
}

/// Serves until the gateway stops and its connections have ended.
pub async fn serve(listeners: Vec<Listener>, gateway: Arc<Gateway>) {
    join_all(listeners.into_iter().map(|listener| listen(listener, &gateway))).await;
    gateway.stopping.wait().await;
    let _ = timeout(frontend::cluster::CALL_TIMEOUT, gateway.amqp.finished()).await;
}

async fn listen(Listener { socket, protocol, requires_tls }: Listener, gateway: &Arc<Gateway>) {
    if let Ok(addr) = socket.local_addr() {
        info!(%addr, protocol = protocol.label(), requires_tls, "gateway listening");
    }
    let mut connections = JoinSet::new();
    loop {
        let accepted = tokio::select! {
            accepted = socket.accept() => accepted,
            Some(_) = connections.join_next() => continue,
            () = gateway.stopping.wait() => break,
        };
        match (accepted, gateway.connections.take(1)) {
            (Ok((tcp, _)), Ok(permit)) => {
                _ = connections.spawn(admit(tcp, permit, gateway.clone(), protocol, requires_tls))
            }
            (Ok(_), Err(refusal)) => {
                if (gateway.counters(protocol).connections_refused.fetch_add(1, Relaxed) + 1)
                    .is_power_of_two()
                {
                    warn!("connections are refused: {}", refusal.message);
                }
            }
            (Err(error), _) => {
                warn!("accept a connection: {error}");
                sleep(Duration::from_secs(1)).await;
            }
        }
    }
    drop(socket);
    let closed = async { while connections.join_next().await.is_some() {} };
    let _ = timeout(gateway.config.shutdown_timeout, closed).await;
}

async fn handle_connection(
    tcp: TcpStream,
    _permit: Permit,
    gateway: Arc<Gateway>,
    protocol: Protocol,
    requires_tls: bool,
) {
    let admitted = tokio::select! {
        admitted = Box::pin(timeout(gateway.config.handshake_timeout, handshake(tcp, &gateway, protocol))) => admitted,
        () = gateway.stopping.wait() => return,
    };
    let (socket, peer) = match admitted.unwrap_or_else(|elapsed| Err(elapsed.into())) {
        Ok((_, peer)) if requires_tls && peer.kind == Kind::Plain => {
            return peer
                .counters()
                .record_rejection("tls", format_args!("{}: this port requires TLS", peer.addr));
        }
        Ok(admitted) => admitted,
        Err(error) => return debug!("connection not admitted: {error}"),
    };
    let open = &gateway.counters(protocol).connections;
    open.fetch_add(1, Relaxed);
    // Boxed, so that a connection takes only the memory of its own protocol.
    match protocol {
        Protocol::Mqtt => Box::pin(crate::mqtt::serve(socket, peer)).await,

        Protocol::Amqp => Box::pin(crate::amqp::serve(socket, peer)).await,
    }
    open.fetch_sub(1, Relaxed);
}

async fn handshake(
    mut tcp: TcpStream,
    gateway: &Arc<Gateway>,
    protocol: Protocol,
) -> io::Result<(Socket, Peer)> {
    let Origin { addr, source, first } = gateway.load_balancers.origin(&mut tcp).await?;
    let socket = gateway.acceptor.admit(tcp, first).await.map_err(|rejected| {
        gateway.counters(protocol).record_rejection("tls", format_args!("{addr}: {rejected}"));
        io::ErrorKind::PermissionDenied
    })?;
    let bytes = gateway
        .bytes
        .share("a quarter of maxBufferedBytes per connection", gateway.config.max_buffered_bytes / 4);
    let peer = Peer { gateway: gateway.clone(), protocol, addr, source, kind: socket.kind(), bytes };
    Ok((socket, peer))
}
