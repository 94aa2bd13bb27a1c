//! The registration task for one name server: registers in every round, reconnects when the connection is lost, and
//! unregisters at the end. It has a second connection while the name resolves to another address than the first one's.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use client::namesrv::{self, Registered};
use futures::future::join_all;
use parking_lot::Mutex;
use protocol::bodies::data_version::DataVersion;
use protocol::json::JsonBody;
use remoting::resolver::{self, Endpoint};
use remoting::{Client, ClientOptions};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use super::NameServerContext;
use super::addresses::{AddressesInUse, Slot};
use super::frames::Frames;
use super::kv_sync::{KvProgress, KvSync};
use super::logging::{LogEvent, StateLogger};
use super::registration::{Registration, Registrations, Scope, decide_topics, identity};
use crate::base::clock::blocking;
use crate::log::peers::external_options;
use crate::log::role::link::Addresses;

/// Delay before retrying an unreachable name server. Short, because a starting cluster waits for the registration.
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// Cap on the exponential backoff for a name server that is reachable but fails registrations. Each attempt sends all
/// topics.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(8);
/// Connect timeout. Short, because the name may soon resolve to another address.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Whether the broker should stay registered at a name server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Membership {
    /// The name server is in the configured list.
    Listed,
    /// It was removed from the list, but clients may still query it. Registrations continue while it is reachable.
    Lingering,
    /// The broker must unregister from it.
    Leaving,
}

/// A status report from a name server's task.
pub(super) struct Report {
    pub(super) name: String,
    /// Id of the reporting task.
    pub(super) number: u64,
    pub(super) event: Event,
}

pub(super) enum Event {
    /// A registration succeeded.
    Registered {
        /// Addresses of this broker's master, if the name server knows one.
        master: Option<Addresses>,
        /// Generation of the topic table that was registered.
        generation: u64,
    },
    /// The broker is not registered there.
    NotRegistered,
    /// The task ended: it unregistered, or a lingering name server became unreachable.
    Stopped,
}

/// State of the registration task for one name server.
pub(super) struct NameServer {
    pub(super) name: String,
    /// Task id, which distinguishes this task from earlier ones for the same name server.
    pub(super) number: u64,
    /// Whether it belongs to another cluster.
    pub(super) external: bool,
    pub(super) registrations: Arc<Registrations>,
    pub(super) kv: Arc<KvSync>,
    /// Signals that a registration is due. The value increases with each `registerNameServerPeriod`.
    pub(super) rounds: watch::Receiver<u64>,
    pub(super) membership: watch::Receiver<Membership>,
    pub(super) reports: mpsc::Sender<Report>,
    /// Shared by the tasks of all name servers.
    pub(super) in_use: watch::Sender<AddressesInUse>,
    /// How long the broker stays registered at an address to which the name no longer resolves.
    pub(super) linger: Duration,
}

/// What the two slots of a task share.
struct Shared {
    endpoint: Endpoint,
    options: ClientOptions,
    /// Held by the slot that opens the next connection.
    turn: tokio::sync::Mutex<()>,
    logger: Mutex<StateLogger>,
    /// The number of consecutive connections on which no registration succeeded.
    rejections: AtomicU32,
}

/// A connection to the name server and the registration state on it.
struct Connected {
    client: Client,
    peer: SocketAddr,
    /// The broker address last sent on this connection.
    sent_address: Option<String>,
    /// Whether any registration has succeeded on this connection.
    is_registered: bool,
    /// The last registration that completed.
    last: Option<Sent>,
}

/// The topics that a registration lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Extent {
    /// Those that changed since the last registration, if that is possible.
    Changes,
    All,
}

/// Summary of a completed registration.
struct Sent {
    scope: Scope,
    period: u64,
    generation: u64,
    version: DataVersion,
    supports_parts: bool,
    /// Whether only changes are sent. A name server that does not support parts may be configured to delete the topics
    /// that a registration omits, so it gets all topics every time, unless they need several frames anyway.
    is_incremental: bool,
}

