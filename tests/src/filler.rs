//! Fills a small disk.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};

/// A file that takes space; dropping it gives the space back.
pub struct Filler(PathBuf);

impl Filler {
    /// Writes a file in `dir` until the disk is full, or `is_enough` holds for the number of bytes written.
    pub fn write(dir: &Path, is_enough: impl Fn(u64) -> bool) -> Filler {
        let path = dir.join("filler");
        let mut file = File::create(&path).expect("a file on the small disk");

        let chunk = [7; 64 * 1024];
        let mut written = 0;
        while !is_enough(written) && file.write_all(&chunk).is_ok() {
            written += chunk.len() as u64;
        }
        Filler(path)
    }
}

impl Drop for Filler {
    fn drop(&mut self) {
        // The disk may already be unmounted.
        let _ = fs::remove_file(&self.0);
    }
}
