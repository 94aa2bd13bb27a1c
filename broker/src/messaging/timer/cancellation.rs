//! Finds the timers that a message with `TIMER_DEL_UNIQKEY` names. It uses the key index, because reading all timers of
//! a busy second would take too long.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeSet, HashSet};

use protocol::message::Record;
use protocol::names::TIMER_TOPIC;
use protocol::properties::{self, names};
use store::{KeySearch, ReadError, Store};

use super::record;
use crate::messaging::schedule::pending;

/// Java's default `timerPrecisionMs`. Its broker applies a cancellation to all timers of the same slot, so applications
/// need not repeat the exact time.
const SLOT_MS: i64 = 1_000;

/// How many records with its key a cancellation reads, including earlier recalls, and the size of their bodies.
const MAX_SEARCHED_RECORDS: usize = 256;
const MAX_SEARCHED_BYTES: usize = 64 << 20;
/// How many recalls one cancellation stores. A producer's retries of one timer need three.
const MAX_RECALLS: usize = 16;

/// A producer's request to cancel a timer.
pub struct Cancellation<'a> {
    /// The topic that it was sent to. Only timers of this topic match.
    pub topic: &'a str,
    /// The value of `TIMER_DEL_UNIQKEY`.
    pub key: &'a str,
    /// The delivery time that it names, in ms since the Unix epoch.
    pub due_ms: i64,
}

impl Cancellation<'_> {
    /// Returns the unique key of the timer.
    pub fn id(&self) -> &str {
        record::recalled_id(self.topic, self.key)
    }

    /// Returns the delivery times of the matching timers in the log, or `None` if too many records have the key.
    /// Blocks on disk I/O.
    ///
    /// # Errors
    /// The index or a record cannot be read.
    pub fn find_timers(&self, store: &Store) -> Result<Option<BTreeSet<i64>>, ReadError> {
        let search = KeySearch {
            topics: &HashSet::from([TIMER_TOPIC]),
            key: self.id(),
            segments_from: 0,
            before: u64::MAX,
            max_records: 1,
            max_bytes: usize::MAX,
            deadline: None,
        };

        // Only a record beyond a bound is accepted, which ends the search. So it keeps no other bodies.
        let times = RefCell::new(BTreeSet::new());
        let records = Cell::new(0);
        let bytes = Cell::new(0);
        let excess = store.search_key(&search, |record| {
            let mut times = times.borrow_mut();
            times.extend(self.time_if_matching(record));
            records.update(|count| count + 1);
            bytes.update(|size| size + record.body.len());

            times.len() > MAX_RECALLS
                || records.get() > MAX_SEARCHED_RECORDS
                || bytes.get() > MAX_SEARCHED_BYTES
        })?;

        Ok(excess.records.is_empty().then(|| times.into_inner()))
    }

    fn time_if_matching(&self, record: &Record<'_>) -> Option<i64> {
        let get = |name| properties::get(record.properties, name);
        let is_named = get(names::TIMER_DEL_UNIQKEY).is_none()
            && get(names::REAL_TOPIC) == Some(self.topic)
            && get(names::UNIQ_KEY) == Some(self.id());

        let due_ms = get(names::TIMER_OUT_MS)?.parse().ok()?;
        // A Java master has already replaced the time with the start of its slot.
        let slot = if pending::is_from_gantry(record) { slot_start(due_ms) } else { due_ms };
        (is_named && slot == slot_start(self.due_ms)).then_some(due_ms)
    }
}

/// Rounds a time as Java does: a whole second belongs to the slot that it ends.
fn slot_start(due_ms: i64) -> i64 {
    (due_ms - 1) / SLOT_MS * SLOT_MS
}
