//! Starts, runs and shuts down a broker. The caller provides the sockets and the shutdown signal.

mod background;
mod error;
mod listeners;
mod relay_checks;
mod serve;

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use daemon::addresses::{self, bind_optional};
use daemon::health::Health;
use daemon::metrics::Metrics;
use daemon::signals::Shutdown;
use daemon::tasks::Tasks;
use daemon::tls::{self, Tls};
use futures::future::BoxFuture;
use store::Store;
use store::disk::mirror;
use store::disk::real::RealDisk;
use tokio::net::TcpListener;
use tokio::task::AbortHandle;
use tracing::{error, info, warn};

use crate::base::settings::config::Config;
use crate::base::settings::live_file::BaseConfig;
use crate::catalog::replay;
use crate::cluster::archive::{handover, standby};
use crate::cluster::identity::Identity;
use crate::cluster::repair;
use crate::cluster::role::{controller_mode, longer_log, reconcile};
use crate::messaging::{retention, takeover};
use crate::server::broker::Broker;
use crate::server::lifecycle::live_watch::LiveWatch;
use crate::server::lifecycle::{Member, Persistence};
use crate::server::metrics;
use background::maintain_store;
pub use error::RunError;
pub use listeners::{AdminListeners, Listeners, OpenSockets, Sockets};
use serve::serve;

/// Runs a broker until `shutdown`. It then rejects sends, unregisters from the name servers, sends its pending
/// responses, lets in-sync slaves finish replicating, and closes the store so that the next start needs no recovery
/// scan.
///
/// # Errors
/// [`RunError`]; the broker has stopped.
#[inline(never)]
pub fn run(
    config: Config,
    listeners: Listeners,
    shutdown: Shutdown,
) -> BoxFuture<'static, Result<(), RunError>> {
    Box::pin(async move {
        let base = BaseConfig { given: config.to_properties(), config: config.clone() };
        let Listeners { remoting, fast, ha, http, admin } = listeners;
        let process = Process::start(base, Persistence::InMemory, AdminListeners { http, admin }, shutdown)?;

        let identity = tokio::task::block_in_place(|| Identity::open(&config))?;
        process.member.begin_recovery(identity);
        process.run_broker(config, Sockets { clients: [remoting, fast], slaves: ha }).await
    })
}

/// Runs a broker like [`run`], with live settings from a file, the admin port, or the copy last saved in its store.
/// Without live settings, or with the wrong store, the process keeps running and reports why it is not ready. Once that
/// is fixed, it serves clients on the sockets that `open_sockets` creates.
///
/// # Errors
/// [`RunError`]; the broker has stopped.
#[inline(never)]
pub fn run_with_live_config(
    base: BaseConfig,
    file: PathBuf,
    listeners: AdminListeners,
    open_sockets: OpenSockets,
    shutdown: Shutdown,
) -> BoxFuture<'static, Result<(), RunError>> {
    Box::pin(async move {
        let mut process = Process::start(base, Persistence::Durable, listeners, shutdown.clone())?;
        let config = tokio::select! {
            () = shutdown.wait() => return Ok(()),
            config = process.wait_for_settings(file) => config?,
        };

        let sockets = open_sockets(&config).await?;
        process.run_broker(config, sockets).await
    })
}

/// The parts that run from process start: health, metrics and the admin port.
struct Process {
    member: Arc<Member>,
    health: Health,
    metrics: Metrics,
    tls: Tls,
    shutdown: Shutdown,
    /// Background tasks, which end with the process.
    tasks: Tasks,
    liveness_task: AbortHandle,
}

impl Process {
    fn start(
        base: BaseConfig,
        persistence: Persistence,
        listeners: AdminListeners,
        shutdown: Shutdown,
    ) -> Result<Process, RunError> {
        daemon::open_files::raise_limit();
        remoting::tls::dead_peers::set_timeout(base.config.dead_peer_timeout);
        daemon::config::log_unknown(&base.config.unknown);

        let health = Health::new();
        let metrics = Metrics::new();
        let tls = tls::start(&base.config.tls, &metrics)?;
        let token = base.config.admin_token_file.clone();
        let member = Member::new(base, persistence, health.clone());

        let mut tasks = Tasks::default();
        if let Some(listener) = listeners.http {
            let health = health.clone();
            let metrics = metrics.clone();
            tasks.spawn("http-port", async move {
                if let Err(e) = daemon::http::serve(listener, health, metrics).await {
                    error!("the http server failed: {e}");
                }
            });
        }
        // Without a token file, no admin request could be authorized.
        if let (Some(listener), Some(token)) = (listeners.admin, token) {
            let member = member.clone();
            let tls = tls.clone();
            tasks.spawn("admin-port", async move {
                if let Err(e) = daemon::admin::serve(listener, &tls, token, member).await {
                    error!("the admin server failed: {e}");
                }
            });
        }

        health.set_started();
        let liveness_task = tasks.spawn_until(
            "liveness",
            shutdown.triggered(),
            health.clone().run_heartbeat(shutdown.clone()),
        );
        Ok(Process { member, health, metrics, tls, shutdown, tasks, liveness_task })
    }

