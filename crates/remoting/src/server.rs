//! The accept loop of a server, with its connection limit and graceful shutdown.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use protocol::frame::FrameView;
use protocol::header::FLAG_MAY_PAUSE;
use tls::{Acceptor, Kind, Reason, Socket};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{Id, JoinSet};
use tracing::{debug, info, warn};

use crate::Shutdown;
use crate::buffer_pool::BufferPool;
use crate::connection::{self, Peer, Session};
use crate::containment::contain;
use crate::handshake;
use crate::holders::Caller;
use crate::limits::{FIRST_REQUEST_TIMEOUT, Limits, Stats};
use crate::log_limit::LogRateLimiter;
use crate::mailbox::Mailbox;
use crate::open_files::{CHECK_INTERVAL, OpenFiles};
use crate::slots::{Capacity, PeerClass};
use crate::ticks;
use crate::wake_chain::chained;

/// How long the listener pauses after a failed accept.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Number of consecutive frames in which a user is looked for. Looking in all frames would slow down unsigned sends.
const IDENTIFY_ATTEMPTS: u8 = 4;

/// A server, which creates a session for each connection.
pub trait Service: Send + Sync + 'static {
    /// The handler of one connection.
    type Session: Session + 'static;

    /// Creates the session for a connection that was admitted and has sent its first bytes.
    fn accept(&self, peer: &Peer) -> Self::Session;

    /// Returns whether a new connection must send a request within [`FIRST_REQUEST_TIMEOUT`]. A name server cannot
    /// require that: Java clients connect to all name servers and send requests to only one.
    fn requires_first_request(&self) -> bool {
        false
    }
}

/// State shared by all connections of a server.
pub(crate) struct Shared {
    pub limits: Limits,
    pub stats: Arc<Stats>,
    pub read_buffers: BufferPool,
    pub write_buffers: BufferPool,
    /// Rate limiter for logging PROXY headers from untrusted addresses.
    pub untrusted_proxy_log: Mutex<LogRateLimiter>,
    pub acceptor: Acceptor,
    /// Rate limiters for logging TLS rejections, by reason.
    pub tls_rejection_log: Mutex<[LogRateLimiter; Reason::ALL.len()]>,
    /// Rate limiter for logging frames that were too large to deliver.
    pub oversized_log: Mutex<LogRateLimiter>,
    eviction_log: Mutex<LogRateLimiter>,
    files: Mutex<OpenFiles>,
}

impl Shared {
    pub fn new(acceptor: Acceptor, limits: Limits, stats: Arc<Stats>) -> Arc<Shared> {
        Arc::new(Shared {
            read_buffers: BufferPool::for_reads(limits.read_buffer),
            write_buffers: BufferPool::for_writes(),
            files: Mutex::new(OpenFiles::sample(&limits, &stats)),
            limits,
            stats,
            untrusted_proxy_log: Mutex::default(),
            acceptor,
            tls_rejection_log: Mutex::default(),
            oversized_log: Mutex::default(),
            eviction_log: Mutex::default(),
        })
    }

    fn set_files(&self, files: OpenFiles) {
        *self.files.lock() = files;
        self.stats.slots.lock().capacity =
            Capacity { clients: self.limits.max_connections, files: files.connections() };
    }

    /// Counts and logs connections that were closed before they were served.
    fn on_refused(&self, connections: u64, lacks_files: bool) {
        self.stats.refused.fetch_add(connections, Ordering::Relaxed);
        self.report_limit(connections, lacks_files);
    }

    /// Counts and logs that a connection of `caller` was closed to admit another caller.
    fn on_evicted(&self, caller: &Caller, lacks_files: bool) {
        let now = Instant::now();
        self.stats.evicted.fetch_add(1, Ordering::Relaxed);
        self.stats.last_refused.lock().0 = Some(now);
        match self.eviction_log.lock().record(1, now) {
            Some(times) if lacks_files => {
                warn!(%caller, times, "clients evicted: the limit on open files is reached")
            }
            Some(times) => {
                warn!(%caller, times, "clients evicted: maxConnections={} are open", self.limits.max_connections)
            }
            None => {}
        }
    }

