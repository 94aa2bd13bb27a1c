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
use crate::connection::Connection;
use crate::error::Code;
use crate::in_flight::InFlightMessage;
use crate::state::Proxy;

/// Maximum number of concurrent renewals.
const MAX_CONCURRENT_RENEWALS: usize = 1024;

/// The messages being renewed, keyed with the original handle that the client has.
#[derive(Default)]
pub struct Renewals(Mutex<HashMap<InFlightMessage, Renewal>>);

struct Renewal {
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

    pub fn track(&self, call: &Call, messages: Vec<InFlightMessage>) {
        let (client_id, delivered) = (Arc::<str>::from(&*call.client_id), Instant::now());
        let renewal = || Renewal {
            client_id: client_id.clone(),
            connection: Arc::downgrade(&call.connection),
            delivered,
            is_released: false,
            current: Arc::new(
                Current { handle: None, expires: delivered + call.proxy().config.push_invisible }.into(),
            ),
        };
        self.0.lock().extend(messages.into_iter().map(|in_flight| (in_flight, renewal())));
    }

    /// Stops renewing a message and returns it with its current handle.
    pub async fn release(&self, in_flight: InFlightMessage) -> InFlightMessage {
        let current = {
            let mut all = self.0.lock();
            let Some(renewal) = all.get_mut(&in_flight) else { return in_flight };
            if renewal.current.try_lock().is_ok_and(|current| current.handle.is_none()) {
                all.remove(&in_flight);
                return in_flight;
            }
            // Retain the entry until it expires, since the client may retry its request.
            renewal.is_released = true;
            renewal.current.clone()
        };
        let handle = current.lock().await.handle.clone();
        InFlightMessage { handle: handle.unwrap_or(in_flight.handle), ..in_flight }
    }

    /// Returns the messages that a client has not released.
    pub fn in_flight_of(&self, client_id: &str, group: &str) -> Vec<InFlightMessage> {
        let all = self.0.lock();
        let renewal = all.iter().filter(|(in_flight, renewal)| {
            *renewal.client_id == *client_id && in_flight.group == group && !renewal.is_released
        });
        renewal.map(|(in_flight, _)| in_flight.clone()).collect()
    }

    /// Returns whether a connection has long-running messages, which would be redelivered if its client moved to
    /// another proxy.
    pub fn has_slow_messages(&self, connection: &Connection) -> bool {
        let is_slow =
            |renewal: &Renewal| !renewal.is_released && renewal.delivered.elapsed() > Duration::from_secs(1);
        self.0
            .lock()
            .values()
            .any(|renewal| std::ptr::eq(renewal.connection.as_ptr(), connection) && is_slow(renewal))
    }

    /// Removes expired entries and returns the messages in the last third of their invisible time.
    fn due(&self, proxy: &Proxy, now: Instant) -> Vec<InFlightMessage> {
        let mut due = Vec::new();
        self.0.lock().retain(|in_flight, renewal| {
            let Ok(current) = renewal.current.try_lock() else { return true };
            if current.expires - now <= proxy.config.push_invisible / 3 && renewal.should_renew(proxy, now) {
                due.push(in_flight.clone());
            }
            now < current.expires
        });
        due
    }

    fn lock_for_renewal(&self, in_flight: &InFlightMessage) -> Option<OwnedMutexGuard<Current>> {
        self.0
            .lock()
            .get(in_flight)
            .filter(|renewal| !renewal.is_released)?
            .current
            .clone()
            .try_lock_owned()
            .ok()
    }
}

impl Renewal {
    /// Returns whether to keep renewing. A failed connection may have lost the message, so a client that has
    /// reconnected does not count.
    fn should_renew(&self, proxy: &Proxy, now: Instant) -> bool {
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
        for in_flight in proxy.renewals.due(&proxy, Instant::now()) {
            if running.len() >= MAX_CONCURRENT_RENEWALS {
                running.join_next().await;
            }
            if let Some(current) = proxy.renewals.lock_for_renewal(&in_flight) {
                running.spawn(renew(proxy.clone(), in_flight, current));
            }
        }
    }
}

async fn renew(proxy: Arc<Proxy>, original: InFlightMessage, mut current: OwnedMutexGuard<Current>) {
    let (invisible, started) = (proxy.config.push_invisible, Instant::now());
    let mut in_flight =
        InFlightMessage { handle: current.handle.clone().unwrap_or(original.handle), ..original };
    match in_flight.renew(&proxy.cluster, invisible, started + CALL_TIMEOUT).await {
        Ok(()) => *current = Current { handle: Some(in_flight.handle), expires: started + invisible },
        // Acknowledged through another proxy, or redelivered.
        Err(error) if error.code == Code::InvalidReceiptHandle => current.expires = started,
        Err(error) => {
            tracing::debug!(group = in_flight.group, "renewal failed, retrying: {}", error.message)
        }
    }
}
