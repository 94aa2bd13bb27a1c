//! POP consumption: the consumers of a group share queues message by message. A popped message is invisible to the
//! others until it is acknowledged or its invisible time expires. Only a master serves POP. Design:
//! `docs/internals/decisions/0023-pop.md`.
//!
//! - [`pop_message`]: pop, peek and notification; [`pass`]: their request and result; `response`: response encoding
//! - `choose`: the order of queues; `visit`: what a pop takes from one queue; [`priority`]: message priorities
//! - `order`: which messages of a queue a consumer may have at once; [`giving_up`]: which ones it would drop
//! - [`polling`]: long polling; [`maintenance`]: the background task
//! - [`ack`]: acknowledgements and changes of the invisible time; [`revive`]: redelivery of expired messages
//! - [`assignment`]: queue assignment; [`group_start`]: where a new group starts
//!
//! The state is in [`super::pop_state`].
//!
//! Locks are taken in this order: the journal of checkpoints, one subscription, anything outside this module.

pub mod ack;
pub mod assignment;
mod choose;
pub mod giving_up;
pub mod group_start;
pub mod maintenance;
mod order;
pub mod pass;
pub mod polling;
pub mod pop_message;
pub mod priority;
pub(crate) mod response;
pub mod revive;
mod visit;

use std::collections::BTreeMap;
use std::io;
use std::ops::Deref;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::RwLock;
use protocol::codes::ResponseCode;
use protocol::pop::Source;
use tracing::warn;

use super::pop_state::queue_state;
use crate::base::clock::blocking;
use crate::base::error::ResponseError;
use crate::catalog::state::Catalog;
use crate::catalog::stats::Stats;
use crate::log::replica::Replica;
use crate::messaging::pop_state::waiters::Polling;
use crate::messaging::pop_state::{PopState, Position, Scope};
use crate::messaging::reads::selector::Expressions;
use crate::messaging::timer::Timers;

/// A group that has neither popped nor waited for this long counts as having no POP consumers.
const MAX_POP_PAUSE: Duration = Duration::from_secs(10);
/// How long clients take to find a new master.
const ROUTE_REFRESH: Duration = Duration::from_secs(30);

/// The broker's entry point to POP.
#[derive(Default)]
pub struct Pop {
    state: RwLock<Option<Arc<PopState>>>,
    /// Suspended pops.
    pub polling: Polling,
    pub(crate) counters: Counters,
    /// Created on first use, because most brokers never assign queues.
    name_servers: OnceLock<client::Connections>,
    external_name_servers: OnceLock<client::Connections>,
}

/// Messages since startup that were not acknowledged in time (`revived`) or were deleted by retention while in flight
/// (`dropped`).
#[derive(Default)]
pub(crate) struct Counters {
    pub revived: AtomicU64,
    pub dropped: AtomicU64,
}

/// All that POP may use. Dereferences to the catalog.
pub struct PopContext {
    pub(crate) catalog: Arc<Catalog>,
    pub(crate) pop: Arc<Pop>,
    pub(crate) timers: Arc<Timers>,
    pub(crate) expressions: Arc<Expressions>,
    pub(crate) stats: Arc<Stats>,
}

impl Deref for PopContext {
    type Target = Catalog;

    #[inline]
    fn deref(&self) -> &Catalog {
        &self.catalog
    }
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

    /// Returns the message at a queue offset, if the group has popped it and is not done with it.
    pub fn in_flight_at(
        &self,
        catalog: &Catalog,
        group: &str,
        queue: &store::Queue,
        offset: u64,
    ) -> Option<queue_state::InFlight> {
        let subscription = self.loaded()?.get(&queue.topic, group)?;
        subscription.reconciled(catalog).slots.get(&queue.id)?.queue_state.in_flight_at(offset)
    }

