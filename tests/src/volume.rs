//! A small disk that keeps its data when a server restarts.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::command::output;
use crate::filler::Filler;

/// A tmpfs, which is unmounted when it is dropped.
pub struct Volume(PathBuf);

impl Volume {
    /// Mounts a tmpfs on `dir`. Call it only after [`crate::command::isolate_mounts`] has returned true.
    pub fn mount(dir: &Path, size_mib: u32) -> Volume {
        fs::create_dir_all(dir).expect("the test directory is writable");
        output(
            Command::new("mount").args(["-t", "tmpfs", "-o", &format!("size={size_mib}m"), "tmpfs"]).arg(dir),
        );
        Volume(dir.to_owned())
    }

    /// Changes its size while it is in use.
    pub fn resize(&self, size_mib: u32) {
        output(Command::new("mount").args(["-o", &format!("remount,size={size_mib}m")]).arg(&self.0));
    }

    /// Returns how full it is, rounded down.
    pub fn used_percent(&self) -> u64 {
        let disk = rustix::fs::statvfs(&self.0).expect("the volume is mounted");
        100 * (disk.f_blocks - disk.f_bavail) / disk.f_blocks
    }

    /// Adds a file that brings it to a percentage. The file does not take space that is freed meanwhile.
    pub fn fill_to(&self, percent: u64) -> Filler {
        let dir = self.0.join(format!("to-{percent}"));
        fs::create_dir(&dir).expect("the volume has room");

        let disk = rustix::fs::statvfs(&self.0).expect("the volume is mounted");
        let blocks = disk.f_bavail.saturating_sub(disk.f_blocks * (100 - percent) / 100);
        Filler::write(&dir, |written| written >= blocks * disk.f_frsize)
    }
}

impl Drop for Volume {
    fn drop(&mut self) {
        // Otherwise the mount ends with its namespace, and only an empty directory remains.
        let _ = Command::new("umount").arg("--lazy").arg(&self.0).status();
    }
}
