//! This gateway's subscribers, and their places in the log of each broker group. No I/O.
//!
//! A subscriber has one cursor per broker group. Everything before the cursor has been put into its outbox. Most cursors
//! follow the group's *live* reader, so a message is read once for all. A subscriber that is behind is served by a
//! *catch-up* read, which also serves every other subscriber whose cursor it reaches.

mod truncation;

use std::collections::BTreeSet;
use std::sync::Arc;

use protocol::message::Record;
use protocol::mqtt::{Positions, Read, ReadFrom, Subscription, Truncations};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::filters::Filters;
use super::mapping::Envelope;
use super::outbox::{Delivery, Message, Outbox, Source};
use super::topic_list::{Known, TopicList};

pub struct Hub {
    pub topics: TopicList,
    groups: Vec<Group>,
    /// Indexed by [`SubscriberId`].
    subscribers: Vec<Option<Subscriber>>,
    free_ids: Vec<SubscriberId>,
    filters: Filters<(SubscriberId, Arc<Subscription>)>,
}

pub type SubscriberId = usize;

struct Group {
    name: Arc<str>,
    /// Notified when a reader may have something new to do.
    changed: Arc<Notify>,
    known: Known,
    /// The offset of the live reader, while it runs.
    live: Option<u64>,
    /// The version of the topics in the live reader's current request.
    live_version: u64,
    /// The subscribers whose cursor is [`Cursor::Behind`] or [`Cursor::Since`].
    behind: BTreeSet<(Cursor, SubscriberId)>,
    /// The truncations of its log. All cursors reflect them.
    truncations: Truncations,
}

struct Subscriber {
    outbox: Arc<Outbox>,
    cursors: Vec<Cursor>,
    /// Where it began. This still holds for broker groups that the gateway has not seen yet.
    start: Positions,
    /// When it resumed its session. QoS 0 messages from before may have been delivered already.
    resumed: Option<Positions>,
    /// The version of the topics that a read must have to cover its filters.
    version: u64,
    /// Broker groups whose log was truncated at an unknown offset, so that those in `resumed` and in subscriptions no
    /// longer hold.
    truncated: Vec<usize>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Cursor {
    /// The offset must be looked up by this time.
    Since(i64),
    Behind(u64),
    /// Behind, and waiting for room in its outbox.
    Paused(u64),
    /// At the live reader, or at this offset if that is later.
    Live(u64),
}

/// Which subscribers a catch-up reader prefers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Priority {
    /// It collects the others on its way, so that many sessions cost few scans.
    Oldest,
    /// A short gap does not wait for a long one.
    Newest,
}

/// A read in progress.
#[derive(Clone, Copy)]
pub struct Pass {
    pub group: usize,
    pub is_live: bool,
    pub from: ReadFrom,
    version: u64,
    known: Known,
    /// The time of the last truncation that was known when it began.
    truncated_ms: i64,
}

impl Hub {
    pub fn new(list_id: u64) -> Hub {
        let (groups, subscribers, free_ids, filters) = Default::default();
        Hub { topics: TopicList::new(list_id, Instant::now()), groups, subscribers, free_ids, filters }
    }

    /// Adds a broker group unless it is known. Returns its index, and what notifies its readers.
    pub fn add_group(&mut self, name: &str) -> Option<(usize, Arc<Notify>)> {
        if self.groups.iter().any(|group| *group.name == *name) {
            return None;
        }
        let (changed, known, live, live_version, behind, truncations) = Default::default();
        self.groups.push(Group {
            name: name.into(),
            changed,
            known,
            live,
            live_version,
            behind,
            truncations,
        });
        let index = self.groups.len() - 1;
        (0..self.subscribers.len()).for_each(|id| self.place_at_start(id, index));
        Some((index, self.groups[index].changed.clone()))
    }

    /// Returns the offset of a broker group's live reader, and the truncations that it reflects.
    pub fn live_offset(&self, name: &str) -> Option<(u64, Truncations)> {
        let group = self.groups.iter().find(|group| *group.name == *name)?;
        Some((group.live?, group.truncations.clone()))
    }