    /// Counts all messages of a queue below `offset` as done, and keeps the state of later ones. Returns false if the
    /// group does not pop the queue. Blocks on disk I/O.
    ///
    /// # Errors
    /// The checkpoint cannot be written.
    pub fn skip_to(
        &self,
        catalog: &Catalog,
        group: &str,
        queue: &store::Queue,
        offset: u64,
    ) -> io::Result<bool> {
        let Some(state) = self.loaded() else { return Ok(false) };
        let Some(subscription) = state.get(&queue.topic, group) else { return Ok(false) };
        match subscription.reconciled(catalog).slots.get_mut(&queue.id) {
            Some(slot) => slot.queue_state.skip_to(offset),
            None => return Ok(false),
        };

        self.polling.wake(subscription.origin(), group);
        state.save(catalog).map(|()| true)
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

    /// Returns whether a group pops a topic, and no pull or reset has moved any of its offsets since.
    pub fn is_popping(&self, catalog: &Catalog, topic: &str, group: &str) -> bool {
        let positions = self.positions(catalog, topic, group);
        !positions.is_empty()
            && catalog.offsets.of(group, topic).keys().all(|id| positions.contains_key(&(*id as u32)))
    }

    /// Returns whether consumers of a group are popping a topic: one is waiting, or has looked at its queues just now.
    pub fn has_consumers(&self, topic: &str, group: &str) -> bool {
        let subscription = self.loaded().and_then(|state| state.get(topic, group));
        let visited_at = subscription.and_then(|subscription| subscription.lock().visited_at);
        visited_at.is_some_and(|at| at.elapsed() < MAX_POP_PAUSE) || self.polling.has_waiting(topic, group)
    }

    /// Returns whether no consumer of a group has popped a topic for a while, and none holds a message of its retry
    /// topics. A new master knows that only once consumers have had time to find it.
    pub fn is_abandoned(&self, topic: &str, group: &str) -> bool {
        let Some(state) = self.loaded() else { return false };
        let was_visited = state.get(topic, group).is_some_and(|popped| popped.lock().visited_at.is_some());
        let holds_retries = |source: &Source| {
            let retries = state.get(&source.topic(topic, group), group);
            retries.is_some_and(|retries| {
                retries.lock().slots.values().any(|slot| slot.queue_state.invisible().next().is_some())
            })
        };

        (was_visited || state.loaded_at.elapsed() >= ROUTE_REFRESH)
            && !self.has_consumers(topic, group)
            && !Source::RETRIES.iter().any(holds_retries)
    }

    /// Returns each group and topic that has POP state.
    pub fn subscriptions(&self) -> Vec<(String, String)> {
        let all = self.loaded().into_iter().flat_map(|state| state.all());
        all.map(|subscription| (subscription.group.clone(), subscription.topic.clone())).collect()
    }

    /// Drops the POP state in `scope`, then runs `change`, which modifies the corresponding consumer offsets. `change`
    /// receives the result of persisting the removal. Blocks on disk I/O.
    pub fn reset_with<T>(
        &self,
        catalog: &Catalog,
        scope: Scope<'_>,
        change: impl FnOnce(io::Result<()>) -> T,
    ) -> T {
        match self.state(catalog) {
            Ok(state) => state.reset_with(catalog, &self.polling, scope, change),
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

/// Returns the error response of a slave to a POP request.
pub fn master_only_error() -> ResponseError {
    ResponseError::unavailable("only the master serves POP")
}

/// Rejects POP_ROLLBACK (200056), which in Java moves state from RocksDB to the revive topic.
pub fn rollback_error() -> ResponseError {
    let remark = "POP_ROLLBACK is not supported: there is neither RocksDB nor a revive topic here";
    ResponseError::new(ResponseCode::REQUEST_CODE_NOT_SUPPORTED, remark)
}

/// Returns whether pops may deliver messages. False during shutdown and switchover, when the final checkpoint may
/// already be written.
fn is_serving(replica: &Replica) -> bool {
    replica.role.is_master()
        && !replica.is_stopping()
        && replica.failover.as_ref().is_none_or(|f| f.is_open())
}
