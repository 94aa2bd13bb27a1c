//! Connection limits and statistics of a server. The doc comment of each configurable limit names its setting.

use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::log_limit::LogRateLimiter;
use crate::memory::Ledger;
use crate::networks::Networks;
use crate::parts::MAX_SPLIT_BYTES;
use crate::slots::Slots;
use crate::transfers::Transfers;

/// How long a server with access control waits for the first request of a connection.
pub const FIRST_REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Limits for a server's connections.
#[derive(Debug, Clone)]
pub struct Limits {
    /// Maximum number of client connections. Other servers of the cluster have an additional reserve. `maxConnections`.
    pub max_connections: usize,
    /// File descriptors reserved for the store and other uses when the system limit is low. `openFilesReserve`.
    pub open_files_reserve: usize,
    /// A connection that is idle for this long is closed. `serverChannelMaxIdleTimeSeconds`.
    pub idle_timeout: Duration,
    /// A frame must be complete this long after its first byte. `frameTimeoutMillis`.
    pub frame_timeout: Duration,
    /// A connection is closed if the peer reads no response bytes for this long. `writeTimeoutMillis`.
    pub write_timeout: Duration,
    /// The networks that may send a PROXY header. `proxyProtocolFrom`.
    pub proxy_protocol_from: Networks,
    /// Size of the read buffer that a connection holds while it has frames to read.
    pub read_buffer: usize,
    /// Maximum bytes of incomplete frames and unsent responses, across all connections. `maxBufferedBytes`.
    pub max_buffered_bytes: usize,
    /// Maximum bytes of the responses that are being sent in parts. A single one may exceed it.
    pub max_split_bytes: usize,
    /// Bytes of unsent responses at which a connection pauses reading. `maxUnansweredBytes`.
    pub max_unanswered_bytes: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Limits {
            max_connections: 20_000,
            open_files_reserve: 256,
            idle_timeout: Duration::from_secs(120),
            frame_timeout: Duration::from_secs(60),
            write_timeout: Duration::from_secs(60),
            proxy_protocol_from: Networks::private(),
            read_buffer: 64 * 1024,
            max_buffered_bytes: 256 * 1024 * 1024,
            max_split_bytes: MAX_SPLIT_BYTES,
            max_unanswered_bytes: 1024 * 1024,
        }
    }
}

/// Gauges and monotonic counters for a server's connections.
#[derive(Debug, Default)]
pub struct Stats {
    /// Open connections.
    pub connections: AtomicUsize,
    /// Bytes of incomplete frames and unsent responses.
    pub buffered_bytes: Arc<AtomicUsize>,
    /// Connections accepted.
    pub accepted: AtomicU64,
    /// Connections closed before they were served, because there were too many.
    pub refused: AtomicU64,
    /// Connections closed because of a malformed frame.
    pub malformed: AtomicU64,
    /// Connections closed because of a timeout or an exhausted memory budget, or to make room for another caller.
    pub evicted: AtomicU64,
    /// Bytes read.
    pub bytes_in: AtomicU64,
    /// Bytes written.
    pub bytes_out: AtomicU64,
    /// Whether a listener has been started, so that messages that apply to all listeners are logged only once.
    pub(crate) listener_started: AtomicBool,
    /// Bytes of responses that are being sent in parts.
    pub(crate) split_bytes: AtomicUsize,
    /// The evictable reservations, by [`crate::memory::Pool`].
    pub(crate) ledgers: [Mutex<Ledger>; 2],
    /// The half of `maxBufferedBytes` that large frames and responses wait for.
    transfers: OnceLock<Arc<Transfers>>,
    /// The quarter of `maxBufferedBytes` for large responses that arrive from other servers.
    upstream_transfers: OnceLock<Arc<Transfers>>,
    /// The admission state: pending connections and the number of admitted ones.
    pub(crate) slots: Mutex<Slots>,
    /// When a connection was last refused, and the rate limiter for logging that.
    pub(crate) last_refused: Mutex<(Option<Instant>, LogRateLimiter)>,
}

impl Stats {
    pub(crate) fn transfers(&self, limits: &Limits) -> &Arc<Transfers> {
        self.transfers
            .get_or_init(|| Transfers::new(limits.max_buffered_bytes / 2, self.buffered_bytes.clone()))
    }

    pub(crate) fn upstream_transfers(&self, limits: &Limits) -> &Arc<Transfers> {
        self.upstream_transfers
            .get_or_init(|| Transfers::new(limits.max_buffered_bytes / 4, self.buffered_bytes.clone()))
    }

    /// Returns when a connection was last closed because there were too many.
    pub fn last_refused(&self) -> Option<Instant> {
        self.last_refused.lock().0
    }
}
