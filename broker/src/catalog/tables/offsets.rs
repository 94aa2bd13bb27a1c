//! Consumer offsets per group and queue. They are kept in memory and changes are persisted every few seconds, so a
//! crash causes a few seconds of redelivery but skips nothing.

mod table;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Instant;

use parking_lot::Mutex;
use protocol::bodies::data_version::DataVersion;
use protocol::bodies::subscriptions::Subscription;
use protocol::names::is_system_group;

use crate::base::clock::now_ms;
use crate::base::journal::{Journal, LoadError};
use crate::base::offsets::{Queues, key};
use crate::base::share::Share;
use crate::catalog::tables::resets::{Position, Resets};
use crate::catalog::tables::subscriptions::Subscriptions;
use crate::catalog::tables::unlogged::Unlogged;
use table::Table;

/// All consumer offsets, under `topic@group` as in Java.
pub struct Offsets {
    /// What else is stored under these keys. It is persisted, replicated and deleted with the offsets.
    pub subscriptions: Subscriptions,
    inner: Mutex<Inner>,
    /// Whether any offset reset is pending, which lets pulls skip the lock. Modified only under the lock.
    resetting: AtomicBool,
    count: Arc<AtomicUsize>,
    journal: Mutex<Journal>,
}

#[derive(Default)]
struct Inner {
    table: Table,
    /// Keys that changed since they were last persisted.
    dirty: BTreeSet<String>,
    /// With `dirty`, the keys that changed since the statistics were sampled. `None` before the first sample.
    unsampled: Option<BTreeSet<String>>,
    unlogged: Unlogged,
    resets: Resets,
    version: DataVersion,
}

impl Inner {
    fn look_up(&self, keys: BTreeSet<String>) -> Vec<(String, Option<Queues>)> {
        let with_value = |key: String| {
            let queues = self.table.get(&key).cloned();
            (key, queues)
        };
        keys.into_iter().map(with_value).collect()
    }

    fn set(&mut self, key: String, queue: i32, offset: i64) {
        if self.table.set(&key, queue, offset) {
            self.changed(key);
        }
    }

    fn put(&mut self, key: &str, queues: impl IntoIterator<Item = (i32, i64)>) {
        let set = |(queue, offset): &(i32, i64)| self.table.set(key, *queue, *offset);
        if queues.into_iter().filter(set).count() > 0 {
            self.changed(key.to_owned());
        }
    }

    fn position(&self, key: &str, queue: i32, own: i64) -> Position {
        let stored = self.table.get(key).and_then(|queues| queues.get(&queue));
        Position { own, stored: stored.copied().unwrap_or(own) }
    }

    fn accepts(&self, key: &str, queue: i32, offset: i64) -> bool {
        self.resets.is_empty() || self.resets.accepts(key, queue, self.position(key, queue, offset))
    }

    fn changed(&mut self, key: String) {
        self.unlogged.on_change(&key);
        self.dirty.insert(key);
    }
}

impl Offsets {
    /// Loads the table from a directory.
    pub fn load(dir: &Path, now_ms: i64) -> Result<Offsets, LoadError> {
        let (journal, table) = Journal::open::<Queues>(&dir.join("offsets.jsonl"))?;
        let version = DataVersion { counter: 0, state_version: 0, timestamp: now_ms };
        let inner = Inner { table: table.into_iter().collect(), version, ..Inner::default() };
        let offsets = Offsets {
            subscriptions: Subscriptions::load(dir)?,
            count: inner.table.count.clone(),
            inner: Mutex::new(inner),
            resetting: AtomicBool::new(false),
            journal: Mutex::new(journal),
        };

        offsets.resume_resets();
        Ok(offsets)
    }

    /// Returns how many offsets there are, over all groups and queues. Takes no lock.
    pub fn count(&self) -> usize {
        self.count.load(Ordering::Relaxed)
    }

    /// Returns how many offsets count against a share.
    pub fn held(&self, share: Share) -> usize {
        share.held(&self.inner.lock().table.shares)
    }

    /// Returns the next offset a group will consume.
    pub fn get(&self, group: &str, topic: &str, queue: i32) -> Option<i64> {
        self.inner.lock().table.get(&key(topic, group))?.get(&queue).copied()
    }

    /// Sets an offset unconditionally, even to a lower value.
    pub fn set(&self, group: &str, topic: &str, queue: i32, offset: i64) {
        self.inner.lock().set(key(topic, group), queue, offset);
    }