    /// Waits until there are live settings and the store is the expected one. Returns the startup configuration.
    async fn wait_for_settings(&mut self, file: PathBuf) -> Result<Config, RunError> {
        tokio::task::block_in_place(|| self.member.load_saved())?;
        let mut watch = LiveWatch::new(file.clone());
        watch.poll(&self.member).await;
        self.tasks.spawn("live-settings", watch.run(self.member.clone()));

        loop {
            if let Some(config) = tokio::task::block_in_place(|| self.member.try_start(&file))? {
                return Ok(config);
            }
            self.member.settings_changed().await;
        }
    }

    async fn run_broker(mut self, mut config: Config, sockets: Sockets) -> Result<(), RunError> {
        // During recovery, only actual progress keeps the liveness probe passing.
        self.liveness_task.abort();
        self.health.set_recovering();
        if let Err(e) = daemon::logs::set_level(&config.live.log_level) {
            warn!("cannot change the log level: {e}");
        }

        let address = address(&config, &sockets.clients[0]).await?;
        if config.live.name_servers.is_empty() && config.live.external_name_servers.is_empty() {
            warn!("{}", RunError::NoNameServer);
        }
        if let Some(listener) = &sockets.slaves {
            // Advertise the port that was actually bound.
            config.ha.listen_port = listener.local_addr().map_err(RunError::Address)?.port();
        }
        let secure = bind_optional(config.bind_address, config.secure_port, "secureListenPort").await?;

        let store = open(&config, &self.health)?;
        let broker = Broker::new(config, store.clone(), address, metrics::requests(), self.tls.clone())?;
        let broker = Arc::new(broker);
        tokio::select! {
            biased;
            repaired = repair::before_start(&broker.repair_context, &self.health) => repaired.map_err(RunError::Start)?,
            () = self.shutdown.wait() => return Ok(()),
        }

        let was_blank = longer_log::is_blank(&broker.role_context);
        let is_following = standby::is_needed(&broker.archive_context).await;
        let has_followed = !is_following || self.follow_archive(&broker, &sockets, secure.as_ref()).await?;

        let mut served = Ok(());
        if has_followed && self.recover_longer_log(&broker, was_blank).await {
            let handing_over_to = tokio::task::block_in_place(|| prepare_role(&broker))?;
            if !is_following {
                self.go_live(&broker)?;
            }
            served = serve(&broker, sockets, secure, handing_over_to, &self.health, &self.shutdown).await;
        }

        self.health.set_not_ready("stopping");
        tokio::task::block_in_place(|| {
            if let Err(e) = broker.persist_offsets() {
                warn!("consumer offsets of the last seconds are lost: {e}");
            }
            store.close();
        });
        self.member.stop();
        self.tasks.shutdown().await;
        info!("broker stopped");
        served
    }

    /// Lets a fixed master copy what its slaves have, and returns whether the broker may serve. If not, it must stop.
    async fn recover_longer_log(&self, broker: &Broker, was_blank: bool) -> bool {
        let is_from_archive = was_blank && !broker.store.is_empty_log();
        tokio::select! {
            biased;
            () = longer_log::recover(&broker.role_context, &self.health, is_from_archive) => true,
            () = self.shutdown.wait() => false,
        }
    }

    /// Starts the store's threads, the metrics and the probes, and lets live settings reach the broker.
    fn go_live(&mut self, broker: &Arc<Broker>) -> Result<(), RunError> {
        self.health.set_started();
        self.tasks.spawn_until(
            "liveness",
            self.shutdown.triggered(),
            self.health.clone().run_heartbeat(self.shutdown.clone()),
        );
        metrics::register(&self.metrics, broker, &broker.connections);
        self.tasks.spawn("access-files", broker.access.clone().watch());

        // Protect scheduled messages before retention can delete any segment. Their position is unknown while a
        // checkpoint is not flushed.
        broker.store.hold_from(0);
        tokio::task::block_in_place(|| retention::update_hold(broker));
        broker.store.start().map_err(RunError::Start)?;
        broker.store.set_scrub_rate(broker.config.scrub_bytes_per_second);
        tokio::task::block_in_place(|| self.member.serve(broker));
        Ok(())
    }

