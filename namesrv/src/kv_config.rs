//! The KV configuration, the name server's only durable state: strings by namespace and key, in one small JSON file. A
//! change copies the table, edits and persists the copy, and then swaps it in, so readers always see what is in the
//! file. `history.rs` has the format that name servers exchange.

use std::path::PathBuf;
use std::sync::Arc;
use std::{fs, io};

use parking_lot::{Mutex, RwLock};
use protocol::bodies::kv_table::KvTable;
use protocol::json::{JsonBody, JsonError};
use remoting::now_ms;

use crate::persist::{self, ReplaceError};

mod history;

pub use history::{History, MAX_DELETED};

/// The namespace with `topic` -> `brokerName:queueNum;...` entries. They are sent to brokers and, if enabled, to
/// clients.
pub const ORDER_TOPIC_CONFIG: &str = "ORDER_TOPIC_CONFIG";

/// Maximum size of the file. It is rewritten in full at every change, so it should stay small.
pub const MAX_FILE_SIZE: usize = 8 * 1024 * 1024;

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
    #[error("kv config would take {0} bytes, allowed is {MAX_FILE_SIZE}; delete entries that are not needed")]
    TooLarge(usize),
    /// Writing the file failed.
    #[error(transparent)]
    Replace(#[from] ReplaceError),
}

/// The KV table and the file that persists it.
#[derive(Debug)]
pub struct KvConfig {
    path: PathBuf,
    tables: RwLock<Arc<History>>,
    /// Held from the copy until the swap, to serialize changes.
    write_lock: Mutex<()>,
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
        Ok(Self { path, tables: RwLock::new(Arc::new(tables)), write_lock: Mutex::new(()) })
    }

    /// Returns one entry.
    #[must_use]
    pub fn get(&self, namespace: &str, key: &str) -> Option<String> {
        self.tables.read().namespace(namespace)?.get(key).cloned()
    }

    /// Returns all entries of a namespace, or `None` if the namespace never existed.
    #[must_use]
    pub fn namespace(&self, namespace: &str) -> Option<KvTable> {
        let table = self.tables.read().namespace(namespace)?.clone();
        Some(KvTable { table })
    }

    /// Sets an entry. Durable on return. Blocks on disk I/O.
    ///
    /// # Errors
    /// [`ChangeError`]. The table is unchanged.
    pub fn put(&self, namespace: &str, key: &str, value: &str) -> Result<(), ChangeError> {
        self.change(|tables| tables.set(namespace, key, Some(value), now_ms())).map(drop)
    }

    /// Removes an entry if it exists. Durable on return. Blocks on disk I/O.
    ///
    /// # Errors
    /// [`ChangeError`]. The table is unchanged.
    pub fn delete(&self, namespace: &str, key: &str) -> Result<(), ChangeError> {
        self.change(|tables| tables.set(namespace, key, None, now_ms())).map(drop)
    }

    /// Serializes all entries, including deletion markers, for another name server.
    #[must_use]
    pub fn export(&self) -> Vec<u8> {
        self.tables.read().encode()
    }

    /// Applies the entries of `other` that are newer than the local ones, and returns whether anything changed. Durable
    /// on return. Blocks on disk I/O.
    ///
    /// # Errors
    /// [`ChangeError`]. The table is unchanged.
    pub fn merge(&self, other: &History) -> Result<bool, ChangeError> {
        self.change(|tables| tables.merge(other))
    }

    fn change(&self, edit: impl FnOnce(&mut History)) -> Result<bool, ChangeError> {
        persist::blocking(|| {
            let _guard = self.write_lock.lock();
            let before = self.tables.read().clone();
            let mut tables = History::clone(&before);
            edit(&mut tables);
            if tables == *before {
                return Ok(false);
            }

            let text = tables.encode();
            if text.len() > MAX_FILE_SIZE {
                return Err(ChangeError::TooLarge(text.len()));
            }

            persist::replace(&self.path, &text)?;
            *self.tables.write() = Arc::new(tables);
            Ok(true)
        })
    }
}

#[cfg(test)]
mod tests {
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
        assert!(java.merge(&History::decode(&ours.export()).unwrap()).unwrap());
        assert_eq!(java.namespace("n"), table(&[("k", "v")]));
        assert!(!java.merge(&History::decode(&ours.export()).unwrap()).unwrap());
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
        let error = KvConfig::load(path.clone()).unwrap_err().to_string();
        assert!(error.contains(&format!("{}", path.display())) && error.contains("move it away"), "{error}");
    }
}
