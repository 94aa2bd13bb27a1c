//! The POP state of one group in one topic, and its synchronization with the consumer offset table.
//!
//! The table follows the POP state only as far as the log is durable. Its file and its copies on slaves can be ahead of
//! the log, and an offset past a message whose retry copy is then lost would lose that message. When anything else
//! changes an offset, the table wins and the POP state restarts from there.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use protocol::bodies::read_history::GapCause;
use protocol::bodies::subscriptions::StartTime;
use protocol::codes::ResponseCode;
use store::Queue;
use tokio::sync::Semaphore;

use super::checkpoint::{Change, Row};
use super::queue_state::QueueState;
use crate::base::clock::blocking;
use crate::base::error::ResponseError;
use crate::base::offsets;
use crate::base::offsets::Queues;
use crate::base::tenant::Tenant;
use crate::catalog::limits;
use crate::catalog::state::Catalog;
use crate::catalog::tables::readers::LastFilter;
use crate::catalog::tables::subscriptions::Loss;
use crate::messaging::reads::cold;
use crate::messaging::subscriptions::{deleted_unread, new_group, read_history, start_time};

/// How long to wait for a lock before yielding the worker thread. A task that holds it for longer than this is
/// probably blocked on disk I/O.
pub(super) const FAST_LOCK_TIMEOUT: Duration = Duration::from_millis(1);

/// One group on one topic, which may be a retry topic.
pub struct Subscription {
    pub topic: String,
    pub group: String,
    state: Mutex<State>,
}

#[derive(Default)]
pub struct State {
    /// Keyed by queue id.
    pub slots: BTreeMap<u32, Slot>,
    /// Number of pops that returned messages or went to the disk. Determines the queue that the next pop starts at.
    pub turn: usize,
    /// The user of the latest request. Background tasks count offsets and messages in flight against its shares.
    pub tenant: Option<Tenant>,
    /// When a pop, a peek or a notification last looked at the queues. Not persisted.
    pub visited_at: Option<Instant>,
    pub filter: LastFilter,
    /// Queues whose state was dropped since the last checkpoint.
    removed: BTreeSet<u32>,
}

/// Where a group starts that is new to a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Start {
    First,
    /// Now, unless it is expected to get earlier messages.
    NearEnd,
    /// Like [`Start::NearEnd`], but from this time.
    Since(StartTime),
    /// Nowhere yet: the request is rejected, so that the proxy starts the group on all masters.
    Deferred,
}

/// A queue with its POP state and consumer offset bookkeeping.
pub struct Slot {
    pub queue: Arc<Queue>,
    pub queue_state: QueueState,
    /// There is nothing to revive before this time.
    pub due_ms: i64,
    /// Makes the pops that wait for the disk take turns. Otherwise all would read the same messages, and one would get them.
    pub disk_readers: Arc<Semaphore>,
    /// Alive while a pop reads the next messages without the subscription's lock.
    pub disk_read: Weak<()>,
    /// The attempt id of the last orderly pop that went to the disk. If its client repeats it, it must get the same queue.
    pub disk_attempt_id: Option<String>,
    /// The value last written to or read from the offset table.
    published: Option<i64>,
    /// The next value for the table, and the physical offset that must be safe first.
    pending: Option<(i64, u64)>,
    is_saved: bool,
}

impl Slot {
    pub fn new(queue: Arc<Queue>, queue_state: QueueState, published: Option<i64>) -> Slot {
        Slot {
            queue,
            queue_state,
            due_ms: 0,
            disk_readers: Arc::new(Semaphore::new(1)),
            disk_attempt_id: None,
            disk_read: Weak::new(),
            published,
            pending: None,
            is_saved: false,
        }
    }

    /// Moves past the messages below `min`, which retention has deleted, and counts them as lost to `group`. Returns how
    /// many were in flight.
    pub fn skip_deleted(&mut self, catalog: &Catalog, group: &str, min: u64) -> u64 {
        let offsets = self.queue_state.next()..min;
        let in_flight = self.queue_state.skip_to(min) as u64;
        if in_flight > 0 || !offsets.is_empty() {
            let loss = Loss { group, topic: &self.queue.topic, queue: self.queue.id, offsets, in_flight };
            deleted_unread::count(catalog, &loss);
        }
        in_flight
    }

