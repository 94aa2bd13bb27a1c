//! Startup and shutdown of a controller. The caller provides the sockets and the shutdown signal.

use std::future::pending;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use daemon::access::Access;
use daemon::addresses::{BindError, bind, bind_optional};
use daemon::health::Health;
use daemon::metrics::Metrics;
use daemon::signals::Shutdown;
use daemon::tasks::{self, Tasks};
use daemon::tls::{self, Port, Tls};
use futures_util::future::BoxFuture;
use remoting::Limits;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tracing::info;

use crate::config::Config;
use crate::controller::Controller;
use crate::raft::{Disk, Node, candidacy, peers};
use crate::router::Router;
use crate::settings::Settings;
use crate::{leader, metrics};

/// An error that prevents a controller from starting or continuing.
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
    /// The store cannot be opened.
    #[error(
        "open controllerStorePath={}: {source}; if it is damaged and a majority of the controllers runs, empty the directory",
        path.display()
    )]
    Store {
        /// The store directory.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// Raft has stopped, for example after a disk failure.
    #[error("Raft has stopped: {0}")]
    Raft(String),
    /// An HTTP server failed.
    #[error("serve an http port: {0}")]
    Http(io::Error),
}

/// The sockets of a controller.
pub struct Listeners {
    /// For brokers, tools and the other controllers.
    pub remoting: TcpListener,
    /// For probes and metrics.
    pub health: Option<TcpListener>,
    /// For status, live settings and admin commands.
    pub admin: Option<TcpListener>,
}

impl Listeners {
    /// Binds the configured ports.
    ///
    /// # Errors
    /// [`RunError::Bind`], which names the address and the setting.
    pub async fn bind(config: &Config) -> Result<Listeners, RunError> {
        Ok(Listeners {
            remoting: bind(config.bind_address, config.listen_port, "listenPort").await?,
            health: bind_optional(config.bind_address, config.health_port, "healthPort").await?,
            admin: bind_optional(config.bind_address, config.admin_port, "adminPort").await?,
        })
    }
}

/// Runs a controller until `shutdown`. If `live_file` is given, the controller makes no decisions until it has received
/// live settings from that file, its admin port or its store.
///
/// # Errors
/// [`RunError`]. The controller has stopped by then.
#[inline(never)]
pub fn run(
    config: Config,
    live_file: Option<PathBuf>,
    listeners: Listeners,
    shutdown: Shutdown,
) -> BoxFuture<'static, Result<(), RunError>> {
    Box::pin(run_until_shutdown(config, live_file, listeners, shutdown))
}

async fn run_until_shutdown(
    config: Config,
    live_file: Option<PathBuf>,
    listeners: Listeners,
    shutdown: Shutdown,
) -> Result<(), RunError> {
    daemon::config::log_unknown(&config.unknown);
    daemon::open_files::raise_limit();
    remoting::tls::dead_peers::set_timeout(config.dead_peer_timeout);

    let path = config.store.clone();
    let token_file = config.token_file.clone();
    let health = Health::new();
    let metrics = Metrics::new();
    let tls = tls::start(&config.tls, &metrics)?;
    let access = Access::open(&config.access, access::Server::Controller).map_err(RunError::Access)?;
    access.register(&metrics);
    let controller = open(config, live_file, tls.clone(), access)
        .await
        .map_err(|source| RunError::Store { path, source })?;

    let node = &controller.node;
    let router =
        Router { controller: controller.clone(), requests: metrics::register(&metrics, &controller) };
    health.set_started();
    info!(
        address = controller.settings.config.address,
        node = node.id(),
        identity = node.identity(),
        "controller listening"
    );

    let probes = async {
        let Some(listener) = listeners.health else { return pending().await };
        tasks::named("http-port", daemon::http::serve(listener, health.clone(), metrics)).await
    };
    let admin = async {
        let Some(listener) = listeners.admin else { return pending().await };
        let serve = daemon::admin::serve_with_commands(listener, &tls, token_file, controller.clone());
        tasks::named("admin-port", serve).await
    };

    let close = Shutdown::new();
    let background = run_background(&controller, &health, &shutdown, &close);
    let serving = remoting::serve_tls(
        listeners.remoting,
        tls.acceptor(Port::Controller),
        Arc::new(router),
        limits(),
        Arc::default(),
        close.receiver(),
    );
    let ended = tokio::select! {
        () = tasks::until("client-port", close.triggered(), serving) => Ok(()),
        result = probes => result.map_err(RunError::Http),
        result = admin => result.map_err(RunError::Http),
        why = background => Err(RunError::Raft(why)),
    };

    node.stop().await;
    ended.inspect(|()| info!("controller stopped"))
}

/// Runs the background tasks until it is safe to stop after `shutdown`, then triggers `close`. Returns only if Raft
/// fails, with the reason.
async fn run_background(
    controller: &Arc<Controller>,
    health: &Health,
    shutdown: &Shutdown,
    close: &Shutdown,
) -> String {
    let safe_to_stop = async {
        shutdown.wait().await;
        controller.wait_until_safe_to_stop().await;
    };

    // Tasks of their own run on the worker that has woken them. Inside this future they would wake the main thread too.
    let mut background = Tasks::default();
    background.spawn("leader", leader::run(controller.clone(), health.clone()));
    background.spawn("settings-files", controller.settings.clone().watch());
    let candidate = controller.clone();
    background.spawn("raft-candidacy", async move { candidacy::run(&candidate.node).await });
    let member = controller.clone();
    background.spawn("raft-membership", async move { peers::reconcile_membership(&member.node).await });

    let (report_failure, failure) = oneshot::channel();
    let observed = controller.clone();
    background.spawn("raft-failure", async move {
        // The receiver is gone only if the controller is stopping anyway.
        let _ = report_failure.send(observed.node.failed().await);
        pending().await
    });

    tokio::select! {
        biased;
        () = safe_to_stop => {}
        Ok(why) = failure => return why,
    }

    // Stop these tasks first, so that connections closed by the shutdown are not mistaken for failed masters.
    background.shutdown().await;
    health.set_not_ready("stopping");
    close.trigger();
    pending().await
}

async fn open(
    config: Config,
    live_file: Option<PathBuf>,
    tls: Tls,
    access: Arc<Access>,
) -> io::Result<Arc<Controller>> {
    let disk = Disk::open(&config.store).await?;
    let settings = Settings::load(config, live_file, tls, access, disk.clone()).await?;
    let node = Node::start(disk, settings.clone()).await?;
    Ok(Arc::new(Controller::new(settings, node)))
}

/// Returns connection limits sized for few peers with small requests.
fn limits() -> Limits {
    Limits {
        max_connections: 8_192,
        open_files_reserve: 32,
        read_buffer: 16 << 10,
        max_buffered_bytes: daemon::memory::bytes(&daemon::memory::CONTROLLER_BUFFERS),
        ..Limits::default()
    }
}
