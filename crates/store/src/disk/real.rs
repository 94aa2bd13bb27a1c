//! [`Disk`] implementation on the operating system's file system. Without `fallocate`, as on some network file systems,
//! [`File::allocate`] reserves no space.

use std::fs;
use std::io;
use std::num::NonZeroU64;
use std::os::fd::{AsFd, AsRawFd};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use rustix::fs::{
    Advice, FallocateFlags, FlockOperation, fadvise, fallocate, fdatasync, flock, fstatfs, statvfs,
};
use rustix::io::{Errno, ReadWriteFlags, preadv2, pwritev, retry_on_intr};

use super::watch::Activity;
use super::{Create, Disk, File, Space};

/// The file system of this machine.
pub struct RealDisk;

/// Tracks this process's disk operations, to detect stalls and failures.
pub static ACTIVITY: Activity = Activity::new();

impl Disk for RealDisk {
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        let missing: Vec<&Path> =
            dir.ancestors().take_while(|d| !d.as_os_str().is_empty() && !d.exists()).collect();
        fs::create_dir_all(dir)?;
        for parent in missing.iter().filter_map(|d| d.parent()) {
            self.sync_dir(if parent.as_os_str().is_empty() { Path::new(".") } else { parent })?;
        }
        Ok(())
    }

    fn open(&self, path: &Path, create: Create) -> io::Result<Arc<dyn File>> {
        let file = fs::OpenOptions::new()
            .read(true)
            .write(true)
            .create(create != Create::No)
            .truncate(create == Create::Fresh)
            .open(path)?;
        Ok(Arc::new(RealFile { file, fallback: OnceLock::new() }))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            if entry.file_type()?.is_file() {
                names.extend(entry.file_name().into_string());
            }
        }
        Ok(names)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        ACTIVITY.write(|| fs::rename(from, to))
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        ACTIVITY.write(|| fs::File::open(dir)?.sync_all())
    }

    fn space(&self, dir: &Path) -> io::Result<Space> {
        let s = statvfs(dir)?;
        Ok(usable(s.f_blocks, s.f_bfree, s.f_bavail, s.f_frsize))
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        let file = fs::OpenOptions::new().write(true).create(true).truncate(false).open(path)?;
        flock(&file, FlockOperation::NonBlockingLockExclusive)?;
        Ok(Box::new(file))
    }
}

/// Returns the kernel's boot id. Unflushed data written under another boot id may have been lost.
///
/// # Errors
/// The system is not Linux, or `/proc` is not mounted.
pub fn boot_id() -> io::Result<String> {
    const FILE: &str = "/proc/sys/kernel/random/boot_id";
    let id = fs::read_to_string(FILE).map_err(|e| io::Error::new(e.kind(), format!("read {FILE}: {e}")))?;
    Ok(id.trim().to_owned())
}

/// Computes the space without the blocks reserved for root, like `df` and Java's `getDiskPartitionSpaceUsedPercent`.
fn usable(blocks: u64, free: u64, available: u64, size: u64) -> Space {
    let used = blocks.saturating_sub(free);
    Space { total: (used + available) * size, free: available * size }
}

