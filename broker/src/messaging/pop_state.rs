//! All POP state of one role generation: loaded from the log at its start and checkpointed as it changes.
//!
//! - [`queue_state`]: a group's progress in one queue; `subscription`: in one topic
//! - `checkpoint`: their persistence in the commit log; `copied`: retry copies after the last checkpoint
//! - [`waiters`]: the table of suspended pops

pub(crate) mod checkpoint;
pub(crate) mod copied;
pub mod queue_state;
pub(crate) mod subscription;
pub mod waiters;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicUsize, Ordering::Relaxed};
use std::time::Instant;

use parking_lot::{Mutex, RwLock};
use protocol::bodies::subscriptions::StartTime;
use remoting::shares::{self, Shares};
use store::RoleGeneration;
use tracing::warn;

use self::checkpoint::{Journal, Row};
use self::subscription::{FAST_LOCK_TIMEOUT, Slot, Subscription};
use self::waiters::Polling;
use crate::base::clock::blocking;
use crate::base::offsets;
use crate::base::share::Holder;
use crate::base::tenant::Tenant;
use crate::catalog::state::Catalog;
use crate::messaging::subscriptions::start_time;

/// The POP state of a master.
pub struct PopState {
    pub(super) generation: RoleGeneration,
    pub(super) loaded_at: Instant,
    /// Keyed by `topic@group`.
    subscriptions: RwLock<BTreeMap<String, Arc<Subscription>>>,
    journal: Mutex<Journal>,
    in_flight: AtomicUsize,
    /// The part of `in_flight` that each user has.
    shares: Mutex<Shares<Holder>>,
    /// The period in which [`super::pop::revive::round`] last checked the timestamps of all in-flight messages.
    pub(super) times_checked: AtomicI64,
}

/// Changes of the POP state that may not be in the log yet.
pub struct Unsaved {
    pub(super) state: Arc<PopState>,
    pub(super) subscriptions: Vec<Arc<Subscription>>,
}

impl Unsaved {
    /// Returns the role generation in which the changes were made.
    pub fn generation(&self) -> RoleGeneration {
        self.state.generation
    }

    /// Returns whether the changes can be combined.
    pub fn is_same_state(&self, other: &Unsaved) -> bool {
        Arc::ptr_eq(&self.state, &other.state)
    }

    /// Adds the changes of another request to the same state.
    pub fn add(&mut self, other: Unsaved) {
        assert!(self.is_same_state(&other), "changes of two role generations were combined");
        self.subscriptions.extend(other.subscriptions);
    }

    /// Writes one checkpoint with all of the changes.
    ///
    /// # Errors
    /// The checkpoint could not be appended. The changes still apply in memory.
    pub fn save(mut self, catalog: &Catalog) -> io::Result<()> {
        self.subscriptions.sort_unstable_by_key(Arc::as_ptr);
        self.subscriptions.dedup_by(|a, b| Arc::ptr_eq(a, b));
        self.state.save_changed(catalog, self.subscriptions)
    }
}

/// A group's position in a queue that it pops.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Position {
    /// The first offset that was never delivered.
    pub next: u64,
    /// Messages before it that are not acknowledged.
    pub in_flight: u64,
    /// The first offset that is not acknowledged.
    pub committed: u64,
}

/// Selects a part of the POP state.
#[derive(Debug, Clone, Copy)]
pub enum Scope<'a> {
    /// All groups of a topic.
    Topic(&'a str),
    /// All topics of a group.
    Group(&'a str),
    /// Some queues under `topic@group`.
    Queues(&'a str, &'a offsets::Queues),
}

impl Scope<'_> {
    fn covers(self, subscription: &Subscription) -> bool {
        match self {
            Scope::Topic(topic) => subscription.topic == topic,
            Scope::Group(group) => subscription.group == group,
            Scope::Queues(key, _) => key.rsplit_once('@') == Some((&subscription.topic, &subscription.group)),
        }
    }

    fn covers_queue(self, id: u32) -> bool {
        !matches!(self, Scope::Queues(_, queues) if !queues.contains_key(&(id as i32)))
    }
}

