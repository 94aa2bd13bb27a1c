//! Stores a small JSON file together with a backup, so that it survives loss or damage. `<name>.copy` holds the
//! content's CRC-32 as eight hex digits, followed by the content. The copy wins if the two differ.
//!
//! The primary file ends with a newline. A file without one was written by a release that has no copy, and wins
//! instead.

use std::io;
use std::path::{Path, PathBuf};

use tracing::warn;

use super::{Disk, read_all, remove_if_exists, replace_without_dir_sync};

/// Replaces the file and its copy. Durable once the directory is synced.
pub fn write(disk: &dyn Disk, path: &Path, json: &[u8]) -> io::Result<()> {
    let content = [json, b"\n"].concat();
    replace_without_dir_sync(disk, path, &content)?;
    // Write the copy last: until it is replaced, readers get the old content.
    let crc = format!("{:08x}", crc32fast::hash(&content));
    replace_without_dir_sync(disk, &copy_path(path), &[crc.as_bytes(), &content].concat()).map(drop)
}

/// Returns the authoritative content, and whether both files have it. Writes nothing.
pub fn read(disk: &dyn Disk, path: &Path) -> io::Result<Option<(Vec<u8>, bool)>> {
    let copy = read_all(disk, &copy_path(path))?.and_then(|copy| {
        let (crc, content) = copy.split_at_checked(8)?;
        (format!("{:08x}", crc32fast::hash(content)).as_bytes() == crc).then(|| content.to_vec())
    });

    let is_of_older_release =
        |own: &[u8]| !own.ends_with(b"\n") && serde_json::from_slice::<serde::de::IgnoredAny>(own).is_ok();
    Ok(match (read_all(disk, path)?, copy) {
        (Some(own), Some(copy)) if own == copy => Some((own, true)),
        (Some(own), Some(_)) if is_of_older_release(&own) => Some((own, false)),
        (own, copy) => copy.or(own).map(|content| (content, false)),
    })
}

/// Rewrites both files with content that only one of them had. A failure is only logged, because a full disk must not
/// prevent startup.
pub fn restore(disk: &dyn Disk, path: &Path, content: &[u8]) {
    let directory = path.parent().unwrap_or(Path::new("."));
    if let Err(e) = write(disk, path, content.trim_ascii_end()).and_then(|()| disk.sync_dir(directory)) {
        warn!("write {} and its copy: {e}", path.display());
    }
}

/// Removes the copy if the primary file is missing. For files that an administrator may delete on purpose.
pub fn accept_removal(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    match read_all(disk, path)? {
        None => remove_if_exists(disk, &copy_path(path)),
        Some(_) => Ok(()),
    }
}

fn copy_path(path: &Path) -> PathBuf {
    path.with_added_extension("copy")
}
