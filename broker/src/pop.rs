//! POP consumption: the consumers of a group share queues message by message. A popped message is invisible to the
//! others until it is acknowledged or its invisible time expires. Only a master serves POP. Design:
//! `docs/decisions/0023-pop.md`.
//!
//! - [`queue_state`]: a group's progress in one queue; `subscription`: in one topic; [`state`]: all subscriptions;
//!   `checkpoint`: their persistence in the commit log
//! - [`pop_message`]: pop, peek and notification; `choose`: the order of queues; `response`: response encoding
//! - [`polling`]: long polling; [`waiters`]: the table of suspended pops; [`maintenance`]: the background task
//! - [`ack`]: acknowledgements and changes of the invisible time; [`revive`]: redelivery of expired messages
//! - [`modes`]: pull or POP per group; [`assignment`]: queue assignment; [`priority`]: message priorities
//! - [`config`]: settings; `takeover`: import of a Java master's state
//!
//! Locks are taken in this order: the journal of checkpoints, one subscription, anything outside this module.

pub mod ack;
pub(crate) mod adopt;
pub mod assignment;
mod checkpoint;
mod choose;
pub mod config;
pub(crate) mod haul;
pub mod modes;
pub mod polling;
pub mod priority;
pub mod revive;
pub mod share;
pub mod shares;
mod subscription;
pub mod take;

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::RwLock;
use protocol::codes::ResponseCode;
use tokio::sync::watch;
use tracing::warn;

use crate::broker::Broker;
use crate::clock::{blocking, now_ms};
use crate::refusal::Refusal;
use polling::Polling;
use shares::{Position, Scope, Shares};

/// How often expired messages are looked for,
const REVIVE: Duration = Duration::from_millis(100);
/// and waiting pops whose connection is stuck.
const SWEEP: Duration = Duration::from_secs(1);

/// The broker's entry point to POP.
#[derive(Default)]
pub struct Pop {
    state: RwLock<Option<Arc<PopState>>>,
    /// Suspended pops.
    pub polling: Polling,
    pub(crate) counters: Counters,
    /// Created on first use, because the TLS settings are attached to the broker after it is built.
    name_servers: OnceLock<client::Connections>,
}

/// Messages since startup that were not acknowledged in time (`revived`) or were deleted by retention while in flight
/// (`dropped`).
#[derive(Default)]
pub(crate) struct Counters {
    pub revived: AtomicU64,
    pub dropped: AtomicU64,
}

impl Pop {
    /// Returns the POP state of the current role generation. The first call loads it from the log.
    ///
    /// # Errors
    /// This broker is not the master.
    pub fn state(&self, catalog: &Catalog) -> Result<Arc<PopState>, ResponseError> {
        let generation = catalog.store.role_generation();
        if !catalog.role.is_master() {
            return Err(master_only_error());
        }
        if let Some(state) = self.loaded().filter(|state| state.generation == generation) {
            return Ok(state);
        }
        blocking(|| {
            let mut state = self.state.write();
            // Checked again under the lock, so that nothing is loaded after `end_generation`.
            if !catalog.is_master_in(generation) {
                return Err(master_only_error());
            }
            state.take_if(|state| state.generation < generation);
            Ok(state.get_or_insert_with(|| Arc::new(PopState::load(catalog, generation))).clone())
        })
    }

    /// Returns a group's position in each queue of a topic. Empty unless the group pops on this broker.
    pub fn positions(&self, catalog: &Catalog, topic: &str, group: &str) -> BTreeMap<u32, Position> {
        self.state(catalog).map(|state| state.positions(catalog, topic, group)).unwrap_or_default()
    }

    /// Returns the messages in flight by group, most first.
    pub fn in_flight(&self) -> Vec<(String, usize)> {
        let mut groups: BTreeMap<String, usize> = BTreeMap::new();
        for subscription in self.loaded().iter().flat_map(|state| state.all()) {
            *groups.entry(subscription.group.clone()).or_default() += subscription.lock().in_flight();
        }
        let mut groups = Vec::from_iter(groups);
        groups.sort_by_key(|(_, messages)| std::cmp::Reverse(*messages));
        groups
    }

    /// Drops the POP state in `scope`, then runs `change`, which modifies the corresponding consumer offsets. `change`
    /// receives the result of persisting the removal. Blocks on disk I/O.
    pub fn reset_with<T>(
        &self,
        catalog: &Catalog,
        scope: Scope<'_>,
        change: impl FnOnce(io::Result<()>) -> T,
    ) -> T {
        match self.shares(broker) {
            Ok(shares) => shares.forgetting(broker, scope, change),
            Err(_) => change(Ok(())),
        }
    }

    /// Writes a checkpoint immediately, so that a switchover causes no redeliveries. Blocks on disk I/O.
    pub fn save(&self, catalog: &Catalog) {
        if let Some(Err(e)) = self.loaded().map(|state| state.save(catalog)) {
            warn!("messages that were popped since the last checkpoint may be delivered again: {e}");
        }
    }

    /// Saves and drops the state when the broker stops being the master, and wakes suspended pops. Call it before
    /// [`store::Store::end_role_generation`].
    pub fn end_generation(&self, catalog: &Catalog) {
        self.save(catalog);
        self.state.write().take();
        self.polling.wake_all();
    }

    fn loaded(&self) -> Option<Arc<PopState>> {
        self.state.read().clone()
    }
}

/// What a slave answers.
pub fn only_on_masters() -> Refusal {
    Refusal::new(ResponseCode::SERVICE_NOT_AVAILABLE, "service not available now: only the master serves POP")
}

/// Rejects POP_ROLLBACK (200056), which in Java moves state from RocksDB to the revive topic.
pub fn rollback_error() -> ResponseError {
    let remark = "POP_ROLLBACK is not supported: there is neither RocksDB nor a revive topic here";
    ResponseError::new(ResponseCode::REQUEST_CODE_NOT_SUPPORTED, remark)
}

/// Revives expired messages and writes checkpoints until the term ends.
pub async fn run(broker: Arc<Broker>, mut ended: watch::Receiver<bool>) {
    let (mut saved, mut swept, mut is_failing) = (Instant::now(), Instant::now(), false);
    while let Ok(shares) = broker.pop.shares(&broker) {
        let mut pause = if shares.is_empty() { SWEEP } else { REVIVE };
        if shares.in_flight() > 0
            && is_serving(&broker)
            && blocking(|| revive::round(&broker, &shares, now_ms()))
        {
            pause = Duration::ZERO;
        }
        if !shares.is_empty() && saved.elapsed() >= broker.config.ha.offset_interval {
            saved = Instant::now();
            let failure = blocking(|| shares.save(&broker)).err().filter(|_| broker.terms.leads());
            if let Some(e) = failure.as_ref().filter(|_| !is_failing) {
                warn!(
                    "no checkpoint of popped messages is written, so a restart would repeat more of them: {e}"
                );
            }
            is_failing = failure.is_some();
        }
        if swept.elapsed() >= SWEEP {
            swept = Instant::now();
            broker.pop.polling.sweep();
        }
        tokio::select! {
            _ = ended.wait_for(|ended| *ended) => return,
            () = tokio::time::sleep(pause) => {}
        }
    }
}

/// A master that stops or hands over gives out nothing more: its last checkpoint may be written already.
fn is_serving(broker: &Broker) -> bool {
    broker.terms.leads() && !broker.is_stopping() && broker.failover.as_ref().is_none_or(|f| f.is_open())
}
