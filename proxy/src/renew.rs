//! Renews the invisible time of the messages that this proxy has delivered to push consumers, while those are alive.
//!
//! The client keeps its original receipt handle. Gantry's brokers keep that handle valid, so any proxy can acknowledge
//! the message, and this one finds out at its next renewal. Java brokers replace the handle, which then only this proxy
//! knows.

mod decide;

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::Config;
use crate::budget::Permit;
use crate::call::Call;
use crate::clients::Client;
use crate::cluster::CALL_TIMEOUT;
use crate::connection::{Connection, End};
use crate::error::Code;
use crate::in_flight::InFlightMessage;
use crate::receipt::OwnedReceipt;
use crate::state::Proxy;
use decide::{Arrival, TRANSIT_MS, decide_alive_until, decide_arrival};

/// Maximum number of concurrent renewals.
const MAX_CONCURRENT_RENEWALS: usize = 1024;
/// A message that is not acknowledged after this time counts as slow.
const SLOW_MS: i64 = 1000;

/// The messages being renewed, keyed with the original handle that the client has.
#[derive(Default)]
pub struct Renewals(Mutex<HashMap<InFlightMessage, Renewal>>);

struct Renewal {
    client: Arc<Client>,
    /// The end of the connection that carried the message.
    connection_end: Arc<OnceLock<End>>,
    delivered_ms: i64,
    arrival: Arrival,
    /// Whether the client has finished with the message. The broker may not have been notified yet.
    is_released: bool,
    /// Locked during a renewal, so that no request uses the handle being invalidated.
    current: Arc<tokio::sync::Mutex<Current>>,
    _permit: Permit,
}

struct Current {
    /// `None` until the first renewal.
    receipt: Option<OwnedReceipt>,
    expires_ms: i64,
}

enum Action {
    /// Keep the message invisible for this many milliseconds.
    Renew(i64),
    /// Make it visible, because its client has announced its shutdown to another proxy.
    Release,
}

impl Renewals {
    pub fn track(&self, call: &Call, messages: Vec<InFlightMessage>) {
        let delivered_ms = call.proxy().clients.now_ms();
        let expires_ms = delivered_ms + millis(call.proxy().config.push_invisible);
        let share = call.share(&call.proxy().renewing);
        let renewal = || Renewal {
            _permit: share.force_acquire(1),
            client: call.client().clone(),
            connection_end: call.connection.end.clone(),
            delivered_ms,
            arrival: Arrival::Unknown,
            is_released: false,
            current: Arc::new(Current { receipt: None, expires_ms }.into()),
        };
        self.0.lock().extend(messages.into_iter().map(|in_flight| (in_flight, renewal())));
    }

    /// Stops renewing a message and returns it with its current handle.
    pub async fn release(&self, in_flight: InFlightMessage) -> InFlightMessage {
        let current = {
            let mut all = self.0.lock();
            let Some(renewal) = all.get_mut(&in_flight) else { return in_flight };
            if renewal.current.try_lock().is_ok_and(|current| current.receipt.is_none()) {
                all.remove(&in_flight);
                return in_flight;
            }
            // Retain the entry until it expires, since the client may retry its request.
            renewal.is_released = true;
            renewal.current.clone()
        };
        let receipt = current.lock().await.receipt.clone();
        InFlightMessage { receipt: receipt.unwrap_or(in_flight.receipt), ..in_flight }
    }

    /// Returns the messages that a client has not released.
    pub fn in_flight_of(&self, client: &Arc<Client>) -> Vec<InFlightMessage> {
        let all = self.0.lock();
        let own =
            all.iter().filter(|(_, renewal)| Arc::ptr_eq(&renewal.client, client) && !renewal.is_released);
        own.map(|(in_flight, _)| in_flight.clone()).collect()
    }

    /// Returns whether a connection has carried messages that are still being processed. A Java broker would redeliver
    /// them if their client moved to another proxy.
    pub fn has_slow_messages(&self, connection: &Connection) -> bool {
        let now_ms = connection.proxy.clients.now_ms();
        self.0
            .lock()
            .values()
            .any(|renewal| Arc::ptr_eq(&renewal.connection_end, &connection.end) && renewal.is_slow(now_ms))
    }

