//! Starts, runs and shuts down a broker. The caller provides the sockets and the shutdown signal.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use daemon::addresses::{self, BindError, bind, bind_optional};
use daemon::health::Health;
use daemon::metrics::Metrics;
use daemon::signals::Shutdown;
use daemon::tasks::{Tasks, injection_point, signalled};
use daemon::tls::{self, Port, Tls};
use store::disk::mirror;
use store::disk::real::RealDisk;
use store::{OpenError, Store};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::AbortHandle;
use tracing::{error, info, warn};

use crate::archive::{handover, standby};
use crate::broker::Broker;
use crate::connection::session::BrokerService;
use crate::lifecycle::identity::{Identity, IdentityError};
use crate::lifecycle::{Member, Persistence};
use crate::role::{self, Role, controller_mode, reconcile};
use crate::settings::config::Config;
use crate::settings::live_file::BaseConfig;
use crate::settings::live_watch::LiveWatch;
use crate::tables::persist::LoadError;
use crate::{disk_health, metadata, metrics, name_servers, repair, schedule};

/// Interval for expiring inactive clients and sampling rates.
const CLIENT_SCAN_INTERVAL: std::time::Duration = std::time::Duration::from_secs(10);
/// Interval for updating the offset from which the store must retain segments. Matches the store's retention interval.
const RETENTION_HOLD_INTERVAL: std::time::Duration = std::time::Duration::from_secs(10);

/// Reason why a broker failed to start or stopped running.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// A port cannot be used.
    #[error(transparent)]
    Bind(#[from] BindError),
    /// The TLS settings cannot be used.
    #[error(transparent)]
    Tls(#[from] tls::StartError),
    /// No address that clients could use is known.
    #[error(
        "the address of this broker is not known: {0}; correct namesrvAddr, or set brokerIP1 to an IP address"
    )]
    Address(io::Error),
    /// The broker registers nowhere. This stops it only if it also does not know its own address.
    #[error(
        "no name server is configured, so clients cannot find this broker; pass -n HOST:PORT, or set NAMESRV_ADDR or the setting namesrvAddr"
    )]
    NoNameServer,
    /// The store cannot be opened.
    #[error("open the store {dir}: {source}")]
    Open {
        /// The store directory.
        dir: String,
        /// The underlying error.
        source: OpenError,
    },
    /// The changes in the log cannot be applied to the tables.
    #[error("apply the changes of topics, groups and offsets that are in the log: {0}")]
    Recover(io::Error),
    /// The scheduled, half and in-flight messages of a Java master cannot be taken over.
    #[error("take over from the Java master: {0}")]
    Takeover(io::Error),
    /// The store cannot be started.
    #[error("start the store: {0}")]
    Start(io::Error),
    /// The store directory does not belong to this broker.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// A table cannot be read.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// The store failed, and the state on disk is unknown.
    #[error("the store failed: {0}")]
    Store(String),
    /// This cluster is no longer the primary. The next start follows the archive.
    #[error("{0}; restart this broker, which then follows the archive as a standby")]
    Demoted(String),
}

/// All listening sockets of a broker.
pub struct Listeners {
    /// For clients.
    pub remoting: TcpListener,
    /// For clients that use the VIP channel, at `listenPort` minus 2.
    pub fast: TcpListener,
    /// For replication. A slave opens it when it becomes the master.
    pub ha: Option<TcpListener>,
    /// For probes and metrics.
    pub http: Option<TcpListener>,
    /// For the admin API, which the operator uses.
    pub admin: Option<TcpListener>,
}

impl Listeners {
    /// Binds the configured ports.
    ///
    /// # Errors
    /// [`RunError::Bind`] with address and setting.
    pub async fn bind(config: &Config) -> Result<Self, RunError> {
        let AdminListeners { http, admin } = AdminListeners::bind(config).await?;
        let Sockets { clients: [remoting, fast], slaves: ha } = Sockets::bind(config).await?;
        Ok(Self { remoting, fast, ha, http, admin })
    }
}

/// The sockets that are served from process start, before the broker exists.
pub struct AdminListeners {
    /// For probes and metrics.
    pub http: Option<TcpListener>,
    /// For the admin API, which the operator uses.
    pub admin: Option<TcpListener>,
}

impl AdminListeners {
    /// Binds the configured health and admin ports.
    ///
    /// # Errors
    /// [`RunError::Bind`] with address and setting.
    pub async fn bind(config: &Config) -> Result<Self, RunError> {
        Ok(Self {
            http: bind_optional(config.bind_address, config.health_port, "healthPort").await?,
            admin: bind_optional(config.bind_address, config.admin_port, "adminPort").await?,
        })
    }
}

