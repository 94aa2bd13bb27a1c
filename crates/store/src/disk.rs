//! File system abstraction for all of the store's I/O. [`real`] uses the operating system, `memory` simulates power
//! loss, and `faulty` injects errors. The traits document the durability guarantees.

use std::io;
use std::path::Path;
use std::sync::Arc;

pub(crate) mod eviction;
#[cfg(feature = "testing")]
pub mod faulty;
pub mod marker;
#[cfg(feature = "testing")]
pub mod memory;
pub mod mirror;
pub mod real;
pub mod watch;

/// A file system.
pub trait Disk: Send + Sync {
    /// Creates a directory and its parents. The directories are durable on return; their content is not.
    fn create_dir_all(&self, dir: &Path) -> io::Result<()>;
    /// Opens a file for reading and writing, and creates it according to `create`.
    fn open(&self, path: &Path, create: Create) -> io::Result<Arc<dyn File>>;
    /// Lists the names in a directory, in unspecified order.
    fn list(&self, dir: &Path) -> io::Result<Vec<String>>;
    /// Removes a file. Open handles remain usable.
    fn remove(&self, path: &Path) -> io::Result<()>;
    /// Renames a file, replacing `to`. Durable after [`Disk::sync_dir`].
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Makes creations, renames and removals in a directory durable.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;
    /// Returns the capacity and free space of the file system that holds `dir`.
    fn space(&self, dir: &Path) -> io::Result<Space>;
    /// Takes an exclusive inter-process lock, which lasts until the guard is dropped or the process exits.
    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>>;
}

/// An open file. Reads and writes at different positions may run at once.
#[expect(clippy::len_without_is_empty, reason = "no caller checks whether a file is empty")]
pub trait File: Send + Sync {
    /// Writes all bytes at a position; visible to reads when it returns, durable only after [`File::sync`]. After
    /// an error any part of the range may have been written.
    fn write_at(&self, bytes: &[u8], at: u64) -> io::Result<()>;
    /// Writes `bytes` followed by `padding` in a single [`File::write_at`].
    fn write_padded_at(&self, bytes: &[u8], padding: &[u8], at: u64) -> io::Result<()> {
        self.write_at(&[bytes, padding].concat(), at)
    }
    /// Reads until the buffer is full or the file ends, and returns the byte count. May block on disk I/O.
    fn read_at(&self, buffer: &mut [u8], at: u64) -> io::Result<usize>;
    /// Reads like [`File::read_at`], but fails with `WouldBlock` instead of blocking on disk I/O.
    fn try_read_at(&self, buffer: &mut [u8], at: u64) -> io::Result<usize>;
    /// Calls [`File::read_at`] if the caller may wait, and otherwise [`File::try_read_at`].
    fn read(&self, buffer: &mut [u8], at: u64, wait: bool) -> io::Result<usize> {
        if wait { self.read_at(buffer, at) } else { self.try_read_at(buffer, at) }
    }
    /// Returns whether a position is known not to be in the page cache.
    fn is_cold(&self, at: u64) -> bool {
        self.try_read_at(&mut [0], at).is_err()
    }
    /// Makes all written data and the length durable. After a failure the state of that data is unknown, so the caller
    /// must not continue.
    fn sync(&self) -> io::Result<()>;
    /// Reserves space up to `len` and extends the file to that length; new bytes read as zeros.
    fn allocate(&self, len: u64) -> io::Result<()>;
    /// Truncates or extends the file; new bytes read as zeros, and take no space until they are written.
    fn set_len(&self, len: u64) -> io::Result<()>;
    /// Returns the length.
    fn len(&self) -> io::Result<u64>;
    /// Hints that the kernel should start writing back a range.
    fn start_writeback(&self, _at: u64, _len: u64) {}
    /// Hints that the kernel should start reading a range into the page cache.
    fn prefetch(&self, _at: u64, _len: u64) {}
    /// Hints that the kernel should drop the clean pages of a range from the page cache.
    fn evict(&self, _at: u64, _len: u64) {}
}

/// Whether [`Disk::open`] creates the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Create {
    /// The file must exist.
    No,
    /// Create the file if it does not exist.
    IfMissing,
    /// Create the file, or truncate it if it exists.
    Fresh,
}

/// Space of a file system, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Space {
    /// Used space plus `free`.
    pub total: u64,
    /// Space available to an unprivileged user.
    pub free: u64,
}

impl Space {
    /// Returns the usage, from 0 to 100.
    pub fn used_percent(&self) -> u8 {
        ((self.total - self.free.min(self.total)) * 100).checked_div(self.total).unwrap_or(0) as u8
    }
}

/// Atomically replaces a file: after a crash it has either the old or the new content.
pub fn replace(disk: &dyn Disk, path: &Path, content: &[u8]) -> io::Result<()> {
    replace_without_dir_sync(disk, path, content)?;
    disk.sync_dir(path.parent().unwrap_or(Path::new(".")))
}

/// Atomically replaces a file and returns the new one. Unlike with [`replace`], the change is durable only after the
/// directory is synced.
pub fn replace_without_dir_sync(disk: &dyn Disk, path: &Path, content: &[u8]) -> io::Result<Arc<dyn File>> {
    let temp = path.with_extension("tmp");
    // Without a journal, a power loss during a rename can leave the temporary name as a hard link to the file itself.
    if disk.open(&temp, Create::No).is_ok() {
        disk.remove(&temp)?;
    }

    let file = disk.open(&temp, Create::Fresh)?;
    file.write_at(content, 0)?;
    file.sync()?;
    disk.rename(&temp, path).map(|()| file)
}

