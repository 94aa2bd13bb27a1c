//! Finds the newest messages of a topic with a given tag. Queue entries already hold the tag's hash, so a query scans
//! the entries of its time range and sends need not maintain a tag index.

use std::cmp::Reverse;
use std::ops::RangeInclusive;

use protocol::message::{self, Decoded};
use protocol::properties::{self, tags_code};
use store::{Entry, Queue, ReadError, Store};

use crate::base::error::ResponseError;
use crate::log::replica::Replica;

/// Entries that one query scans at most, shared evenly by the topic's queues.
const MAX_SCANNED: u64 = 4_000_000;
/// Entries in one read.
const STEP: u64 = 4_096;

/// A query for messages by tag.
pub struct ByTag<'a> {
    /// The topic.
    pub topic: &'a str,
    /// The tag.
    pub tag: &'a str,
    /// Range of store times, in ms since the Unix epoch.
    pub times: RangeInclusive<i64>,
    /// Maximum number of records to return.
    pub max: usize,
}

impl ByTag<'_> {
    /// Returns the matching records, newest first. Blocks on disk I/O.
    ///
    /// # Errors
    /// A read fails, or the scan limit is reached without a match.
    pub fn find(&self, replica: &Replica) -> Result<Vec<Vec<u8>>, ResponseError> {
        let queues = replica.store.queues_of(self.topic);
        let mut candidates = Vec::new();
        let mut complete = true;
        for queue in &queues {
            complete &=
                self.scan(&replica.store, queue, MAX_SCANNED / queues.len() as u64, &mut candidates)?;
        }

        if candidates.is_empty() && !complete {
            return Err(ResponseError::failed(format!(
                "tag {} not found: a query scans at most {MAX_SCANNED} messages of topic {}; narrow the time range",
                self.tag, self.topic
            )));
        }

        candidates.sort_unstable_by_key(|entry| Reverse(entry.physical));
        let records = candidates.iter().filter_map(|entry| match replica.store.read_record(entry.physical) {
            Ok(record) => self.has_tag(&record).then_some(Ok(record)),
            Err(ReadError::Outside { .. }) => None,
            Err(error) => Some(Err(error.into())),
        });
        records.take(self.max).collect()
    }

    /// Adds the newest entries with the tag's hash. Returns whether the time range is within the budget.
    fn scan(
        &self,
        store: &Store,
        queue: &Queue,
        budget: u64,
        found: &mut Vec<Entry>,
    ) -> Result<bool, ResponseError> {
        let first = store.offset_at_or_after(queue, *self.times.start())?;
        let mut end =
            store.offset_at_or_after(queue, self.times.end().saturating_add(1))?.min(queue.bounds().1);
        let begin = first.max(end.saturating_sub(budget));

        let code = tags_code(Some(self.tag));
        let enough = found.len() + self.max;
        let mut entries = Vec::new();
        while begin < end && found.len() < enough {
            let from = begin.max(end.saturating_sub(STEP));
            queue.entries(from, (end - from) as usize, true, &mut entries).map_err(ResponseError::failed)?;
            // If retention has just removed `from`, the entries start later and reach beyond `end`.
            let matching =
                entries.drain(..).rev().filter(|entry| entry.tags_code == code && entry.queue_offset < end);
            found.extend(matching.take(enough - found.len()));
            end = from;
        }

        Ok(begin == first)
    }

    /// Compares the tag itself, because different tags can have the same hash.
    fn has_tag(&self, bytes: &[u8]) -> bool {
        let Decoded::Record(record) = message::decode(bytes, bytes.len()) else { return false };
        properties::get(record.properties, properties::names::TAGS) == Some(self.tag)
    }
}
