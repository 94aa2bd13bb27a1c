//! Finds the gaps of an archive that a restored topic may have had messages in. Queue offsets are consecutive, so a gap
//! has none of the topic's messages if every queue continues across it. Does no I/O.

use std::collections::BTreeMap;
use std::ops::Range;

use archive::state::Timeline;

/// The gaps in the part of a log that a restore reads.
pub struct Gaps {
    gaps: Vec<Gap>,
    queues: BTreeMap<u32, Progress>,
}

struct Gap {
    log: Range<u64>,
    times_ms: Range<i64>,
    may_have_messages: bool,
}

/// How far a queue has been read.
#[derive(Clone, Copy, Default)]
struct Progress {
    next_offset: u64,
    physical_offset: u64,
}

impl Gaps {
    /// Takes the gaps that end within `log`, except those whose messages are all older than `retained_ms`.
    pub fn new(timeline: &Timeline, log: Range<u64>, retained_ms: i64) -> Gaps {
        let extents = &timeline.extents;
        let mut gaps = Vec::new();
        for gap in timeline.gaps().filter(|gap| log.start < gap.end && gap.end <= log.end) {
            let (before, after) = extents.split_at(extents.partition_point(|extent| extent.to <= gap.start));
            let from_ms = before.last().expect("a gap follows an extent").last_ms;
            let next = after.iter().find(|extent| extent.records > 0);
            let to_ms = next.map_or(timeline.until_ms, |next| next.first_ms);

            if to_ms >= retained_ms {
                gaps.push(Gap { log: gap, times_ms: from_ms..to_ms, may_have_messages: false });
            }
        }
        Gaps { gaps, queues: BTreeMap::new() }
    }

    /// Takes the messages of each queue in order.
    pub fn on_message(&mut self, queue_id: u32, queue_offset: u64, physical_offset: u64) {
        if self.gaps.is_empty() {
            return;
        }

        let progress = Progress { next_offset: queue_offset + 1, physical_offset };
        let previous = self.queues.insert(queue_id, progress).unwrap_or_default();
        if queue_offset != previous.next_offset {
            self.mark(previous.physical_offset..physical_offset);
        }
    }

    /// Returns the store times of the gaps that may have had messages. `next_offsets` are the ends of the queues at some
    /// point after the last gap.
    pub fn finish(mut self, next_offsets: &BTreeMap<u32, u64>) -> Vec<Range<i64>> {
        for (queue_id, next_offset) in next_offsets {
            let last = self.queues.get(queue_id).copied().unwrap_or_default();
            if *next_offset > last.next_offset {
                self.mark(last.physical_offset..u64::MAX);
            }
        }
        self.gaps.into_iter().filter(|gap| gap.may_have_messages).map(|gap| gap.times_ms).collect()
    }

    fn mark(&mut self, log: Range<u64>) {
        for gap in &mut self.gaps {
            gap.may_have_messages |= log.contains(&gap.log.start);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use archive::entry::Extent;

    use super::*;

    const FIRST: Range<i64> = 100..200;
    const SECOND: Range<i64> = 300..400;

    /// The log has gaps at [`FIRST`] and [`SECOND`], and its store times equal its offsets.
    fn gaps(log: Range<u64>, retained_ms: i64) -> Gaps {
        let extents = [0, 200, 400].map(|from| {
            let to = from + 100;
            Arc::new(Extent {
                from,
                to,
                first_ms: from as i64,
                last_ms: to as i64,
                records: 1,
                ..Extent::default()
            })
        });
        Gaps::new(&Timeline { extents: extents.into(), end: 500, ..Timeline::default() }, log, retained_ms)
    }

    /// Each message is a queue offset and a physical offset.
    fn reported(mut gaps: Gaps, messages: &[(u64, u64)], next_offset: u64) -> Vec<Range<i64>> {
        for (queue_offset, physical_offset) in messages {
            gaps.on_message(0, *queue_offset, *physical_offset);
        }
        gaps.finish(&BTreeMap::from([(0, next_offset)]))
    }

    #[test]
    fn a_gap_counts_unless_the_queue_continues_across_it() {
        let all = || gaps(0..500, 0);
        assert_eq!(reported(all(), &[(0, 0), (1, 200), (2, 400)], 2), []);
        assert_eq!(reported(all(), &[(0, 0), (5, 200), (6, 400)], 7), [FIRST]);
        assert_eq!(reported(all(), &[(0, 0), (1, 200)], 3), [SECOND], "the queue ends in a gap");
        assert_eq!(reported(all(), &[(3, 200)], 4), [FIRST], "the queue begins in a gap");
        assert_eq!(reported(all(), &[], 1), [FIRST, SECOND]);
        assert_eq!(reported(all(), &[(7, 50), (8, 400)], 9), [], "older messages have expired");
    }

    #[test]
    fn a_gap_counts_only_within_the_life_and_the_retention_of_the_topic() {
        assert_eq!(reported(gaps(200..500, 0), &[], 1), [SECOND]);
        assert_eq!(reported(gaps(0..300, 0), &[], 1), [FIRST]);
        assert_eq!(reported(gaps(0..500, 201), &[], 1), [SECOND]);
    }
}