/// Converts a `NotFound` error to `None`.
pub(crate) fn if_exists<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

/// Removes a file, ignoring `NotFound`.
pub(crate) fn remove_if_exists(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    if_exists(disk.remove(path)).map(drop)
}

/// Lists a directory. A missing directory counts as empty.
pub fn list_if_exists(disk: &dyn Disk, dir: &Path) -> io::Result<Vec<String>> {
    Ok(if_exists(disk.list(dir))?.unwrap_or_default())
}

/// Returns whether a read failed because the device cannot read the range. Rewriting the range lets the device remap
/// it.
pub(crate) fn is_bad_sector(error: &io::Error) -> bool {
    error.raw_os_error() == Some(rustix::io::Errno::IO.raw_os_error())
}

/// Reads a whole file; `None` if it does not exist.
pub fn read_all(disk: &dyn Disk, path: &Path) -> io::Result<Option<Vec<u8>>> {
    let Some(file) = if_exists(disk.open(path, Create::No))? else { return Ok(None) };
    let mut content = vec![0; file.len()? as usize];
    let n = file.read_at(&mut content, 0)?;
    content.truncate(n);
    Ok(Some(content))
}

#[cfg(test)]
mod tests {
    //! One contract for every implementation.
    use super::*;
    use std::path::PathBuf;

    fn contract(disk: &dyn Disk, dir: PathBuf) {
        disk.create_dir_all(&dir.join("a/b")).unwrap();
        let path = dir.join("a/b/file");
        assert_eq!(disk.open(&path, Create::No).map(|_| ()).unwrap_err().kind(), io::ErrorKind::NotFound);
        let file = disk.open(&path, Create::IfMissing).unwrap();
        file.allocate(100).unwrap();
        assert_eq!(file.len().unwrap(), 100);
        file.write_padded_at(b"hel", b"lo", 10).unwrap();
        let mut buffer = [9; 20];
        assert_eq!(file.read_at(&mut buffer, 8).unwrap(), 20);
        assert_eq!(&buffer[..9], b"\0\0hello\0\0");
        assert_eq!(file.read_at(&mut buffer, 95).unwrap(), 5);
        assert_eq!(file.read_at(&mut buffer, 200).unwrap(), 0);
        file.sync().unwrap();
        file.set_len(12).unwrap();
        file.allocate(30).unwrap();
        assert_eq!(file.read_at(&mut buffer, 10).unwrap(), 20);
        assert_eq!(&buffer[..6], b"he\0\0\0\0", "truncated bytes read as zeros");
        disk.rename(&path, &dir.join("a/b/other")).unwrap();
        disk.sync_dir(&dir.join("a/b")).unwrap();
        assert_eq!(disk.list(&dir.join("a/b")).unwrap(), ["other"]);
        file.write_at(b"x", 0).unwrap();
        disk.remove(&dir.join("a/b/other")).unwrap();
        assert_eq!(file.read_at(&mut buffer[..1], 0).unwrap(), 1, "open handles survive removal");
        assert!(disk.list(&dir.join("a/b")).unwrap().is_empty());
        assert!(disk.space(&dir).unwrap().total > 0);
        let guard = disk.lock(&dir.join("lock")).unwrap();
        assert!(disk.lock(&dir.join("lock")).is_err(), "the lock is exclusive");
        drop(guard);
        disk.lock(&dir.join("lock")).unwrap();
        replace(disk, &dir.join("r.json"), b"1").unwrap();
        replace(disk, &dir.join("r.json"), b"22").unwrap();
        assert_eq!(read_all(disk, &dir.join("r.json")).unwrap().unwrap(), b"22");
        assert_eq!(read_all(disk, &dir.join("none")).unwrap(), None);
    }

    #[test]
    fn the_real_disk_keeps_the_contract() {
        let dir = tempfile::tempdir().unwrap();
        contract(&real::RealDisk, dir.path().to_owned());
    }

    #[test]
    fn the_memory_disk_keeps_the_contract() {
        contract(&memory::MemoryDisk::new(1 << 30), PathBuf::from("/m"));
    }

    #[test]
    fn the_faulty_disk_without_faults_keeps_the_contract() {
        contract(&faulty::FaultyDisk::new(Arc::new(memory::MemoryDisk::new(1 << 30))), PathBuf::from("/m"));
    }

    #[test]
    fn a_replacement_that_fails_after_a_torn_rename_leaves_the_file_whole() {
        let (dir, path, temp) = (Path::new("/d"), Path::new("/d/file"), Path::new("/d/file.tmp"));
        let mut torn = 0;
        for seed in 0..32 {
            let memory = memory::MemoryDisk::new(1 << 20);
            replace(&memory, path, b"first").unwrap();
            memory.open(temp, Create::Fresh).unwrap();
            memory.sync_dir(dir).unwrap();
            memory.open(temp, Create::No).unwrap().write_at(b"second", 0).unwrap();
            memory.open(temp, Create::No).unwrap().sync().unwrap();
            memory.rename(temp, path).unwrap();
            memory.lose_power(seed);
            let before = read_all(&memory, path).unwrap();
            torn += usize::from(read_all(&memory, temp).unwrap() == before);
            let disk = faulty::FaultyDisk::new(Arc::new(memory.clone()));
            disk.begin(faulty::Fault::ShortWrite);
            assert!(replace(&disk, path, b"third").is_err());
            assert_eq!(read_all(&memory, path).unwrap(), before, "seed {seed}");
        }
        assert!(torn > 0);
    }
}
