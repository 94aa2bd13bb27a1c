//! The start time, the read history, the pending resets and the counts of lost messages of each consumer group and topic, in
//! `subscriptions.jsonl`. [`crate::messaging::consumption`] decides what they are.
//!
//! The table is a part of [`super::offsets::Offsets`], and is persisted, replicated and deleted with the offsets. A
//! change applies in memory first, so that a loss is counted on a full disk too.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering::Relaxed};

use parking_lot::Mutex;
use protocol::bodies::read_history::{Filter, ReadHistory};
use protocol::bodies::subscriptions::{
    KeyMove, LossCount, Losses, OrderFacts, PendingResets, ResentLetters, StartTime, Subscription,
    SubscriptionCursor, SubscriptionPage, SubscriptionQuery,
};
use protocol::names::ORDER_GROUP;
use remoting::shares::{self, Shares};

use crate::base::clock::now_ms;
use crate::base::journal::{Journal, LoadError};
use crate::base::offsets::key;
use crate::base::share::Holder;
use crate::base::tenant::Tenant;
use crate::catalog::tables::unlogged::Unlogged;

/// Maximum number of subscriptions and of their queues in a page, unless one subscription has more.
const MAX_PAGE_ITEMS: usize = 8192;
/// This much of a read history counts as one more item.
const HISTORY_ITEM_BYTES: usize = 512;
/// Maximum number of remembered group deletions.
const MAX_DELETIONS: usize = 1024;

/// All subscriptions, under `topic@group`.
pub struct Subscriptions {
    inner: Mutex<Inner>,
    journal: Mutex<Journal>,
    /// [`SubscriptionCursor::process`]. Never 0.
    process: u64,
    has_moves: Arc<AtomicBool>,
}

#[derive(Default)]
struct Inner {
    table: BTreeMap<Arc<str>, Entry>,
    /// Group and topic of all entries.
    by_group: BTreeSet<(Box<str>, Box<str>)>,
    /// The keys of all entries, by [`Entry::number`].
    by_number: BTreeMap<u64, Arc<str>>,
    /// The keys of the entries that count any lost messages.
    with_losses: BTreeSet<String>,
    /// The highest [`Entry::number`].
    last_number: u64,
    shares: Shares<Holder>,
    /// Keys that changed since they were last persisted.
    dirty: BTreeSet<String>,
    unlogged: Unlogged,
    /// Whether any topic has ever had a move of keys. Until then, reads need not look for one.
    has_moves: Arc<AtomicBool>,
    /// The groups whose offsets were deleted, and when. Newest first.
    deletions: VecDeque<(String, i64)>,
}

struct Entry {
    subscription: Subscription,
    /// Its place in the order of pages. It moves to the end when its start time changes.
    number: u64,
    holder: Holder,
}

impl Subscriptions {
    /// Loads the table from a directory.
    pub fn load(dir: &Path) -> Result<Subscriptions, LoadError> {
        let (journal, table) = Journal::open::<Subscription>(&dir.join("subscriptions.jsonl"))?;
        let mut inner = Inner::default();
        for (key, stored) in table {
            inner.edit(&key, |subscription| *subscription = stored);
        }
        inner.dirty.clear();

        let process = rand::random::<u64>() >> 1 | 1;
        Ok(Subscriptions {
            has_moves: inner.has_moves.clone(),
            inner: Mutex::new(inner),
            journal: Mutex::new(journal),
            process,
        })
    }

    /// Returns the stored start time of a group on a topic.
    pub fn start(&self, group: &str, topic: &str) -> Option<StartTime> {
        self.inner.lock().table.get(&*key(topic, group))?.subscription.start
    }

    /// Returns all that is stored about a group on a topic.
    pub fn get(&self, group: &str, topic: &str) -> Option<Subscription> {
        Some(self.inner.lock().table.get(&*key(topic, group))?.subscription.clone())
    }

    /// Returns [`ReadHistory::broadcasting_since_ms`]. Every heartbeat asks for it, so this copies no history.
    pub fn broadcasting_since_ms(&self, group: &str, topic: &str) -> Option<i64> {
        self.inner.lock().table.get(&*key(topic, group))?.subscription.history.as_ref()?.broadcasting_since_ms
    }

