//! Protects the log from retention, starting at the first pending record or the base of the MQTT journal. The position is
//! derived from the log, so this also works on slaves.

use std::io;

use protocol::names::{HALF_TOPIC, SCHEDULE_TOPIC};
use store::{Queue, Store};
use tracing::warn;

use super::schedule::checkpoint::{self, Checkpoint, Delayed, Progress};
use super::schedule::delivery;
use crate::catalog::state::Catalog;
use crate::log::cursor::first_entry;
use crate::log::replica::Replica;
use crate::messaging::transactions::resolve::{TransactionProgress, first_without_checkpoint};
use crate::messaging::{mqtt, timer};

/// Updates the store's retention hold. Blocks on disk I/O.
pub fn update_hold(catalog: &Catalog) {
    match first_pending(catalog) {
        Ok(Some(at)) => catalog.store.hold_from(at),
        Ok(None) => {}
        Err(e) => {
            catalog.store.hold_from(0);
            warn!("cannot find the first pending message, retention is paused: {e}");
        }
    }
}

/// Returns the physical offset of the first pending record, or the end of the log if there is none. `None` while a
/// checkpoint is not durable.
pub(crate) fn first_pending(catalog: &Catalog) -> io::Result<Option<u64>> {
    let replica: &Replica = catalog;
    let store = &replica.store;
    // Read first, so that records appended from here on come after it.
    let end = store.written();
    let delayed = last_confirmed::<Delayed>(store)?;
    let transactions = last_confirmed::<TransactionProgress>(store)?;
    // A power loss could drop a delivery, and then its pending record is needed again.
    if !is_durable(replica, &delayed) || !is_durable(replica, &transactions) {
        return Ok(None);
    }

    let mut first = timer::first_needed(replica)?.unwrap_or(end).min(end);
    first = mqtt::journal::first_needed(store)?.map_or(first, |base| base.min(first));
    let mut include_queue = |queue: &Queue, next| {
        first = first_entry(queue, next)?.map_or(first, |entry| entry.physical.min(first));
        io::Result::Ok(())
    };

    if let Some(saved) = &delayed {
        for queue in replica.store.queues_of(SCHEDULE_TOPIC) {
            include_queue(&queue, saved.next(&queue)?)?;
        }
    }
    if let Some(queue) = store.queue(HALF_TOPIC, 0) {
        // A replica that joined after retention deleted the checkpoint has none, but can have open transactions.
        let from = match transactions {
            Some(saved) => saved.limit(&queue, saved.progress.from)?,
            None => first_without_checkpoint(catalog),
        };
        include_queue(&queue, from)?;
    }
    if delayed.is_none() {
        first = delivery::oldest_gantry_record(replica)?.unwrap_or(first).min(first);
    }

    Ok(Some(first))
}

/// A failover may truncate unconfirmed deliveries, and then their pending records are needed again.
fn last_confirmed<T: Progress>(store: &Store) -> io::Result<Option<Checkpoint<T>>> {
    checkpoint::exists::<T>(store).then(|| checkpoint::last_up_to(store, store.confirmed())).transpose()
}

fn is_durable<T: Progress>(replica: &Replica, saved: &Option<Checkpoint<T>>) -> bool {
    saved.as_ref().is_none_or(|saved| saved.end <= replica.store.flushed_offset())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;
    use std::sync::Arc;
    use std::time::Instant;

    use protocol::message::NewRecord;
    use store::Batch;
    use store::disk::memory::MemoryDisk;

    use crate::log::writes::append::append;
    use crate::server::broker::Broker;
    use crate::testing::broker;

    fn put(broker: &Broker, topic: &'static str) {
        let mut batch = Batch::default();
        let queue = broker.store.queue_or_create(topic, 0).unwrap();
        batch.push(queue, &NewRecord::of(topic, 0, b"x"), 0, std::iter::empty());
        assert_eq!(append(broker, &mut batch, Instant::now()).stored, 1);
    }

    #[test]
    fn pending_record_is_retained_until_its_delivery_is_durable() {
        let dir = tempfile::tempdir().unwrap();
        let broker = broker::open(dir.path(), Arc::new(MemoryDisk::new(64 << 20)), &[]);
        let (store, generation) = (&broker.store, broker.store.role_generation());
        put(&broker, "T");
        assert_eq!(first_pending(&broker).unwrap(), Some(store.written()), "nothing waits");
        broker.delays.ensure_checkpoint(&broker, generation).unwrap();
        let pending_at = store.written();
        put(&broker, SCHEDULE_TOPIC);
        put(&broker, "T");
        store.flush_now();
        assert_eq!(first_pending(&broker).unwrap(), Some(pending_at));
        checkpoint::write(&broker, generation, &Delayed { next: BTreeMap::from([(0, 1)]) }).unwrap();
        assert_eq!(first_pending(&broker).unwrap(), None, "a power loss would undo the delivery");
        store.flush_now();
        assert_eq!(first_pending(&broker).unwrap(), Some(store.written()));
    }

    #[test]
    fn half_message_without_a_checkpoint_is_retained_until_the_committed_offset_passes_it() {
        let dir = tempfile::tempdir().unwrap();
        let broker = broker::open(dir.path(), Arc::new(MemoryDisk::new(64 << 20)), &[]);
        put(&broker, "T");
        let pending_at = broker.store.written();
        put(&broker, HALF_TOPIC);
        assert_eq!(first_pending(&broker).unwrap(), Some(pending_at));

        broker.offsets.set(protocol::names::HALF_READER, HALF_TOPIC, 0, 1);
        assert_eq!(first_pending(&broker).unwrap(), Some(broker.store.written()));
    }

    #[test]
    fn pending_record_is_retained_until_its_delivery_is_confirmed() {
        assert_retained_until_confirmed(SCHEDULE_TOPIC, Delayed { next: BTreeMap::from([(0, 1)]) });
        assert_retained_until_confirmed(HALF_TOPIC, TransactionProgress { from: 1, ..Default::default() });
    }

    fn assert_retained_until_confirmed<T: Progress>(topic: &'static str, delivered: T) {
        let dir = tempfile::tempdir().unwrap();
        let broker = broker::open(dir.path(), Arc::new(MemoryDisk::new(64 << 20)), &[]);
        let store = &broker.store;
        checkpoint::write(&broker, store.role_generation(), &T::default()).unwrap();
        let pending_at = store.written();
        put(&broker, topic);
        store.confirm(store.written(), &mut |_, _| ());

        checkpoint::write(&broker, store.role_generation(), &delivered).unwrap();
        store.flush_now();
        assert_eq!(first_pending(&broker).unwrap(), Some(pending_at), "a failover would undo the delivery");

        store.confirm(store.written(), &mut |_, _| ());
        assert_eq!(first_pending(&broker).unwrap(), Some(store.written()));
    }
}
