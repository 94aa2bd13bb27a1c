//! Evicts a server's files from the page cache, without affecting other files or needing privileges.

use std::fs::{self, File};
use std::path::Path;

use anyhow::{Context, Result};
use rustix::fs::{Advice, fadvise};

/// Flushes and evicts every file below `directory`.
pub fn evict(directory: &Path) -> Result<()> {
    for entry in fs::read_dir(directory).with_context(|| format!("list {}", directory.display()))? {
        let path = entry?.path();
        if path.is_dir() {
            evict(&path)?;
            continue;
        }

        // The broker renames files while it seals a segment.
        let Ok(file) = File::open(&path) else { continue };
        // Dirty pages would stay.
        file.sync_data().with_context(|| format!("flush {}", path.display()))?;
        fadvise(&file, 0, None, Advice::DontNeed).with_context(|| format!("evict {}", path.display()))?;
    }
    Ok(())
}
