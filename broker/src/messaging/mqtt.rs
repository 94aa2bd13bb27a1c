//! The broker's side of MQTT. The master of the home group keeps sessions, retained messages and wills, and stores every
//! change in a journal in its log. Slaves only copy the log. Every master serves reads. See docs/internals/mqtt.md.
//!
//! - No I/O: `change`: what the journal records; `state`: the result of all changes; `decide`: from requests to changes
//! - `renamed`: sessions in a copy of the cluster; `places`: where the rows are in the journal
//! - `journal`: appends and replay; `maintenance`: leases, expiry and compaction
//! - `truncations`: where the log has lost its end; `backlog`: what sessions need of it
//! - [`remote_sessions`]: the same for the sessions of another broker group
//! - [`requests`] dispatches to `write`, `read`, `lease`, `queries`

mod backlog;
mod change;
mod decide;
pub mod journal;
mod lease;
pub mod maintenance;
pub mod metrics;
mod places;
mod queries;
mod read;
pub mod remote_sessions;
mod renamed;
pub mod requests;
mod state;
#[cfg(test)]
mod tests;
mod truncations;
mod write;

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use protocol::binary::Binary;
use protocol::reasons::Holder;
use store::RoleGeneration;

use self::state::State;
use crate::base::clock::blocking;
use crate::base::error::ResponseError;
use crate::catalog::state::Catalog;
use crate::log::writes::progress;
use crate::messaging::response::HandlerResult;

/// Minimum time between a failure and the next replay of the journal.
const REPLAY_INTERVAL: Duration = Duration::from_millis(250);
/// A lock that is held for longer waits for the disk, so the waiting thread hands its other tasks over.
const SHORT_WAIT: Duration = Duration::from_millis(1);

/// The MQTT state of a broker.
#[derive(Default)]
pub struct Mqtt {
    cache: Mutex<Cache>,
    /// Where the log may have lost its end.
    pub(crate) truncations: truncations::StoredTruncations,
    /// The last result of [`remote_sessions`].
    remote_unread: Mutex<Unread>,
    lists: read::Lists,
    /// Until when a move of keys waits for the stored positions of sessions.
    awaits_positions_until: Mutex<Option<Instant>>,
    wills: AtomicU64,
    expired_leases: AtomicU64,
}

/// What persistent sessions have yet to read of this broker group's log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Unread {
    /// The home group has not responded.
    #[default]
    Unknown,
    /// The cluster has no other broker group.
    Nothing,
    /// The records from this physical offset on, and who needs the first of them.
    From(u64, Holder),
}

/// The state as the journal has it, for one role generation.
#[derive(Default)]
struct Cache {
    loaded: Option<(RoleGeneration, State)>,
    /// Why there is no state, and since when.
    failure: Option<(Instant, String)>,
}

/// All that MQTT may use. Dereferences to the catalog.
pub struct MqttContext {
    pub(crate) catalog: Arc<Catalog>,
    pub(crate) mqtt: Arc<Mqtt>,
}

impl Deref for MqttContext {
    type Target = Catalog;

    #[inline]
    fn deref(&self) -> &Catalog {
        &self.catalog
    }
}

impl Mqtt {
    /// Returns what the sessions that another broker group stores have yet to read in this one.
    pub fn remote_unread(&self) -> Unread {
        self.remote_unread.lock().clone()
    }

    /// Asks the gateways that read within this time to store the positions of their sessions.
    pub fn await_positions(&self, time: Duration) {
        let mut until = self.awaits_positions_until.lock();
        *until = until.max(Some(Instant::now() + time));
    }

    /// Returns the first physical offset that a session in this broker group's journal will read here, and that session.
    /// May block on disk I/O.
    ///
    /// # Errors
    /// The journal or an index cannot be read.
    pub fn first_unread(&self, catalog: &Catalog) -> Result<Option<(u64, Holder)>, ResponseError> {
        if !journal::exists(&catalog.store) {
            return Ok(None);
        }
        // During a handover, the former master still writes the archive but has no state.
        if !catalog.role.is_master() {
            return Ok(Some((0, Holder::Unknown)));
        }

        let name = &catalog.config.name;
        let truncations = self.truncations.get();
        let cursors =
            self.with_state(catalog, |_, state| backlog::of_home_group(state, name, &truncations))?;

        let mut first = None;
        for cursor in &cursors {
            let physical = backlog::first_record(&catalog.store, &cursor.topic, cursor.from)?;
            first = physical.map(|physical| (physical, &*cursor.session)).into_iter().chain(first).min();
        }
        Ok(first.map(|(physical, session)| (physical, Holder::MqttSession(session.into()))))
    }

    /// Calls `f` with the state, after replaying the journal if this is the first use in the role generation.
    fn with_state<T>(
        &self,
        catalog: &Catalog,
        f: impl FnOnce(RoleGeneration, &mut State) -> T,
    ) -> Result<T, ResponseError> {
        self.try_with_state(catalog, |generation, state| Ok(f(generation, state)))
    }

    /// Like [`Mqtt::with_state`]. If `f` fails, the state may differ from the journal, so it is discarded.
    fn try_with_state<T>(
        &self,
        catalog: &Catalog,
        f: impl FnOnce(RoleGeneration, &mut State) -> Result<T, String>,
    ) -> Result<T, ResponseError> {
        let mut cache = self.cache.try_lock_for(SHORT_WAIT).unwrap_or_else(|| blocking(|| self.cache.lock()));
        let generation = catalog.store.role_generation();
        if !catalog.role.is_master() {
            *cache = Cache::default();
            return Err(master_only_error());
        }

        if cache.loaded.as_ref().is_none_or(|(loaded_in, _)| *loaded_in != generation) {
            if let Some((_, reason)) = cache.failure.as_ref().filter(|(at, _)| at.elapsed() < REPLAY_INTERVAL)
            {
                return Err(ResponseError::unavailable(reason));
            }
            cache.loaded = None;
            match blocking(|| journal::replay(&catalog.store)) {
                Ok(state) => *cache = Cache { loaded: Some((generation, state)), failure: None },
                Err(e) => return Err(cache.fail(format!("read the MQTT journal: {e}"))),
            }
        }

        let (_, state) = cache.loaded.as_mut().expect("loaded above");
        f(generation, state).map_err(|reason| cache.fail(reason))
    }

    /// Responds with a value derived from the state.
    fn query<T: Binary>(
        &self,
        catalog: &Catalog,
        f: impl FnOnce(&State) -> T,
    ) -> Result<HandlerResult, ResponseError> {
        let (generation, body) = self.with_state(catalog, |generation, state| (generation, f(state)))?;
        Ok(when_durable(catalog, generation, &body))
    }
}

impl Cache {
    fn fail(&mut self, reason: String) -> ResponseError {
        let error = ResponseError::unavailable(&reason);
        *self = Cache { loaded: None, failure: Some((Instant::now(), reason)) };
        error
    }
}

/// Rejects an MQTT request at a slave, with a code that makes gateways retry.
pub fn master_only_error() -> ResponseError {
    ResponseError::unavailable("MQTT is served by the master")
}

/// Returns a response that waits until the log so far is durable, so that a failover cannot undo what it says.
fn when_durable(catalog: &Catalog, generation: RoleGeneration, body: &impl Binary) -> HandlerResult {
    let condition = progress::ack_condition(catalog, generation, catalog.store.written(), Instant::now());
    HandlerResult::bytes(body.to_bytes()).defer_until(condition)
}
