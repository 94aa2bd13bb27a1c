//! Serves clients and slaves, and stops doing so in an order that loses no acknowledged message.

use std::sync::Arc;

use daemon::health::Health;
use daemon::signals::Shutdown;
use daemon::tasks::{Tasks, signalled};
use daemon::tls::Port;
use tokio::net::TcpListener;
use tokio::sync::watch;

use super::error::RunError;
use super::listeners::Sockets;
use super::{background, relay_checks};
use crate::cluster::name_servers;
use crate::cluster::role::{self, controller_mode};
use crate::server::broker::Broker;
use crate::server::connection::session::BrokerService;

/// Serves until `shutdown`, a failure of the store or a demotion.
pub(super) async fn serve(
    broker: &Arc<Broker>,
    sockets: Sockets,
    secure: Option<TcpListener>,
    handing_over_to: Option<String>,
    health: &Health,
    shutdown: &Shutdown,
) -> Result<(), RunError> {
    broker.update_flush_gate();

    // Connections close shortly after the broker starts rejecting requests, so that pending responses are sent first.
    let (stop_connections, connections_stop) = watch::channel(false);
    let relay_checks = relay_checks::start(broker, &sockets.clients[0], shutdown);
    let mut servers = accept_clients(broker, sockets.clients, secure, &connections_stop);

    let (stop_role, role_stop) = watch::channel(false);
    let mut role = Tasks::default();
    let transitions = role::transition::run(
        broker.role_context.clone(),
        sockets.slaves,
        handing_over_to,
        role_stop.clone(),
    );
    role.spawn_until("role", signalled(&role_stop), transitions);

    let (registered, is_registered) = watch::channel(broker.live.load().name_servers.is_empty());
    let leave = Shutdown::new();
    let mut membership = Tasks::default();
    let register = name_servers::run(broker.name_server_context.clone(), registered, leave.clone());
    membership.spawn_until("name-servers", leave.triggered(), register);

    let failover = controller_mode::start(&broker.role_context);
    let background = background::start(broker, health, is_registered);

    let mut failed = broker.store.stopped();
    let outcome = tokio::select! {
        () = shutdown.wait() => Ok(()),
        Ok(reason) = failed.wait_for(Option::is_some) => Err(RunError::Store(reason.clone().unwrap_or_default())),
        reason = broker.archive.demoted() => Err(RunError::Demoted(reason)),
    };

    // After a demotion there is no one to hand over to, because all replicas restart.
    if !matches!(outcome, Err(RunError::Demoted(_))) {
        controller_mode::retire(&broker.role_context).await;
    }
    broker.stop();
    background.shutdown().await;
    health.set_not_ready("stopping");
    shutdown.trigger();

    // Unregister first, so that clients get no route to a closed port.
    leave.trigger();
    let _ = tokio::time::timeout(std::time::Duration::from_secs(5), membership.join()).await;
    stop_connections.send_replace(true);
    servers.join().await;
    relay_checks.shutdown().await;

    // Stop replication last, so that slaves receive every acknowledged message.
    stop_role.send_replace(true);
    role.join().await;
    failover.shutdown().await;
    outcome
}

/// Starts an accept loop for each client port.
fn accept_clients(
    broker: &Arc<Broker>,
    clients: [TcpListener; 2],
    secure: Option<TcpListener>,
    stop: &watch::Receiver<bool>,
) -> Tasks {
    let service = Arc::new(BrokerService(broker.clone()));
    let limits = broker.config.limits();
    let main_ports = clients.map(|listener| (listener, Port::Main));

    let mut servers = Tasks::default();
    for (listener, port) in main_ports.into_iter().chain(secure.zip(Some(Port::Secure))) {
        let accept = remoting::serve_tls(
            listener,
            broker.tls.acceptor(port),
            service.clone(),
            limits.clone(),
            broker.connections.clone(),
            stop.clone(),
        );
        servers.spawn_until("client-port", signalled(stop), accept);
    }
    servers
}