    /// Applies a consumer's commit, unless it conflicts with a pending offset reset.
    pub fn commit(&self, group: &str, topic: &str, queue: i32, offset: i64) {
        let key = key(topic, group);
        let mut inner = self.inner.lock();
        if inner.accepts(&key, queue, offset) {
            inner.set(key, queue, offset);
        }
    }

    /// Returns whether [`Offsets::commit`] would apply this offset.
    pub fn accepts(&self, group: &str, topic: &str, queue: i32, offset: i64) -> bool {
        !self.is_resetting() || self.inner.lock().accepts(&key(topic, group), queue, offset)
    }

    /// Resets a group's offsets, also for running consumers; see [`super::resets`].
    pub fn reset(&self, key: &str, queues: &Queues) {
        let mut inner = self.inner.lock();
        inner.put(key, queues.clone());
        inner.resets.add(key, queues.keys().copied(), false);
        self.on_resets_changed(&inner, key);
    }

    /// Sets an offset, and moves a running consumer back to it if it is further.
    pub fn rewind(&self, group: &str, topic: &str, queue: i32, offset: i64) {
        let key = key(topic, group);
        let mut inner = self.inner.lock();
        inner.set(key.clone(), queue, offset);
        inner.resets.add(&key, [queue], true);
        self.on_resets_changed(&inner, &key);
    }

    /// Moves the running consumers of topics that pass `is_pulled` back to their stored offsets, if they are past them.
    pub fn rewind_consumers(&self, is_pulled: impl Fn(&str) -> bool) {
        for (key, queues) in self.all().0 {
            if key.rsplit_once('@').is_some_and(|(topic, _)| is_pulled(topic)) {
                let mut inner = self.inner.lock();
                inner.resets.add(&key, queues.into_keys(), true);
                self.on_resets_changed(&inner, &key);
            }
        }
    }

    /// Returns the offset to which a pull must be redirected because of a pending reset, if any.
    pub fn reset_to(&self, group: &str, topic: &str, queue: i32, offset: i64) -> Option<i64> {
        if !self.is_resetting() {
            return None;
        }

        let key = key(topic, group);
        let mut inner = self.inner.lock();
        let position = inner.position(&key, queue, offset);
        if inner.resets.on_pull(&key, queue, position)? {
            return Some(position.stored);
        }

        self.on_resets_changed(&inner, &key);
        None
    }

    /// Returns the offset of an administrator's reset that no consumer has picked up.
    pub fn pending_reset(&self, group: &str, topic: &str, queue: i32) -> Option<i64> {
        let is_pending = self.is_resetting() && self.inner.lock().resets.has_reset(&key(topic, group), queue);
        self.get(group, topic, queue).filter(|_| is_pending)
    }

    /// Applies the master's subscription, with its pending resets.
    pub fn put_subscription(&self, key: &str, subscription: Option<Subscription>) {
        let mut inner = self.inner.lock();
        inner.resets.follow(key, subscription.as_ref().map_or(&[], |it| &it.pending_resets));
        self.update_resetting(&inner);
        self.subscriptions.put(key, subscription);
    }

    /// Makes the resets in the subscription table take effect, after it was loaded or copied.
    pub fn resume_resets(&self) {
        let mut inner = self.inner.lock();
        for key in inner.resets.keys() {
            inner.resets.follow(&key, &[]);
        }
        for (key, ranges) in self.subscriptions.pending_resets() {
            inner.resets.follow(&key, &ranges);
        }
        self.update_resetting(&inner);
    }

    /// Ends the old resets of groups without consumers. They would slow down every pull, and make the broker ignore
    /// the commits of tools.
    pub fn expire_resets(&self, now: Instant, is_connected: impl Fn(&str) -> bool) {
        let mut keys = self.inner.lock().resets.old_keys(now);
        keys.retain(|key| !key.rsplit_once('@').is_some_and(|(_, group)| is_connected(group)));

        for key in keys {
            let mut inner = self.inner.lock();
            inner.resets.end(&key, |_| true);
            self.on_resets_changed(&inner, &key);
        }
    }

    /// The subscription table is persisted and replicated before the offsets, so no broker has a reset's offset alone.
    fn on_resets_changed(&self, inner: &Inner, key: &str) {
        self.update_resetting(inner);
        if !key.rsplit_once('@').is_some_and(|(_, group)| is_system_group(group)) {
            self.subscriptions.set_pending_resets(key, inner.resets.ranges(key));
        }
    }

