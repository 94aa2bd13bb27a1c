//! What a store remembers about its archive, in `archive.json`. A store that never had an archive has no such file.
//!
//! ```json
//! {"owner": "5f1c…", "archive": "9a0e…", "claim": 0, "following": false, "demoted": false, "packedEnd": 1073741824,
//!  "copy": "None", "restoredEnd": null}
//! ```

use std::io;
use std::path::{Path, PathBuf};

use archive::roles::Saved;
use parking_lot::Mutex;
use store::disk::real::RealDisk;
use store::disk::{Disk, mirror};

use crate::base::clock;

pub(crate) struct RecordFile {
    dir: PathBuf,
    current: Mutex<Saved>,
    /// Held during a write. Readers do not take it, because the status must respond while the disk is stalled.
    write_lock: Mutex<()>,
}

const FILE: &str = "archive.json";

impl RecordFile {
    pub fn load(dir: &Path) -> io::Result<RecordFile> {
        let path = dir.join(FILE);
        let invalid = |e| io::Error::new(io::ErrorKind::InvalidData, format!("{}: {e}", path.display()));
        let saved = match mirror::read(&RealDisk, &path)? {
            Some((text, _)) => serde_json::from_slice(&text).map_err(invalid)?,
            None => Saved::default(),
        };
        Ok(RecordFile { dir: dir.to_owned(), current: Mutex::new(saved), write_lock: Mutex::default() })
    }

    pub fn get(&self) -> Saved {
        self.current.lock().clone()
    }

    /// Changes the content. Durable on return; on error nothing has changed.
    pub fn update(&self, edit: impl FnOnce(&mut Saved)) -> io::Result<()> {
        let _guard = self.write_lock.lock();
        let mut next = self.get();
        edit(&mut next);

        if next != self.get() {
            clock::blocking(|| {
                mirror::write(&RealDisk, &self.dir.join(FILE), &serde_json::to_vec(&next)?)?;
                RealDisk.sync_dir(&self.dir)
            })?;
            *self.current.lock() = next;
        }
        Ok(())
    }

    /// Changes `packed_end`, in memory even if the disk is full, because only that frees space.
    pub fn set_packed_end(&self, end: u64) {
        if let Err(e) = self.update(|saved| saved.record.packed_end = end) {
            tracing::warn!("write {FILE}: {e}");
            self.current.lock().record.packed_end = end;
        }
    }
}
