//! Delivers due timers and copies forward those that retention is about to reach, in batches that interleave with
//! sends. After [`Scheduler::work`] fails, the scheduler must be dropped and recovered from the log.

use std::collections::HashSet;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use protocol::codes::ResponseCode;
use protocol::message::{NewRecord, Record};
use protocol::names::TIMER_TOPIC;
use protocol::timer::RecallHandle;
use store::{Batch, Purpose, RoleGeneration, Stored};

use super::frontier::Frontier;
use super::index::Index;
use super::queue::{CHUNK, Timer, TimerQueue};
use super::stats::TimerStats;
use super::{Status, record, recover};
use crate::base::error::{ResponseError, append_error};
use crate::base::settings::config::TimerConfig;
use crate::catalog::state::Catalog;
use crate::log::cursor::{Cursor, count_fitting};
use crate::log::replica::Replica;
use crate::log::writes::acks::AckCondition;
use crate::log::writes::append::{Appended, append, internal_batch};
use crate::messaging::schedule::counters::DeliveryCounters;
use crate::messaging::schedule::delivery::{CHECKPOINT_INTERVAL_MS, MAX_BATCH, MAX_BATCH_BYTES, NextRun};
use crate::messaging::schedule::{checkpoint, pending, restore};

/// Log growth that forces a checkpoint while timers are pending. Bounds the log that the next master reads before it
/// delivers.
const CHECKPOINT_INTERVAL_BYTES: u64 = 64 << 20;

/// A recall that was appended to the log.
pub struct Recall {
    /// The position of its record.
    pub stored: Stored,
    /// What its response must wait for.
    pub ack_condition: Option<AckCondition>,
}

/// Delivers the timers of one role generation.
pub struct Scheduler {
    generation: RoleGeneration,
    queue: TimerQueue,
    frontier: Frontier,
    index: Index,
    stats: TimerStats,
    counters: Arc<DeliveryCounters>,
    batch: Batch,
    /// Cached recalls for one millisecond, whose timers may span many batches.
    recalls: Option<(i64, HashSet<String>)>,
    /// The queue offset of [`Frontier::from`], and when the last sweep finished.
    swept: u64,
    swept_at_ms: i64,
    /// The last checkpoint, when it was written, and the end of the log at that time.
    checkpointed: Frontier,
    checkpointed_at_ms: i64,
    checkpointed_end: u64,
}

impl Scheduler {
    /// Recovers the scheduler from the log.
    pub fn resume(
        replica: &Replica,
        generation: RoleGeneration,
        counters: Arc<DeliveryCounters>,
    ) -> io::Result<Scheduler> {
        let queue = TimerQueue::of(&replica.store);
        if !queue.offsets().is_empty() {
            recover::begin(replica, generation)?;
        }

        let checkpointed = checkpoint::last::<Frontier>(&replica.store)?.unwrap_or_default();
        let frontier = recover::replay(&queue, checkpointed.progress.clone(), checkpointed.at)?;
        let from = queue.offset_from(frontier.from)?;

        Ok(Scheduler {
            generation,
            queue,
            frontier,
            index: Index::new(from, replica.config.timers.entries_in_memory),
            stats: TimerStats::new(from),
            counters,
            batch: internal_batch(generation, Purpose::Delivery),
            recalls: None,
            swept: from,
            swept_at_ms: 0,
            checkpointed: checkpointed.progress,
            checkpointed_at_ms: 0,
            checkpointed_end: checkpointed.end,
        })
    }

    /// Delivers one batch and copies one forward, as needed. Returns when to run next.
    pub fn work(&mut self, catalog: &Catalog, now_ms: i64) -> io::Result<NextRun> {
        let immediately = NextRun { at: Some(now_ms), idle: Vec::new() };
        // Nothing is delivered before every recall is known.
        if !self.index.catch_up(&self.queue, &self.frontier)? {
            return Ok(immediately);
        }

        self.deliver(catalog, now_ms)?;
        self.stats.count(&self.queue, &self.frontier, self.index.end)?;
        self.stats.sample(&self.queue, catalog.config.timers.max_pending_percent, now_ms);

        // `abs_diff` also handles a clock that went back.
        let interval_elapsed = |last_ms: i64| now_ms.abs_diff(last_ms) >= CHECKPOINT_INTERVAL_MS;
        if interval_elapsed(self.swept_at_ms) && self.sweep(catalog, now_ms)? {
            self.swept_at_ms = now_ms;
        }
        if self.frontier != self.checkpointed && interval_elapsed(self.checkpointed_at_ms)
            || self.to_replay() >= CHECKPOINT_INTERVAL_BYTES
        {
            self.checkpointed_at_ms = now_ms;
            self.write_checkpoint(catalog)?;
        }

        let next_due_ms = self.index.next_due_ms();
        self.stats.status.done_before_ms = Some(next_due_ms.unwrap_or(now_ms).min(now_ms));
        if interval_elapsed(self.swept_at_ms) || self.stats.status.counted < self.index.end {
            return Ok(immediately);
        }

        let maintenance_at = (self.index.end > 0).then_some(now_ms + CHECKPOINT_INTERVAL_MS as i64);
        let at = next_due_ms.into_iter().chain(maintenance_at).min();
        Ok(NextRun { at, idle: vec![Cursor::new(TIMER_TOPIC, 0, self.index.end)] })
    }