    fn is_resetting(&self) -> bool {
        self.resetting.load(Ordering::Relaxed)
    }

    fn update_resetting(&self, inner: &Inner) {
        self.resetting.store(!inner.resets.is_empty(), Ordering::Relaxed);
    }

    /// Returns the offsets of a group on a topic.
    pub fn of(&self, group: &str, topic: &str) -> BTreeMap<i32, i64> {
        self.inner.lock().table.get(&key(topic, group)).cloned().unwrap_or_default()
    }

    /// Returns whether a group has an offset in any queue of a topic.
    pub fn has_any(&self, group: &str, topic: &str) -> bool {
        self.inner.lock().table.get(&key(topic, group)).is_some()
    }

    /// Returns the topics a group has offsets on.
    pub fn topics_of(&self, group: &str) -> Vec<String> {
        self.inner.lock().table.topics_of(group).map(str::to_owned).collect()
    }

    /// Returns the groups that have offsets on a topic.
    pub fn groups_of(&self, topic: &str) -> Vec<String> {
        self.inner.lock().table.groups_of(topic).map(str::to_owned).collect()
    }

    /// Returns the groups that have any offsets.
    pub fn groups(&self) -> Vec<String> {
        self.inner.lock().table.groups()
    }

    /// Removes all offsets of a group.
    pub fn remove_group(&self, group: &str) {
        self.remove(|table| table.topics_of(group).map(|topic| key(topic, group)).collect());
        self.subscriptions.remove_group(group, now_ms());
    }

    /// Removes all offsets on a topic.
    pub fn remove_topic(&self, topic: &str) {
        self.remove(|table| table.groups_of(topic).map(|group| key(topic, group)).collect());
        self.subscriptions.remove_topic(topic);
    }

    fn remove(&self, keys: impl FnOnce(&Table) -> Vec<String>) {
        let mut inner = self.inner.lock();
        for key in keys(&inner.table) {
            inner.table.remove(&key);
            inner.resets.end(&key, |_| true);
            inner.changed(key);
        }
        self.update_resetting(&inner);
    }

    /// Applies the master's offsets for a key. Queues that are not listed keep theirs.
    pub fn put(&self, key: &str, queues: Queues) {
        let mut inner = self.inner.lock();
        // A master of release 0.3 lists no resets. It accepts another offset only after the reset has taken effect.
        let Inner { resets, table, .. } = &mut *inner;
        let has_moved = |queue| {
            queues.get(&queue).is_some_and(|new| table.get(key).and_then(|old| old.get(&queue)) != Some(new))
        };
        if resets.end_unlisted(key, has_moved) {
            self.on_resets_changed(&inner, key);
        }
        inner.put(key, queues);
    }

    /// Removes the offsets under a key.
    pub fn remove_key(&self, key: &str) {
        let mut inner = self.inner.lock();
        if inner.table.remove(key).is_some() {
            if inner.resets.end(key, |_| true) {
                self.on_resets_changed(&inner, key);
            }
            inner.changed(key.to_owned());
        }
    }

    /// Calls `each` for every key and its offsets. Blocks commits meanwhile.
    pub fn visit(&self, mut each: impl FnMut(&str, &Queues)) {
        self.inner.lock().table.iter().for_each(|(key, queues)| each(key, queues));
    }

    /// Returns the keys that got their first offset since the last call. It returns all keys the first time, and after
    /// very many were added.
    pub fn take_new_keys(&self) -> Vec<String> {
        self.inner.lock().table.take_new_keys()
    }

    /// Returns the offsets of at least the keys that changed since the last call, and of all keys the first time. `None`
    /// marks a removed key.
    pub fn take_unsampled(&self) -> Vec<(String, Option<Queues>)> {
        let mut inner = self.inner.lock();
        let Some(mut keys) = inner.unsampled.replace(BTreeSet::new()) else {
            return inner.table.iter().map(|(key, queues)| (key.clone(), Some(queues.clone()))).collect();
        };

        keys.extend(inner.dirty.iter().cloned());
        inner.look_up(keys)
    }