impl PopState {
    /// Loads the state from the last checkpoint. Without one, groups start at their consumer offsets, which skips no
    /// message.
    pub(super) fn load(catalog: &Catalog, generation: RoleGeneration) -> PopState {
        let (journal, saved) = Journal::open(&catalog.store).unwrap_or_else(|e| {
            warn!("cannot read the POP checkpoint, groups resume at their consumer offsets: {e}");
            Default::default()
        });
        let pop_state = PopState {
            generation,
            loaded_at: Instant::now(),
            subscriptions: RwLock::default(),
            journal: Mutex::new(journal),
            in_flight: 0.into(),
            shares: Mutex::default(),
            times_checked: 0.into(),
        };

        for ((topic, group, id), mut queue_state) in saved.states {
            let Some(queue) =
                catalog.topics.get(&topic).and_then(|_| catalog.store.queue_or_create(&topic, id))
            else {
                continue;
            };

            let published = catalog.offsets.get(&group, &topic, id as i32);
            // Deleted messages are skipped later, where they are counted.
            queue_state.skip_to((published.unwrap_or(0).max(0) as u64).min(queue.next()));
            pop_state.on_delivered(&group, queue_state.in_flight());
            pop_state
                .get_or_create(&topic, &group)
                .lock()
                .slots
                .insert(id, Slot::new(queue, queue_state, published));
        }

        for ((topic, group), since) in saved.complete_to {
            let Some(subscription) = pop_state.get(&topic, &group) else { continue };
            if let Err(e) = copied::complete(&catalog.store, &subscription, since) {
                warn!(group, topic, "cannot read the last retries, some may be repeated: {e}");
            }
        }
        pop_state
    }

    /// Advances consumer offsets and writes a checkpoint of the changes. May block on disk I/O.
    pub fn save(&self, catalog: &Catalog) -> io::Result<()> {
        let mut journal = self.journal.lock();
        let safe = safe_offset(catalog);
        if self.is_empty() || self.generation != catalog.store.role_generation() {
            return Ok(());
        }

        self.all().iter().for_each(|subscription| subscription.publish(catalog, safe));
        self.write(catalog, &mut journal, self.all())?;
        // A subscription without other references cannot be locked, so this does not block.
        self.subscriptions.write().retain(|_, one| Arc::strong_count(one) > 1 || !one.lock().is_empty());
        Ok(())
    }

    pub(super) fn positions(&self, catalog: &Catalog, topic: &str, group: &str) -> BTreeMap<u32, Position> {
        let Some(subscription) = self.get(topic, group) else { return BTreeMap::new() };
        let position = |slot: &Slot| Position {
            next: slot.queue_state.next(),
            in_flight: slot.queue_state.in_flight() as u64,
            committed: slot.queue_state.committed(),
        };
        subscription.reconciled(catalog).slots.iter().map(|(id, slot)| (*id, position(slot))).collect()
    }

    /// Saves where a group has started to pop a topic. Choosing that again after a crash would skip the messages that
    /// were sent in between.
    pub(super) fn on_started(&self, catalog: &Catalog, subscription: &Arc<Subscription>, start: StartTime) {
        if start_time::record_if_new(catalog, &subscription.group, &subscription.topic, start) {
            start_time::save(catalog);
        }
        if start.time_ms > 0 {
            blocking(|| self.save_early(catalog, subscription));
        }
    }

    /// Checkpoints these subscriptions in one write. Like a send, it runs on the caller's thread unless it has to wait
    /// for the journal or to write a snapshot.
    fn save_changed(&self, catalog: &Catalog, changed: Vec<Arc<Subscription>>) -> io::Result<()> {
        let mut journal =
            self.journal.try_lock_for(FAST_LOCK_TIMEOUT).unwrap_or_else(|| blocking(|| self.journal.lock()));
        if journal.needs_snapshot(&catalog.store) {
            blocking(|| self.write(catalog, &mut journal, changed))
        } else {
            self.write(catalog, &mut journal, changed)
        }
    }

    /// Checkpoints one subscription immediately. After a failure, the next [`PopState::save`] retries or reports it.
    pub(super) fn save_early(&self, catalog: &Catalog, subscription: &Arc<Subscription>) {
        let _ = self.write(catalog, &mut self.journal.lock(), vec![subscription.clone()]);
    }

