//! Accepting connections, up to a limit, until told to stop.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tls::{Acceptor, Kind, Reason};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{Id, JoinSet};
use tokio::time::MissedTickBehavior;
use tracing::{debug, warn};

use crate::Shutdown;
use crate::connection::{self, Peer, Session};
use crate::input::BufferPool;
use crate::limits::{Limits, Stats};
use crate::mailbox::Mailbox;
use crate::open_files::{LOOK, OpenFiles};
use crate::opening;
use crate::rarely::Rarely;

/// How long a listener rests when the system gives it no socket.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// A server: makes a session for every connection.
pub trait Service: Send + Sync + 'static {
    /// What handles one connection.
    type Session: Session + 'static;

    /// A connection was admitted and has begun to speak.
    fn accept(&self, peer: &Peer) -> Self::Session;
}

/// What all connections of a server share.
pub(crate) struct Shared {
    pub limits: Limits,
    pub stats: Arc<Stats>,
    pub pool: BufferPool,
    /// Who claimed to speak for others and may not.
    pub claims: Mutex<Rarely>,
    pub acceptor: Acceptor,
    /// Whom it refused, by reason.
    pub refusals: Mutex<[Rarely; Reason::ALL.len()]>,
}

static NEXT_CONNECTION: AtomicU64 = AtomicU64::new(1);

/// As [`serve_tls`], in plain text only.
pub async fn serve(
    listener: TcpListener,
    service: Arc<impl Service>,
    limits: Limits,
    stats: Arc<Stats>,
    shutdown: Shutdown,
) {
    serve_tls(listener, Acceptor::default(), service, limits, stats, shutdown).await;
}

/// Serves connections of a listener until `shutdown` becomes true, then waits for open answers.
pub async fn serve_tls(
    listener: TcpListener,
    acceptor: Acceptor,
    service: Arc<impl Service>,
    limits: Limits,
    stats: Arc<Stats>,
    mut shutdown: Shutdown,
) {
    let files = OpenFiles::look(&limits, &stats);
    if !stats.served.swap(true, Ordering::Relaxed) {
        files.tell(&limits);
    }
    let shared = Arc::new(Shared {
        limits,
        stats,
        pool: BufferPool::default(),
        claims: Mutex::default(),
        acceptor,
        refusals: Mutex::default(),
    });
    let mut door = Door {
        service,
        shared,
        shutdown: shutdown.clone(),
        connections: JoinSet::new(),
        guests: HashMap::new(),
        files,
        refused: Rarely::default(),
        failed: Rarely::default(),
    };
    let mut look = tokio::time::interval(LOOK);
    look.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let accepted = tokio::select! {
            _ = shutdown.wait_for(|stop| *stop) => break,
            Some(ended) = door.connections.join_next_with_id(), if !door.connections.is_empty() => {
                // A panic of a handler ended one connection; it was reported by the panic hook.
                let id = ended.map_or_else(|panic| panic.id(), |(id, ())| id);
                door.guests.remove(&id);
                continue;
            }
            _ = look.tick() => {
                door.look();
                door.enforce_tls();
                continue;
            }
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok((socket, _)) => door.open(socket),
            Err(e) => {
                // The system has no socket to give: go on when some are free again.
                if let Some(times) = door.failed.note(1, Instant::now()) {
                    warn!(times, "accept: {e}; clients wait");
                }
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
    drop(listener);
    while door.connections.join_next().await.is_some() {}
}

/// Who comes in by a listener, and who is in.
struct Door<S> {
    service: Arc<S>,
    shared: Arc<Shared>,
    shutdown: Shutdown,
    connections: JoinSet<()>,
    /// Of each connection's task, to send it away.
    guests: HashMap<Id, Arc<Guest>>,
    files: OpenFiles,
    refused: Rarely,
    failed: Rarely,
}

struct Guest {
    mailbox: Arc<Mailbox>,
    /// Known once it is admitted.
    kind: OnceLock<Kind>,
}

impl<S: Service> Door<S> {
    fn open(&mut self, socket: TcpStream) {
        let (limits, stats) = (&self.shared.limits, &self.shared.stats);
        let open = stats.connections.load(Ordering::Relaxed);
        let fit = self.files.connections();
        if open >= limits.max_connections.min(fit) {
            drop(socket);
            stats.refused.fetch_add(1, Ordering::Relaxed);
            match self.refused.note(1, Instant::now()) {
                Some(clients) if open >= fit => self.files.warn(clients),
                Some(clients) => {
                    warn!(clients, "clients refused: maxConnections={} are open", limits.max_connections);
                }
                None => {}
            }
            return;
        }
        let ends = socket.set_nodelay(true).and_then(|()| Ok((socket.peer_addr()?, socket.local_addr()?)));
        let (addr, local) = match ends {
            Ok(ends) => ends,
            Err(e) => {
                debug!("a connection was gone before it was served: {e}");
                return;
            }
        };
        let id = NEXT_CONNECTION.fetch_add(1, Ordering::Relaxed);
        let guest = Arc::new(Guest { mailbox: Arc::default(), kind: OnceLock::new() });
        let mut peer = Peer::new(id, canonical(addr), canonical(local), guest.mailbox.clone());
        stats.connections.fetch_add(1, Ordering::Relaxed);
        stats.accepted.fetch_add(1, Ordering::Relaxed);
        let (service, shared, mut shutdown) =
            (self.service.clone(), self.shared.clone(), self.shutdown.clone());
        let admitted = guest.clone();
        let task = self.connections.spawn(async move {
            let _open = Open(shared.stats.clone());
            let socket = match Box::pin(opening::open(socket, &mut peer, &shared, &mut shutdown)).await {
                Ok(socket) => socket,
                Err(ended) => return ended.note(&peer, &shared.stats),
            };
            let _ = admitted.kind.set(socket.kind());
            connection::run(socket, &peer, service.accept(&peer), shared, shutdown).await;
        });
        self.guests.insert(task.id(), guest);
    }

    /// Closes what came in under a laxer mode.
    fn enforce_tls(&self) {
        for kind in [Kind::Plain, Kind::Client].into_iter().filter(|kind| !self.shared.acceptor.keeps(*kind))
        {
            self.guests
                .values()
                .filter(|guest| guest.kind.get() == Some(&kind))
                .for_each(|guest| guest.mailbox.close());
        }
    }

    /// Looks what else is open in this process, and makes room for it.
    fn look(&mut self) {
        self.files = OpenFiles::look(&self.shared.limits, &self.shared.stats);
        let open = self.shared.stats.connections.load(Ordering::Relaxed);
        let surplus = self.files.surplus(open);
        if surplus == 0 {
            return;
        }
        // Every listener of the server sends its part away.
        let part = (surplus * self.guests.len()).div_ceil(open.max(1));
        self.guests.values().take(part).for_each(|guest| guest.mailbox.close());
        self.shared.stats.expelled.fetch_add(part as u64, Ordering::Relaxed);
        if let Some(clients) = self.refused.note(part as u64, Instant::now()) {
            self.files.warn(clients);
        }
    }
}

/// An IPv4 peer of a dual-stack listener, as IPv4.
pub(crate) fn canonical(addr: SocketAddr) -> SocketAddr {
    SocketAddr::new(addr.ip().to_canonical(), addr.port())
}

struct Open(Arc<Stats>);

impl Drop for Open {
    fn drop(&mut self) {
        self.0.connections.fetch_sub(1, Ordering::Relaxed);
    }
}