    /// Returns the groups that have a start time on a topic.
    pub fn started_groups(&self, topic: &str) -> Vec<String> {
        let inner = self.inner.lock();
        let started = inner.of_topic(topic).filter(|(_, entry)| entry.subscription.start.is_some());
        started.map(|(key, _)| key[topic.len() + 1..].to_owned()).collect()
    }

    /// Returns every group that has an entry for a topic, and whether it has a start time.
    pub fn groups_of(&self, topic: &str) -> Vec<(String, bool)> {
        let inner = self.inner.lock();
        let group = |key: &str| key[topic.len() + 1..].to_owned();
        inner.of_topic(topic).map(|(key, entry)| (group(key), entry.subscription.start.is_some())).collect()
    }

    /// Changes which dead letters of a topic count as resent.
    pub fn edit_resent(&self, group: &str, topic: &str, change: impl FnOnce(&mut ResentLetters)) {
        self.inner.lock().edit(&key(topic, group), |subscription| change(&mut subscription.resent));
    }

    /// Changes the read history, which starts as `initial`.
    pub fn edit_history(
        &self,
        group: &str,
        topic: &str,
        initial: ReadHistory,
        change: impl FnOnce(&mut ReadHistory),
    ) {
        self.inner
            .lock()
            .edit(&key(topic, group), |subscription| change(subscription.history.get_or_insert(initial)));
    }

    /// Returns what matters when the keys of a topic move.
    pub fn order_facts(&self, topic: &str) -> OrderFacts {
        self.inner.lock().order_facts(topic).cloned().unwrap_or_default()
    }

    /// Returns one time of [`Subscriptions::order_facts`], without a copy of the rest.
    pub fn delayed_until_ms(&self, topic: &str, has_key: bool) -> i64 {
        let inner = self.inner.lock();
        let facts = inner.order_facts(topic);
        facts.map_or(0, |facts| if has_key { facts.keyed_until_ms } else { facts.delayed_until_ms })
    }

    /// Returns whether [`Subscriptions::key_moves`] may return any. Takes no lock.
    #[inline]
    pub fn has_moves(&self) -> bool {
        self.has_moves.load(Relaxed)
    }

    /// Returns the wanted moves of a topic's keys, oldest first.
    pub fn key_moves(&self, topic: &str, is_wanted: impl Fn(&KeyMove) -> bool) -> Vec<KeyMove> {
        if !self.has_moves() {
            return Vec::new();
        }

        let inner = self.inner.lock();
        let moves = inner.order_facts(topic).into_iter().flat_map(|facts| &facts.moves);
        moves.filter(|moved| is_wanted(moved)).cloned().collect()
    }

    /// Changes the [`Subscriptions::order_facts`] of a topic.
    pub fn edit_order_facts(&self, topic: &str, change: impl FnOnce(&mut OrderFacts)) {
        self.inner.lock().edit(&key(topic, ORDER_GROUP), |subscription| {
            change(subscription.order.get_or_insert_default())
        });
    }

    /// Stores the pending resets of a key.
    pub(super) fn set_pending_resets(&self, key: &str, ranges: Vec<PendingResets>) {
        let mut inner = self.inner.lock();
        if !ranges.is_empty() || inner.table.contains_key(key) {
            inner.edit(key, |subscription| subscription.pending_resets = ranges);
        }
    }

    /// Returns the keys that have pending resets, with those.
    pub(super) fn pending_resets(&self) -> Vec<(Arc<str>, Vec<PendingResets>)> {
        let inner = self.inner.lock();
        let pending = inner.table.iter().filter(|(_, entry)| !entry.subscription.pending_resets.is_empty());
        pending.map(|(key, entry)| (key.clone(), entry.subscription.pending_resets.clone())).collect()
    }

    /// Returns the keys whose consumers skip messages, with their current filters.
    pub fn current_filters(&self) -> Vec<(Arc<str>, Vec<Filter>)> {
        let everything = Filter::new("", "");
        let current = |(key, entry): (&Arc<str>, &Entry)| {
            let history = entry.subscription.history.as_ref()?;
            history.current_filters().find(|filter| **filter != everything)?;
            Some((key.clone(), history.current_filters().cloned().collect()))
        };
        self.inner.lock().table.iter().filter_map(current).collect()
    }