/// The sockets that are served while the broker is up.
pub struct Sockets {
    /// For clients: `listenPort` and `listenPort` minus 2.
    pub clients: [TcpListener; 2],
    /// For replication. A slave opens it when it becomes the master.
    pub slaves: Option<TcpListener>,
}

impl Sockets {
    /// Binds the configured client and replication ports.
    ///
    /// # Errors
    /// [`RunError::Bind`] with address and setting.
    pub async fn bind(config: &Config) -> Result<Self, RunError> {
        let remoting = bind(config.bind_address, config.listen_port, "listenPort").await?;
        let fast = bind(config.bind_address, config.listen_port - 2, "listenPort minus 2").await?;
        Self::with_clients(config, [remoting, fast]).await
    }

    /// Binds the replication port, given client ports that are already open.
    ///
    /// # Errors
    /// [`RunError::Bind`] with address and setting.
    pub async fn with_clients(config: &Config, clients: [TcpListener; 2]) -> Result<Self, RunError> {
        let slaves = if config.live.is_slave() && !config.live.elected {
            // Opened on promotion. Until then, another broker on this machine may be using the port.
            None
        } else {
            Some(bind(config.bind_address, config.ha.listen_port, "haListenPort").await?)
        };
        Ok(Self { clients, slaves })
    }
}

/// Runs a broker until `shutdown`. It then rejects sends, unregisters from the name servers, sends its pending
/// responses, lets in-sync slaves finish replicating, and closes the store so that the next start needs no recovery
/// scan.
///
/// # Errors
/// [`RunError`]; the broker has stopped.
pub async fn run(config: Config, listeners: Listeners, shutdown: Shutdown) -> Result<(), RunError> {
    let base = BaseConfig { given: config.to_properties(), config: config.clone() };
    let Listeners { remoting, fast, ha, http, admin } = listeners;
    let process = Process::start(base, Persistence::InMemory, AdminListeners { http, admin }, shutdown)?;
    let identity = tokio::task::block_in_place(|| Identity::open(&config))?;
    process.member.begin_recovery(identity);
    process.run_broker(config, Sockets { clients: [remoting, fast], slaves: ha }).await
}

/// Runs a broker like [`run`], with live settings from a file, the admin port, or the copy last saved in its store.
/// Without live settings, or with the wrong store, the process keeps running and reports why it is not ready. Once that
/// is fixed, it serves clients on the sockets that `sockets` creates.
///
/// # Errors
/// [`RunError`]; the broker has stopped.
pub async fn run_with_live_config(
    base: BaseConfig,
    file: PathBuf,
    listeners: AdminListeners,
    sockets: impl AsyncFnOnce(&Config) -> Result<Sockets, RunError>,
    shutdown: Shutdown,
) -> Result<(), RunError> {
    let mut process = Process::start(base, Persistence::Durable, listeners, shutdown.clone())?;
    let config = tokio::select! {
        () = shutdown.wait() => return Ok(()),
        config = process.wait_for_settings(file) => config?,
    };
    let sockets = sockets(&config).await?;
    process.run_broker(config, sockets).await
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
        let mut broker = Broker::new(config, store.clone(), address, metrics::requests())?;
        broker.tls = self.tls.clone();
        let broker = Arc::new(broker);
        tokio::select! {
            biased;
            repaired = repair::before_start(&broker, &self.health) => repaired.map_err(RunError::Start)?,
            () = self.shutdown.wait() => return Ok(()),
        }
        let is_following = standby::is_needed(&broker).await;
        let mut served = Ok(());
        if !is_following || self.follow_archive(&broker, &sockets, secure.as_ref()).await? {
            let handing_over_to = tokio::task::block_in_place(|| prepare_role(&broker))?;
            if !is_following {
                self.go_live(&broker)?;
            }
            served = serve(&broker, (sockets, secure), handing_over_to, &self.health, &self.shutdown).await;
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
        // Protect scheduled messages before retention can delete any segment.
        tokio::task::block_in_place(|| schedule::retention::update_hold(broker));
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
        standby::begin(broker, &self.health);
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
        let may_serve = standby::follow(broker, &self.health, &ports, stop).await;
        background.shutdown().await;
        let failure = broker.store.stopped().borrow().clone();
        failure.map_or(Ok(may_serve), |reason| Err(RunError::Store(reason)))
    }
}

