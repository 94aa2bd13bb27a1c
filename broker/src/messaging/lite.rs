//! Lite topics: many short-lived, ordered queues under one parent topic. See `docs/internals/decisions/0024-lite-topics.md`.
//!
//! - `pointer`: the records that make up a lite topic; `directory`: the existing lite topics
//! - `subscriptions`: subscriptions of a group's clients; `group`: a group's clients, in-flight messages and suspended
//!   pops
//! - `delivery`: message selection for a pop; `offsets`: consumer offsets; `lag`: consumer lag
//! - request handlers: [`send`], [`subscribe`], [`pop`], [`ack`], [`admin`]; `checks`: their validation
//! - [`expiry`]: removal of idle lite topics and subscriptions; [`metrics`]
//!
//! Only a master holds this state, for one role generation. Slaves only replicate the log and the consumer offsets.

pub mod ack;
pub mod admin;
mod checks;
mod delivery;
mod directory;
pub mod expiry;
mod group;
mod lag;
pub mod metrics;
mod offsets;
mod pointer;
pub mod pop;
pub mod send;
pub mod subscribe;
mod subscriptions;

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use access::Authorizer;
use parking_lot::{Mutex, MutexGuard};

use crate::base::clock::blocking;
use crate::base::error::ResponseError;
use crate::catalog::state::Catalog;
use directory::Directory;
use group::Groups;
pub(crate) use lag::first_unread;

/// The name of a lite topic, or the id of a client.
type Name = Arc<str>;

/// How long a connection waits for the lock before it hands its worker thread over to other tasks.
const FAST_LOCK_TIMEOUT: Duration = Duration::from_millis(1);

/// All lite topics of a broker and their consumers.
#[derive(Default)]
pub struct Lite {
    /// Loaded on first use in a role generation. Held while messages are appended, never while they are read.
    state: Mutex<Option<State>>,
    ended: AtomicU64,
    /// Consumer lag by group, as of the last sweep.
    lags: Mutex<BTreeMap<String, lag::GroupLag>>,
}

struct State {
    directory: Directory,
    groups: Groups,
}

/// All that lite topics may use. Dereferences to the catalog.
pub struct LiteContext {
    pub(crate) catalog: Arc<Catalog>,
    pub(crate) lite: Arc<Lite>,
}

impl Deref for LiteContext {
    type Target = Catalog;

    #[inline]
    fn deref(&self) -> &Catalog {
        &self.catalog
    }
}

impl Lite {
    /// Drops all state when the broker stops being the master, because its log may be truncated afterwards. Suspended
    /// pops get an error response.
    pub fn end_generation(&self) {
        *self.lock() = None;
        self.lags.lock().clear();
    }

    /// Returns a group's lag as of the last sweep.
    pub(crate) fn lag(&self, group: &str) -> Option<lag::GroupLag> {
        self.lags.lock().get(group).copied()
    }

    /// Removes the subscriptions and in-flight messages of a deleted group.
    pub fn forget_group(&self, group: &str) {
        if let Some(state) = &mut *self.lock() {
            state.groups.by_name.remove(group);
        }
    }

    /// Removes the subscriptions whose user may no longer renew them.
    pub fn revoke(&self, authorizer: &Authorizer) {
        for (name, group) in self.lock().iter_mut().flat_map(|state| &mut state.groups.by_name) {
            let parent = group.binding.parent.clone();
            group.remove_clients(|client| {
                client
                    .tenant
                    .as_ref()
                    .is_some_and(|tenant| tenant.check(authorizer, Some(name), [&*parent]).is_err())
            });
        }
    }

    fn lock(&self) -> MutexGuard<'_, Option<State>> {
        self.state.try_lock_for(FAST_LOCK_TIMEOUT).unwrap_or_else(|| blocking(|| self.state.lock()))
    }
}

impl State {
    /// Ends lite topics of a parent. Subscriptions stay: the next message starts a new one of the same name.
    fn end(&mut self, context: &LiteContext, parent: &str, names: &[Name]) -> Result<(), ResponseError> {
        for group in self.groups.of_parent(parent) {
            names.iter().for_each(|name| group.on_ended(name));
        }
        self.directory.end(context, parent, names, &context.lite.ended)
    }
}

/// Runs `work` on the state under its lock, loading the state if needed. Fails unless the broker is the master.
fn with_state<T>(
    context: &LiteContext,
    work: impl FnOnce(&mut State) -> Result<T, ResponseError>,
) -> Result<T, ResponseError> {
    let mut state = context.lite.lock();
    // Checked under the lock, so that nothing is loaded after `end_generation`.
    if !context.role.is_master() {
        return Err(ResponseError::no_longer_master());
    }

    match &mut *state {
        Some(state) => work(state),
        None => work(state.insert(blocking(|| load(context))?)),
    }
}

fn load(context: &LiteContext) -> Result<State, ResponseError> {
    Ok(State { directory: Directory::load(context)?, groups: Groups::default() })
}

/// Returns RocketMQ's name for the queue (LMQ) of a lite topic.
fn queue_name(parent: &str, name: &str) -> String {
    format!("%LMQ%${parent}${name}")
}
