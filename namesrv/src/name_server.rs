//! State shared by all handlers of a name server: routes, KV configuration, settings and broker connections.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;

use daemon::access::Access;
use daemon::tls::Tls;
use parking_lot::{Mutex, RwLock};
use remoting::{Mailbox, Peer};
use tokio::sync::mpsc;
use tracing::{info, warn};

use crate::administrators::Administrators;
use crate::config::{Config, Live};
use crate::known_brokers::KnownBrokers;
use crate::kv_config::KvConfig;
use crate::routes::{ConnectionId, MinBrokerIdChange, RemovedBroker, Routes};
use crate::standby::RouteClients;
use crate::warm_up::Progress;

/// Maximum number of queued notifications about a changed minimum broker id. Members also poll for it, so a dropped
/// notification only delays them by a second.
pub const MAX_PENDING_CHANGES: usize = 1024;

/// The state of one name server.
pub struct NameServer {
    /// The route table.
    pub routes: RwLock<Routes>,
    /// The KV configuration.
    pub kv: KvConfig,
    /// The TLS policy of its connections.
    pub tls: Tls,
    /// Access control.
    pub access: Arc<Access>,
    pub(crate) administrators: Administrators,
    /// Used only with `requireBrokers`.
    pub(crate) route_clients: RouteClients,
    /// When the server started.
    pub started: Instant,
    settings: RwLock<Arc<Config>>,
    /// Connections on which brokers registered, so that an inactive broker's connection can be closed.
    connections: Mutex<HashMap<ConnectionId, Arc<Mailbox>>>,
    changes: mpsc::Sender<MinBrokerIdChange>,
}

impl NameServer {
    /// Creates a server with an empty route table. Also returns the receiver of its notifications for brokers.
    #[must_use]
    pub fn new(
        config: Config,
        kv: KvConfig,
        tls: Tls,
        access: Arc<Access>,
        started: Instant,
    ) -> (Self, mpsc::Receiver<MinBrokerIdChange>) {
        let (changes, receiver) = mpsc::channel(MAX_PENDING_CHANGES);
        let server = Self {
            routes: RwLock::default(),
            kv,
            tls,
            access,
            administrators: Administrators::default(),
            route_clients: RouteClients::default(),
            started,
            settings: RwLock::new(Arc::new(config)),
            connections: Mutex::default(),
            changes,
        };
        (server, receiver)
    }

    /// Returns the current settings.
    #[must_use]
    pub fn settings(&self) -> Arc<Config> {
        self.settings.read().clone()
    }

    /// Replaces the current settings.
    pub fn set_settings(&self, config: Config) {
        *self.settings.write() = Arc::new(config);
    }

    /// Returns the current live settings.
    #[must_use]
    pub fn live(&self) -> Live {
        self.settings.read().live
    }

    /// Compares the registered brokers with those that the other name servers list.
    pub(crate) fn warm_up_progress(&self, known: &KnownBrokers) -> Progress {
        let routes = self.routes.read();
        Progress {
            brokers: routes.live_brokers(),
            last_joined_at: routes.last_joined_at(),
            missing: known.missing_in(&routes.cluster_info()),
            awaits_peers: known.is_pending(),
        }
    }

    /// Returns whether any broker is registered.
    #[must_use]
    pub fn has_brokers(&self) -> bool {
        self.routes.read().live_brokers() > 0
    }

    /// Tracks a broker's connection. The broker is unregistered when it closes.
    pub fn track_connection(&self, peer: &Peer) {
        self.connections.lock().entry(ConnectionId(peer.id)).or_insert_with(|| peer.mailbox.clone());
    }

    /// Closes the connection of a broker, if it is open.
    pub fn close(&self, connection: ConnectionId) {
        // Its brokers are unregistered by `on_connection_closed`.
        if let Some(mailbox) = self.connections.lock().get(&connection) {
            mailbox.close();
        }
    }

    /// Queues a change for the task that notifies the brokers.
    pub fn announce(&self, change: Option<MinBrokerIdChange>) {
        let Some(change) = change else { return };
        info!(
            broker_name = change.broker_name,
            min_broker_id = change.min_broker_id,
            "lowest broker id changed"
        );
        if self.changes.try_send(change).is_err() {
            warn!("too many pending notifications of a lowest broker id, dropping one");
        }
    }

    /// Unregisters the brokers of a closed connection.
    pub fn on_connection_closed(&self, connection: ConnectionId) {
        self.administrators.set(&self.access, connection.0, None);
        self.route_clients.on_closed(connection);
        self.kv.unsubscribe(connection);
        if self.connections.lock().remove(&connection).is_none() {
            return;
        }

        let rules = self.live().rules;
        let removed = self.routes.write().connection_closed(connection, &rules);
        for RemovedBroker { address, changes, .. } in removed {
            info!(
                cluster = address.cluster,
                addr = address.addr,
                "broker unregistered: its connection is closed"
            );
            changes.into_iter().for_each(|change| self.announce(Some(change)));
        }
    }

    /// Unregisters brokers whose heartbeat has timed out, and closes their connections.
    pub fn scan(&self, now: Instant) {
        let rules = self.live().rules;
        let removed = self.routes.write().expire(&rules, now);
        for RemovedBroker { address, connection, changes } in removed {
            warn!(
                cluster = address.cluster,
                addr = address.addr,
                "broker unregistered: it has been silent for too long"
            );
            if let Some(mailbox) = self.connections.lock().remove(&connection) {
                mailbox.close();
            }
            changes.into_iter().for_each(|change| self.announce(Some(change)));
        }
    }
}
