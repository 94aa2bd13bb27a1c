//! Recovers the frontier from the log: the last checkpoint, plus the marks of the deliveries and copies after it.

use std::io;

use protocol::message::Record;
use protocol::names::TIMER_TOPIC;
use store::Term;

use super::frontier::Frontier;
use super::queue::{Timer, TimerQueue};
use super::record;
use crate::broker::Broker;
use crate::later::maker::JAVA_LATE;
use crate::later::{park, progress};

/// Writes the initial checkpoint if needed. Call it before storing a timer; see [`checkpoint::begin`].
pub fn begin(broker: &Broker, term: Term) -> io::Result<()> {
    progress::begin(broker, term, || {
        let (queue, mut frontier) = (TimerQueue::of(&broker.store), Frontier::default());
        if !is_javas(&queue)? {
            // A slave that joined late has Gantry timers without the checkpoint that preceded them.
            return replay(&queue, frontier, 0);
        }
        // A Java master delivered what was due without recording it in the log.
        let code = (broker.store.last_store_time() - JAVA_LATE) * 2;
        frontier.pass(&Timer { code, ..Timer::default() }, broker.store.written());
        Ok(frontier)
    })
}

fn is_javas(queue: &TimerQueue) -> io::Result<bool> {
    queue.first_from(0)?.map_or(Ok(false), |first| queue.with_record(first, |first| !park::is_ours(first)))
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
    let named = record.prepared_transaction_offset as u64;
    match queue.first_from(offset)?.filter(|source| source.physical == named) {
        Some(_) if record.topic == TIMER_TOPIC => frontier.from = frontier.from.max(named + 1),
        Some(source) => frontier.pass(&source, seen),
        None => {}
    }
    Ok(())
}

/// Returns the physical offset of the first timer that must be retained, on a master or a slave.
pub fn first_needed(broker: &Broker) -> io::Result<Option<u64>> {
    let (store, queue) = (&broker.store, TimerQueue::of(&broker.store));
    if !progress::is_begun::<Frontier>(store) && is_javas(&queue)? {
        // Java copies its timers forward itself, and never records that one can be deleted.
        return Ok(None);
    }
    // A power loss or a truncation may drop a copy or a delivery, and then its source is needed again.
    let safe = store.flushed_offset().min(store.confirmed());
    let from = progress::last_up_to::<Frontier>(store, safe)?.from;
    Ok(queue.first_from(queue.offset_from(from)?)?.map(|first| first.physical))
}
