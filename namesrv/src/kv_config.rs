//! The KV configuration, the name server's only durable state: strings by namespace and key, in one small JSON file. A
//! change copies the table, edits and persists the copy, swaps it in, and notifies the brokers, which keep a copy in
//! case the file is lost.

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fs, io};

use parking_lot::{Mutex, RwLock};
use protocol::bodies::kv_history::{EncodedHistory, History, TooLarge};
use protocol::bodies::kv_table::KvTable;
use protocol::codes::RequestCode;
use protocol::frame::{self, CommandHead};
use protocol::header::Serialization;
use protocol::json::{JsonBody, JsonError};
use protocol::requests::NoFields;
use remoting::{Mailbox, now_ms};
use tracing::warn;

use crate::persist::{self, ReplaceError};
use crate::routes::ConnectionId;

/// The namespace with `topic` -> `brokerName:queueNum;...` entries. They are sent to brokers and, if enabled, to
/// clients.
pub const ORDER_TOPIC_CONFIG: &str = "ORDER_TOPIC_CONFIG";

/// An error while loading the file. The process should not start, or it would overwrite the file's content.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The file cannot be read.
    #[error("read kvConfigPath {}: {source}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The OS error.
        source: io::Error,
    },
    /// The file is not a valid KV configuration.
    #[error("read kvConfigPath {}: {source}; repair the file or move it away", path.display())]
    Format {
        /// The file.
        path: PathBuf,
        /// The parse error.
        source: JsonError,
    },
}

