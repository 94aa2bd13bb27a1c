//! Where the last `Put` of each row is in the journal. No I/O.
//!
//! An index of all rows by place would take 75 bytes per row, and only compaction needs the order. So each row has its
//! own place, and the oldest rows are found by a scan, many at a time.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

/// A scan finds at least this many rows, if there are as many.
const ROWS_PER_SCAN: usize = 8192;

/// Where a record is in the journal.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// Queue offset.
    pub offset: u64,
    /// Size of the records before it, counted from the start of the replay.
    pub bytes: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RowKey {
    Gateway(u64),
    Session(u64),
    Retained(String),
    Topic(String),
    Share(String),
}

/// Rows that know the place of their last `Put`.
pub trait Rows {
    fn place_of(&self, key: &RowKey) -> Option<Place>;
    /// Returns the rows at or before a place, in any order.
    fn up_to(&self, last: Place) -> Vec<(Place, RowKey)>;
}

#[derive(Default)]
pub struct Places {
    /// The number of rows at each place that has any.
    counts: BTreeMap<Place, usize>,
    /// The result of the last scan, with the oldest row last. Some may have moved since.
    oldest: Vec<(Place, RowKey)>,
}

impl Places {
    /// Counts a `Put`, which must not be before any earlier one.
    pub fn add(&mut self, place: Place) {
        *self.counts.entry(place).or_default() += 1;
    }

    /// Forgets the `Put` of a row that is replaced or removed.
    pub fn remove(&mut self, place: Place) {
        if let Entry::Occupied(mut count) = self.counts.entry(place) {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
    }

    /// Returns the place of the oldest row.
    pub fn first(&self) -> Option<Place> {
        self.counts.keys().next().copied()
    }

    /// Returns a row at the first place.
    pub fn oldest_row(&mut self, rows: &impl Rows) -> Option<RowKey> {
        while self.oldest.pop_if(|(place, key)| rows.place_of(key) != Some(*place)).is_some() {}
        if self.oldest.last().map(|(place, _)| *place) != self.first() {
            self.oldest = rows.up_to(self.end_of_scan()?);
            self.oldest.sort_unstable_by(|a, b| b.cmp(a));
        }
        self.oldest.last().map(|(_, key)| key.clone())
    }

    fn end_of_scan(&self) -> Option<Place> {
        let mut rows = 0;
        let is_enough = |(_, count): &(&Place, &usize)| {
            rows += **count;
            rows >= ROWS_PER_SCAN
        };
        self.counts.iter().find(is_enough).or(self.counts.last_key_value()).map(|(place, _)| *place)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeSet, HashMap};

    use protocol::mqtt::SessionKey;
    use testkit::campaign::seed;
    use testkit::random::Random;

    use super::super::change::{Change, Presence, Retained, Session};
    use super::super::state::State;
    use super::*;

    /// Returns the changes that put and remove a row.
    fn changes_of(key: &RowKey) -> [Change; 2] {
        match key.clone() {
            RowKey::Session(id) => {
                let key = SessionKey { client_id: id.to_string(), user: String::new() }.into();
                let presence = Presence { connection: None, changed_ms: 0, expiry_s: 1, will: None };
                let (login, state) = Default::default();
                let row = Box::new(Session { key, login, presence, state });
                [Change::PutSession { id, row }, Change::RemoveSession { id }]
            }
            RowKey::Retained(name) => {
                let row =
                    Retained { copy: 0, size: 1, user: String::new(), expires_ms: None, published_at: None };
                [Change::PutRetained { name: name.clone(), row }, Change::RemoveRetained { name }]
            }
            RowKey::Topic(topic) => {
                [Change::PutTopic { topic: topic.clone() }, Change::RemoveTopic { topic }]
            }
            other => unreachable!("{other:?} is never put"),
        }
    }

    #[test]
    fn the_oldest_row_is_at_the_first_place_of_a_full_index() {
        let mut state = State::default();
        let mut random = Random::new(seed());
        let mut by_row = HashMap::new();
        let mut index = BTreeSet::new();

        for step in 0..8 * ROWS_PER_SCAN as u64 {
            let (place, number) = (Place { offset: step / 7, bytes: 0 }, random.below(ROWS_PER_SCAN as u64));
            let key = match random.below(6) {
                3.. if step > 2 * ROWS_PER_SCAN as u64 => state.oldest_row().unwrap(),
                0 => RowKey::Topic(number.to_string()),
                1 => RowKey::Retained(number.to_string()),
                _ => RowKey::Session(number),
            };
            by_row.remove(&key).map(|old| index.remove(&(old, key.clone())));
            let [put, remove] = changes_of(&key);
            state.place = place;
            if random.one_in(5) {
                state.apply(remove);
            } else {
                state.apply(put);
                by_row.insert(key.clone(), place);
                index.insert((place, key));
            }
            let first = index.first().map(|(place, _)| *place);
            assert_eq!(state.base(), first.unwrap_or(place));
            assert_eq!(state.oldest_row().map(|key| by_row[&key]), first);
        }
    }
}
