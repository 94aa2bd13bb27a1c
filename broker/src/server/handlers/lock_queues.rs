//! Queue locks for ordered consumption: LOCK_BATCH_MQ (41) and UNLOCK_BATCH_MQ (42). See "Locks" in docs/internals/protocol.md.

use std::time::{Duration, Instant};

use protocol::bodies::lock::{LockBatch, LockedQueues};
use protocol::bodies::message_queue::MessageQueue;

use crate::base::clock::blocking;
use crate::base::error::ResponseError;
use crate::catalog::metadata::Change;
use crate::catalog::ordered_use;
use crate::catalog::tables::clients::check_id;
use crate::catalog::tables::locks::DEPARTED_EXPIRY;
use crate::log::writes::acks::AckCondition;
use crate::server::broker::Broker;

/// How long the response waits for a lock to be replicated. Clients time out after 1 s.
const MAX_REPLICATION_WAIT: Duration = Duration::from_millis(500);
/// Maximum queues per logged change, so that it fits in a record.
const MAX_QUEUES: usize = 50;
/// Maximum combined length of client id and group name in a logged change.
const MAX_NAME_BYTES: usize = 1024;

/// Locks the requested queues that are free or already held by the caller.
pub fn lock(
    broker: &Broker,
    mut r: LockBatch,
) -> Result<(LockedQueues, Option<AckCondition>), ResponseError> {
    check_id(&r.client_id)?;

    // Only existing queues, so that clients cannot fill the table with arbitrary names.
    let exists = |q: &MessageQueue| {
        broker
            .topics
            .get(&q.topic)
            .is_some_and(|t| (0..t.read_queue_nums.max(t.write_queue_nums)).contains(&q.queue_id))
    };
    let queues = std::mem::take(&mut r.mq_set).into_iter().filter(exists);

    let mut failure = None;
    let resize = |reservation: &mut _, bytes| {
        broker.budgets.memory.resize(reservation, bytes).map_err(|error| failure = Some(error)).is_ok()
    };
    let now = Instant::now();
    let group = &r.consumer_group;
    let mut next_expiry = None;
    let may_take = |holder: &str, renewed: Instant| {
        let expiry = (!broker.clients.has_consumer(group, holder)).then_some(renewed + DEPARTED_EXPIRY);
        next_expiry = next_expiry.max(expiry.filter(|expiry| now < *expiry));
        expiry.is_some_and(|expiry| expiry <= now)
    };
    r.mq_set.extend(broker.locks.lock(group, &r.client_id, queues, now, may_take, resize));

    // Clients before 5.0 ask again only when they rebalance.
    next_expiry.into_iter().for_each(|expiry| broker.clients.notify_at(group, expiry));

    // An error would hide the renewals from the client.
    if let Some(error) = failure.filter(|_| r.mq_set.is_empty()) {
        return Err(error);
    }

    let topics = r.mq_set.iter().filter_map(|queue| broker.topics.get(&queue.topic));
    topics.for_each(|topic| ordered_use::mark(broker, &topic));

    let condition = replicate(broker, &r, Change::Lock);
    Ok((LockedQueues { lock_ok_mq_set: r.mq_set }, condition))
}

/// Releases the caller's locks on the requested queues.
pub fn unlock(broker: &Broker, r: LockBatch) {
    // Log first, so that the unlock precedes the next holder's lock in the log.
    replicate(broker, &r, Change::Unlock);
    broker.locks.unlock(&r.consumer_group, &r.client_id, r.mq_set.into_iter());
}

/// Logs a lock change in controller mode, so that the next master does not grant the queue to a second consumer.
/// A failure is ignored, so that consumers keep running.
fn replicate(broker: &Broker, r: &LockBatch, change: fn(LockBatch) -> Change) -> Option<AckCondition> {
    let is_elected = broker.failover.is_some() && broker.role.is_master();
    if !is_elected || r.client_id.len() + r.consumer_group.len() > MAX_NAME_BYTES {
        return None;
    }

    let is_local =
        |q: &&MessageQueue| q.broker_name == broker.config.name && broker.topics.get(&q.topic).is_some();
    let queues: Vec<_> = r.mq_set.iter().filter(is_local).cloned().collect();
    let part = |queues: &[MessageQueue]| {
        change(LockBatch {
            client_id: r.client_id.clone(),
            consumer_group: r.consumer_group.clone(),
            mq_set: queues.iter().cloned().collect(),
            only_this_broker: false,
        })
    };

    let mutate = |changes: &mut Vec<Change>| {
        changes.extend(queues.chunks(MAX_QUEUES).map(part));
        Ok(())
    };
    blocking(|| broker.change(mutate)).ok()?;

    let mut condition = broker.metadata.ack_condition(broker)?;
    condition.cap_deadline(Instant::now() + MAX_REPLICATION_WAIT);
    Some(condition)
}