impl NameServer {
    /// Keeps the broker registered until it must leave, then unregisters.
    pub(super) async fn serve(self) {
        let options = if self.external {
            external_options()
        } else {
            let on_request = Some(self.kv.notification_handler());
            ClientOptions { on_request, ..self.registrations.context.client_options() }
        };
        let shared = Shared {
            endpoint: resolver::watch(&self.name),
            options,
            turn: tokio::sync::Mutex::default(),
            logger: Mutex::default(),
            rejections: AtomicU32::new(0),
        };

        let slots = [false, true].map(|is_second| Slot { task: self.number, is_second });
        let mut first = None;
        let mut second = None;
        let mut membership = self.membership.clone();
        tokio::select! {
            // Unregistering takes priority over another registration.
            biased;
            _ = membership.wait_for(|membership| *membership == Membership::Leaving) => {}
            () = self.keep_registered(&shared, slots[0], &mut first) => {}
            () = self.keep_registered(&shared, slots[1], &mut second) => {}
        }

        join_all(first.iter().chain(&second).map(|connected| self.unregister(connected))).await;
        self.in_use.send_modify(|in_use| slots.into_iter().for_each(|slot| in_use.release(slot)));
        self.report(Event::Stopped).await;
    }

    /// Uses one slot whenever it is needed. Returns when a name server that is not listed has no registration left.
    async fn keep_registered(&self, shared: &Shared, slot: Slot, connection: &mut Option<Connected>) {
        loop {
            let mut turn = Some(shared.turn.lock().await);
            let ended = match self.connect(shared, slot).await {
                Ok(connected) => {
                    turn = None;
                    self.register_loop(shared, slot, connection.insert(connected)).await
                }
                Err(error) => Err(error),
            };

            let was_rejected = connection.take().is_some_and(|connected| !connected.is_registered);
            let rejections = if was_rejected { shared.rejections.load(Relaxed).saturating_add(1) } else { 0 };
            shared.rejections.store(rejections, Relaxed);
            self.in_use.send_modify(|in_use| in_use.set_registered(slot, false));

            if let Err(error) = ended {
                shared.endpoint.refresh();
                if !self.in_use.borrow().is_sibling_registered(slot) {
                    if *self.membership.borrow() != Membership::Listed {
                        return;
                    }
                    self.log_failure(shared, &error);
                    self.report(Event::NotRegistered).await;
                }
                // The turn or the address is still held, so the other slot does not retry any sooner.
                sleep(retry_after(rejections)).await;
            }

            self.in_use.send_modify(|in_use| in_use.release(slot));
            drop(turn);
        }
    }

    /// Waits until the name has addresses that need a connection, and connects to the first that is reachable.
    async fn connect(&self, shared: &Shared, slot: Slot) -> Result<Connected, String> {
        let mut changes = self.in_use.subscribe();
        let wanted = loop {
            let answer = shared.endpoint.resolve().await.map_err(|e| e.to_string())?;
            let mut wanted = answer.clone();
            changes.mark_unchanged();
            wanted.retain(|peer| changes.borrow().should_connect(slot, *peer, &answer));
            if !wanted.is_empty() {
                break wanted;
            }

            tokio::select! {
                () = shared.endpoint.looked_up() => {}
                _ = changes.changed() => {}
            }
        };

        let mut error = String::new();
        for peer in wanted {
            match connect_to(&shared.options, peer).await {
                Ok(client) => {
                    self.in_use.send_modify(|in_use| in_use.on_connected(slot, peer, Instant::now()));
                    return Ok(Connected {
                        client,
                        peer,
                        sent_address: None,
                        is_registered: false,
                        last: None,
                    });
                }
                Err(e) => error = e,
            }
        }
        Err(error)
    }