    fn report_limit(&self, connections: u64, lacks_files: bool) {
        let (mut last, now) = (self.stats.last_refused.lock(), Instant::now());
        last.0 = Some(now);
        match last.1.record(connections, now) {
            Some(clients) if lacks_files => self.files.lock().warn(clients),
            Some(clients) => {
                warn!(clients, "clients refused: maxConnections={} are open", self.limits.max_connections)
            }
            None => {}
        }
    }
}

static NEXT_CONNECTION: AtomicU64 = AtomicU64::new(1);

/// Serves connections without TLS; see [`serve_tls`].
pub async fn serve(
    listener: TcpListener,
    service: Arc<impl Service>,
    limits: Limits,
    stats: Arc<Stats>,
    shutdown: Shutdown,
) {
    serve_tls(listener, Acceptor::default(), service, limits, stats, shutdown).await;
}

/// Serves a listener's connections until `shutdown` becomes true, then waits for pending responses.
pub async fn serve_tls(
    listener: TcpListener,
    acceptor: Acceptor,
    service: Arc<impl Service>,
    limits: Limits,
    stats: Arc<Stats>,
    mut shutdown: Shutdown,
) {
    let shared = Shared::new(acceptor, limits, stats);
    let files = *shared.files.lock();
    if !shared.stats.listener_started.swap(true, Ordering::Relaxed) {
        files.log_if_too_low(&shared.limits);
    }
    shared.set_files(files);
    let mut state = AcceptLoop {
        service,
        shared,
        shutdown: shutdown.clone(),
        connections: JoinSet::new(),
        handles: HashMap::new(),
        accept_error_log: LogRateLimiter::default(),
        silent_log: LogRateLimiter::default(),
    };
    let mut check = std::pin::pin!(ticks::next(CHECK_INTERVAL));
    loop {
        let accepted = tokio::select! {
            _ = shutdown.wait_for(|stop| *stop) => break,
            Some(ended) = state.connections.join_next_with_id(), if !state.connections.is_empty() => {
                // A handler panic ends only its own connection, and the panic hook has already reported it.
                let id = ended.map_or_else(|panic| panic.id(), |(id, ())| id);
                state.handles.remove(&id);
                continue;
            }
            () = &mut check => {
                check.set(ticks::next(CHECK_INTERVAL));
                state.enforce_limits();
                state.enforce_tls();
                continue;
            }
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok((socket, _)) if state.has_room() => state.open(socket),
            Ok((socket, _)) => {
                if state.make_room() {
                    state.open(socket);
                }
                // An evicted connection holds its file descriptor until its task has run.
                tokio::task::yield_now().await;
            }
            Err(e) => {
                // The system is out of sockets. Retry when some may be free again.
                if let Some(times) = state.accept_error_log.record(1, Instant::now()) {
                    warn!(times, "accept a connection: {e}; retrying");
                }
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
    drop(listener);
    while state.connections.join_next().await.is_some() {}
}

/// The state of one accept loop and its open connections.
struct AcceptLoop<S> {
    service: Arc<S>,
    shared: Arc<Shared>,
    shutdown: Shutdown,
    connections: JoinSet<()>,
    /// The handle of each connection by task id, used to close it.
    handles: HashMap<Id, Arc<ConnectionHandle>>,
    accept_error_log: LogRateLimiter,
    silent_log: LogRateLimiter,
}

struct ConnectionHandle {
    mailbox: Arc<Mailbox>,
    /// Set once the connection has been admitted.
    kind: OnceLock<Kind>,
    /// Set once the connection has a slot.
    slot: OnceLock<PeerClass>,
}

impl<S: Service> AcceptLoop<S> {
    fn has_room(&self) -> bool {
        self.shared.stats.slots.lock().has_room()
    }

    /// Closes a pending connection to make room for a new one. Returns false if the new one must be refused instead.
    fn make_room(&self) -> bool {
        let mut slots = self.shared.stats.slots.lock();
        let (lacks_files, evicted) = (slots.lacks_files(), slots.evict());
        drop(slots);
        self.shared.on_refused(1, lacks_files);
        evicted
    }

    fn open(&mut self, socket: TcpStream) {
        let ends = socket.set_nodelay(true).and_then(|()| Ok((socket.peer_addr()?, socket.local_addr()?)));
        let (addr, local) = match ends {
            Ok(ends) => ends,
            Err(e) => {
                debug!("a connection was closed before it was served: {e}");
                return;
            }
        };
        // Clients of name servers keep connections on which they never send.
        tls::dead_peers::probe(&socket);
        let id = NEXT_CONNECTION.fetch_add(1, Ordering::Relaxed);
        let timeout = self.service.requires_first_request().then_some(FIRST_REQUEST_TIMEOUT);
        let caller = Caller::Address(addr.ip().to_canonical());
        let mut open = ConnectionGuard::new(id, caller, timeout, self.shared.clone());
        let handle = open.handle.clone();
        let mut peer = Peer::new(id, canonical(addr), canonical(local), handle.mailbox.clone());
        let (service, shared, mut shutdown) =
            (self.service.clone(), self.shared.clone(), self.shutdown.clone());
        let task = self.connections.spawn(chained(contain(async move {
            let socket = match Box::pin(handshake::open(socket, &mut peer, &shared, &mut shutdown)).await {
                Ok(socket) => socket,
                Err(ended) => return ended.record(&peer, &shared.stats),
            };
            let _ = open.handle.kind.set(socket.kind());
            open.set_caller(Caller::Address(peer.source(&shared.limits.proxy_protocol_from)));
            connection::run(socket, &peer, service.accept(&peer), open, shared, shutdown).await;
        })));
        self.handles.insert(task.id(), handle);
    }

    /// Closes connections that were admitted under a less strict TLS mode.
    fn enforce_tls(&self) {
        for kind in [Kind::Plain, Kind::Client].into_iter().filter(|kind| !self.shared.acceptor.keeps(*kind))
        {
            self.handles
                .values()
                .filter(|handle| handle.kind.get() == Some(&kind))
                .for_each(|handle| handle.mailbox.close());
        }
    }

    /// Recounts the process's open files, evicts overdue pending connections, and closes connections if files are
    /// running out.
    fn enforce_limits(&mut self) {
        let (shared, files) = (&self.shared, OpenFiles::sample(&self.shared.limits, &self.shared.stats));
        shared.set_files(files);
        let evicted = shared.stats.slots.lock().evict_overdue(Instant::now());
        if evicted > 0 {
            shared.on_refused(evicted, false);
        }
        let silent = shared.stats.slots.lock().evict_silent(Instant::now());
        shared.stats.evicted.fetch_add(silent, Ordering::Relaxed);
        if let Some(times) = self.silent_log.record(silent, Instant::now()) {
            info!(times, "connections closed: no request within {FIRST_REQUEST_TIMEOUT:?}");
        }
        let open = shared.stats.connections.load(Ordering::Relaxed);
        let surplus = files.surplus(open);
        if surplus == 0 {
            return;
        }
        // Each listener of the server closes its proportional share.
        let part = (surplus * self.handles.len()).div_ceil(open.max(1));
        let with_slot = |slot| self.handles.values().filter(move |handle| handle.slot.get().copied() == slot);
        let mut slots = shared.stats.slots.lock();
        let clients = (0..part).take_while(|_| slots.evict() || slots.evict_client()).count();
        drop(slots);
        // The store also takes precedence over proxies and forwarded connections, but never over members' own.
        let handles =
            [None, Some(PeerClass::Client), Some(PeerClass::Forwarded)].into_iter().flat_map(with_slot);
        let others = handles.filter(|handle| handle.mailbox.evict()).take(part - clients).count();
        let closed = (clients + others) as u64;
        if closed > 0 {
            shared.stats.evicted.fetch_add(closed, Ordering::Relaxed);
            shared.report_limit(closed, true);
        }
    }
}

/// Converts the IPv4-mapped address of a peer on a dual-stack listener to IPv4.
pub fn canonical(addr: SocketAddr) -> SocketAddr {
    SocketAddr::new(addr.ip().to_canonical(), addr.port())
}

/// Counts a connection, and holds its slot, until dropped.
pub(crate) struct ConnectionGuard {
    id: u64,
    caller: Caller,
    /// How many more frames go to [`ConnectionGuard::admit`]. Not decremented until the connection has a slot.
    frames_to_inspect: u8,
    handle: Arc<ConnectionHandle>,
    shared: Arc<Shared>,
}

impl ConnectionGuard {
    fn new(id: u64, caller: Caller, timeout: Option<Duration>, shared: Arc<Shared>) -> ConnectionGuard {
        let mailbox = Mailbox::new(shared.stats.clone(), &shared.limits, caller.clone());
        shared.stats.connections.fetch_add(1, Ordering::Relaxed);
        shared.stats.accepted.fetch_add(1, Ordering::Relaxed);
        shared.stats.slots.lock().add(id, caller.clone(), mailbox.clone(), Instant::now(), timeout);
        let handle = Arc::new(ConnectionHandle { mailbox, kind: OnceLock::new(), slot: OnceLock::new() });
        ConnectionGuard { id, caller, frames_to_inspect: IDENTIFY_ATTEMPTS, handle, shared }
    }

    /// Returns whether the next frame must go to [`ConnectionGuard::admit`].
    #[inline]
    pub fn inspects_frames(&self) -> bool {
        self.frames_to_inspect > 0
    }

    /// Looks for a user in the next frames, because access control can be enabled while a connection is open.
    pub fn identify_again(&mut self) {
        self.frames_to_inspect = IDENTIFY_ATTEMPTS;
    }

    /// Identifies the caller and takes a slot, unless that is done. Returns whether the frame should be served.
    #[cold]
    #[inline(never)]
    pub fn admit(&mut self, session: &impl Session, frame: &FrameView<'_>, stream: &Socket) -> bool {
        if frame.header.flag & FLAG_MAY_PAUSE != 0 && stream.is_client() && session.may_pause(frame) {
            stream.allow_pauses();
        }
        if matches!(self.caller, Caller::Address(_))
            && let Some(caller) = session.identify(frame)
        {
            self.set_caller(caller);
        }
        if self.handle.slot.get().is_none() {
            return !self.handle.mailbox.is_evicted() && self.take_slot(session.classify(frame));
        }
        self.frames_to_inspect -= 1;
        true
    }

    fn take_slot(&mut self, class: PeerClass) -> bool {
        if matches!(class, PeerClass::Member | PeerClass::Forwarded) {
            self.set_caller(Caller::Member);
        }
        let mut slots = self.shared.stats.slots.lock();
        let lacks_files = slots.lacks_files();
        let evicted = (class == PeerClass::Client).then(|| slots.evict_for(&self.caller)).flatten();
        let slot = slots.take(self.id, class);
        drop(slots);
        if let Some(caller) = evicted {
            self.shared.on_evicted(&caller, lacks_files);
        }
        match slot {
            Some(slot) => self.handle.slot.set(slot).is_ok(),
            None if class == PeerClass::Undecided => true,
            None => {
                self.shared.on_refused(1, lacks_files);
                false
            }
        }
    }

    fn set_caller(&mut self, caller: Caller) {
        if caller != self.caller {
            self.handle.mailbox.set_caller(&caller);
            self.shared.stats.slots.lock().set_caller(self.id, &caller);
            self.caller = caller;
        }
    }
}

impl Drop for ConnectionGuard {
    fn drop(&mut self) {
        self.handle.mailbox.discard();
        self.shared.stats.slots.lock().release(self.id, self.handle.slot.get().copied());
        self.shared.stats.connections.fetch_sub(1, Ordering::Relaxed);
    }
}
