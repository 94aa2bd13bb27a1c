//! Maps the existing lite topics to their slots. Derived entirely from the last record of each slot, and updated only
//! after such a record is appended.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use protocol::codes::ResponseCode;
use protocol::names::LITE_TOPIC;
use remoting::shares::{self, Exceeded, Shares};
use store::{Purpose, Queue, RoleGeneration, Store};

use super::Name;
use super::pointer::{self, Pointer};
use crate::base::budget;
use crate::base::clock::now_ms;
use crate::base::error::{ResponseError, append_error};
use crate::base::share::{Holder, Share};
use crate::log::replica::Replica;
use crate::log::writes::append::{Appended, append, internal_batch};

pub(super) struct Directory {
    generation: RoleGeneration,
    parents: HashMap<String, HashMap<Name, LiteTopic>>,
    /// Slots from this one on were never used.
    slots: u32,
    free: BTreeSet<u32>,
    shares: Shares<Holder>,
}

/// One lite topic. Offsets are those of its slot; clients see them minus `base`.
#[derive(Clone)]
pub(super) struct LiteTopic {
    pub slot: Arc<Queue>,
    pub base: u64,
    /// Store time of the last message, in ms since the Unix epoch.
    pub last_ms: i64,
    /// Physical offset of the last message.
    pub last_physical: u64,
    holder: Holder,
}

/// The target lite topics of a send, including new ones.
pub(super) type Assignments<'a> = HashMap<&'a str, LiteTopic>;

impl LiteTopic {
    /// Returns the first offset that retention has not removed.
    pub fn first(&self) -> u64 {
        self.slot.bounds().0.max(self.base)
    }

    /// Returns the offset up to which consumers may read.
    pub fn confirmed(&self) -> u64 {
        self.slot.bounds().1.max(self.base)
    }

    /// Converts a slot offset to the offset that clients see.
    pub fn client_offset(&self, offset: u64) -> i64 {
        offset.saturating_sub(self.base) as i64
    }

    /// Returns whether all its messages were deleted, by retention or with the parent topic.
    pub fn is_deleted(&self, store: &Store, parent: &str) -> bool {
        self.last_physical < store.begin() || store.is_dropped(parent, self.last_physical)
    }
}

impl Directory {
    /// Rebuilds the directory from the last record of every slot. Blocks on disk I/O.
    pub fn load(replica: &Replica) -> Result<Directory, ResponseError> {
        let queues = replica.store.queues_of(LITE_TOPIC);
        let slots = queues.last().map_or(0, |slot| slot.id + 1);
        let generation = replica.store.role_generation();
        let free = (0..slots).collect();
        let mut directory =
            Directory { generation, parents: HashMap::new(), slots, free, shares: Shares::default() };

        for slot in queues {
            let last = pointer::read(&replica.store, &slot, slot.next().saturating_sub(1), true)?;
            if let Some((Pointer { parent, name, base, at }, last_ms)) = last {
                let holder = Holder::of_name(&parent);
                directory.put(&parent, &name, LiteTopic { slot, base, last_ms, last_physical: at, holder });
            }
        }
        Ok(directory)
    }

    /// Returns how many slots are in use.
    pub fn len(&self) -> usize {
        self.slots as usize - self.free.len()
    }

    /// Returns how many slots the lite topics of a parent use.
    pub fn len_of(&self, parent: &str) -> usize {
        self.parents.get(parent).map_or(0, HashMap::len)
    }

    pub fn parents(&self) -> Vec<String> {
        self.parents.keys().cloned().collect()
    }

    /// Returns a lite topic, unless all its messages were deleted.
    pub fn get(&self, store: &Store, parent: &str, name: &str) -> Option<&LiteTopic> {
        self.find(parent, name).filter(|topic| !topic.is_deleted(store, parent))
    }

    /// Returns a lite topic, even if its messages were deleted and only its slot remains to be freed.
    pub fn find(&self, parent: &str, name: &str) -> Option<&LiteTopic> {
        self.parents.get(parent)?.get(name)
    }

