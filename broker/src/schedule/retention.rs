//! Protects the log from retention, starting at the first pending record. The position is derived from the log, so this
//! also works on slaves.

use std::io;

use protocol::names::{HALF_TOPIC, SCHEDULE_TOPIC};
use store::Queue;
use tracing::warn;

use super::progress::{self, Delayed, Noted, Progress};
use super::{maker, timers};
use crate::broker::Broker;
use crate::transactions::verdicts::Settled;

/// Updates the store's retention hold. Blocks on disk I/O.
pub fn look(broker: &Broker) {
    match first_waiting(broker) {
        Ok(Some(at)) => broker.store.hold_from(at),
        Ok(None) => {}
        Err(e) => {
            // Hold everything: no hold exists yet after startup.
            broker.store.hold_from(0);
            warn!("not known which messages still wait, nothing more of the log goes: {e}");
        }
    }
}

/// Returns the physical offset of the first pending record, or the end of the log if there is none. `None` while a
/// checkpoint is not durable.
fn first_waiting(broker: &Broker) -> io::Result<Option<u64>> {
    let store = &broker.store;
    // Read first, so that records appended from here on come after it.
    let end = store.written();
    let (delayed, settled) = (progress::last::<Delayed>(store)?, progress::last::<Settled>(store)?);
    // Power loss could take what was made, and then what it was made from is needed again.
    if !is_durable(broker, &delayed) || !is_durable(broker, &settled) {
        return Ok(None);
    }
    let mut first = timers::first_needed(broker)?.unwrap_or(end).min(end);
    let mut look = |queue: &Queue, next| {
        let mut entries = Vec::with_capacity(1);
        queue.entries(next, 1, true, &mut entries)?;
        first = entries.iter().map(|entry| entry.physical).fold(first, u64::min);
        io::Result::Ok(())
    };
    if let Some(noted) = &delayed {
        for queue in broker.queues_of(SCHEDULE_TOPIC) {
            look(&queue, noted.next(&queue)?)?;
        }
    }
    if let (Some(noted), Some(queue)) = (settled, store.queue(HALF_TOPIC, 0)) {
        look(&queue, noted.limit(&queue, noted.progress.from)?)?;
    }
    if delayed.is_none() {
        first = maker::first_of_ours(broker)?.unwrap_or(first).min(first);
    }
    Ok(Some(first))
}

fn is_durable<T: Progress>(broker: &Broker, noted: &Option<Noted<T>>) -> bool {
    noted.as_ref().is_none_or(|noted| noted.end <= broker.store.flushed_offset())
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

    use crate::test_broker;
    use crate::writes::append::append;

    fn put(broker: &Broker, topic: &'static str) {
        let mut batch = Batch::default();
        let queue = broker.store.queue_or_create(topic, 0).unwrap();
        batch.push(queue, &NewRecord::of(topic, 0, b"x"), 0, std::iter::empty());
        assert_eq!(append(broker, &mut batch, Instant::now()).stored, 1);
    }

    #[test]
    fn the_log_stays_from_the_first_message_on_that_waits_until_its_delivery_is_durable() {
        let dir = tempfile::tempdir().unwrap();
        let broker = test_broker::open(dir.path(), Arc::new(MemoryDisk::new(64 << 20)), &[]);
        let (store, term) = (&broker.store, broker.store.term());
        put(&broker, "T");
        assert_eq!(first_waiting(&broker).unwrap(), Some(store.written()), "nothing waits");
        broker.delays.before_parking(&broker, term).unwrap();
        let parked = store.written();
        put(&broker, SCHEDULE_TOPIC);
        put(&broker, "T");
        store.flush_now();
        assert_eq!(first_waiting(&broker).unwrap(), Some(parked));
        progress::write(&broker, term, &Delayed { next: BTreeMap::from([(0, 1)]) }).unwrap();
        assert_eq!(first_waiting(&broker).unwrap(), None, "a power cut would take the delivery back");
        store.flush_now();
        assert_eq!(first_waiting(&broker).unwrap(), Some(store.written()));
    }
}
