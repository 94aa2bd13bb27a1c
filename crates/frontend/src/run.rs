//! The lifecycle of a proxy or a gateway: start-up, readiness, the HTTP port and shutdown.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use daemon::access::Access;
use daemon::addresses::BindError;
use daemon::health::Health;
use daemon::memory;
use daemon::metrics::Metrics;
use daemon::signals::Shutdown;
use daemon::tasks::{self, Tasks};
use daemon::tls::Tls;
use remoting::{ClientOptions, OnRequest};
use tokio::net::TcpListener;

use crate::cluster::Cluster;
use crate::cluster::cache::CacheConfig;
use crate::config::Config;
use crate::users::Permissions;

/// An error that stops a proxy or a gateway.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// A port cannot be bound.
    #[error(transparent)]
    Bind(#[from] BindError),
    /// The TLS settings are invalid.
    #[error(transparent)]
    Tls(#[from] daemon::tls::StartError),
    /// The access control settings are invalid.
    #[error("{0}")]
    Access(String),
    /// The self-signed fallback certificate cannot be created.
    #[error("create a self-signed certificate: {0}")]
    Certificate(io::Error),
    /// The HTTP server failed.
    #[error("serve the http port: {0}")]
    Http(io::Error),
}

/// The parts of a frontend process that do not depend on its protocol.
pub struct Process {
    pub metrics: Metrics,
    pub tls: Tls,
    access: Arc<Access>,
    /// Background tasks. They are aborted when [`Process::run`] returns.
    pub tasks: Tasks,
    log_state: fn(&str),
    shutdown_delay: Duration,
}

impl Process {
    /// Loads the files of TLS and access control. `log_state` is called with `ready` and `stopped`. The caller writes
    /// these lines so that they have its log target, which filters such as `logLevel=warn,proxy=info` select.
    ///
    /// # Errors
    /// [`RunError::Tls`] or [`RunError::Access`].
    pub fn start(config: &Config, log_state: fn(&str)) -> Result<Process, RunError> {
        daemon::open_files::raise_limit();
        remoting::tls::dead_peers::set_timeout(config.dead_peer_timeout);
        let metrics = Metrics::new();
        let tls = daemon::tls::start(&config.tls, &metrics)?;
        // No client needs a cluster-level permission, so the cluster name does not matter.
        let access = Access::open(&config.access, access::Server::Broker { cluster: String::new() })
            .map_err(RunError::Access)?;
        access.register(&metrics);

        Ok(Process {
            metrics,
            tls,
            access,
            tasks: Tasks::default(),
            log_state,
            shutdown_delay: config.shutdown_delay,
        })
    }

    /// Creates the client of the cluster, and the cache of its users. `on_request` handles requests from brokers.
    pub fn clients(
        &self,
        config: &Config,
        on_request: Option<OnRequest>,
    ) -> (Arc<Cluster>, Arc<Permissions>) {
        let tls = self.tls.connector();
        let signer = self.access.signer();
        let max_queued_bytes = memory::bytes(&memory::BROKER_REQUESTS);
        let options = ClientOptions { on_request, tls, signer, max_queued_bytes, ..ClientOptions::default() };

        let caching = CacheConfig { refresh: config.metadata_refresh, capacity: config.max_cached_names };
        let cluster = Arc::new(Cluster::new(&config.name_servers, caching, options));
        (cluster.clone(), Arc::new(Permissions::new(caching, self.access.clone(), cluster)))
    }

    /// Runs until `serve` completes. `shutdownDelayMillis` after `shutdown`, it triggers `stopping`, on which `serve` must
    /// close its connections.
    ///
    /// # Errors
    /// [`RunError::Http`].
    pub async fn run(
        mut self,
        cluster: Arc<Cluster>,
        http: Option<TcpListener>,
        shutdown: Shutdown,
        stopping: Shutdown,
        serve: impl Future<Output = ()>,
    ) -> Result<(), RunError> {
        let health = Health::new();
        self.tasks.spawn("access-files", self.access.watch());
        self.tasks.spawn("routes", cluster.clone().watch());
        self.tasks.spawn_until(
            "liveness",
            stopping.triggered(),
            health.clone().run_heartbeat(stopping.clone()),
        );

        let serve = tasks::until("client-port", stopping.triggered(), serve);
        let readiness = readiness(self.log_state, cluster, health.clone(), shutdown);
        self.tasks.spawn_until("readiness", stopping.triggered(), async move {
            readiness.await;
            tokio::time::sleep(self.shutdown_delay).await;
            stopping.trigger();
        });
        health.set_started();

        let http = async {
            match http {
                Some(listener) => daemon::http::serve(listener, health, self.metrics).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = serve => {}
            failed = tasks::named("http-port", http) => return failed.map_err(RunError::Http),
        }

        (self.log_state)("stopped");
        Ok(())
    }
}

/// Reports readiness until `shutdown`. A frontend stays ready if it loses the name servers: it has cached routes, and
/// no other instance would do better.
async fn readiness(log_state: fn(&str), cluster: Arc<Cluster>, health: Health, shutdown: Shutdown) {
    health.set_not_ready("no name server has responded yet (namesrvAddr)");
    let become_ready = async {
        let _ = cluster.changes.subscribe().wait_for(|is_listed| *is_listed).await;
        health.set_ready();
        log_state("ready");
        std::future::pending().await
    };
    tokio::select! {
        () = become_ready => {}
        () = shutdown.wait() => {}
    }

    health.set_not_ready("stopping");
}