    pub fn add_subscriber(
        &mut self,
        outbox: Arc<Outbox>,
        start: Positions,
        resumed: Option<Positions>,
    ) -> SubscriberId {
        let id = self.free_ids.pop().unwrap_or(self.subscribers.len());
        if id == self.subscribers.len() {
            self.subscribers.push(None);
        }
        self.subscribers[id] = Some(Subscriber {
            outbox,
            cursors: Vec::new(),
            start,
            resumed,
            version: 0,
            truncated: Vec::new(),
        });
        (0..self.groups.len()).for_each(|group| self.place_at_start(id, group));
        id
    }

    /// Removes a subscriber whose subscriptions have been removed.
    pub fn remove_subscriber(&mut self, id: SubscriberId) {
        let cursors = self.subscribers[id].take().map(|subscriber| subscriber.cursors).unwrap_or_default();
        self.groups
            .iter_mut()
            .zip(cursors)
            .for_each(|(group, cursor)| _ = group.behind.remove(&(cursor, id)));
        self.free_ids.push(id);
    }

    /// Adds or replaces a subscription. `is_new` tells which.
    pub fn subscribe(&mut self, id: SubscriberId, subscription: Arc<Subscription>, is_new: bool) {
        let version = if is_new { self.topics.add(&subscription.filter) } else { 0 };
        self.filters.insert(&subscription.clone().filter, id as u64, (id, subscription));
        let Some(subscriber) =
            self.subscribers[id].as_mut().filter(|subscriber| subscriber.version < version)
        else {
            return;
        };
        subscriber.version = version;
        for group in 0..self.groups.len() {
            // The response that the live reader waits for lacks the new topic.
            if let (Cursor::Live(_), Some(offset)) = (self.cursor(id, group), self.offset(id, group)) {
                self.place(id, group, Cursor::Behind(offset));
            }
        }
    }

    pub fn unsubscribe(&mut self, id: SubscriberId, filter: &str) {
        self.filters.remove(filter, id as u64);
        self.topics.remove(filter);
    }

    /// Returns where a new subscription begins: at `ends`, or at the subscriber's cursors if those are later.
    pub fn later_of(&self, id: SubscriberId, mut ends: Positions) -> Positions {
        for (index, group) in self.groups.iter().enumerate() {
            if let Some((cursor, end)) = self.offset(id, index).zip(ends.offset(&group.name)) {
                ends.set(&group.name, cursor.max(end));
            }
        }
        ends
    }

    /// Returns the positions before which the subscriber's connection has taken everything.
    pub fn positions(&self, id: SubscriberId) -> Positions {
        let subscriber = self.subscriber(id);
        let mut positions = subscriber.start.clone();
        for (index, group) in self.groups.iter().enumerate() {
            if let Some(offset) = subscriber.outbox.first_offset(index).or(self.offset(id, index)) {
                positions.set(&group.name, offset);
            }
        }
        positions
    }

    /// Lets reads serve a subscriber again, after its outbox has drained.
    pub fn resume(&mut self, id: SubscriberId) {
        for group in 0..self.groups.len() {
            if let Cursor::Paused(offset) = self.cursor(id, group) {
                self.place(id, group, Cursor::Behind(offset));
            }
        }
    }

    /// Empties a subscriber's outbox to free memory, and moves its cursors back so that it misses nothing.
    pub fn rewind(&mut self, id: SubscriberId) {
        let outbox = self.subscriber(id).outbox.clone();
        for group in 0..self.groups.len() {
            if let Some(offset) = outbox.first_offset(group).or(self.offset(id, group)) {
                self.place(id, group, Cursor::Paused(offset));
            }
        }
        outbox.clear_and_pause();
    }

    /// Begins the live reader's next read, or stops the reader if there are no subscribers.
    pub fn begin_live(&mut self, index: usize, wait_ms: u32) -> Option<(Pass, Read)> {
        if self.subscribers.len() == self.free_ids.len() {
            self.groups[index].live = None;
            return None;
        }
        let from = self.groups[index].live.map_or(ReadFrom::End, |offset| ReadFrom::Offset { offset });
        self.groups[index].live_version = self.topics.version;
        self.join_live(index);
        Some(self.begin(index, true, from, wait_ms))
    }

    /// Returns whether subscribers wait for the live reader to request more topics.
    pub fn is_outdated(&self, pass: &Pass) -> bool {
        pass.version < self.topics.version
    }