    pub fn status(&self) -> Status {
        self.stats.status
    }

    /// Appends a recall, unless its message may have been delivered.
    pub fn recall(
        &mut self,
        replica: &Replica,
        handle: &RecallHandle,
        now_ms: i64,
    ) -> Result<Recall, ResponseError> {
        let invalid = |reason| {
            Err(ResponseError::new(
                ResponseCode::ILLEGAL_OPERATION,
                format!("recall failed, timestamp invalid: {reason}"),
            ))
        };

        // The clock may have gone back, and retention may have deleted the checkpoint that covered the delivery.
        let may_be_delivered =
            self.frontier.has_reached(handle.due_ms) || handle.due_ms <= replica.store.last_store_time();
        if handle.due_ms <= now_ms
            || may_be_delivered && !self.is_pending(handle).map_err(ResponseError::failed)?
        {
            return invalid("the message is already due");
        }
        // The setting may have been higher when the message was sent.
        if handle.due_ms - now_ms
            > replica.config.timers.max_delay.max(TimerConfig::MAX_DELAY).as_millis() as i64
        {
            return invalid("it exceeds the maximum delay");
        }

        let properties = record::recall(handle).map_err(ResponseError::illegal_message)?;
        recover::begin(replica, self.generation).map_err(ResponseError::failed)?;
        let recall = NewRecord {
            born_timestamp: now_ms,
            properties: &properties,
            ..replica.internal_record(TIMER_TOPIC, 0, b"0")
        };

        let mut batch = Batch::new(Purpose::Bookkeeping);
        batch.set_role_generation(self.generation);
        self.queue.push(&mut batch, &recall);
        let Appended { ack_condition, failure, .. } = append(replica, &mut batch, Instant::now());
        let stored = batch.stored(0).ok_or_else(|| append_error(failure.as_ref()))?;
        Ok(Recall { stored, ack_condition })
    }

    /// Writes a final checkpoint, so that the next master need not scan the log.
    pub fn end(mut self, replica: &Replica) -> io::Result<()> {
        if self.frontier != self.checkpointed || self.to_replay() > 0 {
            self.write_checkpoint(replica)
        } else {
            Ok(())
        }
    }

