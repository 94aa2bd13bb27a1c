//! Master side of replication. One task per slave streams the log from the slave's reported offset and reads its
//! reports. A slave that stops reading does not block the others.

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use remoting::LogRateLimiter;
use remoting::port_limit::{Permit, PortLimit};
use store::Store;
use tls::{Acceptor, Kind};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::futures::Notified;
use tokio::sync::{Notify, Semaphore, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tracing::{debug, error, info, warn};

use crate::clock::now;
use crate::confirmer::Confirmer;
use crate::connection::{DisconnectReason, SlaveConnection};
use crate::members::{Members, Sent};
use crate::throttle::Throttle;
use crate::wire::Hello;

/// Maximum number of connections that are not authorized yet, or have sent nothing. They do not count as slaves.
const MAX_PENDING: usize = 64;

/// Replication settings of a master. Names in parentheses are broker configuration keys.
#[derive(Debug, Clone)]
pub struct MasterConfig {
    /// Maximum log bytes per frame (`haTransferBatchSize`).
    pub max_transfer_bytes: usize,
    /// Maximum interval between frames to a slave (`haSendHeartbeatInterval`).
    pub heartbeat: Duration,
    /// A slave that reports nothing for this long is disconnected (`haHousekeepingInterval`).
    pub housekeeping: Duration,
    /// Maximum number of connected slaves (`maxHaConnections`).
    pub max_slaves: usize,
    /// A slave that was caught up within this time is in sync (`haMaxTimeSlaveNotCatchup`). Live setting.
    pub max_lag: Duration,
    /// Number of members, including the master, that must have a record to confirm it (`inSyncReplicas`). Live setting.
    pub required_acks: usize,
    /// Limit on disk reads for all slaves together (`haCatchUpBytesPerSecond`). Live setting.
    pub catch_up_bytes_per_second: Option<u64>,
    /// Controller mode: the sync state set confirms records instead of `required_acks` (`enableControllerMode`).
    pub elected: bool,
}

impl Default for MasterConfig {
    fn default() -> MasterConfig {
        MasterConfig {
            max_transfer_bytes: 256 * 1024,
            heartbeat: Duration::from_secs(5),
            housekeeping: Duration::from_secs(20),
            max_slaves: 16,
            max_lag: Duration::from_secs(15),
            required_acks: 1,
            catch_up_bytes_per_second: None,
            elected: false,
        }
    }
}

/// Status of a connected slave, for metrics and admin requests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SlaveStatus {
    /// Remote address of the connection.
    pub addr: SocketAddr,
    /// Offset that the slave has acknowledged.
    pub acked: u64,
    /// Offset up to which the log was sent.
    pub sent: u64,
    /// Bytes of the log that the slave has not acknowledged.
    pub lag_bytes: u64,
    /// Time since the slave was last caught up, or since it connected if it never was.
    pub lag_time: Duration,
    /// Whether the slave was caught up within [`MasterConfig::max_lag`].
    pub in_sync: bool,
    /// Whether the slave lags and its last frame was read from disk.
    pub catching_up: bool,
    /// Recent send rate.
    pub bytes_per_second: u64,
}

/// Replication server of a master.
pub struct Master {
    pub(crate) store: Arc<Store>,
    pub(crate) config: MasterConfig,
    members: Mutex<Members>,
    /// Never decreases by a race: written under the `members` lock, or only by the `confirmer` if there is one.
    replicated: watch::Sender<u64>,
    confirmer: Option<Confirmer>,
    max_lag: Mutex<Duration>,
    throttle: Mutex<Throttle>,
    pub(crate) catch_up: watch::Sender<Option<u64>>,
    /// Notified on every report and disconnect.
    progressed: Notify,
    next_id: AtomicU64,
    /// One permit for each of [`MasterConfig::max_slaves`].
    slots: Semaphore,
    limit_log: Mutex<LogRateLimiter>,
    tls_rejection_log: Mutex<LogRateLimiter>,
}

