//! The one door to the log: whoever appends, for a client or of the broker's own accord, does it here. What was appended
//! is counted, whoever waits for it is woken, and the promise says when it is safe.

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

/// What became of a batch.
#[derive(Debug)]
pub struct Appended {
    /// What an answer about it waits for; `None` when it is as safe as the settings ask for.
    pub promise: Option<Promise>,
    /// Why not all of it was stored; [`Batch::stored`] tells what was. Records of a queue that was deleted are left out
    /// without a failure.
    pub failure: Option<AppendError>,
    /// How many records were stored.
    pub stored: usize,
}

/// Puts a record into a batch, to be found by its tags and keys. Returns its number there.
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

/// Appends a batch whose first record came at `begun`. Costs one write. Whoever prepares one notes the term before it
/// looks whether the broker leads; see [`Batch::prepare_in`].
pub fn append(broker: &Broker, batch: &mut Batch, begun: Instant) -> Appended {
    let appended = broker.store.append(batch, broker.store.now_ms());
    let confirmer = broker.terms.leader().confirmer();
    let numbers = (0..batch.len()).filter(|number| batch.stored(*number).is_some());
    let stored = match confirmer {
        None => numbers
            .inspect(|number| broker.waiting.wake(batch.queue(*number), batch.tags_code(*number)))
            .count(),
        // Readers are woken by what is confirmed.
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
