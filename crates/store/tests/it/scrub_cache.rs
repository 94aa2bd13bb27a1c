//! Tests that a scrub pass leaves the page cache unchanged.

use std::collections::BTreeSet;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use store::disk::memory::MemoryDisk;
use store::disk::{Create, Disk, File, Space};
use store::{Scrub, Store, StoreConfig};

use crate::harness::{append, keep_everything, numbered};

const PAGE: u64 = 4096;
const READAHEAD: u64 = 512 << 10;
const SEGMENT: u64 = 12 << 20;

type Pages = BTreeSet<(PathBuf, u64)>;

#[derive(Default)]
struct PageCache {
    cached: Pages,
    read_from_device: Pages,
}

/// Tracks which pages a kernel would have cached.
struct CachedDisk(MemoryDisk, Arc<Mutex<PageCache>>);

struct CachedFile {
    file: Arc<dyn File>,
    path: PathBuf,
    cache: Arc<Mutex<PageCache>>,
}

fn pages(path: &Path, bytes: Range<u64>) -> Pages {
    (bytes.start / PAGE..bytes.end.div_ceil(PAGE)).map(|page| (path.to_owned(), page)).collect()
}

impl Disk for CachedDisk {
    fn open(&self, path: &Path, create: Create) -> io::Result<Arc<dyn File>> {
        // A file is written under a temporary name and stays open.
        let (file, path) = (self.0.open(path, create)?, path.with_extension(""));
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
        let end = (at + buffer.len() as u64 + READAHEAD).min(self.len()?);
        let mut cache = self.cache.lock().unwrap();
        for page in pages(&self.path, at..end) {
            if cache.cached.insert(page.clone()) {
                cache.read_from_device.insert(page);
            }
        }
        self.file.read_at(buffer, at)
    }
    fn try_read_at(&self, buffer: &mut [u8], at: u64) -> io::Result<usize> {
        if !pages(&self.path, at..at + buffer.len() as u64).is_subset(&self.cache.lock().unwrap().cached) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        self.file.read_at(buffer, at)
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

/// Scrubs a sealed segment, its index file and an active segment, and asserts that the page cache is unchanged.
/// `is_cached` selects, by file position, the pages that are cached beforehand.
fn assert_cache_is_kept(is_cached: impl Fn(u64) -> bool) {
    let (disk, cache) = (MemoryDisk::new(1 << 30), Arc::<Mutex<PageCache>>::default());
    let config =
        StoreConfig { segment_bytes: SEGMENT, retention: keep_everything(), ..StoreConfig::new("/s") };
    let store = Store::open(config, Arc::new(CachedDisk(disk.clone(), cache.clone()))).unwrap();
    for n in 0..300 {
        append(&store, "T", 0, &numbered(n, 50_000), 1000).unwrap();
    }
    store.flush_now();
    store.enforce_retention(0);

    let whole = |directory: &str| {
        let directory = Path::new(directory);
        let path = directory.join(disk.list(directory).unwrap().into_iter().min().unwrap());
        pages(&path.with_extension(""), 0..disk.open(&path, Create::No).unwrap().len().unwrap())
    };
    let sealed = &whole("/s/commitlog") | &whole("/s/index");
    let newest = PathBuf::from(format!("/s/commitlog/{SEGMENT:020}"));
    let newest = pages(&newest, 0..(store.written() - SEGMENT) / PAGE * PAGE);
    let all = &sealed | &newest;
    let cached: Pages = all.iter().filter(|(_, page)| is_cached(page * PAGE)).cloned().collect();
    *cache.lock().unwrap() = PageCache { cached: cached.clone(), ..PageCache::default() };

    let mut pass = Scrub::default();
    while store.scrub(&mut pass).unwrap().is_some() {}
    assert_eq!(store.damaged(), []);
    let cache = cache.lock().unwrap();
    let cold = &all - &cached;
    assert_eq!(cold.difference(&cache.read_from_device).next(), None, "not verified");
    assert_eq!(cold.intersection(&cache.cached).next(), None, "left in the cache");
    assert_eq!(cached.difference(&cache.cached).next(), None, "evicted");
}

#[test]
fn files_that_were_not_cached_do_not_fill_the_page_cache() {
    assert_cache_is_kept(|_| false);
}

#[test]
fn cached_pages_stay_even_after_the_uncached_start_of_their_file() {
    assert_cache_is_kept(|at| at >= 2 << 20);
    assert_cache_is_kept(|_| true);
}