impl Master {
    /// Creates the server. It accepts slaves once [`Master::serve`] is called.
    pub fn new(store: Arc<Store>, config: MasterConfig) -> Arc<Master> {
        let replicated = watch::Sender::new(0);
        Arc::new(Master {
            confirmer: config.elected.then(|| Confirmer::new(store.clone(), replicated.clone())),
            store,
            members: Mutex::new(Members::new(config.required_acks, now())),
            replicated,
            max_lag: Mutex::new(config.max_lag),
            throttle: Mutex::new(Throttle::new(config.catch_up_bytes_per_second)),
            catch_up: watch::Sender::new(config.catch_up_bytes_per_second),
            progressed: Notify::new(),
            next_id: AtomicU64::new(0),
            slots: Semaphore::new(config.max_slaves),
            limit_log: Mutex::default(),
            tls_rejection_log: Mutex::default(),
            config,
        })
    }

    /// Calls [`Master::serve_with`] without TLS or authorization.
    pub async fn serve(self: Arc<Self>, listener: Arc<TcpListener>, stop: watch::Receiver<bool>) {
        self.serve_with(listener, Acceptor::default(), |_| Some(std::future::pending()), stop).await;
    }

    /// Serves slaves until `stop` becomes true, then disconnects them. May be called again afterwards. Needs a
    /// multi-threaded runtime, because disk reads block in place.
    ///
    /// `authorize` is called for slaves without a certificate. It returns `None` to reject the slave, or a future that
    /// resolves when the permission is revoked.
    pub async fn serve_with<Revoked: Future<Output = ()> + Send + 'static>(
        self: Arc<Self>,
        listener: Arc<TcpListener>,
        acceptor: Acceptor,
        authorize: impl Fn(IpAddr) -> Option<Revoked> + Clone + Send + 'static,
        mut stop: watch::Receiver<bool>,
    ) {
        let mut connections = JoinSet::new();
        let mut pending = PortLimit::new("replication", MAX_PENDING);
        loop {
            let accepted = tokio::select! {
                _ = stop.wait_for(|stop| *stop) => break,
                // Reap finished tasks. The panic hook has already reported any panic.
                Some(_) = connections.join_next(), if !connections.is_empty() => continue,
                accepted = listener.accept() => accepted,
            };
            while connections.try_join_next().is_some() {}

            match accepted {
                Ok((stream, addr)) if self.slots.available_permits() > 0 => {
                    let addr = remoting::canonical(addr);
                    let connection = self.clone().send_to(
                        stream,
                        pending.admit(addr.ip()).await,
                        acceptor.clone(),
                        authorize.clone(),
                        addr,
                        stop.clone(),
                    );
                    connections
                        .spawn(remoting::wake_chain::chained(remoting::containment::contain(connection)));
                }
                Ok((_, addr)) => self.log_limit_reached(addr),
                Err(e) => {
                    // Usually out of file descriptors. Back off until some are free.
                    warn!("accept a slave: {e}");
                    tokio::time::sleep(Duration::from_millis(100)).await;
                }
            }
        }

        while connections.join_next().await.is_some() {}
    }

    /// Discards all slave reports, because the log may have been replaced, and notifies the watchers of
    /// [`Master::replicated`]. Call only while no slaves are served.
    pub fn reset(&self) {
        if let Some(confirmer) = self.confirmer() {
            confirmer.end();
        }
        let mut members = self.members.lock();
        members.reset(now());
        self.replicated.send_replace(members.confirmed());
        drop(members);
        self.progressed.notify_waiters();
    }

    async fn send_to<Revoked: Future<Output = ()>>(
        self: Arc<Self>,
        stream: TcpStream,
        pending: Permit,
        acceptor: Acceptor,
        authorize: impl Fn(IpAddr) -> Option<Revoked>,
        addr: SocketAddr,
        mut stop: watch::Receiver<bool>,
    ) {
        if let Err(e) = stream.set_nodelay(true) {
            debug!(follower = %addr, "set TCP_NODELAY: {e}");
        }

        let admitted = tokio::select! {
            _ = stop.wait_for(|stop| *stop) => return,
            () = pending.evicted() => return,
            admitted = acceptor.accept(stream) => admitted,
        };
        let socket = match admitted {
            Ok(socket) => socket,
            Err(e) if e.kind() == ErrorKind::PermissionDenied => {
                if let Some(times) = self.tls_rejection_log.lock().record(1, now()) {
                    warn!(follower = %addr, times, "slave rejected: {e}");
                }
                return;
            }
            Err(e) => return debug!(peer = %addr, "connection ended: {e}"),
        };

        let is_plain = socket.kind() == Kind::Plain;
        let sending = async {
            if is_plain {
                let mut first = [0];
                let peeked = tokio::select! {
                    _ = stop.wait_for(|stop| *stop) => return,
                    () = pending.evicted() => return,
                    peeked = timeout(self.config.housekeeping, socket.tcp().peek(&mut first)) => peeked,
                };
                if !matches!(peeked, Ok(Ok(1))) {
                    return debug!(peer = %addr, "connection ended before its first byte");
                }
            }

            drop(pending);
            let Ok(_slot) = self.slots.try_acquire() else { return self.log_limit_reached(addr) };
            let (reader, writer) = tokio::io::split(socket);
            self.send(reader, writer, addr, stop).await;
        };
        if !is_plain {
            return sending.await;
        }

        let Some(revoked) = authorize(addr.ip()) else { return };
        tokio::select! {
            biased;
            () = acceptor.until_disallowed(Kind::Plain) => {
                warn!(follower = %addr, "closing slave connection: it does not use TLS, and tls.internal.mode is enforcing");
            }
            () = revoked => {
                warn!(follower = %addr, "closing slave connection: ACL is enforced, and it does not sign as the inner user");
            }
            () = sending => {}
        }
    }

    fn log_limit_reached(&self, addr: SocketAddr) {
        if let Some(times) = self.limit_log.lock().record(1, now()) {
            warn!(
                follower = %addr,
                times,
                "slave rejected: maxHaConnections={} reached; raise it, or check for unexpected connections",
                self.config.max_slaves
            );
        }
    }

    async fn send(
        &self,
        reader: impl AsyncRead + Unpin,
        writer: impl AsyncWrite + Unpin,
        addr: SocketAddr,
        stop: watch::Receiver<bool>,
    ) {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let _closing = DisconnectGuard { master: self, id };
        let mut sending = SlaveConnection::new(self, id, addr, reader, writer);
        let Err(reason) = sending.drive(stop).await;

        match reason {
            DisconnectReason::Unreadable(_) => error!(follower = %addr, "closing slave connection: {reason}"),
            // A peer that never reported, such as a port probe, is not a slave.
            DisconnectReason::Closed | DisconnectReason::Io(_) | DisconnectReason::TimedOut(_)
                if !sending.has_reported() =>
            {
                debug!(peer = %addr, "connection ended: {reason}");
            }
            DisconnectReason::Ahead { .. }
            | DisconnectReason::NotSent { .. }
            | DisconnectReason::Removed { .. }
            | DisconnectReason::RemovedWhileSending(_)
            | DisconnectReason::Malformed(_)
            | DisconnectReason::TimedOut(_) => {
                warn!(follower = %addr, "closing slave connection: {reason}")
            }
            DisconnectReason::Closed
            | DisconnectReason::Io(_)
            | DisconnectReason::Stopping
            | DisconnectReason::OtherEpoch
            | DisconnectReason::TimedOutWhileStalled(_) => {
                info!(follower = %addr, "slave disconnected: {reason}")
            }
        }
    }

    /// Subscribes to the offset up to which the required number of members have the log. It advances with slave reports
    /// and decreases only when the required number is raised. It may not advance if one member is enough.
    ///
    /// The protocol does not identify slaves, so two connections from one host may be the same slave after a reconnect.
    /// If more than one slave is required, the older connection counts only after it acknowledges data sent since the
    /// newer one was opened.
    pub fn replicated(&self) -> watch::Receiver<u64> {
        self.replicated.subscribe()
    }

    /// Returns the component that advances [`Master::replicated`] in controller mode.
    pub fn confirmer(&self) -> Option<&Confirmer> {
        self.confirmer.as_ref()
    }

    /// Sets how many members, including the master, must have a record to confirm it.
    pub fn set_required_acks(&self, members: usize) {
        self.change_members(|all, written| all.set_required(members, written, now()));
    }

    /// Sets the limit on disk reads for all slaves together. `None` is unlimited.
    pub fn set_catch_up_bytes_per_second(&self, rate: Option<u64>) {
        self.throttle.lock().set(rate);
        self.catch_up.send_replace(rate);
    }

    /// Sets how recently a slave must have been caught up to count as in sync.
    pub fn set_max_lag(&self, max_lag: Duration) {
        *self.max_lag.lock() = max_lag;
    }

    /// Returns the connected slaves that have reported, in connection order.
    pub fn slaves(&self) -> Vec<SlaveStatus> {
        let max_lag = *self.max_lag.lock();
        self.members.lock().statuses(self.store.written(), max_lag, now())
    }

    /// Returns the offset up to which `members` members, including the master, have the log. For callers that need a
    /// different number than [`Master::replicated`] uses.
    pub fn confirmed_by(&self, members: usize) -> u64 {
        self.members.lock().confirmed_by(members, self.store.written())
    }

    /// Returns since when too few slaves are connected to confirm records. `None` if there are enough, and in
    /// controller mode, where the master rejects sends in that case.
    pub fn missing_since(&self) -> Option<Instant> {
        if self.config.elected { None } else { self.members.lock().missing_since() }
    }

    /// Resolves on the next slave report or disconnect, even if [`Master::replicated`] does not change. To avoid a
    /// missed wakeup, enable the future before reading [`Master::confirmed_by`] or [`Master::slaves`].
    pub fn progressed(&self) -> Notified<'_> {
        self.progressed.notified()
    }

    /// Resolves when every connected in-sync slave has the whole log, or immediately if there is none. Used at
    /// shutdown, after appends have stopped.
    pub async fn drained(&self) {
        loop {
            let mut progressed = pin!(self.progressed.notified());
            progressed.as_mut().enable();
            let written = self.store.written();
            if self.slaves().iter().all(|slave| !slave.in_sync || slave.acked >= written) {
                return;
            }
            progressed.await;
        }
    }

    // ---- Used by the slave connections ----

    /// Charges bytes read from disk to the throttle; see [`Throttle::reserve`].
    pub(crate) fn reserve(&self, bytes: usize) -> Option<Instant> {
        self.throttle.lock().reserve(bytes, now())
    }

    pub(crate) fn on_connect(&self, id: u64, addr: SocketAddr, hello: Option<Hello>, start: u64) {
        if let Some((confirmer, hello)) = self.confirmer().zip(hello) {
            confirmer.with(|set, now| set.on_connect(id, hello, start, now));
            confirmer.slaves_changed.notify_one();
        }
        self.change_members(|all, written| all.on_connect(id, addr, start, written, now()));
    }

    pub(crate) fn on_report(&self, id: u64, acked: u64) {
        if let Some(confirmer) = self.confirmer() {
            confirmer.with(|set, now| set.on_report(id, acked, now));
        }
        self.change_members(|all, written| all.on_report(id, acked, written));
    }

    pub(crate) fn on_sent(&self, id: u64, sent: Sent, written: u64) {
        self.members.lock().on_sent(id, sent, written, now());
    }

    fn change_members(&self, change: impl FnOnce(&mut Members, u64)) {
        let mut members = self.members.lock();
        change(&mut members, self.store.written());
        if self.confirmer.is_none() {
            let confirmed = members.confirmed();
            self.replicated
                .send_if_modified(|replicated| std::mem::replace(replicated, confirmed) != confirmed);
        }
        drop(members);
        self.progressed.notify_waiters();
    }
}

/// Unregisters a slave on drop, which covers task cancellation.
struct DisconnectGuard<'a> {
    master: &'a Master,
    id: u64,
}

impl Drop for DisconnectGuard<'_> {
    fn drop(&mut self) {
        if let Some(confirmer) = self.master.confirmer() {
            confirmer.with(|set, _| set.on_close(self.id));
            confirmer.slaves_changed.notify_one();
        }
        self.master.members.lock().on_close(self.id, now());
        self.master.progressed.notify_waiters();
    }
}