    /// Registers in every round, until an error occurs or the broker has left the address.
    async fn register_loop(
        &self,
        shared: &Shared,
        slot: Slot,
        connected: &mut Connected,
    ) -> Result<(), String> {
        let mut rounds = self.rounds.clone();
        let peer = connected.peer;
        let kv_at_start = if self.external { KvProgress::Excluded } else { KvProgress::New };
        let mut kv = kv_at_start;

        loop {
            let period = *rounds.borrow_and_update();
            // This comes first, so that a new name server never has a topic without its order configuration.
            self.kv.sync_if_due(&connected.client, &mut kv, period).await?;

            let registration = if self.external {
                self.registrations.external(&self.name)
            } else {
                Some(self.registrations.internal())
            };
            let Some(registration) = registration else {
                rounds.changed().await.map_err(|e| e.to_string())?;
                continue;
            };

            let context = &self.registrations.context;
            // A name server drops a broker when its connection closes, so keep the old connection until the new one has
            // registered.
            let outdated = if connected.client.is_outdated() {
                kv = kv_at_start;
                Some(std::mem::replace(&mut connected.client, connect_to(&shared.options, peer).await?))
            } else {
                None
            };

            let (registered, generation) =
                connected.update_registration(context, &registration, period, self.external).await?;
            drop(outdated);

            let is_first = !std::mem::replace(&mut connected.is_registered, true);
            if is_first {
                self.in_use.send_modify(|in_use| in_use.set_registered(slot, true));
                self.log_registration(shared, peer);
            }
            self.report(Event::Registered { master: master(context, registered), generation }).await;

            tokio::select! {
                Ok(()) = rounds.changed() => {}
                () = connected.client.outdated() => {}
                error = self.kv.follow(&connected.client, &mut kv, period) => return Err(error),
                () = connected.client.lost() => return Err(format!("the connection to {peer} is lost")),
                () = self.until_moved(&shared.endpoint, slot) => {
                    info!(name_server = self.name, %peer, "leaving an address to which the name no longer resolves");
                    self.unregister(connected).await;
                    return Ok(());
                }
            }
        }
    }

    /// Completes when the broker should leave the slot's address. Cancel safe.
    async fn until_moved(&self, endpoint: &Endpoint, slot: Slot) {
        loop {
            let now = Instant::now();
            self.in_use.send_modify(|in_use| in_use.on_answer(slot, &endpoint.known(), now));
            if self.in_use.borrow().should_leave(slot, self.linger, now) {
                return;
            }
            endpoint.looked_up().await;
        }
    }

    fn log_registration(&self, shared: &Shared, peer: SocketAddr) {
        match shared.logger.lock().on_registered() {
            Some(LogEvent::Registered) => info!(name_server = self.name, %peer, "registered"),
            Some(_) => info!(name_server = self.name, %peer, "registered again"),
            None => info!(name_server = self.name, %peer, "registered at a new address"),
        }
    }

    fn log_failure(&self, shared: &Shared, error: &str) {
        let name_server = &self.name;
        match shared.logger.lock().on_failed(Instant::now()) {
            Some(LogEvent::StillFailing) => warn!(name_server, "still not registered, retrying: {error}"),
            Some(_) => info!(name_server, "not registered, retrying: {error}"),
            None => {}
        }
    }

    async fn unregister(&self, connected: &Connected) {
        let Some(address) = &connected.sent_address else { return };
        let identity = identity(&self.registrations.context, address);
        // If this fails, the name server drops the registration when the connection closes.
        match namesrv::unregister_broker(&connected.client, &identity).await {
            Ok(()) => info!(name_server = self.name, "unregistered"),
            Err(e) => info!(name_server = self.name, "not unregistered: {e}"),
        }
    }

    async fn report(&self, event: Event) {
        // The receiver is dropped at shutdown.
        let _ = self.reports.send(Report { name: self.name.clone(), number: self.number, event }).await;
    }
}

impl Connected {
    /// Registers the broker and unregisters its previous address, if that changed. Returns the name server's response
    /// and the topic generation that it now has.
    async fn update_registration(
        &mut self,
        context: &NameServerContext,
        registration: &Registration,
        period: u64,
        external: bool,
    ) -> Result<(Registered, u64), String> {
        let address = &registration.scope.address;
        // Record the address first: a cancelled request may still take effect.
        let before = self.sent_address.replace(address.clone());
        let registered = self.register(context, registration, period).await?;

        if let Some(before) = before.filter(|before| before != address) {
            // Unregister the old address last, so that the broker never drops out of the routes.
            let left = namesrv::unregister_broker(&self.client, &identity(context, &before)).await;
            left.map_err(|e| e.to_string())?;
            if external {
                // A name server of RocketMQ 4 unregisters by id, so it has dropped the new address.
                self.last = None;
                return self.register(context, registration, period).await;
            }
        }
        Ok(registered)
    }

