//! Where the last `Put` of each row is in the journal. No I/O.
//!
//! An index of all rows by place would take 75 bytes per row, and only compaction needs the order. So the oldest rows
//! are found by a scan, many at a time.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, HashMap};

use super::state::{Place, RowKey};

/// A scan finds at least this many rows, if there are as many.
const ROWS_PER_SCAN: usize = 8192;

#[derive(Default)]
pub struct Places {
    by_row: HashMap<RowKey, Place>,
    /// The number of rows at each place that has any.
    counts: BTreeMap<Place, usize>,
    /// The result of the last scan, with the oldest row last. Some may have moved since.
    oldest: Vec<(Place, RowKey)>,
}

impl Places {
    /// Records a `Put`, which must not be before any earlier one.
    pub fn put(&mut self, key: RowKey, place: Place) {
        self.remove(&key);
        self.by_row.insert(key, place);
        *self.counts.entry(place).or_default() += 1;
    }

    pub fn remove(&mut self, key: &RowKey) {
        if let Some(Entry::Occupied(mut count)) =
            self.by_row.remove(key).map(|place| self.counts.entry(place))
        {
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
    pub fn oldest_row(&mut self) -> Option<RowKey> {
        while self.oldest.pop_if(|(place, key)| self.by_row.get(key) != Some(place)).is_some() {}
        if self.oldest.last().map(|(place, _)| *place) != self.first() {
            self.scan();
        }
        self.oldest.last().map(|(_, key)| key.clone())
    }

    fn scan(&mut self) {
        let mut rows = 0;
        let is_enough = |(_, count): &(&Place, &usize)| {
            rows += **count;
            rows >= ROWS_PER_SCAN
        };
        let last = self.counts.iter().find(is_enough).map(|(place, _)| place);
        let oldest = self.by_row.iter().filter(|(_, place)| last.is_none_or(|last| *place <= last));
        self.oldest = oldest.map(|(key, place)| (*place, key.clone())).collect();
        self.oldest.sort_unstable_by(|a, b| b.cmp(a));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use testkit::random::Random;

    use super::*;

    #[test]
    fn the_oldest_row_is_at_the_first_place_of_a_full_index() {
        let (mut places, mut random) = (Places::default(), Random::new(1));
        let (mut by_row, mut index) = (HashMap::new(), BTreeSet::new());
        for step in 0..8 * ROWS_PER_SCAN as u64 {
            let place = Place { offset: step / 7, bytes: 0 };
            let key = match step > 2 * ROWS_PER_SCAN as u64 && random.one_in(2) {
                true => places.oldest_row().unwrap(),
                false => RowKey::Session(random.below(2 * ROWS_PER_SCAN as u64)),
            };
            by_row.remove(&key).map(|old| index.remove(&(old, key.clone())));
            if random.one_in(5) {
                places.remove(&key);
            } else {
                places.put(key.clone(), place);
                by_row.insert(key.clone(), place);
                index.insert((place, key));
            }
            let first = index.first().map(|(place, _)| *place);
            assert_eq!((places.first(), places.oldest_row().map(|key| by_row[&key])), (first, first));
        }
    }
}
