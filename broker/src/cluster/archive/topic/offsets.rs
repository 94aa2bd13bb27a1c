//! Converts consumer offsets to those of a restored topic. A consumer group continues at the first message that it had
//! not consumed, so where queues are merged it may get messages again, but skips none. No I/O.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::spool::Origin;
use crate::base::offsets::Queues;

/// The offsets of one source, by consumer group.
type Archived = BTreeMap<String, Queues>;

/// Follows the records of a restore.
pub struct Offsets<'a> {
    sources: Vec<&'a Archived>,
    /// The consumer groups that had consumed all records so far, with the lowest offset last.
    ahead: BTreeMap<Origin, Vec<(i64, &'a str)>>,
    /// By consumer group and queue of the target.
    first_unread: BTreeMap<(&'a str, i32), u64>,
}

impl<'a> Offsets<'a> {
    pub fn new(sources: Vec<&'a Archived>) -> Offsets<'a> {
        Offsets { sources, ahead: BTreeMap::new(), first_unread: BTreeMap::new() }
    }

    /// Notes that the record at `source_offset` of its origin is at `queue_offset` of a queue of the target.
    pub fn on_record(&mut self, origin: Origin, source_offset: i64, queue_id: i32, queue_offset: u64) {
        let ahead = self.ahead.entry(origin).or_insert_with(|| {
            let offset_of = |group| self.sources[origin.source].get(group)?.get(&origin.queue_id).copied();
            let groups = self.sources.iter().flat_map(|source| source.keys());
            let mut ahead =
                Vec::from_iter(groups.map(|group| (offset_of(group).unwrap_or(0), group.as_str())));
            ahead.sort_unstable_by_key(|(offset, _)| Reverse(*offset));
            ahead
        });

        while let Some((_, group)) = ahead.pop_if(|(offset, _)| *offset <= source_offset) {
            self.first_unread.entry((group, queue_id)).or_insert(queue_offset);
        }
    }

    /// Returns the new offsets, given the target's queue for each origin and the end of each queue.
    pub fn finish(&self, queue_of: impl Fn(Origin) -> i32, end_of: impl Fn(i32) -> u64) -> Archived {
        let mut restored = Archived::new();
        for (source, archived) in self.sources.iter().enumerate() {
            for (group, queues) in *archived {
                let ids = queues.keys().map(|id| queue_of(Origin { source, queue_id: *id }));
                let offset = |id| self.first_unread.get(&(group.as_str(), id)).copied().unwrap_or(end_of(id));
                restored.entry(group.clone()).or_default().extend(ids.map(|id| (id, offset(id) as i64)));
            }
        }
        restored
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn consumer_group_continues_at_its_first_unread_message_of_any_source() {
        let of_queue_0 = |offsets: &[(&str, i64)]| -> Archived {
            offsets.iter().map(|(group, at)| ((*group).to_owned(), Queues::from_iter([(0, *at)]))).collect()
        };
        let own = of_queue_0(&[("done", 12), ("late", 12), ("new", 12), ("expired", 3)]);
        let removed = of_queue_0(&[("done", 2), ("late", 1), ("expired", 2)]);

        let mut offsets = Offsets::new(vec![&own, &removed]);
        for (at, (source, source_offset)) in (0..).zip([(0, 10), (1, 0), (1, 1), (0, 11)]) {
            offsets.on_record(Origin { source, queue_id: 0 }, source_offset, 0, at);
        }

        let expected = of_queue_0(&[("done", 4), ("late", 2), ("new", 1), ("expired", 0)]);
        assert_eq!(offsets.finish(|_| 0, |_| 4), expected);
    }
}