/// Writes all slices, continuing after short writes.
fn write_all_slices(
    mut slices: &mut [io::IoSlice<'_>],
    mut at: u64,
    mut write: impl FnMut(&[io::IoSlice<'_>], u64) -> io::Result<usize>,
) -> io::Result<()> {
    while slices.iter().any(|slice| !slice.is_empty()) {
        let written = write(slices, at)?;
        if written == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
        io::IoSlice::advance_slices(&mut slices, written);
        at += written as u64;
    }
    Ok(())
}

struct RealFile {
    file: fs::File,
    /// Set once the file system has rejected a non-blocking read.
    fallback: OnceLock<Fallback>,
}

/// What replaces a non-blocking read on a file system that has none.
enum Fallback {
    /// An ordinary read, because the files are in memory.
    Read,
    /// Nothing, because any read may wait, as on NFS.
    WouldBlock,
}

impl Fallback {
    fn of(file: &fs::File) -> Fallback {
        // The types differ between C libraries.
        let is_tmpfs = fstatfs(file).is_ok_and(|fs| i128::from(fs.f_type) == i128::from(libc::TMPFS_MAGIC));
        if is_tmpfs { Fallback::Read } else { Fallback::WouldBlock }
    }
}

impl File for RealFile {
    fn write_at(&self, bytes: &[u8], at: u64) -> io::Result<()> {
        ACTIVITY.write(|| self.file.write_all_at(bytes, at))
    }

    fn write_padded_at(&self, bytes: &[u8], padding: &[u8], at: u64) -> io::Result<()> {
        let mut slices = [bytes, padding].map(io::IoSlice::new);
        let write = |slices: &[io::IoSlice<'_>], at| Ok(retry_on_intr(|| pwritev(&self.file, slices, at))?);
        ACTIVITY.write(|| write_all_slices(&mut slices, at, write))
    }

    fn read_at(&self, buffer: &mut [u8], at: u64) -> io::Result<usize> {
        let mut done = 0;
        while done < buffer.len() {
            match ACTIVITY.run(|| self.file.read_at(&mut buffer[done..], at + done as u64)) {
                Ok(0) => break,
                Ok(n) => done += n,
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                Err(e) => return Err(e),
            }
        }
        Ok(done)
    }

    fn try_read_at(&self, buffer: &mut [u8], at: u64) -> io::Result<usize> {
        match self.fallback.get() {
            Some(Fallback::Read) => return self.read_at(buffer, at),
            Some(Fallback::WouldBlock) => return Err(io::ErrorKind::WouldBlock.into()),
            None => {}
        }

        let wanted = buffer.len();
        let mut slices = [io::IoSliceMut::new(buffer)];
        let read = retry_on_intr(|| preadv2(self.file.as_fd(), &mut slices, at, ReadWriteFlags::NOWAIT));
        match read {
            Ok(n) if n == wanted => Ok(n),
            // A short read means uncached data or the end of the file. Only a blocking read can distinguish them.
            Ok(_) | Err(Errno::AGAIN) => Err(io::ErrorKind::WouldBlock.into()),
            Err(Errno::OPNOTSUPP | Errno::NOSYS) => {
                self.fallback.get_or_init(|| Fallback::of(&self.file));
                self.try_read_at(buffer, at)
            }
            Err(e) => Err(e.into()),
        }
    }

    fn is_cold(&self, at: u64) -> bool {
        self.try_read_at(&mut [0], at).is_err() && self.fallback.get().is_none()
    }

    fn sync(&self) -> io::Result<()> {
        ACTIVITY.write(|| Ok(fdatasync(&self.file)?))
    }

    fn allocate(&self, len: u64) -> io::Result<()> {
        match ACTIVITY.run(|| retry_on_intr(|| fallocate(&self.file, FallocateFlags::empty(), 0, len))) {
            Err(Errno::OPNOTSUPP | Errno::NOSYS) => self.file.set_len(len.max(self.file.metadata()?.len())),
            other => Ok(other?),
        }
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    /// Eviction starts writeback too, but on finding dirty pages it schedules work on every CPU.
    fn start_writeback(&self, at: u64, len: u64) {
        // This is only a hint, so errors are ignored. Without a flag to wait, the call leaves write errors for the next
        // sync to report.
        // SAFETY: the call takes no pointers, and the descriptor is open. rustix has no wrapper for it.
        #[allow(unsafe_code)]
        unsafe {
            libc::sync_file_range(self.file.as_raw_fd(), at as i64, len as i64, libc::SYNC_FILE_RANGE_WRITE);
        }
    }

    fn prefetch(&self, at: u64, len: u64) {
        // A length of zero would mean the rest of the file. This is only a hint, so errors are ignored.
        if len > 0 {
            let _ = ACTIVITY.run(|| fadvise(&self.file, at, NonZeroU64::new(len), Advice::WillNeed));
        }
    }

    fn evict(&self, at: u64, len: u64) {
        // This is only a hint, so errors are ignored.
        let _ = fadvise(&self.file, at, NonZeroU64::new(len), Advice::DontNeed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_write_is_continued_where_it_ended() {
        for max_write in 0..=10 {
            let mut file = [b'.'; 12];
            let mut slices = [&b"record"[..], b"000"].map(io::IoSlice::new);
            let written = write_all_slices(&mut slices, 2, |slices, at| {
                let at = at as usize;
                io::Write::write_vectored(&mut &mut file[at..(at + max_write).min(12)], slices)
            });
            let expected = if max_write > 0 { Ok(b"..record000.") } else { Err(io::ErrorKind::WriteZero) };
            assert_eq!(
                written.map(|()| &file).map_err(|e| e.kind()),
                expected,
                "{max_write} bytes at a time"
            );
        }
    }

    #[test]
    fn blocks_reserved_for_root_do_not_count_as_used() {
        let space = usable(1_000, 780, 140, 4_096);
        assert_eq!(space, Space { total: 360 * 4_096, free: 140 * 4_096 });
        assert_eq!(space.used_percent(), 61);
        assert_eq!(usable(1_000, 0, 0, 4_096).used_percent(), 100);
    }
}
