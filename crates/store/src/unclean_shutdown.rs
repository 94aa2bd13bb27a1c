//! Detects an unclean shutdown: the machine went down while sends were acknowledged without a flush, so the log may
//! have lost its end. Other replicas must not truncate their logs to match such a log. The state is in `doubt.json`,
//! created by the first [`Store::record_run`]:
//!
//! ```json
//! {"bootId": "0f2d8b1c-…", "safe": false, "doubtful": false}
//! ```

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tracing::warn;

use crate::disk::{self, Disk};
use crate::store::Store;

/// The persisted state of the store's latest run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Use {
    /// The kernel's boot id during that run.
    boot_id: String,
    /// A power loss cannot lose acknowledged data: every acknowledgement waits for the flush, or the store was closed.
    safe: bool,
    doubtful: bool,
}

impl Use {
    fn next(last: Option<&Use>, boot_id: &str, safe: bool) -> Use {
        let doubtful = last.is_some_and(|last| last.doubtful || (!last.safe && last.boot_id != boot_id));
        Use { boot_id: boot_id.to_owned(), safe, doubtful }
    }
}

/// Tracks whether the log may have lost its end. The file needs no mirror, because a damaged or missing file counts as
/// an unclean shutdown.
pub(crate) struct Doubt {
    path: PathBuf,
    last: Mutex<Option<Use>>,
    /// Held during a write. Readers do not take it, because heartbeats must continue while the disk is stalled.
    changing: Mutex<()>,
    /// Whether `last` was recorded by this process.
    is_own: AtomicBool,
}

impl Doubt {
    /// Loads the state. Set `has_epochs` if the store has run in controller mode, in which case the file must exist.
    pub fn load(disk: &dyn Disk, dir: &Path, has_epochs: bool) -> io::Result<Doubt> {
        let path = dir.join("doubt.json");
        let last = match disk::read_all(disk, &path)?.map(|text| serde_json::from_slice(&text)) {
            Some(Ok(last)) => Some(last),
            None if !has_epochs => None,
            _ => {
                warn!(path = %path.display(), "the file is damaged or missing; the log may have lost its end");
                Some(Use { boot_id: String::new(), safe: false, doubtful: true })
            }
        };
        Ok(Doubt { path, last: Mutex::new(last), changing: Mutex::default(), is_own: AtomicBool::new(false) })
    }

    /// Notes that the store has lost something, if anybody has said how it is used. Durable on return.
    pub fn raise(&self, disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        let changed = self.change(disk, |last| last.map(|last| Use { doubtful: true, ..last.clone() }))?;
        if changed { disk.sync_dir(dir) } else { Ok(()) }
    }

    /// Says whether anything has changed. Durable once the directory is synced.
    fn change(&self, disk: &dyn Disk, next: impl FnOnce(Option<&Use>) -> Option<Use>) -> io::Result<bool> {
        let _one = self.changing.lock();
        let last = self.last.lock().clone();
        let next = next(last.as_ref());
        if next != last {
            disk::put_in_place(disk, &self.path, &serde_json::to_vec(&next)?)?;
            self.last.lock().clone_from(&next);
        }
        Ok(next != last)
    }
}

impl Store {
    /// Records the current [boot id](crate::disk::real::boot_id) and whether every acknowledgement waits for the flush.
    /// Call before the first acknowledgement, and again before switching to asynchronous flush. Returns whether the log
    /// may have lost its end. Durable on return.
    ///
    /// # Errors
    /// Disk errors. The previous state is retained.
    pub fn note_use(&self, boot_id: &str, flushes: bool) -> io::Result<bool> {
        if flushes {
            // Earlier acknowledgements may not have waited for a flush.
            self.flush_now();
        }
        self.change_doubt(|last| Some(Use::next(last, boot_id, flushes)))?;
        self.doubt.is_own.store(true, Ordering::Relaxed);
        Ok(self.is_doubtful())
    }

    /// Returns whether the log may have lost its end. False if no run was ever recorded.
    pub fn is_doubtful(&self) -> bool {
        self.doubt.last.lock().as_ref().is_some_and(|last| last.doubtful)
    }

    /// Records an unclean shutdown, because data was found to be lost. Durable on return.
    ///
    /// # Errors
    /// Disk errors.
    pub fn raise_doubt(&self) -> io::Result<()> {
        self.doubt.raise(&*self.disk, &self.config.dir)
    }

    /// Clears the unclean shutdown state once the log has regained all data that it may have lost. Durable on return.
    ///
    /// # Errors
    /// Disk errors. The state is unchanged.
    pub fn clear_doubt(&self) -> io::Result<()> {
        self.change_doubt(|last| last.map(|last| Use { doubtful: false, ..last.clone() }))
    }

    /// Records a clean shutdown. The whole log must be durable.
    pub(crate) fn note_close(&self) -> io::Result<()> {
        match self.doubt.is_own.load(Ordering::Relaxed) {
            true => self.change_doubt(|last| last.map(|last| Use { safe: true, ..last.clone() })),
            false => Ok(()),
        }
    }

    fn change_doubt(&self, next: impl FnOnce(Option<&Use>) -> Option<Use>) -> io::Result<()> {
        let changed = self.doubt.change(&*self.disk, next)?;
        if changed { self.sync_dir(&self.config.dir) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_machine_that_went_down_under_unflushed_answers_leaves_a_doubt() {
        for (boot_id, safe, was_doubtful, want) in [
            ("a", false, false, false),
            ("b", true, false, false),
            ("b", false, false, true),
            ("a", true, true, true),
        ] {
            let last = Use { boot_id: boot_id.to_owned(), safe, doubtful: was_doubtful };
            assert_eq!(Use::next(Some(&last), "a", false).doubtful, want, "{last:?}");
        }
        assert!(!Use::next(None, "a", false).doubtful);
    }
}
