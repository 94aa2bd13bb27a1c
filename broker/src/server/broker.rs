//! The state of a whole broker: it builds the parts of all floors, and applies changes of the live settings to them.
//! Request handlers get the broker. Every lower floor takes a context with only the parts that it uses.

use std::net::SocketAddr;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use daemon::metrics::RequestMetrics;
use daemon::tls::Tls;
use parking_lot::Mutex;
use protocol::frame::Prepared;
use protocol::reasons::Warning;
use store::Store;
use tracing::info;

use crate::base::clock::now_ms;
use crate::base::journal::LoadError;
use crate::base::settings::config::Config;
use crate::base::settings::live::{Change, ChangeError};
use crate::base::settings::live_values::LiveSettings;
use crate::catalog::paused_queues::PausedQueues;
use crate::catalog::state::Catalog;
use crate::catalog::tables::inquiries::Inquiries;
use crate::catalog::tables::requesters::Requesters;
use crate::cluster::archive::ArchiveContext;
use crate::cluster::archive::work::ArchiveWork;
use crate::cluster::damage::Repairs;
use crate::cluster::features::{self, RecordedFeatures};
use crate::cluster::identity::{Identity, IdentityError};
use crate::cluster::name_servers::NameServerContext;
use crate::cluster::name_servers::registered::RegistrationState;
use crate::cluster::repair::RepairContext;
use crate::cluster::role::RoleContext;
use crate::cluster::role::joins::Joins;
use crate::cluster::role::slave::SlaveContext;
use crate::log::replica::Replica;
use crate::log::writes::topic_cache::WritableQueues;
use crate::messaging::release::Passes;
use crate::messaging::subsystems::Subsystems;
use crate::server::accepted::{Accepted, Moved};
use crate::server::client_calls::ClientCalls;

/// State shared by all connections and background tasks of a broker.
pub struct Broker {
    /// The floors below `cluster`. A broker dereferences to this.
    subsystems: Subsystems,
    /// What the functions of [`crate::cluster::role`] take.
    pub role_context: Arc<RoleContext>,
    /// What the functions of [`crate::cluster::archive`] take.
    pub archive_context: Arc<ArchiveContext>,
    /// What the functions of [`crate::cluster::repair`] take.
    pub repair_context: Arc<RepairContext>,
    /// What the functions of [`crate::cluster::name_servers`] take.
    pub name_server_context: Arc<NameServerContext>,
    /// Identifies the owner of the store directory.
    pub identity: Arc<Identity>,
    /// The features that the store directory lists.
    features: RecordedFeatures,
    /// Slaves that this broker, as the master, has rejected.
    pub joins: Joins,
    /// The open connections.
    pub accepted: Accepted,
    /// The connections that have ended in a move.
    pub moved: Moved,
    /// Connection statistics across all client ports.
    pub connections: Arc<remoting::Stats>,
    /// What retention remembers between its passes over the readers.
    pub retention_passes: Passes,
    /// Cache of queues that have passed the send checks.
    pub writable_queues: WritableQueues,
    /// Queues that are paused while their keys move.
    pub paused_queues: PausedQueues,
    /// Requests relayed to clients that await a response.
    pub client_calls: Arc<ClientCalls>,
    /// Subscriptions that consumers reported on request.
    pub inquiries: Inquiries,
    /// Connections that receive the replies of request-reply messaging.
    pub requesters: Requesters,
    /// Registration state per name server, including the topics that each has received.
    pub registrations: Arc<RegistrationState>,
    /// Pre-encoded header fields common to all send responses.
    pub send_reply: Prepared,
    /// Request metrics.
    pub requests: RequestMetrics,
    /// Number of stored sends whose response awaits replication.
    pub waiting_for_slaves: AtomicUsize,
    /// The warnings that [`crate::server::metrics::warnings::refresh`] found last.
    pub warnings: Mutex<Vec<Warning>>,
    /// Current and recently repaired damage in the store.
    pub repairs: Arc<Repairs>,
}

/// Reason why a broker cannot be built on an open store.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The store directory belongs to another broker.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// A table cannot be read.
    #[error(transparent)]
    Load(#[from] LoadError),
}

impl Deref for Broker {
    type Target = Subsystems;

    #[inline]
    fn deref(&self) -> &Subsystems {
        &self.subsystems
    }
}

