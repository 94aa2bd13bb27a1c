//! The state that all calls on one HTTP/2 connection share, and the timers that close it.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, OnceLock};

use daemon::signals::Shutdown;
use frontend::origin::Origin;
use frontend::slots::Slot;
use frontend::throttle::Throttle;
use parking_lot::Mutex;
use remoting::Caller;
use remoting::transfers::Claimant;
use tokio::time::{Instant, sleep, sleep_until};

use crate::budget::{Budget, Permit};
use crate::clients::Client;
use crate::error::Result;
use crate::handshake::StallCheck;
use crate::state::Proxy;

/// The unread rejections that a connection may have even while the proxy has too many.
const MIN_UNREAD_REJECTIONS: usize = 16;

/// A connection from a client or from a load balancer. It may carry one call, or the calls of many clients.
pub struct Connection {
    pub proxy: Arc<Proxy>,
    pub origin: Origin,
    pub slot: Arc<Slot>,
    /// Triggered when the peer keeps calling without reading the rejections, or has stalled while others wait for memory.
    pub overflowed: Shutdown,
    pub claimant: Arc<Claimant>,
    pub has_stalled: StallCheck,
    rejections: Arc<Budget>,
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
    /// Saves the lookup by id and the login while the connection carries one client.
    last_client: Mutex<Option<(Arc<Client>, Throttle)>>,
}

/// How a connection has ended.
pub enum End {
    Closed,
    /// It failed at this time of [`crate::clients::Clients::now_ms`], and may have lost the responses in transit.
    Failed(i64),
    /// The peer has stopped reading or responding to pings, so it is not known which responses it got.
    TimedOut,
}

impl Connection {
    pub fn new(proxy: Arc<Proxy>, origin: Origin, slot: Arc<Slot>, has_stalled: StallCheck) -> Connection {
        Connection {
            slot,
            overflowed: Shutdown::new(),
            claimant: proxy.deliveries.claimant(Caller::Address(origin.source)),
            has_stalled,
            rejections: proxy.rejections.child("unread rejections", usize::MAX),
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

    /// Returns the client of a call, and counts this connection for its user. An exempt call is served even if the user
    /// has too many connections, because a load balancer may open one for each acknowledgement.
    pub fn log_in(
        &self,
        user: &str,
        id: &str,
        throttle: &Throttle,
        is_exempt: impl Fn() -> bool,
    ) -> Result<Arc<Client>> {
        let mut last = self.last_client.lock();
        if let Some((client, _)) =
            last.as_ref().filter(|(client, known)| client.is(user, id) && known == throttle)
        {
            return Ok(client.clone());
        }
        let client = self.proxy.clients.get_or_create(user, id)?;
        if let Some(caller) = &client.caller {
            self.claimant.set_caller(caller);
        }
        match self.slot.log_in(client.caller.as_ref(), throttle) {
            Ok(()) => *last = Some((client.clone(), throttle.clone())),
            Err(_) if is_exempt() => {}
            Err(error) => return Err(error),
        }
        Ok(client)
    }

    /// Counts the response to a call that no client's budget has accepted, until it is written.
    pub fn count_rejection(&self) -> Permit {
        self.rejections.try_acquire(1).unwrap_or_else(|_| {
            if self.rejections.used() >= MIN_UNREAD_REJECTIONS {
                self.overflowed.trigger();
            }
            self.rejections.force_acquire(1)
        })
    }

    /// Resolves at `deadline` if ACLs are enforced and no call has logged in.
    pub async fn login_timeout_reached(&self, deadline: Instant) {
        sleep_until(deadline).await;
        if self.slot.is_logged_in() || !self.proxy.permissions.are_enforced() {
            std::future::pending().await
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
