//! All POP state of one role generation: loaded from the log at its start and checkpointed as it changes.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicUsize, Ordering::Relaxed};

use parking_lot::{Mutex, RwLock};
use store::Term;
use tracing::warn;

use super::checkpoint::{Journal, Row};
use super::subscription::{Slot, Subscription, start_at};
use crate::broker::Broker;
use crate::tables::offsets;

/// The POP state of a master.
pub struct Shares {
    pub(super) term: Term,
    /// Keyed by `topic@group`.
    subscriptions: RwLock<BTreeMap<String, Arc<Subscription>>>,
    journal: Mutex<Journal>,
    in_flight: AtomicUsize,
    /// The period in which [`super::revive::round`] last checked the timestamps of all in-flight messages.
    pub(super) times_checked: AtomicI64,
}

/// A group's position in a queue that it pops.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Position {
    /// The first offset that was never delivered.
    pub next: u64,
    /// Messages before it that are not acknowledged.
    pub in_flight: u64,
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
    fn covers(self, one: &Subscription) -> bool {
        match self {
            Scope::Topic(topic) => one.topic == topic,
            Scope::Group(group) => one.group == group,
            Scope::Queues(key, _) => key.rsplit_once('@') == Some((&one.topic, &one.group)),
        }
    }

    fn covers_queue(self, id: u32) -> bool {
        !matches!(self, Scope::Queues(_, queues) if !queues.contains_key(&(id as i32)))
    }
}

impl Shares {
    /// Loads the state from the last checkpoint. Without one, groups start at their consumer offsets, which skips no
    /// message.
    pub(super) fn load(broker: &Broker, term: Term) -> Shares {
        let (journal, saved) = Journal::open(&broker.store).unwrap_or_else(|e| {
            warn!("the checkpoint of popped messages cannot be read, groups go on at their consumer offsets: {e}");
            Default::default()
        });
        let shares = Shares {
            term,
            subscriptions: RwLock::default(),
            journal: Mutex::new(journal),
            in_flight: 0.into(),
            times_checked: 0.into(),
        };
        for ((topic, group, id), mut share) in saved {
            let Some(queue) =
                broker.topics.get(&topic).and_then(|_| broker.store.queue_or_create(&topic, id))
            else {
                continue;
            };
            let published = broker.offsets.get(&group, &topic, id as i32);
            share.skip_to(start_at(&queue, published));
            shares.on_handed_out(share.in_flight());
            shares.get_or_create(&topic, &group).lock().slots.insert(id, Slot::new(queue, share, published));
        }
        shares
    }

    /// Advances consumer offsets and writes a checkpoint of the changes. May block on disk I/O.
    pub fn save(&self, broker: &Broker) -> io::Result<()> {
        let (mut journal, safe) = (self.journal.lock(), safe_offset(broker));
        if self.is_empty() || self.term != broker.store.term() {
            return Ok(());
        }
        self.all().iter().for_each(|subscription| subscription.publish(broker, safe));
        self.write(broker, &mut journal, self.all())?;
        // A subscription without other references cannot be locked, so this does not block.
        self.subscriptions.write().retain(|_, one| Arc::strong_count(one) > 1 || !one.lock().is_empty());
        Ok(())
    }

    pub(super) fn positions(&self, broker: &Broker, topic: &str, group: &str) -> BTreeMap<u32, Position> {
        let Some(subscription) = self.get(topic, group) else { return BTreeMap::new() };
        let position =
            |slot: &Slot| Position { next: slot.share.next(), in_flight: slot.share.in_flight() as u64 };
        subscription.reconciled(broker).slots.iter().map(|(id, slot)| (*id, position(slot))).collect()
    }

    /// Checkpoints one subscription immediately. After a failure, the next [`PopState::save`] retries or reports it.
    pub(super) fn save_early(&self, broker: &Broker, subscription: &Arc<Subscription>) {
        let _ = self.write(broker, &mut self.journal.lock(), vec![subscription.clone()]);
    }

    /// See [`super::Pop::reset_with`]. A concurrent pop may recreate state from the old offset. While the journal is
    /// locked that state reaches neither the log nor the offset table; afterwards it disagrees with the table and is
    /// dropped.
    pub(super) fn forgetting<T>(
        &self,
        broker: &Broker,
        scope: Scope<'_>,
        change: impl FnOnce(io::Result<()>) -> T,
    ) -> T {
        let mut journal = self.journal.lock();
        let mut touched = self.all();
        touched.retain(|one| scope.covers(one));
        for one in &touched {
            one.lock().drop_where(|id, _| scope.covers_queue(id));
        }
        if touched.is_empty() {
            return change(Ok(()));
        }
        let changed =
            change(self.write(broker, &mut journal, touched.clone()).map(|()| broker.store.flush_now()));
        touched.iter().for_each(|one| broker.pop.polling.wake(one.origin(), &one.group));
        changed
    }

    fn write(
        &self,
        broker: &Broker,
        journal: &mut Journal,
        changed: Vec<Arc<Subscription>>,
    ) -> io::Result<()> {
        let is_snapshot = journal.needs_snapshot(&broker.store);
        let listed = if is_snapshot { self.all() } else { changed };
        let rows: Vec<Row> = listed.iter().flat_map(|one| one.take_rows(broker, is_snapshot)).collect();
        if rows.is_empty() && !is_snapshot {
            return Ok(());
        }
        journal.write(broker, self.term, &rows, is_snapshot)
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

    pub(super) fn on_handed_out(&self, messages: usize) {
        self.in_flight.fetch_add(messages, Relaxed);
    }

    /// Corrects the in-flight count, preserving concurrent increments. Returns the previous value, the highest that
    /// pops can have seen.
    pub(super) fn recount(&self) -> usize {
        let before = self.in_flight();
        let counted: usize = self.all().iter().map(|one| one.lock().in_flight()).sum();
        self.in_flight.fetch_add(counted.wrapping_sub(before), Relaxed)
    }
}

/// Returns the physical offset up to which the log survives a power loss, and also a failover if sends wait for slaves.
fn safe_offset(broker: &Broker) -> u64 {
    let own = broker.store.flushed_offset().min(broker.store.confirmed());
    match broker.live.load().required_acks() {
        0 | 1 => own,
        _ => own.min(*broker.terms.leader().replicated().borrow()),
    }
}
