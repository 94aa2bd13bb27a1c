//! An ext4 file system on a loop device, which can lose its page cache as in a power cut. It needs root.

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::command::output;

/// `EXT4_IOC_SHUTDOWN` with `EXT4_GOING_FLAGS_NOLOGFLUSH`. In Rust, the call would need `unsafe`.
const SHUT_DOWN: &str = "import fcntl, os, struct, sys; fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587D, struct.pack('I', 2))";
const LOOP_MAJOR: u32 = 7;

/// A file system in an image file. Dropping it unmounts it, and leaves the file.
pub struct Disk {
    image: PathBuf,
    dir: PathBuf,
    size_mib: u64,
}

impl Disk {
    /// Creates a sparse image, and mounts it on `dir`. Call it only in a mount namespace of the test's own.
    pub fn create(image: &Path, dir: &Path, size_mib: u64) -> Disk {
        assert!(rustix::process::getuid().is_root(), "a loop device needs root; run this test as root");

        let disk = Disk { image: image.to_owned(), dir: dir.to_owned(), size_mib };
        disk.format();
        disk.power_on();
        disk
    }

    /// Discards all that was not synced, and unmounts it. The processes that used it must have ended.
    pub fn power_off(&self) {
        let device = fs::metadata(&self.dir).expect("the disk is mounted").dev();
        let parent = fs::metadata(self.dir.join("..")).expect("a mount point has a parent").dev();
        // On any other directory, the call would stop a file system of the host.
        assert!(
            device != parent && rustix::fs::major(device) == LOOP_MAJOR,
            "{} is not the mount point of a loop device",
            self.dir.display()
        );

        output(Command::new("python3").args(["-c", SHUT_DOWN]).arg(&self.dir));
        output(Command::new("umount").arg(&self.dir));
    }

    /// Mounts it, which replays its journal.
    pub fn power_on(&self) {
        fs::create_dir_all(&self.dir).expect("the test directory is writable");
        output(Command::new("mount").args(["-o", "loop,noinit_itable"]).arg(&self.image).arg(&self.dir));
    }

    /// Replaces it with an empty one. The processes that used it must have ended.
    pub fn replace(&self) {
        output(Command::new("umount").arg(&self.dir));
        fs::remove_file(&self.image).expect("the image exists");
        self.format();
        self.power_on();
    }

    fn format(&self) {
        let image = File::create(&self.image).expect("the test directory is writable");
        image.set_len(self.size_mib << 20).expect("a sparse file needs no space");
        drop(image);

        let options = ["-q", "-b", "4096", "-m", "0", "-E", "lazy_itable_init=1,lazy_journal_init=1"];
        output(Command::new("mkfs.ext4").args(options).arg(&self.image));
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // Otherwise the mount ends with its namespace, and only an empty directory remains.
        let _ = Command::new("umount").arg("--lazy").arg(&self.dir).status();
    }
}
