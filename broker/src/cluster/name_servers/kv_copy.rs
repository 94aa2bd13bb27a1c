//! The broker's copy of the name servers' KV configuration. Name servers need no volume, because brokers return this
//! copy to them. The broker only merges the entries and never uses them. Each replica has its own copy.
//!
//! The file `name-server-kv` in the store directory exists once there is an entry:
//!
//! | Part | Content |
//! |---|---|
//! | first line | the digest of the rest: Base64 of its SHA-1 |
//! | rest | a [`History`] as JSON |

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use daemon::files::{self, Mode};
use parking_lot::Mutex;
use protocol::bodies::kv_history::{self, EncodedHistory, History, TooLarge};
use protocol::json::JsonBody;
use tracing::{info, warn};

const FILE_NAME: &str = "name-server-kv";

/// The copy and its file.
pub(super) struct KvCopy {
    path: PathBuf,
    current: Mutex<Arc<EncodedHistory>>,
    file: Mutex<FileState>,
}

struct FileState {
    /// The digest of what a restart would load.
    digest: String,
    is_failing: bool,
}

impl KvCopy {
    /// Loads the copy. An unreadable file counts as empty, because other members have the same entries. Blocks.
    pub(super) fn load(store_dir: &Path) -> KvCopy {
        let path = store_dir.join(FILE_NAME);
        let history = read(&path).unwrap_or_else(|error| {
            if error.kind() != ErrorKind::NotFound {
                warn!("read {}: {error}; copying the kv config from the name servers again", path.display());
            }
            History::default()
        });

        let current = EncodedHistory::new(history);
        let file = FileState { digest: current.digest().to_owned(), is_failing: false };
        KvCopy { path, current: Mutex::new(Arc::new(current)), file: Mutex::new(file) }
    }

    pub(super) fn current(&self) -> Arc<EncodedHistory> {
        self.current.lock().clone()
    }

    /// Applies the entries that are newer in `other`, in memory. Returns whether there were any.
    pub(super) fn merge(&self, other: &History) -> Result<bool, TooLarge> {
        let mut current = self.current.lock();
        let Some(merged) = current.edited(|history| history.merge(other))? else { return Ok(false) };
        *current = Arc::new(merged);
        Ok(true)
    }

    /// Writes the file if it is out of date. After a failure, the next call tries again. Blocks.
    pub(super) fn persist(&self) {
        let mut file = self.file.lock();
        let current = self.current();
        if file.digest == current.digest() {
            return;
        }

        let content = [current.digest().as_bytes(), b"\n", current.json()].concat();
        match files::replace(&self.path, &content, Mode::Public) {
            Ok(()) => {
                info!("copy of the name servers' kv config stored");
                *file = FileState { digest: current.digest().to_owned(), is_failing: false };
            }
            Err(_) if file.is_failing => {}
            Err(error) => {
                warn!("write {}: {error}; keeping the kv config in memory and retrying", self.path.display());
                file.is_failing = true;
            }
        }
    }
}

fn read(path: &Path) -> io::Result<History> {
    let content = fs::read_to_string(path)?;
    let (_, json) = content
        .split_once('\n')
        .filter(|(digest, json)| *digest == kv_history::digest(json.as_bytes()))
        .ok_or_else(|| io::Error::other("the content does not match its digest"))?;
    History::decode(json.as_bytes()).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(key: &str, value: &str) -> History {
        let mut history = History::default();
        history.set("n", key, Some(value), 1);
        history
    }

    fn loaded(dir: &Path) -> History {
        KvCopy::load(dir).current().history().clone()
    }

    #[test]
    fn damaged_file_counts_as_empty_and_is_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(FILE_NAME);
        let history = entry("k", "value\n\"é\\");
        let damages: [fn(String) -> String; 3] =
            [|text| text.replace("value", "valve"), |text| text[..40].to_owned(), |_| String::new()];

        for damage in damages {
            let copy = KvCopy::load(dir.path());
            assert!(copy.merge(&history).unwrap());
            copy.persist();
            assert_eq!(loaded(dir.path()), history);

            fs::write(&path, damage(fs::read_to_string(&path).unwrap())).unwrap();
            assert_eq!(loaded(dir.path()), History::default());
        }
    }

    #[test]
    fn entries_stay_in_memory_until_a_write_succeeds() {
        let dir = tempfile::tempdir().unwrap();
        let obstacle = dir.path().join(FILE_NAME).with_added_extension("tmp");
        fs::create_dir(&obstacle).unwrap();
        let copy = KvCopy::load(dir.path());
        copy.merge(&entry("k", "v")).unwrap();
        copy.persist();
        assert_eq!(*copy.current().history(), entry("k", "v"));
        assert_eq!(loaded(dir.path()), History::default());

        fs::remove_dir(&obstacle).unwrap();
        copy.persist();
        assert_eq!(loaded(dir.path()), entry("k", "v"));
    }

    #[test]
    fn oversized_entries_are_rejected_and_an_empty_copy_has_no_file() {
        let dir = tempfile::tempdir().unwrap();
        let copy = KvCopy::load(dir.path());
        copy.merge(&entry("k", &"v".repeat(kv_history::MAX_FILE_SIZE))).unwrap_err();
        copy.persist();
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
    }
}
