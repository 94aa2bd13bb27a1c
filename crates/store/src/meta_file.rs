//! Small JSON metadata files next to the log, replaced atomically and backed up by a [`mirror`].

use std::io;
use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::disk::{Disk, mirror};

pub(crate) struct MetaFile<T> {
    path: PathBuf,
    current: Mutex<T>,
    /// Held during a write. Readers do not take it, because heartbeats must continue while the disk is stalled.
    write_lock: Mutex<()>,
}

impl<T: Clone + Default + Serialize + DeserializeOwned> MetaFile<T> {
    /// Reads the file. A missing file yields `T::default()`.
    pub fn load(disk: &dyn Disk, dir: &Path, name: &str) -> io::Result<MetaFile<T>> {
        let path = dir.join(name);
        Ok(MetaFile { current: Mutex::new(load(disk, &path)?), path, write_lock: Mutex::default() })
    }

    pub fn current(&self) -> T {
        self.current.lock().clone()
    }

    /// Applies `edit` and writes the file if it reports a change. Returns whether it did. Durable once the directory is
    /// synced. On error the value is unchanged.
    pub fn update<E: From<io::Error>>(
        &self,
        disk: &dyn Disk,
        edit: impl FnOnce(&mut T) -> Result<bool, E>,
    ) -> Result<bool, E> {
        let _guard = self.write_lock.lock();
        let mut next = self.current();
        if !edit(&mut next)? {
            return Ok(false);
        }

        let text = serde_json::to_vec(&next).map_err(io::Error::from)?;
        mirror::write(disk, &self.path, &text)?;
        *self.current.lock() = next;
        Ok(true)
    }
}

/// Reads a mirrored file, and restores the file or its copy if one is missing or damaged.
pub(crate) fn load<T: Default + DeserializeOwned>(disk: &dyn Disk, path: &Path) -> io::Result<T> {
    let Some((text, is_mirrored)) = mirror::read(disk, path)? else { return Ok(T::default()) };
    let value = serde_json::from_slice(&text)
        .map_err(|e| io::Error::new(io::ErrorKind::InvalidData, format!("{}: {e}", path.display())))?;
    if !is_mirrored {
        mirror::restore(disk, path, &text);
    }
    Ok(value)
}
