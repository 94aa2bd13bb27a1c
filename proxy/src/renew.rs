//! Renews the invisible time of messages while push consumers process them. A renewal replaces the receipt handle at
//! the broker, but the client keeps the original, so only this proxy can acknowledge a renewed message. If the proxy
//! fails, the message is redelivered.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::call::Call;
use crate::cluster::CALL_TIMEOUT;
use crate::lease::Lease;
use crate::refusal::Code;
use crate::server::Connection;
use crate::state::Proxy;

/// Maximum number of concurrent renewals.
const AT_ONCE: usize = 1024;

/// The messages being renewed, keyed with the original handle that the client has.
#[derive(Default)]
pub struct Renewals(Mutex<HashMap<Lease, Held>>);

struct Held {
    client_id: Arc<str>,
    connection: Weak<Connection>,
    delivered: Instant,
    /// Whether the client has finished with the message. The broker may not have been notified yet.
    is_released: bool,
    /// Locked during a renewal, so that no request uses the handle being invalidated.
    current: Arc<tokio::sync::Mutex<Current>>,
}

struct Current {
    /// `None` until the first renewal.
    handle: Option<String>,
    expires: Instant,
}

impl Renewals {
    pub fn count(&self) -> usize {
        self.0.lock().len()
    }

    pub fn hold(&self, call: &Call, leases: Vec<Lease>) {
        let (client_id, delivered) = (Arc::<str>::from(&*call.client_id), Instant::now());
        let held = || Held {
            client_id: client_id.clone(),
            connection: Arc::downgrade(&call.connection),
            delivered,
            is_released: false,
            current: Arc::new(
                Current { handle: None, expires: delivered + call.proxy().config.push_invisible }.into(),
            ),
        };
        self.0.lock().extend(leases.into_iter().map(|lease| (lease, held())));
    }

    /// Stops renewing a message and returns it with its current handle.
    pub async fn release(&self, lease: Lease) -> Lease {
        let current = {
            let mut all = self.0.lock();
            let Some(held) = all.get_mut(&lease) else { return lease };
            if held.current.try_lock().is_ok_and(|current| current.handle.is_none()) {
                all.remove(&lease);
                return lease;
            }
            // Retain the entry until it expires, since the client may retry its request.
            held.is_released = true;
            held.current.clone()
        };
        let handle = current.lock().await.handle.clone();
        Lease { handle: handle.unwrap_or(lease.handle), ..lease }
    }

    /// Returns the messages that a client has not released.
    pub fn held_by(&self, client_id: &str, group: &str) -> Vec<Lease> {
        let all = self.0.lock();
        let held = all.iter().filter(|(lease, held)| {
            *held.client_id == *client_id && lease.group == group && !held.is_released
        });
        held.map(|(lease, _)| lease.clone()).collect()
    }

    /// Says whether a connection has slow messages, which would come again if its client moved to another proxy.
    pub fn depend_on(&self, connection: &Connection) -> bool {
        let is_slow = |held: &Held| !held.is_released && held.delivered.elapsed() > Duration::from_secs(1);
        self.0.lock().values().any(|held| std::ptr::eq(held.connection.as_ptr(), connection) && is_slow(held))
    }

    /// Removes expired entries and returns the messages in the last third of their invisible time.
    fn due(&self, proxy: &Proxy, now: Instant) -> Vec<Lease> {
        let mut due = Vec::new();
        self.0.lock().retain(|lease, held| {
            let Ok(current) = held.current.try_lock() else { return true };
            if current.expires - now <= proxy.config.push_invisible / 3 && held.is_wanted(proxy, now) {
                due.push(lease.clone());
            }
            now < current.expires
        });
        due
    }

    fn lock_for_renewal(&self, lease: &Lease) -> Option<OwnedMutexGuard<Current>> {
        self.0.lock().get(lease).filter(|held| !held.is_released)?.current.clone().try_lock_owned().ok()
    }
}

impl Held {
    /// Returns whether to keep renewing. A failed connection may have lost the message, so a client that has
    /// reconnected does not count.
    fn is_wanted(&self, proxy: &Proxy, now: Instant) -> bool {
        let is_connected =
            self.connection.upgrade().is_some_and(|connection| !connection.closing.is_triggered());
        is_connected && !self.is_released && now - self.delivered < proxy.config.renew_max
    }
}

pub async fn run(proxy: Arc<Proxy>) {
    let mut running = JoinSet::new();
    loop {
        sleep(proxy.config.push_invisible / 20).await;
        while running.try_join_next().is_some() {}
        for lease in proxy.renewals.due(&proxy, Instant::now()) {
            if running.len() >= AT_ONCE {
                running.join_next().await;
            }
            if let Some(current) = proxy.renewals.lock_for_renewal(&lease) {
                running.spawn(renew(proxy.clone(), lease, current));
            }
        }
    }
}

async fn renew(proxy: Arc<Proxy>, first: Lease, mut current: OwnedMutexGuard<Current>) {
    let (invisible, begun) = (proxy.config.push_invisible, Instant::now());
    let lease = Lease { handle: current.handle.clone().unwrap_or(first.handle), ..first };
    match lease.change(&proxy.cluster, invisible.as_millis() as i64, false, begun + CALL_TIMEOUT).await {
        Ok(handle) => *current = Current { handle: Some(handle), expires: begun + invisible },
        // Acknowledged through another proxy, or handed out anew.
        Err(refusal) if refusal.code == Code::InvalidReceiptHandle => current.expires = begun,
        Err(refusal) => {
            tracing::debug!(group = lease.group, "renewal failed, trying again: {}", refusal.message)
        }
    }
}
