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
struct RunState {
    /// The kernel's boot id during that run.
    boot_id: String,
    /// A power loss cannot lose acknowledged data: every acknowledgement waits for the flush, or the store was closed.
    safe: bool,
    /// The log may have lost its end.
    #[serde(rename = "doubtful")]
    unclean: bool,
}

impl RunState {
    fn next(last: Option<&RunState>, boot_id: &str, safe: bool) -> RunState {
        let unclean = last.is_some_and(|last| last.unclean || (!last.safe && last.boot_id != boot_id));
        RunState { boot_id: boot_id.to_owned(), safe, unclean }
    }
}

/// Tracks whether the log may have lost its end. The file needs no mirror, because a damaged or missing file counts as
/// an unclean shutdown.
pub(crate) struct UncleanShutdown {
    path: PathBuf,
    last: Mutex<Option<RunState>>,
    /// Held during a write. Readers do not take it, because heartbeats must continue while the disk is stalled.
    write_lock: Mutex<()>,
    /// Whether `last` was recorded by this process.
    is_own: AtomicBool,
}

impl UncleanShutdown {
    /// Loads the state. Set `has_epochs` if the store has run in controller mode, in which case the file must exist.
    pub fn load(disk: &dyn Disk, dir: &Path, has_epochs: bool) -> io::Result<UncleanShutdown> {
        let path = dir.join("doubt.json");
        let last = match disk::read_all(disk, &path)?.map(|text| serde_json::from_slice(&text)) {
            Some(Ok(last)) => Some(last),
            None if !has_epochs => None,
            _ => {
                warn!(path = %path.display(), "the file is damaged or missing; the log may have lost its end");
                Some(RunState { boot_id: String::new(), safe: false, unclean: true })
            }
        };

        Ok(UncleanShutdown {
            path,
            last: Mutex::new(last),
            write_lock: Mutex::default(),
            is_own: AtomicBool::new(false),
        })
    }

    /// Records that the store may have lost data. Has no effect if no run was ever recorded. Durable on return.
    pub fn mark(&self, disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        let changed =
            self.change(disk, |last| last.map(|last| RunState { unclean: true, ..last.clone() }))?;
        if changed { disk.sync_dir(dir) } else { Ok(()) }
    }

    /// Replaces the state and returns whether it changed. Durable once the directory is synced.
    fn change(
        &self,
        disk: &dyn Disk,
        next: impl FnOnce(Option<&RunState>) -> Option<RunState>,
    ) -> io::Result<bool> {
        let _guard = self.write_lock.lock();
        let last = self.last.lock().clone();
        let next = next(last.as_ref());
        if next != last {
            disk::replace_without_dir_sync(disk, &self.path, &serde_json::to_vec(&next)?)?;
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
    pub fn record_run(&self, boot_id: &str, flushes: bool) -> io::Result<bool> {
        if flushes {
            // Earlier acknowledgements may not have waited for a flush.
            self.flush_now();
        }
        self.update_run_state(|last| Some(RunState::next(last, boot_id, flushes)))?;
        self.unclean_shutdown.is_own.store(true, Ordering::Relaxed);
        Ok(self.is_unclean())
    }

    /// Returns whether the log may have lost its end. False if no run was ever recorded.
    pub fn is_unclean(&self) -> bool {
        self.unclean_shutdown.last.lock().as_ref().is_some_and(|last| last.unclean)
    }

    /// Records an unclean shutdown, because data was found to be lost. Durable on return.
    ///
    /// # Errors
    /// Disk errors.
    pub fn mark_unclean(&self) -> io::Result<()> {
        self.unclean_shutdown.mark(&*self.disk, &self.config.dir)
    }

    /// Clears the unclean shutdown state once the log has regained all data that it may have lost. Durable on return.
    ///
    /// # Errors
    /// Disk errors. The state is unchanged.
    pub fn clear_unclean(&self) -> io::Result<()> {
        self.update_run_state(|last| last.map(|last| RunState { unclean: false, ..last.clone() }))
    }

    /// Records a clean shutdown. The whole log must be durable.
    pub(crate) fn record_clean_shutdown(&self) -> io::Result<()> {
        if self.unclean_shutdown.is_own.load(Ordering::Relaxed) {
            self.update_run_state(|last| last.map(|last| RunState { safe: true, ..last.clone() }))
        } else {
            Ok(())
        }
    }

    fn update_run_state(&self, next: impl FnOnce(Option<&RunState>) -> Option<RunState>) -> io::Result<()> {
        let changed = self.unclean_shutdown.change(&*self.disk, next)?;
        if changed { self.sync_dir(&self.config.dir) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_reboot_with_unflushed_acks_is_unclean() {
        for (boot_id, safe, was_unclean, want) in [
            ("a", false, false, false),
            ("b", true, false, false),
            ("b", false, false, true),
            ("a", true, true, true),
        ] {
            let last = RunState { boot_id: boot_id.to_owned(), safe, unclean: was_unclean };
            assert_eq!(RunState::next(Some(&last), "a", false).unclean, want, "{last:?}");
        }
        assert!(!RunState::next(None, "a", false).unclean);
    }
}
