//! A file that keeps space from other files. It is deleted when the disk is about to run out, so that a broker can still
//! start, take over and store acknowledgements.

use std::io;
use std::path::{Path, PathBuf};

use tracing::warn;

use crate::disk::{self, Create, Disk};

/// The file `reserve`, which has no content.
pub(crate) struct Reserve {
    path: PathBuf,
    bytes: u64,
}

impl Reserve {
    /// Finds the reserve of a store directory, and releases it if the disk is full.
    pub fn open(disk: &dyn Disk, dir: &Path) -> io::Result<Reserve> {
        let path = dir.join("reserve");
        let file = disk::if_exists(disk.open(&path, Create::No))?;
        let bytes = file.map_or(Ok(0), |file| file.len())?;

        let mut reserve = Reserve { path, bytes };
        if reserve.is_needed(disk.space(dir)?.free) {
            reserve.release(disk)?;
        }
        Ok(reserve)
    }

    /// Returns the space that it holds now.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns whether it should be released, if the disk has `free` bytes without it.
    pub fn is_needed(&self, free: u64) -> bool {
        free < self.bytes
    }

    pub fn release(&mut self, disk: &dyn Disk) -> io::Result<()> {
        disk::remove_if_exists(disk, &self.path)?;
        warn!(bytes = self.bytes, "the disk has run out of space, using the reserve");
        self.bytes = 0;
        Ok(())
    }

    pub fn grow(&mut self, disk: &dyn Disk, bytes: u64) -> io::Result<()> {
        let file = disk.open(&self.path, Create::IfMissing)?;
        let allocated = file.allocate(bytes);
        // A failed allocation may have taken a part.
        self.bytes = file.len()?;
        allocated
    }
}
