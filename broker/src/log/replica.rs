//! The state of this floor: a broker's copy of the log, its role and its settings. This is all that
//! [`crate::log::writes::append`] needs.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use daemon::access::Access;
use daemon::addresses::Host;
use daemon::tls::Tls;
use parking_lot::Mutex;
use protocol::bodies::message_queue::MessageQueue;
use protocol::message::NewRecord;
use protocol::properties;
use protocol::properties::names;
use remoting::ClientOptions;
use replication::Master;
use store::{Queue, RoleGeneration, Store};

use crate::base::budget::Budgets;
use crate::base::clock::now_ms;
use crate::base::journal::LoadError;
use crate::base::settings::config::Config;
use crate::base::settings::live::Live;
use crate::base::settings::live_values::FlushMode;
use crate::log::archive::ArchiveState;
use crate::log::disk_pool::DiskPool;
use crate::log::flush_gate::FlushGate;
use crate::log::long_polling::SuspendedPulls;
use crate::log::rates::Rates;
use crate::log::role::failover::Failover;
use crate::log::role::link::SlaveLink;
use crate::log::role::local_offsets::LocalOffsets;
use crate::log::role::{RoleState, TargetRole, slave_id};

/// The store, role, settings and credentials of one broker in a broker group.
pub struct Replica {
    /// Settings as read at startup.
    pub config: Config,
    /// Current values of the settings that can change at runtime.
    pub live: Live,
    /// Commit log and queues.
    pub store: Arc<Store>,
    /// Current and target role: master or slave.
    pub role: RoleState,
    /// State of this member in its broker group. Set only in controller mode.
    pub failover: Option<Arc<Failover>>,
    /// The archive of the broker group.
    pub archive: ArchiveState,
    /// Held while writing the first checkpoint record of delay levels, timers or transactions.
    pub(crate) first_checkpoint: Mutex<()>,
    /// Suspended pulls (long polling).
    pub suspended_pulls: Arc<SuspendedPulls>,
    /// Keeps unflushed records from consumers.
    pub flush_gate: FlushGate,
    /// Threads for the requests that wait for the disk.
    pub disk_pool: DiskPool,
    /// Limits on what clients leave in memory.
    pub budgets: Budgets,
    /// TLS configuration of the process.
    pub tls: Tls,
    /// Authentication and authorization.
    pub access: Arc<Access>,
    /// Properties added to every message that is not part of a batch, as in Java.
    pub extra_properties: String,
    /// Properties added to every message of a batch, as in Java.
    pub batch_properties: String,
    /// Start time, in ms since the Unix epoch.
    pub boot_ms: i64,
    /// The address determined at startup; see [`Replica::address`].
    own_address: SocketAddr,
    /// Message and pull counters, and the rates derived from them.
    pub rates: Rates,
    /// Whether the log may have lost messages that consumers have received. Set at startup, until this broker has become
    /// the master or has caught up with one. Unlike [`Store::is_unclean`], it outlasts the election.
    pub(crate) may_lack_tail: AtomicBool,
    stopping: AtomicBool,
}

impl Replica {
    /// Wraps an open store, in the configured role. Clients reach it at `address` unless `brokerIP1` is set.
    pub fn open(
        config: Config,
        store: Arc<Store>,
        address: SocketAddr,
        tls: Tls,
    ) -> Result<Replica, LoadError> {
        let dir = config.store_dir.join("config");
        let failover = config.live.elected.then(|| Arc::new(Failover::new(config.id as u32)));
        let target_role = match &failover {
            // Start as a slave without waiting for the controllers: they may be unavailable, and the master may need
            // this replica.
            Some(failover) => TargetRole::Slave { id: slave_id(failover.member) },
            None if config.live.is_slave() => TargetRole::Slave { id: config.id },
            None => TargetRole::Master,
        };

        let master = Master::new(store.clone(), config.master_config());
        let link = SlaveLink::new(LocalOffsets::load(&dir)?);
        let archive = ArchiveState::open(&config, &store)
            .map_err(|source| LoadError::Io { path: config.store_dir.clone(), source })?;

        let server = access::Server::Broker { cluster: config.cluster.clone() };
        let access = Access::open(&config.access, server).map_err(LoadError::Access)?;

        let suspended_pulls = Arc::<SuspendedPulls>::default();
        Ok(Replica {
            tls,
            access,
            extra_properties: encode_properties(&[
                (names::MSG_REGION, &config.region),
                (names::TRACE_ON, "true"),
                (names::CLUSTER, &config.cluster),
            ]),
            batch_properties: encode_properties(&[(names::CLUSTER, &config.cluster)]),
            boot_ms: now_ms(),
            archive,
            first_checkpoint: Mutex::default(),
            flush_gate: FlushGate::new(store.clone(), suspended_pulls.clone()),
            suspended_pulls,
            disk_pool: DiskPool::default(),
            budgets: Budgets::new(&config),
            live: Live::new(config.live.clone(), config.write_grace, now_ms()),
            role: RoleState::new(target_role, master, link),
            failover,
            store,
            own_address: address,
            rates: Rates::default(),
            may_lack_tail: AtomicBool::new(false),
            stopping: AtomicBool::new(false),
            config,
        })
    }

    /// Changes the role at runtime. Returns once this role, or one requested later, is in effect. Clients stay
    /// connected. A master rejects writes immediately and steps down when its in-sync slaves have the whole log, or
    /// after `drainTimeoutMillis`. The caller must choose the next master and ensure that there is only one.
    pub async fn switch(&self, target_role: TargetRole) {
        self.role.switch(target_role).await;
    }