impl Broker {
    /// Creates a broker from an open store and loads the tables from its directory. `address` is advertised to clients
    /// unless `brokerIP1` overrides it.
    pub fn new(
        config: Config,
        store: Arc<Store>,
        address: SocketAddr,
        requests: RequestMetrics,
        tls: Tls,
    ) -> Result<Broker, OpenError> {
        let dir = config.store_dir.join("config");
        let repairs =
            Repairs::open(&config, &store, &dir).map_err(|source| LoadError::Io { path: dir, source })?;
        let repairs = Arc::new(repairs);
        let catalog = Arc::new(Catalog::open(Replica::open(config, store, address, tls)?)?);
        let config = &catalog.config;
        let identity = Arc::new(Identity::open(config)?);
        let registrations = Arc::new(RegistrationState::default());
        let subsystems = Subsystems::new(catalog.clone());

        let name_server_context =
            Arc::new(NameServerContext { catalog: catalog.clone(), registrations: registrations.clone() });
        let repair_context = Arc::new(RepairContext { catalog: catalog.clone(), repairs: repairs.clone() });
        let archive_context =
            Arc::new(ArchiveContext { subsystems: subsystems.clone(), archive_work: ArchiveWork::default() });
        let slave_context = Arc::new(SlaveContext {
            catalog: catalog.clone(),
            identity: identity.clone(),
            repairs: repairs.clone(),
        });
        let role_context = Arc::new(RoleContext {
            subsystems: subsystems.clone(),
            identity: identity.clone(),
            repairs: repairs.clone(),
            slave_context,
            archive_context: archive_context.clone(),
        });

        Ok(Broker {
            subsystems,
            role_context,
            archive_context,
            repair_context,
            name_server_context,
            identity,
            features: RecordedFeatures::load(config),
            joins: Joins::default(),
            accepted: Accepted::default(),
            moved: Moved::default(),
            connections: Arc::default(),
            retention_passes: Passes::default(),
            writable_queues: WritableQueues::default(),
            paused_queues: PausedQueues::default(),
            client_calls: Arc::new(ClientCalls::new(config.max_relayed, catalog.budgets.memory.clone())),
            inquiries: Inquiries::default(),
            requesters: Requesters::default(),
            registrations,
            send_reply: Prepared::new(&[("MSG_REGION", &config.region), ("TRACE_ON", "true")]),
            requests,
            waiting_for_slaves: AtomicUsize::new(0),
            warnings: Mutex::default(),
            repairs,
        })
    }

    /// Atomically updates live settings and returns the changes. They are not persisted across restarts.
    pub fn change_settings(&self, updates: &[(String, String)]) -> Result<Vec<Change>, ChangeError> {
        let apply = |settings: &LiveSettings| self.apply(settings);
        let changes = self.live.change(&self.config, updates, now_ms(), apply)?;
        self.on_changes(&changes);
        Ok(changes)
    }

    /// Replaces all live settings and returns the changes.
    pub fn replace_settings(&self, settings: LiveSettings) -> Result<Vec<Change>, ChangeError> {
        let changes = self.live.replace(settings, now_ms(), |settings| self.apply(settings))?;
        self.on_changes(&changes);
        Ok(changes)
    }

    /// Records in the store which features it uses, so that a release without one refuses it. May block on disk I/O.
    pub fn record_features(&self) {
        let used = || features::used(self, &self.live.load(), &self.users);
        if let Err(e) = self.features.record(&self.identity, &self.config, used) {
            tracing::warn!("cannot record the store's features in store.json, retrying: {e}");
        }
    }

    /// Pushes live settings to the components that keep their own copy.
    fn apply(&self, settings: &LiveSettings) {
        let master = self.role.master();
        master.set_required_acks(settings.required_acks());
        master.set_catch_up_bytes_per_second(settings.catch_up_bytes_per_second);
        master.set_max_lag(settings.max_slave_lag);
        if let Err(e) = self.record_flush_mode(settings.flush) {
            tracing::error!("cannot record flushDiskType in the store, restart this broker: {e}");
        }

        self.archive.apply(&settings.archive, &self.store);
        self.store.set_flush_interval(settings.flush_interval);
        self.store.set_retention(settings.retention(&self.config.delete_when));

        if let Err(e) = daemon::logs::set_level(&settings.log_level) {
            tracing::warn!("cannot change the log level: {e}");
        }
    }

    fn on_changes(&self, changes: &[Change]) {
        const REGISTRATION_KEYS: [&str; 8] = [
            "autoCreateTopicEnable",
            "brokerPermission",
            "namesrvAddr",
            "externalNamesrvAddr",
            "externalListener",
            "externalPermission",
            "brokerIP1",
            "listeners",
        ];

        for change in changes {
            info!(target: "audit", key = change.key, before = change.before, now = change.now, "setting changed");
        }
        self.record_features();
        if changes.iter().any(|change| REGISTRATION_KEYS.contains(&change.key)) {
            self.changed.notify_one();
        }
    }
}