    /// Removes expired entries and returns the messages that need a request.
    fn due(&self, proxy: &Proxy) -> Vec<(InFlightMessage, Action)> {
        let (config, now_ms) = (&proxy.config, proxy.clients.now_ms());
        let (mut all, mut due) = (self.0.lock(), Vec::new());
        let is_near_limit = all.len() > config.max_renewing_messages / 2;
        all.retain(|in_flight, renewal| {
            let Ok(current) = renewal.current.clone().try_lock_owned() else { return true };
            let action = renewal.next_action(&current, config, is_near_limit, now_ms);
            // After its connection has closed, the client may acknowledge through another proxy. A Java broker would accept
            // a renewal all the same, and deliver the message again.
            let is_safe = |_: &Action| {
                renewal.connection_end.get().is_none()
                    || !proxy.presence.is_rejected_by(in_flight.handle().broker_name)
            };
            due.extend(action.filter(is_safe).map(|action| (in_flight.clone(), action)));
            now_ms < current.expires_ms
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
    fn is_slow(&self, now_ms: i64) -> bool {
        !self.is_released && now_ms - self.delivered_ms > SLOW_MS
    }

    fn next_action(
        &mut self,
        current: &Current,
        config: &Config,
        is_near_limit: bool,
        now_ms: i64,
    ) -> Option<Action> {
        if self.is_released || now_ms >= current.expires_ms {
            return None;
        }
        let client = self.client.poll_presence();
        if client.terminated_ms >= Some(self.delivered_ms) {
            return Some(Action::Release);
        }
        self.arrival = decide_arrival(self.arrival, self.delivered_ms, &client);
        let has_stream = client.registered_ms > client.disconnected_ms;
        let may_be_lost = match self.connection_end.get() {
            Some(End::TimedOut) => true,
            // Load balancers routinely reset unused connections, so an open telemetry stream is the better evidence.
            Some(End::Failed(at_ms)) if !has_stream && *at_ms <= self.delivered_ms + TRANSIT_MS => true,
            _ => self.arrival == Arrival::PossiblyLost,
        };
        if may_be_lost || now_ms - self.delivered_ms >= millis(config.renew_max) {
            return None;
        }
        let (invisible_ms, remaining_ms) = (millis(config.push_invisible), current.expires_ms - now_ms);
        let alive_until_ms = decide_alive_until(&client, millis(config.client_timeout).max(invisible_ms))?;
        let renewed_ms = invisible_ms.min(alive_until_ms - now_ms);
        let is_due =
            remaining_ms <= invisible_ms / 3 && renewed_ms > remaining_ms + millis(config.renew_interval());
        // An early renewal finds the messages that were acknowledged through another proxy, and frees their entries.
        let is_early = is_near_limit && current.receipt.is_none() && self.is_slow(now_ms);
        (is_due || is_early).then_some(Action::Renew(renewed_ms.max(remaining_ms)))
    }
}

pub async fn run(proxy: Arc<Proxy>) {
    let mut running = JoinSet::new();
    loop {
        sleep(proxy.config.renew_interval()).await;
        while running.try_join_next().is_some() {}
        for (in_flight, action) in proxy.renewals.due(&proxy) {
            if running.len() >= MAX_CONCURRENT_RENEWALS {
                running.join_next().await;
            }
            match action {
                Action::Release => _ = running.spawn(release_to_group(proxy.clone(), in_flight)),
                Action::Renew(invisible_ms) => {
                    if let Some(current) = proxy.renewals.lock_for_renewal(&in_flight) {
                        running.spawn(renew(proxy.clone(), in_flight, current, invisible_ms));
                    }
                }
            }
        }
    }
}

/// Stops renewing a message and makes it visible to the rest of its group.
pub async fn release_to_group(proxy: Arc<Proxy>, in_flight: InFlightMessage) {
    proxy.renewals.release(in_flight).await.release(&proxy.cluster).await;
}

async fn renew(
    proxy: Arc<Proxy>,
    original: InFlightMessage,
    mut current: OwnedMutexGuard<Current>,
    invisible_ms: i64,
) {
    let (invisible, started_ms) = (Duration::from_millis(invisible_ms as u64), proxy.clients.now_ms());
    let mut in_flight =
        InFlightMessage { receipt: current.receipt.clone().unwrap_or(original.receipt), ..original };
    match in_flight.renew(&proxy.cluster, invisible, None, Instant::now() + CALL_TIMEOUT).await {
        Ok(()) => {
            *current = Current { receipt: Some(in_flight.receipt), expires_ms: started_ms + invisible_ms }
        }
        // Acknowledged through another proxy, or redelivered.
        Err(error) if error.code == Code::InvalidReceiptHandle => current.expires_ms = started_ms,
        Err(error) => {
            tracing::debug!(group = in_flight.group, "renewal failed, retrying: {}", error.message)
        }
    }
}

fn millis(duration: Duration) -> i64 {
    duration.as_millis() as i64
}
