//! Offsets that clients committed on this slave, kept until the master has them. Consumers commit to a slave while the
//! master is unavailable. The master's older offsets must not overwrite these when it returns, even after a restart of
//! the slave.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use parking_lot::Mutex;

use crate::base::journal::{Journal, LoadError};
use crate::base::offsets::Queues;

/// Maximum number of keys. A slave cannot validate every group that commits to it, so this stops clients from filling
/// the table with arbitrary names.
const MAX_KEYS: usize = 100_000;

/// Offsets that the master does not have yet, keyed by `topic@group`. Persisted in `offsets-taken.jsonl`.
pub struct LocalOffsets {
    inner: Mutex<Inner>,
    journal: Mutex<Journal>,
}

#[derive(Default)]
struct Inner {
    table: BTreeMap<String, Queues>,
    dirty: BTreeSet<String>,
}

impl LocalOffsets {
    /// Loads the table from a directory.
    pub fn load(dir: &Path) -> Result<LocalOffsets, LoadError> {
        let (journal, table) = Journal::open::<Queues>(&dir.join("offsets-taken.jsonl"))?;
        let inner = Inner { table, dirty: BTreeSet::new() };
        Ok(LocalOffsets { inner: Mutex::new(inner), journal: Mutex::new(journal) })
    }

    /// Records a client's commit and runs `commit`, which updates the main offset table, under the same lock. So the
    /// master's offsets cannot be applied in between. The latest commit wins. Returns false if the table is full.
    #[must_use]
    pub fn set(&self, key: String, queue: i32, offset: i64, commit: impl FnOnce()) -> bool {
        let mut inner = self.inner.lock();
        if inner.table.len() >= MAX_KEYS && !inner.table.contains_key(&key) {
            return false;
        }

        inner.table.entry(key.clone()).or_default().insert(queue, offset);
        inner.dirty.insert(key);
        commit();
        true
    }

    /// Calls `put` with the master's offsets, leaving out the queues for which a client has committed a later offset
    /// here.
    pub fn merge_from_master(&self, key: &str, master_offsets: &Queues, put: impl FnOnce(Queues)) {
        let inner = self.inner.lock();
        let local = inner.table.get(key);
        let is_older =
            |queue: &i32, offset: i64| local.and_then(|q| q.get(queue)).is_some_and(|o| *o > offset);
        let newer = master_offsets.iter().filter(|(queue, offset)| !is_older(queue, **offset));
        put(newer.map(|(queue, offset)| (*queue, *offset)).collect());
    }

    /// Calls `remove` for a key that the master has no offsets for, unless clients have committed to it here.
    pub fn remove_unless_local(&self, key: &str, remove: impl FnOnce()) {
        let inner = self.inner.lock();
        if !inner.table.contains_key(key) {
            remove();
        }
    }

    /// Removes the offsets of deleted topics and groups. Durable on return.
    pub fn remove(&self, is_deleted: impl Fn(&str, &str) -> bool) -> io::Result<()> {
        let is_deleted =
            |key: &str| key.rsplit_once('@').is_some_and(|(topic, group)| is_deleted(topic, group));
        let deleted: Vec<String> = {
            let mut inner = self.inner.lock();
            let deleted: Vec<_> = inner.table.keys().filter(|key| is_deleted(key)).cloned().collect();
            deleted.iter().for_each(|key| _ = inner.table.remove(key));
            inner.dirty.extend(deleted.iter().cloned());
            deleted
        };
        if deleted.is_empty() { Ok(()) } else { self.persist() }
    }

    /// Returns whether there are no offsets to send to the master.
    pub fn is_empty(&self) -> bool {
        self.inner.lock().table.is_empty()
    }

    /// Returns a copy of all offsets.
    pub fn all(&self) -> BTreeMap<String, Queues> {
        self.inner.lock().table.clone()
    }

    /// Removes offsets that the master has accepted or rejected. Newer commits are kept.
    pub fn forget(&self, done: &BTreeMap<String, Queues>) {
        let mut inner = self.inner.lock();
        let inner = &mut *inner;
        for (key, queues) in done {
            let Some(local) = inner.table.get_mut(key) else { continue };
            local.retain(|queue, offset| queues.get(queue) != Some(offset));
            if local.is_empty() {
                inner.table.remove(key);
            }
            inner.dirty.insert(key.clone());
        }
    }

