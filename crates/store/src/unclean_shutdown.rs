//! Whether the log may have lost its end: the machine went down while answers did not wait for the flush. Others must not
//! cut their logs back to such a one. `doubt.json`, made when somebody first says how the store is used:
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

/// How a store was used last.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Use {
    /// The start of the machine in which it was.
    boot_id: String,
    /// Power loss takes nothing that was answered: every answer waits for the flush, or the store was closed.
    safe: bool,
    doubtful: bool,
}

impl Use {
    fn next(last: Option<&Use>, boot_id: &str, safe: bool) -> Use {
        let doubtful = last.is_some_and(|last| last.doubtful || (!last.safe && last.boot_id != boot_id));
        Use { boot_id: boot_id.to_owned(), safe, doubtful }
    }
}

/// The file needs no copy: when it is damaged or missing, the log is doubtful.
pub(crate) struct Doubt {
    path: PathBuf,
    last: Mutex<Option<Use>>,
    /// Held while the file is written. Readers do not wait for that: heartbeats must continue while the disk hangs.
    changing: Mutex<()>,
    /// The last use is that of this process.
    is_own: AtomicBool,
}

impl Doubt {
    /// `has_epochs` says whether the store has had an elected master, so that the file must exist.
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
    /// Notes how the store is used from now on: since which start of the machine ([`crate::disk::real::boot_id`]), and
    /// whether every answer waits for the flush. To be called before the first answer, and before one leaves that does not
    /// wait any more. Returns whether the log may have lost its end; durable on return.
    ///
    /// # Errors
    /// Those of the disk; what was noted before stays.
    pub fn note_use(&self, boot_id: &str, flushes: bool) -> io::Result<bool> {
        if flushes {
            // What was answered before did perhaps not wait.
            self.flush_now();
        }
        self.change_doubt(|last| Some(Use::next(last, boot_id, flushes)))?;
        self.doubt.is_own.store(true, Ordering::Relaxed);
        Ok(self.is_doubtful())
    }

    /// Says whether the log may have lost its end, as far as somebody has noted how it is used.
    pub fn is_doubtful(&self) -> bool {
        self.doubt.last.lock().as_ref().is_some_and(|last| last.doubtful)
    }

    /// Makes the store doubtful because something beside the log is lost. Durable on return.
    ///
    /// # Errors
    /// Those of the disk.
    pub fn raise_doubt(&self) -> io::Result<()> {
        self.doubt.raise(&*self.disk, &self.config.dir)
    }

    /// The log has again all that it may have lost. Durable on return.
    ///
    /// # Errors
    /// Those of the disk; it is as doubtful as before.
    pub fn clear_doubt(&self) -> io::Result<()> {
        self.change_doubt(|last| last.map(|last| Use { doubtful: false, ..last.clone() }))
    }

    /// The store is closed, and all of it durable.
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
