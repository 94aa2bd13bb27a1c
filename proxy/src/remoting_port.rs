//! The remoting port: one address for Java clients of the remoting protocol.
//!
//! Routes name the proxy as every broker, and each request names its broker group. Each client connection has its own
//! connection to each master, and requests pass with their fields and signatures unchanged. So the brokers keep doing
//! authorization, quotas, membership, locks and transaction checks, and proxies share nothing. See "The remoting port"
//! in docs/internals/proxy.md.
//!
//! - `session`: one client connection; `classify`: where a request goes; `routes`: route queries
//! - `masters`: the current masters; `upstream`: a client's way to one broker group
//! - `connection`: one connection to a master; `held`: the requests that wait for it
//! - `heartbeats`: what a new master must learn about the client; `gather`: one response from several masters
//! - `responder`: writes frames to the client; `failure`: the errors that the proxy reports itself

mod classify;
mod connection;
mod failure;
mod gather;
mod heartbeats;
mod held;
mod masters;
mod responder;
mod routes;
mod session;
mod upstream;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use daemon::metrics::Metrics;
use daemon::tls::Acceptor;
use parking_lot::Mutex;
use remoting::link::LinkBuffers;
use remoting::{Limits, LogRateLimiter, Peer, Service, Stats};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tracing::warn;

use crate::budget::Budget;
use crate::state::Proxy;
use failure::{Failure, Kind};
use masters::Master;
pub use routes::AdvertisedAddress;
use session::RelaySession;

/// Maximum number of route queries of all clients that wait for a name server.
const MAX_ROUTE_QUERIES: usize = 4_096;

/// State shared by all connections of the port.
pub struct RemotingPort {
    proxy: Arc<Proxy>,
    limits: Limits,
    stats: Arc<Stats>,
    buffers: LinkBuffers,
    masters: watch::Sender<Arc<[Master]>>,
    route_queries: Arc<Budget>,
    requests: AtomicU64,
    /// By [`Kind`].
    failures: [AtomicU64; Kind::ALL.len()],
    warnings: Mutex<[LogRateLimiter; Kind::ALL.len()]>,
}

struct Sessions(Arc<RemotingPort>);

impl RemotingPort {
    pub fn new(proxy: Arc<Proxy>) -> Arc<RemotingPort> {
        let limits = Limits {
            max_connections: proxy.config.max_connections,
            max_buffered_bytes: proxy.config.max_buffered_bytes,
            proxy_protocol_from: proxy.config.proxy_protocol_from.clone(),
            ..Limits::default()
        };
        let stats = Arc::<Stats>::default();

        Arc::new(RemotingPort {
            proxy,
            buffers: LinkBuffers::new(limits.clone(), stats.clone()),
            limits,
            stats,
            masters: watch::Sender::default(),
            route_queries: Budget::new("route queries in progress", MAX_ROUTE_QUERIES),
            requests: AtomicU64::new(0),
            failures: Default::default(),
            warnings: Mutex::default(),
        })
    }

    /// Serves until the proxy stops and its pending requests have ended.
    pub async fn serve(self: Arc<Self>, listener: TcpListener, acceptor: Acceptor) {
        let sessions = Arc::new(Sessions(self.clone()));
        let stopping = self.proxy.stopping.receiver();
        let serve = remoting::serve_tls(
            listener,
            acceptor,
            sessions,
            self.limits.clone(),
            self.stats.clone(),
            stopping,
        );

        tokio::select! {
            () = serve => {}
            () = masters::publish(&self.proxy.cluster, &self.masters) => {}
        }
    }

    /// Registers the port's metrics, which `docs/reference/metrics.md` lists.
    pub fn register(self: &Arc<Self>, metrics: &Metrics) {
        let port = self.clone();
        metrics.gauge(
            "gantry_proxy_remoting_connections",
            "Open connections of remoting clients.",
            move || port.stats.connections.load(Relaxed) as f64,
        );

        let port = self.clone();
        let help = "Connections of remoting clients over maxConnections.";
        metrics.counter("gantry_proxy_remoting_connections_refused", help, move || {
            port.stats.refused.load(Relaxed) as f64
        });

        let port = self.clone();
        let help = "Requests and responses of remoting clients in memory.";
        metrics.gauge("gantry_proxy_remoting_buffered_bytes", help, move || {
            port.stats.buffered_bytes.load(Relaxed) as f64
        });

        let port = self.clone();
        metrics.counter("gantry_proxy_remoting_requests", "Requests of remoting clients.", move || {
            port.requests.load(Relaxed) as f64
        });

        let port = self.clone();
        let help = "Requests of remoting clients that the proxy has failed itself.";
        metrics.counters("gantry_proxy_remoting_failures", help, move |emit| {
            for (kind, label) in Kind::ALL {
                emit(&[("reason", label)], port.failures[kind as usize].load(Relaxed) as f64);
            }
        });
    }

    /// Counts a failure, and logs it if an administrator must act. Clients hide most remarks in their own logs.
    #[cold]
    fn record(&self, peer: &Peer, failure: &Failure) {
        let kind = failure.kind();
        self.failures[kind as usize].fetch_add(1, Relaxed);

        if matches!(kind, Kind::UnsupportedClient | Kind::Rejected)
            && let Some(times) = self.warnings.lock()[kind as usize].record(1, Instant::now())
        {
            warn!(client = %peer.addr, times, "remoting request rejected: {failure}");
        }
    }
}

impl Service for Sessions {
    type Session = RelaySession;

    fn accept(&self, peer: &Peer) -> RelaySession {
        RelaySession::new(self.0.clone(), peer.clone())
    }
}