    /// Returns the number of subscriptions.
    pub(crate) fn len(&self) -> usize {
        self.inner.lock().table.len()
    }

    /// Returns whether a group may get another subscription, if the table may hold `limit`.
    pub(crate) fn has_room(&self, group: &str, limit: usize) -> bool {
        let inner = self.inner.lock();
        let held = || Tenant::share(group).map(|share| share.held(&inner.shares));
        shares::decide(limit, inner.table.len(), held, 1).is_ok()
    }

    /// Sets a start time, unless an earlier one is stored. `deleted_to` has the minimum offsets of the topic's queues,
    /// below which a new subscription has lost nothing.
    pub fn start_at(&self, group: &str, topic: &str, start: StartTime, deleted_to: BTreeMap<u32, u64>) {
        self.inner.lock().edit(&key(topic, group), |subscription| match &mut subscription.start {
            Some(stored) if stored.time_ms <= start.time_ms => {}
            // A broker group that met the group late must not make it, and with it the topic, count as new here.
            Some(stored) => *stored = StartTime { joined_ms: stored.joined_ms.min(start.joined_ms), ..start },
            None => {
                subscription.start = Some(start);
                subscription.counted_to.extend(deleted_to);
            }
        });
    }

    /// Returns the offset below which the deleted messages of a queue are accounted for.
    pub fn counted_to(&self, group: &str, topic: &str, queue: u32) -> u64 {
        let inner = self.inner.lock();
        let entry = inner.table.get(&*key(topic, group));
        entry.and_then(|entry| entry.subscription.counted_to.get(&queue)).copied().unwrap_or(0)
    }

    /// Counts those of a loss's messages that are not counted yet, and returns their number.
    pub fn count(&self, loss: &Loss<'_>, now_ms: i64) -> u64 {
        let mut messages = 0;
        self.inner.lock().edit(&key(loss.topic, loss.group), |subscription| {
            let counted_to = subscription.counted_to.entry(loss.queue).or_default();
            messages = loss.in_flight + loss.offsets.end.saturating_sub(loss.offsets.start.max(*counted_to));
            *counted_to = loss.offsets.end.max(*counted_to);

            if messages > 0 {
                let counted = LossCount { messages, last_time_ms: now_ms };
                subscription.deleted_unread.get_or_insert_default().add(counted);
            }
        });
        messages
    }

    /// Returns what retention has deleted before a group consumed it.
    pub fn deleted_unread(&self, group: &str, topic: &str) -> Option<LossCount> {
        self.inner.lock().table.get(&*key(topic, group))?.subscription.deleted_unread
    }

    /// Counts messages that an administrator has made a group skip.
    pub fn count_skipped(&self, group: &str, topic: &str, skipped: LossCount) {
        self.inner.lock().edit(&key(topic, group), |subscription| {
            subscription.skipped.get_or_insert_default().add(skipped)
        });
    }

    /// See [`Subscription::inherit`].
    pub fn inherit(&self, key: &str, broker_name: &str, losses: Losses) {
        self.inner.lock().edit(key, |subscription| subscription.inherit(broker_name, losses));
    }

    /// Returns whether the table has an entry for a group and topic.
    pub fn contains(&self, group: &str, topic: &str) -> bool {
        self.inner.lock().table.contains_key(&*key(topic, group))
    }

    /// Calls `each` for every topic and subscription of one group. Blocks changes meanwhile.
    pub fn visit_group(&self, group: &str, mut each: impl FnMut(&str, &Subscription)) {
        let inner = self.inner.lock();
        for topic in inner.topics_of(group) {
            each(topic, &inner.table[&*key(topic, group)].subscription);
        }
    }

    /// Like [`Subscriptions::visit`], for the subscriptions that count any lost messages.
    pub fn visit_losses(&self, mut each: impl FnMut(&str, &str, &Subscription)) {
        let inner = self.inner.lock();
        for key in &inner.with_losses {
            if let Some((topic, group)) = key.rsplit_once('@') {
                each(group, topic, &inner.table[key.as_str()].subscription);
            }
        }
    }

    /// Returns the whole table.
    pub fn all(&self) -> BTreeMap<String, Subscription> {
        self.inner
            .lock()
            .table
            .iter()
            .map(|(key, entry)| (key.to_string(), entry.subscription.clone()))
            .collect()
    }