/// The reason why a change failed.
#[derive(Debug, thiserror::Error)]
pub enum ChangeError {
    /// The file would exceed its maximum size.
    #[error(transparent)]
    TooLarge(#[from] TooLarge),
    /// Writing the file failed.
    #[error(transparent)]
    Replace(#[from] ReplaceError),
}

/// The KV table and the file that persists it.
pub struct KvConfig {
    path: PathBuf,
    tables: RwLock<Arc<EncodedHistory>>,
    /// Held from the copy until the swap, to serialize changes.
    write_lock: Mutex<()>,
    /// The connections of the brokers that keep a copy.
    subscribers: Mutex<HashMap<ConnectionId, Arc<Mailbox>>>,
    is_fetching: AtomicBool,
}

impl KvConfig {
    /// Loads the table. A missing file yields an empty table.
    ///
    /// # Errors
    /// [`LoadError`]; the process should not start.
    pub fn load(path: PathBuf) -> Result<Self, LoadError> {
        let tables = match fs::read(&path) {
            Ok(text) => {
                History::decode(&text).map_err(|source| LoadError::Format { path: path.clone(), source })?
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => History::default(),
            Err(source) => return Err(LoadError::Read { path, source }),
        };
        Ok(Self {
            path,
            tables: RwLock::new(Arc::new(EncodedHistory::new(tables))),
            write_lock: Mutex::new(()),
            subscribers: Mutex::default(),
            is_fetching: AtomicBool::new(false),
        })
    }

    /// Returns one entry.
    #[must_use]
    pub fn get(&self, namespace: &str, key: &str) -> Option<String> {
        self.tables.read().history().namespace(namespace)?.get(key).cloned()
    }

    /// Returns all entries of a namespace, or `None` if the namespace never existed.
    #[must_use]
    pub fn namespace(&self, namespace: &str) -> Option<KvTable> {
        let table = self.tables.read().history().namespace(namespace)?.clone();
        Some(KvTable { table })
    }

    /// Sets an entry. Durable on return. Blocks on disk I/O.
    ///
    /// # Errors
    /// [`ChangeError`]. The table is unchanged.
    pub fn put(&self, namespace: &str, key: &str, value: &str) -> Result<(), ChangeError> {
        self.set(namespace, key, Some(value))
    }

    /// Removes an entry if it exists. Durable on return. Blocks on disk I/O.
    ///
    /// # Errors
    /// [`ChangeError`]. The table is unchanged.
    pub fn delete(&self, namespace: &str, key: &str) -> Result<(), ChangeError> {
        self.set(namespace, key, None)
    }

    /// Returns all entries, including deletion markers.
    #[must_use]
    pub fn current(&self) -> Arc<EncodedHistory> {
        self.tables.read().clone()
    }

    /// Applies the entries of `other` that are newer than the local ones, and returns whether anything changed. Blocks
    /// on disk I/O. They take effect even if the file cannot be written: their sender stores them, and routes need them.
    ///
    /// # Errors
    /// [`TooLarge`]. The table is unchanged.
    pub fn merge(&self, other: &History) -> Result<bool, TooLarge> {
        persist::blocking(|| {
            let _guard = self.write_lock.lock();
            let Some(merged) = self.current().edited(|tables| tables.merge(other))? else { return Ok(false) };

            if let Err(error) = persist::replace(&self.path, merged.json()) {
                warn!("{error}; the synced kv config is kept in memory");
            }
            self.publish(merged);
            Ok(true)
        })
    }

    /// Sends NOTIFY_KV_CONFIG_CHANGED on a connection after every change.
    pub fn subscribe(&self, connection: ConnectionId, mailbox: Arc<Mailbox>) {
        self.subscribers.lock().insert(connection, mailbox);
    }

    /// Ends the notifications on a connection.
    pub fn unsubscribe(&self, connection: ConnectionId) {
        self.subscribers.lock().remove(&connection);
    }

    /// Records whether the entries of the other name servers are being fetched.
    pub fn set_fetching(&self, is_fetching: bool) {
        self.is_fetching.store(is_fetching, Ordering::SeqCst);
    }

    /// Returns whether the table is empty and another name server may still supply entries.
    #[must_use]
    pub fn is_pending(&self) -> bool {
        self.is_fetching.load(Ordering::SeqCst) && self.tables.read().history().is_empty()
    }

    fn set(&self, namespace: &str, key: &str, value: Option<&str>) -> Result<(), ChangeError> {
        persist::blocking(|| {
            let _guard = self.write_lock.lock();
            if let Some(edited) =
                self.current().edited(|tables| tables.set(namespace, key, value, now_ms()))?
            {
                persist::replace(&self.path, edited.json())?;
                self.publish(edited);
            }
            Ok(())
        })
    }

    fn publish(&self, tables: EncodedHistory) {
        *self.tables.write() = Arc::new(tables);

        let head =
            CommandHead::request(Serialization::Binary, RequestCode::NOTIFY_KV_CONFIG_CHANGED.0, 0).oneway();
        for mailbox in self.subscribers.lock().values() {
            // A broker that misses this finds the change at its next periodic registration.
            mailbox.send(|out| {
                frame::encode(out, &head, &NoFields, b"");
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::bodies::kv_history::MAX_FILE_SIZE;

    use super::*;

    fn table(entries: &[(&str, &str)]) -> Option<KvTable> {
        let table = entries.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        Some(KvTable { table })
    }

    #[test]
    fn entries_survive_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("namesrv/kvConfig.json");
        let kv = KvConfig::load(path.clone()).unwrap();
        kv.put(ORDER_TOPIC_CONFIG, "T1", "a:4;b:4").unwrap();
        kv.put("other", "k", "é").unwrap();
        kv.put("other", "gone", "x").unwrap();
        kv.delete("other", "gone").unwrap();

        // Java reads this part and ignores the rest.
        let text = fs::read_to_string(&path).unwrap();
        let part = r#""configTable":{"ORDER_TOPIC_CONFIG":{"T1":"a:4;b:4"},"other":{"k":"é"}}}"#;
        assert!(text.ends_with(part), "{text}");
        let kv = KvConfig::load(path).unwrap();
        assert_eq!(kv.get(ORDER_TOPIC_CONFIG, "T1").as_deref(), Some("a:4;b:4"));
        assert_eq!(kv.namespace("other"), table(&[("k", "é")]));
    }

    #[test]
    fn java_file_is_read_and_its_entries_are_older_than_any_change() {
        let dir = tempfile::tempdir().unwrap();
        let [java, ours] = ["java.json", "ours.json"].map(|name| dir.path().join(name));
        fs::write(&java, r#"{"configTable":{"n":{"gone":"x","k":"v"}}}"#).unwrap();
        let (java, ours) = (KvConfig::load(java).unwrap(), KvConfig::load(ours).unwrap());
        ours.delete("n", "gone").unwrap();
        assert!(java.merge(&History::decode(ours.current().json()).unwrap()).unwrap());
        assert_eq!(java.namespace("n"), table(&[("k", "v")]));
        assert!(!java.merge(&History::decode(ours.current().json()).unwrap()).unwrap());
    }

    #[test]
    fn unknown_entries_are_none_and_an_emptied_namespace_is_empty() {
        let dir = tempfile::tempdir().unwrap();
        let kv = KvConfig::load(dir.path().join("kv.json")).unwrap();
        assert_eq!((kv.get("n", "k"), kv.namespace("n")), (None, None));
        kv.put("n", "k", "v").unwrap();
        kv.delete("n", "k").unwrap();
        kv.delete("m", "k").unwrap();
        assert_eq!((kv.get("n", "k"), kv.namespace("n"), kv.namespace("m")), (None, table(&[]), None));
    }

    #[test]
    fn failed_write_leaves_the_table_unchanged() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("kv.json");
        let kv = KvConfig::load(path.clone()).unwrap();
        kv.put("n", "k", "old").unwrap();
        fs::create_dir(dir.path().join("kv.json.tmp")).unwrap();
        assert!(matches!(kv.put("n", "k", "new"), Err(ChangeError::Replace(_))));
        assert!(matches!(kv.delete("n", "k"), Err(ChangeError::Replace(_))));
        assert_eq!(kv.get("n", "k").as_deref(), Some("old"));
        assert_eq!(KvConfig::load(path).unwrap().get("n", "k").as_deref(), Some("old"));
    }

    #[test]
    fn merged_entries_take_effect_although_the_write_fails() {
        let dir = tempfile::tempdir().unwrap();
        let kv = KvConfig::load(dir.path().join("kv.json")).unwrap();
        fs::create_dir(dir.path().join("kv.json.tmp")).unwrap();
        assert!(kv.merge(&History::from_namespace("n", table(&[("k", "v")]).unwrap())).unwrap());
        assert_eq!(kv.get("n", "k").as_deref(), Some("v"));
    }

    #[test]
    fn file_size_is_limited() {
        let dir = tempfile::tempdir().unwrap();
        let kv = KvConfig::load(dir.path().join("kv.json")).unwrap();
        assert!(matches!(kv.put("n", "k", &"v".repeat(MAX_FILE_SIZE)), Err(ChangeError::TooLarge(_))));
        assert_eq!(kv.get("n", "k"), None);
    }

    #[test]
    fn invalid_file_is_rejected_with_its_path() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("kv.json");
        fs::write(&path, "no json").unwrap();
        let error = KvConfig::load(path.clone()).err().unwrap().to_string();
        assert!(error.contains(&format!("{}", path.display())) && error.contains("move it away"), "{error}");
    }
}