    /// Sends the changed topics. Once per period, it sends all to a name server that may lack some.
    async fn register(
        &mut self,
        context: &NameServerContext,
        registration: &Registration,
        period: u64,
    ) -> Result<(Registered, u64), String> {
        let is_periodic = self.last.as_ref().is_none_or(|last| last.period != period);
        let can_confirm = self.last.as_ref().is_some_and(|last| last.supports_parts);

        if can_confirm || !is_periodic {
            let (registered, generation) = self.send(context, registration, period, Extent::Changes).await?;
            if registered.is_complete || !is_periodic {
                return Ok((registered, generation));
            }
        }

        self.send(context, registration, period, Extent::All).await
    }

    async fn send(
        &mut self,
        context: &NameServerContext,
        registration: &Registration,
        period: u64,
        extent: Extent,
    ) -> Result<(Registered, u64), String> {
        let header = registration.header(&context.config);
        let scope = &registration.scope;
        let last = self.last.take();
        let supports_parts = last.as_ref().is_some_and(|last| last.supports_parts);
        let last = last.filter(|last| last.scope == *scope);
        let since = last.as_ref().filter(|last| last.is_incremental && extent == Extent::Changes);

        let frames = blocking(|| {
            let changes = since.and_then(|last| context.topics.changes_since(last.generation));
            let snapshot = decide_topics(changes.unwrap_or_else(|| context.topics.snapshot()), scope);
            let is_changed = last.as_ref().is_none_or(|last| last.version != snapshot.version);
            Frames::new(snapshot, supports_parts, is_changed)
        });

        let is_full = frames.snapshot.deleted.is_none();
        let mut registered = Registered::default();
        for frame in 0..frames.count() {
            let body = blocking(|| frames.body(frame).encode());
            registered =
                namesrv::register_encoded(&self.client, &header, &body).await.map_err(|e| e.to_string())?;
            if registered.was_registered == Some(false) && (frame > 0 || !is_full) {
                // Reconnecting registers all topics again.
                return Err("it has dropped the earlier registration".to_owned());
            }
        }

        let supports_parts = registered.was_registered.is_some();
        let generation = frames.snapshot.generation;
        self.last = Some(Sent {
            scope: scope.clone(),
            period,
            generation,
            version: frames.snapshot.version,
            supports_parts,
            is_incremental: supports_parts || !is_full || frames.count() > 1,
        });
        Ok((registered, generation))
    }
}

/// Returns the retry delay after this many consecutive connections on which no registration succeeded.
fn retry_after(failures: u32) -> Duration {
    MAX_RETRY_DELAY.min(RETRY_DELAY.saturating_mul(1 << failures.saturating_sub(1).min(10)))
}

async fn connect_to(options: &ClientOptions, peer: SocketAddr) -> Result<Client, String> {
    let options = ClientOptions { connect_timeout: CONNECT_TIMEOUT, ..options.clone() };
    Client::connect(&peer.to_string(), options).await.map_err(|e| e.to_string())
}

/// Extracts the master's addresses from a registration response, if this broker is a slave.
fn master(context: &NameServerContext, registered: Registered) -> Option<Addresses> {
    let address =
        registered.master_addr.filter(|address| !context.role.is_master() && !address.is_empty())?;
    Some(Addresses { address, ha_address: registered.ha_server_addr.filter(|ha| !ha.is_empty()) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_delay_grows_only_while_registrations_are_rejected() {
        let seconds = |failures| retry_after(failures).as_secs_f64();
        assert_eq!([0, 1, 2, 3, 4, 5, 6, u32::MAX].map(seconds), [0.5, 0.5, 1.0, 2.0, 4.0, 8.0, 8.0, 8.0]);
    }
}
