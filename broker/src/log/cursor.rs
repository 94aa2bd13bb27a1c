//! Cursors for internal tasks that consume a system topic. A cursor reads the available records, then waits for an
//! append like a suspended pull.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use protocol::message::{self, Decoded, Record};
use store::{Entry, Queue, Store};
use tokio::sync::Notify;

use crate::base::clock::blocking;
use crate::base::error::{Medium, ResponseError};
use crate::base::wake::WakeHandle;
use crate::log::replica::Replica;

/// Number of index entries per read.
const BLOCK: usize = 64;

/// A read position in a queue.
pub struct Cursor {
    topic: &'static str,
    queue_id: u32,
    next: u64,
}

impl Cursor {
    /// Creates a cursor at an offset. Reads clamp it to the queue's bounds.
    pub fn new(topic: &'static str, queue_id: u32, next: u64) -> Cursor {
        Cursor { topic, queue_id, next }
    }

    /// Returns the offset of the record that comes next.
    pub fn next(&self) -> u64 {
        self.next
    }

    /// Calls `each` for every available entry, in order. May block on disk I/O.
    ///
    /// # Errors
    /// `each` or a read fails. The next call resumes at the failed entry.
    pub fn read(&mut self, store: &Store, mut each: impl FnMut(&Entry) -> io::Result<()>) -> io::Result<()> {
        let Some(queue) = store.queue(self.topic, self.queue_id) else {
            self.next = 0;
            return Ok(());
        };

        // Includes unconfirmed records: anything derived from one comes later in the log and is truncated with it.
        let min = queue.bounds().0;
        let max = queue.next();
        // The cursor is past the end if a power loss dropped the log's tail. Those offsets will be reused.
        self.next = self.next.clamp(min, max);

        let mut entries = Vec::with_capacity(BLOCK);
        while self.next < max {
            entries.clear();
            queue.entries(self.next, BLOCK, true, &mut entries)?;
            for entry in &entries {
                each(entry)?;
                self.next = entry.queue_offset + 1;
            }
            if entries.is_empty() {
                return self.on_missing(&queue);
            }
        }
        Ok(())
    }

    /// Handles a missing entry. That is expected if retention deleted it or the queue was removed.
    fn on_missing(&self, queue: &Queue) -> io::Result<()> {
        if queue.bounds().0 > self.next || queue.is_removed() {
            Ok(())
        } else {
            Err(io::Error::other(format!("no record at {} of {}", self.next, self.topic)))
        }
    }

    /// Resolves when there is something to read. Safe to cancel.
    pub async fn wait_for_records(&self, replica: &Replica) {
        wait_for_any(replica, std::slice::from_ref(self)).await;
    }
}

/// Resolves when one of the cursors has something to read. Safe to cancel.
pub async fn wait_for_any(replica: &Replica, cursors: &[Cursor]) {
    let notify = Arc::new(Notify::new());
    loop {
        let mut registrations = Vec::with_capacity(cursors.len());
        for cursor in cursors {
            let Some(queue) = replica.store.queue_or_create(cursor.topic, cursor.queue_id) else { continue };
            let registration =
                Registration { replica, queue, wake_handle: WakeHandle::for_task(notify.clone()) };
            replica.suspended_pulls.suspend_task(&registration.queue, registration.wake_handle.clone());
            // A record may have been appended between the read and the registration.
            if cursor.next < registration.queue.next() {
                return;
            }
            registrations.push(registration);
        }

        // If a queue was removed, register again instead of waiting.
        if registrations.iter().all(|registration| !registration.queue.is_removed()) {
            notify.notified().await;
        }
    }
}

/// A waiter on a queue. Unregisters on drop.
struct Registration<'a> {
    replica: &'a Replica,
    queue: Arc<Queue>,
    wake_handle: WakeHandle,
}

impl Drop for Registration<'_> {
    fn drop(&mut self) {
        self.replica.suspended_pulls.unregister(&self.queue, &self.wake_handle);
    }
}

/// Returns the first index entry at or after a queue offset. May block on disk I/O.
pub fn first_entry(queue: &Queue, from: u64) -> io::Result<Option<Entry>> {
    let mut entries = Vec::with_capacity(1);
    queue.entries(from, 1, true, &mut entries)?;
    Ok(entries.pop())
}

/// Like [`first_entry`], for a request. Unless `wait` is set, the result is pending if the entry is not in memory.
pub fn entry_from(queue: &Queue, from: u64, wait: bool) -> Result<Option<Entry>, ResponseError> {
    let mut entries = Vec::with_capacity(1);
    match queue.entries(from, 1, false, &mut entries) {
        Ok(()) => Ok(entries.pop()),
        Err(e) if e.kind() != io::ErrorKind::WouldBlock => Err(ResponseError::failed(e)),
        Err(_) if wait => blocking(|| first_entry(queue, from)).map_err(ResponseError::failed),
        Err(_) => Err(ResponseError::pending(Medium::Disk)),
    }
}

/// Calls `each` for the index entries of a queue from a queue offset on, up to the physical offset `end`. Leaves out those
/// that are appended meanwhile. May block on disk I/O.
pub fn each_entry(
    queue: &Queue,
    mut from: u64,
    end: u64,
    mut each: impl FnMut(&Entry) -> io::Result<()>,
) -> io::Result<()> {
    let next = queue.next();
    let mut entries = Vec::new();
    loop {
        entries.clear();
        queue.entries(from, BLOCK, true, &mut entries)?;
        entries.retain(|entry| entry.physical < end && entry.queue_offset < next);
        let Some(last) = entries.last() else { return Ok(()) };

        from = last.queue_offset + 1;
        entries.iter().try_for_each(&mut each)?;
    }
}

