//! A small JSON file that survives its own loss or damage. `<name>.copy` holds the CRC-32 of the content in eight
//! hexadecimal digits, then the content, and counts when the two differ.
//!
//! The file itself ends with a newline. One without was written by a release that keeps no copy, and counts instead.

use std::io;
use std::path::{Path, PathBuf};

use tracing::warn;

use super::{Disk, put_in_place, read_all, remove_if_there};

/// Replaces the file and its copy. Durable once the directory is synced.
pub fn write(disk: &dyn Disk, path: &Path, json: &[u8]) -> io::Result<()> {
    let content = [json, b"\n"].concat();
    put_in_place(disk, path, &content)?;
    // Last: until the copy is replaced, a reader gets the old content.
    let crc = format!("{:08x}", crc32fast::hash(&content));
    put_in_place(disk, &copy_path(path), &[crc.as_bytes(), &content].concat()).map(drop)
}

/// Returns the content that counts, and whether it is there in both files. Writes nothing.
pub fn find(disk: &dyn Disk, path: &Path) -> io::Result<Option<(Vec<u8>, bool)>> {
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

/// Writes content that [`find`] found in one file only to both. A failure is only logged: a full disk must not prevent a
/// start.
pub fn restore(disk: &dyn Disk, path: &Path, content: &[u8]) {
    let directory = path.parent().unwrap_or(Path::new("."));
    if let Err(e) = write(disk, path, content.trim_ascii_end()).and_then(|()| disk.sync_dir(directory)) {
        warn!("write {} and its copy: {e}", path.display());
    }
}

/// Removes the copy if the file itself is gone, for a file that people remove on purpose.
pub fn accept_removal(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    match read_all(disk, path)? {
        None => remove_if_there(disk, &copy_path(path)),
        Some(_) => Ok(()),
    }
}

fn copy_path(path: &Path) -> PathBuf {
    path.with_added_extension("copy")
}
