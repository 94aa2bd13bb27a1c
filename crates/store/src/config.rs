//! Settings of a store.

use std::path::PathBuf;
use std::time::Duration;

use crate::retention::RetentionPolicy;

/// Settings of a store. Names in parentheses are broker configuration keys.
#[derive(Debug, Clone)]
pub struct StoreConfig {
    /// Root directory (`storePathRootDir`).
    pub dir: PathBuf,
    /// Size of new commit log segments (`mappedFileSizeCommitLog`). Existing segments keep their size. With 0, the
    /// store chooses; see [`crate::Store::segment_bytes`].
    pub segment_bytes: u64,
    /// Maximum record size: the body limit (`maxMessageSize`) plus 64 KiB.
    pub max_record_bytes: usize,
    /// Size of the cache of the log's tail (`tailCacheBytes`).
    pub cache_bytes: usize,
    /// Flush interval when no flush is requested (`flushIntervalCommitLog`).
    pub flush_interval: Duration,
    /// Written bytes after which kernel writeback is started. Sends on the same CPU may wait for a step, so it is small.
    pub writeback_bytes: u64,
    /// Zeros written ahead of the log's end at a time, while callers wait for small flushes (`flushPrewriteBytes`). 0
    /// also disables write padding.
    pub prewrite_bytes: u64,
    /// Bytes of the log's tail that stay in the page cache while older pages are evicted; 0 evicts nothing
    /// (`pageCacheKeepBytes`).
    pub page_cache_keep_bytes: u64,
    /// Limit on the size of the root directory, if lower than the file system's capacity (`storeSpaceBytes`).
    pub space_bytes: Option<u64>,
    /// When segments are deleted and when sends are rejected.
    pub retention: RetentionPolicy,
    /// Source of store timestamps and of the current time, in ms since the Unix epoch.
    pub clock: fn() -> i64,
}

impl StoreConfig {
    /// Returns the default settings for a root directory.
    pub fn new(dir: impl Into<PathBuf>) -> StoreConfig {
        StoreConfig {
            dir: dir.into(),
            segment_bytes: 0,
            max_record_bytes: 4 * 1024 * 1024 + 64 * 1024,
            cache_bytes: 64 << 20,
            flush_interval: Duration::from_millis(500),
            writeback_bytes: 1 << 20,
            prewrite_bytes: 256 << 10,
            page_cache_keep_bytes: 128 << 20,
            space_bytes: None,
            retention: RetentionPolicy::default(),
            clock: crate::time::wall_ms,
        }
    }
}
