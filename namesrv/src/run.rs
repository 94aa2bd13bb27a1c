//! Startup and shutdown of a name server. The caller provides the sockets and the shutdown signal.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use daemon::access::Access;
use daemon::addresses::{BindError, bind, bind_optional};
use daemon::health::Health;
use daemon::metrics::Metrics;
use daemon::signals::Shutdown;
use daemon::tasks::{Tasks, endless, named};
use daemon::tls::{self, Port};
use futures_util::future::BoxFuture;
use protocol::listeners::INTERNAL;
use remoting::Stats;
use remoting::handler::HandlerService;
use remoting::pauses::Wait;
use remoting::ticks;
use tokio::net::TcpListener;
use tracing::{info, warn};

use crate::config::Config;
use crate::known_brokers::KnownBrokers;
use crate::kv_config::{KvConfig, LoadError};
use crate::name_server::NameServer;
use crate::router::Router;
use crate::warm_up::{MaxWait, WarmUp};
use crate::{metrics, notify, peers, warm_up};

/// How often to check for new brokers during warm-up.
const WARM_UP_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// How often to check whether brokers are registered, with `requireBrokers`.
const STANDBY_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// An error that prevents a name server from starting or continuing.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// A port cannot be bound.
    #[error(transparent)]
    Bind(#[from] BindError),
    /// The access control files cannot be loaded.
    #[error("{0}")]
    Access(String),
    /// The TLS settings are invalid.
    #[error(transparent)]
    Tls(#[from] tls::StartError),
    /// The KV configuration cannot be read.
    #[error(transparent)]
    KvConfig(#[from] LoadError),
    /// The HTTP server failed.
    #[error("serve the http port: {0}")]
    Http(io::Error),
}

/// The sockets of a name server.
pub struct Listeners {
    /// For brokers and clients.
    pub remoting: TcpListener,
    /// The additional listeners, by name. Their clients see the brokers' addresses for that listener.
    pub additional: Vec<(String, TcpListener)>,
    /// For probes and metrics.
    pub http: Option<TcpListener>,
}

impl Listeners {
    /// Binds the configured ports.
    ///
    /// # Errors
    /// [`RunError::Bind`], which names the address and the setting.
    pub async fn bind(config: &Config) -> Result<Self, RunError> {
        let http = bind_optional(config.bind_address, config.health_port, "healthPort").await?;
        let remoting = bind(config.bind_address, config.listen_port, "listenPort").await?;
        let mut additional = Vec::new();
        for (listener, port) in &config.listener_ports {
            additional.push((listener.clone(), bind(config.bind_address, *port, "listenerPorts").await?));
        }
        Ok(Self { remoting, additional, http })
    }
}

/// Runs a name server until `shutdown`, then lets pending requests finish.
///
/// # Errors
/// [`RunError`]. The server has stopped by then.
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
    daemon::open_files::raise_limit();
    remoting::tls::dead_peers::set_timeout(config.dead_peer_timeout);

    let limits = config.limits();
    let kv = KvConfig::load(config.kv_config_path.clone())?;
    kv.set_fetching(!config.name_servers.is_empty() || !config.warm_up_peers.is_empty());
    let health = Health::new();
    let metrics = Metrics::new();
    let tls = tls::start(&config.tls, &metrics)?;
    let access = Access::open(&config.access, access::Server::NameServer).map_err(RunError::Access)?;
    access.register(&metrics);

    let (server, changes) = NameServer::new(config, kv, tls, access, tokio::time::Instant::now().into_std());
    let server = Arc::new(server);
    let stats = Arc::<Stats>::default();
    let requests = metrics::register(&metrics, &server, &stats);

    // The tasks are aborted when this function returns and drops the set.
    let mut tasks = Tasks::default();
    tasks.spawn("broker-scan", scan(server.clone()));
    if server.settings().require_brokers {
        tasks.spawn("standby", disconnect_clients_without_brokers(server.clone()));
    }
    tasks.spawn("notifications", notify::run(changes, server.tls.connector(), server.access.signer()));
    tasks.spawn("access-files", server.access.clone().watch());
    health.set_started();
    tasks.spawn_until("liveness", shutdown.triggered(), health.clone().run_heartbeat(shutdown.clone()));

    let mut servers = Tasks::default();
    let mut serve = |listener: Option<String>, socket: TcpListener| {
        if let Ok(addr) = socket.local_addr() {
            info!(%addr, listener = listener.as_deref().unwrap_or(INTERNAL), "name server listening");
        }

        let acceptor = server.tls.acceptor(listener.clone().map_or(Port::Main, Port::Listener));
        let router = Router { server: server.clone(), metrics: requests.clone(), listener };
        let service = Arc::new(HandlerService(Arc::new(router)));
        // The limits apply to all ports together.
        let accept = remoting::serve_tls(
            socket,
            acceptor,
            service,
            limits.clone(),
            stats.clone(),
            shutdown.receiver(),
        );
        servers.spawn_until("client-port", shutdown.triggered(), accept);
    };
    serve(None, listeners.remoting);
    for (listener, socket) in listeners.additional {
        serve(Some(listener), socket);
    }

    let http = async {
        match listeners.http {
            Some(listener) => daemon::http::serve(listener, health.clone(), metrics).await,
            None => std::future::pending().await,
        }
    };
    let readiness = report_readiness(&server, &health, &shutdown);
    tokio::select! {
        () = servers.join() => {}
        result = named("http-port", http) => return result.map_err(RunError::Http),
        () = endless("readiness", readiness) => {}
    }

    info!("name server stopped");
    Ok(())
}

/// Marks the server as ready after its warm-up, and as not ready on `shutdown`. Never returns.
async fn report_readiness(server: &Arc<NameServer>, health: &Health, shutdown: &Shutdown) {
    let begin = async {
        health.set_not_ready("fetching the kv config from the other name servers (kvConfigWaitMillis)");
        let known = KnownBrokers::watch(server);
        peers::sync_kv_config(server).await;
        server.kv.set_fetching(false);
        warm_up(server, &known, health).await;
    };
    tokio::select! {
        () = begin => shutdown.wait().await,
        () = shutdown.wait() => {}
    }

    health.set_not_ready("stopping");
    std::future::pending().await
}

/// Waits for brokers to register, then marks the server as ready. It stays ready until shutdown.
async fn warm_up(server: &NameServer, known: &KnownBrokers, health: &Health) {
    loop {
        let now = tokio::time::Instant::now().into_std();
        let progress = server.warm_up_progress(known);
        let settings = server.settings();
        let max_wait = MaxWait { unknown: settings.warm_up, known: settings.warm_up_known_brokers };

        match warm_up::decide(server.started, max_wait, &progress, now) {
            WarmUp::Over => {
                if let Some(first) = progress.missing.first() {
                    warn!(
                        missing = progress.missing.len(),
                        "ready without brokers that other name servers list, such as {first} (warmUpKnownBrokersMillis); check that they reach this server"
                    );
                }
                health.set_ready();
                info!(brokers = progress.brokers, "name server ready");
                return;
            }
            WarmUp::Waiting { wait, reason } => {
                health.set_not_ready(reason);
                tokio::time::sleep(wait.min(WARM_UP_POLL_INTERVAL)).await;
            }
        }
    }
}

/// See [`crate::standby`].
async fn disconnect_clients_without_brokers(server: Arc<NameServer>) {
    loop {
        ticks::next(STANDBY_POLL_INTERVAL).await;
        let now = tokio::time::Instant::now().into_std();
        let clients = server.route_clients.on_tick(server.has_brokers(), now);
        if clients > 0 {
            info!(clients, "closing the connections of clients: no broker is registered (requireBrokers)");
        }
    }
}

/// Periodically removes brokers whose heartbeat has timed out. The first scan runs after one interval.
async fn scan(server: Arc<NameServer>) {
    loop {
        let began = tokio::time::Instant::now().into_std();
        let wait = Wait::new(began, began + server.live().scan_not_active_broker_interval);
        tokio::time::sleep_until(wait.due().into()).await;

        let now = tokio::time::Instant::now().into_std();
        server.routes.write().discount(wait, now);
        server.scan(now);
    }
}