    /// Begins a catch-up read if a subscriber is behind. `skip` says which places must not be read now.
    pub fn begin_catch_up(
        &mut self,
        index: usize,
        priority: Priority,
        skip: impl Fn(ReadFrom) -> bool,
    ) -> Option<(Pass, Read)> {
        let group = &self.groups[index];
        let mut behind =
            group.behind.range(..(Cursor::Behind(group.live?), 0)).map(|(cursor, _)| match *cursor {
                Cursor::Since(ms) => ReadFrom::Time { ms },
                Cursor::Behind(offset) | Cursor::Paused(offset) | Cursor::Live(offset) => {
                    ReadFrom::Offset { offset }
                }
            });
        let from = match priority {
            Priority::Oldest => behind.find(|from| !skip(*from)),
            Priority::Newest => behind.rfind(|from| !skip(*from)),
        };
        Some(self.begin(index, false, from?, 0))
    }

    /// Records whether the master had the list of topics that a read referred to.
    pub fn on_response(&mut self, pass: &Pass, knows_list: bool) {
        self.groups[pass.group].known = if knows_list { pass.known } else { Known::default() };
    }

    /// Returns the offset from which a read covers the log. `from` is the one in its response.
    pub fn resolve(&mut self, pass: &Pass, from: u64) -> u64 {
        match pass.from {
            ReadFrom::Offset { offset } => return offset,
            ReadFrom::End => {}
            ReadFrom::Time { .. } if self.is_void(pass) => {}
            ReadFrom::Time { ms } => {
                let waiting = self.covered(pass, Cursor::Since(ms), Cursor::Since(ms + 1));
                waiting.into_iter().for_each(|id| self.place(id, pass.group, Cursor::Behind(from)));
            }
        }
        from
    }

