//! State shared by all connections of a broker, and the operations that change its tables and live settings.
//!
//! The state has three layers, and each dereferences to the one below it: [`Broker`], [`Catalog`], [`Replica`]. Request
//! handlers get the broker. A subsystem takes the lowest layer that it needs, so it cannot reach other subsystems and
//! its tests need no broker.

pub mod cascade;

use std::net::SocketAddr;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use daemon::access::Access;
use daemon::metrics::RequestMetrics;
use daemon::tls::Tls;
use parking_lot::Mutex;
use protocol::frame::Prepared;
use protocol::properties::{self, names};
use protocol::reasons::Warning;
use remoting::ClientOptions;
use store::Store;
use tracing::info;

use crate::archive::work::ArchiveWork;
use crate::clock::now_ms;
use crate::connection::accepted::{Accepted, Moved};
use crate::connection::client_calls::Relay;
use crate::connection::identities::Callers;
use crate::lifecycle::features::{self, RecordedFeatures};
use crate::lifecycle::identity::Identity;
use crate::lite::{Lite, LiteContext};
use crate::metrics::stats::Stats;
use crate::mqtt::Mqtt;
use crate::name_servers::registered::RegistrationState;
use crate::pop::modes::RequestModes;
use crate::pop::{Pop, PopContext};
use crate::reads::selector::Expressions;
use crate::reads::unordered::UnorderedReaders;
use crate::repair::report::Repairs;
use crate::replica::Replica;
use crate::role::joins::Joins;
use crate::schedule::counters::DeliveryCounters;
use crate::schedule::delays::Delays;
use crate::settings::config::Config;
use crate::settings::live::{Change, ChangeError, LiveSettings};
use crate::tables::catalog::Catalog;
use crate::tables::clients::Clients;
use crate::tables::fence::Fence;
use crate::tables::inquiries::Inquiries;
use crate::tables::locks::QueueLocks;
use crate::tables::persist::LoadError;
use crate::tables::requesters::Requesters;
use crate::tables::stalls::Stalls;
use crate::tables::users::Users;
use crate::timer::Timers;
use crate::transactions::TransactionContext;
use crate::transactions::resolve::Transactions;
use crate::writes::topic_cache::WritableQueues;

/// State shared by all connections and background tasks of a broker.
pub struct Broker {
    /// Topics, groups, consumer offsets and the commit log. A broker dereferences to this.
    catalog: Catalog,
    /// TLS configuration. Plaintext by default; replaced with that of the process at startup.
    pub tls: Tls,
    /// Identifies the owner of the store directory.
    pub identity: Identity,
    /// The features that the store directory lists.
    features: RecordedFeatures,
    /// Slaves that this broker, as the master, has rejected.
    pub joins: Joins,
    /// Authentication and authorization.
    pub access: Arc<Access>,
    /// Identities established by earlier signed requests.
    pub callers: Callers,
    /// The open connections.
    pub accepted: Accepted,
    /// The connections that have ended in a move.
    pub moved: Moved,
    /// Users created through admin requests.
    pub users: Users,
    /// Messages scheduled with a delay level.
    pub delays: Delays,
    /// Messages scheduled for a specific time.
    pub timers: Timers,
    /// Half messages that await commit or rollback.
    pub transactions: Transactions,
    /// POP state of all queues, including in-flight messages.
    pub pop: Pop,
    /// Request mode (pull or POP) assigned to each consumer group.
    pub request_modes: RequestModes,
    /// Filter expressions that consumers use.
    pub expressions: Expressions,
    /// Lite topics and their consumers.
    pub lite: Lite,
    /// MQTT sessions and retained messages.
    pub mqtt: Mqtt,
    /// State of the archive's tasks.
    pub archive_work: ArchiveWork,
    /// Connected producers and consumers.
    pub clients: Clients,
    /// Connection statistics across all client ports.
    pub connections: Arc<remoting::Stats>,
    /// Queue locks for ordered consumption.
    pub locks: QueueLocks,
    /// Groups that read a FIFO topic out of order.
    pub unordered: UnorderedReaders,
    /// Queues in which connected groups stand still.
    pub stalls: Stalls,
    /// Cache of queues that have passed the send checks.
    pub writable_queues: WritableQueues,
    /// Queues that are paused while their keys move.
    pub fence: Fence,
    /// Requests relayed to clients that await a response.
    pub relay: Arc<Relay>,
    /// Subscriptions that consumers reported on request.
    pub inquiries: Inquiries,
    /// Connections that receive the replies of request-reply messaging.
    pub requesters: Requesters,
    /// Registration state per name server, including the topics that each has received.
    pub registrations: RegistrationState,
    /// Properties added to every message that is not part of a batch, as in Java.
    pub extra_properties: String,
    /// Properties added to every message of a batch, as in Java.
    pub batch_properties: String,
    /// Pre-encoded header fields common to all send responses.
    pub send_reply: Prepared,
    /// Request metrics.
    pub requests: RequestMetrics,
    /// Number of stored sends whose response awaits replication.
    pub waiting_for_slaves: AtomicUsize,
    /// Traffic statistics per topic and consumer group.
    pub stats: Stats,
    /// The warnings that [`crate::metrics::warnings::refresh`] found last.
    pub warnings: Mutex<Vec<Warning>>,
    /// Current and recently repaired damage in the store.
    pub repairs: Repairs,
    /// Start time, in ms since the Unix epoch.
    pub boot_ms: i64,
}