    /// See [`super::pop::Pop::reset_with`]. A concurrent pop may recreate state from the old offset. While the journal is
    /// locked that state reaches neither the log nor the offset table; afterwards it disagrees with the table and is
    /// dropped.
    pub(super) fn reset_with<T>(
        &self,
        catalog: &Catalog,
        polling: &Polling,
        scope: Scope<'_>,
        change: impl FnOnce(io::Result<()>) -> T,
    ) -> T {
        let mut journal = self.journal.lock();
        let mut affected = self.all();
        affected.retain(|subscription| scope.covers(subscription));
        for subscription in &affected {
            subscription.lock().drop_where(|id, _| scope.covers_queue(id));
        }
        if affected.is_empty() {
            return change(Ok(()));
        }

        let changed =
            change(self.write(catalog, &mut journal, affected.clone()).map(|()| catalog.store.flush_now()));
        affected.iter().for_each(|subscription| polling.wake(subscription.origin(), &subscription.group));
        changed
    }

    fn write(
        &self,
        catalog: &Catalog,
        journal: &mut Journal,
        changed: Vec<Arc<Subscription>>,
    ) -> io::Result<()> {
        let is_snapshot = journal.needs_snapshot(&catalog.store);
        let listed = if is_snapshot { self.all() } else { changed };
        let rows: Vec<Row> =
            listed.iter().flat_map(|subscription| subscription.take_rows(catalog, is_snapshot)).collect();
        if rows.is_empty() && !is_snapshot {
            return Ok(());
        }
        journal.write(catalog, self.generation, &rows, is_snapshot)
    }

    pub(super) fn get(&self, topic: &str, group: &str) -> Option<Arc<Subscription>> {
        self.subscriptions.read().get(&offsets::key(topic, group)).cloned()
    }

    pub(super) fn get_or_create(&self, topic: &str, group: &str) -> Arc<Subscription> {
        self.get(topic, group).unwrap_or_else(|| {
            let new = || Arc::new(Subscription::new(topic, group));
            self.subscriptions.write().entry(offsets::key(topic, group)).or_insert_with(new).clone()
        })
    }

    pub(super) fn all(&self) -> Vec<Arc<Subscription>> {
        self.subscriptions.read().values().cloned().collect()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.subscriptions.read().is_empty()
    }

    /// Returns the messages in flight, with those that were acknowledged since the last [`PopState::recount`].
    pub(super) fn in_flight(&self) -> usize {
        self.in_flight.load(Relaxed)
    }

    /// Returns how many of `wanted` more messages a group may have in flight.
    pub(super) fn room(&self, limit: usize, group: &str, wanted: usize) -> usize {
        let held = || Tenant::share(group).map(|share| share.held(&self.shares.lock()));
        (1..=wanted).rfind(|count| shares::decide(limit, self.in_flight(), held, *count).is_ok()).unwrap_or(0)
    }

    pub(super) fn on_delivered(&self, group: &str, messages: usize) {
        if messages > 0 {
            self.shares.lock().add(Tenant::holder_of_new(group), messages);
        }
        self.in_flight.fetch_add(messages, Relaxed);
    }

    /// Corrects the in-flight count, preserving concurrent increments. Returns the previous value, the highest that
    /// pops can have seen.
    pub(super) fn recount(&self) -> usize {
        let before = self.in_flight();
        let mut shares = Shares::default();
        for subscription in self.all() {
            let state = subscription.lock();
            let holder = match &state.tenant {
                Some(tenant) => tenant.share_in(&subscription.group).holder,
                None => Holder::of_name(&subscription.group),
            };
            shares.add(holder, state.in_flight());
        }

        let counted = shares.used();
        *self.shares.lock() = shares;
        self.in_flight.fetch_add(counted.wrapping_sub(before), Relaxed)
    }
}

/// Returns the physical offset up to which the log survives a power loss, and also a failover if sends wait for slaves.
pub(crate) fn safe_offset(catalog: &Catalog) -> u64 {
    let own = catalog.store.flushed_offset().min(catalog.store.confirmed());
    match catalog.live.load().required_acks() {
        0 | 1 => own,
        _ => own.min(*catalog.role.master().replicated().borrow()),
    }
}