    /// Returns the subscriptions that were added, or got another start time or filter, after the cursor of a query.
    pub fn page(&self, query: &SubscriptionQuery, now_ms: i64) -> SubscriptionPage {
        let after = if query.cursor.process == self.process { query.cursor.after } else { 0 };
        let inner = self.inner.lock();
        let next = SubscriptionCursor { process: self.process, after: inner.last_number };
        let mut page = SubscriptionPage {
            broker_time_ms: now_ms,
            next,
            stores_losses: true,
            ..SubscriptionPage::default()
        };

        let mut items = 0;
        for (key, entry) in inner.entries_after(after, &query.topics) {
            if items >= MAX_PAGE_ITEMS {
                page.has_more = true;
                page.next.after = entry.number - 1;
                break;
            }

            let listed = if query.starts_only {
                let history = entry.subscription.history.as_ref().and_then(differing_filters);
                Subscription { start: entry.subscription.start, history, ..Subscription::default() }
            } else {
                entry.subscription.clone()
            };
            items += 1 + listed.counted_to.len() + listed.inherited.len();
            items += listed.history.as_ref().map_or(0, |it| it.max_encoded_bytes() / HISTORY_ITEM_BYTES);
            if listed.start.is_some() || !query.starts_only {
                page.subscriptions.insert(key.to_string(), listed);
            }
        }
        page
    }

    /// Applies a change of the master. Queues that it does not list keep their offsets.
    pub fn put(&self, key: &str, changed: Option<Subscription>) {
        let mut inner = self.inner.lock();
        let Some(changed) = changed else { return inner.remove(key) };

        inner.edit(key, |subscription| {
            let mut counted_to = std::mem::take(&mut subscription.counted_to);
            counted_to.extend(changed.counted_to);
            *subscription = Subscription { counted_to, ..changed };
        });
    }

    /// Replaces the table with that of the master or of a snapshot.
    pub fn replace(&self, table: BTreeMap<String, Subscription>) {
        let mut inner = self.inner.lock();
        let gone = Vec::from_iter(inner.table.keys().filter(|key| !table.contains_key(&***key)).cloned());
        gone.iter().for_each(|key| inner.remove(key));
        for (key, new) in table {
            inner.edit(&key, |subscription| *subscription = new);
        }
    }

    /// Returns when a group's offsets were last deleted, if this process remembers it.
    pub fn deleted_ms(&self, group: &str) -> Option<i64> {
        self.inner.lock().deletions.iter().find(|(deleted, _)| deleted == group).map(|(_, at_ms)| *at_ms)
    }

    /// Returns the keys that changed since the last call. `None` marks a removed key.
    pub fn take_changed(&self) -> Vec<(String, Option<Subscription>)> {
        let mut inner = self.inner.lock();
        let unlogged = inner.unlogged.take();
        inner.look_up(unlogged)
    }

    /// Marks keys as changed again, after logging them has failed.
    pub fn restore_changed(&self, keys: impl Iterator<Item = String>) {
        self.inner.lock().unlogged.extend(keys);
    }

    /// Persists the changed keys. Durable on return. After an error, the next call retries them.
    pub fn persist(&self) -> io::Result<()> {
        let mut journal = self.journal.lock();
        let changed = {
            let mut inner = self.inner.lock();
            let dirty = std::mem::take(&mut inner.dirty);
            inner.look_up(dirty)
        };

        let live = self.inner.lock().table.len();
        journal.save_changed(changed, live, || self.all(), |keys| self.inner.lock().dirty.extend(keys))
    }

    pub(super) fn set_tracking(&self, is_tracking: bool) {
        self.inner.lock().unlogged.is_tracking = is_tracking;
    }

    pub(super) fn remove_group(&self, group: &str, now_ms: i64) {
        let mut inner = self.inner.lock();
        let keys = Vec::from_iter(inner.topics_of(group).map(|topic| key(topic, group)));
        keys.iter().for_each(|key| inner.remove(key));

        inner.deletions.push_front((group.to_owned(), now_ms));
        inner.deletions.truncate(MAX_DELETIONS);
    }

