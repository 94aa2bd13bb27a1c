//! A disk with a model of the kernel's page cache.

use std::collections::BTreeSet;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use store::disk::memory::MemoryDisk;
use store::disk::{Create, Disk, File, Space};

pub const PAGE: u64 = 4096;

pub type Pages = BTreeSet<(PathBuf, u64)>;

#[derive(Default)]
pub struct PageCache {
    /// Bytes that a blocking read fetches after its own.
    pub readahead: u64,
    pub cached: Pages,
    pub read_from_device: Pages,
    /// Prefetched pages. They arrive while a read waits.
    pub in_flight: Pages,
    pub counts: Counts,
}

#[derive(Debug, Default, Clone, Copy)]
pub struct Counts {
    pub reads: usize,
    pub bytes: usize,
    pub prefetches: usize,
    /// Reads that had to wait for the device.
    pub waits: usize,
}

/// Tracks which pages a kernel would have cached.
pub struct CachedDisk(pub MemoryDisk, pub Arc<Mutex<PageCache>>);

struct CachedFile {
    file: Arc<dyn File>,
    path: PathBuf,
    cache: Arc<Mutex<PageCache>>,
}

pub fn pages(path: &Path, bytes: Range<u64>) -> Pages {
    (bytes.start / PAGE..bytes.end.div_ceil(PAGE)).map(|page| (path.to_owned(), page)).collect()
}

impl Disk for CachedDisk {
    fn open(&self, path: &Path, create: Create) -> io::Result<Arc<dyn File>> {
        // A file is written under a temporary name and stays open.
        let file = self.0.open(path, create)?;
        let path = if path.starts_with("/s/index") { path.with_extension("") } else { path.to_owned() };
        Ok(Arc::new(CachedFile { file, path, cache: self.1.clone() }))
    }
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.0.create_dir_all(dir)
    }
    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        self.0.list(dir)
    }
    fn remove(&self, path: &Path) -> io::Result<()> {
        self.0.remove(path)
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.rename(from, to)
    }
    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.0.sync_dir(dir)
    }
    fn space(&self, dir: &Path) -> io::Result<Space> {
        self.0.space(dir)
    }
    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        self.0.lock(path)
    }
}

impl File for CachedFile {
    fn read_at(&self, buffer: &mut [u8], at: u64) -> io::Result<usize> {
        let mut cache = self.cache.lock().unwrap();
        let end = (at + buffer.len() as u64 + cache.readahead).min(self.len()?);
        let mut wanted = pages(&self.path, at..end);
        cache.counts.reads += 1;
        cache.counts.bytes += buffer.len();
        if !wanted.is_subset(&cache.cached) {
            cache.counts.waits += 1;
            wanted.append(&mut cache.in_flight);
        }

        for page in wanted {
            if cache.cached.insert(page.clone()) {
                cache.read_from_device.insert(page);
            }
        }
        self.file.read_at(buffer, at)
    }
    fn try_read_at(&self, buffer: &mut [u8], at: u64) -> io::Result<usize> {
        let mut cache = self.cache.lock().unwrap();
        cache.counts.reads += 1;
        if !pages(&self.path, at..at + buffer.len() as u64).is_subset(&cache.cached) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        cache.counts.bytes += buffer.len();
        self.file.read_at(buffer, at)
    }
    fn prefetch(&self, at: u64, len: u64) {
        let mut cache = self.cache.lock().unwrap();
        cache.counts.prefetches += 1;
        cache.in_flight.append(&mut pages(&self.path, at..at + len));
    }
    fn evict(&self, at: u64, len: u64) {
        // The kernel keeps a page that is only partly inside the range, except the file's last one.
        let end = if at + len >= self.len().unwrap() { at + len } else { (at + len) / PAGE * PAGE };
        let evicted = pages(&self.path, at.next_multiple_of(PAGE)..end);
        self.cache.lock().unwrap().cached.retain(|page| !evicted.contains(page));
    }
    fn write_at(&self, bytes: &[u8], at: u64) -> io::Result<()> {
        self.file.write_at(bytes, at)
    }
    fn sync(&self) -> io::Result<()> {
        self.file.sync()
    }
    fn allocate(&self, len: u64) -> io::Result<()> {
        self.file.allocate(len)
    }
    fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }
    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }
}