    /// Returns whether a message is still pending although its time was reached before the clock went back.
    fn is_pending(&mut self, handle: &RecallHandle) -> io::Result<bool> {
        while !self.index.catch_up(&self.queue, &self.frontier)? {}
        // The clock may have gone back between two batches of this millisecond.
        self.recalls = None;

        let first = |code| Timer { code, ..Timer::default() };
        let code = handle.due_ms * 2;
        let wanted = format!("{}+{}", handle.topic, handle.id);
        for timer in self.index.range(&self.queue.store, &self.frontier, first(code)..first(code + 1))? {
            if self.queue.with_record(timer, record::identity)? == wanted {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn deliver(&mut self, catalog: &Catalog, now_ms: i64) -> io::Result<()> {
        let due = self.index.due(&catalog.store, &self.frontier, now_ms, MAX_BATCH as usize)?;
        let due = one_batch(&due);
        let Some(last) = due.last() else {
            self.recalls = None;
            return Ok(());
        };

        self.counters.lateness.record(now_ms, now_ms - due[0].due_ms());
        let messages: Vec<Timer> = due.iter().filter(|timer| !timer.is_recall()).copied().collect();
        let mut bytes = Vec::new();
        let mut recalled = 0;
        for (timer, source) in messages.iter().zip(self.queue.records(&messages, &mut bytes)?) {
            if self.is_recalled(timer, &source)? {
                recalled += 1;
            } else if !is_orphan(catalog, &source) {
                let properties = record::delivered(&source, self.index.seen);
                restore::push(catalog, &mut self.batch, &Record { properties: &properties, ..source }, 0);
            }
        }

        let delivered = self.append(catalog)?;
        self.counters.delivered.fetch_add(delivered, Relaxed);
        self.counters.dropped.fetch_add(messages.len() as u64 - delivered - recalled, Relaxed);
        self.counters.recalled.fetch_add(recalled, Relaxed);

        self.frontier.pass(last, self.index.seen);
        self.remove(due);
        Ok(())
    }

    fn is_recalled(&mut self, timer: &Timer, source: &Record<'_>) -> io::Result<bool> {
        // Safe to cache: no recall is accepted for a millisecond once its first batch is done.
        if self.recalls.as_ref().is_none_or(|(due_ms, _)| *due_ms != timer.due_ms()) {
            let recalls = self.index.range(&self.queue.store, &self.frontier, timer.recalls())?;
            let ids = recalls.into_iter().map(|recall| self.queue.with_record(recall, record::identity));
            self.recalls = Some((timer.due_ms(), ids.collect::<io::Result<_>>()?));
        }

        Ok(self
            .recalls
            .as_ref()
            .is_some_and(|(_, ids)| !ids.is_empty() && ids.contains(&record::identity(source))))
    }

    /// Advances [`Frontier::from`] over timers that are done and over those that it copies out of expiring segments.
    /// Returns true when it cannot advance further.
    fn sweep(&mut self, replica: &Replica, now_ms: i64) -> io::Result<bool> {
        let expiring = replica.store.expiring_end(now_ms);
        let end = self.index.end.min(self.swept + CHUNK);
        let timers = self.queue.read(self.swept..end)?;
        let pending: Vec<Timer> =
            timers.iter().filter(|timer| self.frontier.is_pending(timer)).copied().collect();

        let must_move = |timer: &Timer| timer.physical < expiring && timer.due_ms() > now_ms;
        let moving = one_batch(&pending[..pending.iter().take_while(|timer| must_move(timer)).count()]);
        if !moving.is_empty() {
            self.copy_forward(replica, moving)?;
        }

        let staying = pending.get(moving.len());
        self.swept = staying.map_or(end, |timer| timer.queue_offset);
        if let Some(last) = timers.iter().rfind(|timer| timer.queue_offset < self.swept) {
            self.frontier.from = last.physical + 1;
            self.index.forget_before(self.frontier.from);
        }
        Ok(moving.is_empty() && (staying.is_some() || end == self.index.end))
    }

    /// Copies timers to the end of the queue.
    fn copy_forward(&mut self, replica: &Replica, timers: &[Timer]) -> io::Result<()> {
        // A copy marks everything before its source as done, including applied recalls. Only a checkpoint marks their
        // messages as done; without it, recalled messages later in the log would be delivered after a crash.
        if self.frontier.steps != self.checkpointed.steps {
            self.write_checkpoint(replica)?;
        }

        let mut bytes = Vec::new();
        let mut dropped = 0;
        for (timer, source) in timers.iter().zip(self.queue.records(timers, &mut bytes)?) {
            if is_orphan(replica, &source) {
                dropped += u64::from(!timer.is_recall());
                continue;
            }
            let properties = record::copied(&source, self.index.seen);
            self.queue.push(&mut self.batch, &record::copy(&source, &properties, replica.address()));
        }

        let carried = self.append(replica)?;
        self.counters.carried.fetch_add(carried, Relaxed);
        self.counters.dropped.fetch_add(dropped, Relaxed);
        self.remove(timers);
        Ok(())
    }

    /// Appends the batch and returns how many records were stored. The others belong to concurrently deleted topics.
    fn append(&mut self, replica: &Replica) -> io::Result<u64> {
        if self.batch.is_empty() {
            return Ok(0);
        }
        let Appended { failure, stored, .. } = append(replica, &mut self.batch, Instant::now());
        self.batch.clear();
        failure.map_or(Ok(stored as u64), |e| Err(io::Error::other(e)))
    }

    fn remove(&mut self, timers: &[Timer]) {
        for timer in timers {
            self.index.remove(timer);
            self.stats.remove(timer);
        }
    }

    /// Returns how many bytes of log the next master would have to read, at most.
    fn to_replay(&self) -> u64 {
        if self.swept < self.index.end { self.queue.store.written() - self.checkpointed_end } else { 0 }
    }

    fn write_checkpoint(&mut self, replica: &Replica) -> io::Result<()> {
        checkpoint::write(replica, self.generation, &self.frontier)?;
        self.checkpointed = self.frontier.clone();
        self.checkpointed_end = replica.store.written();
        Ok(())
    }
}

/// Returns the longest prefix that fits one batch.
fn one_batch(timers: &[Timer]) -> &[Timer] {
    let sizes = timers.iter().take(MAX_BATCH as usize).map(|timer| timer.size);
    &timers[..count_fitting(sizes, 0, MAX_BATCH_BYTES)]
}

/// Returns whether the topic of a pending record was deleted after the message was sent.
fn is_orphan(replica: &Replica, pending_record: &Record<'_>) -> bool {
    // Use the source's offset for a copy: the topic may have been deleted while it was being copied.
    let sent_at = match pending_record.prepared_transaction_offset {
        0 => pending_record.physical_offset,
        source => source,
    };
    pending::target(pending_record).is_none_or(|(topic, _)| replica.store.is_dropped(topic, sent_at as u64))
}
