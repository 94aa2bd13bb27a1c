//! The state that all calls on one HTTP/2 connection share, and the timers that close it.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, OnceLock};

use daemon::signals::Shutdown;
use frontend::origin::Origin;
use parking_lot::Mutex;
use tokio::time::sleep;

use crate::clients::Client;
use crate::error::Result;
use crate::state::Proxy;

/// A connection from a client or from a load balancer. It may carry one call, or the calls of many clients.
pub struct Connection {
    pub proxy: Arc<Proxy>,
    pub origin: Origin,
    /// Triggered when the connection has closed or is about to.
    pub closing: Shutdown,
    /// Whether the proxy has sent GOAWAY.
    pub is_draining: AtomicBool,
    /// Set when the connection has closed. The renewals of the messages that it carried share it.
    pub end: Arc<OnceLock<End>>,
    /// Number of calls so far.
    pub calls: AtomicU64,
    /// Each open telemetry stream holds a clone, which exempts the connection from the idle timeout.
    pub streams: Arc<()>,
    /// Each stream that its client might not reopen holds a clone, which exempts the connection from the age limit.
    pub pins: Arc<()>,
    /// Saves the lookup by id while the connection carries one client.
    last_client: Mutex<Option<Arc<Client>>>,
}

/// How a connection has ended.
pub enum End {
    Closed,
    /// It failed at this time of [`crate::clients::Clients::now_ms`], and may have lost the responses in transit.
    Failed(i64),
    /// The peer has stopped responding to pings, so it is not known which responses it got.
    TimedOut,
}

impl Connection {
    pub fn new(proxy: Arc<Proxy>, origin: Origin) -> Connection {
        Connection {
            proxy,
            origin,
            closing: Shutdown::new(),
            is_draining: false.into(),
            end: Arc::default(),
            calls: 0.into(),
            streams: Arc::new(()),
            pins: Arc::new(()),
            last_client: Mutex::default(),
        }
    }

    pub fn client(&self, user: &str, id: &str) -> Result<Arc<Client>> {
        let mut last = self.last_client.lock();
        match &*last {
            Some(client) if client.is(user, id) => Ok(client.clone()),
            _ => Ok(last.insert(self.proxy.clients.get_or_create(user, id)?).clone()),
        }
    }

    /// Resolves when the connection reaches its maximum age. Periodic reconnects spread clients over new proxies.
    pub async fn max_age_reached(&self) {
        let age = self.proxy.config.max_connection_age;
        if age.is_zero() {
            return std::future::pending().await;
        }
        sleep(age + age / 5000 * rand::random_range(0..1000_u32)).await;
        while Arc::strong_count(&self.pins) > 1 || self.proxy.renewals.has_slow_messages(self) {
            sleep(self.proxy.config.push_invisible).await;
        }
    }

    pub async fn idle_timeout_reached(&self) {
        loop {
            let calls = self.calls.load(Relaxed);
            sleep(self.proxy.config.idle_timeout).await;
            if self.calls.load(Relaxed) == calls && Arc::strong_count(&self.streams) == 1 {
                return;
            }
        }
    }
}
