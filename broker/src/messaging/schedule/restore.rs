//! Builds the delivery of a pending record: the same message in its target topic and queue, with a reference to the
//! pending record.

use protocol::message::{NewRecord, Record, SYS_TRANSACTION};
use store::Batch;

use super::pending;
use crate::catalog::state::Catalog;
use crate::log::writes::append;
use crate::log::writes::copy::copy_to;

/// Adds the delivery to the batch and returns its index there, or `None` if the topic was deleted. `transaction` holds
/// the transaction bits of `sysFlag`.
pub fn push(catalog: &Catalog, batch: &mut Batch, record: &Record<'_>, transaction: i32) -> Option<usize> {
    let (name, queue_id) = pending::target(record)?;
    let topic = catalog.topics.get(name)?;
    // A recreated topic must not get messages that were sent to the old one.
    if catalog.store.is_dropped(name, record.physical_offset as u64) {
        return None;
    }

    let queues = topic.write_queue_nums.max(topic.read_queue_nums).max(1) as u32;
    let queue = catalog.store.queue_or_create(name, queue_id % queues)?;
    // Check again: a concurrent deletion could have come before the queue was created. A later deletion removes the
    // queue too.
    catalog.topics.get(name)?;

    let delivery = NewRecord {
        sys_flag: record.sys_flag & !SYS_TRANSACTION | transaction,
        store_host: catalog.address(),
        prepared_transaction_offset: record.physical_offset,
        ..copy_to(record, name, queue.id as i32)
    };
    Some(append::push(batch, queue, &delivery))
}