    /// Follows the archive, and returns whether the broker may serve. If not, it must stop.
    async fn follow_archive(
        &mut self,
        broker: &Arc<Broker>,
        sockets: &Sockets,
        secure: Option<&TcpListener>,
    ) -> Result<bool, RunError> {
        standby::begin(&broker.archive_context, &self.health);
        self.go_live(broker)?;
        let mut background = Tasks::default();
        maintain_store(broker, &self.health, &mut background);

        let ports: Vec<_> = sockets.clients.iter().chain(&sockets.slaves).chain(secure).collect();
        let mut failed = broker.store.stopped();
        let stop = async {
            tokio::select! {
                () = self.shutdown.wait() => {}
                _ = failed.wait_for(Option::is_some) => {}
            }
        };
        let may_serve = standby::follow(&broker.archive_context, &self.health, &ports, stop).await;
        background.shutdown().await;

        let failure = broker.store.stopped().borrow().clone();
        failure.map_or(Ok(may_serve), |reason| Err(RunError::Store(reason)))
    }
}

/// Brings the tables up to date for the configured role. Returns the site to which a master has to finish a handover.
/// Blocks on disk I/O.
fn prepare_role(broker: &Broker) -> Result<Option<String>, RunError> {
    replay::recover(broker).map_err(RunError::Recover)?;
    takeover::run(broker).map_err(RunError::Takeover)?;
    controller_mode::prepare(&broker.role_context).map_err(RunError::Start)?;

    if !broker.role.is_master() {
        return Ok(None);
    }
    if let Some(to) = handover::pending(&broker.archive_context).map_err(RunError::Start)? {
        broker.role.step_down();
        broker.metadata.end_generation();
        return Ok(Some(to));
    }

    // A master must start even on a full disk. The clamped offsets still apply in memory.
    if let Err(e) = reconcile::reconcile_with_log(&broker.role_context) {
        warn!("consumer offsets that were moved back to the ends of their queues are not written yet: {e}");
    }
    Ok(None)
}

fn open(config: &Config, health: &Health) -> Result<Arc<Store>, RunError> {
    let started_at = Instant::now();
    let fail = |source| RunError::Open { dir: config.store_dir.display().to_string(), source };
    daemon::files::create_private_dir(&config.store_dir).map_err(|e| fail(e.into()))?;
    if !config.live.elected {
        // Removing that file is how a store returns to a fixed (not elected) master.
        mirror::accept_removal(&RealDisk, &config.store_dir.join("epochs.json"))
            .map_err(|e| fail(e.into()))?;
    }

    let open = || Store::open_with_progress(config.store(), Arc::new(RealDisk), &|| health.beat());
    let store = tokio::task::block_in_place(open).map_err(fail)?;
    info!(took = ?started_at.elapsed(), "store is open");
    Ok(store)
}

/// Returns the address for clients, unless `brokerIP1` overrides it: the pod's IP, else the bound IP, else the IP of
/// `brokerIP1`, else the local IP that reaches the first name server.
async fn address(config: &Config, listener: &TcpListener) -> Result<SocketAddr, RunError> {
    let bound = listener.local_addr().map_err(RunError::Address)?;
    let known = config.pod_ip.or(Some(bound.ip()).filter(|ip| !ip.is_unspecified()));
    let known = match (known, &config.live.advertised) {
        // A name may resolve only where the clients are, such as outside a container.
        (None, Some(host)) => host
            .resolve()
            .await
            .inspect_err(|e| warn!("brokerIP1={host} does not resolve here, and is registered anyway: {e}"))
            .ok(),
        _ => known,
    };

    let ip = match (known, config.live.name_servers.first()) {
        (Some(ip), _) => ip,
        (None, Some(name_server)) => addresses::local_ip_for(name_server).await.map_err(|e| {
            RunError::Address(io::Error::new(
                e.kind(),
                format!("find a route to the name server {name_server}: {e}"),
            ))
        })?,
        (None, None) => return Err(RunError::NoNameServer),
    };
    Ok(SocketAddr::new(ip, bound.port()))
}