    /// Puts a record into the outboxes of the subscribers that a read serves and that it is for. The read covers the
    /// log from `from` on. `build` is called at most once. Returns the number of deliveries.
    pub fn deliver(
        &mut self,
        (pass, from): (&Pass, u64),
        record: &Record<'_>,
        limit: usize,
        build: impl FnOnce(&Envelope<'_>, usize) -> Option<Arc<Message>>,
    ) -> usize {
        let (envelope, offset) =
            (Envelope::read(record.topic, record.properties), record.physical_offset as u64);
        if envelope.is_copy || self.is_void(pass) {
            return 0;
        }
        let mut matching = self.filters.matching(envelope.name, envelope.is_named);
        matching.retain(|(id, subscription)| {
            let subscriber = self.subscriber(*id);
            let is_served = match subscriber.cursors[pass.group] {
                Cursor::Live(cursor) => pass.is_live && cursor <= offset,
                Cursor::Behind(cursor) => {
                    !pass.is_live && (from..=offset).contains(&cursor) && subscriber.version <= pass.version
                }
                Cursor::Since(_) | Cursor::Paused(_) => false,
            };
            let group = &self.groups[pass.group];
            let is_after = |start: &Positions| match start.valid_offset(&group.name, &group.truncations) {
                Some(start) if !subscriber.truncated.contains(&pass.group) => offset >= start,
                _ => record.store_timestamp >= start.since_ms,
            };
            is_served
                && is_after(&subscription.start)
                && !(subscription.no_local && *subscriber.outbox.client_id == *envelope.publisher)
                && (subscription.qos.min(envelope.qos) > 0
                    || subscriber.resumed.as_ref().is_none_or(is_after))
        });
        let count = matching.len();
        let Some(message) = (count > 0).then(|| build(&envelope, count)).flatten() else { return 0 };
        matching.sort_unstable_by_key(|(id, _)| *id);
        let mut full = Vec::new();
        for same in matching.chunk_by(|a, b| a.0 == b.0) {
            let subscriptions = || same.iter().map(|(_, subscription)| subscription);
            let delivery = Delivery {
                message: message.clone(),
                qos: subscriptions().fold(0, |qos, subscription| subscription.qos.max(qos)).min(envelope.qos),
                retain: envelope.retain
                    && subscriptions().any(|subscription| subscription.retain_as_published),
                subscription_ids: subscriptions().filter_map(|subscription| subscription.id).collect(),
                source: Source::Log(pass.group),
            };
            if !self.subscriber(same[0].0).outbox.offer(delivery, limit, pass.is_live) {
                full.push(same[0].0);
            }
        }
        full.into_iter().for_each(|id| self.place(id, pass.group, Cursor::Paused(offset)));
        count
    }

    /// Records that a read has delivered all records from `from` up to `next`.
    pub fn advance(&mut self, pass: &Pass, from: u64, next: u64) {
        if self.is_void(pass) {
            return;
        }

        if pass.is_live {
            self.groups[pass.group].live = Some(next);
            if !self.groups[pass.group].behind.is_empty() {
                self.join_live(pass.group);
                self.groups[pass.group].changed.notify_waiters();
            }
        } else if from < next {
            let served = self.covered(pass, Cursor::Behind(from), Cursor::Behind(next));
            served.into_iter().for_each(|id| self.place(id, pass.group, Cursor::Behind(next)));
        }
    }

    fn begin(&mut self, group: usize, is_live: bool, from: ReadFrom, wait_ms: u32) -> (Pass, Read) {
        let (read, known) = self.topics.request(self.groups[group].known, from, wait_ms, Instant::now());
        let truncated_ms = self.groups[group].truncations.last_ms();
        (Pass { group, is_live, from, version: self.topics.version, known, truncated_ms }, read)
    }

    /// Returns the subscribers in a range of cursors whose topics a read has.
    fn covered(&self, pass: &Pass, from: Cursor, to: Cursor) -> Vec<SubscriberId> {
        let ids = self.groups[pass.group].behind.range((from, 0)..(to, 0)).map(|(_, id)| *id);
        ids.filter(|id| self.subscriber(*id).version <= pass.version).collect()
    }

    fn join_live(&mut self, index: usize) {
        let group = &self.groups[index];
        let Some(live) = group.live else { return };
        let ahead = group.behind.range((Cursor::Behind(live), 0)..).copied();
        let ahead: Vec<_> =
            ahead.filter(|(_, id)| self.subscriber(*id).version <= group.live_version).collect();
        ahead.into_iter().for_each(|(cursor, id)| self.place(id, index, cursor));
    }

    fn place_at_start(&mut self, id: SubscriberId, index: usize) {
        let Some(subscriber) = &mut self.subscribers[id] else { return };
        let start = &subscriber.start;
        let cursor =
            start.offset(&self.groups[index].name).map_or(Cursor::Since(start.since_ms), Cursor::Behind);
        subscriber.cursors.push(cursor);
        self.place(id, index, cursor);
        self.move_back(id, index);
    }

    /// Moves a cursor. One that is not behind the live reader joins it, if that reads the subscriber's topics.
    fn place(&mut self, id: SubscriberId, index: usize, cursor: Cursor) {
        let (group, Some(subscriber)) = (&mut self.groups[index], &mut self.subscribers[id]) else { return };
        let is_live = |offset| {
            group.live.is_some_and(|live| live <= offset) && subscriber.version <= group.live_version
        };
        let cursor = match cursor {
            Cursor::Behind(offset) if is_live(offset) => Cursor::Live(offset),
            other => other,
        };
        group.behind.remove(&(std::mem::replace(&mut subscriber.cursors[index], cursor), id));
        if matches!(cursor, Cursor::Since(_) | Cursor::Behind(_)) {
            group.behind.insert((cursor, id));
            group.changed.notify_waiters();
        }
    }

    fn offset(&self, id: SubscriberId, group: usize) -> Option<u64> {
        match self.cursor(id, group) {
            Cursor::Since(_) => None,
            Cursor::Behind(offset) | Cursor::Paused(offset) => Some(offset),
            Cursor::Live(offset) => Some(self.groups[group].live.map_or(offset, |live| live.max(offset))),
        }
    }

    fn cursor(&self, id: SubscriberId, group: usize) -> Cursor {
        self.subscriber(id).cursors[group]
    }

    fn subscriber(&self, id: SubscriberId) -> &Subscriber {
        self.subscribers[id].as_ref().expect("only a registered subscriber has an id")
    }
}

#[cfg(test)]
mod tests;
