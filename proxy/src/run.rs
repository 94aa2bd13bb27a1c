//! Startup and shutdown of a proxy. The caller provides the sockets and the shutdown signal.

use std::io;
use std::sync::Arc;

use daemon::access::Access;
use daemon::addresses::{BindError, bind, bind_optional};
use daemon::health::Health;
use daemon::metrics::Metrics;
use daemon::signals::Shutdown;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tracing::{info, warn};

use crate::handshake::Handshake;
use crate::state::Proxy;
use crate::{Config, announce, metrics, renew, server};

/// Why a proxy could not start or go on.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// A port cannot be used.
    #[error(transparent)]
    Bind(#[from] BindError),
    /// The settings of TLS cannot be used.
    #[error(transparent)]
    Tls(#[from] daemon::tls::StartError),
    /// The settings of access control cannot be used.
    #[error("{0}")]
    Access(String),
    /// The certificate for a proxy without one cannot be made.
    #[error("create a self-signed certificate: {0}")]
    Certificate(io::Error),
    /// The HTTP port broke.
    #[error("serve the http port: {0}")]
    Http(io::Error),
}

/// The sockets of a proxy.
pub struct Listeners {
    /// The listener for gRPC clients.
    pub grpc: TcpListener,
    /// The listener for probes and metrics.
    pub http: Option<TcpListener>,
}

impl Listeners {
    /// Binds the configured ports.
    ///
    /// # Errors
    /// [`RunError::Bind`] with address and setting.
    pub async fn bind(config: &Config) -> Result<Self, RunError> {
        let http = bind_optional(config.bind_address, config.health_port, "healthPort").await?;
        Ok(Self { grpc: bind(config.bind_address, config.listen_port, "grpcServerPort").await?, http })
    }
}

/// Runs a proxy until `shutdown`, then lets open calls finish.
///
/// # Errors
/// [`RunError`]; all tasks have stopped by then.
pub async fn run(config: Config, listeners: Listeners, shutdown: Shutdown) -> Result<(), RunError> {
    for unknown in &config.unknown {
        warn!("{unknown}");
    }
    daemon::open_files::raise_limit();
    let (health, metrics) = (Health::new(), Metrics::new());
    let tls = daemon::tls::start(&config.tls, &metrics)?;
    // No RPC needs a right on the cluster, so its name does not matter.
    let access = Access::open(&config.access, access::Server::Broker { cluster: String::new() })
        .map_err(RunError::Access)?;
    access.register(&metrics);
    let handshake = Arc::new(Handshake::new(&config, &tls).map_err(RunError::Certificate)?);
    let proxy = Proxy::new(config, &tls, access.clone());
    metrics::register(&metrics, &proxy);

    // Dropped, and with it aborted, when this function returns.
    let mut tasks = JoinSet::new();
    tasks.spawn(access.watch());
    tasks.spawn(proxy.cluster.clone().watch());
    tasks.spawn(announce::run(proxy.clone()));
    tasks.spawn(renew::run(proxy.clone()));
    tasks.spawn(health.clone().keep_beating(proxy.stopping.clone()));
    tasks.spawn(readiness(proxy.clone(), health.clone(), shutdown));
    health.set_started();

    if let Ok(addr) = listeners.grpc.local_addr() {
        info!(%addr, "proxy listening");
    }
    let http = async {
        match listeners.http {
            Some(listener) => daemon::http::serve(listener, health, metrics).await,
            None => std::future::pending().await,
        }
    };
    tokio::select! {
        () = server::serve(listeners.grpc, proxy, handshake) => {}
        broken = http => return broken.map_err(RunError::Http),
    }
    info!("proxy stopped");
    Ok(())
}

/// A proxy stays ready without name servers: it has its routes, and no other proxy would do better.
async fn readiness(proxy: Arc<Proxy>, health: Health, shutdown: Shutdown) {
    health.set_not_ready("no name server has answered yet (namesrvAddr)");
    let become_ready = async {
        let _ = proxy.cluster.changes.subscribe().wait_for(|answered| *answered).await;
        health.set_ready();
        info!("proxy ready");
        std::future::pending().await
    };
    tokio::select! {
        () = become_ready => {}
        () = shutdown.wait() => {}
    }
    health.set_not_ready("stopping");
    tokio::time::sleep(proxy.config.shutdown_delay).await;
    proxy.stopping.trigger();
}
