//! Tests that a scrub pass leaves the page cache unchanged.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use store::disk::memory::MemoryDisk;
use store::disk::{Create, Disk};
use store::{Scrub, Store, StoreConfig};

use crate::harness::cached::{CachedDisk, PAGE, PageCache, Pages, pages};
use crate::harness::{append, keep_everything, numbered};

const READAHEAD: u64 = 512 << 10;
const SEGMENT: u64 = 12 << 20;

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
    *cache.lock().unwrap() =
        PageCache { cached: cached.clone(), readahead: READAHEAD, ..PageCache::default() };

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
