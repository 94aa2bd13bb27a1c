//! The bounds of a server's connections, and what they are at now. Every bound has a name in the configuration.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::networks::Networks;
use crate::rarely::Rarely;
use crate::server::Shared;
use crate::slots::Slots;

/// Bounds of a server's connections.
#[derive(Debug, Clone)]
pub struct Limits {
    /// Connections of clients open at once; members have a reserve beyond it. `maxConnections`.
    pub max_connections: usize,
    /// Files that clients leave free for the store and others, where the system allows few. `openFilesReserve`.
    pub open_files_reserve: usize,
    /// A connection on which nothing happens for so long is closed. `serverChannelMaxIdleTimeSeconds`.
    pub idle_timeout: Duration,
    /// A frame that has begun must be complete after so long. `frameTimeoutMillis`.
    pub frame_timeout: Duration,
    /// A peer that takes nothing of an answer for so long is closed. `writeTimeoutMillis`.
    pub write_timeout: Duration,
    /// Who may say by a PROXY header for whom a connection is. `proxyProtocolFrom`.
    pub proxy_protocol_from: Networks,
    /// Bytes read at once, and kept by a connection that has frames to read.
    pub read_buffer: usize,
    /// Bytes of frames that are not complete and of answers that are not taken, over all connections.
    /// `maxBufferedBytes`.
    pub max_buffered_bytes: usize,
    /// Bytes of answers of one connection before it stops reading on. `maxUnansweredBytes`.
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
            max_unanswered_bytes: 1024 * 1024,
        }
    }
}

/// What a server's connections are at now; counters only grow.
#[derive(Debug, Default)]
pub struct Stats {
    /// Open connections.
    pub connections: AtomicUsize,
    /// Bytes of frames that are not complete and of answers that are not taken.
    pub buffered_bytes: AtomicUsize,
    /// Connections accepted.
    pub accepted: AtomicU64,
    /// Connections closed before they were served, because there were too many.
    pub refused: AtomicU64,
    /// Connections closed because of bytes that are no frame.
    pub malformed: AtomicU64,
    /// Connections closed because of a timeout or of a budget.
    pub expelled: AtomicU64,
    /// Bytes read.
    pub bytes_in: AtomicU64,
    /// Bytes written.
    pub bytes_out: AtomicU64,
    /// Whether a listener was served; what holds for all of them is said once.
    pub(crate) served: AtomicBool,
    /// Bytes of responses that are being sent in parts.
    pub(crate) split_bytes: AtomicUsize,
    pub(crate) slots: Mutex<Slots>,
    /// When a connection was last refused, and when that was last logged.
    pub(crate) last_refused: Mutex<(Option<Instant>, Rarely)>,
}

impl Stats {
    /// Returns when a connection was last closed because there were too many.
    pub fn last_refused(&self) -> Option<Instant> {
        self.last_refused.lock().0
    }
}

/// A part of the budget of bytes, given back when dropped.
pub(crate) struct Reserved {
    stats: Arc<Stats>,
    bytes: usize,
}

impl Reserved {
    /// Takes `bytes` from the budget; `None` when it is used up.
    pub fn take(shared: &Shared, bytes: usize) -> Option<Reserved> {
        let reserved = Reserved { stats: shared.stats.clone(), bytes };
        let before = shared.stats.buffered_bytes.fetch_add(bytes, Ordering::Relaxed);
        (before + bytes <= shared.limits.max_buffered_bytes).then_some(reserved)
    }
}

impl Drop for Reserved {
    fn drop(&mut self) {
        self.stats.buffered_bytes.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}