    /// Returns the whole table and the version it has.
    pub fn all(&self) -> (BTreeMap<String, Queues>, DataVersion) {
        let inner = self.inner.lock();
        let entries = Vec::from_iter(inner.table.iter().map(|(k, v)| (k.clone(), v.clone())));
        let version = inner.version;
        // Sort outside the lock, so that commits are not blocked.
        drop(inner);
        (entries.into_iter().collect(), version)
    }

    // ---- replication to slaves ----

    /// Starts tracking changes for [`Offsets::take_changed`].
    pub fn track_changes(&self) {
        self.set_tracking(true);
    }

    /// Stops tracking further changes, when this broker is no longer the master.
    pub fn pause_tracking(&self) {
        self.set_tracking(false);
    }

    fn set_tracking(&self, is_tracking: bool) {
        self.inner.lock().unlogged.is_tracking = is_tracking;
        self.subscriptions.set_tracking(is_tracking);
    }

    /// Like [`Offsets::visit`], for the keys that are yet to be logged.
    pub fn visit_unlogged(&self, mut each: impl FnMut(&str, &Queues)) {
        let inner = self.inner.lock();
        let entries = inner.unlogged.keys().iter().filter_map(|key| Some((key, inner.table.get(key)?)));
        entries.for_each(|(key, queues)| each(key, queues));
    }

    /// Returns the current offsets of the keys that changed since the last call. `None` marks a removed key.
    pub fn take_changed(&self) -> Vec<(String, Option<Queues>)> {
        let mut inner = self.inner.lock();
        let unlogged = inner.unlogged.take();
        inner.look_up(unlogged)
    }

    /// Marks keys as yet to be logged, for example after logging them has failed.
    pub fn restore_changed(&self, keys: impl Iterator<Item = String>) {
        self.inner.lock().unlogged.extend(keys);
    }

    // ---- file ----

