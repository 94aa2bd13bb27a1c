//! The decoded blocks and index pages of packs that were used last. Readers of the same block share one download.

use std::any::Any;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{OnceCell, Semaphore};

use super::index::Span;
use crate::{Group, Result};

/// Approximate memory for the bookkeeping of one entry.
const ENTRY_BYTES: usize = 512;

/// A cache with a fixed size, and a limit on concurrent downloads.
pub struct Cache {
    max_bytes: usize,
    fetches: Semaphore,
    entries: Mutex<Entries>,
}

/// The name of an object, which is random, and the offset of a block in it.
type Key = (String, u32);
type Cell = Arc<OnceCell<Arc<dyn Any + Send + Sync>>>;

#[derive(Default)]
struct Entries {
    by_key: HashMap<Key, Entry>,
    by_last_use: BTreeMap<u64, Key>,
    uses: u64,
    bytes: usize,
    /// Size of the entries that were read ahead and not used since.
    unused_bytes: usize,
}

struct Entry {
    cell: Cell,
    bytes: usize,
    last_use: u64,
    is_unused: bool,
}

impl Cache {
    /// Creates an empty cache.
    pub fn new(max_bytes: usize, max_fetches: usize) -> Cache {
        Cache { max_bytes, fetches: Semaphore::new(max_fetches), entries: Mutex::default() }
    }

    /// Returns the size of the content.
    pub fn bytes(&self) -> usize {
        self.entries.lock().bytes
    }

    /// Returns a block if it is cached.
    pub(super) fn get<T: Any + Send + Sync>(&self, name: &str, span: Span) -> Option<Arc<T>> {
        self.entries.lock().touch(&(name.to_owned(), span.at))?.get()?.clone().downcast().ok()
    }

    /// Returns a block, and downloads and parses it unless it is cached.
    pub(super) async fn fetch<T: Any + Send + Sync>(
        &self,
        group: &Group,
        (name, span): (&str, Span),
        parse: impl FnOnce(Vec<u8>) -> Result<T>,
    ) -> Result<Arc<T>> {
        let cell = {
            let (mut entries, key) = (self.entries.lock(), (name.to_owned(), span.at));
            entries.touch(&key).unwrap_or_else(|| entries.insert(key, span, false, self.max_bytes))
        };
        let value = self.fill(&cell, group, (name, span), parse).await?;
        Ok(value.downcast().expect("a block is always parsed into the same type"))
    }

    /// Downloads a block of records that a consumer is about to read. Does nothing if such blocks fill half of the cache,
    /// because they would then evict each other.
    pub(super) async fn prefetch(&self, group: &Group, (name, span): (&str, Span)) -> Result<()> {
        let cell = {
            let (mut entries, key) = (self.entries.lock(), (name.to_owned(), span.at));
            if entries.by_key.contains_key(&key)
                || entries.unused_bytes + span.bytes as usize > self.max_bytes / 2
            {
                return Ok(());
            }
            entries.insert(key, span, true, self.max_bytes)
        };
        self.fill(&cell, group, (name, span), |content| Ok(bytes::Bytes::from(content))).await.map(drop)
    }

    async fn fill<T: Any + Send + Sync>(
        &self,
        cell: &Cell,
        group: &Group,
        (name, span): (&str, Span),
        parse: impl FnOnce(Vec<u8>) -> Result<T>,
    ) -> Result<Arc<dyn Any + Send + Sync>> {
        let download = || async {
            let _permit = self.fetches.acquire().await;
            let value = parse(group.read_block(name, Some(span.range())).await?)?;
            Result::Ok(Arc::new(value) as Arc<dyn Any + Send + Sync>)
        };
        cell.get_or_try_init(download).await.cloned()
    }
}

impl Entries {
    fn touch(&mut self, key: &Key) -> Option<Cell> {
        let entry = self.by_key.get_mut(key)?;
        self.uses += 1;
        let key = self.by_last_use.remove(&std::mem::replace(&mut entry.last_use, self.uses))?;
        self.by_last_use.insert(self.uses, key);
        if std::mem::take(&mut entry.is_unused) {
            self.unused_bytes -= entry.bytes;
        }
        Some(entry.cell.clone())
    }

    fn insert(&mut self, key: Key, span: Span, is_unused: bool, max_bytes: usize) -> Cell {
        let (bytes, cell) = (span.bytes as usize + ENTRY_BYTES, Cell::default());
        while self.bytes + bytes > max_bytes
            && let Some(oldest) = self.by_last_use.pop_first().and_then(|(_, key)| self.by_key.remove(&key))
        {
            self.bytes -= oldest.bytes;
            self.unused_bytes -= if oldest.is_unused { oldest.bytes } else { 0 };
        }
        self.uses += 1;
        self.bytes += bytes;
        self.unused_bytes += if is_unused { bytes } else { 0 };
        self.by_last_use.insert(self.uses, key.clone());
        self.by_key.insert(key, Entry { cell: cell.clone(), bytes, last_use: self.uses, is_unused });
        cell
    }
}