    /// Counts the leading in-flight `offsets` as done. The archive has nothing from the first of them up to `to`. Returns
    /// their number.
    pub fn drop_expired(&mut self, offsets: &[u64], to: u64) -> u64 {
        let expired = offsets.iter().take_while(|offset| (offsets[0]..to).contains(offset)).count();
        offsets[..expired].iter().for_each(|offset| self.queue_state.complete(*offset));
        expired as u64
    }
}

impl State {
    /// Drops the state of matching queues. The next checkpoint records the removal.
    pub fn drop_where(&mut self, should_drop: impl Fn(u32, &Slot) -> bool) {
        self.removed.extend(self.slots.extract_if(.., |id, slot| should_drop(*id, slot)).map(|(id, _)| id));
    }

    /// Returns whether it has no state, in memory or in the log.
    pub fn is_empty(&self) -> bool {
        self.slots.is_empty() && self.removed.is_empty()
    }

    pub fn in_flight(&self) -> usize {
        self.slots.values().map(|slot| slot.queue_state.in_flight()).sum()
    }
}

impl Subscription {
    pub fn new(topic: &str, group: &str) -> Subscription {
        Subscription { topic: topic.to_owned(), group: group.to_owned(), state: Mutex::default() }
    }

    pub fn lock(&self) -> MutexGuard<'_, State> {
        self.state.try_lock_for(FAST_LOCK_TIMEOUT).unwrap_or_else(|| blocking(|| self.state.lock()))
    }

    /// Locks the state and drops queues that were deleted or whose consumer offset was changed externally.
    pub fn reconciled(&self, catalog: &Catalog) -> MutexGuard<'_, State> {
        let mut state = self.lock();
        let table = catalog.offsets.of(&self.group, &self.topic);
        state.drop_where(|id, slot| {
            slot.queue.is_removed() || table.get(&(id as i32)) != slot.published.as_ref()
        });
        state
    }

    /// Returns the topic that consumers request: for a retry topic, the original one.
    pub fn origin(&self) -> &str {
        protocol::pop::origin(&self.topic, &self.group).unwrap_or(&self.topic)
    }

    /// Returns how long ago the group started: `None` if it is new to the topic, `i64::MAX` if it reads from the first
    /// message.
    pub fn age_ms(&self, catalog: &Catalog, now_ms: i64) -> Option<i64> {
        let is_unread = self.is_unread(catalog, &self.reconciled(catalog));
        match start_time::find(catalog, &self.group, &self.topic) {
            Some(start) if start.time_ms > 0 => Some((now_ms - start.time_ms).max(0)),
            None if is_unread => None,
            _ => Some(i64::MAX),
        }
    }

    /// Returns whether the group has no position in any queue of the topic on this broker.
    fn is_unread(&self, catalog: &Catalog, state: &State) -> bool {
        state.slots.is_empty() && !catalog.offsets.has_any(&self.group, &self.topic)
    }

    /// Returns where the group starts if it has not read the topic here.
    fn decide_start(&self, catalog: &Catalog, requested: Start) -> Result<StartTime, ResponseError> {
        let of_new_group = |requested| new_group::start(catalog, &self.group, &self.topic, requested);
        let start = match (requested, start_time::find(catalog, &self.group, &self.topic)) {
            (Start::First, _) => StartTime::FIRST,
            (Start::Since(requested), Some(stored)) if requested.time_ms < stored.time_ms => requested,
            (_, Some(stored)) => stored,
            (Start::Since(requested), None) => of_new_group(requested),
            (Start::NearEnd, None) => of_new_group(StartTime::at(catalog.uninformed.new_start_ms())),
            (Start::Deferred, None) => {
                let remark =
                    format!("group[{}] is new to topic[{}], send START_POP_GROUP", self.group, self.topic);
                return Err(ResponseError::new(ResponseCode::QUERY_NOT_FOUND, remark));
            }
        };
        Ok(start)
    }

    /// Creates missing state for the first `queues` queues. If the group had not read the topic here, returns where it
    /// has started, for [`super::PopState::on_started`].
    pub fn fill(
        &self,
        catalog: &Catalog,
        queues: u32,
        start: Start,
    ) -> Result<Option<StartTime>, ResponseError> {
        let mut state = self.reconciled(catalog);
        state.tenant = Tenant::current();
        state.visited_at = Some(Instant::now());

        // Queues that are added later are read from their start, or the messages before the next pop would be skipped.
        let is_unread = self.is_unread(catalog, &state);
        let start = if is_unread { self.decide_start(catalog, start)? } else { StartTime::FIRST };

        let missing: Vec<u32> = (0..queues).filter(|id| !state.slots.contains_key(id)).collect();
        limits::check_offsets(catalog, &self.group, &self.topic, missing.iter().map(|id| *id as i32))
            .map_err(|error| ResponseError::failed(error.remark))?;

        // All offsets are found before any is used. After an error, the remaining queues would count as added later.
        let mut slots = Vec::new();
        for queue in missing.into_iter().filter_map(|id| catalog.store.queue_or_create(&self.topic, id)) {
            let published = catalog.offsets.get(&self.group, &self.topic, queue.id as i32);
            let offset = if start.time_ms <= 0 {
                start_at(catalog, &queue, published)
            } else if new_group::wants_no_earlier_messages(&self.group) {
                start_time::offset_since(catalog, &queue, start.time_ms)?
            } else {
                // A pop does not say from which time the consumer wants older messages.
                start_time::offset(catalog, &queue, StartTime::at(start.time_ms))?
            };
            slots.push((queue.id, Slot::new(queue, QueueState::new(offset), published)));
        }

        for (_, slot) in &slots {
            if start.time_ms > 0 {
                read_history::add_gap(
                    catalog,
                    &self.group,
                    &slot.queue,
                    0..slot.queue_state.next(),
                    GapCause::NoDelivery,
                );
            }

            let deleted_to = slot.queue_state.next().min(slot.queue.bounds().0);
            if deleted_to > 0 && !cold::covers(catalog, &self.topic) {
                blocking(|| deleted_unread::on_skipped(catalog, &self.group, &slot.queue, 0..deleted_to));
            }
        }
        state.slots.extend(slots);
        Ok(is_unread.then_some(start))
    }

    /// Advances the consumer offsets, given the physical offset up to which the log is durable.
    pub fn publish(&self, catalog: &Catalog, safe: u64) {
        let mut state = self.reconciled(catalog);
        let mut moved = Queues::new();
        for (id, slot) in &mut state.slots {
            let now = (slot.queue_state.committed() as i64, catalog.store.written());
            let newest = [Some(now), slot.pending].into_iter().flatten().find(|(_, end)| *end <= safe);
            if let Some((offset, _)) = newest {
                slot.pending = None;
                if slot.published.replace(offset) != Some(offset) {
                    moved.insert(*id as i32, offset);
                }
            }
            slot.pending.get_or_insert(now);
        }

        if !moved.is_empty() {
            let key = offsets::key(&self.topic, &self.group);
            Tenant::scope(state.tenant.clone(), || catalog.offsets.put(&key, moved));
        }
    }

    /// Returns this subscription's checkpoint rows and marks them as saved.
    pub fn take_rows(&self, catalog: &Catalog, is_snapshot: bool) -> Vec<Row> {
        let mut state = self.reconciled(catalog);
        let key = |id| (self.topic.clone(), self.group.clone(), id);
        let mut rows: Vec<Row> =
            std::mem::take(&mut state.removed).into_iter().map(|id| (key(id), Change::Gone)).collect();

        for (id, slot) in &mut state.slots {
            let change = if std::mem::replace(&mut slot.is_saved, true) && !is_snapshot {
                slot.queue_state.take_delta().map(Change::Part)
            } else {
                Some(Change::Whole(slot.queue_state.take_snapshot()))
            };
            rows.extend(change.map(|change| (key(*id), change)));
        }
        rows
    }
}

/// Returns where a group with this consumer offset starts. Its first pop skips what the archive no longer has.
pub fn start_at(catalog: &Catalog, queue: &Queue, offset: Option<i64>) -> u64 {
    let min = if cold::covers(catalog, &queue.topic) { 0 } else { queue.bounds().0 };
    (offset.unwrap_or(0).max(0) as u64).max(min).min(queue.next())
}
