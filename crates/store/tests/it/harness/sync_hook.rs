//! A disk that runs a callback in the middle of a sync, to provoke races.

use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex};

use store::disk::memory::MemoryDisk;
use store::disk::{Create, Disk, File, Space};

type Hook = Box<dyn FnOnce() + Send>;

/// An in-memory disk whose next file sync first runs a callback.
#[derive(Clone)]
pub struct SyncHookDisk {
    inner: MemoryDisk,
    hook: Arc<Mutex<Option<Hook>>>,
}

struct SyncHookFile(Arc<dyn File>, Arc<Mutex<Option<Hook>>>);

impl SyncHookDisk {
    pub fn new(inner: MemoryDisk) -> SyncHookDisk {
        SyncHookDisk { inner, hook: Arc::default() }
    }

    /// Sets the callback to run during the next file sync.
    pub fn on_next_sync(&self, hook: impl FnOnce() + Send + 'static) {
        *self.hook.lock().unwrap() = Some(Box::new(hook));
    }
}

impl Disk for SyncHookDisk {
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.inner.create_dir_all(dir)
    }
    fn open(&self, path: &Path, create: Create) -> io::Result<Arc<dyn File>> {
        Ok(Arc::new(SyncHookFile(self.inner.open(path, create)?, self.hook.clone())))
    }
    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        self.inner.list(dir)
    }
    fn remove(&self, path: &Path) -> io::Result<()> {
        self.inner.remove(path)
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.inner.rename(from, to)
    }
    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.inner.sync_dir(dir)
    }
    fn space(&self, dir: &Path) -> io::Result<Space> {
        self.inner.space(dir)
    }
    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        self.inner.lock(path)
    }
}

impl File for SyncHookFile {
    fn write_at(&self, bytes: &[u8], at: u64) -> io::Result<()> {
        self.0.write_at(bytes, at)
    }
    fn read_at(&self, buffer: &mut [u8], at: u64) -> io::Result<usize> {
        self.0.read_at(buffer, at)
    }
    fn try_read_at(&self, buffer: &mut [u8], at: u64) -> io::Result<usize> {
        self.0.try_read_at(buffer, at)
    }
    fn sync(&self) -> io::Result<()> {
        let hook = self.1.lock().unwrap().take();
        hook.into_iter().for_each(|hook| hook());
        self.0.sync()
    }
    fn allocate(&self, len: u64) -> io::Result<()> {
        self.0.allocate(len)
    }
    fn set_len(&self, len: u64) -> io::Result<()> {
        self.0.set_len(len)
    }
    fn len(&self) -> io::Result<u64> {
        self.0.len()
    }
}
