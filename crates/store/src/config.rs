//! Settings of a store.

use std::path::PathBuf;
use std::time::Duration;

use crate::retention::RetentionPolicy;

/// Settings of a store. Names in brackets are the broker's configuration keys.
#[derive(Debug, Clone)]
pub struct StoreConfig {
    /// Folder of everything (`storePathRootDir`).
    pub dir: PathBuf,
    /// Bytes of a commit-log segment (`mappedFileSizeCommitLog`); only for segments still to be made.
    pub segment_bytes: u64,
    /// Bytes of a record at most: the body limit plus 64 KiB (`maxMessageSize`).
    pub max_record_bytes: usize,
    /// Bytes of the log's end kept in memory (`tailCacheBytes`); a quarter as many again are for blocks of a backlog.
    pub cache_bytes: usize,
    /// How often what was written is flushed when nobody asks (`flushIntervalCommitLog`).
    pub flush_interval: Duration,
    /// Written bytes after which the kernel is told to start writing back (`flushStartBytes`).
    pub writeback_bytes: u64,
    /// Zeros written ahead of the log's end at a time, while small flushes are waited for; with 0, writes are not padded
    /// either (`flushPrewriteBytes`).
    pub prewrite_bytes: u64,
    /// Bytes of the log's end that stay in the page cache while older pages are recycled; 0 for all (`pageCacheKeepBytes`).
    pub page_cache_keep_bytes: u64,
    /// Bytes that everything in the folder may take, where that is less than the file system has (`storeSpaceBytes`).
    pub space_bytes: Option<u64>,
    /// When segments may go and when writes stop.
    pub retention: RetentionPolicy,
    /// The clock that store times are from and are compared with, ms since 1970.
    pub clock: fn() -> i64,
}

impl StoreConfig {
    /// Returns the defaults for a folder.
    pub fn new(dir: impl Into<PathBuf>) -> StoreConfig {
        StoreConfig {
            dir: dir.into(),
            segment_bytes: 1 << 30,
            max_record_bytes: 4 * 1024 * 1024 + 64 * 1024,
            cache_bytes: 64 << 20,
            flush_interval: Duration::from_millis(500),
            writeback_bytes: 16 << 20,
            prewrite_bytes: 1 << 20,
            page_cache_keep_bytes: 128 << 20,
            space_bytes: None,
            retention: RetentionPolicy::default(),
            clock: crate::time::wall_ms,
        }
    }
}
