//! The single entry point for appends to the commit log, for clients and for the broker's own records. Counts the
//! appended messages, wakes suspended pulls and returns the acknowledgement condition.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use protocol::message::NewRecord;
use protocol::properties;
use store::index::keys;
use store::{AppendError, Batch, Queue, Term};

use crate::broker::Broker;
use crate::writes::acks::Promise;
use crate::writes::progress;

/// Result of appending a batch.
#[derive(Debug)]
pub struct Appended {
    /// What the response must wait for. `None` if it can be sent immediately.
    pub promise: Option<Promise>,
    /// The error that prevented storing the whole batch; [`Batch::stored`] shows which records were stored. Records of
    /// a deleted queue are skipped without an error.
    pub failure: Option<AppendError>,
    /// How many records were stored.
    pub stored: usize,
}

/// Adds a record to a batch, indexed by its tags and keys. Returns its index in the batch.
pub fn push(batch: &mut Batch, queue: Arc<Queue>, record: &NewRecord<'_>) -> usize {
    let reserved = properties::reserved(record.properties);
    let hashes = keys::of_record(reserved.uniq_key, reserved.keys).map(|key| keys::hash(record.topic, key));
    batch.push(queue, record, properties::tags_code(reserved.tags), hashes)
}

/// Appends what `fill` puts into a batch: the broker's own bookkeeping, which goes on when the disk is too full for sends.
///
/// # Errors
/// Those of `fill`; and the log takes nothing now.
pub fn append_own(
    broker: &Broker,
    term: Term,
    fill: impl FnOnce(&mut Batch) -> io::Result<()>,
) -> io::Result<()> {
    let mut batch = Batch::that_frees_space();
    batch.prepare_in(term);
    fill(&mut batch)?;
    append(broker, &mut batch, Instant::now()).failure.map_or(Ok(()), |e| Err(io::Error::other(e)))
}

/// Appends a batch in one write. `received_at` is the arrival time of its first record. The caller must capture the
/// role generation before checking that the broker is the master; see [`Batch::set_role_generation`].
pub fn append(broker: &Broker, batch: &mut Batch, begun: Instant) -> Appended {
    let appended = broker.store.append(batch, broker.store.now_ms());
    let confirmer = broker.terms.leader().confirmer();
    let numbers = (0..batch.len()).filter(|number| batch.stored(*number).is_some());
    let stored = match confirmer {
        None => numbers
            .inspect(|number| broker.waiting.wake(batch.queue(*number), batch.tags_code(*number)))
            .count(),
        // In controller mode, pulls are woken when the data is confirmed.
        Some(confirmer) => {
            confirmer.on_log_moved();
            numbers.count()
        }
    };
    broker.rates.put.fetch_add(stored as u64, Ordering::Relaxed);
    // The whole batch is covered by its end; so is whatever a failure left of it.
    let end = *appended.as_ref().unwrap_or(&broker.store.written());
    Appended { promise: progress::promise(broker, batch.term(), end, begun), failure: appended.err(), stored }
}