impl Deref for Broker {
    type Target = Catalog;

    #[inline]
    fn deref(&self) -> &Catalog {
        &self.catalog
    }
}

impl Broker {
    /// Returns the TLS and signing options for requests to other members.
    pub fn client_options(&self) -> ClientOptions {
        ClientOptions { tls: self.tls.connector(), signer: self.access.signer(), ..ClientOptions::default() }
    }

    /// Creates a broker from an open store and loads the tables from its directory. `address` is advertised to clients
    /// unless `brokerIP1` overrides it.
    pub fn new(
        config: Config,
        store: Arc<Store>,
        address: SocketAddr,
        requests: RequestMetrics,
    ) -> Result<Broker, LoadError> {
        let dir = config.store_dir.join("config");
        let repairs = Repairs::open(&config, &store, &dir)
            .map_err(|source| LoadError::Io { path: dir.clone(), source })?;
        let replica = Replica::open(config, store, address)?;

        let config = &replica.config;
        let server = access::Server::Broker { cluster: config.cluster.clone() };
        let access = Access::open(&config.access, server).map_err(LoadError::Access)?;
        let users = Users::load(&dir, &config.cluster, access.clone())?;

        let catalog = Catalog::open(replica)?;
        let config = &catalog.config;
        let memory = &catalog.budgets.memory;
        let deliveries = Arc::new(DeliveryCounters::default());

        Ok(Broker {
            users,
            access,
            callers: Callers::default(),
            accepted: Accepted::default(),
            moved: Moved::default(),
            tls: Tls::default(),
            delays: Delays::new(deliveries.clone()),
            timers: Timers::new(deliveries),
            transactions: Transactions::default(),
            pop: Pop::default(),
            request_modes: RequestModes::load(&dir)?,
            expressions: Expressions::new(config.property_filter, memory.clone()),
            lite: Lite::default(),
            mqtt: Mqtt::default(),
            archive_work: ArchiveWork::default(),
            clients: Clients::new(memory.clone()),
            connections: Arc::default(),
            locks: QueueLocks::default(),
            stalls: Stalls::default(),
            unordered: UnorderedReaders::default(),
            writable_queues: WritableQueues::default(),
            fence: Fence::default(),
            relay: Arc::new(Relay::new(config.max_relayed, memory.clone())),
            inquiries: Inquiries::default(),
            requesters: Requesters::default(),
            extra_properties: encode_properties(&[
                (names::MSG_REGION, &config.region),
                (names::TRACE_ON, "true"),
                (names::CLUSTER, &config.cluster),
            ]),
            batch_properties: encode_properties(&[(names::CLUSTER, &config.cluster)]),
            send_reply: Prepared::new(&[("MSG_REGION", &config.region), ("TRACE_ON", "true")]),
            joins: Joins::default(),
            identity: Identity::open(config)?,
            features: RecordedFeatures::load(config),
            registrations: RegistrationState::default(),
            requests,
            waiting_for_slaves: AtomicUsize::new(0),
            stats: Stats::default(),
            warnings: Mutex::default(),
            repairs,
            boot_ms: now_ms(),
            catalog,
        })
    }

    /// Returns the parts that transaction checks use.
    pub fn transaction_context(&self) -> TransactionContext<'_> {
        let Broker { catalog, transactions, clients, access, callers, .. } = self;
        TransactionContext { catalog, transactions, clients, access, callers }
    }

    /// Returns the parts that POP uses.
    pub fn pop_context(&self) -> PopContext<'_> {
        let Broker { catalog, pop, timers, expressions, stats, access, .. } = self;
        PopContext { catalog, pop, timers, expressions, stats, access }
    }

    /// Returns the parts that lite topics use.
    pub fn lite_context(&self) -> LiteContext<'_> {
        LiteContext { catalog: &self.catalog, lite: &self.lite, clients: &self.clients }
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
        const REGISTRATION_KEYS: [&str; 7] = [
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

/// Encodes key-value pairs in the format of message properties.
fn encode_properties(entries: &[(&str, &str)]) -> String {
    let mut text = String::new();
    entries.iter().for_each(|(name, value)| properties::push(&mut text, name, value));
    text
}
