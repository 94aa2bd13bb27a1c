//! One broker from its start to its stop. The caller brings sockets and the stop signal.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use daemon::addresses::{self, BindError, bind, bind_optional};
use daemon::health::Health;
use daemon::metrics::Metrics;
use daemon::signals::Shutdown;
use daemon::tls::{self, Port, Tls};
use remoting::Stats;
use store::disk::mirror;
use store::disk::real::RealDisk;
use store::{OpenError, Store};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};
use tracing::{error, info, warn};

use crate::broker::Broker;
use crate::member::identity::{Identity, IdentityError};
use crate::member::{Lasting, Member};
use crate::role::{self, Role, elected};
use crate::session::BrokerService;
use crate::settings::config::Config;
use crate::settings::live_file::Basis;
use crate::settings::live_watch::LiveWatch;
use crate::tables::fit;
use crate::tables::persist::LoadError;
use crate::{disk_health, later, metadata, metrics, name_servers, repair};

/// How often silent clients are looked for (P§8.3) and rates are noted.
const CLIENT_SCAN: std::time::Duration = std::time::Duration::from_secs(10);
/// How often the store is told what must stay; it removes segments as often.
const HOLD: std::time::Duration = std::time::Duration::from_secs(10);

/// Why a broker could not start or go on.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// A port cannot be used.
    #[error(transparent)]
    Bind(#[from] BindError),
    /// The TLS settings cannot be used.
    #[error(transparent)]
    Tls(#[from] tls::StartError),
    /// No address that clients could use is known.
    #[error("the address of this broker is not known: {0}; set brokerIP1")]
    Address(io::Error),
    /// The store cannot be opened.
    #[error("open the store {dir}: {source}")]
    Open {
        /// The folder.
        dir: String,
        /// Why.
        source: OpenError,
    },
    /// The changes in the log cannot be taken over into the tables.
    #[error("take over the changes of topics, groups and offsets that are in the log: {0}")]
    Recover(io::Error),
    /// What waited on a Java master cannot be taken over.
    #[error("take over from the Java master: {0}")]
    Takeover(io::Error),
    /// The store cannot be put to use.
    #[error("start the store: {0}")]
    Start(io::Error),
    /// The folder of the store is not this broker's.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// A table cannot be read.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// The store failed: nobody knows what is on the disk.
    #[error("the store failed: {0}")]
    Store(String),
}

/// The sockets of a broker.
pub struct Listeners {
    /// For clients.
    pub remoting: TcpListener,
    /// For clients that use the port two below.
    pub fast: TcpListener,
    /// For slaves; a slave opens one when it becomes a master.
    pub ha: Option<TcpListener>,
    /// For probes and metrics.
    pub http: Option<TcpListener>,
    /// For whoever looks after the broker.
    pub admin: Option<TcpListener>,
}

impl Listeners {
    /// Binds what the settings name.
    ///
    /// # Errors
    /// [`RunError::Bind`] with address and setting.
    pub async fn bind(config: &Config) -> Result<Self, RunError> {
        let Doors { http, admin } = Doors::bind(config).await?;
        let Sockets { clients: [remoting, fast], slaves: ha } = Sockets::bind(config).await?;
        Ok(Self { remoting, fast, ha, http, admin })
    }
}

/// The sockets that are served from the first moment on, before there is a broker.
pub struct Doors {
    /// For probes and metrics.
    pub http: Option<TcpListener>,
    /// For whoever looks after the broker.
    pub admin: Option<TcpListener>,
}

impl Doors {
    /// Binds what the settings name.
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
    /// For clients: the port and the one two below.
    pub clients: [TcpListener; 2],
    /// For slaves; a slave opens one when it becomes a master.
    pub slaves: Option<TcpListener>,
}

impl Sockets {
    /// Binds what the settings name.
    ///
    /// # Errors
    /// [`RunError::Bind`] with address and setting.
    pub async fn bind(config: &Config) -> Result<Self, RunError> {
        let remoting = bind(config.bind_address, config.listen_port, "listenPort").await?;
        let fast = bind(config.bind_address, config.listen_port - 2, "listenPort minus 2").await?;
        Self::with_clients(config, [remoting, fast]).await
    }

    /// Binds all but the ports for clients, which are open already.
    ///
    /// # Errors
    /// [`RunError::Bind`] with address and setting.
    pub async fn with_clients(config: &Config, clients: [TcpListener; 2]) -> Result<Self, RunError> {
        let slaves = match config.live.is_slave() && !config.live.elected {
            // Opened when it becomes a master: until then another broker of this machine may have the port.
            true => None,
            false => Some(bind(config.bind_address, config.ha.listen_port, "haListenPort").await?),
        };
        Ok(Self { clients, slaves })
    }
}

/// Runs a broker until `shutdown`: then it refuses sends, tells the name servers, lets open answers leave and slaves in
/// sync get the last of the log, and closes its store so that the next start scans nothing.
///
/// # Errors
/// [`RunError`]; nothing runs any more.
pub async fn run(config: Config, listeners: Listeners, shutdown: Shutdown) -> Result<(), RunError> {
    let basis = Basis { given: config.to_properties(), config: config.clone() };
    let Listeners { remoting, fast, ha, http, admin } = listeners;
    let process = Process::start(basis, Lasting::ForNow, Doors { http, admin }, shutdown)?;
    let identity = tokio::task::block_in_place(|| Identity::open(&config))?;
    process.member.begin(identity);
    process.run_broker(config, Sockets { clients: [remoting, fast], slaves: ha }).await
}

/// Runs a broker that has its live settings from a file, from the admin port, or from its store, where it keeps those it
/// had last; otherwise as [`run`]. Without any, or with a store that is not the one it must have, it runs and is not
/// ready, and says why; it serves clients from when that is put right, on the sockets that `sockets` makes then.
///
/// # Errors
/// [`RunError`]; nothing runs any more.
pub async fn run_with_live(
    basis: Basis,
    file: PathBuf,
    doors: Doors,
    sockets: impl AsyncFnOnce(&Config) -> Result<Sockets, RunError>,
    shutdown: Shutdown,
) -> Result<(), RunError> {
    let mut process = Process::start(basis, Lasting::Kept, doors, shutdown.clone())?;
    let begun = tokio::select! {
        () = shutdown.wait() => return Ok(()),
        begun = process.wait_for_settings(file) => begun?,
    };
    let sockets = sockets(&begun).await?;
    process.run_broker(begun, sockets).await
}

/// What runs from the first moment on.
struct Process {
    member: Arc<Member>,
    health: Health,
    metrics: Metrics,
    tls: Tls,
    shutdown: Shutdown,
    /// Ends with the process.
    tasks: JoinSet<()>,
    beating: AbortHandle,
}

impl Process {
    fn start(basis: Basis, lasting: Lasting, doors: Doors, shutdown: Shutdown) -> Result<Process, RunError> {
        daemon::open_files::raise_limit();
        for unknown in &basis.config.unknown {
            warn!("{unknown}");
        }
        let (health, metrics) = (Health::new(), Metrics::new());
        let tls = tls::start(&basis.config.tls, &metrics)?;
        let token = basis.config.admin_token_file.clone();
        let member = Member::new(basis, lasting, health.clone());
        let mut tasks = JoinSet::new();
        if let Some(listener) = doors.http {
            let (health, metrics) = (health.clone(), metrics.clone());
            tasks.spawn(async move {
                if let Err(e) = daemon::http::serve(listener, health, metrics).await {
                    error!("the http port broke, probes will fail: {e}");
                }
            });
        }
        // Without a token file nobody would be let in.
        if let (Some(listener), Some(token)) = (doors.admin, token) {
            let (member, tls) = (member.clone(), tls.clone());
            tasks.spawn(async move {
                if let Err(e) = daemon::admin::serve(listener, &tls, token, member).await {
                    error!("the admin port broke, nobody can look after this broker: {e}");
                }
            });
        }
        health.set_started();
        let beating = tasks.spawn(health.clone().keep_beating(shutdown.clone()));
        Ok(Process { member, health, metrics, tls, shutdown, tasks, beating })
    }

    /// Returns the settings to begin with, once there are some and the store is the right one.
    async fn wait_for_settings(&mut self, file: PathBuf) -> Result<Config, RunError> {
        tokio::task::block_in_place(|| self.member.take_kept())?;
        let mut watch = LiveWatch::new(file.clone());
        watch.look(&self.member).await;
        self.tasks.spawn(watch.run(self.member.clone()));
        loop {
            if let Some(config) = tokio::task::block_in_place(|| self.member.decide_begin(&file))? {
                return Ok(config);
            }
            self.member.news().await;
        }
    }

    async fn run_broker(mut self, mut config: Config, sockets: Sockets) -> Result<(), RunError> {
        // From here to its end only progress counts.
        self.beating.abort();
        self.health.set_recovering();
        if let Err(e) = daemon::logs::set_level(&config.live.log_level) {
            warn!("the log level stays: {e}");
        }
        let address = address(&config, &sockets.clients[0]).await?;
        if let Some(listener) = &sockets.slaves {
            // What slaves are told is where the socket really is.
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
        tokio::task::block_in_place(|| metadata::apply::recover(&broker)).map_err(RunError::Recover)?;
        tokio::task::block_in_place(|| crate::takeover::run(&broker)).map_err(RunError::Takeover)?;
        tokio::task::block_in_place(|| elected::prepare(&broker)).map_err(RunError::Start)?;
        if broker.terms.leads() {
            // A master must start on a full disk too; what is moved back holds in memory.
            if let Err(e) = tokio::task::block_in_place(|| fit::fit_to_log(&broker)) {
                warn!(
                    "consumer offsets that were moved back to the ends of their queues are not written yet: {e}"
                );
            }
        }
        self.health.set_started();
        self.tasks.spawn(self.health.clone().keep_beating(self.shutdown.clone()));
        let stats = broker.connections.clone();
        metrics::register(&self.metrics, &broker, &stats);
        self.tasks.spawn(broker.access.clone().watch());
        // Before anything is removed.
        tokio::task::block_in_place(|| later::hold::look(&broker));
        store.start().map_err(RunError::Start)?;
        store.set_scrub_rate(broker.config.scrub_bytes_per_second);
        tokio::task::block_in_place(|| self.member.serve(&broker));
        let served = serve(&broker, sockets, secure, &stats, &self.health, &self.shutdown).await;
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
}

fn open(config: &Config, health: &Health) -> Result<Arc<Store>, RunError> {
    let begun = Instant::now();
    let fail = |source| RunError::Open { dir: config.store_dir.display().to_string(), source };
    std::fs::create_dir_all(&config.store_dir).map_err(|e| fail(e.into()))?;
    if !config.live.elected {
        // Removing that file is how a store returns to a fixed master.
        mirror::accept_removal(&RealDisk, &config.store_dir.join("epochs.json"))
            .map_err(|e| fail(e.into()))?;
    }
    let open = || Store::open_watched(config.store(), Arc::new(RealDisk), &|| health.beat());
    let store = tokio::task::block_in_place(open).map_err(fail)?;
    info!(took = ?begun.elapsed(), "store is open");
    Ok(store)
}

async fn serve(
    broker: &Arc<Broker>,
    sockets: Sockets,
    secure: Option<TcpListener>,
    stats: &Arc<Stats>,
    health: &Health,
    shutdown: &Shutdown,
) -> Result<(), RunError> {
    let service = Arc::new(BrokerService(broker.clone()));
    let limits = broker.config.limits();
    // Connections end a moment after the broker began to refuse, so that open answers leave first.
    let (stop_connections, connections_stop) = watch::channel(false);
    let mut servers = JoinSet::new();
    let usual = sockets.clients.map(|listener| (listener, Port::Main));
    for (listener, port) in usual.into_iter().chain(secure.zip(Some(Port::Secure))) {
        servers.spawn(remoting::serve_tls(
            listener,
            broker.tls.acceptor(port),
            service.clone(),
            limits.clone(),
            stats.clone(),
            connections_stop.clone(),
        ));
    }
    let (stop_role, role_stop) = watch::channel(false);
    let terms = tokio::spawn(role::run(broker.clone(), sockets.slaves, role_stop));
    let (registered, is_registered) = watch::channel(broker.live.load().name_servers.is_empty());
    let leave = Shutdown::new();
    let mut membership = tokio::spawn(name_servers::run(broker.clone(), registered, leave.clone()));
    let mut failover = elected::start(broker);
    let mut chores = JoinSet::new();
    chores.spawn(persist_offsets(broker.clone()));
    chores.spawn(repair::run(broker.clone()));
    chores.spawn(disk_health::watch(broker.clone(), health.clone()));
    chores.spawn(crate::admission::keep_sealed(broker.clone()));
    chores.spawn(watch_clients(broker.clone()));
    chores.spawn(crate::lite::expiry::run(broker.clone()));
    chores.spawn(tell_offsets(broker.clone()));
    chores.spawn(hold_what_waits(broker.clone()));
    chores.spawn(later::timers::keep_runs(broker.clone()));
    chores.spawn(watch_readiness(broker.clone(), health.clone(), is_registered));
    let mut failed = broker.store.stopped();
    let outcome = tokio::select! {
        () = shutdown.wait() => Ok(()),
        Ok(why) = failed.wait_for(Option::is_some) => Err(RunError::Store(why.clone().unwrap_or_default())),
    };
    elected::retire(broker).await;
    broker.stop();
    chores.shutdown().await;
    health.set_not_ready("stopping");
    shutdown.trigger();
    leave.trigger();
    // The name servers hear of it first, so that clients find no route to a closed port.
    let _ = tokio::time::timeout(std::time::Duration::from_secs(5), &mut membership).await;
    stop_connections.send_replace(true);
    while servers.join_next().await.is_some() {}
    // Only now, so that slaves get all that clients were answered.
    stop_role.send_replace(true);
    let _ = terms.await;
    failover.shutdown().await;
    outcome
}

/// Tells whether the broker is ready: known to a name server and, on a slave, near its master.
async fn watch_readiness(broker: Arc<Broker>, health: Health, mut registered: watch::Receiver<bool>) {
    let (mut terms, mut link) = (broker.terms.changes(), broker.terms.link().changes());
    let mut standing = broker.failover.as_ref().map(|failover| failover.standing());
    let mut was = None;
    let mut settings = broker.live.changes();
    loop {
        settings.mark_unchanged();
        terms.mark_unchanged();
        link.mark_unchanged();
        let registered_once = *registered.borrow_and_update() || broker.live.load().name_servers.is_empty();
        let is = match &mut standing {
            _ if !registered_once => Err("not registered at any name server".to_owned()),
            Some(standing) => standing.borrow_and_update().ready.clone(),
            None => readiness(broker.terms.role()),
        };
        if was.as_ref() != Some(&is) {
            match &is {
                Ok(()) => {
                    health.set_ready();
                    info!(address = %broker.address(), name = broker.config.name, "broker ready");
                }
                Err(reason) => {
                    health.set_not_ready(reason);
                    if was == Some(Ok(())) {
                        info!("broker not ready any more: {reason}");
                    }
                }
            }
            was = Some(is);
        }
        tokio::select! {
            Ok(()) = registered.changed() => {}
            Ok(()) = settings.changed() => {}
            Ok(()) = terms.changed() => {}
            Ok(()) = link.changed() => {}
            Some(()) = async { standing.as_mut()?.changed().await.ok() } => {}
        }
    }
}

fn readiness(role: Role<'_>) -> Result<(), String> {
    match role {
        Role::Leading(_) => Ok(()),
        Role::Following(link) => link.readiness(),
        Role::Waiting => Err("neither master nor slave yet".to_owned()),
    }
}

async fn persist_offsets(broker: Arc<Broker>) {
    loop {
        tokio::time::sleep(broker.config.offset_interval).await;
        let work = broker.clone();
        match tokio::task::spawn_blocking(move || work.persist_offsets()).await {
            Ok(Err(e)) => warn!("consumer offsets not written, trying again: {e}"),
            Ok(Ok(())) => {}
            Err(_) => return,
        }
    }
}

/// Tells slaves, by way of the log, how far groups have come.
async fn tell_offsets(broker: Arc<Broker>) {
    loop {
        tokio::time::sleep(broker.config.ha.offset_interval).await;
        broker.tell_offsets();
    }
}

/// Lets segments go when nothing in them waits for its time any more.
async fn hold_what_waits(broker: Arc<Broker>) {
    loop {
        tokio::time::sleep(HOLD).await;
        crate::clock::blocking(|| later::hold::look(&broker));
    }
}

async fn watch_clients(broker: Arc<Broker>) {
    loop {
        broker.rates.sample(Instant::now(), crate::clock::now_ms());
        crate::clock::blocking(|| {
            broker.stats.look(&broker, Instant::now());
            broker.attention.look(&broker, crate::clock::now_ms());
        });
        tokio::time::sleep(CLIENT_SCAN).await;
        broker.clients.expire(Instant::now(), broker.config.client_expiry, |group| broker.notifies(group));
        broker.locks.expire(Instant::now());
    }
}

/// The address clients know the broker by, unless `brokerIP1` says otherwise: its pod's, else the one bound, else the one
/// that reaches the first name server.
async fn address(config: &Config, listener: &TcpListener) -> Result<SocketAddr, RunError> {
    let bound = listener.local_addr().map_err(RunError::Address)?;
    let ip = match (config.pod_ip, config.live.advertised_ip) {
        (Some(ip), _) => ip,
        (None, _) if !bound.ip().is_unspecified() => bound.ip(),
        (None, Some(ip)) => ip,
        (None, None) => match config.live.name_servers.first() {
            Some(name_server) => addresses::reaching(name_server).await.map_err(RunError::Address)?,
            None => return Err(RunError::Address(io::Error::other("there is no name server to ask"))),
        },
    };
    Ok(SocketAddr::new(ip, bound.port()))
}
