//! Finds the retry copies that no checkpoint covers. A log can end between a copy and its checkpoint. The next master
//! would then copy the message again, and deliver it after its first copy has been acknowledged.

use std::collections::BTreeSet;
use std::io;

use protocol::names::dlq_topic;
use protocol::pop::Source;
use protocol::properties::{self, names};
use store::Store;

use super::subscription::{Slot, Subscription};
use crate::log::cursor::{each_record, first_entry};

/// Maximum number of copies that are read per subscription and topic, newest first. Earlier ones may be repeated.
const MAX_COPIES: u64 = 16_384;

/// Returns the `prepared_transaction_offset` of a copy of the record at this physical offset. It is negative, because
/// the schedulers take a positive one as a delivery of their own.
pub(crate) fn reference_to(physical: u64) -> i64 {
    -1 - physical as i64
}

/// Completes the in-flight messages that have a copy after the physical offset `since`. Blocks on disk I/O.
pub(super) fn complete(store: &Store, subscription: &Subscription, since: u64) -> io::Result<()> {
    let mut state = subscription.lock();
    if state.in_flight() == 0 {
        return Ok(());
    }

    let references = references_since(store, subscription, since)?;
    if references.is_empty() {
        return Ok(());
    }
    state.slots.values_mut().try_for_each(|slot| complete_referenced(slot, &references))
}

fn references_since(store: &Store, subscription: &Subscription, since: u64) -> io::Result<BTreeSet<i64>> {
    let Subscription { topic, group, .. } = subscription;
    let dead_letters = dlq_topic(group);
    let retries = Source::RETRIES.map(|source| source.topic(topic, group));

    let mut references = BTreeSet::new();
    for target in BTreeSet::from_iter(retries.iter().chain([&dead_letters])) {
        let Some(queue) = store.queue(target, 0) else { continue };
        let first = queue.offset_at(since).max(queue.next().saturating_sub(MAX_COPIES));
        each_record(store, &queue, first..queue.next(), |copy| {
            // The name of a retry topic can fit several groups.
            let owner = properties::get(copy.properties, names::ORIGIN_GROUP);
            let is_own = *target == dead_letters || owner == Some(group);
            if is_own && copy.prepared_transaction_offset < 0 {
                references.insert(copy.prepared_transaction_offset);
            }
            Ok(())
        })?;
    }
    Ok(references)
}

fn complete_referenced(slot: &mut Slot, references: &BTreeSet<i64>) -> io::Result<()> {
    for offset in Vec::from_iter(slot.queue_state.invisible().map(|(offset, _)| offset)) {
        let entry = first_entry(&slot.queue, offset)?.filter(|entry| entry.queue_offset == offset);
        if entry.is_some_and(|entry| references.contains(&reference_to(entry.physical))) {
            slot.queue_state.complete(offset);
        }
    }
    Ok(())
}
