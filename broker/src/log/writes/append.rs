//! The single entry point for appends to the commit log, for clients and for the broker's own records. Counts the
//! appended messages, wakes suspended pulls and returns the acknowledgement condition.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use protocol::message::NewRecord;
use protocol::properties;
use store::index::keys;
use store::{AppendError, Batch, Purpose, Queue, RoleGeneration};

use crate::log::replica::Replica;
use crate::log::writes::acks::AckCondition;
use crate::log::writes::progress;

/// Result of appending a batch.
#[derive(Debug)]
pub struct Appended {
    /// What the response must wait for. `None` if it can be sent immediately.
    pub ack_condition: Option<AckCondition>,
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

/// Creates a batch that is accepted only in this role generation. `purpose` decides how full the disk may be.
pub fn internal_batch(generation: RoleGeneration, purpose: Purpose) -> Batch {
    let mut batch = Batch::new(purpose);
    batch.set_role_generation(generation);
    batch
}

/// Appends the broker's own bookkeeping records, which `fill` adds to a batch. These are accepted even when the disk is
/// too full for sends.
///
/// # Errors
/// `fill` or the append failed.
pub fn append_internal(
    replica: &Replica,
    generation: RoleGeneration,
    fill: impl FnOnce(&mut Batch) -> io::Result<()>,
) -> io::Result<()> {
    let mut batch = internal_batch(generation, Purpose::Bookkeeping);
    fill(&mut batch)?;
    append(replica, &mut batch, Instant::now()).failure.map_or(Ok(()), |e| Err(io::Error::other(e)))
}

/// Appends a batch in one write. `received_at` is the arrival time of its first record. The caller must capture the
/// role generation before checking that the broker is the master; see [`Batch::set_role_generation`].
#[inline]
pub fn append(replica: &Replica, batch: &mut Batch, received_at: Instant) -> Appended {
    if replica.archive.lease.has_expired() {
        return Appended { ack_condition: None, failure: Some(AppendError::ArchiveBehind), stored: 0 };
    }
    append_without_lease(replica, batch, received_at)
}

/// Like [`append`], but also while `maxLag` stops messages. A new master has to log table changes before its first message.
pub fn append_without_lease(replica: &Replica, batch: &mut Batch, received_at: Instant) -> Appended {
    let appended = replica.store.append(batch, replica.store.now_ms());

    let confirmer = replica.role.master().confirmer();
    let numbers = (0..batch.len()).filter(|number| batch.stored(*number).is_some());
    let stored = match confirmer {
        // Pulls are woken when the data is flushed.
        None if replica.flush_gate.is_on() => {
            replica.store.request_flush(replica.store.written());
            numbers.count()
        }
        None => numbers
            .inspect(|number| replica.suspended_pulls.wake(batch.queue(*number), batch.tags_code(*number)))
            .count(),
        // In controller mode, pulls are woken when the data is confirmed.
        Some(confirmer) => {
            confirmer.on_log_moved();
            numbers.count()
        }
    };

    replica.rates.put.fetch_add(stored as u64, Ordering::Relaxed);
    // One condition on the end offset covers the whole batch, or the part that was stored before a failure.
    let end = *appended.as_ref().unwrap_or(&replica.store.written());
    Appended {
        ack_condition: progress::ack_condition(replica, batch.role_generation(), end, received_at),
        failure: appended.err(),
        stored,
    }
}
