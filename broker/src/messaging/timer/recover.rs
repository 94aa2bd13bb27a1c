//! Recovers the frontier from the log: the last checkpoint, plus the marks of the deliveries and copies after it.

use std::io;

use protocol::message::Record;
use protocol::names::TIMER_TOPIC;
use store::RoleGeneration;

use super::frontier::Frontier;
use super::queue::{Timer, TimerQueue};
use super::record;
use crate::log::replica::Replica;
use crate::messaging::schedule::delivery::JAVA_MAX_LATENESS_MS;
use crate::messaging::schedule::{checkpoint, pending};

/// Writes the initial checkpoint if needed. Call it before storing a timer; see [`checkpoint::begin`].
pub fn begin(replica: &Replica, generation: RoleGeneration) -> io::Result<()> {
    checkpoint::begin(replica, generation, || {
        let queue = TimerQueue::of(&replica.store);
        let mut frontier = Frontier::default();
        if !is_from_java(&queue)? {
            // A slave that joined late has Gantry timers without the checkpoint that preceded them.
            return replay(&queue, frontier, 0);
        }

        // A Java master delivered what was due without recording it in the log.
        let code = (replica.store.last_store_time() - JAVA_MAX_LATENESS_MS) * 2;
        frontier.pass(&Timer { code, ..Timer::default() }, replica.store.written());
        Ok(frontier)
    })
}

fn is_from_java(queue: &TimerQueue) -> io::Result<bool> {
    queue
        .first_from(0)?
        .map_or(Ok(false), |first| queue.with_record(first, |first| !pending::is_from_gantry(first)))
}

/// Advances a frontier from the physical offset `at` to the end of the log.
pub fn replay(queue: &TimerQueue, mut frontier: Frontier, at: u64) -> io::Result<Frontier> {
    let Some(first) = queue.first_from(queue.offset_from(frontier.from)?)? else { return Ok(frontier) };
    let mut outcome = Ok(());
    queue.store.records_from(first.physical.max(at), &mut |record| {
        if record.prepared_transaction_offset > 0 && outcome.is_ok() {
            outcome = apply(queue, &mut frontier, record);
        }
    })?;
    outcome.map(|()| frontier)
}

fn apply(queue: &TimerQueue, frontier: &mut Frontier, record: &Record<'_>) -> io::Result<()> {
    let Some((offset, seen)) = record::mark(record) else { return Ok(()) };
    // Retries inherit marks and producers can forge them, but neither references a record of the timer queue.
    let referenced = record.prepared_transaction_offset as u64;
    match queue.first_from(offset)?.filter(|source| source.physical == referenced) {
        Some(_) if record.topic == TIMER_TOPIC => frontier.from = frontier.from.max(referenced + 1),
        Some(source) => frontier.pass(&source, seen),
        None => {}
    }
    Ok(())
}

/// Returns the physical offset of the first timer that must be retained, on a master or a slave.
pub fn first_needed(replica: &Replica) -> io::Result<Option<u64>> {
    let store = &replica.store;
    let queue = TimerQueue::of(&replica.store);
    if !checkpoint::exists::<Frontier>(store) && is_from_java(&queue)? {
        // Java copies its timers forward itself, and never records that one can be deleted.
        return Ok(None);
    }

    // A power loss or a truncation may drop a copy or a delivery, and then its source is needed again.
    let safe = store.flushed_offset().min(store.confirmed());
    let from = checkpoint::last_up_to::<Frontier>(store, safe)?.progress.from;
    Ok(queue.first_from(queue.offset_from(from)?)?.map(|first| first.physical))
}
