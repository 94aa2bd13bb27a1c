//! Startup and shutdown of a proxy. The caller provides the sockets and the shutdown signal.

use std::sync::Arc;

use daemon::addresses::{bind, bind_optional};
use daemon::signals::Shutdown;
use frontend::run::Process;
pub use frontend::run::RunError;
use tokio::net::TcpListener;
use tracing::info;

use crate::handshake::Handshake;
use crate::state::Proxy;
use crate::{Config, metrics, registration, renew, server};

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
    daemon::config::log_unknown(&config.unknown);
    let mut process = Process::start(&config, |state| info!("proxy {state}"))?;
    let handshake = Arc::new(Handshake::new(&config, &process.tls).map_err(RunError::Certificate)?);
    let proxy = Proxy::new(config, &process);
    metrics::register(&process.metrics, &proxy);

    process.tasks.spawn("registration", registration::run(proxy.clone()));
    process.tasks.spawn("presence", proxy.presence.clone().run(proxy.config.renew_interval()));
    process.tasks.spawn("renewals", renew::run(proxy.clone()));

    if let Ok(addr) = listeners.grpc.local_addr() {
        info!(%addr, "proxy listening");
    }
    let serve = server::serve(listeners.grpc, proxy.clone(), handshake);
    process.run(proxy.cluster.clone(), listeners.http, shutdown, proxy.stopping.clone(), serve).await
}
