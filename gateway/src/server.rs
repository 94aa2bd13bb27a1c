//! Accepts connections and hands each to its protocol, after the PROXY header and TLS.

use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use daemon::tasks;
use daemon::tls::{Kind, Socket};
use frontend::accept::accept_until;
use frontend::origin::Origin;
use frontend::slots::Slot;
use futures::future::join_all;
use remoting::Caller;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tracing::{debug, info};

use crate::amqp::{self, Amqp};
use crate::mqtt::{self, Mqtt};
use crate::peer::Peer;
use crate::port::{Listener, Protocol};
use crate::state::Gateway;

/// The state that a new connection may need.
pub struct Server {
    pub gateway: Arc<Gateway>,
    pub mqtt: Arc<Mqtt>,
    pub amqp: Arc<Amqp>,
}

/// Serves until the gateway stops and its connections have ended.
pub async fn serve(listeners: Vec<Listener>, server: Server) {
    let server = Arc::new(server);
    let gateway = &server.gateway;

    let _mqtt_tasks = mqtt::start(&server.mqtt);
    join_all(listeners.into_iter().map(|listener| listen(listener, &server))).await;
    gateway.stopping.wait().await;
    let _ = timeout(frontend::cluster::CALL_TIMEOUT, gateway.finished()).await;
}

async fn listen(Listener { socket, protocol, requires_tls }: Listener, server: &Arc<Server>) {
    let gateway = &server.gateway;
    if let Ok(addr) = socket.local_addr() {
        info!(%addr, protocol = protocol.label(), requires_tls, "gateway listening");
    }
    let admit = |tcp, slot| handle_connection(tcp, slot, server.clone(), protocol, requires_tls);
    let (rejected, drain) =
        (&gateway.counters(protocol).rejected_connections, gateway.config.shutdown_timeout);
    let accept = accept_until(socket, &gateway.connections, rejected, &gateway.stopping, drain, admit);
    tasks::until("listener", gateway.stopping.triggered(), accept).await;
}

async fn handle_connection(
    tcp: TcpStream,
    slot: Arc<Slot>,
    server: Arc<Server>,
    protocol: Protocol,
    requires_tls: bool,
) {
    let gateway = &server.gateway;
    let admitted = tokio::select! {
        admitted = Box::pin(timeout(gateway.config.handshake_timeout, handshake(tcp, slot, gateway, protocol))) => admitted,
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
    let _open = Counted::new(&gateway.counters(protocol).connections);
    // Boxed, so that a connection takes only the memory of its own protocol.
    match protocol {
        Protocol::Mqtt => Box::pin(mqtt::connection::serve(socket, peer, &server.mqtt)).await,
        Protocol::Amqp => Box::pin(amqp::connection::serve(socket, peer, &server.amqp)).await,
    }
}

/// Counts a connection in a gauge until its task ends or is aborted.
struct Counted<'a>(&'a AtomicU64);

impl<'a> Counted<'a> {
    fn new(gauge: &'a AtomicU64) -> Counted<'a> {
        gauge.fetch_add(1, Relaxed);
        Counted(gauge)
    }
}

impl Drop for Counted<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}

async fn handshake(
    mut tcp: TcpStream,
    slot: Arc<Slot>,
    gateway: &Arc<Gateway>,
    protocol: Protocol,
) -> io::Result<(Socket, Peer)> {
    let Origin { addr, source, first } = gateway.load_balancers.origin(&mut tcp).await?;
    slot.set_source(source);
    let socket = gateway.acceptor.admit(tcp, first).await.map_err(|rejected| {
        gateway.counters(protocol).record_rejection("tls", format_args!("{addr}: {rejected}"));
        io::ErrorKind::PermissionDenied
    })?;
    socket.bound_client();
    let bytes = if gateway.permissions.are_enforced() {
        gateway.login_bytes.share(Some(&Caller::Address(source)))
    } else {
        gateway.bytes.for_client()
    };
    let peer = Peer {
        gateway: gateway.clone(),
        protocol,
        addr,
        source,
        kind: socket.kind(),
        slot,
        caller: None,
        bytes,
    };
    Ok((socket, peer))
}
