//! The KV entries with the time of each one's last change or deletion. Does no I/O.
//!
//! Each name server receives changes separately and misses those made while it is down. When two histories are merged,
//! the newest version of each entry wins, so a deleted entry stays deleted.

use std::collections::{BTreeMap, BTreeSet};

use protocol::bodies::kv_table::KvTable;
use serde::{Deserialize, Serialize};

/// Maximum number of deletion markers. Beyond that, the oldest are dropped.
pub const MAX_DELETED: usize = 10_000;

/// Values or timestamps, by namespace and key.
type Table<T> = BTreeMap<String, BTreeMap<String, T>>;

/// The format of the file and of the exchange between name servers:
/// `{"changedAt":{namespace:{key:ms}},"configTable":{namespace:{key:value}}}`. Java's file has only the second part.
/// Entries without a timestamp are older than all others.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct History {
    /// When each entry was last changed. A timestamp without a value marks a deletion.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    changed_at: Table<i64>,
    config_table: Table<String>,
}

impl History {
    /// Creates a history from one namespace, without timestamps.
    pub fn from_namespace(namespace: &str, table: KvTable) -> History {
        History { config_table: [(namespace.to_owned(), table.table)].into(), ..History::default() }
    }

    /// Returns the entries of a namespace.
    pub fn namespace(&self, namespace: &str) -> Option<&BTreeMap<String, String>> {
        self.config_table.get(namespace)
    }

    /// Sets an entry, or deletes it if `value` is `None`. `now_ms` is Unix time.
    pub fn set(&mut self, namespace: &str, key: &str, value: Option<&str>, now_ms: i64) {
        // Always newer than the previous version, even if the clock went backwards.
        let at = self.version(namespace, key).map_or(now_ms, |(before, _)| now_ms.max(before + 1));
        self.put(namespace, key, at, value);
        self.prune_deletions();
    }

    /// Applies every entry that is newer in `other`.
    pub fn merge(&mut self, other: &History) {
        for namespace in other.config_table.keys() {
            self.config_table.entry(namespace.clone()).or_default();
        }

        for (namespace, key) in other.entries() {
            let remote = other.version(namespace, key);
            // Equal timestamps are ordered by value, so that all name servers pick the same version.
            if let Some((at, value)) = remote.filter(|_| remote > self.version(namespace, key)) {
                self.put(namespace, key, at, value);
            }
        }

        self.prune_deletions();
    }

    fn put(&mut self, namespace: &str, key: &str, at: i64, value: Option<&str>) {
        if at > 0 {
            self.changed_at.entry(namespace.to_owned()).or_default().insert(key.to_owned(), at);
        }
        match value {
            Some(value) => {
                let table = self.config_table.entry(namespace.to_owned()).or_default();
                table.insert(key.to_owned(), value.to_owned());
            }
            // Keep the empty namespace: listing it succeeds, as in Java RocketMQ.
            None => _ = self.config_table.get_mut(namespace).and_then(|table| table.remove(key)),
        }
    }

    /// Returns the latest version of an entry: its timestamp, and its value unless it was deleted.
    fn version(&self, namespace: &str, key: &str) -> Option<(i64, Option<&str>)> {
        let at = self.changed_at.get(namespace).and_then(|table| table.get(key)).copied();
        let value = self.config_table.get(namespace).and_then(|table| table.get(key)).map(String::as_str);
        (at.is_some() || value.is_some()).then(|| (at.unwrap_or(0), value))
    }

    fn entries(&self) -> BTreeSet<(&str, &str)> {
        fn keys<T>(table: &Table<T>) -> impl Iterator<Item = (&str, &str)> {
            table
                .iter()
                .flat_map(|(namespace, keys)| keys.keys().map(|key| (namespace.as_str(), key.as_str())))
        }
        keys(&self.changed_at).chain(keys(&self.config_table)).collect()
    }

    fn prune_deletions(&mut self) {
        let changes: usize = self.changed_at.values().map(BTreeMap::len).sum();
        if changes <= MAX_DELETED {
            return;
        }

        let deleted =
            self.entries().into_iter().filter_map(|(namespace, key)| match self.version(namespace, key) {
                Some((at, None)) => Some((at, namespace.to_owned(), key.to_owned())),
                _ => None,
            });
        let deleted: BTreeSet<_> = deleted.collect();
        for (_, namespace, key) in deleted.iter().take(deleted.len().saturating_sub(MAX_DELETED)) {
            self.changed_at.get_mut(namespace).and_then(|table| table.remove(key));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value<'a>(history: &'a History, key: &str) -> Option<&'a str> {
        history.namespace("n")?.get(key).map(String::as_str)
    }

    #[test]
    fn newest_version_of_each_entry_wins_in_either_merge_order() {
        let old =
            History::from_namespace("n", KvTable { table: [("old".to_owned(), "0".to_owned())].into() });
        let (mut a, mut b) = (old.clone(), old);
        a.set("n", "changed", Some("first"), 10);
        b.set("n", "changed", Some("second"), 20);
        a.set("n", "deleted", Some("x"), 10);
        b.set("n", "deleted", Some("x"), 10);
        b.set("n", "deleted", None, 30);
        a.set("n", "recreated", None, 10);
        b.set("n", "recreated", Some("y"), 11);
        b.set("n", "old", None, 1);
        a.set("n", "same moment", Some("1"), 5);
        b.set("n", "same moment", Some("2"), 5);
        let (before_a, before_b) = (a.clone(), b.clone());
        a.merge(&before_b);
        b.merge(&before_a);
        assert_eq!(a, b);
        for (key, wanted) in [
            ("changed", Some("second")),
            ("deleted", None),
            ("recreated", Some("y")),
            ("old", None),
            ("same moment", Some("2")),
        ] {
            assert_eq!(value(&a, key), wanted, "{key}");
        }
    }

    #[test]
    fn later_change_wins_even_if_the_clock_went_backwards() {
        let mut history = History::default();
        history.set("n", "k", Some("x"), 1_000);
        let before = history.clone();
        history.set("n", "k", None, 10);
        history.merge(&before);
        assert_eq!(value(&history, "k"), None);
    }

    #[test]
    fn deletion_markers_are_limited_but_entries_are_not() {
        let mut history = History::default();
        history.set("n", "kept", Some("x"), 1);
        let mut other = History::default();
        for at in 0..=MAX_DELETED {
            other.put("n", &at.to_string(), at as i64 + 2, None);
        }
        history.merge(&other);
        assert_eq!(history.entries().len(), MAX_DELETED + 1);
        assert_eq!((value(&history, "kept"), history.version("n", "0")), (Some("x"), None));
    }
}
