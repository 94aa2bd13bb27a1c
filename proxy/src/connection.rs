//! The state that all calls on one HTTP/2 connection share, and the timers that close it.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use daemon::signals::Shutdown;
use frontend::origin::Origin;
use tokio::time::sleep;

use crate::budget::Budget;
use crate::state::Proxy;

/// A connection without calls for this long is closed. Clients send a heartbeat every 10 s.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);

pub struct Connection {
    pub proxy: Arc<Proxy>,
    pub origin: Origin,
    pub bytes: Arc<Budget>,
    /// Triggered when the connection has closed or is about to.
    pub closing: Shutdown,
    /// Exempts the connection from the age limit, because its client might not reopen a closed telemetry stream.
    pub is_pinned: AtomicBool,
    pub was_used: AtomicBool,
}

impl Connection {
    /// Resolves when the connection reaches its maximum age. Periodic reconnects spread clients over new proxies.
    pub async fn max_age_reached(&self) {
        let age = self.proxy.config.max_connection_age;
        if age.is_zero() {
            return std::future::pending().await;
        }
        sleep(age + age / 5000 * rand::random_range(0..1000_u32)).await;
        while self.is_pinned.load(Relaxed) || self.proxy.renewals.has_slow_messages(self) {
            sleep(self.proxy.config.push_invisible).await;
        }
    }

    pub async fn idle_timeout_reached(&self) {
        sleep(IDLE_TIMEOUT).await;
        while self.was_used.swap(false, Relaxed) {
            sleep(IDLE_TIMEOUT).await;
        }
    }
}
