//! Imports transactions at a [takeover](super). Java stores a half message again at each check, and a
//! resolution may refer to any copy. Each open transaction keeps its newest copy, and the others are listed as
//! resolved.

use std::collections::{HashMap, HashSet};
use std::io;

use protocol::names::{HALF_READER, HALF_TOPIC};

use crate::log::cursor::{each_record, with_record};
use crate::log::replica::Replica;
use crate::log::writes::append::append_internal;
use crate::messaging::schedule::checkpoint;
use crate::messaging::takeover::delivered::{Delivered, Fingerprint};
use crate::messaging::takeover::position::Position;
use crate::messaging::transactions::resolve::{TransactionProgress, listed_since, push_op_record};

/// Number of offsets per op record.
const PER_RECORD: usize = 1_000;

/// Writes the checkpoint and returns the number of open transactions.
pub fn import(replica: &Replica, position: &Position) -> io::Result<usize> {
    let store = &replica.store;
    let Some(queue) = store.queue(HALF_TOPIC, 0) else { return Ok(0) };
    let from = position.offset(HALF_READER, HALF_TOPIC, 0).unwrap_or(0).clamp(queue.bounds().0, queue.next());
    let first = with_record(store, &queue, from, |half| Ok(half.physical_offset as u64))?.unwrap_or(u64::MAX);

    // An op record resolves only the copy that it lists, because those from an interrupted takeover look like Java's.
    // So a transaction whose rollback referred to an older copy is checked again.
    let listed = listed_since(store, first)?;
    let mut delivered = Delivered::new(store);
    let mut newest = HashMap::new();
    let mut obsolete = Vec::new();
    let mut open = HashSet::new();

    each_record(store, &queue, from..queue.next(), |half| {
        let offset = half.queue_offset as u64;
        let older = Fingerprint::with_target(half).and_then(|transaction| newest.insert(transaction, offset));
        obsolete.extend(older.filter(|older| open.remove(older)));

        if listed.contains(&offset) {
            return Ok(());
        }
        if delivered.has(half, half.store_timestamp)? {
            obsolete.push(offset);
        } else {
            open.insert(offset);
        }
        Ok(())
    })?;

    obsolete.chunks(PER_RECORD).try_for_each(|offsets| {
        append_internal(replica, store.role_generation(), |batch| {
            push_op_record(replica, batch, offsets, None)
        })
    })?;
    checkpoint::write(
        replica,
        store.role_generation(),
        &TransactionProgress { from, ..TransactionProgress::default() },
    )
    .map(|()| open.len())
}
