//! Startup and shutdown of a proxy. The caller provides the sockets and the shutdown signal.

use std::sync::Arc;

use daemon::addresses::{bind, bind_optional};
use daemon::signals::Shutdown;
use daemon::tls::Port;
use frontend::run::Process;
pub use frontend::run::RunError;
use futures::future::{BoxFuture, OptionFuture};
use tokio::net::TcpListener;
use tracing::{info, warn};

use crate::config::DEFAULT_REMOTING_PORT;
use crate::handshake::Handshake;
use crate::remoting_port::RemotingPort;
use crate::state::Proxy;
use crate::{Config, metrics, registration, renew, server};

/// The sockets of a proxy.
pub struct Listeners {
    /// The listener for gRPC clients.
    pub grpc: TcpListener,
    /// The listener for remoting clients.
    pub remoting: Option<TcpListener>,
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
        let grpc = bind(config.bind_address, config.listen_port, "grpcServerPort").await?;

        let port = config.remoting_port.unwrap_or(DEFAULT_REMOTING_PORT);
        let remoting = match bind_optional(config.bind_address, port, "remotingListenPort").await {
            // Many programs use the default port, and a proxy that serves only gRPC must start beside them.
            Err(error) if config.remoting_port.is_none() => {
                warn!("running without the remoting port: {error}, or set remotingListenPort=0");
                None
            }
            bound => bound?,
        };
        Ok(Self { grpc, remoting, http })
    }
}

/// Runs a proxy until `shutdown`, then lets open calls finish.
///
/// # Errors
/// [`RunError`]; all tasks have stopped by then.
#[inline(never)]
pub fn run(
    config: Config,
    listeners: Listeners,
    shutdown: Shutdown,
) -> BoxFuture<'static, Result<(), RunError>> {
    Box::pin(run_until_shutdown(config, listeners, shutdown))
}

async fn run_until_shutdown(
    config: Config,
    listeners: Listeners,
    shutdown: Shutdown,
) -> Result<(), RunError> {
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
    let grpc = server::serve(listeners.grpc, proxy.clone(), handshake);

    let remoting = listeners.remoting.map(|listener| {
        if let Ok(addr) = listener.local_addr() {
            info!(%addr, "proxy listening for remoting clients");
        }
        let port = RemotingPort::new(proxy.clone());
        port.register(&process.metrics);
        port.serve(listener, process.tls.acceptor(Port::Listener(settings::tls::REMOTING_PORT.to_owned())))
    });

    let serve = async {
        tokio::join!(grpc, OptionFuture::from(remoting));
    };
    process.run(proxy.cluster.clone(), listeners.http, shutdown, proxy.stopping.clone(), serve).await
}
