//! Measures how much of the log each topic takes, from the sizes in its index entries. A large log has gigabytes of
//! them, so the index files are sampled. Appends do nothing for it, and nothing is stored.

use std::cmp::Reverse;
use std::ops::Range;
use std::time::Instant;

use protocol::bodies::disk_usage::TopicSize;

use crate::index::queue::Queue;
use crate::store::Store;

/// Entries per read, which fit into one page.
const ENTRIES_PER_READ: u64 = 128;
/// Reads of index files that are divided evenly among the topics. As many again are divided by number of messages.
const SHARED_READS: u64 = 4096;
const MAX_READS_PER_TOPIC: u64 = 512;
/// Its multiples spread evenly over 0 to 1 without a period, so samples do not fall on the same time in every queue.
const GOLDEN_RATIO: f64 = 0.618_033_988_749_895;

impl Store {
    /// Returns the topics that have records in the log, the largest first. Blocks on disk I/O until `deadline`, and then
    /// reads only the page cache.
    pub fn topic_sizes(&self, deadline: Instant) -> Vec<TopicSize> {
        let count = |topic: &str| self.queues_of(topic).iter().map(|queue| queue.offset_span()).sum::<u64>();
        let mut topics = Vec::from_iter(self.topics().into_iter().map(|(topic, _)| (count(&topic), topic)));
        topics.retain(|(messages, _)| *messages > 0);
        // The topics that probably matter most are read before the deadline.
        topics.sort_unstable_by_key(|(messages, _)| Reverse(*messages));

        let all_messages: u64 = topics.iter().map(|(messages, _)| messages).sum();
        let mut sizes = Vec::from_iter(topics.iter().map(|(messages, topic)| {
            let reads =
                SHARED_READS / topics.len() as u64 + SHARED_READS.saturating_mul(*messages) / all_messages;
            self.topic_size(topic, reads.clamp(1, MAX_READS_PER_TOPIC), deadline)
        }));
        sizes.sort_by(|a, b| b.bytes.cmp(&a.bytes).then_with(|| a.topic.cmp(&b.topic)));
        sizes
    }

    fn topic_size(&self, topic: &str, max_reads: u64, deadline: Instant) -> TopicSize {
        let queues = self.queues_of(topic);
        let mut in_memory = Entries::default();
        let mut on_disk = Entries::default();
        for queue in &queues {
            for (offsets, is_sealed) in queue.part_offsets() {
                let entries = if is_sealed { &mut on_disk } else { &mut in_memory };
                entries.push(queue, offsets);
            }
        }

        let is_small = on_disk.reads().nth(max_reads as usize).is_none();
        let exact = is_small.then(|| on_disk.sum(deadline)).flatten();
        let sealed_bytes = exact.or_else(|| on_disk.estimate(max_reads, deadline));
        TopicSize {
            topic: topic.to_owned(),
            messages: in_memory.count + on_disk.count,
            bytes: sealed_bytes.zip(in_memory.sum(deadline)).map(|(sealed, active)| sealed + active),
            estimated: exact.is_none(),
        }
    }
}

/// Entries of several queues, numbered consecutively.
#[derive(Default)]
struct Entries<'a> {
    /// Each with the number of its first entry.
    runs: Vec<(u64, Run<'a>)>,
    count: u64,
}

/// Consecutive entries of one queue in one segment.
struct Run<'a> {
    queue: &'a Queue,
    offsets: Range<u64>,
}

impl<'a> Entries<'a> {
    fn push(&mut self, queue: &'a Queue, offsets: Range<u64>) {
        let run = Run { queue, offsets };
        let first = self.count;
        self.count += run.count();
        self.runs.push((first, run));
    }

    fn reads(&self) -> impl Iterator<Item = Run<'a>> {
        self.runs.iter().flat_map(|(_, run)| {
            (0..run.count()).step_by(ENTRIES_PER_READ as usize).map(|index| run.read_with(index))
        })
    }

    fn sum(&self, deadline: Instant) -> Option<u64> {
        self.reads().map(|read| read.bytes(deadline)).sum()
    }

    /// Extrapolates from samples. Every entry is equally likely to select its read, so their averages have equal weight.
    fn estimate(&self, reads: u64, deadline: Instant) -> Option<u64> {
        let averages = Vec::from_iter((1..=reads).filter_map(|sample| {
            let number = ((sample as f64 * GOLDEN_RATIO).fract() * self.count as f64) as u64;
            let after = self.runs.partition_point(|(first, _)| *first <= number);
            let (first, run) = self.runs[..after].last()?;
            let read = run.read_with(number - first);
            Some(read.bytes(deadline)? as f64 / read.count() as f64)
        }));

        let average = (!averages.is_empty()).then(|| averages.iter().sum::<f64>() / averages.len() as f64)?;
        Some((average * self.count as f64).round() as u64)
    }
}

impl<'a> Run<'a> {
    fn count(&self) -> u64 {
        self.offsets.end - self.offsets.start
    }

    /// Returns the entries that are read together with the one at `index`.
    fn read_with(&self, index: u64) -> Run<'a> {
        let start = self.offsets.start + index - index % ENTRIES_PER_READ;
        Run { queue: self.queue, offsets: start..self.offsets.end.min(start + ENTRIES_PER_READ) }
    }

    /// Returns `None` if the entries cannot be read.
    fn bytes(&self, deadline: Instant) -> Option<u64> {
        let mut entries = Vec::new();
        let may_wait = Instant::now() < deadline;
        self.queue.entries(self.offsets.start, self.count() as usize, may_wait, &mut entries).ok()?;

        // If retention has just deleted the segment, later entries are returned.
        let own = entries.iter().filter(|entry| self.offsets.contains(&entry.queue_offset));
        Some(own.map(|entry| u64::from(entry.size)).sum())
    }
}