    /// Returns the lite topics of a parent, including those whose messages were deleted.
    pub fn of(&self, parent: &str) -> impl Iterator<Item = (&Name, &LiteTopic)> {
        self.parents.get(parent).into_iter().flatten()
    }

    /// Chooses slots for the names that have none. They stay free until [`Directory::append`] has stored a pointer.
    pub fn assign_slots<'a>(
        &self,
        replica: &Replica,
        parent: &str,
        names: &BTreeSet<&'a str>,
        share: Option<Share>,
    ) -> Result<Assignments<'a>, ResponseError> {
        let limit = replica.config.max_lite_topics;
        let mut free = self.free.iter().copied().chain(self.slots..);
        let mut added = 0;
        let holder = share.map_or_else(|| Holder::of_name(parent), |share| share.holder);

        let place = |name: &&'a str| {
            if let Some(topic) = self.find(parent, name) {
                return Ok((*name, topic.clone()));
            }

            added += 1;
            let room = shares::decide(limit, self.len(), || Some(share?.held(&self.shares)), added);
            let mut create = || replica.store.queue_or_create(LITE_TOPIC, free.next()?);
            let slot = room.and_then(|()| create().ok_or(Exceeded::Limit)).map_err(|exceeded| {
                let reason = budget::explain(exceeded);
                let remark = format!(
                    "lite topic [{name}] not created: this broker holds at most {limit}{reason}; raise maxLmqConsumeQueueNum, or set lite.topic.expiration on [{parent}]"
                );
                ResponseError::new(ResponseCode::LMQ_QUOTA_EXCEEDED, remark)
            })?;
            Ok((*name, LiteTopic { base: slot.next(), slot, last_ms: 0, last_physical: 0, holder }))
        };

        names.iter().map(place).collect()
    }

    /// Appends a pointer for each message, given by lite topic and physical offset.
    pub fn append(
        &mut self,
        replica: &Replica,
        parent: &str,
        assignments: &Assignments<'_>,
        messages: &[(&str, u64)],
        received_at: Instant,
    ) -> Appended {
        // A message that was just stored must get its pointer, even if that exceeds the disk watermark.
        let mut batch = internal_batch(self.generation, Purpose::Bookkeeping);
        for &(name, at) in messages {
            let LiteTopic { slot, base, .. } = &assignments[name];
            let pointer = Pointer { parent: parent.to_owned(), name: name.to_owned(), base: *base, at };
            pointer::push(replica, &mut batch, slot, Some(&pointer));
        }

        let appended = append(replica, &mut batch, received_at);
        let last_ms = now_ms();
        for &(name, last_physical) in &messages[..appended.stored] {
            self.put(parent, name, LiteTopic { last_ms, last_physical, ..assignments[name].clone() });
        }
        appended
    }

    /// Frees the slots of lite topics, which must exist.
    pub fn end(
        &mut self,
        replica: &Replica,
        parent: &str,
        names: &[Name],
        ended: &AtomicU64,
    ) -> Result<(), ResponseError> {
        let mut batch = internal_batch(self.generation, Purpose::Bookkeeping);
        let Some(topics) = self.parents.get_mut(parent).filter(|_| !names.is_empty()) else { return Ok(()) };

        names.iter().for_each(|name| pointer::push(replica, &mut batch, &topics[name].slot, None));
        let Appended { stored, failure, .. } = append(replica, &mut batch, Instant::now());

        for topic in names[..stored].iter().filter_map(|name| topics.remove(name)) {
            self.free.insert(topic.slot.id);
            self.shares.remove(&topic.holder, 1);
        }
        ended.fetch_add(stored as u64, Relaxed);
        if topics.is_empty() {
            self.parents.remove(parent);
        }

        if stored == names.len() { Ok(()) } else { Err(append_error(failure.as_ref())) }
    }

    fn put(&mut self, parent: &str, name: &str, topic: LiteTopic) {
        let id = topic.slot.id;
        self.free.extend(self.slots..id);
        self.free.remove(&id);
        self.slots = self.slots.max(id + 1);

        let holder = topic.holder;
        if self.parents.entry(parent.to_owned()).or_default().insert(name.into(), topic).is_none() {
            self.shares.add(holder, 1);
        }
    }
}
