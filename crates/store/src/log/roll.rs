//! Rolls the log over to the next segment, whose file is created in advance as a spare when possible.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use protocol::message::{BLANK_HEAD, MAGIC_BLANK};
use tracing::warn;

use super::tail::{AppendError, Tail, ZEROS, write_error};
use crate::index::keys::Keys;
use crate::segment::Segment;
use crate::store::Store;

impl Store {
    /// Ends the active segment with a blank and rolls to the next one, to make room for a record of `record` bytes.
    pub(crate) fn roll(&self, tail: &mut Tail, record: usize) -> Result<(), AppendError> {
        if record + BLANK_HEAD > self.segment_bytes() as usize {
            return Err(AppendError::TooLarge(record));
        }

        let left = tail.segment.end() - tail.write;
        if left < BLANK_HEAD as u64 {
            return self.finish_segment(tail, &[]);
        }

        let mut blank = [0; BLANK_HEAD];
        blank[..4].copy_from_slice(&(left as u32).to_be_bytes());
        blank[4..].copy_from_slice(&MAGIC_BLANK.to_be_bytes());
        self.finish_segment(tail, &blank)
    }

    /// Writes `blank`, which may be shorter than the remaining space, and switches to the next segment.
    pub(super) fn finish_segment(&self, tail: &mut Tail, blank: &[u8]) -> Result<(), AppendError> {
        tail.erase_dirty()?;
        let base = tail.segment.end();
        let next = self.next_segment(base).map_err(|e| write_error(base, e))?;

        if let Err(e) = tail.segment.file.write_at(blank, tail.write - tail.segment.base) {
            tail.dirty_end = tail.write + blank.len() as u64;
            return Err(write_error(tail.write, e));
        }
        tail.segment.checksums.append(blank);
        for at in (tail.write + blank.len() as u64..base).step_by(ZEROS.len()) {
            tail.segment.checksums.append(&ZEROS[..ZEROS.len().min((base - at) as usize)]);
        }

        let keys = std::mem::take(&mut tail.keys);
        let complete = std::mem::replace(&mut tail.segment, next.clone());
        tail.write = base;
        tail.writeback_end = base;
        self.keys.write().insert(base, Keys::Active(tail.keys.clone()));
        // Do this first, so that the segment is never seen with a successor but without a pending seal.
        self.pending_seals.lock().push_back((complete, keys));
        self.segments.write().push_back(next);
        // Clear the spare last, so that a holder of `spare` always sees the file as the spare or in `segments`; see
        // `create_spare_at`.
        self.spare.lock().take();

        self.written.store(base, Ordering::Release);
        self.threads.request_seal();
        Ok(())
    }

    /// Returns the spare segment, creating it if needed. It remains the spare until the tail has moved into it.
    fn next_segment(&self, base: u64) -> io::Result<Arc<Segment>> {
        let mut spare = self.spare.lock();
        match &*spare {
            Some(segment) if segment.base == base => Ok(segment.clone()),
            _ => Ok(spare.insert(self.create_segment(base)?).clone()),
        }
    }

    /// Creates the segment that follows the active one.
    pub(crate) fn create_spare(&self) {
        let base = self.tail.lock().segment.end();
        self.create_spare_at(base);
    }

    fn create_spare_at(&self, base: u64) {
        let mut spare = self.spare.lock();
        // The tail may have rolled since the request, and recreating its file would erase it. The log may also have
        // been reset.
        let is_next = self.segments.read().back().is_some_and(|s| s.end() == base);
        if !is_next || self.is_stopped() || spare.as_ref().is_some_and(|s| s.base == base) {
            return;
        }

        match self.create_segment(base) {
            Ok(segment) => *spare = Some(segment),
            Err(e) => warn!("next segment {base:020} not created in advance: {e}"),
        }
    }

    fn create_segment(&self, base: u64) -> io::Result<Arc<Segment>> {
        let segment = Segment::create(&*self.disk, &self.log_dir, base, self.segment_bytes())?;
        self.sync_dir(&self.log_dir)?;
        Ok(segment)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::StoreConfig;
    use crate::disk::memory::MemoryDisk;
    use crate::log::tail::Batch;

    fn open(disk: &MemoryDisk) -> Arc<Store> {
        let config = StoreConfig { segment_bytes: 4096, ..StoreConfig::new("/s") };
        Store::open(config, Arc::new(disk.clone())).unwrap()
    }

    /// Appends a record that fills most of a segment; returns its physical offset.
    fn append(store: &Store) -> u64 {
        let record = protocol::message::NewRecord::of("T", 0, &[7; 3000]);
        let mut batch = Batch::default();
        batch.push(store.queue_or_create("T", 0).unwrap(), &record, 0, std::iter::empty());
        store.append(&mut batch, 1).unwrap();
        batch.stored(0).unwrap().physical
    }

    #[test]
    fn late_spare_creation_does_not_erase_the_active_segment() {
        let store = open(&MemoryDisk::new(1 << 20));
        let next_base = store.tail.lock().segment.end();
        append(&store);
        assert_eq!(append(&store), next_base, "the second record is in the next segment");
        store.create_spare_at(next_base);
        store.cache.clear();
        assert!(store.read_record(next_base).is_ok());
    }

    #[test]
    fn spare_is_not_a_problem_for_the_offline_check() {
        let disk = MemoryDisk::new(1 << 20);
        let store = open(&disk);
        append(&store);
        store.create_spare();
        assert!(store.spare.lock().is_some());
        store.close();
        let report = crate::check::check(&disk, &store.config.dir).unwrap();
        assert_eq!((report.segments.len(), report.problems), (1, Vec::new()));
    }

    #[test]
    fn spare_of_a_discarded_log_is_not_reused() {
        let disk = MemoryDisk::new(1 << 20);
        let store = open(&disk);
        let next_base = store.tail.lock().segment.end();
        store.create_spare();
        store.reset(0).unwrap();
        append(&store);
        assert_eq!(append(&store), next_base);
        drop(store);
        let store = open(&disk);
        assert!(store.read_record(next_base).is_ok(), "the record must not be in a removed spare file");
        store.reset(0).unwrap();
        // A spare requested before the reset and created after it.
        store.create_spare_at(5 * 4096);
        drop(store);
        assert_eq!(open(&disk).segments.read().len(), 1);
    }
}