    /// Returns the TLS and signing options for requests to other members.
    pub fn client_options(&self) -> ClientOptions {
        ClientOptions { tls: self.tls.connector(), signer: self.access.signer(), ..ClientOptions::default() }
    }

    /// Returns whether the master is known to have older segments that neither this replica nor the archive has.
    pub fn lacks_segments(&self) -> bool {
        self.role.link().lacks_segments(&self.store) && !self.archive.has_packed(self.store.begin())
    }

    /// Like [`Replica::lacks_segments`], but consumed segments do not count while the disk has no room for them. A slave
    /// with a smaller disk than its master's can thus be elected.
    pub fn lacks_needed_segments(&self) -> bool {
        let is_consumed = self.role.link().released().consumed_end >= self.store.begin();
        self.lacks_segments() && (!is_consumed || self.store.has_room(2 * self.store.segment_bytes()))
    }

    /// Returns the physical offset before which this replica has deleted the log, or soon needs to.
    pub fn wanted_end(&self) -> u64 {
        self.store.begin() + if self.store.has_room(0) { 0 } else { self.store.segment_bytes() }
    }

    /// Returns a queue of a system topic, creating it if needed. Panics if `id` exceeds the store's limit.
    pub fn system_queue(&self, topic: &str, id: u32) -> Arc<Queue> {
        self.store.queue_or_create(topic, id).expect("system topics have few queues")
    }

    /// Returns the name by which clients refer to a queue of this broker.
    pub fn message_queue(&self, topic: &str, queue_id: i32) -> MessageQueue {
        MessageQueue { broker_name: self.config.name.clone(), queue_id, topic: topic.to_owned() }
    }

    /// Returns the effective `brokerPermission`.
    pub fn permission(&self) -> i32 {
        // Only a master accepts writes, so only it applies the write grace period.
        if self.role.is_master() {
            self.live.permission_in_effect(now_ms())
        } else {
            self.live.load().permission
        }
    }

    /// Returns the address that is part of every offset message id. It changes with `brokerIP1`, unless that is a host
    /// name.
    pub fn address(&self) -> SocketAddr {
        match self.live.load().advertised {
            Some(Host::Ip(ip)) => SocketAddr::new(ip, self.own_address.port()),
            Some(Host::Name(_)) | None => self.own_address,
        }
    }

    /// Returns the `host:port` that is advertised to clients.
    pub fn advertised_address(&self) -> String {
        self.advertised_host().with_port(self.own_address.port())
    }

    fn advertised_host(&self) -> Host {
        self.live.load().advertised.clone().unwrap_or(Host::Ip(self.own_address.ip()))
    }

    /// Returns a record that this broker writes for its own bookkeeping.
    pub fn internal_record<'a>(&self, topic: &'a str, queue_id: i32, body: &'a [u8]) -> NewRecord<'a> {
        let host = self.address();
        NewRecord {
            born_timestamp: now_ms(),
            born_host: host,
            store_host: host,
            ..NewRecord::of(topic, queue_id, body)
        }
    }

    /// Returns the direct address of this process for other members. The client address may be redirected to another
    /// member.
    pub fn member_address(&self) -> String {
        self.config.ha.member_address.clone().unwrap_or_else(|| self.own_address.to_string())
    }

    /// Returns the address at which slaves replicate from this broker when it is the master.
    pub fn ha_address(&self) -> String {
        let host =
            if self.failover.is_some() { Host::Ip(self.own_address.ip()) } else { self.advertised_host() };
        self.config.ha.address.clone().unwrap_or_else(|| host.with_port(self.config.ha.listen_port))
    }

    /// Starts rejecting sends and pulls with a code that makes clients try another broker.
    pub fn stop(&self) {
        self.stopping.store(true, Ordering::Relaxed);
    }

    /// Returns whether this broker is the master and `generation` is still the current role generation.
    pub fn is_master_in(&self, generation: RoleGeneration) -> bool {
        self.role.is_master() && self.store.role_generation() == generation
    }

    /// Returns whether [`Replica::stop`] was called.
    pub fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Relaxed)
    }

    /// Turns the [`FlushGate`] on or off as the settings require, and passes the flushed offset to it.
    pub fn update_flush_gate(&self) {
        self.flush_gate.set(self.failover.is_none() && self.live.load().flush == FlushMode::Sync);
        self.flush_gate.on_flushed(self.store.flushed_offset());
    }

    /// Records the flush mode, which determines whether a power loss can drop data that this member has reported. May
    /// block on disk I/O.
    pub(crate) fn record_flush_mode(&self, mode: FlushMode) -> io::Result<()> {
        let is_flushed = match self.role.master().confirmer() {
            Some(confirmer) => {
                confirmer.set_flushed_acks(mode == FlushMode::Sync);
                mode == FlushMode::Sync
            }
            // A fixed master replicates messages before it has flushed them, in either mode.
            None if self.role.is_master() => false,
            None => return Ok(()),
        };
        self.store.record_run(&store::disk::real::boot_id()?, is_flushed).map(drop)
    }
}

/// Encodes key-value pairs in the format of message properties.
fn encode_properties(entries: &[(&str, &str)]) -> String {
    let mut text = String::new();
    entries.iter().for_each(|(name, value)| properties::push(&mut text, name, value));
    text
}
