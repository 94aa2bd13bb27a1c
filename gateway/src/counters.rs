//! Per-protocol counters, and the rate-limited log of rejected clients.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::atomic::AtomicU64;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tracing::warn;

/// Minimum interval between log lines with the same reason, because rejected clients reconnect immediately.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// The counters of one protocol.
#[derive(Default)]
pub struct Counters {
    pub connections: AtomicU64,
    pub rejected_connections: AtomicU64,
    pub subscriptions: AtomicU64,
    pub messages_in: AtomicU64,
    pub messages_out: AtomicU64,
    pub send_failures: AtomicU64,
    /// By reason: the count, and the earliest time of the next log line.
    pub rejections: Mutex<BTreeMap<&'static str, (u64, Instant)>>,
}

impl Counters {
    /// Counts a rejection and logs it, rate-limited per reason.
    pub fn record_rejection(&self, reason: &'static str, details: impl Display) {
        let (mut rejections, now) = (self.rejections.lock(), Instant::now());
        let (count, next_log_at) = rejections.entry(reason).or_insert((0, now));
        *count += 1;
        if now >= *next_log_at {
            *next_log_at = now + LOG_INTERVAL;
            drop(rejections);
            warn!(reason, "refused {:.1000}", details.to_string().replace(char::is_control, "?"));
        }
    }
}