/// Brings the tables up to date for the configured role. Returns the site to which a master has to finish a handover.
/// Blocks on disk I/O.
fn prepare_role(broker: &Broker) -> Result<Option<String>, RunError> {
    metadata::apply::recover(broker).map_err(RunError::Recover)?;
    crate::takeover::run(broker).map_err(RunError::Takeover)?;
    controller_mode::prepare(broker).map_err(RunError::Start)?;
    if !broker.role.is_master() {
        return Ok(None);
    }
    if let Some(to) = handover::pending(broker).map_err(RunError::Start)? {
        broker.role.step_down();
        broker.metadata.end_generation();
        return Ok(Some(to));
    }
    // A master must start even on a full disk. The clamped offsets still apply in memory.
    if let Err(e) = reconcile::reconcile_with_log(broker) {
        warn!("consumer offsets that were moved back to the ends of their queues are not written yet: {e}");
    }
    Ok(None)
}

/// Starts the tasks that a store needs whether or not the broker serves clients.
fn maintain_store(broker: &Arc<Broker>, health: &Health, tasks: &mut Tasks) {
    tasks.spawn("offset-persistence", persist_offsets(broker.clone()));
    tasks.spawn("disk-health", disk_health::watch(broker.clone(), health.clone()));
    tasks.spawn("retention-hold", update_retention_hold(broker.clone()));
    let broker = broker.clone();
    tasks.spawn("timer-index", async move { crate::timer::maintain_runs(&broker, &broker.timers).await });
}

