//! Handles holes: damaged ranges of the log that no index file covers. Recovery skips a hole and keeps the records
//! after it, so the records inside it are in no queue. A segment with a hole gets no index file, so that every start
//! detects the hole again.

use std::io;
use std::ops::Range;

use tracing::error;

use crate::index::queue::Queue;
use crate::set_aside::Kind;
use crate::store::Store;

impl Store {
    /// Returns the physical offset of the first hole.
    pub fn first_hole(&self) -> Option<u64> {
        let begin = self.begin();
        self.holes.lock().iter().map(|hole| hole.start).find(|start| *start >= begin)
    }

    /// Indexes the holes repaired since the store was opened. If any remain, records an unclean
    /// shutdown, and sets aside and truncates a hole at the log's end. Call before the first append. Set `has_master`
    /// if another replica can supply that end again.
    ///
    /// # Errors
    /// Disk errors.
    pub fn resolve_holes(&self, has_master: bool) -> io::Result<()> {
        if self.first_hole().is_some() && (self.repaired_bytes() > 0 || !self.is_damaged()) {
            self.reindex(&self.maintenance.lock(), |_| Ok(()))?;
        }

        let Some(last) = self.holes.lock().last().cloned() else { return Ok(()) };
        self.mark_unclean()?;
        if last.end >= self.written() {
            let to = self.intact_end(last.start)?;
            error!(
                from = to,
                to = last.end,
                "the end of the commit log is damaged or missing, and is truncated"
            );

            // In controller mode the data is replicated again, and the controllers report it if no member has it.
            let is_replicated = has_master || self.epochs().promised > 0;
            self.set_aside(to, if is_replicated { Kind::Tail } else { Kind::Lost })?;
            self.truncate(to).map_err(io::Error::other)?;
        }
        Ok(())
    }

    /// Returns whether a queue offset is missing because its record is in a hole.
    pub fn is_in_hole(&self, queue: &Queue, offset: u64) -> bool {
        self.first_hole().is_some() && queue.gaps().iter().any(|gap| gap.contains(&offset))
    }

    /// Returns the end of the hole that begins at a physical offset.
    pub(crate) fn end_of_hole(&self, start: u64) -> Option<u64> {
        self.holes.lock().iter().find(|hole| hole.start == start).map(|hole| hole.end)
    }

    pub(crate) fn has_hole_in(&self, range: Range<u64>) -> bool {
        self.holes.lock().iter().any(|hole| hole.start < range.end && hole.end > range.start)
    }
}