    /// Persists the changed keys. Durable on return. After an error, the next call retries them.
    pub fn persist(&self, now_ms: i64) -> io::Result<()> {
        // First, because the offsets have a slave's position in the log of changes.
        self.subscriptions.persist()?;

        let mut journal = self.journal.lock();
        let changed = {
            let mut inner = self.inner.lock();
            let dirty = std::mem::take(&mut inner.dirty);
            if !dirty.is_empty() {
                inner.version = inner.version.next(0, now_ms);
            }
            // They are collected here, so that a commit does not pay for a third set.
            if let Some(unsampled) = &mut inner.unsampled {
                unsampled.extend(dirty.iter().cloned());
            }
            inner.look_up(dirty)
        };

        let live = self.inner.lock().table.len();
        journal.save_changed(changed, live, || self.all().0, |keys| self.inner.lock().dirty.extend(keys))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_survive_a_restart_once_they_are_written() {
        let dir = tempfile::tempdir().unwrap();
        let offsets = Offsets::load(dir.path(), 1).unwrap();
        offsets.set("G", "T", 0, 5);
        offsets.set("G", "T", 1, 6);
        offsets.set("H", "T", 0, 7);
        offsets.persist(2).unwrap();
        offsets.set("G", "T", 0, 3);
        offsets.remove_group("H");
        offsets.persist(2).unwrap();
        offsets.set("G", "T", 0, 9);
        drop(offsets);
        let offsets = Offsets::load(dir.path(), 1).unwrap();
        assert_eq!(offsets.get("G", "T", 0), Some(3));
        assert_eq!(offsets.get("G", "T", 1), Some(6));
        assert_eq!(offsets.get("H", "T", 0), None);
        assert_eq!(offsets.groups_of("T"), ["G"]);
        assert_eq!(offsets.topics_of("G"), ["T"]);
    }

    #[test]
    fn changes_are_returned_once_unless_restored() {
        let dir = tempfile::tempdir().unwrap();
        let offsets = Offsets::load(dir.path(), 1).unwrap();
        offsets.set("G", "T", 0, 5);
        assert_eq!(offsets.take_changed(), [], "changes are not tracked yet");
        offsets.track_changes();
        offsets.set("G", "T", 1, 6);
        offsets.set("G", "T", 1, 6);
        offsets.set("H", "T", 0, 7);
        offsets.remove_group("H");
        let want = [("T@G".to_owned(), Some(Queues::from([(0, 5), (1, 6)]))), ("T@H".to_owned(), None)];
        assert_eq!(offsets.take_changed(), want);
        assert_eq!(offsets.take_changed(), []);
        offsets.restore_changed(["T@G".to_owned()].into_iter());
        offsets.put("T@G", Queues::from([(1, 9)]));
        assert_eq!(offsets.take_changed(), [("T@G".to_owned(), Some(Queues::from([(0, 5), (1, 9)])))]);
        offsets.remove_key("T@G");
        offsets.remove_key("T@G");
        assert_eq!(offsets.take_changed(), [("T@G".to_owned(), None)]);
    }

    #[test]
    fn version_advances_only_when_changes_are_persisted() {
        let dir = tempfile::tempdir().unwrap();
        let offsets = Offsets::load(dir.path(), 1).unwrap();
        offsets.persist(2).unwrap();
        assert_eq!(offsets.all().1, DataVersion { counter: 0, state_version: 0, timestamp: 1 });
        offsets.set("G", "T", 0, 5);
        offsets.persist(3).unwrap();
        assert_eq!(offsets.all().1, DataVersion { counter: 1, state_version: 0, timestamp: 3 });
    }

    #[test]
    fn periodic_readers_get_all_keys_once_and_then_only_what_has_changed() {
        let dir = tempfile::tempdir().unwrap();
        let offsets = Offsets::load(dir.path(), 1).unwrap();
        (0..100).for_each(|n| offsets.set(&format!("G{n}"), "T", 0, 1));
        offsets.persist(2).unwrap();
        let scanned = || (offsets.take_new_keys().len(), offsets.take_unsampled().len());
        assert_eq!([scanned(), scanned()], [(100, 100), (0, 0)]);

        offsets.set("G0", "T", 1, 2);
        offsets.remove_group("G1");
        offsets.persist(3).unwrap();
        offsets.set("New", "T", 0, 3);
        assert_eq!(offsets.take_new_keys(), ["T@New"]);
        assert_eq!(
            offsets.take_unsampled(),
            [
                ("T@G0".to_owned(), Some(Queues::from([(0, 1), (1, 2)]))),
                ("T@G1".to_owned(), None),
                ("T@New".to_owned(), Some(Queues::from([(0, 3)]))),
            ]
        );
    }

    #[test]
    fn released_pending_resets_take_effect_while_the_master_lists_them() {
        let released = include_str!("../../../../tests/released/1.0.0-formats/pending-resets.json");
        let dir = tempfile::tempdir().unwrap();
        let offsets = Offsets::load(dir.path(), 0).unwrap();
        offsets.put("T@G", Queues::from([(0, 20), (1, 5)]));
        offsets.put_subscription("T@G", Some(serde_json::from_str(released).unwrap()));
        offsets.put("T@G", (0..4).map(|queue| (queue, 5)).collect());

        let redirects = |offset| [0, 1, 2, 3].map(|queue| offsets.reset_to("G", "T", queue, offset));
        assert_eq!(redirects(9), [Some(5), Some(5), None, Some(5)]);
        assert_eq!(redirects(2), [Some(5), Some(5), None, None]);

        offsets.put_subscription("T@G", Some(Subscription::default()));
        assert_eq!(redirects(9), [None; 4]);
    }

    #[test]
    fn a_reset_that_its_master_does_not_list_ends_with_the_next_offset() {
        let dir = tempfile::tempdir().unwrap();
        let offsets = Offsets::load(dir.path(), 0).unwrap();
        offsets.reset("T@G", &Queues::from([(0, 5), (1, 5)]));
        offsets.put_subscription("T@G", Some(Subscription::default()));
        offsets.put("T@G", Queues::from([(0, 5), (1, 6)]));
        assert_eq!([0, 1].map(|queue| offsets.reset_to("G", "T", queue, 9)), [Some(5), None]);
    }

    #[test]
    fn only_the_old_resets_of_groups_without_consumers_expire() {
        let dir = tempfile::tempdir().unwrap();
        let offsets = Offsets::load(dir.path(), 0).unwrap();
        ["T@Running", "T@Gone"].iter().for_each(|key| offsets.reset(key, &Queues::from([(0, 5)])));

        for (hours, expected) in [(23, [Some(5), Some(5)]), (25, [Some(5), None])] {
            let now = Instant::now() + std::time::Duration::from_secs(hours * 3600);
            offsets.expire_resets(now, |group| group == "Running");
            assert_eq!(["Running", "Gone"].map(|group| offsets.pending_reset(group, "T", 0)), expected);
        }
    }
}