fn open(config: &Config, health: &Health) -> Result<Arc<Store>, RunError> {
    let started_at = Instant::now();
    let fail = |source| RunError::Open { dir: config.store_dir.display().to_string(), source };
    std::fs::create_dir_all(&config.store_dir).map_err(|e| fail(e.into()))?;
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

async fn serve(
    broker: &Arc<Broker>,
    (sockets, secure): (Sockets, Option<TcpListener>),
    handing_over_to: Option<String>,
    health: &Health,
    shutdown: &Shutdown,
) -> Result<(), RunError> {
    let service = Arc::new(BrokerService(broker.clone()));
    let limits = broker.config.limits();
    // Connections close shortly after the broker starts rejecting requests, so that pending responses are sent first.
    let (stop_connections, connections_stop) = watch::channel(false);
    let mut servers = Tasks::default();
    let main_ports = sockets.clients.map(|listener| (listener, Port::Main));
    for (listener, port) in main_ports.into_iter().chain(secure.zip(Some(Port::Secure))) {
        let accept = remoting::serve_tls(
            listener,
            broker.tls.acceptor(port),
            service.clone(),
            limits.clone(),
            broker.connections.clone(),
            connections_stop.clone(),
        );
        servers.spawn_until("client-port", signalled(&connections_stop), accept);
    }
    let (stop_role, role_stop) = watch::channel(false);
    let mut role = Tasks::default();
    role.spawn_until(
        "role",
        signalled(&role_stop),
        role::transition::run(broker.clone(), sockets.slaves, handing_over_to, role_stop),
    );
    let (registered, is_registered) = watch::channel(broker.live.load().name_servers.is_empty());
    let leave = Shutdown::new();
    let mut membership = Tasks::default();
    membership.spawn_until(
        "name-servers",
        leave.triggered(),
        name_servers::run(broker.clone(), registered, leave.clone()),
    );
    let failover = controller_mode::start(broker);
    let mut background = Tasks::default();
    maintain_store(broker, health, &mut background);
    background.spawn("repair", repair::run(broker.clone()));
    background.spawn("topic-restores", crate::archive::topic::run(broker.clone()));
    background.spawn("password-resealing", crate::connection::auth::reseal_on_key_change(broker.clone()));
    background.spawn("revocation", crate::connection::revocation::run(broker.clone()));
    background.spawn("client-scan", watch_clients(broker.clone()));
    let b = broker.clone();
    background.spawn("lite-expiry", async move { crate::lite::expiry::run(&b.lite_context()).await });
    background.spawn("mqtt-maintenance", crate::mqtt::maintenance::run(broker.clone()));
    background.spawn("offset-replication", replicate_offsets(broker.clone()));
    background.spawn("readiness", watch_readiness(broker.clone(), health.clone(), is_registered));
    let mut failed = broker.store.stopped();
    let outcome = tokio::select! {
        () = shutdown.wait() => Ok(()),
        Ok(reason) = failed.wait_for(Option::is_some) => Err(RunError::Store(reason.clone().unwrap_or_default())),
        reason = broker.archive.demoted() => Err(RunError::Demoted(reason)),
    };
    // After a demotion there is no one to hand over to, because all replicas restart.
    if !matches!(outcome, Err(RunError::Demoted(_))) {
        controller_mode::retire(broker).await;
    }
    broker.stop();
    background.shutdown().await;
    health.set_not_ready("stopping");
    shutdown.trigger();
    leave.trigger();
    // Unregister first, so that clients get no route to a closed port.
    let _ = tokio::time::timeout(std::time::Duration::from_secs(5), membership.join()).await;
    stop_connections.send_replace(true);
    servers.join().await;
    // Stop replication last, so that slaves receive every acknowledged message.
    stop_role.send_replace(true);
    role.join().await;
    failover.shutdown().await;
    outcome
}

/// Keeps the readiness probe up to date. A broker is ready once it is registered at a name server and, as a slave, has
/// caught up.
async fn watch_readiness(broker: Arc<Broker>, health: Health, mut registered: watch::Receiver<bool>) {
    let mut role = broker.role.changes();
    let mut link = broker.role.link().changes();
    let mut replica_state = broker.failover.as_ref().map(|failover| failover.replica_state());
    let mut previous = None;
    let mut settings = broker.live.changes();
    loop {
        settings.mark_unchanged();
        role.mark_unchanged();
        link.mark_unchanged();
        let registered_once = *registered.borrow_and_update() || broker.live.load().name_servers.is_empty();
        let current = match &mut replica_state {
            _ if !registered_once => Err("not registered at any name server".to_owned()),
            Some(replica_state) => replica_state.borrow_and_update().ready.clone(),
            None => readiness(broker.role.current()),
        };
        if previous.as_ref() != Some(&current) {
            match &current {
                Ok(()) => {
                    health.set_ready();
                    info!(address = %broker.advertised_address(), name = broker.config.name, "broker ready");
                }
                Err(reason) => {
                    health.set_not_ready(reason);
                    if previous == Some(Ok(())) {
                        info!("broker no longer ready: {reason}");
                    }
                }
            }
            previous = Some(current);
        }
        tokio::select! {
            Ok(()) = registered.changed() => {}
            Ok(()) = settings.changed() => {}
            Ok(()) = role.changed() => {}
            Ok(()) = link.changed() => {}
            Some(()) = async { replica_state.as_mut()?.changed().await.ok() } => {}
        }
    }
}

fn readiness(role: Role<'_>) -> Result<(), String> {
    match role {
        Role::Master(_) => Ok(()),
        Role::Slave(link) => link.readiness(),
        Role::Idle => Err("neither master nor slave yet".to_owned()),
    }
}

async fn persist_offsets(broker: Arc<Broker>) {
    loop {
        tokio::time::sleep(broker.config.offset_interval).await;
        let work = broker.clone();
        let persist = move || {
            injection_point("offset-write");
            work.persist_offsets()
        };
        if let Ok(Err(e)) = tokio::task::spawn_blocking(persist).await {
            warn!("consumer offsets not written, retrying: {e}");
        }
    }
}

/// Periodically logs consumer offsets for slaves.
async fn replicate_offsets(broker: Arc<Broker>) {
    loop {
        tokio::time::sleep(broker.config.ha.offset_interval).await;
        broker.replicate_offsets();
    }
}

/// Periodically releases to retention the segments that no longer hold scheduled messages.
async fn update_retention_hold(broker: Arc<Broker>) {
    loop {
        tokio::time::sleep(RETENTION_HOLD_INTERVAL).await;
        crate::clock::blocking(|| schedule::retention::update_hold(&broker));
    }
}

async fn watch_clients(broker: Arc<Broker>) {
    loop {
        broker.rates.sample(Instant::now(), crate::clock::now_ms());
        crate::clock::blocking(|| {
            broker.stats.sample(&broker, Instant::now());
            metrics::warnings::refresh(&broker, crate::clock::now_ms());
        });
        tokio::time::sleep(CLIENT_SCAN_INTERVAL).await;
        broker
            .clients
            .expire(Instant::now(), broker.config.client_expiry, |group| broker.notifies_consumers(group));
        broker.locks.expire(Instant::now());
        broker.expressions.remove_unused();
        for warning in crate::clock::blocking(|| broker.unordered.scan(&broker, Instant::now())) {
            tracing::warn!("{warning}");
        }
    }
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
