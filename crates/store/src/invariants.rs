//! Assertions on the log's offsets and segments; see docs/internals/invariants.md. They compare values that the store
//! computed itself, under the locks that guard those values.

use crate::log::tail::Tail;
use crate::store::Store;

/// Asserts that the offset called `name` does not exceed the log's end.
#[inline]
#[track_caller]
pub(crate) fn assert_written(name: &str, offset: u64, written: u64) {
    assert!(offset <= written, "the {name} offset {offset} exceeds the written offset {written}");
}

impl Store {
    /// Asserts that offsets and segments agree after a successful truncation, reset or reindexing. The caller also holds
    /// the `maintenance` and `flushing` locks.
    #[track_caller]
    pub(crate) fn assert_consistent(&self, tail: &Tail) {
        let written = self.written();
        assert_eq!(tail.write, written, "the tail is not at the written offset");
        assert_written("flushed", self.flushed_offset(), written);
        assert_written("confirm", self.ever_confirmed(), written);

        let segments = self.segments.read();
        for (segment, next) in segments.iter().zip(segments.iter().skip(1)) {
            assert_eq!(segment.end(), next.base, "the segments are not contiguous");
        }
        let last = segments.back().map(|last| last.base);
        assert_eq!(Some(tail.segment.base), last, "the tail is not in the last segment");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::StoreConfig;
    use crate::disk::memory::MemoryDisk;
    use crate::segment::Segment;
    use std::sync::Arc;
    use std::sync::atomic::Ordering;

    fn empty_store() -> Arc<Store> {
        let config = StoreConfig { segment_bytes: 4096, ..StoreConfig::new("/s") };
        Store::open(config, Arc::new(MemoryDisk::new(1 << 20))).unwrap()
    }

    fn truncate_with_extra_segment(base: u64) {
        let store = empty_store();
        let extra = Segment::create(store.disk(), &store.log_dir, base, 4096).unwrap();
        store.segments.write().push_back(extra);
        store.truncate(0).unwrap();
    }

    #[test]
    #[should_panic(expected = "the flushed offset 7 exceeds the written offset 0")]
    fn flushed_offset_past_the_end_panics() {
        let store = empty_store();
        store.flushed.send_replace(7);
        store.flush_now();
    }

    #[test]
    #[should_panic(expected = "the confirm offset 7 exceeds the written offset 0")]
    fn confirm_offset_past_the_end_panics() {
        let store = empty_store();
        store.queues.confirmed.0.store(7, Ordering::SeqCst);
        store.confirm(0, &mut |_, _| ());
    }

    #[test]
    #[should_panic(expected = "the tail is not at the written offset")]
    fn tail_apart_from_the_written_offset_panics() {
        let store = empty_store();
        store.written.store(7, Ordering::SeqCst);
        store.truncate(0).unwrap();
    }

    #[test]
    #[should_panic(expected = "the segments are not contiguous")]
    fn gap_between_segments_panics() {
        truncate_with_extra_segment(8192);
    }

    #[test]
    #[should_panic(expected = "the tail is not in the last segment")]
    fn segment_after_the_tail_panics() {
        truncate_with_extra_segment(4096);
    }
}