    pub(super) fn remove_topic(&self, topic: &str) {
        let mut inner = self.inner.lock();
        let keys = Vec::from_iter(inner.of_topic(topic).map(|(key, _)| key.clone()));
        keys.iter().for_each(|key| inner.remove(key));
    }
}

/// Since when a master that is new or cut off has not learned the start times of the other broker groups.
pub struct Uninformed(AtomicI64);

impl Default for Uninformed {
    fn default() -> Uninformed {
        Uninformed(AtomicI64::new(i64::MAX))
    }
}

impl Uninformed {
    /// Sets the time, or clears it.
    pub fn set(&self, since_ms: Option<i64>) {
        self.0.store(since_ms.unwrap_or(i64::MAX), Relaxed);
    }

    /// Returns the start time of a group that seems to be new now. An uninformed master may be wrong about that, so the
    /// group gets all messages that this master has accepted.
    pub fn new_start_ms(&self) -> i64 {
        now_ms().min(self.0.load(Relaxed))
    }
}

/// Messages of one queue that were deleted before a group consumed them.
#[derive(Debug, Clone)]
pub struct Loss<'a> {
    /// The consumer group.
    pub group: &'a str,
    /// The topic. For a lite topic, its parent.
    pub topic: &'a str,
    /// The queue id. For a lite topic, its slot.
    pub queue: u32,
    /// The queue offsets of the messages that were never delivered.
    pub offsets: Range<u64>,
    /// How many more were delivered, but not acknowledged.
    pub in_flight: u64,
}

impl Inner {
    fn order_facts(&self, topic: &str) -> Option<&OrderFacts> {
        self.table.get(&*key(topic, ORDER_GROUP))?.subscription.order.as_deref()
    }

    /// Changes a subscription, which is created if it is missing.
    fn edit(&mut self, key: &str, edit: impl FnOnce(&mut Subscription)) {
        let old = self.table.get(key).map(|entry| &entry.subscription);
        let mut new = old.cloned().unwrap_or_default();
        edit(&mut new);
        if old == Some(&new) {
            return;
        }

        if new.order.as_ref().is_some_and(|order| !order.moves.is_empty()) {
            self.has_moves.store(true, Relaxed);
        }

        let is_news = old.is_none_or(|old| old.start != new.start || has_new_filter(old, &new));
        if new.deleted_unread.or(new.skipped).is_some() {
            self.with_losses.insert(key.to_owned());
        } else {
            self.with_losses.remove(key);
        }

        let shared_key = self.table.get_key_value(key).map_or_else(|| key.into(), |(key, _)| key.clone());
        let entry = self.table.entry(shared_key.clone()).or_insert_with(|| {
            let pair = key.rsplit_once('@');
            self.by_group.extend(pair.map(|(topic, group)| (group.into(), topic.into())));
            let holder = Tenant::holder_of_new(pair.map_or(key, |(_, group)| group));
            self.shares.add(holder, 1);
            Entry { subscription: Subscription::default(), number: 0, holder }
        });
        entry.subscription = new;

        if is_news {
            self.by_number.remove(&entry.number);
            self.last_number += 1;
            entry.number = self.last_number;
            self.by_number.insert(entry.number, shared_key);
        }
        self.changed(key);
    }

    fn remove(&mut self, key: &str) {
        let Some(entry) = self.table.remove(key) else { return };
        self.shares.remove(&entry.holder, 1);
        self.by_number.remove(&entry.number);
        self.with_losses.remove(key);
        if let Some((topic, group)) = key.rsplit_once('@') {
            self.by_group.remove(&(group.into(), topic.into()));
        }
        self.changed(key);
    }

    fn changed(&mut self, key: &str) {
        assert_eq!(self.by_number.len(), self.table.len(), "every subscription has one place in the pages");
        self.unlogged.on_change(key);
        self.dirty.insert(key.to_owned());
    }

    fn topics_of<'a>(&'a self, group: &'a str) -> impl Iterator<Item = &'a str> {
        let pairs = self.by_group.range((group.into(), Box::default())..);
        pairs.take_while(move |(of, _)| **of == *group).map(|(_, topic)| &**topic)
    }

