//! Index of pending timers in time order: a merge of the sorted runs and the queue's tail, which has no run yet.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;

use store::Store;
use tracing::warn;

use super::frontier::Frontier;
use super::queue::{CHUNK, Timer, TimerQueue};
use super::run::Run;

/// The timer index of one role generation.
#[derive(Default)]
pub struct Index {
    /// The pending timers of the queue's tail and of the blocks read so far.
    loaded: BTreeSet<Timer>,
    /// Runs with their next block, keyed by the last timer read from each. `loaded` is complete up to the first key.
    runs: BTreeMap<Timer, (Run, usize)>,
    /// The offsets of the next run.
    filling: Range<u64>,
    /// The index covers the queue up to this offset.
    pub end: u64,
    /// The index covers the records before this physical offset.
    pub seen: u64,
}

impl Index {
    /// Creates an empty index that starts at a queue offset. Each run covers `span` offsets.
    pub fn new(from: u64, span: u64) -> Index {
        let first = from - from % span;
        Index { filling: first..first + span, end: from, ..Index::default() }
    }

    /// Indexes new entries of the queue. Returns false if it stopped early after writing a run.
    pub fn catch_up(&mut self, queue: &TimerQueue, frontier: &Frontier) -> io::Result<bool> {
        let end = queue.offsets().end;
        while self.filling.end <= end {
            let offsets = self.filling.clone();
            self.filling = offsets.end..offsets.end + (offsets.end - offsets.start);
            if let Ok(run) = Run::open(queue, &offsets) {
                self.add_run(&queue.store, frontier, run, &offsets)?;
                continue;
            }

            match Run::write(queue, &offsets) {
                Ok(run) => self.add_run(&queue.store, frontier, run, &offsets)?,
                Err(e) => {
                    // Keep delivering: a full disk only frees up if timers are delivered.
                    warn!(?offsets, "timers stay in memory, their index file was not written: {e}");
                    self.load_queue(queue, frontier, offsets.end)?;
                }
            }
            return Ok(false);
        }

        self.load_queue(queue, frontier, end).map(|()| true)
    }

    /// Returns up to `max` of the earliest due timers, without removing them.
    pub fn due(
        &mut self,
        store: &Store,
        frontier: &Frontier,
        now_ms: i64,
        max: usize,
    ) -> io::Result<Vec<Timer>> {
        while let Some(first) = self.runs.first_entry()
            && first.key().due_ms() <= now_ms
            && self.loaded.range(..=*first.key()).nth(max - 1).is_none()
        {
            let (run, block) = first.remove();
            self.load_block(store, frontier, run, block)?;
        }

        Ok(self.loaded.iter().take_while(|timer| timer.due_ms() <= now_ms).take(max).copied().collect())
    }

    /// Returns a time before which nothing is due; `None` when nothing is pending.
    pub fn next_due_ms(&self) -> Option<i64> {
        self.loaded.first().into_iter().chain(self.runs.keys().next()).map(Timer::due_ms).min()
    }

    /// Returns the pending timers of a range without loading those before it, in no order.
    pub fn range(&self, store: &Store, frontier: &Frontier, range: Range<Timer>) -> io::Result<Vec<Timer>> {
        let mut found: Vec<Timer> = self.loaded.range(range.clone()).copied().collect();
        for (_, (run, next)) in self.runs.range(..range.end) {
            for number in run.seek(store, |timer| *timer < range.start)?.max(*next)..run.blocks() {
                let block = run.block(store, number)?;
                found
                    .extend(block.iter().filter(|timer| range.contains(timer) && frontier.is_pending(timer)));
                if block.last() >= Some(&range.end) {
                    break;
                }
            }
        }
        Ok(found)
    }

    /// Removes a timer that the frontier has passed.
    pub fn remove(&mut self, timer: &Timer) {
        self.loaded.remove(timer);
    }

    /// Drops the runs that end before a physical offset. Their files are deleted with their records.
    pub fn forget_before(&mut self, physical: u64) {
        self.runs.retain(|_, (run, _)| run.last_physical >= physical);
    }

    fn add_run(
        &mut self,
        store: &Store,
        frontier: &Frontier,
        run: Run,
        offsets: &Range<u64>,
    ) -> io::Result<()> {
        if self.end > offsets.start {
            self.loaded.retain(|timer| timer.queue_offset < offsets.start);
        }

        self.end = offsets.end;
        self.seen = run.last_physical + 1;
        let block = run.seek(store, |timer| frontier.has_passed(timer, run.last_physical))?;
        if block < run.blocks() { self.load_block(store, frontier, run, block) } else { Ok(()) }
    }

    fn load_block(&mut self, store: &Store, frontier: &Frontier, run: Run, number: usize) -> io::Result<()> {
        let block = run.block(store, number)?;
        self.loaded.extend(block.iter().filter(|timer| frontier.is_pending(timer)));
        if let Some(last) = block.last().filter(|_| number + 1 < run.blocks()) {
            self.runs.insert(*last, (run, number + 1));
        }
        Ok(())
    }

    fn load_queue(&mut self, queue: &TimerQueue, frontier: &Frontier, end: u64) -> io::Result<()> {
        while self.end < end {
            let to = end.min(self.end + CHUNK);
            let timers = queue.read(self.end..to)?;
            self.loaded.extend(timers.iter().filter(|timer| frontier.is_pending(timer)));
            self.end = to;
            self.seen = timers.last().map_or(self.seen, |last| last.physical + 1);
        }
        Ok(())
    }
}
