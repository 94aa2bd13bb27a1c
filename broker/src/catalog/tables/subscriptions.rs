//! The start time, the read history and the counts of lost messages of each consumer group and topic, in
//! `subscriptions.jsonl`. [`crate::messaging::consumption`] decides what they are.
//!
//! The table is a part of [`super::offsets::Offsets`], and is persisted, replicated and deleted with the offsets. A
//! change applies in memory first, so that a loss is counted on a full disk too.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};

use parking_lot::Mutex;
use protocol::bodies::read_history::ReadHistory;
use protocol::bodies::subscriptions::{
    LossCount, Losses, StartTime, Subscription, SubscriptionCursor, SubscriptionPage,
};
use remoting::shares::{self, Shares};

use crate::base::clock::now_ms;
use crate::base::journal::{Journal, LoadError};
use crate::base::offsets::key;
use crate::base::share::Holder;
use crate::base::tenant::Tenant;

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
}

#[derive(Default)]
struct Inner {
    table: BTreeMap<String, Entry>,
    /// Group and topic of all entries.
    by_group: BTreeSet<(Box<str>, Box<str>)>,
    /// The highest [`Entry::number`].
    last_number: u64,
    shares: Shares<Holder>,
    /// Keys that changed since they were last persisted.
    dirty: BTreeSet<String>,
    /// Keys that changed since they were last logged for slaves. `None` while changes are not tracked.
    unlogged: Option<BTreeSet<String>>,
    removed_topics: u64,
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
        Ok(Subscriptions { inner: Mutex::new(inner), journal: Mutex::new(journal), process })
    }

    /// Returns the stored start time of a group on a topic.
    pub fn start(&self, group: &str, topic: &str) -> Option<StartTime> {
        self.inner.lock().table.get(&key(topic, group))?.subscription.start
    }

    /// Returns all that is stored about a group on a topic.
    pub fn get(&self, group: &str, topic: &str) -> Option<Subscription> {
        Some(self.inner.lock().table.get(&key(topic, group))?.subscription.clone())
    }

    /// Returns the groups that have a start time on a topic.
    pub fn started_groups(&self, topic: &str) -> Vec<String> {
        let prefix = key(topic, "");
        let inner = self.inner.lock();
        let entries = inner
            .table
            .range(prefix.clone()..)
            .map_while(|(key, entry)| Some((key.strip_prefix(&prefix)?, entry)));
        entries
            .filter(|(_, entry)| entry.subscription.start.is_some())
            .map(|(group, _)| group.to_owned())
            .collect()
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
            Some(stored) => *stored = start,
            None => {
                subscription.start = Some(start);
                subscription.counted_to.extend(deleted_to);
            }
        });
    }

    /// Returns the offset below which the deleted messages of a queue are accounted for.
    pub fn counted_to(&self, group: &str, topic: &str, queue: u32) -> u64 {
        let inner = self.inner.lock();
        let entry = inner.table.get(&key(topic, group));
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
        self.inner.lock().table.get(&key(topic, group))?.subscription.deleted_unread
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
        self.inner.lock().table.contains_key(&key(topic, group))
    }

    /// Calls `each` for every topic and subscription of one group. Blocks changes meanwhile.
    pub fn visit_group(&self, group: &str, mut each: impl FnMut(&str, &Subscription)) {
        let inner = self.inner.lock();
        let pairs = inner.by_group.range((group.into(), Box::default())..);
        for (_, topic) in pairs.take_while(|(of, _)| **of == *group) {
            each(topic, &inner.table[&key(topic, group)].subscription);
        }
    }

    /// Calls `each` for every group, topic and subscription. Blocks changes meanwhile.
    pub fn visit(&self, mut each: impl FnMut(&str, &str, &Subscription)) {
        for (key, entry) in &self.inner.lock().table {
            if let Some((topic, group)) = key.rsplit_once('@') {
                each(group, topic, &entry.subscription);
            }
        }
    }

    /// Returns the whole table.
    pub fn all(&self) -> BTreeMap<String, Subscription> {
        self.inner.lock().table.iter().map(|(key, entry)| (key.clone(), entry.subscription.clone())).collect()
    }

    /// Returns the subscriptions that were added, or got another start time, after a cursor.
    pub fn page(&self, cursor: SubscriptionCursor, now_ms: i64) -> SubscriptionPage {
        let after = if cursor.process == self.process { cursor.after } else { 0 };
        let inner = self.inner.lock();
        let next = SubscriptionCursor { process: self.process, after: inner.last_number };
        let mut page = SubscriptionPage {
            broker_time_ms: now_ms,
            next,
            stores_losses: true,
            ..SubscriptionPage::default()
        };
        if after == inner.last_number {
            return page;
        }

        let mut later: Vec<_> = inner.table.iter().filter(|(_, entry)| entry.number > after).collect();
        later.sort_unstable_by_key(|(_, entry)| entry.number);

        let mut items = 0;
        for (key, entry) in later {
            if items >= MAX_PAGE_ITEMS {
                page.has_more = true;
                page.next.after = entry.number - 1;
                break;
            }
            items += 1 + entry.subscription.counted_to.len() + entry.subscription.inherited.len();
            items += entry
                .subscription
                .history
                .as_ref()
                .map_or(0, |it| it.max_encoded_bytes() / HISTORY_ITEM_BYTES);
            page.subscriptions.insert(key.clone(), entry.subscription.clone());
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
        inner.remove_where(|key| !table.contains_key(key));
        for (key, new) in table {
            inner.edit(&key, |subscription| *subscription = new);
        }
    }

    /// Returns when a group's offsets were last deleted, if this process remembers it.
    pub fn deleted_ms(&self, group: &str) -> Option<i64> {
        self.inner.lock().deletions.iter().find(|(deleted, _)| deleted == group).map(|(_, at_ms)| *at_ms)
    }

    /// Returns how often subscriptions were removed with their topic.
    pub fn removed_topics(&self) -> u64 {
        self.inner.lock().removed_topics
    }

    /// Returns the keys that changed since the last call. `None` marks a removed key.
    pub fn take_changed(&self) -> Vec<(String, Option<Subscription>)> {
        let mut inner = self.inner.lock();
        let unlogged = inner.unlogged.as_mut().map(std::mem::take).unwrap_or_default();
        inner.look_up(unlogged)
    }

    /// Marks keys as changed again, after logging them has failed.
    pub fn restore_changed(&self, keys: impl Iterator<Item = String>) {
        if let Some(unlogged) = &mut self.inner.lock().unlogged {
            unlogged.extend(keys);
        }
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

    pub(super) fn track_changes(&self) {
        self.inner.lock().unlogged.get_or_insert_default();
    }

    pub(super) fn remove_group(&self, group: &str, now_ms: i64) {
        let mut inner = self.inner.lock();
        inner.remove_where(|key| key.rsplit_once('@').is_some_and(|(_, of)| of == group));
        inner.deletions.push_front((group.to_owned(), now_ms));
        inner.deletions.truncate(MAX_DELETIONS);
    }

    pub(super) fn remove_topic(&self, topic: &str) {
        let prefix = key(topic, "");
        let mut inner = self.inner.lock();
        let keys = inner.table.range(prefix.clone()..).map(|(key, _)| key);
        let keys: Vec<String> = keys.take_while(|key| key.starts_with(&prefix)).cloned().collect();
        keys.iter().for_each(|key| inner.remove(key));
        inner.removed_topics += u64::from(!keys.is_empty());
    }
}

/// Since when a new master has not learned the start times of the other broker groups.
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
    /// Changes a subscription, which is created if it is missing.
    fn edit(&mut self, key: &str, edit: impl FnOnce(&mut Subscription)) {
        let old = self.table.get(key).map(|entry| &entry.subscription);
        let mut new = old.cloned().unwrap_or_default();
        edit(&mut new);
        if old == Some(&new) {
            return;
        }

        let has_new_start = old.is_none_or(|old| old.start != new.start);
        let entry = self.table.entry(key.to_owned()).or_insert_with(|| {
            let holder = Tenant::holder_of_new(key.rsplit_once('@').map_or(key, |(_, group)| group));
            self.shares.add(holder, 1);
            Entry { subscription: Subscription::default(), number: 0, holder }
        });
        entry.subscription = new;
        if has_new_start {
            self.last_number += 1;
            entry.number = self.last_number;
        }
        self.changed(key);
    }

    fn remove(&mut self, key: &str) {
        if let Some(entry) = self.table.remove(key) {
            self.shares.remove(&entry.holder, 1);
            self.changed(key);
        }
    }

    fn remove_where(&mut self, is_removed: impl Fn(&str) -> bool) {
        let keys: Vec<String> = self.table.keys().filter(|key| is_removed(key)).cloned().collect();
        keys.iter().for_each(|key| self.remove(key));
    }

    fn changed(&mut self, key: &str) {
        if let Some((topic, group)) = key.rsplit_once('@') {
            let pair = (group.into(), topic.into());
            if self.table.contains_key(key) {
                self.by_group.insert(pair);
            } else {
                self.by_group.remove(&pair);
            }
        }

        if let Some(unlogged) = &mut self.unlogged {
            unlogged.insert(key.to_owned());
        }
        self.dirty.insert(key.to_owned());
    }

    fn look_up(&self, keys: BTreeSet<String>) -> Vec<(String, Option<Subscription>)> {
        let with_value = |key: String| {
            let subscription = self.table.get(&key).map(|entry| entry.subscription.clone());
            (key, subscription)
        };
        keys.into_iter().map(with_value).collect()
    }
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

        let first = table.page(SubscriptionCursor::default(), 0);
        let second = table.page(first.next, 0);
        assert_eq!((first.subscriptions.len(), first.has_more), (MAX_PAGE_ITEMS, true));
        assert_eq!((second.subscriptions.len(), second.has_more), (1, false));
        assert!(table.page(second.next, 0).subscriptions.is_empty());

        start(&table, "G0", "T", 1);
        assert_eq!(Vec::from_iter(table.page(second.next, 0).subscriptions.into_keys()), ["T@G0"]);
        assert_eq!(
            table.page(SubscriptionCursor { process: 2, ..second.next }, 0).subscriptions.len(),
            MAX_PAGE_ITEMS
        );
    }
}