    fn of_topic<'a>(&'a self, topic: &str) -> impl Iterator<Item = (&'a Arc<str>, &'a Entry)> + use<'a> {
        let prefix: Arc<str> = key(topic, "").into();
        self.table.range(prefix.clone()..).take_while(move |(key, _)| key.starts_with(&*prefix))
    }

    /// Returns the entries with a higher number in order, only those of `topics` unless there are none. Reading them
    /// page by page passes over the table at most once, and not at all if the topics have few entries.
    fn entries_after<'a>(
        &'a self,
        number: u64,
        topics: &'a BTreeSet<String>,
    ) -> Box<dyn Iterator<Item = (&'a Arc<str>, &'a Entry)> + 'a> {
        let mut few = Vec::from_iter(topics.iter().flat_map(|it| self.of_topic(it)).take(MAX_PAGE_ITEMS));
        if !topics.is_empty() && few.len() < MAX_PAGE_ITEMS {
            few.sort_unstable_by_key(|(_, entry)| entry.number);
            return Box::new(few.into_iter().filter(move |(_, entry)| entry.number > number));
        }

        let is_wanted = |key: &str| key.rsplit_once('@').is_some_and(|(topic, _)| topics.contains(topic));
        let keys = self.by_number.range(number.saturating_add(1)..).map(|(_, key)| key);
        Box::new(
            keys.filter(move |key| topics.is_empty() || is_wanted(key)).map(|key| (key, &self.table[key])),
        )
    }

    fn look_up(&self, keys: BTreeSet<String>) -> Vec<(String, Option<Subscription>)> {
        let with_value = |key: String| {
            let subscription = self.table.get(key.as_str()).map(|entry| entry.subscription.clone());
            (key, subscription)
        };
        keys.into_iter().map(with_value).collect()
    }
}

/// Returns whether a change has added a filter to a group that already had one.
fn has_new_filter(old: &Subscription, new: &Subscription) -> bool {
    let Some((old, new)) = old.history.as_ref().zip(new.history.as_ref()) else { return false };
    let is_new = |filter: &Filter| old.current_filters().all(|known| known != filter);

    new.current_filters().nth(1).is_some() && new.current_filters().any(is_new)
}