/// Calls `each` for the records of a queue in a range of offsets, in order. May block on disk I/O.
pub fn each_record(
    store: &Store,
    queue: &Queue,
    mut offsets: Range<u64>,
    mut each: impl FnMut(&Record<'_>) -> io::Result<()>,
) -> io::Result<()> {
    let mut entries = Vec::new();
    let mut bytes = Vec::new();
    while !offsets.is_empty() {
        entries.clear();
        bytes.clear();
        queue.entries(offsets.start, BLOCK, true, &mut entries)?;
        entries.retain(|entry| entry.queue_offset < offsets.end);
        let Some(last) = entries.last() else { break };
        offsets.start = last.queue_offset + 1;

        store.read_entries(&entries, true, &mut bytes).map_err(io::Error::other)?;
        let mut rest = &bytes[..];
        while let Decoded::Record(record) = message::decode(rest, rest.len()) {
            each(&record)?;
            rest = &rest[record.total_size..];
        }
    }
    Ok(())
}

/// Calls `f` with the record at an offset, if there is one. May block on disk I/O.
pub fn with_record<T>(
    store: &Store,
    queue: &Queue,
    offset: u64,
    mut f: impl FnMut(&Record<'_>) -> io::Result<T>,
) -> io::Result<Option<T>> {
    let mut output = None;
    each_record(store, queue, offset..offset + 1, |record| f(record).map(|result| output = Some(result)))?;
    Ok(output)
}

/// Returns how many records of these sizes fit within `limit` bytes, of which `used` are taken. If none are taken, the
/// first record always fits.
pub fn count_fitting(sizes: impl Iterator<Item = u32>, mut used: usize, limit: usize) -> usize {
    let fits = |size: &u32| {
        let is_first = used == 0;
        used += *size as usize;
        is_first || used <= limit
    };
    sizes.take_while(fits).count()
}

/// Returns the store time of the oldest of these messages, each given by its queue and offset. Ignores the archive.
///
/// # Errors
/// An index or the record cannot be read.
pub fn oldest_on_disk<'a>(
    store: &Store,
    messages: impl Iterator<Item = (&'a Queue, u64)>,
) -> io::Result<Option<i64>> {
    let mut oldest: Option<Entry> = None;
    for (queue, offset) in messages {
        oldest = oldest.into_iter().chain(first_entry(queue, offset)?).min_by_key(|entry| entry.physical);
    }
    oldest.map(|entry| store.store_time(&entry).map_err(io::Error::other)).transpose()
}

/// Returns the physical offset of the first record that was stored at a time or later.
pub fn first_physical_since(
    store: &Store,
    queues: &[Arc<Queue>],
    ms: i64,
) -> Result<Option<u64>, ResponseError> {
    let mut first = None;
    for queue in queues {
        let entry =
            first_entry(queue, store.offset_at_or_after(queue, ms)?).map_err(ResponseError::failed)?;
        first = entry.map(|entry| entry.physical).into_iter().chain(first).min();
    }
    Ok(first)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::{Duration, Instant};

    use protocol::message::NewRecord;
    use protocol::names::METADATA_TOPIC;
    use store::Batch;
    use store::disk::memory::MemoryDisk;

    use crate::log::writes::append::append;
    use crate::server::broker::Broker;
    use crate::testing::broker;

    fn put(broker: &Broker, count: usize) {
        let mut batch = Batch::default();
        for _ in 0..count {
            let queue = broker.store.queue_or_create(METADATA_TOPIC, 0).unwrap();
            batch.push(queue, &NewRecord::of(METADATA_TOPIC, 0, b"x"), 0, std::iter::empty());
        }
        assert_eq!(append(broker, &mut batch, Instant::now()).stored, count);
    }

    fn read(cursor: &mut Cursor, broker: &Broker) -> Vec<u64> {
        let mut read = Vec::new();
        let collect = |entry: &Entry| {
            read.push(entry.queue_offset);
            Ok(())
        };
        cursor.read(&broker.store, collect).unwrap();
        read
    }

    #[tokio::test]
    async fn a_cursor_reads_every_record_once_and_waits_for_the_next() {
        let dir = tempfile::tempdir().unwrap();
        let broker = broker::open(dir.path(), Arc::new(MemoryDisk::new(64 << 20)), &[]);
        let mut cursor = Cursor::new(METADATA_TOPIC, 0, 7);
        assert_eq!((read(&mut cursor, &broker), cursor.next()), (vec![], 0), "nothing is there yet");
        put(&broker, 150);
        assert_eq!(read(&mut cursor, &broker), (0..150).collect::<Vec<_>>());
        let waits = async |cursor: &Cursor| {
            let wait_for_records =
                tokio::time::timeout(Duration::from_millis(1), cursor.wait_for_records(&broker));
            wait_for_records.await.is_err()
        };
        assert!(waits(&cursor).await);
        assert_eq!(broker.suspended_pulls.suspended(), 0, "a cancelled wait unregisters");
        let mut wait_for_records = Box::pin(cursor.wait_for_records(&broker));
        assert!(is_pending(wait_for_records.as_mut()).await);
        put(&broker, 1);
        tokio::time::timeout(Duration::from_secs(20), wait_for_records).await.expect("it is woken");
        let fails = cursor.read(&broker.store, |_| Err(io::ErrorKind::StorageFull.into()));
        assert_eq!(fails.unwrap_err().kind(), io::ErrorKind::StorageFull);
        assert_eq!(read(&mut cursor, &broker), [150], "the failed entry is read again");
        assert!(waits(&cursor).await);
    }

    /// Polls a future once.
    async fn is_pending(mut future: std::pin::Pin<&mut impl Future<Output = ()>>) -> bool {
        std::future::poll_fn(|cx| std::task::Poll::Ready(future.as_mut().poll(cx).is_pending())).await
    }
}
