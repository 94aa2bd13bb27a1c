//! Shared test helpers: in-memory stores and a `FollowedLog` on top of them.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use protocol::message::NewRecord;
use replication::FollowedLog;
use store::disk::faulty::FaultyDisk;
use store::disk::memory::MemoryDisk;
use store::disk::{Create, Disk};
use store::{AppendLogError, Batch, Store, StoreConfig};
use tokio::sync::watch;

/// An in-memory store and its disk. No background threads run, so nothing is flushed unless a test does it.
pub struct TestStore {
    pub store: Arc<Store>,
    pub disk: FaultyDisk,
}

impl TestStore {
    pub fn new(segment_bytes: u64) -> TestStore {
        TestStore::with(StoreConfig { segment_bytes, ..StoreConfig::new("/s") })
    }

    pub fn with(config: StoreConfig) -> TestStore {
        let disk = FaultyDisk::new(Arc::new(MemoryDisk::new(1 << 30)));
        let store = Store::open(config, Arc::new(disk.clone())).unwrap();
        TestStore { store, disk }
    }

    /// Appends records with bodies of these lengths; returns the log's end.
    pub fn append(&self, bodies: impl IntoIterator<Item = usize>) -> u64 {
        for len in bodies {
            append(&self.store, len);
        }
        self.store.written()
    }

    /// Returns the name and content of each segment file, up to the log's end.
    pub fn files(&self) -> Vec<(String, Vec<u8>)> {
        let dir = Path::new("/s/commitlog");
        let mut names = self.disk.list(dir).unwrap();
        names.sort();
        let mut files = Vec::new();
        for name in names {
            let base: u64 = name.parse().unwrap();
            let file = self.disk.open(&dir.join(&name), Create::No).unwrap();
            let mut bytes = vec![0; file.len().unwrap() as usize];
            file.read_at(&mut bytes, 0).unwrap();
            bytes.truncate(self.store.written().saturating_sub(base) as usize);
            if !bytes.is_empty() {
                files.push((name, bytes));
            }
        }
        files
    }

    /// Returns all bytes of the log.
    pub fn log(&self) -> Vec<u8> {
        self.files().into_iter().flat_map(|(_, bytes)| bytes).collect()
    }
}

/// Appends a record with a body of `len` bytes to one of three queues.
pub fn append(store: &Store, len: usize) -> u64 {
    let body = vec![len as u8; len];
    let record = NewRecord::of("T", (len % 3) as i32, &body);
    let mut batch = Batch::default();
    batch.push(store.queue_or_create("T", (len % 3) as u32).unwrap(), &record, 0, std::iter::empty());
    store.append(&mut batch, 1).unwrap()
}

/// Implements `FollowedLog` for a store.
pub struct StoreLog {
    pub store: Arc<Store>,
    pub flushed_acks: AtomicBool,
}

impl StoreLog {
    pub fn new(store: &Arc<Store>) -> StoreLog {
        StoreLog { store: store.clone(), flushed_acks: AtomicBool::new(false) }
    }
}

impl FollowedLog for StoreLog {
    fn end(&self) -> u64 {
        self.store.written()
    }

    fn needs_full_sync(&self) -> bool {
        self.store.is_empty_log()
    }

    fn start_at(&self, begin: u64) -> io::Result<()> {
        self.store.reset(begin)
    }

    fn append(&self, at: u64, bytes: &[u8]) -> Result<u64, AppendLogError> {
        self.store.append_log(at, bytes, &mut |_, _| {})
    }

    fn flushed_acks(&self) -> bool {
        self.flushed_acks.load(Ordering::Relaxed)
    }

    fn flushed(&self) -> watch::Receiver<u64> {
        self.store.flushed()
    }

    fn request_flush(&self, end: u64) {
        self.store.request_flush(end);
    }
}