/// Returns a history with nothing but the current filters, if there are several.
fn differing_filters(history: &ReadHistory) -> Option<ReadHistory> {
    history.current_filters().nth(1)?;

    let current = history.filters.iter().filter(|known| known.ended_ms.is_none());
    Some(ReadHistory { filters: current.cloned().collect(), ..ReadHistory::default() })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn start(table: &Subscriptions, group: &str, topic: &str, time_ms: i64) {
        table.start_at(group, topic, StartTime::at(time_ms), BTreeMap::new());
    }

    #[test]
    fn the_earliest_start_and_the_count_survive_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let table = Subscriptions::load(dir.path()).unwrap();
        [20, 10, 30].into_iter().for_each(|time_ms| start(&table, "G", "T", time_ms));
        let count =
            |offsets| table.count(&Loss { group: "G", topic: "T", queue: 1, offsets, in_flight: 0 }, 7);
        assert_eq!([2..5, 2..5, 3..9].map(count), [3, 0, 4], "each message counts once");
        table.persist().unwrap();

        let stored = Subscriptions::load(dir.path()).unwrap().all();
        assert_eq!(
            serde_json::to_string(&stored).unwrap(),
            r#"{"T@G":{"start":{"timeMs":10},"deletedUnread":{"messages":7,"lastTimeMs":7},"countedTo":{"1":9}}}"#
        );
    }

    #[test]
    fn an_earlier_start_does_not_make_the_first_contact_later() {
        let dir = tempfile::tempdir().unwrap();
        let table = Subscriptions::load(dir.path()).unwrap();
        let late = StartTime { joined_ms: Some(90), ..StartTime::FIRST };

        for (group, joined_ms) in [("known", Some(10)), ("unknown", None)] {
            table.start_at(group, "T", StartTime { joined_ms, ..StartTime::at(10) }, BTreeMap::new());
            table.start_at(group, "T", late, BTreeMap::new());
            assert_eq!(table.start(group, "T"), Some(StartTime { joined_ms, ..StartTime::FIRST }), "{group}");
        }
    }

    #[test]
    fn a_deletion_removes_only_its_own_topic_or_group() {
        let dir = tempfile::tempdir().unwrap();
        let table = Subscriptions::load(dir.path()).unwrap();
        for (group, topic) in [("G", "T"), ("G", "T2"), ("G2", "T2"), ("H", "T")] {
            start(&table, group, topic, 1);
        }

        table.remove_topic("T");
        table.remove_group("G", 5);
        assert_eq!(Vec::from_iter(table.all().into_keys()), ["T2@G2"]);
        assert_eq!(["G", "G2"].map(|group| table.deleted_ms(group)), [Some(5), None]);
    }

    #[test]
    fn pages_list_everything_once_and_then_only_new_start_times() {
        let dir = tempfile::tempdir().unwrap();
        let table = Subscriptions::load(dir.path()).unwrap();
        (0..=MAX_PAGE_ITEMS).for_each(|n| start(&table, &format!("G{n}"), "T", 9));

        let page = |cursor| table.page(&SubscriptionQuery { cursor, ..SubscriptionQuery::default() }, 0);
        let first = page(SubscriptionCursor::default());
        let second = page(first.next);
        assert_eq!((first.subscriptions.len(), first.has_more), (MAX_PAGE_ITEMS, true));
        assert_eq!((second.subscriptions.len(), second.has_more), (1, false));
        assert!(page(second.next).subscriptions.is_empty());

        start(&table, "G0", "T", 1);
        assert_eq!(Vec::from_iter(page(second.next).subscriptions.into_keys()), ["T@G0"]);
        assert_eq!(
            page(SubscriptionCursor { process: 2, ..second.next }).subscriptions.len(),
            MAX_PAGE_ITEMS
        );
    }

    #[test]
    fn pages_of_a_topic_list_all_its_subscriptions_and_no_other() {
        let dir = tempfile::tempdir().unwrap();
        let table = Subscriptions::load(dir.path()).unwrap();
        start(&table, "G", "T", 9);
        (0..=MAX_PAGE_ITEMS).for_each(|n| start(&table, &format!("G{n}"), "T2", 9));
        start(&table, "H", "T", 9);

        for (topic, expected) in [("T", vec![2]), ("T2", vec![MAX_PAGE_ITEMS, 1]), ("T3", vec![0])] {
            let mut query = SubscriptionQuery { topics: [topic.to_owned()].into(), ..Default::default() };
            let mut sizes = Vec::new();
            loop {
                let page = table.page(&query, 0);
                sizes.push(page.subscriptions.len());
                query.cursor = page.next;
                if !page.has_more {
                    break;
                }
            }
            assert_eq!(sizes, expected, "{topic}");
        }
    }

    #[test]
    fn a_search_for_losses_visits_only_the_subscriptions_that_have_any() {
        let dir = tempfile::tempdir().unwrap();
        let table = Subscriptions::load(dir.path()).unwrap();
        for group in ["Intact", "Skipped", "Deleted", "Replaced"] {
            start(&table, group, "T", 1);
        }
        for group in ["Skipped", "Deleted", "Replaced"] {
            table.count_skipped(group, "T", LossCount { messages: 1, last_time_ms: 1 });
        }
        table.count(&Loss { group: "Unread", topic: "T", queue: 0, offsets: 0..1, in_flight: 0 }, 1);
        table.remove_group("Deleted", 2);
        table.put("T@Replaced", Some(Subscription::default()));

        let mut visited = Vec::new();
        table.visit_losses(|group, _, _| visited.push(group.to_owned()));
        assert_eq!(visited, ["Skipped", "Unread"]);
    }

    #[test]
    fn released_order_facts_open() {
        let released = include_str!("../../../../tests/released/1.0.0-formats/order-facts.json");
        let dir = tempfile::tempdir().unwrap();
        let table = Subscriptions::load(dir.path()).unwrap();
        table.put("T@CID_RMQ_SYS_GANTRY_ORDER", Some(serde_json::from_str(released).unwrap()));

        let moved = KeyMove { revision: 2, closed: 2..4, closed_at: 900, opened: 0..1, opened_at: 700 };
        assert_eq!(
            (table.order_facts("T").delayed_until_ms, table.key_moves("T", |_| true)),
            (1_800_000_005_000, vec![moved])
        );
    }
}
