//! The name servers' KV entries with the time of each one's last change or deletion (SYNC_KV_CONFIG).
//!
//! Each name server receives changes separately and misses those made while it is down. When two histories are merged,
//! the newest version of each entry wins, so a deleted entry stays deleted.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use sha1::{Digest, Sha1};

use super::kv_table::KvTable;
use crate::json::JsonBody;

/// Maximum size of an encoded history. It is written and sent in full at every change, so it should stay small.
pub const MAX_FILE_SIZE: usize = 8 * 1024 * 1024;

/// Maximum number of deletion markers. Beyond that, the oldest are dropped.
pub const MAX_DELETED: usize = 10_000;

/// Values or timestamps, by namespace and key.
type Table<T> = BTreeMap<String, BTreeMap<String, T>>;

/// A change would make a history larger than [`MAX_FILE_SIZE`].
#[derive(Debug, thiserror::Error)]
#[error("kv config would take {0} bytes, allowed is {MAX_FILE_SIZE}; delete entries that are not needed")]
pub struct TooLarge(usize);

/// Returns the digest of an encoded history. It detects differences and damage, but not forgery.
pub fn digest(json: &[u8]) -> String {
    STANDARD.encode(Sha1::digest(json))
}

/// A history with its JSON and its digest, which are computed once per change.
#[derive(Debug)]
pub struct EncodedHistory {
    history: History,
    json: Vec<u8>,
    digest: String,
}

impl EncodedHistory {
    /// Encodes a history.
    pub fn new(history: History) -> EncodedHistory {
        let json = history.encode();
        EncodedHistory { history, digest: digest(&json), json }
    }

    /// Returns the entries.
    pub fn history(&self) -> &History {
        &self.history
    }

    /// Returns the encoded entries.
    pub fn json(&self) -> &[u8] {
        &self.json
    }

    /// Returns the [`digest`] of the JSON.
    pub fn digest(&self) -> &str {
        &self.digest
    }

    /// Returns an edited copy, or `None` if `edit` changes nothing.
    pub fn edited(&self, edit: impl FnOnce(&mut History)) -> Result<Option<EncodedHistory>, TooLarge> {
        let mut history = self.history.clone();
        edit(&mut history);
        if history == self.history {
            return Ok(None);
        }

        let edited = EncodedHistory::new(history);
        if edited.json.len() > MAX_FILE_SIZE {
            return Err(TooLarge(edited.json.len()));
        }
        Ok(Some(edited))
    }
}

/// The format of the name server's file, and of the exchange with brokers and other name servers:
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

    /// Returns whether nothing was ever set or deleted.
    pub fn is_empty(&self) -> bool {
        self.changed_at.is_empty() && self.config_table.is_empty()
    }

    /// Returns the entries of a namespace.
    pub fn namespace(&self, namespace: &str) -> Option<&BTreeMap<String, String>> {
        self.config_table.get(namespace)
    }

    /// Sets an entry, or deletes it if `value` is `None`. `now_ms` is Unix time.
    pub fn set(&mut self, namespace: &str, key: &str, value: Option<&str>, now_ms: i64) {
        // Always newer than the previous version, even if the clock went backwards.
        let at =
            self.version(namespace, key).map_or(now_ms, |(before, _)| now_ms.max(before.saturating_add(1)));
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
        // A merge does not copy empty tables of timestamps, so they would keep two digests different.
        self.changed_at.retain(|_, table| !table.is_empty());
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