    /// Persists the changed keys. Durable on return. After an error, the next call retries them.
    pub fn persist(&self) -> io::Result<()> {
        let mut journal = self.journal.lock();
        let changed: Vec<(String, Option<Queues>)> = {
            let mut inner = self.inner.lock();
            let dirty = std::mem::take(&mut inner.dirty);
            dirty
                .into_iter()
                .map(|key| {
                    let queues = inner.table.get(&key).cloned();
                    (key, queues)
                })
                .collect()
        };

        let live = self.inner.lock().table.len();
        journal.save_changed(changed, live, || self.all(), |keys| self.inner.lock().dirty.extend(keys))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn local_commits_are_kept_until_the_master_has_them() {
        let dir = tempfile::tempdir().unwrap();
        let offsets = LocalOffsets::load(dir.path()).unwrap();
        assert!(offsets.set("T@G".to_owned(), 0, 5, || {}));
        assert!(offsets.set("T@G".to_owned(), 1, 7, || {}));
        assert!(offsets.set("T@H".to_owned(), 0, 9, || {}));
        offsets.persist().unwrap();
        drop(offsets);
        let offsets = LocalOffsets::load(dir.path()).unwrap();
        let pushed = offsets.all();
        assert_eq!(pushed.len(), 2);
        assert!(offsets.set("T@G".to_owned(), 1, 8, || {}));
        offsets.forget(&pushed);
        assert_eq!(offsets.all(), BTreeMap::from([("T@G".to_owned(), Queues::from([(1, 8)]))]));
        offsets.persist().unwrap();
        drop(offsets);
        let offsets = LocalOffsets::load(dir.path()).unwrap();
        offsets.forget(&BTreeMap::from([("T@G".to_owned(), Queues::from([(1, 8)]))]));
        assert!(offsets.is_empty());
    }

    #[test]
    fn master_offsets_apply_unless_a_local_commit_is_ahead() {
        let dir = tempfile::tempdir().unwrap();
        let offsets = LocalOffsets::load(dir.path()).unwrap();
        let masters = Queues::from([(0, 5), (1, 5), (2, 5)]);
        let newer = |key: &str| {
            let mut newer = None;
            offsets.merge_from_master(key, &masters, |queues| newer = Some(queues));
            newer.unwrap()
        };
        assert_eq!(newer("T@G"), masters);
        assert!(offsets.set("T@G".to_owned(), 0, 6, || {}));
        assert!(offsets.set("T@G".to_owned(), 1, 4, || {}));
        assert_eq!(newer("T@G"), Queues::from([(1, 5), (2, 5)]));
        assert_eq!(newer("T@H"), masters);
    }

    #[test]
    fn deleting_a_topic_or_group_removes_its_offsets() {
        let dir = tempfile::tempdir().unwrap();
        let offsets = LocalOffsets::load(dir.path()).unwrap();
        for key in ["T@G", "T@H", "U@G"] {
            assert!(offsets.set(key.to_owned(), 0, 1, || {}));
        }
        offsets.persist().unwrap();
        offsets.remove(|topic, _| topic == "T").unwrap();
        drop(offsets);
        let offsets = LocalOffsets::load(dir.path()).unwrap();
        assert_eq!(offsets.all().into_keys().collect::<Vec<_>>(), ["U@G"]);
        offsets.remove(|_, group| group == "G").unwrap();
        assert!(offsets.is_empty());
    }

    #[test]
    fn number_of_keys_is_bounded() {
        let dir = tempfile::tempdir().unwrap();
        let offsets = LocalOffsets::load(dir.path()).unwrap();
        assert!((0..MAX_KEYS).all(|n| offsets.set(format!("T@G{n}"), 0, 1, || {})));
        assert!(!offsets.set("T@H".to_owned(), 0, 1, || {}));
        assert!(offsets.set("T@G7".to_owned(), 1, 2, || {}), "existing keys are still accepted");
    }
}
