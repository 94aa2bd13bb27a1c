//! Accepts connections and hands each to its protocol, after the PROXY header and TLS.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use daemon::tls::{Kind, Socket};
use frontend::accept::accept_until;
use frontend::budget::Permit;
use frontend::origin::Origin;
use futures::future::join_all;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tracing::{debug, info};

use crate::peer::Peer;
use crate::port::{Listener, Protocol};
use crate::state::Gateway;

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
    let admit = |tcp, permit| handle_connection(tcp, permit, gateway.clone(), protocol, requires_tls);
    let (rejected, drain) =
        (&gateway.counters(protocol).rejected_connections, gateway.config.shutdown_timeout);
    accept_until(socket, &gateway.connections, rejected, &gateway.stopping, drain, admit).await;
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
        Protocol::Mqtt => Box::pin(crate::mqtt::connection::serve(socket, peer)).await,
        Protocol::Amqp => Box::pin(crate::amqp::connection::serve(socket, peer)).await,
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
    let bytes = gateway.bytes.for_client();
    let peer = Peer { gateway: gateway.clone(), protocol, addr, source, kind: socket.kind(), bytes };
    Ok((socket, peer))
}
