//! A queue's index entries, grouped into one part per segment.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::ops::Range;
use std::sync::Arc;

use super::active::{ActiveEntries, CompactEntry};
use super::sealed::{ENTRY_LEN, IndexFile};
use super::search::partition_point;

/// Entries with consecutive queue offsets whose records are in the same segment.
pub(super) struct Part {
    pub segment: u64,
    pub first: u64,
    pub count: u32,
    pub min_time: i64,
    pub max_time: i64,
    pub body: Body,
}

pub(super) enum Body {
    Active(ActiveEntries),
    Sealed { file: Arc<IndexFile>, at: u64 },
}

impl Part {
    /// Returns how many of its records end at or before the physical offset `at`. Reads the index file if `at` is
    /// inside a sealed segment. Unreadable entries count as after `at`.
    pub fn count_up_to(&self, at: u64) -> u64 {
        match &self.body {
            _ if at <= self.segment => 0,
            Body::Active(active) => {
                let end = |entry: &CompactEntry| self.segment + entry.relative as u64 + entry.size as u64;
                active.count_while(|entry| end(entry) <= at) as u64
            }
            Body::Sealed { file, .. } if file.covers <= at => self.count as u64,
            Body::Sealed { file, at: entries } => {
                let mut one = Vec::with_capacity(1);
                let Ok(count) = partition_point::<Infallible>(0, self.count.into(), |index| {
                    one.clear();
                    let read = file.entries(entries + index * ENTRY_LEN as u64, 0, 1, true, &mut one);
                    Ok(read.is_ok() && one.iter().any(|entry| entry.physical + entry.size as u64 <= at))
                });
                count
            }
        }
    }
}

/// The parts of a queue, oldest first. The newest is stored inline: with tens of thousands of queues, every pointer
/// that an append follows is a CPU cache miss.
#[derive(Default)]
pub(super) struct Parts {
    older: VecDeque<Part>,
    /// `None` only when there is no part at all.
    newest: Option<Part>,
}

impl Parts {
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Part> {
        self.older.iter().chain(&self.newest)
    }

    pub fn get(&self, at: usize) -> Option<&Part> {
        if at == self.older.len() { self.newest.as_ref() } else { self.older.get(at) }
    }

    pub fn front(&self) -> Option<&Part> {
        self.get(0)
    }

    pub fn back_mut(&mut self) -> Option<&mut Part> {
        self.newest.as_mut()
    }

    /// Returns the number of leading parts that match `predicate`. The matching parts must form a prefix.
    pub fn partition_point(&self, predicate: impl Fn(&Part) -> bool) -> usize {
        match &self.newest {
            Some(newest) if predicate(newest) => self.older.len() + 1,
            _ => self.older.partition_point(predicate),
        }
    }

    /// Returns the index range of a segment's parts, which may be empty. Searches from the end, where sealing happens,
    /// because a long log has hundreds of parts per queue.
    pub fn of_segment(&self, segment: u64) -> Range<usize> {
        let len = self.older.len() + usize::from(self.newest.is_some());
        let from = |base: u64| len - self.iter().rev().take_while(|part| part.segment >= base).count();
        from(segment)..from(segment + 1)
    }

    pub fn push_back(&mut self, part: Part) {
        self.older.extend(self.newest.replace(part));
    }

    pub fn pop_back_if(&mut self, predicate: impl FnOnce(&mut Part) -> bool) -> Option<Part> {
        let part = self.newest.take_if(predicate)?;
        self.newest = self.older.pop_back();
        Some(part)
    }

    pub fn pop_front(&mut self) -> Option<Part> {
        self.older.pop_front().or_else(|| self.newest.take())
    }

    /// Replaces a non-empty range of parts with a single part.
    pub fn replace(&mut self, parts: Range<usize>, part: Part) {
        if parts.end > self.older.len() {
            self.older.truncate(parts.start);
            self.newest = Some(part);
        } else {
            self.older.drain(parts.start + 1..parts.end);
            self.older[parts.start] = part;
        }
    }
}
